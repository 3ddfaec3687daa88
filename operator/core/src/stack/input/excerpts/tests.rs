use super::*;

const STACK: &str = "LoadBalancerStack lbstack: ";
const ORIGIN: &str = "LoadBalancerStack lbstack: ConfigMap peers, key values.yaml: ";

#[test]
fn each_form_of_an_earlier_release_loses_its_excerpt_once() {
    let syntax = format!("{ORIGIN}is not readable as YAML: error: line 5 column 4: ");
    for (kept, excerpt) in [
        (&*syntax, "did not find expected key\n --> <input>:5:4\n  |\n4 |     password: hunter2\n; correct it"),
        (&syntax, "duplicate mapping key: hunter2…"),
        (ORIGIN, "bgpPeers[0].password hunter2: is not a field of a LoadBalancerStack's spec; correct or remove it"),
        (ORIGIN, "bgpPeers[0].password.hunter2: is not a fi…"),
        (ORIGIN, "bgpPeers[0].hunter2…"),
        (ORIGIN, "speakers.affinity.nodeAffinity: invalid type: string \"hunter2\", expected a map; correct it"),
        (&format!("{STACK}spec: cannot be read: "), "invalid type: integer `hunter2`, expected a string"),
        (&format!("{STACK}bgpPeers["), "tor password:hunter2].myASN: is required"),
        (&format!("{STACK}bgpPeers[tor].peerAddress: "), "\"192.0.2.1 hunter2\": is not a unicast address"),
        ("BGPPeer ", "tor password:hunter2: spec: the API server rejected the generated object"),
        ("BGPPeer tor: spec.vrf: ", r#""red\nhunter2": is odd"#),
        ("BGPPeer tor in ConfigMap config: spec: spec.vrf: Invalid value: ", r#""red password:hunter2": is odd"#),
        ("ConfigMap config: data.config: ", "hunter2 is unknown; check the indentation, or use one of peers"),
        ("lbstack ignores ", "password:hunter2"),
    ] {
        let (message, expected) = (format!("{kept}{excerpt}"), format!("{kept}{REMOVED}"));
        assert_eq!(remove(&message), expected);
        assert_eq!(remove(&expected), expected);
    }
}

#[test]
fn message_without_an_excerpt_stays_whole() {
    for message in [
        format!("{ORIGIN}bgpPeers[0].password: must be a string, not a number; correct it"),
        format!("{ORIGIN}suspend is in the values, but is only allowed in the stack itself: move it there"),
        format!("{STACK}ConfigMap peers, key values.yaml, line 5, column 4: is not valid YAML: unclosed quote"),
        format!("{STACK}spec.bgpPeers[tor].passwordSecret.name: \"bgp-password\": has no Secret of this name"),
        format!("{STACK}spec.bgpPeers[tor].password: is longer than 80 bytes; shorten it"),
        format!("{STACK}spec.pools[Home LAN].addresses[0]: \"192.0.2.1 - 192.0.2\": is no range"),
        "ConfigMap config: data.config: address-pools[lan].protocol: is missing or unknown; write layer2 or bgp"
            .to_owned(),
    ] {
        assert_eq!(remove(&message), message);
    }
}
