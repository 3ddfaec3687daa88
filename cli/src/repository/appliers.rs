//! Reads the objects that apply other files: Flux Kustomizations, and Argo CD's Applications and ApplicationSets.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::charts;
use super::files::Files;
use super::kinds::{CHART, is_flux_kustomization, items};
use super::kustomize::{self, Build};
use super::tree::{Tree, absolute, normalize};
use super::unread::{Owner, Unread};
use crate::input::{Document, is_manifest};

mod application_set;

/// The name of the source that `flux bootstrap` and the Flux Operator make for the repository itself.
const OWN_SOURCE: &str = "flux-system";
/// Argo CD's names for the cluster in which it runs.
const IN_CLUSTER: [&str; 2] = ["in-cluster", "https://kubernetes.default.svc"];
/// The fields that Flux and Argo CD pass on to kustomize.
const KUSTOMIZE_FIELDS: [&str; 7] =
    ["components", "patches", "namePrefix", "nameSuffix", "namespace", "commonLabels", "commonAnnotations"];

/// An instruction to apply one source.
#[derive(Clone, Debug)]
pub(super) struct Applier {
    /// The Flux Kustomization or the Application.
    pub(super) owner: Document,
    /// The `spec` of a Kustomization, or one source of an Application.
    source: Document,
    /// `None` if the source is not in this repository.
    pub(super) directory: Option<PathBuf>,
    /// The cluster to which it applies; `None` for the one that has the owner.
    pub(super) destination: Option<String>,
}

/// The sources of an Application.
pub(crate) fn sources(application: &Document) -> Vec<Document> {
    let listed =
        (0..items(&application.value["spec"]["sources"]).count()).map(|index| format!("spec.sources[{index}]"));
    listed.chain(["spec.source".to_owned()]).filter_map(|path| application.part(&path)).collect()
}

/// What an object applies. `parent` is the applier of the object itself.
pub(super) fn of(tree: &Tree<'_>, owner: &Document, parent: Option<&Applier>) -> Vec<Applier> {
    let spec = &owner.value["spec"];
    let applier = |source: Document, destination: Option<&str>| Applier {
        directory: directory_of(tree, &source, parent),
        destination: destination.filter(|name| !IN_CLUSTER.contains(name) && !name.contains("{{")).map(Into::into),
        owner: owner.clone(),
        source,
    };
    match owner.kind() {
        "ApplicationSet" => application_set::expand(tree, owner).iter().flat_map(|one| of(tree, one, parent)).collect(),
        "Application" => {
            let destination = spec["destination"]["name"].as_str().or(spec["destination"]["server"].as_str());
            // Such a source only lends files of values to the others.
            let is_reference = |source: &Document| source.value["ref"].is_string() && source.value["path"].is_null();
            sources(owner).into_iter().filter(|it| !is_reference(it)).map(|it| applier(it, destination)).collect()
        }
        _ => {
            let destination = spec["kubeConfig"]["secretRef"]["name"].as_str();
            owner.part("spec").into_iter().map(|source| applier(source, destination)).collect()
        }
    }
}

/// Finds the path of a source. An artifact may be made of any directory above the object that names it.
fn directory_of(tree: &Tree<'_>, source: &Document, parent: Option<&Applier>) -> Option<PathBuf> {
    let fields = &source.value;
    let path = Path::new(fields["path"].as_str().unwrap_or_default().trim_start_matches('/'));
    if fields["chart"].is_string() {
        return None;
    }
    // The root exists in every repository, so only the name of the source shows whether it is this one.
    if normalize(&tree.root.join(path)) == tree.root {
        let origin = |fields: &Value| fields["sourceRef"].get("name").or(fields.get("repoURL")).cloned();
        let is_inherited = parent.is_some_and(|parent| origin(&parent.source.value) == origin(fields));
        return (is_inherited || fields["sourceRef"]["name"] == OWN_SOURCE).then(|| tree.root.clone());
    }
    let file = absolute(Path::new(&*source.place().file));
    let mut roots: Vec<_> = file.ancestors().skip(1).filter(|root| root.starts_with(&tree.root)).collect();
    roots.push(&tree.root);
    let mut directories = roots.into_iter().rev().map(|root| normalize(&root.join(path)));
    directories.find(|directory| directory.starts_with(&tree.root) && tree.is_dir(directory))
}

/// The files, kustomizations and charts at `path`, as Flux lists them where there is no kustomization.
pub(super) fn scan(tree: &Tree<'_>, path: &Path) -> anyhow::Result<Vec<PathBuf>> {
    if tree.is_file(path) || kustomize::file_in(tree, path).is_some() || charts::is_chart(tree, path) {
        return Ok(vec![path.to_owned()]);
    }
    let mut found = Vec::new();
    if tree.is_dir(path) {
        for entry in tree.entries(path)?.into_iter().filter(|entry| is_manifest(entry) || tree.is_dir(entry)) {
            found.extend(scan(tree, &entry)?);
        }
    }
    Ok(found)
}

impl Applier {
    /// Builds the source, and returns the paths of which it consists.
    pub(super) fn build(&self, files: &Files<'_>) -> anyhow::Result<(Vec<PathBuf>, Build)> {
        let (mut build, directory) = (Build::default(), self.directory.as_deref());
        let is_flux = is_flux_kustomization(&self.owner);
        let is_remote_chart = self.source.value["chart"].is_string() || self.source.value["helm"].is_object();
        if !is_flux && directory.map_or(is_remote_chart, |directory| is_only_chart(files.tree, directory)) {
            let release = charts::of_application(files, (&self.owner, &self.source), directory, &mut build.problems);
            let entries = match directory {
                Some(directory) => charts::local(files, directory, Some(release), &mut build.problems),
                None => vec![release],
            };
            build.extend(entries);
            build.needs_network = true;
            return Ok((self.directory.iter().cloned().collect(), build));
        }
        let Some(directory) = directory else {
            match self.unread() {
                Some(unread) => build.problems.unread.push(unread),
                None => build.problems.installations.push(self.owner.place()),
            }
            return Ok((Vec::new(), build));
        };
        let is_recursive = is_flux || self.source.value["directory"]["recurse"] == true;
        let is_listed = |path: &PathBuf| path == directory || (path.parent() == Some(directory) && is_manifest(path));
        let mut paths = scan(files.tree, directory)?;
        paths.retain(|path| is_listed(path) || (is_recursive && !is_only_chart(files.tree, path)));
        paths.iter().for_each(|path| build.add(files, path));
        build.apply(files, directory, &self.kustomization(), 0);
        Ok((paths, build))
    }

    /// The kustomization that it puts around the source.
    pub(super) fn kustomization(&self) -> Document {
        let options = self.source.part("kustomize").unwrap_or_else(|| self.source.clone());
        let given = &options.value;
        let mut fields: Value = KUSTOMIZE_FIELDS.iter().map(|field| (*field, given[field].clone())).collect();
        if is_flux_kustomization(&self.owner) {
            fields["namespace"] = given["targetNamespace"].clone();
            fields["commonAnnotations"] = given["commonMetadata"]["annotations"].clone();
            fields["labels"] = json!([{"pairs": given["commonMetadata"]["labels"]}]);
        }
        options.with_value(fields)
    }

    /// What it applies, and where to.
    pub(super) fn target(&self) -> String {
        json!([self.source.value["path"], self.source.value["chart"], self.destination]).to_string()
    }

    /// The namespace of the objects that name none.
    pub(super) fn default_namespace(&self) -> Option<&str> {
        self.owner.value["spec"]["destination"]["namespace"].as_str()
    }

    /// Describes a source that is elsewhere, unless that is lbstack's own installation.
    fn unread(&self) -> Option<Unread> {
        let fields = &self.source.value;
        let origin = [&fields["sourceRef"]["name"], &fields["repoURL"]];
        if origin.iter().filter_map(|name| name.as_str()).any(|name| name.contains(CHART)) {
            return None;
        }
        let shape =
            json!([origin, fields["path"], fields["targetRevision"], fields["postBuild"], self.kustomization().value]);
        let owner = Owner::default().or_labels("kustomize.toolkit.fluxcd.io/", &self.owner);
        Some(Unread {
            makes_load_balancer: shape.to_string().contains("oadBalancer"),
            owner: owner.or_label("app.kubernetes.io/instance", self.owner.name(), self.default_namespace()),
            shape,
            ..Unread::of(&self.owner, "its path is not in the repository")
        })
    }
}

fn is_only_chart(tree: &Tree<'_>, path: &Path) -> bool {
    charts::is_chart(tree, path) && kustomize::file_in(tree, path).is_none()
}
