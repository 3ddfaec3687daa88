//! Which Services need a new decision, now or when something happens.

use self::queue::Queue;
use crate::address::input::facts::Turn;
use crate::address::{ServiceFacts, ServiceKey, take_out};
use k8s_openapi::jiff::Timestamp;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::net::IpAddr;

pub(crate) mod queue;

/// The Services that need a decision.
#[derive(Debug, Default)]
pub(crate) struct Schedule {
    /// The Services observed since the last decision. A recreated Service may also appear with its former turn.
    observed: Vec<Turn>,
    /// One of the `observed` Services holds an address or has one in its status.
    has_claims: bool,
    /// Other Services that need a new decision.
    pending: BTreeSet<Turn>,
    /// The Services that do not have all the addresses that they request.
    pub(crate) queue: Queue,
    /// The Services that wait for each specific address.
    awaited: BTreeMap<IpAddr, BTreeSet<Turn>>,
    /// The expiries of retiring addresses and of pending evictions, earliest first.
    deadlines: BTreeSet<(Timestamp, ServiceKey)>,
}

impl Schedule {
    /// Records an observation. `turn` is `None` if the Service has been observed since the last decision.
    pub(crate) fn observe(&mut self, turn: Option<Turn>, has_claims: bool) {
        self.observed.extend(turn);
        self.has_claims |= has_claims;
    }

    /// Schedules a new decision for a Service.
    pub(crate) fn add(&mut self, turn: Turn) {
        self.pending.insert(turn);
    }

    /// Schedules a new decision for these Services.
    pub(crate) fn add_all<'a>(&mut self, services: impl Iterator<Item = &'a ServiceFacts>) {
        self.pending.extend(services.map(ServiceFacts::turn));
    }

    /// Schedules a new decision for those of these Services that wait for an address.
    pub(crate) fn add_waiting<'a>(&mut self, services: impl Iterator<Item = &'a ServiceFacts>) {
        self.pending.extend(services.map(ServiceFacts::turn).filter(|turn| self.queue.has(turn)));
    }

    /// Schedules a new decision for the Services that wait for this specific address.
    pub(crate) fn add_awaiting(&mut self, address: IpAddr) {
        self.pending.extend(self.awaited.get(&address).into_iter().flatten().cloned());
    }

    /// Records that a Service waits for the addresses `after` instead of `before`.
    pub(crate) fn set_awaited(&mut self, turn: &Turn, before: &[IpAddr], after: &[IpAddr]) {
        before.iter().for_each(|address| take_out(&mut self.awaited, address, turn));
        after.iter().for_each(|address| _ = self.awaited.entry(*address).or_default().insert(turn.clone()));
    }

    /// Whether any Service waits for a specific address.
    pub(crate) fn has_awaited(&self) -> bool {
        !self.awaited.is_empty()
    }

    /// Removes a deleted Service, which waited for the addresses `awaited`.
    pub(crate) fn remove(&mut self, turn: &Turn, awaited: &[IpAddr]) {
        self.pending.remove(turn);
        self.queue.remove(turn);
        self.set_awaited(turn, awaited, &[]);
    }

    /// Whether no Service needs a decision now.
    pub(crate) fn is_empty(&self) -> bool {
        self.observed.is_empty() && self.pending.is_empty() && !self.queue.has_freed()
    }

    /// Takes the Services that need a decision, in allocation order. Also returns whether one of them may have a claim.
    pub(crate) fn take(&mut self) -> (Vec<Turn>, bool) {
        let has_claims = mem::take(&mut self.has_claims) || !self.pending.is_empty() || self.queue.has_freed();
        let mut turns = mem::take(&mut self.observed);
        turns.extend(mem::take(&mut self.pending));
        turns.extend(self.queue.take());
        turns.sort_unstable();
        turns.dedup();
        (turns, has_claims)
    }

    pub(crate) fn add_deadline(&mut self, until: Timestamp, key: &ServiceKey) {
        self.deadlines.insert((until, key.clone()));
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        self.deadlines.first().map(|(until, _)| *until)
    }

    /// Takes a Service whose deadline has passed.
    pub(crate) fn pop_expired(&mut self, now: Timestamp) -> Option<ServiceKey> {
        self.next_deadline().filter(|until| *until <= now)?;
        self.deadlines.pop_first().map(|(_, key)| key)
    }
}
