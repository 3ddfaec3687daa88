//! Sends segments through the tables of a whole cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use proptest::prelude::*;
use resolved::{ConfiguredPeer, PeerAsn, PeerConfig, Target};

use super::lists::RETENTION;
use super::*;
use crate::layer2::election::elect;
use crate::mac::Mac;
use crate::testing::epoch;
use crate::view::{
    AddressRange, Availability, BgpAdvertisement, Configuration, Interface, L2Advertisement, Liveness, Member,
    MemberRecord, Node, NodeAddress, NodeRole, Objects, OwnPods, Pool, Port, Service, ServiceName, Services, Sessions,
    TrafficPolicy,
};

const ADDRESS: u8 = 200;
/// The port of every segment.
const PORT: Port = Port::Tcp(80);

fn ip(last: u8) -> IpAddr {
    [192, 0, 2, last].into()
}

fn name(node: u8) -> NodeName {
    format!("{node:02}").into()
}

fn link(node: u8) -> Link {
    let (mac, subnets) = (Mac([2, 0, 0, 0, 0, node]), vec![format!("{}/24", ip(node)).parse().unwrap()]);
    let interface = Interface { name: "eth0".into(), mac, subnets, carrier: true, default_route: true };
    Link { interface, index: 2, mtu: 1500, vrf: None, default_routes: Vec::new() }
}

/// Running speakers, and one `Local` Service whose pods decide which nodes announce it.
struct World {
    view: View,
    speakers: BTreeMap<u8, (Lists, Table)>,
    faults: Faults,
    running: BTreeSet<NodeName>,
    data_path: DataPath,
    now: Instant,
}

impl World {
    fn new(nodes: u8) -> Self {
        let ranges = vec![AddressRange::new(ip(ADDRESS), ip(ADDRESS)).unwrap()];
        let pools = vec![Pool { name: "lan".into(), ranges, node_ranges: Vec::new(), advertise: true }];
        let l2_advertisements = vec![L2Advertisement { pools: vec!["lan".into()], ..Default::default() }];
        let member =
            |node| Member::alive(MemberRecord { interfaces: vec![link(node).interface], ..Default::default() });
        let own =
            |node| NodeAddress { node: name(node), interface: "eth0".into(), role: NodeRole::Own { carrier: true } };
        let view = View {
            objects: Objects {
                node: name(1),
                configuration: Arc::new(Configuration { pools, l2_advertisements, ..Default::default() }),
                nodes: (1..=nodes).map(|node| (name(node), Node::default())).collect(),
                node_addresses: (1..=nodes).map(|node| (ip(node), own(node))).collect(),
                ..Objects::default()
            },
            members: (1..=nodes).map(|node| (name(node), member(node))).collect(),
            ..View::default()
        };
        let speakers = (1..=nodes).map(|node| (node, Default::default())).collect();
        let mut world = Self {
            view,
            speakers,
            faults: Faults::new(),
            running: BTreeSet::new(),
            data_path: DataPath::Nat,
            now: epoch(),
        };
        world.observe();
        world
    }

    fn with_bgp(mut self) -> Self {
        let configuration = Arc::make_mut(&mut self.view.objects.configuration);
        let config = PeerConfig::new("router", 1, PeerAsn::External, Target::Address(ip(254)));
        configuration.peers.push(ConfiguredPeer { config, node_selectors: Vec::new(), needs_password: false });
        self.view.objects.sessions =
            self.view.objects.nodes.keys().map(|node| (node.clone(), Sessions::with(&["router"]))).collect();
        configuration.l2_advertisements.clear();
        configuration.bgp_advertisements.push(BgpAdvertisement { pools: vec!["lan".into()], ..Default::default() });
        self
    }

    fn move_to(&mut self, nodes: &[u8]) -> &mut Self {
        self.view.services = Services::from_iter([Service {
            addresses: [ip(ADDRESS)].into(),
            ports: [PORT].into(),
            traffic_policy: TrafficPolicy::Local,
            endpoints: nodes.iter().copied().map(name).collect(),
            ..Service::named(ServiceName::new("shop", "web"))
        }]);
        self.observe()
    }

    fn observe(&mut self) -> &mut Self {
        for (node, (lists, rules)) in &mut self.speakers {
            let view =
                &View { objects: Objects { node: name(*node), ..self.view.objects.clone() }, ..self.view.clone() };
            lists.handle_cluster(view, &elect(view, &Default::default()), self.now);
            let host = Host {
                links: &[link(*node)],
                data_path: self.data_path,
                faults: &self.faults,
                running: &self.running,
                is_in_hold_down: false,
                knows_ports: true,
            };
            [*rules, _] = Relay::default().rules(view, lists, host).tables;
        }
        self
    }

    /// The nodes that a segment visits if none knows it.
    fn path(&self, mut node: u8, mut ttl: u8) -> Vec<u8> {
        let mut path = Vec::new();
        'hop: while path.len() < 100 {
            let table = &self.speakers[&node].1;
            for Rule { matches, action } in table.chains.get(&Chain::Relay).into_iter().flatten() {
                let fails = |it: &Match| {
                    *it == Match::Invalid
                        || matches!(it, Match::PortNotIn(set) if table.port_sets[set][&ip(ADDRESS)].contains(&PORT))
                        || matches!(it, Match::DestinationIn(set) if !table.sets[set].contains(&ip(ADDRESS)))
                        || matches!(it, Match::HopLimitIn(_, range) if !range.contains(&ttl))
                        || matches!(it, Match::HopLimitNotIn(_, range) if range.contains(&ttl))
                };
                if matches.iter().any(fails) {
                    continue;
                } else if let Action::SetHopLimit(_, limit) = action {
                    ttl = *limit;
                } else if let Action::PassTo(IpAddr::V4(next)) = action {
                    (node, ttl) = (next.octets()[3], ttl - 1);
                    path.push(node);
                    continue 'hop;
                } else {
                    return path;
                }
            }
            break;
        }
        path
    }

    /// The other nodes that a client's segment reaches from this one.
    fn reached_from(&self, node: u8) -> Vec<u8> {
        BTreeSet::from_iter(self.path(node, 64)).into_iter().filter(|other| *other != node).collect()
    }
}

#[test]
fn owner_of_an_address_that_has_not_moved_passes_nothing_on_and_standby_nodes_point_at_it() {
    let mut world = World::new(30);
    world.move_to(&[7]);
    assert!(world.path(7, 64).is_empty());
    assert!((1..=30).filter(|node| *node != 7).all(|node| world.path(node, 64) == [7]));
}

#[test]
fn former_owners_stay_through_a_rollout_and_after_an_hour() {
    let mut world = World::new(30);
    world.move_to(&[20]).move_to(&[3]).now += Duration::from_mins(10);
    world.move_to(&[11]);
    for (lists, _) in world.speakers.values_mut() {
        let json = serde_json::to_string(&lists.save(world.now)).unwrap();
        assert_eq!(json, r#"[{"nodes":{"03":3600,"11":3600,"20":3000},"addresses":["192.0.2.200"],"ports":[80]}]"#);
        *lists = Lists::restore(serde_json::from_str(&json).unwrap(), world.now);
    }
    assert_eq!(world.observe().reached_from(11), [3, 20]);
    assert_eq!(world.speakers[&11].0.poll_timeout(), None);
    world.now += 100 * RETENTION;
    assert_eq!(world.move_to(&[12]).reached_from(12), [3, 11, 20]);
}

#[test]
fn lists_of_release_0_7_get_the_ports_of_the_services() {
    let mut world = World::new(30);
    for (lists, _) in world.speakers.values_mut() {
        let json = r#"[{"nodes":{"03":3600,"11":3600,"20":3000},"addresses":["192.0.2.200"]}]"#;
        *lists = Lists::restore(serde_json::from_str(json).unwrap(), world.now);
    }
    assert_eq!(world.move_to(&[11]).reached_from(11), [3, 20]);
}

#[test]
fn segment_is_relayed_only_if_its_first_node_has_ever_seen_its_port() {
    let mut world = World::new(3);
    world.move_to(&[2]).view.services.edit(|service| service.ports = [Port::Tcp(443), Port::Udp(80)].into());
    let saved = world.observe().speakers[&2].0.save(epoch()).unwrap();
    world.speakers.insert(2, (Lists::restore(saved, world.now), Table::default()));
    world.speakers.insert(3, Default::default());

    assert_eq!(world.observe().path(2, 64), [3, 1, 2]);
    assert!(world.path(3, 64).is_empty());
}

#[test]
fn list_of_more_than_nine_drops_its_dead_and_then_its_oldest_nodes_after_an_hour() {
    let mut world = World::new(12);
    let start = world.now;
    (1..=11).for_each(|node| world.move_to(&[node]).now += Duration::from_secs(1));
    assert_eq!(world.speakers[&11].0.poll_timeout(), Some(start + Duration::from_secs(1) + RETENTION));
    world.view.members.get_mut(&name(5)).unwrap().liveness = Liveness::Dead;
    world.now += RETENTION;
    assert_eq!(world.observe().reached_from(11), [2, 3, 4, 6, 7, 8, 9, 10]);
    assert_eq!(world.speakers[&11].0.poll_timeout(), None);
}

#[test]
fn node_that_boots_after_a_move_reaches_both_former_owners() {
    for (nodes, availability) in [(9, Availability::Ready), (30, Availability::Draining)] {
        let mut world = World::new(nodes);
        world.move_to(&[6]).move_to(&[2]).view.members.get_mut(&name(6)).unwrap().availability = availability;
        world.speakers.insert(4, Default::default());
        let reached = world.observe().move_to(&[4]).reached_from(4);
        assert!(reached.contains(&2) && reached.contains(&6), "{reached:?}");
    }
}

#[test]
fn dead_node_is_skipped_and_one_that_is_taken_out_gets_at_most_the_last_hop() {
    let mut world = World::new(5).with_bgp();
    assert_eq!(world.move_to(&[1, 2, 3, 4, 5]).path(2, 64), [3, 4, 5, 1, 2]);
    world.view.members.get_mut(&name(3)).unwrap().liveness = Liveness::Dead;
    Arc::make_mut(&mut world.view.taken_out).insert(name(5), OwnPods::Failing);
    // The segment has one hop to spare, in case the dead node is returning.
    assert_eq!(world.observe().path(2, 64), [4, 1, 2, 5]);
    world.data_path = DataPath::Ipvs;
    assert_eq!(world.observe().path(2, 64), [4, 1, 2, 4]);
}

#[test]
fn node_whose_speaker_is_down_gets_the_last_hop_while_its_kubelet_answers() {
    let mut world = World::new(3);
    world.move_to(&[1, 2, 3]).view.members.get_mut(&name(3)).unwrap().liveness = Liveness::Dead;
    assert_eq!(world.observe().path(2, 64), [1, 2]);
    world.running.insert(name(3));
    assert_eq!(world.observe().path(2, 64), [1, 3]);
}

/// Each speaker writes its table at another moment, both when a speaker stops and when it returns.
#[test]
fn node_whose_speaker_is_down_is_reached_while_another_node_has_it_in_the_ring() {
    for nodes in 3..=7 {
        let mut world = World::new(nodes);
        let all = Vec::from_iter(1..=nodes);
        let with_speaker = world.move_to(&all).speakers.clone();
        world.view.members.get_mut(&name(1)).unwrap().liveness = Liveness::Dead;
        world.running.insert(name(1));
        world.observe().speakers.insert(1, Default::default());

        for other in 2..=nodes {
            let current = world.speakers.insert(other, with_speaker[&other].clone()).unwrap();
            for first in 2..=nodes {
                let path = world.path(first, 64);
                assert_eq!(path.last(), Some(&1), "{nodes} nodes, {other} differs, from {first}: {path:?}");
            }
            world.speakers.insert(other, current);
        }
    }
}

#[test]
fn two_nodes_outside_the_ring_pass_a_segment_between_them_only_once() {
    let mut world = World::new(4);
    let taken_out = Arc::make_mut(&mut world.move_to(&[1, 2]).view.taken_out);
    taken_out.extend([3, 4].map(|node| (name(node), OwnPods::Failing)));
    assert_eq!(world.observe().path(1, 64), [2, 3, 4]);
}

#[test]
fn dead_node_gets_the_last_hop_while_it_has_all_pods() {
    let mut world = World::new(3);
    world.view.members.get_mut(&name(3)).unwrap().liveness = Liveness::Dead;
    assert_eq!(world.move_to(&[3]).path(2, 64), [1, 3]);
    assert_eq!(world.move_to(&[]).path(2, 64), [1, 2]);

    let mut pair = World::new(2);
    pair.view.members.get_mut(&name(1)).unwrap().liveness = Liveness::Lost;
    pair.faults.insert((2, Family::V4), self_test::Fault::Isolated);
    assert_eq!(pair.move_to(&[1]).path(2, 64), [1]);
}

#[test]
fn network_without_clients_gets_no_self_test() {
    let storage = |node: u8| {
        let subnets = vec![format!("203.0.113.{node}/24").parse().unwrap()];
        let interface = Interface { name: "eth1".into(), subnets, default_route: false, ..link(node).interface };
        Link { interface, index: 3, ..link(node) }
    };
    for mut world in [World::new(2), World::new(2).with_bgp()] {
        for node in [1, 2] {
            let record = world.view.members.get_mut(&name(node)).unwrap().record.as_mut().unwrap();
            Arc::make_mut(record).interfaces.push(storage(node).interface);
            let own = NodeAddress { node: name(node), interface: "eth1".into(), role: NodeRole::Own { carrier: true } };
            world.view.node_addresses.insert([203, 0, 113, node].into(), own);
        }
        world.move_to(&[1, 2]);
        let host = Host {
            links: &[link(1), storage(1)],
            data_path: DataPath::Nat,
            faults: &world.faults,
            running: &world.running,
            is_in_hold_down: false,
            knows_ports: true,
        };
        let rules = Relay::default().rules(&world.view, &world.speakers[&1].0, host);
        assert_eq!(Vec::from_iter(rules.self_test.tests.into_keys()), [(2, Family::V4)]);
    }
}

#[test]
fn small_cluster_reaches_a_node_that_it_never_saw_as_the_owner() {
    assert_eq!(World::new(3).move_to(&[2]).path(2, 64), [3, 1, 2]);
}

#[test]
fn node_gets_only_the_last_hop_in_the_subnet_where_its_relay_is_off() {
    let mut world = World::new(3);
    world.move_to(&[2]).view.without_relay.insert(name(3), vec!["203.0.113.0/24".parse().unwrap()]);
    assert_eq!(world.observe().path(2, 64), [3, 1, 2]);
    world.view.without_relay.insert(name(3), vec!["192.0.2.0/24".parse().unwrap()]);
    assert_eq!(world.observe().path(2, 64), [1, 3]);
    world.view.members.get_mut(&name(1)).unwrap().liveness = Liveness::Dead;
    assert_eq!(world.observe().reached_from(2), [3]);
}

#[test]
fn node_that_hears_nobody_relays_until_its_self_test_fails_and_then_keeps_testing() {
    let mut world = World::new(2);
    world.move_to(&[1]).move_to(&[2]).view.members.get_mut(&name(1)).unwrap().liveness = Liveness::Lost;
    assert_eq!(world.observe().reached_from(2), [1]);
    world.faults.insert((2, Family::V4), self_test::Fault::Isolated);
    assert!(world.observe().speakers[&2].1.chains.keys().eq([&Chain::PreroutingRaw]));
}

#[test]
fn annotation_and_the_api_server_get_no_rule() {
    let changes: [fn(&mut View); 3] = [
        |view| Arc::make_mut(&mut view.configuration).settings.skips_relay = true,
        |view| view.services.edit(|it| it.skips_relay = true),
        |view| Arc::make_mut(&mut view.configuration).settings.api_server = Some(ServiceName::new("shop", "web")),
    ];
    for change in changes {
        let mut world = World::new(3);
        change(&mut world.move_to(&[1]).move_to(&[2]).view);
        assert!(world.observe().speakers.values().all(|(_, table)| table.chains.is_empty()));
    }
}

/// The most hops of any segment among twelve nodes, each of which writes its table from its own belief.
fn longest_path<Belief>(beliefs: Vec<Belief>, adopt: fn(&mut World, Belief) -> &mut World) -> usize {
    let mut world = World::new(12);
    for (node, belief) in (1..).zip(beliefs) {
        let mut own = World::new(12).with_bgp();
        own.speakers.retain(|other, _| *other == node);
        world.speakers.append(&mut adopt(&mut own, belief).speakers);
    }

    let segments = (1..=12).flat_map(|node| (0..=255).map(move |ttl| (node, ttl)));
    segments.map(|(node, ttl)| world.path(node, ttl).len()).max().unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    /// A node with an empty list has no table, like one of an earlier release.
    #[test]
    fn segment_takes_at_most_eight_hops_within_the_ring_whatever_each_node_lists(
        beliefs in prop::collection::vec(prop::collection::vec(1..=12u8, 0..12), 12),
    ) {
        prop_assert!(longest_path(beliefs, |own, list| own.move_to(&list)) <= 8);
    }

    /// A node makes up for a missed last hop even if the segment has none left. That must happen only once.
    #[test]
    fn nodes_outside_the_ring_add_at_most_one_hop_whatever_each_node_believes(
        beliefs in prop::collection::vec(prop::collection::btree_set(1..=12u8, 0..4), 12),
    ) {
        let hops = longest_path(beliefs, |own, outside| {
            own.move_to(&Vec::from_iter(1..=12));
            Arc::make_mut(&mut own.view.taken_out).extend(outside.into_iter().map(|it| (name(it), OwnPods::Failing)));
            own.observe()
        });
        prop_assert!(hops <= 9);
    }
}
