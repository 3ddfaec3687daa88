//! Tests the parsers of `arping` and `ip neigh` output.

use super::*;

#[test]
fn arping_output_yields_each_mac_once() {
    let output = "ARPING 192.168.33.50 from 192.168.33.100 eth0\n\
        Unicast reply from 192.168.33.50 [02:33:00:00:00:15]  0.7ms\n\
        Unicast reply from 192.168.33.50 [02:33:00:00:00:16]  0.9ms\n\
        Unicast reply from 192.168.33.50 [02:33:00:00:00:15]  0.6ms\n\
        Sent 2 probes (2 broadcast(s))\nReceived 3 response(s)\n";
    assert_eq!(arping_answers(output), ["02:33:00:00:00:15", "02:33:00:00:00:16"]);
    assert!(arping_answers("Sent 2 probes (2 broadcast(s))\nReceived 0 response(s)\n").is_empty());
}

#[test]
fn neighbor_entry_parses_with_and_without_mac() {
    let known: Neighbor =
        serde_json::from_str(r#"{"dst":"192.168.33.50","lladdr":"02:33:00:00:00:15","state":["REACHABLE"]}"#).unwrap();
    assert_eq!((known.mac.as_deref(), known.state[0].as_str()), (Some("02:33:00:00:00:15"), "REACHABLE"));
    let incomplete: Neighbor = serde_json::from_str(r#"{"dst":"192.168.33.50","state":["INCOMPLETE"]}"#).unwrap();
    assert_eq!(incomplete.mac, None);
}
