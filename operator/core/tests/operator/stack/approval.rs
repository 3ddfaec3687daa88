//! Tests for `requireApproval` that involve time or a restart.

use super::*;

fn guarded() -> Value {
    json!({"requireApproval": true, "pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}]})
}

#[test]
fn a_held_change_writes_only_its_record_and_nothing_after_a_restart() {
    let mut cluster = Cluster::with_node();
    cluster.set_spec(guarded());
    cluster.start();
    cluster.settle();
    cluster.take_stack_writes();
    let active = cluster.configuration();
    cluster.set_spec(json!({"speakers": {"logLevel": "debug"}}));
    cluster.settle();
    let record = ["apply ConfigMap/lbstack-configuration-copy", "apply ConfigMap/lbstack-configuration"];
    assert_eq!((changes(&cluster.take_stack_writes()), cluster.configuration()), (record.to_vec(), active));
    cluster.start();
    cluster.settle();
    assert_eq!(cluster.is("Stalled"), "True/ApprovalRequired");
    assert_eq!(changes(&cluster.take_stack_writes()), [""; 0]);
}

#[test]
fn objects_of_one_commit_are_approved_together() {
    let mut cluster = Cluster::with_node();
    cluster.set_spec(guarded());
    cluster.start();
    cluster.settle();
    cluster.put(OTHER_POOL, json!({"spec": {"addresses": ["198.51.100.0/28"]}}));
    cluster.run(secs(1));
    cluster.set_spec(json!({"requireApproval": true}));
    cluster.settle();
    assert_eq!(cluster.number(), 1, "the commit's first object must not change the configuration that the ID names");
}

#[test]
fn deleting_a_guarded_stack_keeps_the_speakers_and_emits_one_event() {
    let mut cluster = Cluster::with_node();
    cluster.set_spec(guarded());
    cluster.start();
    cluster.settle();
    cluster.take_stack_writes();
    cluster.remove(STACK);
    cluster.run(secs(120));
    assert_eq!(cluster.event_count("ApprovalRequired"), 1);
    cluster.start();
    cluster.run(secs(120));
    assert_eq!((cluster.number(), changes(&cluster.take_stack_writes())), (1, vec![]));
}
