//! The layer-2 election: picks the node that answers for each address, and this node's interfaces for it.
//!
//! [`elect`] is a pure function. It takes the live nodes that have a path ([`Cluster`]) and the necessary endpoints
//! ([`crate::eligibility`]), ranks them (`address`), and breaks ties by rendezvous hashing (`rendezvous`). Nodes with the
//! same facts pick the same owner, whatever the order of the input.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;

use resolved::paths::{Obstacle, Paths};

use crate::cluster::Cluster;
use crate::eligibility::{Holding, Needs, Withheld};
use crate::incremental::{AddressSet, SharedMap};
use crate::view::{Few, InterfaceName, NodeName, Pool, ServiceName, View};

mod address;
mod affinity;
mod explain;
mod node_address;
mod pod_nodes;
mod probers;
mod rendezvous;
mod unserved;

pub use explain::Explanations;
pub(super) use explain::explain;
pub use pod_nodes::PodNodes;
pub(super) use pod_nodes::find_pod_nodes;
pub(super) use unserved::find_unserved;
pub use unserved::{Cause, Unserved, UnservedByAddress};

use address::{Candidates, Elected};

/// What this node knows about the present use of the addresses that are to be elected.
#[derive(Debug, Clone, Default)]
pub struct Owners {
    /// The current owner of each address. Empty unless [`crate::view::Settings::addresses_stay`] is set.
    pub answering: BTreeMap<IpAddr, NodeName>,
    /// The addresses that have no flows yet, because their first pod has only just begun to serve.
    pub unused: BTreeSet<IpAddr>,
    /// The addresses that this node has been yielding for seconds, although it was elected.
    pub yielded: BTreeSet<IpAddr>,
}

/// The result of an election, from this node's point of view. A clone is cheap.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Announcements {
    /// Every address that a Service holds, except those that only BGP announces.
    pub addresses: SharedMap<IpAddr, AddressDecision>,
    /// Those that are this node's own, by `allowNodeAddresses`.
    pub own: AddressSet,
    /// The addresses of other nodes that this node [monitors](super::ownership#monitoring), each with its interfaces.
    pub monitored: SharedMap<IpAddr, Arc<[InterfaceName]>>,
    /// The addresses that this node probes for only because their routes wait, each with its interface.
    pub probed: SharedMap<IpAddr, InterfaceName>,
}

/// The election's result for one address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AddressDecision {
    /// The Services that hold it, by name.
    pub services: Few<ServiceName>,
    /// The node that answers for it; `None` if no node may.
    pub owner: Option<NodeName>,
    /// Whether this node is the owner, and if not, why.
    pub outcome: Outcome,
}

impl AddressDecision {
    /// Why no speaker of this cluster answers for the address; `None` if one does.
    #[must_use]
    pub fn unanswered(&self) -> Option<Withheld> {
        self.outcome.withheld().filter(|reason| self.owner.is_none() || *reason == Withheld::AnotherSpeaker)
    }
}

/// What this node does about one address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// This node answers.
    Announce {
        /// The interfaces that answer, sorted by name; at least one.
        interfaces: Arc<[InterfaceName]>,
        /// Whether the address is outside the subnets of those interfaces, so that clients need a route to it.
        off_subnet: bool,
    },
    /// This node does not answer, for this reason.
    Withheld(Withheld),
}

impl Outcome {
    /// The reason why this node does not answer; `None` if it does.
    #[must_use]
    pub fn withheld(&self) -> Option<Withheld> {
        match self {
            Self::Announce { .. } => None,
            Self::Withheld(reason) => Some(*reason),
        }
    }
}

impl Announcements {
    /// Whether this node answers for the address.
    #[must_use]
    pub fn announces(&self, address: IpAddr) -> bool {
        self.addresses.get(&address).is_some_and(|decision| decision.outcome.withheld().is_none())
    }

    /// The addresses that this node answers for.
    pub fn announced(&self) -> impl Iterator<Item = IpAddr> {
        self.addresses.iter().filter(|(_, decision)| decision.outcome.withheld().is_none()).map(|(address, _)| *address)
    }

    /// The interfaces on which this node answers for the address.
    #[must_use]
    pub fn interfaces(&self, address: IpAddr) -> &[InterfaceName] {
        match self.addresses.get(&address).map(|decision| &decision.outcome) {
            Some(Outcome::Announce { interfaces, .. }) => interfaces,
            Some(Outcome::Withheld(_)) | None => &[],
        }
    }

    /// Whether this node monitors the address on this interface.
    pub(super) fn monitors(&self, address: IpAddr, interface: &InterfaceName) -> bool {
        self.monitored.get(&address).is_some_and(|interfaces| interfaces.contains(interface))
    }

    /// Whether another node owns the address. A responder that still answers for it then hands it over instead of
    /// dropping it.
    pub(super) fn hands_over(&self, address: IpAddr) -> bool {
        self.addresses.get(&address).is_some_and(|it| it.owner.is_some() && it.outcome.withheld().is_some())
    }

    /// Repeats the election for these addresses.
    pub(super) fn elect(&mut self, view: &View, owners: &Owners, addresses: &[IpAddr]) {
        let mut election = Election { cluster: Cluster::new(view), owners, by_class: BTreeMap::new() };
        for &address in addresses {
            let bound = election.cluster.pools.node_with(address, &view.node_addresses);
            let mut monitored_on = None;
            let holding = election.cluster.holding(address);
            let decision = match (&holding, bound) {
                (None, _) => None,
                (Some(holding), Some(bound)) => Some(node_address::decide(view, holding, bound)),
                (Some(holding), None) => election.run(holding).map(|elected| {
                    monitored_on = elected.monitored_on;
                    AddressDecision { services: holding.names(), owner: elected.owner, outcome: elected.outcome }
                }),
            };
            let has_owner = decision.as_ref().is_some_and(|decision| decision.owner.is_some());
            let without_owner = if has_owner { None } else { holding };
            self.probed.set(address, without_owner.and_then(|it| probers::own_interface(&election.cluster, &it)));
            self.monitored.set(address, monitored_on);
            self.own.include(address, decision.is_some() && bound.is_some_and(|bound| bound.node == view.node));
            self.addresses.set(address, decision);
        }
    }

    /// How many addresses are withheld, by reason.
    #[must_use]
    pub fn withheld_counts(&self) -> BTreeMap<Withheld, usize> {
        let mut counts = BTreeMap::new();
        for reason in self.addresses.values().filter_map(|decision| decision.outcome.withheld()) {
            *counts.entry(reason).or_default() += 1;
        }
        counts
    }
}

/// Elects an owner for every address.
#[must_use]
pub fn elect(view: &View, owners: &Owners) -> Announcements {
    let mut announcements = Announcements::default();
    announcements.elect(view, owners, &Vec::from_iter(view.services.addresses()));
    announcements
}

struct Election<'a> {
    cluster: Cluster<'a>,
    owners: &'a Owners,
    by_class: BTreeMap<usize, Candidates<'a>>,
}

impl<'a> Election<'a> {
    /// `None` for an address that only BGP announces.
    fn run(&mut self, holding: &Holding<'_>) -> Option<Elected> {
        let pool = self.cluster.pools.announcing(holding.address);
        if pool.is_ok_and(|pool| self.is_bgp_only(holding, pool)) {
            return None;
        }
        let decided = pool.and_then(|pool| self.decide(holding, pool));
        Some(decided.unwrap_or_else(|reason| Elected {
            owner: None,
            outcome: Outcome::Withheld(reason),
            monitored_on: None,
        }))
    }

    /// Whether a BGP advertisement covers the address and no layer-2 advertisement does.
    fn is_bgp_only(&self, holding: &Holding<'_>, pool: &Pool) -> bool {
        if self.cluster.view.configuration.bgp_advertisements.is_empty() {
            return false;
        }
        let paths = self.cluster.paths(holding, pool, holding.services());
        paths.layer2.advertisements.is_empty() && !paths.bgp.advertisements.is_empty()
    }

    /// Returns the owner and this node's outcome, or else the reason that applies to every node.
    fn decide(&mut self, holding: &Holding<'_>, pool: &Pool) -> Result<Elected, Withheld> {
        let (cluster, address, served) = (&self.cluster, holding.address, holding.served(Needs::AnyEndpoint));
        let paths = cluster.paths(holding, pool, served.clone());
        if cluster.view.node_addresses.contains_key(&address) {
            return Err(Withheld::AddressInUse);
        } else if served.clone().next().is_none() {
            return Err(Withheld::NoEndpoints);
        } else if paths.layer2.advertisements.is_empty() {
            return Err(Withheld::NoAdvertisement);
        }
        let mut elect = |paths: Rc<Paths<'a>>| {
            let candidates = self.by_class.entry(paths.class);
            candidates.or_insert_with(|| Candidates::new(cluster, self.owners, paths, address)).elect(cluster, holding)
        };
        let elected = elect(Rc::clone(&paths));
        if elected.owner.is_some() {
            return Ok(elected);
        }

        if elect(cluster.paths_without_exclusion(holding, pool, served)).owner.is_some() {
            Err(Withheld::AllNodesExcluded)
        } else if has_pods_only_off_subnet(cluster, holding, &paths) {
            Err(Withheld::PodsOffSubnet)
        } else {
            Ok(elected)
        }
    }
}

/// Whether the address has `Local` Services, and all live nodes with their pods lack its subnet.
fn has_pods_only_off_subnet(cluster: &Cluster<'_>, holding: &Holding<'_>, paths: &Paths<'_>) -> bool {
    let nodes = cluster.nodes.iter().zip(&paths.layer2.nodes);
    let mut with_pods = nodes.filter(|(node, _)| node.is_alive() && holding.is_served_on(node.name)).peekable();
    holding.local().next().is_some()
        && with_pods.peek().is_some()
        && with_pods.all(|(_, path)| matches!(path, Err(Obstacle::OffSubnet)))
}

#[cfg(test)]
mod tests;
