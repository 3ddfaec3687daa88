//! Creates 1,000 Services at full speed and measures the time from the first create to the last address.
//!
//! There are two baselines: creating Services that no controller handles, and following each create with one status
//! patch, which is the minimum for any load balancer. Also counts the operator's writes during the run and after a
//! restart.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::platform::plain::{create_assigned, create_bare, of_pool};
use e2e::platform::{NAMESPACE as SYSTEM, Platform, workload};

use super::CONCURRENCY;
use crate::report::{Report, millis};
use crate::shown::{Took, created_and_shown};
use crate::{Effort, POOL};

const SERVICES: u16 = 1_000;
/// The operator counts as idle after this long without a write.
const QUIET_PERIOD: Duration = Duration::from_secs(4);
/// The same after an allocation, since announcements are debounced for 10 s before they are written.
const QUIET_PERIOD_AFTER_ALLOCATION: Duration = Duration::from_secs(11);
/// Timeout for each step.
const TIMEOUT: Duration = Duration::from_secs(300);

pub(crate) fn at_full_speed(platform: &Platform<'_>, effort: Effort, report: &mut Report) -> Result<()> {
    for round in 0..effort.address_pairs {
        let is_last = round + 1 == effort.address_pairs;
        let (took, floor, patched);
        if round % 2 == 0 {
            took = with_lbstack(platform, is_last, report)?;
            floor = baseline(platform, false)?;
            patched = baseline(platform, true)?;
        } else {
            patched = baseline(platform, true)?;
            floor = baseline(platform, false)?;
            took = with_lbstack(platform, is_last, report)?;
        }
        let ratio_to = |other: Duration| took.addresses.as_secs_f64() / other.as_secs_f64();
        let after_creates = took.addresses.saturating_sub(took.creates);
        platform.lab.log(format_args!(
            "{} of {}: last address after {:.2?}, {after_creates:.0?} after the last create; creates alone {floor:.2?}, ratio {:.2}; \
             with a bare status patch each {patched:.2?}, ratio {:.2}",
            round + 1,
            effort.address_pairs,
            took.addresses,
            ratio_to(floor),
            ratio_to(patched)
        ));
        for (figure, value) in [
            ("create_1k_last_address_ms", millis(took.addresses)),
            ("create_1k_last_address_after_last_create_ms", millis(after_creates)),
            ("create_1k_floor_ms", millis(floor)),
            ("create_1k_vs_floor_ratio", ratio_to(floor)),
            ("create_and_patch_1k_ms", millis(patched)),
            ("create_1k_vs_create_and_patch_ratio", ratio_to(patched)),
        ] {
            report.sample(figure, value);
        }
    }
    for series in report.series().iter().filter(|series| series.starts_with("create_")) {
        report.quantile(series, series, 0.5);
    }
    report.quantile("writes_per_service", "writes_per_service", 1.0);
    report.quantile("writes_with_events_per_service", "writes_with_events_per_service", 1.0);
    Ok(())
}

/// Measures from the first create to the last address in a status. With `restarts`, also restarts the operator.
fn with_lbstack(platform: &Platform<'_>, restarts: bool, report: &mut Report) -> Result<Took> {
    const NAMESPACE: &str = "create";
    let lab = platform.lab;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    platform.wait_idle(QUIET_PERIOD)?;
    let mark = lab.observers().audit().mark()?;
    let took = created_and_shown(lab, (NAMESPACE, of_pool(POOL)), (SERVICES, CONCURRENCY), TIMEOUT)?;
    platform.wait_idle_within(QUIET_PERIOD_AFTER_ALLOCATION, TIMEOUT)?;
    let writes = platform.status_writes(mark, NAMESPACE)?.len();
    report.sample("writes_per_service", f64::from(u32::try_from(writes)?) / f64::from(SERVICES));
    let all = platform.operator_writes(mark)?.len();
    report.sample("writes_with_events_per_service", f64::from(u32::try_from(all)?) / f64::from(SERVICES));
    if restarts {
        restart(platform, report)?;
    }
    platform.lab.remove_namespace(NAMESPACE)?;
    Ok(took)
}

/// Measures the creates without lbstack, optionally with one status patch each.
fn baseline(platform: &Platform<'_>, patched: bool) -> Result<Duration> {
    const NAMESPACE: &str = "create-floor";
    let lab = platform.lab;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    platform.wait_idle(QUIET_PERIOD)?;
    let began = Instant::now();
    // Runs in its own task, like the measurement with lbstack.
    let creating = if patched {
        // Doubled, because the operator's requests also run in parallel with the creates.
        lab.runtime().spawn(create_assigned(lab.kube(), NAMESPACE, SERVICES.into(), CONCURRENCY * 2))
    } else {
        lab.runtime().spawn(create_bare(lab.kube(), NAMESPACE, SERVICES.into(), CONCURRENCY))
    };
    lab.block_on(creating).context("the task that creates Services")??;
    let took = began.elapsed();
    lab.remove_namespace(NAMESPACE)?;
    Ok(took)
}

/// Counts the operator's writes, except to its Lease, after a restart without any change.
fn restart(platform: &Platform<'_>, report: &mut Report) -> Result<()> {
    platform.wait_idle_within(QUIET_PERIOD_AFTER_ALLOCATION, TIMEOUT)?;
    let mark = platform.lab.observers().audit().mark()?;
    platform.restart_operator()?;
    platform.wait_leader()?;
    platform.wait_idle(QUIET_PERIOD_AFTER_ALLOCATION)?;
    let account = format!("system:serviceaccount:{SYSTEM}:lbstack-operator");
    let audit = platform.lab.observers().audit();
    let is_read = |verb: &str| ["list", "watch"].contains(&verb);
    let reads = audit.since(mark)?.iter().filter(|entry| entry.user == account && is_read(&entry.verb)).count();
    ensure!(reads > 0, "the operator sent no list or watch request: did it restart?");
    let writes = audit.writes_since(mark, |user| user == account)?;
    let writes: Vec<_> = writes.into_iter().filter(|entry| !entry.is_lease()).collect();
    for write in writes.iter().take(5) {
        platform.lab.log(format_args!("written by a restart: {write}"));
    }
    report.sample("restart_1k_writes", f64::from(u32::try_from(writes.len())?));
    report.quantile("restart_1k_writes", "restart_1k_writes", 1.0);
    Ok(())
}
