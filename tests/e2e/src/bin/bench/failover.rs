//! Power cuts of the owner, as seen by a client that opens a new connection every 10 ms.
//!
//! The figure is the longest outage, from its first failed attempt to the end of the next successful one. The dead
//! node's pod stays an endpoint for a while, and the later failures that it causes count as failed attempts. Their
//! number depends on the cluster's node grace period, so the figures' names include it.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::cluster::control_plane::Grace;
use e2e::observers::probe::report::Outage;
use e2e::platform::served::Served;
use e2e::platform::served::probes::Reports as Seen;
use e2e::platform::{DEFAULT_TIMEOUT, Platform};

use super::Effort;
use super::report::{Report, millis};

/// How long the client connects before the cut.
const BEFORE: Duration = Duration::from_secs(1);
/// How long the client continues after the successor answers. One request in three fails until the dead node's pod
/// stops being an endpoint.
const AFTER: Duration = Duration::from_secs(8);

pub(crate) fn power_cuts(platform: &Platform<'_>, effort: Effort, report: &mut Report) -> Result<()> {
    let name = format!("failover_with_{}_s_node_grace", Grace::default().0.as_secs());
    for cut in 1..=effort.cuts {
        let served = Served::shared(platform)?;
        let dead = served.wait_owner()?;
        let (successor, seen) = cut_power(platform, &served, &dead)?;
        let outage = outage(&seen)?;
        platform.lab.log(format_args!(
            "{cut} of {}: {dead} cut, {successor} took over, an outage of {} ms; {seen}",
            effort.cuts,
            outage.as_millis()
        ));
        report.sample(format!("{name}_ms"), millis(outage));
        report.sample(format!("{name}_failed_attempts"), f64::from(u32::try_from(seen.failed())?));
        restore_node(platform, &served, &dead)?;
    }
    for (figure, quantile) in [("median", 0.5), ("max", 1.0)] {
        for unit in ["ms", "failed_attempts"] {
            report.quantile(&format!("{name}_{figure}_{unit}"), &format!("{name}_{unit}"), quantile);
        }
    }
    Ok(())
}

/// Returns the successor and the client's report.
fn cut_power(platform: &Platform<'_>, served: &Served<'_>, dead: &str) -> Result<(String, Seen)> {
    let probe = served.probe()?;
    sleep(BEFORE);
    platform.lab.node(dead)?.power_off()?;
    let successor = served.wait_owner()?;
    ensure!(successor != dead, "{dead} is powered off but still answers");
    served.answers()?;
    sleep(AFTER);
    Ok((successor, probe.stop()?))
}

/// Returns the longest outage.
fn outage(seen: &Seen) -> Result<Duration> {
    let longest = seen.outages().into_iter().max_by_key(Outage::length);
    let longest = longest.context("the client saw no outage: was the node really off?")?;
    ensure!(longest.ended, "the outage has not ended: {seen}");
    Ok(longest.length())
}

/// Powers the node on and waits until it is Ready and owns its address again.
fn restore_node(platform: &Platform<'_>, served: &Served<'_>, node: &str) -> Result<()> {
    platform.lab.node(node)?.power_on()?;
    platform.lab.wait_node(node, true, DEFAULT_TIMEOUT)?;
    platform.wait_speakers()?;
    served.wait_owner_is(node, DEFAULT_TIMEOUT)
}
