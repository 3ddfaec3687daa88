//! A Service with several addresses of one family.

use std::net::IpAddr;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};
use crds::names::annotation::{ADDRESS_POOL, LOAD_BALANCER_IPS};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::served::probes::{Probes, url};
use e2e::platform::served::{NAMESPACE, Served};
use e2e::platform::service::{ANNOUNCED, REACHABLE};
use e2e::platform::{DEFAULT_TIMEOUT, Platform};
use e2e::wait::until;

use crate::layer2::membership::SOON;

pub(crate) const TESTS: &[(&str, Test)] =
    &[("long::three_addresses_from_two_pools_are_served_through_edits_and_a_power_cut @timed", three_addresses)];

/// The first address of the pool `production`, and another one.
const THIRD: &str = "192.168.33.200";
const FOURTH: &str = "192.168.33.222";

fn three_addresses(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    // The Service starts with both families from a pool that has the name of its namespace.
    let served = Served::dual_stack(&platform)?;
    let three = [served.addresses(), &[THIRD.parse::<IpAddr>()?]].concat();
    request(&platform, &format!("{ADDRESS_POOL}={NAMESPACE},production"), &three)?;
    ensure_reported(&platform, &three)?;
    add_and_remove(&platform, &three)?;

    // No pod runs on this node, so the outage is the failover time.
    let owner = served.wait_owner()?;
    let probes = Probes::start(&lab.client(), &three)?;
    lab.node(&owner)?.power_off()?;
    for address in &three {
        platform.wait_other_owner(&address.to_string(), &owner)?;
    }
    wait_served(&platform, &three)?;
    let report = probes.stop()?;
    lab.log(format_args!("power cut of {owner}: {report}"));
    ensure!(report.longest_outage() < SOON, "{report}");
    Ok(())
}

fn ensure_reported(platform: &Platform<'_>, addresses: &[IpAddr]) -> Result<()> {
    platform.wait_reason((NAMESPACE, "web"), ANNOUNCED, "Announced")?;
    platform.wait_reason((NAMESPACE, "web"), REACHABLE, "Answered")?;
    let texts = texts(addresses);
    let mut parts = Vec::from_iter(texts.iter().map(String::as_str));
    until("`status` to list each address", DEFAULT_TIMEOUT, || platform.shows(&["status", "-o", "json"], &parts))?;
    parts.extend(["web is announced", "production has"]);
    until("`why` to explain each address", DEFAULT_TIMEOUT, || {
        platform.shows(&["why", "web", "-n", NAMESPACE], &parts)
    })?;
    Ok(())
}

/// Adds a fourth address in front and removes it. No connection to the others may fail.
fn add_and_remove(platform: &Platform<'_>, three: &[IpAddr]) -> Result<()> {
    let lab = platform.lab;
    let probes = Probes::start(&lab.client(), three)?;
    lab.observers().declare(|declared| _ = declared.changes.insert(format!("{NAMESPACE}/web")));
    let fourth: IpAddr = FOURTH.parse()?;
    let four = Vec::from_iter([fourth].into_iter().chain(three.iter().copied()));
    for wanted in [four.as_slice(), three] {
        request(platform, &format!("{LOAD_BALANCER_IPS}={}", texts(wanted).join(",")), wanted)?;
    }
    until("the removed address to be withdrawn", DEFAULT_TIMEOUT, || {
        let macs = lab.client().responders(fourth)?;
        ensure!(macs.is_empty(), "{macs:?} answer");
        Ok(())
    })?;
    // kube-proxy applies a change within a second.
    sleep(Duration::from_secs(2));
    let report = probes.stop()?;
    ensure!(report.failed() == 0, "connections to the other addresses failed: {report}");
    Ok(())
}

fn request(platform: &Platform<'_>, annotation: &str, wanted: &[IpAddr]) -> Result<()> {
    platform.lab.kubectl(&["annotate", "--overwrite", "service", "-n", NAMESPACE, "web", annotation])?;
    wait_served(platform, wanted)
}

/// Waits until the status lists these addresses in this order, and the client gets a page from each.
fn wait_served(platform: &Platform<'_>, wanted: &[IpAddr]) -> Result<()> {
    until(&format!("a page from each of {wanted:?}"), DEFAULT_TIMEOUT, || {
        let held = platform.addresses(NAMESPACE, "web")?;
        ensure!(held == texts(wanted), "the Service has {held:?}");
        wanted.iter().try_for_each(|address| platform.lab.client().pod_behind(&url(*address)).map(drop))
    })
}

fn texts(addresses: &[IpAddr]) -> Vec<String> {
    addresses.iter().map(ToString::to_string).collect()
}
