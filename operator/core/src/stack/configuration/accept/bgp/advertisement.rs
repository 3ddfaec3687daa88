//! Validates a BGP advertisement against the pools that it selects and against other advertisements.

use super::community;
use super::scope::Scope;
use crate::address::AddressRange;
use crate::address::input::notation;
use crate::stack::configuration::accept::advertisements::selected;
use crate::stack::error::one_of;
use crds::BGPAdvertisementSpec;
use crds::community::CommunityAlias;
use crds::condition::Reason;
use crds::configuration::{AcceptedBGPAdvertisement, AcceptedPool, Content};
use crds::resolve::{aggregation_length, local_pref};
use crds::selector::certainly_overlap;
use ipnet::{Ipv4Subnets, Ipv6Subnets};
use resolved::{Family, reaches};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The objects that an advertisement may name or conflict with.
pub(super) struct Known<'a> {
    pub(super) pools: &'a [AcceptedPool],
    pub(super) aliases: &'a [CommunityAlias],
    pub(super) peers: &'a BTreeSet<&'a str>,
    /// The advertisements accepted so far.
    pub(super) others: &'a [AcceptedBGPAdvertisement],
}

/// Returns the advertisement as the configuration holds it. It is valid only if no error was reported.
pub(super) fn parse(
    written: &BGPAdvertisementSpec,
    known: &Known<'_>,
    scope: &mut Scope<'_, '_>,
) -> BGPAdvertisementSpec {
    scope.check_bounds("bgpAdvertisements", written);
    scope.check_selectors("ipAddressPoolSelectors", &written.ip_address_pool_selectors);
    scope.check_selectors("nodeSelectors", &written.node_selectors);
    scope.check_selectors("serviceSelectors", &written.service_selectors);
    if !written.service_selectors.is_empty()
        && Family::ALL.map(|family| aggregation_length(written, family)) != [32, 128]
    {
        let why = "an aggregate cannot be limited to some Services; remove serviceSelectors or the aggregation lengths";
        scope.invalid("serviceSelectors", "", why);
    }
    let pools = pools_of(written, known.pools);
    for pool in &pools {
        check_aggregation(written, pool, scope);
    }
    for other in known.others {
        check_attributes(written, &pools, other, known, scope);
    }
    let communities = community::resolve(&written.communities, known.aliases, scope);
    BGPAdvertisementSpec { communities, ..written.clone() }
}

pub(super) fn check_peers(spec: &BGPAdvertisementSpec, peers: &BTreeSet<&str>, scope: &mut Scope<'_, '_>) {
    for peer in spec.peers.iter().filter(|peer| !peers.contains(peer.as_str())) {
        scope.conflict("peers", peer, Reason::ReferenceNotFound, one_of("peers", peers));
    }
}

/// An advertisement that stays at its last good version may select a pool that has become too small for its aggregate.
/// The aggregate would attract traffic for the addresses of others, so the advertisement does not announce that pool.
pub(in crate::stack::configuration::accept) fn drop_unfit_pools(content: &mut Content) {
    for advertisement in &mut content.bgp_advertisements {
        for pool in content.pools.iter().filter(|pool| too_small(&advertisement.spec, pool).is_some()) {
            advertisement.pools.retain(|name| *name != pool.name);
        }
    }
}

fn check_aggregation(spec: &BGPAdvertisementSpec, pool: &AcceptedPool, scope: &mut Scope<'_, '_>) {
    let Some(range) = too_small(spec, pool) else { return };
    let field = if range.family() == Family::V4 { "aggregationLength" } else { "aggregationLengthV6" };
    let why = format!(
        "the aggregate is larger than range {range} of pool {}; set it to {} or more, or leave this pool out",
        pool.name,
        shortest_prefix(&range)
    );
    scope.conflict(field, &aggregation_length(spec, range.family()).to_string(), Reason::InvalidValue, why);
}

/// Finds a range that contains no whole aggregate, which MetalLB refuses too.
fn too_small(spec: &BGPAdvertisementSpec, pool: &AcceptedPool) -> Option<AddressRange> {
    ranges(pool).find(|range| i32::from(shortest_prefix(range)) > aggregation_length(spec, range.family()))
}

/// A peer gets one route per prefix, so two advertisements of the same prefix must agree on its attributes.
/// Advertisements with Service selectors are exempt, because they may select different Services.
fn check_attributes(
    spec: &BGPAdvertisementSpec,
    pools: &[&AcceptedPool],
    other: &AcceptedBGPAdvertisement,
    known: &Known<'_>,
    scope: &mut Scope<'_, '_>,
) {
    let theirs = &other.spec;
    let attributes = [
        ("localPref", Some((local_pref(spec), local_pref(theirs)))),
        ("med", spec.med.zip(theirs.med)),
        ("asPathPrepend", spec.as_path_prepend.zip(theirs.as_path_prepend)),
    ];
    let difference = attributes.into_iter().find_map(|(field, values)| Some((field, values.filter(|(a, b)| a != b)?)));
    let Some((field, (value, their_value))) = difference else { return };
    let is_for_all_services = spec.service_selectors.is_empty() && theirs.service_selectors.is_empty();
    if !is_for_all_services || !certainly_overlap(&spec.node_selectors, &theirs.node_selectors) {
        return;
    }
    let their_pools = pools_of(theirs, known.pools);
    let has_same_prefixes = |pool: &AcceptedPool| {
        their_pools.iter().any(|their_pool| their_pool.name == pool.name)
            && ranges(pool)
                .any(|range| aggregation_length(spec, range.family()) == aggregation_length(theirs, range.family()))
    };
    let pool = pools.iter().find(|pool| has_same_prefixes(pool));
    let peer = known.peers.iter().find(|peer| reaches(&spec.peers, peer) && reaches(&theirs.peers, peer));
    if let Some((pool, peer)) = pool.zip(peer) {
        let why = format!(
            "advertisement {} sends the same routes of pool {} to peer {peer} with {field} {their_value}; use the same \
             value, or different pools, peers or nodeSelectors",
            other.name, pool.name
        );
        scope.conflict(field, &value.to_string(), Reason::InvalidValue, why);
    }
}

fn pools_of<'a>(spec: &BGPAdvertisementSpec, pools: &'a [AcceptedPool]) -> Vec<&'a AcceptedPool> {
    let names = selected(pools, &spec.ip_address_pools, &spec.ip_address_pool_selectors);
    pools.iter().filter(|pool| names.contains(&pool.name)).collect()
}

fn ranges(pool: &AcceptedPool) -> impl Iterator<Item = AddressRange> {
    pool.spec.addresses.iter().filter_map(|text| notation::assignable_range(text).ok())
}

/// The prefix length of the largest CIDR block within the range.
fn shortest_prefix(range: &AddressRange) -> u8 {
    let shortest = match (range.first(), range.last()) {
        (IpAddr::V4(first), IpAddr::V4(last)) => Ipv4Subnets::new(first, last, 0).map(|net| net.prefix_len()).min(),
        (IpAddr::V6(first), IpAddr::V6(last)) => Ipv6Subnets::new(first, last, 0).map(|net| net.prefix_len()).min(),
        (IpAddr::V4(_), IpAddr::V6(_)) | (IpAddr::V6(_), IpAddr::V4(_)) => None,
    };
    shortest.unwrap_or_default()
}
