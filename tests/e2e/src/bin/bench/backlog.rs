//! `bench backlog`: unpauses a pool that many Services wait for, and measures the time until all have addresses. The
//! baseline sends equivalent status patches, with the same concurrency, to Services that no controller handles.
//!
//! The same watch times both until the last address appears. lbstack's time starts with the request that unpauses the
//! pool, so it includes the stack's reconcile. The baseline starts with the first patch and uses resource versions
//! listed in advance.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use crds::LoadBalancerStack;
use e2e::platform::plain::{assign, bare_assignments, create_bare, create_many, numbered, patch_bare};
use e2e::platform::spec::usual_pool;
use e2e::platform::{NAMESPACE as SYSTEM, Platform, workload};
use k8s_openapi::api::core::v1::Service;
use kube::Api;
use kube::api::{ListParams, Patch, PatchParams};
use serde_json::{Value, json};

use crate::addresses::CONCURRENCY;
use crate::bench_pool;
use crate::options::{Area, Part, with_slow_proxies};
use crate::report::Report;
use crate::shown::all_shown;

pub(crate) const AREA: Area = Area { name: "backlog", parts: PARTS, lab: with_slow_proxies, tools: &[] };

const PARTS: &[Part] = &[
    Part {
        name: "1k",
        what: "1,000 Services wait for a paused pool",
        measure: |platform, rounds, report| pairs(platform, rounds, ("backlog_1k", 1_000), report),
    },
    Part {
        name: "5k",
        what: "5,000 Services wait for a paused pool",
        measure: |platform, rounds, report| pairs(platform, rounds, ("backlog_5k", 5_000), report),
    },
];

/// The pool that is paused.
const PAUSED: &str = "paused";
/// The namespace of the Services that wait for it.
const WAITING: &str = "waiting";
/// The namespace of the Services that no controller handles.
const BASELINE: &str = "baseline";
/// The operator counts as idle after this long without a write.
const QUIET_PERIOD: Duration = Duration::from_secs(4);
/// Timeout for each step.
const TIMEOUT: Duration = Duration::from_secs(600);

/// The baseline's Services stay, and each round takes their addresses away again.
fn pairs(platform: &Platform<'_>, rounds: usize, (name, services): (&str, usize), report: &mut Report) -> Result<()> {
    let lab = platform.lab;
    lab.apply(&workload::namespace(BASELINE).to_string())?;
    lab.block_on(create_bare(lab.kube(), BASELINE, services, CONCURRENCY))?;
    let baseline = (0..services).map(|number| format!("{BASELINE}/{}", numbered(number)));
    lab.observers().declare(|declared| declared.changes.extend(baseline));
    for round in 0..rounds {
        prepare(platform, services)?;
        let leader = platform.leader()?;
        let (ours, bare) = if round % 2 == 0 {
            let bare = patched(platform, services)?;
            (unpaused(platform, services)?, bare)
        } else {
            (unpaused(platform, services)?, patched(platform, services)?)
        };
        lab.log(format_args!("{services} Services served in {ours:.2?}, patched in {bare:.2?}"));
        report.sample(format!("{name}_throughput_percent"), 100.0 * bare.div_duration_f64(ours));
        report.sample(format!("{name}_leases_lost"), f64::from(u8::from(platform.leader()? != leader)));
    }
    Ok(())
}

/// Creates Services that wait for the paused pool, and gives the baseline's an equivalent status.
fn prepare(platform: &Platform<'_>, services: usize) -> Result<()> {
    let lab = platform.lab;
    lab.remove_namespace(WAITING)?;
    platform.replace_spec_and_wait(&json!({"pools": pools(true)}))?;
    lab.apply(&workload::namespace(WAITING).to_string())?;
    lab.block_on(create_many(lab.kube(), (WAITING, PAUSED), services, CONCURRENCY))?;
    lab.block_on(patch_bare(lab.kube(), BASELINE, services, CONCURRENCY))
}

fn unpaused(platform: &Platform<'_>, services: usize) -> Result<Duration> {
    let stacks: Api<LoadBalancerStack> = Api::namespaced(platform.lab.kube(), SYSTEM);
    let edit = json!({"spec": {"pools": pools(false)}});
    measured(platform, WAITING, services, async move {
        stacks.patch("lbstack", &PatchParams::default(), &Patch::Merge(edit)).await.map(drop).context("the stack")
    })
}

fn patched(platform: &Platform<'_>, services: usize) -> Result<Duration> {
    let client = platform.lab.kube();
    let assignments = platform.lab.block_on(bare_assignments(client.clone(), BASELINE))?;
    measured(platform, BASELINE, services, assign(client, BASELINE, assignments, CONCURRENCY))
}

/// Waits until the operator is idle. Then times `work` until every Service in the namespace has an address.
fn measured(
    platform: &Platform<'_>,
    namespace: &'static str,
    services: usize,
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
        let both = async { tokio::try_join!(done, all_shown(&api, version, services)) };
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
