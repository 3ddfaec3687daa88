use super::*;
use crds::configuration::Accepted;
use serde_json::{Value, json};

/// Counts on the Nodes a, b and c, each in a rack of its own name. Node c is NotReady.
fn count(mut peer: Value, missing: &[&str], reported: Value) -> Sessions {
    (peer["myASN"], peer["peerASN"], peer["peerAddress"]) = (json!(64500), json!(64501), json!("192.0.2.254"));
    let peer = Accepted { name: "tor".to_owned(), spec: serde_json::from_value(peer).unwrap(), ..Accepted::default() };
    let nodes = ["a", "b", "c"].map(|name| Node::read(&json!({"metadata": {"name": name, "labels": {"rack": name}}})));
    let names = |names: &[&str]| names.iter().map(|&name| name.to_owned()).collect();
    let fleet = Fleet { wanted: names(&["a", "b"]), missing: names(missing), ..Fleet::default() };
    let content = Content { bgp_peers: vec![peer], ..Content::default() };
    Sessions::count(&content, &nodes, &fleet, &serde_json::from_value(reported).unwrap())
}

fn up() -> Value {
    json!([{"peer": "tor", "state": "Established", "lastError": "an old error"}])
}

fn refused() -> Value {
    json!([{"peer": "tor", "state": "Idle", "lastError": "connection refused"}])
}

#[test]
fn sessions_of_nodes_that_are_not_counted_are_not_wanted() {
    let sessions = count(json!({}), &[], json!({"a": up(), "b": up(), "c": refused()}));
    assert_eq!((sessions.summary().as_deref(), sessions.down(false)), (Some("2/2"), vec![]));
}

#[test]
fn a_session_that_is_down_is_described_with_peer_node_and_error() {
    let sessions = count(json!({}), &[], json!({"a": up(), "b": refused()}));
    assert_eq!(sessions.down(false), ["peer tor on node b: connection refused"]);
    assert_eq!(sessions.by_peer(), [PeerStatus { name: "tor".to_owned(), sessions: Some("1/2".to_owned()) }]);
}

#[test]
fn a_silent_or_unready_speaker_has_no_established_session() {
    assert_eq!(count(json!({}), &["a"], json!({"a": up()})).summary().as_deref(), Some("0/2"));
}

#[test]
fn only_nodes_that_the_peer_selects_are_wanted() {
    let in_rack =
        |rack: &str| count(json!({"nodeSelectors": [{"matchLabels": {"rack": rack}}]}), &[], json!({"a": up()}));
    assert_eq!(in_rack("a").summary().as_deref(), Some("1/1"));
    assert_eq!(in_rack("c").unused(), ["tor"]);
}

#[test]
fn optional_peers_are_counted_but_never_fail_the_stack() {
    let sessions = count(json!({"optional": true}), &[], json!({"a": up(), "b": refused()}));
    assert_eq!(sessions.summary().as_deref(), Some("1/2"));
    assert_eq!((sessions.down(false).len(), sessions.down(true).len()), (0, 1));
}

#[test]
fn equal_errors_appear_once_and_before_sessions_without_an_error() {
    let mut sessions = count(json!({}), &[], json!({"a": refused(), "b": refused()}));
    assert_eq!(sessions.down(false), ["peer tor on nodes a, b: connection refused"]);
    sessions.0.push(Peer { name: "spine".to_owned(), ..sessions.0[0].clone() });
    assert_eq!(sessions.down(false), ["peers tor, spine on nodes a, b: connection refused"]);
    assert_eq!(count(json!({}), &[], json!({"b": refused()})).down(false)[0], "peer tor on node b: connection refused");
}
