//! Builds kustomizations.
//!
//! Resources, components, namespaces, names, labels, patches and generators are worked out here, which keeps the line of
//! every field and needs neither another program nor the network. Any other transformation is recorded as [`Pending`] on
//! the objects that it may touch. If one of them matters, the real kustomize has to render the result.

use std::path::{Path, PathBuf};

use serde_json::Value;

use super::files::Files;
use super::kinds::{CHART, is_lbstack, items, may_matter};
use super::tree::{Tree, absolute, normalize};
use super::{Contents, Entry, Unread, charts, patch};
use crate::finding::Finding;
use crate::input::{Document, Place};

mod generate;
mod transform;

pub(super) const FILE_NAMES: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// The kustomization file of a directory.
pub(super) fn file_in(tree: &Tree<'_>, directory: &Path) -> Option<PathBuf> {
    let is_directory = tree.is_dir(directory);
    FILE_NAMES.iter().map(|name| directory.join(name)).find(|file| is_directory && tree.is_file(file))
}

pub(crate) fn is_kustomization(path: &Path) -> bool {
    FILE_NAMES.iter().any(|name| path.ends_with(name))
}

/// A transformation that was not carried out in full.
#[derive(Clone, Debug)]
pub(super) struct Pending {
    pub(super) place: Place,
    pub(super) field: &'static str,
    /// Only names may differ from kustomize's: it adds hashes and affixes, and rewrites the references that it knows.
    pub(super) affects_only_names: bool,
}

/// An object during a build.
#[derive(Clone, Debug)]
pub(super) struct Resource {
    pub(super) entry: Entry,
    pub(super) pending: Vec<Pending>,
    /// Its earlier names and namespaces, by which patches can still select it.
    former: Vec<String>,
}

impl Resource {
    pub(super) fn new(entry: Entry) -> Self {
        Self { entry, pending: Vec::new(), former: Vec::new() }
    }

    fn is_selected_by(&self, target: &Value) -> bool {
        patch::is_target(target, &self.entry.document, &self.former)
    }
}

/// The objects of some files, kustomizations and charts.
#[derive(Clone, Debug, Default)]
pub(super) struct Build {
    pub(super) resources: Vec<Resource>,
    /// Everything but the objects.
    pub(super) problems: Contents,
    /// The files and directories that it refers to.
    pub(super) included: Vec<PathBuf>,
    /// kustomize would fetch a remote resource or a chart.
    pub(super) needs_network: bool,
    /// The directories that are being read, outermost first.
    parents: Vec<PathBuf>,
}

impl Build {
    pub(super) fn documents(&self) -> impl Iterator<Item = &Document> {
        self.resources.iter().map(|resource| &resource.entry.document)
    }

    /// Adds a file, or a directory with a kustomization or a chart.
    pub(super) fn add(&mut self, files: &Files<'_>, path: &Path) {
        self.add_over(files, path, self.resources.len());
    }

    pub(super) fn extend(&mut self, entries: impl IntoIterator<Item = Entry>) {
        for entry in entries {
            let values = entry.values.iter().map(|values| values.place().file);
            let files = values.filter(|file| *file != entry.document.place().file);
            self.included.extend(files.map(|file| absolute(Path::new(&*file))));
            self.resources.push(Resource::new(entry));
        }
    }

    /// Like [`Self::add`], but transformations also apply to the objects from `first` on, as a component's do.
    fn add_over(&mut self, files: &Files<'_>, path: &Path, first: usize) {
        let Some(file) = file_in(files.tree, path) else { return self.add_manifests(files, path) };
        let Some(kustomization) = files.map(&file, &mut self.problems) else { return };
        if self.parents.iter().any(|parent| parent == path) {
            let finding = Finding::at(kustomization.place(), "includes itself; remove the cycle");
            return self.problems.app_findings.push(finding);
        }
        self.parents.push(path.to_owned());
        self.apply(files, path, &kustomization, first);
        self.parents.pop();
    }

    fn add_manifests(&mut self, files: &Files<'_>, path: &Path) {
        if charts::is_chart(files.tree, path) {
            let entries = charts::local(files, path, None, &mut self.problems);
            return self.extend(entries);
        }
        for document in files.documents(path, may_matter, &mut self.problems) {
            let chart = charts::directory_of(files.tree, &document);
            let entry = Entry::new(document);
            let entries = match &chart {
                Some(directory) => charts::local(files, directory, Some(entry), &mut self.problems),
                None => vec![entry],
            };
            self.included.extend(chart);
            self.extend(entries);
        }
    }

    /// Carries out a kustomization in `directory`. Its transformations apply to the objects from `first` on.
    pub(super) fn apply(&mut self, files: &Files<'_>, directory: &Path, kustomization: &Document, first: usize) {
        let mut remote = Vec::new();
        for field in ["resources", "bases"] {
            remote.extend(self.add_listed(files, directory, (kustomization, field), first));
        }
        self.generate(files, directory, kustomization, first);
        let releases = charts::of_kustomization(files, directory, kustomization, &mut self.problems);
        let plugins = ["transformers", "generators", "configurations"].map(|field| &kustomization.value[field]);
        self.needs_network |=
            !releases.is_empty() || plugins.into_iter().flat_map(items).filter_map(Value::as_str).any(is_remote);
        self.extend(releases);
        remote.extend(self.add_listed(files, directory, (kustomization, "components"), first));
        // lbstack's own installation makes no `LoadBalancer` Service. A mirror may have dropped the name from its URL.
        let has_stack = self.documents().skip(first).any(is_lbstack);
        let is_installation =
            |url: &str| url.contains(CHART) || (has_stack && Path::new(url).ends_with("install.yaml"));
        let (own, others): (Vec<_>, _) =
            remote.into_iter().partition(|it| it.shape.as_str().is_some_and(is_installation));
        self.problems.installations.extend(own.into_iter().map(|unread| unread.place));
        self.problems.unread.extend(others);
        self.transform(files, directory, kustomization, first);
        self.included.extend(inputs(&kustomization.value).map(|name| normalize(&directory.join(name))));
    }

    /// Adds the paths that a field lists, and returns those that are not in the repository.
    fn add_listed(
        &mut self,
        files: &Files<'_>,
        directory: &Path,
        (owner, field): (&Document, &str),
        first: usize,
    ) -> Vec<Unread> {
        let mut absent = Vec::new();
        for (index, name) in items(&owner.value[field]).filter_map(Value::as_str).enumerate() {
            let path = normalize(&directory.join(name));
            if files.tree.is_file(&path) || file_in(files.tree, &path).is_some() {
                self.add_over(files, &path, if field == "components" { first } else { self.resources.len() });
                self.included.push(path);
                continue;
            }
            let place = owner.place_of(&format!("{field}[{index}]"));
            // A URL may hold a token, so only its place is shown.
            let object = if is_remote(name) { "remote resource".to_owned() } else { format!("resource {name}") };
            absent
                .push(Unread { shape: name.into(), ..Unread::new(place.clone(), object, "is not in the repository") });
            if is_remote(name) {
                self.needs_network = true;
            } else {
                let message = format!("{name:?} is not in the repository, so kustomize cannot build this; add it");
                self.problems.findings.push(Finding::at(place, message).into_warning());
            }
        }
        absent
    }
}

/// The files of a kustomization's patches and generators, which are no objects of their own.
fn inputs(kustomization: &Value) -> impl Iterator<Item = &str> {
    let patches = ["patches", "patchesJson6902"].into_iter().flat_map(|field| items(&kustomization[field]));
    let generated = items(&kustomization["configMapGenerator"]).flat_map(|generator| items(&generator["files"]));
    let names =
        patches.map(|patch| &patch["path"]).chain(items(&kustomization["patchesStrategicMerge"])).chain(generated);
    names.filter_map(Value::as_str).filter_map(|name| name.rsplit('=').next())
}

fn is_remote(resource: &str) -> bool {
    resource.contains("://")
        || resource.contains("?ref=")
        || resource.starts_with("git@")
        || resource.starts_with("github.com/")
}
