//! Reads a tree as a set of branches. A branch starts at files that nothing else in the tree includes or applies, and has
//! everything to which they lead.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::appliers::{self, Applier, scan};
use super::files::Files;
use super::kinds::{CHART, STACK, is_applier, is_core, is_lbstack, is_load_balancer, items};
use super::kustomize::Build;
use super::layout::{self, Branch};
use super::render::{self, Configuration, Input};
use super::tree::name_of;
use super::{Contents, Entry, Unread, charts, is_kustomization, values};
use crate::finding::Finding;
use crate::input::vars::Vars;
use crate::input::{Document, Place, is_template};

/// The branches of one version of a repository.
#[derive(Default)]
pub(crate) struct Survey {
    pub(crate) branches: Vec<Branch>,
    /// The paths that something outside them includes or applies.
    referenced: BTreeSet<PathBuf>,
}

/// Files and kustomizations that are built together.
#[derive(Clone)]
struct Unit {
    paths: Vec<PathBuf>,
    /// `None` if the unit was found by scanning.
    applier: Option<Applier>,
    destination: Option<String>,
    build: Build,
}

impl Unit {
    fn scanned(files: &Files<'_>, path: PathBuf) -> Self {
        let mut build = Build::default();
        build.add(files, &path);
        if files.tree.is_file(&path) {
            let values = charts::loose(files, &path, &mut build.problems);
            build.extend(values);
        }
        Self { paths: vec![path], applier: None, destination: None, build }
    }

    fn has_applier(&self) -> bool {
        self.build.documents().any(is_applier)
    }

    /// The paths that it includes or applies.
    fn reach(&self) -> impl Iterator<Item = &PathBuf> {
        self.build.included.iter().chain(self.paths.iter().filter(|_| self.applier.is_some()))
    }
}

impl Survey {
    /// Reads the file or directory at the absolute `path`.
    pub(crate) fn new(files: &Files<'_>, path: &Path, given: &Vars) -> anyhow::Result<Self> {
        let path = path.parent().filter(|_| is_kustomization(path)).unwrap_or(path);
        let scanned: Vec<_> = scan(files.tree, path)?.into_iter().map(|path| Unit::scanned(files, path)).collect();
        let walker = Walker { files, scanned: &scanned, given };
        let mut groups = Vec::new();
        for roots in walker.roots()? {
            groups.push((roots[0].paths[0].clone(), walker.expand(&roots)?));
        }
        let mut survey = walker.finish(groups);
        for submodule in files.tree.submodules().into_iter().filter(|submodule| submodule.starts_with(path)) {
            let unread = Unread::new(Place::new(&name_of(&submodule), 0), "submodule", "is another repository");
            let contents = Contents { unread: vec![unread], ..Contents::default() };
            survey.branches.push(Branch::new(files.tree, &submodule, contents));
        }
        files.tree.ensure_delivered()?;
        Ok(survey)
    }

    /// The stacks below `path` that a survey has not come across, because a kustomization beside them omits them.
    pub(crate) fn strays(files: &Files<'_>, path: &Path, given: &Vars) -> anyhow::Result<Vec<Branch>> {
        let is_stray = |file: &PathBuf| {
            let has_stack =
                |text: String| text.contains(STACK) || (text.contains("HelmRelease") && text.contains(CHART));
            !files.was_read(file)
                && !is_kustomization(file)
                && files.text(file).filter(|text| !is_template(text)).is_some_and(has_stack)
        };
        let strays = files.tree.manifests(path)?.into_iter().filter(is_stray).map(|file| Unit::scanned(files, file));
        let groups = strays.map(|unit| (unit.paths[0].clone(), vec![unit])).collect();
        let mut branches = Walker { files, scanned: &[], given }.finish(groups).branches;
        branches.retain(|branch| branch.has_stack);
        for Branch { contents, root, .. } in &mut branches {
            let message = "nothing applies this stack; list the file in the kustomization above it";
            contents.findings.push(Finding::at(Place::new(&name_of(root), 0), message).into_warning());
        }
        files.tree.ensure_delivered()?;
        Ok(branches)
    }

    pub(crate) fn has_lbstack(&self) -> bool {
        self.branches.iter().any(|branch| branch.has_stack || branch.contents.documents().any(is_lbstack))
    }

    /// Drops what the version before included or applied and this one does not: Flux prunes it, though its files stay.
    pub(crate) fn drop_orphans(&mut self, before: &Self, (old_root, new_root): (&Path, &Path)) {
        let former = |path: &Path| path.strip_prefix(new_root).map(|relative| old_root.join(relative));
        let was_referenced = |path: &Path| former(path).is_ok_and(|path| before.referenced.contains(&path));
        self.branches.retain(|branch| self.referenced.contains(&branch.root) || !was_referenced(&branch.root));
    }
}

/// Follows appliers.
struct Walker<'a> {
    files: &'a Files<'a>,
    scanned: &'a [Unit],
    given: &'a Vars,
}

impl<'a> Walker<'a> {
    /// The scanned units that no other one reaches. Those in a directory with an applier form one group, because
    /// whatever applies that file applies its neighbours too.
    fn roots(&self) -> anyhow::Result<Vec<Vec<&'a Unit>>> {
        let mut reached_by: BTreeMap<PathBuf, BTreeSet<usize>> = BTreeMap::new();
        for (index, unit) in self.scanned.iter().enumerate() {
            let expanded = if unit.has_applier() { self.expand(&[unit])? } else { Vec::new() };
            for path in expanded.iter().chain([unit]).flat_map(Unit::reach) {
                reached_by.entry(path.clone()).or_default().insert(index);
            }
        }
        let reachers = |index: usize| reached_by.get(&self.scanned[index].paths[0]).into_iter().flatten().copied();
        // Of units that reach each other, the first is the root.
        let is_root =
            |index: &usize| reachers(*index).all(|other| other >= *index && reachers(other).any(|it| it == *index));
        let roots: Vec<_> = (0..self.scanned.len()).filter(is_root).map(|index| &self.scanned[index]).collect();
        let home = |unit: &Unit| layout::home(self.files.tree, &unit.paths[0], unit.has_applier());
        let entry_points: BTreeSet<_> = roots.iter().filter(|unit| unit.has_applier()).map(|unit| home(unit)).collect();
        let mut groups: BTreeMap<PathBuf, Vec<&Unit>> = BTreeMap::new();
        for unit in roots {
            let key = Some(home(unit)).filter(|home| entry_points.contains(home));
            groups.entry(key.unwrap_or_else(|| unit.paths[0].clone())).or_default().push(unit);
        }
        groups.values_mut().for_each(|group| group.sort_by_key(|unit| !unit.has_applier()));
        Ok(groups.into_values().collect())
    }

    /// The roots and everything that they apply, breadth first.
    fn expand(&self, roots: &[&Unit]) -> anyhow::Result<Vec<Unit>> {
        let mut units: Vec<_> = roots.iter().map(|root| (*root).clone()).collect();
        let mut followed = BTreeSet::new();
        let identity = |applier: &Applier| (applier.owner.qualified_title(), applier.target());
        // A root that applies itself, as after `flux bootstrap`, counts with that applier's patches and variables.
        for (index, root) in roots.iter().enumerate() {
            let holds_root =
                |applier: &Applier| applier.directory.as_ref().is_some_and(|it| root.paths[0].starts_with(it));
            for applier in self.appliers(&units, index).into_iter().filter(holds_root) {
                let (key, unit) = (identity(&applier), self.follow(applier, None)?);
                if unit.reach().any(|path| *path == root.paths[0]) && followed.insert(key) {
                    units.push(unit);
                }
            }
        }
        drop_reached(&mut units);
        let mut next = 0;
        while next < units.len() {
            for applier in self.appliers(&units, next) {
                if followed.insert(identity(&applier)) {
                    units.push(self.follow(applier, units[next].destination.clone())?);
                }
            }
            next += 1;
        }
        Ok(units)
    }

    fn appliers(&self, units: &[Unit], index: usize) -> Vec<Applier> {
        let unit = &units[index];
        if !unit.has_applier() {
            return Vec::new();
        }
        let vars = self.given.or_from(&self.variable_sources(units, unit));
        let owners = unit.build.documents().filter(|document| is_applier(document));
        let owners = owners.map(|owner| Entry::new(owner.clone()).substituted(&vars).document);
        owners.flat_map(|owner| appliers::of(self.files.tree, &owner, unit.applier.as_ref())).collect()
    }

    fn follow(&self, applier: Applier, inherited: Option<String>) -> anyhow::Result<Unit> {
        let (paths, build) = applier.build(self.files)?;
        Ok(Unit { paths, destination: applier.destination.clone().or(inherited), applier: Some(applier), build })
    }

    /// The objects that give a unit its variables, weakest first: `substituteFrom`, then `substitute`.
    ///
    /// A ConfigMap or Secret that is not in the branch is taken from the nearest directory that has it.
    fn variable_sources<'b>(&'b self, branch: &'b [Unit], unit: &'b Unit) -> Vec<&'b Document> {
        let Some(Applier { owner, .. }) = &unit.applier else { return Vec::new() };
        let root = branch.iter().find_map(|unit| unit.paths.first());
        let named = items(&owner.value["spec"]["postBuild"]["substituteFrom"]).filter_map(|reference| {
            let find = |unit: &'b Unit| {
                let is_named = |it: &&Document| reference["name"] == it.name() && reference["kind"] == it.kind();
                unit.build.documents().find(is_named)
            };
            branch.iter().find_map(find).or_else(|| {
                let holders: Vec<_> = self.scanned.iter().filter_map(|it| Some((&it.paths[0], find(it)?))).collect();
                let nearest = layout::best(&holders, |(path, _)| root.map(|root| layout::nearness(root, path)));
                if let [only] = nearest[..] { Some(holders[only].1) } else { None }
            })
        });
        named.chain([owner]).collect()
    }

    /// Renders what must be rendered, substitutes the variables, and makes a branch for each destination of a group.
    fn finish(&self, groups: Vec<(PathBuf, Vec<Unit>)>) -> Survey {
        let units = || groups.iter().flat_map(|(_, units)| units);
        let documents: Vec<_> = units().flat_map(|unit| unit.build.documents()).collect();
        let configuration = Configuration::among(&documents);
        let is_outside = |unit: &Unit, path: &Path| unit.applier.is_some() || !path.starts_with(&unit.paths[0]);
        let referenced = units().flat_map(|unit| unit.reach().filter(move |path| is_outside(unit, path))).cloned();
        let mut survey = Survey { branches: Vec::new(), referenced: referenced.collect() };
        for (root, units) in &groups {
            for destination in units.iter().map(|unit| &unit.destination).collect::<BTreeSet<_>>() {
                let (mut contents, mut is_broken) = (Contents::default(), false);
                for unit in units.iter().filter(|unit| unit.destination == *destination) {
                    let part = self.contents(unit, &self.variable_sources(units, unit), &configuration);
                    is_broken |= part.is_err();
                    contents.append(part.unwrap_or_else(|failed| failed));
                }
                let has_stack = is_broken || values::has_stack(&contents, &documents);
                let is_applied = units.iter().any(|unit| unit.applier.is_some());
                let branch = Branch::new(self.files.tree, root, contents);
                survey.branches.push(Branch { has_stack, is_applied, destination: destination.clone(), ..branch });
            }
        }
        survey
    }

    /// The finished objects of a unit; `Err` has only the error if lbstack's configuration cannot be rendered.
    fn contents(
        &self,
        unit: &Unit,
        sources: &[&Document],
        configuration: &Configuration,
    ) -> Result<Contents, Contents> {
        let mut build = unit.build.clone();
        let kustomization = unit.applier.as_ref().and_then(|it| Some((it.directory.as_deref()?, it.kustomization())));
        let wrapper = kustomization.as_ref().map(|(directory, document)| (*directory, &document.value));
        render::complete(self.files.tree, &Input { paths: &unit.paths, wrapper }, &mut build, configuration)
            .map_err(|finding| Contents { findings: vec![finding], ..Contents::default() })?;
        // A kustomization that holds nothing for lbstack may be incomplete without a warning.
        let is_relevant = build.documents().any(|found| configuration.has(found) || is_load_balancer(found));
        let mut contents = build.problems;
        contents.findings.retain(|found| found.is_error() || is_relevant);
        let vars = self.given.or_from(sources);
        for resource in build.resources {
            let mut entry = resource.entry.substituted(&vars);
            entry.ciphertexts = entry.unset.iter().filter_map(|unset| unset.ciphertext(sources)).collect();
            let document = &mut entry.document;
            if let Some(namespace) = unit.applier.as_ref().and_then(Applier::default_namespace)
                && document.value["metadata"].is_object()
                && document.namespace().is_none()
                && !is_core(document, "Namespace")
            {
                document.value["metadata"]["namespace"] = namespace.into();
            }
            contents.entries.push(entry);
        }
        Ok(contents)
    }
}

/// Drops the scanned units that an applied one contains.
fn drop_reached(units: &mut Vec<Unit>) {
    let applied = units.iter().filter(|unit| unit.applier.is_some());
    let reached: BTreeSet<_> = applied.flat_map(Unit::reach).cloned().collect();
    units.retain(|unit| unit.applier.is_some() || !reached.contains(&unit.paths[0]));
}
