//! Counts the work for one event among 100 and among 1,000 Services, without a clock.
//!
//! The event passes the watches' intake, and every stage of the speaker.
//! The status and the state file are left out: each is one document about all addresses, written at most once a second.

use std::net::Ipv4Addr;

use speaker_core::speaker::{Setup, rules};
use speaker_core::testing::{EVALUATED_ADDRESSES, SCANNED_ENTRIES};
use tokio::runtime::Builder;

use super::*;
use crate::bgp::report::SessionReport;
use crate::event_loop::testing::{Fixture, setup};
use crate::testing::{bgp_document, link, record_of};

const NODES: [&str; 3] = ["a", "b", "c"];

#[derive(Debug)]
struct Cost {
    passes: u64,
    evaluated: u64,
    scanned: u64,
    allocations: u64,
    bytes: u64,
}

/// Node `a` with both protocols, node rules and no preemption.
struct Speaker {
    watches: World,
    event_loop: Fixture,
}

impl Speaker {
    async fn start(services: u32) -> Self {
        let mut watches = World::new();
        let event_loop = Fixture::new(Setup { node_rules: Some(rules::Setup::default()), ..setup("a") }, 1);
        event_loop.bgp.sessions.send_replace(vec![established()]);
        watches.intake.cluster.stores_pods = true;
        let numbers = || 0..services;
        watches.list::<ServiceObject>(&Vec::from_iter(numbers().map(numbered)));
        watches.list::<SliceObject>(&Vec::from_iter(numbers().map(|it| slice("default", &format!("s{it}"), &NODES))));
        watches.list::<SpeakerPods>(&[slice("lbstack-system", "lbstack-speakers", &NODES)]);
        watches.list::<NodeObject>(&NODES.map(|name| json!({"metadata": {"name": name}})));
        watches.list::<OwnSpeaker>(&[member("a", 1)]);
        watches.list::<SpeakerObject>(&[member("b", 2), member("c", 3)]);
        watches.list::<ConfigMapObject>(&[configuration(1)]);
        let mut speaker = Self { watches, event_loop };
        speaker.run_for_a_minute().await;
        // A pass over all addresses must leave the tables shared between the tasks.
        speaker
            .watches
            .send(Event::Apply(object::<NodeObject>(&json!({"metadata": {"name": "c", "labels": {"rack": "1"}}}))));
        // Each pass visits the addresses again that the one before has changed.
        for nodes in [1, 2, 3] {
            speaker.watches.set_endpoints("s0", &NODES[..nodes]);
            speaker.run_for_a_minute().await;
        }
        speaker
    }

    async fn run_for_a_minute(&mut self) {
        if self.watches.intake.publish_at.is_some() {
            self.watches.intake.publish(&self.event_loop.snapshots);
        }
        time::sleep(Duration::from_secs(60)).await;
    }
}

fn established() -> SessionReport {
    let status = object(&json!({"peer": "tor", "state": "Established", "prefixesSent": 1, "families": ["IPv4"]}));
    SessionReport { status, configuration: 1, ..SessionReport::default() }
}

impl World {
    fn set_endpoints(&mut self, service: &str, nodes: &[&str]) {
        self.send(Event::Apply(object::<SliceObject>(&slice("default", service, nodes))));
    }
}

/// Every second Service is `Local`.
fn numbered(number: u32) -> Value {
    let mut service = service(&format!("s{number}"), &Ipv4Addr::from_bits((10 << 24) + number).to_string());
    service["spec"]["ports"] = json!([{"port": 80, "protocol": "TCP"}]);
    service["spec"]["externalTrafficPolicy"] = json!(if number % 2 == 1 { "Local" } else { "Cluster" });
    service
}

fn member(node: &str, number: u8) -> Value {
    let status = json!({"member": record_of(&link(number)), "nodeAddresses": crate::cluster::observe::own_addresses(&[link(number)])});
    json!({"metadata": {"name": node, "uid": node}, "status": status})
}

fn configuration(number: u64) -> Value {
    let parse = |document: String| serde_json::from_str::<Value>(&document).unwrap();
    let mut both = parse(bgp_document(&json!({"myASN": 1, "peerASN": 2, "peerAddress": "192.0.2.254"})));
    both["l2Advertisements"] = parse(document(number))["l2Advertisements"].take();
    both["pools"][0]["spec"]["addresses"] = json!(["10.0.0.0/16"]);
    (both["number"], both["nodeRules"], both["speakers"]) =
        (json!(number), json!(true), json!({"addressesStay": true}));
    json!({"metadata": {"name": "lbstack-configuration"}, "data": {"configuration.json": both.to_string()}})
}

/// The cost of an event and of the minute after it, among 100 and among 1,000 Services.
fn costs(event: impl Fn(&mut World)) -> [Cost; 2] {
    [100, 1_000].map(|services| {
        let runtime = Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        let mut speaker = runtime.block_on(Speaker::start(services));
        let earlier_passes = speaker.event_loop.metrics.all_passes();
        EVALUATED_ADDRESSES.set(0);
        SCANNED_ENTRIES.set(0);
        let heap = allocation_counter::measure(|| {
            runtime.block_on(async {
                event(&mut speaker.watches);
                speaker.run_for_a_minute().await;
            });
        });
        Cost {
            passes: speaker.event_loop.metrics.all_passes() - earlier_passes,
            evaluated: EVALUATED_ADDRESSES.get(),
            scanned: SCANNED_ENTRIES.get(),
            allocations: heap.count_total,
            bytes: heap.bytes_total,
        }
    })
}

#[track_caller]
fn assert_grows_at_most(percent: u64, [few, many]: &[Cost; 2]) {
    let counts = [(few.evaluated, many.evaluated), (few.allocations, many.allocations), (few.bytes, many.bytes)];
    assert!(counts.iter().all(|(few, many)| *few > 0 && many * 100 <= few * percent), "{few:?}, {many:?}");
}

/// `host::links` tests that the interface of a pod is no event at all.
#[test]
fn idle_minute_heartbeat_own_status_and_cluster_ip_service_cause_no_pass() {
    let costs = costs(|watches| {
        let status =
            json!({"conditions": [{"type": "Ready", "status": "True", "lastHeartbeatTime": "2026-01-01T00:00:00Z"}]});
        watches.send(Event::Apply(object::<NodeObject>(&json!({"metadata": {"name": "b"}, "status": status}))));
        let mut own = member("a", 1);
        (own["metadata"]["resourceVersion"], own["status"]["announcingCount"]) = (json!("9"), json!(9));
        watches.send(Event::Apply(object::<OwnSpeaker>(&own)));
        let inside = json!({"metadata": {"name": "inside", "namespace": "default"}, "spec": {"type": "ClusterIP"}});
        watches.send(Event::Apply(object::<ServiceObject>(&inside)));
        watches.set_endpoints("inside", &NODES);
        watches.send(Event::Delete(object::<ServiceObject>(&inside)));
    });
    assert!(costs.iter().all(|it| (it.passes, it.evaluated, it.scanned) == (0, 0, 0)), "{costs:?}");
}

#[test]
fn endpoint_that_moves_no_address_costs_the_same_among_ten_times_the_services() {
    let costs = costs(|watches| watches.set_endpoints("s2", &["b"]));
    assert_grows_at_most(150, &costs);
    assert!(costs[1].scanned * 100 <= costs[0].scanned * 150, "{costs:?}");
}

#[test]
fn endpoint_that_moves_an_address_costs_the_same_among_ten_times_the_services() {
    for node in ["a", "b"] {
        assert_grows_at_most(150, &costs(|watches| watches.set_endpoints("s3", &[node])));
    }
}

#[test]
fn new_service_costs_the_same_among_ten_times_the_services() {
    for number in 5_000..5_003 {
        let costs = costs(|watches| {
            watches.set_endpoints(&format!("s{number}"), &NODES);
            watches.send(Event::Apply(object::<ServiceObject>(&numbered(number))));
        });
        assert_grows_at_most(150, &costs);
    }
}

#[test]
fn death_and_configuration_cost_in_proportion_to_the_services() {
    let death =
        costs(|watches| watches.list::<SpeakerPods>(&[slice("lbstack-system", "lbstack-speakers", &["a", "b"])]));
    for costs in [death, costs(|watches| watches.list::<ConfigMapObject>(&[configuration(2)]))] {
        assert_grows_at_most(1_200, &costs);
        assert!(
            costs[1].evaluated >= 5 * costs[0].evaluated,
            "the counter misses a pass over all addresses: {costs:?}"
        );
    }
}

/// Each commit comes with 50 Services that have new names and addresses, and that live for a minute.
async fn churn(speaker: &mut Speaker, commits: std::ops::Range<u32>) {
    for commit in commits {
        let numbers = commit * 50..(commit + 1) * 50;
        speaker.watches.list::<ConfigMapObject>(&[configuration(commit.into())]);
        for number in numbers.clone() {
            speaker.watches.set_endpoints(&format!("s{number}"), &NODES);
            speaker.watches.send(Event::Apply(object::<ServiceObject>(&numbered(number))));
        }
        speaker.run_for_a_minute().await;

        for number in numbers {
            speaker.watches.send(Event::Delete(object::<ServiceObject>(&numbered(number))));
            speaker.watches.send(Event::Delete(object::<SliceObject>(&slice(
                "default",
                &format!("s{number}"),
                &NODES,
            ))));
        }
        speaker.run_for_a_minute().await;
    }
}

#[test]
#[ignore = "slow; `make test-long` runs it"]
fn memory_levels_off_over_10_000_services_and_200_commits() {
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    let mut speaker = runtime.block_on(Speaker::start(30));
    let [first, second] = [2..102, 102..202]
        .map(|commits| allocation_counter::measure(|| runtime.block_on(churn(&mut speaker, commits))));
    // Caches fill and are emptied in turn, so the peaks are compared. The limit is two bytes for each Service.
    let growth = first.bytes_current + second.bytes_max.cast_signed() - first.bytes_max.cast_signed();
    println!("the peak of {} bytes has grown by {growth}", first.bytes_max);
    assert!(EVALUATED_ADDRESSES.get() >= 20_000 && growth < 10_000, "{first:?}, {second:?}");
}
