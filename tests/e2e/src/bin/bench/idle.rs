//! The CPU usage and the memory of idle processes.
//!
//! The caller must wait until the cluster is idle.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::platform::{NAMESPACE, Platform, resident_mebibytes};

use crate::report::Report;

/// Long enough when the load is constant.
pub(crate) const SHORT_WINDOW: Duration = Duration::from_secs(30);
/// Covers one periodic re-announcement of every address. Addresses that were allocated together are refreshed within
/// the same 30 s.
pub(crate) const REFRESH_WINDOW: Duration = Duration::from_secs(330);
/// Clock ticks per second, the unit of process times (`proc_pid_stat(5)`) on all machines that run the lab.
const TICKS: f64 = 100.0;

/// Takes one sample per speaker, in percent of a core.
pub(crate) fn speakers(platform: &Platform<'_>, series: &str, watched: Duration, report: &mut Report) -> Result<()> {
    let lab = platform.lab;
    let mut speakers = Vec::new();
    for node in lab.all_nodes() {
        speakers.extend(lab.pod_processes(NAMESPACE, &platform.speaker_pod(node.name())?, "lbstack")?);
    }
    let used = || speakers.iter().map(|speaker| ticks(speaker.pid)).collect::<Result<Vec<_>>>();
    let (before, began) = (used()?, Instant::now());
    lab.log(format_args!("watching the speakers for {} s", watched.as_secs()));
    sleep(watched);
    let (after, took) = (used()?, began.elapsed().as_secs_f64());
    for (before, after) in before.into_iter().zip(after) {
        report.sample(series, (after - before) / TICKS / took * 100.0);
    }
    Ok(())
}

/// The resident memory of the largest `operator` or `speaker` process, rounded up to MiB.
pub(crate) fn largest_resident(component: &str) -> Result<f64> {
    let largest = resident_mebibytes(component)?.into_iter().max();
    Ok(largest.with_context(|| format!("found no {component} process"))? as f64)
}

/// Returns a process's CPU time in ticks: fields 14 and 15 of its `stat`. Parses after the name, which can contain
/// spaces.
fn ticks(pid: i32) -> Result<f64> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).context("a speaker has ended")?;
    let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
    let times: Vec<f64> = fields.skip(11).take(2).filter_map(|field| field.parse().ok()).collect();
    ensure!(times.len() == 2, "no times in {stat}");
    Ok(times.iter().sum())
}
