//! `requireApproval`: a change that takes something away from a guarded configuration needs its ID in `spec.approved`.
//!
//! The ID and the losses depend only on the two configurations, never on the Services. `lbstack plan` can therefore
//! compute them without a cluster, and an approval cannot expire because a Service was created in the meantime.

use super::accept::without_holders;
use crate::digest::digest_of;
use crate::stack::error::ValidationError;
use crate::text::listed_with;
use crds::condition::Reason;
use crds::configuration::Content;
use serde_json::json;

pub mod losses;

pub use losses::{Loss, of_api_server as api_server_losses};

/// The hexadecimal digits in an ID. It guards against mistakes, not against someone who can edit the stack.
const ID_DIGITS: usize = 12;

/// A change that needs an approval.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Approval {
    /// The ID of the change. Its prefix keeps YAML from reading it as a number.
    pub id: String,
    /// What the change takes away. It is never empty.
    pub losses: Vec<Loss>,
    /// The value of `spec.approved` that comes with the change.
    pub given: Option<String>,
}

impl Approval {
    /// The approval that replacing `active` by `wanted` needs, if any.
    #[must_use]
    pub fn needed(active: &Content, wanted: &Content, given: Option<&str>) -> Option<Self> {
        if !active.require_approval {
            return None;
        }
        let (old, new) = (without_holders(active), without_holders(wanted));
        let losses = losses::between(&old, &new);
        let given = given.map(|given| given.trim().to_owned());
        (!losses.is_empty()).then(|| Self { id: id([old, new], &losses), losses, given })
    }

    /// Whether `spec.approved` names this change.
    #[must_use]
    pub fn is_given(&self) -> bool {
        self.given.as_ref() == Some(&self.id)
    }

    /// The error of the stack `object` while the change is not approved.
    pub(super) fn refusal(&self, object: &str) -> Option<ValidationError> {
        if self.is_given() {
            return None;
        }
        let value = self.given.clone().unwrap_or_default();
        let stale = if value.is_empty() { "" } else { "is the ID of another change; " };
        let losses = listed_with(&Vec::from_iter(self.losses.iter().map(ToString::to_string)), "; it ");
        let id = &self.id;
        let why = format!("{stale}set it to {id} or revert the change, which requireApproval holds back: it {losses}");
        let error = ValidationError::new(object, "spec.approved", Reason::ApprovalRequired, why);
        // The approval may be in another object of the same commit.
        Some(error.with_value(value).between_objects())
    }
}

/// The ID of a change. Users commit it, so every release must compute the same.
///
/// The IDs of 0.3.0 do not cover the speakers' placement. It is therefore part of the ID only if nothing else is lost, in
/// which case 0.3.0 printed no ID. The speakers' ports are never part of it.
pub(super) fn id(mut change: [Content; 2], losses: &[Loss]) -> String {
    change.iter_mut().for_each(|content| content.speakers.ports = None);
    // 0.4.0 did not count `NodeRules`.
    if !losses.iter().filter(|loss| **loss != Loss::NodeRules).eq([&Loss::Placement]) {
        change.iter_mut().for_each(|content| content.speaker_placement = None);
    }
    format!("change-{}", &digest_of(&json!(change))[..ID_DIGITS])
}

/// Explains why the speakers of a deleted stack keep running, and how to remove them.
#[must_use]
pub fn after_deletion() -> String {
    format!(
        "the stack was deleted while it had requireApproval, so its configuration stays active and the speakers keep \
         running. To finish the removal, restore the stack, turn requireApproval off in an approved commit, and delete the \
         stack again. To remove all of lbstack at once, run: kubectl delete crd {}",
        crds::schema::stack_crd_name()
    )
}

#[cfg(test)]
mod tests;
