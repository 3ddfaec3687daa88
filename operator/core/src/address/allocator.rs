//! The allocator, which is the only record of which Service holds which address.
//!
//! The caller first passes in all observations and then calls [`Allocator::settle`]. It adopts the addresses in Service
//! statuses (claims), then serves the Services that request a specific address, then all others. Each group is ordered
//! by age and name, so the order of the observations does not affect the result.
//!
//! A released address is not allocated again until its former holder's status has been observed without it.

use self::exchange::Exchanges;
use self::queue::{Lack, Queue};
use self::records::Records;
use super::input::facts::{ServiceFacts, StatusFacts};
use super::input::request::{self, Request};
use super::registry::blocked::{Blocked, Blocker};
use super::registry::ledger::{Ledger, UNKNOWN_POOL};
use super::registry::named::Named;
use super::registry::overwrites::Overwrites;
use super::registry::pool_index::{Place, PoolIndex};
use super::registry::sharing::Sharing;
use super::status::allocation::{Allocation, Held, Refusal, Retiring, Yielded, assigned};
use super::{ServiceKey, take_out};
use crds::Configuration;
use crds::stack::{OnDeletion, OnRemoval};
use k8s_openapi::jiff::Timestamp;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::net::IpAddr;
use std::time::{Duration, Instant};

mod blocking;
mod change;
mod choice;
mod claim;
pub mod driver;
mod exchange;
mod holders;
mod node_addresses;
mod outcome;
mod queue;
mod records;
mod snapshot;

/// A Service's position in the allocation order: oldest first, then by name.
type Turn = (i64, ServiceKey);

/// Decides which Service holds which address.
#[derive(Debug, Default)]
pub struct Allocator {
    /// `None` while no configuration is active. The allocator then neither allocates nor takes away addresses.
    pool_index: Option<PoolIndex>,
    class: String,
    on_removal: OnRemoval,
    /// How long a renumbered Service keeps its old address.
    drain_for: Duration,
    /// The stack was deleted with `onDeletion: Clear`.
    clear: bool,
    blocked: Blocked,
    /// The speakers have not reported the nodes' gateways and addresses yet, so no new address is allocated.
    waits_for_speakers: bool,
    named: Named,
    exchanges: Exchanges,
    namespaces: BTreeMap<String, BTreeMap<String, String>>,
    records: Records,
    sharing: Sharing,
    /// The holders of each address, including those that are still releasing it.
    holders: BTreeMap<IpAddr, Vec<ServiceKey>>,
    ledger: Ledger,
    /// The expiries of retiring addresses and of the entries in `edited`, earliest first.
    deadlines: BTreeSet<(Timestamp, ServiceKey)>,
    /// The Services observed since the last decision. A recreated Service may also appear with its former turn.
    observed: Vec<Turn>,
    /// One of the `observed` Services holds an address or has one in its status.
    has_claims: bool,
    /// Other Services that need a new decision.
    pending: BTreeSet<Turn>,
    /// The Services that do not have all the addresses that they request.
    queue: Queue,
    /// The Services whose sharing terms changed. A time means that the new terms conflict with a partner's, and that
    /// the Service may keep the address until then.
    edited: BTreeMap<Turn, Option<Timestamp>>,
    /// The Services that wait for each specific address.
    awaited: BTreeMap<IpAddr, BTreeSet<Turn>>,
    /// Increases whenever the result of [`Allocator::holdings`] changes.
    changes: u64,
}

/// The allocator's state for one Service.
#[derive(Debug, Default)]
struct Record {
    facts: ServiceFacts,
    held: Vec<Held>,
    /// The old addresses after renumbering.
    retiring: Vec<Retiring>,
    /// Released addresses that have not yet been observed to be gone from the status.
    leaving: Vec<IpAddr>,
    /// An address that it gave up to another Service, until that is reported.
    yielded: Option<Yielded>,
    /// The specific addresses that it requests, whether or not it holds them.
    named: Vec<IpAddr>,
    /// The specific addresses that it waits for.
    awaited: Vec<IpAddr>,
    /// What it waits for according to the last decision, or `None` if that is unknown.
    lacks: Option<Vec<Lack>>,
    overwrites: Overwrites,
    /// It is listed in `Allocator::observed`.
    is_observed: bool,
}

impl Record {
    /// The addresses that belong in its status.
    fn assigned(&self) -> impl Iterator<Item = IpAddr> {
        assigned(&self.held, &self.retiring).map(|held| held.address)
    }

    /// Whether it has no current, retiring or leaving address.
    fn holds_nothing(&self) -> bool {
        self.held.is_empty() && self.retiring.is_empty() && self.leaving.is_empty()
    }
}

impl Allocator {
    /// Activates a configuration. Number 0 means that there is none.
    ///
    /// Services lose addresses only with `onRemoval: Release`, or if there is no configuration and the last one had
    /// `onDeletion: Clear`.
    pub fn configure(&mut self, configuration: &Configuration) {
        self.changes += 1;
        self.clear = configuration.number == 0 && configuration.content.on_deletion == OnDeletion::Clear;
        // The class is needed without a configuration too: it selects the Services that get `NoConfiguration`.
        self.class.clone_from(&configuration.content.load_balancer_class);
        if configuration.number == 0 {
            self.pool_index = None;
        } else {
            self.on_removal = configuration.content.on_removal;
            self.drain_for = configuration.content.drain_for();
            self.lay_out(PoolIndex::read(&configuration.content));
        }
        self.decide_for_all();
    }

    fn decide_for_all(&mut self) {
        self.pending = self.records.iter().map(|record| record.facts.turn()).collect();
    }

    /// Sets the labels of a namespace, or `None` if it was deleted. Its Services keep their addresses but get a new
    /// decision, because the labels determine which pools serve them.
    pub fn namespace(&mut self, name: &str, labels: Option<BTreeMap<String, String>>) {
        let before = self.namespaces.get(name);
        if before == labels.as_ref() {
            return;
        }
        match labels {
            Some(labels) => self.namespaces.insert(name.to_owned(), labels),
            None => self.namespaces.remove(name),
        };
        self.decide_for_namespace(name);
    }

    /// Records the current state of a Service, from a watch event or the response to a write. The caller must never
    /// pass an older state after a newer one.
    pub fn observe(&mut self, facts: ServiceFacts, now: Instant) {
        let key = facts.key.clone();
        let has_new_terms = self.sharing.learn(&facts);
        let external: BTreeSet<IpAddr> = facts.external_ips.iter().copied().collect();
        let record = self.records.get_or_insert(&key);
        // Most Services have neither, and skipping the work keeps a burst of new Services fast.
        let has_external = !external.is_empty() || !record.facts.external_ips.is_empty();
        let has_status = !facts.status.addresses.is_empty() || !record.facts.status.addresses.is_empty();
        let has_new_ports = record.facts.ports != facts.ports;
        let turn = facts.turn();
        let is_another = record.facts.created != facts.created;
        if is_another {
            // The Service was deleted and recreated, so it loses its place in the queue.
            let former = record.facts.turn();
            self.pending.remove(&former);
            if let Some(waits_until) = self.edited.remove(&former) {
                self.edited.insert(turn.clone(), waits_until);
            }
            self.queue.remove(&former);
            // The status of a recreated Service does not count as an overwrite.
            record.overwrites = Overwrites::default();
            record.facts.status = StatusFacts::default();
            let awaited = mem::take(&mut record.awaited);
            awaited.into_iter().for_each(|address| take_out(&mut self.awaited, &address, &former));
        }
        let assigned: Vec<IpAddr> = record.assigned().collect();
        record.overwrites.watch(&record.facts, &facts, &assigned, now);
        let named = request::named_addresses(&facts);
        self.named.replace(&record.named, &named);
        record.named = named;
        record.facts = facts;
        self.has_claims |= has_status || !record.holds_nothing();
        if !mem::replace(&mut record.is_observed, true) || is_another {
            self.observed.push(turn.clone());
        }
        if has_new_terms {
            self.edited.entry(turn).or_default();
            self.reindex_shared(&key);
            // Different Services may now share its external IPs.
            external.iter().for_each(|address| self.offer_if_pooled(*address));
        }
        if has_new_ports && (has_status || has_external || !assigned.is_empty()) {
            self.handle_new_ports(&key);
        }
        if has_external {
            self.block(Blocker::ExternalIp(key.clone()), external);
        }
        if has_status {
            self.block_foreign_status(&key);
        }
    }

    /// Removes a deleted Service and releases its addresses.
    pub fn forget(&mut self, key: &ServiceKey) {
        let Some(record) = self.records.remove(key) else { return };
        let turn = record.facts.turn();
        self.pending.remove(&turn);
        self.edited.remove(&turn);
        self.queue.remove(&turn);
        let assigned: Vec<IpAddr> = record.assigned().collect();
        self.count_out(key, &assigned);
        for address in assigned.into_iter().chain(record.leaving.iter().copied()) {
            self.drop_holder(address, key);
        }
        record.awaited.iter().for_each(|address| take_out(&mut self.awaited, address, &turn));
        self.named.replace(&record.named, &[]);
        self.sharing.forget(key);
        self.forget_exchange(key);
        self.block(Blocker::ExternalIp(key.clone()), BTreeSet::new());
        self.block(Blocker::Status(key.clone()), BTreeSet::new());
    }

    /// Records that no status write is pending for a Service. This frees the addresses that it released and that are
    /// gone from its status.
    pub fn settled(&mut self, key: &ServiceKey) {
        let Some(record) = self.records.get_mut(key) else { return };
        let status = &record.facts.status.addresses;
        let freed: Vec<IpAddr> = record.leaving.extract_if(.., |address| !status.contains(address)).collect();
        if !freed.is_empty() {
            // It may now count as a new Service, which has to wait until its namespace is known.
            self.pending.insert(record.facts.turn());
        }
        for address in freed {
            self.drop_holder(address, key);
        }
    }

    /// Decides for every Service that a change affects. The order is: claims, evictions from shared addresses, Services
    /// that are no longer served, Services that request a specific address, and all others.
    pub fn settle(&mut self, now: Timestamp) -> Vec<(ServiceKey, Allocation)> {
        let has_claims = mem::take(&mut self.has_claims) || !self.pending.is_empty() || self.queue.has_freed();
        let turns = self.take_turns();
        // A burst of new Services has no claims and releases nothing, so it skips this step.
        let (ending, mut remaining) = if has_claims { self.adopt_claims(turns) } else { (Vec::new(), turns) };
        // If several partners were edited at once, the youngest moves.
        for (turn, waits_until) in mem::take(&mut self.edited).into_iter().rev() {
            self.evict(turn, waits_until, now);
        }
        let mut allocations = Vec::with_capacity(ending.len() + remaining.len());
        self.conclude_all(ending, now, &mut allocations);
        // The addresses that were just released are available to the Services that follow.
        let helped = self.queue.take();
        if !helped.is_empty() {
            remaining.extend(helped);
            remaining.sort_unstable();
            remaining.dedup();
        }
        let (named, unnamed) = remaining.into_iter().partition(|(_, key)| self.names_address(key));
        self.conclude_all(named, now, &mut allocations);
        self.conclude_all(unnamed, now, &mut allocations);
        self.advance_exchanges();
        allocations
    }

    fn names_address(&self, key: &ServiceKey) -> bool {
        self.records.get(key).is_some_and(|record| !record.named.is_empty() || !record.facts.external_ips.is_empty())
    }

    /// Adopts the unheld addresses in the statuses of these Services. Returns the holders that are no longer served,
    /// and all other Services.
    fn adopt_claims(&mut self, turns: Vec<Turn>) -> (Vec<Turn>, Vec<Turn>) {
        let (mut ending, mut remaining, mut edited) = (Vec::new(), Vec::with_capacity(turns.len()), Vec::new());
        for turn in turns {
            // A recreated Service has a new turn.
            if self.records.get(&turn.1).is_none_or(|record| record.facts.created != turn.0) {
                continue;
            }
            // A Service that was edited while no operator was leading claims last, so that unchanged partners win.
            if !self.sharing.is_unused() && self.has_other_terms(&turn.1) {
                edited.push(turn.1.clone());
            } else {
                self.claim(&turn.1);
            }
            let has_any = self.records.get(&turn.1).is_some_and(|record| !record.holds_nothing());
            let turns = if has_any && !self.is_served(&turn.1) { &mut ending } else { &mut remaining };
            turns.push(turn);
        }
        edited.into_iter().for_each(|key| self.claim(&key));
        (ending, remaining)
    }

    /// Takes the Services that need a decision, in allocation order.
    fn take_turns(&mut self) -> Vec<Turn> {
        let mut turns = mem::take(&mut self.observed);
        turns.extend(mem::take(&mut self.pending));
        turns.extend(self.queue.take());
        turns.sort_unstable();
        turns.dedup();
        turns
    }

    fn conclude_all(&mut self, turns: Vec<Turn>, now: Timestamp, allocations: &mut Vec<(ServiceKey, Allocation)>) {
        for turn in turns {
            if let Some(allocation) = self.conclude(&turn, now) {
                allocations.push((turn.1, allocation));
            }
        }
    }

    fn is_served(&self, key: &ServiceKey) -> bool {
        self.records.get(key).is_some_and(|record| request::is_ours(&record.facts, &self.class))
    }

    /// The next time at which [`Allocator::expire`] must be called.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.deadlines.first().map(|(until, _)| *until)
    }

    /// Releases the retiring addresses that have expired, and schedules the evictions that are due.
    pub fn expire(&mut self, now: Timestamp) {
        while self.next_deadline().is_some_and(|until| until <= now)
            && let Some((_, key)) = self.deadlines.pop_first()
        {
            let Some(record) = self.records.get_mut(&key) else { continue };
            let over = record.retiring.extract_if(.., |old| old.until <= now).map(|old| old.held.address);
            let over: Vec<IpAddr> = over.collect();
            self.pending.insert(record.facts.turn());
            self.leave(&key, &over);
        }
    }

    /// The last holders of released addresses, which the caller stores across restarts.
    #[must_use]
    pub const fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// Restores the ledger after a restart. Entries for addresses that are held again are dropped.
    pub fn remember(&mut self, ledger: Ledger) {
        let before: Vec<_> = mem::replace(&mut self.ledger, ledger).iter().collect();
        for (address, since) in before {
            // A Node may have been deleted before the ledger was read.
            self.reclassify(address, since);
        }
        for (address, since) in self.ledger.iter().collect::<Vec<_>>() {
            if self.holders.contains_key(&address) {
                self.end_retention(address);
            } else {
                self.reclassify(address, since);
            }
        }
    }

    /// Whether [`Allocator::settle`] has anything to decide.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.observed.is_empty() && self.pending.is_empty() && !self.queue.has_freed()
    }

    /// The last observed state of a Service.
    #[must_use]
    pub fn facts(&self, key: &ServiceKey) -> Option<&ServiceFacts> {
        self.records.get(key).map(|record| &record.facts)
    }

    /// The current addresses of a Service, in the order of its families.
    pub fn held(&self, key: &ServiceKey) -> impl Iterator<Item = IpAddr> {
        self.records.get(key).into_iter().flat_map(|record| record.held.iter().map(|held| held.address))
    }
}

impl ServiceFacts {
    fn turn(&self) -> Turn {
        (self.created, self.key.clone())
    }
}

#[cfg(test)]
pub(crate) mod tests;
