//! Decides whether this node can leave an address to other nodes. The last working route is never withdrawn.

use resolved::ConfiguredPeer;
use resolved::paths::{Paths, Routers};

use super::{Input, StaleSessions};
use crate::cluster::{Cluster, connected};
use crate::eligibility::{EndpointState, Holding, Prospect, Withheld};
use crate::nodes::{NodeState, Rank};

/// How many of the nodes that announce an address report it at once. The reports of the others may lag.
pub const LEADING_NODES: usize = 6;

/// Another node with its path.
type Other<'a, 'c> = (&'c NodeState<'a>, &'c Routers<'a>);

/// The flaws of this node's route.
struct OwnRoute {
    endpoints: EndpointState,
    /// Why this node would leave the address to others.
    cause: Option<Withheld>,
    /// The node has a fault, and does not merely drain.
    is_broken: bool,
    /// Probes have shown that the node's rules do not work, or it has yet to get any.
    lacks_rules: bool,
}

/// The other nodes that may announce an address.
pub(super) struct Others<'a, 'c> {
    pub(super) cluster: &'c Cluster<'a>,
    pub(super) holding: &'c Holding<'c>,
    pub(super) paths: &'c Paths<'a>,
}

impl<'a, 'c> Others<'a, 'c> {
    /// Whether another node that is in service has a ready endpoint for the address, whatever its sessions.
    pub(super) fn any_is_eligible(&self) -> bool {
        self.iter().any(|(node, _)| node.is_fit() && !self.holding.is_terminating_on(node.name))
    }

    /// See [`super::Decision::is_leading`].
    pub(super) fn is_leading(&self) -> bool {
        let earlier = self.iter().take_while(|(node, _)| *node.name < self.cluster.view.node);
        earlier.filter(|other| other.0.is_fit() && self.has_session(*other)).nth(LEADING_NODES - 1).is_none()
    }

    /// Whether the routers keep a better route to the address if this node withdraws its own. As in the
    /// layer-2 election, the state of the endpoints ranks first, and the node's rank second.
    ///
    /// `cause` comes from this node's own checks, and membership only makes other nodes stale. So a death can restore
    /// a route, but a lost heartbeat withdraws none.
    pub(super) fn can_replace(&self, cause: Option<Withheld>, input: &Input<'_>) -> bool {
        let Some(position) = self.cluster.me else { return false };
        let Ok(routers) = &self.paths.bgp.nodes[position] else { return false };
        let me = &self.cluster.nodes[position];
        let is_broken = cause.is_some_and(|cause| cause != Withheld::Draining || matches!(me.rank, Rank::Broken(_)));
        let lacks_rules = cause == Some(Withheld::NodeNotForwarding) || (is_broken && input.is_starting);
        let own = OwnRoute { endpoints: self.endpoints(me), cause, is_broken, lacks_rules };

        // A route without any flaw yields only to a taken-out node that is the only path to the pods.
        let is_steady = own.endpoints == EndpointState::Steady;
        if is_steady && cause.is_none() && self.cluster.view.taken_out.is_empty() {
            return false;
        }

        let better = self.iter().filter(|(node, _)| self.is_better(node, &own, input.stale));
        let mut senders = better.clone().filter(|other| self.has_session(*other));
        let Some((first_sender, _)) = senders.next() else { return false };

        // A drained node keeps its route if only one other node sends it, and that node waits for its turn in a staged
        // rollout. The rollout will reset that node's session.
        let is_only_drained = cause.is_some() && !own.is_broken && is_steady;
        if is_only_drained && first_sender.awaits_turn() && senders.next().is_none() {
            return false;
        }

        connected(me, routers, self.holding.address).all(|peer| self.keeps_route(peer, better.clone()))
    }

    fn is_better(&self, other: &NodeState<'_>, own: &OwnRoute, stale: &StaleSessions) -> bool {
        let endpoints = self.endpoints(other);
        let has_better_endpoints = endpoints < own.endpoints;
        let has_equal_endpoints = endpoints == own.endpoints;

        if stale.dead.contains(other.name) {
            return false;
        }

        // A stale node wins only by its endpoints. They count so that a closed gossip port disturbs no rolling update.
        if stale.nodes.contains(other.name) {
            return has_better_endpoints;
        }
        if other.is_taken_out() && other.prospect(self.holding) == Prospect::OnlyPath {
            return true;
        }
        if other.is_fit() {
            return has_better_endpoints || (has_equal_endpoints && own.cause.is_some());
        }

        // A node yields to a drained one if it is broken, or its pod is about to exit. Without membership it would miss
        // that node's shutdown, so it then yields only if its own route serves nobody.
        let may_yield = own.lacks_rules || self.cluster.view.configuration.needs_membership();
        // A drained node restores its route only when it sees that pod terminate, so the two routes overlap.
        let view = self.cluster.view;
        let has_overlapped = own.is_broken || !self.holding.is_listed(&view.node, &view.departing);
        if matches!(other.rank, Rank::HoldDown | Rank::Draining) && may_yield && has_overlapped {
            return has_better_endpoints || (has_equal_endpoints && own.is_broken);
        }

        // Any other unfit node covers only this node's wait for kube-proxy, because its sessions may close at any moment.
        own.endpoints == EndpointState::Arriving && has_better_endpoints
    }

    /// Whether a peer still has a route if only these nodes announce. A peer that selects none of them, such as the
    /// router of another rack, learns the route from other routers.
    fn keeps_route(&self, peer: &ConfiguredPeer, nodes: impl Iterator<Item = Other<'a, 'c>>) -> bool {
        let is_same = |other: &ConfiguredPeer| other.config.name == peer.config.name;
        let mut selects_any = false;
        for (node, routers) in nodes {
            if connected(node, routers, self.holding.address).any(is_same) {
                return true;
            }
            selects_any |= routers.peers.iter().copied().any(is_same);
        }
        !selects_any
    }

    fn endpoints(&self, node: &NodeState<'_>) -> EndpointState {
        node.endpoint_state(self.holding, &self.cluster.view.arriving)
    }

    /// Sorted by name.
    fn iter(&self) -> impl Iterator<Item = Other<'a, 'c>> + Clone {
        let is_api_server = self.cluster.is_api_server(self.holding);
        self.cluster.routed(self.holding, self.paths).filter(move |(node, _)| {
            let is_cut_off = node.is_network_unavailable() || (is_api_server && node.is_api_server_failing());
            *node.name != self.cluster.view.node && node.has_ready_pod() && !is_cut_off
        })
    }

    fn has_session(&self, (node, routers): Other<'_, '_>) -> bool {
        connected(node, routers, self.holding.address).next().is_some()
    }
}
