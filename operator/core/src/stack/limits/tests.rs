use super::*;
use crate::simulation::{Commit, Decision, Inputs, Simulation};
use crate::stack::configuration::active::stored_bytes;
use crate::stack::input::manifests::Stack;
use crate::testing::epoch;
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};
use std::net::Ipv4Addr;

/// Every other address, so that no two can be joined.
fn address(number: usize) -> String {
    Ipv4Addr::from_bits(0x0a00_0000 + 2 * number as u32).to_string()
}

fn many(count: usize, entry: impl Fn(usize) -> Value) -> Value {
    (0..count).map(entry).collect()
}

fn named(count: usize, spec: impl Fn(usize) -> Value) -> Value {
    many(count, |number| {
        let mut entry = spec(number);
        entry["name"] = format!("n{number}").into();
        entry
    })
}

/// The spec of a pool with `entries` entries of `ranges` addresses each.
fn pool(number: usize, entries: usize, ranges: usize) -> Value {
    let entry =
        |entry| Vec::from_iter((0..ranges).map(|it| address((number * entries + entry) * ranges + it))).join(",");
    json!({"addresses": many(entries, |it| entry(it).into())})
}

fn peer(number: usize) -> Value {
    json!({"myASN": 1, "peerASN": 2, "peerAddress": address(number)})
}

fn config_map(name: &str, key: &str, document: &Value) -> Value {
    json!({"kind": "ConfigMap", "metadata": {"name": name}, "data": {key: document.to_string()}})
}

fn objects(group: &str, kind: &str, count: usize, spec: impl Fn(usize) -> Value) -> Vec<Value> {
    let object = |number| {
        let metadata = json!({"name": format!("o{number:05}")});
        json!({"apiVersion": format!("{group}/v1"), "kind": kind, "metadata": metadata, "spec": spec(number)})
    };
    (0..count).map(object).collect()
}

/// Applies a stack and other manifests to a cluster with the pool `lan`.
fn apply(spec: Value, manifests: Vec<Value>) -> Decision {
    let stack = |spec| Some(Stack::read(&json!({"metadata": {"name": "lb"}, "spec": spec})));
    let mut simulation = Simulation::new(Inputs::default(), epoch(), Timestamp::UNIX_EPOCH);
    let lan = json!({"pools": [{"name": "lan", "addresses": ["192.0.2.0/24"]}]});
    simulation.apply(Commit { stack: stack(lan), ..Commit::default() });
    let decision = simulation.apply(Commit { stack: stack(spec), manifests, ..Commit::default() });
    assert!(stored_bytes(&decision.configuration.as_ref().unwrap().content) <= Measure::Bytes.limit());
    decision
}

fn pools(decision: &Decision) -> Vec<&str> {
    decision.configuration.iter().flat_map(|it| &it.content.pools).map(|pool| pool.name.as_str()).collect()
}

#[track_caller]
fn assert_refused(decision: &Decision, field: &str, measure: Measure) {
    let [error] = &decision.evaluation.errors[..] else { panic!("{measure:?}: {:?}", decision.evaluation.errors) };
    let (limit, unit, fix) = measure.row();
    assert!(
        error.field == field && error.why.ends_with(&format!("{unit}, and the limit is {limit}; {fix}")),
        "{error}"
    );
    assert_eq!(pools(decision), ["lan"]);
}

#[test]
fn stack_above_any_limit_is_refused_with_its_field_and_changes_nothing() {
    let one = |spec: Value| named(1, |_| spec.clone());
    let reservations = many(2_501, |_| json!({"service": "a/b", "addresses": vec![address(0); 8]}));
    for (measure, list, entries) in [
        (Measure::Bytes, "pools", named(100, |number| pool(number, 60, 16))),
        (Measure::Pools, "pools", named(2_001, |number| pool(number, 1, 1))),
        (Measure::Ranges, "pools", one(pool(0, 1, 50_001))),
        (Measure::Networks, "pools", one(json!({"addresses": ["16.0.0.0/4"], "avoidBuggyIPs": true}))),
        (Measure::ReservedAddresses, "pools", one(json!({"addresses": [address(0)], "reservations": reservations}))),
        (Measure::L2Advertisements, "l2Advertisements", named(2_001, |_| json!({}))),
        (Measure::BGPAdvertisements, "bgpAdvertisements", named(2_001, |_| json!({}))),
        (Measure::Peers, "bgpPeers", named(2_001, peer)),
        (Measure::BFDProfiles, "bfdProfiles", named(2_001, |_| json!({}))),
        (Measure::Communities, "bgpAdvertisements", one(json!({"communities": vec!["1:1"; 10_001]}))),
        (Measure::SelectorTerms, "l2Advertisements", one(json!({"nodeSelectors": vec![json!({}); 10_001]}))),
        (Measure::PatternMemory, "l2Advertisements", one(json!({"interfacePatterns": vec![r"\w{99}"; 32]}))),
    ] {
        assert_refused(&apply(json!({list: entries}), Vec::new()), &format!("spec.{list}"), measure);
    }
}

#[test]
fn values_count_as_text_and_then_together_with_the_stack() {
    let reference = json!({"kind": "ConfigMap", "name": "values"});
    let values = |pools| vec![config_map("values", "values.yaml", &json!({"pools": pools}))];
    let text = apply(json!({"valuesFrom": vec![&reference; 4]}), values(named(50, |number| pool(number, 60, 16))));
    assert!(text.evaluation.errors[0].why.contains("exceeds the limit of 2 MiB"), "{:?}", text.evaluation.errors);

    let spec = json!({"valuesFrom": [reference], "pools": [{"name": "own", "addresses": ["192.0.2.0/24"]}]});
    let merged = apply(spec, values(named(2_000, |number| pool(number, 1, 1))));
    assert_refused(&merged, "spec.pools", Measure::Pools);
    assert!(merged.evaluation.errors[0].why.contains("would have 2001 pools"));
}

#[test]
fn separate_objects_are_served_up_to_the_limit_and_each_further_one_is_refused() {
    for group in ["lbstack.dev", "metallb.io"] {
        let manifests = objects(group, "IPAddressPool", 2_002, |number| pool(number, 1, 1));
        let decision = apply(json!({"metallbObjects": true}), manifests);
        let errors = Vec::from_iter(decision.evaluation.direct.iter().filter_map(|result| result.error.as_ref()));
        assert_eq!((pools(&decision).len(), errors.len(), &decision.evaluation.errors[..]), (2_000, 2, &[][..]));
        assert!(
            errors[0].to_string().contains("o02000: spec: the configuration would have 2001 pools"),
            "{}",
            errors[0]
        );
    }
}

#[test]
fn legacy_config_map_above_a_limit_is_refused_as_a_whole() {
    let entries = named(2_001, |number| json!({"protocol": "layer2", "addresses": [address(number)]}));
    let legacy = config_map("config", "config", &json!({"address-pools": entries}));
    let decision = apply(json!({"metallbObjects": true}), vec![legacy]);
    let [problem] = &decision.evaluation.metallb.problems[..] else { panic!("not one problem") };
    assert!(
        problem.error.why.starts_with("address-pools: the configuration would have 2001 pools"),
        "{}",
        problem.error
    );
}

#[test]
fn configuration_that_outgrows_its_config_map_is_refused() {
    let spec = json!({
        "pools": named(500, |number| pool(number, 1, 1)),
        "l2Advertisements": named(2_000, |_| json!({})),
    });
    assert_refused(&apply(spec, Vec::new()), "spec.l2Advertisements", Measure::Bytes);
}

#[test]
fn largest_lists_of_a_stack_are_served() {
    let with_reservations = |number: usize| {
        let mut pool = pool(number, 60, 2);
        let reservation = |it| json!({"service": format!("web/s{it}"), "addresses": [address(number * 120 + it)]});
        pool["reservations"] = many(100, reservation);
        pool
    };
    let spec = json!({
        "pools": named(100, with_reservations),
        "l2Advertisements": named(100, |_| json!({"interfacePatterns": [r"^eth\d+$"]})),
        "bgpAdvertisements": named(100, |number| json!({"localPref": number, "peers": [format!("n{number}")]})),
        "bgpPeers": named(200, peer),
        "bfdProfiles": named(100, |_| json!({})),
    });
    let decision = apply(spec, Vec::new());
    assert_eq!((&decision.evaluation.errors[..], pools(&decision).len()), (&[][..], 100));
}
