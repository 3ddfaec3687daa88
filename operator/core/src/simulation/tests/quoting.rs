//! Puts a long value into each place where a user can write one, and reads every message.

use super::*;
use crds::quote::{LINE, message};
use proptest::prelude::*;

/// Ends each long value, so no message may have it.
const END: &str = "@end@";

fn long_value() -> impl Strategy<Value = String> {
    let filler = prop::sample::select(vec!["q", "q ", "q\n", "\"q", "q-", "q/", "q\u{1}", "ä", "(q", "q: ", "q\\"]);
    (filler, 300..3000_usize).prop_map(|(filler, count)| filler.repeat(count) + END)
}

fn spec() -> Value {
    let selector =
        json!([{"matchLabels": {"a": "b"}, "matchExpressions": [{"key": "a", "operator": "In", "values": ["b"]}]}]);
    json!({
        "interval": "1m", "drainFor": "1m", "loadBalancerClass": "", "apiServer": {"addresses": ["192.0.2.200"]},
        "speakers": {"logLevel": "info", "metricsTLSSecret": "tls", "excludeInterfaces": ["^a$"]},
        "pools": [{
            "name": "lan", "addresses": ["192.0.2.0/28"], "exclude": ["192.0.2.9"],
            "reservations": [{"service": "a/b", "addresses": ["192.0.2.8"]}],
        }],
        "l2Advertisements": [{"name": "l2", "ipAddressPools": ["lan"], "interfacePatterns": ["^a$"], "nodeSelectors": selector}],
        "bgpAdvertisements": [{"name": "bgp", "peers": ["tor"], "communities": ["quiet"], "nodeSelectors": selector}],
        "bgpPeers": [{
            "name": "tor", "myASN": 1, "peerASN": 2, "peerAddress": "192.0.2.99", "sourceAddress": "192.0.2.98",
            "routerID": "192.0.2.97", "holdTime": "9s", "connectTime": "1s", "bfdProfile": "fast",
        }],
        "bfdProfiles": [{"name": "fast"}],
        "communities": [{"name": "quiet", "value": "1:1"}],
    })
}

/// The JSON pointer of each string.
fn places(value: &Value, path: &str) -> Vec<String> {
    match value {
        Value::String(_) => vec![path.to_owned()],
        Value::Array(list) => {
            list.iter().enumerate().flat_map(|(at, it)| places(it, &format!("{path}/{at}"))).collect()
        }
        Value::Object(map) => map.iter().flat_map(|(key, it)| places(it, &format!("{path}/{key}"))).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

/// The stack's entries as separate objects. Their names are valid, because the API server checks those.
fn separate(spec: &Value) -> Vec<Value> {
    let lists = [
        ("IPAddressPool", "pools", "lan"),
        ("L2Advertisement", "l2Advertisements", "l2"),
        ("BGPAdvertisement", "bgpAdvertisements", "bgp"),
        ("BGPPeer", "bgpPeers", "tor"),
    ];
    lists.map(|(kind, list, name)| json!({"kind": kind, "metadata": {"name": name}, "spec": spec[list][0]})).into()
}

/// A message quotes a value up to three times: in the field's path, as the value, and in the cause.
fn check(text: &str) -> Result<(), TestCaseError> {
    let shown = message(text, usize::MAX);
    prop_assert!(shown.len() <= 3 * LINE + 300 && !shown.contains(END), "{shown}");
    prop_assert_eq!(message(text, 1024), shown, "an event would lose a part");
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn error_of_the_configuration_quotes_at_most_a_line(value in long_value()) {
        let mut count = 0;
        for place in places(&spec(), "") {
            let mut spec = spec();
            *spec.pointer_mut(&place).unwrap() = value.clone().into();
            let stack = Stack::read(&json!({"metadata": {"name": "lb"}, "spec": spec}));
            let inline = evaluate(&[][..], Settings::default(), StackPresence::Here(&stack), None, None);
            let direct = evaluate(&separate(&spec)[..], Settings::default(), StackPresence::Gone, None, None);
            for error in inline.errors.iter().chain(direct.direct.iter().filter_map(|result| result.error.as_ref())) {
                check(&error.to_string())?;
                prop_assert!(error.to_string().ends_with(&error.why));
                count += 1;
            }
        }
        prop_assert!(count > 30);
    }

    #[test]
    fn condition_of_a_service_quotes_at_most_a_line(value in long_value(), has_address: bool) {
        let keys = [
            "lbstack.dev/address-pool", "lbstack.dev/loadBalancerIPs", "lbstack.dev/fast-failover",
            "metallb.io/allow-shared-ip", "kube-vip.io/loadbalancerIPs", "projectcalico.org/loadBalancerIPs",
        ];
        for key in keys {
            let mut facts = service(if has_address { "a" } else { "new" });
            facts.annotations = [(key, &*value), ("lbstack.dev/allow-shared-ip", "other")].map(|(key, value)| (key.to_owned(), value.to_owned())).into();
            let message = running().add_service(facts).unwrap().condition().unwrap().message;
            check(&message)?;
            prop_assert!(!message.contains('\n'));
        }
    }
}
