//! A unit is one thing that is applied: a Flux Kustomization, one source of an Argo CD Application, or files that nothing
//! in the repository applies.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use serde_json::{Value, json};

pub(crate) use self::list::Units;
use crate::build::{Build, kustomization_in};
use crate::files::Files;
use crate::tree::{Tree, absolute, is_hidden, normalize};
use crate::yaml::field::{items, merge};
use crate::yaml::{Document, is_manifest};
use crate::{Contents, Object, helm};

pub(crate) mod application_set;
pub(crate) mod argo;
pub(crate) mod flux;
mod list;

/// The name of the source that `flux bootstrap` and the Flux Operator make for the repository itself.
const OWN_SOURCE: &str = "flux-system";

/// Files that are built together.
#[derive(Clone)]
pub(crate) struct Unit {
    /// The file or directory; `None` if it is in another repository.
    pub(crate) path: Option<PathBuf>,
    /// `None` if the unit was found by scanning the tree.
    pub(crate) applier: Option<Applier>,
    pub(crate) build: Rc<Build>,
}

/// An instruction to apply one source.
#[derive(Clone, Debug)]
pub(crate) struct Applier {
    /// The Flux Kustomization or the Application.
    pub(crate) owner: Document,
    /// The `spec` of a Kustomization, or one source of an Application.
    pub(crate) source: Document,
    /// `None` if the source is not in this repository.
    pub(crate) directory: Option<PathBuf>,
    /// The cluster to which it applies; `None` for the one that has the first applier.
    pub(crate) destination: Option<String>,
}

/// Whether an object applies other files.
pub fn is_applier(document: &Document) -> bool {
    flux::is_kustomization(document)
        || (document.group() == "argoproj.io" && ["Application", "ApplicationSet"].contains(&document.kind()))
}

/// The files, kustomizations and charts at `path`. Only the entries that `is_listed` selects count.
pub(crate) fn scan(tree: &Tree<'_>, path: &Path, is_listed: &dyn Fn(&Path) -> bool) -> anyhow::Result<Vec<PathBuf>> {
    let has_kustomization = || kustomization_in(tree, path).is_some_and(|file| is_listed(&file));
    if tree.is_file(path) || has_kustomization() || helm::is_chart(tree, path) {
        return Ok(vec![path.to_owned()]);
    }
    let entries = tree.entries(path)?;
    let listed = entries.iter().filter(|entry| (is_manifest(entry) || tree.is_dir(entry)) && is_listed(entry));
    Ok(listed.map(|entry| scan(tree, entry, is_listed)).collect::<anyhow::Result<Vec<_>>>()?.concat())
}

impl Unit {
    /// A unit for each file, kustomization and chart at `path`.
    pub(crate) fn scan(files: &Files<'_>, path: &Path) -> anyhow::Result<Units> {
        let mut pending = VecDeque::from(scan(files.tree, path, &|entry| !is_hidden(entry))?);
        let mut units = Units::default();
        while let Some(path) = pending.pop_front() {
            if helm::is_chart(files.tree, &path) && kustomization_in(files.tree, &path).is_none() {
                pending.extend(helm::nested(files, &path));
            }
            units.push(Self::scanned(files, &path)?);
        }
        Ok(units)
    }

    pub(crate) fn scanned(files: &Files<'_>, path: &Path) -> anyhow::Result<Self> {
        let mut contents = Contents::default();
        if let Some(file) = kustomization_in(files.tree, path) {
            if let Some(kustomization) = files.map(&file, &mut contents.problems) {
                let build = Build::kustomization(files, path, kustomization)?.into();
                return Ok(Self { path: Some(path.to_owned()), applier: None, build });
            }
        } else if helm::is_chart(files.tree, path) {
            contents.objects = helm::local(files, path, None, &mut contents.problems);
        } else {
            let name = path.strip_prefix(&files.tree.root).unwrap_or(path);
            let object = |it: Document| if it.kind().is_empty() { helm::loose(name, it) } else { Object::new(it) };
            contents.objects = files.documents(path, &mut contents.problems).into_iter().map(object).collect();
        }
        Ok(Self { path: Some(path.to_owned()), applier: None, build: Build::of(files, contents).into() })
    }

    /// Builds the source of an applier. `ignore` is the field of that name in Flux's source object.
    pub(crate) fn applied(files: &Files<'_>, applier: Applier, ignore: &str) -> anyhow::Result<Self> {
        let is_flux = flux::is_kustomization(&applier.owner);
        let build = match &applier.directory {
            _ if !is_flux && argo::is_chart(files.tree, &applier) => Build::of(files, argo::chart(files, &applier)),
            None => Build::of(files, Contents { objects: vec![applier.stand_in()], problems: Vec::new() }),
            Some(directory) if is_flux => {
                applier.build(files, directory, &flux::lister(files, ignore), flux::overlay(files, &applier))?
            }
            Some(directory) => {
                let is_listed = argo::lister(files, directory, &applier.source.value["directory"]);
                let overlay = argo::overlay(&applier.source.value["kustomize"]);
                let mut build = applier.build(files, directory, &is_listed, overlay)?;
                build.contents.objects.extend(argo::generated(files, &applier, directory)?);
                build
            }
        };
        Ok(Self { path: applier.directory.clone(), applier: Some(applier), build: build.into() })
    }

    pub(crate) fn has_applier(&self) -> bool {
        self.build.contents.documents().any(is_applier)
    }

    /// The paths that it includes or applies.
    pub(crate) fn reach(&self) -> impl Iterator<Item = &PathBuf> {
        self.build.inputs.iter().chain(self.path.iter().filter(|_| self.applier.is_some()))
    }
}

impl Applier {
    /// What an object applies. `parent` is the applier of the object itself.
    pub(crate) fn all_of(tree: &Tree<'_>, owner: &Document, parent: Option<&Self>) -> Vec<Self> {
        let spec = &owner.value["spec"];
        let (sources, destination) = if flux::is_kustomization(owner) {
            (Vec::from_iter(owner.part("spec")), spec["kubeConfig"]["secretRef"]["name"].as_str())
        } else {
            (argo::applied_sources(owner), argo::destination(spec))
        };
        let destination = destination.map(Into::into).or_else(|| parent?.destination.clone());
        let applier = |source: Document| {
            let directory = directory_of(tree, &source, parent);
            Self { directory, destination: destination.clone(), owner: owner.clone(), source }
        };
        sources.into_iter().map(applier).collect()
    }

    /// Tells this applier from all others, including the other sources of its owner.
    pub(crate) fn key(&self) -> String {
        let source = &self.source.value;
        json!([self.owner.id(), source["path"], source["chart"], self.destination]).to_string()
    }

    /// Adds the applier's fields to the directory's own kustomization, or to one that lists the directory's files. Flux
    /// and Argo CD both edit that file, so their patches run before its `replacements`.
    fn build(
        &self,
        files: &Files<'_>,
        directory: &Path,
        is_listed: &dyn Fn(&Path) -> bool,
        overlay: Value,
    ) -> anyhow::Result<Build> {
        let own = kustomization_in(files.tree, directory).filter(|file| is_listed(file));
        let mut problems = Vec::new();
        let mut kustomization = if let Some(file) = &own {
            files.map(file, &mut problems).unwrap_or_else(|| self.source.with_value(json!({})))
        } else {
            let mut paths = scan(files.tree, directory, is_listed)?;
            paths.retain(|path| files.tree.is_file(path) || kustomization_in(files.tree, path).is_some());
            let names = paths.iter().filter_map(|path| path.strip_prefix(directory).ok()?.to_str());
            self.source.with_value(json!({"resources": Vec::from_iter(names)}))
        };
        for (field, added) in overlay.as_object().into_iter().flatten().filter(|(_, added)| !added.is_null()) {
            let own = &mut kustomization.value[field];
            if added.is_array() { *own = items(own).chain(items(added)).cloned().collect() } else { merge(own, added) }
        }
        let mut build = Build::kustomization(files, directory, kustomization)?;
        build.contents.problems.extend(problems);
        Ok(build)
    }

    /// The stand-in for a source in another repository.
    fn stand_in(&self) -> Object {
        let (kind, mut spec) = (format!("source of {}", self.owner.kind()), self.source.value.clone());
        merge(&mut spec, &json!({"destination": self.owner.value["spec"]["destination"]}));
        Object::stand_in(&self.owner, (&kind, self.owner.name()), spec, "its path is not in the repository")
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

    let below = |root: &Path| {
        Some(normalize(&root.join(path)))
            .filter(|directory| directory.starts_with(&tree.root) && tree.is_dir(directory))
    };
    below(&tree.root).or_else(|| {
        let file = absolute(Path::new(&*source.place().file));
        let roots: Vec<_> = file.ancestors().skip(1).filter(|root| root.starts_with(&tree.root)).collect();
        roots.into_iter().rev().find_map(below)
    })
}
