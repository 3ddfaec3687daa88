//! Converts the configuration of another load balancer into one stack.
//!
//! Each product's module reads its objects through [`source`] and adds to one [`draft`]. The result then passes the
//! same validation and allocator as a commit would.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use gitops::substitute::Vars;
use gitops::yaml::Document;
use serde_json::Value;

use self::draft::Draft;
use self::files::Input;
pub(crate) use self::metallb::leftovers;
use self::notes::Notes;
pub(crate) use self::notes::Severity;
use self::source::Object;
use crate::cluster::connection::Cluster;
use crate::output;
use crate::repository::finding::Finding;
use crate::repository::validate;

mod addresses;
mod applied;
mod chart;
mod cilium;
mod draft;
mod files;
mod from_cluster;
mod gobgp;
mod helm;
mod kube_vip;
mod metallb;
mod notes;
mod openelb;
mod password;
mod placement;
mod purelb;
pub(crate) mod render;
mod selector;
mod services;
mod source;
mod text;
mod unused;
mod workload;

pub(crate) struct Conversion {
    /// The stack as YAML; `None` if the input configures no load balancer.
    pub(crate) stack: Option<String>,
    /// The most severe comes last.
    pub(crate) notes: Vec<(Severity, String)>,
}

impl Conversion {
    pub(crate) fn of_files(paths: &[PathBuf]) -> anyhow::Result<Self> {
        let notes = Notes::default();
        Self::of(files::read(paths, &notes)?, None, &notes)
    }

    /// `namespace` is that of the old load balancer.
    pub(crate) fn of_cluster(cluster: &Cluster, namespace: Option<&str>) -> anyhow::Result<Self> {
        let notes = Notes::default();
        let documents = from_cluster::read(cluster, namespace, &notes)?;
        Self::of(Input { documents, ..Input::default() }, Some(cluster), &notes)
    }

    fn of(mut input: Input, cluster: Option<&Cluster>, notes: &Notes) -> anyhow::Result<Self> {
        let extra: Vec<_> = input.documents.iter().flat_map(helm::extra_objects).collect();
        let objects: Vec<_> = input.documents.drain(..).chain(extra).map(|it| Object::new(it, notes)).collect();
        files::ensure_one_cluster(&objects)?;
        let (objects, replaced) = latest(objects);
        let stack = convert(&objects, &replaced, &input, notes);
        if objects.iter().any(metallb::is_configuration) {
            let live = cluster.map(leftovers::read).unwrap_or_default();
            let documents = objects.iter().map(|object| &object.document).chain(&live);
            leftovers::find(documents).into_iter().for_each(|message| notes.warn(message));
        }
        if let Some((cluster, stack)) = cluster.zip(stack.as_ref()) {
            from_cluster::check_platform(cluster, stack, notes);
        }
        Ok(Self { stack: stack.as_ref().map(render::yaml).transpose()?, notes: notes.sorted() })
    }
}

/// The stack's manifest; `None` if the documents configure no load balancer.
fn convert(objects: &[Object], replaced: &[Object], input: &Input, notes: &Notes) -> Option<Value> {
    let mut draft = products(objects, notes);
    let configuration = objects.iter().filter(|object| from_cluster::is_configuration(object));
    let directories: BTreeSet<_> = configuration.map(|object| object.document.directory()).collect();
    // A kustomization beside the configuration may patch it without naming it.
    let may_patch = |it: &Document| it.kind() == "Kustomization" && directories.contains(&it.directory());
    let is_related = |object: &&Object| {
        !input.unrelated.contains(&applied::file_of(&object.document)) || may_patch(&object.document)
    };
    objects.iter().filter(is_related).for_each(warn_if_overlooked);
    helm::mark_used(objects, notes);
    input.candidates.report(&objects.iter().chain(replaced).collect::<Vec<_>>(), notes);
    if draft.is_empty() {
        return None;
    }
    let load_balancers = services::load_balancers(objects, &input.releases, notes);
    services::adapt(&load_balancers, objects, &mut draft);
    // The files do not always show which of two objects with one name the cluster has.
    replaced.iter().for_each(|object| services::nested_requests(&object.root()));
    let stack = draft.finish();
    if let Some(checked) = check(&stack, notes) {
        services::check_takeover(&load_balancers, objects, &checked, &draft);
    }
    Some(stack)
}

/// Runs every converter. Products that ran side by side share one set of speakers and peers in the stack.
fn products(objects: &[Object], notes: &Notes) -> Draft {
    let mut draft = Draft::new(notes);
    let warn = |restriction: String, fix| notes.warn(notes::announces_more(&restriction, fix));
    metallb::convert(objects, &mut draft);
    let converters = [openelb::convert, cilium::convert, purelb::convert, kube_vip::convert];
    for (name, product) in ["OpenELB", "Cilium", "PureLB", "kube-vip"].into_iter().zip(converters) {
        let (pools, bgp, speakers) = (draft.pool_count(), draft.bgp_count(), draft.get("speakers").clone());
        product(objects, &mut draft);
        // Only MetalLB honours the label that kubeadm and Talos put on control-plane nodes.
        if draft.pool_count() > pools {
            draft.set("speakers.ignoreExcludeLabel", true.into());
        }
        if pools > 0 && *draft.get("speakers") != speakers {
            let restriction = format!("the speakers also serve the other product's pools from the nodes of {name}");
            warn(restriction, "give the advertisements of those pools `nodeSelectors`");
        }
        if bgp > 0 && draft.bgp_count() > bgp {
            warn(format!("{name} and the other product each had their own peers"), "set bgpAdvertisements[].peers");
        }
    }
    let workloads = objects.iter().filter(|object| !object.is("", "Pod"));
    workloads.filter_map(from_cluster::speaker_pod).for_each(|pod| placement::warn_of_control_plane(&pod));
    draft
}

/// Of two objects with one identity the later counts, as it does for `kubectl apply`. The second list has the others.
fn latest(all: Vec<Object>) -> (Vec<Object>, Vec<Object>) {
    let (mut objects, mut replaced) = (Vec::<Object>::new(), Vec::new());
    let mut positions = BTreeMap::new();
    for object in all {
        let document = &object.document;
        let identity = [document.group(), document.kind(), document.namespace().unwrap_or_default(), document.name()];
        let position = match identity {
            [_, _, _, ""] => objects.len(),
            _ => *positions.entry(identity.map(str::to_owned)).or_insert(objects.len()),
        };
        let Some(earlier) = objects.get_mut(position) else {
            objects.push(object);
            continue;
        };
        let differs = ["spec", "data"].iter().any(|key| earlier.document.value[key] != object.document.value[key]);
        let is_converted = from_cluster::is_configuration(earlier) || helm::is_known_release(earlier);
        if differs && is_converted {
            earlier.warn(&format!("is replaced by the object of the same name in {}", object.document.place()));
        }
        let is_other = !is_converted && earlier.document.value != object.document.value;
        let earlier = std::mem::replace(earlier, object);
        replaced.extend(is_other.then_some(earlier));
    }
    (objects, replaced)
}

/// Whether the kind is one that no cluster serves, such as `configmap`.
fn is_misspelt(kind: &str) -> bool {
    let cilium = cilium::KINDS.map(|(kind, _)| kind);
    let mut known =
        ["ConfigMap", "DaemonSet", "HelmRelease", "Service", "Eip", "BgpConf", "ServiceGroup"].iter().chain(&cilium);
    !kind.chars().all(|letter| letter.is_ascii_alphanumeric())
        || known.any(|known| *known != kind && known.eq_ignore_ascii_case(kind))
}

/// Warns about input that looks as if it mattered and that no product has read.
fn warn_if_overlooked(object: &Object) {
    let (document, kind) = (&object.document, object.document.kind());
    // SOPS may have encrypted the kind as well.
    if document.is_encrypted() {
        return;
    }
    let edits = ["patches", "patchesStrategicMerge", "patchesJson6902", "replacements"];
    let has = |key: &&str| document.value.get(key).is_some();
    if object.is("kustomize.config.k8s.io", "Kustomization") && edits.iter().any(has) {
        object.warn("its patches are not applied; use `kubectl kustomize DIR | lbstack convert -`");
    } else if kind.is_empty() && !object.was_read() {
        object.warn("is neither a Kubernetes object nor a known configuration or values file; it is left out");
    } else if is_misspelt(kind) {
        object.root().get("kind").warn("is misspelt, so the object is left out; correct it");
    } else if !kind.is_empty() && document.api_version().is_empty() && has(&"spec") {
        object.warn("has no apiVersion, so it is left out; add one");
    }
}

/// Validates the stack, and returns it with its variables at their defaults if it is valid and complete.
fn check(stack: &Value, notes: &Notes) -> Option<Value> {
    let stack = Vars::default().apply(Document::new("result", stack.clone()));
    let (stack, unset) = (stack.document.value, stack.variables);
    if !unset.is_empty() {
        let names: BTreeSet<_> = unset.iter().map(|variable| format!("${{{}}}", variable.name)).collect();
        notes.warn(format!(
            "the stack keeps {} and so cannot be checked yet; run `lbstack validate --var NAME=VALUE` on it",
            output::list(names)
        ));
        return None;
    }
    let mut errors = validate::check(&[Document::new("result", stack.clone())]);
    errors.retain(Finding::is_error);
    errors.iter().for_each(|finding| notes.error(finding.to_string()));
    errors.is_empty().then_some(stack)
}
