//! One active pool: its ranges, its exclusions and the Services that it serves.
//!
//! A pool with a restricting `serviceAllocation` is called pinned. If its selectors match no namespace, it serves none.

use super::intervals::IntervalSet;
use super::protected_ports::ProtectedPorts;
use crate::address::input::facts::ServiceFacts;
use crate::address::{PoolCounters, ServiceKey};
use crds::configuration::AcceptedPool;
use crds::ip_address_pool::{IPAddressPoolSpec, ServiceAllocation};
use kube::core::{Selector, SelectorExt as _};
use resolved::{AddressRange, Family, bits};
use std::collections::BTreeMap;
use std::net::IpAddr;

mod selector;

/// An active pool.
#[derive(Clone, Debug)]
pub(crate) struct Pool {
    pub(crate) name: String,
    pub(crate) auto_assign: bool,
    pub(crate) paused: bool,
    pub(crate) allows_node_addresses: bool,
    /// [`Pool::read`] leaves them empty, because they also depend on the stack.
    pub(crate) protected_ports: ProtectedPorts,
    pub(crate) allocation: Option<ServiceAllocation>,
    namespace_selectors: Vec<Selector>,
    service_selectors: Vec<Selector>,
    /// The maximum number of addresses that the Services of one namespace may hold.
    pub(crate) quota: Option<u32>,
    /// The number of offered addresses that each namespace holds. It is tracked only if there is a quota.
    pub(crate) used: BTreeMap<String, u32>,
    /// The available addresses that are retained for their last holder, by ledger position.
    pub(crate) retained: BTreeMap<(Family, u64), IpAddr>,
    pub(crate) slots: Vec<Slot>,
    /// The Service that each reserved address belongs to.
    pub(crate) reserved: BTreeMap<IpAddr, ServiceKey>,
    /// The ranges that were removed from the pool but still have holders.
    pub(crate) draining: Vec<AddressRange>,
    /// The part of `draining` that was allocated while the pool allowed node addresses.
    pub(crate) draining_node_addresses: Vec<AddressRange>,
    /// See [`AcceptedPool::below_start`].
    pub(crate) below_start: Vec<AddressRange>,
}

/// One range of a pool.
#[derive(Clone, Debug)]
pub(crate) struct Slot {
    pub(crate) family: Family,
    /// The range, without the addresses of earlier ranges.
    pub(crate) extent: IntervalSet,
    /// The part of `extent` that `exclude` and `avoidBuggyIPs` leave.
    pub(crate) offered: IntervalSet,
    /// The part of `offered` that is not held, blocked, reserved, retained or below the start of its CIDR.
    pub(crate) free: IntervalSet,
}

impl Pool {
    /// Reads an accepted pool. An unreadable entry must come from a newer release, and is skipped with a warning.
    pub(crate) fn read(accepted: &AcceptedPool) -> Self {
        let spec = &accepted.spec;
        let allocation = spec.service_allocation.as_ref();
        let draining_node_addresses = ranges(&accepted.name, "draining", &accepted.draining_node_addresses);
        let mut exclude = ranges(&accepted.name, "exclude", &spec.exclude);
        exclude.extend(&draining_node_addresses);
        let exclude = AddressRange::union(&exclude);
        let avoid_buggy = spec.avoid_buggy_ips.unwrap_or(false);
        let slots = ranges(&accepted.name, "addresses", &spec.addresses);
        let below_start = AddressRange::union(&ranges(&accepted.name, "addresses", &accepted.below_start));
        Self {
            name: accepted.name.clone(),
            auto_assign: spec.auto_assign.unwrap_or(true),
            paused: spec.paused.unwrap_or(false),
            allows_node_addresses: spec.allow_node_addresses.unwrap_or(false),
            protected_ports: ProtectedPorts::new(),
            allocation: allocation.cloned(),
            namespace_selectors: allocation.map(|a| selector::compile(&a.namespace_selectors)).unwrap_or_default(),
            service_selectors: allocation.map(|a| selector::compile(&a.service_selectors)).unwrap_or_default(),
            quota: allocation.and_then(|a| a.quota).and_then(|quota| quota.try_into().ok()),
            used: BTreeMap::new(),
            retained: BTreeMap::new(),
            slots: slots.iter().map(|range| Slot::new(range, &exclude, &below_start, avoid_buggy)).collect(),
            reserved: reserved(&accepted.name, spec),
            draining: ranges(&accepted.name, "draining", &accepted.draining),
            draining_node_addresses,
            below_start,
        }
    }

    /// The sort key for automatic allocation: pinned pools by priority with 0 last, then the others. Names break ties.
    pub(crate) fn rank(&self) -> (bool, i64, &str) {
        let priority = |allocation: &ServiceAllocation| match allocation.priority.unwrap_or(0) {
            0 => i64::MAX,
            priority => i64::from(priority),
        };
        match self.allocation.as_ref().filter(|allocation| is_pinning(allocation)) {
            Some(allocation) => (false, priority(allocation), &self.name),
            None => (true, 0, &self.name),
        }
    }

    /// Whether `serviceAllocation` allows this Service.
    pub(crate) fn serves(&self, facts: &ServiceFacts, namespace_labels: &BTreeMap<String, String>) -> bool {
        let Some(allocation) = &self.allocation else { return true };
        let any_namespace = allocation.namespaces.is_empty() && allocation.namespace_selectors.is_empty();
        let namespace = any_namespace
            || allocation.namespaces.iter().any(|name| name == facts.key.namespace())
            || self.namespace_selectors.iter().any(|selector| selector.matches(namespace_labels));
        let service = allocation.service_selectors.is_empty()
            || self.service_selectors.iter().any(|selector| selector.matches(&facts.labels));
        namespace && service
    }

    /// Whether it offers any address of that family, free or not.
    pub(crate) fn has_family(&self, family: Family) -> bool {
        self.slots.iter().any(|slot| slot.family == family && !slot.offered.is_empty())
    }

    /// The available addresses of a family, best first: unused ones in the order of the ranges, then retained ones,
    /// oldest first.
    pub(crate) fn available(&self, family: Family) -> impl Iterator<Item = IpAddr> {
        let spans = self.slots.iter().filter(move |slot| slot.family == family).flat_map(|slot| slot.free.iter());
        let unused = spans.flat_map(|(first, last)| first..=last).filter_map(move |bits| family.address(bits));
        unused.chain(self.retained_for_anyone(family))
    }

    /// The retained addresses that other Services than the last holder may get, oldest first.
    fn retained_for_anyone(&self, family: Family) -> impl Iterator<Item = IpAddr> {
        let retained = self.retained.range((family, 0)..=(family, u64::MAX)).map(|(_, address)| *address);
        retained.filter(|address| !self.is_below_start(*address))
    }

    /// Whether `address` is in a CIDR with host bits, below the address that its author typed.
    pub(crate) fn is_below_start(&self, address: IpAddr) -> bool {
        AddressRange::any_contains(&self.below_start, address)
    }

    /// The spans of that family that the pool offers, held or not, in the order of the ranges.
    pub(crate) fn offered(&self, family: Family) -> impl Iterator<Item = AddressRange> {
        let spans = self.slots.iter().filter(move |slot| slot.family == family).flat_map(|slot| slot.offered.iter());
        spans.filter_map(move |(first, last)| AddressRange::new(family.address(first)?, family.address(last)?).ok())
    }

    /// Whether a namespace has used up its quota after gaining `more` addresses and releasing `less`.
    pub(crate) fn is_used_up(
        &self,
        namespace: &str,
        more: impl FnOnce() -> usize,
        less: impl FnOnce() -> usize,
    ) -> bool {
        let used = || self.used.get(namespace).copied().unwrap_or(0) as usize;
        self.quota.is_some_and(|quota| used().saturating_add(more()).saturating_sub(less()) >= quota as usize)
    }

    /// The counters that the pool knows. The allocator adds the assigned, draining and blocked addresses. An
    /// address below the start of its CIDR is part of the total only while it is reserved or assigned.
    pub(crate) fn counters(&self) -> PoolCounters {
        let retained = |family| self.retained_for_anyone(family).count();
        let (retained_v4, retained_v6) = (retained(Family::V4), retained(Family::V6));
        PoolCounters {
            available_v4: self.count(Family::V4, retained_v4, |slot| &slot.free),
            available_v6: self.count(Family::V6, retained_v6, |slot| &slot.free),
            total_v4: self.total(Family::V4),
            total_v6: self.total(Family::V6),
            resting: capped((retained_v4 + retained_v6) as u128),
            reserved: capped(self.reserved.keys().filter(|address| self.offers(**address)).count() as u128),
            ..PoolCounters::default()
        }
    }

    fn total(&self, family: Family) -> i64 {
        let from_start = AddressRange::difference(&Vec::from_iter(self.offered(family)), &self.below_start);
        let reserved = self.reserved.keys().filter(|address| Family::of(**address) == family);
        let reserved = reserved.filter(|address| self.is_below_start(**address) && self.offers(**address)).count();
        capped(from_start.iter().fold(reserved as u128, |sum, range| sum.saturating_add(range.size())))
    }

    fn count(&self, family: Family, beside: usize, of: impl Fn(&Slot) -> &IntervalSet) -> i64 {
        let slots = self.slots.iter().filter(|slot| slot.family == family);
        capped(slots.fold(beside as u128, |sum, slot| sum.saturating_add(of(slot).len())))
    }

    fn offers(&self, address: IpAddr) -> bool {
        let slots = self.slots.iter().filter(|slot| slot.family == Family::of(address));
        slots.into_iter().any(|slot| slot.offered.contains(bits(address)))
    }
}

/// The ranges that a pool offers: its `addresses` without those that `exclude` and `avoidBuggyIPs` leave out.
pub(crate) fn offered_ranges(accepted: &AcceptedPool) -> Vec<AddressRange> {
    let pool = Pool::read(accepted);
    pool.offered(Family::V4).chain(pool.offered(Family::V6)).collect()
}

/// The first `limit` addresses of each family that a pool offers.
pub(crate) fn offered_addresses(accepted: &AcceptedPool, limit: usize) -> Vec<IpAddr> {
    let pool = Pool::read(accepted);
    [Family::V4, Family::V6].into_iter().flat_map(|family| pool.available(family).take(limit)).collect()
}

/// A quota alone does not pin a pool, because it does not restrict which Services may use it.
fn is_pinning(allocation: &ServiceAllocation) -> bool {
    let ServiceAllocation { priority, namespaces, namespace_selectors, service_selectors, quota: _ } = allocation;
    priority.is_some() || !namespaces.is_empty() || !namespace_selectors.is_empty() || !service_selectors.is_empty()
}

fn capped(number: u128) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

impl Slot {
    /// `exclude` and `below_start` are unions.
    fn new(range: &AddressRange, exclude: &[AddressRange], below_start: &[AddressRange], avoid_buggy: bool) -> Self {
        let extent = IntervalSet::of(bits(range.first()), bits(range.last()));
        let mut offered = extent.clone();
        for excluded in AddressRange::overlapping(exclude, range) {
            offered.remove(bits(excluded.first()), bits(excluded.last()));
        }
        if avoid_buggy && range.family() == Family::V4 {
            leave_out_buggy(&mut offered, bits(range.first()), bits(range.last()));
        }
        let mut free = offered.clone();
        for below in AddressRange::overlapping(below_start, range) {
            free.remove(bits(below.first()), bits(below.last()));
        }
        Self { family: range.family(), extent, offered, free }
    }
}

/// Whether an address ends in .0 or .255, which old devices mistake for a class C broadcast address.
pub fn is_buggy(address: IpAddr) -> bool {
    matches!(address, IpAddr::V4(address) if matches!(address.octets()[3], 0 | 255))
}

/// Removes the addresses that end in .0 or .255.
fn leave_out_buggy(offered: &mut IntervalSet, first: u128, last: u128) {
    for network in (first >> 8)..=(last >> 8) {
        offered.remove(network << 8, network << 8);
        offered.remove((network << 8) | 0xff, (network << 8) | 0xff);
    }
}

fn ranges(pool: &str, field: &str, texts: &[String]) -> Vec<AddressRange> {
    let read = |text: &String| match crds::resolve::range(text) {
        Ok(range) => Some(range),
        Err(error) => {
            tracing::warn!(pool, field, %error, "skipping an unreadable range in the accepted configuration");
            None
        }
    };
    texts.iter().filter_map(read).collect()
}

fn reserved(pool: &str, spec: &IPAddressPoolSpec) -> BTreeMap<IpAddr, ServiceKey> {
    let mut reserved = BTreeMap::new();
    for reservation in &spec.reservations {
        let Ok(service) = reservation.service.parse::<ServiceKey>() else {
            tracing::warn!(
                pool,
                service = reservation.service,
                "skipping a reservation whose service is not namespace/name"
            );
            continue;
        };
        for address in reservation.addresses.iter().filter_map(|text| text.trim().parse::<IpAddr>().ok()) {
            reserved.insert(address, service.clone());
        }
    }
    reserved
}
