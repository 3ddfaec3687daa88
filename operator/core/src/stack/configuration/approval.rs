//! The ID by which a user approves a change, and the changes for which `requireApproval` demands one.
//!
//! Both depend only on the two configurations, never on the Services. `lbstack plan` can therefore compute them without
//! a cluster, and an approval cannot expire because a Service was created in the meantime.

use super::accept::{digest_of_offered, without_holders};
use crate::digest::digest_of;
use crate::stack::status::kstatus::CROSS_OBJECT_DEBOUNCE;
use crds::configuration::Content;
use serde_json::json;
use std::collections::VecDeque;
use std::time::Instant;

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
/// their ports, or the labels of pools, which Flux and Helm add after `plan` has read the files.
#[must_use]
pub fn id(active: &Content, wanted: &Content) -> String {
    id_of(active, wanted, covered_by_id)
}

/// The IDs that approve a change. 0.9.0 included the labels of pools, and git may still have such an ID.
pub(super) fn accepted_ids(active: &Content, wanted: &Content) -> [String; 2] {
    [id(active, wanted), id_of(active, wanted, with_labels)]
}

fn id_of(active: &Content, wanted: &Content, covered: fn(&Content) -> Content) -> String {
    let [mut old, mut new] = [active, wanted].map(covered);
    if changes_placement(active, wanted) {
        old.speaker_placement.clone_from(&active.speaker_placement);
        new.speaker_placement = Some(wanted.speaker_placement.clone().unwrap_or_default());
    }
    // `plan` needs the cluster to know the revision, so it counts only if nothing else tells two such changes apart.
    if old == new && active.password_revision != wanted.password_revision {
        new.password_revision = wanted.password_revision;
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
pub struct History {
    earlier: VecDeque<Content>,
    /// The digest of what git last asked for, and when that arrived.
    wanted: Option<(String, Instant)>,
    /// How many of the `earlier` configurations the latest commit has replaced.
    replaced_by_commit: usize,
}

impl History {
    /// Takes what git asks for. A change that follows another within [`CROSS_OBJECT_DEBOUNCE`] is of the same commit.
    pub fn handle_wanted(&mut self, wanted: &Content, now: Instant) {
        let digest = digest_of(&json!([digest_of_offered(wanted), wanted.speaker_placement, wanted.password_revision]));
        if self.wanted.as_ref().is_some_and(|(known, _)| *known == digest) {
            return;
        }
        if self.wanted.replace((digest, now)).is_none_or(|(_, arrived)| arrived + CROSS_OBJECT_DEBOUNCE <= now) {
            self.replaced_by_commit = 0;
        }
    }

    /// The configuration that was active before the latest commit, if a part of that commit has replaced it.
    pub(super) fn before_commit(&self) -> Option<&Content> {
        self.earlier.get(self.replaced_by_commit.checked_sub(1)?)
    }

    /// Records that `active` has replaced `former`.
    pub fn record(&mut self, former: &Content, active: &Content) {
        if covered_by_id(former) != covered_by_id(active) {
            self.earlier.push_front(former.clone());
            self.earlier.truncate(HISTORY_LENGTH);
            self.replaced_by_commit += 1;
        }
    }

    /// The earlier configurations from which an approval of `wanted` may start. They end where `wanted` was last active,
    /// because an approval that has been used must not approve the removal of what was added since.
    pub(super) fn starts(&self, active: &Content, wanted: &Content) -> Vec<&Content> {
        let wanted = covered_by_id(wanted);
        if covered_by_id(active) == wanted {
            return Vec::new();
        }
        self.earlier.iter().take_while(|earlier| covered_by_id(earlier) != wanted).collect()
    }
}

/// The part of a configuration that every ID covers. A label that a selector matches shows in the advertisement's pools.
fn covered_by_id(content: &Content) -> Content {
    let mut content = with_labels(content);
    content.pools.iter_mut().for_each(|pool| pool.labels.clear());
    content
}

fn with_labels(content: &Content) -> Content {
    let mut content = Content { speaker_placement: None, ..without_holders(content) };
    content.speakers.ports = None;
    content
}

#[cfg(test)]
mod tests;
