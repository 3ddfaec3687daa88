//! Passwords and sessions of BGP peers.

use super::cluster::set_spec;
use super::*;
use k8s_openapi::ByteString;

const PASSWORDS: &str = "/api/v1/namespaces/lb/secrets/lbstack-bgp-passwords";
const SOURCE: &str = "/api/v1/namespaces/lb/secrets/tor";

fn encoded(password: &str) -> Value {
    json!(ByteString(password.as_bytes().to_vec()))
}

fn peer(name: &str, address: &str) -> Value {
    json!({"name": name, "myASN": 64500, "peerASN": 64501, "peerAddress": address})
}

/// A stack with the peer `inline`, whose password is in the stack, and the peer `named`, whose password is in a Secret.
async fn with_passwords() -> (Api, Operator) {
    let api = cluster();
    api.put(SOURCE, json!({"type": "kubernetes.io/basic-auth", "data": {"password": encoded("second-word")}}));
    let (mut inline, mut named) = (peer("inline", "192.0.2.253"), peer("named", "192.0.2.254"));
    inline["password"] = json!("first-word");
    named["passwordSecret"] = json!({"name": "tor"});
    api.put(STACK, stack(json!({"bgpPeers": [inline, named]})));
    let operator = Operator::start(&api).await;
    settle(&api).await;
    (api, operator)
}

#[tokio::test(start_paused = true)]
async fn passwords_reach_only_the_collected_secret_and_follow_their_source() {
    let (api, _operator) = with_passwords().await;
    let collected = api.get(PASSWORDS).unwrap();
    assert_eq!(collected["data"], json!({"inline": encoded("first-word"), "named": encoded("second-word")}));
    let writes = api.take_writes();
    let position = |name: &str| changes(&writes).iter().position(|write| write.ends_with(name)).unwrap();
    assert!(position("lbstack-bgp-passwords") < position("lbstack-configuration"), "{writes:?}");

    // Everything but the passwords themselves is independent of them, digests included.
    let public = |api: &Api| {
        let mut all = api.contents();
        all.retain(|path, _| {
            path != SOURCE && path != SECRET && !path.contains("/leases/") && !path.contains("/events/")
        });
        all.insert(PASSWORDS.to_owned(), api.get(PASSWORDS).unwrap()["metadata"]["annotations"].clone());
        all.insert(STACK.to_owned(), api.get(STACK).unwrap()["status"]["configuration"].clone());
        // The two operators read the wall clock at different moments.
        let conditions = all.values_mut().filter_map(|it| it.pointer_mut("/status/conditions")?.as_array_mut());
        conditions.flatten().for_each(|condition| condition["lastTransitionTime"] = Value::Null);
        all
    };
    let (other, _operator) = with_passwords().await;
    for (api, named, inline) in [(&api, "third-word", "fourth-word"), (&other, "fifth-word", "sixth-word")] {
        api.edit(SOURCE, |secret| secret["data"]["password"] = encoded(named));
        settle(api).await;
        assert_eq!(api.get(PASSWORDS).unwrap()["data"]["named"], encoded(named));
        api.edit(STACK, |stack| stack["spec"]["bgpPeers"][0]["password"] = json!(inline));
        settle(api).await;
        assert_eq!(api.get(PASSWORDS).unwrap()["data"]["inline"], encoded(inline));
    }
    assert_eq!(public(&api), public(&other));
    assert_eq!(configuration(&api.get(CONFIG).unwrap())["number"], 3, "each new password is a new configuration");
    let mut all = api.contents();
    all.get_mut(STACK).unwrap()["spec"] = Value::Null;
    assert!(!json!(all).to_string().contains("-word"));
}

#[tokio::test(start_paused = true)]
async fn a_deleted_source_stalls_the_stack_and_the_passwords_survive_a_restart() {
    let (api, operator) = with_passwords().await;
    let before = api.get(PASSWORDS).unwrap()["data"].clone();
    api.remove(SOURCE);
    settle(&api).await;
    assert_eq!(is(&api, "Stalled"), "True/ReferenceNotFound");
    operator.kill();
    let operator = Operator::start(&api).await;
    settle(&api).await;
    assert_eq!((&api.get(PASSWORDS).unwrap()["data"], operator.number()), (&before, 1));
}

#[tokio::test(start_paused = true)]
async fn the_collected_secret_is_restored_and_shrinks_with_the_peers() {
    let (api, _operator) = with_passwords().await;
    api.remove(PASSWORDS);
    settle(&api).await;
    assert!(api.get(PASSWORDS).is_some());
    api.edit(STACK, |stack| _ = stack["spec"]["bgpPeers"].as_array_mut().unwrap().pop());
    settle(&api).await;
    assert_eq!(api.get(PASSWORDS).unwrap()["data"], json!({"inline": encoded("first-word")}));
    set_spec(&api, json!({"bgpPeers": [peer("inline", "192.0.2.253")]}));
    settle(&api).await;
    assert!(api.get(PASSWORDS).is_none() && api.get(SECRET).is_some());
}

#[tokio::test(start_paused = true)]
async fn ready_follows_the_sessions_and_the_status_counts_them() {
    let api = cluster();
    api.put(STACK, stack(json!({"bgpPeers": [peer("tor", "192.0.2.254")]})));
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    assert_eq!(is(&api, "Ready"), "Unknown/Progressing");
    let report =
        |session: Value| api.edit(SPEAKER, |speaker| speaker["status"]["bgp"] = json!({"sessions": [session]}));
    let status = || api.get(STACK).unwrap()["status"].clone();

    report(json!({"peer": "tor", "state": "Established"}));
    sleep(Duration::from_secs(2)).await;
    assert!(is_ready(&api), "{}", status());
    assert_eq!(status()["summary"]["peers"], "1/1");

    report(json!({"peer": "tor", "state": "Idle", "lastError": "hold timer expired"}));
    sleep(Duration::from_secs(7)).await;
    assert_eq!(is(&api, "Ready"), "False/PeersNotEstablished");
    let message = "0/1 BGP sessions are established; peer tor on node node: hold timer expired";
    assert_eq!(status()["conditions"][0]["message"], message);
    assert_eq!(status()["peers"], json!([{"name": "tor", "sessions": "0/1"}]));
}

#[tokio::test(start_paused = true)]
async fn change_that_keeps_failing_exceeds_its_deadline_and_the_next_one_starts_again() {
    let api = cluster();
    api.put(STACK, stack(json!({"bgpPeers": [peer("tor", "192.0.2.254")]})));
    api.edit(CRD, |crd| crd["metadata"]["annotations"] = json!({annotation::CRD_NUMBER: "12"}));
    let operator = Operator::start(&api).await;
    let report = |state: &str| {
        let sessions = json!({"sessions": [{"peer": "tor", "state": state}]});
        api.edit(SPEAKER, |speaker| speaker["status"]["bgp"] = sessions.clone());
    };
    let has_been_ready = || {
        let stack = api.get(STACK).unwrap();
        stack["status"]["lastReadyGeneration"] == stack["metadata"]["generation"]
    };
    settle(&api).await;
    report("Established");
    sleep(Duration::from_secs(2)).await;
    assert!(is_ready(&api) && has_been_ready());

    set_spec(&api, json!({"bgpPeers": [peer("tor", "192.0.2.253")]}));
    settle(&api).await;
    report("Idle");
    assert_eq!(is(&api, "Reconciling"), "True/Progressing");
    sleep(Duration::from_secs(30)).await;
    assert_eq!(is(&api, "Reconciling"), "True/ProgressDeadlineExceeded");
    assert!(!is_ready(&api) && !has_been_ready());

    operator.kill();
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    assert_eq!(is(&api, "Reconciling"), "True/ProgressDeadlineExceeded", "after a restart");

    set_spec(&api, json!({"bgpPeers": [peer("tor", "192.0.2.254")]}));
    settle(&api).await;
    assert_eq!(is(&api, "Reconciling"), "True/Progressing", "the fix has inherited the failure");
    report("Established");
    sleep(Duration::from_secs(2)).await;
    assert!(is_ready(&api) && has_been_ready());
}
