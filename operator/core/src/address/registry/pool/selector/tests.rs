use super::*;
use kube::core::SelectorExt as _;
use std::collections::BTreeMap;

fn selector(json: &str) -> LabelSelector {
    serde_json::from_str(json).unwrap()
}

#[test]
fn every_operator_has_kubernetes_meaning_and_an_unknown_one_matches_nothing() {
    let labels = BTreeMap::from([("app".to_owned(), "web".to_owned())]);
    for (json, expected) in [
        ("{}", true),
        (r#"{"matchLabels":{"app":"web"}}"#, true),
        (r#"{"matchLabels":{"app":"db"}}"#, false),
        (r#"{"matchLabels":{"app":"web","tier":"x"}}"#, false),
        (r#"{"matchExpressions":[{"key":"app","operator":"In","values":["db","web"]}]}"#, true),
        (r#"{"matchExpressions":[{"key":"app","operator":"In","values":[]}]}"#, false),
        (r#"{"matchExpressions":[{"key":"app","operator":"NotIn","values":["web"]}]}"#, false),
        (r#"{"matchExpressions":[{"key":"tier","operator":"NotIn","values":["web"]}]}"#, true),
        (r#"{"matchExpressions":[{"key":"app","operator":"NotIn"}]}"#, true),
        (r#"{"matchExpressions":[{"key":"app","operator":"Exists"}]}"#, true),
        (r#"{"matchExpressions":[{"key":"tier","operator":"Exists"}]}"#, false),
        (r#"{"matchExpressions":[{"key":"tier","operator":"DoesNotExist"}]}"#, true),
        (r#"{"matchExpressions":[{"key":"app","operator":"Gt","values":["1"]}]}"#, false),
    ] {
        assert_eq!(compile(&[selector(json)]).iter().any(|selector| selector.matches(&labels)), expected, "{json}");
    }
}
