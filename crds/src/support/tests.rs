#![expect(deprecated, reason = "the released functions must keep working")]

use super::*;
use serde_json::json;

#[test]
fn echo_mode_is_reported_when_it_is_switched_on() {
    let spec = json!({
        "bgpPeers": [{"name": "tor", "myASN": 64500, "nodeSelectors": [{"matchLabels": {"a": "b"}}]}],
        "bfdProfiles": [{"name": "off", "echoMode": false}, {"name": "on", "echoMode": true}],
    });
    let reported = |path: &str| [NotYetSupported { path: path.to_owned(), is_on_the_wire: false }];
    assert_eq!(not_yet_supported("LoadBalancerStack", &spec), reported("bfdProfiles[1].echoMode"));
    assert_eq!(not_yet_supported("BFDProfile", &json!({"echoMode": true})), reported("echoMode"));
}

#[test]
fn empty_lists_and_implemented_fields_are_not_reported() {
    let spec = json!({
        "bgpPeers": [], "communities": [], "onRemoval": "Renumber", "drainFor": "1m",
        "pools": [{"name": "a", "paused": true, "serviceAllocation": {"quota": 2}}],
        "speakers": {"labels": {"any": "thing"}, "affinity": {"podAffinity": {}}, "ports": {"metrics": 1}},
    });
    assert_eq!(not_yet_supported("LoadBalancerStack", &spec), []);
}

#[test]
fn lookup_by_path_names_the_test_of_that_field() {
    assert_eq!(of("Speaker", "spec.nodeName"), Some(Support::Proven("e2e: idle_stack")));
    assert_eq!(of("BFDProfile", "spec.echoMode"), Some(Support::NotYetSupported(Effect::Elsewhere)));
    assert!(matches!(of("LoadBalancerStack", "spec.speakers.affinity"), Some(Support::Proven(_))));
    for (kind, path) in
        [("LoadBalancerStack", "spec.pools[].adresses[]"), ("BGPPeer", "spec.echoMode"), ("Pod", "spec.nodeName")]
    {
        assert_eq!(of(kind, path), None, "{kind} {path}");
    }
}
