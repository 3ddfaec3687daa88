//! Counts the work for one event among 100 and among 1,000 Services, without a clock.
//!
//! The snapshot of the holdings, the ledger and the metric of problems each describe all Services. They are batched, but
//! a new address still costs one of each, so only the evaluations of conditions stay constant.

use super::*;
use crds::speaker::AddressGroup;
use std::net::{IpAddr, Ipv4Addr};
use tokio::runtime::Builder;

#[derive(Debug)]
struct Cost {
    evaluated: usize,
    allocations: u64,
    bytes: u64,
}

fn address(number: u32) -> IpAddr {
    Ipv4Addr::from_bits((10 << 24) + number).into()
}

fn announce(world: &mut World, node: &str, numbers: impl Iterator<Item = u32>) {
    let addresses = AddressGroup::format(&Vec::from_iter(numbers.map(address)));
    world.report(node, json!({"addressGroups": [{"protocol": "layer2", "addresses": addresses}]}));
}

async fn run_for_a_minute(world: &mut World) {
    for _ in 0..60 {
        world.run().await;
    }
}

/// Node `a` announces the even addresses, and `b` the odd ones.
async fn settled(services: u32) -> World {
    let mut world = World::start(Fence::held_for_tests());
    world.configure_pool("10.0.0.0/16");
    (0..services).for_each(|number| world.create(&format!("s{number}"), &address(number).to_string()));
    world.sync();
    world.see_node("a", "192.0.2.1");
    announce(&mut world, "a", (0..services).step_by(2));
    announce(&mut world, "b", (1..services).step_by(2));
    // Each scan visits the Services again whose status was written since the one before.
    for _ in 0..2 {
        world.controller.handle_event(WatchEvent::Serving(["a", "b"].map(str::to_owned).into()));
        run_for_a_minute(&mut world).await;
    }
    world
}

/// An event gets the number of Services.
type Change = fn(&mut World, u32);

/// The cost of each event and of the minute after it.
fn costs<const N: usize>(services: u32, events: [Change; N]) -> [Cost; N] {
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    let mut world = runtime.block_on(settled(services));
    events.map(|event| {
        world.controller.announcements.evaluated = 0;
        let heap = allocation_counter::measure(|| {
            runtime.block_on(async {
                event(&mut world, services);
                run_for_a_minute(&mut world).await;
            });
        });
        Cost {
            evaluated: world.controller.announcements.evaluated,
            allocations: heap.count_total,
            bytes: heap.bytes_total,
        }
    })
}

fn heartbeat_and_cluster_ip_service(world: &mut World, _: u32) {
    world.see_node("a", "192.0.2.1");
    world.create("inside", "");
    world.server().edit("inside", |it| it["spec"] = json!({"type": "ClusterIP"}));
    world.see_service("inside");
    world.controller.reconcile();
    world.controller.handle_event(WatchEvent::Service(Box::new(Event::Delete(world.view("inside")))));
}

fn moved_address(world: &mut World, services: u32) {
    announce(world, "a", (2..services).step_by(2));
    announce(world, "b", (0..services).filter(|number| *number == 0 || number % 2 == 1));
}

fn new_service(world: &mut World, services: u32) {
    world.create("new", "");
    world.see_service("new");
    announce(world, "a", (2..=services).step_by(2));
}

fn death(world: &mut World, services: u32) {
    world.controller.handle_event(WatchEvent::Serving(["a".to_owned()].into()));
    announce(world, "a", 0..=services);
}

#[test]
fn event_evaluates_only_the_services_that_it_concerns() {
    let events = [heartbeat_and_cluster_ip_service, moved_address, new_service, death];
    let [few, many] = [100, 1_000].map(|services| costs(services, events));
    // The bounds on the growth of evaluations and of the heap, in percent.
    let bounds = [(0, 150), (100, 1_200), (100, 1_200), (1_200, 1_200)];
    for ((few, many), (evaluated, heap)) in few.iter().zip(&many).zip(bounds) {
        assert!(many.evaluated * 100 <= few.evaluated * evaluated, "{few:?}, {many:?}");
        assert_eq!(many.evaluated == 0, evaluated == 0, "{many:?}");
        assert!(
            many.allocations * 100 <= few.allocations * heap && many.bytes * 100 <= few.bytes * heap,
            "{few:?}, {many:?}"
        );
    }
}

/// Each commit comes with 50 Services that have new names, and that live for a minute.
async fn churn(world: &mut World, commits: std::ops::Range<u32>) {
    for commit in commits {
        let names = Vec::from_iter((0..50).map(|number| format!("brief-{commit}-{number}")));
        world.configure_pool(&format!("10.0.0.0-10.1.0.{}", commit % 100));
        for name in &names {
            world.create(name, "");
            world.see_service(name);
        }
        world.run().await;
        let number = |name: &String| world.addresses(name)[0].parse::<Ipv4Addr>().unwrap().to_bits() - (10 << 24);
        let numbers = BTreeSet::from_iter(names.iter().map(number).chain((0..30).step_by(2)));
        announce(world, "a", numbers.into_iter());
        run_for_a_minute(world).await;

        for name in &names {
            world.controller.handle_event(WatchEvent::Service(Box::new(Event::Delete(world.view(name)))));
            world.server().services.remove(name);
        }
        announce(world, "a", (0..30).step_by(2));
        run_for_a_minute(world).await;
        world.server().forget_history();
    }
}

#[test]
#[ignore = "slow; `make test-long` runs it"]
fn memory_levels_off_over_10_000_services_and_200_commits() {
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    let mut world = runtime.block_on(settled(30));
    world.server().forget_history();
    let [first, second] = [100..200, 200..300]
        .map(|commits| allocation_counter::measure(|| runtime.block_on(churn(&mut world, commits))));
    println!("the heap has grown by {} bytes, and then by {}", first.bytes_current, second.bytes_current);
    // The limit is two bytes for each Service.
    assert!(second.bytes_current < 10_000);
}
