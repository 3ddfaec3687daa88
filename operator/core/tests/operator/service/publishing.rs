//! Tests for the published holdings and the metrics of pools and waiting Services.

use super::*;
use operator_core::address::{Holdings, PoolCounters};
use operator_core::operator::Stage;

fn published(cluster: &Cluster) -> &Holdings {
    cluster.operator().holdings().unwrap()
}

fn counters(cluster: &Cluster) -> PoolCounters {
    published(cluster).pools["a"]
}

#[test]
fn holdings_are_published_only_once_every_holder_was_seen() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &["192.0.2.3"]);
    start_with_a_slow_list(&mut cluster, "a");
    cluster.run(secs(5));
    assert!(cluster.operator().holdings().is_none());
    cluster.is_watching = true;
    cluster.run(secs(1));
    let holdings = cluster.operator().holdings().unwrap();
    assert_eq!(holdings.by_address.keys().map(ToString::to_string).collect::<Vec<_>>(), ["192.0.2.3"]);
}

#[test]
fn new_configuration_publishes_its_pool_counts_without_delay() {
    let mut cluster = Cluster::empty();
    cluster.start();
    cluster.run(secs(5));
    assert!(published(&cluster).pools.is_empty());
    cluster.put_pool("192.0.2.0/29");
    while cluster.number() == 0 {
        cluster.run(millis(1));
    }
    assert_eq!(counters(&cluster).available_v4, 8);
}

#[test]
fn a_blocked_address_is_published_even_if_no_service_moves() {
    let mut cluster = Cluster::with_pool();
    cluster.start();
    cluster.run(secs(1));
    assert_eq!((counters(&cluster).blocked, counters(&cluster).available_v4), (0, 8));
    cluster.put_node("n", &["192.0.2.1"]);
    cluster.run(secs(1));
    assert_eq!((counters(&cluster).blocked, counters(&cluster).available_v4), (1, 7), "a Node's address");
    cluster.put_service("inside", &[]);
    cluster.edit(service("inside"), |service| {
        service["spec"] = json!({"type": "ClusterIP", "externalIPs": ["192.0.2.2"]})
    });
    cluster.run(secs(1));
    assert_eq!((counters(&cluster).blocked, counters(&cluster).available_v4), (2, 6), "an external IP");
    cluster.put_service("foreign", &["192.0.2.3"]);
    cluster.edit(service("foreign"), |service| service["spec"]["loadBalancerClass"] = "example.org/other".into());
    cluster.run(secs(1));
    assert_eq!(
        (counters(&cluster).blocked, counters(&cluster).available_v4),
        (3, 5),
        "the status of another's Service"
    );
}

#[test]
fn an_address_is_published_as_free_after_a_slow_status_write() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    cluster.start();
    cluster.run(secs(1));
    cluster.edit(service("a"), |service| service["spec"]["loadBalancerIP"] = "192.0.2.5".into());
    cluster.inject("status Service/a", Fault::Hang);
    cluster.run(secs(10));
    cluster.time_out();
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("a"), ["192.0.2.5"]);
    cluster.run(secs(1));
    let held: Vec<String> = published(&cluster).by_address.keys().map(ToString::to_string).collect();
    assert_eq!(held, ["192.0.2.5"]);
    assert_eq!(counters(&cluster).resting, 1);
}

#[test]
fn services_that_wait_are_counted_by_what_they_wait_for_now() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    cluster.edit(service("a"), |service| service["spec"]["loadBalancerIP"] = "203.0.113.1".into());
    cluster.start();
    cluster.run(secs(1));
    let waiting = |cluster: &Cluster| {
        let mut latest_first = cluster.measurements.iter().rev();
        let counts =
            latest_first.find_map(|it| if let Measurement::Waiting(counts) = it { Some(counts) } else { None });
        ["AddressNotInPool", "InvalidRequest"].map(|reason| counts.unwrap().get(reason).copied().unwrap_or(0))
    };
    assert_eq!(waiting(&cluster), [1, 0]);
    cluster.edit(service("a"), |service| service["spec"]["loadBalancerIP"] = "nonsense".into());
    cluster.run(secs(1));
    assert_eq!(waiting(&cluster), [0, 1]);
    // The Service is recreated without a deletion event.
    cluster.is_watching = false;
    cluster.remove(service("a"));
    cluster.put(service("a"), json!({"spec": {"type": "ClusterIP"}}));
    cluster.send(Input::Service(ListEvent::Applied(observed(&cluster, "a"))));
    cluster.run(secs(1));
    assert_eq!(waiting(&cluster), [0, 0]);
}

/// The unannounced addresses that count against the stack's readiness.
fn overdue(cluster: &Cluster) -> Vec<String> {
    published(cluster)
        .unannounced
        .iter()
        .filter(|overdue| !overdue.is_new)
        .map(|overdue| overdue.address.to_string())
        .collect()
}

#[test]
fn a_new_unannounced_address_counts_only_after_the_grace_period() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    cluster.start();
    speak(&mut cluster, "node-b", &["192.0.2.0"]);
    cluster.run(secs(1));
    for name in ["b", "c"] {
        cluster.put_service(name, &[]);
        cluster.run(secs(1));
        assert_eq!((published(&cluster).unannounced.len(), overdue(&cluster)), (1, vec![]), "{name}");
        cluster.run(secs(6));
        // By now the address of `b` is announced. The address of `c` never is.
        speak(&mut cluster, "node-b", &["192.0.2.0", "192.0.2.1"]);
        cluster.run(secs(1));
    }
    assert_eq!(overdue(&cluster), [""; 0]);
    cluster.run(secs(5));
    assert_eq!(overdue(&cluster), ["192.0.2.2"]);
    speak(&mut cluster, "node-b", &["192.0.2.2"]);
    cluster.run(secs(1));
    assert_eq!(overdue(&cluster), ["192.0.2.0", "192.0.2.1"], "an address that was announced gets no grace period");
}

/// A controller that has no scan left to do.
fn idle() -> Cluster {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("old", &["192.0.2.3"]);
    cluster.start();
    cluster.run(secs(20));
    cluster
}

#[test]
fn cluster_ip_service_causes_a_scan_only_if_it_blocks_an_address() {
    for (external, blocked) in [(json!([]), 0), (json!(["192.0.2.5"]), 1)] {
        let mut cluster = idle();
        for (exists, expected) in [(true, blocked), (false, 0)] {
            cluster.stages.clear();
            if exists {
                cluster.put(service("inside"), json!({"spec": {"type": "ClusterIP", "externalIPs": external}}));
            } else {
                cluster.remove(service("inside"));
            }
            cluster.run(secs(3));
            let is_scan = |stage| [Stage::Count, Stage::Diagnose, Stage::Announce, Stage::Observe].contains(stage);
            assert_eq!(cluster.stages.iter().any(is_scan), blocked > 0, "{:?}", cluster.stages);
            assert_eq!(counters(&cluster).blocked, expected);
        }
    }
}

#[test]
fn only_a_service_among_other_new_ones_waits_for_its_first_probe() {
    for (names, waits) in [(&["new"][..], false), (&["new", "other"], true)] {
        let mut cluster = idle();
        for name in names {
            cluster.put_service(name, &[]);
            cluster.edit(service(name), |it| it["spec"]["ports"] = json!([{"port": 80, "protocol": "TCP"}]));
        }
        cluster.run(secs(1));
        let answered = crds::reachability::ReachableReason::Answered;
        let probes = [crds::reachability::ProbeResult::new("n", "80/TCP", answered, &[[192, 0, 2, 3].into()])];
        let announcing = json!([{"address": cluster.addresses("new")[0]}]);
        speak(&mut cluster, "n", &[]);
        cluster.report("n", json!({"announcingCount": 1, "announcing": announcing, "probes": probes}));
        cluster.run(secs(1));
        assert_eq!(observed(&cluster, "new").status.announced.is_none(), waits, "{names:?}");
    }
}
