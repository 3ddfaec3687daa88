//! Publishes the holdings (which Service holds which address) to the stack controller and to the metrics.

use crate::context::Links;
use crate::metrics::Metrics;
use crate::service::record::Records;
use crate::wake::Wake;
use crds::announcement::Severity;
use operator_core::address::status::reachable::DesiredReachability;
use operator_core::address::{Allocator, Announcements, Holdings};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long changes are batched, so that a thousand new Services cause one snapshot.
const BATCH_DELAY: Duration = Duration::from_millis(50);
/// The same during a burst. Each snapshot causes status writes for pools and the stack, which only people read.
const BATCH_DELAY_IN_BURST: Duration = Duration::from_secs(5);
/// How long a new address may stay unannounced before it counts against the stack's readiness. Speakers learn of it
/// from a watch, and during a burst they batch their reports for several seconds.
pub(crate) const ANNOUNCE_GRACE: Duration = Duration::from_secs(10);

pub(super) struct HoldingsPublisher {
    links: Arc<Links>,
    metrics: Arc<Metrics>,
    publish_at: Wake,
    /// The value of [`Allocator::changes`] at the last snapshot.
    published_changes: u64,
    /// Addresses within [`ANNOUNCE_GRACE`] that are not announced yet, with the time of their first snapshot.
    new_addresses: BTreeMap<IpAddr, Instant>,
}

impl HoldingsPublisher {
    pub(super) fn new(links: Arc<Links>, metrics: Arc<Metrics>) -> Self {
        Self { links, metrics, publish_at: Wake::default(), published_changes: 0, new_addresses: BTreeMap::new() }
    }

    pub(super) fn is_outdated(&self, allocator: &Allocator) -> bool {
        allocator.changes() != self.published_changes
    }

    /// Schedules a snapshot after the batching delay.
    pub(super) fn schedule(&mut self, is_burst: bool, not_before: Instant) {
        let delay = if is_burst { BATCH_DELAY_IN_BURST } else { BATCH_DELAY };
        self.publish_at.at((Instant::now() + delay).max(not_before));
    }

    pub(super) fn schedule_now(&mut self) {
        self.publish_at = Wake(Some(Instant::now()));
    }

    pub(super) const fn wake_at(&self) -> Option<Instant> {
        self.publish_at.0
    }

    /// Publishes a snapshot if one is due, and returns whether it did. The allocator must have no pending decisions.
    pub(super) fn publish_if_due(
        &mut self,
        allocator: &Allocator,
        announcements: &Announcements,
        records: &Records,
        now: Instant,
    ) -> bool {
        if !allocator.is_settled() || !self.publish_at.take_due(now) {
            return false;
        }
        self.published_changes = allocator.changes();
        let mut holdings = allocator.holdings();
        announcements.fill(&mut holdings);
        let previous = self.links.holdings.borrow().clone();
        // The addresses in the first snapshot predate this leader, so they get no grace period.
        if let Some(previous) = previous {
            self.mark_new_addresses(&mut holdings, &previous, Instant::now());
        }
        self.metrics.services.pools(&holdings);
        let reasons = records.values().filter_map(|record| record.allocation.as_ref()?.waits_for());
        self.metrics.services.waiting(reasons.map(|reason| reason.as_str()));
        self.metrics.services.reachability(records.values().filter_map(|record| {
            if let DesiredReachability::Is(reachability) = &record.reachable { Some(reachability.reason) } else { None }
        }));
        self.links.holdings.send_if_modified(|published| {
            let changed = published.as_deref() != Some(&holdings);
            if changed {
                *published = Some(Arc::new(holdings));
            }
            changed
        });
        true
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
