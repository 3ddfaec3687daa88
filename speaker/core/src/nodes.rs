//! The table of nodes: ranks each node as serving, deferring, broken or dead, with the cause.
//!
//! Layer 2, BGP, the probes and the node rules learn about a node only from its [`NodeState`], so they agree on which
//! nodes work. A row joins the Node, the [member](member_table) and the operator's list of taken-out nodes. [`Nodes`]
//! builds the table, and is the only place that remembers the past of other nodes: see [`lives`].

use std::net::IpAddr;

use resolved::Family;
use serde::{Deserialize, Serialize};

use crate::eligibility::{Arriving, EndpointState, Holding, Prospect};
use crate::view::{Availability, Cause, Liveness, MemberRecord, Node, NodeFault, NodeName, Sessions, View};

mod hold_down;
pub mod lives;
pub mod member_table;
mod observation;
mod own_record;
mod tracker;

pub use observation::{Observation, OwnFacts};
pub use tracker::{NodeHistory, Nodes, Table};

/// How well a node can carry traffic, from best to worst. A node that is not dead remains a last resort.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rank {
    /// The node forwards, and takes addresses.
    Serving,
    /// The node forwards, but leaves its addresses to serving nodes: see [`Availability::HoldDown`]. It keeps its routes,
    /// because membership never withdraws one.
    HoldDown,
    /// The node forwards, but leaves its addresses to serving nodes: see [`Availability::Draining`].
    Draining,
    /// The node's speaker runs, but the node may not forward.
    Broken(Cause),
    /// The node has no live speaker.
    Dead(Death),
}

/// Why a node has no live speaker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Death {
    /// No speaker has been seen there. The node and its pods may work.
    NoSpeaker,
    /// Its speaker has fallen silent, and this node hears no other that could confirm a death.
    Lost,
    /// Its speaker was declared dead, or has left.
    Down,
}

/// One row of the table.
#[derive(Debug, Clone, Copy)]
pub struct NodeState<'a> {
    /// The node's name.
    pub name: &'a NodeName,
    /// Its rank.
    pub rank: Rank,
    /// Its speaker's record, which every node has that is not dead.
    pub record: Option<&'a MemberRecord>,
    pub(crate) node: Option<&'a Node>,
    availability: &'a Availability,
    sessions: Option<&'a Sessions>,
}

impl View {
    /// The row of one node.
    #[must_use]
    pub fn node_state<'a>(&'a self, name: &'a NodeName) -> NodeState<'a> {
        let member = self.members.get(name);
        let mut state = NodeState {
            name,
            rank: Rank::Serving,
            record: member.and_then(|it| it.record.as_deref()),
            node: self.nodes.get(name),
            availability: member.map_or(&Availability::Ready, |it| &it.availability),
            sessions: self.sessions.get(name),
        };
        let reported_fault = state.record.and_then(MemberRecord::broken_by);
        state.rank = match member.map(|it| &it.liveness) {
            Some(Liveness::Dead) => Rank::Dead(Death::Down),
            Some(Liveness::Lost) => Rank::Dead(Death::Lost),
            None | Some(Liveness::Unreachable) => Rank::Dead(Death::NoSpeaker),
            _ if state.record.is_none() => Rank::Dead(Death::NoSpeaker),
            _ if self.taken_out.contains_key(name) => Rank::Broken(Cause::NotForwarding),
            _ if let Some(cause) = reported_fault => Rank::Broken(cause),
            _ if state.is_network_unavailable() => Rank::Broken(Cause::Network),
            _ if state.is_draining() => Rank::Draining,
            _ if state.availability.defers_all() => Rank::HoldDown,
            Some(Liveness::Alive { .. }) => Rank::Serving,
        };
        state
    }

    /// The rows of the nodes that are not dead, by name, each with its record.
    pub fn live_nodes(&self) -> impl Iterator<Item = (NodeState<'_>, &MemberRecord)> + Clone {
        let live = self.members.keys().map(|name| self.node_state(name)).filter(NodeState::is_alive);
        live.filter_map(|state| Some((state, state.record?)))
    }
}

impl NodeState<'_> {
    pub(crate) fn is_alive(&self) -> bool {
        !matches!(self.rank, Rank::Dead(_))
    }

    /// Whether the node's pods have probably died with its speaker.
    pub(crate) fn is_down(&self) -> bool {
        matches!(self.rank, Rank::Dead(Death::Lost | Death::Down))
    }

    /// Whether the pods that the EndpointSlices list on the node are probably gone, also after its boot.
    pub(crate) fn has_lost_pods(&self) -> bool {
        self.is_down() || self.is_booting()
    }

    fn is_booting(&self) -> bool {
        self.record.is_some_and(|record| record.fault == Some(NodeFault::Booting))
    }

    /// The state of the node's endpoints of an address. Those of a booting node count as terminating at best: the
    /// EndpointSlices or its service proxy may still have the pods from before its boot.
    pub(crate) fn endpoint_state(&self, holding: &Holding<'_>, arriving: &Arriving) -> EndpointState {
        let state = holding.endpoint_state(self.name, arriving);
        if self.is_booting() && holding.local().next().is_some() {
            return state.max(EndpointState::Terminating);
        }
        state
    }

    /// Whether the node forwards, and means to keep its routes.
    pub(crate) fn is_fit(&self) -> bool {
        matches!(self.rank, Rank::Serving | Rank::HoldDown)
    }

    pub(crate) fn is_taken_out(&self) -> bool {
        self.rank == Rank::Broken(Cause::NotForwarding)
    }

    /// Whether the node's record shows that it is broken. The election waits for that, because it must not depend on
    /// when each speaker hears from the API server.
    pub(crate) fn reports_fault(&self) -> bool {
        self.record.is_some_and(|record| record.broken_by().is_some())
    }

    /// Whether an address works through the node, according to its record.
    pub(crate) fn prospect(&self, holding: &Holding<'_>) -> Prospect {
        match self.record.and_then(|record| record.own_pods) {
            Some(own_pods) => holding.prospect(self.name, own_pods),
            None if self.reports_fault() => Prospect::Fails,
            None => Prospect::Works,
        }
    }

    pub(crate) fn is_network_unavailable(&self) -> bool {
        self.node.is_some_and(|node| node.network_unavailable)
    }

    pub(crate) fn is_api_server_failing(&self) -> bool {
        self.record.is_some_and(|record| record.api_server_not_ready)
    }

    /// Whether the node leaves this address to others. A serving node does so in a hold-down on some subnets.
    pub(crate) fn defers(&self, address: IpAddr) -> bool {
        self.availability.defers(address)
    }

    /// See [`MemberRecord::stays_with_pods`].
    pub(crate) fn stays_with_pods(&self) -> bool {
        self.record.is_some_and(|record| record.stays_with_pods)
    }

    /// Whether the node drains, also if it is broken.
    pub(crate) fn is_draining(&self) -> bool {
        *self.availability == Availability::Draining
    }

    /// Whether the node leaves all addresses to others, also if it is broken.
    pub(crate) fn defers_all(&self) -> bool {
        self.availability.defers_all()
    }

    /// Whether the node's session with a peer is established and can send this family.
    pub(crate) fn sends(&self, peer: &str, family: Family) -> bool {
        self.sessions.and_then(|it| it.established.get(peer)).is_some_and(|families| families.contains(&family))
    }

    /// See [`Sessions::awaits_turn`].
    pub(crate) fn awaits_turn(&self) -> bool {
        self.sessions.is_some_and(|it| it.awaits_turn)
    }

    /// Whether Kubernetes shows a ready speaker on the node. A speaker whose pod ends is about to close its sessions.
    pub(crate) fn has_ready_pod(&self) -> bool {
        self.sessions.is_some_and(|it| it.is_pod_ready)
    }
}

#[cfg(test)]
mod tests;
