use super::*;

use crate::leader::{Fence, LONGEST_WRITE};
use crate::stub;
use operator_core::address::ServiceKey;
use operator_core::operator::Change;
use serde_json::Value;
use std::sync::Mutex;
use tokio::time::Instant;
use tracing::Span;

fn writer(fence: Fence, answer: impl FnMut(&str, &str, &Value) -> stub::Answer + Send + 'static) -> StatusWriter {
    StatusWriter::new(stub::context(stub::throttled_client(&fence, answer), fence))
}

/// Writes an address to version 1 of the Service `a`. Returns the result, and the time that it took.
async fn write(writer: &StatusWriter, failures: u32) -> (WriteResult, Duration) {
    let change = Change { addresses: Some(vec![[192, 0, 2, 1].into()]), set: Vec::new(), removed: Vec::new() };
    let write =
        StatusWrite { key: ServiceKey::new("web", "a"), change, version: "1".into(), failures, span: Span::none() };
    let begun = Instant::now();
    let Input::StatusWritten(_, result) = writer.send(Box::new(write)).await else { panic!("no result of a write") };
    (result, begun.elapsed())
}

#[tokio::test(start_paused = true)]
async fn an_unanswered_write_times_out() {
    let (result, took) = write(&writer(Fence::held_for_tests(), |_, _, _| None), 0).await;
    assert!(matches!(result, WriteResult::Failed), "{result:?}");
    assert!(took >= LONGEST_WRITE && took < LONGEST_WRITE + WRITE_TIMEOUT * 2, "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn the_backoff_grows_with_the_failures_and_ends_at_shutdown() {
    let writer = writer(Fence::held_for_tests(), |_, _, _| stub::failure(403));
    for (failures, milliseconds) in [(0, 200), (2, 800), (20, 30_000)] {
        let (result, took) = write(&writer, failures).await;
        assert!(matches!(result, WriteResult::Failed), "{result:?}");
        assert_eq!(took, Duration::from_millis(milliseconds));
    }
    let (context, _) = &*writer.0;
    context.shutdown.cancel();
    assert_eq!(write(&writer, 20).await.1, Duration::ZERO);
    assert_eq!(context.metrics.services.update_errors.get(), 4);
}

#[tokio::test(start_paused = true)]
async fn after_a_conflict_the_service_is_read_again() {
    let writer = writer(Fence::held_for_tests(), |method, path, body| {
        if method == "GET" {
            assert_eq!(path, "/api/v1/namespaces/web/services/a");
            return Some((200, stub::load_balancer("a", "2")));
        }
        assert_eq!(path, "/api/v1/namespaces/web/services/a/status");
        assert_eq!(body["metadata"]["resourceVersion"], "1");
        stub::failure(409)
    });
    let (result, took) = write(&writer, 0).await;
    assert!(matches!(&result, WriteResult::Conflict(service) if service.version == "2"), "{result:?}");
    assert_eq!(took, Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_deleted_service_is_gone_also_after_a_conflict() {
    for code in [404, 409] {
        let answer = move |method: &str, _: &str, _: &Value| stub::failure(if method == "GET" { 404 } else { code });
        let (result, _) = write(&writer(Fence::held_for_tests(), answer), 0).await;
        assert!(matches!(result, WriteResult::Gone), "{code}: {result:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn http_429_delays_all_writes() {
    let (begun, tried) = (Instant::now(), Arc::new(Mutex::new(Vec::new())));
    let times = Arc::clone(&tried);
    let writer = writer(Fence::held_for_tests(), move |_, _, _| {
        let mut times = times.lock().unwrap();
        times.push(begun.elapsed());
        if times.len() <= 3 { stub::failure(429) } else { Some((200, stub::load_balancer("a", "2"))) }
    });
    // The controller repeats a failed write at once. The last three writes begin during the pause.
    let persist = async |delay| {
        sleep(Duration::from_secs(delay)).await;
        while !matches!(write(&writer, 20).await.0, WriteResult::Written(_)) {}
    };
    futures::future::join_all([0, 0, 0, 0, 0, 2, 2, 2].map(persist)).await;

    let (waited, tried) = (begun.elapsed(), tried.lock().unwrap());
    assert!(waited >= stub::RETRY_AFTER && waited < stub::RETRY_AFTER * 2, "{waited:?}");
    assert_eq!(tried.len(), 8 + 3, "each once, and again those that were refused: {tried:?}");
    assert!(tried.iter().all(|at| *at < Duration::from_secs(1) || *at >= stub::RETRY_AFTER), "{tried:?}");
}
