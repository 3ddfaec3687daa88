//! The operator's prediction, [`operator_core::reach`], against what the speakers decide from the same document.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crds::names::label::EXCLUDE_FROM_LOAD_BALANCERS;
use crds::speaker::MemberInterface;
use k8s_openapi::jiff::Timestamp;
use operator_core::address::ServiceKey;
use operator_core::reach::{Announcers, Node, Reach, SpeakerNodes, Way};
use operator_core::simulation::{Commit, Decision, Inputs, Simulation};
use operator_core::stack::configuration::approval;
use operator_core::stack::input::manifests::Stack;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use speaker_core::bgp::routes::{Input, Phase, Selection};
use speaker_core::layer2::election::elect;
use speaker_core::view::{self, Member, MemberRecord, NodeName, Objects, View};
use speaker_core::{Mac, testing};

use super::*;

/// The Services as name, label `tier` and address. Two share an address, and the last address is in no pool.
const SERVICES: [(&str, &str, &str); 7] = [
    ("web", "a", "192.0.2.1"),
    ("dns", "a", "192.0.2.2"),
    ("mail", "b", "192.0.2.2"),
    ("six", "b", "2001:db8::1"),
    ("far", "b", "198.51.100.1"),
    (API_SERVER, "a", "192.0.2.240"),
    ("stray", "a", "203.0.113.1"),
];
const NAMESPACE: &str = "lbstack-system";

/// Each announced address with one of its ways.
type Announced = BTreeSet<(IpAddr, String)>;

fn some_of(names: &'static [&'static str]) -> impl Strategy<Value = Vec<&'static str>> {
    prop_oneof![Just(Vec::new()), subsequence(names, 0..=names.len())]
}

fn selectors(key: &'static str) -> impl Strategy<Value = Vec<Value>> {
    let expression = |operator| json!({"matchExpressions": [{"key": key, "operator": operator, "values": ["a"]}]});
    let all = vec![json!({"matchLabels": {key: "b"}}), expression("In"), expression("NotIn")];
    prop_oneof![Just(Vec::new()), subsequence(all, 1..=2)]
}

/// Advertisements of either protocol. `field` limits them to some of `values`.
fn advertisements(field: &'static str, values: &'static [&'static str]) -> impl Strategy<Value = Value> {
    let parts = (some_of(&["near", "far", "apiServer"]), selectors("rack"), selectors("tier"), some_of(values));
    vec(parts, 0..=2).prop_map(move |all| {
        let each = all.into_iter().enumerate().map(|(index, (pools, nodes, services, limit))| {
            json!({"name": format!("n{index}"), "ipAddressPools": pools, "nodeSelectors": nodes,
                "serviceSelectors": services, field: limit})
        });
        each.collect()
    })
}

fn peer(name: &'static str, addresses: [&'static str; 2]) -> impl Strategy<Value = Value> {
    (select(addresses.to_vec()), any::<bool>(), selectors("rack")).prop_map(move |(address, is_dual, nodes)| {
        json!({"name": name, "myASN": 64500, "peerASN": 64501, "peerAddress": address,
            "dualStackAddressFamily": is_dual, "nodeSelectors": nodes})
    })
}

/// The fields of a guarded stack that affect announcements.
fn stack() -> impl Strategy<Value = Value> {
    let peers = (peer("left", ["192.0.2.253", "2001:db8:1::1"]), peer("right", ["192.0.2.254", "2001:db8:1::2"]));
    let placement = select(vec![json!({}), json!({}), json!({"rack": "a"})]);
    let speakers = (any::<bool>(), some_of(&["^eth0$", "1$"]), placement);
    let (layer2, bgp) = (advertisements("interfaces", &["eth0", "eth1"]), advertisements("peers", &["left", "right"]));
    let layer2 = (layer2, vec(some_of(&["^eth", "1$", "^enp"]), 2)).prop_map(|(mut all, patterns)| {
        for (advertisement, patterns) in all.as_array_mut().unwrap().iter_mut().zip(patterns) {
            advertisement["interfacePatterns"] = json!(patterns);
        }
        all
    });
    (layer2, bgp, peers, speakers, select(vec!["Auto", "Auto", "None"])).prop_map(
        |(layer2, bgp, (left, right), (ignores_label, excluded, selector), advertise)| {
            json!({
                "requireApproval": true,
                "apiServer": {"addresses": ["192.0.2.240"]},
                "pools": [
                    {"name": "near", "addresses": ["192.0.2.0/28", "2001:db8::/120"]},
                    {"name": "far", "addresses": ["198.51.100.0/28"], "advertise": advertise},
                ],
                "l2Advertisements": layer2,
                "bgpAdvertisements": bgp,
                "bgpPeers": [left, right],
                "speakers": {"ignoreExcludeLabel": ignores_label, "excludeInterfaces": excluded,
                    "nodeSelector": selector},
            })
        },
    )
}

fn nodes() -> impl Strategy<Value = Vec<Node>> {
    let interface = |name: &'static str| {
        let subnet = select(vec!["192.0.2.100/24", "2001:db8::100/64", "10.0.0.1/8", "192.0.2.1/32"]);
        (subnet, any::<bool>()).prop_map(move |(subnet, default_route)| MemberInterface {
            name: name.to_owned(),
            subnets: vec![subnet.to_owned()],
            default_route,
            ..MemberInterface::default()
        })
    };
    let marks = some_of(&[EXCLUDE_FROM_LOAD_BALANCERS]);
    let node = (select(vec!["a", "b", "c"]), marks, [interface("eth0"), interface("eth1")], 1..=2_usize);
    vec(node, 1..=3).prop_map(|all| {
        let each = all.into_iter().enumerate().map(|(index, (rack, marks, interfaces, count))| {
            let labels = marks.into_iter().map(|mark| (mark, "")).chain([("rack", rack)]);
            let labels = labels.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
            Node {
                name: format!("node{index}"),
                labels,
                interfaces: Some(interfaces[..count].to_vec()),
                ..Node::default()
            }
        });
        each.collect()
    })
}

/// What the operator decides for each of these stacks in turn.
fn accept<const N: usize>(specs: [&Value; N]) -> [Decision; N] {
    let mut simulation = Simulation::new(Inputs::default(), testing::epoch(), Timestamp::UNIX_EPOCH);
    specs.map(|spec| {
        let stack = Stack::read(&json!({"metadata": {"name": "lb", "namespace": NAMESPACE}, "spec": spec}));
        let decision = simulation.apply(Commit { stack: Some(stack), ..Commit::default() });
        assert_eq!(decision.evaluation.errors, []);
        decision
    })
}

fn with_speaker<'n>(decision: &Decision, nodes: &'n [Node]) -> Vec<&'n Node> {
    Node::with_speaker(nodes, decision.evaluation.spec.as_ref().unwrap().speakers.as_ref().unwrap())
}

fn predicted(decision: &Decision, nodes: &[Node]) -> Announced {
    let reach = Reach::new(&decision.configuration.as_ref().unwrap().content);
    let speakers = SpeakerNodes::new(&reach, Some(&with_speaker(decision, nodes)));
    let announcers = Announcers::new(&speakers);
    let mut announced = Announced::new();
    let keys = SERVICES.map(|(name, ..)| ServiceKey::new(NAMESPACE, name));
    for (.., held) in SERVICES {
        let holders = keys.iter().zip(SERVICES).filter(|(_, (.., address))| *address == held);
        let holders: Vec<_> = holders.map(|(key, (_, tier, _))| (key, Labels::from_iter([("tier", tier)]))).collect();
        let address = held.parse().unwrap();
        let found = announcers.announcement(address, &holders);
        announced.extend(found.ways.iter().map(|way| (address, way.to_string())));
    }
    announced
}

/// Runs the election and the route selection of every speaker.
fn decided(decision: &Decision, nodes: &[Node]) -> Announced {
    let accepted = configuration(&serde_json::to_string(decision.configuration.as_ref().unwrap()).unwrap()).unwrap();
    let speakers = with_speaker(decision, nodes);
    let name = |node: &Node| NodeName::from(node.name.as_str());
    let facts = |node: &Node| view::Node { labels: Labels::from_iter(node.labels.clone()), ..view::Node::default() };
    let (mut announced, stale) = (Announced::new(), Default::default());
    for node in &speakers {
        let view = View {
            objects: Objects {
                node: name(node),
                configuration: Arc::clone(&accepted.facts),
                services: SERVICES.map(service).into_iter().collect(),
                nodes: nodes.iter().map(|node| (name(node), facts(node))).collect(),
                ..Objects::default()
            },
            members: speakers.iter().map(|node| (name(node), member(node))).collect(),
            ..View::default()
        };
        announced
            .extend(elect(&view, &Default::default()).announced().map(|address| (address, Way::Layer2.to_string())));
        let probes = &Default::default();
        let routes = Selection::default().routes(&Input {
            view: &view,
            is_api_server_failing: false,
            stale: &stale,
            phase: Phase::Serving,
            is_starting: false,
            probes,
            med_counter: view::MedCounter::default(),
        });
        for route in routes.addresses.values() {
            let peers = route.peers.iter().flat_map(|peers| peers.iter());
            announced.extend(peers.map(|peer| (route.address, Way::Peer(peer).to_string())));
        }
    }
    announced
}

/// Whether a speaker may use an interface in the subnet of an address.
fn has_subnet(decision: &Decision, nodes: &[Node], address: IpAddr) -> bool {
    let accepted = configuration(&serde_json::to_string(decision.configuration.as_ref().unwrap()).unwrap()).unwrap();
    let interfaces = with_speaker(decision, nodes).into_iter().flat_map(|node| node.interfaces.iter().flatten());
    let admitted = interfaces.filter(|it| accepted.facts.settings.interface_filter.admits(&it.name));
    let mut subnets = admitted.flat_map(|it| &it.subnets).map(|subnet| subnet.parse::<ipnet::IpNet>().unwrap());
    subnets.any(|subnet| subnet.prefix_len() < subnet.max_prefix_len() && subnet.contains(&address))
}

fn service((name, tier, address): (&str, &str, &str)) -> Arc<view::Service> {
    Arc::new(view::Service {
        labels: Labels::from_iter([("tier", tier)]),
        addresses: [address.parse().unwrap()].into(),
        endpoints: [NodeName::from("node0")].into_iter().collect(),
        ..view::Service::named(ServiceName::new(NAMESPACE, name))
    })
}

fn member(node: &Node) -> Member {
    let interfaces = node.interfaces.iter().flatten().map(|it| view::Interface {
        name: it.name.as_str().into(),
        mac: Mac([2, 0, 0, 0, 0, 1]),
        subnets: it.subnets.iter().map(|subnet| subnet.parse().unwrap()).collect(),
        carrier: true,
        default_route: it.default_route,
    });
    Member::alive(MemberRecord { interfaces: interfaces.collect(), ..MemberRecord::default() })
}

/// The fields that one edit takes from a second stack. An edit of several fields would nearly always need approval.
const EDITS: [&str; 13] = [
    "/l2Advertisements",
    "/l2Advertisements/0/interfaces",
    "/l2Advertisements/0/interfacePatterns",
    "/l2Advertisements/0/nodeSelectors",
    "/bgpAdvertisements",
    "/bgpAdvertisements/0/peers",
    "/bgpAdvertisements/0/serviceSelectors",
    "/bgpPeers/0/dualStackAddressFamily",
    "/bgpPeers/0/nodeSelectors",
    "/pools/1/advertise",
    "/speakers/ignoreExcludeLabel",
    "/speakers/excludeInterfaces",
    "/speakers/nodeSelector",
];

proptest! {
    #[test]
    fn prediction_equals_what_the_speakers_announce(spec in stack(), nodes in nodes()) {
        let [decision] = accept([&spec]);
        prop_assert_eq!(predicted(&decision, &nodes), decided(&decision, &nodes));
    }
}

proptest! {
    // Each case tries all the edits.
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn edit_that_makes_the_speakers_withdraw_needs_approval(old in stack(), other in stack(), nodes in nodes()) {
        for field in EDITS {
            let mut new = old.clone();
            let Some((target, value)) = new.pointer_mut(field).zip(other.pointer(field)) else { continue };
            target.clone_from(value);
            let [before, after] = accept([&old, &new]);
            let mut withdrawn = &decided(&before, &nodes) - &decided(&after, &nodes);
            // An edit that only adds a speaker or an interface can reveal a subnet. Nodes outside it must then be silent.
            let is_revealed = |address| !has_subnet(&before, &nodes, address) && has_subnet(&after, &nodes, address);
            withdrawn.retain(|(address, way)| *way != Way::Layer2.to_string() || !is_revealed(*address));
            let [active, wanted] = [before, after].map(|it| it.configuration.unwrap().content);
            prop_assert!(withdrawn.is_empty() || !approval::required(&active, &wanted).is_empty(), "{field}: {withdrawn:?}");
        }
    }
}
