use serde_json::{Value, json};

use super::*;

fn content(peer: &Value, advertisement: &Value) -> Content {
    let profile = json!({
        "receiveInterval": 50, "transmitInterval": 60, "detectMultiplier": 4, "passiveMode": true, "minimumTtl": 250,
    });
    serde_json::from_value(json!({
        "bgpPeers": [{"name": "tor", "origin": "Stack", "spec": peer}],
        "bfdProfiles": [{"name": "fast", "origin": "Stack", "spec": profile}],
        "bgpAdvertisements": [{"name": "all", "origin": "Stack", "pools": ["lan"], "spec": advertisement}],
        "communities": [{"name": "no-export", "value": "65535:65281"}],
    }))
    .unwrap()
}

fn read_peer(spec: &Value) -> ConfiguredPeer {
    peers(&content(spec, &json!({}))).unwrap().remove(0)
}

#[test]
fn every_field_of_a_peer_and_its_bfd_profile_reaches_the_session() {
    let peer = read_peer(&json!({
        "myASN": 1, "localASN": 4_200_000_001_u32, "peerASN": 2, "peerAddress": "192.0.2.1", "peerPort": 1179,
        "sourceAddress": "192.0.2.9", "routerID": "10.0.0.1", "holdTime": "9s", "keepaliveTime": "2s", "connectTime": "1m",
        "passwordSecret": {"name": "lbstack-bgp-passwords"}, "bfdProfile": "fast", "enableGracefulRestart": true,
        "ebgpMultiHop": true, "ttlSecurity": 2, "vrf": "red", "dualStackAddressFamily": true,
        "bfdMultiHop": false, "bfdStrictMode": true,
        "nodeSelectors": [{"matchLabels": {"rack": "7"}}],
    }));
    let bfd = BfdProfile {
        receive_interval: Duration::from_millis(50),
        transmit_interval: Duration::from_millis(60),
        detect_multiplier: 4,
        passive: true,
        minimum_ttl: 250,
    };
    let config = PeerConfig {
        port: 1179,
        source_address: Some([192, 0, 2, 9].into()),
        router_id: Some([10, 0, 0, 1].into()),
        hold_time: Duration::from_secs(9),
        first_hold_time: None,
        keepalive_time: Some(Duration::from_secs(2)),
        connect_time: Some(Duration::from_secs(60)),
        bfd: Some(bfd),
        bfd_multihop: Some(false),
        bfd_strict: true,
        graceful_restart: true,
        multihop: true,
        ttl_security: Some(2),
        vrf: Some("red".to_owned()),
        dual_stack: true,
        ..PeerConfig::new("tor", 4_200_000_001, PeerAsn::Exactly(2), Target::Address([192, 0, 2, 1].into()))
    };
    let node_selectors = vec![Selector::match_labels([("rack", "7")])];
    assert_eq!(peer, ConfiguredPeer { config, node_selectors, needs_password: true });
}

#[test]
fn a_peer_is_found_by_address_interface_or_default_gateway() {
    let interface = || "eth1".to_owned();
    let link_local = Target::LinkLocal { address: "fe80::1".parse().unwrap(), interface: interface() };
    let cases = [
        (json!({"peerAddress": "fe80::1", "interface": "eth1"}), link_local),
        (json!({"interface": "eth1"}), Target::Unnumbered { interface: interface() }),
        (json!({"defaultGateway": "IPv6"}), Target::DefaultGateway(Family::V6)),
    ];
    for (mut spec, target) in cases {
        (spec["myASN"], spec["dynamicASN"]) = (json!(1), json!("external"));
        assert_eq!(read_peer(&spec).config, PeerConfig::new("tor", 1, PeerAsn::External, target));
    }
}

#[test]
fn the_hold_time_defaults_to_three_keepalives_and_may_be_zero() {
    for (field, value, offers) in [
        ("keepaliveTime", "5s", (15, 15)),
        ("holdTime", "0", (0, 0)),
        ("holdTime", "90s", (90, 90)),
        ("keepaliveTime", "0s", (9, 90)),
        ("connectTime", "5s", (9, 90)),
    ] {
        let peer = read_peer(&json!({"myASN": 1, "peerASN": 2, "peerAddress": "192.0.2.1", field: value}));
        assert_eq!((peer.config.first_offer(), peer.config.last_offer()), offers, "{field}: {value}");
    }
}

#[test]
fn every_field_of_an_advertisement_is_read_and_aliases_are_resolved() {
    let spec = json!({
        "aggregationLength": 24, "aggregationLengthV6": 64, "localPref": 200, "med": 0, "asPathPrepend": 3,
        "communities": ["no-export", "1:2", "large:1:2:3"], "peers": ["tor"], "weightByEndpoints": true,
        "nodeSelectors": [{"matchLabels": {"rack": "7"}}], "serviceSelectors": [{"matchLabels": {"tier": "edge"}}],
    });
    let expected = BgpAdvertisement {
        pools: vec!["lan".into()],
        node_selectors: vec![Selector::match_labels([("rack", "7")])],
        service_selectors: vec![Selector::match_labels([("tier", "edge")])],
        peers: vec!["tor".to_owned()],
        aggregation_length: 24,
        aggregation_length_v6: 64,
        local_pref: 200,
        med: Some(0),
        as_path_prepend: 3,
        communities: [0xffff_ff01, 0x0001_0002].into(),
        large_communities: [[1, 2, 3]].into(),
        weight_by_endpoints: true,
    };
    assert_eq!(advertisements(&content(&json!({}), &spec)).unwrap(), [expected]);
}

#[test]
fn an_unusable_value_is_named_with_its_object_and_field() {
    let error = advertisements(&content(&json!({}), &json!({"communities": ["1:70000"]}))).unwrap_err();
    assert!(error.to_string().starts_with(r#"BGPAdvertisement all: communities "1:70000" is not valid"#), "{error}");
}
