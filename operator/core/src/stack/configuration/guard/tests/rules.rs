//! The guard protects what works, a fault approves nothing, and an omission never widens.

use super::*;

fn routed(peers: &[Value]) -> Value {
    json!({"bgpAdvertisements": [{"name": "all"}], "bgpPeers": peers})
}

fn tor() -> Value {
    json!({"name": "tor", "myASN": 1, "peerASN": 2, "peerAddress": "192.0.2.254"})
}

#[test]
fn local_service_keeps_a_node_with_its_pods() {
    let (mut cluster, old, new) =
        (Cluster::new().with_right(NodeState::Serving), json!({}), layer2("nodeSelectors", rack("right")));
    cluster.set_pods(&["a"]);
    cluster.assert_holds(
        &old,
        &new,
        &["only node b would announce it, and the Service has externalTrafficPolicy: Local"],
    );

    for pods in [&[][..], &["a"]] {
        cluster.store_hold();
        cluster.set_pods(pods);
        assert!(cluster.holds(&old, &new).is_some(), "a restart of the pod ends no hold");
    }
    cluster.store_hold();
    cluster.set_pods(&["a", "b"]);
    assert_eq!(cluster.holds(&old, &new), None);
}

#[test]
fn only_session_of_a_local_service_is_guarded_in_a_larger_cluster() {
    let (mut cluster, old) = (Cluster::new().with_right(NodeState::Serving), routed(&[tor()]));
    let new = edited(&old, "bgpPeers", &json!({"peerASN": 3}));
    cluster.set_sessions("tor", Progress::Working);
    assert_eq!(cluster.holds(&old, &new), None);
    cluster.set_pods(&["b"]);
    cluster.assert_holds(&old, &new, &["could withdraw"]);
}

#[test]
fn new_password_of_an_only_session_is_held() {
    let (mut cluster, old) = (Cluster::new(), routed(&[tor()]));
    cluster.situation.new_passwords.insert("tor".to_owned());
    // The operator counts the revision of the passwords, so any other edit stands in for that here.
    let new = edited(&old, "bgpPeers", &json!({"holdTime": "30s"}));
    cluster.assert_holds(&old, &new, &["could withdraw"]);
    assert_eq!(cluster.with_right(NodeState::Serving).holds(&old, &new), None);
}

#[test]
fn dead_router_is_replaced_but_its_death_ends_no_hold() {
    let (mut cluster, old, new) = (Cluster::new(), routed(&[tor()]), routed(&[peer("next", "192.0.2.253", "left")]));
    cluster.set_sessions("tor", Progress::Failing);
    assert_eq!(cluster.holds(&old, &new), None);

    cluster.set_sessions("tor", Progress::Working);
    cluster.assert_holds(&old, &new, &["peer tor is gone"]);
    cluster.store_hold();
    cluster.set_sessions("tor", Progress::Failing);
    cluster.assert_holds(&old, &new, &["from router 192.0.2.254: that path is down now"]);
    cluster.store_hold();
    assert!(
        cluster.holds(&old, &with(&new, "approved", json!(["change-0"]))).is_some(),
        "that ID is another cluster's"
    );
    assert_eq!(cluster.holds(&old, &with(&new, "interval", json!("5m"))), None, "git has changed");
}

#[test]
fn session_that_has_not_reported_yet_is_guarded_only_until_it_fails() {
    let (mut cluster, old, new) = (Cluster::new(), json!({"bgpPeers": [tor()]}), json!({}));
    assert!(cluster.holds(&old, &new).is_some());
    cluster.store_hold();
    cluster.set_sessions("tor", Progress::Failing);
    assert_eq!(cluster.holds(&old, &new), None);
}

#[test]
fn move_to_a_node_whose_path_is_broken_is_held() {
    let mut cluster = Cluster::new().with_right(NodeState::Serving);
    cluster.nodes[1].interfaces.as_mut().unwrap()[0].carrier = false;
    cluster.assert_holds(&json!({}), &layer2("nodeSelectors", rack("right")), &["no carrier"]);

    let old = routed(&[tor()]);
    cluster.nodes[1].sessions.insert("tor".to_owned(), Progress::Failing);
    let new = edited(&old, "bgpAdvertisements", &json!({"nodeSelectors": rack("right")}));
    cluster.assert_holds(&old, &new, &["the session is down"]);
}

#[test]
fn missing_reports_end_no_hold() {
    let hidden = layer2("serviceSelectors", mistyped_tier());
    for (old, new) in [(&json!({}), &hidden), (&hidden, &json!({}))] {
        let mut cluster = Cluster::new();
        assert!(cluster.holds(old, new).is_some());
        cluster.store_hold();
        cluster.nodes.clear();
        cluster.assert_holds(old, new, &["192.0.2.1 of shop/web", "when the change arrived"]);
        cluster.store_hold();
        cluster.holdings = Holdings::default();
        assert_eq!(cluster.holds(old, new), None, "the Service is deleted");
    }
}

#[test]
fn off_subnet_address_is_guarded_unless_it_has_never_had_a_client() {
    let (mut cluster, new) = (Cluster::new(), layer2("serviceSelectors", mistyped_tier()));
    let interface = &mut cluster.nodes[0].interfaces.as_mut().unwrap()[0];
    (interface.subnets, interface.default_route) = (vec!["198.51.100.0/24".to_owned()], true);
    cluster.situation.unasked.insert([192, 0, 2, 1].into());
    assert!(cluster.holds(&json!({}), &new).is_some(), "the router may have asked an earlier owner");
    cluster.holdings.unused.insert([192, 0, 2, 1].into());
    assert_eq!(cluster.holds(&json!({}), &new), None);
}

#[test]
fn new_node_must_have_the_segments_that_all_others_have() {
    let mut cluster = segments();
    let new = layer2("interfaces", json!(["eth0", "eth1"]));
    let old = edited(&new, "l2Advertisements", &json!({"nodeSelectors": rack("left")}));
    assert_eq!(cluster.holds(&old, &new), None);
    cluster.nodes[1].interfaces.as_mut().unwrap().truncate(1);
    cluster.assert_holds(&old, &new, &["from subnet 198.51.100.0/24 on node b:"]);
}

#[test]
fn loss_of_the_last_pool_is_held_while_a_service_has_an_address() {
    let (mut cluster, new) = (Cluster::new(), json!({"pools": []}));
    cluster.assert_holds(&json!({}), &new, &["would remove the last pool"]);
    cluster.holdings = Holdings::default();
    assert_eq!(cluster.holds(&json!({}), &new), None);
}

#[test]
fn lost_list_is_held_and_the_message_has_its_line() {
    let pools = json!([{"name": "main", "addresses": ["192.0.2.0/28"]}, {"name": "wan", "addresses": ["10.0.0.0/28"]}]);
    let peers = [tor(), peer("upstream", "192.0.2.253", "right")];
    let all = json!({"pools": pools, "l2Advertisements": [{"name": "lan"}], "bgpAdvertisements": [{"name": "all"}], "bgpPeers": peers});
    for (list, field, value) in [
        ("l2Advertisements", "serviceSelectors", json!([{"matchLabels": {"expose": "lan"}}])),
        ("bgpAdvertisements", "ipAddressPools", json!(["wan"])),
        ("bgpAdvertisements", "peers", json!(["tor"])),
        ("bgpAdvertisements", "nodeSelectors", rack("left")),
    ] {
        let (cluster, old) =
            (Cluster::new().with_right(NodeState::Serving), edited(&all, list, &json!({field: value})));
        cluster.assert_holds(&old, &all, &["hidden address 192.0.2.1", &format!("restore {field}: {value}")]);
    }
}

#[test]
fn lost_line_of_a_selector_is_held_like_the_lost_list() {
    let old = layer2("serviceSelectors", json!([{"matchLabels": {"tier": "public", "expose": "lan"}}]));
    let beside = json!({"l2Advertisements": [old["l2Advertisements"][0], {"name": "all"}]});
    let renamed = json!({"l2Advertisements": [{"name": "renamed", "ipAddressPools": ["main"]}]});
    let [empty, half] =
        [json!({}), json!({"tier": "public"})].map(|it| layer2("serviceSelectors", json!([{"matchLabels": it}])));
    for new in [empty, half, beside, renamed] {
        Cluster::new().assert_holds(&old, &new, &["hidden address 192.0.2.1", "restore serviceSelectors"]);
    }
}

#[test]
fn stated_widening_needs_no_approval() {
    let hidden = layer2("serviceSelectors", mistyped_tier());
    assert_eq!(Cluster::new().holds(&hidden, &layer2("interfaces", json!([]))), None);
    let named =
        json!({"l2Advertisements": [hidden["l2Advertisements"][0], {"name": "all", "ipAddressPools": ["main"]}]});
    assert_eq!(Cluster::new().holds(&hidden, &named), None);

    let (one, two) = (routed(&[tor()]), routed(&[tor(), peer("second", "192.0.2.253", "left")]));
    assert_eq!(Cluster::new().holds(&one, &two), None);
    let [to_one, to_both] =
        [json!(["tor"]), json!(["tor", "second"])].map(|it| edited(&two, "bgpAdvertisements", &json!({"peers": it})));
    assert_eq!(Cluster::new().holds(&to_one, &to_both), None);
}

#[test]
fn first_router_with_its_own_advertisement_gets_no_other_pool_by_omission() {
    let pools = json!([{"name": "main", "addresses": ["192.0.2.0/28"]}, {"name": "wan", "addresses": ["10.0.0.0/28"]}]);
    let new =
        json!({"pools": pools, "bgpPeers": [tor()], "bgpAdvertisements": [{"name": "wan", "ipAddressPools": ["wan"]}]});
    let line = "l2Advertisements: [{name: main, ipAddressPools: [main]}]";
    Cluster::new().assert_holds(&json!({}), &new, &["192.0.2.1 of shop/web through peer tor", line]);

    let with_line = with(&new, "l2Advertisements", json!([{"name": "main", "ipAddressPools": ["main"]}]));
    let second = with(&new, "bgpPeers", json!([tor(), peer("second", "192.0.2.253", "left")]));
    assert_eq!([Cluster::new().holds(&json!({}), &with_line), Cluster::new().holds(&new, &second)], [None, None]);
}

#[test]
fn any_id_of_a_list_approves() {
    let (cluster, new) = (Cluster::new(), layer2("nodeSelectors", rack("right")));
    let message = cluster.holds(&json!({}), &new).unwrap();
    let id = message.rsplit_once("approved: ").unwrap().1;
    assert_eq!(cluster.holds(&json!({}), &with(&new, "approved", json!(["change-0", id]))), None);
    assert!(cluster.holds(&json!({}), &with(&new, "approved", json!(["change-0", "change-1"]))).is_some());
}
