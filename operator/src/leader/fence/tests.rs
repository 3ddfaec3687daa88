use super::*;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::sleep;

const LEASE_DURATION: Duration = Duration::from_secs(10);
const RENEW_DEADLINE: Duration = Duration::from_secs(7);
const TICK: Duration = Duration::from_millis(1);

#[tokio::test(start_paused = true)]
async fn nothing_is_sent_without_the_lease() {
    let fence = Fence::new();
    let mut sent = false;
    let answer = fence.send(async { sent = true }).await;
    assert_eq!(answer, Err(FenceError::NotLeading));
    assert!(!sent);
}

#[tokio::test(start_paused = true)]
async fn a_closing_fence_refuses_changes_and_admits_reports() {
    let fence = Fence::held_for_tests();
    assert_eq!(fence.send(async { 1 }).await, Ok(1));
    fence.close();
    assert_eq!(fence.send(async { 2 }).await, Err(FenceError::NotLeading));
    assert_eq!(fence.report(async { 3 }).await, Ok(3));
    fence.shut();
    assert_eq!(fence.report(async { 4 }).await, Err(FenceError::NotLeading));
}

#[tokio::test(start_paused = true)]
async fn shutdown_waits_for_a_change_in_flight() {
    let fence = Fence::held_for_tests();
    let (answer, request) = oneshot::channel::<()>();
    let sending = tokio::spawn({
        let fence = fence.clone();
        async move { fence.send(request).await }
    });
    sleep(TICK).await;
    fence.close();
    assert!(timeout(TICK, fence.changes_ended()).await.is_err(), "it is in flight");
    answer.send(()).unwrap();
    assert!(sending.await.unwrap().is_ok());
    assert!(timeout(TICK, fence.changes_ended()).await.is_ok(), "it was answered");
}

#[tokio::test(start_paused = true)]
async fn a_report_in_flight_is_tracked_separately_from_changes() {
    let fence = Fence::held_for_tests();
    let reporting = tokio::spawn({
        let fence = fence.clone();
        async move { fence.report(std::future::pending::<()>()).await }
    });
    sleep(TICK).await;
    assert!(timeout(TICK, fence.changes_ended()).await.is_ok());
    assert!(timeout(TICK, fence.all_ended()).await.is_err());
    reporting.abort();
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_change_counts_until_its_lease_expires() {
    for is_aborted in [false, true] {
        let fence = Fence::held_for_tests();
        let sent = Instant::now();
        let sending = tokio::spawn({
            let fence = fence.clone();
            async move { fence.send(std::future::pending::<()>()).await }
        });
        if is_aborted {
            sleep(TICK).await;
            sending.abort();
            assert!(sending.await.unwrap_err().is_cancelled());
        } else {
            assert_eq!(sending.await.unwrap(), Err(FenceError::TimedOut));
            assert!(sent.elapsed() >= LONGEST_WRITE && sent.elapsed() < LONGEST_WRITE + WRITE_TIMEOUT);
        }
        fence.changes_ended().await;
        let last_allowed = if is_aborted { sent } else { sent + LONGEST_WRITE - WRITE_TIMEOUT };
        let waited = last_allowed.elapsed();
        assert!(waited >= LEASE_DURATION && waited < LEASE_DURATION + Duration::from_secs(1), "{waited:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn throttling_delays_writes_but_not_shutdown() {
    let (fence, begun) = (Fence::held_for_tests(), Instant::now());
    let asked = Duration::from_secs(3);
    fence.throttle(asked);
    fence.throttle(TICK);
    assert_eq!(fence.send(async { begun.elapsed() >= asked }).await, Ok(true));
    fence.throttle(asked);
    let waiting = tokio::spawn({
        let fence = fence.clone();
        async move { fence.send(async {}).await }
    });
    sleep(TICK).await;
    let closed = Instant::now();
    fence.close();
    assert_eq!(waiting.await.unwrap(), Err(FenceError::NotLeading));
    assert!(closed.elapsed() < asked / 10);
}

#[tokio::test(start_paused = true)]
async fn a_write_outlasts_a_slow_webhook_while_the_lease_is_renewed() {
    assert_eq!(Fence::held_for_tests().send(sleep(Duration::from_secs(10))).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_slow_write_is_cancelled_before_a_lease_that_is_not_renewed_runs_out() {
    let (fence, renewed) = (Fence::new(), Instant::now());
    fence.extend(renewed);
    sleep(Duration::from_millis(900)).await;
    assert_eq!(fence.send(std::future::pending::<()>()).await, Err(FenceError::TimedOut));
    assert!((RENEW_DEADLINE..LEASE_DURATION).contains(&renewed.elapsed()), "{:?}", renewed.elapsed());
}

impl Fence {
    /// A fence with the default times.
    pub(crate) fn new() -> Self {
        Self::with_times(LeaseTimes::from_seconds(LeaseTimes::DEFAULT_SECONDS))
    }

    /// A fence whose Lease never expires.
    pub(crate) fn held_for_tests() -> Self {
        let fence = Self::new();
        fence.until.store(u64::MAX, Ordering::Release);
        fence
    }
}
