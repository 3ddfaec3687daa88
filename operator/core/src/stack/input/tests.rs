//! No result of an evaluation has a password, whatever typo is near it.

use self::damage::{config, damaged, leaks, maps, nested};
use super::manifests::Stack;
use crate::stack::configuration::{Evaluation, Settings, StackPresence, evaluate};
use proptest::prelude::*;
use serde_json::{Value, json};

#[path = "../../../../../tests/support/damage.rs"]
mod damage;

const NUMBERS: [(&str, &str); 2] = [("myASN", "64500"), ("peerASN", "64501")];

/// All that goes into a status, an event, a log or the configuration.
fn outputs(spec: &Value, manifests: &[Value]) -> String {
    let stack = Stack::read(&json!({"metadata": {"name": "main"}, "spec": spec}));
    let Evaluation { spec: _, content, errors, warnings, direct, passwords, metallb, hold: _ } =
        evaluate(manifests, Settings::default(), StackPresence::Here(&stack), None, None);
    format!("{errors:?} {warnings:?} {direct:?} {metallb:?} {passwords:?} {content:?}")
}

fn config_map(name: &str, key: &str, text: &str) -> Value {
    json!({"kind": "ConfigMap", "metadata": {"name": name}, "data": {key: text}})
}

/// A peer whose password is indented like the labels of its selector.
fn among_labels(start: &str) -> Vec<String> {
    let labels = maps(("rack", "a"), &[]);
    labels.iter().take(3).map(|labels| nested(&format!("{start}:\n    HERE"), labels)).collect()
}

fn specs() -> Vec<String> {
    let after_name = maps(("name", "tor"), &[("peerAddress", "192.0.2.1"), NUMBERS[0], NUMBERS[1]]);
    let after_address = maps(("peerAddress", "192.0.2.1"), &[("name", "tor"), NUMBERS[0], NUMBERS[1]]);
    let template = "pools:\n- name: lan\n  addresses: [192.0.2.16/28]\nbgpPeers:\n- HERE\n";
    let in_selector =
        among_labels("name: tor\npeerAddress: 192.0.2.1\nmyASN: 1\npeerASN: 2\nnodeSelectors:\n- matchLabels");
    after_name.iter().chain(&after_address).chain(&in_selector).map(|peer| nested(template, peer)).collect()
}

fn legacy_documents() -> Vec<String> {
    let peers = maps(("peer-address", "192.0.2.1"), &[("my-asn", "64500"), ("peer-asn", "64501")]);
    let template = "address-pools:\n- name: lan\n  protocol: bgp\n  addresses: [192.0.2.16/28]\npeers:\n- HERE\n";
    let in_selector = among_labels("peer-address: 192.0.2.1\nmy-asn: 1\npeer-asn: 2\nnode-selectors:\n- match-labels");
    peers.iter().chain(&in_selector).map(|peer| nested(template, peer)).collect()
}

/// What kubectl would send. It refuses malformed YAML itself.
fn sent(text: &str) -> Value {
    serde_yaml::from_str(text).unwrap_or_default()
}

#[test]
fn undamaged_texts_give_a_peer() {
    let values = [config_map("values", "values.yaml", &specs()[0])];
    assert!(outputs(&json!({"valuesFrom": [{"name": "values"}]}), &values).contains(r#"{"tor": <password>}"#));
    let legacy = [config_map("config", "config", &legacy_documents()[0])];
    assert!(outputs(&json!({"metallbObjects": true}), &legacy).contains(r#"{"peer-192.0.2.1": <password>}"#));
}

proptest! {
    #![proptest_config(config(1500))]

    #[test]
    fn damaged_values_or_stack_show_no_password(text in damaged(specs())) {
        let values = [config_map("values", "values.yaml", &text)];
        let output = outputs(&json!({"valuesFrom": [{"name": "values"}]}), &values) + &outputs(&sent(&text), &[]);
        prop_assert!(!leaks(&output), "{text}\n{output}");
    }

    #[test]
    fn damaged_config_map_of_metallb_shows_no_password(text in damaged(legacy_documents())) {
        let output = outputs(&json!({"metallbObjects": true}), &[config_map("config", "config", &text)]);
        prop_assert!(!leaks(&output), "{text}\n{output}");
    }

    #[test]
    fn damaged_peer_object_shows_no_password(text in damaged(maps(("peerAddress", "192.0.2.1"), &NUMBERS))) {
        for api_version in ["lbstack.dev/v1alpha1", "metallb.io/v1beta2"] {
            let peer =
                json!({"apiVersion": api_version, "kind": "BGPPeer", "metadata": {"name": "tor"}, "spec": sent(&text)});
            let output = outputs(&json!({"metallbObjects": true}), &[peer]);
            prop_assert!(!leaks(&output), "{text}\n{output}");
        }
    }
}
