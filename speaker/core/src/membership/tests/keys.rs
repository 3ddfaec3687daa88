//! Keys that are replaced while speakers run, at each node at another time.

use super::network::{Network, key};
use super::scenarios::{is_gone, joined};
use super::*;
use crate::membership::crypto::Key;

#[test]
fn a_key_is_replaced_while_all_run_and_nobody_is_lost() {
    let mut network = joined(3);
    let held = |network: &Network| network.is_whole();
    for keys in [vec![key(7), key(8)], vec![key(8)]] {
        for node in 0..3 {
            network.with(node, |member, now| member.handle_keys(Keyring::new(keys.clone()).unwrap(), now));
            for _ in 0..50 {
                network.run_for(Duration::from_millis(20));
                assert!(held(&network), "node {node} has got its keys");
            }
        }
        network.run_for(Duration::from_secs(5));
    }
    assert_eq!(network.dropped.get("UnknownKey"), None, "{:?}", network.dropped);
}

/// A Secret whose value was replaced, as kubelets deliver it: to these nodes one after the other.
fn deliver(
    network: &mut Network,
    nodes: std::ops::Range<usize>,
    apart: Duration,
    keys: &[Key],
    holds: impl Fn(&Network) -> bool,
) {
    for node in nodes {
        network.with(node, |member, now| member.handle_keys(Keyring::new(keys.to_vec()).unwrap(), now));
        for _ in 0..apart.as_millis() / 100 {
            network.run_for(Duration::from_millis(100));
            assert!(holds(network), "node {node} has got its key");
        }
    }
}

#[test]
fn a_key_that_is_replaced_at_once_reaches_one_node_after_the_other_and_nobody_is_lost() {
    let mut network = joined(3);
    deliver(&mut network, 0..3, Duration::from_secs(10), &[key(8)], Network::is_whole);
    assert_eq!(network.dropped.get("UnknownKey"), None, "{:?}", network.dropped);
}

#[test]
fn node_that_starts_early_with_a_new_key_is_never_dead() {
    let mut network = joined(3);
    network.keys = vec![key(8)];
    network.members.push(None);
    network.start(3, Incarnation(1));
    let unreachable = |network: &Network| {
        (0..3)
            .all(|of| network.snapshot(of).silent_on.is_empty() && !is_gone(network, of, 3) && !is_gone(network, 3, of))
    };
    deliver(&mut network, 0..2, Duration::from_secs(10), &[key(8)], |network| {
        unreachable(network) && network.snapshot(3).members.is_empty()
    });
    deliver(&mut network, 2..3, Duration::from_secs(10), &[key(8)], unreachable);
    assert!(network.is_whole());
}

#[test]
#[ignore = "slow without optimization; `make test-long` runs it"]
fn only_the_node_that_never_gets_the_new_key_is_lost() {
    let mut network = joined(4);
    let whole = |network: &Network| {
        let alive = |of: usize, about: usize| matches!(network.liveness(of, about), Some(Liveness::Alive { .. }));
        (0..3).all(|of| (0..3).all(|about| of == about || alive(of, about)))
    };
    deliver(&mut network, 0..3, Duration::from_secs(60), &[key(8)], Network::is_whole);
    for _ in 0..3_000 {
        network.run_for(Duration::from_millis(100));
        assert!(whole(&network));
    }
    assert!((0..3).all(|of| network.liveness(of, 3) == Some(Liveness::Dead)));
}

#[test]
fn node_with_another_key_is_no_member() {
    let mut network = joined(2);
    network.keys = vec![key(9)];
    network.members.push(None);
    network.start(2, Incarnation(1));
    network.run_for(Duration::from_secs(10));
    assert!(network.dropped["UnknownKey"] > 0);
    assert_eq!(network.snapshot(0).members.len(), 1);
    assert_eq!(network.snapshot(2).members.len(), 0);
}
