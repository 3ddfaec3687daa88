use std::net::{IpAddr, Ipv4Addr};

use super::*;
use crate::testing::epoch;

/// These nodes are in a hold-down on all addresses.
fn all<const N: usize>(nodes: [&str; N]) -> BTreeMap<NodeName, HoldDownScope> {
    nodes.map(|node| (node.into(), HoldDownScope::default())).into()
}

#[test]
fn node_takes_addresses_back_gradually_for_three_seconds_after_its_hold_down() {
    let (mut returns, start) = (Returns::default(), epoch());
    returns.handle_holding(all(["a", "b"]), start);
    assert_eq!((returns.allowed(), returns.poll_timeout()), (BTreeMap::new(), None), "both are in hold-down");
    let mut seen = Vec::new();
    let mut now = start + Duration::from_secs(10);
    returns.handle_holding(all(["b"]), now);
    while let Some(next) = returns.poll_timeout() {
        assert!(next > now, "it would spin");
        assert_eq!(returns.allowed().keys().collect::<Vec<_>>(), [&NodeName::from("a")]);
        seen.extend(returns.allowed().into_values());
        now = next;
        returns.handle_holding(all(["b"]), now);
    }
    assert_eq!(seen, Return::steps().collect::<Vec<_>>());
    assert_eq!(now, start + Duration::from_millis(12_750));
    assert_eq!(returns.allowed(), BTreeMap::new(), "the return is complete");
}

#[test]
fn a_node_that_holds_down_again_takes_nothing() {
    let (mut returns, start) = (Returns::default(), epoch());
    returns.handle_holding(all(["a"]), start);
    returns.handle_holding(all([]), start);
    assert_eq!(returns.allowed().len(), 1);
    returns.handle_holding(all(["a"]), start + BATCH_INTERVAL);
    assert_eq!((returns.allowed(), returns.poll_timeout()), (BTreeMap::new(), None));
}

/// The other members, of which `b` has this incarnation.
fn members(incarnation: u64) -> BTreeMap<NodeName, Incarnation> {
    BTreeMap::from([("a".into(), Incarnation(1)), ("b".into(), Incarnation(incarnation))])
}

#[test]
fn new_speaker_on_another_node_ends_the_return() {
    let (mut returns, start) = (Returns::default(), epoch());
    returns.handle_members(members(1), start);
    returns.handle_holding(all(["a"]), start);

    let end = start + Duration::from_secs(10);
    returns.handle_members(members(1), end);
    returns.handle_holding(all([]), end);
    assert_eq!(returns.allowed().len(), 1);

    returns.handle_members(members(2), end);
    returns.handle_holding(all([]), end);
    assert_eq!((returns.allowed(), returns.poll_timeout()), (BTreeMap::new(), None));
}

#[test]
fn hold_down_that_ends_while_a_speaker_starts_has_no_batches() {
    let (mut returns, start) = (Returns::default(), epoch());
    returns.handle_members(members(1), start);
    returns.handle_holding(all(["a"]), start);

    let joined = start + Duration::from_secs(10);
    returns.handle_members(members(2), joined);
    returns.handle_holding(all([]), joined + START_TIME / 2);
    assert_eq!(returns.allowed(), BTreeMap::new());
}

#[test]
fn batches_are_about_equal_in_size() {
    let addresses = || (0..1_200).map(|number| IpAddr::V4(Ipv4Addr::from(0x0a00_0000 + number)));
    let sizes: Vec<_> =
        Return::steps().map(|step| addresses().filter(|address| step.may_take(*address)).count()).collect();
    let more = sizes.windows(2).map(|pair| pair[1] - pair[0]);
    assert!(more.clone().all(|more| (50..=150).contains(&more)), "{:?}", more.collect::<Vec<_>>());
}

#[test]
fn a_node_that_was_dead_on_one_network_waits_only_there() {
    let (mut returns, start) = (Returns::default(), epoch());
    let net = |text: &str| vec![text.parse().unwrap()];
    let ip = |text: &str| -> IpAddr { text.parse().unwrap() };
    let there = |is_off_subnet_free| -> BTreeMap<NodeName, HoldDownScope> {
        [("a".into(), HoldDownScope { held: net("198.51.100.7/24"), free: net("192.0.2.7/24"), is_off_subnet_free })]
            .into()
    };
    for (after, is_off_subnet_free) in [(0, true), (5, false), (10, true)] {
        returns.handle_holding(there(is_off_subnet_free), start + Duration::from_secs(after));
        let back = &returns.allowed()[&NodeName::from("a")];
        assert!(back.may_take(ip("192.0.2.1")), "it stayed alive there");
        assert!(!back.may_take(ip("198.51.100.1")) && !back.may_take(ip("198.51.100.2")));
        assert_eq!(back.may_take(ip("203.0.113.1")), is_off_subnet_free, "the default route decides");
    }
    returns.handle_holding(all([]), start + Duration::from_secs(11));
    assert!(returns.allowed()[&NodeName::from("a")].may_take(ip("192.0.2.1")));
    returns.handle_holding(all([]), start + Duration::from_secs(20));
    assert!(returns.allowed().is_empty());
}

impl Return {
    /// Every step of a return after a hold-down on all addresses, except the last, which releases everything.
    pub(crate) fn steps() -> impl Iterator<Item = Self> {
        (1..Self::BATCHES).map(|released| Self { released, scope: HoldDownScope::default() })
    }
}
