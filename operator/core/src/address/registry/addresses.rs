//! The state of every address: its pool, its holders, its blockers and its last holder.
//!
//! An address is free if it has neither holders nor blockers. The methods keep the pool index in step with both, and
//! schedule the Services that a change may help.

use super::blocked::{Blocked, Blocker};
use super::ledger::{Ledger, UNKNOWN_POOL};
use super::node_address::NodeAddress;
use super::pool_index::PoolIndex;
use super::records::Records;
use super::schedule::Schedule;
use crate::address::{Family, ServiceKey};
use std::collections::BTreeMap;
use std::mem;
use std::net::IpAddr;

/// The state of all addresses.
#[derive(Debug, Default)]
pub(crate) struct Addresses {
    /// `None` while no configuration is active. The allocator then neither allocates nor takes away addresses.
    pub(crate) pool_index: Option<PoolIndex>,
    /// The sorted holders of each address, including those that are still releasing it.
    pub(crate) holders: BTreeMap<IpAddr, Vec<ServiceKey>>,
    pub(crate) blocked: Blocked,
    pub(crate) ledger: Ledger,
    /// Increases with every change that a snapshot of the holdings would show.
    pub(crate) changes: u64,
}

impl Addresses {
    pub(crate) fn holders_of(&self, address: IpAddr) -> &[ServiceKey] {
        self.holders.get(&address).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn node_address(&self, address: IpAddr) -> Option<NodeAddress<'_>> {
        NodeAddress::find(self.pool_index.as_ref()?, &self.blocked, address)
    }

    /// Whether `address` is a node's own and some Service could get it.
    pub(crate) fn is_open_node_address(&self, address: IpAddr) -> bool {
        let is_gateway = || self.blocked.blockers(address).any(|source| matches!(source, Blocker::Gateway(_)));
        self.node_address(address).is_some_and(|found| found.is_bound) && !is_gateway()
    }

    /// The pool that offers `address`, unless a node or a gateway uses it.
    pub(crate) fn pool_offering(&self, address: IpAddr) -> Option<&str> {
        let pool = self.pool_index.as_ref()?.offering(address)?;
        (!self.blocked.blockers(address).any(Blocker::is_host)).then_some(pool.name.as_str())
    }

    /// Switches to new pools.
    pub(crate) fn lay_out(&mut self, mut pool_index: PoolIndex, records: &Records) {
        self.mark_in(&mut pool_index, records);
        self.pool_index = Some(pool_index);
    }

    /// Marks the held, retained and blocked addresses in pools that have just been read.
    pub(crate) fn mark_in(&self, pool_index: &mut PoolIndex, records: &Records) {
        for (address, holders) in &self.holders {
            pool_index.take(*address, None);
            // Holders are sorted, so those of one namespace are adjacent.
            for of_namespace in holders.chunk_by(|a, b| a.namespace() == b.namespace()) {
                if of_namespace.iter().any(|key| records.is_assigned(key, *address)) {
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
    }

    /// Restores the ledger after a restart. Entries for addresses that are held again are dropped.
    pub(crate) fn remember(&mut self, ledger: Ledger, schedule: &mut Schedule) {
        let before: Vec<_> = mem::replace(&mut self.ledger, ledger).iter().collect();
        for (address, since) in before {
            // A Node may have been deleted before the ledger was read.
            self.reclassify(address, since, schedule);
        }
        for (address, since) in self.ledger.iter().collect::<Vec<_>>() {
            if self.holders.contains_key(&address) {
                self.end_retention(address);
            } else {
                self.reclassify(address, since, schedule);
            }
        }
    }

    /// Schedules a new decision for the waiting Services that could get or share `address`.
    pub(crate) fn offer(&self, address: IpAddr, schedule: &mut Schedule) {
        let pool = self.pool_index.as_ref().and_then(|pool_index| pool_index.locate(address).pool());
        schedule.queue.free(Family::of(address), pool.map(|pool| pool.name.as_str()));
    }

    /// Decides again for the Services that wait for the pool of `address`: they may get it, or their refusal may name it.
    pub(crate) fn offer_if_pooled(&self, address: IpAddr, schedule: &mut Schedule) {
        if self.pool_index.as_ref().is_some_and(|pool_index| pool_index.locate(address).pool().is_some()) {
            self.offer(address, schedule);
        }
    }

    /// Retains a released address for its last holder.
    pub(crate) fn retain_for(&mut self, address: IpAddr, key: &ServiceKey, schedule: &mut Schedule) {
        let pool = match &self.pool_index {
            Some(pool_index) => pool_index.locate(address).pool().map(|pool| pool.name.as_str()),
            // There is no stack, but it may return with its pools.
            None => Some(UNKNOWN_POOL),
        };
        let Some(pool) = pool else { return };
        for (forgotten, since) in self.ledger.retain_for(pool, address, key) {
            self.reclassify(forgotten, since, schedule);
        }
    }

    /// Updates the pool index after the ledger entry of `address` changed. `since` is the entry's former position.
    fn reclassify(&mut self, address: IpAddr, since: u64, schedule: &mut Schedule) {
        if let Some(pool_index) = &mut self.pool_index {
            pool_index.take(address, Some(since));
        }
        self.refresh(address, schedule);
    }

    /// Removes `address` from the ledger because it is held again.
    pub(crate) fn end_retention(&mut self, address: IpAddr) {
        let since = self.ledger.since(address);
        if self.ledger.end_retention(address)
            && let Some(pool_index) = &mut self.pool_index
        {
            pool_index.take(address, since);
        }
    }

    /// Updates the pool index after the holders or blockers of `address` changed.
    pub(crate) fn refresh(&mut self, address: IpAddr, schedule: &mut Schedule) {
        let is_taken = self.holders.contains_key(&address) || self.blocked.contains(address);
        self.renew(address, is_taken, schedule);
    }

    /// Like [`Self::refresh`], if it is known whether the address is held or blocked.
    pub(super) fn renew(&mut self, address: IpAddr, is_taken: bool, schedule: &mut Schedule) {
        self.changes += 1;
        let Some(pool_index) = &mut self.pool_index else { return };
        let retained = self.ledger.since(address);
        // The reason why a Service waits for this address may have changed.
        schedule.add_awaiting(address);
        if is_taken {
            pool_index.take(address, retained);
        } else {
            // A Service may wait for this address even if it is reserved or otherwise not generally available.
            pool_index.give_back(address, retained);
            self.offer(address, schedule);
        }
    }
}
