//! Power cuts of the owner while the endpoints are on surviving nodes. The same node owns a reference's address, so
//! each cut gives a sample of both. A second part cuts two of three nodes at once.
//!
//! The figure is the longest outage, from its first failed attempt to the end of the next successful one.

use std::thread::sleep;

use anyhow::{Context, Result, ensure};
use e2e::observers::probe::report::Outage;
use e2e::platform::served::probes::Reports;
use e2e::platform::{DEFAULT_TIMEOUT, Platform};
use e2e::wait::until;

use super::cilium::L2Announcements;
use super::keepalived::Keepalived;
use super::reference::{self, Reference};
use super::target::{AFTERWARDS, Target};
use crate::report::{Report, millis};

/// An outage depends on when the last heartbeat was sent, so a median needs more samples than for other failures.
const CUTS_PER_ROUND: usize = 3;

pub(crate) fn beside_keepalived(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let series = ["power_cut_ms", "power_cut_ipv6_ms", "keepalived_ms"];
    cuts(platform, Keepalived::default(), series, rounds * CUTS_PER_ROUND + 1, report)
}

pub(crate) fn beside_cilium(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    cuts(platform, L2Announcements, ["on_cilium_ms", "on_cilium_ipv6_ms", "cilium_l2_ms"], rounds, report)
}

/// `series` names the samples of lbstack's two addresses, and of the reference's.
fn cuts(
    platform: &Platform<'_>,
    mut reference: impl Reference,
    series: [&str; 3],
    count: usize,
    report: &mut Report,
) -> Result<()> {
    let (lab, target) = (platform.lab, Target::deploy(platform)?);
    platform.end_hold_downs()?;
    let owner = target.served.wait_owner()?;
    target.keep_off(&owner)?;
    reference::create_service(lab)?;
    let addresses = [target.served.addresses(), &[reference::address()]].concat();
    for _ in 0..count {
        target.served.wait_owner_is(&owner, DEFAULT_TIMEOUT)?;
        reference.move_to(platform, &owner)?;
        let probe = target.probe(&addresses)?;
        lab.node(&owner)?.power_off()?;
        sleep(AFTERWARDS);
        let answered = probe.answered();
        until("every address to answer", DEFAULT_TIMEOUT, || {
            (probe.answered() > answered).then_some(()).context("one is silent")
        })?;
        let outages = outages(&probe.stop()?)?;
        lab.log(format_args!("{series:?}: {outages:.0?}"));
        series.iter().zip(outages).for_each(|(series, took)| report.sample(*series, took));
        lab.repair()?;
    }
    Ok(())
}

/// The longest outage of each address, in milliseconds.
fn outages(seen: &Reports) -> Result<Vec<f64>> {
    let longest = seen.iter().map(|(address, seen)| {
        let longest = seen.outages().into_iter().max_by_key(Outage::length);
        let longest = longest.with_context(|| format!("the client saw no outage of {address}: was the node off?"))?;
        ensure!(longest.ended, "the outage has not ended: {seen}");
        Ok(millis(longest.length()))
    });
    longest.collect()
}

/// Powers off two nodes at once. The third runs all pods.
pub(crate) fn two_at_once(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let (lab, target) = (platform.lab, Target::deploy(platform)?);
    platform.end_hold_downs()?;
    let owner = target.served.wait_owner()?;
    for _ in 0..rounds {
        // The survivor of the last round has the addresses until the returning nodes have joined.
        platform.end_hold_downs()?;
        target.served.wait_owner_is(&owner, DEFAULT_TIMEOUT)?;
        let nodes = lab.all_nodes();
        let others: Vec<_> = nodes.iter().filter(|node| node.name() != owner).collect();
        let [other, survivor] = others.as_slice() else { anyhow::bail!("{} nodes beside {owner}", others.len()) };
        target.keep_on(survivor.name())?;
        let probe = target.probe(target.served.addresses())?;
        let dead = [lab.node(&owner)?, lab.node(other.name())?];
        dead.iter().try_for_each(|node| node.power_off())?;
        target.served.wait_owner_is(survivor.name(), DEFAULT_TIMEOUT)?;
        sleep(AFTERWARDS);
        let took = outages(&probe.stop()?)?.into_iter().fold(0.0, f64::max);
        lab.log(format_args!("{owner} and {} at once: {took:.0} ms", other.name()));
        report.sample("two_deaths_ms", took);
        dead.iter().try_for_each(|node| node.power_on())?;
        dead.iter().try_for_each(|node| lab.wait_node(node.name(), true, DEFAULT_TIMEOUT))?;
        platform.wait_speakers()?;
    }
    Ok(())
}
