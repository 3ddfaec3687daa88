//! Takes a snapshot of the holders and of the pools' counters.

use crate::address::registry::Registry;
use crate::address::registry::blocked::Blocker;
use crate::address::registry::ledger::UNKNOWN_POOL;
use crate::address::registry::pool::Pool;
use crate::address::registry::pool_index::Place;
use crate::address::status::allocation::assigned;
use crate::address::status::warnings::Warning;
use crate::address::{Holdings, PoolCounters, ServiceKey};
use crate::text::named;
use crds::announcement::AnnouncementReason;
use std::collections::BTreeMap;
use std::net::IpAddr;

pub(super) fn holdings(registry: &Registry) -> Holdings {
    let addresses = &registry.addresses;
    let mut holdings =
        Holdings { by_address: addresses.holders.clone(), unused: registry.unused.clone(), ..Holdings::default() };
    let Some(pool_index) = &addresses.pool_index else { return holdings };
    let pools = pool_index.in_order().map(|pool| (pool.name.clone(), pool.counters()));
    holdings.pools = pools.collect();
    for (address, holders) in &addresses.holders {
        holders.iter().filter_map(|key| registry.records.get(key)).for_each(|it| holdings.describe(&it.facts));
        let place = pool_index.locate(*address);
        let may_be_of_node = |pool: &Pool| pool.allows_node_addresses || !pool.draining_node_addresses.is_empty();
        if holders.len() > 1 || place.pool().is_some_and(may_be_of_node) {
            holdings.warnings.extend(warnings(registry, *address, holders));
        }
        match place.pool().and_then(|pool| holdings.pools.get_mut(&pool.name)) {
            Some(counters) => count(counters, *address, place),
            None => _ = holdings.forgotten.insert(*address, granted_from(registry, *address, holders)),
        }
    }
    for address in addresses.blocked.addresses() {
        holdings.hosts.extend(addresses.blocked.hosts(address..=address).map(|(_, host)| (address, host.clone())));
        let is_held = addresses.holders.contains_key(&address);
        let settings =
            addresses.blocked.blockers(address).filter(|source| is_held && matches!(source, Blocker::Setting(_)));
        holdings.warnings.extend(settings.map(|setting| Warning {
            addresses: vec![address..=address],
            ..Warning::new(AnnouncementReason::AddressConflict, format!("a Service holds the address, which {setting}"))
        }));
        holdings.node_addresses.extend(addresses.node_address(address).filter(|_| is_held).map(|_| address));
        let Some(pool) = pool_index.offering(address).filter(|pool| !pool.is_below_start(address)) else { continue };
        let Some(counters) = holdings.pools.get_mut(&pool.name) else { continue };
        if !addresses.is_open_node_address(address) {
            counters.blocked += i64::from(!is_held);
        } else if !pool.reserved.contains_key(&address) {
            // A node's address has room for more Services, so it never exhausts its pool.
            let available = if address.is_ipv4() { &mut counters.available_v4 } else { &mut counters.available_v6 };
            *available = available.saturating_add(1);
        }
    }
    holdings
}

/// The risks of all holders of an address, each once.
fn warnings(registry: &Registry, address: IpAddr, holders: &[ServiceKey]) -> impl Iterator<Item = Warning> {
    let mut found = BTreeMap::<_, Vec<String>>::new();
    for record in holders.iter().filter_map(|key| registry.records.get(key)) {
        let risks = registry.risks(record, address).into_iter().filter(|_| record.assigned().any(|it| it == address));
        risks.for_each(|risk| found.entry(risk).or_default().push(record.facts.key.to_string()));
    }
    found.into_iter().map(move |(risk, services)| Warning {
        addresses: vec![address..=address],
        ..Warning::new(risk.reason, format!("{} ({})", risk.message, named("Service", &services)))
    })
}

/// The pool that an address was allocated from, if any of its holders knows it.
fn granted_from(registry: &Registry, address: IpAddr, holders: &[ServiceKey]) -> String {
    let records = holders.iter().filter_map(|key| registry.records.get(key));
    let held = records.flat_map(|record| assigned(&record.held, &record.retiring));
    let pool = held.filter(|held| held.address == address).find_map(|held| held.pool.clone());
    pool.unwrap_or_else(|| UNKNOWN_POOL.to_owned())
}

fn count(counters: &mut PoolCounters, address: IpAddr, place: Place<'_>) {
    let assigned = if address.is_ipv4() { &mut counters.assigned_v4 } else { &mut counters.assigned_v6 };
    *assigned += 1;
    let Place::Offered(pool) = place else {
        counters.draining += 1;
        return;
    };
    if pool.is_below_start(address) && !pool.reserved.contains_key(&address) {
        let total = if address.is_ipv4() { &mut counters.total_v4 } else { &mut counters.total_v6 };
        *total = total.saturating_add(1);
    }
}
