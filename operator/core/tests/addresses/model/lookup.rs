//! Looks up the pool, holders and availability of an address by scanning.

use super::super::plain::{Address, Name, Pool, family};
use super::{Model, Record};

/// The relation of an address to the pools.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Place<'a> {
    Offered(&'a Pool),
    LeftOut(&'a Pool),
    Draining(&'a Pool),
    Nowhere,
}

/// A Service's request, with the addresses already chosen for it in this decision.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    pub(super) record: &'a Record,
    pub(super) found: &'a [Address],
    /// Decide as if the holders of the requested addresses had released them.
    pub(super) ignores_holders: bool,
}

impl Model {
    pub(crate) fn place(&self, address: Address) -> Place<'_> {
        for pool in &self.git.pools {
            if pool.addresses().contains(&address) {
                return if pool.offers(address) { Place::Offered(pool) } else { Place::LeftOut(pool) };
            }
        }
        let draining = self.git.pools.iter().find(|pool| pool.draining.contains(&address));
        draining.map_or(Place::Nowhere, Place::Draining)
    }

    pub(super) fn pool_of(&self, address: Address) -> Option<&Pool> {
        match self.place(address) {
            Place::Offered(pool) | Place::LeftOut(pool) | Place::Draining(pool) => Some(pool),
            Place::Nowhere => None,
        }
    }

    /// The Services that hold an address or have not finished releasing it.
    pub(crate) fn holders(&self, address: Address) -> Vec<&Record> {
        self.records.iter().filter(|record| record.has(address)).collect()
    }

    /// Whether the address has a holder with which this Service may not share it.
    pub(super) fn clashing(&self, me: &Record, address: Address) -> bool {
        let holders = self.holders(address);
        holders.iter().any(|other| other.name != me.name && !me.spec.may_share(&other.spec))
    }

    /// Whether the address is blocked for this Service or, with `None`, for an arbitrary one.
    pub(super) fn is_blocked(&self, address: Address, me: Option<Name>) -> bool {
        self.is_blocked_beside(address, me, |_| false)
    }

    /// Like `is_blocked`, for a Service that requests the address: requests of its sharing partners do not block it.
    pub(super) fn is_blocked_by_name(&self, address: Address, me: &Record) -> bool {
        self.is_blocked_beside(address, Some(me.name), |other| me.spec.may_share(&other.spec))
    }

    fn is_blocked_beside(&self, address: Address, me: Option<Name>, is_partner: impl Fn(&Record) -> bool) -> bool {
        let by_service = self.records.iter().filter(|record| me != Some(record.name)).any(|record| {
            let foreign = record.shown.addresses.contains(&address) && !record.has(address);
            let asks = record.spec.external == Some(address) || record.promised.contains(&address);
            foreign || (asks && !is_partner(record))
        });
        by_service || self.is_node_address(address)
    }

    pub(super) fn is_node_address(&self, address: Address) -> bool {
        self.nodes.iter().any(|(_, of)| *of == address)
    }

    /// Whether the address is free and some Service requests it.
    pub(super) fn is_requested(&self, address: Address) -> bool {
        self.holders(address).is_empty() && self.records.iter().any(|record| record.named().contains(&address))
    }

    /// The pools in automatic order: pinned pools by priority (0 last) and name, then the others by name.
    pub(super) fn in_order(&self) -> Vec<&Pool> {
        let mut pools: Vec<&Pool> = self.git.pools.iter().collect();
        pools.sort_by_key(|pool| {
            let pin = pool.pin.as_ref().filter(|pin| pin.is_pinning());
            let priority = pin.map(|pin| pin.priority.filter(|priority| *priority != 0).unwrap_or(i32::MAX));
            (priority.is_none(), priority, pool.name)
        });
        pools
    }

    /// Whether a pool selects namespaces by label and the labels of this Service's namespace are still unknown.
    pub(super) fn is_of_unknown_namespace(&self, me: &Record) -> bool {
        let asks = |pool: &Pool| pool.pin.as_ref().is_some_and(|pin| pin.namespace_label.is_some());
        self.git.pools.iter().any(asks) && self.namespaces.iter().all(|(name, _)| *name != me.name.0)
    }

    pub(super) fn serves(&self, pool: &Pool, me: &Record) -> bool {
        let Some(pin) = &pool.pin else { return true };
        let namespace = me.name.0;
        let label = self.namespaces.iter().find(|(name, _)| *name == namespace).map_or(0, |(_, label)| *label);
        let is_open = pin.namespaces.is_empty() && pin.namespace_label.is_none();
        let is_selected = pin.namespaces.contains(&namespace) || pin.namespace_label == Some(label);
        (is_open || is_selected) && pin.label.is_none_or(|label| label == me.spec.label)
    }

    /// The addresses of a pool that count against the namespace's quota when the Service gets one of family `of`. They
    /// include those just chosen for it, and exclude its own that are being replaced or no longer requested.
    pub(super) fn used(&self, pool: &Pool, me: Request<'_>, of: u8) -> Vec<Address> {
        let is_used_by = |holder: &Record, address: Address| {
            let is_decided = me.found.iter().any(|found| family(*found) == family(address));
            let goes = family(address) == of || is_decided || !holder.spec.families.contains(&family(address));
            let is_swapped = holder.name == me.record.name && goes;
            let held = holder.held.iter().filter(|_| !is_swapped).map(|grant| grant.address);
            held.chain(holder.old.iter().map(|(grant, _)| grant.address)).any(|in_status| in_status == address)
        };
        let in_namespace: Vec<&Record> =
            self.records.iter().filter(|record| record.name.0 == me.record.name.0).collect();
        let is_used = |address: &Address| {
            me.found.contains(address) || in_namespace.iter().any(|holder| is_used_by(holder, *address))
        };
        pool.addresses().into_iter().filter(|address| pool.offers(*address) && is_used(address)).collect()
    }

    /// Whether the namespace has reached its quota in a pool.
    pub(super) fn is_quota_reached(&self, pool: &Pool, me: Request<'_>, of: u8) -> bool {
        let quota = pool.pin.as_ref().and_then(|pin| pin.quota);
        quota.is_some_and(|quota| self.used(pool, me, of).len() >= usize::from(quota))
    }

    /// The addresses of a pool that any Service could get, in allocation order.
    pub(super) fn open(&self, pool: &Pool, of: u8) -> Vec<Address> {
        let is_open = |address: &Address| {
            pool.offers(*address)
                && family(*address) == of
                && pool.reserved.iter().all(|(_, reserved)| reserved != address)
                && self.holders(*address).is_empty()
                && !self.is_blocked(*address, None)
        };
        pool.addresses().into_iter().filter(is_open).collect()
    }

    pub(super) fn is_retained(&self, address: Address) -> bool {
        self.retained.iter().any(|entry| entry.address == address)
    }
}
