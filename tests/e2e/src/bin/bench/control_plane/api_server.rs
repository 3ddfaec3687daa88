//! How long the API server's address is away when its layer-2 owner fails.
//!
//! A client requests `/readyz` on a new TLS connection at a fixed interval. A sample is the time from just before the
//! fault until the first answer after which no request fails.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::cluster::control_plane::on_nodes::LAYER2_ADDRESS as ADDRESS;
use e2e::cluster::node::Node;
use e2e::platform::api_server::layer2_spec;
use e2e::platform::{DEFAULT_TIMEOUT, Platform};
use jiff::Timestamp;

use crate::report::{Report, millis};

const INTERVAL: Duration = Duration::from_millis(20);
/// Time for a returned node's record and check to reach all members.
const PAUSE: Duration = Duration::from_secs(5);
/// How long the client connects before the fault, and after the address has moved.
const MARGIN: Duration = Duration::from_secs(2);

type Fault = fn(&Node) -> Result<()>;

pub(super) fn kills_and_power_cuts(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    platform.replace_spec_and_wait(&layer2_spec(ADDRESS))?;
    measure(platform, rounds, report, "api_server_killed_ms", Node::kill_api_server)?;
    measure(platform, rounds, report, "api_server_power_cut_ms", Node::power_off)
}

fn measure(platform: &Platform<'_>, rounds: usize, report: &mut Report, series: &str, fault: Fault) -> Result<()> {
    for _ in 0..rounds {
        sleep(PAUSE);
        platform.wait_kubectl_through(&platform.lab.client(), ADDRESS)?;
        let owner = platform.wait_owner(&ADDRESS.to_string(), DEFAULT_TIMEOUT)?;
        report.sample(series, millis(outage(platform, &owner, fault)?));
        platform.lab.repair()?;
    }
    Ok(())
}

fn outage(platform: &Platform<'_>, owner: &str, fault: Fault) -> Result<Duration> {
    let (node, probe) = (platform.lab.node(owner)?, platform.probe_readyz(ADDRESS, INTERVAL)?);
    sleep(MARGIN);
    let injected = Timestamp::now();
    fault(&node)?;
    let successor = platform.wait_other_owner(&ADDRESS.to_string(), owner)?;
    sleep(MARGIN);
    let seen = probe.stop()?;
    let last = seen.outages().pop().filter(|outage| outage.to > injected);
    let last = last.with_context(|| format!("the client saw no outage: {seen}"))?;
    ensure!(last.ended, "the outage is not over: {seen}");
    let took = last.to.duration_since(injected).unsigned_abs();
    platform.lab.log(format_args!("{successor} took over from {owner}; /readyz after {} ms; {seen}", took.as_millis()));
    Ok(took)
}
