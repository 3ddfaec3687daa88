//! Tests for a stack or a stored configuration that disappears.

use super::cluster::set_spec;
use super::interrupted::event_count;
use super::*;
use operator_core::address::ServiceKey;

const ADVERTISEMENT: &str = "/apis/lbstack.dev/v1alpha1/namespaces/lb/l2advertisements/lan";

/// Starts an operator that knows of one Service, and lets it settle while the speaker reports its interface.
async fn start(api: &Api) -> Operator {
    let operator = Operator::start(api).await;
    let by_address = [("192.0.2.1".parse().unwrap(), vec![ServiceKey::new("web", "shop")])].into();
    operator.links.holdings.send_replace(Some(Arc::new(Holdings { by_address, ..Holdings::default() })));
    settle(api).await;
    operator
}

async fn running() -> (Api, Operator) {
    let api = with_stack();
    let interface = json!({"name": "eth0", "mac": "", "carrier": true, "subnets": ["192.0.2.0/24"]});
    let member = crds::speaker::MemberRecord {
        interfaces: vec![serde_json::from_value(interface).unwrap()],
        ..Default::default()
    };
    api.put(SPEAKER, json!({"status": {"member": member}}));
    let operator = start(&api).await;
    api.take_writes();
    (api, operator)
}

fn answering_on(interface: &str) -> Value {
    let advertisement = json!({"name": "lan", "interfaces": [interface]});
    json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}], "l2Advertisements": [advertisement]})
}

/// Deletes ConfigMaps while no operator runs.
async fn restart_without(api: &Api, operator: Operator, config_maps: &[&str]) -> Operator {
    operator.kill();
    config_maps.iter().for_each(|path| api.remove(path));
    start(api).await
}

#[tokio::test(start_paused = true)]
async fn deleted_stack_keeps_its_configuration_and_speakers_across_a_restart() {
    let (api, operator) = running().await;
    api.remove(STACK);
    sleep(Duration::from_secs(120)).await;
    assert_eq!(event_count(&api, "NoStack"), 1);
    let operator = restart_without(&api, operator, &[]).await;
    sleep(Duration::from_secs(120)).await;
    assert_eq!((operator.number(), changes(&api.take_writes())), (1, vec![]));
}

#[tokio::test(start_paused = true)]
async fn guard_evaluates_separate_objects_while_the_stack_is_gone() {
    let (api, operator) = running().await;
    api.remove(STACK);
    sleep(Duration::from_secs(60)).await;
    api.put(ADVERTISEMENT, json!({"metadata": {}, "spec": {"interfaces": ["eht0"]}}));
    settle(&api).await;
    assert_eq!(operator.number(), 1);
    api.edit(ADVERTISEMENT, |it| it["spec"]["interfaces"] = json!(["eth0"]));
    settle(&api).await;
    assert_eq!(operator.number(), 2);
}

#[tokio::test(start_paused = true)]
async fn configuration_of_a_deleted_stack_ends_with_its_speakers() {
    let (api, operator) = running().await;
    api.remove(STACK);
    api.remove(SET);
    sleep(Duration::from_secs(60)).await;
    assert_eq!((operator.number(), api.get(CONFIG), api.get(COPY)), (0, None, None));
}

#[tokio::test(start_paused = true)]
async fn guard_evaluates_the_later_objects_of_the_commit_that_turns_it_off() {
    let (api, operator) = running().await;
    api.edit(STACK, |stack| stack["spec"]["rollout"] = json!("Staged"));
    sleep(Duration::from_secs(1)).await;
    api.put(ADVERTISEMENT, json!({"metadata": {}, "spec": {"interfaces": ["eht0"]}}));
    settle(&api).await;
    assert_eq!((operator.number(), is(&api, "Stalled")), (1, "True/WouldWithdraw".to_owned()));
}

#[tokio::test(start_paused = true)]
async fn configuration_that_an_uninstall_has_left_holds_no_install_back() {
    let (api, operator) = running().await;
    let spec = api.get(STACK).unwrap()["spec"].clone();
    api.edit(STACK, |stack| stack["spec"]["requireApproval"] = json!(true));
    settle(&api).await;
    operator.kill();
    [STACK, SET].into_iter().for_each(|path| api.remove(path));

    api.put(STACK, stack(spec));
    let _operator = start(&api).await;
    assert!(is_ready(&api), "{}", api.get(STACK).unwrap()["status"]);
}

#[tokio::test(start_paused = true)]
async fn deleted_daemonset_returns_and_approves_nothing() {
    let (api, operator) = running().await;
    set_spec(&api, answering_on("eht0"));
    settle(&api).await;
    api.remove(SET);
    settle(&api).await;
    assert_eq!((operator.number(), is(&api, "Stalled")), (1, "True/WouldWithdraw".to_owned()));
    assert!(api.get(SET).is_some());
}

#[tokio::test(start_paused = true)]
async fn lost_configuration_returns_from_its_copy_and_the_commit_stays_held() {
    let (api, operator) = running().await;
    let stored = api.get(CONFIG).unwrap()["data"].clone();
    set_spec(&api, answering_on("eht0"));
    settle(&api).await;
    let operator = restart_without(&api, operator, &[CONFIG]).await;
    assert_eq!(is(&api, "Stalled"), "True/WouldWithdraw");
    assert_eq!(api.get(CONFIG).unwrap()["data"], stored);

    set_spec(&api, answering_on("eth0"));
    settle(&api).await;
    assert_eq!((operator.number(), is_ready(&api)), (2, true));
}

#[tokio::test(start_paused = true)]
async fn without_the_copy_only_the_last_stack_or_an_approved_one_becomes_active() {
    for is_reverted in [true, false] {
        let (api, operator) = running().await;
        let (accepted, mut mistyped) = (api.get(STACK).unwrap()["spec"].clone(), answering_on("eht0"));
        set_spec(&api, mistyped.clone());
        settle(&api).await;
        operator.kill();
        [CONFIG, COPY].into_iter().for_each(|path| api.remove(path));
        // Without a configuration, the allocator reports no holders.
        let operator = Operator::start(&api).await;
        settle(&api).await;
        assert_eq!(is(&api, "Stalled"), "True/ConfigurationLost");
        assert!(api.get(CONFIG).is_none() && api.get(SET).is_some());

        let status = api.get(STACK).unwrap()["status"].to_string();
        mistyped["approved"] = json!(status[status.find("change-").unwrap()..][..19]);
        set_spec(&api, if is_reverted { accepted } else { mistyped });
        settle(&api).await;
        assert_eq!((operator.number(), is_ready(&api)), (2, true));
    }
}
