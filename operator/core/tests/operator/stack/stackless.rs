//! Tests for an operator without a stack or without a pod.

use super::*;

const CLASS: &str = "example.org/alone";

fn start_without_pod(cluster: &mut Cluster, class: &str) {
    cluster.setup.pod_name = None;
    class.clone_into(&mut cluster.setup.load_balancer_class);
    cluster.start();
}

/// The classes whose new Services get a condition. The empty one stands for none.
fn served_classes(cluster: &mut Cluster) -> Vec<&'static str> {
    let mut served = Vec::new();
    for class in ["", CLASS, "example.org/changed", "example.org/stack"] {
        cluster.put_service("probe", &[]);
        if !class.is_empty() {
            cluster.edit(service("probe"), |service| service["spec"]["loadBalancerClass"] = json!(class));
        }
        cluster.work();
        if !cluster.condition(service("probe"), "lbstack.dev/Allocated").is_null() {
            served.push(class);
        }
        cluster.remove(service("probe"));
    }
    served
}

#[test]
fn direct_pools_without_a_stack_use_the_class_flag() {
    let mut cluster = Cluster::with_node();
    cluster.remove(POD);
    start_without_pod(&mut cluster, CLASS);
    cluster.settle();
    assert_eq!(
        (cluster.number(), served_classes(&mut cluster)),
        (0, vec![CLASS]),
        "even without an active configuration"
    );
    cluster.put(POOL, direct_pool());
    cluster.settle();
    let active = cluster.configuration();
    assert_eq!(active["loadBalancerClass"], CLASS);
    assert_eq!(active["pools"][0]["name"], "a");
    assert_eq!(served_classes(&mut cluster), [CLASS]);
    assert!(!cluster.has(SET) && !cluster.has(SECRET), "speakers need a stack");
}

#[test]
fn a_changed_class_flag_counts_at_once_without_a_stack() {
    let mut cluster = Cluster::with_node();
    cluster.put(POOL, direct_pool());
    start_without_pod(&mut cluster, CLASS);
    cluster.settle();
    start_without_pod(&mut cluster, "example.org/changed");
    let started = cluster.now.instant;
    cluster.settle();
    assert_eq!(served_classes(&mut cluster), ["example.org/changed"]);
    assert!(cluster.now.instant - started < secs(30), "the adoption period has passed: nothing is proven");
}

#[test]
fn the_class_of_a_stack_counts_while_there_is_one() {
    let mut cluster = Cluster::with_node();
    cluster.put(POOL, direct_pool());
    start_without_pod(&mut cluster, CLASS);
    cluster.settle();
    let image = json!({"image": "registry.example.com/lbstack:1"});
    cluster.set_spec(json!({"loadBalancerClass": "example.org/stack", "speakers": image}));
    cluster.settle();
    assert_eq!(served_classes(&mut cluster), ["example.org/stack"]);
    cluster.set_spec(json!({"speakers": image, "onDeletion": "Clear"}));
    cluster.settle();
    assert_eq!(served_classes(&mut cluster), [""], "a stack that names none serves Services that name none");
    cluster.remove(STACK);
    cluster.run(secs(31));
    cluster.settle();
    assert_eq!(served_classes(&mut cluster), [CLASS]);
}

#[test]
fn an_invalid_first_stack_does_not_change_the_class() {
    let mut cluster = Cluster::with_node();
    cluster.set_spec(json!({"pools": [{"name": "a", "addresses": ["nonsense"]}]}));
    start_without_pod(&mut cluster, CLASS);
    cluster.put(OTHER_POOL, direct_pool());
    cluster.settle();
    assert_eq!(served_classes(&mut cluster), [CLASS]);
}

#[test]
fn a_deleted_stack_keeps_its_class_for_its_services() {
    let mut cluster = Cluster::with_node();
    let spec = json!({"loadBalancerClass": "example.org/stack", "onDeletion": "Clear", "pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}]});
    cluster.set_spec(spec);
    cluster.start();
    cluster.settle();
    cluster.remove(STACK);
    cluster.run(secs(31));
    cluster.settle();
    assert_eq!((cluster.number(), served_classes(&mut cluster)), (0, vec!["example.org/stack"]));
}

#[test]
fn without_a_pod_a_stack_with_no_image_is_stalled() {
    let mut cluster = Cluster::with_stack();
    cluster.remove(POD);
    start_without_pod(&mut cluster, "");
    cluster.settle();
    assert_eq!(cluster.is("Stalled"), "True/Incomplete");
    let text = cluster.get(STACK)["status"]["conditions"].to_string();
    assert!(text.contains("spec.speakers.image") && text.contains("POD_NAME"), "{text}");
    assert!(!cluster.has(SET) && !cluster.has(CONFIG));
    let mut spec = cluster.get(STACK)["spec"].clone();
    spec["speakers"] = json!({"image": "registry.example.com/lbstack:1"});
    cluster.set_spec(spec);
    cluster.settle();
    cluster.play_speakers();
    assert!(cluster.is_ready(), "{:?}", cluster.get(STACK)["status"]);
    let image = &cluster.get(SET)["spec"]["template"]["spec"]["containers"][0]["image"];
    assert_eq!(image, "registry.example.com/lbstack:1");
}

#[test]
fn a_pod_that_does_not_exist_is_named_with_the_flag_that_names_it() {
    let mut cluster = Cluster::with_stack();
    cluster.remove(POD);
    cluster.start();
    cluster.settle();
    let text = cluster.get(STACK)["status"].to_string();
    assert!(
        text.contains(&POD.target().name) && text.contains("POD_NAME") && text.contains("spec.speakers.image"),
        "{text}"
    );
}

#[test]
fn direct_pools_need_no_pod_to_take_an_image_from() {
    let mut cluster = Cluster::with_node();
    cluster.remove(POD);
    cluster.put(POOL, direct_pool());
    cluster.start();
    cluster.settle();
    assert_eq!(cluster.number(), 1);
}

fn direct_pool() -> Value {
    json!({"spec": {"addresses": ["198.51.100.0/28"]}})
}
