//! The election for one address: among the live nodes with a path, the one with the best [`Precedence`] wins.
//!
//! The owner depends only on facts that all nodes share, except while a preferred node preempts it. The reason
//! and the interfaces are specific to this node.

use std::cmp::Reverse;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;

use resolved::paths::{Obstacle, Paths, Subnets};

use super::affinity::{self, Affinity};
use super::rendezvous::{Bid, Ticket};
use super::{Outcome, Owners};
use crate::cluster::Cluster;
use crate::eligibility::{EndpointState, Holding, Prospect, Withheld};
use crate::nodes::NodeState;
use crate::view::{InterfaceName, NodeName};

/// The result for one address.
pub(super) struct Elected {
    pub(super) owner: Option<NodeName>,
    pub(super) outcome: Outcome,
    /// See [`super::Announcements::monitored`].
    pub(super) monitored_on: Option<Arc<[InterfaceName]>>,
}

/// The nodes that could answer for the addresses of one class, if their endpoints allow it.
pub(super) struct Candidates<'a> {
    paths: Rc<Paths<'a>>,
    nodes: Vec<Candidate<'a>>,
    owners: &'a Owners,
    affinity: Option<Affinity<'a>>,
    /// The outcome if this node wins.
    announcement: Option<Outcome>,
}

struct Candidate<'a> {
    node: NodeState<'a>,
    is_fallback: bool,
    /// The sum of the weights of all preferences that match the node.
    weight: u32,
    ticket: Ticket,
}

/// The order of the candidates for one address. An earlier field counts more, and the lowest value wins. No field
/// excludes a node, because a poor path is better than none. All releases with one rule must agree on this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Precedence {
    path: PathQuality,
    /// A draining node still forwards traffic, so it comes before a broken one.
    prospect: Prospect,
    defers: bool,
    /// Without preemption, the current owner comes first, together with the nodes that may preempt it. Fallbacks may be
    /// on different segments and not hear each other, so their addresses never stay.
    owns_or_preempts: Reverse<bool>,
    preference: Reverse<Preference>,
    bid: Reverse<Bid>,
}

/// How well a node suits an address. The user's weight counts before the pods.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Preference {
    weight: u32,
    services_with_pod: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct PathQuality {
    /// Counts only for the API server's address.
    is_api_server_failing: bool,
    is_network_unavailable: bool,
    is_fallback: bool,
    endpoints: EndpointState,
}

impl<'a> Candidates<'a> {
    /// `address` is any address of the class.
    pub(super) fn new(cluster: &Cluster<'a>, owners: &'a Owners, paths: Rc<Paths<'a>>, address: IpAddr) -> Self {
        let candidate = |(position, subnets): (usize, &Subnets<'_>)| {
            let node = cluster.nodes[position];
            let labels = &node.node.filter(|_| node.is_alive() && !subnets.interfaces.is_empty())?.labels;
            let advertisements = &cluster.view.configuration.l2_advertisements;
            let preferences = subnets.advertisements.iter().flat_map(|at| &advertisements[*at].preferred_nodes);
            let weights = preferences.filter(|it| it.preference.matches(labels)).map(|it| it.weight);
            let weight = weights.fold(0, u32::saturating_add);
            Some(Candidate { node, is_fallback: subnets.is_fallback, weight, ticket: Ticket::of_node(node.name) })
        };
        let announcement = cluster.me.and_then(|me| paths.layer2.nodes[me].as_ref().ok()).map(|own| {
            let mut names = Vec::from_iter(own.interfaces.iter().map(|it| it.name.into()));
            names.sort();
            let off_subnet = !own.interfaces.iter().any(|it| it.is_on_link(address));
            Outcome::Announce { interfaces: names.into(), off_subnet }
        });
        Self {
            nodes: paths.layer2.iter().filter_map(candidate).collect(),
            owners,
            affinity: Affinity::of(cluster, owners),
            announcement,
            paths,
        }
    }

    fn get(&self, node: &NodeName) -> Option<&Candidate<'a>> {
        self.nodes.binary_search_by_key(&node, |it| it.node.name).ok().map(|position| &self.nodes[position])
    }

    pub(super) fn elect(&self, cluster: &Cluster<'a>, holding: &Holding<'_>) -> Elected {
        let ballot = Ballot::new(cluster, holding, self, self.owners.answering.get(&holding.address));
        if !ballot.is_local
            && let Some(owner) = ballot.affinity.and_then(|affinity| affinity.absent_owner(holding))
        {
            return Elected {
                owner: Some(owner.clone()),
                outcome: Outcome::Withheld(Withheld::NotOwner),
                monitored_on: None,
            };
        }

        let Some((best, winner)) = ballot.winner() else {
            return Elected { owner: None, outcome: Outcome::Withheld(ballot.reason(None)), monitored_on: None };
        };

        let owner = winner.node.name;
        let withheld = || Outcome::Withheld(ballot.reason(Some(best)));
        let (outcome, monitored_on) = match &self.announcement {
            Some(announcement) if *owner == cluster.view.node => (announcement.clone(), None),
            Some(Outcome::Announce { interfaces, .. }) if ballot.must_monitor(owner) => {
                (withheld(), Some(Arc::clone(interfaces)))
            }
            _ => (withheld(), None),
        };
        Elected { owner: Some(owner.clone()), outcome, monitored_on }
    }
}

/// The inputs of the election for one address.
#[derive(Clone, Copy)]
struct Ballot<'a, 'c> {
    cluster: &'c Cluster<'a>,
    holding: &'c Holding<'c>,
    candidates: &'c Candidates<'a>,
    ticket: Ticket,
    is_api_server: bool,
    is_local: bool,
    current_owner: Option<&'a NodeName>,
    affinity: Option<Affinity<'a>>,
    /// The nodes with more than this preference may preempt the current owner.
    preempts_above: Option<Preference>,
    /// Endpoints in the first state count as if they were in the second.
    promotion: Option<(EndpointState, EndpointState)>,
}

impl<'a, 'c> Ballot<'a, 'c> {
    fn new(
        cluster: &'c Cluster<'a>,
        holding: &'c Holding<'c>,
        candidates: &'c Candidates<'a>,
        current_owner: Option<&'a NodeName>,
    ) -> Self {
        let is_api_server = cluster.is_api_server(holding);
        let mut ballot = Self {
            cluster,
            holding,
            candidates,
            ticket: Ticket::of_address(holding.address),
            is_api_server,
            is_local: holding.local().next().is_some(),
            current_owner,
            affinity: if is_api_server { None } else { candidates.affinity },
            preempts_above: None,
            promotion: None,
        };
        ballot.preempts_above = ballot.outranked_preference();
        ballot.promotion = ballot.wait_for_arrival().map(|best| (EndpointState::Terminating, best));
        ballot
    }

    /// The preference that a node must exceed to preempt the current owner, if this node does so.
    ///
    /// Only such nodes apply the preference. The owner answers until it hears one of them announce the address, so a
    /// preferred node with another view leaves no gap.
    fn outranked_preference(&self) -> Option<Preference> {
        let view = self.cluster.view;
        if !view.configuration.settings.returns_to_preferred {
            return None;
        }

        // A deferring node stays with its pods, but would lose an address again as soon as another pod is ready.
        let own = self.candidates.get(&view.node)?;
        if self.affinity.is_some()
            && own.node.defers(self.holding.address)
            && !self.candidates.owners.unused.contains(&self.holding.address)
        {
            return None;
        }

        // An owner that has taken the address back waits for a new announcement, which a yielding node never sends.
        let owner = self.current_owner?;
        if self.candidates.owners.yielded.contains(&self.holding.address) && self.holding.is_reported_on(owner) {
            return None;
        }

        let mut limit = self.preference(self.candidates.get(owner)?);
        let may_follow_pods = !self.is_local && self.affinity.is_some_and(|affinity| affinity.may_move(self.holding));
        if !may_follow_pods {
            limit.services_with_pod = usize::MAX;
        }
        (self.preference(own) > limit).then_some(limit)
    }

    /// Every candidate of a `Local` address has its pods, and [`PathQuality`] ranks those.
    fn preference(&self, candidate: &Candidate<'_>) -> Preference {
        let counts_pods = self.affinity.is_some() && !self.is_local;
        let services_with_pod = if counts_pods { affinity::services_on(self.holding, candidate.node.name) } else { 0 };
        Preference { weight: candidate.weight, services_with_pod }
    }

    /// While the node that will win is still arriving, the departing nodes count like those in the best state, which this
    /// returns. The address would otherwise stop at a third node, and each move resets connections.
    fn wait_for_arrival(&self) -> Option<EndpointState> {
        if !self.is_local || self.cluster.view.departing.is_empty() {
            return None;
        }
        let best = self.winner()?.0.path.endpoints;
        let soon = Self { promotion: Some((EndpointState::Arriving, best)), current_owner: None, ..*self };
        (self.endpoints(&soon.winner()?.1.node) != best).then_some(best)
    }

    /// Whether this node must monitor an address that it leaves to `owner`: it would win if the current owner were the
    /// one that the Services' conditions name, in place of the one that it has heard.
    fn must_monitor(&self, owner: &NodeName) -> bool {
        let view = self.cluster.view;
        if !view.configuration.settings.addresses_stay || self.holding.is_reported_on(owner) {
            return false;
        }

        let mut nodes = self.candidates.nodes.iter().map(|candidate| candidate.node.name);
        let reported_owner = nodes.find(|node| self.holding.is_reported_on(node));
        if reported_owner == self.current_owner {
            return false;
        }

        let by_report = Self::new(self.cluster, self.holding, self.candidates, reported_owner);
        by_report.winner().is_some_and(|(_, winner)| *winner.node.name == view.node)
    }

    /// Of equal candidates, the first by name wins.
    fn winner(&self) -> Option<(Precedence, &'c Candidate<'a>)> {
        let serving =
            self.candidates.nodes.iter().filter(|it| !self.is_local || self.holding.is_served_on(it.node.name));
        serving.map(|it| (self.precedence(it), it)).min_by_key(|(precedence, _)| *precedence)
    }

    fn precedence(&self, candidate: &Candidate<'_>) -> Precedence {
        let Candidate { ref node, is_fallback, weight, ticket } = *candidate;
        let preference = self.preference(candidate);
        let stays_with_pods =
            || self.affinity.is_some_and(|affinity| affinity.stays_on(self.holding, node, self.current_owner));
        let owns_or_preempts =
            |owner| owner == node.name || self.preempts_above.is_some_and(|limit| preference > limit);
        Precedence {
            path: PathQuality {
                is_api_server_failing: self.is_api_server && node.is_api_server_failing(),
                is_network_unavailable: node.is_network_unavailable(),
                is_fallback,
                endpoints: if self.is_local { self.endpoints(node) } else { EndpointState::Steady },
            },
            prospect: node.prospect(self.holding),
            defers: node.defers(self.holding.address) && !stays_with_pods(),
            owns_or_preempts: Reverse(!is_fallback && self.current_owner.is_some_and(owns_or_preempts)),
            preference: Reverse(preference),
            bid: Reverse(Bid::new(weight, ticket, self.ticket)),
        }
    }

    fn endpoints(&self, node: &NodeState<'_>) -> EndpointState {
        let view = self.cluster.view;
        let state = node.endpoint_state(self.holding, &view.arriving);
        let may_wait = || state != EndpointState::Terminating || self.holding.is_listed(node.name, &view.departing);
        self.promotion.filter(|(from, _)| *from == state && may_wait()).map_or(state, |(_, to)| to)
    }

    /// Why this node did not win. `best` belongs to the winner.
    fn reason(&self, best: Option<Precedence>) -> Withheld {
        // Checked first: the garbage collector deletes a Node's Speaker with it, so the missing Node is the cause.
        let Some(me) = self.cluster.me else { return Withheld::NodeUnknown };
        let node = &self.cluster.nodes[me];
        match &self.candidates.paths.layer2.nodes[me] {
            _ if !node.is_alive() => Withheld::SpeakerNotAlive,
            _ if node.is_network_unavailable() => Withheld::NodeNetworkUnavailable,
            Err(Obstacle::NotSelected) => Withheld::NodeNotSelected,
            Err(Obstacle::Excluded) => Withheld::NodeExcluded,
            _ if !self.holding.is_served_on(node.name) => self.holding.why_not_served_on(node.name),
            Err(Obstacle::NoInterface | Obstacle::OffSubnet | Obstacle::NoPeer) => Withheld::NoInterface,
            Ok(own) if own.is_fallback && best.is_some_and(|it| !it.path.is_fallback) => Withheld::NoInterface,
            Ok(_) => match (self.candidates.get(node.name), best) {
                (Some(own), Some(best)) => self.why_behind(self.precedence(own), best),
                _ => Withheld::NoCarrier,
            },
        }
    }

    /// Why this node lost although it is a candidate. It names its fault also during a hold-down.
    fn why_behind(&self, own: Precedence, best: Precedence) -> Withheld {
        match self.cluster.view.own_fault {
            _ if own.path.is_api_server_failing => Withheld::ApiServerNotReady,
            _ if best.prospect == Prospect::OnlyPath => Withheld::NotOwner,
            _ if own.path != best.path || (own.prospect, own.defers) == (best.prospect, best.defers) => {
                Withheld::NotOwner
            }
            Some(fault) => fault.reason(),
            None if own.defers => Withheld::Draining,
            None => Withheld::KubeProxyUnhealthy,
        }
    }
}
