//! Tests for a stack or a stored configuration that disappears.

use super::*;

/// A stack with one Service, and a speaker that reports its interface.
fn running() -> Cluster {
    let mut cluster = Cluster::with_stack();
    cluster.report("node", json!({"member": member("192.0.2.0/24")}));
    cluster.put_service("shop", &["192.0.2.1"]);
    restart_without(&mut cluster, &[]);
    cluster.requests.clear();
    cluster
}

fn answering_on(interface: &str) -> Value {
    let advertisement = json!({"name": "lan", "interfaces": [interface]});
    json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}], "l2Advertisements": [advertisement]})
}

/// Deletes objects while no operator runs.
fn restart_without(cluster: &mut Cluster, objects: &[Name]) {
    cluster.kill();
    objects.iter().for_each(|name| cluster.remove(*name));
    cluster.start();
    cluster.settle();
}

#[test]
fn deleted_stack_keeps_its_configuration_and_speakers_across_a_restart() {
    let mut cluster = running();
    cluster.remove(STACK);
    cluster.run(secs(120));
    assert_eq!(cluster.event_count("NoStack"), 1);
    restart_without(&mut cluster, &[]);
    cluster.run(secs(120));
    assert_eq!((cluster.number(), changes(&cluster.take_stack_writes())), (1, vec![]));
}

#[test]
fn guard_evaluates_separate_objects_while_the_stack_is_gone() {
    let mut cluster = running();
    cluster.remove(STACK);
    cluster.run(secs(60));
    cluster.put(ADVERTISEMENT, json!({"metadata": {}, "spec": {"interfaces": ["eht0"]}}));
    cluster.settle();
    assert_eq!(cluster.number(), 1);
    cluster.edit(ADVERTISEMENT, |it| it["spec"]["interfaces"] = json!(["eth0"]));
    cluster.settle();
    assert_eq!(cluster.number(), 2);
}

#[test]
fn configuration_of_a_deleted_stack_ends_with_its_speakers() {
    let mut cluster = running();
    cluster.remove(STACK);
    cluster.remove(SET);
    cluster.run(secs(60));
    assert_eq!((cluster.number(), cluster.has(CONFIG), cluster.has(COPY)), (0, false, false));
}

#[test]
fn guard_evaluates_the_later_objects_of_the_commit_that_turns_it_off() {
    let mut cluster = running();
    cluster.edit(STACK, |stack| stack["spec"]["rollout"] = json!("Staged"));
    cluster.run(secs(1));
    cluster.put(ADVERTISEMENT, json!({"metadata": {}, "spec": {"interfaces": ["eht0"]}}));
    cluster.settle();
    assert_eq!((cluster.number(), cluster.is("Stalled")), (1, "True/WouldWithdraw".to_owned()));
}

#[test]
fn configuration_that_an_uninstall_has_left_holds_no_install_back() {
    let mut cluster = running();
    let spec = cluster.get(STACK)["spec"].clone();
    cluster.edit(STACK, |stack| stack["spec"]["requireApproval"] = json!(true));
    cluster.settle();
    cluster.kill();
    [STACK, SET].into_iter().for_each(|name| cluster.remove(name));

    cluster.set_spec(spec);
    cluster.start();
    cluster.settle();
    assert!(cluster.is_ready(), "{}", cluster.get(STACK)["status"]);
}

#[test]
fn deleted_daemonset_returns_and_approves_nothing() {
    let mut cluster = running();
    cluster.set_spec(answering_on("eht0"));
    cluster.settle();
    cluster.remove(SET);
    cluster.settle();
    assert_eq!((cluster.number(), cluster.is("Stalled")), (1, "True/WouldWithdraw".to_owned()));
    assert!(cluster.has(SET));
}

#[test]
fn new_leader_restores_the_accepted_speakers_while_a_commit_is_held_or_invalid() {
    for refused in [answering_on("eht0"), json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/42"]}]})] {
        let mut cluster = running();
        cluster.edit(STACK, |stack| stack["spec"]["speakers"] = json!({"logLevel": "debug"}));
        cluster.settle();
        let accepted = cluster.get(SET)["spec"].clone();
        cluster.set_spec(refused);
        cluster.settle();
        restart_without(&mut cluster, &[SET]);
        assert_eq!((&cluster.get(SET)["spec"], cluster.number()), (&accepted, 1));
    }
}

#[test]
fn hold_outlasts_the_interface_and_the_leader_and_ends_when_the_new_name_appears() {
    let mut cluster = running();
    cluster.set_spec(answering_on("lan0"));
    cluster.settle();
    cluster.report("node", json!({"member": {"rule": 1}}));
    restart_without(&mut cluster, &[]);
    assert_eq!((cluster.number(), cluster.is("Stalled")), (1, "True/WouldWithdraw".to_owned()));

    let mut renamed = member("192.0.2.0/24");
    renamed["interfaces"][0]["name"] = json!("lan0");
    cluster.report("node", json!({"member": renamed}));
    cluster.settle();
    assert_eq!(cluster.number(), 2);
    assert!(cluster.get(CONFIG)["data"]["held.json"].is_null());
}

#[test]
fn held_password_outlasts_its_session_until_git_has_another() {
    let with_password = |password: &str| {
        let peer = json!({"name": "tor", "myASN": 1, "peerASN": 2, "peerAddress": "192.0.2.254", "password": password});
        json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}], "bgpPeers": [peer]})
    };
    let session =
        |state| json!({"member": member("192.0.2.0/24"), "bgp": {"sessions": [{"peer": "tor", "state": state}]}});
    let mut cluster = running();
    cluster.set_spec(with_password("first"));
    cluster.settle();

    for (password, state, number) in [("secnod", "Established", 2), ("secnod", "Idle", 2), ("second", "Idle", 3)] {
        cluster.report("node", session(state));
        cluster.set_spec(with_password(password));
        cluster.run(secs(5));
        assert_eq!(cluster.number(), number, "{password} while {state}");
    }
}

#[test]
fn lost_configuration_returns_from_its_copy_and_the_commit_stays_held() {
    let mut cluster = running();
    cluster.set_spec(answering_on("eht0"));
    cluster.settle();
    let stored = cluster.get(CONFIG)["data"].clone();
    restart_without(&mut cluster, &[CONFIG]);
    assert_eq!(cluster.is("Stalled"), "True/WouldWithdraw");
    assert_eq!((&cluster.get(CONFIG)["data"], cluster.number()), (&stored, 1));

    cluster.set_spec(answering_on("eth0"));
    cluster.settle();
    assert_eq!((cluster.number(), cluster.is_ready()), (2, true));
}

#[test]
fn without_the_copy_only_the_last_stack_or_an_approved_one_becomes_active() {
    for is_reverted in [true, false] {
        let mut cluster = running();
        let (accepted, mut mistyped) = (cluster.get(STACK)["spec"].clone(), answering_on("eht0"));
        cluster.set_spec(mistyped.clone());
        cluster.settle();
        restart_without(&mut cluster, &[CONFIG, COPY]);
        assert_eq!(cluster.is("Stalled"), "True/ConfigurationLost");
        assert!(!cluster.has(CONFIG) && cluster.has(SET));

        let status = cluster.get(STACK)["status"].to_string();
        mistyped["approved"] = json!(status[status.find("change-").unwrap()..][..19]);
        cluster.set_spec(if is_reverted { accepted } else { mistyped });
        cluster.settle();
        assert_eq!((cluster.number(), cluster.is_ready()), (2, true));
    }
}
