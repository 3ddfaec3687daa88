//! Tests of the configuration's sources beside the stack: other stacks, separate objects and `valuesFrom`.

use super::cluster::*;
use super::objects::*;
use super::segment::*;
use serde_json::{Value, json};

/// Whether the shipped ClusterRole allows this verb.
fn is_allowed_everywhere(verb: &str, resource: &str) -> bool {
    let manifests = include_str!("../../../../kustomize/operator/operator-rbac.yaml");
    let objects: Vec<Value> = serde_yaml::from_multiple(manifests).unwrap();
    let role = objects.iter().find(|object| object["kind"] == "ClusterRole").unwrap();
    let has = |list: &Value, entry: &str| items(list).contains(&json!(entry));
    items(&role["rules"]).iter().any(|rule| has(&rule["verbs"], verb) && has(&rule["resources"], resource))
}

#[test]
fn second_or_misplaced_stack_stalls_and_the_older_one_stays_active() {
    let mut cluster = Cluster::on_segment();
    let before = cluster.get(CONFIG);
    for (namespace, state, words) in [
        (NAMESPACE, "True/NotInForce", "stack main is older and active"),
        ("default", "True/WrongNamespace", "the operator runs in namespace lb "),
    ] {
        let another = STACK.named("another").within(namespace);
        cluster.put(another, json!({"spec": {"pools": [{"name": "others", "addresses": ["192.168.33.245"]}]}}));
        cluster.run(secs(5));
        cluster.assert_condition(another, "Stalled", state, &[words]);
        cluster.remove(another);
        cluster.converge();
        assert_eq!(cluster.get(CONFIG), before);
        cluster.assert_settled();
    }
    assert!(is_allowed_everywhere("patch", "loadbalancerstacks/status"));
}

#[test]
fn direct_object_reports_its_error_and_recovers() {
    let mut cluster = Cluster::on_segment();
    let [direct, later, younger] = ["direct", "later", "younger"].map(|name| POOL.named(name));
    let advertisement = ADVERTISEMENT.named("direct");
    let put_pool = |cluster: &mut Cluster, name, address: &str| {
        cluster.put(name, json!({"spec": {"addresses": [address], "autoAssign": false}}));
        cluster.converge();
    };
    put_pool(&mut cluster, direct, "192.168.33.245");
    assert_eq!(cluster.state(direct, "Ready"), "True/NotAdvertised");

    cluster.put(advertisement, json!({"spec": {"ipAddressPools": ["direct", "later"]}}));
    cluster.converge();
    cluster.assert_condition(advertisement, "Ready", "False/ReferenceNotFound", &["later"]);
    assert_eq!(cluster.state(direct, "Ready"), "True/ReconciliationSucceeded");
    put_pool(&mut cluster, later, "192.168.33.246");
    assert_eq!(cluster.state(advertisement, "Ready"), "True/ReconciliationSucceeded");

    put_pool(&mut cluster, younger, "192.168.33.246");
    cluster.assert_condition(younger, "Stalled", "True/PoolsOverlap", &["later"]);
    assert_eq!(cluster.state(later, "Ready"), "True/ReconciliationSucceeded");
    cluster.assert_settled();

    for name in [direct, later, younger, advertisement] {
        cluster.remove(name);
    }
    cluster.converge();
    cluster.assert_settled();
}

#[test]
fn edited_values_take_effect_immediately() {
    let mut cluster = Cluster::on_segment();
    let values = CONFIG.named("values-good");
    let with_pool = |name: &str| {
        let yaml = format!("pools: [{{name: {name}, addresses: [192.168.33.245]}}]");
        json!({"data": {"values.yaml": yaml}})
    };
    let pools = |cluster: &Cluster| {
        Vec::from_iter(items(&cluster.get(STACK)["status"]["pools"]).iter().map(|pool| text(&pool["name"])))
    };
    cluster.put(values, with_pool("from-values"));
    cluster.commit_ready(json!({"pools": [production()], "valuesFrom": [{"name": "values-good"}]}));
    assert_eq!(pools(&cluster), ["from-values", "production"]);

    cluster.run(secs(60));
    cluster.put(values, with_pool("renamed"));
    cluster.run(secs(5));
    assert_eq!(pools(&cluster), ["production", "renamed"]);
    cluster.converge();
    cluster.assert_settled();

    cluster.commit_ready(json!({"pools": [production()], "valuesFrom": [{"name": "values-good", "optional": true}]}));
    cluster.run(secs(60));
    cluster.remove(values);
    cluster.run(secs(5));
    assert_eq!(pools(&cluster), ["production"]);
    cluster.commit_ready(json!({"pools": [production()]}));
}
