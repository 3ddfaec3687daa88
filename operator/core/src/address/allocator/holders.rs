//! Tracks the holders of each address, and schedules new decisions when they change.
//!
//! An address is free if it has neither holders nor blockers. A change can affect Services that wait for an address,
//! partners that name each other in their conditions, and holders above a quota.

use super::{Allocator, Blocker, PoolIndex, ServiceKey, Turn, UNKNOWN_POOL, Yielded};
use k8s_openapi::jiff::Timestamp;
use resolved::Family;
use std::net::IpAddr;
use std::time::Duration;

/// The time that Flux may need to apply all objects of one commit.
const COMMIT_APPLY_TIME: Duration = Duration::from_secs(2);

/// The number of partners that a condition names. Further partners come and go without changing any message.
pub(super) const NAMED_PARTNERS: usize = 5;

impl Allocator {
    /// Switches to new pools, and marks the held, retained and blocked addresses in them.
    pub(super) fn lay_out(&mut self, mut pool_index: PoolIndex) {
        for (address, holders) in &self.holders {
            pool_index.take(*address, None);
            // Holders are sorted, so those of one namespace are adjacent.
            for of_namespace in holders.chunk_by(|a, b| a.namespace() == b.namespace()) {
                if of_namespace.iter().any(|key| self.is_assigned(key, *address)) {
                    pool_index.count(*address, of_namespace[0].namespace(), true);
                }
            }
        }
        for (address, since) in self.ledger.iter().filter(|(address, _)| !self.holders.contains_key(address)) {
            pool_index.give_back(address, Some(since));
        }
        for address in self.blocked.addresses() {
            pool_index.take(address, self.ledger.since(address));
        }
        self.pool_index = Some(pool_index);
    }

    /// Registers a Service as a holder of `address`. Its record must already contain the address.
    pub(super) fn assign(&mut self, key: &ServiceKey, address: IpAddr) {
        let is_alone = self.hold(key, address);
        if is_alone || !self.namespace_also_holds(key, address) {
            self.count(address, key.namespace(), true);
        }
    }

    /// Starts releasing `addresses`, which must already be removed from the record. The status may still show them.
    pub(super) fn leave(&mut self, key: &ServiceKey, addresses: &[IpAddr]) {
        if addresses.is_empty() {
            return;
        }
        if let Some(record) = self.records.get_mut(key) {
            record.leaving.extend(addresses);
        }
        self.count_out(key, addresses);
    }

    /// Returns `addresses` to the quota of the Service's namespace.
    pub(super) fn count_out(&mut self, key: &ServiceKey, addresses: &[IpAddr]) {
        for address in addresses {
            if !self.namespace_also_holds(key, *address) {
                self.count(*address, key.namespace(), false);
            }
        }
    }

    /// Whether `address` is assigned to another Service in the namespace of `key`.
    pub(super) fn namespace_also_holds(&self, key: &ServiceKey, address: IpAddr) -> bool {
        let others = self.holders.get(&address).into_iter().flatten();
        let mut of_namespace = others.filter(|other| *other != key && other.namespace() == key.namespace());
        of_namespace.any(|other| self.is_assigned(other, address))
    }

    /// Adds a holder. Returns true if it is the only one.
    fn hold(&mut self, key: &ServiceKey, address: IpAddr) -> bool {
        self.end_retention(address);
        let holders = self.holders.entry(address).or_default();
        let Err(at) = holders.binary_search(key) else { return holders.len() == 1 };
        holders.insert(at, key.clone());
        let count = holders.len();
        if count > 1 && is_named(at, count) {
            self.decide_for_partners(address, key);
        }
        self.index_shared(address);
        self.renew(address, true);
        count == 1
    }

    pub(super) fn drop_holder(&mut self, address: IpAddr, key: &ServiceKey) {
        let Some(holders) = self.holders.get_mut(&address) else { return };
        let Ok(at) = holders.binary_search(key) else { return };
        holders.remove(at);
        if holders.is_empty() {
            self.holders.remove(&address);
            self.retain_for(address, key);
        } else if is_named(at, holders.len()) {
            self.decide_for_partners(address, key);
        }
        self.index_shared(address);
        // Even if other holders remain, another Service may now be able to join them.
        self.offer(address);
        self.refresh(address);
    }

    /// Updates the sharing index after a Service's sharing terms changed.
    pub(super) fn reindex_shared(&mut self, key: &ServiceKey) {
        let Some(record) = self.records.get(key) else { return };
        let addresses: Vec<IpAddr> = record.assigned().chain(record.leaving.iter().copied()).collect();
        for address in addresses {
            self.index_shared(address);
            self.offer(address);
        }
    }

    /// Schedules a new decision for the waiting Services that could get or share `address`.
    pub(super) fn offer(&mut self, address: IpAddr) {
        let pool = self.pool_index.as_ref().and_then(|pool_index| pool_index.locate(address).pool());
        self.queue.free(Family::of(address), pool.map(|pool| pool.name.as_str()));
    }

    fn index_shared(&mut self, address: IpAddr) {
        if self.sharing.is_unused() {
            return;
        }
        let holders = self.holders.get(&address).map_or(&[][..], Vec::as_slice);
        self.sharing.index_shared(address, holders);
    }

    /// Removes an edited Service from the addresses that it may no longer share.
    ///
    /// A port conflict evicts it at once, because one Service would receive the other's traffic. Other conflicts wait
    /// for [`COMMIT_APPLY_TIME`], because the same commit may edit the partners too. An older Service also waits for a
    /// younger partner's deadline, so that the younger one moves. `waits_until` is the deadline from an earlier call.
    pub(super) fn evict(&mut self, turn: Turn, waits_until: Option<Timestamp>, now: Timestamp) {
        let key = &turn.1;
        let deadline = waits_until.unwrap_or_else(|| now.checked_add(COMMIT_APPLY_TIME).unwrap_or(now));
        let Some(record) = self.records.get(key) else { return };
        let assigned: Vec<IpAddr> = record.assigned().collect();
        let ports = record.facts.ports.clone();
        let mut waits = None;
        for address in assigned {
            let holders = self.holders.get(&address).map_or(&[][..], Vec::as_slice);
            // A holder that is releasing the address causes no conflict.
            let remaining: Vec<ServiceKey> =
                holders.iter().filter(|holder| self.is_assigned(holder, address)).cloned().collect();
            let clashes: Vec<_> = self.clashes(key, address, &remaining).collect();
            let younger = clashes.iter().filter_map(|(partner, _)| self.younger_waits_until(partner, &turn));
            let until = younger.fold(deadline, Timestamp::max);
            let lasts = clashes.iter().find(|(partner, _)| {
                let others = self.records.get(partner).map(|record| &record.facts.ports);
                now >= until || others.is_some_and(|others| !ports.is_disjoint(others))
            });
            let Some((partner, clash)) = lasts else {
                waits = waits.max((!clashes.is_empty()).then_some(until));
                continue;
            };
            let yielded = Yielded { address, to: (*partner).clone(), why: clash.to_string() };
            if let Some(record) = self.records.get_mut(key) {
                record.held.retain(|held| held.address != address);
                record.retiring.retain(|old| old.held.address != address);
                record.yielded = Some(yielded);
            }
            self.leave(key, &[address]);
        }
        if let Some(until) = waits {
            self.deadlines.insert((until, key.clone()));
            self.edited.insert(turn, Some(until));
        } else if waits_until.is_some() {
            // The conflict is over, so the status can now store the new sharing terms.
            self.pending.insert(turn);
        }
    }

    /// The eviction deadline of `partner`, if it is younger than the Service of `turn`.
    fn younger_waits_until(&self, partner: &ServiceKey, turn: &Turn) -> Option<Timestamp> {
        let partner = self.records.get(partner)?.facts.turn();
        if partner > *turn { *self.edited.get(&partner)? } else { None }
    }

    pub(super) fn is_assigned(&self, key: &ServiceKey, address: IpAddr) -> bool {
        self.records.get(key).is_some_and(|record| record.assigned().any(|assigned| assigned == address))
    }

    /// Retains a released address for its last holder.
    pub(super) fn retain_for(&mut self, address: IpAddr, key: &ServiceKey) {
        let pool = match &self.pool_index {
            Some(pool_index) => pool_index.locate(address).pool().map(|pool| pool.name.as_str()),
            // There is no stack, but it may return with its pools.
            None => Some(UNKNOWN_POOL),
        };
        let Some(pool) = pool else { return };
        for (forgotten, since) in self.ledger.retain_for(pool, address, key) {
            self.reclassify(forgotten, since);
        }
    }

    /// Updates the pool index after the ledger entry of `address` changed. `since` is the entry's former position.
    pub(super) fn reclassify(&mut self, address: IpAddr, since: u64) {
        if let Some(pool_index) = &mut self.pool_index {
            pool_index.take(address, Some(since));
        }
        self.refresh(address);
    }

    /// Removes `address` from the ledger because it is held again.
    pub(super) fn end_retention(&mut self, address: IpAddr) {
        let since = self.ledger.since(address);
        if self.ledger.end_retention(address)
            && let Some(pool_index) = &mut self.pool_index
        {
            pool_index.take(address, since);
        }
    }

    /// Updates the pool index after the holders or blockers of `address` changed.
    pub(super) fn refresh(&mut self, address: IpAddr) {
        let is_taken = self.holders.contains_key(&address) || self.blocked.contains(address);
        self.renew(address, is_taken);
    }

    fn renew(&mut self, address: IpAddr, is_taken: bool) {
        self.changes += 1;
        let Some(pool_index) = &mut self.pool_index else { return };
        let retained = self.ledger.since(address);
        // The reason why a Service waits for this address may have changed.
        self.pending.extend(self.awaited.get(&address).into_iter().flatten().cloned());
        if is_taken {
            pool_index.take(address, retained);
        } else {
            // A Service may wait for this address even if it is reserved or otherwise not generally available.
            pool_index.give_back(address, retained);
            self.offer(address);
        }
    }

    /// Blocks the addresses in a Service's status that lbstack did not allocate to it.
    pub(super) fn block_foreign_status(&mut self, key: &ServiceKey) {
        let Some(record) = self.records.get(key) else { return };
        let own = |address: &IpAddr| {
            record.leaving.contains(address) || record.assigned().any(|assigned| assigned == *address)
        };
        let foreign = record.facts.status.addresses.iter().copied().filter(|address| !own(address)).collect();
        self.block(Blocker::Status(key.clone()), foreign);
    }

    fn count(&mut self, address: IpAddr, namespace: &str, is_held: bool) {
        let Some(pool_index) = &mut self.pool_index else { return };
        let step = pool_index.count(address, namespace, is_held);
        if step.is_used_up_now {
            // The waiting Services of this namespace get a different reason.
            let turns = self.records.of_namespace(namespace).map(|record| record.facts.turn());
            self.pending.extend(turns.filter(|turn| self.queue.has(turn)));
        }
        if step.has_room_now
            && let Some(pool) = pool_index.locate(address).pool()
        {
            // A quota counts both families together.
            let families = [Family::V4, Family::V6].into_iter().filter(|family| pool.has_family(*family));
            families.for_each(|family| self.queue.free(family, Some(&pool.name)));
        }
        if step.crosses_quota {
            self.decide_for_namespace(namespace);
        }
    }

    /// Schedules a new decision for every Service in a namespace.
    pub(super) fn decide_for_namespace(&mut self, namespace: &str) {
        self.pending.extend(self.records.of_namespace(namespace).map(|record| record.facts.turn()));
    }

    fn decide_for_partners(&mut self, address: IpAddr, key: &ServiceKey) {
        let holders = self.holders.get(&address).into_iter().flatten().filter(|holder| *holder != key);
        let records = holders.filter_map(|holder| self.records.get(holder));
        let turns: Vec<_> = records.map(|record| record.facts.turn()).collect();
        self.pending.extend(turns);
    }
}

/// Whether adding or removing the holder at index `at` changes its partners' messages. `count` is the number of holders
/// after the change.
fn is_named(at: usize, count: usize) -> bool {
    at <= NAMED_PARTNERS || count <= NAMED_PARTNERS + 2
}
