//! Validates `spec.apiServer`, and turns its addresses into a pool that only the API server's Service may use.
//!
//! The allocator and the speakers then treat them like any others. The pool is derived, like an implicit advertisement:
//! [`without_pool`] restores what users wrote before a configuration is validated again.

use super::AcceptInput;
use crate::address::input::notation;
use crate::address::{Blocker, ServiceKey};
use crate::stack::error::ErrorCollector;
use crds::condition::Reason;
use crds::configuration::{AcceptedPool, ApiServerSettings, Content};
use crds::ip_address_pool::{Advertise, Reservation};
use crds::{IPAddressPoolSpec, LoadBalancerStackSpec};
use std::collections::BTreeSet;
use std::net::IpAddr;

const POOL: &str = ApiServerSettings::POOL;

/// Validates the stack's section, and returns its settings if there is one.
pub(super) fn accept(
    spec: &LoadBalancerStackSpec,
    input: &AcceptInput<'_>,
    errors: &mut ErrorCollector<'_>,
) -> Option<ApiServerSettings> {
    let section = spec.api_server.as_ref()?;
    if section.addresses.is_empty() {
        let why = "is missing; give the API server one address, or one of each family, or remove spec.apiServer";
        errors.within("spec.apiServer.addresses", "", Reason::Incomplete, why);
    }
    if spec.speakers.as_ref().is_some_and(|speakers| speakers.control_plane == Some(false)) {
        let why = "spec.apiServer needs speakers on the control-plane nodes; remove one of the two fields";
        errors.within("spec.speakers.controlPlane", "false", Reason::InvalidValue, why);
    }
    if section.extra_ports.contains(&0) {
        errors.within("spec.apiServer.extraPorts", "0", Reason::InvalidValue, "is not a port; write 1 to 65535");
    }
    let mut addresses = Vec::new();
    for (index, text) in section.addresses.iter().enumerate() {
        let field = format!("spec.apiServer.addresses[{index}]");
        match parse(text, &addresses) {
            Ok(address) => {
                if let Some(why) = held_by_another(address, input).or_else(|| used_by_host(address, input)) {
                    errors.between(field, text, Reason::InvalidValue, why);
                }
                addresses.push(address);
            }
            Err(why) => errors.within(field, text, Reason::InvalidValue, why),
        }
    }
    let ports: BTreeSet<_> = section.extra_ports.iter().copied().collect();
    Some(ApiServerSettings::new(input.namespace.to_owned(), addresses, ports.into_iter().collect()))
}

fn parse(text: &str, earlier: &[IpAddr]) -> Result<IpAddr, String> {
    let malformed = |_| "is not a single address; write for example 192.0.2.240 or 2001:db8::240".to_owned();
    let address = text.trim().parse::<IpAddr>().map_err(malformed)?.to_canonical();
    notation::assignable(address.into(), text).map_err(|error| error.to_string())?;
    match earlier.iter().find(|other| other.is_ipv4() == address.is_ipv4()) {
        Some(other) => Err(format!("has the same family as {other}; write at most one IPv4 and one IPv6 address")),
        None => Ok(address),
    }
}

/// A new address must be free, because a commit never takes an address from a Service to give it to another.
fn held_by_another(address: IpAddr, input: &AcceptInput<'_>) -> Option<String> {
    if input.present.api_server.as_ref().is_some_and(|active| active.addresses.contains(&address)) {
        return None;
    }
    let own = ServiceKey::of_api_server(input.namespace);
    let holder = input.holdings.by_address.get(&address)?.iter().find(|holder| **holder != own)?;
    Some(format!("Service {holder} holds it; choose a free address, or give that Service another one first"))
}

/// The allocator never gives the Service an address of a Node or a gateway. An address that is only on an interface is
/// accepted, because kube-vip binds it there until it is removed.
fn used_by_host(address: IpAddr, input: &AcceptInput<'_>) -> Option<String> {
    let own = ServiceKey::of_api_server(input.namespace);
    let is_held = input.holdings.by_address.get(&address).is_some_and(|holders| holders.contains(&own));
    let host =
        input.holdings.hosts.get(&address).filter(|host| !is_held && !matches!(host, Blocker::Interface { .. }))?;
    Some(format!("{host}; choose an address that no host has, so that it can move between the nodes"))
}

/// Adds the pool, and excludes its addresses from the pools that list them.
pub(super) fn add_pool(content: &mut Content) {
    let Some(settings) = &content.api_server else { return };
    for pool in &mut content.pools {
        let listed = listed_in(pool, settings);
        pool.spec.exclude.extend(listed);
    }
    let addresses: Vec<_> = settings.addresses.iter().map(IpAddr::to_string).collect();
    let service = ServiceKey::of_api_server(&settings.namespace).to_string();
    let spec = IPAddressPoolSpec {
        reservations: vec![Reservation { service, addresses: addresses.clone() }],
        addresses,
        auto_assign: Some(false),
        ..IPAddressPoolSpec::default()
    };
    content.pools.push(AcceptedPool { name: POOL.to_owned(), spec, ..AcceptedPool::default() });
}

/// Reverts [`add_pool`].
pub(super) fn without_pool(content: &Content) -> Content {
    let mut content = content.clone();
    let Some(settings) = &content.api_server else { return content };
    content.pools.retain(|pool| pool.name != POOL);
    for pool in &mut content.pools {
        let written = pool.spec.exclude.len().saturating_sub(listed_in(pool, settings).len());
        pool.spec.exclude.truncate(written);
    }
    content
}

/// The API server's addresses that are in the ranges of a pool.
fn listed_in(pool: &AcceptedPool, settings: &ApiServerSettings) -> Vec<String> {
    let ranges: Vec<_> = crds::resolve::ranges(&pool.spec.addresses).collect();
    let listed = settings.addresses.iter().filter(|address| ranges.iter().any(|range| range.contains(**address)));
    listed.map(IpAddr::to_string).collect()
}

/// Chooses the advertisements of the pool: those that name it, or else those of the pools that list its addresses, or
/// else those that select every pool. One with `serviceSelectors` is meant for other Services, and is never inherited.
pub(super) fn choose_advertisements(content: &mut Content) {
    let Content { api_server: Some(settings), pools, l2_advertisements, bgp_advertisements, .. } = content else {
        return;
    };
    let is_host = |pool: &&AcceptedPool| {
        pool.name != POOL && pool.spec.advertise != Some(Advertise::None) && !listed_in(pool, settings).is_empty()
    };
    let hosts: Vec<_> = pools.iter().filter(is_host).map(|pool| &pool.name).collect();
    let layer2 =
        l2_advertisements.iter_mut().map(|it| (&mut it.pools, &it.spec.ip_address_pools, &it.spec.service_selectors));
    let bgp =
        bgp_advertisements.iter_mut().map(|it| (&mut it.pools, &it.spec.ip_address_pools, &it.spec.service_selectors));
    let all: Vec<_> = layer2.chain(bgp).collect();
    let has_pool = |names: &[String]| names.iter().any(|name| name == POOL);
    let is_named = all.iter().any(|(_, named, _)| has_pool(named));
    for (selected, named, service_selectors) in all {
        let applies = if is_named {
            has_pool(named) && has_pool(selected)
        } else if hosts.is_empty() {
            service_selectors.is_empty() && has_pool(selected)
        } else {
            service_selectors.is_empty() && hosts.iter().any(|host| selected.contains(host))
        };
        selected.retain(|name| name != POOL);
        selected.extend(applies.then(|| POOL.to_owned()));
        selected.sort();
    }
}

/// Removes the operator's namespace, which the manifests need not name.
pub(super) fn forget_namespace(content: &mut Content) {
    content.api_server.iter_mut().for_each(|settings| settings.namespace.clear());
    content.pools.iter_mut().filter(|pool| pool.name == POOL).for_each(|pool| pool.spec.reservations.clear());
}
