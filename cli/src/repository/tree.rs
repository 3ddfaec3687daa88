//! A tree of files: a directory on disk, or a commit.

use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, HashMap};
use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::symlink;
use std::path::{Component, Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use git2::{FileMode, IndexEntryExtendedFlag, ObjectType, Oid, Repository};
use tempfile::TempDir;

use crate::input::{MAX_FILE_BYTES, check_size, display_name, is_manifest, read_bytes};

/// Maximum number of symbolic links in one path of a commit.
const MAX_LINKS: usize = 16;
const FETCH_ALL: &str = "this clone is partial; run `git fetch --refetch --no-filter`, or clone without --filter";

/// Files, addressed by the absolute paths that they have in the working tree.
pub(crate) struct Tree<'repo> {
    /// The directory to which the paths of Flux Kustomizations are relative.
    pub(crate) root: PathBuf,
    source: Source<'repo>,
    /// The files of the index that a sparse checkout has not written.
    sparse: BTreeMap<PathBuf, Oid>,
    /// The first file or directory whose content git does not have.
    undelivered: OnceCell<PathBuf>,
    listings: RefCell<HashMap<PathBuf, Vec<PathBuf>>>,
}

enum Source<'repo> {
    /// With a repository, the files that git ignores are not listed.
    Disk(Option<&'repo Repository>),
    Commit {
        repository: &'repo Repository,
        tree: git2::Tree<'repo>,
        export: OnceCell<TempDir>,
    },
}

/// Makes a path absolute and resolves `.` and `..`, and links as far as the path exists.
pub(crate) fn absolute(path: &Path) -> PathBuf {
    let path = normalize(&std::path::absolute(path).unwrap_or_else(|_| path.to_owned()));
    let resolved = |parent: &Path| Some(normalize(&parent.canonicalize().ok()?.join(path.strip_prefix(parent).ok()?)));
    path.ancestors().find_map(resolved).unwrap_or_else(|| path.clone())
}

/// Resolves `.` and `..` without looking at the disk.
pub(crate) fn normalize(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for component in path.components() {
        if component == Component::ParentDir {
            normal.pop();
        } else {
            normal.push(component);
        }
    }
    normal
}

/// The name of a file in messages: relative to the current directory if it lies below.
pub(crate) fn name_of(path: &Path) -> String {
    let current = std::env::current_dir().unwrap_or_default();
    let name = display_name(path.strip_prefix(current).unwrap_or(path));
    if name.is_empty() { ".".to_owned() } else { name }
}

/// The repository that holds `path`, if it has a working tree.
pub(crate) fn discover(path: &Path) -> Result<Repository, git2::Error> {
    let path = absolute(path);
    let repository = Repository::discover(path.ancestors().find(|parent| parent.is_dir()).unwrap_or(&path))?;
    if repository.is_bare() { Err(git2::Error::from_str("the repository is bare")) } else { Ok(repository) }
}

fn root_of(repository: &Repository) -> PathBuf {
    absolute(repository.workdir().unwrap_or_else(|| repository.path()))
}

impl<'repo> Tree<'repo> {
    fn new(root: PathBuf, source: Source<'repo>) -> Self {
        Self { root, source, sparse: BTreeMap::new(), undelivered: OnceCell::new(), listings: RefCell::default() }
    }

    /// A directory, whether or not git knows it.
    pub(crate) fn directory(root: &Path) -> Self {
        Self::new(absolute(root), Source::Disk(None))
    }

    /// The files that the next commit would have, including those outside a sparse checkout.
    pub(crate) fn working_tree(repository: &'repo Repository) -> anyhow::Result<Self> {
        let root = root_of(repository);
        let index = repository
            .index()
            .context("cannot read git's index; if it is sparse, run `git sparse-checkout reapply --no-sparse-index`")?;
        let skipped = index.iter().filter(|entry| {
            IndexEntryExtendedFlag::from_bits_truncate(entry.flags_extended).is_skip_worktree()
                && entry.mode != u32::from(FileMode::Commit)
        });
        let skipped = skipped.map(|entry| (root.join(&*String::from_utf8_lossy(&entry.path)), entry.id));
        let sparse = skipped.filter(|(path, _)| !path.exists()).collect();
        Ok(Self { sparse, ..Self::new(root, Source::Disk(Some(repository))) })
    }

    pub(crate) fn commit(repository: &'repo Repository, commit: &git2::Commit<'repo>) -> anyhow::Result<Self> {
        let tree =
            commit.tree().ok().with_context(|| format!("git has no files of {:.7}: {FETCH_ALL}", commit.id()))?;
        Ok(Self::new(root_of(repository), Source::Commit { repository, tree, export: OnceCell::new() }))
    }

    /// Fails if a file was needed that git knows and cannot deliver. Such a file must not pass for an absent one.
    pub(crate) fn ensure_delivered(&self) -> anyhow::Result<()> {
        match self.undelivered.get() {
            Some(path) => bail!("git does not have the content of {}: {FETCH_ALL}", name_of(path)),
            None => Ok(()),
        }
    }

    pub(crate) fn is_dir(&self, path: &Path) -> bool {
        match self.source {
            Source::Disk(_) => path.is_dir() || self.sparse_below(path).next().is_some(),
            Source::Commit { .. } => self.find(path).is_some_and(|(_, kind)| kind == ObjectType::Tree),
        }
    }

    pub(crate) fn is_file(&self, path: &Path) -> bool {
        match self.source {
            Source::Disk(_) => path.is_file() || self.sparse.contains_key(path),
            Source::Commit { .. } => self.find(path).is_some_and(|(_, kind)| kind == ObjectType::Blob),
        }
    }

    /// For each file below `directory` that is outside the sparse checkout, the entry that leads to it.
    fn sparse_below(&self, directory: &Path) -> impl Iterator<Item = PathBuf> {
        let below =
            self.sparse.range(directory.to_owned()..).map_while(move |(path, _)| path.strip_prefix(directory).ok());
        below.filter_map(move |relative| Some(directory.join(relative.iter().next()?)))
    }

    /// The entries of a directory, sorted, without hidden ones, submodules and links to directories.
    pub(crate) fn entries(&self, directory: &Path) -> anyhow::Result<Vec<PathBuf>> {
        if let Some(entries) = self.listings.borrow().get(directory) {
            return Ok(entries.clone());
        }
        let mut entries: Vec<_> = self.sparse_below(directory).map(|path| (path, false)).collect();
        match self.source {
            Source::Disk(repository) if entries.is_empty() || directory.exists() => {
                for entry in fs::read_dir(directory).with_context(|| format!("cannot read {}", name_of(directory)))? {
                    let path = entry?.path();
                    if !repository.is_some_and(|repository| self.is_outside(repository, &path)) {
                        entries.push((path.clone(), path.is_symlink()));
                    }
                }
            }
            Source::Disk(_) | Source::Commit { .. } => {
                if let Some(Ok(tree)) = self.object(directory).map(git2::Object::into_tree) {
                    entries.extend(tree.iter().map(|entry| (directory.join(entry_name(&entry)), is_link(&entry))));
                }
            }
        }
        let is_hidden = |path: &Path| path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
        entries.retain(|(path, is_link)| !is_hidden(path) && (!is_link || self.is_file(path)));
        entries.sort();
        entries.dedup();
        let entries: Vec<_> = entries.into_iter().map(|(path, _)| path).collect();
        self.listings.borrow_mut().insert(directory.to_owned(), entries.clone());
        Ok(entries)
    }

    /// All manifests at or below a path.
    pub(crate) fn manifests(&self, path: &Path) -> anyhow::Result<Vec<PathBuf>> {
        if !self.is_dir(path) {
            return Ok((is_manifest(path) && self.is_file(path)).then(|| path.to_owned()).into_iter().collect());
        }
        let nested = self.entries(path)?.into_iter().map(|entry| self.manifests(&entry));
        Ok(nested.collect::<anyhow::Result<Vec<_>>>()?.concat())
    }

    /// The directories of the submodules.
    pub(crate) fn submodules(&self) -> Vec<PathBuf> {
        let bytes = self.read(&self.root.join(".gitmodules")).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let settings = text.lines().filter_map(|line| line.split_once('='));
        settings.filter(|(key, _)| key.trim() == "path").map(|(_, path)| self.root.join(path.trim())).collect()
    }

    /// Whether a commit of the working tree would not contain `path`.
    fn is_outside(&self, repository: &Repository, path: &Path) -> bool {
        let Ok(relative) = path.strip_prefix(&self.root) else { return false };
        let is_tracked = || repository.index().is_ok_and(|index| index.find_prefix(relative).is_ok());
        path.join(".git").exists() || (repository.is_path_ignored(relative).unwrap_or(false) && !is_tracked())
    }

    pub(crate) fn read(&self, path: &Path) -> anyhow::Result<Vec<u8>> {
        if matches!(self.source, Source::Disk(_)) && !self.sparse.contains_key(path) {
            return read_bytes(path, MAX_FILE_BYTES);
        }
        let blob = self.object(path).and_then(|object| object.into_blob().ok());
        let blob = blob.with_context(|| format!("{} is not in the commit", name_of(path)))?;
        check_size(&name_of(path), blob.size() as u64, MAX_FILE_BYTES)?;
        Ok(blob.content().to_vec())
    }

    /// The place where another program finds `path`. A commit is written to a temporary directory for that.
    pub(crate) fn on_disk(&self, path: &Path) -> anyhow::Result<PathBuf> {
        let Source::Commit { repository, tree, export } = &self.source else {
            ensure!(self.sparse.is_empty(), "kustomize needs all files; run `git sparse-checkout disable`");
            return Ok(path.to_owned());
        };
        if export.get().is_none() {
            let directory = TempDir::new()?;
            write_tree(repository, tree, directory.path()).context("the commit cannot be written to disk")?;
            _ = export.set(directory);
        }
        let directory = export.get().context("the commit was not exported")?;
        Ok(absolute(directory.path()).join(path.strip_prefix(&self.root)?))
    }

    /// The blob or tree that git has for `path`.
    fn object(&self, path: &Path) -> Option<git2::Object<'repo>> {
        self.load(self.sparse.get(path).copied().or_else(|| Some(self.find(path)?.0))?, path)
    }

    fn load(&self, id: Oid, path: &Path) -> Option<git2::Object<'repo>> {
        let (Source::Commit { repository, .. } | Source::Disk(Some(repository))) = self.source else { return None };
        repository.find_object(id, None).inspect_err(|_| _ = self.undelivered.set(path.to_owned())).ok()
    }

    /// The ID and type of the entry at `path` of a commit, following links. A submodule has none.
    fn find(&self, path: &Path) -> Option<(Oid, ObjectType)> {
        let Source::Commit { tree, .. } = &self.source else { return None };
        let mut path = path.to_owned();
        for _ in 0..MAX_LINKS {
            let relative = path.strip_prefix(&self.root).ok()?;
            if relative.as_os_str().is_empty() {
                return Some((tree.id(), ObjectType::Tree));
            }
            let (found, entry) = relative.ancestors().find_map(|part| Some((part, tree.get_path(part).ok()?)))?;
            let kind = entry.kind().filter(|kind| *kind != ObjectType::Commit)?;
            if found == relative && !is_link(&entry) {
                return Some((entry.id(), kind));
            }
            // Loading a directory on the way shows whether the rest of the path is absent or only undelivered.
            let object = self.load(entry.id(), &self.root.join(found)).filter(|_| is_link(&entry))?;
            let target = String::from_utf8_lossy(object.as_blob()?.content()).into_owned();
            path = normalize(&self.root.join(found.parent()?).join(target).join(relative.strip_prefix(found).ok()?));
        }
        None
    }
}

/// Writes the files of a tree into an empty directory. Nothing is overwritten, so a link cannot redirect a write.
fn write_tree(repository: &Repository, tree: &git2::Tree<'_>, directory: &Path) -> anyhow::Result<()> {
    for entry in tree {
        let name = entry_name(&entry);
        ensure!(!name.contains('/'), "it has a file named {name:?}");
        // The object of a submodule is in another repository.
        if entry.kind() == Some(ObjectType::Commit) {
            continue;
        }
        let (path, object) = (directory.join(name), entry.to_object(repository).ok().context(FETCH_ALL)?);
        match (object.as_tree(), object.as_blob()) {
            (Some(inner), _) => {
                fs::create_dir(&path)?;
                write_tree(repository, inner, &path)?;
            }
            (_, Some(blob)) if is_link(&entry) => symlink(&*String::from_utf8_lossy(blob.content()), path)?,
            (_, Some(blob)) => File::create_new(path)?.write_all(blob.content())?,
            (None, None) => {}
        }
    }
    Ok(())
}

fn entry_name(entry: &git2::TreeEntry<'_>) -> String {
    String::from_utf8_lossy(entry.name_bytes()).into_owned()
}

fn is_link(entry: &git2::TreeEntry<'_>) -> bool {
    entry.filemode() == i32::from(FileMode::Link)
}
