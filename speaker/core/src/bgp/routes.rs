//! The routes that each peer of this node should have, and why an address has none.
//!
//! Every eligible node announces; there is no election. A node that is [unfit](crate::fitness), or has only
//! new or terminating endpoints of a `Local` Service stays back, unless its route is the last one that works.
//! Membership changes only the MED and the ranks of other nodes, so a lost heartbeat cannot withdraw a route.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use resolved::paths::{Obstacle, Paths};

use super::table::RouteTable;
use crate::cluster::Cluster;
use crate::eligibility::{Holding, Needs, Withheld, holdings};
use crate::view::{Configuration, Few, MedCounter, ServiceName, View, any_matches};

mod drain;
mod med;
mod others;
mod stale;
mod tables;

pub use drain::{DRAIN_WAIT, Drain, Phase};
use med::Outbid;
pub use others::LEADING_NODES;
use others::Others;
pub use resolved::ConfiguredPeer;
pub use stale::StaleSessions;
pub(crate) use tables::aggregate;
use tables::{Route, Tables};

/// Everything that the routes depend on.
#[derive(Debug, Clone, Copy)]
pub struct Input<'a> {
    /// The cluster.
    pub view: &'a View,
    /// Whether the API server on this node fails its readiness check.
    pub is_api_server_failing: bool,
    /// The nodes whose sessions this node must not count on.
    pub stale: &'a StaleSessions,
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
    let (view, cluster) = (input.view, Cluster::new(input.view));
    let mut own_paths = BTreeMap::new();
    let (mut announced, mut addresses) = (Vec::new(), Vec::new());
    for holding in holdings(&view.services) {
        let Ok(pool) = cluster.pools.announcing(holding.address) else { continue };
        // The layer-2 election reports a node's own address, whatever the advertisements.
        if cluster.pools.node_with(holding.address, &view.node_addresses).is_some() {
            continue;
        }
        let paths = cluster.paths(&holding, pool, holding.served(Needs::UsableEndpoint));
        if paths.bgp.advertisements.is_empty()
            && cluster.paths(&holding, pool, holding.services()).bgp.advertisements.is_empty()
        {
            continue;
        }
        let own = own_paths.entry(paths.class).or_insert_with(|| OwnPath::new(&cluster, &paths));
        let decision = decide(input, &Others { cluster: &cluster, holding: &holding, paths: &paths }, own);
        if let (Ok(own), Ok(_)) = (own, &decision.peers) {
            announced.push(Route::new(&holding, Arc::clone(&own.advertisements)));
        }
        addresses.push(decision);
    }
    let Configuration { bgp_advertisements, peers, settings, .. } = &*view.configuration;
    let node = view.nodes.get(&view.node);
    let peers = peers.iter().filter(|peer| node.is_some_and(|node| any_matches(&peer.node_selectors, &node.labels)));
    let graceful_shutdown = input.phase != Phase::Serving;
    let outbid = settings.fast_failover.routes.then(|| Outbid::new(input.med_counter, bgp_advertisements));
    let mut tables = Tables::new(bgp_advertisements, &announced, graceful_shutdown, outbid);
    let peers = peers.map(|peer| (peer, tables.for_peer(&peer.config.name))).collect();
    Routes { peers, addresses }
}

/// This node's path for the addresses of one class, which share its lists.
struct OwnPath {
    advertisements: Arc<[usize]>,
    peers: Arc<[String]>,
}

impl OwnPath {
    fn new(cluster: &Cluster<'_>, paths: &Paths<'_>) -> Result<Self, Reason> {
        let withheld = |reason| Err(Reason::Shared(reason));
        match cluster.me.map(|me| &paths.bgp.nodes[me]) {
            _ if paths.bgp.advertisements.is_empty() => withheld(Withheld::NoEndpoints),
            None => withheld(Withheld::NodeUnknown),
            Some(Err(Obstacle::NotSelected)) => withheld(Withheld::NodeNotSelected),
            Some(Err(Obstacle::NoPeer | Obstacle::NoInterface)) => Err(Reason::NoPeer),
            Some(Err(Obstacle::Excluded)) if paths.bgp.iter().next().is_none() => withheld(Withheld::AllNodesExcluded),
            Some(Err(Obstacle::Excluded)) => withheld(Withheld::NodeExcluded),
            Some(Ok(routers)) => Ok(Self {
                advertisements: routers.advertisements.as_slice().into(),
                peers: routers.peers.iter().map(|peer| peer.config.name.clone()).collect(),
            }),
        }
    }
}

fn decide(input: &Input<'_>, others: &Others<'_, '_>, own: &Result<OwnPath, Reason>) -> Decision {
    let Others { cluster, holding, .. } = others;
    let is_node_address = input.view.node_addresses.contains_key(&holding.address);
    let mut has_other_node = !is_node_address && others.any_is_eligible();
    let cause = step_back(input, holding);
    let peers = match (own, cluster.missing_endpoints(holding)) {
        _ if is_node_address => Err(Reason::Shared(Withheld::AddressInUse)),
        (Err(reason), _) => Err(*reason),
        (Ok(_), Some(reason)) => Err(Reason::Shared(reason)),
        (Ok(_), None) if others.can_replace(cause, input.stale) => {
            has_other_node = true;
            Err(Reason::Shared(cause.unwrap_or(Withheld::NoLocalEndpoints)))
        }
        (Ok(own), None) => Ok(Arc::clone(&own.peers)),
    };
    Decision {
        address: holding.address,
        services: holding.names(),
        peers,
        has_other_node,
        is_leading: others.is_leading(),
    }
}

/// Why this node should leave the address to other nodes.
fn step_back(input: &Input<'_>, holding: &Holding<'_>) -> Option<Withheld> {
    let settings = &input.view.configuration.settings;
    let is_api_server = holding.is_api_server(settings);
    if is_api_server && input.is_api_server_failing {
        return Some(Withheld::ApiServerNotReady);
    }
    // A node rule forwards this address. The service proxy and the network plugin may need it before they can start.
    if is_api_server && settings.node_rules {
        return Some(Withheld::Draining).filter(|drain| input.phase == Phase::Withdrawn(*drain));
    }
    if let Phase::Withdrawn(reason) = input.phase { Some(reason) } else { None }
}

#[cfg(test)]
mod tests;
