//! The ID by which a user approves a change, and the changes for which `requireApproval` demands one.
//!
//! Both depend only on the two configurations, never on the Services. `lbstack plan` can therefore compute them without
//! a cluster, and an approval cannot expire because a Service was created in the meantime.

use super::accept::without_holders;
use crate::digest::digest_of;
use crds::configuration::{Content, SpeakerPlacement};
use serde_json::json;
use std::collections::VecDeque;
use std::iter::once;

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
/// The speakers' `placement` is part of the ID only if the change has no other effect, because the IDs of 0.3.0 do not
/// cover it. Their ports are never part of it.
#[must_use]
pub fn id(active: &Content, wanted: &Content, placement: Option<SpeakerPlacement>) -> String {
    let losses = required(active, wanted);
    let [mut old, mut new] = [active, wanted].map(without_holders);
    let is_only_placement = if losses.is_empty() {
        // Only a configuration with `requireApproval` records the placement.
        let is_unchanged = old == new;
        new.speaker_placement = placement;
        is_unchanged
    } else {
        // 0.4.0 did not count `NodeRules`.
        losses.iter().filter(|loss| **loss != Loss::NodeRules).eq([&Loss::Placement])
    };

    for content in [&mut old, &mut new] {
        content.speakers.ports = None;
        if !is_only_placement {
            content.speaker_placement = None;
        }
    }
    format!("change-{}", &digest_of(&json!([old, new]))[..ID_DIGITS])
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
        let former = without_holders(former);
        if former != without_holders(active) {
            self.0.push_front(former);
            self.0.truncate(HISTORY_LENGTH);
        }
    }

    /// The configurations from which an approval of `wanted` may start. They end where `wanted` was last active, because
    /// an approval that has been used must not approve the removal of what was added since.
    pub(super) fn starts<'a>(&'a self, active: &'a Content, wanted: &Content) -> impl Iterator<Item = &'a Content> {
        let covered_by_id = |content: &Content| {
            let mut content = Content { speaker_placement: None, ..without_holders(content) };
            content.speakers.ports = None;
            content
        };
        let wanted = covered_by_id(wanted);
        let since_wanted = once(active).chain(&self.0).take_while(move |it| covered_by_id(it) != wanted);
        once(active).chain(since_wanted.skip(1))
    }
}

#[cfg(test)]
mod tests;
