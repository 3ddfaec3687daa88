//! Nodes whose hold-down has just ended.

use super::*;
use crate::view::Return;

#[test]
fn returned_node_gets_its_addresses_back_gradually_and_no_others_move() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    let addresses: Vec<_> = (10..100).map(|last| format!("192.0.2.{last}")).collect();
    let held: Vec<_> = addresses.iter().map(String::as_str).collect();
    facts.services = vec![service("web/shop", &held, TrafficPolicy::Cluster, &["a"])];
    let owners = |facts: &Facts| -> Vec<_> {
        let decisions = facts.announce("a").addresses;
        decisions.values().map(|decision| decision.owner.as_ref().unwrap().to_string()).collect()
    };
    let at_last = owners(&facts);
    facts.set_availability("b", Availability::HoldDown);
    let mut before = owners(&facts);
    assert!(!before.contains(&"b".to_owned()), "it holds down");
    let mut steps = 0;
    for part in Return::steps() {
        facts.set_availability("b", Availability::Returning(part));
        let now = owners(&facts);
        let moved = before.iter().zip(&now).filter(|(before, now)| before != now);
        assert!(moved.clone().all(|(_, now)| now == "b"));
        let moved = moved.count();
        assert!(moved < held.len() / 9, "{moved} at once");
        steps += usize::from(moved > 0);
        before = now;
    }
    assert!(steps > 6, "in {steps} steps");
    facts.set_availability("b", Availability::Ready);
    assert_eq!(owners(&facts), at_last);
}

#[test]
fn returning_node_immediately_takes_addresses_without_another_candidate() {
    let mut facts = Facts::new(&["a", "b"]);
    let first = Return::steps().next().unwrap();
    let waits = |last: &u8| !first.may_take(ip(&format!("192.0.2.{last}")));
    let address = format!("192.0.2.{}", (10..100).find(waits).unwrap());
    facts.services = vec![service("web/shop", &[&address], TrafficPolicy::Cluster, &["a"])];
    facts.set_availability("b", Availability::Returning(first.clone()));
    assert_eq!(facts.owner_of(&address).as_deref(), Some("a"));
    assert_eq!(facts.decision_for(&address, "b").outcome.withheld(), Some(Withheld::Draining));
    facts.members.get_mut("a").unwrap().liveness = Liveness::Dead;
    assert_eq!(facts.owner_of(&address).as_deref(), Some("b"));
}
