//! Decides whether a Flux object has reached the state that a test waits for.
//!
//! Readiness follows kstatus, as in Flux itself: the status is for the current generation, and `Ready` is True.

#[cfg(test)]
mod tests;

use kube::api::DynamicObject;
use serde_json::Value;

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    /// The object is in the expected state.
    Done,
    /// The object is in another state, which the text describes.
    NotYet(String),
}

/// Checks that a `GitRepository` has an artifact of `commit`.
pub(super) fn source(object: Option<&DynamicObject>, commit: &str) -> Progress {
    at_commit(object, commit, "/status/artifact/revision")
}

/// Checks that a `Kustomization` has applied `commit` and is healthy.
pub(super) fn kustomization(object: Option<&DynamicObject>, commit: &str) -> Progress {
    at_commit(object, commit, "/status/lastAppliedRevision")
}

/// Checks that an object has handled a reconcile request and is Ready.
pub(super) fn handled(object: Option<&DynamicObject>, token: &str) -> Progress {
    let Some(object) = object else { return Progress::NotYet("it does not exist".into()) };
    if text(object, "/status/lastHandledReconcileAt") == token && ready(object) {
        return Progress::Done;
    }
    conditions(object)
}

/// Checks that the conditions of a `Kustomization` contain `words`.
pub(super) fn has_message(object: Option<&DynamicObject>, words: &str) -> Progress {
    match object.map(conditions) {
        Some(Progress::NotYet(summary)) if summary.contains(words) => Progress::Done,
        Some(progress) => progress,
        None => Progress::NotYet("it does not exist".into()),
    }
}

/// Returns [`Progress::NotYet`] with a summary of the object's conditions.
pub(super) fn conditions(object: &DynamicObject) -> Progress {
    let conditions = object.data.pointer("/status/conditions").and_then(Value::as_array).into_iter().flatten();
    let field = |condition: &Value, name: &str| condition[name].as_str().unwrap_or_default().to_owned();
    let summary: Vec<String> = conditions
        .map(|condition| {
            let [kind, status, reason, message] =
                ["type", "status", "reason", "message"].map(|name| field(condition, name));
            format!("{kind}={status} ({reason}: {message})")
        })
        .collect();
    let revision = text(object, "/status/lastAttemptedRevision");
    Progress::NotYet(format!("attempted {revision:?}; {}", summary.join("; ")))
}

fn at_commit(object: Option<&DynamicObject>, commit: &str, revision: &str) -> Progress {
    let Some(object) = object else { return Progress::NotYet("it does not exist".into()) };
    if !commit.is_empty() && text(object, revision).ends_with(commit) && ready(object) {
        return Progress::Done;
    }
    conditions(object)
}

fn ready(object: &DynamicObject) -> bool {
    let observed = object.data.pointer("/status/observedGeneration").and_then(Value::as_i64);
    let conditions = object.data.pointer("/status/conditions").and_then(Value::as_array).into_iter().flatten();
    let mut ready = conditions.filter(|condition| condition["type"] == "Ready");
    observed == object.metadata.generation && ready.any(|condition| condition["status"] == "True")
}

fn text<'a>(object: &'a DynamicObject, pointer: &str) -> &'a str {
    object.data.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}
