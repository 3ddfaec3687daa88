//! Tracks what the live speakers report, and schedules the writes of each Service's `Announced` and `Reachable`.

use crate::address::status::announced::{AnnouncedCondition, announced_condition};
use crate::address::status::debounce::{Debounce, Due, first_probe_deadline};
use crate::address::status::reachable::DesiredReachability;
use crate::address::{Allocation, Allocator, Announcements, ServiceKey};
use crate::cluster::ByName;
use crate::operator::service::burst;
use crate::operator::service::record::{Record, Records};
use crate::time::Wake;
use crds::SpeakerStatus;
use crds::configuration::AcceptedPool;
use crds::reachability::ReachableReason;
use std::collections::BTreeSet;
use std::time::Duration;
use std::time::Instant;

/// How long the speakers' reports are batched before the Services are scanned.
const BATCH_DELAY: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(in crate::operator) struct AnnouncementTracker {
    pub(super) statuses: ByName<SpeakerStatus>,
    /// The nodes with a serving speaker pod.
    pub(in crate::operator) serving: BTreeSet<String>,
    /// The active pools.
    pub(super) pools: Vec<AcceptedPool>,
    pub(super) skips_probes: bool,
    /// The reports of the live speakers as of the last [`Self::refresh`].
    pub(super) current: Announcements,
    pub(super) scan_at: Wake,
    /// The Services that the next scan evaluates: they or their reports have changed, or they wait for a timer. `None`
    /// stands for all.
    pending: Option<BTreeSet<ServiceKey>>,
    /// The times of the last allocation and of the one before.
    allocations: [Option<Instant>; 2],
    /// How many Services all scans so far have evaluated.
    pub(in crate::operator) evaluated: usize,
}

impl AnnouncementTracker {
    /// Combines the reports of the live speakers, and passes them to the allocator.
    pub(super) fn refresh(&mut self, allocator: &mut Allocator) {
        let speakers = self.statuses.iter().map(|(node, status)| (node.as_str(), &**status));
        let latest = Announcements::of_cluster(speakers, |node| self.serving.contains(node), &self.pools);
        let changed = latest.changed_since(&self.current);
        allocator.handle_reports(&latest, changed.as_deref());
        match (changed, &mut self.pending) {
            (Some(changed), Some(pending)) => {
                pending.extend(changed.into_iter().flat_map(|range| allocator.holders_in(range)).cloned());
            }
            (None, _) | (_, None) => self.include_all(),
        }
        self.current = latest;
    }

    /// Includes a Service in the next scan.
    pub(super) fn include(&mut self, key: &ServiceKey) {
        self.pending.iter_mut().for_each(|pending| _ = pending.insert(key.clone()));
    }

    pub(super) fn include_all(&mut self) {
        self.pending = None;
    }

    /// Notes that a Service has got other addresses.
    pub(super) fn handle_allocation(&mut self, now: Instant) {
        self.allocations = [Some(now), self.allocations[0]];
    }

    /// Schedules a scan after the batching delay.
    pub(super) fn schedule(&mut self, now: Instant, not_before: Instant) {
        self.scan_at.at((now + BATCH_DELAY).max(not_before));
    }

    /// Evaluates the pending Services, and adds those that need a write to `due`. A burst postpones it.
    pub(super) fn scan(&mut self, records: &mut Records, due: &mut BTreeSet<ServiceKey>, is_burst: bool, now: Instant) {
        if is_burst {
            self.scan_at.at(now + burst::WINDOW);
            return;
        }
        let pending = self.pending.replace(BTreeSet::new());
        for key in pending.unwrap_or_else(|| records.keys().cloned().collect()) {
            self.evaluated += 1;
            if let Some(again) = records.get_mut(&key).and_then(|record| self.evaluate(&key, record, due, now)) {
                self.scan_at.at(again);
                self.include(&key);
            }
        }
    }

    /// Updates the desired conditions of a Service. Returns when they can change without another event.
    fn evaluate(
        &self,
        key: &ServiceKey,
        record: &mut Record,
        due: &mut BTreeSet<ServiceKey>,
        now: Instant,
    ) -> Option<Instant> {
        // Without a configuration the allocator leaves a Service alone, but its condition must not outlive the speakers.
        let is_stale =
            !self.current.has_speakers() && record.observed.announced.as_ref().is_some_and(|it| it.status == "True");
        let allocated = record.allocation.as_ref().and_then(Allocation::addresses);
        let addresses = allocated.or_else(|| is_stale.then(|| record.observed.addresses.clone())).unwrap_or_default();
        // Speakers cannot announce an address before it is in the status.
        let desired = announced_condition(&self.current, key, &addresses);
        let Some(desired) = desired.filter(|_| addresses == record.observed.addresses) else {
            record.debounce = Debounce::default();
            return None;
        };
        if let Some(until) = self.awaits_first_probe(record, &desired, now) {
            return Some(until);
        }
        let mut again = Wake::default();
        match record.debounce.due(record.observed.announced.as_ref(), &desired, now) {
            Due::Unchanged => record.announced = Some(desired),
            Due::Now => {
                record.announced = Some(desired);
                due.insert(key.clone());
            }
            Due::At(at) => again.at(at),
        }
        if let Some(announced) = &record.announced {
            record.reachable = self.reachability(record, announced, now);
        }
        if let DesiredReachability::KeptUntil(until, _) = record.reachable {
            again.at(until);
        }
        if !record.reachable.is_met_by(record.observed.reachable.as_ref()) {
            due.insert(key.clone());
        }
        again.0
    }

    fn awaits_first_probe(&self, record: &Record, desired: &AnnouncedCondition, now: Instant) -> Option<Instant> {
        let (observed, allocated) = (record.observed.announced.as_ref(), record.allocated_at?);
        let latest = self.allocations[usize::from(self.allocations[0] == Some(allocated))]?;
        let until = first_probe_deadline(observed, desired, allocated, latest)?;
        let not_probed = DesiredReachability::Is(ReachableReason::NotProbed.into());
        // Without any result so far, the speakers may be of a release that sends no probes.
        let has_probers = || self.statuses.values().any(|status| !status.probes.is_empty());
        (now < until && has_probers() && self.reachability(record, desired, now) == not_probed).then_some(until)
    }

    fn reachability(&self, record: &Record, announced: &AnnouncedCondition, now: Instant) -> DesiredReachability {
        let Record { observed, probed_ports, reachable, .. } = record;
        if self.skips_probes || probed_ports.is_empty() {
            DesiredReachability::Absent
        } else {
            let evidence = reachable.evidence(observed.reachable.as_ref());
            let measured = self.current.reachability(&observed.addresses, probed_ports, &evidence);
            reachable.next(observed.reachable.as_ref(), announced.announced, measured, now)
        }
    }
}

#[cfg(test)]
mod tests;
