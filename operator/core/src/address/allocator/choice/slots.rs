//! Splits a request into slots, one for each address that the Service should hold.
//!
//! Each requested address has a slot. So has each family of each requested pool, unless a requested address covers it.
//! A pool in a list gives only the families that it has.
//!
//! The slots have the order of the status: that of the addresses if several are of one family, then that of the pools,
//! then that of `spec.ipFamilies`.

use crate::address::Held;
use crate::address::input::request::{Request, repeated_family};
use crate::address::registry::pool_index::PoolIndex;
use resolved::Family;
use std::net::IpAddr;

/// The request for one address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Slot<'a> {
    pub(super) family: Family,
    pub(super) address: Option<IpAddr>,
    pub(super) pool: Option<&'a str>,
    /// The address that fills the slot now. No address fills two slots.
    pub(super) present: Option<&'a Held>,
}

/// The slots of a Service that holds `held`.
pub(super) fn split<'a>(request: &'a Request, held: &'a [Held], index: &PoolIndex) -> Vec<Slot<'a>> {
    let is_list = request.pools.len() > 1;
    let pools = || request.pools.iter().map(String::as_str);
    let first_pool = pools().next();
    let located = |address: IpAddr| {
        let pool = index.locate(address).pool()?;
        pools().find(|name| *name == pool.name)
    };
    // An address stays with the pool that it was allocated from, even if its range has moved to another.
    let home = |held: &Held| pools().find(|name| held.pool.as_deref() == Some(*name)).or_else(|| located(held.address));
    let unnamed = |family: Family, pool: Option<&'a str>| {
        let mut own =
            held.iter().filter(|held| Family::of(held.address) == family && !request.addresses.contains(&held.address));
        let of_pool = own.clone().find(|held| home(held) == pool);
        let present = if is_list { of_pool } else { of_pool.or_else(|| own.next()) };
        Slot { family, address: None, pool, present }
    };
    let mut slots: Vec<Slot<'a>> = Vec::new();
    for address in request.addresses.iter().copied() {
        let present = held.iter().find(|held| held.address == address);
        let pool = if is_list { present.map_or_else(|| located(address), home) } else { first_pool };
        slots.push(Slot { family: Family::of(address), address: Some(address), pool, present });
    }
    for name in pools() {
        let mut wanted = request.families.iter().map(|family| unnamed(*family, Some(name)));
        for slot in wanted.clone() {
            let exists = slot.present.is_some() || index.by_name(name).is_some_and(|pool| pool.has_family(slot.family));
            if exists && !slots.iter().any(|other| other.pool == slot.pool && other.family == slot.family) {
                slots.push(slot);
            }
        }
        // A pool that has nothing for this Service still gets a slot, whose refusal explains that.
        if slots.iter().all(|slot| slot.pool != Some(name)) {
            slots.extend(wanted.next());
        }
    }
    for family in &request.families {
        if slots.iter().all(|slot| slot.family != *family) {
            slots.push(unnamed(*family, first_pool));
        }
    }
    slots.sort_by_key(|slot| position(request, slot));
    slots
}

fn position(request: &Request, slot: &Slot<'_>) -> [usize; 3] {
    let address = request.addresses.iter().position(|address| Some(*address) == slot.address);
    let pool = request.pools.iter().position(|name| Some(name.as_str()) == slot.pool);
    let family = request.families.iter().position(|family| *family == slot.family);
    [repeated_family(&request.addresses).and(address), pool, family].map(|place| place.unwrap_or(usize::MAX))
}
