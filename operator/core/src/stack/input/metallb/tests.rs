use super::*;

fn peer(spec: Value) -> Mapped {
    let manifest =
        json!({"apiVersion": "metallb.io/v1beta2", "kind": "BGPPeer", "metadata": {"name": "tor"}, "spec": spec});
    Mapped::read(&manifest).unwrap()
}

fn legacy(text: &str) -> Result<Vec<Mapped>, String> {
    let manifest = json!({"kind": "ConfigMap", "metadata": {"name": "config"}, "data": {"config": text}});
    legacy::ConfigMap::read(&manifest).unwrap().entries
}

#[test]
fn zeros_of_the_conversion_webhook_are_unset() {
    let written =
        json!({"myASN": 1, "peerASN": 2, "holdTime": "0s", "keepaliveTime": "0s", "routerID": "", "peerPort": 0});
    assert_eq!(peer(written).spec, peer(json!({"myASN": 1, "peerASN": 2})).spec);
    assert_eq!(peer(json!({"holdTime": "30s"})).spec["holdTime"], "30s");
}

#[test]
fn only_an_external_peer_keeps_multi_hop_and_none_gets_a_note() {
    let internal = peer(json!({"myASN": 1, "peerASN": 1, "ebgpMultiHop": true}));
    assert!(internal.spec["ebgpMultiHop"].is_null() && internal.note().is_none());
    let distant = peer(json!({"myASN": 1, "peerASN": 2, "ebgpMultiHop": true}));
    assert!(distant.spec["ebgpMultiHop"] == true && distant.note().is_none());
    assert_eq!(peer(json!({"myASN": 1, "peerASN": 2})).note(), None);
}

#[test]
fn field_that_only_lbstack_has_is_left_out() {
    let mapped = peer(json!({"myASN": 1, "optional": true}));
    assert!(mapped.spec["optional"].is_null());
    assert_eq!(mapped.unknown_fields, ["optional"]);
}

#[test]
fn legacy_document_becomes_objects() {
    let entries = legacy(
        "
peers:
- peer-address: 10.0.0.1
  peer-asn: 64501
  my-asn: 64500
  password: 1234
  node-selectors:
  - match-labels: {rack: 7}
    match-expressions: [{key: zone, operator: notin, values: [a, a]}]
- {peer-address: 10.0.0.1, peer-asn: 64501, my-asn: 64500}
bgp-communities: {no-advertise: '65535:65282'}
address-pools:
- {name: lan, protocol: layer2, addresses: [192.0.2.240/28], auto-assign: false}
- name: routed
  protocol: bgp
  addresses: [198.51.100.0/24]
  bgp-advertisements: [{localpref: 100, communities: [no-advertise]}, {aggregation-length: 24}]
",
    )
    .unwrap();

    let names = Vec::from_iter(entries.iter().map(|it| format!("{} {}", it.kind, it.name))).join(", ");
    let expected = "IPAddressPool lan, L2Advertisement lan, IPAddressPool routed, BGPAdvertisement routed, \
                    BGPAdvertisement routed-2, BGPPeer peer-10.0.0.1, BGPPeer peer-10.0.0.1-2, Community bgp-communities";
    assert_eq!(names, expected);
    assert!(entries.iter().all(|entry| entry.unknown_fields.is_empty()));
    assert_eq!(entries[0].spec["autoAssign"], false);
    assert_eq!((&entries[3].spec["localPref"], &entries[3].spec["ipAddressPools"]), (&json!(100), &json!(["routed"])));
    let selector = json!({"matchLabels": {"rack": "7"}, "matchExpressions": [{"key": "zone", "operator": "NotIn", "values": ["a"]}]});
    assert_eq!((&entries[5].spec["nodeSelectors"][0], &entries[5].spec["password"]), (&selector, &json!("1234")));
}

#[test]
fn unknown_field_of_a_legacy_entry_is_an_error_with_its_line_and_no_quotation() {
    for (line, words) in [("holdtime: 90s", "did you mean hold-time?"), ("hunter2: 1", "use one of")] {
        let error = legacy(&format!("peers:\n- peer-address: 10.0.0.1\n  {line}\n")).err().unwrap();
        assert!(error.starts_with("line 3, column 3: unknown field") && error.contains(words), "{error}");
        assert!(!error.contains("hunter2"), "{error}");
    }
}

#[test]
fn legacy_document_that_metallb_refuses_is_refused() {
    let pool = |fields: &str| format!("address-pools:\n- name: a\n  addresses: [192.0.2.0/28]\n{fields}");
    for (text, words) in [
        (pool("  protocol: bgp\n  bgp-advertisements:\n    communities: [no-export]"), "begin each entry with a dash"),
        (pool("  protocol: bgp\n  bgp-advertisement: [{}]"), "did you mean bgp-advertisements?"),
        (pool("  protocol: bgp\n  bgp-advertisements: [no-export]"), "must be a map"),
        (pool("  protocol: bgp\n  bgp-advertisements: [{localPref: 5}]"), "did you mean localpref?"),
        (pool("  protocol: bgp\n- {name: a, protocol: layer2}"), "has this name too"),
        (pool("  protocol: layer2\n  bgp-advertisements: [{}]"), "a layer2 pool has no bgp-advertisements"),
        ("peers: [{node-selectors: [{match-label: {rack: a}}]}]".to_owned(), "did you mean match-labels?"),
        ("peers: [{node-selectors: {match-labels: {rack: a}}}]".to_owned(), "must be a list"),
        ("bfd-profiles: [{name: fast}, {name: fast}]".to_owned(), "has this name too"),
    ] {
        let error = legacy(&text).err().unwrap_or_default();
        assert!(error.starts_with("line ") && error.contains(words), "{text}: {error}");
    }
}

#[test]
fn broken_legacy_document_is_an_error_that_quotes_no_password() {
    for (text, words) in [
        ("adress-pools: []", "line 1, column 1: unknown field, or a wrong indentation; did you mean address-pools?"),
        ("peers:\n- vrf: red\n    password:hunter2", "line 2, column 3: seems to include another field"),
        ("a: &a [1, 1, 1, 1]\nb: [*hunter2]", "line 2, column 5: is not valid YAML"),
        (&format!("peers: [{}]", ["1"; 100_000].join(",")), "exceeds the limit"),
        ("address-pools: {name: lan}", "must be a list"),
        ("address-pools: [{name: lan, protocol: arp}]", "write layer2 or bgp"),
        ("peers:\n- password: [hunter2", "is not valid YAML"),
    ] {
        let error = legacy(text).err().unwrap();
        assert!(error.contains(words) && !error.contains("hunter2"), "{error}");
    }
}

#[test]
fn controller_is_found_by_its_labels_or_its_image_until_it_has_ended() {
    let pod = |image: &str, labels: Value, phase: &str| json!({"metadata": {"labels": labels}, "spec": {"containers": [{"image": image}]}, "status": {"phase": phase}});
    assert!(is_controller(&pod("mirror/metallb/controller:v1", json!({}), "Pending")));
    assert!(is_controller(&pod("mirror/lb:v1", json!({"app": "metallb", "component": "controller"}), "Running")));
    assert!(!is_controller(&pod("mirror/metallb/speaker:v1", json!({"app": "metallb"}), "Running")));
    assert!(!is_controller(&pod("mirror/metallb/controller:v1", json!({}), "Failed")));
}
