use super::*;

use crate::leader::Fence;
use crate::stub;
use serde_json::{Value, json};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::sleep;

/// Runs a term of a minute in a cluster that has this number of Services and no configuration, so that each Service
/// gets one status and one event. Returns the path of each write.
async fn run_term(fence: Fence, services: usize, crds: Vec<Value>) -> (Context, Vec<String>) {
    let writes = Arc::new(Mutex::new(Vec::new()));
    let written = Arc::clone(&writes);
    let client = stub::quiet_client(move |method, path, body| {
        if method != "GET" {
            written.lock().unwrap().push(path.to_owned());
        }
        match (method, &Vec::from_iter(path.split('/'))[..]) {
            ("GET", [_, "api", "v1", "services"]) => {
                stub::list(&Vec::from_iter((0..services).map(|it| stub::load_balancer(&format!("s{it}"), "1"))))
            }
            ("GET", [.., "customresourcedefinitions"]) => stub::list(&crds),
            ("GET", [.., "customresourcedefinitions", _]) if !crds.is_empty() => Some((200, crds[0].clone())),
            ("GET", [.., "configmaps" | "customresourcedefinitions", _]) => stub::failure(404),
            ("GET", _) => stub::list(&[]),
            (_, [.., "services", name, "status"]) => {
                let mut service = stub::load_balancer(name, "2");
                service["status"] = body["status"].clone();
                Some((200, service))
            }
            _ => Some((200, body.clone())),
        }
    });

    let (context, stores) = (stub::context(client.clone(), fence), Stores::default());
    let term = tokio::spawn(run(context.clone(), Setup::new("lb"), stores.clone(), FastFailover::default()));
    tokio::select! {
        never = stores.run(client, "lb".to_owned()) => never,
        () = sleep(Duration::from_secs(60)) => context.shutdown.cancel(),
    }
    term.await.unwrap().unwrap();
    let writes = writes.lock().unwrap().clone();
    (context, writes)
}

fn count(writes: &[String], part: &str) -> usize {
    writes.iter().filter(|path| path.contains(part)).count()
}

#[tokio::test(start_paused = true)]
async fn a_replica_whose_lease_is_lost_writes_nothing() {
    let crds = vec![json!({"metadata": {"name": crds::schema::stack_crd_name(), "uid": "1"}})];
    let (_, writes) = run_term(Fence::held_for_tests(), 1, crds.clone()).await;
    for part in ["/customresourcedefinitions/", "/services/s0/status", "/events"] {
        assert!(count(&writes, part) > 0, "a leader writes {part}: {writes:?}");
    }
    assert_eq!(run_term(Fence::new(), 1, crds).await.1, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn events_beyond_the_recorder_capacity_are_not_lost() {
    const MANY: usize = 5_000;
    let (context, writes) = run_term(Fence::held_for_tests(), MANY, Vec::new()).await;
    assert_eq!((count(&writes, "/status"), count(&writes, "/events")), (MANY, MANY));
    assert_eq!(context.metrics.events_dropped.get(), 0);
}
