//! Turns the choice for a Service (`choice.rs`) into an [`Allocation`] with its messages.

use super::choice::{Choice, Chooser};
use super::claim::is_foreign;
use super::holders::NAMED_PARTNERS;
use super::queue::{Lack, anything};
use super::{
    Allocation, Allocator, Blocker, Held, OnRemoval, Place, PoolIndex, Record, Refusal, Request, Retiring, ServiceKey,
    Turn, mem, request, take_out,
};
use crate::address::input::facts::ServiceFacts;
use crate::address::status::allocation::{Assignment, Grant, Kept, Waiting, granted_terms};
use crds::condition::WaitingReason;
use k8s_openapi::jiff::Timestamp;
use resolved::Family;
use std::collections::BTreeMap;
use std::net::IpAddr;

impl Allocator {
    /// Decides for one Service. Returns `None` if it was deleted, or recreated with a new turn.
    pub(super) fn conclude(&mut self, turn: &Turn, now: Timestamp) -> Option<Allocation> {
        let record = self.records.get_mut(&turn.1).filter(|record| record.facts.created == turn.0)?;
        record.is_observed = false;
        record.lacks = None;
        let allocation = if !record.facts.load_balancer {
            self.end(&turn.1)
        } else if !request::is_ours(&record.facts, &self.class) {
            self.disown(&turn.1)
        } else if record.facts.deleting {
            self.leave_unseen(&turn.1)
        } else {
            self.evaluate(&turn.1, now)
        };
        let missing = match &allocation {
            Allocation::Waiting(_) => true,
            Allocation::Keep(grant) | Allocation::Assign(Assignment { grant, .. }) => grant.incomplete,
            Allocation::LeaveAlone => self.is_kept_from_its_own(&turn.1),
            Allocation::Disown | Allocation::Release(_) => false,
        };
        if missing {
            let lacks = self.records.get_mut(&turn.1).and_then(|record| record.lacks.take());
            self.queue.set(turn, lacks.unwrap_or_else(anything));
        } else {
            self.queue.remove(turn);
        }
        self.await_addresses(turn, missing);
        self.exchanges.note(&turn.1, allocation.waits_for() == Some(WaitingReason::AddressHeld));
        Some(allocation)
    }

    /// Records the specific addresses that a Service waits for, because their state affects its condition.
    fn await_addresses(&mut self, turn: &Turn, missing: bool) {
        if !missing && self.awaited.is_empty() {
            return;
        }
        let record = self.records.get(&turn.1).filter(|_| missing);
        let request = record.and_then(|record| self.request(record, !record.held.is_empty()).ok());
        let awaited = request.map(|request| request.addresses).unwrap_or_default();
        let Some(record) = self.records.get_mut(&turn.1) else { return };
        if record.awaited == awaited {
            return;
        }
        for address in mem::replace(&mut record.awaited, awaited.clone()) {
            take_out(&mut self.awaited, &address, turn);
        }
        awaited.into_iter().for_each(|address| _ = self.awaited.entry(address).or_default().insert(turn.clone()));
    }

    /// Whether a terminating Service has addresses in its status that another Service has not released yet.
    fn is_kept_from_its_own(&self, key: &ServiceKey) -> bool {
        let shows = |record: &Record| record.facts.deleting && !record.facts.status.addresses.is_empty();
        self.is_served(key) && self.records.get(key).is_some_and(|record| record.holds_nothing() && shows(record))
    }

    /// A terminating Service keeps the addresses in its status and releases those that were never written there.
    fn leave_unseen(&mut self, key: &ServiceKey) -> Allocation {
        // Another Service may have released the address since the claims were adopted, and this status is final.
        self.claim(key);
        let Some(record) = self.records.get_mut(key) else { return Allocation::LeaveAlone };
        let shown = &record.facts.status.addresses;
        let unseen: Vec<IpAddr> = record.assigned().filter(|address| !shown.contains(address)).collect();
        record.held.retain(|held| !unseen.contains(&held.address));
        record.retiring.retain(|old| !unseen.contains(&old.held.address));
        self.leave(key, &unseen);
        Allocation::LeaveAlone
    }

    /// Releases the addresses of a Service that is no longer of type `LoadBalancer`.
    fn end(&mut self, key: &ServiceKey) -> Allocation {
        let Some(record) = self.records.get_mut(key) else { return Allocation::LeaveAlone };
        let status = &record.facts.status;
        let marked = status.allocated_message.is_some() || (status.written_by_us() && !status.addresses.is_empty());
        if record.holds_nothing() && !marked {
            return Allocation::LeaveAlone;
        }
        let released: Vec<IpAddr> = record.assigned().collect();
        record.held.clear();
        record.retiring.clear();
        self.leave(key, &released);
        Allocation::Release(released)
    }

    /// Handles a Service of another class. Its status must not be touched, so its addresses become blocked instead of
    /// held. lbstack's conditions are removed once a configuration defines the served classes.
    fn disown(&mut self, key: &ServiceKey) -> Allocation {
        let Some(record) = self.records.get_mut(key) else { return Allocation::LeaveAlone };
        let is_marked = record.facts.status.allocated_message.is_some() && self.pool_index.is_some();
        let assigned: Vec<IpAddr> = record.assigned().collect();
        record.held.clear();
        record.retiring.clear();
        let status = &record.facts.status.addresses;
        let leaving = assigned.iter().copied().chain(mem::take(&mut record.leaving));
        // A write of an address may still be in flight, so it stays unavailable until the Service is settled.
        let (shown, unseen): (Vec<_>, Vec<_>) = leaving.partition(|address| status.contains(address));
        record.leaving = unseen;
        self.count_out(key, &assigned);
        if !shown.is_empty() {
            self.block_foreign_status(key);
        }
        for address in shown {
            self.drop_holder(address, key);
        }
        if is_marked { Allocation::Disown } else { Allocation::LeaveAlone }
    }

    fn evaluate(&mut self, key: &ServiceKey, now: Timestamp) -> Allocation {
        let Some(record) = self.records.get(key) else { return Allocation::LeaveAlone };
        let facts = &record.facts;
        let Some(pool_index) = &self.pool_index else {
            let empty = facts.status.addresses.is_empty() && !facts.status.hostnames;
            let cleared = self.clear && (empty || facts.status.written_by_us());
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
        let has_leftover_status = self.has_leftover_status(record);
        if !has_leftover_status && is_foreign(record, pool_index) {
            return untouched(foreign(facts));
        }
        if self.on_removal == OnRemoval::Release && !record.retiring.is_empty() {
            self.release_retired(key);
        }
        self.release_captured(key);
        self.name_pools(key);
        let mut allocation = self.decide(key, now);
        // Clients may still reach the Service through the Nodes' addresses, so they stay until there is a replacement.
        if has_leftover_status && let Allocation::Waiting(waiting) = &mut allocation {
            (waiting.kept, waiting.terms) = (Kept::Untouched, None);
        }
        allocation
    }

    /// Updates the pool of each held address to the one that now offers it, unless the Service requests a pool by name.
    ///
    /// This runs only as part of a decision, which writes the pool to the status. Otherwise the state in memory could
    /// differ from the state after a restart.
    fn name_pools(&mut self, key: &ServiceKey) {
        let (Some(pool_index), Some(record)) = (&self.pool_index, self.records.get_mut(key)) else { return };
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
        let (Some(pool_index), Some(record)) = (&self.pool_index, self.records.get_mut(key)) else { return };
        let is_offered = |old: &mut Retiring| pool_index.offering(old.held.address).is_some();
        let gone = record.retiring.extract_if(.., |old| !is_offered(old)).map(|old| old.held.address);
        let gone: Vec<IpAddr> = gone.collect();
        self.leave(key, &gone);
    }

    fn decide(&mut self, key: &ServiceKey, now: Timestamp) -> Allocation {
        let (Some(pool_index), Some(record)) = (&self.pool_index, self.records.get(key)) else {
            return Allocation::LeaveAlone;
        };
        let is_new =
            record.holds_nothing() && (record.facts.status.addresses.is_empty() || self.has_leftover_status(record));
        if is_new && !self.namespaces.contains_key(key.namespace()) && pool_index.selects_namespaces() {
            // The namespace's labels are unknown, so the Service might get and keep an address of the wrong pool.
            return Allocation::LeaveAlone;
        }
        let (choice, lacks) = self.with_chooser(pool_index, record, |chooser| self.choose(record, chooser));
        if let Some(record) = self.records.get_mut(key) {
            record.lacks = lacks;
        }
        match choice {
            Choice::Hold { held, unmet } => self.hold_exactly(key, held, unmet, now),
            Choice::Wait { kept, refusal } => self.wait(key, kept, refusal),
        }
    }

    /// Calls `decide` with a read-only view of the allocator for `record`.
    pub(super) fn with_chooser<T>(
        &self,
        pool_index: &PoolIndex,
        record: &Record,
        decide: impl FnOnce(Chooser<'_>) -> T,
    ) -> T {
        let (key, none) = (&record.facts.key, BTreeMap::new());
        decide(Chooser {
            pool_index,
            on_removal: self.on_removal,
            blocked: &self.blocked,
            holders: &self.holders,
            ignores_holders: false,
            named: &self.named,
            ledger: &self.ledger,
            held: &record.held,
            retiring: &record.retiring,
            leaving: &record.leaving,
            chosen: Vec::new(),
            namespace_labels: self.namespaces.get(key.namespace()).unwrap_or(&none),
            sharing: &self.sharing,
            may_share: &|other, address| self.may_share(key, other, address),
            facts: &record.facts,
            namespace_also_holds: &|address| self.namespace_also_holds(key, address),
        })
    }

    /// Chooses the addresses of a Service, and returns what it still lacks if that is known.
    fn choose(&self, record: &Record, chooser: Chooser<'_>) -> (Choice, Option<Vec<Lack>>) {
        let kept = chooser.keepable();
        let request = match self.request(record, !kept.is_empty()) {
            Ok(request) => request,
            Err(refusal) => return (Choice::Wait { kept, refusal }, None),
        };
        let (mut choice, lacking) = chooser.choose(&request);
        let is_new = |held: &Held| record.assigned().all(|address| address != held.address);
        if self.waits_for_speakers && matches!(&choice, Choice::Hold { held, .. } if held.iter().any(is_new)) {
            return (Choice::Wait { kept, refusal: waiting_for_speakers() }, None);
        }
        if let (Choice::Wait { refusal, .. }, Some(source)) = (&mut choice, request.fallback) {
            refusal.message.push_str(&format!(" (the request is in {source})"));
        }
        (choice, Some(lacking.into_iter().map(|family| (family, request.pool.clone())).collect()))
    }

    /// Parses a Service's request. The notations of other products count only while it has no address.
    fn request(&self, record: &Record, has_address: bool) -> Result<Request, Refusal> {
        let request = Request::of(&record.facts)?;
        if has_address {
            Ok(request)
        } else {
            request.or_fallback(&record.facts, |address| self.pool_offering(address))
        }
    }

    /// The pool that offers `address`, unless a node or a gateway uses it.
    fn pool_offering(&self, address: IpAddr) -> Option<&str> {
        let pool = self.pool_index.as_ref()?.offering(address)?;
        (!self.blocked.blockers(address).any(Blocker::is_host)).then_some(pool.name.as_str())
    }

    /// The annotations and fields of a Service that ask for something and have no effect.
    fn ignored(&self, record: &Record) -> Vec<String> {
        let facts = &record.facts;
        if self.pool_index.is_none() || (facts.annotations.is_empty() && facts.external_ips.is_empty()) {
            return Vec::new();
        }
        let mut ignored = request::unknown_annotations(&facts.annotations);
        if let Ok(request) = self.request(record, !record.held.is_empty()) {
            let holds = |address| record.assigned().any(|held| held == address);
            ignored.extend(request::unread_addresses(facts, &request, holds, |a| self.pool_offering(a).is_some()));
        }
        ignored
    }

    /// Releases all addresses of a Service because the stack was deleted with `onDeletion: Clear`.
    fn clear(&mut self, key: &ServiceKey) -> Allocation {
        let retiring = self.records.get_mut(key).map(|record| mem::take(&mut record.retiring)).unwrap_or_default();
        self.leave(key, &retiring.iter().map(|old| old.held.address).collect::<Vec<_>>());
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
        let Grant { retiring, disagreements, ignored, terms, .. } = self.grant(key, Vec::new());
        Allocation::Waiting(Waiting { refusal, kept, retiring, disagreements, ignored, yielded, terms })
    }

    /// The digest of the sharing terms to store. While an eviction is pending, this is the previous digest.
    fn agreed(&self, key: &ServiceKey) -> Option<String> {
        let facts = if self.edited.is_empty() { None } else { self.records.get(key).map(|record| &record.facts) };
        match facts.filter(|facts| self.edited.contains_key(&facts.turn())) {
            Some(facts) => facts.status.allocated_message.as_deref().and_then(granted_terms).map(str::to_owned),
            None => self.sharing.digest(key),
        }
    }

    fn grant(&self, key: &ServiceKey, held: Vec<Held>) -> Grant {
        let mut grant = Grant { terms: self.agreed(key), ..Grant::default() };
        if let Some(record) = self.records.get(key) {
            grant.retiring.clone_from(&record.retiring);
            grant.disagreements = request::disagreements(&record.facts.annotations);
            grant.ignored = self.ignored(record);
            for held in &held {
                grant.draining |= self.remark_place(record, held.address, &mut grant.remarks);
                grant.remarks.extend(self.node_address(held.address).map(|found| found.remark()));
                grant.remarks.extend(self.partners(key, held.address));
            }
        }
        Grant { held, ..grant }
    }

    /// Adds remarks about the pool of `address`. Returns true if no pool offers the address any more.
    fn remark_place(&self, record: &Record, address: IpAddr, remarks: &mut Vec<String>) -> bool {
        let Some(pool_index) = &self.pool_index else { return false };
        let namespace = record.facts.key.namespace();
        let none = BTreeMap::new();
        let labels = self.namespaces.get(namespace).unwrap_or(&none);
        let Some(pool) = pool_index.offering(address) else {
            remarks.push(format!("no pool offers {address} any more; it stays until the Service releases it"));
            return true;
        };
        let name = &pool.name;
        if !pool.serves(&record.facts, labels) {
            remarks.push(format!("pool {name} would not serve this Service any more; {address} stays"));
        }
        if let Some(quota) = pool.quota.filter(|quota| pool.used.get(namespace) > Some(quota)) {
            remarks.push(format!(
                "namespace {namespace} holds more than its quota of {quota} in pool {name}; {address} stays"
            ));
        }
        false
    }

    /// A remark that names the other Services on a shared address.
    fn partners(&self, key: &ServiceKey, address: IpAddr) -> Option<String> {
        let others = self.holders.get(&address)?.iter().filter(|holder| *holder != key);
        let others: Vec<_> = others.filter(|holder| self.is_assigned(holder, address)).collect();
        let named: Vec<_> = others.iter().take(NAMED_PARTNERS).map(ToString::to_string).collect();
        let more = if others.len() > named.len() { " and others" } else { "" };
        (!named.is_empty()).then(|| format!("{address} is shared with {}{more}", named.join(", ")))
    }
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
