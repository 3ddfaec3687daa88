//! The routes that each peer of this node should have, and why an address has none.
//!
//! Every eligible node announces; there is no election. A node that is [unfit](crate::fitness), or has only
//! new or terminating endpoints of a `Local` Service stays back, unless its route is the last one that works.
//! Membership changes only the MED and the ranks of other nodes, so a lost heartbeat cannot withdraw a route.
//! A new address in the nodes' subnets gets no route until the operator has seen its conflict probe pass.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use resolved::paths::{Obstacle, Paths};

use super::table::RouteTable;
use crate::cluster::Cluster;
use crate::eligibility::{Holding, Needs, Prospect, Withheld};
use crate::incremental::{SharedMap, Tracker};
use crate::layer2::announcer::{ConflictProbe, ConflictProbes};
pub use crate::nodes::lives::StaleSessions;
use crate::view::{Configuration, Few, MedCounter, ServiceName, View, any_matches};

mod drain;
mod med;
mod others;
mod tables;

pub use drain::{DRAIN_WAIT, Drain, Phase};
use med::Outbid;
pub use others::LEADING_NODES;
use others::Others;
pub use resolved::ConfiguredPeer;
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
    /// See [`crate::fitness::Assessment::is_starting`].
    pub is_starting: bool,
    /// The results of this node's conflict probes.
    pub probes: &'a ConflictProbes,
    /// Sets the MED if `fastFailover.routes` is on.
    pub med_counter: MedCounter,
}

/// The routes that this node announces.
#[derive(Debug)]
pub struct Routes<'a> {
    /// The peers that select this node, each with its routes.
    pub peers: Vec<(&'a ConfiguredPeer, RouteTable)>,
    /// Every address that a BGP advertisement covers.
    pub addresses: Decisions,
}

/// The decision about each address.
pub type Decisions = SharedMap<IpAddr, Decision>;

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
    /// Whether a layer-2 advertisement covers it too.
    pub has_layer2: bool,
}

/// Why no router has a route to an address over this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// A reason that layer 2 has too.
    Shared(Withheld),
    /// No peer of this node gets the advertisement and carries the address's family.
    NoPeer,
    /// The routes wait for a conflict probe. A node that has sent it knows its result.
    Tentative(Option<ConflictProbe>),
    /// No session that would carry the route is established.
    NoSession,
    /// Such sessions are established, but none of them can send the address's family.
    FamilyNotSent,
}

/// Keeps the routes of every peer of this node up to date.
#[derive(Debug, Default)]
pub struct Selection {
    tracker: Tracker<Context>,
    probes: ConflictProbes,
    decisions: Decisions,
    announced: SharedMap<IpAddr, Route>,
    /// The distinct paths so far, so that addresses of different passes share their lists.
    own_paths: BTreeSet<OwnPath>,
    tables: Tables,
    /// The inputs for which `tables` holds.
    basis: Option<(Arc<Configuration>, MedCounter)>,
}

/// The inputs whose change concerns every address.
#[derive(Debug, PartialEq)]
struct Context {
    is_api_server_failing: bool,
    stale: StaleSessions,
    phase: Phase,
    is_starting: bool,
    med_counter: MedCounter,
}

impl Selection {
    /// Evaluates the addresses that have changed since the last call, and returns all routes.
    pub fn routes<'a>(&mut self, input: &Input<'a>) -> Routes<'a> {
        let Input { view, is_api_server_failing, stale, phase, is_starting, probes, med_counter } = *input;
        let Configuration { bgp_advertisements: advertisements, peers, settings, .. } = &*view.configuration;
        let context = Context { is_api_server_failing, stale: stale.clone(), phase, is_starting, med_counter };
        let changes = self.tracker.changes(view, context).and(self.probes.follow(probes));
        let is_current = |(configuration, counter): &(_, _)| {
            Arc::ptr_eq(configuration, &view.configuration) && *counter == med_counter
        };
        if !self.basis.as_ref().is_some_and(is_current) {
            (self.basis, self.own_paths) = (Some((Arc::clone(&view.configuration), med_counter)), BTreeSet::new());
            let outbid = settings.fast_failover.routes.then(|| Outbid::new(med_counter, advertisements));
            self.tables = Tables::new(outbid);
        }
        let (cluster, mut by_class) = (LazyCell::new(|| Cluster::new(view)), BTreeMap::new());
        let mut own_path = |paths: &Paths<'_>| {
            let shared = || {
                let new = OwnPath::new(&cluster, paths)?;
                self.own_paths.insert(new.clone());
                Ok(self.own_paths.get(&new).cloned().unwrap_or(new))
            };
            by_class.entry(paths.class).or_insert_with(shared).clone()
        };
        for address in changes.addresses {
            let (decision, route) = evaluate(input, &cluster, &mut own_path, address).unzip();
            self.decisions.set(address, decision);
            self.announced.set(address, route.flatten());
        }
        let node = view.nodes.get(&view.node);
        let peers = peers.iter().filter(|peer| node.is_some_and(|it| any_matches(&peer.node_selectors, &it.labels)));
        let peers = peers.map(|peer| (peer, self.tables.for_peer(&peer.config.name, advertisements, &self.announced)));
        Routes { peers: peers.collect(), addresses: self.decisions.clone() }
    }
}

/// The decision about an address of BGP, and its route if this node announces it.
fn evaluate(
    input: &Input<'_>,
    cluster: &Cluster<'_>,
    own_path: impl FnOnce(&Paths<'_>) -> Result<OwnPath, Reason>,
    address: IpAddr,
) -> Option<(Decision, Option<Route>)> {
    let (holding, pool) = (&cluster.holding(address)?, cluster.pools.announcing(address).ok()?);
    let covering = cluster.paths(holding, pool, holding.services());
    // The layer-2 election reports a node's own address, whatever the advertisements.
    if covering.bgp.advertisements.is_empty() || cluster.pools.node_with(address, &input.view.node_addresses).is_some()
    {
        return None;
    }
    let paths = &cluster.paths(holding, pool, holding.served(Needs::UsableEndpoint));
    let own = &own_path(paths);
    let decision = decide(input, &Others { cluster, holding, paths }, own, !covering.layer2.advertisements.is_empty());
    let own = own.as_ref().ok().filter(|_| decision.peers.is_ok());
    let route = own.map(|own| Route::new(holding, Arc::clone(&own.advertisements), input.phase, phase(input, holding)));
    Some((decision, route))
}

/// This node's phase for one address. A node that is taken out goes on serving the addresses that work through it.
fn phase(&Input { view, phase, .. }: &Input<'_>, holding: &Holding<'_>) -> Phase {
    let own_pods = view.taken_out.get(&view.node).filter(|_| phase == Phase::Withdrawn(Withheld::NodeNotForwarding));
    if own_pods.is_some_and(|it| holding.prospect(&view.node, *it) != Prospect::Fails) { Phase::Serving } else { phase }
}

/// This node's path for the addresses of one class, which share its lists.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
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
            Some(Err(Obstacle::NoPeer | Obstacle::NoInterface | Obstacle::OffSubnet)) => Err(Reason::NoPeer),
            Some(Err(Obstacle::Excluded)) if paths.bgp.iter().next().is_none() => withheld(Withheld::AllNodesExcluded),
            Some(Err(Obstacle::Excluded)) => withheld(Withheld::NodeExcluded),
            Some(Ok(routers)) => Ok(Self {
                advertisements: routers.advertisements.as_slice().into(),
                peers: routers.peers.iter().map(|peer| peer.config.name.clone()).collect(),
            }),
        }
    }
}

fn decide(input: &Input<'_>, others: &Others<'_, '_>, own: &Result<OwnPath, Reason>, has_layer2: bool) -> Decision {
    let holding = others.holding;
    let is_node_address = input.view.node_addresses.contains_key(&holding.address);
    let awaits_probe = others.cluster.awaits_probe(holding);
    let mut has_other_node = !is_node_address && !awaits_probe && others.any_is_eligible();
    let cause = step_back(input, holding);
    let peers = match own {
        _ if is_node_address => Err(Reason::Shared(Withheld::AddressInUse)),
        _ if awaits_probe => Err(Reason::Tentative(input.probes.get(&holding.address).copied())),
        Err(reason) => Err(*reason),
        Ok(_) if !holding.is_served_on(&input.view.node) => Err(Reason::Shared(Withheld::NoLocalEndpoints)),
        Ok(_) if others.can_replace(cause, input) => {
            has_other_node = true;
            Err(Reason::Shared(cause.unwrap_or(Withheld::NoLocalEndpoints)))
        }
        Ok(own) => Ok(Arc::clone(&own.peers)),
    };
    Decision {
        address: holding.address,
        services: holding.names(),
        peers,
        has_other_node,
        is_leading: others.is_leading(),
        has_layer2,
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
    if let Phase::Withdrawn(reason) = phase(input, holding) { Some(reason) } else { None }
}

#[cfg(test)]
mod tests;
