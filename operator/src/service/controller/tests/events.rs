//! Tests for the timing of events.

use super::*;
use crate::service::event_queue::{REMINDER_PERIOD, START_DELAY};
use crate::service::events::ServiceEvent;
use kube::runtime::events::EventType;

#[tokio::test(start_paused = true)]
async fn events_of_a_burst_wait_until_its_addresses_are_written() {
    let mut world = World::start(Fence::held_for_tests());
    for number in 0..8 * MAX_IN_FLIGHT {
        world.create(&format!("s{number}"), "192.0.2.0");
    }
    world.sync();
    world.controller.reconcile();
    let (key, outcome) = world.controller.writer.next().await.unwrap();
    world.controller.handle_write(key, outcome);
    world.controller.reconcile();
    assert_eq!(world.controller.events.ready.len(), 1);
    world.run().await;
    sleep(burst::WINDOW * 2).await;
    world.run().await;
    assert_eq!(world.controller.events.ready.len(), 0);
}

#[tokio::test(start_paused = true)]
async fn conditions_of_announcements_wait_until_a_burst_of_addresses_is_over() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.sync();
    world.run().await;
    for _ in 0..MAX_IN_FLIGHT {
        world.controller.writer.burst.note(Instant::now());
    }
    world.speak("node-b", &["192.0.2.0"]);
    sleep(burst::WINDOW - Duration::from_millis(1)).await;
    world.controller.handle_timeout();
    world.controller.reconcile();
    assert!(world.controller.writer.pending() == 0, "it waits");
    sleep(burst::WINDOW * 2).await;
    world.run().await;
    assert_eq!(world.writes(), ["a", "a"], "it is written then");
}

#[tokio::test(start_paused = true)]
async fn a_service_created_with_the_first_stack_gets_no_warning() {
    let mut world = without_configuration().await;
    world.configure();
    world.run().await;
    assert_eq!(world.addresses("a"), ["192.0.2.0"]);
    sleep(Duration::from_secs(20)).await;
    world.run().await;
    assert_eq!(world.refusals("NoConfiguration"), 0);
}

#[tokio::test(start_paused = true)]
async fn a_service_without_a_stack_gets_one_warning() {
    let mut world = without_configuration().await;
    assert_eq!(world.refusals("NoConfiguration"), 0, "not at once");
    for _ in 0..2 {
        sleep(Duration::from_secs(20)).await;
        world.run().await;
        assert_eq!(world.refusals("NoConfiguration"), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_delayed_warning_does_not_delay_other_events() {
    let mut world = without_configuration().await;
    world.configure();
    world.create("b", "");
    world.server().edit("b", |service| service["spec"]["loadBalancerIP"] = "203.0.113.1".into());
    world.see_service("b");
    world.run().await;
    assert_eq!(world.refusals("AddressNotInPool"), 1);
}

#[tokio::test(start_paused = true)]
async fn events_beyond_the_recorder_capacity_are_not_lost() {
    const MANY: usize = 5_000;
    let mut world = World::start(Fence::held_for_tests());
    world.sync();
    let event = |number| ServiceEvent {
        severity: EventType::Normal,
        reason: "IPAllocated".to_owned(),
        action: "Allocate",
        message: format!("{number}"),
        ends_announcement: false,
    };
    world.controller.events.push(&ServiceKey::new("web", "a"), "uid", (0..MANY).map(event).collect());
    for _ in 0..MANY / 500 {
        world.run().await;
    }
    assert_eq!(world.events("a").len(), MANY);
    assert_eq!(world.metrics.events_dropped.get(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_waiting_service_gets_a_reminder_every_45_minutes() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.server().edit("a", |service| service["spec"]["loadBalancerIP"] = "203.0.113.1".into());
    world.sync();
    world.run().await;
    assert_eq!(world.events("a"), ["AddressNotInPool"]);
    for count in 2..4 {
        sleep(REMINDER_PERIOD - Duration::from_secs(120)).await;
        world.run().await;
        assert_eq!(world.events("a").len(), count - 1, "not yet");
        sleep(Duration::from_secs(200)).await;
        world.run().await;
        assert_eq!(world.events("a"), vec!["AddressNotInPool"; count]);
    }
    world.server().edit("a", |service| service["spec"]["loadBalancerIP"] = "192.0.2.1".into());
    world.see_service("a");
    world.run().await;
    sleep(REMINDER_PERIOD * 2).await;
    world.run().await;
    assert_eq!(world.events("a")[3..], ["IPAllocated"]);
}

#[tokio::test(start_paused = true)]
async fn an_allocation_written_after_a_conflict_emits_its_event() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.sync();
    // The edit does not change the request, so the decision after the conflict is to keep the assigned address.
    world.server().edit("a", |service| service["metadata"]["labels"] = json!({"edited": "yes"}));
    world.run().await;
    assert_eq!(world.server().refused, 1, "the first write came too late");
    assert_eq!(world.addresses("a"), ["192.0.2.0"]);
    assert_eq!(world.events("a"), ["IPAllocated"]);
}

#[tokio::test(start_paused = true)]
async fn a_service_whose_range_is_removed_gets_a_draining_event() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.sync();
    world.run().await;
    let pool = AcceptedPool { name: "a".into(), draining: vec!["192.0.2.0".into()], ..AcceptedPool::default() };
    let content = Content { pools: vec![pool], ..Content::default() };
    world.controller.configure(&Configuration { number: 2, digest: String::new(), content });
    world.run().await;
    assert_eq!(world.addresses("a"), ["192.0.2.0"]);
    assert_eq!(world.events("a"), ["IPAllocated", "Draining"]);
}

/// A cluster with a waiting Service and no active configuration.
async fn without_configuration() -> World {
    let mut world = World::start(Fence::held_for_tests());
    world.controller.configure(&Configuration::default());
    world.create("a", "");
    world.sync();
    world.run().await;
    let condition = world.server().services["a"]["status"]["conditions"][0].clone();
    assert_eq!(condition["reason"], "NoConfiguration", "the condition is written immediately");
    world
}

#[tokio::test(start_paused = true)]
async fn a_write_with_a_lost_response_emits_its_event_once() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.server().lose = 1;
    world.sync();
    world.run().await;
    sleep(Duration::from_secs(10)).await;
    world.run().await;
    assert_eq!((world.addresses("a"), world.writes()), (vec!["192.0.2.0".to_owned()], vec!["a".to_owned()]));
    assert_eq!(world.events("a"), ["IPAllocated"]);
}

#[tokio::test(start_paused = true)]
async fn an_obsolete_write_emits_no_event() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.sync();
    world.server().edit("a", |service| service["spec"]["type"] = "ClusterIP".into());
    world.run().await;
    sleep(Duration::from_secs(10)).await;
    world.run().await;
    assert_eq!((world.writes().len(), world.events("a")), (0, vec![]));
}

#[tokio::test(start_paused = true)]
async fn a_misspelt_annotation_gets_one_warning_also_across_a_restart() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    let annotations = json!({"metallb.io/allow-shared-ips": "dns"});
    world.server().edit("a", |service| service["metadata"]["annotations"] = annotations);
    for _ in 0..2 {
        world.sync();
        world.run().await;
        assert_eq!(world.events("a"), ["IPAllocated", "RequestIgnored"]);
        world = world.restart();
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_service_gets_a_second_event_only_if_its_pods_never_start() {
    for (reason, starts, count) in [("NoEndpoints", true, 1), ("NoEndpoints", false, 2), ("PoolSilenced", false, 1)] {
        let mut world = World::start(Fence::held_for_tests());
        world.create("a", "");
        world.sync();
        world.speak("node-b", &[]);
        world.report("node-b", json!({"withheld": [{"address": "192.0.2.0", "reason": reason}]}));
        for _ in 0..10 {
            world.run().await;
        }
        assert_eq!(world.events("a"), ["IPAllocated", reason]);
        if starts {
            world.speak("node-b", &["192.0.2.0"]);
            world.run().await;
        }
        sleep(START_DELAY).await;
        world.run().await;
        assert_eq!(world.events("a").iter().filter(|it| *it == reason).count(), count, "{reason}");
    }
}

#[tokio::test(start_paused = true)]
async fn replacement_of_a_new_address_names_the_foreign_host() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("shop", "");
    world.sync();
    world.speak("a", &[]);
    world.run().await;
    let message = format!("02:00:00:00:00:07: {}", crds::announcement::AnnouncementReason::AddressInUse.message());
    world.report("a", json!({"withheld": [{"address": "192.0.2.0", "reason": "AddressInUse", "message": message}]}));
    world.run().await;
    assert_eq!(world.addresses("shop"), ["192.0.2.1"]);
    assert_eq!(world.events("shop"), ["IPAllocated", "AddressInUse", "Released", "IPAllocated"]);
    assert_eq!(
        world.server().notes[1],
        "replaced 192.0.2.0 before announcing it, because the host 02:00:00:00:00:07 answers for it; exclude it from its pool"
    );
}

#[tokio::test(start_paused = true)]
async fn new_leader_continues_a_trial_whose_end_costs_no_write_and_no_event() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("shop", "");
    world.sync();
    world.run().await;

    let mut world = world.restart();
    world.sync();
    world.speak("a", &[]);
    world.report("a", json!({"withheld": [{"address": "192.0.2.0", "reason": "AddressInUse"}]}));
    world.run().await;
    assert_eq!(world.addresses("shop"), ["192.0.2.1"]);

    let (writes, events) = (world.writes().len(), world.events("shop").len());
    world.speak("a", &["192.0.2.1"]);
    for _ in 0..10 {
        world.run().await;
    }
    assert_eq!(world.writes().len(), writes + 1);
    assert_eq!(world.events("shop")[events..], ["Announcing"]);
    assert_eq!(world.view("shop").observed_status().allocated.unwrap().message, "192.0.2.1 from pool a");
}
