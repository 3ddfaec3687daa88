//! Tests that network, broadcast and gateway addresses are never allocated, even before a speaker reports them.

use super::*;
use crate::service::first_reports::{AFTER_FIRST, SUBNET_TIMEOUT, TIMEOUT};

/// A cluster with a node and a Service gets its first pool, without a stack. The pool starts at an address that may be
/// the node's network address.
async fn new_cluster() -> World {
    first_configuration(false).await
}

async fn first_configuration(has_stack: bool) -> World {
    let mut world = World::start(Fence::held_for_tests());
    world.controller.configure(&Configuration::default());
    world.sync();
    world.see_node("n", "192.0.2.100");
    world.create("a", "");
    world.see_service("a");
    world.run().await;
    world.links.has_stack.store(has_stack, Ordering::Release);
    world.configure();
    world.run().await;
    world
}

/// The node's speaker reports its subnet.
fn report(world: &mut World, subnet: &str) {
    let interface = json!({"name": "eth0", "mac": "02:00:00:00:00:01", "carrier": true, "subnets": [subnet]});
    let gateway = json!({"address": "192.0.2.1", "interface": "eth0", "role": "Gateway"});
    let status = json!({"member": {"rule": 1, "interfaces": [interface]}, "nodeAddresses": [gateway]});
    world.report("n", status);
}

fn ask_for_the_first(world: &mut World) {
    world.create("first", "");
    world.server().edit("first", |service| service["spec"]["loadBalancerIP"] = "192.0.2.0".into());
    world.see_service("first");
}

#[tokio::test(start_paused = true)]
async fn a_possible_network_address_is_withheld_until_the_subnet_is_reported() {
    let mut world = new_cluster().await;
    assert_eq!(world.addresses("a"), ["192.0.2.1"], "at once, and not the first");
    ask_for_the_first(&mut world);
    world.run().await;
    assert_eq!(world.addresses("first"), [""; 0]);
    report(&mut world, "192.0.2.100/24");
    world.run().await;
    assert_eq!(world.addresses("first"), [""; 0], "it is the network address");
    report(&mut world, "192.0.0.100/16");
    world.run().await;
    assert_eq!(world.addresses("first"), ["192.0.2.0"], "it is an address like any other");
}

#[tokio::test(start_paused = true)]
async fn possible_network_addresses_are_withheld_for_at_most_a_minute() {
    let mut world = new_cluster().await;
    ask_for_the_first(&mut world);
    world.run().await;
    assert_eq!(world.addresses("first"), [""; 0]);
    sleep(SUBNET_TIMEOUT).await;
    world.run().await;
    assert_eq!(world.addresses("first"), ["192.0.2.0"]);
}

#[tokio::test(start_paused = true)]
async fn a_service_that_predates_the_first_stack_waits_for_the_speakers_and_skips_the_gateway() {
    let mut world = first_configuration(true).await;
    assert_eq!(world.view("a").observed_status().allocated.unwrap().reason, "WaitingForSpeakers");
    sleep(TIMEOUT / 2).await;
    world.run().await;
    report(&mut world, "192.0.2.100/24");
    world.run().await;
    assert_eq!(world.addresses("a"), ["192.0.2.2"]);
    sleep(TIMEOUT).await;
    world.run().await;
    assert!(!world.events("a").contains(&"WaitingForSpeakers".to_owned()), "a usual start is no cause for a Warning");
}

#[tokio::test(start_paused = true)]
async fn a_node_without_a_speaker_delays_only_the_first_install_and_only_briefly() {
    let mut world = first_configuration(true).await;
    world.see_node("control-plane", "192.0.2.101");
    report(&mut world, "192.0.2.100/24");
    world.run().await;
    assert_eq!(world.addresses("a"), [""; 0]);
    sleep(AFTER_FIRST).await;
    world.run().await;
    assert_eq!(world.addresses("a"), ["192.0.2.2"]);

    let mut world = world.restart();
    world.links.has_stack.store(true, Ordering::Release);
    world.create("b", "");
    world.sync();
    world.see_node("control-plane", "192.0.2.101");
    report(&mut world, "192.0.2.100/24");
    world.run().await;
    assert_eq!(world.addresses("b"), ["192.0.2.3"]);
}

#[tokio::test(start_paused = true)]
async fn speakers_that_never_start_delay_addresses_for_a_minute() {
    let mut world = first_configuration(true).await;
    sleep(TIMEOUT / 2).await;
    world.run().await;
    assert_eq!(world.addresses("a"), [""; 0]);
    sleep(TIMEOUT / 2).await;
    world.run().await;
    assert_eq!(world.addresses("a").len(), 1);
}
