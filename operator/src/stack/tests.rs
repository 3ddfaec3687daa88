use super::*;

use crate::leader::{Fence, Leader};
use api::Api;
use crds::names::{annotation, label};
use crds::schema;
use operator_core::address::Holdings;
use serde_json::{Value, json};
use tokio::task::JoinHandle;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

mod api;
mod api_server;
mod approval;
mod bgp;
mod cluster;
mod draining;
mod interrupted;
mod memory;
mod missing;
mod neighbors;
mod rollout;
mod stackless;
mod traced;

use cluster::{Operator, changes, cluster, configuration, is, is_ready, settle, stack, with_stack};

const CRD: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/loadbalancerstacks.lbstack.dev";
const STACK: &str = "/apis/lbstack.dev/v1alpha1/namespaces/lb/loadbalancerstacks/main";
const POOL: &str = "/apis/lbstack.dev/v1alpha1/namespaces/lb/ipaddresspools/a";
const OTHER_POOL: &str = "/apis/lbstack.dev/v1alpha1/namespaces/lb/ipaddresspools/b";
const CONFIG: &str = "/api/v1/namespaces/lb/configmaps/lbstack-configuration";
const COPY: &str = "/api/v1/namespaces/lb/configmaps/lbstack-configuration-copy";
const SECRET: &str = "/api/v1/namespaces/lb/secrets/lbstack-membership";
const SET: &str = "/apis/apps/v1/namespaces/lb/daemonsets/lbstack-speaker";
const SLICE: &str = "/apis/discovery.k8s.io/v1/namespaces/lb/endpointslices/speakers";
const SPEAKER: &str = "/apis/lbstack.dev/v1alpha1/namespaces/lb/speakers/node";

#[tokio::test(start_paused = true)]
async fn a_new_cluster_is_brought_up_in_the_order_of_dependency() {
    let api = with_stack();
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    assert!(is_ready(&api), "{:?}", api.get(STACK));
    let writes = api.take_writes();
    let changes = changes(&writes);
    let crds = schema::all().len() - 1;
    assert!(changes[..crds].iter().all(|w| w.starts_with("PATCH customresourcedefinitions/")), "{changes:?}");
    assert_eq!(
        changes[crds..],
        [
            "POST secrets/lbstack-membership",
            "PATCH ipaddresspools/a",
            "PATCH configmaps/lbstack-configuration-copy",
            "PATCH configmaps/lbstack-configuration",
            "PATCH services/lbstack-speakers",
            "PATCH daemonsets/lbstack-speaker",
        ]
    );
    let first = writes.iter().position(|w| w == "POST secrets/lbstack-membership").unwrap();
    for child in [
        "ipaddresspools/a",
        "configmaps/lbstack-configuration",
        "services/lbstack-speakers",
        "daemonsets/lbstack-speaker",
    ] {
        let tried = writes.iter().position(|w| *w == format!("PATCH {child} (try)"));
        assert!(tried.is_some_and(|tried| tried < first), "{child} is tried before the first write: {writes:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_reconcile_killed_after_any_write_is_finished_by_the_next() {
    let whole = with_stack();
    let _operator = Operator::start(&whole).await;
    settle(&whole).await;
    let writes = whole.take_writes().iter().filter(|w| !w.ends_with("(try)")).count();
    for killed_after in 0..writes {
        let api = with_stack();
        api.allow(Some(killed_after));
        let operator = Operator::start(&api).await;
        sleep(Duration::from_secs(3)).await;
        operator.kill();
        api.allow(None);
        let _operator = Operator::start(&api).await;
        settle(&api).await;
        assert!(is_ready(&api), "killed after {killed_after} writes: {:?}", api.get(STACK).unwrap()["status"]);
        let paths =
            |api: &Api| api.contents().into_keys().filter(|path| !path.contains("/events/")).collect::<Vec<_>>();
        assert_eq!(paths(&api), paths(&whole), "killed after {killed_after} writes");
        assert_eq!(configuration(&api.get(CONFIG).unwrap())["number"], 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_restart_over_an_unchanged_cluster_writes_nothing() {
    let api = with_stack();
    let operator = Operator::start(&api).await;
    settle(&api).await;
    let before = api.contents();
    operator.kill();
    api.take_writes();
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    assert_eq!(api.take_writes(), Vec::<String>::new());
    // The Lease has another holder; nothing else has changed.
    let no_lease = |all: std::collections::BTreeMap<String, Value>| {
        all.into_iter().filter(|(p, _)| !p.contains("/leases/")).collect::<Vec<_>>()
    };
    assert_eq!(no_lease(api.contents()), no_lease(before));
}

#[tokio::test(start_paused = true)]
async fn a_child_that_the_server_refuses_stops_everything_before_the_first_write() {
    let api = with_stack();
    api.refuse("PATCH daemonsets/lbstack-speaker (try)", 422);
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    assert_eq!(is(&api, "Stalled"), "True/ChildRefused");
    assert!(api.get(CONFIG).is_none() && api.get(POOL).is_none() && api.get(SECRET).is_none());
    api.refuse_nothing();
    api.edit(STACK, |s| s["metadata"]["annotations"] = json!({"reconcile.fluxcd.io/requestedAt": "now"}));
    settle(&api).await;
    assert!(is_ready(&api));
    assert_eq!(api.get(STACK).unwrap()["status"]["lastHandledReconcileAt"], "now");
}

#[tokio::test(start_paused = true)]
async fn a_bad_edit_keeps_the_last_good_configuration_across_a_restart() {
    let api = with_stack();
    let operator = Operator::start(&api).await;
    settle(&api).await;
    let good = api.get(CONFIG).unwrap()["data"].clone();
    let overlap =
        json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}, {"name": "b", "addresses": ["192.0.2.1"]}]});
    api.edit(STACK, |s| s["spec"] = overlap);
    sleep(Duration::from_secs(4)).await;
    assert_eq!(is(&api, "Stalled"), "True/PoolsOverlap");
    operator.kill();
    let operator = Operator::start(&api).await;
    settle(&api).await;
    assert_eq!(api.get(CONFIG).unwrap()["data"], good);
    assert_eq!(operator.number(), 1, "the Service controller gets the last good configuration");
    assert!(api.get(OTHER_POOL).is_none());
    assert_eq!(is(&api, "Stalled"), "True/PoolsOverlap");
}

#[tokio::test(start_paused = true)]
async fn a_pool_that_is_taken_out_is_removed_and_a_failed_removal_stays_in_the_inventory() {
    let api = cluster();
    let pool = |name: &str, range: &str| json!({"name": name, "addresses": [range]});
    api.put(STACK, stack(json!({"pools": [pool("a", "192.0.2.0/28"), pool("b", "198.51.100.0/28")]})));
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    assert!(api.get(OTHER_POOL).is_some());
    api.refuse("DELETE ipaddresspools/b", 500);
    api.edit(STACK, |s| s["spec"]["pools"] = json!([pool("a", "192.0.2.0/28")]));
    settle(&api).await;
    let inventory = |api: &Api| api.get(STACK).unwrap()["status"]["inventory"].to_string();
    assert!(inventory(&api).contains("lb_b_lbstack.dev_IPAddressPool"), "{}", inventory(&api));
    assert_eq!(
        configuration(&api.get(CONFIG).unwrap())["pools"].as_array().unwrap().len(),
        1,
        "the pool is inactive regardless"
    );
    sleep(Duration::from_secs(5)).await;
    assert_eq!(is(&api, "Ready"), "False/PruneFailed");
    api.refuse_nothing();
    sleep(Duration::from_secs(60)).await;
    assert!(api.get(OTHER_POOL).is_none());
    assert!(!inventory(&api).contains("lb_b_"), "{}", inventory(&api));
    assert!(is_ready(&api));
}

#[tokio::test(start_paused = true)]
async fn a_foreign_object_with_a_childs_name_is_untouched_and_reported() {
    let api = with_stack();
    let foreign = json!({"spec": {"addresses": ["203.0.113.0/28"]}});
    api.put(POOL, foreign.clone());
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    assert_eq!(is(&api, "Stalled"), "True/NameTaken");
    assert_eq!(api.get(POOL).unwrap()["spec"], foreign["spec"]);
    api.remove(POOL);
    settle(&api).await;
    assert!(is_ready(&api), "it heals when the name is free");
}

#[tokio::test(start_paused = true)]
async fn a_rejected_stack_is_not_the_fallback_for_the_next_error() {
    let api = with_stack();
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    api.put(OTHER_POOL, json!({"spec": {"addresses": ["203.0.113.0/28"]}}));
    let a = json!({"name": "a", "addresses": ["192.0.2.0/28"]});
    api.edit(STACK, |s| s["spec"] = json!({"pools": [a, {"name": "b", "addresses": ["198.51.100.0/28"]}]}));
    settle(&api).await;
    assert_eq!(is(&api, "Stalled"), "True/NameTaken");
    api.edit(STACK, |s| s["spec"] = json!({"pools": [a, {"name": "c", "addresses": ["192.0.2.1"]}]}));
    api.remove(OTHER_POOL);
    settle(&api).await;
    assert_eq!(is(&api, "Stalled"), "True/PoolsOverlap");
    assert!(api.get(OTHER_POOL).is_none(), "a pool that was never active was created");
}

#[tokio::test(start_paused = true)]
async fn a_stack_that_comes_back_in_time_under_another_name_adopts_everything() {
    let api = with_stack();
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    let identity =
        |api: &Api| [CONFIG, SECRET, SET, POOL].map(|path| api.get(path).unwrap()["metadata"]["uid"].clone());
    let (before, template) = (identity(&api), api.get(SET).unwrap()["spec"].clone());
    let stack = api.get(STACK).unwrap();
    api.remove(STACK);
    sleep(Duration::from_secs(20)).await;
    let renamed = STACK.replace("/main", "/renamed");
    api.put(&renamed, json!({"spec": stack["spec"], "status": {"observedGeneration": -1}}));
    settle(&api).await;
    sleep(Duration::from_secs(60)).await;
    assert_eq!(identity(&api), before);
    assert_eq!(api.get(SET).unwrap()["spec"], template, "no speaker restarts");
    assert_eq!(configuration(&api.get(CONFIG).unwrap())["number"], 1);
    assert_eq!(api.get(SET).unwrap()["metadata"]["labels"][label::STACK], "renamed");
}

#[tokio::test(start_paused = true)]
async fn on_deletion_clear_removes_the_children_after_the_grace_but_crds_stay() {
    let api = with_stack();
    api.edit(STACK, |s| s["spec"]["onDeletion"] = json!("Clear"));
    let operator = Operator::start(&api).await;
    settle(&api).await;
    api.take_writes();
    api.remove(STACK);
    sleep(Duration::from_secs(29)).await;
    assert_eq!(api.take_writes(), Vec::<String>::new(), "nothing before its time");
    sleep(Duration::from_secs(3)).await;
    assert_eq!(
        api.take_writes(),
        [
            "DELETE daemonsets/lbstack-speaker",
            "DELETE services/lbstack-speakers",
            "DELETE configmaps/lbstack-configuration-copy",
            "DELETE configmaps/lbstack-configuration",
            "DELETE ipaddresspools/a",
            "DELETE secrets/lbstack-membership",
        ]
    );
    assert_eq!(operator.number(), 0);
    assert!(api.get(CRD.replace("loadbalancerstacks", "ipaddresspools").as_str()).is_some());
}

#[tokio::test(start_paused = true)]
async fn nothing_is_created_while_the_stack_crd_is_being_deleted() {
    let api = with_stack();
    api.edit(CRD, |crd| crd["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z"));
    let _operator = Operator::start(&api).await;
    sleep(Duration::from_secs(10)).await;
    assert_eq!(api.take_writes(), Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn a_replica_whose_lease_is_lost_writes_nothing() {
    let api = with_stack();
    let _operator = Operator::fenced_by(&api, Fence::new());
    settle(&api).await;
    assert_eq!(api.take_writes(), Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn drift_is_reverted_and_foreign_additions_stay() {
    let api = with_stack();
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    let wanted = api.get(SET).unwrap()["spec"].clone();
    api.edit(SET, |set| set["spec"]["template"]["spec"]["hostNetwork"] = json!(false));
    api.edit(CONFIG, |map| map["data"]["configuration.json"] = json!("{}"));
    api.edit(SET, |set| set["metadata"]["annotations"]["note"] = json!("mine"));
    settle(&api).await;
    assert_eq!(api.get(SET).unwrap()["spec"], wanted);
    assert_eq!(api.get(SET).unwrap()["metadata"]["annotations"]["note"], "mine");
    assert_eq!(configuration(&api.get(CONFIG).unwrap())["number"], 1);
}

#[tokio::test(start_paused = true)]
async fn drift_is_corrected_after_the_interval() {
    let api = cluster();
    api.put(STACK, stack(json!({"interval": "1m", "pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}]})));
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    // The Secret is not watched, because its key must not reach the operator's memory.
    api.remove(SECRET);
    sleep(Duration::from_secs(30)).await;
    assert!(api.get(SECRET).is_none(), "the Secret was restored before the interval");
    sleep(Duration::from_secs(40)).await;
    assert!(api.get(SECRET).is_some());
}

#[tokio::test(start_paused = true)]
async fn a_suspended_stack_changes_nothing_and_reports_it() {
    let api = with_stack();
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    api.take_writes();
    api.edit(STACK, |s| s["spec"] = json!({"suspend": true, "pools": []}));
    settle(&api).await;
    assert_eq!(is(&api, "Suspended"), "True/Suspended");
    assert_eq!(changes(&api.take_writes()), Vec::<&str>::new());
    assert!(is_ready(&api), "the active configuration still works");
    api.edit(STACK, |s| s["spec"] = json!({"pools": []}));
    settle(&api).await;
    assert!(api.get(POOL).is_none());
    assert_eq!(is(&api, "Suspended"), "absent");
}

#[tokio::test(start_paused = true)]
async fn statuses_of_a_stack_are_written_at_most_once_a_second() {
    let api = with_stack();
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    api.take_writes();
    for round in 0..50 {
        let pools = json!([{"name": "a", "addresses": ["192.0.2.0/28"], "paused": round % 2 == 0}]);
        api.edit(STACK, |s| s["spec"]["pools"] = pools);
        sleep(Duration::from_millis(100)).await;
    }
    let statuses = api.take_writes().iter().filter(|w| *w == "PATCH loadbalancerstacks/main/status").count();
    assert!((1..=6).contains(&statuses), "{statuses} in five seconds");
}

#[tokio::test(start_paused = true)]
async fn direct_objects_are_active_without_a_stack_and_get_a_status() {
    let api = cluster();
    let _operator = Operator::start(&api).await;
    sleep(Duration::from_secs(3)).await;
    api.put(POOL, json!({"metadata": {"generation": 1}, "spec": {"addresses": ["192.0.2.0/28"]}}));
    api.put(OTHER_POOL, json!({"metadata": {"generation": 1}, "spec": {"addresses": ["192.0.2.1"]}}));
    settle(&api).await;
    sleep(Duration::from_secs(60)).await;
    let pools = configuration(&api.get(CONFIG).unwrap())["pools"].clone();
    assert_eq!(pools.as_array().unwrap().len(), 1, "of two that overlap one wins: {pools}");
    let condition_text = |path: &str| api.get(path).unwrap()["status"]["conditions"].to_string();
    assert!(condition_text(POOL).contains("NotAdvertised"), "{}", condition_text(POOL));
    assert!(
        condition_text(OTHER_POOL).contains("Stalled") && condition_text(OTHER_POOL).contains("PoolsOverlap"),
        "{}",
        condition_text(OTHER_POOL)
    );
    assert!(api.get(SET).is_none(), "speakers need a stack");
}

#[tokio::test(start_paused = true)]
async fn the_configuration_does_not_change_before_the_holdings_are_known() {
    let api = with_stack();
    let operator = Operator::start(&api).await;
    settle(&api).await;
    operator.links.holdings.send_replace(None);
    api.edit(STACK, |s| s["spec"] = json!({"pools": []}));
    settle(&api).await;
    assert_eq!(operator.number(), 1);
    let held = Holdings {
        by_address: [("192.0.2.1".parse().unwrap(), vec![operator_core::address::ServiceKey::new("web", "shop")])]
            .into(),
        ..Holdings::default()
    };
    operator.links.holdings.send_replace(Some(Arc::new(held)));
    settle(&api).await;
    assert_eq!(operator.number(), 2);
    let pools = configuration(&api.get(CONFIG).unwrap())["pools"].clone();
    assert_eq!(pools[0]["draining"], json!(["192.0.2.1"]), "the holder keeps it");
}

#[tokio::test(start_paused = true)]
async fn node_that_is_down_is_listed_once_the_crd_has_the_field() {
    let api = with_stack();
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    for (number, ready, expected) in
        [("8", "False", Value::Null), ("9", "False", json!(["node"])), ("9", "True", Value::Null)]
    {
        api.edit(CRD, |crd| crd["metadata"]["annotations"] = json!({annotation::CRD_NUMBER: number}));
        api.edit("/api/v1/nodes/node", |node| node["status"]["conditions"][0]["status"] = json!(ready));
        settle(&api).await;
        assert_eq!(is(&api, "Degraded") == "True/TrafficAtRisk", ready == "False");
        assert_eq!(api.get(STACK).unwrap()["status"]["nodesDown"], expected, "CRD {number}, Ready {ready}");
    }
}
