//! Memory, CPU time and file descriptors of this process, read from `/proc/self` on each scrape.
//!
//! A value that cannot be read is omitted rather than reported as 0.

use std::{fmt, fs};

use prometheus_client::{
    collector::Collector,
    encoding::DescriptorEncoder,
    metrics::{counter::ConstCounter, gauge::ConstGauge},
    registry::{Metric, Unit},
};

/// Linux reports processor time in units of 1/100 s to every program (`USER_HZ`, fixed by the kernel's ABI).
const TICKS_PER_SECOND: f64 = 100.0;

#[derive(Debug)]
pub(super) struct ProcessMetrics;

impl Collector for ProcessMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder) -> Result<(), fmt::Error> {
        let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
        if let Some(bytes) = status_bytes(&status, "VmRSS:").map(ConstGauge::new) {
            encode(&mut encoder, "process_resident_memory", "Resident memory size", Some(Unit::Bytes), bytes)?;
        }
        if let Some(peak) = status_bytes(&status, "VmHWM:").map(ConstGauge::new) {
            encode(&mut encoder, "process_resident_memory_peak", "Peak resident memory size", Some(Unit::Bytes), peak)?;
        }
        if let Ok(open) = fs::read_dir("/proc/self/fd").map(|entries| ConstGauge::new(entries.count() as i64)) {
            encode(&mut encoder, "process_open_fds", "Open file descriptors", None, open)?;
        }
        let stat = fs::read_to_string("/proc/self/stat").unwrap_or_default();
        if let Some(seconds) = cpu_seconds(&stat).map(ConstCounter::new) {
            encode(&mut encoder, "process_cpu", "Total user and system CPU time", Some(Unit::Seconds), seconds)?;
        }
        Ok(())
    }
}

fn encode(to: &mut DescriptorEncoder, name: &str, help: &str, unit: Option<Unit>, metric: impl Metric) -> fmt::Result {
    metric.encode(to.encode_descriptor(name, help, unit.as_ref(), metric.metric_type())?)
}

/// The value of a line such as `VmRSS:     5120 kB` of `/proc/self/status`, in bytes.
fn status_bytes(status: &str, key: &str) -> Option<i64> {
    let line = status.lines().find_map(|line| line.strip_prefix(key))?;
    let kibibytes: i64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kibibytes * 1024)
}

/// User plus system time: fields 14 and 15 of `/proc/self/stat`. Counting starts after the command's closing
/// parenthesis, because the command may contain spaces and parentheses (proc(5)).
fn cpu_seconds(stat: &str) -> Option<f64> {
    let (_, after_command) = stat.rsplit_once(')')?;
    let mut fields = after_command.split_whitespace().skip(11);
    let user: f64 = fields.next()?.parse().ok()?;
    let system: f64 = fields.next()?.parse().ok()?;
    Some((user + system) / TICKS_PER_SECOND)
}

#[cfg(test)]
mod tests;
