use super::*;
use crate::address::ServiceKey;
use crate::cluster::{Progress, Taint};
use crate::reach::NodeState;
use crate::stack::configuration::{Settings, StackPresence, active, evaluate};
use serde_json::{Value, json};
use std::cell::RefCell;

mod rules;

/// A node with the label `rack=left` and the interface `eth0`, and a Service that holds 192.0.2.1.
struct Cluster {
    nodes: Vec<Node>,
    holdings: Holdings,
    /// The reports other than the nodes.
    situation: Situation,
    last_held: RefCell<Option<HeldChange>>,
}

impl Cluster {
    fn new() -> Self {
        let interfaces = json!([{"name": "eth0", "mac": "", "carrier": true, "subnets": ["192.0.2.0/24"]}]);
        let (labels, interfaces) =
            ([("rack".into(), "left".into())].into(), serde_json::from_value(interfaces).unwrap());
        let mut holdings = Holdings::default();
        holdings.by_address.insert([192, 0, 2, 1].into(), vec![ServiceKey::new("shop", "web")]);
        holdings.labels.insert(ServiceKey::new("shop", "web"), [("tier", "public")].into_iter().collect());
        Self {
            nodes: vec![Node { name: "a".into(), labels, interfaces, ..Node::default() }],
            holdings,
            situation: Situation::default(),
            last_held: RefCell::default(),
        }
    }

    /// Stores the last hold, as the operator does.
    fn store_hold(&mut self) {
        self.situation.held = self.last_held.take();
    }

    /// Makes the Service `Local`, with pods on these nodes.
    fn set_pods(&mut self, nodes: &[&str]) {
        let nodes = nodes.iter().map(|node| (*node).to_owned()).collect();
        self.situation.local_endpoints = vec![LocalEndpoints { addresses: "192.0.2.1".to_owned(), nodes }];
    }

    fn set_sessions(&mut self, peer: &str, progress: Progress) {
        self.nodes.iter_mut().for_each(|node| _ = node.sessions.insert(peer.to_owned(), progress));
    }

    /// Adds a second node, with the label `rack=right`.
    fn with_right(mut self, state: NodeState) -> Self {
        let labels = [("rack".into(), "right".into())].into();
        self.nodes.push(Node { name: "b".into(), labels, state, ..self.nodes[0].clone() });
        self
    }

    /// Gives every node a further interface.
    fn with_interface(mut self, name: &str, subnets: &[&str]) -> Self {
        let interface = json!({"name": name, "mac": "", "carrier": true, "subnets": subnets});
        for node in &mut self.nodes {
            node.interfaces.as_mut().unwrap().push(serde_json::from_value(interface.clone()).unwrap());
        }
        self
    }

    #[track_caller]
    fn assert_holds(&self, old: &Value, new: &Value, words: &[&str]) {
        let message = self.holds(old, new).unwrap_or_default();
        assert!(words.iter().all(|it| message.contains(it)), "{new}: {message}");
    }

    /// The message with which a change between two stacks with these further fields is held back.
    fn holds(&self, old: &Value, new: &Value) -> Option<String> {
        let [old, new] = [old, new].map(|fields| {
            let mut spec = json!({"pools": [{"name": "main", "addresses": ["192.0.2.0/28"]}]});
            spec.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
            Stack::read(&json!({"metadata": {"name": "lb"}, "spec": spec}))
        });
        let objects: &[Value] = &[];
        let evaluate = |stack, active| {
            evaluate(objects, Settings::default(), StackPresence::Here(stack), active, Some(&self.holdings))
        };
        let active = active::next(None, 0, evaluate(&old, None).content.unwrap());
        let mut evaluation = evaluate(&new, Some(&active));
        assert_eq!(evaluation.errors, []);
        let situation = Situation { nodes: self.nodes.clone(), ..self.situation.clone() };
        apply(&mut evaluation, Some(&new), &active.content, &History::default(), (&self.holdings, &situation));
        self.last_held.replace(evaluation.hold.take().map(|hold| hold.record));
        let error = evaluation.errors.pop()?;
        assert_eq!((evaluation.content.as_ref(), evaluation.spec), (Some(&active.content), None));
        Some(error.to_string())
    }
}

fn with(stack: &Value, field: &str, value: Value) -> Value {
    let mut stack = stack.clone();
    stack[field] = value;
    stack
}

fn rack(name: &str) -> Value {
    json!([{"matchLabels": {"rack": name}}])
}

fn layer2(field: &str, value: Value) -> Value {
    json!({"l2Advertisements": [{"name": "lan", "serviceSelectors": [{"matchLabels": {"tier": "public"}}], field: value}]})
}

fn peer(name: &str, address: &str, rack_name: &str) -> Value {
    json!({"name": name, "myASN": 1, "peerASN": 2, "peerAddress": address, "nodeSelectors": rack(rack_name)})
}

fn mistyped_tier() -> Value {
    json!([{"matchLabels": {"tier": "pubilc"}}])
}

fn advertisement_per_router() -> Value {
    json!({
        "bgpPeers": [peer("a", "192.0.2.254", "left"), peer("b", "192.0.2.253", "left")],
        "bgpAdvertisements": [{"name": "to-a", "peers": ["a"]}, {"name": "to-b", "peers": ["b"]}],
    })
}

/// The stack with these fields set in the last entry of a list.
fn edited(stack: &Value, list: &str, fields: &Value) -> Value {
    let mut stack = stack.clone();
    stack[list]
        .as_array_mut()
        .unwrap()
        .last_mut()
        .unwrap()
        .as_object_mut()
        .unwrap()
        .extend(fields.as_object().unwrap().clone());
    stack
}

/// Two nodes, each with a second subnet and with two VLANs in which it has no address.
fn segments() -> Cluster {
    let cluster = Cluster::new().with_right(NodeState::Serving).with_interface("eth1", &["198.51.100.0/24"]);
    cluster.with_interface("vlan10", &[]).with_interface("vlan20", &[])
}

#[test]
fn mistake_is_held_back_and_named_with_its_nearest_match() {
    let (plain, routed) = (json!({}), |address, rack| json!({"bgpPeers": [peer("tor", address, rack)]}));
    let working = routed("192.0.2.254", "left");
    for (old, new, words) in [
        (
            &plain,
            layer2("nodeSelectors", rack("lefft")),
            "of L2Advertisement lan (rack=lefft) match no node with a speaker; the nearest match is rack=left",
        ),
        (&plain, layer2("interfacePatterns", json!(["^enp"])), "that matches ^enp; those nodes have eth0"),
        (&plain, layer2("interfaces", json!(["eht0"])), "has interface eht0; the nearest match is eth0"),
        (&plain, json!({"speakers": {"excludeInterfaces": ["eth.*"]}}), "speakers.excludeInterfaces"),
        (&plain, json!({"speakers": {"nodeSelector": {"rack": "lefft"}}}), "speakers.nodeSelector"),
        (&working, routed("192.0.2.254", "lefft"), "of peer tor (rack=lefft)"),
        (&working, routed("2001:db8::1", "left"), "has no peer that gets IPv4 routes"),
        (&working, json!({"bgpPeers": [peer("renamed", "192.0.2.254", "lefft")]}), "of peer renamed (rack=lefft)"),
        (&plain, json!({"loadBalancerClass": "example.com/lb"}), "loadBalancerClass \"example.com/lb\""),
        (
            &json!({"l2Advertisements": [{"name": "old-name"}]}),
            layer2("serviceSelectors", json!([{"matchLabels": {"tier": "pubilc"}}])),
            "L2Advertisement lan (tier=pubilc) match no Service with that address; the nearest match is tier=public",
        ),
        (
            &working,
            json!({"bgpPeers": working["bgpPeers"], "bgpAdvertisements": [{"name": "all"}]}),
            "no L2Advertisement announces pool main, and the pool loses its implicit advertisement",
        ),
    ] {
        let message = Cluster::new().holds(old, &new).unwrap_or_default();
        assert!(message.contains("192.0.2.1 of shop/web") && message.contains(words), "{new}: {message}");
    }
}

#[test]
fn hold_ends_with_the_label_or_the_approval_but_not_with_another_policy() {
    let (mut cluster, old, new) = (Cluster::new(), json!({}), layer2("nodeSelectors", rack("right")));
    let message = cluster.holds(&old, &new).unwrap();
    for (field, value, is_held) in [
        ("approved", message.rsplit(' ').next().unwrap(), false),
        ("approved", "change-0", true),
        ("rollout", "Staged", true),
    ] {
        let mut new = new.clone();
        new[field] = json!(value);
        assert_eq!(cluster.holds(&old, &new).is_some(), is_held, "{new}");
    }
    let [unguarded_old, unguarded_new] = [&old, &new].map(|it| with(it, "rollout", json!("Staged")));
    assert_eq!(cluster.holds(&unguarded_old, &unguarded_new), None);
    assert_eq!(cluster.holds(&old, &unguarded_old), None);
    cluster.nodes[0].labels.insert("rack".into(), "right".into());
    assert_eq!(cluster.holds(&old, &new), None);
}

#[test]
fn deletion_is_held_back_only_if_an_address_uses_what_it_deletes() {
    let (tor, unused) = (peer("tor", "192.0.2.254", "left"), peer("unused", "192.0.2.253", "right"));
    let routed = |peers: Value| json!({"bgpAdvertisements": [{"name": "all"}], "bgpPeers": peers});
    let old = routed(json!([tor, unused]));
    for (new, cause) in [
        (routed(json!([unused])), "peer tor is gone"),
        (routed(json!([])), "peer tor is gone"),
        (json!({"bgpPeers": [tor], "l2Advertisements": [{"name": "lan"}]}), "no BGPAdvertisement announces pool main"),
    ] {
        Cluster::new().assert_holds(&old, &new, &["192.0.2.1 of shop/web from router 192.0.2.254:", cause]);
    }
    assert_eq!(Cluster::new().holds(&old, &routed(json!([tor]))), None);
}

#[test]
fn removed_address_passes_unless_it_is_released() {
    let other = json!({"pools": [{"name": "other", "addresses": ["192.0.2.32/28"]}]});
    for policy in ["Drain", "Renumber"] {
        assert_eq!(Cluster::new().holds(&json!({}), &with(&other, "onRemoval", json!(policy))), None);
    }
    Cluster::new().assert_holds(&json!({}), &with(&other, "onRemoval", json!("Release")), &["onRemoval is Release"]);
}

#[test]
fn removal_of_the_api_servers_address_is_held_back() {
    let mut cluster = Cluster::new();
    cluster.holdings.by_address.insert([192, 0, 2, 99].into(), vec![ServiceKey::of_api_server("lbstack-system")]);
    let old = json!({"apiServer": {"addresses": ["192.0.2.99"]}});
    cluster.assert_holds(&old, &json!({}), &["192.0.2.99", "spec.apiServer no longer has the address"]);
    cluster.assert_holds(&with(&old, "nodeRules", json!(true)), &old, &["turns nodeRules off"]);
    let with_port = json!({"apiServer": {"addresses": ["192.0.2.99"], "extraPorts": [9345]}});
    cluster.assert_holds(&with_port, &old, &["closes port 9345"]);
}

#[test]
fn hidden_service_is_not_announced_through_an_implicit_advertisement() {
    let peers = json!([peer("tor", "192.0.2.254", "left")]);
    let routed = json!({"bgpPeers": peers});
    let hidden = layer2("serviceSelectors", json!([{"matchLabels": {"expose": "lan"}}]));
    let silenced = json!({"pools": [{"name": "main", "addresses": ["192.0.2.0/28"], "advertise": "None"}]});
    let of_one_pool = edited(&hidden, "l2Advertisements", &json!({"ipAddressPools": ["main"]}));
    let renamed = with(&of_one_pool, "pools", json!([{"name": "renamed", "addresses": ["192.0.2.0/28"]}]));
    let renumbered = json!({"onRemoval": "Renumber", "pools": [{"name": "next", "addresses": ["192.0.2.32/28"]}]});
    for (old, new, ways) in [
        (&silenced, &renumbered, "a new address of pool next"),
        (&hidden, &json!({}), "layer 2"),
        (&silenced, &json!({}), "layer 2"),
        (&of_one_pool, &renamed, "layer 2"),
        (&with(&hidden, "bgpPeers", peers), &routed, "layer 2, peer tor"),
        (&with(&routed, "l2Advertisements", json!([{"name": "lan"}])), &routed, "peer tor"),
        (&with(&routed, "bgpAdvertisements", json!([{"name": "all"}])), &routed, "layer 2"),
    ] {
        Cluster::new().assert_holds(old, new, &[&format!("hidden address 192.0.2.1 of shop/web through {ways}:")]);
    }
    assert_eq!(Cluster::new().holds(&json!({}), &routed), None);
}

#[test]
fn edit_that_the_router_may_refuse_is_held_back_unless_a_node_keeps_its_session() {
    let old = json!({"bgpPeers": [{"name": "tor", "myASN": 1, "peerASN": 2, "peerAddress": "192.0.2.254"}]});
    let new = edited(&old, "bgpPeers", &json!({"peerASN": 3}));
    let (mut one_node, two_nodes) = (Cluster::new(), Cluster::new().with_right(NodeState::Serving));
    let words = ["could withdraw 192.0.2.1 of shop/web from router 192.0.2.254:", "settings of peer tor"];
    one_node.assert_holds(&old, &new, &words);
    two_nodes.assert_holds(&old, &with(&new, "rollout", json!("Immediate")), &words);
    assert_eq!(two_nodes.holds(&old, &new), None);
    assert_eq!(one_node.holds(&old, &edited(&old, "bgpPeers", &json!({"holdTime": "30s"}))), None);
    let renumbered = edited(&old, "bgpPeers", &json!({"peerAddress": "192.0.2.253"}));
    one_node.assert_holds(&old, &renumbered, &words);
    assert_eq!(two_nodes.holds(&old, &renumbered), None);

    one_node.set_sessions("tor", Progress::Failing);
    assert_eq!(one_node.holds(&old, &new), None, "the session is down, so the edit may be its fix");
}

#[test]
fn message_suggests_only_what_is_similar() {
    let mut cluster = Cluster::new();
    let of_flux = [("kustomize.toolkit.fluxcd.io/name", "apps"), ("app", "web")];
    cluster.holdings.labels.insert(ServiceKey::new("shop", "web"), of_flux.into_iter().collect());
    let message = cluster.holds(&json!({}), &layer2("serviceSelectors", json!([{"matchLabels": {"expose": "lan"}}])));
    assert!(message.as_ref().unwrap().contains("(expose=lan) match no Service with that address, and"), "{message:?}");
    let words = ["has interface bond0; those nodes have eth0"];
    Cluster::new().assert_holds(&json!({}), &layer2("interfaces", json!(["bond0"])), &words);
}

#[test]
fn address_that_the_old_configuration_cannot_announce_starts_no_hold() {
    let new = layer2("nodeSelectors", rack("right"));
    assert_eq!(Cluster::new().holds(&layer2("interfaces", json!(["eht0"])), &new), None);
}

#[test]
fn address_without_pods_is_guarded() {
    for (old, list) in
        [(layer2("interfaces", json!([])), "l2Advertisements"), (advertisement_per_router(), "bgpAdvertisements")]
    {
        let (mut cluster, mut new) = (Cluster::new(), old.clone());
        cluster.set_pods(&[]);
        new[list].as_array_mut().unwrap().iter_mut().for_each(|it| it["serviceSelectors"] = mistyped_tier());
        cluster.assert_holds(&old, &new, &["tier=pubilc"]);
    }
}

#[test]
fn withdrawal_that_the_commit_states_is_held_back() {
    let other = json!({"name": "other", "addresses": ["192.0.2.32/28"]});
    let stack = |advertise: &str, pools: Value, peers: Value| {
        json!({
            "pools": [{"name": "main", "addresses": ["192.0.2.0/28"], "advertise": advertise}, other],
            "l2Advertisements": [{"name": "lan", "ipAddressPools": pools}],
            "bgpAdvertisements": [{"name": "all", "peers": peers}],
            "bgpPeers": [peer("v4", "192.0.2.254", "left"), peer("v6", "2001:db8::1", "left")],
        })
    };
    let (pools, peers) = (json!(["main", "other"]), json!(["v4", "v6"]));
    let old = stack("Auto", pools.clone(), peers.clone());
    for new in [
        stack("None", pools.clone(), peers.clone()),
        stack("Auto", json!(["other"]), peers),
        stack("Auto", pools, json!(["v6"])),
        json!({"pools": [other], "onRemoval": "Release"}),
    ] {
        let message = Cluster::new().holds(&old, &new).unwrap_or_default();
        assert!(message.contains("would withdraw 192.0.2.1 of shop/web"), "{new}: {message}");
        let approved = with(&new, "approved", json!(message.rsplit(' ').next()));
        assert_eq!(Cluster::new().holds(&old, &approved), None);
    }
}

#[test]
fn router_keeps_its_last_node_unless_that_node_is_being_replaced() {
    let peers = |name, rack| json!({"bgpPeers": [peer("a", "192.0.2.254", "left"), peer(name, "192.0.2.253", rack)]});
    let old = peers("b", "right");
    for new in [peers("b", "next"), peers("renamed", "next")] {
        let message = Cluster::new().with_right(NodeState::Serving).holds(&old, &new).unwrap();
        assert!(message.contains("from router 192.0.2.253: the nodeSelectors of peer"), "{message}");
        for state in [NodeState::Leaving, NodeState::Down] {
            assert_eq!(Cluster::new().with_right(state).holds(&old, &new), None);
        }
        assert_eq!(Cluster::new().holds(&old, &new), None, "the node is deleted");
    }
}

#[test]
fn router_is_renumbered_while_a_node_is_off() {
    let peers = |router| json!({"bgpPeers": [peer("a", router, "left"), peer("b", router, "right")]});
    let (mut cluster, old, new) =
        (Cluster::new().with_right(NodeState::Down), peers("192.0.2.254"), peers("192.0.2.253"));
    cluster.assert_holds(&old, &new, &["could withdraw"]);
    cluster.set_sessions("a", Progress::Failing);
    assert_eq!(cluster.holds(&old, &new), None, "the router has got its new address first");
}

#[test]
fn interface_is_renamed_node_by_node() {
    let mut cluster = Cluster::new().with_right(NodeState::Serving);
    let [old, both, new] = [json!(["eth0"]), json!(["eth0", "lan"]), json!(["lan"])].map(|it| layer2("interfaces", it));
    assert_eq!(cluster.holds(&old, &both), None);
    for node in 0..2 {
        cluster.nodes[node].interfaces.as_mut().unwrap()[0].name = "lan".into();
        assert_eq!((cluster.holds(&both, &new), cluster.holds(&old, &new)), (None, None));
    }
}

#[test]
fn move_to_a_node_that_is_down_is_held_back() {
    let new = layer2("nodeSelectors", rack("right"));
    let message = Cluster::new().with_right(NodeState::Down).holds(&json!({}), &new).unwrap();
    assert!(message.contains("only node b would announce it, and no speaker is up there"), "{message}");
    assert_eq!(Cluster::new().with_right(NodeState::Leaving).holds(&json!({}), &new), None);
}

#[test]
fn mistyped_toleration_is_held_back() {
    let mut cluster = Cluster::new();
    cluster.nodes[0].taints.push(Taint { key: "edge".into(), effect: "NoSchedule".into(), ..Taint::default() });
    let [old, new] =
        ["edge", "egde"].map(|key| json!({"speakers": {"tolerations": [{"key": key, "operator": "Exists"}]}}));
    assert_eq!(cluster.holds(&old, &old), None);
    assert!(cluster.holds(&old, &new).unwrap().contains("tolerations"));
}

#[test]
fn deleted_advertisement_does_not_hide_a_mistake_that_breaks_the_implicit_one() {
    let old = json!({"l2Advertisements": [{"name": "lan"}]});
    assert_eq!(Cluster::new().holds(&old, &json!({})), None);
    assert!(Cluster::new().holds(&old, &json!({"loadBalancerClass": "example.com/lb"})).is_some());
}

#[test]
fn approved_placement_lets_no_other_one_through() {
    let placed = |rack, approved: &str| json!({"speakers": {"nodeSelector": {"rack": rack}}, "approved": approved});
    let holds = |new| Cluster::new().holds(&json!({}), &new);
    let message = holds(placed("right", "none")).unwrap();
    let id = message.rsplit(' ').next().unwrap();
    assert_eq!(["right", "lefft"].map(|rack| holds(placed(rack, id)).is_some()), [false, true]);
}

#[test]
fn return_of_a_deleted_peer_is_a_repair_unless_clients_on_the_subnet_lose_the_address() {
    let routed = |peers: Value| json!({"bgpAdvertisements": [{"name": "all"}], "bgpPeers": peers});
    let (old, new) = (routed(json!([])), routed(json!([peer("tor", "192.0.2.254", "left")])));
    let mut cluster = Cluster::new();
    cluster.assert_holds(&old, &new, &["from subnet 192.0.2.0/24:"]);
    let interface = &mut cluster.nodes[0].interfaces.as_mut().unwrap()[0];
    (interface.subnets, interface.default_route) = (vec!["198.51.100.0/24".to_owned()], true);
    assert_eq!(cluster.holds(&old, &new), None);
}

#[test]
fn one_mistyped_interface_of_two_is_held_back() {
    for (kept, meant, typo, place) in [
        ("eth1", "eth0", "eht0", "from subnet 192.0.2.0/24:"),
        ("eth0", "eth1", "eht1", "from subnet 198.51.100.0/24:"),
        ("vlan10", "vlan20", "vlna20", "from interface vlan20:"),
    ] {
        let [old, new] = [meant, typo].map(|it| layer2("interfaces", json!([kept, it])));
        let cause = format!("has interface {typo}; the nearest match is {meant}");
        segments().assert_holds(&old, &new, &[place, &cause]);
        assert_eq!(segments().holds(&new, &old), None);
    }
}

#[test]
fn mistake_in_the_advertisement_of_one_segment_is_held_back() {
    let inside = json!({"name": "inside", "interfaces": ["eth0"]});
    let old = json!({"l2Advertisements": [inside, {"name": "outside", "interfaces": ["eth1"]}]});
    for (fields, cause) in [
        (json!({"serviceSelectors": mistyped_tier()}), "serviceSelectors of L2Advertisement outside"),
        (json!({"name": "renamed", "nodeSelectors": rack("lefft")}), "nodeSelectors of L2Advertisement renamed"),
    ] {
        segments().assert_holds(
            &old,
            &edited(&old, "l2Advertisements", &fields),
            &["from subnet 198.51.100.0/24:", cause],
        );
    }
    segments().assert_holds(&old, &json!({"l2Advertisements": [inside]}), &["from subnet 198.51.100.0/24:"]);
}

#[test]
fn mistake_in_the_advertisement_of_one_router_is_held_back() {
    let old = advertisement_per_router();
    for (fields, cause) in [
        (json!({"serviceSelectors": mistyped_tier()}), "serviceSelectors of BGPAdvertisement to-b"),
        (json!({"name": "renamed", "nodeSelectors": rack("lefft")}), "nodeSelectors of BGPAdvertisement renamed"),
        (json!({"peers": ["a"]}), "no BGPAdvertisement of pool main has a peer there"),
    ] {
        Cluster::new().assert_holds(
            &old,
            &edited(&old, "bgpAdvertisements", &fields),
            &["from router 192.0.2.253:", cause],
        );
    }
}

#[test]
fn loss_of_one_family_on_one_router_is_held_back() {
    let [dual, single] = [true, false].map(|it| {
        edited(
            &advertisement_per_router(),
            "bgpPeers",
            &json!({"peerAddress": "2001:db8::1", "dualStackAddressFamily": it}),
        )
    });
    Cluster::new().assert_holds(&dual, &single, &["from router 2001:db8::1:", "gets IPv4 routes"]);
}

#[test]
fn move_to_another_subnet_needs_only_the_approval() {
    let [old, mut new] = ["eth0", "eth1"].map(|it| layer2("interfaces", json!([it])));
    segments().assert_holds(&old, &new, &["from subnet 192.0.2.0/24:", "only to subnet 198.51.100.0/24"]);
    let mut with_node_address = segments();
    with_node_address.holdings.node_addresses.insert([192, 0, 2, 1].into());
    assert_eq!(with_node_address.holds(&old, &new), None);
    new["approved"] = json!(segments().holds(&old, &new).unwrap().rsplit(' ').next());
    assert_eq!(segments().holds(&old, &new), None);
}

#[test]
fn one_interface_of_two_is_renamed_node_by_node() {
    for (position, name) in [(1, "eth1"), (3, "vlan20")] {
        let mut cluster = segments();
        let lists = [json!(["vlan10", name]), json!(["vlan10", name, "dmz"]), json!(["vlan10", "dmz"])];
        let [old, both, new] = lists.map(|it| layer2("interfaces", it));
        assert_eq!(cluster.holds(&old, &both), None);
        for node in 0..2 {
            cluster.nodes[node].interfaces.as_mut().unwrap()[position].name = "dmz".into();
            assert_eq!((cluster.holds(&both, &new), cluster.holds(&old, &new)), (None, None), "{name}");
        }
    }
}

#[test]
fn one_router_of_two_is_renumbered_under_the_name_of_its_peer() {
    let old = advertisement_per_router();
    let in_place = edited(&old, "bgpPeers", &json!({"peerAddress": "192.0.2.252"}));
    let mut beside = edited(&old, "bgpAdvertisements", &json!({"peers": ["c"]}));
    let renamed = edited(&beside, "bgpPeers", &peer("c", "192.0.2.252", "left"));
    beside["bgpPeers"].as_array_mut().unwrap().push(peer("c", "192.0.2.252", "left"));
    let mut two_nodes = Cluster::new().with_right(NodeState::Serving);
    two_nodes.nodes[1].labels = two_nodes.nodes[0].labels.clone();
    assert_eq!(two_nodes.holds(&old, &in_place), None);
    for new in [renamed, beside] {
        two_nodes.assert_holds(&old, &new, &["from router 192.0.2.253:"]);
    }
}

#[test]
fn node_with_its_own_peer_is_replaced_before_the_next_one_joins() {
    for [router, next] in [["192.0.2.254"; 2], ["192.0.2.253"; 2], ["192.0.2.253", "192.0.2.252"]] {
        let old = json!({"bgpPeers": [peer("a", "192.0.2.254", "left"), peer("b", router, "right")]});
        let new = edited(&old, "bgpPeers", &peer("c", next, "next"));
        for state in [NodeState::Leaving, NodeState::Down] {
            assert_eq!(Cluster::new().with_right(state).holds(&old, &new), None, "{new}");
        }
    }
}

#[test]
fn subnet_of_one_node_is_guarded_while_that_node_serves_it() {
    let mut cluster = segments();
    cluster.nodes[0].interfaces.as_mut().unwrap().truncate(1);
    let [old, typo] = ["eth1", "eht1"].map(|it| layer2("interfaces", json!(["eth0", it])));
    let mut without = old.clone();
    without["l2Advertisements"][0]["nodeSelectors"] = rack("left");
    for new in [typo, without] {
        (cluster.nodes[1].state, cluster.situation.held) = (NodeState::Down, None);
        assert_eq!(cluster.holds(&old, &new), None);
        cluster.nodes[1].state = NodeState::Serving;
        cluster.assert_holds(&old, &new, &["from subnet 198.51.100.0/24:"]);

        for state in [NodeState::Leaving, NodeState::Down] {
            cluster.store_hold();
            cluster.nodes[1].state = state;
            assert!(cluster.holds(&old, &new).is_some(), "a drain or a reboot ends no hold");
        }
    }
}

#[test]
fn mistyped_interface_of_one_node_is_held_back_if_that_node_can_still_be_elected() {
    let mut cluster = segments();
    cluster.nodes[1].interfaces.as_mut().unwrap()[0].name = "ens4".into();
    let [old, new] = ["ens4", "esn4"].map(|it| layer2("interfaces", json!(["eth0", "eth1", it])));
    cluster.assert_holds(&old, &new, &["from subnet 192.0.2.0/24 on node b:", "esn4"]);
}

#[test]
fn move_into_the_addresss_own_subnet_is_a_repair() {
    let [old, new] = ["eth1", "eth0"].map(|it| layer2("interfaces", json!([it])));
    assert_eq!(segments().holds(&old, &new), None);
}

#[test]
fn routers_with_one_address_in_two_vrfs_count_separately() {
    let old = edited(&advertisement_per_router(), "bgpPeers", &json!({"peerAddress": "192.0.2.254", "vrf": "red"}));
    let new = edited(&old, "bgpAdvertisements", &json!({"serviceSelectors": mistyped_tier()}));
    Cluster::new().assert_holds(&old, &new, &["from router 192.0.2.254 in VRF red:"]);
}

#[test]
fn node_with_its_own_advertisement_is_replaced_before_the_next_one_joins() {
    let old = edited(&advertisement_per_router(), "bgpPeers", &json!({"nodeSelectors": rack("right")}));
    let new = edited(&old, "bgpAdvertisements", &json!({"name": "next", "nodeSelectors": rack("next")}));
    assert_eq!(Cluster::new().with_right(NodeState::Down).holds(&old, &new), None);
}

#[test]
fn selector_that_separates_the_holders_of_a_shared_address_is_held() {
    let mut cluster = Cluster::new();
    let holders = cluster.holdings.by_address.get_mut(&[192, 0, 2, 1].into()).unwrap();
    holders.push(ServiceKey::new("shop", "admin"));
    let (all, only_public) = (json!({"l2Advertisements": [{"name": "lan"}]}), layer2("interfaces", json!([])));
    cluster.assert_holds(&all, &only_public, &["would take the shared address 192.0.2.1", "shop/admin"]);

    let mut routed = with(&all, "bgpPeers", json!([peer("tor", "192.0.2.254", "left")]));
    routed["bgpAdvertisements"] = json!([{"name": "wan", "serviceSelectors": [{"matchLabels": {"tier": "public"}}]}]);
    cluster.assert_holds(&all, &routed, &["would take the shared address 192.0.2.1"]);

    // Holders that an earlier release has let share keep their address, so they hold no other change back.
    assert_eq!(cluster.holds(&only_public, &with(&only_public, "reachabilityProbes", json!(false))), None);
}
