//! The nodes that may announce an address with either protocol, for the modules that look at other nodes' traffic.

use std::collections::{BTreeMap, BTreeSet};

use resolved::{ConfiguredPeer, Family, PeerConfig, SelectedBy, select_interfaces};

use crate::bgp::routes::Established;
use crate::eligibility::{Holding, covers, is_excluded};
use crate::fitness;
use crate::layer2::election::Announcements;
use crate::view::{Availability, Interface, InterfaceName, MemberRecord, NodeName, Pool, View, any_matches};

/// The cluster, with the results of both protocols.
#[derive(Debug)]
pub struct Cluster<'a> {
    /// The view, with its members.
    pub view: &'a View,
    /// The result of the layer-2 election.
    pub layer2: &'a Announcements,
    /// The established BGP sessions of each node.
    pub sessions: BTreeMap<&'a NodeName, &'a Established>,
    /// The peers of all nodes.
    pub peers: &'a [ConfiguredPeer],
    /// The nodes that `fastFailover.paths` has taken out.
    pub taken_out: &'a BTreeSet<NodeName>,
}

/// The indices of the advertisements that cover an address, and what else decides which nodes may announce it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Coverage {
    layer2: Vec<usize>,
    bgp: Vec<usize>,
    family: Family,
    is_api_server: bool,
}

/// A node that may announce an address, if its endpoints allow it.
pub(crate) struct Candidate<'a> {
    pub(crate) node: &'a NodeName,
    /// The interfaces that the layer-2 advertisements select, or else those of the sessions; `None` for any.
    pub(crate) interfaces: Option<Vec<&'a InterfaceName>>,
    pub(crate) has_session: bool,
    /// Other checks already report a node that drains or is unhealthy.
    pub(crate) is_fit: bool,
    /// Routers may prefer other nodes meanwhile; see [`crate::catch_up`].
    pub(crate) is_in_hold_down: bool,
}

impl<'a> Candidate<'a> {
    pub(crate) fn new(node: &'a NodeName, interfaces: Vec<&'a InterfaceName>) -> Self {
        let interfaces = Some(interfaces).filter(|it| !it.is_empty());
        Self { node, interfaces, has_session: false, is_fit: true, is_in_hold_down: false }
    }
}

impl Coverage {
    pub(crate) fn of(view: &View, pool: &Pool, holding: &Holding<'_>) -> Self {
        let covering = |(index, advertisement)| covers(advertisement, pool, holding.services()).then_some(index);
        let layer2 = view.configuration.l2_advertisements.iter().map(|it| (&*it.pools, &*it.service_selectors));
        let bgp = view.configuration.bgp_advertisements.iter().map(|it| (&*it.pools, &*it.service_selectors));
        Self {
            layer2: layer2.enumerate().filter_map(covering).collect(),
            bgp: bgp.enumerate().filter_map(covering).collect(),
            family: Family::of(holding.address),
            is_api_server: holding.is_api_server(&view.configuration.settings),
        }
    }

    pub(crate) fn candidates<'a>(&self, input: &Cluster<'a>) -> Vec<Candidate<'a>> {
        let View { configuration, nodes, members, .. } = input.view;
        let candidate = |(name, record): (&'a NodeName, &'a MemberRecord)| {
            let node =
                nodes.get(name).filter(|node| self.is_api_server || !is_excluded(node, &configuration.settings))?;
            let layer2 = self.layer2.iter().map(|index| &configuration.l2_advertisements[*index]);
            let layer2: Vec<_> = layer2.filter(|it| any_matches(&it.node_selectors, &node.labels)).collect();
            let bgp = self.bgp.iter().map(|index| &configuration.bgp_advertisements[*index]);
            let bgp = bgp.filter(|it| any_matches(&it.node_selectors, &node.labels));
            let sessions = input.sessions.get(name).into_iter().copied().flatten();
            let sessions = sessions
                .filter(|(peer, families)| families.contains(&self.family) && bgp.clone().any(|it| it.is_for(peer)));
            let sessions = Vec::from_iter(sessions.map(|(peer, _)| peer));
            let has_session = !sessions.is_empty();
            let availability = &members.get(name)?.availability;
            let is_unfit = *availability == Availability::Draining
                || !fitness::is_fit(node, record)
                || (self.is_api_server && record.api_server_not_ready);
            let selectors = Vec::from_iter(layer2.iter().map(|it| &it.interfaces));
            let peers = input.peers.iter().filter(|peer| layer2.is_empty() && sessions.contains(&&peer.config.name));
            let facing = record.interfaces.iter().filter(|it| peers.clone().any(|peer| faces(it, &peer.config)));
            // A record does not show VRFs, and the interface of the main default route is in none.
            let is_in_vrf = peers.clone().any(|peer| peer.config.vrf.is_some());
            let interfaces = match select_interfaces(&selectors, &record.interfaces, |it| it.name.as_str()) {
                (SelectedBy::Default, _) => {
                    Some(Vec::from_iter(facing.map(|it| &it.name))).filter(|it| !it.is_empty() || is_in_vrf)
                }
                (_, selected) => Some(selected.into_iter().map(|it| &it.name).collect()),
            };
            (has_session || !layer2.is_empty()).then_some(Candidate {
                node: name,
                interfaces,
                has_session,
                is_fit: !is_unfit,
                is_in_hold_down: *availability == Availability::HoldDown,
            })
        };
        live(input.view).filter_map(candidate).collect()
    }
}

/// Whether a peer's router is on the link of this interface.
fn faces(interface: &Interface, peer: &PeerConfig) -> bool {
    match &peer.target {
        resolved::Target::Address(router) => interface
            .subnets
            .iter()
            .any(|it| it.contains(router) || peer.source_address.is_some_and(|own| it.contains(&own))),
        resolved::Target::LinkLocal { interface: name, .. } | resolved::Target::Unnumbered { interface: name } => {
            interface.name.as_str() == name
        }
        resolved::Target::DefaultGateway(_) => interface.default_route && peer.vrf.is_none(),
    }
}

/// The live members, by name.
pub(crate) fn live(view: &View) -> impl Iterator<Item = (&NodeName, &MemberRecord)> {
    let alive = view.members.iter().filter(|(_, member)| member.liveness.counts());
    alive.filter_map(|(node, member)| Some((node, member.record.as_deref()?)))
}
