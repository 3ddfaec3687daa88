use super::*;
use crate::stub::LeaseServer;

const LEASE_DURATION: Duration = Duration::from_secs(10);
const RENEW_DEADLINE: Duration = Duration::from_secs(7);
const RENEW_PERIOD: Duration = Duration::from_secs(2);

fn leader(server: &LeaseServer, identity: &str) -> Leader {
    Leader::new(server.client(), "lb", identity.to_owned(), Fence::new())
}

#[tokio::test(start_paused = true)]
async fn a_waiting_replica_takes_a_released_lease_within_a_second() {
    let (server, stop) = (LeaseServer::default(), CancellationToken::new());
    let mut first = leader(&server, "first");
    first.acquire(&stop).await.unwrap();
    let second = tokio::spawn({
        let (mut second, stop) = (leader(&server, "second"), stop.clone());
        async move { second.acquire(&stop).await }
    });
    sleep(Duration::from_millis(5_100)).await;
    assert_eq!(server.holder(), "first");
    let given_up = Instant::now();
    first.release().await;
    second.await.unwrap().unwrap();
    assert_eq!(server.holder(), "second");
    assert!(given_up.elapsed() < Duration::from_secs(1), "{:?}", given_up.elapsed());
}

/// Renews the Lease in the background until the token is cancelled.
fn keep(mut leader: Leader) -> (CancellationToken, tokio::task::JoinHandle<anyhow::Result<()>>) {
    let stop = CancellationToken::new();
    let stopped = stop.clone();
    (stop, tokio::spawn(async move { leader.keep(&stopped).await }))
}

#[tokio::test(start_paused = true)]
async fn a_renewal_is_one_request() {
    let server = LeaseServer::default();
    let mut leader = leader(&server, "me");
    leader.acquire(&CancellationToken::new()).await.unwrap();
    let before = server.state().asked;
    let (stop, keeping) = keep(leader);
    sleep(RENEW_PERIOD * 10 + Duration::from_millis(100)).await;
    stop.cancel();
    keeping.await.unwrap().unwrap();
    assert_eq!(server.state().asked - before, 10);
}

#[tokio::test(start_paused = true)]
async fn an_api_server_that_takes_more_than_two_seconds_for_everything_does_not_cost_the_lease() {
    let server = LeaseServer::default();
    let mut leader = leader(&server, "me");
    leader.acquire(&CancellationToken::new()).await.unwrap();
    server.state().takes = Duration::from_millis(2_400);
    let fence = leader.fence.clone();
    let (stop, keeping) = keep(leader);
    for _ in 0..600 {
        sleep(Duration::from_millis(100)).await;
        assert!(fence.is_held());
    }
    stop.cancel();
    keeping.await.unwrap().unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_renewal_with_a_lost_response_is_repeated_in_time() {
    let server = LeaseServer::default();
    let mut leader = leader(&server, "me");
    leader.acquire(&CancellationToken::new()).await.unwrap();
    let fence = leader.fence.clone();
    server.state().loses_answers = true;
    let (stop, keeping) = keep(leader);
    // The renewal is sent after two seconds.
    sleep(Duration::from_secs(3)).await;
    server.state().loses_answers = false;
    for _ in 0..200 {
        sleep(Duration::from_millis(100)).await;
        assert!(fence.is_held());
    }
    stop.cancel();
    keeping.await.unwrap().unwrap();
    assert_eq!(server.holder(), "me");
}

#[tokio::test(start_paused = true)]
async fn the_term_ends_when_another_replica_takes_the_lease() {
    let server = LeaseServer::default();
    let mut leader = leader(&server, "me");
    leader.acquire(&CancellationToken::new()).await.unwrap();
    let fence = leader.fence.clone();
    server.taken_by("they");
    let (_stop, keeping) = keep(leader);
    let lost = keeping.await.unwrap().unwrap_err();
    assert!(lost.to_string().contains("another replica"), "{lost:#}");
    assert!(!fence.is_held());
    assert_eq!(server.holder(), "they");
}

#[tokio::test(start_paused = true)]
async fn the_term_ends_after_a_restore_from_backup() {
    for backup in [Some("me"), None] {
        let server = LeaseServer::default();
        let mut leader = leader(&server, "me");
        leader.acquire(&CancellationToken::new()).await.unwrap();
        let fence = leader.fence.clone();
        let (_stop, keeping) = keep(leader);
        sleep(RENEW_PERIOD * 3 + Duration::from_millis(100)).await;
        server.restore_backup(backup);
        let ended = timeout(LEASE_DURATION, keeping).await.expect("it still leads");
        let lost = ended.unwrap().unwrap_err();
        assert!(lost.to_string().contains("restored from a backup"), "{lost:#}");
        assert!(!fence.is_held());
    }
}

#[tokio::test(start_paused = true)]
async fn an_api_server_that_hangs_costs_the_lease_and_nothing_is_written_after_its_time() {
    let server = LeaseServer::default();
    let mut leader = leader(&server, "me");
    leader.acquire(&CancellationToken::new()).await.unwrap();
    let (renewed, fence) = (Instant::now(), leader.fence.clone());
    server.state().hangs = true;
    let (_stop, keeping) = keep(leader);
    sleep(RENEW_DEADLINE - Duration::from_millis(10)).await;
    assert!(fence.is_held());
    sleep(Duration::from_millis(10)).await;
    assert!(!fence.is_held());
    keeping.await.unwrap().unwrap_err();
    assert!(renewed.elapsed() < LEASE_DURATION, "{:?}", renewed.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_stop_during_a_renewal_does_not_wait_for_the_response() {
    let (server, stop) = (LeaseServer::default(), CancellationToken::new());
    let mut leader = leader(&server, "me");
    leader.acquire(&stop).await.unwrap();
    server.state().hangs = true;
    let keeping = tokio::spawn({
        let stop = stop.clone();
        async move { leader.keep(&stop).await }
    });
    sleep(RENEW_PERIOD + Duration::from_millis(100)).await;
    let stopped = Instant::now();
    stop.cancel();
    keeping.await.unwrap().unwrap();
    assert!(stopped.elapsed() < Duration::from_millis(10), "{:?}", stopped.elapsed());
}

#[tokio::test(start_paused = true)]
async fn the_lease_is_released_after_a_lost_renewal_response() {
    let (server, stop) = (LeaseServer::default(), CancellationToken::new());
    let mut leader = leader(&server, "me");
    leader.acquire(&stop).await.unwrap();
    server.state().loses_answers = true;
    assert!(leader.attempt().await.is_err());
    server.state().loses_answers = false;
    leader.release().await;
    assert_eq!(server.holder(), "");
}

#[tokio::test(start_paused = true)]
async fn the_lease_of_another_replica_is_not_released() {
    let (server, stop) = (LeaseServer::default(), CancellationToken::new());
    let mut leader = leader(&server, "me");
    leader.acquire(&stop).await.unwrap();
    server.taken_by("they");
    leader.release().await;
    assert_eq!(server.holder(), "they");
}

#[tokio::test(start_paused = true)]
async fn a_hanging_api_server_delays_the_release_only_briefly() {
    let (server, stop) = (LeaseServer::default(), CancellationToken::new());
    let mut leader = leader(&server, "me");
    leader.acquire(&stop).await.unwrap();
    server.state().hangs = true;
    let began = Instant::now();
    leader.release().await;
    assert!(began.elapsed() <= RELEASE_TIMEOUT, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_stop_during_a_claim_releases_the_lease() {
    let (server, stop) = (LeaseServer::default(), CancellationToken::new());
    server.state().loses_answers = true;
    let mut leader = leader(&server, "me");
    let acquiring = tokio::spawn({
        let stop = stop.clone();
        async move { leader.acquire(&stop).await }
    });
    sleep(Duration::from_millis(100)).await;
    assert_eq!(server.holder(), "me", "the claim succeeded, but its response was lost");
    server.state().loses_answers = false;
    let stopped = Instant::now();
    stop.cancel();
    acquiring.await.unwrap().unwrap_err();
    assert_eq!(server.holder(), "");
    assert!(stopped.elapsed() <= RELEASE_TIMEOUT * 2, "{:?}", stopped.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_webhook_that_delays_writes_by_three_seconds_does_not_cost_the_lease() {
    const WEBHOOK: Duration = Duration::from_millis(3_100);
    for at_start in [Duration::ZERO, WEBHOOK] {
        let server = LeaseServer::default();
        server.state().webhook = at_start;
        let mut leader = leader(&server, "me");
        timeout(LEASE_DURATION, leader.acquire(&CancellationToken::new())).await.unwrap().unwrap();
        server.state().webhook = WEBHOOK;
        let fence = leader.fence.clone();
        let (_stop, _keeping) = keep(leader);
        for _ in 0..600 {
            sleep(Duration::from_millis(100)).await;
            assert!(fence.is_held());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_long_lease_is_renewed_less_often_and_respected_by_a_replica_with_a_short_one() {
    let server = LeaseServer::default();
    let fence = Fence::with_times(LeaseTimes::from_seconds(60));
    let mut first = Leader::new(server.client(), "lb", "first".to_owned(), fence.clone());
    first.acquire(&CancellationToken::new()).await.unwrap();
    let before = server.state().asked;
    let (stop, keeping) = keep(first);
    sleep(Duration::from_secs(61)).await;
    stop.cancel();
    keeping.await.unwrap().unwrap();
    assert_eq!(server.state().asked - before, 5);
    assert!(fence.left() > Duration::from_secs(40), "{:?}", fence.left());
    let died = Instant::now();
    leader(&server, "second").acquire(&CancellationToken::new()).await.unwrap();
    assert_eq!(died.elapsed().as_secs(), 60);
    assert!(!fence.is_held());
}
