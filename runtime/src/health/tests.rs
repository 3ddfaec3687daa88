use std::time::Duration;

use tokio::time;

use super::{Liveness, Readiness};

#[test]
fn ready_only_once_every_part_has_been_set() {
    let (readiness, [watches, restore]) = Readiness::of(["watches", "restore"]);
    assert_eq!(readiness.missing(), ["restore", "watches"]);
    watches.set();
    assert_eq!(readiness.missing(), ["restore"]);
    assert!(!readiness.is_ready());
    restore.set();
    assert!(readiness.is_ready());
}

#[test]
fn setting_a_part_again_does_not_stand_in_for_another() {
    let (readiness, [watches, _restore]) = Readiness::of(["watches", "restore"]);
    watches.set();
    watches.set();
    assert_eq!(readiness.missing(), ["restore"]);
}

#[test]
fn no_parts_means_ready() {
    let (readiness, []) = Readiness::of([]);
    assert!(readiness.is_ready());
}

#[tokio::test]
async fn waiting_for_readiness_ends_with_the_last_part() {
    let (readiness, [watches]) = Readiness::of(["watches"]);
    let waiting = tokio::spawn({
        let readiness = readiness.clone();
        async move { readiness.ready().await }
    });
    tokio::task::yield_now().await;
    assert!(!waiting.is_finished());
    watches.set();
    waiting.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn watchdog_expires_only_after_its_limit() {
    let liveness = Liveness::default();
    let watchdog = liveness.watchdog("announcer", Duration::from_secs(10));
    time::advance(Duration::from_secs(10)).await;
    assert!(liveness.expired().is_empty());
    time::advance(Duration::from_secs(1)).await;
    assert_eq!(liveness.expired(), ["announcer"]);
    watchdog.reset();
    assert!(liveness.expired().is_empty());
}

#[tokio::test(start_paused = true)]
async fn running_watchdog_does_not_hide_an_expired_one() {
    let liveness = Liveness::default();
    let beating = liveness.watchdog("announcer", Duration::from_secs(5));
    let _stuck = liveness.watchdog("status", Duration::from_secs(5));
    time::advance(Duration::from_secs(6)).await;
    beating.reset();
    assert_eq!(liveness.expired(), ["status"]);
}

#[test]
fn explanation_replaces_the_names_until_its_part_is_set() {
    let (readiness, [inputs, _routes]) = Readiness::of(["inputs", "routes"]);
    inputs.explain(Some("a Secret".to_owned()));
    assert_eq!(readiness.awaited(), ["a Secret"]);
    inputs.set();
    inputs.explain(Some("a Secret".to_owned()));
    assert_eq!(readiness.awaited(), ["routes"]);
}
