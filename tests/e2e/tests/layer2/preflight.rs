//! Preflight check: a speaker reports when its host's kernel answers for a Service address. `membership.rs` runs this
//! while it waits for another condition.
//!
//! The lab's kernel has no IPVS. An address on `lo` imitates what kube-proxy's IPVS mode does with `kube-ipvs0`.

use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::lab::Lab;
use e2e::network::netns::Netns;
use e2e::platform::{NAMESPACE, Platform, condition};
use e2e::wait::until;

/// Several times the 10 s interval between a speaker's host checks.
const CHECK_TIMEOUT: Duration = Duration::from_secs(60);

/// Binds the address on the owner, where the kernel's extra reply has the same MAC and is harmless.
pub(crate) fn bound_address_is_reported(platform: &Platform<'_>, (address, owner): (&str, &str)) -> Result<()> {
    let lab = platform.lab;
    until("the speaker to report no finding", CHECK_TIMEOUT, || reports(lab, owner, None))?;
    let node = lab.node(owner)?.netns()?;
    let (bound, ignore) = (format!("{address}/32"), "net.ipv4.conf.all.arp_ignore");
    node.run("ip", &["address", "add", &bound, "dev", "lo"])?;
    let outcome = reported_until_fixed(lab, (owner, &node), (address, ignore));
    node.run("sysctl", &["-w", &format!("{ignore}=0")])?;
    node.run("ip", &["address", "delete", &bound, "dev", "lo"])?;
    outcome
}

fn reported_until_fixed(lab: &Lab, (owner, node): (&str, &Netns), (address, ignore): (&str, &str)) -> Result<()> {
    until("the speaker to report the bound address", CHECK_TIMEOUT, || reports(lab, owner, Some((address, "lo"))))?;
    let ready = condition(&lab.get_json(&["speaker", owner, "-n", NAMESPACE])?, "Ready");
    ensure!(ready.0 == "True", "{ready:?}");
    // kube-proxy's `strictARP` sets the same value.
    node.run("sysctl", &["-w", &format!("{ignore}=1")])?;
    until("the speaker to clear the finding", CHECK_TIMEOUT, || reports(lab, owner, None))
}

/// Checks that the speaker reports the `wanted` address and interface, or no finding for `None`.
fn reports(lab: &Lab, node: &str, wanted: Option<(&str, &str)>) -> Result<()> {
    let speaker = lab.get_json(&["speaker", node, "-n", NAMESPACE])?;
    let (status, reason, message) = condition(&speaker, "PreflightFailed");
    match wanted {
        None => ensure!(status.is_empty(), "{reason}: {message}"),
        Some((address, interface)) => {
            let named = message.contains(address) && message.contains(&format!("bound to {interface}"));
            ensure!(status == "True" && reason == "KernelAnswers" && named, "{status} {reason}: {message}");
        }
    }
    Ok(())
}
