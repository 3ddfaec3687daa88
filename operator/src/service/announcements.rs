//! Tracks what the live speakers announce, and decides when to update a Service's `Announced` condition.
//!
//! A speaker is live while the EndpointSlices of the headless Service list its pod as serving. Its status may outlive
//! it. A successful announcement is written immediately. A failure is debounced, so that a speaker restart or a
//! handover causes no write.

use crate::service::burst;
use crate::service::record::Records;
use crate::speakers::Serving;
use crate::wake::Wake;
use crds::{Speaker, SpeakerStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use operator_core::address::status::announced::{AnnouncedCondition, announced_condition};
use operator_core::address::{Allocation, Announcements, ServiceKey};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// The debounce for an announced address that is no longer announced, or is announced by several nodes.
const DEBOUNCE: Duration = Duration::from_secs(10);
/// The debounce for an address whose condition is not `True`.
const FIRST_DEBOUNCE: Duration = Duration::from_secs(2);
/// How long the speakers' reports are batched before the Services are scanned.
const BATCH_DELAY: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(super) struct AnnouncementTracker {
    statuses: BTreeMap<String, SpeakerStatus>,
    pub(super) serving: Serving,
    /// The reports of the live speakers as of the last [`Self::refresh`].
    pub(super) current: Announcements,
    pub(super) scan_at: Wake,
}

impl AnnouncementTracker {
    pub(super) fn set_speaker(&mut self, speaker: Speaker) {
        self.statuses.insert(speaker.metadata.name.unwrap_or_default(), speaker.status.unwrap_or_default());
    }

    pub(super) fn remove_speaker(&mut self, name: &str) {
        self.statuses.remove(name);
    }

    /// Combines the reports of the live speakers.
    pub(super) fn refresh(&mut self) {
        let live = self.statuses.iter().filter(|(node, _)| self.serving.has(node));
        self.current = Announcements::of(live.map(|(node, status)| (node.as_str(), status)));
    }

    /// Schedules a scan after the batching delay.
    pub(super) fn schedule(&mut self, not_before: Instant) {
        self.scan_at.at((Instant::now() + BATCH_DELAY).max(not_before));
    }

    /// Updates the desired condition of every Service, and adds those that need a write to `due`. A burst postpones it.
    pub(super) fn scan(&mut self, records: &mut Records, due: &mut BTreeSet<ServiceKey>, is_burst: bool, now: Instant) {
        if is_burst {
            self.scan_at.at(now + burst::WINDOW);
            return;
        }
        for (key, record) in records {
            // Without a configuration the allocator leaves a Service alone, but its condition must not outlive the speakers.
            let is_stale = !self.current.has_speakers()
                && record.observed.announced.as_ref().is_some_and(|it| it.status == "True");
            let allocated = record.allocation.as_ref().and_then(Allocation::addresses);
            let addresses =
                allocated.or_else(|| is_stale.then(|| record.observed.addresses.clone())).unwrap_or_default();
            // Speakers cannot announce an address before it is in the status.
            let desired = announced_condition(&self.current, &addresses);
            let Some(desired) = desired.filter(|_| addresses == record.observed.addresses) else {
                record.debounce_since = None;
                continue;
            };
            match debounce(record.observed.announced.as_ref(), &desired, &mut record.debounce_since, now) {
                Due::Unchanged => record.announced = Some(desired),
                Due::Now => {
                    record.announced = Some(desired);
                    due.insert(key.clone());
                }
                Due::At(at) => self.scan_at.at(at),
            }
        }
    }
}

/// When a condition must be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Due {
    Unchanged,
    Now,
    /// At this time, if it still applies.
    At(Instant),
}

/// Decides when to write `desired`. `since` holds the start of the debounce between calls.
fn debounce(
    observed: Option<&Condition>,
    desired: &AnnouncedCondition,
    since: &mut Option<Instant>,
    now: Instant,
) -> Due {
    let announced = observed.is_some_and(|condition| condition.status == "True");
    let is_unchanged = observed.is_some_and(|condition| {
        announced == desired.announced && condition.reason == desired.reason && condition.message == desired.message
    });
    if is_unchanged {
        *since = None;
        return Due::Unchanged;
    }
    // Two announcing nodes are usually a handover, which the next report ends.
    if desired.announced && !desired.is_handover {
        *since = None;
        return Due::Now;
    }
    let until = *since.get_or_insert(now) + if announced { DEBOUNCE } else { FIRST_DEBOUNCE };
    if now >= until { Due::Now } else { Due::At(until) }
}

#[cfg(test)]
mod tests;
