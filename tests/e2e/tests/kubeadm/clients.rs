//! Clients that open new connections during an event, and the time limits for their failures.

use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::lab::Lab;
use e2e::network::client::Client;
use e2e::observers::probe::Probe;

const INTERVAL: Duration = Duration::from_millis(200);

pub(super) struct Target {
    /// The name of the Service.
    pub(super) name: &'static str,
    pub(super) url: String,
    pub(super) client: Client,
}

/// Runs an event. A connection may fail only if it begins within its Service's `limit` of the event's start.
pub(super) fn during(
    lab: &Lab,
    targets: &[Target],
    limit: impl Fn(&str) -> Duration,
    event: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let probes: Vec<Probe> =
        targets.iter().map(|target| target.client.probe(&target.url, INTERVAL)).collect::<Result<_>>()?;
    let began = jiff::Timestamp::now();
    let outcome = event();

    let mut late = Vec::new();
    for (Target { name, url, .. }, probe) in targets.iter().zip(probes) {
        let report = probe.stop()?;
        let Some(last) = report.attempts().iter().rfind(|attempt| attempt.outcome.is_err()) else { continue };
        let time = last.at.duration_since(began).unsigned_abs();
        let result = format!(
            "{name} at {url}: {} of {} failed, the last after {time:.1?}",
            report.failed(),
            report.attempts().len()
        );
        lab.log(&result);
        if time >= limit(name) {
            late.push(result);
        }
    }
    ensure!(late.is_empty(), "{late:#?}");
    outcome
}
