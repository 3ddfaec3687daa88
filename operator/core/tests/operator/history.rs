//! Tests of the stored history.

use super::cluster::*;
use super::objects::*;
use crds::names::object::HISTORY_KEY;
use k8s_openapi::jiff::Timestamp;
use operator_core::history::{Entry, History, Kind};
use serde_json::json;

#[test]
fn stored_excerpt_is_overwritten_although_nothing_happens() {
    let message = "ConfigMap peers, key values.yaml: is not readable as YAML: 4 | password: hunter2";
    let stored = format!("{}\n", json!(Entry::new(Timestamp::UNIX_EPOCH, Kind::Held, "main", "", message)));
    let mut cluster = Cluster::empty();
    cluster.put(HISTORY, json!({"data": {HISTORY_KEY: stored}}));
    // Without the watches, nothing can happen.
    cluster.is_watching = false;
    cluster.inject("apply CustomResourceDefinition", Fault::Hang);
    cluster.start();
    cluster.run(secs(3));

    let text = text(&cluster.get(HISTORY)["data"][HISTORY_KEY]);
    assert!(text.contains("is not readable as YAML") && !text.contains("hunter2"), "{text}");
    assert_eq!(History::read(&text).entries().len(), 1);
}
