//! Tests for what the stack shows while a Helm upgrade replaces the operator and then the speakers.

use super::*;

const POD: &str = "/api/v1/namespaces/lb/pods/op-0";

fn set_revision(api: &Api, path: &str, revision: &str) {
    api.edit(path, |object| object["metadata"]["annotations"] = json!({annotation::OPERATOR_REVISION: revision}));
}

/// Starts the operator of the next revision. The DaemonSet controller has not seen its template yet.
async fn replace(api: &Api, old: Operator) -> Operator {
    old.kill();
    set_revision(api, POD, "2");
    api.edit(POD, |pod| pod["spec"]["containers"][0]["image"] = json!("lbstack:2"));
    let new = Operator::start(api).await;
    sleep(Duration::from_secs(3)).await;
    new
}

#[tokio::test(start_paused = true)]
async fn the_stack_is_reconciling_from_a_new_revision_until_its_speakers_run() {
    let api = with_stack();
    set_revision(&api, POD, "1");
    set_revision(&api, STACK, "1");
    let old = Operator::start(&api).await;
    settle(&api).await;
    assert_eq!(is(&api, "Reconciling"), "absent");

    set_revision(&api, STACK, "2");
    settle(&api).await;
    assert!(is_ready(&api) && is(&api, "Reconciling") == "True/Progressing", "{:?}", api.get(STACK));
    let _new = replace(&api, old).await;
    assert_eq!(is(&api, "Reconciling"), "True/Progressing");
    settle(&api).await;
    assert_eq!(is(&api, "Reconciling"), "absent");
}

#[tokio::test(start_paused = true)]
async fn an_operator_from_manifests_ignores_the_revision_of_a_stack() {
    let api = with_stack();
    set_revision(&api, STACK, "1");
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    assert!(is_ready(&api) && is(&api, "Reconciling") == "absent", "{:?}", api.get(STACK));
}

#[tokio::test(start_paused = true)]
async fn a_stuck_rollout_degrades_the_stack_and_shows_in_the_message_of_ready() {
    let api = with_stack();
    let old = Operator::start(&api).await;
    settle(&api).await;
    let waiting = json!({"image": "lbstack:2", "state": {"waiting": {"reason": "ErrImagePull", "message": "refused"}}});
    let labels = json!({label::COMPONENT: label::COMPONENT_SPEAKER});
    let pod = json!({"metadata": {"labels": labels}, "spec": {"nodeName": "node"}, "status": {"containerStatuses": [waiting]}});
    api.put("/api/v1/namespaces/lb/pods/speaker", pod);
    let _new = replace(&api, old).await;
    sleep(Duration::from_secs(6)).await;
    let message = |type_: &str| {
        let conditions = api.get(STACK).unwrap()["status"]["conditions"].take();
        conditions.as_array().unwrap().iter().find(|it| it["type"] == type_).map(|it| it["message"].to_string())
    };
    assert!(is_ready(&api) && message("Ready").unwrap().contains("Degraded: RolloutStuck"), "{:?}", message("Ready"));
    assert!(message("Degraded").unwrap().contains("on node: image lbstack:2 cannot be pulled"));
    settle(&api).await;
    assert!(message("Degraded").is_none() && !message("Ready").unwrap().contains("Degraded"));
}
