//! Values that the schema would reject, but that bypass it through `valuesFrom`.

use super::*;
use std::time::Duration;

#[test]
fn an_invalid_drain_for_is_reported_with_its_field_and_the_fix() {
    let bad =
        ["", "0s", "0h0m", "24h1s", "24h1ms", "25h", "1441m", "5", "300", "-5m", "5 m", "m", "1d", "soon", "1..5m"];
    for text in bad.into_iter().chain(["99999999999999999999h"]) {
        let accepted = World::stack(json!({"drainFor": text})).accept();
        let error = only_fault(&accepted);
        assert_eq!((error.reason, error.scope), (Reason::InvalidValue, Scope::WithinOneObject), "{text:?}");
        assert_eq!((error.field.as_str(), error.value.as_str()), ("spec.drainFor", text));
        assert!(error.why.contains("at most 24h") && error.why.contains("for example 5m"), "{error}");
    }
}

#[test]
fn drain_for_is_accepted_in_whole_seconds() {
    let drain_for = |spec: Value| World::stack(spec).accept().content.drain_for();
    assert_eq!(drain_for(json!({})), Duration::from_secs(300), "where nobody says anything");
    for (text, seconds) in [("20s", 20), ("1h30m", 5_400), ("24h", 86_400), ("1.5s", 2), ("1ms", 1)] {
        assert_eq!(drain_for(json!({"drainFor": text})), Duration::from_secs(seconds), "{text}");
    }
}

#[test]
fn an_invalid_drain_for_keeps_the_last_valid_one_active() {
    let world =
        World::stack(json!({"onRemoval": "Renumber", "drainFor": "20s"})).then_stack(json!({"drainFor": "never"}));
    assert_eq!(world.accept().content.drain_for(), Duration::from_secs(20));
}

#[test]
fn an_unknown_log_level_is_reported_with_the_valid_ones() {
    for text in ["warning", "", "info,kube=debug"] {
        let accepted = World::stack(json!({"speakers": {"logLevel": text}})).accept();
        let error = only_fault(&accepted);
        assert_eq!((error.field.as_str(), error.value.as_str()), ("spec.speakers.logLevel", text));
        assert!(error.why.contains("error, warn, info"), "{error}");
    }
    assert!(World::stack(json!({"speakers": {"logLevel": "debug"}})).accept().errors.is_empty());
}

#[test]
fn a_quota_below_one_is_named_with_pool_field_and_value() {
    for quota in [0, -1, i32::MIN] {
        let pool = json!({"name": "a", "addresses": ["192.0.2.0/28"], "serviceAllocation": {"quota": quota}});
        let accepted = World::stack(json!({"pools": [pool]})).accept();
        let error = only_fault(&accepted);
        assert_eq!((error.reason, error.scope), (Reason::InvalidValue, Scope::WithinOneObject));
        let (field, value) = ("spec.pools[a].serviceAllocation.quota", quota.to_string());
        assert_eq!((error.field.as_str(), &error.value), (field, &value));
        assert!(error.why.contains("pool a") && error.why.contains("leave it out"), "{error}");
    }
}

#[test]
fn a_quota_of_one_or_more_is_accepted_as_written() {
    for quota in [1, i32::MAX] {
        let pool = json!({"name": "a", "addresses": ["192.0.2.0/28"], "serviceAllocation": {"quota": quota}});
        let accepted = World::stack(json!({"pools": [pool]})).accept();
        assert!(accepted.errors.is_empty(), "{:?}", accepted.errors);
        let allocation = accepted.content.pools[0].spec.service_allocation.as_ref().unwrap();
        assert_eq!(allocation.quota, Some(quota));
    }
}

#[test]
fn a_direct_pool_with_a_quota_of_zero_is_rejected() {
    let mut world = World::default().direct_pool("d", &["192.0.2.0/28"], 1);
    world.direct.pools[0].spec.service_allocation =
        Some(crds::ip_address_pool::ServiceAllocation { quota: Some(0), ..Default::default() });
    let accepted = world.accept();
    assert_eq!(names(&accepted.content), Vec::<&str>::new());
    let error = accepted.direct[0].error.as_ref().unwrap();
    assert_eq!((error.object.as_str(), error.field.as_str()), ("IPAddressPool d", "spec.serviceAllocation.quota"));
}

#[test]
fn fast_failover_reaches_the_configuration_only_when_switched_on() {
    let stored = |spec: Value| serde_json::to_value(World::stack(spec).accept().content).unwrap();
    assert_eq!(stored(json!({"fastFailover": {"pods": true}}))["fastFailover"], json!({"pods": true, "routes": false}));
    assert_eq!(stored(json!({"fastFailover": {"routes": true}}))["fastFailover"]["routes"], true);
    assert_eq!(stored(json!({"fastFailover": {"paths": true}}))["fastFailover"]["paths"], true);
    assert_eq!(stored(json!({"fastFailover": {"pods": false, "paths": false}})), stored(json!({})));
}

#[test]
fn an_invalid_name_of_the_metrics_secret_is_reported() {
    for text in ["", "monitoring/tls", "Tls", "..", "tls-"] {
        let accepted = World::stack(json!({"speakers": {"metricsTLSSecret": text}})).accept();
        let error = only_fault(&accepted);
        assert_eq!((error.field.as_str(), error.value.as_str()), ("spec.speakers.metricsTLSSecret", text));
    }
    assert!(World::stack(json!({"speakers": {"metricsTLSSecret": "metrics-1.tls"}})).accept().errors.is_empty());
}
