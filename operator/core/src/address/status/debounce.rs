//! Decides when a Service's `Announced` condition is written.
//!
//! A successful announcement is written immediately. A failure is debounced, so that a speaker restart or a handover
//! causes no write. While several Services arrive, each first announcement waits to share a write with its first probe.

use super::announced::AnnouncedCondition;
use crds::announcement::AnnouncementReason;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use std::time::{Duration, Instant};

/// The debounce for what looks like a handover of an announced address. Speakers may report it seconds apart.
const HANDOVER_DEBOUNCE: Duration = Duration::from_secs(10);
/// The debounce for all other failures. It is short enough for the condition to follow a fault within 5 s.
const DEBOUNCE: Duration = Duration::from_secs(2);

/// Speakers report a new address's first probe within this time, once no more addresses arrive.
const FIRST_PROBE: Duration = Duration::from_secs(5);
/// The same while addresses keep arriving.
const FIRST_PROBE_IN_BURST: Duration = Duration::from_secs(15);

/// Until when `desired` waits for the first probe of a Service that got its addresses at `allocated`. `latest` is the time
/// of the last allocation to another Service, so a lone Service does not wait. Every service proxy gets each write to a
/// Service, so the saving grows with the cluster.
#[must_use]
pub fn first_probe_deadline(
    observed: Option<&Condition>,
    desired: &AnnouncedCondition,
    allocated: Instant,
    latest: Instant,
) -> Option<Instant> {
    let is_first_success = observed.is_none() && desired.reason == AnnouncementReason::Announced.as_str();
    is_first_success.then(|| (latest + FIRST_PROBE).min(allocated + FIRST_PROBE_IN_BURST))
}

/// When a condition must be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Due {
    /// The Service already has it.
    Unchanged,
    /// Immediately.
    Now,
    /// At this time, if it still applies.
    At(Instant),
}

/// The debounce of one Service.
#[derive(Debug, Default)]
pub struct Debounce {
    since: Option<Instant>,
}

impl Debounce {
    /// Decides when `desired` replaces the condition that the Service has.
    pub fn due(&mut self, observed: Option<&Condition>, desired: &AnnouncedCondition, now: Instant) -> Due {
        let announced = observed.is_some_and(|condition| condition.status == "True");
        let is_unchanged = observed.is_some_and(|condition| {
            announced == desired.announced && condition.reason == desired.reason && condition.message == desired.message
        });
        if is_unchanged {
            self.since = None;
            return Due::Unchanged;
        }
        // Two announcing nodes are usually a handover, which the next report ends.
        if desired.announced && !desired.is_handover {
            self.since = None;
            return Due::Now;
        }
        let until = *self.since.get_or_insert(now)
            + if announced && desired.is_handover { HANDOVER_DEBOUNCE } else { DEBOUNCE };
        if now >= until { Due::Now } else { Due::At(until) }
    }
}

#[cfg(test)]
mod tests;
