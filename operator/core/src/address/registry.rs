//! The allocator's state: the only record of which Service holds which address.
//!
//! `Registry` keeps its parts consistent, and schedules a new decision for every Service that a change affects: those
//! that wait for an address, partners that name each other in their conditions, and holders above a quota.

use self::addresses::Addresses;
use self::audience::Audiences;
use self::blocked::Blocker;
use self::ledger::FOREIGN_HOSTS;
use self::named::Named;
use self::records::{Record, Records};
use self::schedule::Schedule;
use self::sharing::{Clash, Sharing};
use self::trials::Trials;
use crate::address::status::allocation::Risk;
use crate::address::{Family, ServiceKey};
use std::collections::BTreeSet;
use std::net::IpAddr;

mod addresses;
pub(crate) mod audience;
pub mod blocked;
mod intervals;
pub mod ledger;
mod named;
pub(super) mod node_address;
pub(super) mod overwrites;
pub(super) mod pool;
pub(super) mod pool_index;
mod protected_ports;
mod rank;
pub(super) mod records;
pub(super) mod schedule;
pub(super) mod sharing;
mod trials;
mod unused;

/// The number of partners that a condition names. Further partners come and go without changing any message.
pub(super) const NAMED_PARTNERS: usize = 5;

/// Everything that the allocator knows about Services and addresses.
#[derive(Debug, Default)]
pub(super) struct Registry {
    pub(super) records: Records,
    pub(super) named: Named,
    pub(super) sharing: Sharing,
    pub(super) audiences: Audiences,
    pub(super) addresses: Addresses,
    pub(super) trials: Trials,
    /// The addresses that have never worked.
    pub(super) unused: BTreeSet<IpAddr>,
    pub(super) schedule: Schedule,
}

impl Registry {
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

    /// Removes `addresses` from a Service's record, and starts releasing them.
    pub(super) fn release(&mut self, key: &ServiceKey, addresses: &[IpAddr]) {
        if let Some(record) = self.records.get_mut(key) {
            record.unassign(addresses);
        }
        self.leave(key, addresses);
    }

    /// Returns `addresses` to the quota of the Service's namespace.
    pub(super) fn count_out(&mut self, key: &ServiceKey, addresses: &[IpAddr]) {
        for address in addresses {
            if !self.namespace_also_holds(key, *address) {
                self.count(*address, key.namespace(), false);
            }
        }
    }

    fn count(&mut self, address: IpAddr, namespace: &str, is_held: bool) {
        let Some(pool_index) = &mut self.addresses.pool_index else { return };
        let step = pool_index.count(address, namespace, is_held);
        if step.is_used_up_now {
            // The waiting Services of this namespace get a different reason.
            self.schedule.add_waiting(self.records.of_namespace(namespace).map(|record| &record.facts));
        }
        if step.has_room_now
            && let Some(pool) = pool_index.locate(address).pool()
        {
            // A quota counts both families together.
            let families = Family::ALL.into_iter().filter(|family| pool.has_family(*family));
            families.for_each(|family| self.schedule.queue.free(family, Some(&pool.name)));
        }
        if step.crosses_quota {
            self.decide_for_namespace(namespace);
        }
    }

    /// Whether `address` is assigned to another Service in the namespace of `key`.
    pub(super) fn namespace_also_holds(&self, key: &ServiceKey, address: IpAddr) -> bool {
        let others = self.addresses.holders_of(address).iter();
        let mut of_namespace = others.filter(|other| *other != key && other.namespace() == key.namespace());
        of_namespace.any(|other| self.records.is_assigned(other, address))
    }

    /// Adds a holder. Returns true if it is the only one.
    fn hold(&mut self, key: &ServiceKey, address: IpAddr) -> bool {
        self.addresses.end_retention(address);
        let holders = self.addresses.holders.entry(address).or_default();
        let Err(at) = holders.binary_search(key) else { return holders.len() == 1 };
        holders.insert(at, key.clone());
        let count = holders.len();
        if count > 1 && is_named(at, count) {
            self.decide_for_partners(address, key);
        }
        self.index_shared(address);
        self.addresses.renew(address, true, &mut self.schedule);
        count == 1
    }

    pub(super) fn drop_holder(&mut self, address: IpAddr, key: &ServiceKey) {
        let Some(holders) = self.addresses.holders.get_mut(&address) else { return };
        let Ok(at) = holders.binary_search(key) else { return };
        holders.remove(at);
        if let Some(record) = self.records.get_mut(key) {
            record.ranks.remove(&address);
        }
        if holders.is_empty() {
            self.addresses.holders.remove(&address);
            self.unused.remove(&address);
            let last_holder = self.trials.abandoned_since(address).is_none().then_some(key);
            // An address that a foreign host uses is retained for that host, so that it is allocated last.
            let host = self.trials.forget(address);
            let host = host.map(|host| ServiceKey::new(FOREIGN_HOSTS, host.mac().unwrap_or("unknown")));
            if let Some(owner) = host.as_ref().or(last_holder) {
                self.addresses.retain_for(address, owner, &mut self.schedule);
            }
        } else if is_named(at, holders.len()) {
            self.decide_for_partners(address, key);
        }
        self.index_shared(address);
        // Even if other holders remain, another Service may now be able to join them.
        self.addresses.offer(address, &mut self.schedule);
        self.addresses.refresh(address, &mut self.schedule);
    }

    /// Replaces the set of addresses that `source` blocks.
    pub(super) fn block(&mut self, source: Blocker, addresses: BTreeSet<IpAddr>) {
        let (is_host, is_status) = (source.is_host(), matches!(source, Blocker::Status(_)));
        for address in self.addresses.blocked.replace(source, addresses) {
            self.addresses.refresh(address, &mut self.schedule);
            if !is_status {
                self.addresses.offer_if_pooled(address, &mut self.schedule);
            }
            if is_host {
                // What a status or `externalIPs` means depends on whether a node has the address, and so do the rules
                // for its holders.
                let holders = self.addresses.holders_of(address).iter();
                let services = self.addresses.blocked.blockers(address).filter_map(Blocker::service).chain(holders);
                let records = services.filter_map(|key| self.records.get(key));
                self.schedule.add_all(records.map(|record| &record.facts));
            }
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

    /// The name of the pool that has or had an address.
    pub(super) fn pool_of(&self, address: IpAddr) -> Option<&str> {
        Some(&self.addresses.pool_index.as_ref()?.locate(address).pool()?.name)
    }

    /// What is wrong with an address that a Service holds: a node has or had it, or a partner reveals the Service.
    pub(super) fn risks(&self, holder: &Record, address: IpAddr) -> Vec<Risk> {
        let Some(pool_index) = &self.addresses.pool_index else { return Vec::new() };
        let mut risks = node_address::risks(pool_index, &self.addresses.blocked, holder, address);
        risks.extend(self.exposure(&holder.facts.key, address));
        risks
    }

    /// Checks whether two Services may share `address`.
    pub(super) fn may_share(&self, key: &ServiceKey, other: &ServiceKey, address: IpAddr) -> Result<(), Clash> {
        let ports = |key| self.records.get(key).map(|record| &record.facts.ports);
        if let Some((own, others)) = self.addresses.node_address(address).and_then(|_| ports(key).zip(ports(other))) {
            return own.intersection(others).next().map_or(Ok(()), |port| Err(Clash::Port(*port)));
        }
        self.sharing.may_share(key, other)?;
        if self.differ_in_audience(key, other, address) { Err(Clash::Audience) } else { Ok(()) }
    }

    /// All of `holders` that a Service may not share `address` with.
    pub(super) fn clashes<'a>(
        &self,
        key: &ServiceKey,
        address: IpAddr,
        holders: &'a [ServiceKey],
    ) -> impl Iterator<Item = (&'a ServiceKey, Clash)> {
        let others = holders.iter().filter(move |holder| *holder != key);
        others.filter_map(move |other| Some((other, self.may_share(key, other, address).err()?)))
    }

    /// Updates the sharing index after a Service's sharing terms changed.
    pub(super) fn reindex_shared(&mut self, key: &ServiceKey) {
        let Some(record) = self.records.get(key) else { return };
        let addresses: Vec<IpAddr> = record.assigned().chain(record.leaving.iter().copied()).collect();
        for address in addresses {
            self.index_shared(address);
            self.addresses.offer(address, &mut self.schedule);
        }
    }

    fn index_shared(&mut self, address: IpAddr) {
        if self.sharing.is_unused() {
            return;
        }
        let holders = self.addresses.holders_of(address);
        self.sharing.index_shared(address, holders);
    }

    /// Schedules a new decision for every Service in a namespace.
    pub(super) fn decide_for_namespace(&mut self, namespace: &str) {
        self.schedule.add_all(self.records.of_namespace(namespace).map(|record| &record.facts));
    }

    fn decide_for_partners(&mut self, address: IpAddr, key: &ServiceKey) {
        let holders = self.addresses.holders_of(address).iter().filter(|holder| *holder != key);
        self.schedule.add_all(holders.filter_map(|holder| Some(&self.records.get(holder)?.facts)));
    }
}

/// Whether adding or removing the holder at index `at` changes its partners' messages. `count` is the number of holders
/// after the change.
fn is_named(at: usize, count: usize) -> bool {
    at <= NAMED_PARTNERS || count <= NAMED_PARTNERS + 2
}
