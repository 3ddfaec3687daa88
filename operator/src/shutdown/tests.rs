use super::*;
use crate::leader::Fence;

use crate::stub;
use k8s_openapi::api::core::v1::ObjectReference;

use serde_json::json;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::time::sleep;

/// Leaves room, within two seconds, for releasing the Lease and exporting the last traces.
const BOUND: Duration = Duration::from_millis(1_300);

#[tokio::test(start_paused = true)]
async fn idle_controllers_stop_immediately() {
    let (context, _) = world();
    let mut controllers = JoinSet::new();
    let shutdown = context.shutdown.clone();
    controllers.spawn(async move {
        shutdown.cancelled().await;
        Ok(())
    });
    let (may_release, took) = timed_stop(&context, controllers).await;
    assert!(may_release && took < Duration::from_millis(10), "{may_release} {took:?}");
}

#[tokio::test(start_paused = true)]
async fn a_change_in_flight_finishes_before_the_lease_is_released() {
    let (context, _) = world();
    let answered = Arc::new(AtomicUsize::new(0));
    let mut controllers = JoinSet::new();
    let (fence, done) = (context.fence.clone(), answered.clone());
    controllers.spawn(async move {
        for _ in 0..9 {
            let sent = fence.send(sleep(Duration::from_millis(600))).await;
            done.fetch_add(usize::from(sent.is_ok()), Ordering::Relaxed);
        }
        Ok(())
    });
    sleep(Duration::from_millis(10)).await;
    let (may_release, took) = timed_stop(&context, controllers).await;
    assert!(may_release);
    assert_eq!(answered.load(Ordering::Relaxed), 1, "only the write in flight");
    assert!(took >= Duration::from_millis(500) && took < CHANGES_TIMEOUT, "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn an_unanswered_change_keeps_the_lease_but_does_not_delay_exit() {
    let (context, _) = world();
    let mut controllers = JoinSet::new();
    let fence = context.fence.clone();
    controllers.spawn(async move {
        let _ = fence.send(pending::<()>()).await;
        Ok(())
    });
    sleep(Duration::from_millis(10)).await;
    let (may_release, took) = timed_stop(&context, controllers).await;
    assert!(!may_release && took < BOUND, "{may_release} {took:?}");
}

#[tokio::test(start_paused = true)]
async fn a_change_abandoned_before_the_signal_keeps_the_lease() {
    let (context, _) = world();
    let mut controllers = JoinSet::new();
    let fence = context.fence.clone();
    controllers.spawn(async move {
        let _ = fence.send(pending::<()>()).await;
        pending().await
    });
    // The abandoned write may still take effect.
    sleep(crate::leader::LONGEST_WRITE + crate::leader::WRITE_TIMEOUT).await;
    let (may_release, took) = timed_stop(&context, controllers).await;
    assert!(!may_release && took < BOUND, "{may_release} {took:?}");
}

#[tokio::test(start_paused = true)]
async fn a_controller_that_only_reads_delays_neither_release_nor_exit() {
    let (context, _) = world();
    let mut controllers = JoinSet::new();
    controllers.spawn(pending());
    let (may_release, took) = timed_stop(&context, controllers).await;
    assert!(may_release && took <= FLUSH_TIMEOUT + FINAL_TIMEOUT, "{may_release} {took:?}");
}

#[tokio::test(start_paused = true)]
async fn events_emitted_during_shutdown_are_written() {
    let (context, events) = world();
    let mut controllers = JoinSet::new();
    let last = context.clone();
    controllers.spawn(async move {
        last.shutdown.cancelled().await;
        for _ in 0..20 {
            last.recorder.publish(stub::allocation_event(ObjectReference::default(), "192.0.2.7".to_owned()));
        }
        Ok(())
    });
    let (may_release, _) = timed_stop(&context, controllers).await;
    assert!(may_release);
    assert_eq!(events.load(Ordering::Relaxed), 20);
}

async fn timed_stop(context: &Context, controllers: JoinSet<anyhow::Result<()>>) -> (bool, Duration) {
    let began = Instant::now();
    let may_release = stop_controllers(context, controllers).await;
    (may_release, began.elapsed())
}

/// The context of a leader, and the number of events written.
fn world() -> (Context, Arc<AtomicUsize>) {
    let events = Arc::new(AtomicUsize::new(0));
    let written = events.clone();
    let client = stub::client(move |method, path, _| {
        // The first event is created, and each repeat increments its count.
        assert!(["POST", "PATCH"].contains(&method) && path.contains("/events"), "{method} {path}");
        written.fetch_add(1, Ordering::Relaxed);
        Some((201, json!({"metadata": {"name": "e"}, "eventTime": null})))
    });
    (stub::context(client, Fence::held_for_tests()), events)
}
