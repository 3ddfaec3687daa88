use std::net::Ipv4Addr;

use super::*;
use crate::view::{
    AddressRange, Availability, EXCLUDE_LABEL, EndpointConditions, Endpoints, InterfaceFilter, KubeProxy,
    L2Advertisement, Liveness, NodeAddress, NodeName, NodeRole, PreferredNodes, Selector, TrafficPolicy,
};

mod affinity;
mod api_server;
mod cluster;
mod interfaces;
mod node_address;
mod non_preemption;
mod probers;
mod properties;
mod releases;
mod returning;
mod rolling;
mod shared;
mod subnet;

use cluster::{ADDRESS, Facts, hostname, ip, pool, service};

/// The owner of [`ADDRESS`] among a, b and c; tests that take nodes away begin with it.
const FIRST: &str = "b";

#[test]
fn one_of_three_nodes_answers_and_the_others_name_it() {
    let facts = Facts::new(&["a", "b", "c"]);
    assert_eq!(facts.owner().as_deref(), Some(FIRST));
    assert_eq!(facts.withheld("a"), Some(Withheld::NotOwner));
    assert_eq!(facts.withheld("c"), Some(Withheld::NotOwner));
    assert_eq!(facts.decision_for(ADDRESS, "a").services.as_ref(), [ServiceName::new("web", "shop")]);
}

#[test]
fn address_that_no_service_holds_has_no_decision() {
    let mut facts = Facts::new(&["a"]);
    facts.services.clear();
    assert_eq!(facts.announce("a"), Announcements::default());
}

#[test]
fn an_address_in_no_pool_is_withheld() {
    let mut facts = Facts::new(&["a"]);
    facts.configuration.pools = vec![pool("below", "192.0.1.0/24"), pool("above", "192.0.3.0/24")];
    assert_eq!((facts.withheld("a"), facts.owner()), (Some(Withheld::NotInAnyPool), None));
    facts.configuration.pools.clear();
    assert_eq!(facts.withheld("a"), Some(Withheld::NotInAnyPool));
}

#[test]
fn the_first_and_the_last_address_of_a_range_are_in_the_pool() {
    let mut facts = Facts::new(&["a"]);
    let range = AddressRange::new(ip("192.0.2.10"), ip("192.0.2.20")).unwrap();
    facts.configuration.pools[0].ranges = vec![AddressRange::from(ip("192.0.2.30")), range];
    for (address, announced) in
        [("192.0.2.9", false), ("192.0.2.10", true), ("192.0.2.20", true), ("192.0.2.21", false), ("192.0.2.30", true)]
    {
        facts.services[0].addresses = [ip(address)].into();
        assert_eq!(facts.owner_of(address).is_some(), announced, "{address}");
    }
}

#[test]
fn a_pool_that_is_not_advertised_is_silent() {
    let mut facts = Facts::new(&["a", "b"]);
    facts.configuration.pools[0].advertise = false;
    assert_eq!((facts.withheld("a"), facts.owner()), (Some(Withheld::PoolSilenced), None));
}

#[test]
fn a_service_without_endpoints_is_silent_whatever_its_policy() {
    for policy in [TrafficPolicy::Cluster, TrafficPolicy::Local] {
        let mut facts = Facts::new(&["a", "b"]);
        facts.services[0] = service("web/shop", &[ADDRESS], policy, &[]);
        assert_eq!((facts.withheld("a"), facts.owner()), (Some(Withheld::NoEndpoints), None));
    }
}

#[test]
fn a_service_whose_endpoints_are_all_unready_is_silent_only_if_they_must_be_local() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    let unready = EndpointConditions { ready: Some(false), serving: Some(false) };
    facts.services[0].endpoints = Endpoints::new([(Some("a".into()), unready)]);
    assert_eq!(facts.owner().as_deref(), Some(FIRST));
    facts.services[0].traffic_policy = TrafficPolicy::Local;
    assert_eq!((facts.withheld("a"), facts.owner()), (Some(Withheld::NoEndpoints), None));
}

#[test]
fn a_cluster_wide_service_is_announced_by_nodes_without_endpoints_too() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.services[0].endpoints = [NodeName::from("a")].into_iter().collect();
    assert_eq!(facts.owner().as_deref(), Some(FIRST));
    facts.services[0].endpoints = Endpoints::new([(None, EndpointConditions::default())]);
    assert_eq!(facts.owner().as_deref(), Some(FIRST));
}

#[test]
fn a_pool_that_no_advertisement_covers_is_silent() {
    let mut facts = Facts::new(&["a"]);
    facts.advertisement().pools = vec!["away".into()];
    assert_eq!((facts.withheld("a"), facts.owner()), (Some(Withheld::NoAdvertisement), None));
}

#[test]
fn an_advertisement_for_other_services_does_not_cover() {
    let mut facts = Facts::new(&["a"]);
    facts.advertisement().service_selectors = vec![Selector::match_labels([("app", "blog")])];
    assert_eq!(facts.withheld("a"), Some(Withheld::NoAdvertisement));
    facts.advertisement().service_selectors.push(Selector::match_labels([("app", "shop")]));
    assert_eq!(facts.withheld("a"), None);
}

#[test]
fn a_service_of_two_families_is_announced_in_both_each_by_its_own_election() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    for (node, own) in [("a", "2001:db8::a/64"), ("b", "2001:db8::b/64")] {
        facts.record(node).interfaces[0].subnets.push(own.parse().unwrap());
    }
    facts.services[0].addresses = [ip(ADDRESS), ip("2001:db8::1")].into();
    assert_eq!(facts.owner().as_deref(), Some(FIRST));
    let owner = facts.owner_of("2001:db8::1").expect("a node answers");
    assert_eq!(facts.answers_on("2001:db8::1", &owner), Some((vec!["eth0".into()], false)));
    assert_eq!(facts.decision_for("2001:db8::1", "c").outcome.withheld(), Some(Withheld::NoInterface));
    assert_eq!(facts.announce(&owner).interfaces(ip("2001:db8::1")), ["eth0".into()]);
}

#[test]
fn a_node_that_no_advertisement_selects_is_no_candidate() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.advertisement().node_selectors = vec![hostname("a"), hostname("c")];
    assert_ne!(facts.owner().as_deref(), Some("b"));
    assert_eq!(facts.withheld("b"), Some(Withheld::NodeNotSelected));
}

#[test]
fn nodes_of_all_advertisements_of_a_pool_are_candidates() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.advertisement().node_selectors = vec![hostname("a")];
    assert_eq!(facts.owner().as_deref(), Some("a"));
    let second =
        L2Advertisement { name: "second".into(), node_selectors: vec![hostname("b")], ..facts.advertisement().clone() };
    facts.configuration.l2_advertisements.push(second);
    assert_eq!(facts.owner().as_deref(), Some("b"));
    assert_eq!(facts.withheld("a"), Some(Withheld::NotOwner));
    assert_eq!(facts.withheld("c"), Some(Withheld::NodeNotSelected));
}

#[test]
fn weights_of_all_matching_preferences_are_summed() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    let prefer = |node: &str, weight| PreferredNodes { weight, preference: hostname(node) };
    facts.advertisement().preferred_nodes = vec![prefer("a", 60), prefer("c", 50)];
    assert_eq!(facts.owner().as_deref(), Some("a"));
    facts.advertisement().preferred_nodes.push(prefer("c", 20));
    assert_eq!(facts.owner().as_deref(), Some("c"));
    let second = L2Advertisement {
        name: "second".into(),
        preferred_nodes: vec![prefer("a", 11)],
        ..facts.advertisement().clone()
    };
    facts.configuration.l2_advertisements.push(second);
    assert_eq!(facts.owner().as_deref(), Some("a"), "60 of one advertisement and 11 of the other, against 70");
}

#[test]
fn a_preferred_node_that_is_out_leaves_the_address_to_the_others() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.advertisement().preferred_nodes = vec![PreferredNodes { weight: 1, preference: hostname("a") }];
    assert_eq!(facts.owner().as_deref(), Some("a"));
    facts.members.get_mut("a").unwrap().liveness = Liveness::Dead;
    assert_eq!(facts.owner().as_deref(), Some(FIRST));
}

#[test]
fn a_preference_of_an_advertisement_that_does_not_select_the_node_does_not_count() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    let mut other = facts.advertisement().clone();
    other.node_selectors = vec![hostname("b")];
    other.preferred_nodes = vec![PreferredNodes { weight: 100, preference: Selector::default() }];
    facts.advertisement().preferred_nodes = vec![PreferredNodes { weight: 1, preference: hostname("c") }];
    facts.configuration.l2_advertisements.push(other);
    assert_eq!(facts.owner().as_deref(), Some("b"), "only b is preferred with 100");
}

#[test]
fn dead_speaker_is_no_candidate_and_reports_that() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.members.get_mut(FIRST).unwrap().liveness = Liveness::Dead;
    assert_ne!(facts.owner().as_deref(), Some(FIRST));
    assert_eq!(facts.withheld(FIRST), Some(Withheld::SpeakerNotAlive));
}

#[test]
fn a_speaker_never_heard_is_a_candidate_while_its_pod_is_ready() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.members.get_mut(FIRST).unwrap().liveness = Liveness::Unreachable.or_pod(Liveness::ALIVE);
    assert_eq!(facts.owner().as_deref(), Some(FIRST));
    facts.members.get_mut(FIRST).unwrap().liveness = Liveness::Unreachable;
    assert_ne!(facts.owner().as_deref(), Some(FIRST));
}

#[test]
fn a_speaker_without_a_record_is_no_candidate() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.members.get_mut(FIRST).unwrap().record = None;
    assert_ne!(facts.owner().as_deref(), Some(FIRST));
    assert_eq!(facts.withheld(FIRST), Some(Withheld::SpeakerNotAlive));
}

#[test]
fn a_node_that_is_no_member_withholds_everything() {
    let facts = Facts::new(&["a", "b"]);
    assert_eq!(facts.decision_for(ADDRESS, "elsewhere").outcome, Outcome::Withheld(Withheld::NodeUnknown));
    assert!(facts.decision_for(ADDRESS, "elsewhere").owner.is_some());
}

#[test]
fn a_speaker_whose_node_object_is_gone_is_no_candidate() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.nodes.remove(FIRST);
    assert_ne!(facts.owner().as_deref(), Some(FIRST));
    assert_eq!(facts.withheld(FIRST), Some(Withheld::NodeUnknown));
    facts.members.get_mut(FIRST).unwrap().record = None;
    assert_eq!(facts.withheld(FIRST), Some(Withheld::NodeUnknown), "its Speaker goes with it, and is not the cause");
}

#[test]
fn a_node_without_network_is_no_candidate() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.nodes.get_mut(FIRST).unwrap().network_unavailable = true;
    assert_ne!(facts.owner().as_deref(), Some(FIRST));
    assert_eq!(facts.withheld(FIRST), Some(Withheld::NodeNetworkUnavailable));
}

#[test]
fn an_unavailable_network_never_excludes_the_last_candidate() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.services = vec![service("web/shop", &[ADDRESS], TrafficPolicy::Local, &["c"])];
    facts.nodes.get_mut("c").unwrap().network_unavailable = true;
    assert_eq!(facts.owner().as_deref(), Some("c"));
}

#[test]
fn an_address_that_only_bgp_covers_is_not_withheld_by_layer_2() {
    let mut facts = Facts::new(&["a"]);
    let bgp = crate::view::BgpAdvertisement { pools: vec!["lan".into()], ..Default::default() };
    facts.configuration.bgp_advertisements.push(bgp);
    assert_eq!(facts.owner().as_deref(), Some("a"), "both protocols may announce one address");
    facts.configuration.l2_advertisements.clear();
    assert_eq!(facts.announce("a"), Announcements::default());
}

#[test]
fn a_service_that_needs_no_endpoints_is_announced_without_them() {
    let placeholder = Endpoints::new([(None, EndpointConditions::default())]).into_placeholder();
    for policy in [TrafficPolicy::Cluster, TrafficPolicy::Local] {
        let mut facts = Facts::new(&["a", "b", "c"]);
        facts.services = vec![service("web/shop", &[ADDRESS], policy, &[])];
        facts.services[0].always_announce = true;
        assert_eq!(facts.owner().as_deref(), Some(FIRST));
        facts.services[0].always_announce = false;
        facts.services[0].endpoints = placeholder.clone();
        assert_eq!(facts.owner().as_deref(), Some(FIRST));
    }
}

#[test]
fn an_always_announced_local_service_still_follows_its_pods() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.services = vec![service("web/shop", &[ADDRESS], TrafficPolicy::Local, &["c"])];
    facts.services[0].always_announce = true;
    assert_eq!(facts.owner().as_deref(), Some("c"));
}

#[test]
fn no_node_answers_for_a_gateway_and_the_message_names_it() {
    let mut view = Facts::new(&["a"]).view("a");
    let gateway = NodeAddress { node: "a".into(), interface: "eth0".into(), role: NodeRole::Gateway };
    view.node_addresses.insert(ip(ADDRESS), gateway);
    let announcements = elect(&view, &Owners::default());
    let decision = &announcements.addresses[&ip(ADDRESS)];
    assert_eq!((&decision.owner, decision.outcome.withheld()), (&None, Some(Withheld::AddressInUse)));
    assert!(explanation(&view, &announcements).starts_with("the address is the gateway of node a on eth0"));
}

#[test]
fn no_interface_names_the_interfaces_wanted_and_present() {
    let mut facts = Facts::new(&["a"]);
    facts.advertisement().interfaces = resolved::InterfaceSelector::named(["ens18"]);
    let message = &explanation(&facts.view("a"), &facts.announce("a"));
    let expected = "L2Advertisement lan needs interface ens18, but node a has eth0 (192.0.2.0/24)";
    assert!(message.starts_with(expected), "{message}");
}

#[test]
fn the_exclude_label_keeps_a_node_out_with_whatever_value() {
    for value in ["", "true", "false"] {
        let mut facts = Facts::new(&["a", "b", "c"]);
        facts.label(FIRST, EXCLUDE_LABEL, value);
        assert_ne!(facts.owner().as_deref(), Some(FIRST));
        assert_eq!(facts.withheld(FIRST), Some(Withheld::NodeExcluded));
        facts.configuration.settings.ignore_exclude_label = true;
        assert_eq!(facts.owner().as_deref(), Some(FIRST));
    }
}

#[test]
fn exclude_label_on_all_candidates_is_reported_by_every_node() {
    let mut facts = Facts::new(&["a", "b"]);
    facts.label("a", EXCLUDE_LABEL, "");
    facts.label("b", EXCLUDE_LABEL, "");
    assert_eq!(facts.owner(), None);
    assert_eq!(facts.withheld("a"), Some(Withheld::AllNodesExcluded));
    assert_eq!(facts.withheld("b"), Some(Withheld::AllNodesExcluded));
    facts.members.get_mut("a").unwrap().liveness = Liveness::Dead;
    facts.members.get_mut("b").unwrap().liveness = Liveness::Dead;
    assert_eq!(facts.withheld("a"), Some(Withheld::SpeakerNotAlive), "not the label alone");
}

#[test]
fn a_local_service_is_announced_only_where_its_endpoints_are() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.services[0] = service("web/shop", &[ADDRESS], TrafficPolicy::Local, &["a"]);
    assert_eq!(facts.owner().as_deref(), Some("a"));
    assert_eq!(facts.withheld("b"), Some(Withheld::NoLocalEndpoints));
    facts.services[0] = service("web/shop", &[ADDRESS], TrafficPolicy::Local, &["on-no-node-of-ours"]);
    assert_eq!((facts.withheld("a"), facts.owner()), (Some(Withheld::NoLocalEndpoints), None));
}

#[test]
fn a_draining_node_leaves_the_address_to_another() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.set_availability(FIRST, Availability::Draining);
    assert_ne!(facts.owner().as_deref(), Some(FIRST));
    assert_eq!(facts.withheld(FIRST), Some(Withheld::Draining));
    assert!(facts.announce(FIRST).hands_over(ip(ADDRESS)));
}

#[test]
fn unhealthy_kube_proxy_moves_the_address_and_an_unknown_one_does_not() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.record("a").kube_proxy = KubeProxy::Healthy;
    assert_eq!(facts.owner().as_deref(), Some(FIRST));
    facts.record(FIRST).kube_proxy = KubeProxy::Unhealthy;
    assert_ne!(facts.owner().as_deref(), Some(FIRST));
    assert_eq!(facts.withheld(FIRST), Some(Withheld::KubeProxyUnhealthy));
}

#[test]
fn soft_reasons_never_exclude_the_last_candidate() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    for node in ["a", "b", "c"] {
        facts.set_availability(node, Availability::Draining);
    }
    assert_eq!(facts.owner().as_deref(), Some(FIRST));
    for node in ["a", "b", "c"] {
        facts.record(node).kube_proxy = KubeProxy::Unhealthy;
    }
    assert_eq!(facts.owner().as_deref(), Some(FIRST));
}

#[test]
fn draining_node_is_preferred_to_one_with_an_unhealthy_kube_proxy() {
    let mut facts = Facts::new(&["a", "b"]);
    for (draining, unhealthy) in [("a", "b"), ("b", "a")] {
        facts.set_availability(draining, Availability::Draining);
        facts.record(draining).kube_proxy = KubeProxy::Unknown;
        facts.set_availability(unhealthy, Availability::Ready);
        facts.record(unhealthy).kube_proxy = KubeProxy::Unhealthy;
        assert_eq!(facts.owner().as_deref(), Some(draining));
        assert_eq!(facts.withheld(unhealthy), Some(Withheld::KubeProxyUnhealthy));
    }
}

#[test]
fn draining_node_wins_against_one_with_the_exclude_label() {
    let mut facts = Facts::new(&["a", "b"]);
    facts.label("a", EXCLUDE_LABEL, "");
    facts.set_availability("b", Availability::Draining);
    assert_eq!(facts.owner().as_deref(), Some("b"), "the label is hard, draining is soft");
}

#[test]
fn duplicate_service_in_the_view_counts_once() {
    let mut facts = Facts::new(&["a"]);
    facts.services.push(facts.services[0].clone());
    facts.services[0].addresses = [ip(ADDRESS); 2].into();
    assert_eq!(facts.decision_for(ADDRESS, "a").services.len(), 1);
}

#[test]
fn each_address_is_answered_on_its_interface_or_handed_over() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    let addresses: Vec<_> = (10..40).map(|last| format!("192.0.2.{last}")).collect();
    let addresses: Vec<_> = addresses.iter().map(String::as_str).collect();
    facts.services = vec![service("web/shop", &addresses, TrafficPolicy::Cluster, &["a"])];
    let announcements = facts.announce("a");
    let (others, own): (Vec<_>, Vec<_>) = addresses.into_iter().map(ip).partition(|it| announcements.hands_over(*it));
    assert!(!own.is_empty() && own.iter().all(|address| announcements.interfaces(*address) == ["eth0".into()]));
    assert!(others.iter().all(|address| announcements.interfaces(*address).is_empty()));
    assert_eq!(announcements.withheld_counts(), BTreeMap::from([(Withheld::NotOwner, others.len())]));
}

#[test]
fn an_address_that_nobody_may_announce_is_not_handed_over() {
    let mut facts = Facts::new(&["a", "b"]);
    facts.configuration.pools[0].advertise = false;
    for node in ["a", "b"] {
        assert!(!facts.announce(node).hands_over(ip(ADDRESS)));
        assert!(facts.announce(node).interfaces(ip(ADDRESS)).is_empty());
    }
}

#[test]
fn an_interface_excluded_by_the_user_does_not_answer() {
    let mut facts = Facts::new(&["a", "b"]);
    facts.configuration.settings.interface_filter = InterfaceFilter::new(&["^eth".into()]).unwrap();
    assert_eq!((facts.withheld("a"), facts.owner()), (Some(Withheld::NoInterface), None));
}

#[test]
fn ten_thousand_services_on_a_hundred_nodes_all_get_an_owner() {
    let names: Vec<_> = (0..100).map(|index| format!("node-{index:03}")).collect();
    let names: Vec<_> = names.iter().map(String::as_str).collect();
    let mut facts = Facts::new(&names);
    facts.configuration.pools = vec![pool("lan", "10.0.0.0/16")];
    let address = |index: u32| Ipv4Addr::from(0x0a00_0000 + index).to_string();
    facts.services = (0..10_000)
        .map(|index: u32| {
            let endpoints: Vec<_> = (0..3).map(|it| names[(index as usize * 7 + it * 31) % 100]).collect();
            let policy = if index.is_multiple_of(4) { TrafficPolicy::Local } else { TrafficPolicy::Cluster };
            service(&format!("web/shop-{index}"), &[&address(index)], policy, &endpoints)
        })
        .collect();
    for node in &names {
        let interfaces = vec![cluster::interface("eth0", 1, &["10.0.0.1/16"], true)];
        facts.interfaces(node, interfaces);
    }
    let view = facts.view("node-042");
    let announcements = elect(&view, &Owners::default());
    assert_eq!(announcements.addresses.len(), 10_000);
    assert!(announcements.addresses.values().all(|decision| decision.owner.is_some()));
}

fn explanation(view: &View, announcements: &Announcements) -> Arc<str> {
    let mut messages = Explanations::default();
    explain(&mut messages, view, announcements, &[ip(ADDRESS)]);
    Arc::clone(&messages[&ip(ADDRESS)])
}
