//! Tests of `fastFailover.paths`, from the speakers' probes to the stored nodes.

use super::cluster::*;
use super::objects::*;
use crds::configuration::TakenOut;
use crds::names::object::TAKEN_OUT_KEY;
use crds::reachability::{ProbeResult, ReachableReason};
use operator_core::operator::Caller;
use serde_json::json;

const NODES: [&str; 3] = ["a", "b", "c"];

/// Three nodes, of which `a` announces the only Service.
fn running(is_on: bool) -> Cluster {
    let mut cluster = Cluster::empty();
    for (host, node) in (101..).zip(NODES) {
        cluster.put_node(node, &[&format!("192.0.2.{host}")]);
        cluster.report(node, json!({"member": member(&format!("192.0.2.{host}/24"))}));
    }
    cluster.serve(&NODES);
    cluster.put_service("shop", &["192.0.2.1"]);
    cluster
        .set_spec(json!({"fastFailover": {"paths": is_on}, "pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}]}));
    cluster.start();
    cluster.settle();
    cluster
}

/// The other speakers report this result through node `a`, and an answer through node `b`.
fn probe(cluster: &mut Cluster, reason: ReachableReason) {
    let result = |node, reason| ProbeResult::new(node, "80/TCP", reason, &[[192, 0, 2, 1].into()]);
    let probes = json!([result("a", reason), result("b", ReachableReason::Answered)]);
    for node in ["b", "c"] {
        cluster.edit(SPEAKER.named(node), |speaker| speaker["status"]["probes"] = probes.clone());
    }
    cluster.work();
}

fn taken_out(cluster: &Cluster) -> Vec<String> {
    TakenOut::read(cluster.get(CONFIG)["data"][TAKEN_OUT_KEY].as_str()).nodes.into_iter().collect()
}

#[test]
fn blamed_node_is_taken_out_at_once_and_returns_after_its_pause() {
    let mut cluster = running(true);
    probe(&mut cluster, ReachableReason::NoAnswer);
    assert_eq!(taken_out(&cluster), ["a"]);
    let event = cluster.events.iter().find(|event| event.action == "TakeOut").unwrap();
    assert_eq!((event.reason.as_str(), event.subject.name.as_deref()), ("NodeNotForwarding", Some("a")));

    probe(&mut cluster, ReachableReason::Answered);
    cluster.run(secs(19));
    assert_eq!(taken_out(&cluster), ["a"]);
    cluster.run(secs(1));
    assert_eq!(taken_out(&cluster), [""; 0]);
    assert_eq!(cluster.requests.iter().filter(|sent| sent.caller == Some(Caller::Paths)).count(), 2);
}

#[test]
fn node_stays_out_across_a_new_leader_and_a_new_configuration() {
    let mut cluster = running(true);
    probe(&mut cluster, ReachableReason::NoAnswer);
    cluster.forget_history();
    cluster.start();
    cluster.edit(STACK, |stack| stack["spec"]["pools"][0]["addresses"] = json!(["192.0.2.0/27"]));
    cluster.run(secs(60));
    assert_eq!((cluster.number(), taken_out(&cluster)), (2, vec!["a".to_owned()]));
    assert!(!cluster.requests.iter().any(|sent| sent.caller == Some(Caller::Paths)));
    assert!(!cluster.events.iter().any(|event| event.action == "TakeOut"));
}

#[test]
fn node_is_taken_out_while_a_reconcile_hangs_and_despite_a_failed_write() {
    let mut cluster = running(true);
    cluster.inject("IPAddressPool/a", Fault::Hang);
    cluster.edit(STACK, |stack| stack["spec"]["pools"][0]["addresses"] = json!(["192.0.2.0/27"]));
    cluster.run(secs(1));
    assert_eq!(cluster.hanging().len(), 1);
    cluster.budget = Some(0);
    probe(&mut cluster, ReachableReason::NoAnswer);
    assert_eq!(taken_out(&cluster), [""; 0]);
    cluster.budget = None;
    cluster.run(millis(500));
    assert_eq!(taken_out(&cluster), ["a"]);
}

#[test]
fn nodes_are_out_only_while_the_setting_is_on() {
    let mut cluster = running(false);
    probe(&mut cluster, ReachableReason::NoAnswer);
    for (is_on, expected) in [(false, &[][..]), (true, &["a"]), (false, &[])] {
        cluster.edit(STACK, |stack| stack["spec"]["fastFailover"]["paths"] = json!(is_on));
        cluster.run(secs(5));
        assert_eq!(taken_out(&cluster), expected);
    }
    assert_eq!(cluster.get(CONFIG)["data"].get(TAKEN_OUT_KEY), None);
}
