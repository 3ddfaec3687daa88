//! Tests of the stack controller.

mod api_server;
mod approval;
mod bgp;
mod draining;
mod interrupted;
mod memory;
mod metallb;
mod missing;
mod neighbors;
mod rollout;
mod stackless;
mod traced;

use super::cluster::*;
use super::objects::*;
use crds::names::{annotation, label};
use crds::schema;
use serde_json::{Value, json};

#[test]
fn a_new_cluster_is_brought_up_in_the_order_of_dependency() {
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    assert!(cluster.is_ready(), "{:?}", cluster.get(STACK));
    let writes = cluster.take_stack_writes();
    let changes = changes(&writes);
    let crds = schema::all().len() - 1;
    assert!(changes[..crds].iter().all(|write| write.starts_with("apply CustomResourceDefinition/")), "{changes:?}");
    assert_eq!(
        changes[crds..],
        [
            "create Secret/lbstack-membership",
            "apply IPAddressPool/a",
            "apply ConfigMap/lbstack-configuration-copy",
            "apply ConfigMap/lbstack-configuration",
            "apply Service/lbstack-speakers",
            "apply DaemonSet/lbstack-speaker",
        ]
    );
    let first = writes.iter().position(|write| write == "create Secret/lbstack-membership").unwrap();
    for child in
        ["IPAddressPool/a", "ConfigMap/lbstack-configuration", "Service/lbstack-speakers", "DaemonSet/lbstack-speaker"]
    {
        let tried = writes.iter().position(|write| *write == format!("dry-run {child}"));
        assert!(tried.is_some_and(|tried| tried < first), "{child} is tried before the first write: {writes:?}");
    }
}

#[test]
fn a_reconcile_killed_after_any_write_is_finished_by_the_next() {
    let mut whole = Cluster::with_stack();
    whole.start();
    whole.settle();
    let writes = whole.take_writes().iter().filter(|write| !write.starts_with("dry-run")).count();
    for killed_after in 0..writes {
        let mut cluster = Cluster::with_stack();
        cluster.budget = Some(killed_after);
        cluster.start();
        cluster.run(secs(3));
        cluster.kill();
        cluster.budget = None;
        cluster.start();
        cluster.settle();
        assert!(cluster.is_ready(), "killed after {killed_after} writes: {:?}", cluster.get(STACK)["status"]);
        let names = |cluster: &Cluster| Vec::from_iter(cluster.contents().into_keys());
        assert_eq!(names(&cluster), names(&whole), "killed after {killed_after} writes");
        assert_eq!(cluster.configuration()["number"], 1);
    }
}

#[test]
fn a_restart_over_an_unchanged_cluster_writes_nothing() {
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    let before = cluster.contents();
    cluster.kill();
    cluster.take_stack_writes();
    cluster.start();
    cluster.settle();
    assert_eq!(cluster.take_writes(), [""; 0]);
    assert_eq!(cluster.contents(), before);
}

#[test]
fn a_child_that_the_server_refuses_stops_everything_before_the_first_write() {
    let mut cluster = Cluster::with_stack();
    cluster.inject("dry-run DaemonSet/lbstack-speaker", Fault::Refuse(422));
    cluster.start();
    cluster.settle();
    assert_eq!(cluster.is("Stalled"), "True/ChildRefused");
    assert!(!cluster.has(CONFIG) && !cluster.has(POOL) && !cluster.has(SECRET));
    cluster.heal();
    cluster.edit(STACK, |stack| stack["metadata"]["annotations"] = json!({"reconcile.fluxcd.io/requestedAt": "now"}));
    cluster.settle();
    assert!(cluster.is_ready());
    assert_eq!(cluster.get(STACK)["status"]["lastHandledReconcileAt"], "now");
}

#[test]
fn a_bad_edit_keeps_the_last_good_configuration_across_a_restart() {
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    let good = cluster.get(CONFIG)["data"].clone();
    let overlap =
        json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}, {"name": "b", "addresses": ["192.0.2.1"]}]});
    cluster.edit(STACK, |stack| stack["spec"] = overlap);
    cluster.run(secs(4));
    assert_eq!(cluster.is("Stalled"), "True/PoolsOverlap");
    cluster.start();
    cluster.settle();
    assert_eq!(cluster.get(CONFIG)["data"], good);
    assert_eq!(cluster.number(), 1, "the Service controller gets the last good configuration");
    assert!(!cluster.has(OTHER_POOL));
    assert_eq!(cluster.is("Stalled"), "True/PoolsOverlap");
}

#[test]
fn a_pool_that_is_taken_out_is_removed_and_a_failed_removal_stays_in_the_inventory() {
    let mut cluster = Cluster::with_node();
    let pool = |name: &str, range: &str| json!({"name": name, "addresses": [range]});
    cluster.set_spec(json!({"pools": [pool("a", "192.0.2.0/28"), pool("b", "198.51.100.0/28")]}));
    cluster.start();
    cluster.settle();
    assert!(cluster.has(OTHER_POOL));
    cluster.inject("delete IPAddressPool/b", Fault::Refuse(500));
    cluster.edit(STACK, |stack| stack["spec"]["pools"] = json!([pool("a", "192.0.2.0/28")]));
    cluster.settle();
    let inventory = |cluster: &Cluster| cluster.get(STACK)["status"]["inventory"].to_string();
    assert!(inventory(&cluster).contains("lb_b_lbstack.dev_IPAddressPool"), "{}", inventory(&cluster));
    assert_eq!(cluster.configuration()["pools"].as_array().unwrap().len(), 1, "the pool is inactive regardless");
    cluster.run(secs(5));
    assert_eq!(cluster.is("Ready"), "False/PruneFailed");
    cluster.heal();
    cluster.run(secs(60));
    assert!(!cluster.has(OTHER_POOL));
    assert!(!inventory(&cluster).contains("lb_b_"), "{}", inventory(&cluster));
    assert!(cluster.is_ready());
}

#[test]
fn a_foreign_object_with_a_childs_name_is_untouched_and_reported() {
    let mut cluster = Cluster::with_stack();
    let foreign = json!({"spec": {"addresses": ["203.0.113.0/28"]}});
    cluster.put(POOL, foreign.clone());
    cluster.start();
    cluster.settle();
    assert_eq!(cluster.is("Stalled"), "True/NameTaken");
    assert_eq!(cluster.get(POOL)["spec"], foreign["spec"]);
    cluster.remove(POOL);
    cluster.settle();
    assert!(cluster.is_ready(), "it heals when the name is free");
}

#[test]
fn a_rejected_stack_is_not_the_fallback_for_the_next_error() {
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    cluster.put(OTHER_POOL, json!({"spec": {"addresses": ["203.0.113.0/28"]}}));
    let a = json!({"name": "a", "addresses": ["192.0.2.0/28"]});
    cluster.edit(STACK, |stack| stack["spec"] = json!({"pools": [a, {"name": "b", "addresses": ["198.51.100.0/28"]}]}));
    cluster.settle();
    assert_eq!(cluster.is("Stalled"), "True/NameTaken");
    cluster.edit(STACK, |stack| stack["spec"] = json!({"pools": [a, {"name": "c", "addresses": ["192.0.2.1"]}]}));
    cluster.remove(OTHER_POOL);
    cluster.settle();
    assert_eq!(cluster.is("Stalled"), "True/PoolsOverlap");
    assert!(!cluster.has(OTHER_POOL), "a pool that was never active was created");
}

#[test]
fn a_stack_that_comes_back_in_time_under_another_name_adopts_everything() {
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    let identity =
        |cluster: &Cluster| [CONFIG, SECRET, SET, POOL].map(|name| cluster.get(name)["metadata"]["uid"].clone());
    let (before, template) = (identity(&cluster), cluster.get(SET)["spec"].clone());
    let stack = cluster.get(STACK);
    cluster.remove(STACK);
    cluster.run(secs(20));
    cluster.put(STACK.named("renamed"), json!({"spec": stack["spec"]}));
    cluster.settle();
    cluster.run(secs(60));
    assert_eq!(identity(&cluster), before);
    assert_eq!(cluster.get(SET)["spec"], template, "no speaker restarts");
    assert_eq!(cluster.configuration()["number"], 1);
    assert_eq!(cluster.get(SET)["metadata"]["labels"][label::STACK], "renamed");
}

#[test]
fn on_deletion_clear_removes_the_children_after_the_grace_but_crds_stay() {
    let mut cluster = Cluster::with_stack();
    cluster.edit(STACK, |stack| stack["spec"]["onDeletion"] = json!("Clear"));
    cluster.start();
    cluster.settle();
    cluster.take_stack_writes();
    cluster.remove(STACK);
    cluster.run(secs(29));
    assert_eq!(cluster.take_stack_writes(), [""; 0], "nothing before its time");
    cluster.run(secs(3));
    assert_eq!(
        cluster.take_stack_writes(),
        [
            "delete DaemonSet/lbstack-speaker",
            "delete Service/lbstack-speakers",
            "delete ConfigMap/lbstack-configuration-copy",
            "delete ConfigMap/lbstack-configuration",
            "delete IPAddressPool/a",
            "delete Secret/lbstack-membership",
        ]
    );
    assert_eq!(cluster.number(), 0);
    assert!(cluster.has(CRD.named("ipaddresspools.lbstack.dev")));
}

#[test]
fn nothing_is_created_while_the_stack_crd_is_being_deleted() {
    let mut cluster = Cluster::with_stack();
    cluster.edit(CRD, |crd| crd["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z"));
    cluster.start();
    cluster.run(secs(10));
    assert_eq!(cluster.take_stack_writes(), [""; 0]);
}

#[test]
fn drift_is_reverted_and_foreign_additions_stay() {
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    let wanted = cluster.get(SET)["spec"].clone();
    cluster.edit(SET, |set| set["spec"]["template"]["spec"]["hostNetwork"] = json!(false));
    cluster.edit(CONFIG, |map| map["data"]["configuration.json"] = json!("{}"));
    cluster.edit(SET, |set| set["metadata"]["annotations"]["note"] = json!("mine"));
    cluster.settle();
    assert_eq!(cluster.get(SET)["spec"], wanted);
    assert_eq!(cluster.get(SET)["metadata"]["annotations"]["note"], "mine");
    assert_eq!(cluster.configuration()["number"], 1);
}

#[test]
fn drift_is_corrected_after_the_interval() {
    let mut cluster = Cluster::with_node();
    cluster.set_spec(json!({"interval": "1m", "pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}]}));
    cluster.start();
    cluster.settle();
    // The Secret is not watched, because its key must not reach the operator's memory.
    cluster.remove(SECRET);
    cluster.run(secs(30));
    assert!(!cluster.has(SECRET), "the Secret was restored before the interval");
    cluster.run(secs(40));
    assert!(cluster.has(SECRET));
}

#[test]
fn a_suspended_stack_changes_nothing_and_reports_it() {
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    cluster.take_stack_writes();
    cluster.edit(STACK, |stack| stack["spec"] = json!({"suspend": true, "pools": []}));
    cluster.settle();
    assert_eq!(cluster.is("Suspended"), "True/Suspended");
    assert_eq!(changes(&cluster.take_stack_writes()), [""; 0]);
    assert!(cluster.is_ready(), "the active configuration still works");
    cluster.edit(STACK, |stack| stack["spec"] = json!({"pools": []}));
    cluster.settle();
    assert!(!cluster.has(POOL));
    assert_eq!(cluster.is("Suspended"), "absent");
}

#[test]
fn statuses_of_a_stack_are_written_at_most_once_a_second() {
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    cluster.take_stack_writes();
    for round in 0..50 {
        let pools = json!([{"name": "a", "addresses": ["192.0.2.0/28"], "paused": round % 2 == 0}]);
        cluster.edit(STACK, |stack| stack["spec"]["pools"] = pools);
        cluster.run(millis(100));
    }
    let statuses = cluster.take_stack_writes().iter().filter(|write| *write == "status LoadBalancerStack/main").count();
    assert!((1..=6).contains(&statuses), "{statuses} in five seconds");
}

#[test]
fn direct_objects_are_active_without_a_stack_and_get_a_status() {
    let mut cluster = Cluster::with_node();
    cluster.start();
    cluster.run(secs(3));
    cluster.put(POOL, json!({"metadata": {"generation": 1}, "spec": {"addresses": ["192.0.2.0/28"]}}));
    cluster.put(OTHER_POOL, json!({"metadata": {"generation": 1}, "spec": {"addresses": ["192.0.2.1"]}}));
    cluster.settle();
    cluster.run(secs(60));
    let pools = cluster.configuration()["pools"].clone();
    assert_eq!(pools.as_array().unwrap().len(), 1, "of two that overlap one wins: {pools}");
    let condition_text = |name| cluster.get(name)["status"]["conditions"].to_string();
    assert!(condition_text(POOL).contains("NotAdvertised"), "{}", condition_text(POOL));
    assert!(
        condition_text(OTHER_POOL).contains("Stalled") && condition_text(OTHER_POOL).contains("PoolsOverlap"),
        "{}",
        condition_text(OTHER_POOL)
    );
    assert!(!cluster.has(SET), "speakers need a stack");
}

#[test]
fn the_configuration_does_not_change_before_the_holdings_are_known() {
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    cluster.kill();
    cluster.put_service("shop", &["192.0.2.1"]);
    cluster.set_spec(json!({"pools": [{"name": "b", "addresses": ["198.51.100.0/28"]}]}));
    // The initial sync of the Service controller needs the ledger.
    cluster.inject("get ConfigMap/lbstack-ledger", Fault::Hang);
    cluster.start();
    cluster.settle();
    assert!(cluster.operator().holdings().is_none());
    assert_eq!(cluster.number(), 1);
    cluster.heal();
    cluster.settle();
    assert_eq!(cluster.number(), 2);
    assert_eq!(cluster.configuration()["pools"][0]["draining"], json!(["192.0.2.1"]), "the holder keeps it");
}

#[test]
fn node_that_is_down_is_listed() {
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    for (ready, expected) in [("False", json!(["node"])), ("True", Value::Null)] {
        cluster.edit(NODE, |node| node["status"]["conditions"][0]["status"] = json!(ready));
        cluster.settle();
        assert_eq!(cluster.is("Degraded") == "True/TrafficAtRisk", ready == "False");
        assert_eq!(cluster.get(STACK)["status"]["nodesDown"], expected, "Ready {ready}");
    }
}

#[test]
fn no_request_asks_for_the_membership_key() {
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    cluster.edit(SECRET, |secret| secret["metadata"]["labels"][label::STACK] = json!("former"));
    cluster.start();
    cluster.settle();
    let requests = Vec::from_iter(cluster.requests.iter().filter(|sent| sent.name.ends_with("/lbstack-membership")));
    let verbs = Vec::from_iter(requests.iter().map(|sent| sent.name.split_once(' ').unwrap().0));
    assert_eq!(verbs, ["get", "create", "get", "dry-run", "apply"]);
    assert!(requests.iter().all(|sent| sent.is_metadata_only), "{requests:?}");
}

#[test]
fn counters_are_not_written_again_to_a_pool_of_metallb_without_a_status() {
    let mut cluster = Cluster::with_node();
    cluster
        .put(Name::new("metallb.io/v1beta1", "IPAddressPool", "old"), json!({"spec": {"addresses": ["192.0.2.0/28"]}}));
    cluster.set_spec(json!({"metallbObjects": true}));
    cluster.inject("status IPAddressPool/old", Fault::Refuse(404));
    cluster.start();
    cluster.settle();
    cluster.run(secs(700));
    let is_counters = |sent: &&Sent| sent.name == "status IPAddressPool/old" && sent.body["kind"].is_null();
    assert_eq!(cluster.requests.iter().filter(is_counters).count(), 1);
}
