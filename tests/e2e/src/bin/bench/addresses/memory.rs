//! Resident memory of the operator and the speakers with 10,000 allocated Services.
//!
//! Each process is one sample, and the figure is the largest per component.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::platform::plain::of_pool;
use e2e::platform::{Platform, resident_mebibytes, workload};

use super::CONCURRENCY;
use crate::report::Report;
use crate::shown::created_and_shown;
use crate::{Effort, POOL};

const SERVICES: u16 = 10_000;
const NAMESPACE: &str = "memory";
/// The operator counts as idle after this long without a write. Announcements are debounced for 10 s.
const QUIET_PERIOD: Duration = Duration::from_secs(11);
/// Timeout for each step.
const TIMEOUT: Duration = Duration::from_secs(900);

pub(crate) fn ten_thousand(platform: &Platform<'_>, effort: Effort, report: &mut Report) -> Result<()> {
    if effort.large_pairs == 0 {
        platform.lab.log("skipped: it takes minutes");
        return Ok(());
    }
    let lab = platform.lab;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    platform.wait_idle(QUIET_PERIOD)?;
    created_and_shown(lab, (NAMESPACE, of_pool(POOL)), (SERVICES, CONCURRENCY), TIMEOUT)?;
    platform.wait_idle_within(QUIET_PERIOD, TIMEOUT)?;
    for component in ["operator", "speaker"] {
        let sizes = resident_mebibytes(component)?;
        ensure!(!sizes.is_empty(), "found no {component} process");
        lab.log(format_args!("{component} with {SERVICES} Services: {sizes:?} MiB resident"));
        let series = format!("{component}_rss_10k_mib");
        for size in sizes {
            report.sample(&series, u32::try_from(size).map(f64::from).context("a size in MiB")?);
        }
        report.quantile(&series, &series, 1.0);
    }
    Ok(())
}
