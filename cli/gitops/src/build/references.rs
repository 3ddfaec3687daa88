//! Finds the files and URLs that a kustomization asks kustomize to load.
//!
//! A pull request decides these names, and the output of its build may end up in a public comment. A build therefore
//! reads nothing outside the repository, and requests no URL.

use std::path::Path;

use crate::tree::Tree;
use crate::yaml::field::for_each_string;
use crate::yaml::{Document, Error};

/// The endings of the keys that name a file, in a kustomization or in the configuration of a built-in plugin.
const LOADING_KEYS: &str = "path paths file files env envs resources bases components crds configurations \
    patchesstrategicmerge transformers generators validators";
/// The endings of the keys below which users choose the keys, or `path` names a field.
const DATA_KEYS: &str = "metadata labels annotations fieldspecs valuesinline";

/// A key as Go's JSON decoder compares it, which ignores case by the rules of Unicode.
pub(super) fn fold(key: &str) -> String {
    key.to_uppercase().to_lowercase()
}

/// Each field of `document` that names a file, a directory or a URL, with that name.
pub(super) fn of(document: &Document) -> Vec<(String, String)> {
    let ends_with = |key: &str, endings: &str| endings.split(' ').any(|ending| key.ends_with(ending));
    let mut found = Vec::new();
    for_each_string(&mut document.value.clone(), "", &mut |field, text| {
        let (folded, text) = (fold(field), text.as_str().unwrap_or_default());
        let keys: Vec<_> = folded.split(|it: char| !it.is_alphabetic()).filter(|key| !key.is_empty()).collect();
        let Some((key, parents)) = keys.split_last() else { return };
        if ends_with(key, LOADING_KEYS) && !parents.iter().any(|parent| ends_with(parent, DATA_KEYS)) {
            // A generator's entry may be `KEY=FILE`.
            let name = text.split_once('=').filter(|_| *key == "files").map_or(text, |(_, name)| name);
            found.push((field.to_owned(), name.to_owned()));
        }
    });
    found
}

/// Fails if `document`, whose paths are relative to `directory`, names a path outside the repository.
pub(super) fn ensure_inside(tree: &Tree<'_>, directory: &Path, document: &Document) -> Result<(), Error> {
    let names = of(document);
    names.iter().for_each(|(_, name)| tree.admit(directory, Path::new(name)));
    match names.into_iter().find(|(_, name)| tree.leads_outside(directory, Path::new(name))) {
        Some((field, name)) => {
            let fix = tree.fix_for_outside();
            Err(Error::new(document.place_of(&field), format!("{field}: {name:?} is outside the repository; {fix}")))
        }
        None => Ok(()),
    }
}

/// Whether kustomize would fetch `name`. An inline patch may have a URL in it, but does not start with one.
pub(super) fn is_remote(name: &str) -> bool {
    let start = name.split_whitespace().next().unwrap_or_default().to_lowercase();
    let is_url = !start.starts_with('{') && (start.contains("://") || start.contains("?ref="));
    is_url || ["git@", "github.com/", "github.com:"].iter().any(|prefix| start.starts_with(prefix))
}
