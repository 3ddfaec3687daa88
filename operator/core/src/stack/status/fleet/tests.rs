use super::*;
use crate::cluster::Taint;
use crds::names::annotation;
use serde_json::json;

fn node(name: &str) -> Node {
    Node { name: name.to_owned(), is_ready: true, ..Node::default() }
}

fn labelled(mut node: Node, key: &str, value: &str) -> Node {
    node.labels.insert(key.to_owned(), value.to_owned());
    node
}

fn tainted(mut node: Node, key: &str, effect: &str) -> Node {
    node.taints.push(Taint { key: key.to_owned(), value: String::new(), effect: effect.to_owned() });
    node
}

fn daemonset(pod: Value) -> Value {
    json!({
        "metadata": {"generation": 2},
        "spec": {"template": {"spec": pod}},
        "status": {"observedGeneration": 2, "desiredNumberScheduled": 2, "updatedNumberScheduled": 2},
    })
}

fn names(names: &[&str]) -> BTreeSet<String> {
    names.iter().map(|&name| name.to_owned()).collect()
}

fn simple(nodes: &[Node], ready: &[&str]) -> Fleet {
    evaluate(nodes, Some(&daemonset(json!({}))), &names(ready), None)
}

#[test]
fn every_counted_node_needs_a_ready_speaker() {
    let fleet = simple(&[node("a"), node("b")], &["a"]);
    assert_eq!((fleet.summary().as_str(), fleet.is_ready()), ("1/2", false));
    assert_eq!(fleet.missing, ["b"]);
    assert!(simple(&[node("a"), node("b")], &["a", "b", "foreign"]).is_ready());
}

#[test]
fn nodes_that_are_not_ready_cordoned_or_leaving_are_not_counted() {
    let dead = Node { is_ready: false, ..node("dead") };
    let cordoned = Node { is_cordoned: true, ..node("cordoned") };
    let leaving = Node { is_leaving: true, ..node("leaving") };
    let fleet = simple(&[node("a"), dead, cordoned, leaving], &["a"]);
    assert_eq!((fleet.summary().as_str(), fleet.is_ready()), ("1/1", true));
}

#[test]
fn where_nobody_else_is_left_cordoned_and_leaving_nodes_count_by_their_ready_speakers() {
    let cordoned = Node { is_cordoned: true, ..node("cordoned") };
    let leaving = Node { is_leaving: true, ..node("leaving") };
    let fleet = simple(&[cordoned.clone(), leaving], &["cordoned"]);
    assert_eq!((fleet.summary().as_str(), fleet.is_ready()), ("1/1", true));
    let joined = Node { since: Some("2026-01-01T00:00:50Z".parse().unwrap()), ..node("new") };
    let now = Some("2026-01-01T00:01:00Z".parse().unwrap());
    let replaced = evaluate(&[cordoned.clone(), joined], Some(&daemonset(json!({}))), &names(&["cordoned"]), now);
    assert!(replaced.is_ready(), "its successor is not there yet: {replaced:?}");
    assert!(!simple(&[Node { is_ready: false, ..cordoned }], &["cordoned"]).is_ready(), "its speaker was ready once");
}

#[test]
fn one_node_without_the_label_is_enough_to_announce() {
    let excluded = |name: &str| labelled(node(name), label::EXCLUDE_FROM_LOAD_BALANCERS, "");
    assert!(simple(&[excluded("a"), excluded("b")], &["a", "b"]).is_excluded);
    assert!(!simple(&[excluded("a"), node("b")], &["a", "b"]).is_excluded);
    let cordoned = Node { is_cordoned: true, ..node("b") };
    assert!(simple(&[excluded("a"), cordoned], &["a"]).is_excluded, "the other does not count");
    assert!(!simple(&[], &[]).is_excluded);
}

#[test]
fn without_any_counted_node_the_network_cannot_work() {
    assert!(!simple(&[], &[]).is_ready());
    assert!(!simple(&[Node { is_ready: false, ..node("a") }], &[]).is_ready());
    assert!(!evaluate(&[node("a")], None, &names(&["a"]), None).is_ready(), "there is no DaemonSet");
}

#[test]
fn a_rollout_is_through_when_no_counted_node_lags() {
    let lagging = |desired: i64, updated: i64, generation: i64| {
        let mut set = daemonset(json!({}));
        set["metadata"]["generation"] = json!(generation);
        set["status"]["desiredNumberScheduled"] = json!(desired);
        set["status"]["updatedNumberScheduled"] = json!(updated);
        set
    };
    let dead = Node { is_ready: false, ..node("dead") };
    let nodes = [node("a"), dead];
    let is_rolled_out = |set: &Value| evaluate(&nodes, Some(set), &names(&["a"]), None).is_rolled_out;
    assert!(is_rolled_out(&lagging(2, 2, 2)));
    assert!(is_rolled_out(&lagging(2, 1, 2)), "the dead node may lag");
    assert!(!is_rolled_out(&lagging(2, 0, 2)));
    assert!(!is_rolled_out(&lagging(2, 2, 3)), "the controller has not looked yet");
    let mut by_hand = lagging(2, 0, 2);
    by_hand["spec"]["updateStrategy"] = json!({"type": "OnDelete"});
    assert!(is_rolled_out(&by_hand));
}

#[test]
fn a_node_that_became_ready_a_moment_ago_is_spared_in_a_working_cluster() {
    let now: Timestamp = "2026-01-01T00:01:00Z".parse().unwrap();
    let joined = |at: &str| [node("a"), Node { since: Some(at.parse().unwrap()), ..node("new") }];
    let evaluated =
        |nodes: &[Node], ready: &[&str], spared| evaluate(nodes, Some(&daemonset(json!({}))), &names(ready), spared);
    let fresh = joined("2026-01-01T00:00:50Z");
    let fleet = evaluated(&fresh, &["a"], Some(now));
    assert_eq!((fleet.summary().as_str(), fleet.look_again), ("1/1", Some(SignedDuration::from_secs(50))));
    assert_eq!(evaluated(&fresh, &["a", "new"], Some(now)).summary(), "2/2", "with a speaker it counts");
    assert_eq!(evaluated(&fresh, &["a"], None).summary(), "1/2", "a first installation waits for all");
    assert_eq!(evaluated(&joined("2026-01-01T00:00:00Z"), &["a"], Some(now)).summary(), "1/2", "its time is up");
    let ahead = evaluated(&joined("2026-01-01T00:01:05Z"), &["a"], Some(now));
    assert_eq!((ahead.summary().as_str(), ahead.look_again), ("1/1", Some(SignedDuration::from_secs(65))));
    assert_eq!(
        evaluated(&joined("2026-01-01T01:00:00Z"), &["a"], Some(now)).summary(),
        "1/2",
        "its clock is an hour ahead"
    );
}

#[test]
fn selector_affinity_and_taints_decide_as_the_daemonset_controller_does() {
    let control_plane = "node-role.kubernetes.io/control-plane";
    let required = |term: Value| json!({"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}});
    let expression = |operator: &str, values: Value| {
        required(json!({"matchExpressions": [{"key": "zone", "operator": operator, "values": values}]}))
    };
    let zone = |value: &str| labelled(node("a"), "zone", value);
    #[rustfmt::skip]
    let table = [
        (node("a"), json!({}), true),
        (zone("x"), json!({"nodeSelector": {"zone": "x"}}), true),
        (zone("y"), json!({"nodeSelector": {"zone": "x"}}), false),
        (node("a"), json!({"nodeSelector": {"zone": "x"}}), false),
        (zone("x"), expression("In", json!(["x", "y"])), true),
        (zone("z"), expression("In", json!(["x", "y"])), false),
        (zone("z"), expression("NotIn", json!(["x"])), true),
        (node("a"), expression("NotIn", json!(["x"])), true),
        (zone("x"), expression("NotIn", json!(["x"])), false),
        (zone("x"), expression("Exists", json!(null)), true),
        (node("a"), expression("Exists", json!(null)), false),
        (node("a"), expression("DoesNotExist", json!(null)), true),
        (zone("x"), expression("DoesNotExist", json!(null)), false),
        (zone("7"), expression("Gt", json!(["6"])), true),
        (zone("6"), expression("Gt", json!(["6"])), false),
        (zone("5"), expression("Lt", json!(["6"])), true),
        (zone("x"), expression("Lt", json!(["6"])), false),
        (zone("x"), expression("Unknown", json!(["x"])), false),
        (node("a"), required(json!({})), false),
        (node("a"), required(json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["a"]}]})), true),
        (node("b"), required(json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["a"]}]})), false),
        (tainted(node("a"), control_plane, "NoSchedule"), json!({}), false),
        (tainted(node("a"), control_plane, "NoSchedule"), json!({"tolerations": [{"key": control_plane, "operator": "Exists"}]}), true),
        (tainted(node("a"), control_plane, "NoSchedule"), json!({"tolerations": [{"key": control_plane, "operator": "Exists", "effect": "NoExecute"}]}), false),
        (tainted(node("a"), "own", "NoExecute"), json!({"tolerations": [{"operator": "Exists"}]}), true),
        (tainted(node("a"), "own", "NoExecute"), json!({"tolerations": [{"key": "own", "value": "x"}]}), false),
        (tainted(node("a"), "own", "NoExecute"), json!({"tolerations": [{"key": "own"}]}), true),
        (tainted(node("a"), "own", "PreferNoSchedule"), json!({}), true),
        (tainted(node("a"), "node.kubernetes.io/unreachable", "NoExecute"), json!({}), true),
        (tainted(node("a"), "node.kubernetes.io/unreachable", "NoSchedule"), json!({}), false),
        (tainted(node("a"), "node.kubernetes.io/unschedulable", "NoSchedule"), json!({}), true),
    ];
    for (node, pod, takes) in table {
        assert_eq!(takes_speaker(&node, &pod), takes, "{node:?} {pod}");
    }
}

#[test]
fn a_node_is_parsed_from_its_json() {
    let read = Node::read(&json!({
        "metadata": {"name": "a", "labels": {"zone": "x"}, "annotations": {annotation::DRAIN: "now"}},
        "spec": {"unschedulable": true, "taints": [{"key": "k", "value": "v", "effect": "NoExecute"}]},
        "status": {"conditions": [{"type": "MemoryPressure", "status": "True"},
            {"type": "Ready", "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z"}]},
    }));
    assert!(read.is_ready && read.is_cordoned && read.is_leaving);
    assert_eq!(read.taints, [Taint { key: "k".to_owned(), value: "v".to_owned(), effect: "NoExecute".to_owned() }]);
    assert_eq!(read.since, "2026-01-01T00:00:00Z".parse().ok());
    let bare = Node::read(&json!({"metadata": {"name": "b"}}));
    assert!(!bare.is_ready && !bare.is_cordoned && !bare.is_leaving);
    let leaves = |marks: &str, value: &str| {
        Node::read(&json!({"metadata": {"name": "c", marks: {annotation::DRAIN: value}}})).is_leaving
    };
    assert!(leaves("annotations", "true") && leaves("labels", "true"));
    assert!(!leaves("annotations", "false") && !leaves("labels", "false"));
}

#[test]
fn ready_nodes_are_those_of_ready_endpoints_of_our_service() {
    let slice = |service: &str, endpoints: Value| json!({"metadata": {"labels": {label::SERVICE_NAME: service}}, "endpoints": endpoints});
    let ours = slice(
        crds::names::object::SPEAKERS_SERVICE,
        json!([
            {"nodeName": "a", "conditions": {"ready": true}},
            {"nodeName": "b", "conditions": {"ready": false}},
            {"nodeName": "c", "conditions": {}},
            {"conditions": {"ready": true}},
        ]),
    );
    let other = slice("web", json!([{"nodeName": "z", "conditions": {"ready": true}}]));
    assert_eq!(ready_nodes([&ours, &other]), names(&["a", "c"]));
}

#[test]
fn node_is_down_from_its_death_until_it_is_cordoned() {
    let declared = node("declared").or_dead(&names(&["declared"]));
    let noticed = tainted(Node { is_ready: false, ..node("noticed") }, "node.kubernetes.io/unreachable", "NoSchedule");
    let cordoned = Node { is_ready: false, is_cordoned: true, ..node("cordoned") };
    let fleet = simple(&[node("a"), declared, noticed, cordoned], &["a", "declared"]);
    assert_eq!(fleet.summary(), "1/1");
    assert_eq!(fleet.down, ["declared", "noticed"]);
}
