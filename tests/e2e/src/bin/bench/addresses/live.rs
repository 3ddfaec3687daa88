//! Unpauses a pool that many Services wait for, and measures the time until all have addresses. The baseline sends
//! equivalent status patches, with the same concurrency, to Services that no controller handles.
//!
//! The same watch times both until the last address appears. lbstack's time starts with the request that unpauses the
//! pool, so it includes the stack's reconcile. The rate from the first address on is reported too. The baseline starts
//! with the first patch and uses resource versions listed in advance.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use crds::LoadBalancerStack;
use e2e::platform::plain::{assign, bare_assignments, create_bare, create_many, patch_bare};
use e2e::platform::spec::usual_pool;
use e2e::platform::{NAMESPACE as SYSTEM, Platform, workload};
use k8s_openapi::api::core::v1::Service;
use kube::Api;
use kube::api::{ListParams, Patch, PatchParams};
use serde_json::{Value, json};

use super::CONCURRENCY;
use crate::report::{Report, millis};
use crate::shown::{Shown, all_shown};
use crate::{Effort, POOL, RANGE, usual_spec};

/// The pool that is paused.
const PAUSED: &str = "paused";
/// The namespaces for lbstack and for the baseline.
const NAMESPACES: [&str; 2] = ["live", "live-bare"];
/// The operator counts as idle after this long without a write.
const QUIET_PERIOD: Duration = Duration::from_secs(4);
/// Timeout for each step.
const TIMEOUT: Duration = Duration::from_secs(600);

pub(crate) fn one_thousand(platform: &Platform<'_>, effort: Effort, report: &mut Report) -> Result<()> {
    pairs(platform, effort.address_pairs, ("live_1k", 1_000), report)
}

pub(crate) fn five_thousand(platform: &Platform<'_>, effort: Effort, report: &mut Report) -> Result<()> {
    pairs(platform, effort.large_pairs, ("live_5k", 5_000), report)
}

fn pairs(platform: &Platform<'_>, count: usize, what: (&str, u16), report: &mut Report) -> Result<()> {
    for pair in 0..count {
        prepare(platform, what.1)?;
        let (ours, bare) = if pair % 2 == 0 {
            let ours = unpaused(platform, what, report)?;
            (ours, patched(platform, what.1)?)
        } else {
            let bare = patched(platform, what.1)?;
            (unpaused(platform, what, report)?, bare)
        };
        let (ours, bare) = (Rates::of(ours, what.1), Rates::of(bare, what.1));
        platform.lab.log(format_args!(
            "{} of {count}: {} Services served in {:.2?}, patched in {:.2?}; per second {:.0} and {:.0}",
            pair + 1,
            what.1,
            ours.took,
            bare.took,
            ours.all,
            bare.all
        ));
        record(what.0, &ours, &bare, report);
        NAMESPACES.iter().try_for_each(|namespace| platform.lab.remove_namespace(namespace))?;
    }
    let own: Vec<String> = report.series().into_iter().filter(|series| series.starts_with(what.0)).collect();
    for series in own {
        // Report the maximum, because even one lost Lease misses the target.
        let quantile = if series.ends_with("leaders_lost") { 1.0 } else { 0.5 };
        report.quantile(&series, &series, quantile);
    }
    platform.replace_spec_and_wait(&usual_spec()).map(drop)
}

/// Services per second.
struct Rates {
    took: Duration,
    /// Measured from the request.
    all: f64,
    /// Measured from the first address.
    from_first: f64,
}

impl Rates {
    fn of((began, shown): (Instant, Shown), services: u16) -> Self {
        let took = shown.last.duration_since(began);
        let per_second = |count: u16, took: Duration| f64::from(count) / took.as_secs_f64();
        let from_first = per_second(services - 1, shown.last.duration_since(shown.first));
        Self { took, all: per_second(services, took), from_first }
    }
}

fn record(name: &str, ours: &Rates, bare: &Rates, report: &mut Report) {
    let figures = [
        ("ms", millis(ours.took)),
        ("bare_patch_ms", millis(bare.took)),
        ("per_second", ours.all),
        ("bare_patches_per_second", bare.all),
        ("vs_bare_patch_ratio", ours.all / bare.all),
        ("from_first_address_vs_bare_patch_ratio", ours.from_first / bare.from_first),
    ];
    for (figure, value) in figures {
        report.sample(format!("{name}_{figure}"), value);
    }
}

/// Creates Services that wait for the paused pool, and as many baseline Services with an equivalent condition.
fn prepare(platform: &Platform<'_>, services: u16) -> Result<()> {
    let lab = platform.lab;
    platform.replace_spec_and_wait(&json!({"pools": pools(true)}))?;
    for namespace in NAMESPACES {
        lab.apply(&workload::namespace(namespace).to_string())?;
    }
    lab.block_on(create_many(lab.kube(), (NAMESPACES[0], PAUSED), services.into(), CONCURRENCY))?;
    lab.block_on(create_bare(lab.kube(), NAMESPACES[1], services.into(), CONCURRENCY))?;
    lab.block_on(patch_bare(lab.kube(), NAMESPACES[1], services.into(), CONCURRENCY))?;
    platform.wait_idle_within(QUIET_PERIOD, TIMEOUT)
}

/// Measures lbstack, and records whether the leader lost its Lease under its own load.
fn unpaused(platform: &Platform<'_>, (name, services): (&str, u16), report: &mut Report) -> Result<(Instant, Shown)> {
    let leader = platform.leader()?;
    let stacks: Api<LoadBalancerStack> = Api::namespaced(platform.lab.kube(), SYSTEM);
    let edit = json!({"spec": {"pools": pools(false)}});
    let shown = measured(platform, NAMESPACES[0], services, async move {
        stacks.patch("lbstack", &PatchParams::default(), &Patch::Merge(edit)).await.map(drop).context("the stack")
    })?;
    report.sample(format!("{name}_leaders_lost"), f64::from(u8::from(platform.leader()? != leader)));
    Ok(shown)
}

fn patched(platform: &Platform<'_>, services: u16) -> Result<(Instant, Shown)> {
    let (client, namespace) = (platform.lab.kube(), NAMESPACES[1]);
    let assignments = platform.lab.block_on(bare_assignments(client.clone(), namespace))?;
    measured(platform, namespace, services, assign(client, namespace, assignments, CONCURRENCY))
}

/// Starts `work` and waits until every Service in the namespace has an address, then until the operator is idle.
fn measured(
    platform: &Platform<'_>,
    namespace: &'static str,
    services: u16,
    work: impl Future<Output = Result<()>> + Send + 'static,
) -> Result<(Instant, Shown)> {
    let api: Api<Service> = Api::namespaced(platform.lab.kube(), namespace);
    let shown = platform.lab.block_on(async {
        let version = api.list_metadata(&ListParams::default()).await?.metadata.resource_version.unwrap_or_default();
        let began = Instant::now();
        // A separate task, so that the watch and the requests do not block each other.
        let working = tokio::spawn(work);
        let done = async { working.await.context("the task that sends requests")? };
        let both = async { tokio::try_join!(done, all_shown(&api, version, services.into())) };
        let ((), shown) = tokio::time::timeout(TIMEOUT, both).await.context("not every Service shows an address")??;
        anyhow::Ok((began, shown))
    })?;
    platform.wait_idle_within(QUIET_PERIOD, TIMEOUT)?;
    Ok(shown)
}

fn pools(paused: bool) -> Value {
    let bench = json!({"name": POOL, "addresses": [RANGE], "autoAssign": false});
    json!([
        usual_pool(),
        bench,
        {"name": PAUSED, "addresses": ["172.28.0.0/16"], "autoAssign": false, "paused": paused},
    ])
}
