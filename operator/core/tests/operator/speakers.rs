//! Tests of the operator's writes of `Speaker` objects.

use super::cluster::*;
use super::objects::*;
use operator_core::operator::Caller;
use serde_json::json;

fn write_count(cluster: &Cluster, caller: Caller) -> usize {
    cluster.requests.iter().filter(|sent| sent.caller == Some(caller) && sent.has_written()).count()
}

#[track_caller]
fn assert_owned(cluster: &Cluster, node: &str) {
    let (speaker, uid) = (cluster.get(SPEAKER.named(node)), cluster.get(NODE.named(node))["metadata"]["uid"].take());
    assert_eq!(speaker["spec"]["nodeName"], node);
    let owner = json!({"apiVersion": "v1", "kind": "Node", "name": node, "uid": uid});
    assert_eq!(speaker["metadata"]["ownerReferences"], json!([owner]));
}

#[test]
fn each_node_gets_one_speaker_and_a_restart_writes_none() {
    let mut cluster = Cluster::with_node();
    cluster.start();
    cluster.work();
    assert_owned(&cluster, "node");
    cluster.put_node("other", &[]);
    cluster.work();
    assert_owned(&cluster, "other");
    cluster.start();
    cluster.run(secs(120));
    assert_eq!(write_count(&cluster, Caller::Speakers), 2);
}

#[test]
fn speaker_follows_a_recreated_node_and_returns_after_its_deletion() {
    let mut cluster = Cluster::with_node();
    cluster.start();
    cluster.work();
    cluster.remove(NODE);
    cluster.put_node("node", &[]);
    cluster.work();
    assert_owned(&cluster, "node");
    cluster.remove(SPEAKER);
    cluster.run(secs(30));
    assert_owned(&cluster, "node");
}

#[test]
fn creation_is_retried_until_the_kind_is_served() {
    let mut cluster = Cluster::with_node();
    cluster.inject("list Speaker/", Fault::Refuse(404));
    cluster.start();
    cluster.run(secs(2));
    assert!(!cluster.has(SPEAKER));
    cluster.heal();
    cluster.run(millis(500));
    assert_owned(&cluster, "node");
}

/// Two speakers that serve and report `Ready`.
fn with_ready_speakers() -> Cluster {
    let mut cluster = Cluster::with_node();
    cluster.put_node("other", &[]);
    cluster.serve(&["node", "other"]);
    cluster.start();
    cluster.work();
    for node in ["node", "other"] {
        let ready = crds::condition::condition(crds::condition::ConditionType::Ready, true, "Succeeded", "");
        cluster.report(node, json!({"configuration": 3, "conditions": [ready]}));
    }
    cluster.run(secs(60));
    cluster
}

#[test]
fn status_of_a_speaker_without_a_pod_is_marked_once_after_ten_seconds() {
    let mut cluster = with_ready_speakers();
    cluster.serve(&["other"]);
    cluster.run(millis(9_999));
    assert_eq!(cluster.state(SPEAKER, "Ready"), "True/Succeeded");
    cluster.run(millis(1));
    assert_eq!(cluster.state(SPEAKER, "Ready"), "Unknown/SpeakersNotReady");
    assert_eq!(cluster.get(SPEAKER)["status"]["configuration"], 3, "the last report stays");
    assert_eq!(cluster.state(SPEAKER.named("other"), "Ready"), "True/Succeeded");
    cluster.start();
    cluster.run(secs(60));
    assert_eq!(write_count(&cluster, Caller::StaleSpeakers), 1);
}

#[test]
fn restart_of_a_speaker_marks_nothing() {
    let mut cluster = with_ready_speakers();
    cluster.serve(&["other"]);
    cluster.run(secs(9));
    cluster.serve(&["node", "other"]);
    cluster.run(secs(60));
    assert_eq!(write_count(&cluster, Caller::StaleSpeakers), 0);
}

#[test]
fn failed_mark_is_retried() {
    let mut cluster = with_ready_speakers();
    cluster.inject("status Speaker/node", Fault::Refuse(500));
    cluster.serve(&["other"]);
    cluster.run(secs(15));
    assert_eq!(cluster.state(SPEAKER, "Ready"), "True/Succeeded");
    cluster.heal();
    cluster.run(secs(5));
    assert_eq!(cluster.state(SPEAKER, "Ready"), "Unknown/SpeakersNotReady");
}
