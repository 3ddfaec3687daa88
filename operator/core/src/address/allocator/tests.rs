//! Tests the allocator against a simulated API server, which writes decisions to statuses and feeds those back.

mod annotations;
mod audience;
mod dual_stack;
mod eviction;
mod exchange;
mod history;
mod holders;
mod host_bits;
mod metallb_assignment;
mod metallb_controller;
mod metallb_pools;
mod metallb_services;
mod named;
mod node_addresses;
mod nodes;
mod other_products;
mod quota;
mod ranks;
mod refusals;
mod renumber;
mod renumber_over;
mod retained;
mod several;
mod sharing;
mod trials;
mod world;

pub(crate) use world::*;

use super::*;
use crate::address::StatusFacts;
use crate::address::input::facts::{FamilyPolicy, Protocol, ServicePort};
use crds::condition::WaitingReason;
use crds::configuration::{AcceptedPool, Content};
use crds::ip_address_pool::IPAddressPoolSpec;
use crds::names::field_manager::OPERATOR_STATUS;
use crds::stack::{OnDeletion, OnRemoval};
use resolved::Family;
use std::time::Duration;

#[test]
fn the_oldest_waiting_service_gets_the_lowest_address_then_the_next_by_name() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/29"])]);
    world.put(service("young", 30));
    world.put(service("b-same-age", 20));
    world.put(service("a-same-age", 20));
    world.put(service("old", 10));
    world.run();
    assert_eq!(world.addresses("old"), ["192.0.2.0"]);
    assert_eq!(world.addresses("a-same-age"), ["192.0.2.1"]);
    assert_eq!(world.addresses("b-same-age"), ["192.0.2.2"]);
    assert_eq!(world.addresses("young"), ["192.0.2.3"]);
}

#[test]
fn ranges_are_used_in_the_order_listed_and_what_is_excluded_buggy_or_blocked_is_skipped() {
    let mut first = pool("a", &["192.0.2.9", "192.0.2.0-192.0.2.4"]);
    first.spec.exclude = vec!["192.0.2.1".into()];
    first.spec.avoid_buggy_ips = Some(true);
    let mut world = World::with(&[first]);
    world.block(Blocker::Node("n".into()), &[ip("192.0.2.2")]);
    for (name, created) in [("s1", 1), ("s2", 2), ("s3", 3), ("s4", 4)] {
        world.put(service(name, created));
    }
    world.run();
    assert_eq!(world.addresses("s1"), ["192.0.2.9"]);
    assert_eq!(world.addresses("s2"), ["192.0.2.3"]);
    assert_eq!(world.addresses("s3"), ["192.0.2.4"]);
    assert_eq!(world.waits("s4"), Some(WaitingReason::NoFreeAddress));
}

#[test]
fn pinned_pools_come_first_by_priority_with_zero_last_then_the_others_by_name() {
    let pinned = |name: &str, address: &str, priority| {
        let mut pool = pool(name, &[address]);
        pool.spec.service_allocation =
            Some(crds::ip_address_pool::ServiceAllocation { priority: Some(priority), ..Default::default() });
        pool
    };
    let mut world = World::with(&[
        pool("b-general", &["192.0.2.12"]),
        pool("a-general", &["192.0.2.11"]),
        pinned("zero", "192.0.2.3", 0),
        pinned("two", "192.0.2.2", 2),
        pinned("one-b", "192.0.2.1", 1),
        pinned("one-a", "192.0.2.0", 1),
    ]);
    for created in 0..6 {
        world.put(service(&format!("s{created}"), created));
    }
    world.run();
    let got: Vec<String> = (0..6).map(|n| world.addresses(&format!("s{n}")).concat()).collect();
    assert_eq!(got, ["192.0.2.0", "192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.11", "192.0.2.12"]);
}

#[test]
fn a_named_pool_is_used_although_it_is_not_for_everybody_and_metallbs_names_are_understood() {
    let mut named = pool("named", &["192.0.2.10-192.0.2.19"]);
    named.spec.auto_assign = Some(false);
    let mut world = World::with(&[named, pool("other", &["192.0.2.0/29"])]);
    for (name, key) in [
        ("ours", "lbstack.dev/address-pool"),
        ("theirs", "metallb.io/address-pool"),
        ("old", "metallb.universe.tf/address-pool"),
    ] {
        world.put(annotated(service(name, 1), key, "named"));
    }
    world.run();
    assert_eq!(world.addresses("old"), ["192.0.2.10"]);
    assert_eq!(world.addresses("ours"), ["192.0.2.11"]);
    assert_eq!(world.addresses("theirs"), ["192.0.2.12"]);
}

#[test]
fn a_service_observed_before_its_namespace_waits_for_the_namespace() {
    let mut tenants = pool("tenants", &["192.0.2.0/29"]);
    tenants.spec.service_allocation =
        Some(serde_json::from_str(r#"{"namespaceSelectors":[{"matchLabels":{"team":"blue"}}]}"#).unwrap());
    let mut world = World::with(&[tenants, pool("everybody", &["192.0.2.8/29"])]);
    world.put(service("new/web", 1));
    world.run();
    assert_eq!((world.addresses("new/web"), world.waits("new/web")), (vec![], None));
    world.allocator.namespace("new", Some([("team".to_owned(), "blue".to_owned())].into()));
    world.run();
    assert_eq!(world.addresses("new/web"), ["192.0.2.0"]);
    world.allocator.namespace("new", None);
    world.run();
    assert_eq!(world.addresses("new/web"), ["192.0.2.0"], "who holds one keeps it");
}

#[test]
fn a_pool_for_some_namespaces_serves_them_only_also_when_asked_by_name_or_address() {
    let mut tenant = pool("tenant", &["192.0.2.0/29"]);
    tenant.spec.service_allocation = Some(
        serde_json::from_str(r#"{"namespaceSelectors":[{"matchLabels":{"team":"blue"}}],"serviceSelectors":[{"matchLabels":{"app":"web"}}]}"#)
            .unwrap(),
    );
    let mut world = World::with(&[tenant]);
    let web = |name: &str| ServiceFacts { labels: [("app".to_owned(), "web".to_owned())].into(), ..service(name, 1) };
    world.put(web("auto"));
    world.put(annotated(web("named"), "lbstack.dev/address-pool", "tenant"));
    world.put(ServiceFacts { load_balancer_ip: Some("192.0.2.5".into()), ..web("explicit") });
    world.put(service("unlabelled", 1));
    world.run();
    for name in ["auto", "named", "explicit", "unlabelled"] {
        assert_eq!(world.waits(name), Some(WaitingReason::PoolNotAllowed), "{name}");
    }
    world.label(&[("team", "blue")]);
    world.run();
    assert_eq!(world.addresses("auto"), ["192.0.2.0"]);
    assert_eq!(world.addresses("named"), ["192.0.2.1"]);
    assert_eq!(world.addresses("explicit"), ["192.0.2.5"]);
    assert_eq!(world.waits("unlabelled"), Some(WaitingReason::PoolNotAllowed));
    world.label(&[]);
    world.run();
    assert_eq!(world.addresses("auto"), ["192.0.2.0"], "a holder stays when its namespace loses the label");
}

#[test]
fn reserved_addresses_go_to_their_service_and_to_nobody_else() {
    let mut reserving = pool("a", &["192.0.2.0/30"]);
    reserving.spec.reservations =
        serde_json::from_str(r#"[{"service":"default/shop","addresses":["192.0.2.0"]}]"#).unwrap();
    let mut world = World::with(&[reserving]);
    world.put(service("other", 1));
    world.put(ServiceFacts { load_balancer_ip: Some("192.0.2.0".into()), ..service("thief", 2) });
    world.run();
    assert_eq!(world.addresses("other"), ["192.0.2.1"]);
    assert_eq!(world.waits("thief"), Some(WaitingReason::AddressReserved));
    assert_eq!(world.message("thief"), "192.0.2.0 is reserved for default/shop in pool a");
    world.put(service("shop", 3));
    world.run();
    assert_eq!(world.addresses("shop"), ["192.0.2.0"]);
    world.remove("shop");
    world.put(service("fourth", 4));
    world.run();
    assert_eq!(world.addresses("fourth"), ["192.0.2.2"]);
}

#[test]
fn services_of_other_classes_and_types_are_not_touched_and_their_addresses_not_handed_out() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/29"])]);
    let status = |address: &str| StatusFacts { addresses: vec![ip(address)], ..StatusFacts::default() };
    world.put(ServiceFacts {
        class: Some("example.com/x".into()),
        status: status("192.0.2.0"),
        ..service("foreign", 1)
    });
    world.put(ServiceFacts { load_balancer: false, external_ips: vec![ip("192.0.2.1")], ..service("cluster", 1) });
    world.put(ServiceFacts { class: Some("lbstack.dev/lbstack".into()), ..service("by-class", 2) });
    world.put(service("without-class", 3));
    world.run();
    assert_eq!(world.addresses("foreign"), ["192.0.2.0"]);
    assert_eq!(world.addresses("cluster"), [""; 0]);
    assert_eq!(world.addresses("by-class"), ["192.0.2.2"]);
    assert_eq!(world.addresses("without-class"), ["192.0.2.3"]);
    assert_eq!(world.writes("foreign"), 0);
    assert_eq!(world.writes("cluster"), 0);
}

#[test]
fn a_stack_with_a_class_serves_that_class_and_ours_but_no_services_without() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/29"])]);
    world.content.load_balancer_class = "example.com/lan".into();
    world.configure();
    world.put(ServiceFacts { class: Some("example.com/lan".into()), ..service("lan", 1) });
    world.put(ServiceFacts { class: Some("lbstack.dev/lbstack".into()), ..service("ours", 2) });
    world.put(service("none", 3));
    world.run();
    assert_eq!(world.addresses("lan"), ["192.0.2.0"]);
    assert_eq!(world.addresses("ours"), ["192.0.2.1"]);
    assert_eq!(world.writes("none"), 0);
}

#[test]
fn a_released_address_goes_to_the_oldest_waiting_service_without_an_event() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/32"])]);
    world.put(service("first", 1));
    world.put(service("third", 3));
    world.put(service("second", 2));
    world.run();
    assert_eq!(world.waits("second"), Some(WaitingReason::NoFreeAddress));
    world.remove("first");
    world.run();
    assert_eq!(world.addresses("second"), ["192.0.2.0"]);
    assert_eq!(world.waits("third"), Some(WaitingReason::NoFreeAddress));
}

#[test]
fn an_address_is_given_to_nobody_before_its_former_holders_status_shows_it_no_more() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/31"])]);
    world.put(service("holder", 1));
    world.run();
    world.edit("holder", |facts| facts.load_balancer_ip = Some("192.0.2.1".into()));
    let decided: BTreeMap<_, _> = world.allocator.settle(world.wall).into_iter().collect();
    let Some(Allocation::Assign(assignment)) = decided.get(&key("holder")) else { panic!("{decided:?}") };
    assert_eq!(assignment.released, [ip("192.0.2.0")]);
    world.allocator.settled(&key("holder"));
    world.put(service("next", 2));
    let decided: BTreeMap<_, _> = world.allocator.settle(world.wall).into_iter().collect();
    assert!(matches!(decided[&key("next")], Allocation::Waiting(_)), "{decided:?}");
    let mut written = world.facts("holder");
    written.status.addresses = vec![ip("192.0.2.1")];
    world.put(written);
    world.run();
    assert_eq!(world.addresses("next"), ["192.0.2.0"]);
}

#[test]
fn a_service_can_take_back_an_address_that_it_is_releasing() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/31"])]);
    world.put(service("wavering", 1));
    for address in ["192.0.2.0", "192.0.2.1", "192.0.2.0"] {
        world.edit("wavering", |facts| facts.load_balancer_ip = Some(address.into()));
        world.allocator.settle(world.wall);
    }
    world.allocator.settled(&key("wavering"));
    world.put(service("next", 2));
    world.run();
    assert_eq!(world.addresses("next"), ["192.0.2.1"]);
}

#[test]
fn a_new_configuration_hands_out_nothing_that_is_held_or_blocked() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    world.put(service("holder", 1));
    world.run();
    world.block(Blocker::Node("n".into()), &[ip("192.0.2.1")]);
    world.configure();
    world.put(service("next", 2));
    world.run();
    assert_eq!(world.addresses("next"), ["192.0.2.2"]);
}

#[test]
fn a_cluster_ip_service_releases_its_address_and_a_terminating_one_keeps_it() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/31"])]);
    world.put(service("type-changed", 1));
    world.put(service("deleted", 2));
    world.put(service("waiting", 3));
    world.run();
    world.edit("deleted", |facts| facts.deleting = true);
    world.edit("type-changed", |facts| facts.load_balancer = false);
    world.run();
    assert_eq!(world.addresses("type-changed"), [""; 0]);
    assert_eq!(world.addresses("waiting"), ["192.0.2.0"]);
    assert_eq!(world.addresses("deleted"), ["192.0.2.1"]);
    world.put(service("late", 4));
    world.run();
    assert_eq!(world.waits("late"), Some(WaitingReason::NoFreeAddress));
    world.remove("deleted");
    world.run();
    assert_eq!(world.addresses("late"), ["192.0.2.1"]);
}

#[test]
fn counters_report_held_free_and_draining_addresses() {
    let mut draining = pool("a", &["192.0.2.0/30", "2001:db8::/64"]);
    let mut world = World::with(std::slice::from_ref(&draining));
    world.put(service("one", 1));
    world.put(service("two", 2));
    world.put(ServiceFacts { families: vec![Family::V6], ..service("six", 3) });
    world.run();
    let counters = world.allocator.holdings().pools["a"];
    assert_eq!((counters.assigned_v4, counters.available_v4, counters.total_v4), (2, 2, 4));
    assert_eq!((counters.assigned_v6, counters.available_v6), (1, i64::MAX));
    draining.spec.addresses = vec!["192.0.2.1-192.0.2.3".into()];
    draining.draining = vec!["192.0.2.0".into(), "2001:db8::".into()];
    world.content.pools = vec![draining];
    world.configure();
    world.run();
    let counters = world.allocator.holdings().pools["a"];
    assert_eq!((counters.assigned_v4, counters.available_v4, counters.draining), (2, 2, 2));
    assert_eq!(world.allocator.holdings().by_address[&ip("192.0.2.0")], [key("one")]);
}

#[test]
fn address_of_a_peer_is_not_handed_out_until_the_peer_is_removed() {
    let mut world = World::with(&[pool("a", &["192.0.2.1-192.0.2.3"])]);
    let (peer_address, router_id) = (Some("192.0.2.1".to_owned()), Some("192.0.2.2".to_owned()));
    let spec = crds::BGPPeerSpec { peer_address, router_id, ..crds::BGPPeerSpec::default() };
    world.content.bgp_peers.push(crds::configuration::Accepted {
        name: "router".to_owned(),
        origin: world.content.pools[0].origin,
        spec,
    });
    world.configure();
    world.put(service("any", 1));
    world.put(asking("named", 2, "192.0.2.1"));
    world.run();
    assert_eq!(world.addresses("any"), ["192.0.2.3"]);
    assert!(world.message("named").contains("192.0.2.1 is the peerAddress of BGPPeer router"));
    world.content.bgp_peers.clear();
    world.configure();
    world.run();
    assert_eq!(world.addresses("named"), ["192.0.2.1"]);
}
