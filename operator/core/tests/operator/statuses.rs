//! Tests of what the status of a valid stack shows.

use super::cluster::*;
use super::objects::*;
use super::segment::*;
use serde_json::{Value, json};

#[test]
fn idle_stack_reports_every_condition_and_step_as_healthy() {
    let cluster = Cluster::on_segment();
    for type_ in ["CRDsEstablished", "ConfigurationValid", "SpeakersReady", "Announced"] {
        assert_eq!(cluster.is(type_), "True/Succeeded", "{type_}");
    }
    assert_eq!(cluster.is("PeersEstablished"), "True/NoPeers");
    assert_eq!(cluster.is("Ready"), "True/ReconciliationSucceeded");

    let (status, active) = (cluster.get(STACK)["status"].take(), cluster.configuration());
    assert_eq!(Vec::from_iter(items(&status["steps"]).iter().map(|step| &step["status"])), ["Succeeded"; 6]);
    assert_eq!(status["summary"], json!({"pools": "1", "speakers": "3/3"}));
    let pool = &status["pools"][0];
    assert_eq!([&pool["availableIPv4"], &pool["assignedIPv4"]], [40, 0]);
    assert_mentions(&text(&pool["advertisedBy"]), &["production"]);
    assert_eq!(
        [&status["configuration"]["digest"], &status["history"][0]["digest"]],
        [&text(&active["digest"]); 2].map(String::as_str)
    );
    let children = ["_production_lbstack.dev_IPAddressPool", "_lbstack-speaker_apps_DaemonSet"];
    assert_mentions(&status["inventory"]["entries"].to_string(), &children);

    for (node, _) in NODES {
        let speaker = cluster.get(SPEAKER.named(node));
        let owner = &speaker["metadata"]["ownerReferences"][0];
        assert_eq!([&owner["kind"], &owner["name"], &speaker["spec"]["nodeName"]], ["Node", node, node]);
        assert_eq!(speaker["status"]["configuration"], status["configuration"]["number"]);
    }
}

#[test]
fn exhausted_pool_makes_the_stack_unready_under_the_strict_policy() {
    let mut cluster = Cluster::on_segment();
    let small = json!([{"name": "production", "addresses": ["192.168.33.200"]}]);
    cluster.commit_ready(json!({"pools": small}));
    cluster.apply_service(service("web"), &json!({}));
    cluster.converge();
    assert_eq!(cluster.addresses("web"), ["192.168.33.200"]);
    cluster.assert_settled();

    cluster.commit(json!({"pools": small, "readyPolicy": "Strict"}));
    cluster.converge();
    cluster.assert_condition(STACK, "Ready", "False/PoolExhausted", &["production"]);
    cluster.commit_ready(json!({"pools": [production()]}));
    cluster.assert_moved(&[]);
}

#[test]
fn unsupported_field_is_named_in_a_condition() {
    let mut cluster = Cluster::on_segment();
    cluster.commit_ready(json!({
        "pools": [production()],
        "bgpAdvertisements": [{"name": "public"}],
        "bfdProfiles": [{"name": "fast", "echoMode": true}],
        "communities": [{"name": "no-advertise", "value": "65535:65282"}],
    }));
    assert_eq!(cluster.is("NotYetSupported"), "True/NotYetSupported");
    let message = text(&cluster.condition(STACK, "NotYetSupported")["message"]);
    assert!(message.ends_with("no effect: bfdProfiles[0].echoMode"), "{message}");

    cluster.commit_ready(json!({"pools": [production()]}));
    assert_eq!(cluster.is("NotYetSupported"), "absent");
}

#[test]
fn reconcile_requests_change_only_the_annotation_and_last_handled_field() {
    let mut cluster = Cluster::on_segment();
    cluster.converge();
    cluster.take_writes();
    let mut expected = cluster.contents();
    for round in 0..10 {
        let token = json!(format!("round-{round}"));
        let request = |stack: &mut Value| {
            stack["metadata"]["annotations"]["reconcile.fluxcd.io/requestedAt"] = token.clone();
        };
        cluster.edit(STACK, request);
        cluster.run(secs(2));

        let stack = expected.get_mut(&STACK.target()).unwrap();
        request(stack);
        stack["status"]["lastHandledReconcileAt"] = token;
        assert_eq!(cluster.get(STACK)["status"], stack["status"]);
    }
    assert_eq!(cluster.contents(), expected);
    assert_eq!(cluster.take_writes(), ["status LoadBalancerStack/main"; 10]);
}

#[test]
fn api_server_errors_are_reported_and_retried() {
    let mut cluster = Cluster::on_segment();
    let extra = POOL.named("x0");
    let is_listed = |cluster: &Cluster| {
        cluster.get(STACK)["status"]["inventory"]["entries"].to_string().contains("_x0_lbstack.dev_IPAddressPool")
    };
    // The outage outlasts the deadlines of the status and ends before the resync, so only a retry finishes the change.
    let recover = |cluster: &mut Cluster, exists: bool| {
        cluster.run(secs(60));
        cluster.heal();
        cluster.run(secs(30));
        assert_eq!(cluster.has(extra), exists);
        cluster.converge();
        cluster.assert_settled();
        assert_eq!(is_listed(cluster), exists);
    };

    cluster.inject("dry-run IPAddressPool/x0", Fault::Refuse(503));
    cluster.inject("apply IPAddressPool/x0", Fault::Refuse(503));
    cluster.commit(json!({"pools": [production(), {"name": "x0", "addresses": ["192.168.33.240"]}]}));
    cluster.converge();
    assert_eq!(cluster.is("Reconciling"), "True/ProgressingWithRetry");
    cluster.assert_condition(STACK, "Ready", "False/ApplyFailed", &["IPAddressPool", "x0"]);
    recover(&mut cluster, true);

    cluster.inject("delete IPAddressPool/x0", Fault::Refuse(503));
    cluster.commit(json!({"pools": [production()]}));
    cluster.converge();
    cluster.assert_condition(STACK, "Ready", "False/PruneFailed", &["x0"]);
    assert!(is_listed(&cluster), "the pool has left the inventory before it was gone");
    recover(&mut cluster, false);
}
