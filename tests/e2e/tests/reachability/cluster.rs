//! Shared by the tests of reachability.

use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::lab::Lab;
use e2e::platform::served::NAMESPACE;
use e2e::platform::service::REACHABLE;
use e2e::platform::{condition, workload};
use serde_json::{Value, json};

use crate::bgp::cluster::{items, merged};

/// How soon a fault must show.
pub(super) const BOUND: Duration = Duration::from_secs(30);

/// A Service for the pods of `app`, with these changes to its spec.
pub(super) fn service(name: &str, app: &str, changes: Value) -> Value {
    let mut service = workload::service(NAMESPACE, app);
    service["metadata"]["name"] = json!(name);
    service["spec"] = merged(service["spec"].take(), changes);
    service
}

/// Fails if the condition's status is not `is_right` on some Service of the tests' namespace.
pub(super) fn ensure_all(lab: &Lab, is_right: fn(&str) -> bool) -> Result<()> {
    let services = lab.get_json(&["services", "-n", NAMESPACE])?;
    let all = items(&services["items"]).map(|it| (&it["metadata"]["name"], condition(it, REACHABLE)));
    let wrong: Vec<_> = all.filter(|(_, (status, ..))| !is_right(status)).collect();
    ensure!(wrong.is_empty(), "{wrong:?}");
    Ok(())
}
