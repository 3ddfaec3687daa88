//! Allocation time and memory for 1,000 Services, and restarts that write nothing.
//!
//! These Services have no pods and are not announced. One more Service is, so that the speakers have a status to write.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::lab::Lab;
use e2e::observers::audit::{Entry, Mark};
use e2e::platform::served::Served;
use e2e::platform::service::ANNOUNCED;
use e2e::platform::spec::usual_pool;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE as SYSTEM, resident_mebibytes, workload};
use e2e::wait::until;
use k8s_openapi::api::core::v1::Service;
use kube::Api;
use kube::api::ListParams;
use serde_json::json;

use super::create_many;

const NAMESPACE: &str = "thousand";
const SERVICES: usize = 1_000;
/// Concurrent requests, as from a busy user.
const CONCURRENCY: usize = 16;
/// lbstack counts as idle after this long without a write. It reports new Services as unannounced, and emits events,
/// after 2 s.
const QUIET_PERIOD: Duration = Duration::from_secs(4);
/// The same after a restart, when an address may appear unannounced. That is debounced for 10 s.
const QUIET_PERIOD_AFTER_RESTART: Duration = Duration::from_secs(11);

pub(super) fn restarts_write_nothing(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let served = Served::shared(&platform)?;
    let many = json!({"name": "many", "addresses": ["172.30.0.0/16"], "autoAssign": false});
    platform.replace_spec_and_wait(&json!({"pools": [usual_pool(), many]}))?;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    let began = Instant::now();
    lab.block_on(create_many(lab.kube(), (NAMESPACE, "many"), SERVICES, CONCURRENCY))?;
    let created = began.elapsed();
    let before = until("an address for each", DEFAULT_TIMEOUT, || all_held(lab, SERVICES))?;
    lab.log(format_args!("{SERVICES} Services created in {created:?}, all with addresses after {:?}", began.elapsed()));
    // Writes are pending until every Service has this condition, however late they start.
    until("every Service to have an Announced condition", DEFAULT_TIMEOUT, || all_have_announced_condition(lab))?;
    platform.wait_idle(QUIET_PERIOD)?;
    for component in ["operator", "speaker"] {
        lab.log(format_args!("{component}: {:?} MiB resident", resident_mebibytes(component)?));
    }
    let mark = lab.observers().audit().mark()?;
    platform.restart_operator()?;
    platform.wait_leader()?;
    platform.wait_idle(QUIET_PERIOD_AFTER_RESTART)?;
    nothing_written(lab, mark, "the operator's restart")?;
    let mark = lab.observers().audit().mark()?;
    lab.kubectl(&["rollout", "restart", "-n", SYSTEM, "daemonset/lbstack-speaker"])?;
    lab.kubectl(&["rollout", "status", "-n", SYSTEM, "daemonset/lbstack-speaker", "--timeout=60s"])?;
    platform.wait_idle(QUIET_PERIOD_AFTER_RESTART)?;
    nothing_written(lab, mark, "the speakers' restart")?;
    ensure!(all_held(lab, SERVICES)? == before, "addresses have moved");
    served.ensure_addresses_unchanged()
}

/// Checks that `count` Services hold distinct addresses, and returns the holder of each address.
fn all_held(lab: &Lab, count: usize) -> Result<BTreeMap<String, String>> {
    let api: Api<Service> = Api::namespaced(lab.kube(), NAMESPACE);
    let services = lab.block_on(api.list(&ListParams::default())).context("listing Services")?;
    let mut held = BTreeMap::new();
    for service in services {
        let name = service.metadata.name.unwrap_or_default();
        let balancer = service.status.and_then(|status| status.load_balancer);
        let ingress = balancer.and_then(|balancer| balancer.ingress).unwrap_or_default();
        let Some(address) = ingress.into_iter().find_map(|entry| entry.ip) else { continue };
        if let Some(other) = held.insert(address.clone(), name.clone()) {
            anyhow::bail!("{address} is held by {name} and {other}");
        }
    }
    ensure!(held.len() == count, "{} of {count} hold an address", held.len());
    Ok(held)
}

/// Checks that every Service has an `Announced` condition.
fn all_have_announced_condition(lab: &Lab) -> Result<()> {
    let api: Api<Service> = Api::namespaced(lab.kube(), NAMESPACE);
    let services = lab.block_on(api.list(&ListParams::default())).context("listing Services")?;
    let missing = services.into_iter().filter(|service| {
        let conditions = service.status.iter().flat_map(|status| status.conditions.iter().flatten());
        !conditions.into_iter().any(|condition| condition.type_ == ANNOUNCED)
    });
    let missing = missing.count();
    ensure!(missing == 0, "{missing} do not");
    Ok(())
}

/// Returns the writes of lbstack's service accounts, except to Leases.
fn ours(lab: &Lab, since: Mark) -> Result<Vec<Entry>> {
    let ours = |user: &str| user.starts_with(&format!("system:serviceaccount:{SYSTEM}:"));
    let writes = lab.observers().audit().writes_since(since, ours)?;
    Ok(writes.into_iter().filter(|entry| !entry.is_lease()).collect())
}

fn nothing_written(lab: &Lab, since: Mark, what: &str) -> Result<()> {
    let writes = ours(lab, since)?;
    let shown: Vec<_> = writes.iter().take(20).map(|entry| format!("\n- {entry}")).collect();
    ensure!(writes.is_empty(), "{what} made {} writes:{}", writes.len(), shown.concat());
    lab.log(format_args!("{what}: no write but the Lease's"));
    Ok(())
}
