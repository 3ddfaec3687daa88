//! Reads the CPU time, the passes and the memory of the speakers of a cluster without kubelets.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result};
use e2e::large::Cluster;
use e2e::network::client::Client;
use e2e::system::process::Process;
use nix::time::clock_getcpuclockid;
use nix::unistd::Pid;

use crate::report::Report;

/// Takes one sample per speaker, in percent of a core. The caller must wait until the cluster is idle.
pub(crate) fn speakers(cluster: &Cluster<'_>, series: &str, window: Duration, report: &mut Report) -> Result<()> {
    let used = passes(cluster, "idle_passes", report, || cpu_times_of(cluster, window))?;
    used.into_iter().for_each(|used| report.sample(series, 100.0 * used.div_duration_f64(window)));
    Ok(())
}

/// The CPU time that each speaker uses during `work`.
pub(crate) fn cpu_times<T>(cluster: &Cluster<'_>, work: impl FnOnce() -> Result<T>) -> Result<(Vec<Duration>, T)> {
    let clocks = cluster.nodes.iter().map(|node| clock_getcpuclockid(Pid::from_raw(node.speaker().pid())));
    let read = || clocks.clone().map(|clock| Ok(Duration::from(clock?.now()?))).collect::<Result<Vec<_>>>();
    let (before, result) = (read()?, work()?);
    Ok((read()?.into_iter().zip(before).map(|(after, before)| after - before).collect(), result))
}

/// The CPU time that each speaker uses during the next `window`.
pub(crate) fn cpu_times_of(cluster: &Cluster<'_>, window: Duration) -> Result<Vec<Duration>> {
    let wait = || {
        sleep(window);
        Ok(())
    };
    Ok(cpu_times(cluster, wait)?.0)
}

/// Samples the passes of each speaker during `work`.
pub(crate) fn passes<T>(
    cluster: &Cluster<'_>,
    series: &str,
    report: &mut Report,
    work: impl FnOnce() -> Result<T>,
) -> Result<T> {
    const PASSES: &str = "lbstack_speaker_passes_total";
    let (before, result) = (metric(cluster, PASSES)?, work()?);
    metric(cluster, PASSES)?.into_iter().zip(before).for_each(|(after, before)| report.sample(series, after - before));
    Ok(result)
}

/// The [`sum`] for each speaker.
pub(crate) fn metric(cluster: &Cluster<'_>, prefix: &str) -> Result<Vec<f64>> {
    let pages =
        cluster.nodes.iter().map(|node| Client::new(node.netns().clone()).curl("http://127.0.0.1:7947/metrics"));
    pages.map(|page| sum(&page?, prefix)).collect()
}

/// The sum of the series that begin with `prefix`.
pub(crate) fn sum(metrics: &str, prefix: &str) -> Result<f64> {
    let values = metrics.lines().filter_map(|line| line.strip_prefix(prefix)?.rsplit(' ').next()?.parse::<f64>().ok());
    values.reduce(|sum, value| sum + value).with_context(|| format!("the metric {prefix} is missing"))
}

/// A field of `/proc/PID/status`, such as `VmRSS:`.
pub(crate) fn mebibytes(process: &Process, field: &str) -> Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", process.pid()))?;
    let size = status.lines().find_map(|line| line.strip_prefix(field)?.split_whitespace().next()?.parse::<f64>().ok());
    Ok(size.with_context(|| format!("{} has no {field}", process.name()))? / 1_024.0)
}
