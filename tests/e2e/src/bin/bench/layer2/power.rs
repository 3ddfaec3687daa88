//! Power cuts of the owner while the endpoints are on surviving nodes. Cuts for lbstack's dual-stack addresses
//! alternate with cuts for keepalived's address. A second part cuts two of three nodes at once.
//!
//! The figure is the longest outage, from its first failed attempt to the end of the next successful one.

use std::net::IpAddr;
use std::thread::sleep;

use anyhow::{Context, Result, ensure};
use e2e::observers::probe::report::Outage;
use e2e::platform::served::probes::Reports;
use e2e::platform::{DEFAULT_TIMEOUT, Platform};

use super::super::Effort;
use super::super::report::{Report, millis};
use super::keepalived::Keepalived;
use super::target::{AFTERWARDS, Target};

/// The program that announces the address.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Announcer {
    Lbstack,
    Keepalived,
}

/// lbstack's series, one per address family.
const LBSTACK: [&str; 2] = ["failover_node_ms", "failover_node_ipv6_ms"];
const KEEPALIVED: &str = "failover_keepalived_ms";

pub(crate) fn cuts(platform: &Platform<'_>, effort: Effort, report: &mut Report) -> Result<()> {
    let target = Target::deploy(platform)?;
    let mut keepalived = Keepalived::start(platform.lab)?;
    let outcome = (1..=effort.cut_pairs).try_for_each(|pair| {
        let order = if pair % 2 == 1 {
            [Announcer::Lbstack, Announcer::Keepalived]
        } else {
            [Announcer::Keepalived, Announcer::Lbstack]
        };
        for announcer in order {
            for (series, took) in cut(platform, (&target, &mut keepalived), announcer)? {
                platform.lab.log(format_args!("{pair} of {}: {series} {took:.0}", effort.cut_pairs));
                report.sample(series, took);
            }
        }
        Ok(())
    });
    for series in [LBSTACK[0], LBSTACK[1], KEEPALIVED] {
        median_and_max(report, series);
    }
    let medians = ["failover_node_ms_median", "failover_keepalived_ms_median"].map(|name| report.figures.get(name));
    if let [Some(ours), Some(theirs)] = medians {
        let ratio = ours / theirs;
        report.figures.insert("failover_vs_keepalived_ratio".to_owned(), ratio);
    }
    outcome
}

pub(super) fn median_and_max(report: &mut Report, series: &str) {
    for (figure, quantile) in [("median", 0.5), ("max", 1.0)] {
        report.quantile(&format!("{series}_{figure}"), series, quantile);
    }
}

/// Powers the owner off and on again. Returns the client's outage per address, in milliseconds.
fn cut(
    platform: &Platform<'_>,
    (target, keepalived): (&Target<'_>, &mut Keepalived<'_>),
    announcer: Announcer,
) -> Result<Vec<(&'static str, f64)>> {
    let lab = platform.lab;
    let (series, addresses): (&[&str], &[IpAddr]) = match announcer {
        Announcer::Lbstack => (&LBSTACK, target.served.addresses()),
        Announcer::Keepalived => (&[KEEPALIVED], &[keepalived.address]),
    };
    // Wait until the previous victim has taken its addresses back, or this cut could hit a node that no longer owns
    // them.
    platform.end_hold_downs()?;
    let address = addresses.first().context("no address")?.to_string();
    let dead = platform.wait_owner(&address, DEFAULT_TIMEOUT)?;
    target.keep_off(&dead)?;
    let probe = target.probe(addresses)?;
    keepalived.expect_end(&dead);
    lab.node(&dead)?.power_off()?;
    platform.wait_other_owner(&address, &dead)?;
    sleep(AFTERWARDS);
    let outages = outages(&probe.stop()?)?;

    lab.node(&dead)?.power_on()?;
    lab.wait_node(&dead, true, DEFAULT_TIMEOUT)?;
    keepalived.start_on(&dead)?;
    platform.wait_speakers()?;
    Ok(series.iter().copied().zip(outages).collect())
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
pub(crate) fn two_at_once(platform: &Platform<'_>, effort: Effort, report: &mut Report) -> Result<()> {
    const SERIES: &str = "failover_two_of_three_ms";
    let (lab, target) = (platform.lab, Target::deploy(platform)?);
    for _ in 0..effort.repetitions {
        // Returning nodes take their addresses back one at a time, so the two addresses could still have different
        // owners.
        platform.end_hold_downs()?;
        let owner = target.served.wait_owner()?;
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
        report.sample(SERIES, took);
        dead.iter().try_for_each(|node| node.power_on())?;
        dead.iter().try_for_each(|node| lab.wait_node(node.name(), true, DEFAULT_TIMEOUT))?;
        platform.wait_speakers()?;
    }
    median_and_max(report, SERIES);
    Ok(())
}
