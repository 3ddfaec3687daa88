use std::collections::BTreeSet;

use ipnet::IpNet;

use super::*;
use crate::bgp::{Attributes, Family, PeerAsn, PeerConfig, Target};
use crate::eligibility::Arriving;
use crate::testing::epoch;
use crate::view::OwnPods;
use crate::view::{
    Availability, BgpAdvertisement, EXCLUDE_LABEL, EndpointConditions, Endpoints, KubeProxy, Liveness, Member,
    MemberRecord, Node, NodeAddresses, NodeName, Objects, Pool, Selector, Service, Sessions, TrafficPolicy,
};

mod api_server;
mod med;
mod tentative;

const HOST: &str = "192.0.2.1/32";

/// Nodes `a` and `b`, the dual-stack peers `left` and `right`, and one Service with an endpoint on `b`; seen from `a`.
struct World {
    configuration: Configuration,
    peers: Vec<ConfiguredPeer>,
    services: Vec<Service>,
    nodes: BTreeMap<NodeName, Node>,
    members: BTreeMap<NodeName, Member>,
    taken_out: BTreeMap<NodeName, OwnPods>,
    sessions: BTreeMap<NodeName, Sessions>,
    arriving: Arriving,
    node_addresses: NodeAddresses,
    api_servers_not_ready: BTreeSet<NodeName>,
    lives: std::cell::RefCell<crate::nodes::lives::Lives>,
    now: std::time::Instant,
    phase: Phase,
    is_starting: bool,
    probes: ConflictProbes,
    med_counter: MedCounter,
}

impl World {
    fn new() -> Self {
        let ranges = ["192.0.2.0/24", "2001:db8::/64"].map(|range| range.parse::<IpNet>().unwrap().into());
        let peer = |name: &str| {
            let target = Target::Address([198, 51, 100, 1].into());
            let config = PeerConfig { dual_stack: true, ..PeerConfig::new(name, 64512, PeerAsn::External, target) };
            ConfiguredPeer { config, node_selectors: Vec::new(), needs_password: false }
        };
        let node = |name: &str| Node { labels: [("name", name)].into_iter().collect(), ..Node::default() };
        Self {
            configuration: Configuration {
                pools: vec![Pool {
                    name: "main".into(),
                    ranges: ranges.into(),
                    advertise: true,
                    node_ranges: Vec::new(),
                }],
                bgp_advertisements: vec![advertisement()],
                ..Configuration::default()
            },
            peers: vec![peer("left"), peer("right")],
            services: vec![service("web", "192.0.2.1", TrafficPolicy::Cluster, &["b"])],
            nodes: ["a", "b"].map(|name| (name.into(), node(name))).into(),
            members: ["a", "b"].map(|name| (name.into(), Member::alive(MemberRecord::default()))).into(),
            taken_out: BTreeMap::new(),
            sessions: ["a", "b"].map(|name| (name.into(), Sessions::with(&["left", "right"]))).into(),
            arriving: Arriving::new(),
            node_addresses: NodeAddresses::new(),
            api_servers_not_ready: BTreeSet::new(),
            lives: Default::default(),
            now: epoch(),
            phase: Phase::Serving,
            is_starting: false,
            probes: ConflictProbes::default(),
            med_counter: MedCounter(0),
        }
    }

    fn advertisement(&mut self) -> &mut BgpAdvertisement {
        &mut self.configuration.bgp_advertisements[0]
    }

    fn member(&mut self, node: &str) -> &mut Member {
        self.members.get_mut(node).unwrap()
    }

    fn establish(&mut self, node: &str, peers: &[&str]) {
        self.sessions.insert(node.into(), Sessions::with(peers));
    }

    fn compute(&self) -> (BTreeMap<String, RouteTable>, Vec<Decision>) {
        let mut view = View {
            objects: Objects {
                node: "a".into(),
                configuration: Arc::new(Configuration { peers: self.peers.clone(), ..self.configuration.clone() }),
                services: self.services.iter().cloned().map(Arc::new).collect(),
                nodes: self.nodes.clone(),
                taken_out: Arc::new(self.taken_out.clone()),
                sessions: self.sessions.clone(),
                node_addresses: self.node_addresses.clone(),
                ..Objects::default()
            },
            members: self.members.clone(),
            arriving: self.arriving.clone(),
            ..View::default()
        };
        for (node, member) in &mut view.members {
            Arc::make_mut(member.record.as_mut().unwrap()).api_server_not_ready =
                self.api_servers_not_ready.contains(node);
        }
        self.lives.borrow_mut().handle_view(&view, &[], true, self.now);
        let stale = &self.lives.borrow().outages().stale_sessions;
        let is_api_server_failing = self.api_servers_not_ready.contains("a");
        let routes = Selection::default().routes(&Input {
            view: &view,
            stale,
            is_api_server_failing,
            phase: self.phase,
            is_starting: self.is_starting,
            probes: &self.probes,
            med_counter: self.med_counter,
        });
        (
            routes.peers.into_iter().map(|(peer, table)| (peer.config.name.clone(), table)).collect(),
            routes.addresses.values().cloned().collect(),
        )
    }

    fn prefixes(&self, peer: &str) -> Vec<String> {
        self.compute().0[peer].routes().map(|(prefix, _)| prefix.to_string()).collect()
    }

    fn attributes(&self, prefix: &str) -> Attributes {
        self.compute().0["left"].get(&prefix.parse().unwrap()).unwrap().clone()
    }

    /// Why the first address is withheld, after checking that the tables agree.
    fn reason(&self) -> Option<Reason> {
        let (tables, addresses) = self.compute();
        let reason = addresses[0].peers.as_ref().err().copied();
        assert!(reason.is_some() || tables.values().any(|table| !table.is_empty()));
        assert!(matches!(reason, None | Some(Reason::NoPeer)) || tables.values().all(RouteTable::is_empty));
        reason
    }
}

fn advertisement() -> BgpAdvertisement {
    BgpAdvertisement { pools: vec!["main".into()], ..BgpAdvertisement::default() }
}

fn named(name: &str) -> Vec<Selector> {
    vec![Selector::match_labels([("name", name)])]
}

fn service(name: &str, address: &str, traffic_policy: TrafficPolicy, nodes: &[&str]) -> Service {
    Service {
        labels: [("name", name)].into_iter().collect(),
        addresses: [address.parse().unwrap()].into(),
        traffic_policy,
        endpoints: nodes.iter().map(|node| NodeName::from(*node)).collect(),
        ..Service::named(ServiceName::new("shop", name))
    }
}

#[test]
fn peers_with_equal_routes_share_one_table_of_host_routes() {
    let mut world = World::new();
    world.services.push(service("six", "2001:db8::1", TrafficPolicy::Cluster, &["b"]));
    assert_eq!(world.prefixes("left"), [HOST, "2001:db8::1/128"]);
    let (tables, _) = world.compute();
    assert!(tables["left"].routes().zip(tables["right"].routes()).all(|(left, right)| std::ptr::eq(left.0, right.0)));
}

#[test]
fn an_advertisement_sets_the_attributes_of_its_routes() {
    let mut world = World::new();
    *world.advertisement() = BgpAdvertisement {
        local_pref: 200,
        med: Some(5),
        as_path_prepend: 2,
        communities: [7].into(),
        large_communities: [[1, 2, 3]].into(),
        ..advertisement()
    };
    let expected = Attributes {
        local_pref: 200,
        med: Some(5),
        prepend: 2,
        communities: [7].into(),
        large_communities: [[1, 2, 3]].into(),
        ..Attributes::default()
    };
    assert_eq!(world.attributes(HOST), expected);
}

#[test]
fn two_advertisements_of_one_prefix_merge_in_either_order() {
    let mut world = World::new();
    world.configuration.bgp_advertisements = vec![
        BgpAdvertisement { communities: [1].into(), med: Some(9), local_pref: 50, ..advertisement() },
        BgpAdvertisement { communities: [2].into(), med: Some(3), as_path_prepend: 1, ..advertisement() },
    ];
    let merged = world.attributes(HOST);
    assert_eq!((merged.med, merged.local_pref, merged.prepend), (Some(3), 100, 1), "the default localPref beats 50");
    assert_eq!(merged.communities, [1, 2].into());
    world.configuration.bgp_advertisements.reverse();
    assert_eq!(world.attributes(HOST), merged);
}

#[test]
fn an_aggregate_replaces_host_routes_except_those_of_local_services() {
    let mut world = World::new();
    world.advertisement().aggregation_length = 24;
    world.advertisement().aggregation_length_v6 = 64;
    world.services.extend([
        service("six", "2001:db8::1", TrafficPolicy::Cluster, &["b"]),
        service("here", "192.0.2.2", TrafficPolicy::Local, &["a"]),
        service("there", "192.0.2.3", TrafficPolicy::Local, &["b"]),
    ]);
    assert_eq!(world.prefixes("left"), ["192.0.2.0/24", "192.0.2.2/32", "2001:db8::/64"]);
    world.services.clear();
    assert!(world.prefixes("left").is_empty(), "the aggregate goes with its last Service");
}

#[test]
fn only_local_services_are_weighted_by_their_endpoints_on_this_node() {
    let mut world = World::new();
    let mut local = service("local", "192.0.2.2", TrafficPolicy::Local, &["a", "b"]);
    local.endpoints = local.endpoints.with_ready_here(3);
    world.services.push(local);
    assert_eq!(world.attributes("192.0.2.2/32").link_bandwidth, None);
    world.advertisement().weight_by_endpoints = true;
    assert_eq!(world.attributes("192.0.2.2/32").link_bandwidth, Some(3));
    assert_eq!(world.attributes(HOST).link_bandwidth, None);
}

#[test]
fn an_advertisement_selects_pools_services_nodes_and_peers() {
    let mut world = World::new();
    world.services.push(service("other", "192.0.2.2", TrafficPolicy::Cluster, &["b"]));
    world.advertisement().service_selectors = named("web");
    world.advertisement().peers = vec!["left".into()];
    assert_eq!((world.prefixes("left"), world.prefixes("right")), (vec![HOST.to_owned()], vec![]));
    assert_eq!(world.compute().1.len(), 1, "BGP reports nothing about an address that it does not cover");
    world.advertisement().node_selectors = named("b");
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::NodeNotSelected)));
    world.advertisement().pools = vec!["another".into()];
    assert!(world.compute().1.is_empty());
}

#[test]
fn a_node_has_only_the_peers_that_select_it() {
    let mut world = World::new();
    world.peers[1].node_selectors = named("b");
    assert_eq!(world.compute().0.into_keys().collect::<Vec<_>>(), ["left"]);
    world.advertisement().peers = vec!["right".into()];
    assert_eq!(world.reason(), Some(Reason::NoPeer));
}

#[test]
fn an_ipv6_address_has_no_peer_among_ipv4_sessions() {
    let mut world = World::new();
    world.services = vec![service("six", "2001:db8::1", TrafficPolicy::Cluster, &["b"])];
    world.peers.iter_mut().for_each(|peer| peer.config.dual_stack = false);
    assert_eq!(world.reason(), Some(Reason::NoPeer));
}

#[test]
fn a_service_needs_a_usable_endpoint_unless_it_is_always_announced() {
    let mut world = World::new();
    let unready = EndpointConditions { ready: Some(false), serving: None };
    world.services[0].endpoints = Endpoints::new([(Some("a".into()), unready)]);
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::NoEndpoints)));
    world.services[0].traffic_policy = TrafficPolicy::Local;
    world.services[0].always_announce = true;
    assert_eq!(world.reason(), None);
}

#[test]
fn local_services_without_a_common_node_are_routed_to_the_first_holder() {
    let mut world = World::new();
    world.services = vec![service("one", "192.0.2.1", TrafficPolicy::Local, &["b"])];
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::NoLocalEndpoints)));
    assert!(world.compute().1[0].has_other_node);
    world.services.push(service("two", "192.0.2.1", TrafficPolicy::Local, &["a"]));
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::NoLocalEndpoints)));
    world.services[0].held_since = 1;
    assert_eq!(world.reason(), None);
}

#[test]
fn a_node_with_only_terminating_endpoints_withdraws_once_another_has_a_ready_one() {
    let mut world = World::new();
    let terminating = (Some("a".into()), EndpointConditions { ready: Some(false), serving: Some(true) });
    world.services[0].traffic_policy = TrafficPolicy::Local;
    world.services[0].endpoints = Endpoints::new([terminating.clone()]);
    assert_eq!(world.reason(), None);
    world.services[0].endpoints = Endpoints::new([terminating, (Some("b".into()), EndpointConditions::default())]);
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::NoLocalEndpoints)));
}

#[test]
fn the_exclude_label_withdraws_a_nodes_routes() {
    let mut world = World::new();
    for (node, reason) in [("a", Withheld::NodeExcluded), ("b", Withheld::AllNodesExcluded)] {
        world.nodes.get_mut(node).unwrap().labels = [(EXCLUDE_LABEL, "")].into_iter().collect();
        assert_eq!(world.reason(), Some(Reason::Shared(reason)));
    }
    world.configuration.settings.ignore_exclude_label = true;
    assert_eq!(world.reason(), None);
}

#[test]
fn an_unavailable_network_withdraws_routes_except_from_the_last_node() {
    let mut world = World::new();
    world.phase = Drain::Serving.handle_cause(Some(Withheld::NodeNetworkUnavailable), crate::testing::epoch());
    for (node, reason) in [("a", Some(Reason::Shared(Withheld::NodeNetworkUnavailable))), ("b", None)] {
        world.nodes.get_mut(node).unwrap().network_unavailable = true;
        assert_eq!(world.reason(), reason);
    }
}

#[test]
fn a_gateway_or_node_address_is_never_announced() {
    use crate::view::{NodeAddress, NodeRole};
    let mut world = World::new();
    world.configuration.pools[0].node_ranges = world.configuration.pools[0].ranges.clone();
    let used = |role| NodeAddress { node: "a".into(), interface: "eth0".into(), role };
    world.node_addresses.insert([192, 0, 2, 1].into(), used(NodeRole::Gateway));
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::AddressInUse)));
    world.node_addresses.insert([192, 0, 2, 1].into(), used(NodeRole::Own { carrier: true }));
    let (tables, addresses) = world.compute();
    assert!(addresses.is_empty() && tables.values().all(RouteTable::is_empty));
}

#[test]
fn a_drain_signals_first_and_then_withdraws_what_another_node_can_announce() {
    let (mut world, mut drain, now) = (World::new(), Drain::default(), epoch());
    let cause = Some(Withheld::Draining);
    assert_eq!(drain.handle_cause(None, now), Phase::Serving);
    world.phase = drain.handle_cause(cause, now);
    assert!(world.attributes(HOST).graceful_shutdown);
    assert_eq!(drain.poll_timeout(), Some(now + DRAIN_WAIT));
    world.phase = drain.handle_cause(cause, now + DRAIN_WAIT);
    assert_eq!((world.reason(), drain.poll_timeout()), (Some(Reason::Shared(Withheld::Draining)), None));
    world.member("b").availability = Availability::Draining;
    assert!(world.attributes(HOST).graceful_shutdown, "the last node keeps its route");
    world.phase = drain.handle_cause(None, now + DRAIN_WAIT);
    assert!(!world.attributes(HOST).graceful_shutdown);
}

#[test]
fn a_speaker_that_starts_on_a_drained_node_announces_nothing_first() {
    let phase = Drain::default().handle_cause(Some(Withheld::Draining), epoch());
    assert_eq!(phase, Phase::Withdrawn(Withheld::Draining));
}

#[test]
fn drained_node_keeps_the_route_of_a_router_that_no_other_node_reaches() {
    let mut world = World::new();
    world.phase = Phase::Withdrawn(Withheld::Draining);
    for peers in [&[][..], &["right"]] {
        world.establish("b", peers);
        assert!(world.attributes(HOST).graceful_shutdown, "b has {peers:?}");
    }
    world.establish("a", &["right"]);
    assert_eq!(
        world.reason(),
        Some(Reason::Shared(Withheld::Draining)),
        "a router that is down for every node does not block the drain"
    );
}

#[test]
fn drained_node_keeps_a_route_whose_family_the_other_nodes_sessions_do_not_send() {
    let mut world = World::new();
    world.phase = Phase::Withdrawn(Withheld::Draining);
    world.services.push(service("six", "2001:db8::1", TrafficPolicy::Cluster, &["b"]));
    world.sessions.get_mut("b").unwrap().established.values_mut().for_each(|families| *families = vec![Family::V4]);
    assert_eq!(world.prefixes("left"), ["2001:db8::1/128"]);
}

#[test]
fn drained_node_leaves_its_address_to_a_node_in_another_rack() {
    let mut world = World::new();
    world.phase = Phase::Withdrawn(Withheld::Draining);
    (world.peers[0].node_selectors, world.peers[1].node_selectors) = (named("a"), named("b"));
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::Draining)));
    world.establish("b", &[]);
    assert_eq!(world.reason(), None);
}

/// A `Local` Service with a terminating endpoint on one node and a new one on the other.
fn rolling_update(old: &str, new: &str) -> World {
    let mut world = World::new();
    let terminating = EndpointConditions { ready: Some(false), serving: Some(true) };
    let web = &mut world.services[0];
    web.traffic_policy = TrafficPolicy::Local;
    web.endpoints =
        Endpoints::new([(Some(old.into()), terminating), (Some(new.into()), EndpointConditions::default())]);
    world.arriving.insert(web.name.clone(), vec![new.into()]);
    world
}

#[test]
fn new_local_endpoint_waits_while_another_node_has_a_working_route() {
    let mut world = rolling_update("b", "a");
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::NoLocalEndpoints)));
    world.member("b").availability = Availability::Draining;
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::NoLocalEndpoints)), "a draining node still forwards");
    assert!(world.compute().1[0].has_other_node);
    world.establish("b", &[]);
    assert_eq!(world.reason(), None);
}

#[test]
fn terminating_endpoint_keeps_its_route_until_the_new_one_has_waited_and_has_a_session() {
    let mut world = rolling_update("a", "b");
    assert_eq!(world.reason(), None);
    world.arriving.clear();
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::NoLocalEndpoints)));
    world.establish("b", &[]);
    assert_eq!(world.reason(), None);
}

#[test]
fn node_leads_unless_six_earlier_nodes_announce_the_address() {
    let mut world = World::new();
    for name in ["0", "1", "2", "3", "4", "5"] {
        assert!(world.compute().1[0].is_leading, "before {name}");
        world.nodes.insert(name.into(), Node::default());
        world.members.insert(name.into(), Member::alive(MemberRecord::default()));
        world.establish(name, &["left"]);
    }
    world.services.push(service("local", "192.0.2.2", TrafficPolicy::Local, &["0", "a"]));
    assert_eq!(Vec::from_iter(world.compute().1.iter().map(|it| it.is_leading)), [false, true]);
    world.establish("3", &[]);
    assert!(world.compute().1[0].is_leading, "a node without a session announces nothing");
}

#[test]
fn node_that_does_not_forward_withdraws_without_signalling() {
    let cause = Withheld::NodeNotForwarding;
    assert_eq!(Drain::Serving.handle_cause(Some(cause), epoch()), Phase::Withdrawn(cause));
}

#[test]
fn death_restores_the_route_of_a_drained_node_and_withdraws_none() {
    for liveness in [Liveness::Dead, Liveness::Lost] {
        let mut world = World::new();
        world.member("a").liveness = liveness.clone();
        assert_eq!(world.reason(), None, "a node that was declared dead keeps its route");
        world.phase = Phase::Withdrawn(Withheld::Draining);
        assert_eq!(world.reason(), Some(Reason::Shared(Withheld::Draining)));
        world.member("b").liveness = liveness;
        assert!(world.attributes(HOST).graceful_shutdown);
        world.member("b").liveness = Liveness::ALIVE;
        assert_eq!(world.reason(), None, "the returned node may not have connected yet");
        world.now += std::time::Duration::from_secs(35);
        assert_eq!(world.reason(), Some(Reason::Shared(Withheld::Draining)));
    }
}

#[test]
fn drained_node_announces_in_place_of_a_broken_one() {
    let mut drained = World::new();
    (drained.phase, drained.taken_out) =
        (Phase::Withdrawn(Withheld::Draining), [("b".into(), OwnPods::Failing)].into());
    assert_eq!(drained.reason(), None);

    let mut broken = World::new();
    (broken.phase, broken.taken_out) =
        (Phase::Withdrawn(Withheld::NodeNotForwarding), [("a".into(), OwnPods::Failing)].into());
    broken.member("b").availability = Availability::Draining;
    assert_eq!(broken.reason(), Some(Reason::Shared(Withheld::NodeNotForwarding)));
    Arc::make_mut(broken.member("b").record.as_mut().unwrap()).kube_proxy = KubeProxy::Unhealthy;
    assert_eq!(broken.reason(), None, "two broken nodes both announce");
}

#[test]
fn node_with_an_unhealthy_proxy_withdraws_for_a_drained_node_only_with_membership() {
    let mut world = World::new();
    world.phase = Phase::Withdrawn(Withheld::KubeProxyUnhealthy);
    world.member("b").availability = Availability::Draining;
    assert_eq!(world.reason(), None);
    world.configuration.settings.node_rules = true;
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::KubeProxyUnhealthy)));
}

#[test]
fn node_whose_proxy_has_yet_to_start_leaves_its_routes_to_a_drained_node() {
    let mut world = World::new();
    world.phase = Phase::Withdrawn(Withheld::KubeProxyUnhealthy);
    world.is_starting = true;
    world.member("b").availability = Availability::Draining;
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::KubeProxyUnhealthy)));
}

#[test]
fn closed_gossip_port_does_not_disturb_a_rolling_update() {
    let mut world = rolling_update("b", "a");
    world.member("b").liveness = Liveness::Lost;
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::NoLocalEndpoints)));
}

#[test]
fn decision_says_whether_layer_2_covers_the_address_too() {
    let mut world = World::new();
    assert!(!world.compute().1[0].has_layer2);
    let pools = world.configuration.bgp_advertisements[0].pools.clone();
    world.configuration.l2_advertisements.push(crate::view::L2Advertisement { pools, ..Default::default() });
    assert!(world.compute().1[0].has_layer2);
}

#[test]
fn taken_out_node_keeps_a_host_route_to_its_own_pods_and_the_others_withdraw_theirs() {
    let mut out = World::new();
    out.phase = Phase::Withdrawn(Withheld::NodeNotForwarding);
    out.taken_out.insert("a".into(), OwnPods::Answering);
    out.services.push(service("here", "192.0.2.2", TrafficPolicy::Cluster, &["a"]));
    out.advertisement().aggregation_length = 24;
    assert_eq!(out.prefixes("left"), ["192.0.2.2/32"]);
    assert!(!out.attributes("192.0.2.2/32").graceful_shutdown);

    for (own_pods, withdraws) in [(OwnPods::Answering, true), (OwnPods::Unknown, false), (OwnPods::Failing, false)] {
        let mut other = World::new();
        other.taken_out.insert("b".into(), own_pods);
        Arc::make_mut(other.member("b").record.as_mut().unwrap()).own_pods = Some(own_pods);
        assert_eq!(other.reason().is_some(), withdraws, "{own_pods:?}");
    }
}

#[test]
fn drained_node_announces_until_the_only_other_sender_has_reset_its_session() {
    let mut world = World::new();
    world.sessions.get_mut("b").unwrap().awaits_turn = true;
    world.phase = Phase::Withdrawn(Withheld::NodeNotForwarding);
    assert!(world.reason().is_some(), "a broken node cannot stand in");
    world.phase = Phase::Withdrawn(Withheld::Draining);
    assert_eq!(world.reason(), None);
    world.nodes.insert("c".into(), Node::default());
    world.members.insert("c".into(), world.members["b"].clone());
    world.sessions.insert("c".into(), world.sessions["b"].clone());
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::Draining)), "the rollout spares one of two senders");
}
