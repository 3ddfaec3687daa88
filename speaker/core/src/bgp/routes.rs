//! The routes that each peer of this node should have, and why an address has none.
//!
//! Every eligible node announces; there is no election. A node that is [unfit](crate::fitness), or has only
//! new or terminating endpoints of a `Local` Service stays back, unless its route is the last one that works.
//! Membership contributes only the MED counter and the API servers' readiness, so a lost heartbeat cannot withdraw a
//! route.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use super::Family;
use super::table::RouteTable;
use crate::eligibility::{Arriving, Holding, Needs, Pools, Withheld, covers, holdings, is_excluded};
use crate::view::{
    Configuration, Few, MedCounter, Node, NodeAddresses, NodeName, Pool, Service, ServiceName, any_matches,
};

mod drain;
mod med;
mod others;
mod tables;

pub use drain::{DRAIN_WAIT, Drain, Phase};
use med::Outbid;
use others::Other;
pub use others::{Established, LEADING_NODES};
pub use resolved::ConfiguredPeer;
pub(crate) use tables::aggregate;
use tables::{Route, Tables};

/// Everything that the routes depend on.
#[derive(Debug, Clone, Copy)]
pub struct Input<'a> {
    /// This node.
    pub node: &'a NodeName,
    /// Pools and advertisements.
    pub configuration: &'a Configuration,
    /// The peers of all nodes.
    pub peers: &'a [ConfiguredPeer],
    /// The Services that hold addresses.
    pub services: &'a [Arc<Service>],
    /// The Nodes of the cluster.
    pub nodes: &'a BTreeMap<NodeName, Node>,
    /// The nodes whose speaker is ready and that are fit, according to the API server.
    pub serving: &'a BTreeSet<NodeName>,
    /// The established sessions of each node whose speaker is ready, according to the API server.
    pub sessions: &'a BTreeMap<&'a NodeName, &'a Established>,
    /// The new endpoints of `Local` Services.
    pub arriving: &'a Arriving,
    /// Addresses that are never announced.
    pub node_addresses: &'a NodeAddresses,
    /// See [`crate::api_server::not_ready`].
    pub api_servers_not_ready: &'a BTreeSet<NodeName>,
    /// How far this node has drained.
    pub phase: Phase,
    /// Sets the MED if `fastFailover.routes` is on.
    pub med_counter: MedCounter,
}

/// The routes that this node announces.
#[derive(Debug)]
pub struct Routes<'a> {
    /// The peers that select this node, each with its routes.
    pub peers: Vec<(&'a ConfiguredPeer, RouteTable)>,
    /// Every address that a BGP advertisement covers, ascending.
    pub addresses: Vec<Decision>,
}

/// This node's decision about one address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    /// The address.
    pub address: IpAddr,
    /// The Services that hold it.
    pub services: Few<ServiceName>,
    /// The names of the peers that should have a route to it, or why none should.
    pub peers: Result<Arc<[String]>, Reason>,
    /// Whether another node is eligible to announce it.
    pub has_other_node: bool,
    /// Whether fewer than [`LEADING_NODES`] nodes that announce it sort before this one by name.
    pub is_leading: bool,
}

/// Why no router has a route to an address over this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// A reason that layer 2 has too.
    Shared(Withheld),
    /// No peer of this node gets the advertisement and carries the address's family.
    NoPeer,
    /// No session that would carry the route is established.
    NoSession,
    /// Such sessions are established, but none of them can send the address's family.
    FamilyNotSent,
}

/// Computes the routes of every peer of this node.
#[must_use]
pub fn routes<'a>(input: &Input<'a>) -> Routes<'a> {
    let pools = Pools::new(input.configuration);
    let mut coverages = BTreeMap::new();
    let (mut announced, mut addresses) = (Vec::new(), Vec::new());
    for holding in holdings(input.services) {
        let Ok(pool) = pools.announcing(holding.address) else { continue };
        // The layer-2 election reports a node's own address, whatever the advertisements.
        if pools.node_with(holding.address, input.node_addresses).is_some() {
            continue;
        }
        let served = covering(input, pool, holding.served(Needs::UsableEndpoint));
        if served.is_empty() && covering(input, pool, holding.services()).is_empty() {
            continue;
        }
        let key = (served, Family::of(holding.address), holding.is_api_server(&input.configuration.settings));
        let coverage = coverages.entry(key).or_insert_with_key(|(served, family, is_api_server)| {
            Coverage::new(input, served, *family, *is_api_server)
        });
        let decision = decide(input, &holding, coverage);
        if decision.peers.is_ok() {
            announced.push(Route::new(&holding, Arc::clone(&coverage.advertisements)));
        }
        addresses.push(decision);
    }
    let peers = input.nodes.get(input.node).into_iter().flat_map(|node| peers_of(input, node));
    let graceful_shutdown = input.phase != Phase::Serving;
    let Configuration { bgp_advertisements, settings, .. } = input.configuration;
    let outbid = settings.fast_failover.routes.then(|| Outbid::new(input.med_counter, bgp_advertisements));
    let mut tables = Tables::new(bgp_advertisements, &announced, graceful_shutdown, outbid);
    let peers = peers.map(|peer| (peer, tables.for_peer(&peer.config.name))).collect();
    Routes { peers, addresses }
}

/// The indices of the advertisements that cover the pool and one of the Services.
fn covering<'s>(input: &Input<'_>, pool: &Pool, services: impl Iterator<Item = &'s Service> + Clone) -> Vec<usize> {
    let advertisements = input.configuration.bgp_advertisements.iter().enumerate();
    let covering = advertisements.filter(|(_, it)| covers((&it.pools, &it.service_selectors), pool, services.clone()));
    covering.map(|(index, _)| index).collect()
}

fn peers_of<'a>(input: &Input<'a>, node: &Node) -> impl Iterator<Item = &'a ConfiguredPeer> {
    input.peers.iter().filter(|peer| any_matches(&peer.node_selectors, &node.labels))
}

/// The effect of one set of advertisements on the addresses of one family. Many addresses share it.
struct Coverage<'a> {
    /// The indices of those that select this node.
    advertisements: Arc<[usize]>,
    /// This node's peers that get them, or why there are none.
    peers: Result<Arc<[String]>, Reason>,
    /// The other nodes that announce them, if their endpoints allow it.
    others: Vec<Other<'a>>,
    /// Why this node should leave the addresses to those nodes.
    step_back: Option<Withheld>,
}

impl<'a> Coverage<'a> {
    fn new(input: &Input<'a>, covering: &[usize], family: Family, is_api_server: bool) -> Self {
        let all = &input.configuration.bgp_advertisements;
        let selecting = |node: &Node| -> Vec<usize> {
            covering.iter().copied().filter(|index| any_matches(&all[*index].node_selectors, &node.labels)).collect()
        };
        let peers = |node: &Node| -> Vec<String> {
            let selecting = selecting(node);
            let gets = |peer: &&ConfiguredPeer| {
                peer.config.offers(family) && selecting.iter().any(|index| all[*index].is_for(&peer.config.name))
            };
            peers_of(input, node).filter(gets).map(|peer| peer.config.name.clone()).collect()
        };
        // Control-plane nodes have the exclude label, so it does not apply to the API server's address.
        let excluded = |node: &Node| !is_api_server && is_excluded(node, &input.configuration.settings);
        let is_not_ready = |name: &NodeName| is_api_server && input.api_servers_not_ready.contains(name);
        let can_announce = |node: &Node| !excluded(node) && !peers(node).is_empty();
        let others = input.nodes.iter().filter(|(name, node)| {
            *name != input.node && !node.network_unavailable && !is_not_ready(name) && can_announce(node)
        });
        let others = others.map(|(name, node)| Other { name, peers: peers(node) }).collect();
        let this = input.nodes.get(input.node);
        let withheld = |reason| Err(Reason::Shared(reason));
        let peers = match this {
            _ if covering.is_empty() => withheld(Withheld::NoEndpoints),
            None => withheld(Withheld::NodeUnknown),
            Some(node) if selecting(node).is_empty() => withheld(Withheld::NodeNotSelected),
            Some(node) if peers(node).is_empty() => Err(Reason::NoPeer),
            Some(_) if !input.nodes.values().any(can_announce) => withheld(Withheld::AllNodesExcluded),
            Some(node) if excluded(node) => withheld(Withheld::NodeExcluded),
            Some(node) => Ok(peers(node).into()),
        };
        let advertisements = this.map(selecting).unwrap_or_default().into();
        let step_back =
            is_not_ready(input.node).then_some(Withheld::ApiServerNotReady).or_else(|| step_back(input, is_api_server));
        Self { advertisements, peers, others, step_back }
    }
}

fn decide(input: &Input<'_>, holding: &Holding<'_>, coverage: &Coverage<'_>) -> Decision {
    let address = holding.address;
    let is_node_address = input.node_addresses.contains_key(&address);
    let mut has_other_node = !is_node_address && others::any_is_eligible(input, holding, &coverage.others);
    let peers = if is_node_address { Err(Reason::Shared(Withheld::AddressInUse)) } else { coverage.peers.clone() };
    let peers = peers.and_then(|peers| {
        if let Some(reason) = missing_endpoints(input, holding) {
            return Err(Reason::Shared(reason));
        }
        let cause = coverage.step_back;
        if !others::can_replace(input, holding, &coverage.others, &peers, cause.is_some()) {
            return Ok(peers);
        }
        has_other_node = true;
        Err(Reason::Shared(cause.unwrap_or(Withheld::NoLocalEndpoints)))
    });
    let is_leading = others::is_leading(input, holding, &coverage.others);
    Decision { address, services: holding.names(), peers, has_other_node, is_leading }
}

/// Why this node cannot serve the `Local` Services of the address.
fn missing_endpoints(input: &Input<'_>, holding: &Holding<'_>) -> Option<Withheld> {
    if holding.is_served_on(input.node) {
        return None;
    }
    let are_apart = holding.local().count() > 1 && !input.nodes.keys().any(|node| holding.is_served_on(node));
    Some(if are_apart { Withheld::NoCommonNode } else { Withheld::NoLocalEndpoints })
}

/// Why this node should leave its addresses to other nodes.
fn step_back(input: &Input<'_>, is_api_server: bool) -> Option<Withheld> {
    // A node rule forwards this address. The service proxy and the network plugin may need it before they can start.
    if is_api_server && input.configuration.settings.node_rules {
        return Some(Withheld::Draining).filter(|drain| input.phase == Phase::Withdrawn(*drain));
    }
    if let Phase::Withdrawn(reason) = input.phase { Some(reason) } else { None }
}

#[cfg(test)]
mod tests;
