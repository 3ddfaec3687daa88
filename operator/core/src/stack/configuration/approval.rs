//! The ID by which a user approves a change, and the changes for which `requireApproval` demands one.
//!
//! Both depend only on the two configurations, never on the Services. `lbstack plan` can therefore compute them without
//! a cluster, and an approval cannot expire because a Service was created in the meantime.

use super::accept::without_holders;
use crate::digest::digest_of;
use crds::configuration::Content;
use serde_json::json;
use std::collections::VecDeque;

pub mod losses;

pub use losses::{Loss, of_api_server as api_server_losses};

/// The hexadecimal digits in an ID. It guards against mistakes, not against someone who can edit the stack.
const ID_DIGITS: usize = 12;
/// How many configurations the objects of one commit may cause before its approval no longer applies.
const HISTORY_LENGTH: usize = 32;

/// What replacing `active` by `wanted` can take away, if `active` has `requireApproval`.
#[must_use]
pub fn required(active: &Content, wanted: &Content) -> Vec<Loss> {
    if !active.require_approval {
        return Vec::new();
    }
    losses::between(&without_holders(active), &without_holders(wanted))
}

/// The ID of a change. Users commit it, so every release must compute the same. Its prefix keeps YAML from reading it as
/// a number.
///
/// The ID covers the speakers' placement whenever that changes, so that it approves no later typo there. It never covers
/// their ports.
#[must_use]
pub fn id(active: &Content, wanted: &Content) -> String {
    let [mut old, mut new] = [active, wanted].map(covered_by_id);
    if changes_placement(active, wanted) {
        old.speaker_placement.clone_from(&active.speaker_placement);
        new.speaker_placement = Some(wanted.speaker_placement.clone().unwrap_or_default());
    }
    format!("change-{}", &digest_of(&json!([old, new]))[..ID_DIGITS])
}

/// A configuration with `requireApproval` lacks a placement only if 0.3.0 wrote it, and the upgrade then records one.
fn changes_placement(active: &Content, wanted: &Content) -> bool {
    if active.require_approval && active.speaker_placement.is_none() {
        return false;
    }
    let [old, new] = [active, wanted].map(|content| content.speaker_placement.clone().unwrap_or_default());
    old != new
}

/// The configurations that were active before the present one, newest first.
///
/// A commit is applied object by object, so its harmless objects may become active before its approval arrives. The ID
/// that `lbstack plan` printed then starts from one of these.
#[derive(Debug, Default)]
pub struct History(VecDeque<Content>);

impl History {
    /// Records that `active` has replaced `former`.
    pub fn record(&mut self, former: &Content, active: &Content) {
        if covered_by_id(former) != covered_by_id(active) {
            self.0.push_front(former.clone());
            self.0.truncate(HISTORY_LENGTH);
        }
    }

    /// The earlier configurations from which an approval of `wanted` may start. They end where `wanted` was last active,
    /// because an approval that has been used must not approve the removal of what was added since.
    pub(super) fn starts(&self, active: &Content, wanted: &Content) -> Vec<&Content> {
        let wanted = covered_by_id(wanted);
        if covered_by_id(active) == wanted {
            return Vec::new();
        }
        self.0.iter().take_while(|earlier| covered_by_id(earlier) != wanted).collect()
    }
}

/// The part of a configuration that every ID covers.
fn covered_by_id(content: &Content) -> Content {
    let mut content = Content { speaker_placement: None, ..without_holders(content) };
    content.speakers.ports = None;
    content
}

#[cfg(test)]
mod tests;
