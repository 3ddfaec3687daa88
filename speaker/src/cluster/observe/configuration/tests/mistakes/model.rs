//! A plain model of what healthy speakers announce.
//!
//! The guard and the speakers share `resolved::paths`, so a bug there would hide from a test that ran the speakers' code.
//! This model follows the manual instead. It relies on the test's nodes: none has the exclude label, and all have the same
//! two segments, on `eth0` with the default route and on `eth1`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use crds::speaker::MemberInterface;
use ipnet::IpNet;
use speaker_core::bgp::{Attributes, Family, PeerConfig, RouteTable};
use speaker_core::view::{Configuration, InterfaceFilter, Labels, PoolName, Selector, any_matches};

use super::network::{OWN_ADDRESS, interfaces, labels};

/// The Service with `externalTrafficPolicy: Local` has pods on these nodes.
pub(super) const NODES_WITH_PODS: [usize; 2] = [0, 1];

/// An address of a Service whose class lbstack serves.
#[derive(Clone)]
pub(super) struct Served {
    pub(super) address: IpAddr,
    pub(super) labels: Labels,
    pub(super) is_local: bool,
}

/// The announcements of all speakers.
#[derive(PartialEq)]
pub(super) struct Announced {
    /// Each address with the interfaces that answer for it, whichever node wins the election.
    pub(super) answers: BTreeSet<(IpAddr, String)>,
    /// The peers of each node that runs a speaker.
    pub(super) peers: BTreeMap<usize, Vec<(PeerConfig, RouteTable)>>,
}

/// The speakers under one configuration.
pub(super) struct Model<'a> {
    pub(super) configuration: &'a Configuration,
    /// Each peer with its `nodeSelectors`.
    pub(super) peers: &'a [(PeerConfig, Vec<Selector>)],
    /// The nodes that run a speaker.
    pub(super) nodes: &'a [usize],
}

impl Model<'_> {
    pub(super) fn announce(&self, services: &[Served]) -> Announced {
        let answers = services.iter().flat_map(|it| self.segments(it).into_iter().map(|name| (it.address, name)));
        let peers = |node| {
            let own = self.peers.iter().filter(|(_, nodes)| selects(nodes, node));
            own.map(|(peer, _)| (peer.clone(), self.routes(node, peer, services))).collect()
        };
        Announced { answers: answers.collect(), peers: self.nodes.iter().map(|node| (*node, peers(*node))).collect() }
    }

    /// Whether a node announces a Service's address through an advertisement with these pools and selectors.
    fn applies(&self, pools: &[PoolName], [services, nodes]: [&[Selector]; 2], service: &Served, node: usize) -> bool {
        let pools = self.configuration.pools.iter().filter(|pool| pool.advertise && pools.contains(&pool.name));
        pools.flat_map(|pool| &pool.ranges).any(|range| range.contains(service.address))
            && service.address != OWN_ADDRESS
            && any_matches(services, &service.labels)
            && selects(nodes, node)
            && (!service.is_local || NODES_WITH_PODS.contains(&node))
    }

    /// The interfaces that all candidates of the election have in common.
    fn segments(&self, service: &Served) -> BTreeSet<String> {
        let choices = Vec::from_iter(self.nodes.iter().map(|node| self.choices(service, *node)));
        let common =
            |rank: usize| choices.iter().map(|it| it[rank].clone()).filter(|it| !it.is_empty()).reduce(|a, b| &a & &b);
        common(0).or_else(|| common(1)).unwrap_or_default()
    }

    /// A node's named or on-link interfaces, and the one that it uses if no node has any.
    fn choices(&self, service: &Served, node: usize) -> [BTreeSet<String>; 2] {
        let all = self.configuration.l2_advertisements.iter();
        let own = all.filter(|it| self.applies(&it.pools, [&it.service_selectors, &it.node_selectors], service, node));
        let limits = Vec::from_iter(own.map(|it| &it.interfaces));
        let mut present = interfaces(node);
        present.retain(|it| self.configuration.settings.interface_filter.admits(&it.name));
        let those = |test: &dyn Fn(&MemberInterface) -> bool| {
            BTreeSet::from_iter(present.iter().filter(|it| test(it)).map(|it| it.name.clone()))
        };
        let on_link = those(&|it| it.subnets.iter().any(|it| it.parse::<IpNet>().unwrap().contains(&service.address)));
        if limits.iter().any(|it| it.is_any()) {
            return [on_link, those(&|it| it.default_route)];
        }
        let named = those(&|it| limits.iter().any(|limit| limit.names().contains(&it.name)));
        let patterns = Vec::from_iter(limits.iter().flat_map(|it| it.patterns()).map(str::to_owned));
        let without_matches = InterfaceFilter::new(&patterns).unwrap();
        let matching = those(&|it| !without_matches.admits(&it.name));
        [if named.is_empty() { &matching & &on_link } else { named }, matching.into_iter().take(1).collect()]
    }

    /// The routes of one session. They have only the attribute that the routers' filters read.
    fn routes(&self, node: usize, peer: &PeerConfig, services: &[Served]) -> RouteTable {
        let mut routes = BTreeMap::<IpNet, Attributes>::new();
        for service in services.iter().filter(|it| peer.offers(Family::of(it.address))) {
            for it in &self.configuration.bgp_advertisements {
                let has_peer = it.peers.is_empty() || it.peers.contains(&peer.name);
                if has_peer && self.applies(&it.pools, [&it.service_selectors, &it.node_selectors], service, node) {
                    let length =
                        if service.address.is_ipv4() { it.aggregation_length } else { it.aggregation_length_v6 };
                    let host = service.is_local.then(|| IpNet::from(service.address));
                    for prefix in host.into_iter().chain([IpNet::new(service.address, length).unwrap().trunc()]) {
                        routes.entry(prefix).or_default().communities.extend(&it.communities);
                    }
                }
            }
        }
        routes.into_iter().map(|(prefix, attributes)| (prefix, Arc::new(attributes))).collect()
    }
}

fn selects(selectors: &[Selector], node: usize) -> bool {
    selectors.is_empty() || any_matches(selectors, &Labels::from_iter(labels(node)))
}

impl Announced {
    /// The nodes that want to send a route to the address, each with the peer that gets it.
    pub(super) fn senders(&self, address: IpAddr) -> impl Iterator<Item = (usize, &PeerConfig)> {
        let all = self.peers.iter().flat_map(|(node, peers)| peers.iter().map(|(peer, table)| (*node, peer, table)));
        let sending = all.filter(move |(.., table)| table.routes().any(|(prefix, _)| prefix.contains(&address)));
        sending.map(|(node, peer, _)| (node, peer))
    }
}
