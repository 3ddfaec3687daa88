//! Finds the clusters of a repository, and assigns its branches to them.
//!
//! No manifest names its cluster. Each stack marks one, and so does a branch whose appliers contradict those of a stack's
//! branch. Every other branch joins the nearest cluster in the directory tree. Where it is unclear whether the cluster gets
//! a branch, its Services are left out and reported, so that a wrong guess leads to `Unknown` and not to `Safe`.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::kinds::{is_applier, is_flux_kustomization, is_lbstack};
use super::tree::Tree;
use super::{Contents, LeftOut};

/// Directories that by convention have one subdirectory for each cluster.
const SITE_PARENTS: [&str; 5] = ["clusters", "overlays", "environments", "envs", "sites"];
/// Subdirectories of those that hold what the clusters share.
const SHARED: [&str; 8] = ["base", "bases", "common", "shared", "components", "default", "all", "global"];

/// Files that nothing else includes or applies, and everything to which they lead in one destination.
#[derive(Clone, Debug, Default)]
pub(crate) struct Branch {
    /// The file or directory at which it starts.
    pub(crate) root: PathBuf,
    /// The directory of the root.
    pub(crate) home: PathBuf,
    /// The name of the cluster, if Flux or Argo CD applies it from another one.
    pub(crate) destination: Option<String>,
    pub(crate) has_stack: bool,
    /// Flux or Argo CD applies some of it.
    pub(crate) is_applied: bool,
    /// If the root is below a directory such as `clusters/prod`, the names of the other clusters there.
    pub(crate) other_sites: BTreeSet<PathBuf>,
    pub(crate) contents: Contents,
}

impl Branch {
    pub(crate) fn new(tree: &Tree<'_>, root: &Path, contents: Contents) -> Self {
        let home = home(tree, root, contents.documents().any(is_applier));
        let own = site(&home).filter(|site| site.starts_with(&tree.root) && *site != tree.root);
        let siblings = own.and_then(Path::parent).and_then(|parent| tree.entries(parent).ok()).unwrap_or_default();
        let others =
            siblings.iter().filter(|path| Some(path.as_path()) != own && site(path) == Some(path) && tree.is_dir(path));
        let other_sites = others.cloned().collect();
        Self { root: root.to_owned(), home, other_sites, contents, ..Self::default() }
    }

    /// Makes the home relative, so that it can be compared with that of a version in another directory.
    pub(crate) fn strip_prefix(&mut self, root: &Path) {
        let strip = |path: &Path| path.strip_prefix(root).map(Path::to_owned).unwrap_or_default();
        self.home = strip(&self.home);
        self.other_sites = self.other_sites.iter().map(|site| strip(site)).collect();
    }

    /// The name and source of each applier.
    fn appliers(&self) -> impl Iterator<Item = (String, &Value)> {
        self.contents.documents().filter(|document| is_applier(document)).map(|document| {
            let spec = &document.value["spec"];
            let source = if is_flux_kustomization(document) { spec } else { &spec["source"] };
            (document.qualified_title(), source)
        })
    }

    /// Whether both define an applier of the same name in different ways, which one cluster cannot have.
    fn contradicts(&self, other: &Self) -> bool {
        let theirs: Vec<_> = other.appliers().collect();
        self.destination == other.destination
            && self.appliers().any(|(name, source)| {
                theirs.iter().any(|(their_name, theirs)| name == *their_name && source["path"] != theirs["path"])
            })
    }
}

/// The directory of a root. An applier directly in `clusters/` stands for a cluster by itself.
pub(super) fn home(tree: &Tree<'_>, root: &Path, has_applier: bool) -> PathBuf {
    match root.parent() {
        Some(parent) if has_applier && parent.ends_with(SITE_PARENTS[0]) && tree.is_file(root) => {
            root.with_extension("")
        }
        Some(parent) if !tree.is_dir(root) => parent.to_owned(),
        _ => root.to_owned(),
    }
}

/// The innermost directory of a path that by convention belongs to one cluster, such as `clusters/prod`.
pub(crate) fn site(path: &Path) -> Option<&Path> {
    let holds_sites = |directory: &Path| SITE_PARENTS.iter().any(|name| directory.ends_with(name));
    path.ancestors().find(|it| !is_shared(it) && it.parent().is_some_and(holds_sites))
}

pub(crate) fn is_shared(directory: &Path) -> bool {
    SHARED.iter().any(|name| directory.ends_with(name))
}

/// The number of leading components that two paths share.
pub(crate) fn shared_depth(a: &Path, b: &Path) -> usize {
    a.components().zip(b.components()).take_while(|(a, b)| a == b).count()
}

/// How near `path` is to `home`: by their common directory, then by names such as `prod` that both have below it, and
/// then by whether `home` contains it.
pub(super) fn nearness(home: &Path, path: &Path) -> (usize, usize, bool) {
    let depth = shared_depth(home, path);
    let names: BTreeSet<&OsStr> = path.iter().skip(depth).collect();
    (depth, home.iter().skip(depth).filter(|name| names.contains(name)).count(), path.starts_with(home))
}

/// The indices of the items with the highest score.
pub(crate) fn best<T, S: Ord>(items: &[T], score: impl Fn(&T) -> S) -> Vec<usize> {
    let scores: Vec<_> = items.iter().map(score).collect();
    (0..items.len()).filter(|index| Some(&scores[*index]) == scores.iter().max()).collect()
}

/// One cluster of a repository. The default has no directory and gets every branch.
#[derive(Clone, Debug, Default)]
pub(crate) struct Cluster {
    /// Its directory. It has two if a change moves its stack.
    homes: Vec<PathBuf>,
    destination: Option<String>,
    other_sites: BTreeSet<PathBuf>,
    pub(crate) has_stack: bool,
}

impl Cluster {
    pub(crate) fn of(branch: &Branch) -> Self {
        let (homes, other_sites) = (vec![branch.home.clone()], branch.other_sites.clone());
        Self { homes, destination: branch.destination.clone(), other_sites, has_stack: branch.has_stack }
    }

    fn starts_at(&self, branch: &Branch) -> bool {
        self.homes.contains(&branch.home) && self.destination == branch.destination
    }

    /// Whether the branch's path has the name of another cluster, and not that of this one.
    pub(crate) fn is_foreign(&self, branch: &Branch) -> bool {
        let has_name = |site: &Path| branch.home.iter().any(|name| Some(name) == site.file_name());
        self.other_sites.iter().any(|site| has_name(site)) && !self.homes.iter().filter_map(|it| site(it)).any(has_name)
    }

    /// Whether the branch certainly belongs to another cluster: it is in that cluster's directory below `clusters/`.
    fn excludes(&self, branch: &Branch) -> bool {
        let is_cluster = |site: &&PathBuf| site.parent().is_some_and(|parent| parent.ends_with(SITE_PARENTS[0]));
        self.other_sites.iter().filter(is_cluster).any(|site| branch.home.starts_with(site))
    }

    /// Why the Services of a branch that is nearest to this cluster do not count. `is_applied` is the cluster's.
    fn why_left_out(&self, branch: &Branch, is_applied: bool) -> Option<LeftOut> {
        let is_inside = || self.homes.iter().any(|home| branch.home.starts_with(site(home).unwrap_or(home)));
        if self.homes.is_empty() {
            None
        } else if self.is_foreign(branch) {
            Some(LeftOut::Foreign)
        } else if branch.is_applied {
            (branch.destination != self.destination).then_some(LeftOut::Unused)
        } else {
            (is_applied && !is_inside()).then_some(LeftOut::Unused)
        }
    }

    /// The part of a branch that counts for this cluster.
    pub(crate) fn share(&self, branch: &Branch, is_applied: bool) -> Contents {
        let mut contents = if self.excludes(branch) { Contents::default() } else { branch.contents.clone() };
        if let Some(reason) = self.why_left_out(branch, is_applied) {
            contents.entries.retain(|entry| reason == LeftOut::Unused || !is_lbstack(&entry.document));
            contents.entries.iter_mut().for_each(|entry| entry.left_out = Some(reason.clone()));
            contents.unread.retain(|unread| unread.makes_load_balancer);
        }
        contents
    }
}

/// The clusters of a repository. It is empty if nothing marks one.
pub(crate) struct Layout {
    pub(crate) clusters: Vec<Cluster>,
}

impl Layout {
    /// Finds the clusters of one version. Stacks in one directory mark the same cluster.
    pub(crate) fn of(branches: &[Branch]) -> Self {
        let stacks: Vec<_> = branches.iter().filter(|branch| branch.has_stack).collect();
        let is_other = |branch: &&Branch| match stacks[..] {
            // The stack may be managed elsewhere. Then separate objects mark the clusters.
            [] => site(&branch.home).is_some() && branch.contents.documents().any(is_lbstack),
            _ => branch.is_applied && stacks.iter().any(|stack| branch.contradicts(stack)),
        };
        let mut clusters: Vec<Cluster> = Vec::new();
        for branch in stacks.iter().copied().chain(branches.iter().filter(is_other)) {
            let is_known = |cluster: &Cluster| {
                cluster.starts_at(branch) || (stacks.is_empty() && site(&cluster.homes[0]) == site(&branch.home))
            };
            if !clusters.iter().any(is_known) {
                clusters.push(Cluster::of(branch));
            }
        }
        Self { clusters }
    }

    /// Finds the clusters of two versions. If one stack disappears and one appears, the stack has moved.
    pub(crate) fn of_both(old: &[Branch], new: &[Branch]) -> Self {
        let mut clusters = Self::of(old).clusters;
        let mut gone: BTreeSet<_> = (0..clusters.len()).filter(|index| clusters[*index].has_stack).collect();
        let mut added = Vec::new();
        for cluster in Self::of(new).clusters {
            match clusters.iter().position(|it| it.homes == cluster.homes && it.destination == cluster.destination) {
                Some(index) => {
                    gone.remove(&index);
                    clusters[index].has_stack |= cluster.has_stack;
                }
                None => added.push(cluster),
            }
        }
        if let ([index], [moved]) = (&Vec::from_iter(gone)[..], &added[..])
            && moved.has_stack
            && moved.destination == clusters[*index].destination
        {
            clusters[*index].homes.extend(added.remove(0).homes);
        }
        clusters.extend(added);
        Self { clusters }
    }

    /// The clusters to which a branch may belong.
    pub(crate) fn nearest(&self, branch: &Branch) -> Vec<usize> {
        best(&self.clusters, |cluster| {
            let near = cluster.homes.iter().map(|home| nearness(home, &branch.home)).max();
            let is_reachable = !branch.is_applied || branch.destination == cluster.destination;
            (cluster.starts_at(branch), is_reachable, !cluster.is_foreign(branch), near)
        })
    }

    /// The objects of one cluster. A branch that is equally near to several counts for each.
    pub(crate) fn contents(&self, index: usize, branches: &[Branch]) -> Contents {
        let cluster = &self.clusters[index];
        let is_applied = branches.iter().any(|branch| cluster.starts_at(branch) && branch.is_applied);
        let mut own: Vec<_> = branches.iter().filter(|branch| self.nearest(branch).contains(&index)).collect();
        // Of two objects with one name, the first counts.
        own.sort_by_key(|branch| (!cluster.starts_at(branch), cluster.why_left_out(branch, is_applied).is_some()));
        let mut contents = Contents::default();
        own.into_iter().for_each(|branch| contents.append(cluster.share(branch, is_applied)));
        contents
    }

    /// The destination of a cluster, or the shortest part of its directory that no other cluster has.
    pub(crate) fn name(&self, index: usize) -> PathBuf {
        let cluster = &self.clusters[index];
        let home = cluster.homes.last().cloned().unwrap_or_default();
        let others = self.clusters.iter().filter(|other| other.homes != cluster.homes).flat_map(|other| &other.homes);
        let depth = others.map(|other| shared_depth(&home, other)).max().unwrap_or_default();
        let directory: PathBuf = home.iter().take(depth + 1).collect();
        let directory = site(&home).filter(|site| site.starts_with(&directory)).map_or(directory, Path::to_owned);
        cluster.destination.as_ref().map_or(directory, Into::into)
    }
}
