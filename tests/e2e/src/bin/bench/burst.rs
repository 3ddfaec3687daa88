//! Creates 1,000 Services at once and measures allocations per second, from the first create to the last address, and
//! the memory used. Runs alternate with a baseline of the API server alone at the same concurrency.

use std::time::{Duration, Instant};

use anyhow::Result;
use e2e::platform::plain::{create_bare, of_pool, patch_bare};
use e2e::platform::{DEFAULT_TIMEOUT, Platform, workload};

use super::report::Report;
use super::shown::created_and_shown;
use super::{Effort, POOL, memory};

const SERVICES: u16 = 1_000;
/// Concurrent requests, as from a busy user.
const CONCURRENCY: usize = 16;
/// The operator counts as idle after this long without a write.
const QUIET_PERIOD: Duration = Duration::from_secs(4);

/// Measures lbstack and the baseline in pairs, alternating which runs first.
pub(crate) fn bursts(platform: &Platform<'_>, effort: Effort, report: &mut Report) -> Result<()> {
    for round in 0..effort.bursts {
        platform.lab.log(format_args!("round {} of {}", round + 1, effort.bursts));
        let (ours, baseline) = if round % 2 == 0 {
            let ours = ours(platform, report)?;
            (ours, baseline(platform)?)
        } else {
            let baseline = baseline(platform)?;
            (ours(platform, report)?, baseline)
        };
        record(ours, baseline, report);
    }
    for series in report.series().iter().filter(|series| series.starts_with("burst_")) {
        report.quantile(series, series, 0.5);
    }
    Ok(())
}

/// The times of the API server without lbstack.
struct Baseline {
    creates: Duration,
    patches: Duration,
}

fn record(ours: Duration, baseline: Baseline, report: &mut Report) {
    let per_second = |took: Duration| f64::from(SERVICES) / took.as_secs_f64();
    let both = baseline.creates + baseline.patches;
    let figures = [
        ("allocations_per_second", per_second(ours)),
        ("creates_alone_per_second", per_second(baseline.creates)),
        ("status_patches_alone_per_second", per_second(baseline.patches)),
        ("creates_and_status_patches_alone_per_second", per_second(both)),
        ("allocations_over_status_patches_alone_ratio", per_second(ours) / per_second(baseline.patches)),
        ("allocations_over_creates_and_status_patches_alone_ratio", per_second(ours) / per_second(both)),
    ];
    for (name, value) in figures {
        report.sample(format!("burst_{SERVICES}_{name}"), value);
    }
}

/// Measures from the first create to the last address in a status.
fn ours(platform: &Platform<'_>, report: &mut Report) -> Result<Duration> {
    const NAMESPACE: &str = "burst";
    let lab = platform.lab;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    platform.wait_idle(QUIET_PERIOD)?;
    let took = created_and_shown(lab, (NAMESPACE, of_pool(POOL)), (SERVICES, CONCURRENCY), DEFAULT_TIMEOUT)?.addresses;
    lab.log(format_args!("{SERVICES} Services created, each with its address after {took:.1?}"));
    memory::sample(platform, &format!("with_{SERVICES}_services"), report)?;
    platform.lab.remove_namespace(NAMESPACE)?;
    Ok(took)
}

/// Creates Services that no controller handles, then patches the status of each.
fn baseline(platform: &Platform<'_>) -> Result<Baseline> {
    const NAMESPACE: &str = "alone";
    let lab = platform.lab;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    platform.wait_idle(QUIET_PERIOD)?;
    let began = Instant::now();
    lab.block_on(create_bare(lab.kube(), NAMESPACE, SERVICES.into(), CONCURRENCY))?;
    let creates = began.elapsed();
    // Every node's kube-proxy is still processing the new Services.
    platform.wait_idle(QUIET_PERIOD)?;
    let began = Instant::now();
    lab.block_on(patch_bare(lab.kube(), NAMESPACE, SERVICES.into(), CONCURRENCY))?;
    let patches = began.elapsed();
    lab.log(format_args!(
        "the API server alone: {SERVICES} creates {creates:.1?}, as many status patches {patches:.1?}"
    ));
    platform.lab.remove_namespace(NAMESPACE)?;
    Ok(Baseline { creates, patches })
}
