//! The layer-2 election: picks the node that answers for each address, and this node's interfaces for it.
//!
//! [`elect`] is a pure function. It applies the conditions that layer 2 shares with BGP ([`crate::eligibility`]), keeps
//! the nodes that are alive and selected (`candidates`) and have a suitable interface (`interfaces`), and picks one by
//! rendezvous hashing (`rendezvous`). Nodes with the same facts pick the same owner, whatever the order of the input.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use crate::eligibility::{Holding, Pools, Withheld, covers, holdings};
use crate::fitness;
use crate::layer2::{Take, Wanted};
use crate::view::{Configuration, Few, InterfaceName, NodeName, Pool, ServiceName, View};

mod address;
mod candidates;
mod explain;
mod interfaces;
mod node_address;
mod node_set;
mod rendezvous;
mod unserved;

pub use explain::explain;
pub use unserved::{Cause, Unserved, unserved};

use address::Ballot;
use candidates::{Cluster, Rules};
pub(crate) use interfaces::may_answer_off_subnet;
use interfaces::{Placements, Subnets};

/// The version of the election rule, which each member's record carries. There has only been one, so nothing reads it
/// yet. A release that changes the election must take the next number, and keep using this rule for as long as any
/// member reports 1.
pub const ELECTION_RULE: u32 = 1;

/// The result of an election, from this node's point of view.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Announcements {
    /// Every address that a Service holds, except those that only BGP announces.
    pub addresses: BTreeMap<IpAddr, AddressDecision>,
    /// Those that are this node's own, by `allowNodeAddresses`, ascending.
    pub own: Vec<IpAddr>,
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
        /// The interfaces that answer, sorted by name; at least one. Equal lists share one allocation.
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
    /// Names this node's fault, also during a hold-down. The election reads only its record, which carries no cause.
    pub(super) fn with_cause(mut self, cause: Option<fitness::Cause>) -> Self {
        if let Some(fault) = cause.filter(|cause| *cause != fitness::Cause::Draining) {
            let unfit = self
                .addresses
                .values_mut()
                .filter(|it| matches!(it.outcome.withheld(), Some(Withheld::KubeProxyUnhealthy | Withheld::Draining)));
            unfit.for_each(|decision| decision.outcome = Outcome::Withheld(fault.reason()));
        }
        self
    }

    /// Whether this node answers for the address.
    #[must_use]
    pub fn announces(&self, address: IpAddr) -> bool {
        self.addresses.get(&address).is_some_and(|decision| decision.outcome.withheld().is_none())
    }

    /// The addresses that this node answers for.
    pub fn announced(&self) -> impl Iterator<Item = IpAddr> {
        self.addresses.iter().filter(|(_, decision)| decision.outcome.withheld().is_none()).map(|(address, _)| *address)
    }

    /// The addresses of each interface that has any. The responders of the other interfaces still need
    /// [`Announcements::handed_over`].
    #[must_use]
    pub fn wanted(&self) -> BTreeMap<InterfaceName, Wanted> {
        let handed_over = self.handed_over();
        let mut answers: BTreeMap<&InterfaceName, Vec<_>> = BTreeMap::new();
        for (address, decision) in &self.addresses {
            let Outcome::Announce { interfaces, .. } = &decision.outcome else { continue };
            interfaces.iter().for_each(|name| answers.entry(name).or_default().push((*address, Take::AtOnce)));
        }
        let wanted = |answer| Wanted { answer: BTreeMap::from_iter(answer), hand_over: Arc::clone(&handed_over) };
        answers.into_iter().map(|(name, answer)| (name.clone(), wanted(answer))).collect()
    }

    /// The addresses that another node owns. A responder that still answers for one of them hands it over instead of
    /// dropping it.
    #[must_use]
    pub fn handed_over(&self) -> Arc<BTreeSet<IpAddr>> {
        let others = self.addresses.iter().filter(|(_, it)| it.owner.is_some() && it.outcome.withheld().is_some());
        Arc::new(others.map(|(address, _)| *address).collect())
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
pub fn elect(view: &View) -> Announcements {
    let cluster = Cluster::new(view);
    let rules = Rules::new(view, &cluster);
    let subnets = Subnets::new(&cluster);
    let mut placements = Placements::default();
    let pools = Pools::new(&view.configuration);
    let mut own = Vec::new();
    // Collected in bulk: inserting sorted keys one by one would leave the tree's nodes half empty.
    let addresses = holdings(&view.services).filter_map(|holding| {
        if let Some(bound) = pools.node_with(holding.address, &view.node_addresses) {
            own.extend((bound.node == view.node).then_some(holding.address));
            return Some((holding.address, node_address::decide(view, &holding, bound)));
        }
        let pool = pools.announcing(holding.address);
        if pool.is_ok_and(|pool| is_bgp_only(&view.configuration, pool, &holding)) {
            return None;
        }
        let decided = pool.and_then(|pool| {
            let node_addresses = &view.node_addresses;
            let is_api_server = holding.is_api_server(&view.configuration.settings);
            let ballot =
                Ballot { holding: &holding, pool, is_api_server, node_addresses, cluster: &cluster, rules: &rules };
            ballot.evaluate(&subnets, &mut placements)
        });
        let (owner, outcome) = decided.unwrap_or_else(|reason| (None, Outcome::Withheld(reason)));
        Some((holding.address, AddressDecision { services: holding.names(), owner, outcome }))
    });
    Announcements { addresses: addresses.collect(), own }
}

/// Whether a BGP advertisement covers the address and no layer-2 advertisement does.
fn is_bgp_only(configuration: &Configuration, pool: &Pool, holding: &Holding<'_>) -> bool {
    let mut bgp = configuration.bgp_advertisements.iter();
    let mut layer2 = configuration.l2_advertisements.iter();
    bgp.any(|it| covers((&it.pools, &it.service_selectors), pool, holding.services()))
        && !layer2.any(|it| covers((&it.pools, &it.service_selectors), pool, holding.services()))
}

#[cfg(test)]
mod tests;
