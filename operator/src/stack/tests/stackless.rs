//! Tests for an operator without a stack or without a pod.

use super::cluster::{play_speaker, set_spec};
use super::*;

const CLASS: &str = "example.org/alone";
const POD: &str = "/api/v1/namespaces/lb/pods/op-0";

#[tokio::test(start_paused = true)]
async fn direct_pools_without_a_stack_use_the_class_flag() {
    let api = cluster();
    api.remove(POD);
    let operator = Operator::without_pod(&api, CLASS).await;
    settle(&api).await;
    assert_eq!(
        (operator.number(), operator.class().as_deref()),
        (0, Some(CLASS)),
        "even without an active configuration"
    );
    api.put(POOL, direct_pool());
    settle(&api).await;
    let active = configuration(&api.get(CONFIG).unwrap());
    assert_eq!(active["loadBalancerClass"], CLASS);
    assert_eq!(active["pools"][0]["name"], "a");
    assert_eq!(operator.class().as_deref(), Some(CLASS));
    assert!(api.get(SET).is_none() && api.get(SECRET).is_none(), "speakers need a stack");
}

#[tokio::test(start_paused = true)]
async fn a_changed_class_flag_counts_at_once_without_a_stack() {
    let api = cluster();
    api.put(POOL, direct_pool());
    let operator = Operator::without_pod(&api, CLASS).await;
    settle(&api).await;
    operator.kill();
    let operator = Operator::without_pod(&api, "example.org/changed").await;
    let started = tokio::time::Instant::now();
    settle(&api).await;
    assert_eq!(operator.class().as_deref(), Some("example.org/changed"));
    assert!(started.elapsed() < Duration::from_secs(30), "the adoption period has passed: nothing is proven");
}

#[tokio::test(start_paused = true)]
async fn the_class_of_a_stack_counts_while_there_is_one() {
    let api = cluster();
    api.put(POOL, direct_pool());
    let operator = Operator::without_pod(&api, CLASS).await;
    settle(&api).await;
    let image = json!({"image": "registry.example.com/lbstack:1"});
    api.put(STACK, stack(json!({"loadBalancerClass": "example.org/stack", "speakers": image})));
    settle(&api).await;
    assert_eq!(operator.class().as_deref(), Some("example.org/stack"));
    set_spec(&api, json!({"speakers": image, "onDeletion": "Clear"}));
    settle(&api).await;
    assert_eq!(operator.class().as_deref(), Some(""), "a stack that names none serves Services that name none");
    api.remove(STACK);
    sleep(Duration::from_secs(31)).await;
    settle(&api).await;
    assert_eq!(operator.class().as_deref(), Some(CLASS));
}

#[tokio::test(start_paused = true)]
async fn an_invalid_first_stack_does_not_change_the_class() {
    let api = cluster();
    api.put(STACK, stack(json!({"pools": [{"name": "a", "addresses": ["nonsense"]}]})));
    let operator = Operator::without_pod(&api, CLASS).await;
    api.put(OTHER_POOL, direct_pool());
    settle(&api).await;
    assert_eq!(operator.class().as_deref(), Some(CLASS));
}

#[tokio::test(start_paused = true)]
async fn a_deleted_stack_keeps_its_class_for_its_services() {
    let api = cluster();
    let spec = json!({"loadBalancerClass": "example.org/stack", "onDeletion": "Clear", "pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}]});
    api.put(STACK, stack(spec));
    let operator = Operator::start(&api).await;
    settle(&api).await;
    api.remove(STACK);
    sleep(Duration::from_secs(31)).await;
    settle(&api).await;
    assert_eq!((operator.number(), operator.class().as_deref()), (0, Some("example.org/stack")));
}

#[tokio::test(start_paused = true)]
async fn without_a_pod_a_stack_with_no_image_is_stalled() {
    let api = with_stack();
    api.remove(POD);
    let _operator = Operator::without_pod(&api, "").await;
    settle(&api).await;
    assert_eq!(is(&api, "Stalled"), "True/Incomplete");
    let text = api.get(STACK).unwrap()["status"]["conditions"].to_string();
    assert!(text.contains("spec.speakers.image") && text.contains("POD_NAME"), "{text}");
    assert!(api.get(SET).is_none() && api.get(CONFIG).is_none());
    let mut spec = api.get(STACK).unwrap()["spec"].clone();
    spec["speakers"] = json!({"image": "registry.example.com/lbstack:1"});
    set_spec(&api, spec);
    settle(&api).await;
    play_speaker(&api);
    assert!(is_ready(&api), "{:?}", api.get(STACK).unwrap()["status"]);
    let image = &api.get(SET).unwrap()["spec"]["template"]["spec"]["containers"][0]["image"];
    assert_eq!(image, "registry.example.com/lbstack:1");
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_does_not_exist_is_named_with_the_flag_that_names_it() {
    let api = with_stack();
    api.remove(POD);
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    let text = api.get(STACK).unwrap()["status"].to_string();
    assert!(text.contains("op-0") && text.contains("POD_NAME") && text.contains("spec.speakers.image"), "{text}");
}

#[tokio::test(start_paused = true)]
async fn direct_pools_need_no_pod_to_take_an_image_from() {
    let api = cluster();
    api.remove(POD);
    api.put(POOL, direct_pool());
    let operator = Operator::start(&api).await;
    settle(&api).await;
    assert_eq!(operator.number(), 1);
}

fn direct_pool() -> Value {
    json!({"apiVersion": "lbstack.dev/v1alpha1", "kind": "IPAddressPool", "metadata": {},
        "spec": {"addresses": ["198.51.100.0/28"]}})
}
