//! Applies a decision to a Service's record: assigns, releases and retires addresses.
//!
//! If the Service changed its request, it releases the old address at once. If the address was removed from the pools
//! and the Service is renumbered, it keeps the old address for `drainFor` (make before break).

use super::{Allocator, Held, OnRemoval, Place, Retiring, ServiceKey, Timestamp, Yielded};
use k8s_openapi::jiff::SignedDuration;
use resolved::Family;
use std::net::IpAddr;
use std::time::Duration;

/// How the addresses of a Service changed.
#[derive(Debug, Default)]
pub(super) struct Change {
    pub(super) released: Vec<IpAddr>,
    pub(super) is_new: bool,
    /// An address that it gave up to another Service earlier, and that has not been reported yet.
    pub(super) yielded: Option<Yielded>,
}

impl Allocator {
    /// Makes `wanted` the current addresses of a Service.
    pub(super) fn change(&mut self, key: &ServiceKey, wanted: &[Held], now: Timestamp) -> Change {
        let Some(record) = self.records.get_mut(key) else { return Change::default() };
        let new: Vec<IpAddr> = wanted.iter().map(|w| w.address).filter(|a| !has(&record.held, *a)).collect();
        let gone: Vec<Held> = record.held.iter().filter(|held| !has(wanted, held.address)).cloned().collect();
        record.held = wanted.to_vec();
        let yielded = record.yielded.take();
        // The Service may take back one of its leaving or retiring addresses.
        record.leaving.retain(|address| !new.contains(address));
        let back = record.retiring.extract_if(.., |old| new.contains(&old.held.address)).map(|old| old.held.address);
        let back: Vec<IpAddr> = back.collect();
        let (old, released): (Vec<_>, Vec<_>) = gone.into_iter().partition(|held| self.retires(held, wanted));
        let released: Vec<IpAddr> = released.into_iter().map(|held| held.address).collect();
        self.retire(key, old, now);
        self.leave(key, &released);
        // A retiring address was never unassigned.
        new.iter().filter(|address| !back.contains(address)).for_each(|address| self.assign(key, *address));
        Change { released, is_new: !new.is_empty(), yielded }
    }

    /// Whether a replaced address stays in the status for `drainFor`.
    fn retires(&self, held: &Held, wanted: &[Held]) -> bool {
        let family = Family::of(held.address);
        let is_offered = self.pool_index.as_ref().is_some_and(|t| matches!(t.locate(held.address), Place::Offered(_)));
        let has_another = wanted.iter().any(|new| Family::of(new.address) == family);
        self.on_removal == OnRemoval::Renumber && !is_offered && has_another
    }

    fn retire(&mut self, key: &ServiceKey, old: Vec<Held>, now: Timestamp) {
        if old.is_empty() {
            return;
        }
        let until = later(now, self.drain_for);
        if let Some(record) = self.records.get_mut(key) {
            record.retiring.extend(old.into_iter().map(|held| Retiring { held, until }));
            self.deadlines.insert((until, key.clone()));
        }
    }
}

fn has(all: &[Held], address: IpAddr) -> bool {
    all.iter().any(|held| held.address == address)
}

/// Adds `duration` and truncates to whole seconds, so that the time is readable in a message.
fn later(now: Timestamp, duration: Duration) -> Timestamp {
    let seconds = SignedDuration::from_secs(i64::try_from(duration.as_secs()).unwrap_or(i64::MAX));
    let now = Timestamp::from_second(now.as_second()).unwrap_or(now);
    now.checked_add(seconds).unwrap_or(Timestamp::MAX)
}
