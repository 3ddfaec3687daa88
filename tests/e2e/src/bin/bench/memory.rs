//! Resident memory of operator and speakers.
//!
//! Each process is one sample, and the figure is the largest per component.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::platform::{Platform, resident_mebibytes};

use super::Effort;
use super::report::Report;

/// The cluster counts as idle after this long without a write. Announcements are debounced for 10 s.
const QUIET_PERIOD: Duration = Duration::from_secs(11);

/// Measures without any `LoadBalancer` Service in the cluster.
pub(crate) fn when_idle(platform: &Platform<'_>, _: Effort, report: &mut Report) -> Result<()> {
    sample(platform, "at_rest", report)
}

/// Waits until the cluster is idle, then samples each process's memory. `when` is part of the figures' names.
pub(crate) fn sample(platform: &Platform<'_>, when: &str, report: &mut Report) -> Result<()> {
    platform.wait_idle(QUIET_PERIOD)?;
    for component in ["operator", "speaker"] {
        let sizes = resident_mebibytes(component)?;
        ensure!(!sizes.is_empty(), "found no {component} process");
        platform.lab.log(format_args!("{component} {}: {sizes:?} MiB resident", when.replace('_', " ")));
        let series = format!("{component}_resident_{when}_mib");
        for size in sizes {
            report.sample(&series, u32::try_from(size).map(f64::from).context("a size in MiB")?);
        }
        report.quantile(&format!("{component}_resident_{when}_max_mib"), &series, 1.0);
    }
    Ok(())
}
