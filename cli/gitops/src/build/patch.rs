//! Applies kustomize's patches, and selects their targets.
//!
//! A strategic merge patch is applied as kustomize does for a kind without a schema: maps are merged and lists are
//! replaced. That is exact for custom resources, and for any patch without lists.

use regex::Regex;
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::yaml::Document;

/// Whether the `target` of a patch, or the `select` of a replacement, selects an object. `former` has the namespaces
/// and names that the object had in inner kustomizations.
pub(super) fn is_target(target: &Value, document: &Document, former: &[(String, String)]) -> bool {
    let fits = |field: &str, text: &str| matches(target[field].as_str().unwrap_or_default(), text);
    let selects = |field: &str, map: &str| {
        target[field].as_str().is_none_or(|selector| selects(selector, &document.value["metadata"][map]))
    };
    fits("kind", document.kind())
        && fits("group", document.group())
        && fits("version", version(document))
        && (fits("name", document.name()) || former.iter().any(|(_, name)| fits("name", name)))
        && (fits("namespace", namespace(document)) || former.iter().any(|(namespace, _)| fits("namespace", namespace)))
        && selects("labelSelector", "labels")
        && selects("annotationSelector", "annotations")
}

/// The target of a patch that has none: the object that it names.
pub(super) fn own_target(patch: &Document) -> Value {
    let (group, version, namespace) = (patch.group(), version(patch), namespace(patch));
    json!({"group": group, "version": version, "kind": patch.kind(), "name": patch.name(), "namespace": namespace})
}

fn version(document: &Document) -> &str {
    document.api_version().rsplit('/').next().unwrap_or_default()
}

/// The namespace by which kustomize selects an object.
pub(super) fn namespace(document: &Document) -> &str {
    document.namespace().unwrap_or("default")
}

/// Whether kustomize may merge a patch differently: it merges the lists of built-in kinds by key, and has directives.
pub(super) fn is_approximate(patch: &Value, target: &Document) -> bool {
    fn has(value: &Value, is_built_in: bool) -> bool {
        let is_directive = |key: &str| key.starts_with('$') && key != "$patch";
        (value.is_array() && (is_built_in || value.to_string().contains("\"$patch\"")))
            || value
                .as_object()
                .is_some_and(|map| map.iter().any(|(key, it)| is_directive(key) || has(it, is_built_in)))
    }
    let group = target.group();
    let is_built_in = !group.contains('.') || (group.ends_with(".k8s.io") && !group.starts_with("gateway."));
    patch.is_object() && has(patch, is_built_in)
}

/// Whether a whole text matches a regular expression. An empty one matches everything.
fn matches(pattern: &str, text: &str) -> bool {
    let is_expression = pattern.contains(['*', '+', '?', '|', '[', '(', '^', '$', '\\', '{']);
    pattern.is_empty()
        || pattern == text
        || (is_expression && Regex::new(&format!("^(?:{pattern})$")).is_ok_and(|regex| regex.is_match(text)))
}

/// Evaluates a selector in kubectl's notation: `a=b,c!=d,e in (f,g),h notin (i),j,!k`.
fn selects(selector: &str, labels: &Value) -> bool {
    let mut in_list = false;
    let requirements = selector.split(|character| {
        in_list = (in_list || character == '(') && character != ')';
        character == ',' && !in_list
    });
    requirements.map(str::trim).filter(|text| !text.is_empty()).all(|text| {
        let operators = [("!=", false), ("==", true), ("=", true), (" notin", false), (" in", true)];
        let split = operators.iter().find_map(|(operator, wanted)| Some((text.split_once(operator)?, *wanted)));
        let Some(((key, values), wanted)) = split else {
            return labels.get(text.trim_start_matches('!')).is_some() != text.starts_with('!');
        };
        let mut values = values.split(',').map(|value| value.trim_matches([' ', '(', ')']));
        values.any(|value| labels[key.trim()] == value) == wanted
    })
}

/// The effect of a patch on one object.
pub(super) enum Outcome {
    Applied,
    Deleted,
    /// The patch is malformed or does not fit. Only kustomize can say why.
    Failed,
}

pub(super) fn apply(patch: &Value, object: &mut Value) -> Outcome {
    if patch.is_array() {
        let operations = json_patch::Patch::deserialize(patch).ok();
        let is_applied = operations.is_some_and(|operations| json_patch::patch(object, &operations).is_ok());
        return if is_applied { Outcome::Applied } else { Outcome::Failed };
    }
    let Some(mut fields) = patch.as_object().cloned() else { return Outcome::Failed };
    if patch["$patch"] == "delete" {
        return Outcome::Deleted;
    }
    // These fields only address the patch.
    fields.retain(|key, _| !["apiVersion", "kind"].contains(&key.as_str()));
    if let Some(metadata) = fields.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.retain(|key, _| !["name", "namespace"].contains(&key.as_str()));
    }
    merge(object, &fields.into());
    Outcome::Applied
}

fn merge(object: &mut Value, patch: &Value) {
    let Some(fields) = patch.as_object() else { return patch.clone_into(object) };
    if !object.is_object() || patch["$patch"] == "replace" {
        *object = json!({});
    }
    for (key, value) in fields.iter().filter(|(key, _)| *key != "$patch") {
        if value.is_null() || value["$patch"] == "delete" {
            object.as_object_mut().map(|map| map.remove(key));
        } else {
            merge(&mut object[key], value);
        }
    }
}

#[cfg(test)]
mod tests;
