//! Turns announced addresses into route tables: prefixes, attributes, and the merging of advertisements.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use ipnet::IpNet;

use super::Phase;
use super::med::Outbid;
use crate::bgp::table::{Attributes, RouteTable};
use crate::eligibility::Holding;
use crate::incremental::SharedMap;
use crate::view::BgpAdvertisement;

/// An address that this node announces.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Route {
    /// The indices of the advertisements that announce it from this node.
    advertisements: Arc<[usize]>,
    /// The number of endpoints on this node, if a Service is `Local`.
    local_endpoints: Option<u32>,
    graceful_shutdown: bool,
    /// An aggregate would attract other addresses to a node that serves only this one.
    is_host_only: bool,
}

impl Route {
    /// Takes the phase of the whole node, and its phase for this address.
    pub(super) fn new(holding: &Holding<'_>, advertisements: Arc<[usize]>, of_node: Phase, phase: Phase) -> Self {
        let address = holding.address;
        let counts = holding.local().map(|service| service.endpoints_for(address).ready_here().max(1));
        Self {
            advertisements,
            local_endpoints: counts.min(),
            graceful_shutdown: phase != Phase::Serving,
            is_host_only: phase != of_node,
        }
    }
}

/// The advertisements that announce a prefix, by index, each with its weight and its need for GRACEFUL_SHUTDOWN.
type Sources = BTreeSet<(usize, Option<u32>, bool)>;

/// Keeps one table for each distinct set of advertisements, and one copy of each distinct set of attributes. It holds
/// for one configuration and MED.
#[derive(Debug, Default)]
pub(super) struct Tables {
    outbid: Option<Outbid>,
    /// By whether each advertisement applies. Each table comes with the routes that it was last updated for.
    tables: BTreeMap<Vec<bool>, (RouteTable, SharedMap<IpAddr, Route>)>,
    attributes: BTreeMap<Sources, Option<Arc<Attributes>>>,
}

impl Tables {
    pub(super) fn new(outbid: Option<Outbid>) -> Self {
        Self { outbid, ..Self::default() }
    }

    pub(super) fn for_peer(
        &mut self,
        name: &str,
        advertisements: &[BgpAdvertisement],
        routes: &SharedMap<IpAddr, Route>,
    ) -> RouteTable {
        let applies: Vec<bool> = advertisements.iter().map(|it| it.is_for(name)).collect();
        let (table, seen) = self.tables.entry(applies.clone()).or_default();
        let prefixes = |address: IpAddr| {
            advertisements.iter().filter_map(move |it| aggregate(it, address)).chain([IpNet::from(address)])
        };
        for prefix in BTreeSet::from_iter(seen.follow(routes).into_iter().flat_map(prefixes)) {
            let mut sources = sources(prefix, advertisements, routes);
            sources.retain(|(index, ..)| applies[*index]);
            let attributes = self.attributes.entry(sources).or_insert_with_key(|sources| {
                let each = sources
                    .iter()
                    .map(|&(index, weight, shutdown)| attributes(&advertisements[index], weight, shutdown));
                let merged = each.reduce(|left, right| merge(&left, &right))?;
                let med = self.outbid.as_ref().map(|outbid| outbid.med(merged.med)).or(merged.med);
                Some(Arc::new(Attributes { med, ..merged }))
            });
            table.set(prefix, attributes.clone());
        }
        table.clone()
    }
}

fn sources(prefix: IpNet, advertisements: &[BgpAdvertisement], routes: &SharedMap<IpAddr, Route>) -> Sources {
    let mut sources = Sources::new();
    for (address, route) in routes.iter_from(&prefix.addr()).take_while(|(address, _)| prefix.contains(*address)) {
        let host = IpNet::from(*address);
        // Another Service can make a node without this one's pods announce the aggregate. The longer host route keeps
        // the traffic of a `Local` Service on the nodes that have its pods.
        let local_endpoints = route.local_endpoints.filter(|_| prefix == host);
        for &index in &*route.advertisements {
            let advertisement = &advertisements[index];
            let aggregate = aggregate(advertisement, *address).filter(|_| !route.is_host_only).unwrap_or(host);
            if local_endpoints.is_some() || aggregate == prefix {
                let weight = local_endpoints.filter(|_| advertisement.weight_by_endpoints);
                sources.insert((index, weight, route.graceful_shutdown));
            }
        }
    }
    sources
}

fn attributes(advertisement: &BgpAdvertisement, link_bandwidth: Option<u32>, graceful_shutdown: bool) -> Attributes {
    Attributes {
        local_pref: advertisement.local_pref,
        med: advertisement.med,
        prepend: advertisement.as_path_prepend,
        communities: advertisement.communities.clone(),
        large_communities: advertisement.large_communities.clone(),
        link_bandwidth,
        graceful_shutdown,
    }
}

/// The prefix that an advertisement announces for the address.
pub(crate) fn aggregate(advertisement: &BgpAdvertisement, address: IpAddr) -> Option<IpNet> {
    let length = if address.is_ipv4() { advertisement.aggregation_length } else { advertisement.aggregation_length_v6 };
    IpNet::new(address, length).ok().map(|prefix| prefix.trunc())
}

/// The attributes of a prefix that two advertisements announce. The result does not depend on their order.
fn merge(left: &Attributes, right: &Attributes) -> Attributes {
    Attributes {
        local_pref: left.local_pref.max(right.local_pref),
        med: left.med.into_iter().chain(right.med).min(),
        prepend: left.prepend.max(right.prepend),
        communities: &left.communities | &right.communities,
        large_communities: &left.large_communities | &right.large_communities,
        link_bandwidth: left.link_bandwidth.max(right.link_bandwidth),
        graceful_shutdown: left.graceful_shutdown || right.graceful_shutdown,
    }
}
