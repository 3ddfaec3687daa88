//! Finds the nodes that are candidates in the election, and the advertisements that select them.
//!
//! A node is not a candidate if its speaker is not alive, the API server has no Node of its name, or it has the exclude
//! label. An unavailable network, its [`Availability`] and an unhealthy kube-proxy put a node behind the others, but
//! never exclude the last one. Selectors are matched once per advertisement and node.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::IpAddr;

use super::node_set::NodeSet;
use super::rendezvous::Ticket;
use crate::eligibility::{Withheld, is_excluded};
use crate::fitness::Cause;
use crate::view::{
    Availability, Interface, L2Advertisement, Member, Node, NodeName, Pool, PoolName, Service, ServiceName, View,
    any_matches,
};

/// The nodes of the cluster, numbered in name order, with the facts that do not depend on the address.
#[derive(Debug)]
pub(super) struct Cluster<'a> {
    /// Every node with a speaker, and this one, by name.
    pub(super) names: Vec<&'a NodeName>,
    /// The number of this node.
    pub(super) me: usize,
    /// The reason, other than the exclude label, why this node cannot announce any address.
    pub(super) my_exclusion: Option<Withheld>,
    /// The nodes that have a live speaker and a Node object.
    pub(super) live: NodeSet,
    /// The nodes whose network is unavailable.
    pub(super) unavailable: NodeSet,
    /// The nodes that the exclude label keeps out.
    pub(super) excluded: NodeSet,
    /// The nodes whose API server fails its readiness check.
    pub(super) api_server_not_ready: NodeSet,
    /// The hash of each node, by number.
    pub(super) tickets: Vec<Ticket>,
    /// The interfaces of each node that are not excluded by name, by number.
    pub(super) interfaces: Vec<Vec<&'a Interface>>,
    /// The current owner of each address, if preemption is off.
    pub(super) answering: &'a BTreeMap<IpAddr, NodeName>,
    /// The nodes on which a `Local` Service has just gained an endpoint.
    pub(super) arriving: &'a BTreeMap<ServiceName, Vec<NodeName>>,
    /// See [`View::departing`].
    pub(super) departing: &'a BTreeMap<ServiceName, Vec<NodeName>>,
    /// The nodes that defer every address.
    deferring: NodeSet,
    /// The nodes that defer only some addresses.
    returning: Vec<(usize, &'a Availability)>,
    unhealthy: NodeSet,
}

impl<'a> Cluster<'a> {
    pub(super) fn new(view: &'a View) -> Self {
        let settings = &view.configuration.settings;
        let mut names: Vec<_> = view.members.keys().chain([&view.node]).collect();
        names.sort();
        names.dedup();
        let set = |test: &dyn Fn(&NodeName) -> bool| -> NodeSet {
            names.iter().enumerate().filter(|(_, name)| test(name)).map(|(number, _)| number).collect()
        };
        let record = |name: &NodeName| view.members.get(name).and_then(|member| member.record.as_deref());
        let availability = |name: &NodeName| view.members.get(name).map(|member| &member.availability);
        let node_is = |name: &NodeName, test: &dyn Fn(&Node) -> bool| view.nodes.get(name).is_some_and(test);
        let shows =
            |name: &NodeName, cause: Cause| record(name).is_some_and(|it| node_is(name, &|node| cause.shows(node, it)));
        let admitted = |interface: &&Interface| settings.interface_filter.admits(interface.name.as_str());
        Self {
            me: names.binary_search(&&view.node).expect("this node was put into the list above"),
            my_exclusion: exclusion(view.members.get(&view.node), view.nodes.get(&view.node)).or(shows(
                &view.node,
                Cause::Network,
            )
            .then_some(Cause::Network.reason())),
            live: set(&|name| exclusion(view.members.get(name), view.nodes.get(name)).is_none()),
            unavailable: set(&|name| shows(name, Cause::Network)),
            excluded: set(&|name| node_is(name, &|node| is_excluded(node, settings))),
            deferring: set(&|name| availability(name).is_some_and(Availability::defers_all)),
            returning: names
                .iter()
                .enumerate()
                .filter_map(|(number, name)| Some((number, availability(name)?)))
                .filter(|(_, availability)| matches!(availability, Availability::Returning(_)))
                .collect(),
            unhealthy: set(&|name| shows(name, Cause::ServiceProxy)),
            api_server_not_ready: set(&|name| record(name).is_some_and(|record| record.api_server_not_ready)),
            tickets: names.iter().map(|name| Ticket::of_node(name)).collect(),
            interfaces: names
                .iter()
                .map(|name| record(name).map_or_else(Vec::new, |it| it.interfaces.iter().filter(admitted).collect()))
                .collect(),
            answering: &view.answering,
            arriving: &view.arriving,
            departing: &view.departing,
            names,
        }
    }

    /// The candidates that neither defer the address nor have an unhealthy kube-proxy. If there are none, a draining
    /// node is the better choice: it still forwards traffic, while an unhealthy kube-proxy may not.
    pub(super) fn preferred(&self, address: IpAddr, candidates: &NodeSet) -> NodeSet {
        let deferring = self.deferring(address);
        let healthy = candidates.without(&self.unhealthy);
        [healthy.without(&deferring), healthy, candidates.without(&deferring)]
            .into_iter()
            .find(|tier| !tier.is_empty())
            .unwrap_or_else(|| candidates.clone())
    }

    /// The reason why this node is a candidate but not a preferred one.
    pub(super) fn my_deferral(&self, address: IpAddr) -> Withheld {
        if self.deferring(address).contains(self.me) { Withheld::Draining } else { Withheld::KubeProxyUnhealthy }
    }

    /// The nodes whose [`Availability`] puts them behind the others for this address.
    fn deferring(&self, address: IpAddr) -> Cow<'_, NodeSet> {
        if self.returning.is_empty() {
            return Cow::Borrowed(&self.deferring);
        }
        let waiting = self.returning.iter().filter(|(_, it)| it.defers(address)).map(|(node, _)| *node);
        Cow::Owned(self.deferring.or(&waiting.collect()))
    }

    /// The numbers of these nodes; a node without a speaker has none.
    pub(super) fn numbers(&self, nodes: &[NodeName]) -> NodeSet {
        nodes.iter().filter_map(|node| self.names.binary_search(&node).ok()).collect()
    }
}

/// The reason, other than the exclude label, why a node cannot announce any address.
fn exclusion(member: Option<&Member>, node: Option<&Node>) -> Option<Withheld> {
    // Checked first: the garbage collector deletes a Node's Speaker with it, so the missing Node is the cause.
    if node.is_none() {
        return Some(Withheld::NodeUnknown);
    }
    let is_alive = member.is_some_and(|member| member.liveness.counts() && member.record.is_some());
    (!is_alive).then_some(Withheld::SpeakerNotAlive)
}

/// The layer-2 advertisements of the configuration, matched against the nodes of the cluster.
#[derive(Debug)]
pub(super) struct Rules<'a> {
    pub(super) rules: Vec<Rule<'a>>,
    by_pool: BTreeMap<&'a PoolName, Vec<usize>>,
}

/// An advertisement with the nodes that it selects and prefers.
#[derive(Debug)]
pub(super) struct Rule<'a> {
    pub(super) advertisement: &'a L2Advertisement,
    pub(super) nodes: NodeSet,
    /// The preference weight of each node, by number; zero for a node that is not selected.
    pub(super) weights: Vec<u32>,
}

impl<'a> Rules<'a> {
    pub(super) fn new(view: &'a View, cluster: &Cluster<'a>) -> Self {
        let configuration = &view.configuration;
        let mut by_pool: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for (index, advertisement) in configuration.l2_advertisements.iter().enumerate() {
            advertisement.pools.iter().for_each(|pool| by_pool.entry(pool).or_default().push(index));
        }
        let rules = configuration.l2_advertisements.iter().map(|it| Rule::new(it, view, cluster)).collect();
        Self { rules, by_pool }
    }

    /// The numbers, ascending, of the rules that cover a pool and one of these Services.
    pub(super) fn covering<'s>(&self, pool: &Pool, services: impl Iterator<Item = &'s Service> + Clone) -> Vec<usize> {
        let of_pool = self.by_pool.get(&pool.name).into_iter().flatten().copied();
        let mut covering: Vec<_> = of_pool
            .filter(|index| {
                let selectors = self.rules.get(*index).map_or(&[][..], |rule| &rule.advertisement.service_selectors);
                services.clone().any(|service| any_matches(selectors, &service.labels))
            })
            .collect();
        covering.dedup();
        covering
    }
}

impl<'a> Rule<'a> {
    fn new(advertisement: &'a L2Advertisement, view: &View, cluster: &Cluster<'_>) -> Self {
        let selects = |node: &&Node| any_matches(&advertisement.node_selectors, &node.labels);
        let selected: Vec<_> = cluster.names.iter().map(|name| view.nodes.get(*name).filter(selects)).collect();
        let nodes = selected.iter().enumerate().filter_map(|(number, node)| node.map(|_| number)).collect();
        let weight = |node: &Node| {
            let preferring = advertisement.preferred_nodes.iter().filter(|it| it.preference.matches(&node.labels));
            preferring.map(|it| it.weight).fold(0, u32::saturating_add)
        };
        let weights = selected.iter().map(|node| node.map_or(0, weight)).collect();
        Self { advertisement, nodes, weights }
    }
}
