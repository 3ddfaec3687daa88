use super::*;
use crate::stack::object::Kind;

fn pools() -> Watched {
    Watched::Objects(Kind::IPAddressPool)
}

fn pool(uid: &str, version: u64, paused: bool) -> Value {
    json!({
        "metadata": {"name": "a", "namespace": "lb", "uid": uid, "resourceVersion": version.to_string(), "managedFields": [{}]},
        "spec": {"paused": paused},
    })
}

fn one(object: Value) -> WatchEvent {
    WatchEvent::Applied(Box::new(object))
}

fn is_paused(cache: &Cache) -> bool {
    cache.get(pools(), "lb", "a").unwrap()["spec"]["paused"] == true
}

#[test]
fn an_older_version_never_replaces_a_newer_one() {
    let mut cache = Cache::default();
    assert!(cache.update(pools(), one(pool("u", 9, true))));
    assert!(!cache.update(pools(), one(pool("u", 8, false))));
    assert!(is_paused(&cache));
    assert!(cache.update(pools(), one(pool("v", 2, false))), "a recreated object replaces any version");
    assert!(!is_paused(&cache));
}

#[test]
fn the_watch_event_for_our_own_write_triggers_no_reconcile() {
    let mut cache = Cache::default();
    cache.wrote(pools(), pool("u", 9, true));
    assert!(!cache.update(pools(), one(pool("u", 9, true))));
    let mut with_status = pool("u", 10, true);
    with_status["status"] = json!({"observedGeneration": 1});
    assert!(!cache.update(pools(), one(with_status)), "a status that only we write");
    assert!(cache.update(pools(), one(pool("u", 11, false))), "an edit");
}

#[test]
fn an_edit_in_the_response_to_our_write_triggers_a_reconcile() {
    let mut cache = Cache::default();
    cache.update(pools(), one(pool("u", 9, true)));
    assert!(!cache.wrote(pools(), pool("u", 10, true)));
    assert!(cache.wrote(pools(), pool("u", 12, false)));
    assert!(!cache.update(pools(), one(pool("u", 11, false))), "the watch is late");
}

#[test]
fn a_late_deletion_keeps_a_recreated_object() {
    let mut cache = Cache::default();
    cache.update(pools(), one(pool("new", 9, true)));
    assert!(!cache.update(pools(), WatchEvent::Deleted(Box::new(pool("old", 8, true)))));
    assert!(cache.get(pools(), "lb", "a").is_some());
    assert!(cache.update(pools(), WatchEvent::Deleted(Box::new(pool("new", 10, true)))));
    assert!(cache.get(pools(), "lb", "a").is_none());
}

#[test]
fn a_list_replaces_everything_and_triggers_only_on_a_change() {
    let mut cache = Cache::default();
    assert!(!cache.is_synced(pools()));
    assert!(cache.update(pools(), WatchEvent::Listed(Vec::new())), "the first list counts even if it is empty");
    assert!(cache.is_synced(pools()));
    assert!(cache.update(pools(), WatchEvent::Listed(vec![pool("u", 9, true)])));
    assert!(!cache.update(pools(), WatchEvent::Listed(vec![pool("u", 9, true)])));
    assert!(cache.update(pools(), WatchEvent::Listed(Vec::new())), "one is gone");
    assert_eq!(cache.all(pools()).count(), 0);
}

#[test]
fn a_new_crd_version_triggers_a_reconcile() {
    let crd = |version: u64| json!({"metadata": {"name": "x", "uid": "u", "resourceVersion": version.to_string(), "labels": {"a": "b"}}});
    let mut cache = Cache::default();
    assert!(cache.update(Watched::Definitions, WatchEvent::Applied(Box::new(crd(1)))));
    assert!(
        cache.update(Watched::Definitions, WatchEvent::Applied(Box::new(crd(2)))),
        "established, or edited: it is read again"
    );
}

#[test]
fn partial_membership_triggers_a_reconcile_but_announcements_do_not() {
    let speaker = |conditions: Value, announcing: u64| {
        let status = json!({"configuration": 4, "conditions": conditions, "announcingCount": announcing});
        vec![("a".to_owned(), Some(serde_json::from_value::<SpeakerStatus>(status).unwrap().into()))]
    };
    let ready = json!({"type": "Ready", "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z"});
    let partial = |message: &str| json!([ready, {"type": "MembershipPartial", "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z", "message": message}]);
    let mut cache = Cache::default();
    assert!(cache.update_speakers(speaker(json!([ready]), 0)));
    assert!(!cache.update_speakers(speaker(json!([ready]), 7)));
    assert!(cache.update_speakers(speaker(partial("b"), 7)));
    assert!(crate::operator::stack::observe::partly_connected(&cache).contains("a"));
    assert!(!cache.update_speakers(speaker(partial("b, c"), 7)));
    assert!(cache.update_speakers(speaker(json!([ready]), 7)));
    assert!(crate::operator::stack::observe::partly_connected(&cache).is_empty());
}

#[test]
fn only_readable_managers_of_a_stacks_spec_trigger_a_reconcile() {
    let stack = |field: &str, time: &str| {
        let managers = json!([{"time": time, "fieldsV1": {field: {}}}]);
        json!({"kind": "LoadBalancerStack", "metadata": {"name": "a", "managedFields": managers}})
    };
    let mut cache = Cache::default();
    cache.wrote(Watched::Stacks, stack("f:status", "2026-01-01T00:00:00Z"));
    assert!(!cache.wrote(Watched::Stacks, stack("f:status", "2026-01-01T00:00:01Z")));
    assert!(!cache.wrote(Watched::Stacks, stack("f:spec", "10000-01-01T00:00:00Z")));
    assert!(cache.wrote(Watched::Stacks, stack("f:spec", "2026-01-01T00:00:01Z")));
}
