use super::*;
use crate::address::PoolCounters;
use crate::stack::error::ValidationError;
use crds::configuration::AcceptedPool;
use serde_json::json;
use std::collections::BTreeMap;

fn wall(second: i64) -> Timestamp {
    Timestamp::from_second(1_000 + second).unwrap()
}

fn object(status: &Value) -> Value {
    json!({"metadata": {"name": "a", "generation": 2}, "status": status})
}

fn error(reason: Reason, scope: Scope) -> DirectResult {
    let error = ValidationError {
        object: "IPAddressPool a".to_owned(),
        field: "spec.addresses".to_owned(),
        value: "x".to_owned(),
        reason,
        why: "why".to_owned(),
        scope,
    };
    DirectResult { kind: "IPAddressPool", name: "a".to_owned(), error: Some(error), warning: None }
}

/// The input for a pool that was created from the stack.
fn pool<'a>(id: &'a ObjectId, object: &'a Value, holdings: &'a Holdings) -> Known<'a> {
    Known { id, object, result: None, has_stood: true, holdings: Some(holdings), content: None }
}

fn holdings(counters: PoolCounters) -> Holdings {
    Holdings { pools: BTreeMap::from([("a".to_owned(), counters)]), ..Holdings::default() }
}

/// The type, status and reason of each condition for `result`.
fn shown(kind: Kind, result: Option<&DirectResult>, has_stood: bool) -> Vec<(String, String, String)> {
    let id = ObjectId::new(kind, "lb", "a");
    let object = object(&json!({"observedGeneration": -1}));
    let known = Known { id: &id, object: &object, result, has_stood, holdings: None, content: None };
    let status: ObjectStatus = serde_json::from_value(status(known, wall(0)).unwrap()).unwrap();
    assert_eq!(status.observed_generation, Some(2));
    assert!(status.conditions.iter().all(|c| c.observed_generation == Some(2)));
    status.conditions.into_iter().map(|c| (c.type_, c.status, c.reason)).collect()
}

fn words(list: &[(&str, &str, &str)]) -> Vec<(String, String, String)> {
    list.iter().map(|(a, b, c)| ((*a).to_owned(), (*b).to_owned(), (*c).to_owned())).collect()
}

#[test]
fn an_object_created_from_the_stack_is_active() {
    for kind in Kind::CONFIGURATION {
        assert_eq!(shown(kind, None, true), words(&[("Ready", "True", "ReconciliationSucceeded")]), "{kind}");
    }
}

#[test]
fn a_direct_object_shows_its_own_result() {
    let stalled = words(&[("Ready", "False", "InvalidRange"), ("Stalled", "True", "InvalidRange")]);
    let within = error(Reason::InvalidRange, Scope::WithinOneObject);
    assert_eq!(shown(Kind::IPAddressPool, Some(&within), false), stalled);
    let between = error(Reason::PoolsOverlap, Scope::BetweenObjects);
    let waiting = words(&[("Ready", "False", "PoolsOverlap"), ("Reconciling", "True", "Progressing")]);
    assert_eq!(shown(Kind::IPAddressPool, Some(&between), false), waiting);
    let stood = words(&[("Ready", "False", "PoolsOverlap"), ("Stalled", "True", "PoolsOverlap")]);
    assert_eq!(shown(Kind::IPAddressPool, Some(&between), true), stood);
    let dangling = error(Reason::ReferenceNotFound, Scope::BetweenObjects);
    let recovers = words(&[("Ready", "False", "ReferenceNotFound")]);
    assert_eq!(shown(Kind::L2Advertisement, Some(&dangling), true), recovers, "it heals by itself");
}

#[test]
fn a_warning_is_reported_and_leaves_the_object_ready() {
    let silent = DirectResult {
        kind: "IPAddressPool",
        name: "a".to_owned(),
        error: None,
        warning: Some((Reason::NotAdvertised, "nothing selects it".to_owned())),
    };
    assert_eq!(shown(Kind::IPAddressPool, Some(&silent), true), words(&[("Ready", "True", "NotAdvertised")]));
}

#[test]
fn an_unchanged_status_is_not_written_and_counters_follow_the_holders() {
    let id = ObjectId::new(Kind::IPAddressPool, "lb", "a");
    let counters = PoolCounters { assigned_v4: 2, available_v4: 14, ..PoolCounters::default() };
    let holdings = holdings(counters);
    let fresh = object(&json!({"observedGeneration": -1}));
    let known = pool(&id, &fresh, &holdings);
    let first = status(known, wall(0)).unwrap();
    assert_eq!((&first["assignedIPv4"], &first["availableIPv4"]), (&json!(2), &json!(14)));
    let written = object(&first);
    let again = Known { object: &written, ..known };
    assert_eq!(status(again, wall(60)), None);
    let unknown = Known { holdings: None, ..again };
    assert_eq!(status(unknown, wall(60)), None, "counters stay while it is not known who holds what");
}

#[test]
fn children_that_are_not_configuration_have_no_status_of_ours() {
    for kind in [Kind::Secret, Kind::DaemonSet, Kind::Service, Kind::ConfigMap, Kind::CustomResourceDefinition] {
        let id = ObjectId::new(kind, "lb", "a");
        let object = object(&json!({}));
        assert_eq!(status(pool(&id, &object, &Holdings::default()), wall(0)), None);
    }
}

#[test]
fn a_pool_reports_every_counter_and_a_summary_that_fits_a_column() {
    let counters = PoolCounters {
        total_v4: 64,
        total_v6: i64::MAX,
        assigned_v4: 3,
        assigned_v6: 1,
        available_v4: 58,
        available_v6: i64::MAX - 1,
        draining: 4,
        resting: 5,
        reserved: 6,
        blocked: 7,
    };
    let (id, fresh) = (ObjectId::new(Kind::IPAddressPool, "lb", "a"), object(&json!({"observedGeneration": -1})));
    let mut reported = status(pool(&id, &fresh, &holdings(counters)), wall(0)).unwrap();
    reported.as_object_mut().unwrap().remove("conditions");
    let wanted = json!({
        "observedGeneration": 2,
        "summary": {"assigned": "3 v4, 1 v6", "available": "58 v4, >999999 v6"},
        "totalIPv4": 64, "totalIPv6": i64::MAX,
        "assignedIPv4": 3, "assignedIPv6": 1, "availableIPv4": 58, "availableIPv6": i64::MAX - 1,
        "draining": 4, "resting": 5, "reserved": 6, "blocked": 7,
    });
    assert_eq!(reported, wanted);
}

#[test]
fn a_summary_names_the_families_where_a_pool_has_both() {
    let summary = |counters: PoolCounters| {
        let reported = super::summary(&counters);
        (reported.assigned.unwrap(), reported.available.unwrap())
    };
    let reported = |assigned: &str, available: &str| (assigned.to_owned(), available.to_owned());
    let empty = PoolCounters::default();
    assert_eq!(summary(empty), reported("0", "0"), "nothing but the name is left");
    let v4 = PoolCounters { total_v4: 4, available_v4: 4, ..empty };
    assert_eq!(summary(v4), reported("0", "4"));
    let v6 = PoolCounters { total_v6: 1_000_000, assigned_v6: 1, available_v6: 999_999, ..empty };
    assert_eq!(summary(v6), reported("1", "999999"));
    assert_eq!(summary(PoolCounters { available_v6: 1_000_000, ..v6 }), reported("1", ">999999"));
    let removed_v4 = PoolCounters { total_v6: 8, available_v6: 8, assigned_v4: 2, draining: 2, ..empty };
    assert_eq!(summary(removed_v4), reported("2 v4, 0 v6", "0 v4, 8 v6"));
}

#[test]
fn a_pool_drains_visibly_until_the_last_holder_is_gone_and_is_ready_all_the_time() {
    let id = ObjectId::new(Kind::IPAddressPool, "lb", "a");
    let pools = vec![AcceptedPool { name: "a".to_owned(), ..AcceptedPool::default() }];
    let content = Content { pools, ..Content::default() };
    let (held, free) =
        (holdings(PoolCounters { draining: 2, ..PoolCounters::default() }), holdings(PoolCounters::default()));
    let fresh = object(&json!({"observedGeneration": -1}));
    let first = status(Known { content: Some(&content), ..pool(&id, &fresh, &held) }, wall(0)).unwrap();
    let terms = |status: &Value| {
        let status: ObjectStatus = serde_json::from_value(status.clone()).unwrap();
        status.conditions.into_iter().map(|c| (c.type_, c.status, c.reason)).collect::<Vec<_>>()
    };
    let ready = ("Ready", "True", "ReconciliationSucceeded");
    assert_eq!(terms(&first), words(&[ready, ("Draining", "True", "HoldersRemain")]));
    let written = object(&first);
    let blind = Known { holdings: None, content: Some(&content), ..pool(&id, &written, &held) };
    assert_eq!(status(blind, wall(60)), None, "the condition stays while the holdings are unknown");
    let last = status(Known { content: Some(&content), ..pool(&id, &written, &free) }, wall(60)).unwrap();
    assert_eq!(terms(&last), words(&[ready]));
}

#[test]
fn only_pools_drain() {
    let (id, fresh) = (ObjectId::new(Kind::L2Advertisement, "lb", "a"), object(&json!({"observedGeneration": -1})));
    let held = holdings(PoolCounters { draining: 2, ..PoolCounters::default() });
    let pools = vec![AcceptedPool { name: "a".to_owned(), ..AcceptedPool::default() }];
    let content = Content { pools, ..Content::default() };
    let reported = status(Known { content: Some(&content), ..pool(&id, &fresh, &held) }, wall(0)).unwrap();
    assert!(!reported.to_string().contains("Draining"), "{reported}");
}

#[test]
fn a_pool_with_host_bits_is_ready_and_states_its_real_range() {
    let (id, holdings) = (ObjectId::new(Kind::IPAddressPool, "lb", "a"), Holdings::default());
    let mut object = object(&json!({}));
    object["spec"] = json!({"addresses": ["192.0.2.200/28"]});
    let ready = &status(pool(&id, &object, &holdings), wall(0)).unwrap()["conditions"][0];
    assert_eq!(ready["status"], "True");
    let message = ready["message"].as_str().unwrap();
    assert!(message.ends_with("; 192.0.2.200/28 has host bits and gives out 192.0.2.200-192.0.2.207"), "{message}");
}
