//! The desired state that a set of manifests describes: the stack, the separate objects, their values and Services.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use gitops::substitute::{Unset, Variable};
use gitops::yaml::field::{follow, items};
use gitops::yaml::{self, Document, Place};
use gitops::{Accuracy, Contents, LeftOut, Object as Entry, Objects, Problem, is_kustomization};
use operator_core::address::{AddressRange, ServiceKey};
use operator_core::simulation::Commit;
use operator_core::stack::input::manifests::Stack;
use operator_core::stack::input::yaml::{Budget, Cause};
use operator_core::stack::key_names::KeyNames;
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::repository::finding::{Finding, duplicate_keys, unset_errors};
use crate::repository::kinds::{
    Configuration, STACK, installation, is_core, is_lbstack, is_release, mentions_lbstack, references,
};
use crate::repository::services::pods::LoadBalancers;
use crate::repository::services::{Inventory, Service, inferred};
use crate::repository::unread::Unread;
use crate::repository::values::{Layer, all_values, stack_of};

mod check;
pub(crate) mod metallb;
mod secrets;

/// Words of the files that may make a Service or apply other files.
const APP_WORDS: [&str; 5] = ["oadBalancer", "HelmRelease", "Kustomization", "kind: Gateway", "argoproj.io"];

pub(crate) type Labels = BTreeMap<String, String>;

/// An object of one of lbstack's kinds.
#[derive(Clone, Debug)]
pub(crate) struct Object {
    pub(crate) document: Document,
    /// The sources of its spec, strongest first.
    layers: Vec<Layer>,
    /// It is only in the cluster, so its errors are not those of the user's files.
    is_unmanaged: bool,
    /// The object or the ConfigMap of MetalLB's that it stands for.
    original: Option<Value>,
}

impl Object {
    fn new(document: Document) -> Self {
        let layers = vec![Layer { document: document.clone(), prefix: "spec" }];
        Self { layers, document, is_unmanaged: false, original: None }
    }

    /// The place of a field such as `spec.pools[main].addresses`: in the first layer that has most of that path.
    pub(crate) fn place_of(&self, field: &str) -> Place {
        let candidates = self.layers.iter().rev().filter_map(|layer| {
            let path = layer.path(field)?;
            let depth = |path: &str| follow(&layer.document.value, path).0.len();
            Some((depth(&path) - depth(layer.prefix), layer.document.place_of(&path)))
        });
        candidates.max_by_key(|(depth, _)| *depth).map_or_else(|| self.document.place_of(field), |(_, place)| place)
    }

    /// Whether some source of the spec has a field.
    pub(crate) fn has(&self, field: &str) -> bool {
        self.layers.iter().any(|layer| layer.has(field))
    }

    /// How the user's files name the fields of its spec.
    pub(crate) fn key_names(&self) -> KeyNames {
        KeyNames::new(&self.document.value["spec"], self.layers.iter().any(Layer::is_of_chart))
    }

    fn error(&self, field: &str, message: impl Into<String>) -> Finding {
        let keys = self.key_names();
        let named = Finding::error(&self.document, &keys.field(field), keys.rename(&message.into()));
        let finding = Finding { place: self.place_of(field), ..named };
        if self.is_unmanaged { finding.into_warning() } else { finding }
    }
}

/// Problems outside lbstack's own objects.
#[derive(Debug, Default)]
pub(crate) struct AppFindings {
    /// Services with a malformed field or request.
    pub(crate) malformed: Vec<Finding>,
    /// Variables without a value on which the address of a Service depends.
    pub(crate) unset: Vec<Finding>,
    /// Files that cannot be parsed.
    pub(crate) broken: Vec<Finding>,
}

/// The content of the manifests of one cluster.
#[derive(Debug, Default)]
pub(crate) struct Desired {
    /// The operator's namespace, if anything names it.
    pub(crate) namespace: Option<String>,
    /// The stack and the separate objects.
    pub(crate) objects: Vec<Object>,
    /// The Services that the simulation gets.
    pub(crate) services: BTreeMap<ServiceKey, Service>,
    pub(crate) load_balancers: LoadBalancers,
    pub(crate) namespaces: BTreeMap<String, Labels>,
    /// The problems of lbstack's own objects.
    pub(crate) findings: Vec<Finding>,
    /// The problems of other applications. Each command decides whether they are errors.
    pub(crate) apps: AppFindings,
    pub(crate) unread: Vec<Unread>,
    /// The charts, Gateways and other objects that can make Services, by their index in `entries`.
    pub(crate) sources: BTreeMap<usize, inferred::ServiceSource>,
    /// The indices in `entries` of the objects that install lbstack's operator.
    pub(crate) installation: BTreeSet<usize>,
    pub(crate) configuration: Configuration,
    /// An object is defined twice with different content, as in a directory with several clusters.
    pub(crate) is_ambiguous: bool,
    /// The IDs of the releases whose output is not among the `entries`, but keeps all that it had in the version before.
    pub(crate) kept_outputs: BTreeSet<String>,
    /// Every object of the cluster.
    pub(crate) entries: Objects,
    /// The number of `entries` from the user's files. The others are only in the cluster.
    managed_entries: usize,
}

impl Desired {
    /// Sorts manifests by their role. `namespace` is the operator's; by default it is the stack's.
    pub(crate) fn collect(contents: Contents, namespace: Option<&str>) -> Self {
        let Contents { objects: mut entries, problems } = contents;
        entries.retain(|entry| entry.left_out != Some(LeftOut::Foreign) || !is_lbstack(&entry.document));
        let entries = Objects::from_iter(entries);
        let inventory = Inventory::of(&entries);
        let mut desired = Self {
            configuration: Configuration::among(&entries),
            installation: installation(&entries),
            services: inventory.services,
            load_balancers: LoadBalancers::new(inventory.load_balancers, &entries),
            sources: inventory.sources,
            unread: inventory.unread,
            findings: inventory.warnings,
            apps: AppFindings { malformed: inventory.malformed, unset: inventory.unset, broken: Vec::new() },
            ..Self::default()
        };
        problems.into_iter().for_each(|problem| desired.add_problem(problem));

        for entry in entries.iter() {
            let document = &entry.document;
            if desired.configuration.has(document) {
                desired.findings.extend(build_error(entry));
            }
            if is_lbstack(document) {
                desired.findings.extend(text_errors(entry, |_| true));
                desired.add(Object::new(document.clone()));
            } else if is_release(document, &desired.configuration.charts) {
                desired.add_release(entry, &entries);
            } else if is_core(document, "Namespace") {
                desired.namespaces.insert(document.name().to_owned(), namespace_labels(&document.value));
            }
        }
        desired.managed_entries = entries.len();
        desired.entries = entries;
        let named = desired.stack().into_iter().chain(&desired.objects).find_map(|object| object.document.namespace());
        desired.namespace = namespace.or(named).map(str::to_owned);
        desired.add_values();
        desired.add_metallb();
        desired
    }

    /// The ranges of all pools, as far as they are well-formed.
    pub(crate) fn ranges(&self) -> Vec<AddressRange> {
        let layers = self.objects.iter().flat_map(|object| &object.layers);
        let specs = layers.filter_map(|layer| follow(&layer.document.value, layer.prefix).1);
        let texts =
            specs.flat_map(|spec| items(&spec["pools"]).chain([spec])).flat_map(|pool| items(&pool["addresses"]));
        let entries = texts.filter_map(Value::as_str).flat_map(|text| text.split(','));
        entries.filter_map(|text| crds::resolve::range(text).ok()).collect()
    }

    /// The merged values of the release at this position of `entries`.
    pub(crate) fn values_at(&self, position: usize) -> Cow<'_, Value> {
        if let Some(source) = self.sources.get(&position) {
            return Cow::Borrowed(&source.values);
        }
        let release = &self.entries[position];
        let find =
            |kind: &str, name: &str| Some(&self.entries.find(kind, name, release.document.namespace())?.document);
        Cow::Owned(all_values(release, find).merged)
    }

    pub(crate) fn operator_namespace(&self) -> &str {
        self.namespace.as_deref().unwrap_or(crate::cluster::installation::DEFAULT_NAMESPACE)
    }

    pub(crate) fn stack(&self) -> Option<&Object> {
        self.objects.iter().find(|object| object.document.kind() == STACK)
    }

    /// How the user's files name the stack's fields.
    pub(crate) fn key_names(&self) -> KeyNames {
        self.stack().map(Object::key_names).unwrap_or_default()
    }

    pub(crate) fn object(&self, kind: &str, name: &str) -> Option<&Object> {
        self.objects.iter().find(|object| object.document.kind() == kind && object.document.name() == name)
    }

    /// Whether the manifests define this object. All stacks count as one.
    pub(crate) fn defines(&self, document: &Document) -> bool {
        let (kind, name) = (document.kind(), document.name());
        (kind == STACK && self.stack().is_some())
            || self.object(kind, name).is_some()
            || self.entries.find(kind, name, self.namespace.as_deref()).is_some()
    }

    /// Adds an object that is in the cluster and is managed elsewhere.
    pub(crate) fn add_unmanaged(&mut self, document: Document) {
        if is_lbstack(&document) {
            self.objects.push(Object { is_unmanaged: true, ..Object::new(document) });
        } else {
            self.entries.push(Entry::new(document));
        }
        self.add_values();
        self.add_metallb();
    }

    /// The configuration in the form in which the operator reads it.
    pub(crate) fn commit(&self) -> Commit {
        let values = self.objects.iter().map(|object| &object.document.value);
        let written = self.objects.iter().map(|object| object.original.as_ref().unwrap_or(&object.document.value));
        let mut manifests: Vec<Value> = written.cloned().collect();
        // All entries of MetalLB's ConfigMap have the same original.
        manifests.dedup();
        let layers = self.objects.iter().flat_map(|object| &object.layers).filter(|layer| layer.prefix.is_empty());
        let layers: Vec<_> = layers.map(|layer| json!({"spec": layer.document.value})).collect();
        for name in values.chain(&layers).flat_map(references).collect::<BTreeSet<_>>() {
            let source = |kind| self.entries.find(kind, name, self.namespace.as_deref()).map(|entry| &entry.document);
            manifests.extend(source("ConfigMap").map(|found| found.value.clone()));
            manifests.push(secrets::stored(name, source("Secret")));
        }
        Commit { stack: self.stack().map(|stack| Stack::read(&stack.document.value)), manifests, ..Commit::default() }
    }

    /// A file that cannot be parsed is an error only if it concerns lbstack, and is ignored if it cannot make a Service.
    fn add_problem(&mut self, problem: Problem) {
        let (error, text) = match problem {
            Problem::Missing(error) => return self.findings.push(Finding::from(error).into_warning()),
            Problem::Refused(error) => return self.apps.malformed.push(error.into()),
            Problem::NotFollowed(error, _) => {
                let finding = Finding::from(error);
                self.unread.push(Unread::new(finding.place.clone(), "file", "leads to files that were not read"));
                return self.findings.extend((!self.apps.malformed.contains(&finding)).then(|| finding.into_warning()));
            }
            Problem::Unparsable(error, text) => (error, text),
        };
        let is_essential = error.is_over_limit || is_kustomization(Path::new(&*error.place.file));
        let (is_template, finding) = (!is_essential && yaml::is_template(&text), Finding::from(error));
        let reason = if is_template { "is a template" } else { "cannot be parsed" };
        let unread = Unread::new(finding.place.clone(), "file", reason);
        if mentions_lbstack(&text) || self.configuration.mentions_metallb(&text) {
            self.findings.push(if is_template { finding.into_warning() } else { finding });
        } else if is_essential || (text.contains("LoadBalancer") && !is_template) {
            self.apps.broken.push(finding);
        } else if !APP_WORDS.iter().any(|word| text.contains(word)) {
            return;
        }
        self.unread.push(unread);
    }

    /// Whether the configuration cannot be read because it has a variable whose value is secret.
    pub(crate) fn is_sealed(&self) -> bool {
        let own = self.entries.iter().filter(|entry| self.configuration.has(&entry.document));
        let is_secret = |it: &Variable| it.unset == Some(Unset::Secret) && !it.field.ends_with(".password");
        self.has_errors() && own.flat_map(|entry| &entry.variables).any(is_secret)
    }

    fn add_release(&mut self, release: &Entry, entries: &Objects) {
        let mut findings = text_errors(release, |field| field.starts_with("spec.values.stack"));
        let mut used: Vec<&Entry> = Vec::new();
        let lookup = |kind: &str, name: &str| {
            let source = entries.find(kind, name, release.document.namespace())?;
            used.push(source);
            Some(&source.document)
        };
        let stack = stack_of(release, lookup, &mut findings);
        used.retain(|source| source.document.kind() != "Secret");
        findings.extend(used.into_iter().flat_map(|source| text_errors(source, |_| true)));
        self.findings.extend(findings);
        if let Some((document, layers)) = stack {
            self.add(Object { document, layers, is_unmanaged: false, original: None });
        }
    }

    fn add(&mut self, mut object: Object) {
        if let Some(fields) = object.document.value.as_object_mut() {
            fields.remove("sops");
        }
        for field in secrets::replace_encrypted(&mut object.document.value) {
            self.findings.push(object.error(&field, "is encrypted and cannot be checked; encrypt only passwords"));
        }
        let document = &object.document;
        let other = if document.kind() == STACK { self.stack() } else { self.object(document.kind(), document.name()) };
        match other {
            None => self.objects.push(object),
            Some(other) if other.document.value == document.value => {}
            Some(other) => {
                let (title, place) = (other.document.title(), other.document.place());
                let fix = "remove one, or name the directory of one cluster, for `plan` with --path";
                let message = format!("{title} at {place} is already defined; {fix}");
                self.findings.push(object.error("metadata.name", message));
                self.is_ambiguous = true;
            }
        }
    }

    /// Makes the ConfigMaps of the stack's `valuesFrom` its weakest layers. The operator reports those that are missing.
    fn add_values(&mut self) {
        let Some(stack) = self.objects.iter_mut().find(|object| object.document.kind() == STACK) else { return };
        stack.layers.retain(|layer| !layer.prefix.is_empty());
        let (strongest, mut budget) = (stack.layers.len(), Budget::default());
        for reference in items(&stack.document.value["spec"]["valuesFrom"]) {
            let name = reference["name"].as_str().unwrap_or_default();
            let Some(source) = self.entries.find("ConfigMap", name, self.namespace.as_deref()) else { continue };
            let key = reference["valuesKey"].as_str().unwrap_or("values.yaml");
            let field = format!("data.{key}");
            self.findings.extend(text_errors(source, |found| found == field));

            // The loader below reports a syntax error, with its line in the file.
            let measured = budget.measure(source.document.value["data"][key].as_str().unwrap_or_default());
            if let Some(error) = measured.err().filter(|error| !matches!(error.cause, Cause::Syntax(_))) {
                return self.findings.push(Finding::error(&source.document, &field, error.to_string()));
            }
            match source.document.embedded(&["data", key]) {
                Some(_) if source.document.is_encrypted() => {
                    let message =
                        "is encrypted and cannot be checked; keep passwords in a Secret and the values in the clear";
                    self.findings.push(Finding::error(&source.document, &field, message));
                }
                Some(Ok(documents)) => {
                    for document in documents {
                        self.findings.extend(duplicate_keys(&document));
                        stack.layers.insert(strongest, Layer { document, prefix: "" });
                    }
                }
                Some(Err(error)) => self.findings.push(error.into()),
                None => {}
            }
        }
    }
}

/// The labels of a Namespace, with the one that the API server adds.
pub(crate) fn namespace_labels(namespace: &Value) -> Labels {
    let metadata = &namespace["metadata"];
    let mut labels = Labels::deserialize(&metadata["labels"]).unwrap_or_default();
    labels.insert("kubernetes.io/metadata.name".to_owned(), metadata["name"].as_str().unwrap_or_default().to_owned());
    labels
}

/// The error of an object of lbstack's configuration that only the real kustomize can build.
fn build_error(Entry { document, guesses, .. }: &Entry) -> Option<Finding> {
    let guess = guesses.iter().find(|guess| guess.accuracy != Accuracy::Approximate)?;
    let message = format!("{} affects {}, but {}", guess.field, document.title(), guess.failure.as_ref()?);
    Some(Finding::at(guess.place.clone(), message))
}

/// Repeated keys, and variables without a value in the fields that `matters` selects.
fn text_errors(entry: &Entry, matters: impl Fn(&str) -> bool) -> Vec<Finding> {
    unset_errors(entry, matters).into_iter().chain(duplicate_keys(&entry.document)).collect()
}
