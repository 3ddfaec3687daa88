//! Tests the controller against an API server that can fail, hang and report conflicts.

use super::*;

use crate::leader::{Fence, LONGEST_WRITE, WRITE_TIMEOUT};
use crate::metrics::Metrics;
use crate::service::burst;
use crate::stub;
use crds::configuration::{AcceptedPool, Content};
use crds::ip_address_pool::IPAddressPoolSpec;
use kube::runtime::watcher::Event;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::{sleep, timeout};

mod costs;
mod events;
mod moving;
mod publishing;
mod renumber;
mod subnets;
mod world;

use world::World;

#[tokio::test(start_paused = true)]
async fn a_service_gets_its_address_in_one_write_and_a_restart_writes_nothing() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.sync();
    world.run().await;
    assert_eq!(world.addresses("a"), ["192.0.2.0"]);
    assert_eq!(world.writes(), ["a"]);
    let mut again = world.restart();
    again.sync();
    again.run().await;
    assert_eq!(again.writes(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_written_before_every_service_was_listed() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("holder", "192.0.2.0");
    world.create("new", "");
    world.see_service("new");
    world.controller.sync.services = false;
    world.run().await;
    assert_eq!(world.writes(), [""; 0]);
    world.sync();
    world.run().await;
    assert_eq!(world.addresses("holder"), ["192.0.2.0"]);
    assert_eq!(world.addresses("new"), ["192.0.2.1"]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_list_causes_no_busy_loop() {
    let mut world = World::start(Fence::held_for_tests());
    world.controller.sync.services = false;
    sleep(Duration::from_secs(60)).await;
    world.controller.handle_timeout();
    world.controller.reconcile();
    assert!(world.controller.wake_at() > Instant::now());
}

#[tokio::test(start_paused = true)]
async fn after_a_conflict_the_fresh_service_is_decided_again() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.sync();
    // Someone edits the Service before our write arrives, and the watch has not reported it yet.
    world.server().edit("a", |service| service["spec"]["loadBalancerIP"] = "192.0.2.5".into());
    world.run().await;
    assert_eq!(world.addresses("a"), ["192.0.2.5"]);
    assert_eq!(world.server().refused, 1, "the first write came too late");
}

#[tokio::test(start_paused = true)]
async fn an_unanswered_write_times_out_and_is_retried() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.server().hang = 1;
    world.sync();
    let begun = Instant::now();
    world.run().await;
    assert_eq!(world.addresses("a"), ["192.0.2.0"]);
    assert!(
        begun.elapsed() >= LONGEST_WRITE && begun.elapsed() < LONGEST_WRITE + WRITE_TIMEOUT * 2,
        "{:?}",
        begun.elapsed()
    );
}

#[tokio::test(start_paused = true)]
async fn one_service_whose_write_is_refused_holds_up_no_other() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("bad", "");
    world.create("good", "");
    world.server().forbidden = Some("bad".to_owned());
    world.sync();
    let _still_trying = timeout(Duration::from_secs(1), world.run()).await;
    assert_eq!(world.addresses("good"), ["192.0.2.1"]);
    assert_eq!(world.addresses("bad"), [""; 0]);
    world.server().forbidden = None;
    world.run().await;
    assert_eq!(world.addresses("bad"), ["192.0.2.0"], "it kept its turn");
}

#[tokio::test(start_paused = true)]
async fn http_429_delays_all_writes() {
    let mut world = World::start(Fence::held_for_tests());
    (0..8).for_each(|number| world.create(&format!("s{number}"), ""));
    world.server().busy = 3;
    world.sync();
    let begun = Instant::now();
    while world.writes().len() < 8 {
        world.run().await;
    }
    let waited = begun.elapsed();
    assert!(waited >= stub::RETRY_AFTER && waited < stub::RETRY_AFTER * 2, "{waited:?}");
    let tried = world.server().tried.clone();
    assert!(tried.len() >= 8 + 3, "each once, and again those that were refused: {tried:?}");
    let is_under_way = |at: &Instant| *at < begun + Duration::from_secs(1);
    assert!(tried.iter().all(|at| is_under_way(at) || *at >= begun + stub::RETRY_AFTER), "{tried:?}");
}

#[tokio::test(start_paused = true)]
async fn without_the_lease_nothing_is_sent() {
    let mut world = World::start(Fence::new());
    world.create("a", "");
    world.sync();
    let _still_trying = timeout(Duration::from_secs(60), world.run()).await;
    assert_eq!(world.writes(), [""; 0]);
    assert_eq!(world.server().refused, 0);
}

#[tokio::test(start_paused = true)]
async fn an_old_event_after_our_write_undoes_nothing() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    let old = world.view("a");
    world.sync();
    world.run().await;
    world.controller.handle_event(WatchEvent::Service(Box::new(Event::Apply(old))));
    world.run().await;
    assert_eq!(world.writes(), ["a"]);
}

#[tokio::test(start_paused = true)]
async fn a_service_that_is_gone_while_its_status_is_written_frees_its_address() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    let view = world.view("a");
    world.sync();
    world.server().services.remove("a");
    world.controller.reconcile();
    world.controller.handle_event(WatchEvent::Service(Box::new(Event::Delete(view))));
    world.create("b", "");
    world.see_service("b");
    world.run().await;
    assert_eq!(world.addresses("b"), ["192.0.2.1"], "the deleted Service's address is retained");
    assert_eq!(world.controller.records.len(), 1);
    let holdings = world.controller.allocator.holdings();
    assert_eq!((holdings.by_address.len(), holdings.pools["a"].available_v4), (1, 7));
}

#[tokio::test(start_paused = true)]
async fn foreign_conditions_are_not_in_the_patch_and_the_version_is() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.sync();
    world.run().await;
    let patch = world.server().patches[0].1.clone();
    assert_eq!(patch["metadata"]["resourceVersion"], "1");
    assert_eq!(patch["status"]["conditions"].as_array().unwrap().len(), 1);
    assert!(patch.get("spec").is_none());
}

#[tokio::test(start_paused = true)]
async fn speaker_reports_update_the_condition_and_the_holdings() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.sync();
    world.run().await;
    world.speak("node-b", &["192.0.2.0"]);
    world.run().await;
    let condition = world.server().services["a"]["status"]["conditions"][1].clone();
    assert_eq!(
        (condition["type"].as_str(), condition["status"].as_str()),
        (Some("lbstack.dev/Announced"), Some("True"))
    );
    assert_eq!(condition["message"], "announcing 192.0.2.0 from node node-b with protocol layer2");
    assert_eq!(world.writes(), ["a", "a"]);
    let holdings = world.links.holdings.borrow().clone().unwrap();
    assert_eq!((holdings.by_address.len(), holdings.announced, holdings.unannounced.len()), (1, 1, 0));
    let mut again = world.restart();
    again.speak("node-b", &["192.0.2.0"]);
    again.sync();
    again.run().await;
    assert_eq!(again.writes(), [""; 0], "a restart writes nothing");
}

#[tokio::test(start_paused = true)]
async fn a_removed_stack_leaves_the_address_and_ends_the_announced_condition() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.sync();
    world.run().await;
    world.speak("node-b", &["192.0.2.0"]);
    world.run().await;
    world.controller.configure(&Configuration::default());
    world.controller.handle_event(WatchEvent::Serving(BTreeSet::new()));
    for _ in 0..15 {
        world.run().await;
    }
    assert_eq!(world.addresses("a"), ["192.0.2.0"]);
    let condition = world.server().services["a"]["status"]["conditions"][1].clone();
    assert_eq!((condition["status"].as_str(), condition["reason"].as_str()), (Some("False"), Some("NoSpeaker")));
    assert_eq!(world.writes(), ["a", "a", "a"]);
}

#[tokio::test(start_paused = true)]
async fn on_deletion_clear_empties_the_addresses() {
    let mut world = World::start(Fence::held_for_tests());
    world.create("a", "");
    world.sync();
    world.run().await;
    let content = Content { on_deletion: crds::stack::OnDeletion::Clear, ..Content::default() };
    world.controller.configure(&Configuration { content, ..Configuration::default() });
    world.run().await;
    assert_eq!(world.addresses("a"), [""; 0]);
    let condition = world.server().services["a"]["status"]["conditions"][0].clone();
    assert_eq!((condition["status"].as_str(), condition["reason"].as_str()), (Some("False"), Some("NoConfiguration")));
}

#[tokio::test(start_paused = true)]
async fn first_announcement_shares_a_write_with_a_probe_that_comes_within_5_s() {
    let mut world = World::start(Fence::held_for_tests());
    for (name, probes) in [("a", "http"), ("b", "true"), ("c", "false")] {
        world.create(name, "");
        world.server().edit(name, |service| {
            service["metadata"]["annotations"] = json!({"lbstack.dev/reachability-probes": probes});
            service["spec"]["ports"] = json!([{"name": "http", "port": 80}]);
        });
    }
    world.sync();
    world.run().await;
    world.speak("n", &[]);
    let status = |probed: &str| {
        let probe = json!({"node": "n", "port": "80/TCP", "reason": "Answered", "addresses": probed});
        let announcing = [0, 1, 2].map(|host| json!({"address": format!("192.0.2.{host}")}));
        json!({"announcingCount": 3, "announcing": announcing, "probes": [probe]})
    };
    world.report("n", status("192.0.2.99"));
    world.run().await;
    assert_eq!(world.writes()[3..], ["c"]);
    world.report("n", status("192.0.2.0"));
    world.run().await;
    assert_eq!(world.writes()[3..], ["c", "a"]);
    for _ in 0..3 {
        world.run().await;
    }
    assert_eq!(world.writes()[3..], ["c", "a", "b"]);
    let reasons = ["a", "b"].map(|name| world.view(name).observed_status().reachable.unwrap().reason);
    assert_eq!(reasons, ["Answered", "NotProbed"]);
}
