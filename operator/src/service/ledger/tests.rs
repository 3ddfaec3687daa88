//! Tests the ledger writer against an API server that can fail.

use super::*;

use crate::leader::Fence;

use crate::stub;
use operator_core::address::ServiceKey;
use serde_json::{Value, json};
use std::sync::{Arc, Mutex};
use tokio::time::sleep;

#[derive(Default)]
struct Server {
    /// The time and data of each write.
    writes: Vec<(Instant, Data)>,
    stored: Option<Value>,
    /// The number of requests that will fail with HTTP 500.
    failing: usize,
    without_definition: bool,
    version: u64,
}

impl Server {
    fn answer(&mut self, method: &str, path: &str, body: &Value) -> stub::Answer {
        if self.failing > 0 {
            self.failing -= 1;
            return stub::failure(500);
        }
        if path.contains("customresourcedefinitions") {
            let found = json!({"kind": "PartialObjectMetadata", "metadata": {"name": "stacks", "uid": "one"}});
            return if self.without_definition { stub::failure(404) } else { Some((200, found)) };
        }
        let version = |object: &Value| object["metadata"]["resourceVersion"].clone();
        match (method, &self.stored) {
            ("GET" | "PATCH", None) => return stub::failure(404),
            ("GET", Some(stored)) => return Some((200, stored.clone())),
            (_, Some(stored)) if version(stored) != version(body) => return stub::failure(409),
            _ => {}
        }
        // The data of a merge patch, in which null removes a key.
        let mut data = self.data();
        for (key, lines) in body["data"].as_object().unwrap() {
            match lines.as_str() {
                Some(lines) => data.insert(key.clone(), lines.to_owned()),
                None => data.remove(key),
            };
        }
        self.store(json!({"metadata": body["metadata"], "data": data}));
        self.writes.push((Instant::now(), data));
        Some((200, self.stored.clone().unwrap()))
    }

    fn data(&self) -> Data {
        self.stored.as_ref().map(|stored| serde_json::from_value(stored["data"].clone()).unwrap()).unwrap_or_default()
    }

    /// Returns the new `resourceVersion`.
    fn store(&mut self, mut object: Value) -> String {
        self.version += 1;
        object["metadata"]["resourceVersion"] = self.version.to_string().into();
        self.stored = Some(object);
        self.version.to_string()
    }
}

/// A writer that has read the ConfigMap.
async fn started(context: Context) -> LedgerWriter {
    let mut writer = LedgerWriter::start(context);
    writer.next().await.unwrap();
    writer
}

fn context() -> (Context, Arc<Mutex<Server>>) {
    let server = Arc::new(Mutex::new(Server::default()));
    let answering = Arc::clone(&server);
    let client = stub::client(move |method, path, body| answering.lock().unwrap().answer(method, path, body));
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
    let mut writer = started(context).await;
    let begun = Instant::now();
    for changes in 1..=20 {
        let ledger = ledger(changes);
        writer.save(&ledger, Instant::now());
        sleep(Duration::from_millis(100)).await;
    }
    writer.finish(&mut ledger(20)).await;
    let writes = server.lock().unwrap().writes.clone();
    assert!(writes[0].0 - begun < Duration::from_millis(50), "{:?}", writes[0].0 - begun);
    assert!(writes.windows(2).all(|pair| pair[1].0 - pair[0].0 >= Duration::from_millis(900)), "{writes:?}");
    assert_eq!(writes.last().unwrap().1, ledger(20).ledger_data(), "nothing is lost at the end");
    assert!(writes.len() <= 4, "{}", writes.len());
}

#[tokio::test(start_paused = true)]
async fn a_failed_write_is_retried_and_owned_by_the_stack_crd() {
    let (context, server) = context();
    let mut writer = started(context).await;
    server.lock().unwrap().failing = 3;
    writer.save(&ledger(2), Instant::now());
    sleep(Duration::from_secs(10)).await;
    let stored = server.lock().unwrap().stored.clone().unwrap();
    assert_eq!(stored["data"]["a"], "192.0.2.1 web/shop-1 0\n192.0.2.2 web/shop-2 1\n");
    assert_eq!(stored["metadata"]["ownerReferences"][0]["uid"], "one");
}

#[tokio::test(start_paused = true)]
async fn the_first_write_removes_foreign_keys() {
    let (context, server) = context();
    server.lock().unwrap().store(json!({"data": {"holders": "192.0.2.9 web/shop"}}));
    let mut writer = started(context).await;
    writer.save(&ledger(1), Instant::now());
    writer.finish(&mut ledger(1)).await;
    assert_eq!(server.lock().unwrap().data(), ledger(1).ledger_data());
    assert_eq!(server.lock().unwrap().writes.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_written_that_would_outlive_lbstack() {
    let (context, server) = context();
    server.lock().unwrap().without_definition = true;
    let shutdown = context.shutdown.clone();
    let mut writer = started(context).await;
    writer.save(&ledger(2), Instant::now());
    sleep(Duration::from_secs(5)).await;
    shutdown.cancel();
    writer.finish(&mut ledger(2)).await;
    assert!(server.lock().unwrap().writes.is_empty());
}

#[tokio::test(start_paused = true)]
async fn reading_retries_and_skips_invalid_lines() {
    let (context, server) = context();
    server.lock().unwrap().failing = 2;
    server.lock().unwrap().stored = Some(json!({"data": {"a": "192.0.2.1 web/shop\nnonsense\n"}}));
    let ledger = LedgerWriter::start(context).next().await.unwrap();
    assert_eq!(ledger.write()["a"], "192.0.2.1 web/shop 0\n");
}

#[tokio::test(start_paused = true)]
async fn a_cluster_without_a_ledger_has_an_empty_one() {
    let (context, _server) = context();
    assert_eq!(LedgerWriter::start(context).next().await, Some(Ledger::default()));
}

#[tokio::test(start_paused = true)]
async fn deleted_ledger_returns_unless_the_crd_is_deleted_too() {
    for without_definition in [false, true] {
        let (context, server) = context();
        let mut writer = started(context).await;
        writer.save(&ledger(2), Instant::now());
        sleep(Duration::from_secs(5)).await;
        server.lock().unwrap().stored = None;
        server.lock().unwrap().without_definition = without_definition;
        writer.handle_watched(None);
        sleep(Duration::from_secs(1)).await;
        let wanted = if without_definition { Data::new() } else { ledger(2).ledger_data() };
        assert_eq!(server.lock().unwrap().data(), wanted);
    }
}

#[tokio::test(start_paused = true)]
async fn late_backup_is_merged_even_if_a_write_precedes_its_watch_event() {
    for is_watched in [true, false] {
        let (context, server) = context();
        let mut writer = started(context).await;
        writer.save(&ledger(1), Instant::now());
        sleep(Duration::from_secs(5)).await;

        let version = server.lock().unwrap().store(json!({"data": {"holders": "192.0.2.9 web/restored\n"}}));
        let mut allocator = ledger(2);
        if is_watched {
            writer.handle_watched(Some(version));
        } else {
            writer.save(&allocator, Instant::now());
        }
        sleep(Duration::from_secs(5)).await;
        assert_eq!(server.lock().unwrap().writes.len(), 1, "the backup stays until it is merged");

        allocator.merge(&writer.next().await.unwrap());
        writer.handle_merged();
        writer.save(&allocator, Instant::now());
        sleep(Duration::from_secs(5)).await;
        let data = server.lock().unwrap().data();
        assert_eq!(data["a"], "192.0.2.1 web/shop-1 0\n192.0.2.2 web/shop-2 1\n");
        assert_eq!(data["holders"], "192.0.2.9 web/restored 2\n");
    }
}

#[tokio::test(start_paused = true)]
async fn own_writes_and_a_new_leader_cause_no_further_write() {
    let (context, server) = context();
    let mut writer = started(context.clone()).await;
    writer.save(&ledger(2), Instant::now());
    sleep(Duration::from_secs(5)).await;
    writer.handle_watched(Some("0".to_owned()));
    sleep(Duration::from_secs(5)).await;
    writer.finish(&mut ledger(2)).await;
    started(context).await.finish(&mut ledger(2)).await;
    assert_eq!(server.lock().unwrap().writes.len(), 1);
}
