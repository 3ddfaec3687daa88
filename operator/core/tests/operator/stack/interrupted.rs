//! Tests for half-applied commits, lost responses and objects that change owner.

use super::*;

fn pools(cluster: &Cluster) -> Value {
    cluster.configuration()["pools"].clone()
}

/// A stack with `onRemoval: Renumber`, and a Service that holds an address of its pool `a`.
fn renumbering() -> Cluster {
    let mut cluster = Cluster::with_node();
    let spec = json!({"onRemoval": "Renumber", "pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}]});
    cluster.set_spec(spec);
    cluster.start();
    cluster.settle();
    cluster.put_service("shop", &["192.0.2.1"]);
    cluster.settle();
    cluster
}

#[test]
fn a_change_that_takes_addresses_waits_two_seconds_for_the_rest_of_its_commit() {
    let mut cluster = renumbering();
    let before = cluster.number();
    let spec = |name: &str| json!({"onRemoval": "Renumber", "pools": [{"name": name, "addresses": ["192.0.2.0/28"]}]});
    let paused = json!({"name": "paused", "addresses": ["198.51.100.0/28"], "paused": true});
    let without = json!({"onRemoval": "Renumber", "pools": [paused]});
    cluster.set_spec(without.clone());
    cluster.run(millis(1_500));
    assert_eq!(cluster.number(), before);
    cluster.set_spec(spec("b"));
    cluster.settle();
    assert_eq!(
        (cluster.number(), &pools(&cluster)[0]["name"]),
        (before + 1, &json!("b")),
        "nobody lost anything in between"
    );
    cluster.set_spec(without);
    cluster.settle();
    assert_eq!(cluster.number(), before + 2, "a change that persists becomes active");
    assert_eq!(pools(&cluster)[0]["draining"], json!(["192.0.2.1"]));
}

#[test]
fn pool_overwritten_by_a_user_becomes_theirs_when_the_stack_drops_it() {
    let mut cluster = renumbering();
    cluster.edit(POOL, |pool| pool["metadata"]["annotations"][annotation::LAST_APPLIED] = json!("{}"));
    cluster.settle();
    assert_eq!(cluster.get(POOL)["metadata"]["labels"][label::MANAGED_BY], label::MANAGED_BY_OPERATOR);
    cluster.set_spec(json!({"onRemoval": "Renumber"}));
    cluster.settle();
    let pool = cluster.get(POOL);
    assert!(!pool.is_null(), "the pool was removed");
    assert_eq!(pool["metadata"]["labels"][label::MANAGED_BY], Value::Null);
    assert_eq!((&pools(&cluster)[0]["origin"], &pools(&cluster)[0]["draining"]), (&json!("Direct"), &Value::Null));
    cluster.set_spec(json!({"pools": [{"name": "b", "addresses": ["198.51.100.0/28"]}]}));
    cluster.settle();
    assert!(cluster.has(POOL));
}

#[test]
fn a_secret_created_with_a_lost_response_is_found() {
    let mut cluster = Cluster::with_stack();
    cluster.inject("create Secret", Fault::Lose);
    cluster.start();
    cluster.settle();
    assert!(cluster.has(SECRET));
    assert!(cluster.is_ready(), "{:?}", cluster.get(STACK)["status"]);
}

#[test]
fn deleted_stack_is_removed_completely_despite_a_failed_request() {
    for lost in ["delete DaemonSet", "get CustomResourceDefinition/loadbalancerstacks"] {
        let mut cluster = Cluster::with_stack();
        cluster.edit(STACK, |stack| stack["spec"]["onDeletion"] = json!("Clear"));
        cluster.start();
        cluster.settle();
        cluster.remove(STACK);
        cluster.run(secs(29));
        if lost.starts_with("delete") {
            cluster.inject(lost, Fault::Refuse(500));
            cluster.run(secs(3));
            cluster.heal();
        } else {
            cluster.inject(lost, Fault::Lose);
        }
        cluster.run(secs(10));
        assert_eq!((cluster.number(), cluster.has(SET), cluster.has(CONFIG)), (0, false, false), "{lost}");
    }
}

#[test]
fn a_name_conflict_blocks_neither_direct_objects_nor_the_previous_stack() {
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    cluster.put(OTHER_POOL, json!({"metadata": {}, "spec": {"addresses": ["198.51.100.0/28"]}}));
    cluster.settle();
    let number = cluster.number();
    cluster.set_spec(json!({"pools": [{"name": "b", "addresses": ["203.0.113.0/28"]}]}));
    cluster.settle();
    assert_eq!((cluster.is("Stalled").as_str(), cluster.number()), ("True/NameTaken", number));
    cluster.remove(SET);
    cluster.put(POOL.named("third"), json!({"metadata": {}, "spec": {"addresses": ["192.0.2.128/28"]}}));
    cluster.settle();
    assert!(cluster.has(SET), "the speakers are back");
    let names: Vec<_> = pools(&cluster).as_array().unwrap().iter().map(|pool| pool["name"].clone()).collect();
    assert_eq!(names, ["a", "b", "third"]);
    assert_eq!(cluster.is("Stalled"), "True/NameTaken");
}

#[test]
fn a_status_write_with_a_lost_response_emits_its_event_once() {
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    cluster.inject("status LoadBalancerStack/main", Fault::Lose);
    cluster.set_spec(json!({"pools": [{"name": "a", "addresses": ["nonsense"]}]}));
    cluster.settle();
    let stalled = cluster.is("Stalled");
    let reason = stalled.strip_prefix("True/").unwrap_or_else(|| panic!("{stalled}"));
    assert_eq!(cluster.event_count(reason), 1);
}
