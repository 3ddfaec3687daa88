//! The CRDs that the operator creates, and what it does with those that another tool manages.
//!
//! The stack's own CRD is installed with the operator, which only reads it. If Flux, Helm or anyone else manages a CRD,
//! the operator gives up its fields and ownerReference there. It never replaces a CRD that has a higher schema number.
//! CRDs are not pruned with a stack, because that would delete the users' direct objects; they are deleted with the
//! stack's CRD, which owns them.

use crate::json::{condition, items};
use crate::stack::object::{Child, Kind, Ownership, flux_owner, is_leaving, is_ours};
use crds::names::{annotation, field_manager, label};
use crds::schema;
use serde_json::{Value, json};
use std::sync::LazyLock;

/// The fix for a missing stack CRD.
pub const APPLY_STACK_CRD: &str = "with helm template, add --include-crds; in a checkout, run kubectl apply --server-side -f kustomize/base/loadbalancerstacks.lbstack.dev.yaml";

/// The name and spec of each CRD except the stack's.
static OWN: LazyLock<Vec<(String, Value)>> = LazyLock::new(|| {
    let own = schema::all().into_iter().filter(|crd| crd.metadata.name.as_ref() != Some(&schema::stack_crd_name()));
    // This cannot fail, because the type has only string keys.
    own.map(|crd| (crd.metadata.name.unwrap_or_default(), serde_json::to_value(&crd.spec).unwrap_or_default()))
        .collect()
});

/// The CRDs that the operator creates: all except the stack's.
#[must_use]
pub fn wanted(ownership: &Ownership) -> Vec<Child> {
    OWN.iter().map(|(name, spec)| child(ownership, name, spec)).collect()
}

fn child(ownership: &Ownership, name: &str, spec: &Value) -> Child {
    let mut child = ownership.child(Kind::CustomResourceDefinition, name, json!({"spec": spec}));
    child.object["metadata"]["annotations"][annotation::CRD_NUMBER] = json!(schema::CRD_NUMBER.to_string());
    child.with_digest()
}

/// What to do about one CRD.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CrdAction {
    /// It is missing, or it is ours and differs from the desired one.
    Apply,
    /// It is ours and up to date.
    Keep,
    /// A newer operator created it.
    Newer,
    /// Another tool manages it.
    Foreign {
        /// The Flux or Helm object that manages it, according to its labels.
        owner: Option<String>,
        /// Its schema number is at least ours.
        current: bool,
        /// It still has fields or an ownerReference of ours, which must be removed.
        give_up: bool,
    },
    /// It is being deleted, and can be created again afterwards.
    Leaving,
}

/// Decides what to do about one CRD. `observed` must include its `managedFields`.
#[must_use]
pub fn action_for(wanted: &Child, observed: Option<&Value>) -> CrdAction {
    let Some(observed) = observed else { return CrdAction::Apply };
    if is_leaving(observed) {
        return CrdAction::Leaving;
    }
    let number = number(observed);
    let ours = u64::from(schema::CRD_NUMBER);
    if !is_ours(observed) {
        let current = number.is_some_and(|number| number >= ours);
        return CrdAction::Foreign { owner: flux_owner(observed), current, give_up: has_our_marks(observed) };
    }
    if number.is_some_and(|number| number > ours) {
        return CrdAction::Newer;
    }
    let same = observed["metadata"]["annotations"][annotation::DIGEST] == wanted.digest();
    let drifted =
        observed.get("spec").is_some() && crate::stack::children::diff::difference(&wanted.object, observed).is_some();
    if same && !drifted { CrdAction::Keep } else { CrdAction::Apply }
}

/// Whether the CRD is served.
#[must_use]
pub fn is_established(observed: &Value) -> bool {
    condition(observed, "Established")["status"] == "True"
}

/// The schema number in a CRD's annotation.
#[must_use]
pub fn number(observed: &Value) -> Option<u64> {
    observed["metadata"]["annotations"][annotation::CRD_NUMBER].as_str()?.parse().ok()
}

/// The merge patch that hands an object over to its new manager. It removes only our label, digest, ownerReference and
/// field ownership. An empty server-side apply would also delete the fields that only we own, such as the schemas.
#[must_use]
pub fn giving_up(observed: &Value) -> Value {
    let metadata = &observed["metadata"];
    let others = |list: &Value, is_ours: &dyn Fn(&Value) -> bool| -> Vec<Value> {
        items(list).filter(|item| !is_ours(item)).cloned().collect()
    };
    let stack = schema::stack_crd_name();
    let mut claims = others(&metadata["managedFields"], &|entry| entry["manager"] == field_manager::OPERATOR);
    if claims.is_empty() {
        // The API server ignores an empty list; one empty entry clears it.
        claims.push(json!({}));
    }
    json!({"metadata": {
        // This precondition protects the field ownership of a concurrent writer.
        "resourceVersion": metadata["resourceVersion"],
        "managedFields": claims,
        "ownerReferences": others(&metadata["ownerReferences"], &|owner| owner["name"] == stack.as_str()),
        "labels": {label::MANAGED_BY: null},
        "annotations": {annotation::DIGEST: null},
    }})
}

fn has_our_marks(observed: &Value) -> bool {
    let metadata = &observed["metadata"];
    let is_claim = |entry: &Value| entry["manager"] == field_manager::OPERATOR && entry["subresource"].is_null();
    let managed = items(&metadata["managedFields"]).any(is_claim);
    managed || metadata["labels"][label::MANAGED_BY] == label::MANAGED_BY_OPERATOR
}

#[cfg(test)]
mod tests;
