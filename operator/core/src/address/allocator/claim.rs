//! Adopts the addresses in Service statuses (claims) before any new address is allocated.
//!
//! A claim never takes an address from its holder, and the pool's current restrictions do not apply to it. If two
//! Services claim an address that they may not share, the older one keeps it, unless only the older one was edited
//! while no operator was leading.
//!
//! An address outside the pools is a claim only if lbstack wrote it. Otherwise it is left alone, even while the same
//! address is draining for another Service. Node addresses that another controller wrote, as the ServiceLB of k3s does,
//! are not claims and are replaced.

use super::{
    Allocator, Blocker, Held, OnRemoval, Place, PoolIndex, Record, Retiring, ServiceKey, UNKNOWN_POOL, Yielded, request,
};
use crate::address::status::allocation::{assigned, granted_pool, granted_terms, granted_until};
use k8s_openapi::jiff::Timestamp;
use resolved::Family;
use std::net::IpAddr;

impl Allocator {
    /// Adopts the addresses in a Service's status, if it holds none yet and they are available to it.
    pub(super) fn claim(&mut self, key: &ServiceKey) {
        let (Some(pool_index), Some(record)) = (&self.pool_index, self.records.get(key)) else { return };
        let fresh = record.holds_nothing() && !record.facts.status.addresses.is_empty();
        if !fresh || !request::is_ours(&record.facts, &self.class) || is_foreign(record, pool_index) {
            return;
        }
        if self.has_leftover_status(record) {
            return;
        }
        let mut claimed = Claimed::default();
        for address in &record.facts.status.addresses {
            if claimed.has_family_of(*address) && retires(record, *address).is_none() {
                continue;
            }
            match self.older_holder(key, *address) {
                Some(older_holder) => claimed.lost = Some(older_holder),
                None if self.on_removal == OnRemoval::Release && pool_index.locate(*address).pool().is_none() => {}
                None => claimed.add(held(record, pool_index, *address), retires(record, *address)),
            }
        }
        self.adopt(key, claimed);
        self.block_foreign_status(key);
    }

    /// Whether another controller left nothing but Node addresses in the status. An address that lbstack adopted before, or that the
    /// Service names and a pool offers, is not left over.
    ///
    /// Addresses on interfaces do not count as Node addresses here: kube-vip binds the addresses of its Services to an interface.
    pub(super) fn has_leftover_status(&self, record: &Record) -> bool {
        let (Some(pool_index), status) = (&self.pool_index, &record.facts.status) else { return false };
        let is_left_over = |address: &IpAddr| {
            let is_wanted = record.named.contains(address) && matches!(pool_index.locate(*address), Place::Offered(_));
            let is_of_node = self.blocked.blockers(*address).any(|source| matches!(source, Blocker::Node(_)));
            is_of_node && !is_wanted && !is_named(record, *address)
        };
        let is_of_another = record.holds_nothing() && !status.written_by_us() && !status.hostnames;
        is_of_another && !status.addresses.is_empty() && status.addresses.iter().all(is_left_over)
    }

    fn adopt(&mut self, key: &ServiceKey, claimed: Claimed) {
        let addresses = assigned(&claimed.held, &claimed.retiring).map(|held| held.address).collect::<Vec<_>>();
        self.deadlines.extend(claimed.retiring.iter().map(|old| (old.until, key.clone())));
        if let Some(record) = self.records.get_mut(key) {
            record.held = claimed.held;
            record.retiring = claimed.retiring;
            record.yielded = claimed.lost;
        }
        addresses.into_iter().for_each(|address| self.assign(key, address));
    }

    /// Finds a holder of `address` that `key` may not share it with.
    fn older_holder(&self, key: &ServiceKey, address: IpAddr) -> Option<Yielded> {
        let (older_holder, clash) = self.clashes(key, address, self.holders.get(&address)?).next()?;
        let why =
            if self.has_other_terms(key) { clash.to_string() } else { format!("that Service is older, and {clash}") };
        Some(Yielded { address, to: older_holder.clone(), why })
    }

    /// Whether the sharing terms of a Service without addresses differ from the digest in its status. That means that
    /// it was edited while no operator was leading.
    pub(super) fn has_other_terms(&self, key: &ServiceKey) -> bool {
        let Some(record) = self.records.get(key).filter(|record| record.holds_nothing()) else { return false };
        let message = record.facts.status.allocated_message.as_deref();
        let terms = message.and_then(granted_terms);
        terms.is_some() && terms != self.sharing.digest(key).as_deref()
    }
}

/// The result of one Service's claim.
#[derive(Default)]
struct Claimed {
    held: Vec<Held>,
    retiring: Vec<Retiring>,
    lost: Option<Yielded>,
}

impl Claimed {
    fn add(&mut self, held: Held, until: Option<Timestamp>) {
        match until {
            Some(until) => self.retiring.push(Retiring { held, until }),
            None => self.held.push(held),
        }
    }

    fn has_family_of(&self, address: IpAddr) -> bool {
        self.held.iter().any(|held| Family::of(held.address) == Family::of(address))
    }
}

/// The expiry that the Service's condition records for `address`, if it is retiring.
fn retires(record: &Record, address: IpAddr) -> Option<Timestamp> {
    granted_until(record.facts.status.allocated_message.as_deref()?, address)
}

/// Whether another controller wrote the status, which is then left alone and reported. lbstack recognizes its own
/// addresses by its field manager, or by its condition naming them.
pub(super) fn is_foreign(record: &Record, pool_index: &PoolIndex) -> bool {
    let status = &record.facts.status;
    record.holds_nothing()
        && !status.written_by_us()
        && (status.hostnames
            || status.addresses.iter().any(|address| was_nowhere(pool_index, *address) && !is_named(record, *address)))
}

fn is_named(record: &Record, address: IpAddr) -> bool {
    let message = record.facts.status.allocated_message.as_deref();
    message.and_then(|message| granted_pool(message, address)).is_some()
}

/// Whether `address` was never in a known pool.
fn was_nowhere(pool_index: &PoolIndex, address: IpAddr) -> bool {
    match pool_index.locate(address) {
        Place::Nowhere => true,
        Place::Draining(pool) => pool.name == UNKNOWN_POOL,
        Place::Offered(_) | Place::LeftOut(_) => false,
    }
}

fn held(record: &Record, pool_index: &PoolIndex, address: IpAddr) -> Held {
    let reported = record.facts.status.allocated_message.as_deref().and_then(|message| granted_pool(message, address));
    let pool = reported.or_else(|| pool_index.locate(address).pool().map(|pool| pool.name.as_str()));
    Held { address, pool: pool.map(str::to_owned) }
}
