//! Tests for foreign objects that are in the wrong namespace or cannot be read.

use super::*;

#[test]
fn an_object_in_another_namespace_gets_one_status_and_has_no_effect() {
    let mut cluster = Cluster::with_stack();
    let elsewhere = POOL.within("default");
    cluster.put(elsewhere, json!({"spec": {"addresses": ["198.51.100.0/28"]}}));
    cluster.start();
    cluster.settle();
    let conditions = cluster.get(elsewhere)["status"]["conditions"].clone();
    assert_eq!((&conditions[1]["type"], &conditions[1]["reason"]), (&json!("Stalled"), &json!("WrongNamespace")));
    assert!(conditions[0]["message"].as_str().unwrap().contains("its own namespace, lb;"), "{conditions}");
    assert_eq!(cluster.get(POOL)["status"]["conditions"][0]["status"], "True", "its namesake is not affected");
    assert!(cluster.is_ready() && !cluster.get(CONFIG).to_string().contains("198.51.100"));
    cluster.take_stack_writes();
    cluster.run(secs(700));
    assert_eq!(cluster.take_stack_writes(), [""; 0]);
}

#[test]
fn unreadable_objects_do_not_stop_the_stack() {
    let mut cluster = Cluster::with_stack();
    let metadata = json!({"managedFields": [{"time": "10000-01-01T00:00:00Z"}]});
    let status = json!({"conditions": [{"type": "Foreign", "lastTransitionTime": null}], "bgp": {"sessions": [7]}});
    let (foreign_crd, service) = (CRD.named("things.example.org"), service("foreign").within(NAMESPACE));
    for name in [foreign_crd, service, OTHER_POOL, NODE.named("other"), SPEAKER.named("other")] {
        cluster.put(name, json!({"metadata": metadata, "spec": {"addresses": 7}, "status": status}));
    }
    let nested = (0..200).fold(json!({}), |inner, _| json!({"nodeAffinity": inner}));
    cluster.put(STACK.within("default"), json!({"spec": {"speakers": {"affinity": nested}}}));
    cluster.start();
    cluster.settle();
    assert!(cluster.is_ready(), "{:?}", cluster.get(STACK));
}

#[test]
fn a_refusal_of_the_speakers_pods_appears_in_the_status_until_they_run() {
    let mut cluster = Cluster::with_stack();
    let slice = cluster.get(SLICE);
    cluster.remove(SLICE);
    cluster.start();
    cluster.run(secs(1));
    let refusal = json!({
        "involvedObject": {"uid": cluster.get(SET)["metadata"]["uid"]}, "reason": "FailedCreate",
        "lastTimestamp": "2026-01-01T00:00:10Z", "message": "violates PodSecurity",
    });
    cluster.put(Name::new("v1", "Event", "refusal"), refusal);
    cluster.settle();
    let status = cluster.get(STACK)["status"].take();
    assert!(status["conditions"][0]["message"].as_str().unwrap().contains("enforce=privileged"), "{status}");
    cluster.put(SLICE, slice);
    cluster.settle();
    let status = cluster.get(STACK)["status"].take();
    assert!(cluster.is_ready() && !status.to_string().contains("enforce=privileged"), "{status}");
}
