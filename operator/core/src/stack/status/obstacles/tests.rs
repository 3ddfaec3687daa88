use super::*;
use serde_json::json;

fn explained(pods: &[Value], failures: &[Value]) -> Vec<String> {
    explain("lb", &["a".to_owned(), "b".to_owned()], pods, failures)
}

fn failure(cause: &str) -> Value {
    let message = format!("Error creating: pods \"lbstack-speaker-x7k2p\" is forbidden: {cause}");
    json!({"lastTimestamp": "2026-01-01T00:00:10Z", "message": message})
}

fn waiting(node: &str, reason: &str) -> Value {
    let container = json!({"image": "lbstack:9", "state": {"waiting": {"reason": reason, "message": "not found"}}});
    json!({"spec": {"nodeName": node}, "status": {"containerStatuses": [container]}})
}

#[test]
fn a_refused_pod_is_explained_with_the_fix() {
    for (cause, expected) in [
        (
            "violates PodSecurity \"baseline:latest\"",
            "lb lacks the label pod-security.kubernetes.io/enforce=privileged",
        ),
        ("serviceaccount \"lbstack-speaker\" not found", "without namePrefix"),
        ("exceeded quota: pods", "refuses the speakers' pods: exceeded quota: pods"),
    ] {
        let found = explained(&[], &[failure(cause)]);
        assert!(found[0].contains(expected), "{found:?}");
    }
}

#[test]
fn a_refusal_before_the_latest_pod_is_over() {
    let pod = |created: &str| [json!({"metadata": {"creationTimestamp": created}})];
    assert_eq!(explained(&pod("2026-01-01T00:00:11Z"), &[failure("quota")]).len(), 0);
    assert_eq!(explained(&pod("2026-01-01T00:00:09Z"), &[failure("quota")]).len(), 1);
}

#[test]
fn counted_nodes_with_the_same_obstacle_are_listed_together() {
    let pods = [waiting("b", "ErrImagePull"), waiting("a", "ImagePullBackOff"), waiting("dead", "ErrImagePull")];
    let expected =
        "on a, b: image lbstack:9 cannot be pulled (not found); check spec.speakers.image and imagePullSecrets";
    assert_eq!(explained(&pods, &[]), [expected]);
    assert_eq!(explained(&[waiting("a", "ContainerCreating")], &[]).len(), 0);
}

#[test]
fn an_unschedulable_pod_is_explained_for_the_node_of_its_affinity() {
    let required = json!({"nodeSelectorTerms": [{"matchFields": [{"values": ["a"]}]}]});
    let pod = json!({
        "spec": {"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}}},
        "status": {"conditions": [{"type": "PodScheduled", "status": "False", "message": "Insufficient cpu"}]},
    });
    assert_eq!(explained(&[pod], &[]), ["on a: the pod cannot be scheduled: Insufficient cpu"]);
}

#[test]
fn speaker_that_stays_unready_is_explained_by_its_latest_probe() {
    let pod = |uid: &str, started: bool| {
        let status = json!({"containerStatuses": [{"started": started, "state": {"running": {}}}]});
        [json!({"metadata": {"uid": uid}, "spec": {"nodeName": "a"}, "status": status})]
    };
    let probes = [(10, 12, "the cluster's state"), (13, 25, "a gossip key")].map(|(first, last, awaited)| {
        let [first, last] = [first, last].map(|second| format!("2026-01-01T00:00:{second}Z"));
        json!({
            "reason": PROBE_FAILED, "involvedObject": {"uid": "new"}, "firstTimestamp": first, "lastTimestamp": last,
            "message": format!("Startup probe failed: not ready: waiting for {awaited}\n"),
        })
    });
    let quoting = |output| [format!("on a: the new speaker fails its startup probe: {output}")];
    assert_eq!(explained(&pod("new", false), &probes), quoting("not ready: waiting for a gossip key"));
    let mut reworded = probes.clone();
    reworded[1]["message"] = json!("Startup probe failed: any words");
    assert_eq!(explained(&pod("new", false), &reworded), quoting("any words"));
    reworded[0]["message"] = json!("Liveness probe failed: any words");
    assert_eq!(explained(&pod("new", false), &reworded).len(), 0, "an earlier container is no part of the wait");
    assert_eq!(explained(&pod("new", false), &probes[..1]).len(), 0, "every start takes a moment");
    assert_eq!(explained(&pod("new", true), &probes).len(), 0, "the events outlive the wait");
    assert_eq!(explained(&pod("other", false), &probes).len(), 0);
}
