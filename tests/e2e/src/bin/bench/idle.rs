//! The share of a core that each speaker takes when nothing happens.
//!
//! Not here: waiting for rest; the caller knows what must have ended.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::platform::{NAMESPACE, Platform};

use super::report::Report;

/// Enough where every second is like the next.
pub(crate) const BRIEFLY: Duration = Duration::from_secs(30);
/// Each address is announced again within this time. Thousands that came together are so within the same half minute.
pub(crate) const A_REFRESH: Duration = Duration::from_secs(330);
/// Clock ticks a second, which is what Linux counts processes' time in (`proc_pid_stat(5)`) on every machine that the lab runs on.
const TICKS: f64 = 100.0;

/// Each speaker is a sample, in percent, and the figure of the same name is the busiest's.
pub(crate) fn speakers(platform: &Platform<'_>, figure: &str, watched: Duration, report: &mut Report) -> Result<()> {
    let lab = platform.lab;
    let mut speakers = Vec::new();
    for node in lab.all_nodes() {
        speakers.extend(lab.pod_processes(NAMESPACE, &platform.speaker_pod(node.name())?, "lbstack")?);
    }
    let used = || speakers.iter().map(|speaker| ticks(speaker.pid)).collect::<Result<Vec<_>>>();
    let (before, began) = (used()?, Instant::now());
    lab.say(format_args!("watching the speakers for {} s", watched.as_secs()));
    sleep(watched);
    let (after, took) = (used()?, began.elapsed().as_secs_f64());
    for (before, after) in before.into_iter().zip(after) {
        report.sample(figure, (after - before) / TICKS / took * 100.0);
    }
    report.quantile(figure, figure, 1.0);
    Ok(())
}

/// The time that a process has had, in ticks: the 14th and 15th field of its `stat`, counted from behind its name.
fn ticks(pid: i32) -> Result<f64> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).context("a speaker has ended")?;
    let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
    let times: Vec<f64> = fields.skip(11).take(2).filter_map(|field| field.parse().ok()).collect();
    ensure!(times.len() == 2, "no times in {stat}");
    Ok(times.iter().sum())
}
