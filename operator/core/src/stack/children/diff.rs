//! Compares the desired objects with the observed ones.
//!
//! Each child carries the digest of its desired form, which reveals any change of the plan, including a removed field.
//! Comparing the desired fields reveals drift. Other fields are ignored, so `kubectl rollout restart` is not reverted.
//! An object without our label is never overwritten.
//!
//! The API server normalizes some values, such as `0.1` to `100m`. A dry run tells that from drift: see [`settles`].

use crate::stack::object::{Child, Kind, ObjectId, flux_owner, is_leaving, is_ours};
use crds::names::annotation;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The cached objects, without `managedFields`.
pub type Observed = BTreeMap<ObjectId, Value>;

/// The difference between a desired child and the cluster.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// The object is missing, or its desired form has changed since it was applied.
    Apply(Child),
    /// The field at this path has drifted. A dry run must confirm that.
    PutBack(Child, String),
    /// An object with this name exists and is not ours. The text names its Flux or Helm owner, if any.
    NameTaken(ObjectId, Option<String>),
    /// The object is being deleted, and can be created again afterwards.
    Leaving(ObjectId),
}

/// The changes that make the cluster match `wanted`.
#[must_use]
pub fn diff(wanted: &[Child], observed: &Observed) -> Vec<Change> {
    wanted.iter().filter_map(|child| change(child, observed.get(&child.id))).collect()
}

fn change(child: &Child, observed: Option<&Value>) -> Option<Change> {
    let Some(observed) = observed else { return Some(Change::Apply(child.clone())) };
    if !is_ours(observed) {
        return Some(Change::NameTaken(child.id.clone(), flux_owner(observed)));
    }
    if is_leaving(observed) {
        return Some(Change::Leaving(child.id.clone()));
    }
    if observed["metadata"]["annotations"][annotation::DIGEST] != child.digest() {
        return Some(Change::Apply(child.clone()));
    }
    difference(&child.object, observed).map(|path| Change::PutBack(child.clone(), path))
}

/// Our objects that are no longer desired and not yet terminating, in reverse order of application.
///
/// They are found by label, because the inventory is lost when the stack is deleted. CRDs are never pruned, because
/// that would delete the users' objects.
#[must_use]
pub fn prune(wanted: &BTreeSet<ObjectId>, observed: &Observed) -> Vec<ObjectId> {
    let removable = |(id, object): &(&ObjectId, &Value)| {
        id.kind != Kind::CustomResourceDefinition && !wanted.contains(*id) && is_ours(object) && !is_leaving(object)
    };
    observed.iter().rev().filter(removable).map(|(id, _)| id.clone()).collect()
}

/// Whether applying would change nothing, according to the result of a dry run.
#[must_use]
pub fn settles(observed: &Value, dry_run: &Value) -> bool {
    content(observed) == content(dry_run)
}

/// An object without its status, type and server-managed metadata.
#[must_use]
pub fn content(object: &Value) -> Value {
    let mut content = object.clone();
    if let Some(fields) = content.as_object_mut() {
        fields.remove("status");
        fields.remove("apiVersion");
        fields.remove("kind");
    }
    if let Some(metadata) = content["metadata"].as_object_mut() {
        for own in ["managedFields", "resourceVersion", "generation", "creationTimestamp", "uid", "selfLink"] {
            metadata.remove(own);
        }
    }
    content
}

/// The path of the first field of `wanted` that differs in `observed`. `apiVersion` and `kind` are skipped, because
/// list responses omit them.
#[must_use]
pub fn difference(wanted: &Value, observed: &Value) -> Option<String> {
    let mut fields = wanted.as_object()?.iter().filter(|(key, _)| !matches!(key.as_str(), "apiVersion" | "kind"));
    fields.find_map(|(key, value)| Some(format!("{key}{}", difference_below(value, &observed[key])?)))
}

/// The path of the first difference, relative to these values. It is empty if the values themselves differ.
fn difference_below(wanted: &Value, observed: &Value) -> Option<String> {
    match (wanted, observed) {
        (Value::Object(wanted), Value::Object(_)) => {
            wanted.iter().find_map(|(key, value)| Some(format!(".{key}{}", difference_below(value, &observed[key])?)))
        }
        (Value::Array(wanted), Value::Array(observed)) => list_difference(wanted, observed),
        (wanted, Value::Null) => (!is_empty(wanted)).then(String::new),
        (Value::Number(wanted), Value::Number(observed)) => (wanted.as_f64() != observed.as_f64()).then(String::new),
        (wanted, observed) => (wanted != observed).then(String::new),
    }
}

/// A keyed list may also contain the items of other managers. Other lists are compared item by item.
fn list_difference(wanted: &[Value], observed: &[Value]) -> Option<String> {
    let key = key_of(wanted);
    if key.is_none() && wanted.len() != observed.len() {
        return Some(String::new());
    }
    wanted.iter().enumerate().find_map(|(index, item)| {
        let twin = match key {
            Some(key) => observed.iter().find(|other| other[key] == item[key]),
            None => observed.get(index),
        };
        Some(format!("[{index}]{}", difference_below(item, twin.unwrap_or(&Value::Null))?))
    })
}

/// The merge key of a list: `uid` for ownerReferences, `mountPath` for mounts, `name` for env, volumes and containers.
fn key_of(items: &[Value]) -> Option<&'static str> {
    ["uid", "mountPath", "name"]
        .into_iter()
        .find(|key| items.iter().all(|item| item[*key].is_string()) && !items.is_empty())
}

/// Whether the API server omits this value when it serializes an object.
fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.values().all(is_empty),
        Value::Bool(true) | Value::Number(_) | Value::String(_) => false,
    }
}

#[cfg(test)]
mod tests;
