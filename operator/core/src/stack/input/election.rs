//! Selects the active stack.
//!
//! A cluster has one active stack: the oldest one in the operator's namespace that is not being deleted.

use crate::json::text;
use crate::stack::object::is_leaving;
use crds::condition::Reason;
use serde_json::Value;

/// The result of the election for one stack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StackRole {
    /// It is the active stack.
    Active,
    /// It is not active, with the reason and message for its status.
    NotActive(Reason, String),
    /// It is being deleted, so it gets no status.
    Leaving,
}

/// Returns the role of each stack, in the same order.
#[must_use]
pub fn elect(stacks: &[Value], namespace: &str) -> Vec<StackRole> {
    let here = stacks.iter().filter(|stack| stack["metadata"]["namespace"] == namespace && !is_leaving(stack));
    // The API server writes times as RFC 3339 in UTC, which sorts as text.
    let oldest = here.min_by_key(|stack| ["creationTimestamp", "name", "uid"].map(|key| text(&stack["metadata"][key])));
    stacks.iter().map(|stack| role(stack, oldest, namespace)).collect()
}

fn role(stack: &Value, oldest: Option<&Value>, namespace: &str) -> StackRole {
    if is_leaving(stack) {
        return StackRole::Leaving;
    }
    let found = text(&stack["metadata"]["namespace"]);
    if found != namespace {
        let message = format!(
            "metadata.namespace: {found:?}: the operator runs in namespace {namespace} and acts on a stack there only; \
             move this stack to it"
        );
        return StackRole::NotActive(Reason::WrongNamespace, message);
    }
    let Some(oldest) = oldest.filter(|oldest| *oldest != stack) else { return StackRole::Active };
    let (name, older) = (text(&stack["metadata"]["name"]), text(&oldest["metadata"]["name"]));
    let message = format!(
        "metadata.name: {name:?}: stack {older} is older and active; a cluster has one stack: merge this one into it, \
         or delete one of the two"
    );
    StackRole::NotActive(Reason::NotActive, message)
}

#[cfg(test)]
mod tests;
