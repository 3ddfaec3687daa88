//! Passwords and sessions of BGP peers.

use super::*;
use k8s_openapi::ByteString;

const PASSWORDS: Name = SECRET.named("lbstack-bgp-passwords");
const SOURCE: Name = SECRET.named("tor");

fn encoded(password: &str) -> Value {
    json!(ByteString(password.as_bytes().to_vec()))
}

fn peer(name: &str, address: &str) -> Value {
    json!({"name": name, "myASN": 64500, "peerASN": 64501, "peerAddress": address})
}

/// A stack with the peer `inline`, whose password is in the stack, and the peer `named`, whose password is in a Secret.
fn with_passwords() -> Cluster {
    let mut cluster = Cluster::with_node();
    cluster.put(SOURCE, json!({"type": "kubernetes.io/basic-auth", "data": {"password": encoded("second-word")}}));
    let (mut inline, mut named) = (peer("inline", "192.0.2.253"), peer("named", "192.0.2.254"));
    inline["password"] = json!("first-word");
    named["passwordSecret"] = json!({"name": "tor"});
    cluster.set_spec(json!({"bgpPeers": [inline, named]}));
    cluster.start();
    cluster.settle();
    cluster
}

#[test]
fn passwords_reach_only_the_collected_secret_and_follow_their_source() {
    let mut cluster = with_passwords();
    let collected = cluster.get(PASSWORDS);
    assert_eq!(collected["data"], json!({"inline": encoded("first-word"), "named": encoded("second-word")}));
    let writes = cluster.take_stack_writes();
    let position = |name: &str| changes(&writes).iter().position(|write| write.ends_with(name)).unwrap();
    assert!(position("lbstack-bgp-passwords") < position("lbstack-configuration"), "{writes:?}");

    // Everything but the passwords themselves is independent of them, digests included.
    let public = |cluster: &Cluster| {
        let mut all = cluster.contents();
        all.remove(&SOURCE.target());
        all.insert(PASSWORDS.target(), cluster.get(PASSWORDS)["metadata"]["annotations"].clone());
        all.insert(STACK.target(), cluster.get(STACK)["status"]["configuration"].clone());
        all
    };
    let mut other = with_passwords();
    for (cluster, named, inline) in
        [(&mut cluster, "third-word", "fourth-word"), (&mut other, "fifth-word", "sixth-word")]
    {
        cluster.edit(SOURCE, |secret| secret["data"]["password"] = encoded(named));
        cluster.settle();
        assert_eq!(cluster.get(PASSWORDS)["data"]["named"], encoded(named));
        cluster.edit(STACK, |stack| stack["spec"]["bgpPeers"][0]["password"] = json!(inline));
        cluster.settle();
        assert_eq!(cluster.get(PASSWORDS)["data"]["inline"], encoded(inline));
    }
    assert_eq!(public(&cluster), public(&other));
    assert_eq!(cluster.configuration()["number"], 3, "each new password is a new configuration");
    let mut all = cluster.contents();
    all.get_mut(&STACK.target()).unwrap()["spec"] = Value::Null;
    assert!(!json!(Vec::from_iter(all.values())).to_string().contains("-word"));
}

#[test]
fn a_deleted_source_stalls_the_stack_and_the_passwords_survive_a_restart() {
    let mut cluster = with_passwords();
    let before = cluster.get(PASSWORDS)["data"].clone();
    cluster.remove(SOURCE);
    cluster.settle();
    assert_eq!(cluster.is("Stalled"), "True/ReferenceNotFound");
    cluster.start();
    cluster.settle();
    assert_eq!((&cluster.get(PASSWORDS)["data"], cluster.number()), (&before, 1));
}

#[test]
fn the_collected_secret_is_restored_and_shrinks_with_the_peers() {
    let mut cluster = with_passwords();
    cluster.remove(PASSWORDS);
    cluster.settle();
    assert!(cluster.has(PASSWORDS));
    cluster.edit(STACK, |stack| _ = stack["spec"]["bgpPeers"].as_array_mut().unwrap().pop());
    cluster.settle();
    assert_eq!(cluster.get(PASSWORDS)["data"], json!({"inline": encoded("first-word")}));
    cluster.set_spec(json!({"bgpPeers": [peer("inline", "192.0.2.253")]}));
    cluster.settle();
    assert!(!cluster.has(PASSWORDS) && cluster.has(SECRET));
}

fn report(cluster: &mut Cluster, session: &Value) {
    cluster.edit(SPEAKER, |speaker| speaker["status"]["bgp"] = json!({"sessions": [session]}));
}

#[test]
fn ready_follows_the_sessions_and_the_status_counts_them() {
    let mut cluster = Cluster::with_node();
    cluster.set_spec(json!({"bgpPeers": [peer("tor", "192.0.2.254")]}));
    cluster.start();
    cluster.settle();
    assert_eq!(cluster.is("Ready"), "Unknown/Progressing");

    report(&mut cluster, &json!({"peer": "tor", "state": "Established"}));
    cluster.run(secs(2));
    assert!(cluster.is_ready(), "{}", cluster.get(STACK)["status"]);
    assert_eq!(cluster.get(STACK)["status"]["summary"]["peers"], "1/1");

    report(&mut cluster, &json!({"peer": "tor", "state": "Idle", "lastError": "hold timer expired"}));
    cluster.run(secs(7));
    assert_eq!(cluster.is("Ready"), "False/PeersNotEstablished");
    let message = "0/1 BGP sessions are established; peer tor on node node: hold timer expired";
    assert_eq!(cluster.get(STACK)["status"]["conditions"][0]["message"], message);
    assert_eq!(cluster.get(STACK)["status"]["peers"], json!([{"name": "tor", "sessions": "0/1"}]));
}

#[test]
fn change_that_keeps_failing_exceeds_its_deadline_and_the_next_one_starts_again() {
    let mut cluster = Cluster::with_node();
    cluster.set_spec(json!({"bgpPeers": [peer("tor", "192.0.2.254")]}));
    cluster.start();
    let report = |cluster: &mut Cluster, state: &str| report(cluster, &json!({"peer": "tor", "state": state}));
    let has_been_ready = |cluster: &Cluster| {
        let stack = cluster.get(STACK);
        stack["status"]["lastReadyGeneration"] == stack["metadata"]["generation"]
    };
    cluster.settle();
    report(&mut cluster, "Established");
    cluster.run(secs(2));
    assert!(cluster.is_ready() && has_been_ready(&cluster));

    cluster.set_spec(json!({"bgpPeers": [peer("tor", "192.0.2.253")]}));
    cluster.settle();
    report(&mut cluster, "Idle");
    assert_eq!(cluster.is("Reconciling"), "True/Progressing");
    cluster.run(secs(30));
    assert_eq!(cluster.is("Reconciling"), "True/ProgressDeadlineExceeded");
    assert!(!cluster.is_ready() && !has_been_ready(&cluster));

    cluster.start();
    cluster.settle();
    assert_eq!(cluster.is("Reconciling"), "True/ProgressDeadlineExceeded", "after a restart");

    cluster.set_spec(json!({"bgpPeers": [peer("tor", "192.0.2.254")]}));
    cluster.settle();
    assert_eq!(cluster.is("Reconciling"), "True/Progressing", "the fix has inherited the failure");
    report(&mut cluster, "Established");
    cluster.run(secs(2));
    assert!(cluster.is_ready() && has_been_ready(&cluster));
}
