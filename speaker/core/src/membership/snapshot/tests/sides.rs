use std::sync::Arc;

use super::*;
use crate::membership::message::Incarnation;
use crate::view::{Interface, MemberRecord};

#[test]
fn missing_members_are_a_minority_only_against_a_larger_side() {
    assert_eq!(minority_macs("*ad"), [2]);
    assert_eq!(minority_macs("*aadc"), [3, 4]);
    for nodes in ["*aa", "*addd", "*ll", "*auud", "?ad", "*eedd"] {
        assert!(minority_macs(nodes).is_empty(), "{nodes}");
    }
}

#[test]
fn one_of_two_equal_sides_wins_except_in_a_two_node_cluster() {
    assert_ne!(minority_macs("*add").is_empty(), minority_macs("dd*a").is_empty());
    assert_eq!((minority_macs("?l"), minority_macs("l?")), (vec![1], vec![0]));
}

#[test]
fn member_that_left_gracefully_is_on_no_side() {
    assert_eq!(minority_macs("*affd"), [4]);
}

/// The places of those that are, among nodes with a letter each: `*` this one, `?` the same before it is called alive; **a**live, **c**ut off
/// here, **d**ead, alive **e**lsewhere, le**f**t gracefully, **l**ost, **u**nreachable.
fn minority_macs(nodes: &str) -> Vec<u8> {
    let here = || BTreeSet::from([SegmentId::of("192.0.2.0/24".parse().unwrap())]);
    let mut snapshot = MembershipSnapshot::default();
    for (place, letter) in (0..).zip(nodes.chars()) {
        let liveness = match letter {
            'c' => Liveness::Alive { cut: here() },
            'd' | 'f' => Liveness::Dead,
            'l' => Liveness::Lost,
            'u' => Liveness::Unreachable,
            _ => Liveness::Alive { cut: BTreeSet::new() },
        };
        let member = RemoteMember { liveness, incarnation: Incarnation(1), facts: facts(place, letter), holding: None };
        snapshot.members.insert(place.to_string().into(), member);
    }
    let own = NodeName::from(nodes.find(['*', '?']).unwrap().to_string());
    snapshot.own = snapshot.members.remove(&own).unwrap().facts;
    snapshot.unconfirmed_on = if nodes.contains('?') { here() } else { BTreeSet::new() };
    snapshot.minority_macs(&own).into_iter().map(|Mac([.., place])| place).collect()
}

fn facts(place: u8, letter: char) -> Arc<MemberRecord> {
    let network = if letter == 'e' { "198.51.100" } else { "192.0.2" };
    let subnets = vec![format!("{network}.{}/24", place + 1).parse().unwrap()];
    let mac = Mac([2, 0, 0, 0, 0, place]);
    let interface = Interface { name: "eth0".into(), mac, subnets, carrier: true, default_route: true };
    Arc::new(MemberRecord { interfaces: vec![interface], draining: letter == 'f', ..MemberRecord::default() })
}
