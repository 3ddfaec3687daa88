//! Picks the interfaces that answer for an address, and finds the nodes that have one.
//!
//! - If an advertisement names interfaces, those answer. If another advertisement selects the same node and names none,
//!   the names do not restrict that node.
//! - On a node without a named interface, patterns limit the interfaces that the next rule considers. Exactly one of
//!   them answers, and it needs no default route.
//! - Otherwise, if any candidate has the address on-link, only on-link interfaces answer. If none has, the interface
//!   with the default route answers, off subnet. A single-address subnet is not a segment, so nothing is on-link there.
//! - An interface without carrier does not answer. If the address is on-link there, the node does not fall back to
//!   another segment, because the clients are not there.
//! - Only one interface per subnet answers, or a client would see two MAC addresses. It is the one with the default
//!   route, or else the first by name. When it loses its carrier, the next one takes over.
//!
//! A node is *near* (named or on-link) or *far* by its own facts alone, and far nodes are considered only if there is
//! no near one. So the death of a node that does not own an address never moves it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ipnet::IpNet;
use resolved::{SelectedBy, select_interfaces};

use super::Outcome;
use super::candidates::{Cluster, Rules};
use super::node_set::NodeSet;
use crate::eligibility::Withheld;
use crate::view::Interface;

/// Some interfaces of one node, and how they were selected.
type Selection<'a> = (SelectedBy, Vec<&'a Interface>);

/// The combined effect of a set of advertisements on the nodes.
#[derive(Debug)]
pub(super) struct Coverage<'a> {
    /// The nodes that one of them selects.
    pub(super) nodes: NodeSet,
    /// The preference weight of each node, by number, summed over the advertisements.
    pub(super) weights: Vec<u32>,
    // The interfaces selected on each node, by number.
    selected: Vec<Selection<'a>>,
}

impl<'a> Coverage<'a> {
    pub(super) fn new(covering: &[usize], rules: &Rules<'a>, cluster: &Cluster<'a>) -> Self {
        let count = cluster.names.len();
        let mut coverage = Self { nodes: NodeSet::default(), weights: vec![0; count], selected: Vec::new() };
        let covering: Vec<_> = covering.iter().filter_map(|index| rules.rules.get(*index)).collect();
        for rule in &covering {
            coverage.nodes = coverage.nodes.or(&rule.nodes);
            let weights = coverage.weights.iter_mut().zip(&rule.weights);
            weights.for_each(|(sum, weight)| *sum = sum.saturating_add(*weight));
        }
        for (node, interfaces) in cluster.interfaces.iter().enumerate() {
            let selecting = covering.iter().filter(|rule| rule.nodes.contains(node));
            let selectors = Vec::from_iter(selecting.map(|rule| &rule.advertisement.interfaces));
            coverage.selected.push(select_interfaces(&selectors, interfaces.iter().copied(), |it| it.name.as_str()));
        }
        coverage
    }
}

/// The nodes that could answer for the addresses of one segment under one coverage.
#[derive(Debug)]
pub(super) struct Placement {
    /// The nodes with an interface that is named or has the addresses on-link.
    pub(super) near: Answering,
    /// Those nodes and the ones with a default route or a matching interface. Used if no near node is a candidate.
    pub(super) far: Answering,
}

/// The nodes that could answer, and how this one would.
#[derive(Debug, Default)]
pub(super) struct Answering {
    pub(super) nodes: NodeSet,
    /// The interfaces of this node, or why there are none.
    pub(super) mine: Option<Outcome>,
}

impl Placement {
    /// The placement of addresses that are on-link in exactly these subnets.
    pub(super) fn new(subnets: &BTreeSet<IpNet>, coverage: &Coverage<'_>, cluster: &Cluster<'_>) -> Self {
        let mut placement = Self { near: Answering::default(), far: Answering::default() };
        let on_link = |interface: &Interface| interface.subnets.iter().any(|subnet| subnets.contains(&subnet.trunc()));
        for (node, (by, selected)) in coverage.selected.iter().enumerate() {
            let is_me = node == cluster.me;
            let near = selected.iter().copied().filter(|it| *by == SelectedBy::Name || on_link(it));
            placement.near.add(node, is_me, (*by, near.collect()), &on_link);
            let far = selected.iter().copied().filter(|it| on_link(it) || may_answer_off_subnet(it, *by, selected));
            placement.far.add(node, is_me, (*by, far.collect()), &on_link);
        }
        placement
    }
}

/// Whether one of a node's selected interfaces may answer for an address outside its subnets. Other matches of a pattern
/// may be on other networks, so none replaces one that loses carrier.
pub(crate) fn may_answer_off_subnet(interface: &Interface, by: SelectedBy, selected: &[&Interface]) -> bool {
    interface.default_route
        || by == SelectedBy::Name
        || (by == SelectedBy::Pattern && selected.iter().all(|it| !it.default_route && interface.name <= it.name))
}

impl Answering {
    fn add(&mut self, node: usize, is_me: bool, (by, fitting): Selection<'_>, on_link: &dyn Fn(&Interface) -> bool) {
        let mut up: Vec<_> = fitting.iter().copied().filter(|interface| interface.carrier).collect();
        if fitting.iter().any(|interface| on_link(interface)) && !up.iter().any(|interface| on_link(interface)) {
            up.clear();
        }
        if !up.is_empty() {
            self.nodes.insert(node);
        }
        if !is_me {
            return;
        }
        self.mine = Some(match (fitting.is_empty(), up.is_empty()) {
            (true, _) => Outcome::Withheld(Withheld::NoInterface),
            (false, true) => Outcome::Withheld(Withheld::NoCarrier),
            (false, false) => one_per_segment(up, by, on_link),
        });
    }
}

fn one_per_segment(mut up: Vec<&Interface>, by: SelectedBy, on_link: &dyn Fn(&Interface) -> bool) -> Outcome {
    up.sort_by_key(|interface| (!on_link(interface), !interface.default_route, &interface.name));
    if by == SelectedBy::Pattern {
        up.truncate(1);
    }
    let off_subnet = !up.first().is_some_and(|first| on_link(first));
    let mut served = BTreeSet::new();
    let mut chosen = BTreeSet::new();
    for interface in up {
        let subnets: Vec<_> = interface.subnets.iter().map(IpNet::trunc).collect();
        if !subnets.iter().any(|subnet| served.contains(subnet)) {
            served.extend(subnets);
            chosen.insert(interface.name.clone());
        }
    }
    Outcome::Announce { off_subnet, interfaces: chosen.into_iter().collect() }
}

/// The subnets of the cluster, to find those that an address is on-link in.
#[derive(Debug)]
pub(super) struct Subnets(BTreeSet<IpNet>);

impl Subnets {
    pub(super) fn new(cluster: &Cluster<'_>) -> Self {
        let subnets = cluster.interfaces.iter().flatten().flat_map(|interface| &interface.subnets);
        Self(subnets.filter(|subnet| subnet.prefix_len() < subnet.max_prefix_len()).map(IpNet::trunc).collect())
    }

    pub(super) fn of(&self, address: IpAddr) -> BTreeSet<IpNet> {
        self.0.iter().filter(|subnet| subnet.contains(&address)).copied().collect()
    }
}

/// A cache of coverages and placements, which many addresses share.
#[derive(Debug, Default)]
pub(super) struct Placements<'a>(BTreeMap<Vec<usize>, (Coverage<'a>, BySubnets)>);

type BySubnets = BTreeMap<BTreeSet<IpNet>, Placement>;

impl<'a> Placements<'a> {
    /// The coverage of these advertisements, and the placement of addresses in these subnets.
    pub(super) fn get(
        &mut self,
        covering: Vec<usize>,
        subnets: BTreeSet<IpNet>,
        rules: &Rules<'a>,
        cluster: &Cluster<'a>,
    ) -> (&Coverage<'a>, &Placement) {
        let cached =
            self.0.entry(covering).or_insert_with_key(|it| (Coverage::new(it, rules, cluster), BTreeMap::new()));
        let (coverage, placements) = (&cached.0, &mut cached.1);
        let placement = placements.entry(subnets).or_insert_with_key(|it| Placement::new(it, coverage, cluster));
        (coverage, placement)
    }
}
