//! Tests the round-robin order.

use super::*;
use std::net::Ipv4Addr;

#[test]
fn small_set_is_solicited_in_every_round() {
    let held = addresses(3);
    let mut cursor = RoundRobin::default();
    for round in 0..3 {
        let solicited: BTreeSet<_> = cursor.next(&held).into_iter().collect();
        assert_eq!(solicited, held, "round {round}");
    }
    assert!(cursor.next(&BTreeSet::new()).is_empty());
}

#[test]
fn large_set_is_solicited_evenly_without_duplicates_in_a_round() {
    let held = addresses(40);
    let mut cursor = RoundRobin::default();
    let rounds: Vec<Vec<IpAddr>> = (0..5).map(|_| cursor.next(&held)).collect();
    for round in &rounds {
        assert_eq!(round.iter().collect::<BTreeSet<_>>().len(), BATCH);
    }
    // 80 requests for 40 addresses solicit each address twice.
    for address in &held {
        let solicited = rounds.iter().flatten().filter(|solicited| *solicited == address).count();
        assert_eq!(solicited, 2, "{address}");
    }
}

fn addresses(count: u8) -> BTreeSet<IpAddr> {
    (1..=count).map(|last| Ipv4Addr::new(10, 0, 0, last).into()).collect()
}
