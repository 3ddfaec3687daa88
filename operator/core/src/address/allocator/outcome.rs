//! Decides for one Service: applies its [`Choice`] to the registry, and returns the [`Allocation`].
//!
//! If the Service changed its request, it releases the old address at once. If the address was removed from the pools
//! and the Service is renumbered, it keeps the old address for `drainFor` (make before break).

use super::choice::{self, Choice, Chooser};
use super::claim::{claim, has_leftover_status, is_foreign};
use super::eviction::Evictions;
use super::remarks;
use super::settings::Settings;
use crate::address::input::facts::Turn;
use crate::address::input::request;
use crate::address::registry::Registry;
use crate::address::registry::pool_index::Place;
use crate::address::registry::records::Record;
use crate::address::registry::schedule::queue::{Lack, anything};
use crate::address::status::allocation::{Assignment, Grant, Kept, Retiring, Waiting, granted_terms};
use crate::address::{Allocation, Family, Held, Refusal, ServiceFacts, ServiceKey, Yielded};
use crds::condition::WaitingReason;
use crds::stack::OnRemoval;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use std::mem;
use std::net::IpAddr;
use std::time::Duration;

/// The parts of the allocator that a decision needs.
pub(super) struct Decider<'a> {
    pub(super) registry: &'a mut Registry,
    pub(super) settings: &'a Settings,
    pub(super) evictions: &'a Evictions,
}

/// How the addresses of a Service changed.
#[derive(Debug, Default)]
struct Change {
    released: Vec<IpAddr>,
    is_new: bool,
    /// An address that it gave up to another Service earlier, and that has not been reported yet.
    yielded: Option<Yielded>,
}

impl Decider<'_> {
    /// Decides for one Service. Returns `None` if it was deleted, or recreated with a new turn.
    pub(super) fn decide_for(&mut self, turn: &Turn, now: Timestamp) -> Option<Allocation> {
        let record = self.registry.records.get_mut(&turn.1).filter(|record| record.facts.created == turn.0)?;
        record.is_observed = false;
        record.lacks = None;
        let allocation = if !record.facts.load_balancer {
            self.end(&turn.1)
        } else if !self.settings.serves(&record.facts) {
            self.disown(&turn.1)
        } else if record.facts.deleting {
            self.leave_unseen(&turn.1)
        } else {
            self.serve(&turn.1, now)
        };
        let missing = match &allocation {
            Allocation::Waiting(_) => true,
            Allocation::Keep(grant) | Allocation::Assign(Assignment { grant, .. }) => grant.incomplete,
            Allocation::LeaveAlone => self.is_kept_from_its_own(&turn.1),
            Allocation::Disown | Allocation::Release(_) => false,
        };
        if missing {
            let lacks = self.registry.records.get_mut(&turn.1).and_then(|record| record.lacks.take());
            self.registry.schedule.queue.set(turn, lacks.unwrap_or_else(anything));
        } else {
            self.registry.schedule.queue.remove(turn);
        }
        self.await_addresses(turn, missing);
        Some(allocation)
    }

    /// Records the specific addresses that a Service waits for, because their state affects its condition.
    fn await_addresses(&mut self, turn: &Turn, missing: bool) {
        if !missing && !self.registry.schedule.has_awaited() {
            return;
        }
        let record = self.registry.records.get(&turn.1).filter(|_| missing);
        let request = record.and_then(|record| choice::request(self.registry, record, &record.held).ok());
        let awaited = request.map(|request| request.addresses).unwrap_or_default();
        let Some(record) = self.registry.records.get_mut(&turn.1) else { return };
        if record.awaited != awaited {
            self.registry.schedule.set_awaited(turn, &record.awaited, &awaited);
            record.awaited = awaited;
        }
    }

    /// Whether a terminating Service has addresses in its status that another Service has not released yet.
    fn is_kept_from_its_own(&self, key: &ServiceKey) -> bool {
        let shows = |record: &Record| record.facts.deleting && !record.facts.status.addresses.is_empty();
        let record = self.registry.records.get(key).filter(|record| self.settings.serves(&record.facts));
        record.is_some_and(|record| record.holds_nothing() && shows(record))
    }

    /// A terminating Service keeps the addresses in its status and releases those that were never written there.
    fn leave_unseen(&mut self, key: &ServiceKey) -> Allocation {
        // Another Service may have released the address since the claims were adopted, and this status is final.
        claim(self.registry, self.settings, key);
        let Some(record) = self.registry.records.get(key) else { return Allocation::LeaveAlone };
        let shown = &record.facts.status.addresses;
        let unseen: Vec<IpAddr> = record.assigned().filter(|address| !shown.contains(address)).collect();
        self.registry.release(key, &unseen);
        Allocation::LeaveAlone
    }

    /// Releases the addresses of a Service that is no longer of type `LoadBalancer`.
    fn end(&mut self, key: &ServiceKey) -> Allocation {
        let Some(record) = self.registry.records.get(key) else { return Allocation::LeaveAlone };
        let status = &record.facts.status;
        let marked = status.allocated_message.is_some() || (status.written_by_us() && !status.addresses.is_empty());
        if record.holds_nothing() && !marked {
            return Allocation::LeaveAlone;
        }
        let released: Vec<IpAddr> = record.assigned().collect();
        self.registry.release(key, &released);
        Allocation::Release(released)
    }

    /// Handles a Service of another class. Its status must not be touched, so its addresses become blocked instead of
    /// held. lbstack's conditions are removed once a configuration defines the served classes.
    fn disown(&mut self, key: &ServiceKey) -> Allocation {
        let Some(record) = self.registry.records.get_mut(key) else { return Allocation::LeaveAlone };
        let is_marked = record.facts.status.allocated_message.is_some() && self.registry.addresses.pool_index.is_some();
        let assigned: Vec<IpAddr> = record.assigned().collect();
        record.held.clear();
        record.retiring.clear();
        let status = &record.facts.status.addresses;
        let leaving = assigned.iter().copied().chain(mem::take(&mut record.leaving));
        // A write of an address may still be in flight, so it stays unavailable until the Service is settled.
        let (shown, unseen): (Vec<_>, Vec<_>) = leaving.partition(|address| status.contains(address));
        record.leaving = unseen;
        self.registry.count_out(key, &assigned);
        if !shown.is_empty() {
            self.registry.block_foreign_status(key);
        }
        for address in shown {
            self.registry.drop_holder(address, key);
        }
        if is_marked { Allocation::Disown } else { Allocation::LeaveAlone }
    }

    fn serve(&mut self, key: &ServiceKey, now: Timestamp) -> Allocation {
        let Some(record) = self.registry.records.get(key) else { return Allocation::LeaveAlone };
        let facts = &record.facts;
        let Some(pool_index) = &self.registry.addresses.pool_index else {
            let empty = facts.status.addresses.is_empty() && !facts.status.hostnames;
            let cleared = self.settings.clear && (empty || facts.status.written_by_us());
            return match (cleared, empty && record.holds_nothing()) {
                (true, _) => self.clear(key),
                (false, true) => self.wait(key, Vec::new(), no_configuration()),
                (false, false) => Allocation::LeaveAlone,
            };
        };
        if let Some(writer) = record.overwrites.lost_to() {
            return untouched(Refusal::new(
                WaitingReason::AnotherController,
                format!(
                    "{writer} keeps overwriting the address; configure one of the two controllers to ignore this Service"
                ),
            ));
        }
        let has_leftover_status = has_leftover_status(self.registry, record);
        if !has_leftover_status && is_foreign(record, pool_index) {
            return untouched(foreign(facts));
        }
        if self.settings.on_removal == OnRemoval::Release && !record.retiring.is_empty() {
            self.release_retired(key);
        }
        self.release_captured(key);
        self.name_pools(key);
        self.registry.end_chosen_trials(key);
        let mut allocation = self.choose_and_apply(key, now);
        self.accept_ports(key);
        // Clients may still reach the Service through the Nodes' addresses, so they stay until there is a replacement.
        if has_leftover_status && let Allocation::Waiting(waiting) = &mut allocation {
            (waiting.kept, waiting.notes.terms) = (Kept::Untouched, None);
        }
        allocation
    }

    /// Updates the pool of each held address to the one that now offers it, unless the Service requests a pool by name.
    ///
    /// This runs only as part of a decision, which writes the pool to the status. Otherwise the state in memory could
    /// differ from the state after a restart.
    fn name_pools(&mut self, key: &ServiceKey) {
        let Some(pool_index) = &self.registry.addresses.pool_index else { return };
        let Some(record) = self.registry.records.get_mut(key) else { return };
        let names_pool = request::names_pool(&record.facts.annotations);
        let retiring = record.retiring.iter_mut().map(|old| &mut old.held);
        for held in record.held.iter_mut().chain(retiring) {
            let place = pool_index.locate(held.address);
            let follows = held.pool.is_none() || (!names_pool && matches!(place, Place::Offered(_)));
            if let Some(pool) = place.pool().filter(|pool| follows && held.pool.as_ref() != Some(&pool.name)) {
                held.pool = Some(pool.name.clone());
            }
        }
    }

    /// With `onRemoval: Release`, removed addresses are released at once, even those that were retiring.
    fn release_retired(&mut self, key: &ServiceKey) {
        let Some(pool_index) = &self.registry.addresses.pool_index else { return };
        let Some(record) = self.registry.records.get_mut(key) else { return };
        let is_offered = |old: &mut Retiring| pool_index.offering(old.held.address).is_some();
        let gone = record.retiring.extract_if(.., |old| !is_offered(old)).map(|old| old.held.address);
        let gone: Vec<IpAddr> = gone.collect();
        self.registry.leave(key, &gone);
    }

    /// Releases the node addresses on which a Service has gained a protected port. It gets no time to drain, because
    /// kube-proxy captures the port for as long as the status shows the address.
    fn release_captured(&mut self, key: &ServiceKey) {
        let Some(record) = self.registry.records.get(key) else { return };
        let found = |address: &IpAddr| self.registry.addresses.node_address(*address);
        let captures = |address: &IpAddr| found(address).is_some_and(|found| found.must_be_released(record));
        let captured: Vec<IpAddr> = record.assigned().filter(captures).collect();
        self.registry.release(key, &captured);
    }

    /// Records the ports that a Service holds on a node's address, so that the next decision knows which ones are new.
    fn accept_ports(&mut self, key: &ServiceKey) {
        let Registry { records, addresses, .. } = &mut *self.registry;
        let Some(record) = records.get_mut(key) else { return };
        let is_on_node = record.assigned().any(|address| addresses.node_address(address).is_some());
        record.accepted_ports = is_on_node.then(|| record.facts.ports.clone());
    }

    /// Releases a Service's addresses if they are all new picks, or have been released as such.
    fn take_back_picks(&mut self, key: &ServiceKey) -> Option<Allocation> {
        let record = self.registry.records.get(key).filter(|record| !record.holds_nothing())?;
        let picks = Vec::from_iter(record.assigned());
        let since = if self.settings.takes_back_picks { self.settings.picks_again_since } else { None };
        let is_new = |address: &IpAddr| since.is_some_and(|since| self.registry.is_new_pick(*address, since));
        let is_abandoned = |address: &IpAddr| self.registry.trials.abandoned_since(*address).is_some();
        if !picks.iter().all(is_new) || !record.leaving.iter().all(is_abandoned) {
            return None;
        }

        self.abandon_picks(&picks);
        self.registry.release(key, &picks);
        Some(Allocation::Release(picks))
    }

    fn abandon_picks(&mut self, released: &[IpAddr]) {
        if let Some(since) = self.settings.picks_again_since {
            self.registry.abandon_picks(released, since);
        }
    }

    fn choose_and_apply(&mut self, key: &ServiceKey, now: Timestamp) -> Allocation {
        if self.settings.waits_for_pools
            && let Some(allocation) = self.take_back_picks(key)
        {
            return allocation;
        }

        let Some(pool_index) = &self.registry.addresses.pool_index else { return Allocation::LeaveAlone };
        let Some(record) = self.registry.records.get(key) else { return Allocation::LeaveAlone };
        let is_new = record.holds_nothing()
            && (record.facts.status.addresses.is_empty() || has_leftover_status(self.registry, record));
        let lacks_labels =
            || !self.settings.namespaces.contains_key(key.namespace()) && pool_index.selects_namespaces();
        if is_new && (self.settings.waits_for_pools || lacks_labels()) {
            // The Service might get and keep an address of the wrong pool.
            return Allocation::LeaveAlone;
        }
        let Some(chooser) = Chooser::new(self.registry, self.settings, record) else { return Allocation::LeaveAlone };
        let (choice, lacks) = self.choose(record, chooser);
        if let Some(record) = self.registry.records.get_mut(key) {
            record.lacks = lacks;
        }
        match choice {
            Choice::Hold { held, unmet } => self.hold_exactly(key, held, unmet, now),
            Choice::Wait { kept, refusal } => self.wait(key, kept, refusal),
        }
    }

    /// Chooses the addresses of a Service, and returns what it still lacks if that is known.
    fn choose(&self, record: &Record, chooser: Chooser<'_>) -> (Choice, Option<Vec<Lack>>) {
        let kept = chooser.keepable();
        let request = match choice::request(self.registry, record, &kept) {
            Ok(request) => request,
            Err(refusal) => return (Choice::Wait { kept, refusal }, None),
        };
        let (mut choice, lacking) = chooser.choose(&request);
        let is_new = |held: &Held| record.assigned().all(|address| address != held.address);
        if self.settings.waits_for_speakers && matches!(&choice, Choice::Hold { held, .. } if held.iter().any(is_new)) {
            return (Choice::Wait { kept, refusal: waiting_for_speakers() }, None);
        }
        if let (Choice::Wait { refusal, .. }, Some(source)) = (&mut choice, request.fallback) {
            refusal.message.push_str(&format!(" (the request is in {source})"));
        }
        (choice, Some(lacking))
    }

    /// Releases all addresses of a Service because the stack was deleted with `onDeletion: Clear`.
    fn clear(&mut self, key: &ServiceKey) -> Allocation {
        let retiring =
            self.registry.records.get_mut(key).map(|record| mem::take(&mut record.retiring)).unwrap_or_default();
        self.registry.leave(key, &retiring.iter().map(|old| old.held.address).collect::<Vec<_>>());
        self.wait(key, Vec::new(), no_configuration())
    }

    fn hold_exactly(&mut self, key: &ServiceKey, held: Vec<Held>, unmet: Vec<String>, now: Timestamp) -> Allocation {
        let change = self.change(key, &held, now);
        let mut grant = self.grant(key, held);
        grant.incomplete = !unmet.is_empty();
        grant.remarks.extend(unmet);
        if change.is_new || !change.released.is_empty() || change.yielded.is_some() {
            Allocation::Assign(Assignment { grant, released: change.released, yielded: change.yielded })
        } else {
            Allocation::Keep(grant)
        }
    }

    fn wait(&mut self, key: &ServiceKey, kept: Vec<Held>, refusal: Refusal) -> Allocation {
        let yielded = self.change(key, &kept, Timestamp::MIN).yielded;
        let kept = if kept.is_empty() { Kept::Nothing } else { Kept::Old(kept) };
        let Grant { retiring, notes, .. } = self.grant(key, Vec::new());
        Allocation::Waiting(Waiting { refusal, kept, retiring, yielded, notes })
    }

    /// Makes `wanted` the current addresses of a Service.
    fn change(&mut self, key: &ServiceKey, wanted: &[Held], now: Timestamp) -> Change {
        let Some(record) = self.registry.records.get_mut(key) else { return Change::default() };
        let new: Vec<IpAddr> = wanted.iter().map(|w| w.address).filter(|a| !has(&record.held, *a)).collect();
        let gone: Vec<Held> = record.held.iter().filter(|held| !has(wanted, held.address)).cloned().collect();
        record.held = wanted.to_vec();
        let yielded = record.yielded.take();
        // The Service may take back one of its leaving or retiring addresses.
        record.leaving.retain(|address| !new.contains(address));
        let back = record.retiring.extract_if(.., |old| new.contains(&old.held.address)).map(|old| old.held.address);
        let back: Vec<IpAddr> = back.collect();
        let (old, released): (Vec<_>, Vec<_>) = gone.iter().cloned().partition(|held| self.retires(held, wanted));
        let released: Vec<IpAddr> = released.into_iter().map(|held| held.address).collect();
        self.retire(key, old, now);
        self.abandon_picks(&released);
        self.registry.leave(key, &released);
        // A retiring address was never unassigned.
        let gained: Vec<IpAddr> = new.iter().copied().filter(|address| !back.contains(address)).collect();
        let keeps_another = self.registry.records.get(key).is_some_and(|it| it.assigned().count() > gained.len());
        for address in gained {
            self.registry.begin_trial(key, address, &gone);
            self.registry.rank_last(key, address, keeps_another);
            self.registry.assign(key, address);
        }
        Change { released, is_new: !new.is_empty(), yielded }
    }

    /// Whether a replaced address stays in the status for `drainFor`.
    fn retires(&self, held: &Held, wanted: &[Held]) -> bool {
        let family = Family::of(held.address);
        let pool_index = self.registry.addresses.pool_index.as_ref();
        let is_offered = pool_index.is_some_and(|index| index.offering(held.address).is_some());
        let has_another = wanted.iter().any(|new| Family::of(new.address) == family);
        self.settings.on_removal == OnRemoval::Renumber && !is_offered && has_another
    }

    fn retire(&mut self, key: &ServiceKey, old: Vec<Held>, now: Timestamp) {
        if old.is_empty() {
            return;
        }
        let until = later(now, self.settings.drain_for);
        if let Some(record) = self.registry.records.get_mut(key) {
            record.retiring.extend(old.into_iter().map(|held| Retiring { held, until }));
            self.registry.schedule.add_deadline(until, key);
        }
    }

    fn grant(&self, key: &ServiceKey, held: Vec<Held>) -> Grant {
        let Some(record) = self.registry.records.get(key) else { return Grant { held, ..Grant::default() } };
        // While an eviction is pending, the status keeps the previous digest of the sharing terms.
        let terms = match self.evictions.is_pending(&record.facts) {
            true => record.facts.status.allocated_message.as_deref().and_then(granted_terms).map(str::to_owned),
            false => self.registry.terms(record),
        };
        let mut grant = remarks::grant(self.registry, self.settings, record, held);
        grant.notes.terms = terms;
        grant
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

fn no_configuration() -> Refusal {
    let message = "no configuration is active: commit a LoadBalancerStack or an IPAddressPool";
    Refusal::new(WaitingReason::NoConfiguration, message)
}

fn waiting_for_speakers() -> Refusal {
    let message = "the speakers have not reported the nodes' gateways and addresses yet; this takes a minute at most";
    Refusal::new(WaitingReason::WaitingForSpeakers, message)
}

/// The refusal for a status that another controller filled with something outside the pools.
fn foreign(facts: &ServiceFacts) -> Refusal {
    let writer = facts.status.writer.as_deref().unwrap_or("another controller");
    let message = match facts.status.addresses.first() {
        Some(address) => format!(
            "the status holds {address} ({}), written by {writer}, and no pool has it; left alone: add it to a pool, or clear it",
            Family::of(*address)
        ),
        None => format!("the status holds a host name written by {writer}; left alone: clear it"),
    };
    Refusal::new(WaitingReason::AddressNotInPool, message)
}

/// A refusal that leaves the addresses in the status as they are.
fn untouched(refusal: Refusal) -> Allocation {
    Allocation::Waiting(Waiting::new(refusal, Kept::Untouched))
}
