//! Counts the work for one event among 100 and among 1,000 Services, without a clock.
//!
//! The snapshot of the holdings, the ledger and the metric of problems each describe all Services. They are batched, but
//! a new address still costs one of each, so only the evaluations of conditions stay constant.

use super::*;
use crds::speaker::AddressGroup;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

#[derive(Debug)]
struct Cost {
    evaluated: usize,
    allocations: u64,
    bytes: u64,
}

fn address(number: u32) -> IpAddr {
    Ipv4Addr::from_bits((10 << 24) + number).into()
}

fn announce(cluster: &mut Cluster, node: &str, numbers: impl Iterator<Item = u32>) {
    let addresses = AddressGroup::format(&Vec::from_iter(numbers.map(address)));
    cluster.report(node, json!({"addressGroups": [{"protocol": "layer2", "addresses": addresses}]}));
}

/// Node `a` announces the even addresses, and `b` the odd ones.
fn settled(services: u32) -> Cluster {
    let mut cluster = Cluster::with_pool();
    cluster.put_pool("10.0.0.0/16");
    cluster.start();
    cluster.run(secs(5));
    (0..services).for_each(|number| cluster.put_service(&format!("s{number}"), &[&address(number).to_string()]));
    cluster.put_node("a", &["192.0.2.1"]);
    announce(&mut cluster, "a", (0..services).step_by(2));
    announce(&mut cluster, "b", (1..services).step_by(2));
    // Each scan visits the Services again whose status was written since the one before.
    for nodes in [["a", "b"], ["b", "a"]] {
        cluster.serve(&nodes);
        cluster.run(secs(60));
    }
    cluster
}

/// An event gets the number of Services.
type Change = fn(&mut Cluster, u32);

/// The cost of each event and of the minute after it.
fn costs<const N: usize>(services: u32, events: [Change; N]) -> [Cost; N] {
    let mut cluster = settled(services);
    events.map(|event| {
        cluster.forget_history();
        let before = cluster.operator().evaluated_services();
        let heap = allocation_counter::measure(|| {
            event(&mut cluster, services);
            cluster.run(secs(60));
        });
        let evaluated = cluster.operator().evaluated_services() - before;
        Cost { evaluated, allocations: heap.count_total, bytes: heap.bytes_total }
    })
}

fn heartbeat_and_cluster_ip_service(cluster: &mut Cluster, _: u32) {
    cluster.edit(NODE.named("a"), |node| {
        node["status"]["conditions"][0]["lastHeartbeatTime"] = json!("2026-01-01T00:02:00Z")
    });
    cluster.put(service("inside"), json!({"spec": {"type": "ClusterIP"}}));
    cluster.work();
    cluster.remove(service("inside"));
}

fn moved_address(cluster: &mut Cluster, services: u32) {
    announce(cluster, "a", (2..services).step_by(2));
    announce(cluster, "b", (0..services).filter(|number| *number == 0 || number % 2 == 1));
}

fn new_service(cluster: &mut Cluster, services: u32) {
    cluster.put_service("new", &[]);
    announce(cluster, "a", (2..=services).step_by(2));
}

fn death(cluster: &mut Cluster, services: u32) {
    cluster.serve(&["a"]);
    announce(cluster, "a", 0..=services);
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
fn churn(cluster: &mut Cluster, commits: std::ops::Range<u32>) {
    for commit in commits {
        let names = Vec::from_iter((0..50).map(|number| format!("brief-{commit}-{number}")));
        cluster.put_pool(&format!("10.0.0.0-10.1.0.{}", commit % 100));
        for name in &names {
            cluster.put_service(name, &[]);
        }
        cluster.run(secs(1));
        let number = |name: &String| cluster.addresses(name)[0].parse::<Ipv4Addr>().unwrap().to_bits() - (10 << 24);
        let numbers = BTreeSet::from_iter(names.iter().map(number).chain((0..30).step_by(2)));
        announce(cluster, "a", numbers.into_iter());
        cluster.run(secs(60));

        for name in &names {
            cluster.remove(service(name));
        }
        announce(cluster, "a", (0..30).step_by(2));
        cluster.run(secs(60));
        cluster.forget_history();
    }
}

#[test]
#[ignore = "slow; `make test-long` runs it"]
fn memory_levels_off_over_10_000_services_and_200_commits() {
    let mut cluster = settled(30);
    cluster.forget_history();
    let [first, second] =
        [100..200, 200..300].map(|commits| allocation_counter::measure(|| churn(&mut cluster, commits)));
    println!("the heap has grown by {} bytes, and then by {}", first.bytes_current, second.bytes_current);
    // The limit is two bytes for each Service.
    assert!(second.bytes_current < 10_000);
}
