//! Validates a BGP advertisement against the pools that it selects and against other advertisements.

use super::community;
use super::pools::{PoolSet, Pools, Shape};
use super::scope::Scope;
use crate::stack::error::one_of;
use crds::BGPAdvertisementSpec;
use crds::community::CommunityAlias;
use crds::condition::Reason;
use crds::configuration::{AcceptedBGPAdvertisement, Content};
use crds::resolve::{aggregation_length, local_pref};
use crds::selector::certainly_overlap;
use resolved::{Family, reaches};
use std::collections::BTreeSet;
use std::ops::ControlFlow;

/// The objects that an advertisement may name or conflict with.
pub(super) struct Known<'a> {
    pub(super) pools: &'a Pools<'a>,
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
    let pools = known.pools.selected_by(written);
    for position in pools.positions() {
        if scope.is_full() {
            break;
        }
        check_aggregation(written, known.pools.get(position), scope);
    }
    for other in known.others.iter().zip(known.pools.of_accepted()) {
        if check_attributes(written, &pools, other, known, scope).is_break() {
            break;
        }
    }
    let communities = community::resolve(&written.communities, known.aliases, scope);
    BGPAdvertisementSpec { communities, ..written.clone() }
}

pub(super) fn check_peers(spec: &BGPAdvertisementSpec, peers: &BTreeSet<&str>, scope: &mut Scope<'_, '_>) {
    for peer in spec.peers.iter().filter(|peer| !peers.contains(peer.as_str())) {
        if scope.is_full() {
            return;
        }
        scope.conflict("peers", peer, Reason::ReferenceNotFound, one_of("peers", peers));
    }
}

/// An advertisement that stays at its last good version may select a pool that has become too small for its aggregate.
/// The aggregate would attract traffic for the addresses of others, so the advertisement does not announce that pool.
pub(in crate::stack::configuration::accept) fn drop_unfit_pools(content: &mut Content) {
    if content.bgp_advertisements.is_empty() {
        return;
    }
    let shapes = Vec::from_iter(content.pools.iter().map(Shape::of));
    for advertisement in &mut content.bgp_advertisements {
        let unfit = shapes.iter().filter(|shape| shape.too_small_for(&advertisement.spec).is_some());
        let unfit = BTreeSet::from_iter(unfit.map(|shape| shape.name));
        advertisement.pools.retain(|name| !unfit.contains(name.as_str()));
    }
}

fn check_aggregation(spec: &BGPAdvertisementSpec, pool: &Shape<'_>, scope: &mut Scope<'_, '_>) {
    let Some((length, range)) = pool.too_small_for(spec) else { return };
    let field = if range.family() == Family::V4 { "aggregationLength" } else { "aggregationLengthV6" };
    let why = format!(
        "the aggregate is larger than range {range} of pool {}; set it to {length} or more, or leave this pool out",
        pool.name
    );
    scope.conflict(field, &aggregation_length(spec, range.family()).to_string(), Reason::InvalidValue, why);
}

/// A peer gets one route per prefix, so two advertisements of the same prefix must agree on its attributes.
/// Advertisements with Service selectors are exempt, because they may select different Services. Breaks at a conflict.
fn check_attributes(
    spec: &BGPAdvertisementSpec,
    pools: &PoolSet,
    (other, their_pools): (&AcceptedBGPAdvertisement, &PoolSet),
    known: &Known<'_>,
    scope: &mut Scope<'_, '_>,
) -> ControlFlow<()> {
    let theirs = &other.spec;
    let attributes = [
        ("localPref", Some((local_pref(spec), local_pref(theirs)))),
        ("med", spec.med.zip(theirs.med)),
        ("asPathPrepend", spec.as_path_prepend.zip(theirs.as_path_prepend)),
    ];
    let difference = attributes.into_iter().find_map(|(field, values)| Some((field, values.filter(|(a, b)| a != b)?)));
    let Some((field, (value, their_value))) = difference else { return ControlFlow::Continue(()) };
    let is_for_all_services = spec.service_selectors.is_empty() && theirs.service_selectors.is_empty();
    if !is_for_all_services || !certainly_overlap(&spec.node_selectors, &theirs.node_selectors) {
        return ControlFlow::Continue(());
    }
    let has_same_length = |family: &Family| aggregation_length(spec, *family) == aggregation_length(theirs, *family);
    let families = Family::ALL.into_iter().filter(has_same_length);
    let shared = families.filter_map(|family| known.pools.first_in_both(pools, their_pools, family)).min();
    let Some(position) = shared else { return ControlFlow::Continue(()) };
    let Some(peer) = common_peer(&spec.peers, &theirs.peers, known.peers) else { return ControlFlow::Continue(()) };
    let why = format!(
        "advertisement {} sends the same routes of pool {} to peer {peer} with {field} {their_value}; use the same \
         value, or different pools, peers or nodeSelectors",
        other.name,
        known.pools.get(position).name
    );
    scope.conflict(field, &value.to_string(), Reason::InvalidValue, why);
    ControlFlow::Break(())
}

/// The first peer that both lists reach.
fn common_peer<'a>(ours: &[String], theirs: &[String], peers: &BTreeSet<&'a str>) -> Option<&'a str> {
    let Some(named) = [ours, theirs].into_iter().find(|list| !list.is_empty()) else { return peers.first().copied() };
    let common = named.iter().filter(|peer| reaches(theirs, peer));
    common.filter_map(|peer| peers.get(peer.as_str()).copied()).min()
}
