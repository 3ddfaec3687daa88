use serde_json::{Value, json};

use super::*;

#[test]
fn a_service_that_holds_addresses_is_read() {
    let facts = read_service(json!({
        "metadata": {"name": "shop", "namespace": "web", "labels": {"app": "shop", "tier": "front"}},
        "spec": {"type": "LoadBalancer", "externalTrafficPolicy": "Local", "loadBalancerClass": "example.com/x"},
        "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1", "ipMode": "VIP"}, {"ip": "2001:db8::1"}]}},
    }))
    .unwrap();
    assert_eq!(*facts.service.addresses, ["192.0.2.1".parse::<IpAddr>().unwrap(), "2001:db8::1".parse().unwrap()]);
    assert_eq!(facts.service.traffic_policy, TrafficPolicy::Local);
    assert_eq!(facts.class.as_deref(), Some("example.com/x"));
    assert_eq!(facts.service.labels.get("tier"), Some("front"));
    assert_eq!(facts.service.labels.get("app"), None, "no selector asks for it");
}

#[test]
fn annotation_selects_the_probed_ports_by_number_or_name() {
    let probed = |value: &str| {
        let ports = Vec::from_iter((1..=9).map(|port| json!({"name": format!("p{port}"), "port": port})));
        let facts = read_service(json!({
            "metadata": {"name": "x", "annotations": {annotation::REACHABILITY_PROBES: value}},
            "spec": {"type": "LoadBalancer", "ports": ports},
            "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}},
        }));
        facts.unwrap().service.probing.ports.to_vec()
    };
    assert_eq!(probed("True").len(), 8);
    for list in ["2,9", " p9, 2/TCP,", "2 P9 70000"] {
        assert_eq!(probed(list), [Port::Tcp(2), Port::Tcp(9)], "{list}");
    }
    for off in ["false", "off", "0", ""] {
        assert_eq!(probed(off), [], "{off}");
    }
}

#[test]
fn in_use_is_read_from_the_condition() {
    let in_use = |type_: &str, reason: &str| {
        let conditions =
            json!([{"type": "lbstack.dev/Allocated", "reason": "Allocated"}, {"type": type_, "reason": reason}]);
        let status = json!({"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}, "conditions": conditions});
        read_service(json!({"metadata": {"name": "x"}, "spec": {"type": "LoadBalancer"}, "status": status}))
            .unwrap()
            .service
            .in_use
    };
    assert!(in_use("lbstack.dev/Announced", "AddressInUse"));
    assert!(!in_use("lbstack.dev/Announced", "Announced"));
    assert!(!in_use("example.com/Announced", "AddressInUse"));
}

#[test]
fn rank_of_a_local_service_is_read_for_each_address() {
    let message = "192.0.2.1 from pool a, 2001:db8::1 from pool a; joined 2001:db8::1 as holder 2";
    let status = json!({
        "loadBalancer": {"ingress": [{"ip": "192.0.2.1"}, {"ip": "2001:db8::1"}]},
        "conditions": [{"type": "lbstack.dev/Allocated", "message": message}],
    });
    let spec = json!({"type": "LoadBalancer", "externalTrafficPolicy": "Local"});
    let facts = read_service(json!({"metadata": {"name": "x"}, "spec": spec, "status": status})).unwrap();
    assert_eq!(*facts.service.ranks, [("2001:db8::1".parse().unwrap(), 2)]);
}

#[test]
fn a_service_without_an_address_or_of_another_type_is_none() {
    let with = |type_: &str, ingress: Value| {
        read_service(json!({
            "metadata": {"name": "x", "namespace": "y"},
            "spec": {"type": type_},
            "status": {"loadBalancer": {"ingress": ingress}},
        }))
    };
    assert!(with("LoadBalancer", json!([{"ip": "192.0.2.1"}])).is_some());
    assert!(with("LoadBalancer", json!([])).is_none());
    assert!(with("LoadBalancer", json!([{"hostname": "lb.example.com"}])).is_none());
    assert!(with("LoadBalancer", json!([{"ip": "nonsense"}])).is_none());
    assert!(with("ClusterIP", json!([{"ip": "192.0.2.1"}])).is_none());
}

#[test]
fn a_slice_lists_the_nodes_with_usable_endpoints() {
    let endpoints = slice(
        &slice_of(json!([
            {"nodeName": "b", "addresses": ["10.0.0.1"], "conditions": {"ready": true}},
            {"nodeName": "a", "addresses": ["10.0.0.2"], "conditions": {"ready": false, "serving": true, "terminating": true}},
            {"nodeName": "c", "addresses": ["10.0.0.3"], "conditions": {"ready": false, "serving": false}},
            {"nodeName": "d", "addresses": ["10.0.0.4"]},
        ])),
        |name| NodeName::from(name),
    );
    assert_eq!(endpoints.nodes(), ["a", "b", "d"].map(NodeName::from));
}

#[test]
fn a_slice_without_endpoints_is_empty() {
    assert!(slice(&slice_of(Value::Null), |name| NodeName::from(name)).is_empty());
}

#[test]
fn an_endpoint_outside_the_cluster_counts() {
    let endpoints = slice(&slice_of(json!([{"addresses": ["10.0.0.1"]}])), |name| NodeName::from(name));
    assert!(endpoints.any_usable() && endpoints.nodes().is_empty());
}

#[test]
fn the_speakers_pods_are_ready_leaving_or_neither() {
    let pods = speaker_endpoints(
        &slice_of(json!([
            {"nodeName": "b", "conditions": {"ready": true, "serving": true, "terminating": false}, "targetRef": {"name": "b-1"}},
            {"nodeName": "a", "conditions": {"ready": false, "serving": true, "terminating": true}, "targetRef": {"name": "a-1"}},
            {"nodeName": "a", "conditions": {"ready": false, "serving": false, "terminating": false}, "targetRef": {"name": "a-2"}},
            // `publishNotReadyAddresses` would report a terminating pod as ready.
            {"nodeName": "c", "conditions": {"ready": true, "serving": true, "terminating": true}, "targetRef": {"name": "c-1"}},
            {"conditions": {"ready": true}},
        ])).endpoints.unwrap(),
        |name| NodeName::from(name),
    );
    let seen: Vec<_> = pods.iter().map(|pod| (pod.pod.as_deref().unwrap(), pod.ready, pod.leaving)).collect();
    assert_eq!(seen, [("a-1", false, true), ("a-2", false, false), ("b-1", true, false), ("c-1", false, true)]);
}

#[test]
fn a_node_is_read_with_labels_network_and_drain() {
    let read = |conditions: Value, annotations: Value| {
        let object = json!({
            "metadata": {"name": "a", "labels": {"rack": "7"}, "annotations": annotations},
            "status": {"conditions": conditions, "images": [{"names": ["x"]}]},
        });
        node(&serde_json::from_value(object).unwrap())
    };
    let quiet = read(
        json!([{"type": "Ready", "status": "True"}, {"type": "NetworkUnavailable", "status": "False"}]),
        json!({}),
    );
    assert_eq!(quiet.node.labels.get("rack"), Some("7"));
    assert!(!quiet.node.network_unavailable && !quiet.drain_signals.drain);
    let troubled = read(json!([{"type": "NetworkUnavailable", "status": "True"}]), json!({"lbstack.dev/drain": ""}));
    assert!(troubled.node.network_unavailable && troubled.drain_signals.drain);
    assert!(!read(json!([]), json!({"lbstack.dev/drain": "false"})).drain_signals.drain);
    let labelled = |value: &str| {
        let object = json!({"metadata": {"name": "a", "labels": {"lbstack.dev/drain": value}}});
        node(&serde_json::from_value(object).unwrap()).drain_signals.drain
    };
    assert!(labelled("true") && !labelled("false"));
}

#[test]
fn kubelet_has_the_port_that_its_node_names() {
    let read = |endpoints: Value| {
        let object = json!({"metadata": {"name": "a"}, "status": {"daemonEndpoints": endpoints}});
        node(&serde_json::from_value(object).unwrap()).node.kubelet_port
    };
    assert_eq!(read(json!({"kubeletEndpoint": {"Port": 11_250}})), Some(11_250));
    for port in [json!(0), json!(70_000), json!("x")] {
        assert_eq!(read(json!({"kubeletEndpoint": {"Port": port}})), None, "{port}");
    }
    assert_eq!(read(json!(null)), None);
}

#[test]
fn a_node_is_drained_by_its_annotation_and_by_the_signals_that_the_stack_names() {
    let read = |spec: Value, annotations: Value| {
        let object = json!({"metadata": {"name": "a", "annotations": annotations}, "spec": spec});
        node(&serde_json::from_value(object).unwrap())
    };
    let plain = read(json!({}), json!({}));
    let annotated = read(json!({}), json!({"lbstack.dev/drain": "true"}));
    let cordoned = read(json!({"unschedulable": true}), json!({}));
    let tainted = read(json!({"taints": [{"key": "example.com/leaves", "effect": "NoSchedule"}]}), json!({}));
    let of = |signals: DrainOn| {
        [&plain, &annotated, &cordoned, &tainted].map(|node| is_drained(&node.drain_signals, &signals))
    };
    assert_eq!(of(DrainOn::default()), [false, true, false, false]);
    assert_eq!(of(DrainOn { cordon: Some(true), taints: vec![] }), [false, true, true, false]);
    let taints = vec!["example.com/other".to_owned(), "example.com/leaves".to_owned()];
    assert_eq!(of(DrainOn { cordon: None, taints }), [false, true, false, true]);
}

#[test]
fn a_speaker_is_read_with_its_record_and_its_version() {
    let object = json!({
        "metadata": {"name": "a", "uid": "u-1", "generation": 3, "resourceVersion": "812"},
        "status": {"configuration": 9, "announcing": [{"address": "192.0.2.1"}], "member": {"rule": 1, "draining": true}},
    });
    let speaker = speaker(serde_json::from_value(object).unwrap());
    assert_eq!(speaker.identity, Identity { uid: "u-1".to_owned(), generation: Some(3), version: Some(812) });
    let record = speaker.record.unwrap();
    assert_eq!((record.configuration, record.draining), (9, true));
}

#[test]
fn established_sessions_of_a_speaker_are_read_with_their_families() {
    let sessions = json!([
        {"peer": "down", "state": "Connect"},
        {"peer": "ipv4", "state": "Established", "families": ["IPv4"]},
        {"peer": "dual", "state": "Established", "families": ["IPv4", "IPv6"]},
    ]);
    let object = json!({"metadata": {"name": "a"}, "status": {"bgp": {"sessions": sessions}}});
    let expected = [("ipv4".to_owned(), vec![Family::V4]), ("dual".to_owned(), Family::ALL.to_vec())];
    assert_eq!(speaker(serde_json::from_value(object).unwrap()).established, expected.into());
}

#[test]
fn a_speaker_without_a_status_has_no_record() {
    let object = json!({"metadata": {"name": "a"}, "status": {"observedGeneration": -1}});
    assert_eq!(speaker(serde_json::from_value(object).unwrap()).record, None);
}

fn read_service(object: Value) -> Option<ServiceFacts> {
    service(ServiceName::new("default", "x"), &serde_json::from_value(object).unwrap(), &["tier".to_owned()])
}

fn slice_of(endpoints: Value) -> SliceObject {
    serde_json::from_value(json!({"metadata": {"name": "x-1"}, "endpoints": endpoints, "addressType": "IPv4"})).unwrap()
}

fn read_holder(metadata: Value, conditions: Value) -> ServiceFacts {
    let status = json!({"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}, "conditions": conditions});
    read_service(json!({"metadata": metadata, "spec": {"type": "LoadBalancer"}, "status": status})).unwrap()
}

#[test]
fn the_annotation_and_ciliums_labels_make_endpoints_optional() {
    let cases = [
        (json!({"annotations": {"lbstack.dev/always-announce": "true"}}), true),
        (json!({"annotations": {"lbstack.dev/always-announce": "false"}}), false),
        (json!({"labels": {"io.cilium.gateway/owning-gateway": "edge"}}), true),
        (json!({"labels": {"cilium.io/ingress": "true"}}), true),
        (json!({}), false),
    ];
    for (metadata, expected) in cases {
        assert_eq!(read_holder(metadata.clone(), json!([])).service.always_announce, expected, "{metadata}");
    }
}

#[test]
fn an_address_is_in_service_once_lbstack_or_metallb_has_announced_it() {
    let announced = |status: &str| json!([{"type": "lbstack.dev/Announced", "status": status}]);
    assert!(read_holder(json!({}), announced("True")).in_service);
    assert!(!read_holder(json!({}), announced("False")).in_service);
    assert!(!read_holder(json!({}), json!([])).in_service);
    assert!(read_holder(json!({"annotations": {"metallb.io/ip-allocated-from-pool": "lan"}}), json!([])).in_service);
}

#[test]
fn a_slice_shows_ciliums_placeholder_and_the_ready_endpoints_of_a_node() {
    let read = |endpoints: Value| -> SliceObject {
        serde_json::from_value(json!({"metadata": {"name": "x"}, "endpoints": endpoints})).unwrap()
    };
    assert!(slice(&read(json!([{"addresses": ["192.192.192.192"]}])), |name| name.into()).is_placeholder());
    assert!(!slice(&read(json!([{"addresses": ["192.0.2.9"]}])), |name| name.into()).is_placeholder());
    let unready = json!({"nodeName": "a", "conditions": {"ready": false, "serving": true}});
    let pods = read(json!([{"nodeName": "a"}, {"nodeName": "a"}, {"nodeName": "b"}, unready]));
    assert_eq!(ready_on(&pods, &"a".into()), 2);
}

#[test]
fn network_unavailable_is_ignored_for_a_minute_except_on_a_new_node() {
    let now: Timestamp = "2026-01-01T00:10:00Z".parse().unwrap();
    let cases = [
        ("CalicoIsDown", json!("2026-01-01T00:09:50Z"), Some(50)),
        ("CalicoIsDown", json!("2026-01-01T00:08:00Z"), None),
        ("CalicoIsDown", Value::Null, None),
        ("NoRouteCreated", json!("2026-01-01T00:09:50Z"), None),
    ];
    for (reason, since, seconds) in cases {
        let condition =
            json!({"type": "NetworkUnavailable", "status": "True", "reason": reason, "lastTransitionTime": since});
        let node = serde_json::from_value(json!({"metadata": {}, "status": {"conditions": [condition]}})).unwrap();
        assert_eq!(network_grace(&node, now), seconds.map(Duration::from_secs), "{reason} since {since}");
    }
}

#[test]
fn service_whose_meaning_no_rule_can_keep_has_no_ports_to_translate() {
    let ports = |metadata: serde_json::Value, mut spec: serde_json::Value| {
        (spec["type"], spec["ports"]) = (json!("LoadBalancer"), json!([{"port": 53, "protocol": "UDP"}]));
        let status = json!({"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}});
        let object = serde_json::from_value(json!({"metadata": metadata, "spec": spec, "status": status})).unwrap();
        super::service(ServiceName::new("default", "x"), &object, &[]).unwrap().named_ports.len()
    };
    let annotated = |value| ports(json!({"annotations": {"lbstack.dev/fast-failover": value}}), json!({}));
    assert_eq!([" True", "false", "off"].map(annotated), [1, 0, 0]);
    assert_eq!(ports(json!({"labels": {"service.kubernetes.io/service-proxy-name": "other"}}), json!({})), 0);
    for (field, value, count) in [
        ("sessionAffinity", "None", 1),
        ("sessionAffinity", "ClientIP", 0),
        ("trafficDistribution", "PreferClose", 0),
        ("externalTrafficPolicy", "Local", 1),
    ] {
        assert_eq!(ports(json!({}), json!({field: value})), count, "{field}: {value}");
    }
}
