//! Tracks what the live speakers report, and schedules the writes of each Service's `Announced` and `Reachable`.

use crate::service::burst;
use crate::service::record::{Record, Records};
use crate::wake::Wake;
use crds::SpeakerStatus;
use crds::configuration::AcceptedPool;
use operator_core::address::status::announced::announced_condition;
use operator_core::address::status::debounce::{Debounce, Due};
use operator_core::address::status::reachable::DesiredReachability;
use operator_core::address::{Allocation, Announcements, ServiceKey};
use operator_core::cluster::ByName;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long the speakers' reports are batched before the Services are scanned.
const BATCH_DELAY: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(super) struct AnnouncementTracker {
    statuses: ByName<SpeakerStatus>,
    /// The nodes with a serving speaker pod.
    pub(super) serving: BTreeSet<String>,
    /// The active pools.
    pub(super) pools: Vec<AcceptedPool>,
    pub(super) skips_probes: bool,
    /// The reports of the live speakers as of the last [`Self::refresh`].
    pub(super) current: Announcements,
    pub(super) scan_at: Wake,
}

impl AnnouncementTracker {
    pub(super) fn set_speaker(&mut self, node: String, status: Option<Arc<SpeakerStatus>>) {
        match status {
            Some(status) => self.statuses.insert(node, status),
            None => self.statuses.remove(&node),
        };
    }

    /// Combines the reports of the live speakers.
    pub(super) fn refresh(&mut self) {
        let speakers = self.statuses.iter().map(|(node, status)| (node.as_str(), &**status));
        self.current = Announcements::of_cluster(speakers, |node| self.serving.contains(node), &self.pools);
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
            let desired = announced_condition(&self.current, key, &addresses);
            let Some(desired) = desired.filter(|_| addresses == record.observed.addresses) else {
                record.debounce = Debounce::default();
                continue;
            };
            match record.debounce.due(record.observed.announced.as_ref(), &desired, now.into_std()) {
                Due::Unchanged => record.announced = Some(desired),
                Due::Now => {
                    record.announced = Some(desired);
                    due.insert(key.clone());
                }
                Due::At(at) => self.scan_at.at(Instant::from_std(at)),
            }
            self.update_reachability(record, now);
            if !record.reachable.is_met_by(record.observed.reachable.as_ref()) {
                due.insert(key.clone());
            }
        }
    }

    fn update_reachability(&mut self, record: &mut Record, now: Instant) {
        let Record { announced: Some(announced), observed, probed_ports, reachable, .. } = record else { return };
        *reachable = if self.skips_probes || probed_ports.is_empty() {
            DesiredReachability::Absent
        } else {
            let measured = self.current.reachability(&observed.addresses, probed_ports);
            reachable.next(observed.reachable.as_ref(), announced.announced, measured, now.into_std())
        };
        if let DesiredReachability::KeptUntil(until) = reachable {
            self.scan_at.at(Instant::from_std(*until));
        }
    }
}

#[cfg(test)]
mod tests;
