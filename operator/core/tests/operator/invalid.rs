//! Tests of specs that pass the schema, and that the operator must reject.

use super::cluster::*;
use super::objects::*;
use super::segment::*;
use serde_json::{Value, json};

/// An invalid spec and the error that it must produce.
struct Faulty {
    reason: &'static str,
    spec: Value,
    /// Values for the ConfigMap `values-faulty`; none if empty.
    values: &'static str,
    /// Strings that the message must contain.
    names: &'static [&'static str],
}

fn faulty(reason: &'static str, spec: Value, names: &'static [&'static str]) -> Faulty {
    Faulty { reason, spec, values: "", names }
}

/// The usual spec with one field set.
fn with(field: &str, value: Value) -> Value {
    let mut spec = json!({"profile": "Recommended", "pools": [production()]});
    spec[field] = value;
    spec
}

fn from_values(reason: &'static str, values: &'static str, names: &'static [&'static str]) -> Faulty {
    let spec = with("valuesFrom", json!([{"name": "values-faulty"}]));
    Faulty { values, ..faulty(reason, spec, names) }
}

fn table() -> Vec<Faulty> {
    let pools = |second: Value| with("pools", json!([production(), second]));
    vec![
        faulty(
            "ReferenceNotFound",
            with("l2Advertisements", json!([{"name": "lan", "ipAddressPools": ["nowhere"]}])),
            &["spec.l2Advertisements[lan].ipAddressPools", "nowhere", "production"],
        ),
        faulty(
            "PoolsOverlap",
            pools(json!({"name": "second", "addresses": ["192.168.33.230-192.168.33.250"]})),
            &["second", "production", "192.168.33.230-192.168.33.239"],
        ),
        from_values(
            "UnknownField",
            "pools: [{name: third, adresses: [192.168.33.245]}]",
            &["line 1, column 23: pools[0]", "did you mean addresses?"],
        ),
        from_values("InvalidValue", "drainFor: 0s", &[": drainFor", "0s", "at most 24h"]),
        faulty(
            "ValuesNotFound",
            with("valuesFrom", json!([{"name": "values-missing"}])),
            &["spec.valuesFrom[0]", "values-missing", "optional: true"],
        ),
        faulty(
            "NameTaken",
            pools(json!({"name": "foreign", "addresses": ["192.168.33.249"]})),
            &["IPAddressPool", "foreign"],
        ),
        from_values(
            "InvalidValue",
            "pools: [{name: third, addresses: [192.168.33.245], serviceAllocation: {quota: 0}}]",
            &[": pools[third].serviceAllocation.quota", "pool third"],
        ),
        faulty(
            "Incomplete",
            with("bgpPeers", json!([{"name": "tor", "myASN": 64500, "peerAddress": "192.168.33.1"}])),
            &["spec.bgpPeers[tor].peerASN", "dynamicASN"],
        ),
        from_values(
            "DuplicateName",
            "pools: [{name: twin, addresses: [192.168.33.245]}, {name: twin, addresses: [192.168.33.246]}]",
            &[": pools[", "twin"],
        ),
        faulty("Incomplete", pools(json!({"name": "empty"})), &["spec.pools[empty].addresses"]),
        from_values("InvalidValue", "drainFor: 25h", &[": drainFor", "25h", "for example 5m"]),
        from_values(
            "InvalidRange",
            "pools: [{name: third, addresses: [192.168.33.300]}]",
            &[": pools[third].addresses[0]", "192.168.33.300"],
        ),
        from_values("InvalidValue", "interval: often", &[": interval", "often", "10m"]),
    ]
}

#[test]
fn invalid_spec_stalls_immediately_and_keeps_the_active_configuration() {
    let mut cluster = Cluster::on_segment();
    // A pool that the stack does not own, with a name that one of the specs uses.
    let foreign = POOL.named("foreign");
    cluster.put(foreign, json!({"spec": {"addresses": ["192.168.33.248"], "autoAssign": false}}));
    assert_eq!(cluster.request(service("web"), "production"), ["192.168.33.200"]);
    assert_eq!(cluster.condition(foreign, "Ready")["status"], "True");

    let kept = |cluster: &Cluster| [CONFIG, SET, service("web")].map(|name| cluster.get(name));
    let before = kept(&cluster);
    for Faulty { reason, spec, values, names } in table() {
        if !values.is_empty() {
            cluster.put(CONFIG.named("values-faulty"), json!({"data": {"values.yaml": values}}));
        }
        cluster.set_spec(spec);
        cluster.run(secs(5));
        cluster.assert_condition(STACK, "Stalled", &format!("True/{reason}"), names);
        assert_eq!([cluster.is("ConfigurationValid"), cluster.is("Ready")], [&*format!("False/{reason}"); 2]);
        assert_eq!(cluster.is("Reconciling"), "absent", "{reason}");
        let stack = cluster.get(STACK);
        assert_eq!(stack["status"]["observedGeneration"], stack["metadata"]["generation"], "{reason}");
        assert_eq!(kept(&cluster), before, "{reason}");
    }
    cluster.commit_ready(json!({"pools": [production()]}));
}
