use super::*;
use crate::address::{ServiceFacts, ServiceKey};
use crate::simulation::{Commit, Decision, Inputs, Simulation};
use crate::stack::input::manifests::Stack;
use crate::testing::epoch;
use k8s_openapi::jiff::Timestamp;
use serde_json::Value;

/// A guarded stack with one pool, changed by a JSON merge of its top-level fields.
fn guarded(fields: &Value) -> Value {
    let mut spec = json!({"requireApproval": true, "pools": [pool("main", "192.0.2.1-192.0.2.8")]});
    spec.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    spec
}

fn pool(name: &str, range: &str) -> Value {
    json!({"name": name, "addresses": [range]})
}

fn peer(name: &str, address: &str) -> Value {
    json!({"name": name, "myASN": 64500, "peerASN": 64501, "peerAddress": address})
}

fn commit(spec: &Value) -> Commit {
    Commit { stack: Some(Stack::read(&json!({"metadata": {"name": "lb"}, "spec": spec}))), ..Commit::default() }
}

/// A cluster with this stack, whose Services hold the lowest addresses.
fn running(spec: &Value, services: &[&str]) -> Simulation {
    let service =
        |name: &&str| ServiceFacts { key: ServiceKey::new("web", name), load_balancer: true, ..Default::default() };
    let inputs = Inputs { services: services.iter().map(service).collect(), ..Inputs::default() };
    let mut simulation = Simulation::new(inputs, epoch(), Timestamp::UNIX_EPOCH);
    assert_eq!(simulation.apply(commit(spec)).evaluation.errors, []);
    simulation
}

fn id(decision: &Decision) -> String {
    decision.evaluation.approval.as_ref().unwrap().id.clone()
}

fn losses(old: &Value, new: &Value) -> Vec<String> {
    let decision = running(&guarded(old), &[]).apply(Commit { assumes_approval: true, ..commit(&guarded(new)) });
    assert_eq!(decision.evaluation.errors, []);
    decision.evaluation.approval.iter().flat_map(|approval| &approval.losses).map(ToString::to_string).collect()
}

fn shrunk() -> Value {
    guarded(&json!({"onRemoval": "Release", "pools": [pool("main", "192.0.2.5-192.0.2.8")]}))
}

#[test]
fn a_guarded_removal_is_held_until_its_id_is_approved() {
    let mut cluster = running(&guarded(&json!({})), &["a"]);
    let (before, mut spec) = (cluster.state(), shrunk());
    let address = |decision: &Decision| decision.services.values().next().unwrap().addresses[0].to_string();
    let held = cluster.apply(commit(&spec));
    assert_eq!((&held.configuration, address(&held).as_str()), (&before.configuration, "192.0.2.1"));
    let [error] = &held.evaluation.errors[..] else { panic!("{:?}", held.evaluation.errors) };
    assert_eq!(error.reason, Reason::ApprovalRequired);
    for part in
        [&id(&held), "spec.approved", "removes 192.0.2.1-192.0.2.4 from pool main; it sets onRemoval to Release"]
    {
        assert!(error.to_string().contains(part), "{error}");
    }

    spec["approved"] = json!(format!("{}\n", id(&held)));
    let approved = cluster.apply(commit(&spec));
    assert_eq!((&approved.evaluation.errors, address(&approved).as_str()), (&vec![], "192.0.2.5"));
}

#[test]
fn an_id_approves_no_other_change() {
    let mut cluster = running(&guarded(&json!({})), &[]);
    let mut spec = shrunk();
    spec["approved"] = json!(id(&cluster.apply(commit(&spec))));
    let approved = cluster.apply(commit(&spec));
    spec["pools"] = json!([pool("main", "192.0.2.7-192.0.2.8")]);
    let held = cluster.apply(commit(&spec));
    assert_eq!(held.configuration, approved.configuration);
    assert!(held.evaluation.errors[0].why.starts_with("is the ID of another change"), "{:?}", held.evaluation.errors);
}

#[test]
fn the_id_does_not_depend_on_services_or_draining_ranges() {
    let old = guarded(&json!({"pools": [pool("next", "198.51.100.0/28")]}));
    let new = guarded(&json!({"pools": [pool("next", "198.51.100.0/29")]}));
    let mut live = running(&guarded(&json!({})), &["a", "b"]);
    let draining = live.apply(Commit { assumes_approval: true, ..commit(&old) });
    assert_eq!(draining.configuration.unwrap().content.pools[0].draining.len(), 2);
    assert_eq!(id(&live.apply(commit(&new))), id(&running(&old, &[]).apply(commit(&new))));
}

#[test]
fn only_the_guard_of_the_active_configuration_counts() {
    let unguarded = guarded(&json!({"requireApproval": false}));
    assert_eq!(running(&unguarded, &[]).apply(commit(&shrunk())).evaluation.approval, None);
    assert_eq!(losses(&json!({}), &json!({"requireApproval": false})), ["turns requireApproval off"]);
}

#[test]
fn deleting_a_guarded_stack_or_a_direct_pool_is_held() {
    let direct = json!({"apiVersion": "lbstack.dev/v1alpha1", "kind": "IPAddressPool", "metadata": {"name": "extra"},
        "spec": {"addresses": ["198.51.100.0/28"]}});
    let spec = guarded(&json!({}));
    let mut cluster = running(&spec, &[]);
    let before = cluster.apply(Commit { manifests: vec![direct], ..commit(&spec) }).configuration;
    assert_eq!(before.as_ref().unwrap().content.pools.len(), 2);
    assert_eq!(cluster.apply(commit(&spec)).configuration, before);
    assert_eq!(cluster.apply(Commit::default()).configuration, before);
}

#[test]
fn changes_that_only_add_need_no_approval() {
    let rack = |name: &str| json!({"matchLabels": {"rack": name}});
    let limited = json!({"l2Advertisements": [{"name": "lan", "nodeSelectors": [rack("a")]}]});
    let split = json!({"pools": [pool("low", "192.0.2.1-192.0.2.4"), pool("high", "192.0.2.5-192.0.2.9")]});
    for (old, new) in [
        (json!({}), json!({"pools": [pool("main", "192.0.2.0/24"), pool("six", "2001:db8::/64")]})),
        (json!({}), split),
        (json!({}), json!({"bgpPeers": [peer("tor", "192.0.2.254")]})),
        (json!({}), json!({"l2Advertisements": [{"name": "lan"}]})),
        (json!({"onRemoval": "Release"}), json!({})),
        (limited.clone(), json!({"l2Advertisements": [{"name": "all", "nodeSelectors": [rack("b"), rack("a")]}]})),
        (limited, json!({})),
    ] {
        assert_eq!(losses(&old, &new), [""; 0], "{old} to {new}");
    }
}

#[test]
fn each_kind_of_loss_is_named() {
    let main = |field: &str, value: Value| {
        let mut pool = pool("main", "192.0.2.1-192.0.2.8");
        pool[field] = value;
        json!({"pools": [pool]})
    };
    let peers = json!([peer("left", "192.0.2.253"), peer("right", "192.0.2.254")]);
    let routed = |advertisement: Value| json!({"bgpPeers": peers, "bgpAdvertisements": [advertisement]});
    let (plain, layer2) = (json!({}), "can stop announcing pool main on layer 2");
    let to_all = routed(json!({"name": "all"}));
    let with_peers = |peers: Value| json!({"bgpPeers": peers, "bgpAdvertisements": [{"name": "all"}]});
    for (old, new, expected) in [
        (&plain, json!({"pools": []}), "removes 192.0.2.1-192.0.2.8 from pool main"),
        (&plain, main("exclude", json!(["192.0.2.3"])), "removes 192.0.2.3 from pool main"),
        (&plain, json!({"onRemoval": "Renumber"}), "sets onRemoval to Renumber"),
        (&plain, json!({"loadBalancerClass": "example.com/other"}), "changes loadBalancerClass"),
        (&plain, main("advertise", json!("None")), layer2),
        (&plain, json!({"l2Advertisements": [{"name": "lan", "interfaces": ["eth1"]}]}), layer2),
        (&plain, json!({"l2Advertisements": [{"name": "lan", "interfacePatterns": ["^en"]}]}), layer2),
        (
            &json!({"l2Advertisements": [{"name": "lan", "interfacePatterns": ["^en"]}]}),
            json!({"l2Advertisements": [{"name": "lan", "interfacePatterns": ["^en", "^br"]}]}),
            layer2,
        ),
        (&json!({"l2Advertisements": [{"name": "lan", "interfaces": ["eth1"]}]}), plain.clone(), layer2),
        (&plain, to_all.clone(), layer2),
        (&plain, json!({"speakers": {"excludeInterfaces": ["^eth"]}}), "lets fewer nodes or interfaces announce"),
        (&to_all, routed(json!({"name": "all", "peers": ["left"]})), "can stop announcing pool main to peer right"),
        (&to_all, with_peers(json!([peers[0]])), "ends sessions with peer right"),
        (&to_all, with_peers(json!([peers[0], peer("right", "192.0.2.252")])), "ends sessions with peer right"),
    ] {
        assert_eq!(losses(old, &new), [expected], "{new}");
    }
}

#[test]
fn turning_node_addresses_off_is_a_loss_and_turning_them_on_is_none() {
    let pools = |allows| json!({"pools": [{"name": "main", "addresses": ["192.0.2.1"], "allowNodeAddresses": allows}]});
    assert_eq!(losses(&pools(true), &pools(false)), ["turns allowNodeAddresses off for the addresses of pool main"]);
    assert_eq!(losses(&pools(false), &pools(true)), [""; 0]);
}

/// A stack with one IPv4 peer, changed by these fields.
fn with_peer(fields: &Value) -> Value {
    let mut peer = peer("tor", "192.0.2.254");
    peer.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    json!({"bgpPeers": [peer], "bfdProfiles": [{"name": "fast"}]})
}

#[test]
fn peer_setting_that_the_router_must_agree_with_is_a_loss() {
    for (old, new) in [
        (json!({}), json!({"peerASN": 64502})),
        (json!({}), json!({"myASN": 64499})),
        (json!({}), json!({"localASN": 64499})),
        (json!({}), json!({"peerASN": null, "dynamicASN": "internal"})),
        (json!({"peerASN": null, "dynamicASN": "external"}), json!({})),
        (json!({}), json!({"peerPort": 1179})),
        (json!({}), json!({"sourceAddress": "192.0.2.100"})),
        (json!({}), json!({"password": "secret"})),
        (json!({"password": "secret"}), json!({})),
        (json!({"ebgpMultiHop": true}), json!({})),
        (json!({}), json!({"ttlSecurity": 1})),
        (json!({"bfdProfile": "fast", "bfdStrictMode": true}), json!({})),
        (json!({}), json!({"nodeSelectors": [{"matchLabels": {"rack": "a"}}]})),
    ] {
        assert_eq!(losses(&with_peer(&old), &with_peer(&new)), ["ends sessions with peer tor"], "{old} to {new}");
    }
}

#[test]
fn session_that_returns_by_itself_needs_no_approval() {
    for new in [
        json!({"holdTime": "30s"}),
        json!({"routerID": "192.0.2.100"}),
        json!({"enableGracefulRestart": true}),
        json!({"ebgpMultiHop": true}),
        json!({"dualStackAddressFamily": true}),
        json!({"peerASN": null, "dynamicASN": "external"}),
        json!({"bfdProfile": "fast"}),
    ] {
        assert_eq!(losses(&with_peer(&json!({})), &with_peer(&new)), [""; 0], "{new}");
    }
}

#[test]
fn removing_an_address_family_from_a_peer_is_a_loss() {
    let (dual, single) = (with_peer(&json!({"dualStackAddressFamily": true})), with_peer(&json!({})));
    assert_eq!(losses(&dual, &single), ["stops sending IPv6 routes to peer tor"]);
}

#[test]
fn fewer_nodes_for_the_speakers_are_a_loss_and_more_are_none() {
    let term = json!({"matchExpressions": [{"key": "edge", "operator": "Exists"}]});
    let affinity =
        json!({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}});
    for (wide, narrow) in [
        (json!({}), json!({"nodeSelector": {"rack": "a"}})),
        (json!({}), json!({"controlPlane": false})),
        (json!({}), json!({"affinity": affinity})),
        (json!({"tolerations": [{"key": "edge", "operator": "Exists"}]}), json!({})),
    ] {
        let [wide, narrow] = [wide, narrow].map(|speakers| json!({"speakers": speakers}));
        assert_eq!(losses(&wide, &narrow), ["lets fewer nodes run a speaker"], "{narrow}");
        assert_eq!(losses(&narrow, &wide), [""; 0], "{narrow}");
    }
}

#[test]
fn id_of_one_placement_approves_no_other() {
    let in_rack = |rack: &str| guarded(&json!({"speakers": {"nodeSelector": {"rack": rack}}}));
    let mut cluster = running(&in_rack("a"), &[]);
    assert_ne!(id(&cluster.apply(commit(&in_rack("b")))), id(&cluster.apply(commit(&in_rack("c")))));
}

/// A cluster whose configuration 0.3.0 wrote for this stack.
fn upgraded(spec: &Value) -> Simulation {
    let content = Content { speaker_placement: None, ..running(spec, &[]).state().configuration.unwrap().content };
    let configuration = Some(crate::stack::configuration::active::next(None, 0, content));
    Simulation::new(Inputs { configuration, ..Inputs::default() }, epoch(), Timestamp::UNIX_EPOCH)
}

#[test]
fn upgrade_records_the_placement_without_an_approval() {
    let spec = guarded(&json!({"speakers": {"nodeSelector": {"rack": "a"}}}));
    let decision = upgraded(&spec).apply(commit(&spec));
    assert_eq!(decision.evaluation.approval, None);
    assert!(decision.configuration.unwrap().content.speaker_placement.is_some());
}

/// Each `id` in the file is what `lbstack plan` of 0.3.0 printed for the change from `old` to `new`.
#[test]
fn id_that_0_3_0_printed_approves_the_same_change() {
    let changes: Vec<Value> = serde_json::from_str(include_str!("ids-0.3.0.json")).unwrap();
    assert!(!changes.is_empty());
    for change in changes {
        let (old, mut new) = (guarded(&change["old"]), guarded(&change["new"]));
        new["approved"] = change["id"].clone();
        for mut cluster in [running(&old, &[]), upgraded(&old)] {
            let evaluation = cluster.apply(commit(&new)).evaluation;
            assert!(evaluation.approval.unwrap().is_given(), "{change}");
            assert_eq!(evaluation.errors, []);
        }
    }
}

#[test]
fn turning_node_rules_off_needs_approval_only_beside_an_api_server_address() {
    let with_address = |rules: bool| json!({"nodeRules": rules, "apiServer": {"addresses": ["192.0.2.99"]}});
    assert_eq!(losses(&with_address(true), &with_address(false)), [Loss::NodeRules.to_string()]);
    assert!(losses(&with_address(false), &with_address(true)).is_empty());
    assert!(losses(&json!({"nodeRules": true}), &json!({})).is_empty());
}
