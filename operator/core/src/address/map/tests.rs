use super::*;
use crate::address::input::view::ServiceView;
use serde_json::{Value, json};

/// A Service of `class` with this address in its status.
fn service(class: &str, address: &str) -> ServiceFacts {
    let service = json!({
        "metadata": {"namespace": "shop", "name": "web"},
        "spec": {"type": "LoadBalancer", "loadBalancerClass": class},
        "status": {"loadBalancer": {"ingress": [{"ip": address}]}},
    });
    serde_json::from_value::<ServiceView>(service).unwrap().facts()
}

fn content(spec: &Value, draining: &[&str]) -> Content {
    let pool = json!({"name": "web", "origin": "Stack", "spec": spec, "draining": draining});
    serde_json::from_value(json!({"pools": [pool]})).unwrap()
}

fn lines(maps: &[PoolMap]) -> Vec<String> {
    maps[0].runs.iter().map(|run| format!("{}-{} {:?}", run.first, run.last, run.state)).collect()
}

fn runs(spec: &Value, draining: &[&str], held: &[&str]) -> Vec<String> {
    let services = held.iter().map(|address| service("", address));
    lines(&pool_maps(&content(spec, draining), services, [], &Ledger::default()))
}

#[test]
fn each_address_has_the_first_state_that_applies() {
    let spec = json!({
        "addresses": ["192.0.2.0/28"],
        "exclude": ["192.0.2.14/31"],
        "reservations": [{"service": "shop/web", "addresses": ["192.0.2.2", "192.0.2.6"]}],
    });
    let services = [service("", "192.0.2.2"), service("", "192.0.2.3"), service("example.org/other", "192.0.2.4")];
    let speaker = json!({"nodeAddresses": [{"address": "192.0.2.1", "interface": "eth0", "role": "Gateway"}]});
    let speaker = serde_json::from_value(speaker).unwrap();
    let mut ledger = Ledger::default();
    for address in ["192.0.2.3", "192.0.2.6", "192.0.2.7", "192.0.2.14"] {
        ledger.retain_for("web", address.parse().unwrap(), &"shop/old".parse().unwrap());
    }
    let expected = [
        "192.0.2.0-192.0.2.0 Free",
        "192.0.2.1-192.0.2.1 Blocked",
        "192.0.2.2-192.0.2.3 Held",
        "192.0.2.4-192.0.2.4 Blocked",
        "192.0.2.5-192.0.2.5 Free",
        "192.0.2.6-192.0.2.6 Reserved",
        "192.0.2.7-192.0.2.7 Retained",
        "192.0.2.8-192.0.2.13 Free",
        "192.0.2.14-192.0.2.15 Excluded",
    ];
    assert_eq!(lines(&pool_maps(&content(&spec, &[]), services, [("a", &speaker)], &ledger)), expected);
}

#[test]
fn removed_and_excluded_addresses_drain_only_while_they_are_held() {
    let spec = json!({"addresses": ["192.0.2.0/30"], "exclude": ["192.0.2.2/31"]});
    let expected = [
        "192.0.2.0-192.0.2.1 Free",
        "192.0.2.2-192.0.2.2 Excluded",
        "192.0.2.3-192.0.2.3 Draining",
        "192.0.2.9-192.0.2.9 Draining",
    ];
    assert_eq!(runs(&spec, &["192.0.2.3", "192.0.2.8/30"], &["192.0.2.3", "192.0.2.9"]), expected);
}

#[test]
fn large_ranges_of_both_families_take_few_runs() {
    let spec = json!({"addresses": ["2001:db8::/64", "10.1.0.0/16"]});
    let expected = [
        "10.1.0.0-10.1.0.254 Free",
        "10.1.0.255-10.1.1.0 Held",
        "10.1.1.1-10.1.255.255 Free",
        "2001:db8::-2001:db8:: Held",
        "2001:db8::1-2001:db8::ffff:ffff:ffff:ffff Free",
    ];
    assert_eq!(runs(&spec, &[], &["10.1.0.255", "10.1.1.0", "2001:db8::", "198.51.100.1"]), expected);
}

#[test]
fn avoided_addresses_are_excluded_and_gaps_between_entries_stay() {
    let spec = json!({"addresses": ["10.0.0.254-10.0.1.1", "10.0.1.3-10.0.1.4"], "avoidBuggyIPs": true});
    let expected = [
        "10.0.0.254-10.0.0.254 Free",
        "10.0.0.255-10.0.1.0 Excluded",
        "10.0.1.1-10.0.1.1 Free",
        "10.0.1.3-10.0.1.4 Free",
    ];
    assert_eq!(runs(&spec, &[], &[]), expected);
}
