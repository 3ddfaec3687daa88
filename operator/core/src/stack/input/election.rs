//! Selects the active stack.
//!
//! A cluster has one active stack: the oldest one in the operator's namespace that is not being deleted.

use crds::condition::Reason;

/// The metadata of a stack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Its `creationTimestamp`. The API server writes RFC 3339 in UTC, which sorts as text.
    pub created: String,
    /// Its uid.
    pub uid: String,
    /// It is being deleted.
    pub is_leaving: bool,
}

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

/// Returns the role of each candidate, in the same order.
#[must_use]
pub fn elect(candidates: &[Candidate], namespace: &str) -> Vec<StackRole> {
    let here = |c: &&Candidate| c.namespace == namespace && !c.is_leaving;
    let oldest = candidates.iter().filter(here).min_by_key(|c| (&c.created, &c.name, &c.uid));
    candidates.iter().map(|candidate| role(candidate, oldest, namespace)).collect()
}

fn role(candidate: &Candidate, oldest: Option<&Candidate>, namespace: &str) -> StackRole {
    if candidate.is_leaving {
        return StackRole::Leaving;
    }
    if candidate.namespace != namespace {
        let message = format!(
            "metadata.namespace: {:?}: the operator runs in namespace {namespace} and acts on a stack there only; \
             move this stack to it",
            candidate.namespace
        );
        return StackRole::NotActive(Reason::WrongNamespace, message);
    }
    match oldest {
        Some(oldest) if oldest != candidate => {
            let message = format!(
                "metadata.name: {:?}: stack {} is older and active; a cluster has one stack: merge this one into it, \
                 or delete one of the two",
                candidate.name, oldest.name
            );
            StackRole::NotActive(Reason::NotActive, message)
        }
        Some(_) | None => StackRole::Active,
    }
}

#[cfg(test)]
mod tests;
