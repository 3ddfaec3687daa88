//! Parses the files of a tree. Clusters and versions share most files, so each content is parsed once.

use std::cell::RefCell;
use std::collections::HashMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use super::kinds::{is_definition, mentions_lbstack};
use super::tree::{Tree, name_of};
use super::{Contents, Unread, is_kustomization};
use crate::finding::Finding;
use crate::input::{self, Document, Place};

/// Words of the files that may make a Service or apply other files.
const APP_WORDS: [&str; 5] = ["oadBalancer", "HelmRelease", "Kustomization", "kind: Gateway", "argoproj.io"];

/// The documents of a file, or why it has none.
type Parsed = Rc<Result<Vec<Document>, Box<Broken>>>;

/// A file that cannot be parsed.
struct Broken {
    finding: Finding,
    /// Empty if the file cannot be read either.
    text: String,
    is_over_limit: bool,
}

/// Parsed files by path and hash of the content.
#[derive(Default)]
pub(crate) struct Cache(RefCell<HashMap<(PathBuf, u64), Parsed>>);

pub(crate) struct Files<'a> {
    pub(super) tree: &'a Tree<'a>,
    cache: &'a Cache,
    read: RefCell<HashMap<PathBuf, Parsed>>,
}

impl<'a> Files<'a> {
    pub(crate) fn new(tree: &'a Tree<'a>, cache: &'a Cache) -> Self {
        Self { tree, cache, read: RefCell::default() }
    }

    pub(super) fn was_read(&self, path: &Path) -> bool {
        self.read.borrow().contains_key(path)
    }

    /// The text of a file; `None` if it cannot be read.
    pub(super) fn text(&self, path: &Path) -> Option<String> {
        input::decode("", self.tree.read(path).ok()?).ok()
    }

    /// The documents of a file that `is_wanted` selects. If the file is broken, `contents` records that.
    pub(super) fn documents(
        &self,
        path: &Path,
        is_wanted: fn(&Document) -> bool,
        contents: &mut Contents,
    ) -> Vec<Document> {
        match &*self.parsed(path) {
            Ok(documents) => documents.iter().filter(|document| is_wanted(document)).cloned().collect(),
            Err(broken) => {
                self.report(path, broken, contents);
                Vec::new()
            }
        }
    }

    /// The map in a kustomization, a `Chart.yaml` or a file of values.
    pub(super) fn map(&self, path: &Path, contents: &mut Contents) -> Option<Document> {
        self.documents(path, |document| document.value.is_object(), contents).into_iter().next()
    }

    fn parsed(&self, path: &Path) -> Parsed {
        if let Some(parsed) = self.read.borrow().get(path) {
            return Rc::clone(parsed);
        }
        let parsed = match self.tree.read(path) {
            Ok(bytes) => {
                let key = (path.to_owned(), BuildHasherDefault::<DefaultHasher>::default().hash_one(&bytes));
                Rc::clone(self.cache.0.borrow_mut().entry(key).or_insert_with(|| Rc::new(parse(path, &bytes))))
            }
            Err(error) => {
                let message = format!("{error:#}");
                let cause = message.rsplit_once(": ").map_or(message.as_str(), |(_, cause)| cause);
                let finding = Finding::at(Place::new(&name_of(path), 0), cause);
                Rc::new(Err(Box::new(Broken { finding, text: String::new(), is_over_limit: true })))
            }
        };
        self.read.borrow_mut().insert(path.to_owned(), Rc::clone(&parsed));
        parsed
    }

    /// A broken file is an error only if it concerns lbstack itself, and is ignored if it cannot make a Service.
    fn report(&self, path: &Path, Broken { finding, text, is_over_limit }: &Broken, contents: &mut Contents) {
        let is_template = !is_over_limit && input::is_template(text);
        let makes_load_balancer = text.contains("LoadBalancer");
        if mentions_lbstack(text) || (is_kustomization(path) && self.is_beside_lbstack(path)) {
            contents.findings.push(if is_template { finding.clone().into_warning() } else { finding.clone() });
        } else if *is_over_limit || is_kustomization(path) || (makes_load_balancer && !is_template) {
            contents.app_findings.push(finding.clone());
        } else if !APP_WORDS.iter().any(|word| text.contains(word)) {
            return;
        }
        let reason = if is_template { "is a template" } else { "cannot be parsed" };
        let unread = Unread::new(finding.place.clone(), "file", reason);
        contents.unread.push(Unread { makes_load_balancer, shape: text.as_str().into(), ..unread });
    }

    fn is_beside_lbstack(&self, path: &Path) -> bool {
        let siblings = path.parent().and_then(|directory| self.tree.entries(directory).ok()).unwrap_or_default();
        let mut manifests = siblings.iter().filter(|file| input::is_manifest(file));
        manifests.any(|file| self.text(file).is_some_and(|text| mentions_lbstack(&text)))
    }
}

fn parse(path: &Path, bytes: &[u8]) -> Result<Vec<Document>, Box<Broken>> {
    let name = name_of(path);
    let parsed = input::decode(&name, bytes.to_vec()).and_then(|text| input::parse(&name, &blank_definitions(&text)));
    let text = || String::from_utf8_lossy(bytes).into_owned();
    parsed.map_err(|error| Box::new(Broken { is_over_limit: error.is_over_limit, finding: error.into(), text: text() }))
}

/// Replaces each CustomResourceDefinition by empty lines. Vendored CRDs are most of the YAML in many repositories.
fn blank_definitions(text: &str) -> String {
    let blank =
        |part: &str| if is_definition(part) { "\n".repeat(part.matches('\n').count()) } else { part.to_owned() };
    text.split("\n---").map(blank).collect::<Vec<_>>().join("\n---")
}
