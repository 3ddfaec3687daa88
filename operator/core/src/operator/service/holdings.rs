//! Publishes the holdings (which Service holds which address) to the stack controller and to the metrics.

use crate::address::status::reachable::DesiredReachability;
use crate::address::{Allocation, Allocator, Announcements, Holdings};
use crate::operator::output::Measurement;
use crate::operator::service::record::Records;
use crate::time::Wake;
use crds::announcement::Severity;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use std::time::Instant;

/// How long changes are batched, so that a thousand new Services cause one snapshot.
const BATCH_DELAY: Duration = Duration::from_millis(50);
/// The same during a burst. Each snapshot causes status writes for pools and the stack, which only people read.
const BATCH_DELAY_IN_BURST: Duration = Duration::from_secs(5);
/// How long a new address may stay unannounced before it counts against the stack's readiness. Speakers learn of it
/// from a watch, and during a burst they batch their reports for several seconds.
pub(crate) const ANNOUNCE_GRACE: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(in crate::operator) struct HoldingsPublisher {
    /// `None` until the initial sync is complete. An equal snapshot keeps the `Arc`.
    pub(in crate::operator) published: Option<Arc<Holdings>>,
    pub(super) publish_at: Wake,
    /// The active configuration has a BGP peer.
    pub(super) has_peers: bool,
    /// The value of [`Allocator::changes`] at the last snapshot.
    published_changes: u64,
    /// Addresses within [`ANNOUNCE_GRACE`] that are not announced yet, with the time of their first snapshot.
    new_addresses: BTreeMap<IpAddr, Instant>,
}

impl HoldingsPublisher {
    pub(super) fn is_outdated(&self, allocator: &Allocator) -> bool {
        allocator.changes() != self.published_changes
    }

    /// Schedules a snapshot after the batching delay.
    pub(super) fn schedule(&mut self, is_burst: bool, now: Instant, not_before: Instant) {
        let delay = if is_burst { BATCH_DELAY_IN_BURST } else { BATCH_DELAY };
        self.publish_at.at((now + delay).max(not_before));
    }

    /// Takes a snapshot, and returns its measurements. The allocator must have no pending decisions.
    pub(super) fn publish(
        &mut self,
        allocator: &Allocator,
        announcements: &Announcements,
        records: &Records,
        now: Instant,
    ) -> [Measurement; 3] {
        self.published_changes = allocator.changes();
        let mut holdings = allocator.holdings();
        announcements.fill(&mut holdings);
        if !self.has_peers {
            holdings.expect_no_routes();
        }
        let previous = self.published.take();
        // The addresses in the first snapshot predate this leader, so they get no grace period.
        if let Some(previous) = &previous {
            self.mark_new_addresses(&mut holdings, previous, now);
        }
        let published = previous.filter(|previous| **previous == holdings).unwrap_or_else(|| Arc::new(holdings));
        self.published = Some(Arc::clone(&published));

        let (mut waiting, mut reachable) = (BTreeMap::new(), BTreeMap::new());
        for record in records.values() {
            if let Some(reason) = record.allocation.as_ref().and_then(Allocation::waits_for) {
                *waiting.entry(reason.as_str()).or_default() += 1;
            }
            if let DesiredReachability::Is(reachability) = &record.reachable {
                *reachable.entry(reachability.reason).or_default() += 1;
            }
        }
        [Measurement::Pools(published), Measurement::Waiting(waiting), Measurement::Reachable(reachable)]
    }

    /// Marks the unannounced addresses that are in their grace period, and schedules a snapshot for its end.
    fn mark_new_addresses(&mut self, holdings: &mut Holdings, previous: &Holdings, now: Instant) {
        let known = std::mem::take(&mut self.new_addresses);
        for unannounced in holdings.unannounced.iter_mut().filter(|unannounced| unannounced.severity > Severity::Info) {
            let is_new = !previous.by_address.contains_key(&unannounced.address);
            let since = known.get(&unannounced.address).copied().or_else(|| is_new.then_some(now));
            if let Some(since) = since.filter(|since| now < *since + ANNOUNCE_GRACE) {
                self.new_addresses.insert(unannounced.address, since);
                self.publish_at.at(since + ANNOUNCE_GRACE);
                unannounced.is_new = true;
            }
        }
    }
}
