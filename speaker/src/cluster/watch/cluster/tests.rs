use serde_json::json;

use super::*;
use crate::cluster::watch::progress::Watch;
use crate::testing::{document, document_with};

#[test]
fn nothing_is_published_before_every_watch_has_synced() {
    let mut cluster = cluster();
    for watch in Watch::ALL {
        cluster.changed(Instant::now());
        assert!(!cluster.should_publish(), "without {}", watch.as_str());
        cluster.progress.synced(watch);
    }
    assert!(cluster.should_publish());
}

#[test]
fn unreadable_configuration_is_reported_and_keeps_the_last_good_one() {
    let mut cluster = synced();
    cluster.handle_configuration(Some(&document(1)), Instant::now());
    cluster.handle_configuration(Some("{"), Instant::now());
    let snapshot = cluster.snapshot();
    assert_eq!(number(&snapshot), Some(1));
    assert!(snapshot.configuration_error.unwrap().contains("does not match the schema"));
    cluster.handle_configuration(Some(&document(2)), Instant::now());
    let snapshot = cluster.snapshot();
    assert_eq!((number(&snapshot), snapshot.configuration_error), (Some(2), None));
}

#[test]
fn config_map_without_its_key_is_reported() {
    let mut cluster = synced();
    cluster.handle_configuration(None, Instant::now());
    let snapshot = cluster.snapshot();
    assert_eq!(snapshot.configuration_error.as_deref(), Some("it has no key configuration.json"));
}

#[test]
fn a_configuration_whose_selectors_ask_for_unknown_labels_waits_for_a_relist() {
    let mut cluster = synced();
    cluster.handle_configuration(Some(&document(1)), Instant::now());
    assert!(!cluster.take_relist_of_services());
    cluster.handle_configuration(Some(&selecting(2, "tier")), Instant::now());
    assert_eq!(number(&cluster.snapshot()), Some(1), "the labels are not known yet");
    cluster.handle_services_listed(Instant::now());
    assert_eq!(number(&cluster.snapshot()), Some(1), "that list began before they were asked for");
    assert!(cluster.take_relist_of_services());
    cluster.handle_services_listed(Instant::now());
    assert_eq!(number(&cluster.snapshot()), Some(2));
    assert_eq!(cluster.label_keys, ["tier"]);
}

#[test]
fn a_newer_configuration_does_not_overtake_the_labels_that_an_older_one_waits_for() {
    let mut cluster = synced();
    cluster.handle_configuration(Some(&selecting(1, "tier")), Instant::now());
    cluster.handle_configuration(Some(&selecting(2, "app")), Instant::now());
    assert!(!cluster.should_publish(), "not even the first is active");
    assert!(cluster.take_relist_of_services());
    cluster.handle_services_listed(Instant::now());
    assert_eq!(number(&cluster.snapshot()), Some(2));
    assert_eq!(cluster.label_keys, ["app", "tier"]);
}

#[test]
fn unchanged_parts_are_shared_between_snapshots() {
    let mut cluster = synced();
    let first = cluster.snapshot();
    cluster.endpoints_changed(true, Instant::now());
    let second = cluster.snapshot();
    assert!(Arc::ptr_eq(&first.speakers, &second.speakers));
    assert!(Arc::ptr_eq(&first.nodes, &second.nodes));
    assert!(!Arc::ptr_eq(&first.endpoints, &second.endpoints));
}

#[test]
fn snapshot_records_when_its_first_event_arrived() {
    let mut cluster = synced();
    let _before = cluster.snapshot();
    let first = Instant::now();
    cluster.changed(first);
    cluster.changed(first + std::time::Duration::from_millis(1));
    assert_eq!(cluster.snapshot().seen, first);
    assert!(!cluster.should_publish());
}

fn cluster() -> Cluster {
    Cluster::new("a".into())
}

fn synced() -> Cluster {
    let mut cluster = cluster();
    for watch in Watch::ALL {
        cluster.progress.synced(watch);
    }
    cluster
}

fn selecting(number: u64, label: &str) -> String {
    document_with(number, &json!({"serviceSelectors": [{"matchLabels": {label: "x"}}]}))
}

fn number(snapshot: &Snapshot) -> Option<u64> {
    snapshot.configuration.as_ref().map(|accepted| accepted.facts.number)
}
