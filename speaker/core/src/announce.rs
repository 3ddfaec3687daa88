//! View → Announcements: for every address that a Service holds, who answers for it, on which of this node's
//! interfaces we do, and for the rest why not.
//!
//! Rule: pools and advertisements say whether an address is announced at all
//! (`eligibility`), nodes and interfaces who could (`interfaces`), the election who does (`election`).
//! Invariant: nodes with equal facts name the same owner, and at most one; nothing here depends on the order of input.
//! Not here: how an address passes from one node to the next ([`crate::layer2`]).

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use crate::layer2::{Take, Wanted};
use crate::view::{Few, InterfaceName, NodeName, Service, ServiceName, View};

mod election;
mod eligibility;
mod interfaces;
mod judgement;
mod node_set;
mod withheld;

pub use withheld::Withheld;

use eligibility::{Cluster, Rules};
use interfaces::{Placements, Subnets};
use judgement::Case;

/// The number of the election rule of this release, carried in each member's record. There has been no other, so there is nothing
/// to choose and nobody reads it yet. A release that elects otherwise takes the next number, and elects by this rule for as long as a
/// member says 1.
pub const ELECTION_RULE: u32 = 1;

/// What this node says, and for everything else why not.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Announcements {
    /// Every address that a Service holds, with the verdict on it.
    pub addresses: BTreeMap<IpAddr, Verdict>,
}

/// The verdict on one address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// The Services that hold it, by name.
    pub services: Few<ServiceName>,
    /// The node that answers for it, this one or another; `None` when nobody may.
    pub owner: Option<NodeName>,
    /// Whether this node is the owner, and why not.
    pub outcome: Outcome,
}

/// What this node does about one address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// It answers.
    Announce {
        /// The interfaces on which it answers, by name; at least one. Shared: equal lists are one.
        interfaces: Arc<[InterfaceName]>,
        /// Whether the address is in no subnet of those interfaces: clients need a route to it.
        off_subnet: bool,
    },
    /// It is silent, for this reason.
    Withheld(Withheld),
}

impl Outcome {
    /// The reason for silence, `None` when this node answers.
    #[must_use]
    pub fn withheld(&self) -> Option<Withheld> {
        match self {
            Self::Announce { .. } => None,
            Self::Withheld(reason) => Some(*reason),
        }
    }
}

impl Announcements {
    /// What each interface is to answer for. An interface that is not named has nothing to answer (give its responder
    /// [`Announcements::handed_over`] with an empty set all the same).
    #[must_use]
    pub fn wanted(&self) -> BTreeMap<InterfaceName, Wanted> {
        let handed_over = self.handed_over();
        let mut answers: BTreeMap<&InterfaceName, Vec<_>> = BTreeMap::new();
        for (address, verdict) in &self.addresses {
            let Outcome::Announce { interfaces, .. } = &verdict.outcome else { continue };
            interfaces.iter().for_each(|name| answers.entry(name).or_default().push((*address, Take::AtOnce)));
        }
        let wanted = |answer| Wanted { answer: BTreeMap::from_iter(answer), hand_over: Arc::clone(&handed_over) };
        answers.into_iter().map(|(name, answer)| (name.clone(), wanted(answer))).collect()
    }

    /// The addresses that another node answers for: one of them that a responder of ours still answers is handed over
    /// rather than dropped.
    #[must_use]
    pub fn handed_over(&self) -> Arc<BTreeSet<IpAddr>> {
        let others = self
            .addresses
            .iter()
            .filter(|(_, verdict)| verdict.owner.is_some() && matches!(verdict.outcome, Outcome::Withheld(_)));
        Arc::new(others.map(|(address, _)| *address).collect())
    }

    /// How many addresses are withheld, by reason.
    #[must_use]
    pub fn withheld_counts(&self) -> BTreeMap<Withheld, usize> {
        let mut counts = BTreeMap::new();
        for reason in self.addresses.values().filter_map(|verdict| verdict.outcome.withheld()) {
            *counts.entry(reason).or_default() += 1;
        }
        counts
    }
}

/// Decides what this node says.
#[must_use]
pub fn announce(view: &View) -> Announcements {
    let cluster = Cluster::new(view);
    let rules = Rules::new(view, &cluster);
    let subnets = Subnets::new(&cluster);
    let mut placements = Placements::default();
    let holdings = holdings(&view.services);
    // Collected and not inserted one by one: in their order that leaves a tree half empty.
    let addresses = holdings.chunk_by(|one, next| one.0 == next.0).filter_map(|partners| {
        let address = partners.first()?.0;
        let services: Few<&Service> = partners.iter().map(|(_, service)| *service).collect();
        let case = Case { address, services: &services, cluster: &cluster, rules: &rules };
        let (owner, outcome) = match case.judge(&subnets, &mut placements) {
            Ok(decided) => decided,
            Err(reason) => (None, Outcome::Withheld(reason)),
        };
        let services = services.iter().map(|service| service.name.clone()).collect();
        Some((address, Verdict { services, owner, outcome }))
    });
    Announcements { addresses: addresses.collect() }
}

/// Every address with each Service that holds it, by address and name, each once. One block: ten thousand small ones, freed a moment later,
/// would leave holes among what stays.
fn holdings(services: &[Arc<Service>]) -> Vec<(IpAddr, &Service)> {
    let mut holdings = Vec::with_capacity(services.len());
    for service in services {
        holdings.extend(service.addresses.iter().map(|address| (*address, &**service)));
    }
    holdings.sort_by_key(|&(address, service)| (address, &service.name));
    holdings.dedup_by_key(|&mut (address, service)| (address, &service.name));
    holdings
}

#[cfg(test)]
mod tests;
