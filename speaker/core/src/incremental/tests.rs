//! Two speakers see the same random changes. One evaluates only the changed addresses, and the other always evaluates all.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use ipnet::IpNet;
use resolved::{PeerAsn, PeerConfig, Target};

use super::*;
use crate::Mac;
use crate::bgp::routes::{self, Phase, Selection, StaleSessions};
use crate::fitness::{Assessment, Verdict};
use crate::layer2::announcer::{Observation, Output, Report};
use crate::layer2::{self, Announcer};
use crate::membership::MembershipState;
use crate::node_rules::relay::{Lists, Relay};
use crate::node_rules::{self, NodeRules};
use crate::nodes::{self, Nodes, OwnFacts};
use crate::reachability::{self, Planner, Prober};
use crate::testing::{Dice, epoch};
use crate::view::*;

const NODES: [&str; 3] = ["a", "b", "c"];
const ADDRESSES: [&str; 7] =
    ["192.0.2.2", "192.0.2.100", "192.0.2.101", "192.0.2.107", "192.0.2.108", "198.51.100.1", "2001:db8::100"];

fn interface(node: usize, name: &str) -> Interface {
    let number = u8::try_from(node + 1).unwrap();
    let subnets = [format!("192.0.2.{number}/24"), format!("2001:db8::{number}/64")].map(|it| it.parse().unwrap());
    let mac = Mac([2, 0, 0, 0, name.as_bytes()[3], number]);
    Interface { name: name.into(), mac, subnets: subnets.into(), carrier: true, default_route: name == "eth0" }
}

fn configuration(dice: &mut Dice) -> Arc<Configuration> {
    let ranges = ["192.0.2.0/24", "2001:db8::/64"].map(|it| it.parse::<IpNet>().unwrap().into()).to_vec();
    let pool = Pool { name: "lan".into(), node_ranges: dice.pick(&[ranges.clone(), vec![]]), ranges, advertise: true };
    let pools = vec![pool.name.clone()];
    let gateways = dice.pick(&[vec![], vec![IpAddr::from([192, 0, 2, 254])]]);
    let layer2 = L2Advertisement { pools: pools.clone(), gateways, ..Default::default() };
    let bgp = BgpAdvertisement { pools, weight_by_endpoints: true, ..Default::default() };
    let aggregating = BgpAdvertisement { aggregation_length: 30, med: Some(1), ..bgp.clone() };
    let config = PeerConfig::new("router", 1, PeerAsn::External, Target::Address([192, 0, 2, 254].into()));
    Arc::new(Configuration {
        pools: vec![pool],
        l2_advertisements: Vec::from_iter((!dice.rarely()).then_some(layer2)),
        bgp_advertisements: dice.pick(&[vec![], vec![aggregating.clone()], vec![aggregating, bgp]]),
        peers: vec![ConfiguredPeer { config, node_selectors: Vec::new(), needs_password: false }],
        settings: Settings { addresses_stay: dice.pick(&[true, false]), ..Settings::default() },
        ..Configuration::default()
    })
}

fn service(name: &ServiceName, allocation: u32, dice: &mut Dice) -> Service {
    Service {
        addresses: BTreeSet::from([(); 2].map(|()| dice.pick(&ADDRESSES).parse().unwrap())).into_iter().collect(),
        traffic_policy: dice.pick(&[TrafficPolicy::Cluster, TrafficPolicy::Local]),
        endpoints: endpoints(dice),
        allocation,
        in_use: dice.rarely() && dice.rarely(),
        tentative: if allocation.is_multiple_of(3) {
            ADDRESSES.map(|it| it.parse().unwrap()).into()
        } else {
            Box::default()
        },
        has_source_ranges: dice.rarely(),
        skips_relay: dice.rarely(),
        probing: Probing { ports: [Port::Tcp(dice.pick(&[80, 443]))].into(), ..Probing::default() },
        ..Service::named(name.clone())
    }
}

fn endpoints(dice: &mut Dice) -> Endpoints {
    let nodes = dice.some(&NODES);
    let mut conditions = || EndpointConditions { ready: Some(!dice.rarely()), serving: Some(!dice.rarely()) };
    Endpoints::new(nodes.into_iter().map(|node| (Some(node), conditions())))
}

/// What node `a` observes.
struct World {
    view: View,
    is_ready: [bool; 3],
    has_carrier: [bool; 2],
    phase: Phase,
    now: Instant,
}

impl World {
    fn new(dice: &mut Dice) -> Self {
        let own = |(node, name): (usize, &str)| {
            let role = NodeRole::Own { carrier: true };
            (
                interface(node, "eth0").subnets[0].addr(),
                NodeAddress { node: name.into(), interface: "eth0".into(), role },
            )
        };
        let view = View {
            objects: Objects {
                node: "a".into(),
                configuration: configuration(dice),
                nodes: NODES.map(|node| (node.into(), Node::default())).into(),
                sessions: NODES.map(|node| (node.into(), Sessions::with(&["router"]))).into(),
                node_addresses: NODES.into_iter().enumerate().map(own).collect(),
                ..Objects::default()
            },
            ..View::default()
        };
        Self { view, is_ready: [true; 3], has_carrier: [true; 2], phase: Phase::Serving, now: epoch() }
    }

    /// Changes one fact, or returns an event of a responder.
    fn change(&mut self, step: u32, dice: &mut Dice) -> Option<layer2::Output> {
        self.now += Duration::from_millis(dice.pick(&[10, 10, 10, 10, 500, 500, 3_000, 800_000]));
        let (view, name) = (&mut self.view, ServiceName::new("web", dice.pick(&["u", "v", "w", "x"])));
        let (address, mac) = (dice.pick(&ADDRESSES).parse().unwrap(), interface(dice.pick(&[1, 2]), "eth0").mac);
        match dice.pick(&Vec::from_iter(0..26)) {
            0 => view.configuration = configuration(dice),
            1 => self.is_ready[dice.pick(&[1, 2])] ^= true,
            2 => self.has_carrier = [!dice.rarely(), !dice.rarely()],
            3 => self.phase = dice.pick(&[Phase::Serving, Phase::Signalling]),
            4 => _ = view.arriving.insert(name, dice.some(&NODES)),
            5 => _ = view.departing.insert(name, dice.some(&NODES)),
            6 => (view.arriving, view.departing) = Default::default(),
            7 => _ = view.services.set(&name, None),
            8..12 => _ = view.services.set(&name, Some(Arc::new(service(&name, step, dice)))),
            12 => return Some(layer2::Output::Yielded { address, to: mac }),
            13 => return Some(layer2::Output::InUse { address, mac }),
            14 => return Some(layer2::Output::Conflict { address, mac, defended: true }),
            15..18 => return Some(layer2::Output::Heard { address, from: mac }),
            18..21 => return Some(layer2::Output::Taken { address }),
            _ => {
                let moved = Service { endpoints: endpoints(dice), ..view.services.get(&name)?.clone() };
                view.services.set(&name, Some(Arc::new(moved)));
            }
        }
        None
    }

    fn interfaces(&self, node: usize) -> Vec<Interface> {
        let named = ["eth0", "eth1"].into_iter().zip(self.has_carrier);
        named.map(|(name, carrier)| Interface { carrier: carrier || node > 0, ..interface(node, name) }).collect()
    }

    fn speakers(&self) -> Speakers {
        let pod = |(node, ready): (&str, bool)| SpeakerEndpoint {
            node: node.into(),
            address: None,
            pod: None,
            ready,
            leaving: false,
        };
        let record = |node| Some(Arc::new(MemberRecord { interfaces: self.interfaces(node), ..Default::default() }));
        Speakers {
            endpoints: NODES.into_iter().zip(self.is_ready).map(pod).collect(),
            published: NODES.into_iter().enumerate().map(|(node, name)| (name.into(), record(node))).collect(),
            ..Speakers::default()
        }
    }
}

/// The consumers whose result depends only on their latest input.
#[derive(Default)]
struct Derived {
    routes: Selection,
    rules: NodeRules,
    relay: Relay,
    planner: Planner,
}

struct Speaker {
    nodes: Nodes,
    announcer: Announcer,
    lists: Lists,
    prober: Prober,
    derived: Derived,
}

impl Speaker {
    fn new(now: Instant) -> Self {
        let (announcer, prober) = (Announcer::new(now), Prober::new(now));
        Self {
            nodes: Nodes::new("a".into(), Boot(1)),
            announcer,
            lists: Lists::default(),
            prober,
            derived: Derived::default(),
        }
    }

    /// Returns every result as text.
    fn observe(&mut self, world: &World, view: View, event: Option<layer2::Output>) -> Vec<String> {
        event.inspect(|event| self.announcer.handle_event(&"eth0".into(), event, world.now));
        let link =
            |(interface, index)| Link { interface, index, can_answer: true, is_bond_port: false, gateways: Vec::new() };
        let links = &Vec::from_iter(world.interfaces(0).into_iter().zip(2..).map(link));
        let membership = &MembershipState::Disabled("no key".into());
        let View { objects, arriving, departing, .. } = view;
        let verdict = Verdict { cause: None, kube_proxy: KubeProxy::Healthy, fault: None };
        let health = &Assessment { verdict, arriving, departing, ..Assessment::default() };
        let own = OwnFacts { is_ready: true, ..OwnFacts::default() };
        let seen =
            nodes::Observation { objects: &objects, speakers: &world.speakers(), membership, links, health, own };
        let nodes = &self.nodes.handle_observation(&seen, world.now);
        self.announcer.handle_observation(&Observation { nodes, health, membership, links }, world.now);
        let mut results = Vec::new();
        while let Some(mut output) = self.announcer.poll_output() {
            if let Output::Report(report) = &mut output {
                results.extend(self.follow(world, report));
                report.view = Arc::default();
            }
            results.push(format!("{output:?}"));
        }
        results
    }

    fn follow(&mut self, world: &World, Report { view, announcements: layer2, .. }: &Report) -> [String; 5] {
        let (Derived { routes, rules, relay, planner }, &World { phase, now, .. }) = (&mut self.derived, world);
        let (stale, interfaces, med_counter) = (&StaleSessions::default(), &world.interfaces(0), MedCounter(0));
        let probes = &SharedMap::default();
        let routes = routes.routes(&routes::Input {
            probes,
            view,
            is_api_server_failing: false,
            stale,
            phase,
            is_starting: false,
            med_counter,
        });
        let link =
            |(interface, index)| node_rules::Link { interface, index, mtu: 1500, default_routes: vec![], vrf: None };
        let (links, bgp) = (&Vec::from_iter(interfaces.iter().cloned().zip(2..).map(link)), &routes.addresses);
        let rules = rules.rules(&node_rules::Input {
            view,
            layer2,
            bgp,
            links,
            host_address: None,
            api_server: None,
            data_path: Default::default(),
        });
        self.lists.handle_cluster(view, layer2, now);
        let host = node_rules::relay::Host {
            knows_ports: true,
            is_in_hold_down: false,
            links,
            data_path: Default::default(),
            faults: &Default::default(),
            running: &Default::default(),
        };
        let input = reachability::Input { view, layer2, reroutes: false, pods: &[], interfaces };
        self.prober.handle_plan(planner.plan(&input), now);
        self.prober.handle_timeout(now);
        [
            format!("{routes:?}"),
            format!("{rules:?}"),
            format!("{:?} {:?}", self.lists.save(now), self.lists.poll_timeout()),
            format!("{:?}", relay.rules(view, &self.lists, host)),
            format!("{:?}", self.prober.targets()),
        ]
    }
}

#[test]
fn changed_addresses_alone_give_the_results_of_a_pass_over_all() {
    for seed in 0..40 {
        let dice = &mut Dice(seed << 32);
        let mut world = World::new(dice);
        let (mut partial, mut full) = (Speaker::new(world.now), Speaker::new(world.now));
        for step in 1..=100 {
            let event = world.change(step, dice);
            // A new allocation counts as a new configuration.
            let configuration = Arc::new(Configuration::clone(&world.view.configuration));
            let services = world.view.services.iter().cloned().collect();
            full.derived = Derived::default();
            let expected = full.observe(
                &world,
                View {
                    objects: Objects { configuration, services, ..world.view.objects.clone() },
                    ..world.view.clone()
                },
                event,
            );
            let results = partial.observe(&world, world.view.clone(), event);
            results
                .iter()
                .zip(&expected)
                .for_each(|(it, expected)| assert_eq!(it, expected, "seed {seed}, step {step}"));
            assert_eq!(results.len(), expected.len(), "seed {seed}, step {step}");
        }
    }
}
