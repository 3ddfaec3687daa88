//! Unpauses a pool that many Services wait for, and measures the time until all have addresses. The
//! baseline sends equivalent status patches, with the same concurrency, to Services that no controller handles.
//!
//! The same watch times both until the last address appears. lbstack's time starts with the request that unpauses the
//! pool, so it includes the stack's reconcile. The baseline starts with the first patch and uses resource versions
//! listed in advance.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use crds::LoadBalancerStack;
use e2e::cluster::control_plane::etcd;
use e2e::platform::plain::{assign, bare_assignments, create_bare, create_many, numbered, patch_bare};
use e2e::platform::spec::usual_pool;
use e2e::platform::{NAMESPACE as SYSTEM, Platform, workload};
use k8s_openapi::api::core::v1::Service;
use kube::Api;
use kube::api::{ListParams, Patch, PatchParams};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::{CONCURRENCY, QUIET_PERIOD};
use crate::bench_pool;
use crate::report::Report;
use crate::shown::all_shown;

const SERVICES: usize = 1_000;
/// The pool that is paused.
const PAUSED: &str = "paused";
/// The namespace of the Services that wait for it.
const WAITING: &str = "waiting";
/// The namespace of the Services that no controller handles.
const BASELINE: &str = "baseline";
/// Timeout for each step.
const TIMEOUT: Duration = Duration::from_secs(600);

/// The baseline's Services stay, and each round takes their addresses away again.
pub(super) fn pairs(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let lab = platform.lab;
    lab.signal_on_nodes("kube-proxy", Signal::SIGSTOP)?;
    lab.apply(&workload::namespace(BASELINE).to_string())?;
    lab.block_on(create_bare(lab.kube(), BASELINE, SERVICES, CONCURRENCY))?;
    let baseline = (0..SERVICES).map(|number| format!("{BASELINE}/{}", numbered(number)));
    lab.observers().declare(|declared| declared.changes.extend(baseline));
    for round in 0..rounds {
        prepare(platform)?;
        let leader = platform.leader()?;
        let (ours, bare) = if round % 2 == 0 {
            let bare = patched(platform)?;
            (unpaused(platform)?, bare)
        } else {
            (unpaused(platform)?, patched(platform)?)
        };
        lab.log(format_args!("{SERVICES} Services served in {ours:.2?}, patched in {bare:.2?}"));
        report.sample("backlog_throughput_percent", 100.0 * bare.div_duration_f64(ours));
        report.sample("backlog_leases_lost", f64::from(u8::from(platform.leader()? != leader)));
    }
    Ok(())
}

/// Creates Services that wait for the paused pool, and gives the baseline's an equivalent status.
fn prepare(platform: &Platform<'_>) -> Result<()> {
    let lab = platform.lab;
    etcd::delete_services(lab.site(), WAITING)?;
    platform.replace_spec_and_wait(&json!({"pools": pools(true)}))?;
    lab.apply(&workload::namespace(WAITING).to_string())?;
    lab.block_on(create_many(lab.kube(), (WAITING, PAUSED), SERVICES, CONCURRENCY))?;
    lab.block_on(patch_bare(lab.kube(), BASELINE, SERVICES, CONCURRENCY))
}

fn unpaused(platform: &Platform<'_>) -> Result<Duration> {
    let stacks: Api<LoadBalancerStack> = Api::namespaced(platform.lab.kube(), SYSTEM);
    let edit = json!({"spec": {"pools": pools(false)}});
    measured(platform, WAITING, async move {
        stacks.patch("lbstack", &PatchParams::default(), &Patch::Merge(edit)).await.map(drop).context("the stack")
    })
}

fn patched(platform: &Platform<'_>) -> Result<Duration> {
    let client = platform.lab.kube();
    let assignments = platform.lab.block_on(bare_assignments(client.clone(), BASELINE))?;
    measured(platform, BASELINE, assign(client, BASELINE, assignments, CONCURRENCY))
}

/// Waits until the operator is idle. Then times `work` until every Service in the namespace has an address.
fn measured(
    platform: &Platform<'_>,
    namespace: &'static str,
    work: impl Future<Output = Result<()>> + Send + 'static,
) -> Result<Duration> {
    platform.wait_idle_within(QUIET_PERIOD, TIMEOUT)?;
    let api: Api<Service> = Api::namespaced(platform.lab.kube(), namespace);
    platform.lab.block_on(async {
        let version = api.list_metadata(&ListParams::default()).await?.metadata.resource_version.unwrap_or_default();
        let began = Instant::now();
        // A separate task, so that the watch and the requests do not block each other.
        let working = tokio::spawn(work);
        let done = async { working.await.context("the task that sends requests")? };
        let both = async { tokio::try_join!(done, all_shown(&api, version, SERVICES)) };
        let ((), shown) = tokio::time::timeout(TIMEOUT, both).await.context("not every Service shows an address")??;
        Ok(shown - began)
    })
}

fn pools(paused: bool) -> Value {
    json!([
        usual_pool(),
        bench_pool(),
        {"name": PAUSED, "addresses": ["172.28.0.0/16"], "autoAssign": false, "paused": paused},
    ])
}
