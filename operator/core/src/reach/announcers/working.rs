//! Decides which paths serve clients, from what the cluster reports: nodes, carriers, sessions and the nodes of pods.
//!
//! A path counts unless a report says that it is broken, so a missing report makes the guard hold more, and not less.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ptr;
use std::rc::Rc;

use crds::speaker::{LocalEndpoints, Protocol};
use serde::{Deserialize, Serialize};

use super::{Announcement, Comparison, Holders, NodeState, Outlet, Speaker, Via};
use crate::address::Holdings;
use crate::cluster::Progress;
use crate::reach::Peer;
use crate::reach::compare::is_accepted_by_router;

/// What the speakers and the allocator know about single addresses and peers.
#[derive(Debug)]
pub(crate) struct PathReports<'a> {
    pod_nodes: BTreeMap<IpAddr, Rc<BTreeSet<String>>>,
    unasked: &'a BTreeSet<IpAddr>,
    unused: &'a BTreeSet<IpAddr>,
    new_passwords: &'a BTreeSet<String>,
}

impl<'a> PathReports<'a> {
    /// No host has asked the present owners of the `unasked` addresses for them. The change gives the peers in
    /// `new_passwords` another password.
    pub(crate) fn new(
        holdings: &'a Holdings,
        local_endpoints: &[LocalEndpoints],
        unasked: &'a BTreeSet<IpAddr>,
        new_passwords: &'a BTreeSet<String>,
    ) -> Self {
        let mut pod_nodes = BTreeMap::new();
        for entry in local_endpoints {
            let nodes = Rc::new(BTreeSet::from_iter(entry.nodes.iter().cloned()));
            for (address, _) in entry.ranges().flat_map(|range| holdings.by_address.range(range)) {
                pod_nodes.entry(*address).or_insert_with(|| Rc::clone(&nodes));
            }
        }
        Self { pod_nodes, unasked, unused: &holdings.unused, new_passwords }
    }
}

/// Everything about an address that decides which of its outlets work.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct AddressFacts {
    /// `None` unless the address has a `Local` Service.
    pod_nodes: Option<Rc<BTreeSet<String>>>,
    /// No client comes by ARP or NDP from outside the address's subnet.
    pub(super) has_no_off_subnet_client: bool,
}

/// Why an outlet serves no client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    NodeDown,
    NoPod,
    NoCarrier,
    NoRequest,
    NoSession,
}

impl Fault {
    /// Explains the loss of a place, to which only these nodes would lead.
    pub(super) fn explain(self, nodes: &str) -> String {
        let lack = match self {
            Self::NodeDown => "no speaker is up there",
            Self::NoPod => "the Service has externalTrafficPolicy: Local, and no pod there",
            Self::NoCarrier => "the interface has no carrier there",
            Self::NoRequest => "the address lies outside the subnets there",
            Self::NoSession => "the session is down there",
        };
        format!("only {nodes} would announce it, and {lack}")
    }
}

/// A subnet or router that an address would lose or gain. It is stored while the change is held.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Stake {
    pub(crate) address: IpAddr,
    pub(crate) place: String,
    /// Set if the place is lost only while this node owns the address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) node: Option<String>,
}

impl<'r> Comparison<'r> {
    pub(super) fn facts(&self, address: IpAddr, had: &Announcement<'_>) -> AddressFacts {
        let Some(reports) = self.reports else { return AddressFacts::default() };
        // A router asks again only when its cache expires, so a new owner's silence proves nothing, unless routes exist.
        let has_routes = had.ways.iter().any(|way| way.protocol() == Protocol::Bgp);
        AddressFacts {
            pod_nodes: reports.pod_nodes.get(&address).cloned(),
            has_no_off_subnet_client: reports.unused.contains(&address)
                || (has_routes && reports.unasked.contains(&address)),
        }
    }

    /// The part of an announcement that works, or may work.
    pub(super) fn working(
        &self,
        all: &Rc<Announcement<'r>>,
        address: IpAddr,
        facts: &AddressFacts,
    ) -> Rc<Announcement<'r>> {
        if self.reports.is_none() {
            return Rc::clone(all);
        }

        let (mut outlets, mut broken) = (Vec::new(), Vec::new());
        for outlet in &all.outlets {
            match self.fault(outlet, address, facts) {
                None => outlets.push(outlet.clone()),
                Some(fault) => broken.push((outlet.clone(), fault)),
            }
        }
        let ways = outlets.iter().map(|outlet| outlet.via.way()).collect();
        Rc::new(Announcement {
            advertisements: all.advertisements.clone(),
            ways,
            outlets,
            broken,
            paths: Rc::clone(&all.paths),
        })
    }

    /// A Service without any pod is guarded on all its nodes, because the pods may start on any of them.
    fn fault(&self, outlet: &Outlet<'_>, address: IpAddr, facts: &AddressFacts) -> Option<Fault> {
        let speaker = outlet.speaker;
        if speaker.state == NodeState::Down {
            return Some(Fault::NodeDown);
        }
        if facts.pod_nodes.as_ref().is_some_and(|nodes| !nodes.is_empty() && !nodes.contains(speaker.name)) {
            return Some(Fault::NoPod);
        }

        match outlet.via {
            Via::Interface(interface) if !speaker.has_carrier(interface.name) => Some(Fault::NoCarrier),
            Via::Interface(interface) if facts.has_no_off_subnet_client && !interface.is_on_link(address) => {
                Some(Fault::NoRequest)
            }
            Via::Peer(peer) if self.session(speaker, peer) == Some(Progress::Failing) => Some(Fault::NoSession),
            Via::Interface(_) | Via::UnknownInterface | Via::Peer(_) => None,
        }
    }

    /// The reported session of a node with a peer of either configuration. New settings have none yet.
    pub(super) fn session(&self, speaker: &Speaker<'_>, peer: &Peer<'_>) -> Option<Progress> {
        let same = self
            .old
            .nodes
            .reach
            .peers()
            .iter()
            .filter(|active| ptr::eq(*active, peer) || self.is_accepted(active, peer));
        same.filter_map(|active| speaker.sessions.get(active.name())).copied().next()
    }

    /// Whether the router of the `old` peer needs no change for the `new` one.
    pub(super) fn is_accepted(&self, old: &Peer<'_>, new: &Peer<'_>) -> bool {
        is_accepted_by_router(old, new)
            && self.reports.is_none_or(|reports| !reports.new_passwords.contains(new.name()))
    }

    /// Whether the reports show that either configuration would serve the place of a stake now. Only then can a
    /// comparison of the two say that the stake is safe.
    pub(crate) fn is_served(&self, stake: &Stake, holders: [&Holders<'_>; 2]) -> bool {
        let address = stake.address;
        let (facts, [had, has]) = self.announcements(address, holders);
        let serves = |outlet: &&Outlet<'_>| {
            outlet.via.place(address) == stake.place
                && facts.pod_nodes.as_ref().is_none_or(|nodes| !nodes.is_empty())
                && outlet.via.peer().is_none_or(|peer| self.session(outlet.speaker, peer).is_some())
        };
        let mut serving = had.outlets.iter().chain(&has.outlets).filter(serves);

        let mut all = has.outlets.iter().chain(has.broken.iter().map(|(outlet, _)| outlet));
        match stake.node.as_deref().filter(|node| all.any(|outlet| outlet.speaker.name == *node)) {
            Some(node) => serving.any(|outlet| outlet.speaker.name == node),
            None => serving.next().is_some(),
        }
    }
}

impl Speaker<'_> {
    fn has_carrier(&self, name: &str) -> bool {
        self.has_only_names
            || self.interfaces.iter().flatten().any(|(interface, _)| interface.name == name && interface.carrier)
    }
}
