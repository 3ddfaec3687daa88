//! The election for one address: endpoints, advertisements, nodes, interfaces, then the hash.
//!
//! The owner depends only on facts that all nodes share. Only the reason and the interfaces are specific to this node.

use super::Outcome;
use super::candidates::{Cluster, Rules};
use super::interfaces::{Answering, Coverage, Placement, Placements, Subnets};
use super::node_set::NodeSet;
use super::rendezvous::winner;
use crate::eligibility::{EndpointState, Holding, Needs, Withheld};
use crate::view::{NodeAddresses, NodeName, Pool};

/// The inputs of the election for one address.
pub(super) struct Ballot<'a, 'c> {
    pub(super) holding: &'c Holding<'c>,
    pub(super) pool: &'c Pool,
    /// The address is that of `spec.apiServer`.
    pub(super) is_api_server: bool,
    pub(super) node_addresses: &'c NodeAddresses,
    pub(super) cluster: &'c Cluster<'a>,
    pub(super) rules: &'c Rules<'a>,
}

impl<'a> Ballot<'a, '_> {
    /// Returns the owner and this node's outcome.
    ///
    /// # Errors
    /// With the reason, if it applies to every node.
    pub(super) fn evaluate(
        &self,
        subnets: &Subnets,
        placements: &mut Placements<'a>,
    ) -> Result<(Option<NodeName>, Outcome), Withheld> {
        let covering = self.covering()?;
        let local = self.local()?;
        let (coverage, placement) =
            placements.get(covering, subnets.of(self.holding.address), self.rules, self.cluster);
        let mut base = self.cluster.live.and(&coverage.nodes);
        if let Some(local) = &local {
            base = base.and(local);
        }
        let admitted = self.admitted(&base, placement);
        let available = placement.candidates(&admitted.without(&self.cluster.unavailable));
        let (candidates, answering) = if available.0.is_empty() { placement.candidates(&admitted) } else { available };
        if candidates.is_empty() && !placement.candidates(&base).0.is_empty() {
            return Err(Withheld::AllNodesExcluded);
        }
        let steady = if local.is_some() { self.steady(&candidates, coverage) } else { candidates };
        let first = self.cluster.preferred(self.holding.address, &steady);
        // Off-subnet owners may be on different segments and not hear each other, so their addresses never stay.
        let current_owner = self.current_owner(&first).filter(|_| std::ptr::eq(answering, &raw const placement.near));
        let owner =
            current_owner.or_else(|| winner(&first, self.holding.address, &self.cluster.tickets, &coverage.weights));
        let outcome = match &answering.mine {
            Some(mine @ Outcome::Announce { .. }) if owner == Some(self.cluster.me) => mine.clone(),
            mine => {
                let lacking = mine.as_ref().and_then(Outcome::withheld);
                let reason = self.before_interfaces(coverage, local.as_ref()).or(lacking);
                Outcome::Withheld(reason.unwrap_or_else(|| self.behind(&steady, &first)))
            }
        };
        Ok((owner.and_then(|owner| self.cluster.names.get(owner)).map(|name| (*name).clone()), outcome))
    }

    /// The nodes that the exclude label leaves. Control-plane nodes have that label, so it does not apply to the API
    /// server's address. That goes to the nodes whose server is ready, or to any if none is.
    fn admitted(&self, nodes: &NodeSet, placement: &Placement) -> NodeSet {
        if !self.is_api_server {
            return nodes.without(&self.cluster.excluded);
        }
        let ready = nodes.without(&self.cluster.api_server_not_ready);
        if placement.candidates(&ready).0.is_empty() { nodes.clone() } else { ready }
    }

    /// The current owner, if preemption is off and that node is among the preferred candidates.
    fn current_owner(&self, first: &NodeSet) -> Option<usize> {
        let node = self.cluster.answering.get(&self.holding.address)?;
        self.cluster.names.binary_search(&node).ok().filter(|node| first.contains(*node))
    }

    /// The advertisements that cover the address, or the reason why no node announces it.
    fn covering(&self) -> Result<Vec<usize>, Withheld> {
        if self.node_addresses.contains_key(&self.holding.address) {
            return Err(Withheld::AddressInUse);
        }
        let mut served = self.holding.served(Needs::AnyEndpoint).peekable();
        if served.peek().is_none() {
            return Err(Withheld::NoEndpoints);
        }
        let covering = self.rules.covering(self.pool, served);
        if covering.is_empty() {
            return Err(Withheld::NoAdvertisement);
        }
        Ok(covering)
    }

    /// The nodes that have an endpoint of every `Local` Service; `None` if no Service is `Local`.
    fn local(&self) -> Result<Option<NodeSet>, Withheld> {
        let mut per_service = self
            .holding
            .local()
            .map(|service| self.cluster.numbers(service.endpoints_for(self.holding.address).nodes()));
        let Some(mut common) = per_service.next() else { return Ok(None) };
        for nodes in per_service {
            common = common.and(&nodes);
            if common.is_empty() {
                return Err(Withheld::NoCommonNode);
            }
        }
        Ok(Some(common))
    }

    /// The candidates whose `Local` endpoints are in the best state.
    ///
    /// While the node that will win is still arriving, the departing nodes count too. The address would otherwise stop at
    /// a third node, and each move resets connections. The wait is shorter than a handover, so a member of an earlier
    /// release, which does not wait, leaves no gap.
    fn steady(&self, candidates: &NodeSet, coverage: &Coverage<'_>) -> NodeSet {
        let Self { holding, cluster, .. } = self;
        let state = |node: usize| holding.endpoint_state(cluster.names[node], cluster.arriving);
        let with = |wanted| candidates.iter().filter(|node| state(*node) == wanted).collect::<NodeSet>();
        let best = candidates.iter().map(state).min().map(with).unwrap_or_default();
        if cluster.departing.is_empty() {
            return best;
        }
        let soon = cluster.preferred(holding.address, &best.or(&with(EndpointState::Arriving)));
        let is_awaited =
            winner(&soon, holding.address, &cluster.tickets, &coverage.weights).is_some_and(|it| !best.contains(it));
        let waits = |node: &usize| is_awaited && holding.is_listed(cluster.names[*node], cluster.departing);
        best.or(&with(EndpointState::Terminating).iter().filter(waits).collect())
    }

    /// The reason, other than its interfaces, why this node is not a candidate.
    fn before_interfaces(&self, coverage: &Coverage<'_>, local: Option<&NodeSet>) -> Option<Withheld> {
        let me = self.cluster.me;
        let exclusions = [
            (!coverage.nodes.contains(me), Withheld::NodeNotSelected),
            (self.cluster.excluded.contains(me) && !self.is_api_server, Withheld::NodeExcluded),
            (local.is_some_and(|local| !local.contains(me)), Withheld::NoLocalEndpoints),
        ];
        let exclusion = exclusions.into_iter().find(|(holds, _)| *holds).map(|(_, reason)| reason);
        self.cluster.my_exclusion.or(exclusion)
    }

    /// The reason why this node lost although it is a candidate.
    fn behind(&self, steady: &NodeSet, first: &NodeSet) -> Withheld {
        let me = self.cluster.me;
        if self.is_api_server && self.cluster.api_server_not_ready.contains(me) {
            Withheld::ApiServerNotReady
        } else if first.contains(me) || !steady.contains(me) {
            Withheld::NotOwner
        } else {
            self.cluster.my_deferral(self.holding.address)
        }
    }
}

impl Placement {
    /// The subset of `nodes` that could answer, and this node's interfaces.
    fn candidates(&self, nodes: &NodeSet) -> (NodeSet, &Answering) {
        let near = nodes.and(&self.near.nodes);
        if near.is_empty() { (nodes.and(&self.far.nodes), &self.far) } else { (near, &self.near) }
    }
}
