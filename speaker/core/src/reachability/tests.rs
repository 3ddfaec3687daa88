//! Runs the probers of a whole cluster against a simulated data path.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use resolved::Family;

use super::*;
use crate::layer2::election::elect;
use crate::testing::epoch;
use crate::view::{
    AddressRange, BgpAdvertisement, Configuration, EndpointConditions, Endpoints, Interface, KubeProxy,
    L2Advertisement, Labels, Liveness, Member, MemberRecord, Node, NodeName, Pool, Port, Probing, Service, ServiceName,
    SpeakerEndpoint, TrafficPolicy, View,
};
use crate::{Mac, hash};

/// The answer to a SYN through a node, and the node that sends it.
type Answer = Option<(Kind, u8)>;

struct World {
    view: View,
    probers: BTreeMap<NodeName, (Prober, Arc<Report>)>,
    now: Instant,
    syns: u64,
    resets: u64,
    reports: usize,
    /// Every node that was ever blamed.
    blamed: BTreeSet<u8>,
}

fn name(node: u8) -> NodeName {
    node.to_string().into()
}

fn interface(node: u8) -> Interface {
    let subnets = vec![format!("192.0.2.{node}/24").parse().unwrap()];
    Interface { name: "eth0".into(), mac: Mac([2, 0, 0, 0, 0, node]), subnets, carrier: true, default_route: true }
}

fn address(service: u8) -> IpAddr {
    [192, 0, 2, 100 + service].into()
}

fn service(number: u8) -> Arc<Service> {
    Arc::new(Service {
        name: ServiceName::new("web", &number.to_string()),
        labels: Labels::default(),
        addresses: [address(number)].into(),
        traffic_policy: TrafficPolicy::Cluster,
        endpoints: (1..=3).map(name).collect(),
        endpoints_v6: None,
        allocation: 0,
        in_use: false,
        always_announce: false,
        has_source_ranges: false,
        health_check_port: None,
        probing: Probing { ports: [Port::Tcp(80)].into(), ..Probing::default() },
    })
}

fn open_if(is_open: bool, node: u8) -> Answer {
    is_open.then_some((Kind::SynAck, node))
}

fn healthy(node: u8, _: &Segment) -> Answer {
    open_if(true, node)
}

fn one_in(count: u64, node: u8, syn: &Segment) -> bool {
    hash::mix(u64::from(syn.probe) << 8 | u64::from(node)).is_multiple_of(count)
}

impl World {
    fn new(nodes: u8, services: u8) -> Self {
        let ranges = vec![AddressRange::new(address(0), address(150)).unwrap()];
        let configuration = Configuration {
            pools: vec![Pool { name: "lan".into(), ranges, node_ranges: Vec::new(), advertise: true }],
            l2_advertisements: vec![L2Advertisement { pools: vec!["lan".into()], ..L2Advertisement::default() }],
            ..Configuration::default()
        };
        let record = |node| MemberRecord {
            interfaces: vec![interface(node)],
            kube_proxy: KubeProxy::Healthy,
            ..MemberRecord::default()
        };
        let view = View {
            node: name(1),
            configuration: Arc::new(configuration),
            services: (0..services).map(service).collect(),
            nodes: (1..=nodes).map(|node| (name(node), Node::default())).collect(),
            members: (1..=nodes).map(|node| (name(node), Member::alive(record(node)))).collect(),
            answering: BTreeMap::new(),
            arriving: BTreeMap::new(),
            departing: BTreeMap::new(),
            node_addresses: BTreeMap::new(),
        };
        let probers = (1..=nodes).map(|node| (name(node), (Prober::new(epoch()), Arc::default()))).collect();
        let mut world = Self { view, probers, now: epoch(), syns: 0, resets: 0, reports: 0, blamed: BTreeSet::new() };
        world.run(15, healthy);
        world
    }

    fn with_bgp(mut self) -> Self {
        let configuration = Arc::make_mut(&mut self.view.configuration);
        configuration.l2_advertisements.clear();
        configuration
            .bgp_advertisements
            .push(BgpAdvertisement { pools: vec!["lan".into()], ..BgpAdvertisement::default() });
        self.run(15, healthy);
        self
    }

    fn with_kube_proxy(mut self, kube_proxy: KubeProxy) -> Self {
        let records = self.view.members.values_mut().filter_map(|member| member.record.as_mut());
        records.for_each(|record| Arc::make_mut(record).kube_proxy = kube_proxy);
        self
    }

    fn service(&mut self) -> &mut Service {
        Arc::make_mut(&mut self.view.services[0])
    }

    fn owner(&self) -> u8 {
        elect(&self.view).addresses[&address(0)].owner.as_ref().unwrap().as_str().parse().unwrap()
    }

    fn replan(&mut self) {
        self.service().probing.is_failing = self.outcomes(0).iter().any(|(_, it)| *it == Outcome::NoAnswer);
        let (layer2, established) = (elect(&self.view), [("router".to_owned(), vec![Family::V4])].into());
        let pod = |node: &NodeName| {
            let address = format!("192.0.2.{node}").parse().ok();
            SpeakerEndpoint { node: node.clone(), address, pod: None, ready: true, leaving: false }
        };
        let pods = &Vec::from_iter(self.view.nodes.keys().map(pod));
        let sessions = &pods.iter().map(|pod| (&pod.node, &established)).collect();
        for (node, (prober, _)) in &mut self.probers {
            self.view.node = node.clone();
            let interfaces = &[interface(node.as_str().parse().unwrap())];
            prober.handle_plan(
                plan(&Input {
                    view: &self.view,
                    layer2: &layer2,
                    sessions,
                    has_bfd: true,
                    has_cilium: false,
                    pods,
                    interfaces,
                }),
                self.now,
            );
        }
    }

    fn run(&mut self, seconds: u64, answer: impl Fn(u8, &Segment) -> Answer) {
        for _ in 0..seconds {
            self.replan();
            (0..20).for_each(|_| self.step(&answer));
            let (open, failing): (Vec<_>, Vec<_>) =
                self.outcomes(0).into_iter().partition(|it| it.1 == Outcome::Answered);
            self.blamed.extend(failing.iter().filter(|_| !open.is_empty()).map(|(node, _)| node));
        }
    }

    fn step(&mut self, answer: &impl Fn(u8, &Segment) -> Answer) {
        self.now += Duration::from_millis(50);
        for (prober, published) in self.probers.values_mut() {
            if prober.poll_timeout().is_some_and(|due| due <= self.now) {
                prober.handle_timeout(self.now);
            }
            while let Some(output) = prober.poll_output() {
                match output {
                    Output::Report(report) => (*published, self.reports) = (report, self.reports + 1),
                    Output::Send(_, Segment { kind: Kind::Reset, .. }) => self.resets += 1,
                    Output::Send(path, syn) => {
                        self.syns += 1;
                        let Some((kind, sender)) = answer(path.mac.0[5], &syn) else { continue };
                        let reply =
                            Segment { source: syn.destination, destination: syn.source, kind, probe: syn.probe };
                        prober.handle_packet(&reply.encode(), interface(sender).mac, self.now);
                    }
                }
            }
        }
    }

    fn findings(&self, service: u8) -> impl Iterator<Item = &Finding> {
        let all = self.probers.values().flat_map(|(_, report)| report.iter());
        all.filter(move |(_, addresses)| addresses.contains(&address(service))).map(|(finding, _)| finding)
    }

    fn outcomes(&self, service: u8) -> Vec<(u8, Outcome)> {
        self.findings(service).map(|it| (it.node.as_str().parse().unwrap(), it.outcome)).collect()
    }
}

#[test]
fn healthy_cluster_reports_each_address_once_and_then_nothing() {
    for mut world in [World::new(3, 100), World::new(3, 100).with_bgp()] {
        assert!((0..100).all(|service| matches!(world.outcomes(service)[..], [(_, Outcome::Answered)])));
        let reports = world.reports;
        world.run(20, healthy);
        assert_eq!((world.reports, world.resets), (reports, world.syns));
    }
}

#[test]
fn new_service_causes_one_report() {
    let mut world = World::new(9, 1).with_bgp();
    world.view.services.push(service(1));
    world.reports = 0;
    world.run(30, healthy);
    assert_eq!(world.reports, 1);
}

#[test]
fn one_broken_service_of_100_shows_within_25_s_and_blames_no_node() {
    for nodes in [2, 3] {
        let mut world = World::new(nodes, 100);
        let broken = |node, syn: &Segment| open_if(syn.destination.ip() != address(0), node);
        world.run(25, broken);
        assert_eq!(world.outcomes(0), [(world.owner(), Outcome::NoAnswer)]);
        world.run(60, broken);
        world.run(15, healthy);
        assert_eq!(world.outcomes(0), [(world.owner(), Outcome::Answered)]);
        assert_eq!(world.blamed, [].into());
    }
}

#[test]
fn broken_node_shows_on_all_its_services_within_25_s_and_the_rate_limit() {
    let mut world = World::new(3, 100);
    let (owner, syns) = (world.owner(), world.syns);
    world.probers.retain(|node, _| *node == name(owner % 3 + 1));
    world.run(25, |node, _| open_if(node != owner, node));
    assert!((0..100).all(|service| !world.outcomes(service).contains(&(owner, Outcome::Answered))));
    assert_eq!(world.blamed, [owner].into());
    assert!(world.syns - syns <= 250, "{}", world.syns - syns);
}

#[test]
fn broken_owner_or_standby_is_blamed_until_its_repair() {
    for (nodes, is_owner, seconds) in [(3, true, 25), (3, false, 25), (2, true, 25), (2, false, 45)] {
        let mut world = World::new(nodes, 1);
        let broken = if is_owner { world.owner() } else { world.owner() % nodes + 1 };
        world.run(seconds, |node, _| open_if(node != broken, node));
        assert_eq!(world.blamed, [broken].into(), "{nodes} {is_owner}");
        world.run(12, healthy);
        assert_eq!(world.outcomes(0), [(world.owner(), Outcome::Answered)]);
    }
}

#[test]
fn one_broken_pod_of_three_is_intermittent_and_blames_no_node() {
    let mut world = World::new(3, 1);
    world.run(900, |node, syn| open_if(!one_in(3, node, syn), node));
    assert_eq!(world.outcomes(0), [(world.owner(), Outcome::Intermittent)]);
    assert_eq!(world.blamed, [].into());
}

#[test]
fn broken_node_that_has_one_of_two_pods_is_blamed() {
    let mut world = World::new(3, 1);
    let owner = world.owner();
    let broken = |node, syn: &Segment| open_if(node != owner && one_in(2, node, syn), node);
    world.run(30, broken);
    assert_eq!(world.blamed, [owner].into());
    let reports = world.reports;
    world.run(300, broken);
    assert_eq!(world.reports, reports);
}

#[test]
fn node_that_reaches_only_one_pod_of_three_is_blamed() {
    let mut world = World::new(3, 1);
    let owner = world.owner();
    world.run(90, |node, syn| open_if(node != owner || one_in(3, node, syn), node));
    assert_eq!(world.blamed, [owner].into());
}

#[test]
fn broken_pod_of_a_local_service_is_suspected_if_others_answer_through_its_node() {
    let mut world = World::new(3, 2);
    world.service().traffic_policy = TrafficPolicy::Local;
    let owner = world.owner();
    world.run(25, |node, syn| open_if(node != owner || syn.destination.ip() != address(0), node));
    assert!(world.findings(0).any(|it| it.outcome == Outcome::NoAnswer && it.suspects_pod));
}

#[test]
fn outage_of_five_seconds_is_not_reported() {
    let mut world = World::new(3, 1);
    world.reports = 0;
    world.run(5, |_, _| None);
    world.run(30, healthy);
    assert_eq!(world.reports, 0);
}

#[test]
fn pods_of_a_dead_node_are_excused_for_a_minute() {
    let mut world = World::new(3, 1);
    let dead = name(world.owner() % 3 + 1);
    world.probers.remove(&dead);
    world.view.members.get_mut(&dead).unwrap().liveness = Liveness::Dead;
    world.run(55, |_, _| None);
    assert_eq!(world.outcomes(0), []);
    world.run(20, |_, _| None);
    assert_eq!(world.outcomes(0), [(world.owner(), Outcome::NoAnswer)]);
}

#[test]
fn with_bfd_a_node_is_blamed_only_while_its_kubelet_answers() {
    let mut world = World::new(3, 1).with_bgp();
    world.reports = 0;
    world.run(55, |node, _| open_if(node != 2, node));
    assert_eq!(world.reports, 0);
    world.run(25, |node, syn| open_if(node != 2 || syn.destination.port() == 10_250, node));
    assert_eq!(world.blamed, [2].into());
}

#[test]
fn answer_from_another_node_counts_only_without_kube_proxy() {
    for (kube_proxy, outcome) in
        [(KubeProxy::Healthy, Outcome::AnsweredElsewhere), (KubeProxy::Unknown, Outcome::Answered)]
    {
        let mut world = World::new(3, 1).with_kube_proxy(kube_proxy);
        world.run(20, |node, _| open_if(true, node % 3 + 1));
        assert_eq!(world.outcomes(0), [(world.owner(), outcome)]);
    }
}

#[test]
fn direct_server_return_raises_no_alarm_and_hides_no_dead_service() {
    for pods in [&[1][..], &[2], &[3], &[1, 2], &[2, 3], &[1, 2, 3]] {
        let mut world = World::new(3, 1).with_kube_proxy(KubeProxy::Unknown);
        world.service().endpoints = pods.iter().copied().map(name).collect();
        let direct = |_, syn: &Segment| {
            let pod = pods[hash::mix(syn.probe.into()) as usize % pods.len()];
            open_if(syn.source.ip() != interface(pod).subnets[0].addr(), pod)
        };
        world.run(15, direct);
        world.reports = 0;
        world.run(300, direct);
        assert_eq!((world.outcomes(0), world.reports), (vec![(world.owner(), Outcome::Answered)], 0), "{pods:?}");
        world.run(25, |_, _| None);
        assert_eq!(world.outcomes(0), [(world.owner(), Outcome::NoAnswer)], "{pods:?}");
    }
}

#[test]
fn port_that_gets_no_probe_is_reported_with_the_reason() {
    let check = |nodes, outcome, change: fn(&mut Service)| {
        let mut world = World::new(nodes, 1);
        change(world.service());
        world.run(15, |_, syn| panic!("{syn:?}"));
        assert_eq!(world.outcomes(0), [(world.owner(), outcome)]);
    };
    check(1, Outcome::NoProber, |_| {});
    check(3, Outcome::NotTcp, |it| it.probing.ports = [Port::Udp(53)].into());
    check(3, Outcome::SourceExcluded, |it| it.probing.source_ranges = ["10.0.0.0/8".parse().unwrap()].into());
    check(1, Outcome::NoReadyEndpoints, |it| {
        it.endpoints = Endpoints::new([(None, EndpointConditions { ready: Some(false), serving: None })]);
    });
}

#[test]
fn switch_ends_all_probes_and_reports() {
    let mut world = World::new(3, 1);
    Arc::make_mut(&mut world.view.configuration).settings.skips_probes = true;
    world.run(10, |_, syn| panic!("{syn:?}"));
    assert_eq!(world.outcomes(0), []);
}

#[test]
fn segments_of_both_families_round_trip_and_truncated_ones_are_dropped() {
    for ends in [["192.0.2.1:40000", "192.0.2.9:80"], ["[2001:db8::1]:40000", "[2001:db8::9]:80"]] {
        let [source, destination]: [SocketAddr; 2] = ends.map(|end| end.parse().unwrap());
        for kind in [Kind::Syn, Kind::SynAck, Kind::Refusal, Kind::Reset] {
            let segment = Segment { source, destination, kind, probe: u32::MAX };
            let packet = segment.encode();
            assert_eq!(Segment::decode(&packet), Some(segment));
            assert!((0..packet.len()).all(|length| Segment::decode(&packet[..length]).is_none()));
        }
    }
}
