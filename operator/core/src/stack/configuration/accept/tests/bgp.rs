//! Peers, BGP advertisements, BFD profiles and aliases.

use super::*;
use crate::stack::input::password::Password;
use crds::names::object::BGP_PASSWORDS;
use serde::de::DeserializeOwned;

/// A valid peer with `fields` set over it; `null` unsets one.
fn peer(fields: Value) -> Value {
    let mut peer = json!({"name": "tor", "myASN": 64500, "peerASN": 64501, "peerAddress": "192.0.2.254"});
    peer.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    peer
}

fn stack(peers: &[Value], advertisements: Value) -> Value {
    let mut spec = one_pool();
    (spec["bgpPeers"], spec["bgpAdvertisements"]) = (json!(peers), advertisements);
    spec
}

fn routed(advertisements: Value) -> World {
    World::stack(stack(&[peer(json!({}))], advertisements))
}

fn object<T: DeserializeOwned + Default>(name: &str, spec: Value) -> Direct<T> {
    Direct { name: name.to_owned(), spec: serde_json::from_value(spec).unwrap(), ..Direct::default() }
}

fn fault_of<'a>(accepted: &'a Accepted, name: &str) -> Option<&'a ValidationError> {
    accepted.direct.iter().find(|result| result.name == name).unwrap().error.as_ref()
}

#[test]
fn bgp_fields_reach_the_configuration_as_written() {
    let selectors = json!([{"matchLabels": {"rack": "a"}}]);
    let mut spec = stack(
        &[
            peer(json!({
                "name": "a", "localASN": 4_200_000_001_u32, "sourceAddress": "192.0.2.21", "peerPort": 1179,
                "holdTime": "9s", "keepaliveTime": "2s", "connectTime": "5s", "routerID": "192.0.2.21",
                "nodeSelectors": selectors, "bfdProfile": "fast", "enableGracefulRestart": true, "ebgpMultiHop": true,
                "ttlSecurity": 2, "vrf": "red", "dualStackAddressFamily": true, "disableMP": true, "optional": true,
            })),
            json!({"name": "b", "myASN": 1, "dynamicASN": "external", "interface": "eth1", "holdTime": "0"}),
            json!({"name": "c", "myASN": 1, "dynamicASN": "internal", "defaultGateway": "IPv6"}),
        ],
        json!([{
            "name": "all", "aggregationLength": 32, "aggregationLengthV6": 128, "localPref": 7, "med": 8,
            "asPathPrepend": 2, "weightByEndpoints": true, "communities": ["1:2", "large:1:2:3"], "peers": ["a"],
            "ipAddressPools": ["a"], "ipAddressPoolSelectors": selectors, "nodeSelectors": selectors,
            "serviceSelectors": selectors,
        }]),
    );
    spec["bfdProfiles"] = json!([{
        "name": "fast", "receiveInterval": 50, "transmitInterval": 60, "detectMultiplier": 4, "echoInterval": 70,
        "echoMode": true, "passiveMode": true, "minimumTtl": 250,
    }]);
    let accepted = World::stack(spec.clone()).accept();
    assert_eq!(accepted.errors, []);
    let content = json!(accepted.content);
    for list in ["bgpPeers", "bgpAdvertisements", "bfdProfiles"] {
        for (index, written) in spec[list].as_array().unwrap().iter().enumerate() {
            let mut found = content[list][index]["spec"].clone();
            found["name"] = content[list][index]["name"].clone();
            assert_eq!(found, *written);
        }
    }
    assert_eq!(accepted.content.l2_advertisements, [], "the pool is announced by BGP alone");
}

#[test]
fn a_pool_without_advertisement_is_announced_by_both_protocols_once_there_is_a_peer() {
    let content = routed(json!([])).accept().content;
    assert_eq!(l2(&content, "implicit-a").pools, ["a"]);
    assert_eq!(content.bgp_advertisements[0].pools, ["a"]);
    assert_eq!(World::stack(one_pool()).accept().content.bgp_advertisements, []);
}

#[test]
fn a_bgp_advertisement_selects_pools_by_label_too() {
    let edge = json!([{"name": "edge", "ipAddressPoolSelectors": [{"matchLabels": {"tier": "edge"}}]}]);
    let mut world = routed(edge).direct_pool("b", &["198.51.100.0/28"], 1);
    world.direct.pools[0].labels.insert("tier".to_owned(), "edge".to_owned());
    assert_eq!(world.accept().content.bgp_advertisements[0].pools, ["b"]);
}

#[test]
fn a_removed_pool_keeps_its_bgp_advertisement_while_addresses_are_held() {
    let all = json!([{"name": "all", "localPref": 7}]);
    let rest = json!({"bgpPeers": [peer(json!({}))], "bgpAdvertisements": all});
    let mut world = routed(all).held("192.0.2.3", "web/shop").then_stack(rest);
    world.present = world.accept().content;
    let kept = world.present.bgp_advertisements.iter().find(|adv| adv.pools == ["a"]).unwrap();
    assert_eq!((kept.spec.local_pref, world.present.l2_advertisements.len()), (Some(7), 0));
    assert_eq!(world.accept().content, world.present);
}

#[test]
fn a_zone_becomes_the_interface() {
    for fields in [json!({"peerAddress": "fe80::1%eth0"}), json!({"peerAddress": "fe80::1", "interface": "eth0"})] {
        let content = World::stack(stack(&[peer(fields)], json!([]))).accept().content;
        let spec = &content.bgp_peers[0].spec;
        assert_eq!((spec.peer_address.as_deref(), spec.interface.as_deref()), (Some("fe80::1"), Some("eth0")));
    }
}

#[test]
fn an_invalid_peer_is_refused_with_its_field() {
    for (fields, field) in [
        (json!({"myASN": null}), "myASN"),
        (json!({"myASN": 0}), "myASN"),
        (json!({"peerASN": null}), "peerASN"),
        (json!({"dynamicASN": "external"}), "dynamicASN"),
        (json!({"peerASN": 64500, "ebgpMultiHop": true}), "ebgpMultiHop"),
        (json!({"peerAddress": null}), "peerAddress"),
        (json!({"peerAddress": "router.example"}), "peerAddress"),
        (json!({"peerAddress": "0.0.0.0"}), "peerAddress"),
        (json!({"peerAddress": "fe80::1%eth0", "interface": "eth1"}), "peerAddress"),
        (json!({"peerAddress": "fe80::1"}), "interface"),
        (json!({"peerAddress": "fe80::1%"}), "interface"),
        (json!({"interface": "eth0"}), "interface"),
        (json!({"defaultGateway": "IPv4"}), "defaultGateway"),
        (json!({"sourceAddress": "2001:db8::1"}), "sourceAddress"),
        (json!({"peerAddress": null, "defaultGateway": "IPv6", "sourceAddress": "192.0.2.1"}), "sourceAddress"),
        (json!({"peerPort": 65_536}), "peerPort"),
        (json!({"ttlSecurity": 255}), "ttlSecurity"),
        (json!({"routerID": "2001:db8::1"}), "routerID"),
        (json!({"holdTime": "2s"}), "holdTime"),
        (json!({"holdTime": "90"}), "holdTime"),
        (json!({"holdTime": "9s", "keepaliveTime": "10s"}), "keepaliveTime"),
        (json!({"keepaliveTime": "500ms"}), "keepaliveTime"),
        (json!({"connectTime": "1500ms"}), "connectTime"),
        (json!({"bfdProfile": "typo"}), "bfdProfile"),
        (json!({"nodeSelectors": [{"matchExpressions": [{"key": "a", "operator": "In"}]}]}), "nodeSelectors"),
        (json!({"password": "ü".repeat(41)}), "password"),
        (json!({"passwordSecret": {"name": "typo"}}), "passwordSecret.name"),
    ] {
        let accepted = World::stack(stack(&[peer(fields.clone())], json!([]))).accept();
        let error = only_fault(&accepted);
        assert_eq!(error.field, format!("spec.bgpPeers[tor].{field}"), "{fields}");
        assert!(!error.to_string().contains('ü'), "{error}");
    }
}

#[test]
fn two_peers_may_share_a_router_only_from_different_nodes_or_addresses() {
    let errors = |a, b| World::stack(stack(&[peer(a), peer(b)], json!([]))).accept().errors;
    assert!(errors(json!({}), json!({"name": "twin", "peerPort": 179}))[0].why.contains("peer tor"));
    assert_eq!(errors(json!({}), json!({"name": "twin", "sourceAddress": "192.0.2.21"})), []);
    let rack = |name: &str| json!({"name": name, "nodeSelectors": [{"matchLabels": {"rack": name}}]});
    assert_eq!(errors(rack("a"), rack("b")), []);
}

#[test]
fn passwords_are_separated_from_their_peers() {
    let peers = [
        peer(json!({"name": "inline", "password": "first-secret"})),
        peer(json!({"name": "named", "peerAddress": "192.0.2.253", "passwordSecret": {"name": "tor"}})),
        peer(json!({"name": "plain", "peerAddress": "192.0.2.252", "password": "", "passwordSecret": {}})),
    ];
    let mut world = World::stack(stack(&peers, json!([])));
    world.direct.secrets.insert("tor".to_owned(), Password::from("second-secret"));
    let accepted = world.accept();
    let expected = [("inline", "first-secret"), ("named", "second-secret")];
    assert_eq!(accepted.passwords, expected.map(|(peer, text)| (peer.to_owned(), Password::from(text))).into());
    let secrets = accepted.content.bgp_peers.iter().map(|peer| peer.spec.password_secret.as_ref()?.name.as_deref());
    assert_eq!(secrets.collect::<Vec<_>>(), [Some(BGP_PASSWORDS), Some(BGP_PASSWORDS), None]);
    assert!(!format!("{accepted:?}").contains("-secret"));
    world.direct.secrets.insert("tor".to_owned(), Password::default());
    assert!(only_fault(&world.accept()).why.contains("1 to 80 bytes"));
}

#[test]
fn aliases_of_the_stack_and_of_objects_are_replaced_by_their_values() {
    let mut spec = stack(&[peer(json!({}))], json!([{"name": "all", "communities": ["ours", "1:1", "theirs"]}]));
    spec["communities"] = json!([{"name": "ours", "value": "1:1"}]);
    let mut world = World::stack(spec);
    assert_eq!(only_fault(&world.accept()).reason, Reason::ReferenceNotFound);
    let alias = |name: &str| json!({"communities": [{"name": name, "value": "large:1:2:3"}]});
    world.direct.communities = vec![object("good", alias("theirs")), object("twin", alias("ours"))];
    let accepted = world.accept();
    assert_eq!(accepted.content.bgp_advertisements[0].spec.communities, ["1:1", "large:1:2:3"]);
    assert_eq!(fault_of(&accepted, "twin").unwrap().reason, Reason::DuplicateName);
}

#[test]
fn an_invalid_advertisement_is_refused_with_its_field() {
    for (mut advertisement, field) in [
        (json!({"aggregationLength": 27}), "aggregationLength"),
        (json!({"aggregationLengthV6": 129}), "aggregationLengthV6"),
        (json!({"asPathPrepend": 11}), "asPathPrepend"),
        (json!({"aggregationLength": 28, "serviceSelectors": [{}]}), "serviceSelectors"),
        (json!({"communities": ["65536:1"]}), "communities"),
        (json!({"communities": ["1:2:3"]}), "communities"),
        (json!({"peers": ["typo"]}), "peers"),
    ] {
        advertisement["name"] = json!("all");
        let accepted = routed(json!([advertisement])).accept();
        assert_eq!(only_fault(&accepted).field, format!("spec.bgpAdvertisements[all].{field}"));
    }
}

#[test]
fn a_range_accepts_an_aggregate_as_large_as_its_largest_block() {
    let errors = |length: u8| {
        let mut world = routed(json!([{"name": "all", "aggregationLength": length}]));
        world.stack.pools[0].spec.addresses = vec!["192.0.2.10-192.0.2.40".to_owned()];
        world.accept().errors
    };
    assert_eq!(errors(28), []);
    assert!(errors(27)[0].why.contains("set it to 28 or more"));
}

#[test]
fn advertisements_of_the_same_route_must_agree_on_its_attributes() {
    let errors = |mut second: Value| {
        second["name"] = json!("second");
        routed(json!([{"name": "first", "med": 1}, second])).accept().errors
    };
    assert!(errors(json!({"localPref": 200}))[0].why.contains("advertisement first"));
    assert_eq!(errors(json!({"med": 2}))[0].field, "spec.bgpAdvertisements[second].med");
    assert_eq!(errors(json!({"localPref": 100})), []);
    assert_eq!(errors(json!({"localPref": 0})), [], "0 means the default");
    assert_eq!(errors(json!({"localPref": 200, "aggregationLength": 28})), []);
    assert_eq!(errors(json!({"localPref": 200, "serviceSelectors": [{}]})), []);
}

/// A pool, a peer with a password and BFD, and an advertisement with an alias, all active as direct objects.
fn direct_objects() -> World {
    let mut world = World::default().direct_pool("pool", &["192.0.2.0/28"], 1);
    let direct = &mut world.direct;
    direct.secrets.insert("tor".to_owned(), Password::from("secret"));
    direct.bfd_profiles.push(object("fast", json!({})));
    direct.communities.push(object("aliases", json!({"communities": [{"name": "local", "value": "1:1"}]})));
    direct.bgp_peers.push(object("tor", peer(json!({"bfdProfile": "fast", "passwordSecret": {"name": "tor"}}))));
    direct.bgp_advertisements.push(object("all", json!({"communities": ["local"], "aggregationLength": 28})));
    let accepted = world.accept();
    assert!(accepted.direct.iter().all(|v| v.error.is_none() && v.warning.is_none()), "{:?}", accepted.direct);
    world.present = accepted.content;
    world
}

#[test]
fn direct_objects_keep_their_last_good_version_when_their_references_are_deleted() {
    let mut world = direct_objects();
    world.direct.secrets.clear();
    world.direct.bfd_profiles.clear();
    world.direct.communities.clear();
    let accepted = world.accept();
    for name in ["tor", "all"] {
        assert_eq!(fault_of(&accepted, name).unwrap().reason, Reason::ReferenceNotFound);
    }
    assert_eq!(accepted.content, Content { communities: Vec::new(), ..world.present.clone() });
    world.present = Content::default();
    let fresh = world.accept().content;
    assert!(fresh.bgp_peers.is_empty() && fresh.bgp_advertisements.is_empty(), "they never start incomplete");
}

#[test]
fn a_pool_that_shrinks_below_an_aggregate_is_not_announced_as_that_aggregate() {
    let mut world = direct_objects();
    world.direct.pools[0].spec.addresses = vec!["192.0.2.0/29".to_owned()];
    let accepted = world.accept();
    assert_eq!(fault_of(&accepted, "all").unwrap().field, "spec.aggregationLength");
    assert!(accepted.content.bgp_advertisements[0].pools.is_empty());
}

#[test]
fn a_direct_profile_with_echo_mode_is_accepted_with_a_warning() {
    let mut world = World::default();
    world.direct.bfd_profiles.push(object("echo", json!({"echoMode": true})));
    let accepted = world.accept();
    assert_eq!(accepted.content.bfd_profiles.len(), 1);
    assert_eq!(accepted.direct[0].warning.as_ref().unwrap().0, Reason::NotYetSupported);
}
