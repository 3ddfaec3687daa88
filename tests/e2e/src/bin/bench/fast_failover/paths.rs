//! `fastFailover.paths`: for how long clients fail when a node stops forwarding.

use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;
use e2e::faults::forwarding::ForwardingFault;
use e2e::platform::paths::{NODE, Paths};
use e2e::platform::served::NAMESPACE;
use e2e::platform::{Platform, workload};
use serde_json::json;

use crate::report::Report;

/// The time between two probes of one address.
const PROBE_PERIOD: Duration = Duration::from_secs(5);

/// The rounds are rounded up, so that each fault has the same share of the samples.
pub(super) fn faults(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let (lab, samples) = (platform.lab, rounds.next_multiple_of(ForwardingFault::ALL.len()));
    let paths = Paths::start(platform)?;
    for services in [1, 100] {
        for number in 1..services {
            let mut service = workload::service(NAMESPACE, "web");
            service["metadata"]["name"] = json!(format!("web-{number}"));
            lab.apply(&service.to_string())?;
        }
        paths.wait_reachable()?;
        for (sample, fault) in ForwardingFault::ALL.into_iter().cycle().take(samples).enumerate() {
            // The first probe has just been answered. This spreads the faults over the time until the next one.
            sleep((PROBE_PERIOD / services).mul_f64(sample as f64 / samples as f64));
            let recovery = paths.fail(fault)?;
            report.sample(format!("paths_{services}_layer2_s"), recovery.layer2.as_secs_f64());
            report.sample(format!("paths_{services}_bgp_s"), recovery.bgp.as_secs_f64());
            fault.repair(lab, NODE)?;
            paths.reset()?;
        }
    }
    Ok(())
}
