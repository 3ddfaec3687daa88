//! Tests for the timing of events.

use super::*;
use operator_core::operator::MAX_IN_FLIGHT;
use std::time::Duration;

const BURST_WINDOW: Duration = secs(2);
const START_DELAY: Duration = secs(5 * 60);
const REMINDER_PERIOD: Duration = secs(45 * 60);

/// The number of refusals with this reason in the metrics.
fn refusals(cluster: &Cluster, reason: &str) -> usize {
    cluster.measurements.iter().filter(|it| matches!(it, Measurement::Refusal(counted) if counted == reason)).count()
}

#[test]
fn events_of_a_burst_wait_until_its_addresses_are_written() {
    let mut cluster = Cluster::with_pool();
    for number in 0..8 * MAX_IN_FLIGHT {
        cluster.put_service(&format!("s{number}"), &["192.0.2.0"]);
    }
    cluster.inject("status Service/s99", Fault::Hang);
    cluster.start();
    cluster.run(secs(1));
    assert_eq!(written(&cluster).len(), 8 * MAX_IN_FLIGHT - 1);
    let has_event = |cluster: &Cluster, number| !events(cluster, &format!("s{number}")).is_empty();
    assert!(!(0..8 * MAX_IN_FLIGHT).any(|number| has_event(&cluster, number)));
    cluster.heal();
    cluster.run(BURST_WINDOW * 2);
    assert!((0..8 * MAX_IN_FLIGHT).all(|number| has_event(&cluster, number)));
}

#[test]
fn conditions_of_announcements_wait_until_a_burst_of_addresses_is_over() {
    let mut cluster = Cluster::with_pool();
    cluster.put_pool("192.0.2.0/26");
    cluster.put_service("a", &[]);
    cluster.start();
    cluster.run(secs(1));
    (0..MAX_IN_FLIGHT).for_each(|number| cluster.put_service(&format!("s{number}"), &[]));
    speak(&mut cluster, "node-b", &["192.0.2.0"]);
    let writes = |cluster: &Cluster| written(cluster).iter().filter(|name| *name == "a").count();
    cluster.run(BURST_WINDOW - millis(1));
    assert_eq!(writes(&cluster), 1, "it waits");
    cluster.run(BURST_WINDOW * 2);
    assert_eq!(writes(&cluster), 2, "it is written then");
}

#[test]
fn a_service_created_with_the_first_stack_gets_no_warning() {
    let mut cluster = without_configuration();
    cluster.put_pool("192.0.2.0/29");
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("a"), ["192.0.2.0"]);
    cluster.run(secs(21));
    assert_eq!(refusals(&cluster, "NoConfiguration"), 0);
}

#[test]
fn a_service_without_a_stack_gets_one_warning() {
    let mut cluster = without_configuration();
    assert_eq!(refusals(&cluster, "NoConfiguration"), 0, "not at once");
    for _ in 0..2 {
        cluster.run(secs(21));
        assert_eq!(refusals(&cluster, "NoConfiguration"), 1);
    }
}

#[test]
fn a_delayed_warning_does_not_delay_other_events() {
    let mut cluster = without_configuration();
    cluster.put_pool("192.0.2.0/29");
    cluster.run(secs(1));
    cluster.put_service("b", &[]);
    cluster.edit(service("b"), |service| service["spec"]["loadBalancerIP"] = "203.0.113.1".into());
    cluster.run(secs(1));
    assert_eq!(refusals(&cluster, "AddressNotInPool"), 1);
}

#[test]
fn events_wait_for_room_in_the_recorder() {
    let mut cluster = Cluster::with_pool();
    (0..8).for_each(|number| cluster.put_service(&format!("s{number}"), &[]));
    cluster.start();
    for (room, total) in [(0, 0), (3, 3), (0, 3), (100, 8)] {
        cluster.send(Input::RoomForEvents(room));
        cluster.run(secs(1));
        assert_eq!(cluster.event_count("IPAllocated"), total);
    }
    assert!(!cluster.measurements.iter().any(|it| matches!(it, Measurement::EventDropped)));
}

#[test]
fn a_waiting_service_gets_a_reminder_every_45_minutes() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    cluster.edit(service("a"), |service| service["spec"]["loadBalancerIP"] = "203.0.113.1".into());
    cluster.start();
    cluster.run(secs(1));
    assert_eq!(events(&cluster, "a"), ["AddressNotInPool"]);
    for count in 2..4 {
        cluster.run(REMINDER_PERIOD - secs(120) + secs(1));
        assert_eq!(events(&cluster, "a").len(), count - 1, "not yet");
        cluster.run(secs(201));
        assert_eq!(events(&cluster, "a"), vec!["AddressNotInPool"; count]);
    }
    cluster.edit(service("a"), |service| service["spec"]["loadBalancerIP"] = "192.0.2.1".into());
    cluster.run(secs(1));
    cluster.run(REMINDER_PERIOD * 2 + secs(1));
    assert_eq!(events(&cluster, "a")[3..], ["IPAllocated", "NoSpeaker"]);
}

#[test]
fn an_allocation_written_after_a_conflict_emits_its_event() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    // The edit does not change the request, so the decision after the conflict is to keep the assigned address.
    start_before(&mut cluster, |cluster| {
        cluster.edit(service("a"), |service| service["metadata"]["labels"] = json!({"edited": "yes"}));
    });
    cluster.run(secs(1));
    assert_eq!(answered(&cluster, 409), 1, "the first write came too late");
    assert_eq!(cluster.addresses("a"), ["192.0.2.0"]);
    assert_eq!(events(&cluster, "a"), ["IPAllocated"]);
}

#[test]
fn a_service_whose_range_is_removed_gets_a_draining_event() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    cluster.start();
    cluster.run(secs(32));
    cluster.put_pool("198.51.100.0/29");
    cluster.run(secs(5));
    assert_eq!(cluster.addresses("a"), ["192.0.2.0"]);
    assert_eq!(events(&cluster, "a"), ["IPAllocated", "NoSpeaker", "Draining"]);
}

/// A cluster with a waiting Service and no active configuration.
fn without_configuration() -> Cluster {
    let mut cluster = Cluster::empty();
    cluster.put_service("a", &[]);
    cluster.start();
    cluster.run(secs(1));
    let condition = cluster.condition(service("a"), ALLOCATED);
    assert_eq!(condition["reason"], "NoConfiguration", "the condition is written immediately");
    cluster
}

#[test]
fn a_write_with_a_lost_response_emits_its_event_once() {
    for is_watching in [true, false] {
        let mut cluster = Cluster::with_pool();
        cluster.put_service("a", &[]);
        cluster.inject("status Service/a", Fault::Lose);
        cluster.start();
        cluster.work();
        cluster.is_watching = false;
        cluster.run(millis(50));
        assert_eq!(written(&cluster), ["a"]);
        // Without the watch, the operator learns of its write from the conflict of the next attempt.
        cluster.is_watching = is_watching;
        cluster.run(secs(1));
        assert_eq!((cluster.addresses("a"), written(&cluster)), (vec!["192.0.2.0".to_owned()], vec!["a".to_owned()]));
        assert_eq!(answered(&cluster, 409), usize::from(!is_watching));
        cluster.run(secs(10));
        assert_eq!(events(&cluster, "a"), ["IPAllocated"]);
    }
}

#[test]
fn an_obsolete_write_emits_no_event() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    start_before(&mut cluster, |cluster| cluster.edit(service("a"), |it| it["spec"]["type"] = "ClusterIP".into()));
    cluster.run(secs(1));
    cluster.run(secs(11));
    assert_eq!((written(&cluster).len(), events(&cluster, "a")), (0, vec![]));
}

#[test]
fn a_misspelt_annotation_gets_one_warning_also_across_a_restart() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    let annotations = json!({"metallb.io/allow-shared-ips": "dns"});
    cluster.edit(service("a"), |service| service["metadata"]["annotations"] = annotations);
    for _ in 0..2 {
        cluster.start();
        cluster.run(secs(1));
        assert_eq!(events(&cluster, "a"), ["IPAllocated", "RequestIgnored"]);
    }
}

#[test]
fn a_new_service_gets_a_second_event_only_if_its_pods_never_start() {
    for (reason, starts, count) in [("NoEndpoints", true, 1), ("NoEndpoints", false, 2), ("PoolSilenced", false, 1)] {
        let mut cluster = Cluster::with_pool();
        cluster.put_service("a", &[]);
        cluster.start();
        speak(&mut cluster, "node-b", &[]);
        cluster.report("node-b", json!({"withheld": [{"address": "192.0.2.0", "reason": reason}]}));
        cluster.run(secs(10));
        assert_eq!(events(&cluster, "a"), ["IPAllocated", reason]);
        if starts {
            speak(&mut cluster, "node-b", &["192.0.2.0"]);
            cluster.run(secs(1));
        }
        cluster.run(START_DELAY + secs(1));
        assert_eq!(events(&cluster, "a").iter().filter(|it| *it == reason).count(), count, "{reason}");
    }
}

#[test]
fn replacement_of_a_new_address_names_the_foreign_host() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("shop", &[]);
    cluster.start();
    speak(&mut cluster, "a", &[]);
    cluster.run(secs(1));
    let message = format!("02:00:00:00:00:07: {}", crds::announcement::AnnouncementReason::AddressInUse.message());
    cluster.report("a", json!({"withheld": [{"address": "192.0.2.0", "reason": "AddressInUse", "message": message}]}));
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("shop"), ["192.0.2.1"]);
    assert_eq!(events(&cluster, "shop"), ["IPAllocated", "AddressInUse", "Released", "IPAllocated"]);
    assert_eq!(
        cluster.events.iter().find(|event| event.reason == "AddressInUse").unwrap().message,
        "replaced 192.0.2.0 before announcing it, because the host 02:00:00:00:00:07 answers for it; exclude it from its pool"
    );
}

#[test]
fn new_leader_continues_a_trial_whose_end_costs_no_write_and_no_event() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("shop", &[]);
    cluster.start();
    cluster.run(secs(1));

    cluster.kill();
    cluster.requests.clear();
    cluster.start();
    speak(&mut cluster, "a", &[]);
    cluster.report("a", json!({"withheld": [{"address": "192.0.2.0", "reason": "AddressInUse"}]}));
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("shop"), ["192.0.2.1"]);

    let (writes, earlier) = (written(&cluster).len(), events(&cluster, "shop").len());
    speak(&mut cluster, "a", &["192.0.2.1"]);
    cluster.run(secs(10));
    assert_eq!(written(&cluster).len(), writes + 1);
    assert_eq!(events(&cluster, "shop")[earlier..], ["Announcing"]);
    assert_eq!(observed(&cluster, "shop").status.allocated.unwrap().message, "192.0.2.1 from pool a");
}
