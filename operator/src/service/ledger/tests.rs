//! Tests the ledger writer against an API server that can fail.

use super::*;

use crate::leader::Fence;

use crate::stub;
use operator_core::address::ServiceKey;
use std::sync::{Arc, Mutex};

#[derive(Default)]
struct Server {
    /// The time and data of each write.
    writes: Vec<(Instant, Data)>,
    stored: Option<Value>,
    /// The number of requests that will fail with HTTP 500.
    failing: usize,
    without_definition: bool,
    /// Keys that another field manager wrote.
    others: Vec<String>,
}

impl Server {
    fn answer(&mut self, method: &str, path: &str, body: &Value) -> (u16, Value) {
        if self.failing > 0 {
            self.failing -= 1;
            return (500, json!({"kind": "Status", "status": "Failure", "code": 500, "reason": "", "message": ""}));
        }
        let missing = json!({"kind": "Status", "status": "Failure", "code": 404, "reason": "NotFound", "message": ""});
        if path.contains("customresourcedefinitions") {
            let found = json!({"kind": "PartialObjectMetadata", "metadata": {"name": "stacks", "uid": "one"}});
            return if self.without_definition { (404, missing) } else { (200, found) };
        }
        if method == "GET" {
            return self.stored.clone().map_or((404, missing), |stored| (200, stored));
        }
        if body["kind"].is_null() {
            // A merge patch, which removes keys.
            let removed = body["data"].as_object().unwrap();
            self.others.retain(|key| !removed.contains_key(key));
        } else {
            self.writes.push((Instant::now(), serde_json::from_value(body["data"].clone()).unwrap()));
            self.stored = Some(body.clone());
        }
        let mut answer = self.stored.clone().unwrap();
        self.others.iter().for_each(|key| answer["data"][key] = "192.0.2.9 web/shop".into());
        (200, answer)
    }
}

fn context() -> (Context, Arc<Mutex<Server>>) {
    let server = Arc::new(Mutex::new(Server::default()));
    let answering = Arc::clone(&server);
    let client = stub::client(move |method, path, body| Some(answering.lock().unwrap().answer(method, path, body)));
    (stub::context(client, Fence::held_for_tests()), server)
}

/// An allocator whose ledger has had this number of changes.
fn ledger(changes: u8) -> Allocator {
    let mut ledger = Ledger::default();
    for number in 1..=changes {
        ledger.retain_for("a", [192, 0, 2, number].into(), &ServiceKey::new("web", format!("shop-{number}")));
    }
    let mut allocator = Allocator::default();
    allocator.remember(ledger);
    allocator
}

#[tokio::test(start_paused = true)]
async fn the_first_change_is_written_immediately_and_later_ones_once_a_second() {
    let (context, server) = context();
    let mut writer = LedgerWriter::start(context);
    let begun = Instant::now();
    for changes in 1..=20 {
        let ledger = ledger(changes);
        writer.save(&ledger, Instant::now());
        sleep(Duration::from_millis(100)).await;
    }
    writer.finish(&ledger(20)).await;
    let writes = server.lock().unwrap().writes.clone();
    assert!(writes[0].0 - begun < Duration::from_millis(50), "{:?}", writes[0].0 - begun);
    assert!(writes.windows(2).all(|pair| pair[1].0 - pair[0].0 >= Duration::from_millis(900)), "{writes:?}");
    assert_eq!(writes.last().unwrap().1, ledger(20).ledger_data(), "nothing is lost at the end");
    assert!(writes.len() <= 4, "{}", writes.len());
}

#[tokio::test(start_paused = true)]
async fn a_failed_write_is_retried_and_owned_by_the_stack_crd() {
    let (context, server) = context();
    server.lock().unwrap().failing = 3;
    let mut writer = LedgerWriter::start(context);
    writer.save(&ledger(2), Instant::now());
    sleep(Duration::from_secs(10)).await;
    let stored = server.lock().unwrap().stored.clone().unwrap();
    assert_eq!(stored["data"]["a"], "192.0.2.1 web/shop-1 0\n192.0.2.2 web/shop-2 1\n");
    assert_eq!(stored["metadata"]["ownerReferences"][0]["uid"], "one");
}

#[tokio::test(start_paused = true)]
async fn the_first_write_removes_foreign_keys() {
    let (context, server) = context();
    server.lock().unwrap().others = vec!["holders".to_owned()];
    let mut writer = LedgerWriter::start(context);
    writer.save(&ledger(1), Instant::now());
    writer.finish(&ledger(1)).await;
    assert_eq!(server.lock().unwrap().others, [""; 0]);
    assert_eq!(server.lock().unwrap().writes.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_written_that_would_outlive_lbstack() {
    let (context, server) = context();
    server.lock().unwrap().without_definition = true;
    let shutdown = context.shutdown.clone();
    let mut writer = LedgerWriter::start(context);
    writer.save(&ledger(2), Instant::now());
    sleep(Duration::from_secs(5)).await;
    shutdown.cancel();
    writer.finish(&ledger(2)).await;
    assert!(server.lock().unwrap().writes.is_empty());
}

#[tokio::test(start_paused = true)]
async fn reading_retries_and_skips_invalid_lines() {
    let (context, server) = context();
    server.lock().unwrap().failing = 2;
    server.lock().unwrap().stored = Some(json!({"data": {"a": "192.0.2.1 web/shop\nnonsense\n"}}));
    let ledger = read(context).await;
    assert_eq!(ledger.write()["a"], "192.0.2.1 web/shop 0\n");
}

#[tokio::test(start_paused = true)]
async fn a_cluster_without_a_ledger_has_an_empty_one() {
    let (context, _server) = context();
    assert_eq!(read(context).await, Ledger::default());
}
