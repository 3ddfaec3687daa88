//! Tests for what the stack shows while a Helm upgrade replaces the operator and then the speakers.

use super::*;

fn set_revision(cluster: &mut Cluster, name: Name, revision: &str) {
    cluster.edit(name, |object| object["metadata"]["annotations"] = json!({annotation::OPERATOR_REVISION: revision}));
}

/// Starts the operator of the next revision. The DaemonSet controller has not seen its template yet.
fn replace(cluster: &mut Cluster) {
    set_revision(cluster, POD, "2");
    cluster.edit(POD, |pod| pod["spec"]["containers"][0]["image"] = json!("lbstack:2"));
    cluster.start();
    cluster.run(secs(3));
}

#[test]
fn the_stack_is_reconciling_from_a_new_revision_until_its_speakers_run() {
    let mut cluster = Cluster::with_stack();
    set_revision(&mut cluster, POD, "1");
    set_revision(&mut cluster, STACK, "1");
    cluster.start();
    cluster.settle();
    assert_eq!(cluster.is("Reconciling"), "absent");

    set_revision(&mut cluster, STACK, "2");
    cluster.settle();
    assert!(cluster.is_ready() && cluster.is("Reconciling") == "True/Progressing", "{:?}", cluster.get(STACK));
    replace(&mut cluster);
    assert_eq!(cluster.is("Reconciling"), "True/Progressing");
    cluster.settle();
    assert_eq!(cluster.is("Reconciling"), "absent");
}

#[test]
fn an_operator_from_manifests_ignores_the_revision_of_a_stack() {
    let mut cluster = Cluster::with_stack();
    set_revision(&mut cluster, STACK, "1");
    cluster.start();
    cluster.settle();
    assert!(cluster.is_ready() && cluster.is("Reconciling") == "absent", "{:?}", cluster.get(STACK));
}

#[test]
fn a_stuck_rollout_degrades_the_stack_and_shows_in_the_message_of_ready() {
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    let waiting = json!({"image": "lbstack:2", "state": {"waiting": {"reason": "ErrImagePull", "message": "refused"}}});
    let labels = json!({label::COMPONENT: label::COMPONENT_SPEAKER});
    let pod = json!({"metadata": {"labels": labels}, "spec": {"nodeName": "node"}, "status": {"containerStatuses": [waiting]}});
    cluster.put(POD.named("speaker"), pod);
    replace(&mut cluster);
    cluster.run(secs(6));
    let message = |cluster: &Cluster, type_| text(&cluster.condition(STACK, type_)["message"]);
    let ready = message(&cluster, "Ready");
    assert!(cluster.is_ready() && ready.contains("Degraded: RolloutStuck"), "{ready}");
    assert!(message(&cluster, "Degraded").contains("on node: image lbstack:2 cannot be pulled"));
    cluster.settle();
    assert!(cluster.is("Degraded") == "absent" && !message(&cluster, "Ready").contains("Degraded"));
}
