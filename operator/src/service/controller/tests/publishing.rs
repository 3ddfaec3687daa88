//! Tests for the published holdings and the metrics of pools and waiting Services.

use super::*;
use operator_core::address::{Holdings, PoolCounters};

fn published(world: &World) -> Arc<Holdings> {
    world.links.holdings.borrow().clone().unwrap()
}

fn counters(world: &World) -> PoolCounters {
    published(world).pools["a"]
}

#[tokio::test(start_paused = true)]
async fn holdings_are_published_only_once_every_holder_was_seen() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "192.0.2.3");
    world.see_service("a");
    world.run().await;
    assert!(world.links.holdings.borrow().is_none());
    world.sync();
    world.run().await;
    let holdings = world.links.holdings.borrow().clone().unwrap();
    assert_eq!(holdings.by_address.keys().map(ToString::to_string).collect::<Vec<_>>(), ["192.0.2.3"]);
}

#[tokio::test(start_paused = true)]
async fn new_configuration_publishes_its_pool_counts_without_delay() {
    let mut world = World::start(Fence::held_for_tests());
    world.controller.configure(&Configuration::default());
    world.sync();
    world.run().await;
    assert!(published(&world).pools.is_empty() && world.controller.holdings.wake_at().is_none());
    world.configure();
    world.controller.reconcile();
    world.controller.handle_timeout();
    assert_eq!(counters(&world).available_v4, 8);
}

#[tokio::test(start_paused = true)]
async fn a_blocked_address_is_published_even_if_no_service_moves() {
    let mut world = World::start(Fence::held_for_tests());
    world.sync();
    world.run().await;
    assert_eq!((counters(&world).blocked, counters(&world).available_v4), (0, 8));
    world.see_node("n", "192.0.2.1");
    world.run().await;
    assert_eq!((counters(&world).blocked, counters(&world).available_v4), (1, 7), "a Node's address");
    world.create("inside", "");
    world
        .server()
        .edit("inside", |service| service["spec"] = json!({"type": "ClusterIP", "externalIPs": ["192.0.2.2"]}));
    world.see_service("inside");
    world.run().await;
    assert_eq!((counters(&world).blocked, counters(&world).available_v4), (2, 6), "an external IP");
    world.create("foreign", "192.0.2.3");
    world.server().edit("foreign", |service| service["spec"]["loadBalancerClass"] = "example.org/other".into());
    world.see_service("foreign");
    world.run().await;
    assert_eq!((counters(&world).blocked, counters(&world).available_v4), (3, 5), "the status of another's Service");
}

#[tokio::test(start_paused = true)]
async fn an_address_is_published_as_free_after_a_slow_status_write() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.sync();
    world.run().await;
    world.server().edit("a", |service| service["spec"]["loadBalancerIP"] = "192.0.2.5".into());
    world.see_service("a");
    world.server().hang = 1;
    world.run().await;
    assert_eq!(world.addresses("a"), ["192.0.2.5"]);
    world.run().await;
    let held: Vec<String> = published(&world).by_address.keys().map(ToString::to_string).collect();
    assert_eq!(held, ["192.0.2.5"]);
    assert_eq!(counters(&world).resting, 1);
}

#[tokio::test(start_paused = true)]
async fn services_that_wait_are_counted_by_what_they_wait_for_now() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.server().edit("a", |service| service["spec"]["loadBalancerIP"] = "203.0.113.1".into());
    world.sync();
    world.run().await;
    let waiting =
        |world: &World| ["AddressNotInPool", "InvalidRequest"].map(|reason| world.metrics.services.waiting_for(reason));
    assert_eq!(waiting(&world), [1, 0]);
    world.server().edit("a", |service| service["spec"]["loadBalancerIP"] = "nonsense".into());
    world.see_service("a");
    world.run().await;
    assert_eq!(waiting(&world), [0, 1]);
    // The Service is recreated without a deletion event.
    world.server().edit("a", |service| {
        service["metadata"]["uid"] = "another".into();
        service["spec"] = json!({"type": "ClusterIP"});
    });
    world.see_service("a");
    world.run().await;
    assert_eq!(waiting(&world), [0, 0]);
}

/// The unannounced addresses that count against the stack's readiness.
fn overdue(world: &World) -> Vec<String> {
    published(world)
        .unannounced
        .iter()
        .filter(|overdue| !overdue.is_new)
        .map(|overdue| overdue.address.to_string())
        .collect()
}

#[tokio::test(start_paused = true)]
async fn a_new_unannounced_address_counts_only_after_the_grace_period() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.sync();
    world.speak("node-b", &["192.0.2.0"]);
    world.run().await;
    for name in ["b", "c"] {
        world.create(name, "");
        world.see_service(name);
        world.run().await;
        assert_eq!((published(&world).unannounced.len(), overdue(&world)), (1, vec![]), "{name}");
        sleep(Duration::from_secs(6)).await;
        // By now the address of `b` is announced. The address of `c` never is.
        world.speak("node-b", &["192.0.2.0", "192.0.2.1"]);
        world.run().await;
    }
    assert_eq!(overdue(&world), [""; 0]);
    sleep(Duration::from_secs(4)).await;
    world.run().await;
    assert_eq!(overdue(&world), ["192.0.2.2"]);
    world.speak("node-b", &["192.0.2.2"]);
    world.run().await;
    assert_eq!(overdue(&world), ["192.0.2.0", "192.0.2.1"], "an address that was announced gets no grace period");
}

/// A controller that has no scan left to do.
async fn idle() -> World {
    let mut world = World::start(Fence::held_for_tests());
    world.create("old", "192.0.2.3");
    world.sync();
    for _ in 0..20 {
        world.run().await;
    }
    world
}

#[tokio::test(start_paused = true)]
async fn cluster_ip_service_causes_a_scan_only_if_it_blocks_an_address() {
    for (external, blocked) in [(json!([]), 0), (json!(["192.0.2.5"]), 1)] {
        let mut world = idle().await;
        world.create("inside", "");
        world.server().edit("inside", |it| it["spec"] = json!({"type": "ClusterIP", "externalIPs": external}));
        let events = [(Event::Apply(world.view("inside")), blocked), (Event::Delete(world.view("inside")), 0)];
        for (event, expected) in events {
            world.controller.handle_event(WatchEvent::Service(Box::new(event)));
            world.controller.reconcile();
            let Controller { holdings, problems, announcements, .. } = &world.controller;
            let scans = [holdings.wake_at(), problems.publish_at.0, announcements.scan_at.0];
            assert_eq!(scans == [None; 3], blocked == 0, "{scans:?}");
            world.run().await;
            assert_eq!(counters(&world).blocked, expected);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_service_among_other_new_ones_waits_for_its_first_probe() {
    for (names, waits) in [(&["new"][..], false), (&["new", "other"], true)] {
        let mut world = idle().await;
        for name in names {
            world.create(name, "");
            world.server().edit(name, |it| it["spec"]["ports"] = json!([{"port": 80, "protocol": "TCP"}]));
            world.see_service(name);
        }
        world.run().await;
        let answered = crds::reachability::ReachableReason::Answered;
        let probes = [crds::reachability::ProbeResult::new("n", "80/TCP", answered, &[[192, 0, 2, 3].into()])];
        let announcing = json!([{"address": world.addresses("new")[0]}]);
        world.speak("n", &[]);
        world.report("n", json!({"announcingCount": 1, "announcing": announcing, "probes": probes}));
        world.run().await;
        assert_eq!(world.view("new").observed_status().announced.is_none(), waits, "{names:?}");
    }
}
