//! Tests for half-applied commits, lost responses and objects that change owner.

use super::cluster::set_spec;
use super::*;
use operator_core::address::ServiceKey;

fn pools(api: &Api) -> Value {
    configuration(&api.get(CONFIG).unwrap())["pools"].clone()
}

/// A stack with `onRemoval: Renumber`, and a Service that holds an address of its pool `a`.
async fn renumbering() -> (Api, Operator) {
    let api = cluster();
    let spec = json!({"onRemoval": "Renumber", "pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}]});
    api.put(STACK, stack(spec));
    let operator = Operator::start(&api).await;
    settle(&api).await;
    let by_address = [("192.0.2.1".parse().unwrap(), vec![ServiceKey::new("web", "shop")])].into();
    operator.links.holdings.send_replace(Some(Arc::new(Holdings { by_address, ..Holdings::default() })));
    settle(&api).await;
    (api, operator)
}

#[tokio::test(start_paused = true)]
async fn a_change_that_takes_addresses_waits_two_seconds_for_the_rest_of_its_commit() {
    let (api, operator) = renumbering().await;
    let before = operator.number();
    let spec = |name: &str| json!({"onRemoval": "Renumber", "pools": [{"name": name, "addresses": ["192.0.2.0/28"]}]});
    set_spec(&api, json!({"onRemoval": "Renumber"}));
    sleep(Duration::from_millis(1_500)).await;
    assert_eq!(operator.number(), before);
    set_spec(&api, spec("b"));
    settle(&api).await;
    assert_eq!(
        (operator.number(), &pools(&api)[0]["name"]),
        (before + 1, &json!("b")),
        "nobody lost anything in between"
    );
    set_spec(&api, json!({"onRemoval": "Renumber"}));
    settle(&api).await;
    assert_eq!(operator.number(), before + 2, "a change that persists becomes active");
    assert_eq!(pools(&api)[0]["draining"], json!(["192.0.2.1"]));
}

#[tokio::test(start_paused = true)]
async fn pool_overwritten_by_a_user_becomes_theirs_when_the_stack_drops_it() {
    let (api, _operator) = renumbering().await;
    api.edit(POOL, |pool| pool["metadata"]["annotations"][annotation::LAST_APPLIED] = json!("{}"));
    settle(&api).await;
    assert_eq!(api.get(POOL).unwrap()["metadata"]["labels"][label::MANAGED_BY], label::MANAGED_BY_OPERATOR);
    set_spec(&api, json!({"onRemoval": "Renumber"}));
    settle(&api).await;
    let pool = api.get(POOL).expect("it is not removed");
    assert_eq!(pool["metadata"]["labels"][label::MANAGED_BY], Value::Null);
    assert_eq!((&pools(&api)[0]["origin"], &pools(&api)[0]["draining"]), (&json!("Direct"), &Value::Null));
    set_spec(&api, json!({"pools": [{"name": "b", "addresses": ["198.51.100.0/28"]}]}));
    settle(&api).await;
    assert!(api.get(POOL).is_some());
}

#[tokio::test(start_paused = true)]
async fn a_secret_created_with_a_lost_response_is_found() {
    let api = with_stack();
    api.lose("POST secrets");
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    assert!(api.get(SECRET).is_some());
    assert!(is_ready(&api), "{:?}", api.get(STACK).unwrap()["status"]);
}

#[tokio::test(start_paused = true)]
async fn deleted_stack_is_removed_completely_despite_a_failed_request() {
    for lost in ["DELETE daemonsets", "customresourcedefinitions/loadbalancerstacks"] {
        let api = with_stack();
        api.edit(STACK, |stack| stack["spec"]["onDeletion"] = json!("Clear"));
        let operator = Operator::start(&api).await;
        settle(&api).await;
        api.remove(STACK);
        sleep(Duration::from_secs(29)).await;
        if lost.starts_with("DELETE") {
            api.refuse(lost, 500);
            sleep(Duration::from_secs(3)).await;
            api.refuse_nothing();
        } else {
            api.lose(lost);
        }
        sleep(Duration::from_secs(10)).await;
        assert_eq!((operator.number(), api.get(SET), api.get(CONFIG)), (0, None, None), "{lost}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_name_conflict_blocks_neither_direct_objects_nor_the_previous_stack() {
    let api = with_stack();
    let operator = Operator::start(&api).await;
    settle(&api).await;
    api.put(OTHER_POOL, json!({"metadata": {}, "spec": {"addresses": ["198.51.100.0/28"]}}));
    settle(&api).await;
    let number = operator.number();
    set_spec(&api, json!({"pools": [{"name": "b", "addresses": ["203.0.113.0/28"]}]}));
    settle(&api).await;
    assert_eq!((is(&api, "Stalled").as_str(), operator.number()), ("True/NameTaken", number));
    api.remove(SET);
    api.put(&OTHER_POOL.replace("/b", "/third"), json!({"metadata": {}, "spec": {"addresses": ["192.0.2.128/28"]}}));
    settle(&api).await;
    assert!(api.get(SET).is_some(), "the speakers are back");
    let names: Vec<_> = pools(&api).as_array().unwrap().iter().map(|pool| pool["name"].clone()).collect();
    assert_eq!(names, ["a", "b", "third"]);
    assert_eq!(is(&api, "Stalled"), "True/NameTaken");
}

/// The number of events with this reason.
pub(super) fn event_count(api: &Api, reason: &str) -> usize {
    let events = api.contents().into_iter().filter(|(path, _)| path.contains("/events/"));
    events.filter(|(_, event)| event["reason"] == reason).count()
}

#[tokio::test(start_paused = true)]
async fn a_status_write_with_a_lost_response_emits_its_event_once() {
    let api = with_stack();
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    api.lose("loadbalancerstacks/main/status");
    set_spec(&api, json!({"pools": [{"name": "a", "addresses": ["nonsense"]}]}));
    settle(&api).await;
    let stalled = is(&api, "Stalled");
    let reason = stalled.strip_prefix("True/").unwrap_or_else(|| panic!("{stalled}"));
    assert_eq!(event_count(&api, reason), 1);
}
