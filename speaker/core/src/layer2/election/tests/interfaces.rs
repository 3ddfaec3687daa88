//! On which interfaces an address is answered.

use super::cluster::interface;
use super::*;
use crate::view::InterfaceSelector;

/// In no subnet of any node.
const AWAY: &str = "198.51.100.7";

#[test]
fn only_an_interface_with_the_address_on_link_answers() {
    let mut facts = Facts::new(&["a"]);
    let storage = interface("eth0", 2, &["203.0.113.1/24"], true);
    let lan = interface("eth1", 1, &["203.0.112.1/24", "192.0.2.1/24"], false);
    facts.interfaces("a", vec![storage, lan]);
    assert_eq!(facts.answers_on(ADDRESS, "a"), Some((vec!["eth1".into()], false)));
}

#[test]
fn of_two_interfaces_in_one_subnet_one_answers_and_the_other_when_its_link_is_down() {
    let mut facts = Facts::new(&["a"]);
    let lan = |name: &str, number: u8, default_route: bool| interface(name, number, &["192.0.2.99/24"], default_route);
    let on = |name: &str| Some((vec![name.into()], false));
    facts.interfaces("a", vec![lan("eth0", 1, false), lan("eth1", 2, false), lan("eth2", 3, true)]);
    assert_eq!(facts.answers_on(ADDRESS, "a"), on("eth2"), "by its default route");
    facts.record("a").interfaces[2].carrier = false;
    assert_eq!(facts.answers_on(ADDRESS, "a"), on("eth0"), "by its name");
    facts.services[0].addresses = [ip(AWAY)].into();
    facts.interfaces("a", vec![lan("eth0", 1, true), lan("eth1", 2, true)]);
    assert_eq!(facts.answers_on(AWAY, "a"), Some((vec!["eth0".into()], true)), "off subnet too");
}

#[test]
fn a_node_off_the_segment_is_no_candidate_while_another_is_on_it() {
    let mut facts = Facts::new(&["a", "b"]);
    facts.interfaces("a", vec![interface("eth0", 1, &["203.0.113.1/24"], true)]);
    assert_eq!(facts.owner().as_deref(), Some("b"));
    assert_eq!(facts.withheld("a"), Some(Withheld::NoInterface));
}

#[test]
fn an_address_in_no_subnet_is_answered_off_subnet_on_the_default_route() {
    let mut facts = Facts::new(&["a"]);
    facts.services[0].addresses = [ip(AWAY)].into();
    let other = interface("eth1", 2, &["203.0.113.1/24"], false);
    facts.record("a").interfaces.push(other);
    assert_eq!(facts.answers_on(AWAY, "a"), Some((vec!["eth0".into()], true)));
}

#[test]
fn a_node_without_a_default_route_does_not_answer_off_subnet() {
    let mut facts = Facts::new(&["a", "b"]);
    facts.services[0].addresses = [ip(AWAY)].into();
    facts.record("a").interfaces[0].default_route = false;
    assert_eq!(facts.owner_of(AWAY).as_deref(), Some("b"));
    assert_eq!(facts.decision_for(AWAY, "a").outcome.withheld(), Some(Withheld::NoInterface));
}

#[test]
fn the_only_node_on_the_segment_answers_although_it_drains() {
    let mut facts = Facts::new(&["a", "b"]);
    facts.interfaces("a", vec![interface("eth0", 1, &["203.0.113.1/24"], true)]);
    facts.set_availability("b", Availability::Draining);
    assert_eq!(facts.owner().as_deref(), Some("b"));
}

#[test]
fn named_interfaces_answer_on_link_or_not() {
    let mut facts = Facts::new(&["a"]);
    let storage = interface("eth1", 2, &["203.0.113.1/24"], false);
    facts.record("a").interfaces.push(storage);
    facts.advertisement().interfaces = InterfaceSelector::named(["eth1", "eth9"]);
    assert_eq!(facts.answers_on(ADDRESS, "a"), Some((vec!["eth1".into()], true)));
    facts.advertisement().interfaces = InterfaceSelector::named(["eth1", "eth0"]);
    assert_eq!(facts.answers_on(ADDRESS, "a"), Some((vec!["eth0".into(), "eth1".into()], false)));
}

#[test]
fn a_node_that_lacks_the_named_interface_is_no_candidate() {
    let mut facts = Facts::new(&["a", "b"]);
    facts.advertisement().interfaces = InterfaceSelector::named(["eth5"]);
    assert_eq!((facts.withheld("a"), facts.owner()), (Some(Withheld::NoInterface), None));
    facts.record("b").interfaces.push(interface("eth5", 5, &[], false));
    assert_eq!(facts.owner().as_deref(), Some("b"));
}

#[test]
fn advertisement_without_interfaces_lifts_the_restriction_of_another() {
    let mut facts = Facts::new(&["a"]);
    let free = facts.advertisement().clone();
    facts.advertisement().interfaces = InterfaceSelector::named(["eth5"]);
    assert_eq!(facts.withheld("a"), Some(Withheld::NoInterface));
    facts.configuration.l2_advertisements.push(free);
    assert_eq!(facts.answers_on(ADDRESS, "a"), Some((vec!["eth0".into()], false)));
}

#[test]
fn a_node_off_the_segment_stays_out_while_another_answers_on_a_named_interface() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    let off_segment = || vec![interface("eth0", 1, &["203.0.113.1/24"], true), interface("eth1", 2, &[], false)];
    facts.interfaces("a", off_segment());
    facts.interfaces("b", off_segment());
    let named = L2Advertisement {
        node_selectors: vec![hostname("b")],
        interfaces: InterfaceSelector::named(["eth1"]),
        ..facts.advertisement().clone()
    };
    facts.advertisement().node_selectors = vec![hostname("a"), hostname("c")];
    facts.configuration.l2_advertisements.push(named);
    facts.set_availability("b", Availability::Draining);
    facts.record("c").kube_proxy = KubeProxy::Unhealthy;
    assert_eq!(facts.owner().as_deref(), Some("b"));
    // The death of the node on the segment, which owned nothing, moves nothing.
    facts.members.get_mut("c").unwrap().liveness = Liveness::Dead;
    assert_eq!(facts.owner().as_deref(), Some("b"));
    assert_eq!(facts.withheld("a"), Some(Withheld::NoInterface));
}

#[test]
fn interfaces_named_for_another_node_do_not_bind_this_one() {
    let mut facts = Facts::new(&["a", "b"]);
    let named = L2Advertisement {
        node_selectors: vec![hostname("b")],
        interfaces: InterfaceSelector::named(["eth5"]),
        ..facts.advertisement().clone()
    };
    facts.advertisement().node_selectors = vec![hostname("a")];
    facts.configuration.l2_advertisements.push(named);
    assert_eq!(facts.owner().as_deref(), Some("a"));
    assert_eq!(facts.withheld("b"), Some(Withheld::NoInterface));
}

#[test]
fn an_interface_without_carrier_does_not_answer() {
    let mut facts = Facts::new(&["a", "b"]);
    facts.record("a").interfaces[0].carrier = false;
    assert_eq!(facts.owner().as_deref(), Some("b"));
    assert_eq!(facts.withheld("a"), Some(Withheld::NoCarrier));
}

#[test]
fn of_two_fitting_interfaces_the_one_with_carrier_answers() {
    let mut facts = Facts::new(&["a"]);
    facts.record("a").interfaces[0].carrier = false;
    facts.record("a").interfaces.push(interface("eth1", 2, &["192.0.2.2/24"], false));
    assert_eq!(facts.answers_on(ADDRESS, "a"), Some((vec!["eth1".into()], false)));
}

#[test]
fn the_interfaces_of_containers_have_no_address_on_link() {
    let mut facts = Facts::new(&["a"]);
    facts.interfaces("a", vec![interface("docker0", 1, &["192.0.2.1/24"], false), interface("eth0", 2, &[], true)]);
    assert_eq!(facts.answers_on(ADDRESS, "a"), Some((vec!["eth0".into()], true)));
}

#[test]
fn a_hosts_own_address_is_no_segment() {
    let mut facts = Facts::new(&["a"]);
    let own = format!("{ADDRESS}/32");
    facts.interfaces("a", vec![interface("ipvs0", 1, &[&own], false), interface("eth0", 2, &["203.0.113.1/24"], true)]);
    assert_eq!(facts.answers_on(ADDRESS, "a"), Some((vec!["eth0".into()], true)));
}

#[test]
fn equal_interfaces_of_many_addresses_are_shared() {
    let mut facts = Facts::new(&["a"]);
    facts.services[0].addresses = [ip("192.0.2.10"), ip("192.0.2.11")].into();
    let announcements = facts.announce("a");
    let mut lists = announcements.addresses.values().map(|decision| match &decision.outcome {
        Outcome::Announce { interfaces, .. } => interfaces,
        Outcome::Withheld(reason) => panic!("{reason:?}"),
    });
    assert!(Arc::ptr_eq(lists.next().unwrap(), lists.next().unwrap()));
}

#[test]
fn node_whose_on_link_interface_is_down_answers_nowhere_else() {
    let mut facts = Facts::new(&["a", "b"]);
    for node in ["a", "b"] {
        facts.record(node).interfaces[0].default_route = false;
        facts.record(node).interfaces.push(interface("eth1", 9, &["203.0.113.9/24"], true));
    }
    for named in [InterfaceSelector::default(), InterfaceSelector::named(["eth0", "eth1"]), matching("^eth")] {
        facts.advertisement().interfaces = named;
        facts.record("a").interfaces[0].carrier = false;
        facts.record("b").interfaces[0].carrier = true;
        assert_eq!((facts.owner().as_deref(), facts.withheld("a")), (Some("b"), Some(Withheld::NoCarrier)));
        facts.record("b").interfaces[0].carrier = false;
        assert_eq!((facts.owner(), facts.withheld("b")), (None, Some(Withheld::NoCarrier)));
    }
}

fn matching(pattern: &str) -> InterfaceSelector {
    InterfaceSelector::default().with_patterns([pattern]).unwrap()
}

#[test]
fn pattern_makes_one_interface_of_a_node_answer() {
    let mut facts = Facts::new(&["a"]);
    facts.advertisement().interfaces = matching("^enp");
    assert_eq!(facts.withheld("a"), Some(Withheld::NoInterface));
    for (added, answering, off_subnet) in [
        (interface("enp1", 2, &[], false), "enp1", true),
        (interface("enp2", 3, &[], false), "enp1", true),
        (interface("enp3", 4, &["203.0.113.1/24"], true), "enp3", true),
        (interface("enp4", 5, &["192.0.2.98/24"], false), "enp4", false),
        (interface("enp5", 6, &["192.0.2.99/23"], false), "enp4", false),
    ] {
        facts.record("a").interfaces.push(added);
        assert_eq!(facts.answers_on(ADDRESS, "a"), Some((vec![answering.into()], off_subnet)));
    }
    facts.record("a").interfaces[4].carrier = false;
    assert_eq!(facts.answers_on(ADDRESS, "a"), Some((vec!["enp5".into()], false)));
}

#[test]
fn pattern_applies_only_to_a_node_without_a_named_interface() {
    let mut facts = Facts::new(&["a"]);
    facts.advertisement().interfaces = InterfaceSelector::named(["lan"]).with_patterns(["^eth"]).unwrap();
    assert_eq!(facts.answers_on(ADDRESS, "a"), Some((vec!["eth0".into()], false)));
    facts.record("a").interfaces.push(interface("lan", 2, &[], false));
    assert_eq!(facts.answers_on(ADDRESS, "a"), Some((vec!["lan".into()], true)));
}

#[test]
fn matching_interface_off_the_segment_stays_out_while_another_node_is_on_it() {
    let mut facts = Facts::new(&["a", "b"]);
    facts.advertisement().interfaces = matching("^e");
    facts.interfaces("a", vec![interface("enp1", 1, &["203.0.113.1/24"], true)]);
    assert_eq!((facts.owner().as_deref(), facts.withheld("a")), (Some("b"), Some(Withheld::NoInterface)));
}

#[test]
fn pattern_adds_heartbeats_only_where_it_can_answer() {
    let mut facts = Facts::new(&["a"]);
    facts.record("a").interfaces.push(interface("eth1", 2, &["10.99.0.1/24"], false));
    let record = facts.record("a").clone();
    for (pattern, count) in [("^eth", 1), ("1$", 2)] {
        facts.advertisement().interfaces = matching(pattern);
        assert_eq!(
            crate::nodes::member_table::heartbeat_segments(&record, &facts.configuration).len(),
            count,
            "{pattern}"
        );
    }
}

#[test]
fn match_off_the_subnet_that_loses_carrier_is_not_replaced_by_another_card() {
    let mut facts = Facts::new(&["a"]);
    facts.advertisement().interfaces = matching("^enp");
    facts.record("a").interfaces.extend([interface("enp1", 2, &[], false), interface("enp2", 3, &[], false)]);
    facts.record("a").interfaces[1].carrier = false;
    assert_eq!(facts.withheld("a"), Some(Withheld::NoCarrier));
}
