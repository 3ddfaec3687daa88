//! The two versions that a plan compares.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::{anyhow, ensure};
use git2::{Commit, ErrorCode, Repository};

use crate::desired::Desired;
use crate::input::vars::VarArgs;
use crate::input::{MAX_FILE_BYTES, read_bytes};
use crate::repository::Contents;
use crate::repository::files::{Cache, Files};
use crate::repository::layout::Branch;
use crate::repository::survey::Survey;
use crate::repository::tree::{Tree, absolute, normalize};

/// A version of the manifests.
pub(super) enum Version<'repo> {
    Commit {
        repository: &'repo Repository,
        commit: Commit<'repo>,
        name: String,
    },
    WorkingTree(&'repo Repository),
    Path(PathBuf),
    /// `HEAD` of a repository without commits.
    Empty,
}

impl fmt::Display for Version<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Commit { commit, name, .. } => {
                let id = commit.id().to_string();
                if id.starts_with(name) { write!(f, "{id:.7}") } else { write!(f, "{name} ({id:.7})") }
            }
            Self::WorkingTree(_) => f.write_str("the working tree"),
            Self::Path(path) => write!(f, "{}", path.display()),
            Self::Empty => f.write_str("an empty repository"),
        }
    }
}

impl Version<'_> {
    /// The first parent of a commit.
    pub(super) fn parent(&self) -> Option<Self> {
        let Self::Commit { repository, commit, .. } = self else { return None };
        Some(Self::Commit { repository, commit: commit.parent(0).ok()?, name: String::new() })
    }
}

type Discovered<'repo> = Result<&'repo Repository, &'repo git2::Error>;

/// Reads `BASE`, `BASE HEAD`, `BASE..HEAD` or `BASE...HEAD` as `git diff` does.
pub(super) fn resolve<'repo>(
    repository: Discovered<'repo>,
    base: &str,
    head: Option<&str>,
) -> anyhow::Result<(Version<'repo>, Version<'repo>)> {
    let one = |name: &str| version(repository, if name.is_empty() { "HEAD" } else { name });
    if let Some(head) = head {
        return Ok((one(base)?, one(head)?));
    }
    if let Some((base, head)) = base.split_once("...") {
        let (base, head) = (one(base)?, one(head)?);
        return Ok((merge_base(&base, &head)?, head));
    }
    match base.split_once("..").filter(|_| !Path::new(base).exists()) {
        Some((base, head)) => Ok((one(base)?, one(head)?)),
        None => Ok((one(base)?, Version::WorkingTree(repository.map_err(no_repository)?))),
    }
}

/// A revision wins over a path of the same name; `./name` is always a path.
fn version<'repo>(repository: Discovered<'repo>, name: &str) -> anyhow::Result<Version<'repo>> {
    let commit =
        repository.ok().and_then(|found| found.revparse_single(name).and_then(|object| object.peel_to_commit()).ok());
    if commit.is_none() && Path::new(name).exists() {
        return Ok(Version::Path(name.into()));
    }
    let repository = repository.map_err(|error| {
        let is_refused = error.code() == ErrorCode::Owner;
        if is_refused {
            no_repository(error)
        } else {
            no_repository(error).context(format!("{name} is not a file or directory"))
        }
    })?;
    match commit {
        Some(commit) => Ok(Version::Commit { repository, commit, name: name.to_owned() }),
        None if name == "HEAD" && repository.head().is_err_and(|error| error.code() == ErrorCode::UnbornBranch) => {
            Ok(Version::Empty)
        }
        None => Err(anyhow!("{name} is not a commit, file or directory{}", shallow_hint(repository))),
    }
}

fn merge_base<'repo>(base: &Version<'repo>, head: &Version<'repo>) -> anyhow::Result<Version<'repo>> {
    let (Version::Commit { repository, commit: left, .. }, Version::Commit { commit: right, .. }) = (base, head) else {
        return Err(anyhow!("A...B needs two commits"));
    };
    let id = repository.merge_base(left.id(), right.id());
    let id = id.map_err(|_| anyhow!("{base} and {head} have no common commit{}", shallow_hint(repository)))?;
    Ok(Version::Commit { repository, commit: repository.find_commit(id)?, name: "merge base".to_owned() })
}

fn no_repository(error: &git2::Error) -> anyhow::Error {
    if error.code() == ErrorCode::Owner {
        let fix = "if you trust it, run `git config --global --add safe.directory PATH`";
        return anyhow!("{}; {fix}", error.message());
    }
    anyhow!("{}; run this in a git repository, or name two files or directories", error.message())
}

fn shallow_hint(repository: &Repository) -> &'static str {
    if repository.is_shallow() { "; this clone is shallow, so run `git fetch --unshallow`" } else { "" }
}

/// Reads the manifests of versions.
pub(super) struct Reader<'a> {
    /// The directory of one cluster. Without it, reading starts at the root.
    path: Option<&'a Path>,
    vars: &'a VarArgs,
    namespace: Option<&'a str>,
    /// Files of variables from outside the repository. A pipe can be read only once.
    outside: BTreeMap<PathBuf, Vec<u8>>,
    cache: Cache,
}

/// A version as it was read.
#[derive(Default)]
struct Reading {
    root: PathBuf,
    survey: Survey,
    /// If the survey found no stack, those that a kustomization omits.
    strays: Vec<Branch>,
}

impl Reading {
    /// The branches, with paths that can be compared between versions.
    fn branches(mut self, with_strays: bool) -> Vec<Branch> {
        self.survey.branches.extend(self.strays.into_iter().filter(|_| with_strays));
        self.survey.branches.iter_mut().for_each(|branch| branch.strip_prefix(&self.root));
        self.survey.branches
    }
}

impl<'a> Reader<'a> {
    pub(super) fn new(path: Option<&'a Path>, vars: &'a VarArgs, namespace: Option<&'a str>) -> Self {
        Self { path, vars, namespace, outside: BTreeMap::new(), cache: Cache::default() }
    }

    pub(super) fn is_one_cluster(&self) -> bool {
        self.path.is_some()
    }

    pub(super) fn collect(&self, contents: Contents) -> Desired {
        Desired::collect(contents, self.namespace)
    }

    /// Reads the old and the new version. A stack that nothing applies counts only if neither has another one.
    pub(super) fn read_both(&mut self, base: &Version<'_>, head: &Version<'_>) -> anyhow::Result<[Vec<Branch>; 2]> {
        let (old, mut new) = (self.survey(base)?, self.survey(head)?);
        new.survey.drop_orphans(&old.survey, (&old.root, &new.root));
        let with_strays = !old.survey.has_lbstack() && !new.survey.has_lbstack();
        Ok([old, new].map(|reading| reading.branches(with_strays)))
    }

    pub(super) fn read(&mut self, version: &Version<'_>) -> anyhow::Result<Vec<Branch>> {
        Ok(self.survey(version)?.branches(true))
    }

    fn survey(&mut self, version: &Version<'_>) -> anyhow::Result<Reading> {
        let tree = match version {
            Version::Commit { repository, commit, .. } => Tree::commit(repository, commit)?,
            Version::WorkingTree(repository) => Tree::working_tree(repository)?,
            Version::Path(root) => Tree::directory(root),
            Version::Empty => return Ok(Reading::default()),
        };
        let path = match (self.path, version) {
            (None, _) => tree.root.clone(),
            (Some(path), Version::Path(root)) => {
                let path = normalize(&tree.root.join(path));
                ensure!(path.starts_with(&tree.root), "--path must be relative to {}", root.display());
                path
            }
            (Some(path), _) => absolute(path),
        };
        let vars = self.vars.load_with(|file| self.read_variables(&tree, file))?;
        let files = Files::new(&tree, &self.cache);
        let survey = Survey::new(&files, &path, &vars)?;
        let strays = if survey.has_lbstack() { Vec::new() } else { Survey::strays(&files, &path, &vars)? };
        Ok(Reading { root: tree.root.clone(), survey, strays })
    }

    /// A file of variables that is in the repository is read at each version, since the commit may change it.
    fn read_variables(&mut self, tree: &Tree<'_>, file: &Path) -> anyhow::Result<Vec<u8>> {
        if tree.is_file(&absolute(file)) && absolute(file).starts_with(&tree.root) {
            return tree.read(&absolute(file)).or_else(|error| tree.ensure_delivered().and(Err(error)));
        }
        if !self.outside.contains_key(file) {
            self.outside.insert(file.to_owned(), read_bytes(file, MAX_FILE_BYTES)?);
        }
        Ok(self.outside[file].clone())
    }
}
