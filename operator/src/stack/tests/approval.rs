//! Tests for `requireApproval` that involve time or a restart.

use super::cluster::set_spec;
use super::interrupted::event_count;
use super::*;

fn guarded() -> Value {
    json!({"requireApproval": true, "pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}]})
}

#[tokio::test(start_paused = true)]
async fn a_held_change_writes_nothing_before_or_after_a_restart() {
    let api = cluster();
    api.put(STACK, stack(guarded()));
    let operator = Operator::start(&api).await;
    settle(&api).await;
    api.take_writes();
    set_spec(&api, json!({"speakers": {"logLevel": "debug"}}));
    settle(&api).await;
    operator.kill();
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    assert_eq!(is(&api, "Stalled"), "True/ApprovalRequired");
    assert_eq!(changes(&api.take_writes()), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn objects_of_one_commit_are_approved_together() {
    let api = cluster();
    api.put(STACK, stack(guarded()));
    let operator = Operator::start(&api).await;
    settle(&api).await;
    let direct = json!({"apiVersion": "lbstack.dev/v1alpha1", "kind": "IPAddressPool", "metadata": {},
        "spec": {"addresses": ["198.51.100.0/28"]}});
    api.put(OTHER_POOL, direct);
    sleep(Duration::from_secs(1)).await;
    set_spec(&api, json!({"requireApproval": true}));
    settle(&api).await;
    assert_eq!(operator.number(), 1, "the commit's first object must not change the configuration that the ID names");
}

#[tokio::test(start_paused = true)]
async fn deleting_a_guarded_stack_keeps_the_speakers_and_emits_one_event() {
    let api = cluster();
    api.put(STACK, stack(guarded()));
    let operator = Operator::start(&api).await;
    settle(&api).await;
    api.take_writes();
    api.remove(STACK);
    sleep(Duration::from_secs(120)).await;
    assert_eq!(event_count(&api, "ApprovalRequired"), 1);
    operator.kill();
    let operator = Operator::start(&api).await;
    sleep(Duration::from_secs(120)).await;
    assert_eq!((operator.number(), changes(&api.take_writes())), (1, vec![]));
}
