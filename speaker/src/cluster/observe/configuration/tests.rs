use serde_json::{Value, json};
use speaker_core::view::{Labels, any_matches};

use super::*;
use crate::testing::document_with;

mod mistakes;
mod reach;

#[test]
fn a_pool_has_its_ranges_minus_exclusions_plus_draining_ranges() {
    let pool = read(json!({"pools": [{
        "name": "lan",
        "origin": "Stack",
        "spec": {"addresses": ["192.0.2.0/29"], "exclude": ["192.0.2.1", "192.0.2.6-192.0.2.7"]},
        "draining": ["198.51.100.9"],
    }]}))
    .facts
    .pools[0]
        .clone();
    let holds = |text: &str| pool.ranges.iter().any(|range| range.contains(text.parse().unwrap()));
    let expected = [(0, true), (1, false), (2, true), (5, true), (6, false), (7, false), (8, false)];
    for (host, inside) in expected {
        assert_eq!(holds(&format!("192.0.2.{host}")), inside, "192.0.2.{host}");
    }
    assert!(holds("198.51.100.9"));
    assert!(pool.advertise);
}

#[test]
fn a_silenced_pool_is_not_advertised() {
    let accepted = read(
        json!({"pools": [{"name": "p", "origin": "Stack", "spec": {"addresses": ["192.0.2.1"], "advertise": "None"}}]}),
    );
    assert!(!accepted.facts.pools[0].advertise);
}

#[test]
fn selectors_keep_their_meaning() {
    let accepted = configuration(&document_with(4, &json!({
        "interfaces": ["eth1"],
        "nodeSelectors": [
            {"matchLabels": {"rack": "1"}, "matchExpressions": [{"key": "gpu", "operator": "DoesNotExist"}]},
            {"matchExpressions": [{"key": "zone", "operator": "In", "values": ["a", "b"]}]},
        ],
        "serviceSelectors": [{"matchExpressions": [{"key": "tier", "operator": "NotIn", "values": ["back"]}, {"key": "app", "operator": "Exists"}]}],
        "preferredNodeSelectors": [{"weight": 40, "preference": {"matchLabels": {"fast": "yes"}}}],
    })))
    .unwrap();
    assert_eq!(accepted.facts.number, 4);
    assert_eq!(&*accepted.label_keys, ["app", "tier"]);
    let rule = &accepted.facts.l2_advertisements[0];
    let labels = |pairs: &[(&str, &str)]| pairs.iter().copied().collect::<Labels>();
    let nodes = |pairs| any_matches(&rule.node_selectors, &labels(pairs));
    assert!(nodes(&[("rack", "1")]) && nodes(&[("zone", "b"), ("gpu", "x")]));
    assert!(!nodes(&[("rack", "1"), ("gpu", "x")]) && !nodes(&[("zone", "c")]) && !nodes(&[]));
    let services = |pairs| any_matches(&rule.service_selectors, &labels(pairs));
    assert!(services(&[("app", "x")]) && !services(&[("app", "x"), ("tier", "back")]) && !services(&[]));
    assert_eq!(rule.preferred_nodes[0].weight, 40);
    assert_eq!(rule.interfaces.names(), ["eth1"]);
    assert!(!rule.implicit);
}

#[test]
fn the_error_names_the_unreadable_entry_and_its_object() {
    let refused = |content: Value| match configuration(&whole(content)) {
        Ok(accepted) => panic!("accepted: {accepted:?}"),
        Err(error) => error.to_string(),
    };
    let pool = |spec: Value| refused(json!({"pools": [{"name": "lan", "origin": "Stack", "spec": spec}]}));
    assert_eq!(
        pool(json!({"addresses": ["192.0.2.9-192.0.2.1"]})),
        "pool lan: addresses: in \"192.0.2.9-192.0.2.1\" the first address is after the last; write 192.0.2.1-192.0.2.9"
    );
    assert!(
        pool(json!({"addresses": ["192.0.2.1"], "exclude": ["x"]}))
            .starts_with("pool lan: exclude: \"x\" is neither a CIDR")
    );
    let rule = json!({"nodeSelectors": [{"matchExpressions": [{"key": "a", "operator": "Near"}]}]});
    let text = refused(json!({"l2Advertisements": [{"name": "lan", "origin": "Stack", "pools": [], "spec": rule}]}));
    assert!(text.starts_with("L2Advertisement lan: \"Near\" is not a selector operator"), "{text}");
    assert!(refused(json!({"speakers": {"excludeInterfaces": ["("]}})).contains("excludeInterfaces"));
    assert!(
        configuration("{")
            .unwrap_err()
            .to_string()
            .starts_with("the document does not match the schema of this release")
    );
}

#[test]
fn settings_reach_the_view() {
    let signals = json!({"taints": ["example.com/leaves"], "cordon": true});
    let accepted =
        read(json!({"speakers": {"ignoreExcludeLabel": true, "excludeInterfaces": ["^wg"], "drainOn": signals}}));
    assert_eq!(serde_json::to_value(&accepted.drain_on).unwrap(), signals);
    assert!(accepted.facts.settings.ignore_exclude_label);
    assert!(!accepted.facts.settings.interface_filter.admits("wg0"));
    assert!(accepted.facts.settings.interface_filter.admits("eth0"));
}

fn whole(mut content: Value) -> String {
    content["number"] = 1.into();
    content["digest"] = "".into();
    content.to_string()
}

fn read(content: Value) -> Accepted {
    configuration(&whole(content)).unwrap()
}
