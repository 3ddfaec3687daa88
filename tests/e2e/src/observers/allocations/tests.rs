//! Tests the history without a watch.

use super::*;

fn at(milliseconds: i64) -> Timestamp {
    Timestamp::from_millisecond(1_700_000_000_000 + milliseconds).unwrap()
}

fn addresses_of(list: &[&str]) -> BTreeSet<IpAddr> {
    list.iter().map(|address| address.parse().unwrap()).collect()
}

#[test]
fn address_is_held_from_allocation_to_release_inclusive() {
    let mut history = History::default();
    history.observe(at(100), "default/web", "u1", addresses_of(&["10.0.0.1"]));
    history.observe(at(200), "default/web", "u1", addresses_of(&[]));
    let address = "10.0.0.1".parse().unwrap();
    for (from, to, held) in [(0, 99, false), (0, 100, true), (150, 160, true), (200, 300, true), (201, 300, false)] {
        assert_eq!(history.held(address, at(from), at(to)), held, "{from}..{to}");
    }
}

#[test]
fn shared_address_is_held_until_its_last_holder_is_deleted() {
    let mut history = History::default();
    let shared = addresses_of(&["10.0.0.1"]);
    history.observe(at(100), "default/a", "u1", shared.clone());
    history.observe(at(110), "default/b", "u2", shared);
    history.observe_gone(at(200), "u1");
    assert!(history.held("10.0.0.1".parse().unwrap(), at(300), at(300)));
    history.observe_gone(at(400), "u2");
    assert!(!history.held("10.0.0.1".parse().unwrap(), at(500), at(600)));
}

#[test]
fn held_now_uses_the_latest_change_of_each_service() {
    let mut history = History::default();
    history.observe(at(1), "default/a", "u1", addresses_of(&["10.0.0.1"]));
    history.observe(at(2), "default/b", "u2", addresses_of(&["10.0.0.2", "fd00::2"]));
    history.observe(at(3), "default/a", "u1", addresses_of(&["10.0.0.3"]));
    assert_eq!(history.held_now(), addresses_of(&["10.0.0.2", "10.0.0.3", "fd00::2"]));
    history.observe_gone(at(4), "u2");
    assert_eq!(history.held_now(), addresses_of(&["10.0.0.3"]));
}

#[test]
fn duplicates_and_services_without_an_address_are_not_recorded() {
    let mut history = History::default();
    history.observe(at(1), "default/a", "u1", addresses_of(&[]));
    history.observe(at(2), "default/a", "u1", addresses_of(&["10.0.0.1"]));
    history.observe(at(3), "default/a", "u1", addresses_of(&["10.0.0.1"]));
    history.observe_gone(at(4), "u1");
    history.observe_gone(at(5), "u1");
    let recorded: Vec<_> = history.changes().iter().map(|change| (change.at, change.deleted)).collect();
    assert_eq!(recorded, [(at(2), false), (at(4), true)]);
}

#[test]
fn service_missing_from_a_relist_is_deleted() {
    let mut history = History::default();
    history.observe(at(1), "default/a", "u1", addresses_of(&["10.0.0.1"]));
    history.observe(at(1), "default/b", "u2", addresses_of(&["10.0.0.2"]));
    history.observe_list(at(9), &BTreeSet::from(["u2".to_owned()]));
    assert!(!history.held("10.0.0.1".parse().unwrap(), at(10), at(10)));
    assert!(history.held("10.0.0.2".parse().unwrap(), at(10), at(10)));
}

#[test]
fn host_name_in_a_status_is_skipped() {
    let service: Service = serde_json::from_value(serde_json::json!({
        "metadata": {"name": "web", "namespace": "default", "uid": "u1"},
        "status": {"loadBalancer": {"ingress": [{"hostname": "lb.example"}, {"ip": "10.0.0.1"}, {"ip": "fd00::1"}]}},
    }))
    .unwrap();
    assert_eq!(addresses(&service), addresses_of(&["10.0.0.1", "fd00::1"]));
}
