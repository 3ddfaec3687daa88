//! Speakers of different releases must elect the same owners.

use super::cluster::interface;
use super::*;
use crate::hash;
use crate::testing::Dice;
use crate::view::{Interface, InterfaceSelector, NodeFault, Port};

const NODES: [&str; 4] = ["a", "b", "c", "d"];
const ADDRESSES: [&str; 4] = [ADDRESS, "192.0.2.200", "198.51.100.7", "2001:db8::7"];

const SUBNETS: [&[&str]; 5] =
    [&["192.0.2.1/24", "2001:db8::1/64"], &["192.0.2.1/25"], &["203.0.113.1/24"], &["192.0.2.11/32"], &[]];

/// All nodes have the same `subnets`, each on any of its interfaces. 0.9.0 lets a node without an address's subnet answer.
fn draw_node(facts: &mut Facts, node: &str, mut subnets: [&[&str]; 3], dice: &mut Dice) {
    subnets.rotate_left(dice.pick(&[0, 1, 2]));
    let link = |(name, subnets)| Interface { carrier: !dice.rarely(), ..interface(name, 1, subnets, dice.rarely()) };
    facts.interfaces(node, ["eth0", "eth1", "wlan0"].into_iter().zip(subnets).map(link).collect());
    facts.record(node).kube_proxy = dice.pick(&[KubeProxy::Healthy, KubeProxy::Unknown, KubeProxy::Unhealthy]);
    facts.record(node).fault = dice.rarely().then_some(NodeFault::Booting);
    facts.record(node).relays = true;
    facts.record(node).stays_with_pods = dice.rarely();
    facts.record(node).api_server_not_ready = dice.rarely();
    facts.nodes.get_mut(node).unwrap().network_unavailable = dice.rarely();
    let availabilities = [Availability::Ready, Availability::Draining, Availability::HoldDown, Availability::Ready];
    facts.set_availability(node, dice.pick(&availabilities));
    if dice.rarely() {
        match dice.pick(&[0, 1]) {
            0 => facts.label(node, EXCLUDE_LABEL, ""),
            _ => facts.members.get_mut(node).unwrap().liveness = dice.pick(&[Liveness::Dead, Liveness::Lost]),
        }
    }
}

fn draw(dice: &mut Dice) -> Facts {
    let mut facts = Facts::new(&NODES);
    let subnets = [(); 3].map(|()| dice.pick(&SUBNETS));
    NODES.iter().for_each(|node| draw_node(&mut facts, node, subnets, dice));
    let any = InterfaceSelector::default();
    let selectors = [any.clone(), InterfaceSelector::named(["eth1", "wlan0"]), any.with_patterns(["^eth"]).unwrap()];
    let base = facts.advertisement().clone();
    facts.configuration.l2_advertisements = Vec::from_iter((0..2).map(|_| L2Advertisement {
        interfaces: dice.pick(&selectors),
        node_selectors: dice.some(&NODES).iter().map(|node| hostname(node.as_str())).collect(),
        preferred_nodes: vec![PreferredNodes { weight: 1, preference: hostname(dice.pick(&["a", "b", "none"])) }],
        ..base.clone()
    }));
    facts.configuration.settings.returns_to_preferred = !dice.rarely();
    facts.configuration.settings.node_rules = !dice.rarely();
    facts.services.clear();
    for number in 0..4 {
        let (address, policy) = (dice.pick(&ADDRESSES), dice.pick(&[TrafficPolicy::Cluster, TrafficPolicy::Local]));
        let mut service = service(&format!("web/{number}"), &[address], policy, &[]);
        let pods = dice.some(&NODES);
        let mut conditions = || EndpointConditions { ready: Some(!dice.rarely()), serving: Some(!dice.rarely()) };
        service.endpoints = Endpoints::new(Vec::from_iter(pods.into_iter().map(|node| (Some(node), conditions()))));
        service.ports = [if dice.rarely() { Port::Udp(53) } else { Port::Tcp(80) }].into();
        facts.arriving.insert(service.name.clone(), dice.some(&NODES));
        facts.departing.insert(service.name.clone(), dice.some(&NODES));
        if !dice.rarely() {
            facts.answering.insert(ip(address), dice.pick(&NODES).into());
        }
        facts.configuration.settings.api_server = Some(service.name.clone());
        facts.services.push(service);
    }
    facts
}

/// The digest comes from running this test on the election of release 0.9.0.
#[test]
fn random_clusters_have_the_owners_interfaces_and_reasons_of_the_previous_release() {
    let (mut dice, mut results) = (Dice(0), String::new());
    for _ in 0..3_000 {
        for (_, decision) in draw(&mut dice).announce("a").addresses.iter() {
            results += &format!("{:?} {:?}\n", decision.owner, decision.outcome);
        }
    }
    assert_eq!(hash::fnv1a(results.as_bytes()), 2_672_033_627_777_410_268);
}
