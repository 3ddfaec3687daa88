//! Time to the next allocation after the leader gets SIGKILL or SIGTERM.
//!
//! Measures from the signal to the address of a Service created after it.

use std::time::Duration;

use anyhow::{Context, Result};
use crds::names::annotation;
use e2e::platform::plain::{plain, typed};
use e2e::platform::{Platform, workload};
use jiff::Timestamp;
use nix::sys::signal::Signal;
use serde_json::json;

use crate::POOL;
use crate::report::Report;

const NAMESPACE: &str = "leader";
/// The operator counts as idle after this long without a write. The standby has read the Lease by then.
const QUIET_PERIOD: Duration = Duration::from_secs(4);

pub(crate) fn repetitions(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    platform.lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    for (signal, name) in [(Signal::SIGKILL, "killed"), (Signal::SIGTERM, "terminated")] {
        let series = format!("leader_{name}_s");
        for end in 0..rounds {
            let took = next_allocation(platform, signal, &format!("{name}-{end}"))?;
            platform.lab.log(format_args!("{signal} {} of {}: {took:.2?}", end + 1, rounds));
            report.sample(&series, took.as_secs_f64());
        }
    }
    platform.lab.remove_namespace(NAMESPACE)
}

fn next_allocation(platform: &Platform<'_>, signal: Signal, service: &str) -> Result<Duration> {
    platform.wait_operators()?;
    platform.wait_leader()?;
    platform.wait_idle(QUIET_PERIOD)?;
    let service = typed(&plain(json!({}), &[(annotation::ADDRESS_POOL, POOL)]), NAMESPACE, service)?;
    let ended = platform.end_leader(signal)?;
    platform.service_to_address(&service).context("after the leader exited")?;
    Ok(Timestamp::now().duration_since(ended.at).unsigned_abs())
}
