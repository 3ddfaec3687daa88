//! Joins the [table of nodes](crate::nodes) with the [paths] of each address.
//!
//! The election, the routes, the probes and the relay all start from a [`Cluster`]. The cost of building one does not
//! depend on the number of Services.

use std::net::IpAddr;
use std::rc::Rc;

use resolved::paths::{self, Advertisement, PathFinder, Paths, Routers};
use resolved::{ConfiguredPeer, Family, PeerConfig, Target};

use crate::eligibility::{Holding, Needs, Pools, is_excluded};
use crate::nodes::NodeState;
use crate::view::{Configuration, Interface, MemberRecord, OwnPods, Pool, Service, View};

/// A view, prepared for questions about single addresses.
#[derive(Debug)]
pub struct Cluster<'a> {
    pub(crate) view: &'a View,
    pub(crate) pools: Pools<'a>,
    /// The rows of all Nodes, by name. [`Paths`] refer to them by position.
    pub(crate) nodes: Vec<NodeState<'a>>,
    /// The position of this node; `None` if the API server shows no such Node.
    pub(crate) me: Option<usize>,
    finder: PathFinder<'a>,
}

impl<'a> Cluster<'a> {
    /// Prepares a view.
    #[must_use]
    pub fn new(view: &'a View) -> Self {
        let Configuration { l2_advertisements, bgp_advertisements, peers, settings, .. } = &*view.configuration;
        let layer2 = l2_advertisements.iter().map(|it| Advertisement {
            pools: &it.pools,
            services: &it.service_selectors,
            nodes: &it.node_selectors,
            via: &it.interfaces,
        });
        let bgp = bgp_advertisements.iter().map(|it| Advertisement {
            pools: &it.pools,
            services: &it.service_selectors,
            nodes: &it.node_selectors,
            via: &*it.peers,
        });
        let nodes = Vec::from_iter(view.nodes.keys().map(|name| view.node_state(name)));
        let speakers = view.nodes.values().zip(&nodes).map(|(node, state)| {
            let interfaces = state.record.into_iter().flat_map(|record| &record.interfaces).map(Interface::for_paths);
            let interfaces = interfaces.filter(|it| settings.interface_filter.admits(it.name)).collect();
            paths::Node { labels: &node.labels, is_excluded: is_excluded(node, settings), interfaces }
        });
        let finder = PathFinder::new(layer2.collect(), bgp.collect(), peers, speakers.collect());
        let me = nodes.iter().position(|node| *node.name == view.node);
        Self { view, pools: Pools::new(&view.configuration), nodes, me, finder }
    }

    /// The Services of an address, without the `Local` partners that no node can serve together with the others.
    pub(crate) fn holding(&self, address: IpAddr) -> Option<Holding<'a>> {
        let mut holding = self.view.services.holding(address)?;
        if holding.local().count() < 2 || self.view.node_addresses.contains_key(&address) {
            return Some(holding);
        }
        let Ok(pool) = self.pools.announcing(address) else { return Some(holding) };

        let paths = self.paths(&holding, pool, holding.served(Needs::AnyEndpoint));
        let mut nodes = Vec::new();
        for (position, node) in self.nodes.iter().enumerate() {
            let has_layer2 = paths.layer2.nodes[position].as_ref().is_ok_and(|subnets| !subnets.interfaces.is_empty());
            let forwards = node.record.is_some_and(|record| record.own_pods != Some(OwnPods::Failing));
            if node.is_alive() && forwards && (has_layer2 || paths.bgp.nodes[position].is_ok()) {
                nodes.push(node.name);
            }
        }
        holding.pass_over_partners(nodes);
        Some(holding)
    }

    /// The records of the nodes that are not dead.
    pub(crate) fn live_records(&self) -> impl Iterator<Item = &'a MemberRecord> {
        self.nodes.iter().filter(|node| node.is_alive()).filter_map(|node| node.record)
    }

    pub(crate) fn is_api_server(&self, holding: &Holding<'_>) -> bool {
        holding.is_api_server(&self.view.configuration.settings)
    }

    /// The paths that an address has for the sake of some of its Services.
    pub(crate) fn paths<'s>(
        &self,
        holding: &Holding<'s>,
        pool: &Pool,
        services: impl Iterator<Item = &'s Service> + Clone,
    ) -> Rc<Paths<'a>> {
        let labels = services.map(|service| holding.labels_of(service, &self.view.configuration));
        self.finder.paths(holding.address, pool, labels, self.is_api_server(holding))
    }

    /// The paths that an address would have if no node had the exclude label.
    pub(crate) fn paths_without_exclusion<'s>(
        &self,
        holding: &Holding<'s>,
        pool: &Pool,
        services: impl Iterator<Item = &'s Service> + Clone,
    ) -> Rc<Paths<'a>> {
        let labels = services.map(|service| holding.labels_of(service, &self.view.configuration));
        self.finder.paths(holding.address, pool, labels, true)
    }

    /// The interfaces of a node that have the address on-link, with or without carrier.
    pub(crate) fn on_link(&self, node: &NodeState<'a>, address: IpAddr) -> impl Iterator<Item = &'a Interface> {
        let filter = &self.view.configuration.settings.interface_filter;
        let interfaces = node.record.into_iter().flat_map(|record| &record.interfaces);
        interfaces.filter(move |it| filter.admits(it.name.as_str()) && it.for_paths().is_on_link(address))
    }

    /// Whether some node would send a route to the address, but must wait for its conflict probe.
    ///
    /// A host route wins over the route of the subnet, so it would take the routed clients of a host that has the
    /// address. No probe can reach an address outside the nodes' subnets, so its routes do not wait.
    pub(crate) fn awaits_probe(&self, holding: &Holding<'_>) -> bool {
        if !holding.is_tentative() || self.view.node_addresses.contains_key(&holding.address) {
            return false;
        }
        let Ok(pool) = self.pools.announcing(holding.address) else { return false };
        let paths = self.paths(holding, pool, holding.served(Needs::UsableEndpoint));
        paths.subnet.is_some() && self.routed(holding, &paths).next().is_some()
    }

    /// The nodes that have a path to a router, and an endpoint of every `Local` Service; by name.
    pub(crate) fn routed<'p>(
        &'p self,
        holding: &'p Holding<'p>,
        paths: &'p Paths<'a>,
    ) -> impl Iterator<Item = (&'p NodeState<'a>, &'p Routers<'a>)> + Clone {
        let nodes = paths.bgp.iter().map(|(node, routers)| (&self.nodes[node], routers));
        nodes.filter(|(node, _)| holding.is_served_on(node.name))
    }
}

/// The peers of a node's path with which it has a session that can send the address.
pub(crate) fn connected<'a>(
    node: &NodeState<'_>,
    routers: &Routers<'a>,
    address: IpAddr,
) -> impl Iterator<Item = &'a ConfiguredPeer> + Clone {
    routers.peers.iter().copied().filter(move |peer| node.sends(&peer.config.name, Family::of(address)))
}

/// Whether a peer's router is on the link of this interface.
pub(crate) fn faces(interface: &Interface, peer: &PeerConfig) -> bool {
    match &peer.target {
        Target::Address(router) => interface
            .subnets
            .iter()
            .any(|it| it.contains(router) || peer.source_address.is_some_and(|own| it.contains(&own))),
        Target::LinkLocal { interface: name, .. } | Target::Unnumbered { interface: name } => {
            interface.name.as_str() == name
        }
        Target::DefaultGateway(_) => interface.default_route && peer.vrf.is_none(),
    }
}
