use super::*;
use serde_json::json;

fn spec(value: Value) -> LoadBalancerStackSpec {
    serde_json::from_value(value).unwrap()
}

fn document(yaml: &str) -> Document<'_> {
    Document { origin: "ConfigMap values, key values.yaml".to_owned(), yaml }
}

fn merged(stack: Value, documents: &[&str]) -> Result<LoadBalancerStackSpec, Box<ValidationError>> {
    let documents: Vec<_> = documents.iter().map(|yaml| document(yaml)).collect();
    merge("LoadBalancerStack lbstack", &stack, &documents)
}

#[test]
fn a_spec_without_values_merges_to_itself() {
    let stack = json!({"interval": "5m", "pools": [{"name": "a", "addresses": ["192.0.2.0/24"], "autoAssign": false}]});
    assert_eq!(merged(stack.clone(), &[]).unwrap(), spec(stack));
}

#[test]
fn named_things_merge_by_name_and_the_spec_wins() {
    let stack = json!({"pools": [{"name": "a", "autoAssign": false}]});
    let values =
        "pools:\n- {name: b, addresses: [198.51.100.0/24]}\n- {name: a, addresses: [192.0.2.0/24], autoAssign: true}\n";
    let expected = json!({"pools": [
        {"name": "b", "addresses": ["198.51.100.0/24"]},
        {"name": "a", "addresses": ["192.0.2.0/24"], "autoAssign": false},
    ]});
    assert_eq!(merged(stack, &[values]).unwrap(), spec(expected));
}

#[test]
fn a_later_document_wins_over_an_earlier_one() {
    let merged = merged(json!({}), &["interval: 5m\ndrainFor: 9s\n", "interval: 7m\n"]).unwrap();
    assert_eq!((merged.interval.as_deref(), merged.drain_for.as_deref()), (Some("7m"), Some("9s")));
}

#[test]
fn a_list_of_plain_values_is_replaced_whole() {
    let stack = json!({"speakers": {"excludeInterfaces": ["^wg"]}});
    let merged = merged(stack, &["speakers: {excludeInterfaces: [^a, ^b], controlPlane: false}"]).unwrap();
    let speakers = merged.speakers.unwrap();
    assert_eq!((speakers.exclude_interfaces, speakers.control_plane), (vec!["^wg".to_owned()], Some(false)));
}

#[test]
fn an_empty_list_in_the_spec_overrides_one_in_the_values() {
    let stack = json!({"speakers": {"excludeInterfaces": []}});
    let merged = merged(stack, &["speakers: {excludeInterfaces: [^a]}"]).unwrap();
    assert_eq!(merged.speakers.unwrap().exclude_interfaces, [""; 0]);
}

#[test]
fn an_unknown_key_names_its_document_its_line_and_the_known_field() {
    let error = merged(json!({}), &["pools:\n- {name: a, adresses: [192.0.2.0/24]}\n"]).unwrap_err();
    assert_eq!(error.reason, Reason::UnknownField);
    assert_eq!(error.field, "ConfigMap values, key values.yaml, line 2, column 13: pools[0]");
    assert_eq!(error.why, "unknown field; did you mean addresses?");
}

#[test]
fn a_value_of_the_wrong_type_is_named() {
    let error = merged(json!({}), &["drainFor: [maybe]\n"]).unwrap_err();
    assert_eq!(error.reason, Reason::InvalidValue);
    assert!(error.to_string().contains("key values.yaml"), "{error}");
}

#[test]
fn values_from_and_suspend_are_rejected_in_values() {
    for values in ["valuesFrom: [{name: other}]\n", "suspend: true\n"] {
        let error = merged(json!({}), &[values]).unwrap_err();
        assert_eq!(error.reason, Reason::UnknownField);
        assert!(error.to_string().contains("move it there"), "{error}");
    }
}

#[test]
fn an_empty_document_changes_nothing() {
    assert_eq!(merged(json!({"interval": "5m"}), &["", "# nothing\n", "{}"]).unwrap(), spec(json!({"interval": "5m"})));
}

#[test]
fn a_document_that_is_not_a_map_is_rejected() {
    assert_eq!(merged(json!({}), &["- a\n- b\n"]).unwrap_err().reason, Reason::InvalidValue);
}

#[test]
fn a_type_error_names_its_path_and_does_not_quote_the_value() {
    for (values, expected) in [
        ("pools:\n- name: a\n  addresses:\n  -\n", "pools[0].addresses[0]: must be a string, not empty"),
        ("bgpPeers: [{name: tor, password: 271828}]", "bgpPeers[0].password: must be a string, not a number"),
        (
            "bgpPeers: [{name: tor, password:271828}]",
            "bgpPeers[0]: unknown field; put a colon and a space after password",
        ),
        ("bgpPeers: [{name: tor, password: {271828: 1}}]", "bgpPeers[0].password: cannot have fields"),
        ("bgpPeers:\n- name: tor\n    password:271828", "bgpPeers[0].name: seems to include another field"),
        ("speakers: {affinity: {nodeAffinity: '271828'}}", "speakers.affinity.nodeAffinity: invalid type"),
        ("bgpPeers: [{name: tor, myASN: -1}]", "bgpPeers[0].myASN: must be between 1 and 4294967295"),
        ("pools: [{addresses: [192.0.2.1]}]", "pools[0]: missing field `name`"),
        ("speakers: {affinity: {nodeAffinity: 7}}", "speakers.affinity.nodeAffinity: invalid type"),
    ] {
        let message = merged(json!({}), &[values]).unwrap_err().to_string();
        assert!(message.contains("key values.yaml, line "), "{message}");
        assert!(message.contains(&format!(": {expected}")) && !message.contains("271828"), "{message}");
    }
}

#[test]
fn an_empty_key_is_unset() {
    let values = "interval:\nbgpPeers:\nsuspend:\npools:\n- name: a\n  exclude:\nspeakers:\n  labels:\n    team:\n";
    let expected = json!({"interval": "5m", "pools": [{"name": "a"}], "speakers": {"labels": {}}});
    assert_eq!(merged(json!({}), &["interval: 5m", values]).unwrap(), spec(expected));
    assert_eq!(merged(json!({}), &["poolz:"]).unwrap_err().reason, Reason::UnknownField);
}

#[test]
fn dotted_as_number_in_values_is_refused_with_the_plain_one() {
    for (text, plain) in [("1.10", "65546"), ("65001.0", "4259905536"), ("'1.10'", "65546")] {
        let yaml = format!("drainFor: 1m\nbgpPeers: [{{name: tor, myASN: 64500, peerASN: {text}}}]");
        let error = merge("stack", &Value::Null, &[Document { origin: "values".to_owned(), yaml: &yaml }]).unwrap_err();
        assert_eq!(error.field, "values, line 2, column 38: bgpPeers[0].peerASN");
        assert!(error.why.ends_with(&format!("write it as {plain}")), "{error}");
    }
}

#[test]
fn documents_that_exceed_a_limit_only_together_are_refused() {
    let values = format!("speakers: {{excludeInterfaces: [&a a, {}]}}", ["*a"; 30_000].join(","));
    let error = merged(json!({}), &[values.as_str(); 4]).unwrap_err();
    assert!(error.why.contains("limit of 100000 keys and values in all"), "{error}");
}
