//! Tests each invariant with cases that satisfy it and cases that violate it.

use super::*;
use serde_json::json;

fn pool(name: &str, range: &str, auto_assign: bool) -> Value {
    json!({"metadata": {"name": name}, "spec": {"addresses": [range], "autoAssign": auto_assign}})
}

/// Builds a Service on port 80 with these annotations. `status` is its reason and its address.
fn service(name: &str, requests: &[(&str, &str)], status: (&str, &str)) -> Value {
    let annotations: BTreeMap<_, _> =
        requests.iter().map(|(key, value)| (format!("lbstack.dev/{key}"), *value)).collect();
    let ingress = if status.1.is_empty() { json!(null) } else { json!([{"ip": status.1}]) };
    json!({
        "metadata": {"name": name, "annotations": annotations},
        "spec": {"ports": [{"port": 80}]},
        "status": {
            "loadBalancer": {"ingress": ingress},
            "conditions": [{"type": ALLOCATED, "status": "True", "reason": status.0, "message": ""}],
        },
    })
}

/// Checks Services against pool `a` (10.0.0.1 and 10.0.0.2, on request only) and pool `b` (10.0.1.1, auto-assigned).
fn check(services: &[Value]) -> std::result::Result<(), String> {
    let pools = [pool("a", "10.0.0.1-10.0.0.2", false), pool("b", "10.0.1.1", true)];
    let snapshot = Snapshot::from_objects(&pools, services).unwrap();
    snapshot.check().map_err(|error| format!("{error:#}"))
}

const POOL_A: (&str, &str) = ("address-pool", "a");
const KEY: (&str, &str) = ("allow-shared-ip", "key");

#[test]
fn services_with_their_requested_addresses_pass() {
    let services = [
        service("named", &[POOL_A], ("Allocated", "10.0.0.1")),
        service("explicit", &[("loadBalancerIPs", "10.0.0.2")], ("Allocated", "10.0.0.2")),
        service("any", &[], ("Allocated", "10.0.1.1")),
    ];
    assert_eq!(check(&services), Ok(()));
}

#[test]
fn two_holders_of_one_address_fail_unless_they_may_share_it() {
    let twice = |requests: &[(&str, &str)], other_port: u16| {
        let mut services =
            [service("one", requests, ("Allocated", "10.0.1.1")), service("two", requests, ("Allocated", "10.0.1.1"))];
        services[1]["spec"]["ports"][0]["port"] = json!(other_port);
        check(&services)
    };
    assert!(twice(&[], 81).unwrap_err().contains("hold"));
    assert!(twice(&[KEY], 80).unwrap_err().contains("hold"));
    assert_eq!(twice(&[KEY], 81), Ok(()));
}

#[test]
fn waiting_service_fails_if_a_requested_address_is_free() {
    let waits = service("waits", &[POOL_A], ("PoolExhausted", ""));
    assert!(check(std::slice::from_ref(&waits)).unwrap_err().contains("could have"));
    let full = [
        waits,
        service("one", &[POOL_A], ("Allocated", "10.0.0.1")),
        service("two", &[POOL_A], ("Allocated", "10.0.0.2")),
    ];
    assert_eq!(check(&full), Ok(()));
}

#[test]
fn waiting_service_fails_if_it_could_share_an_address() {
    let mut services =
        [service("any", &[KEY], ("NoFreeAddress", "")), service("holds", &[KEY], ("Allocated", "10.0.1.1"))];
    assert_eq!(check(&services), Ok(()));
    services[0]["spec"]["ports"][0]["port"] = json!(81);
    assert!(check(&services).unwrap_err().contains("could have"));
}

#[test]
fn address_outside_the_requested_pool_fails() {
    let of = |reason: &str, address: &str| check(&[service("named", &[POOL_A], (reason, address))]);
    assert!(of("Allocated", "10.0.1.1").unwrap_err().contains("is in pool b"));
    assert!(of("Allocated", "10.9.9.9").unwrap_err().contains("is in no pool"));
    assert!(of("Draining", "10.0.0.1").unwrap_err().contains("is offered"));
    assert_eq!(of("Draining", "10.9.9.9"), Ok(()));
}

#[test]
fn old_address_may_be_kept_only_while_the_new_one_is_taken() {
    let kept = service("kept", &[("loadBalancerIPs", "10.0.0.1")], ("KeptOldAddress", "10.0.1.1"));
    assert!(check(std::slice::from_ref(&kept)).unwrap_err().contains("could have"));
    let holder = service("holder", &[POOL_A], ("Allocated", "10.0.0.1"));
    assert_eq!(check(&[kept, holder]), Ok(()));
}

#[test]
fn service_without_a_condition_fails() {
    let mut silent = service("silent", &[], ("", ""));
    silent["status"] = json!({});
    assert!(check(&[silent]).unwrap_err().contains("no Allocated condition"));
}
