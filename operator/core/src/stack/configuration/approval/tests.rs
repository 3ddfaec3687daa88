use super::*;
use crate::address::{ServiceFacts, ServiceKey};
use crate::reach::Node;
use crate::simulation::{Commit, Decision, Inputs, Simulation};
use crate::stack::configuration::{Settings, StackPresence, evaluate, guard};
use crate::stack::input::manifests::Stack;
use crate::testing::epoch;
use crds::condition::Reason;
use k8s_openapi::jiff::Timestamp;
use serde_json::Value;

/// A simulation behind the guard. Its one node has the label `rack=a` and the interface `eth0`.
struct Cluster {
    simulation: Simulation,
    history: History,
}

impl Cluster {
    fn new(inputs: Inputs) -> Self {
        Self { simulation: Simulation::new(inputs, epoch(), Timestamp::UNIX_EPOCH), history: History::default() }
    }

    fn state(&self) -> Decision {
        self.simulation.state()
    }

    fn apply(&mut self, commit: Commit) -> Decision {
        let Some(active) = self.state().configuration else { return self.simulation.apply(commit) };
        let interfaces = json!([{"name": "eth0", "mac": "", "carrier": true, "subnets": ["192.0.2.0/24"]}]);
        let labels = [("rack".into(), "a".into())].into();
        let nodes = vec![Node { labels, interfaces: serde_json::from_value(interfaces).unwrap(), ..Node::default() }];
        let situation = guard::Situation { nodes, ..guard::Situation::default() };
        let (stack, holdings) = (commit.stack.as_ref(), self.simulation.holdings());
        let presence = stack.map_or(StackPresence::Grace, StackPresence::Here);
        let mut evaluation =
            evaluate(&commit.manifests[..], Settings::default(), presence, Some(&active), Some(&holdings));
        guard::apply(&mut evaluation, stack, &active.content, &self.history, (&holdings, &situation));
        if !evaluation.errors.is_empty() {
            return Decision { evaluation, ..self.state() };
        }

        let decision = self.simulation.apply(commit);
        self.history.record(&active.content, &decision.configuration.as_ref().unwrap().content);
        decision
    }
}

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
fn running(spec: &Value, services: &[&str]) -> Cluster {
    let service =
        |name: &&str| ServiceFacts { key: ServiceKey::new("web", name), load_balancer: true, ..Default::default() };
    let inputs = Inputs { services: services.iter().map(service).collect(), ..Inputs::default() };
    let mut cluster = Cluster::new(inputs);
    assert_eq!(cluster.apply(commit(spec)).evaluation.errors, []);
    cluster
}

/// The ID in the message of a held change.
fn id(decision: &Decision) -> String {
    let why = &decision.evaluation.errors[0].why;
    why[why.find("change-").unwrap()..][.."change-".len() + ID_DIGITS].to_owned()
}

fn losses(old: &Value, new: &Value) -> Vec<String> {
    let [old, new] = [old, new].map(|fields| running(&guarded(fields), &[]).state().configuration.unwrap().content);
    required(&old, &new).iter().map(ToString::to_string).collect()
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
    let draining = live.simulation.apply(commit(&old));
    assert_eq!(draining.configuration.unwrap().content.pools[0].draining.len(), 2);
    assert_eq!(id(&live.apply(commit(&new))), id(&running(&old, &[]).apply(commit(&new))));
}

#[test]
fn only_the_guard_of_the_active_configuration_counts() {
    let unguarded = guarded(&json!({"requireApproval": false}));
    assert_eq!(running(&unguarded, &[]).apply(commit(&shrunk())).evaluation.errors, []);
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

#[test]
fn approval_of_a_change_does_not_cover_a_later_edit_of_the_placement() {
    let affinity = json!({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [
        {"matchExpressions": [{"key": "rack", "operator": "In", "values": ["typo"]}]},
    ]}}});
    let edits = [
        json!({"nodeSelector": {"rack": "typo"}}),
        json!({"affinity": affinity}),
        json!({"controlPlane": false}),
        json!({"tolerations": [{"key": "edge", "operator": "Exists"}]}),
    ];
    for require_approval in [false, true] {
        for present in [json!({}), json!({"nodeSelector": {"rack": "a"}})] {
            let old = guarded(&json!({"requireApproval": require_approval, "speakers": present}));
            let mut silenced = old.clone();
            silenced["pools"][0]["advertise"] = json!("None");
            let id = id(&running(&old, &["a"]).apply(commit(&silenced)));
            assert_eq!(running(&old, &["a"]).apply(commit(&approved(&silenced, &id))).evaluation.errors, []);

            for edit in &edits {
                silenced["speakers"] = edit.clone();
                let decision = running(&old, &["a"]).apply(commit(&approved(&silenced, &id)));
                assert_eq!(decision.evaluation.errors.len(), 1, "{old} became {silenced}");
            }
        }
    }
}

#[test]
fn unchanged_placement_is_not_part_of_the_id() {
    let id_with = |speakers: Value| {
        let old = guarded(&json!({"requireApproval": false, "speakers": speakers}));
        let mut silenced = old.clone();
        silenced["pools"][0]["advertise"] = json!("None");
        id(&running(&old, &["a"]).apply(commit(&silenced)))
    };
    assert_eq!(id_with(json!({"nodeSelector": {"rack": "a"}})), id_with(json!({})));
}

/// A cluster whose configuration 0.3.0 wrote for this stack.
fn upgraded(spec: &Value) -> Cluster {
    let content = Content { speaker_placement: None, ..running(spec, &[]).state().configuration.unwrap().content };
    let configuration = Some(crate::stack::configuration::active::next(None, 0, content));
    Cluster::new(Inputs { configuration, ..Inputs::default() })
}

#[test]
fn upgrade_records_the_placement_without_an_approval() {
    let spec = guarded(&json!({"speakers": {"nodeSelector": {"rack": "a"}}}));
    let decision = upgraded(&spec).apply(commit(&spec));
    assert_eq!(decision.evaluation.errors, []);
    assert!(decision.configuration.unwrap().content.speaker_placement.is_some());
}

/// Each `id` in the file is what `lbstack plan` of 0.3.0 printed for the change from `old` to `new`. It left the placement
/// out, so it must not approve a change of that.
#[test]
fn id_that_0_3_0_printed_approves_the_same_change_with_the_same_placement() {
    let with_defaults_of_0_3_0 = |fields: &Value| {
        let mut spec = guarded(fields);
        spec["rollout"] = json!("Staged");
        spec["fastFailover"]["paths"] = json!(false);
        if spec["speakers"]["preempt"].is_null() {
            spec["speakers"]["preempt"] = json!(true);
        }
        spec
    };
    let changes: Vec<Value> = serde_json::from_str(include_str!("ids-0.3.0.json")).unwrap();
    assert!(!changes.is_empty());
    for change in changes {
        let [old, new] = [&change["old"], &change["new"]].map(with_defaults_of_0_3_0);
        if old["speakers"] != new["speakers"] {
            let decision = running(&old, &[]).apply(commit(&approved(&new, change["id"].as_str().unwrap())));
            assert_ne!(id(&decision), change["id"], "{change}");
            continue;
        }
        for mut cluster in [running(&old, &[]), upgraded(&old)] {
            let [active, wanted] = [&cluster, &running(&new, &[])].map(|it| it.state().configuration.unwrap().content);
            assert_eq!(super::id(&active, &wanted), change["id"], "{change}");
            assert_eq!(cluster.apply(commit(&approved(&new, change["id"].as_str().unwrap()))).evaluation.errors, []);
        }
    }
}

fn approved(spec: &Value, id: &str) -> Value {
    let mut spec = spec.clone();
    spec["approved"] = json!(id);
    spec
}

fn separate(kind: &str, name: &str, spec: Value) -> Value {
    json!({"apiVersion": "lbstack.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec})
}

fn separate_peer(name: &str, address: &str) -> Value {
    separate("BGPPeer", name, json!({"myASN": 64500, "peerASN": 64501, "peerAddress": address}))
}

#[test]
fn approval_of_a_commit_holds_in_every_order_of_its_objects() {
    let (tor, new_pool) = (
        separate_peer("tor", "192.0.2.254"),
        separate("IPAddressPool", "extra", json!({"addresses": ["198.51.100.0/28"]})),
    );
    for require_approval in [false, true] {
        let spec = guarded(&json!({"requireApproval": require_approval}));
        let start = || {
            let mut cluster = running(&spec, &["a"]);
            cluster.apply(Commit { manifests: vec![tor.clone()], ..commit(&spec) });
            cluster
        };
        let id = id(&start().apply(Commit { manifests: vec![new_pool.clone()], ..commit(&spec) }));

        let steps = ["approve", "add the pool", "delete the peer"];
        for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]].map(|it| it.map(|at| steps[at]))
        {
            let (mut cluster, mut spec, mut manifests) = (start(), spec.clone(), vec![tor.clone()]);
            for step in order {
                match step {
                    "approve" => spec = approved(&spec, &id),
                    "add the pool" => manifests.push(new_pool.clone()),
                    _ => manifests.retain(|it| *it != tor),
                }
                cluster.apply(Commit { manifests: manifests.clone(), ..commit(&spec) });
            }
            let active = cluster.state().configuration.unwrap().content;
            assert_eq!((active.pools.len(), active.bgp_peers.len()), (2, 0), "{order:?}");
        }
    }
}

#[test]
fn used_approval_lets_no_later_removal_through() {
    for require_approval in [false, true] {
        let with = |peers: Value| guarded(&json!({"requireApproval": require_approval, "bgpPeers": peers}));
        let mut cluster = running(&with(json!([peer("old", "192.0.2.254")])), &["a"]);
        let id = id(&cluster.apply(commit(&with(json!([])))));
        let without_peers = approved(&with(json!([])), &id);
        assert_eq!(cluster.apply(commit(&without_peers)).evaluation.errors, []);

        let mut misplaced = without_peers.clone();
        misplaced["speakers"] = json!({"nodeSelector": {"rack": "b"}});
        assert_eq!(cluster.apply(commit(&misplaced)).evaluation.errors.len(), 1);
        assert_eq!(
            cluster.apply(commit(&approved(&with(json!([peer("new", "192.0.2.253")])), &id))).evaluation.errors,
            []
        );
        assert_eq!(cluster.apply(commit(&without_peers)).evaluation.errors.len(), 1);
    }
}

#[test]
fn approval_does_not_cover_what_was_added_after_the_plan() {
    let with = |peers: Value| guarded(&json!({"requireApproval": false, "bgpPeers": peers}));
    let (first, second) = (peer("first", "192.0.2.254"), peer("second", "192.0.2.253"));
    let mut cluster = running(&with(json!([first])), &["a"]);
    let id = id(&cluster.apply(commit(&with(json!([])))));
    assert_eq!(cluster.apply(commit(&with(json!([first, second])))).evaluation.errors, []);
    assert_eq!(cluster.apply(commit(&approved(&with(json!([])), &id))).evaluation.errors.len(), 1);
}

#[test]
fn draining_pool_that_returns_without_its_advertisement_is_held() {
    let peers = json!([peer("tor", "192.0.2.254")]);
    let other = pool("other", "198.51.100.0/28");
    let pools = json!([pool("main", "192.0.2.1-192.0.2.8"), other]);
    let returned = guarded(&json!({"requireApproval": false, "bgpPeers": peers, "pools": pools}));
    let mut routed = returned.clone();
    routed["bgpAdvertisements"] = json!([{"name": "routed"}]);
    let mut cluster = running(&routed, &["a"]);
    assert_eq!(cluster.apply(commit(&json!({"bgpPeers": peers, "pools": [other]}))).evaluation.errors, []);
    let errors = cluster.apply(commit(&returned)).evaluation.errors;
    assert!(errors[0].why.contains("hidden address 192.0.2.1 of web/a through layer 2"), "{errors:?}");
}

#[test]
fn labels_of_a_pool_change_no_id_and_the_id_of_0_9_0_still_approves() {
    let plain = [json!({}), shrunk()].map(|it| running(&guarded(&it), &[]).state().configuration.unwrap().content);
    let [old, new] = plain.clone().map(|mut content| {
        content.pools[0].labels.insert("kustomize.toolkit.fluxcd.io/name".to_owned(), "config".to_owned());
        content
    });
    assert_eq!(super::id(&old, &new), super::id(&plain[0], &plain[1]));

    let covered = [&old, &new].map(|content| Content { speaker_placement: None, ..content.clone() });
    let of_0_9_0 = format!("change-{}", &digest_of(&json!(covered))[..ID_DIGITS]);
    assert_ne!(of_0_9_0, super::id(&old, &new));
    assert!(accepted_ids(&old, &new).contains(&of_0_9_0));
}

#[test]
fn each_rotation_of_a_password_has_its_own_id() {
    let content = running(&guarded(&json!({})), &[]).state().configuration.unwrap().content;
    let [first, second, third] = [0, 1, 2].map(|password_revision| Content { password_revision, ..content.clone() });
    assert!(!accepted_ids(&second, &third).contains(&super::id(&first, &second)));
}

fn is_held(old: &Value, new: &Value, services: &[&str]) -> bool {
    let errors = running(&guarded(old), services).apply(commit(&guarded(new))).evaluation.errors;
    assert!(errors.iter().all(|error| error.reason == Reason::ApprovalRequired), "{errors:?}");
    !errors.is_empty()
}

#[test]
fn repair_needs_no_approval_and_its_reverse_does() {
    let rack = |name: &str| json!([{"matchLabels": {"rack": name}}]);
    let layer2 = |field: &str, value: Value| json!({"l2Advertisements": [{"name": "lan", field: value}]});
    let without_rack = json!({"matchExpressions": [{"key": "rack", "operator": "DoesNotExist"}]});
    for (broken, repaired) in [
        (layer2("interfaces", json!(["eht0"])), layer2("interfaces", json!(["eth0"]))),
        (layer2("interfaces", json!(["eht0"])), json!({})),
        (layer2("nodeSelectors", rack("aa")), layer2("nodeSelectors", rack("a"))),
        (layer2("serviceSelectors", rack("a")), layer2("serviceSelectors", json!([rack("a")[0], without_rack]))),
        (with_peer(&json!({"nodeSelectors": rack("aa")})), with_peer(&json!({"nodeSelectors": rack("a")}))),
    ] {
        for services in [&[][..], &["a"]] {
            assert!(!is_held(&broken, &repaired, services), "{broken} to {repaired}");
            assert!(is_held(&repaired, &broken, services), "{repaired} to {broken}");
        }
    }
}

#[test]
fn deleting_what_gives_no_address_a_path_is_a_repair() {
    let without_peer = json!({"bfdProfiles": [{"name": "fast"}]});
    let without_node = with_peer(&json!({"nodeSelectors": [{"matchLabels": {"rack": "b"}}]}));
    assert!(!is_held(&without_node, &without_peer, &["a"]));
    assert!(is_held(&with_peer(&json!({})), &without_peer, &[]), "the next Service would use the peer");
}

#[test]
fn turning_node_rules_off_needs_approval_only_beside_an_api_server_address() {
    let with_address = |rules: bool| json!({"nodeRules": rules, "apiServer": {"addresses": ["192.0.2.99"]}});
    assert_eq!(losses(&with_address(true), &with_address(false)), [Loss::NodeRules.to_string()]);
    assert!(losses(&with_address(false), &with_address(true)).is_empty());
    assert!(losses(&json!({"nodeRules": true}), &json!({})).is_empty());
}
