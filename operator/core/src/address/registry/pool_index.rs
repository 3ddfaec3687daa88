//! An index of all active pools, which finds the pool of an address and tracks which addresses are free.
//!
//! An address belongs to at most one pool. Validation rejects overlapping ranges; if they occur anyway, the first one
//! wins. The allocator updates the index with `take`, `give_back` and `count`.

use super::intervals::IntervalSet;
use super::pool::Pool;
use super::protected_ports;
use crate::address::input::request::MAX_ADDRESSES;
use crds::configuration::{AcceptedPool, ApiServerSettings, Content};
use resolved::{Family, bits};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// All active pools.
#[derive(Clone, Debug, Default)]
pub(crate) struct PoolIndex {
    pools: Vec<Pool>,
    /// The indices of the pools, in the order of automatic allocation.
    order: Vec<usize>,
    by_name: BTreeMap<String, usize>,
    /// Maps the first address of each interval to its last address, pool index and slot index.
    stretches: BTreeMap<(Family, u128), (u128, usize, usize)>,
    /// Maps the first address of each draining range to its last address and pool index.
    draining: BTreeMap<(Family, u128), (u128, usize)>,
}

/// The effect of one address on a namespace's quota.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct QuotaStep {
    /// The quota became exceeded or stopped being exceeded, which changes the holders' messages.
    pub(crate) crosses_quota: bool,
    /// The quota became used up, which changes the waiting Services' messages.
    pub(crate) is_used_up_now: bool,
    /// The quota has room again for one address, or for all of one request, so waiting Services may be served.
    pub(crate) has_room_now: bool,
}

/// Where an address is, relative to the pools.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Place<'a> {
    /// The pool offers it.
    Offered(&'a Pool),
    /// It is in a range of the pool, but excluded.
    LeftOut(&'a Pool),
    /// It was removed from the pool and still has holders.
    Draining(&'a Pool),
    /// It is in no pool.
    Nowhere,
}

impl<'a> Place<'a> {
    /// The pool that contains or contained the address.
    pub(crate) fn pool(self) -> Option<&'a Pool> {
        match self {
            Self::Offered(pool) | Self::LeftOut(pool) | Self::Draining(pool) => Some(pool),
            Self::Nowhere => None,
        }
    }
}

impl PoolIndex {
    /// Indexes the pools of an accepted configuration. All addresses start out free.
    pub(crate) fn read(content: &Content) -> Self {
        let read = |accepted: &AcceptedPool| {
            let mut pool = Pool::read(accepted);
            pool.protected_ports = protected_ports::of_pool(&accepted.spec, &content.speakers);
            pool
        };
        let mut pool_index = Self { pools: content.pools.iter().map(read).collect(), ..Self::default() };
        // The API server's addresses may also lie in the excluded part of another pool, which must not claim them.
        pool_index.pools.sort_by_key(|pool| pool.name != ApiServerSettings::POOL);
        pool_index.lay_out();
        let pools = &pool_index.pools;
        pool_index.order = (0..pools.len()).collect();
        pool_index.order.sort_by(|a, b| pools[*a].rank().cmp(&pools[*b].rank()));
        pool_index.by_name = pools.iter().enumerate().map(|(index, pool)| (pool.name.clone(), index)).collect();
        pool_index
    }

    fn lay_out(&mut self) {
        let mut claimed = BTreeMap::<Family, IntervalSet>::new();
        for (index, pool) in self.pools.iter_mut().enumerate() {
            let reserved = BTreeSet::from_iter(pool.reserved.keys().map(|it| (Family::of(*it), bits(*it))));
            for (number, slot) in pool.slots.iter_mut().enumerate() {
                let claimed = claimed.entry(slot.family).or_default();
                for set in [&mut slot.extent, &mut slot.offered, &mut slot.free] {
                    set.subtract(claimed);
                }
                for (first, last) in slot.extent.iter() {
                    for (_, address) in reserved.range((slot.family, first)..=(slot.family, last)) {
                        slot.free.remove(*address, *address);
                    }
                    self.stretches.insert((slot.family, first), (last, index, number));
                }
                slot.extent.iter().for_each(|(first, last)| claimed.insert(first, last));
            }
            for range in &pool.draining {
                let family = Family::of(range.first());
                self.draining.insert((family, bits(range.first())), (bits(range.last()), index));
            }
        }
    }

    /// The pools, in the order of automatic allocation.
    pub(crate) fn in_order(&self) -> impl Iterator<Item = &Pool> {
        self.order.iter().map(|index| &self.pools[*index])
    }

    /// Whether any pool has a namespace selector.
    pub(crate) fn selects_namespaces(&self) -> bool {
        let mut allocations = self.pools.iter().filter_map(|pool| pool.allocation.as_ref());
        allocations.any(|allocation| !allocation.namespace_selectors.is_empty())
    }

    /// Finds a pool by name, including a removed pool that is draining.
    pub(crate) fn by_name(&self, name: &str) -> Option<&Pool> {
        self.by_name.get(name).map(|index| &self.pools[*index])
    }

    /// Finds the pool of an address.
    pub(crate) fn locate(&self, address: IpAddr) -> Place<'_> {
        if let Some((index, slot)) = self.slot(address) {
            let pool = &self.pools[index];
            let offered = pool.slots[slot].offered.contains(bits(address));
            return if offered { Place::Offered(pool) } else { Place::LeftOut(pool) };
        }
        let (family, number) = (Family::of(address), bits(address));
        let below = self.draining.range((family, 0)..=(family, number)).next_back();
        match below.filter(|(_, (last, _))| number <= *last) {
            Some((_, (_, index))) => Place::Draining(&self.pools[*index]),
            None => Place::Nowhere,
        }
    }

    /// The pool that offers `address`, whether or not it is held.
    pub(crate) fn offering(&self, address: IpAddr) -> Option<&Pool> {
        if let Place::Offered(pool) = self.locate(address) { Some(pool) } else { None }
    }

    /// Marks `address` as unavailable. `retained` is its ledger position, if it had one.
    pub(crate) fn take(&mut self, address: IpAddr, retained: Option<u64>) {
        if let Some((index, slot)) = self.slot(address) {
            let pool = &mut self.pools[index];
            pool.slots[slot].free.remove(bits(address), bits(address));
            retained.map(|since| pool.retained.remove(&(Family::of(address), since)));
        }
    }

    /// Marks `address` as available, unless it is excluded or reserved. `retained` is its ledger position, if it has
    /// one.
    pub(crate) fn give_back(&mut self, address: IpAddr, retained: Option<u64>) {
        let Some((index, slot)) = self.slot(address) else { return };
        let pool = &mut self.pools[index];
        if !pool.slots[slot].offered.contains(bits(address)) || pool.reserved.contains_key(&address) {
            return;
        }
        match retained {
            Some(since) => {
                pool.slots[slot].free.remove(bits(address), bits(address));
                pool.retained.insert((Family::of(address), since), address);
            }
            None if pool.is_below_start(address) => {}
            None => pool.slots[slot].free.insert(bits(address), bits(address)),
        }
    }

    /// Updates a namespace's quota when its first Service gets `address`, or its last one releases it.
    pub(crate) fn count(&mut self, address: IpAddr, namespace: &str, is_held: bool) -> QuotaStep {
        let Place::Offered(pool) = self.locate(address) else { return QuotaStep::default() };
        let (Some(quota), Some(index)) = (pool.quota, self.by_name.get(&pool.name)) else {
            return QuotaStep::default();
        };
        let used = &mut self.pools[*index].used;
        let before = used.get(namespace).copied().unwrap_or(0);
        let after = if is_held { before.saturating_add(1) } else { before.saturating_sub(1) };
        if after == 0 {
            used.remove(namespace);
        } else {
            used.insert(namespace.to_owned(), after);
        }
        QuotaStep {
            crosses_quota: (before > quota) != (after > quota),
            is_used_up_now: before < quota && after >= quota,
            has_room_now: after < before && after < quota && (quota - after) as usize <= MAX_ADDRESSES,
        }
    }

    /// Whether `address` is retained and available.
    pub(crate) fn is_retained(&self, address: IpAddr, since: u64) -> bool {
        let retained = |pool: &Pool| pool.retained.contains_key(&(Family::of(address), since));
        self.slot(address).is_some_and(|(index, _)| retained(&self.pools[index]))
    }

    fn slot(&self, address: IpAddr) -> Option<(usize, usize)> {
        let (family, number) = (Family::of(address), bits(address));
        let (_, (last, pool, slot)) = self.stretches.range((family, 0)..=(family, number)).next_back()?;
        (number <= *last).then_some((*pool, *slot))
    }
}
