//! Finds the commit that a stack came from.
//!
//! Flux labels an object with its Kustomization or HelmRelease, whose status has the revision. During an apply that is
//! `lastAttemptedRevision`, because `lastAppliedRevision` changes only after the stack is healthy. The result must
//! never affect our conditions, because Flux waits for those.

use crate::json::condition;
use crds::names::label;
use crds::stack_status::Source;
use serde_json::Value;

/// The Flux object that applied an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FluxOwner {
    /// `Kustomization` or `HelmRelease`.
    pub kind: &'static str,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
}

/// Reads the Flux owner from the labels of `object`.
#[must_use]
pub fn flux_owner(object: &Value) -> Option<FluxOwner> {
    let labels = &object["metadata"]["labels"];
    let read = |kind, name: &str, namespace: &str| {
        let (name, namespace) = (labels[name].as_str()?, labels[namespace].as_str()?);
        Some(FluxOwner { kind, namespace: namespace.to_owned(), name: name.to_owned() })
    };
    read("HelmRelease", label::FLUX_HELM_RELEASE_NAME, label::FLUX_HELM_RELEASE_NAMESPACE)
        .or_else(|| read("Kustomization", label::FLUX_KUSTOMIZATION_NAME, label::FLUX_KUSTOMIZATION_NAMESPACE))
}

/// The value of `status.source`.
///
/// `kustomization` is the Flux owner's object, which may also be a HelmRelease. `before` is the current value. `is_new`
/// means that the stack's generation has not been handled yet, so it came with the commit that is being applied.
#[must_use]
pub fn source(flux_owner: &FluxOwner, kustomization: Option<&Value>, before: Option<&Source>, is_new: bool) -> Source {
    let recorded = before
        .filter(|b| b.kind == flux_owner.kind && b.namespace == flux_owner.namespace && b.name == flux_owner.name)
        .and_then(|b| b.revision.clone());
    Source {
        kind: flux_owner.kind.to_owned(),
        namespace: flux_owner.namespace.clone(),
        name: flux_owner.name.clone(),
        revision: kustomization.and_then(|k| revision(k, recorded.clone(), is_new)).or(recorded),
    }
}

fn revision(kustomization: &Value, recorded: Option<String>, is_new: bool) -> Option<String> {
    let status = &kustomization["status"];
    let text = |field: &str| status[field].as_str().map(str::to_owned);
    if condition(kustomization, "Ready")["status"] == "True" {
        return text("lastAppliedRevision");
    }
    // A commit that is in progress or has failed is not the source of a stack that it did not change.
    if is_new || recorded.is_none() { text("lastAttemptedRevision") } else { recorded }
}

#[cfg(test)]
mod tests;
