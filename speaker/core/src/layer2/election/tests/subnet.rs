//! If any node has an address's subnet, the nodes without it do not answer.

use super::cluster::interface;
use super::*;
use crate::testing::Dice;
use crate::view::{Interface, InterfaceSelector};

/// Node `a` is in another subnet than `b` and the address.
fn with_a_outside() -> Facts {
    let mut facts = Facts::new(&["a", "b"]);
    facts.interfaces("a", vec![interface("eth0", 1, &["203.0.113.1/24"], true)]);
    facts
}

/// The reason and the message of node `a`, when no node answers.
fn cause(facts: &Facts) -> (Withheld, String) {
    assert_eq!(facts.owner(), None);
    let mut messages = Explanations::default();
    explain(&mut messages, &facts.view("a"), &facts.announce("a"), &[ip(ADDRESS)]);
    (facts.withheld("a").unwrap(), messages[&ip(ADDRESS)].to_string())
}

#[test]
fn node_outside_does_not_answer_for_one_inside_that_cannot_and_names_it() {
    type Fault = fn(&mut Facts);
    let faults: [(Fault, &str); 3] = [
        (|facts| facts.members.get_mut("b").unwrap().liveness = Liveness::Dead, "b (down)"),
        (|facts| facts.record("b").interfaces[0].carrier = false, "b (no carrier)"),
        (|facts| facts.advertisement().node_selectors = vec![hostname("a")], "b (not selected)"),
    ];
    for (fault, named) in faults {
        let mut facts = with_a_outside();
        fault(&mut facts);
        let (reason, message) = cause(&facts);
        assert_eq!(reason, Withheld::NoInterface);
        assert!(message.contains("subnet 192.0.2.0/24") && message.contains(named), "{message}");
    }
}

#[test]
fn local_service_with_pods_only_outside_is_silent_and_every_node_names_that_cause() {
    let mut facts = with_a_outside();
    facts.services = vec![service("web/shop", &[ADDRESS], TrafficPolicy::Local, &["a"])];
    let (reason, message) = cause(&facts);
    assert_eq!((reason, facts.withheld("b")), (Withheld::PodsOffSubnet, Some(Withheld::PodsOffSubnet)));
    assert!(message.contains("subnet 192.0.2.0/24") && message.contains("run one on b,"), "{message}");
}

#[test]
fn named_interface_outside_answers_only_if_it_can_be_on_the_segment() {
    for (subnets, answers) in [(&[][..], true), (&["10.0.0.1/24"], true), (&["203.0.113.1/24"], false)] {
        let mut facts = with_a_outside();
        facts.advertisement().interfaces = InterfaceSelector::named(["eth0"]);
        facts.interfaces("a", vec![interface("eth0", 1, subnets, true)]);
        facts.interfaces("b", vec![interface("eth0", 2, &["10.0.0.2/24", "192.0.2.2/24"], true)]);
        facts.members.get_mut("b").unwrap().liveness = Liveness::Dead;
        assert_eq!(facts.owner().is_some(), answers, "{subnets:?}");
    }
}

#[test]
fn owner_in_a_random_cluster_has_the_subnet_if_any_node_has_it() {
    const NODES: [&str; 4] = ["a", "b", "c", "d"];
    let (mut dice, mut owned) = (Dice(0), 0);
    for _ in 0..1_000 {
        let mut facts = Facts::new(&NODES);
        for node in NODES {
            let link = |name| {
                let subnet =
                    dice.pick(&["192.0.2.1/24", "192.0.2.1/25", "203.0.113.1/24", "10.0.0.1/8", "10.1.0.1/16"]);
                Interface { carrier: !dice.rarely(), ..interface(name, 1, &[subnet], !dice.rarely()) }
            };
            facts.interfaces(node, ["eth0", "eth1"].map(link).into());
            facts.members.get_mut(node).unwrap().liveness = dice.pick(&[Liveness::ALIVE, Liveness::Dead]);
        }
        let (any, named) = (InterfaceSelector::default(), InterfaceSelector::named(["eth0", "eth1"]));
        facts.advertisement().interfaces = dice.pick(&[any.clone(), named, any.with_patterns(["^eth"]).unwrap()]);
        facts.advertisement().node_selectors = dice.some(&NODES).iter().map(|it| hostname(it.as_str())).collect();
        facts.services[0].traffic_policy = dice.pick(&[TrafficPolicy::Cluster, TrafficPolicy::Local]);
        facts.services[0].endpoints = dice.some(&NODES).into_iter().collect();

        let Some(owner) = facts.owner() else { continue };
        let mut has_subnet = |node: &str| {
            let mut subnets = facts.record(node).interfaces.iter().flat_map(|interface| &interface.subnets);
            subnets.any(|subnet| subnet.contains(&ip(ADDRESS)))
        };
        assert!(has_subnet(&owner) || !NODES.into_iter().any(has_subnet), "{owner} answers in {facts:?}");
        owned += 1;
    }
    assert!(owned > 100, "only {owned} clusters had an owner");
}
