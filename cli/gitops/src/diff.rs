//! Compares two versions: first their files, then their objects, then the fields of each object.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde_json::Value;

use crate::Object;
use crate::tree::Tree;
use crate::yaml::field::{item_name, items, join};

/// The files that differ, by their paths below the roots. A file that cannot be opened may differ.
pub fn files(old: &Tree<'_>, new: &Tree<'_>) -> anyhow::Result<BTreeSet<PathBuf>> {
    let (old, new) = (old.ids()?, new.ids()?);
    Ok(old
        .keys()
        .chain(new.keys())
        .filter(|path| old.get(*path) != new.get(*path) || old[*path].is_none())
        .cloned()
        .collect())
}

/// Pairs the indices of the objects that have the same identity. An added or removed object has one index.
pub fn objects(old: &[Object], new: &[Object]) -> Vec<(Option<usize>, Option<usize>)> {
    let mut unpaired: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    new.iter().enumerate().for_each(|(index, object)| unpaired.entry(object.document.id()).or_default().push(index));
    let mut pairs: Vec<_> = (0..old.len()).map(|index| (Some(index), None)).collect();
    // Several overlays or units may define one object. Definitions from the same unit and file are paired first.
    for is_strict in [true, false] {
        for (former, (_, partner)) in old.iter().zip(&mut pairs).filter(|(_, (_, partner))| partner.is_none()) {
            let Some(candidates) = unpaired.get_mut(&former.document.id()) else { continue };
            let origin = |object: &Object| (object.applied_by.clone(), object.document.place().file);
            let position = candidates.iter().position(|index| !is_strict || origin(&new[*index]) == origin(former));
            *partner = position.map(|position| candidates.remove(position));
        }
    }
    pairs.extend(unpaired.into_values().flatten().map(|index| (None, Some(index))));
    pairs
}

/// One field that differs.
#[derive(Debug, PartialEq, Eq)]
pub struct Edit<'a> {
    /// Its path. The items of a list are named where they have unique names, and numbered otherwise.
    pub field: String,
    /// The old and the new value; `None` if the field is absent.
    pub values: [Option<&'a Value>; 2],
}

/// The innermost fields that differ.
pub fn fields<'a>(old: &'a Value, new: &'a Value) -> Vec<Edit<'a>> {
    let (mut pending, mut edits) = (vec![Edit { field: String::new(), values: [Some(old), Some(new)] }], Vec::new());
    while let Some(edit) = pending.pop() {
        if edit.values[0] == edit.values[1] {
            continue;
        }
        let [old, new] = edit.values.map(|value| children(&edit.field, value.unwrap_or(&Value::Null)));
        let is_scalar = |value: &&Value| !value.is_object() && !value.is_array();
        if edit.values.iter().flatten().any(is_scalar) || (old.is_empty() && new.is_empty()) {
            edits.push(edit);
            continue;
        }
        for field in old.keys().chain(new.keys()).collect::<BTreeSet<_>>().into_iter().rev() {
            pending.push(Edit { field: field.clone(), values: [old.get(field).copied(), new.get(field).copied()] });
        }
    }
    edits
}

fn children<'a>(path: &str, value: &'a Value) -> BTreeMap<String, &'a Value> {
    if let Some(map) = value.as_object() {
        return map.iter().map(|(key, inner)| (join(path, key), inner)).collect();
    }
    let named: BTreeMap<_, _> =
        items(value).filter_map(|it| Some((format!("{path}[{}]", item_name(it)?), it))).collect();
    let numbered = items(value).enumerate().map(|(index, item)| (format!("{path}[{index}]"), item));
    if named.len() == items(value).count() { named } else { numbered.collect() }
}

#[cfg(test)]
mod tests;
