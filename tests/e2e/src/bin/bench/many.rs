//! `bench many`: failover with 5,000 addresses on three nodes, and a speaker's resource use in a large cluster
//! (`relists`).
//!
//! One figure is the time from the power cut until other nodes have announced every address of the dead node. The other
//! is the time until a client that continuously requests a sample of them has a reply for each. Unlike in `layer2.rs`,
//! kube-proxy syncs rarely here, to leave CPU time for the speakers.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use crds::names::annotation;
use e2e::network;
use e2e::observers::recorder::frame::Claim;
use e2e::observers::recorder::solicitor::Solicitor;
use e2e::platform::plain::plain;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, workload};
use e2e::wait::until;
use ipnet::IpNet;
use jiff::Timestamp;
use serde_json::json;

use crate::options::{Area, Part, with_slow_proxies};
use crate::report::Report;
use crate::shown::created_and_shown;
use crate::{POOL, RANGE};

mod relists;

pub(crate) const AREA: Area = Area { name: "many", parts: PARTS, lab: with_slow_proxies, tools: &[] };

/// `relists` adds its Services to those of `lost`.
const PARTS: &[Part] = &[
    Part { name: "lost", what: "5,000 addresses, a node loses its power", measure: five_thousand },
    Part {
        name: "relists",
        what: "a speaker's memory and idle processor time with 10,000 Services and 100 nodes",
        measure: relists::ten_thousand,
    },
];

/// The Services of each namespace.
const SERVICES: u16 = 5_000;
const NAMESPACES: [&str; 2] = ["many", "more"];
/// Concurrent requests.
const CONCURRENCY: usize = 32;
/// The operator counts as idle after this long without a write. Announcements are debounced for 10 s.
const QUIET_PERIOD: Duration = Duration::from_secs(11);
/// Timeout for each step.
const TIMEOUT: Duration = Duration::from_secs(1_800);
/// How many of the dead node's addresses the client requests, in batches. Each is requested about 20 times a second.
const SAMPLE: usize = 200;
const BATCH_INTERVAL: Duration = Duration::from_millis(4);

fn five_thousand(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let since = Timestamp::now();
    create(platform, NAMESPACES[0])?;
    let (dead, lost) = busiest(platform, since)?;
    for _ in 0..rounds {
        let [announced, answered] = power_cut(platform, &dead, &lost)?;
        platform.lab.log(format_args!(
            "{dead} owned {} addresses; all were announced after {announced:.0} ms, and the sample answered after {answered:.0} ms",
            lost.len()
        ));
        report.sample("many_announced_ms", announced);
        report.sample("many_answered_ms", answered);
        platform.lab.node(&dead)?.power_on()?;
        platform.lab.wait_node(&dead, true, DEFAULT_TIMEOUT)?;
        platform.wait_speakers()?;
        platform.end_hold_downs()?;
        platform.wait_idle_within(QUIET_PERIOD, TIMEOUT)?;
    }
    Ok(())
}

/// Returns the milliseconds until all lost addresses are announced, and until a sample of them is answered.
fn power_cut(platform: &Platform<'_>, dead: &str, lost: &BTreeSet<IpAddr>) -> Result<[f64; 2]> {
    let sample: BTreeSet<IpAddr> = lost.iter().step_by(lost.len().div_ceil(SAMPLE)).copied().collect();
    let asked = sample.clone();
    let solicitor = Solicitor::start_every(BATCH_INTERVAL, network::BRIDGE, move || asked.clone())?;
    let cut = Timestamp::now();
    platform.lab.node(dead)?.power_off()?;
    // The frames carry the kernel's timestamps, so this thread need not compete with the speakers for a processor.
    sleep(Duration::from_secs(2));
    let taken = until(&format!("others to announce the {} addresses of {dead}", lost.len()), DEFAULT_TIMEOUT, || {
        first_of(platform, (cut, dead), lost, |claim| claim.gratuitous)
    })?;
    let answered = until(&format!("others to answer for {} of them", sample.len()), DEFAULT_TIMEOUT, || {
        first_of(platform, (cut, dead), &sample, |claim| !claim.gratuitous)
    })?;
    drop(solicitor);
    let after_cut = |times: BTreeMap<IpAddr, Timestamp>| {
        let last = times.into_values().max().context("the dead node had no address")?;
        anyhow::Ok(last.duration_since(cut).as_secs_f64() * 1_000.0)
    };
    Ok([after_cut(taken)?, after_cut(answered)?])
}

/// Returns the node that owns the most addresses, and those addresses.
fn busiest(platform: &Platform<'_>, since: Timestamp) -> Result<(String, BTreeSet<IpAddr>)> {
    let owners: BTreeMap<_, _> =
        claims(platform, since)?.into_iter().map(|(_, claim, node)| (claim.address, node)).collect();
    let mut by_node: BTreeMap<String, BTreeSet<IpAddr>> = BTreeMap::new();
    for (address, node) in owners {
        by_node.entry(node).or_default().insert(address);
    }
    by_node.into_iter().max_by_key(|(_, addresses)| addresses.len()).context("no node announced an address")
}

/// Returns, for each wanted address, the time of the first matching claim by a surviving node after the cut.
///
/// # Errors
/// Fails if an address has no such claim yet.
fn first_of(
    platform: &Platform<'_>,
    (cut, dead): (Timestamp, &str),
    wanted: &BTreeSet<IpAddr>,
    matches: impl Fn(&Claim) -> bool,
) -> Result<BTreeMap<IpAddr, Timestamp>> {
    let mut first = BTreeMap::new();
    for (at, claim, node) in claims(platform, cut)? {
        if node != dead && wanted.contains(&claim.address) && matches(&claim) {
            first.entry(claim.address).or_insert(at);
        }
    }
    ensure!(first.len() == wanted.len(), "{} addresses are unclaimed", wanted.len() - first.len());
    Ok(first)
}

/// Fills a new namespace with Services that have the same three endpoints, and waits until all have addresses and the
/// cluster is idle. A namespace that exists stays as it is.
fn create(platform: &Platform<'_>, namespace: &'static str) -> Result<()> {
    let lab = platform.lab;
    if !lab.kubectl(&["get", "namespace", namespace, "--ignore-not-found"])?.is_empty() {
        return Ok(());
    }
    lab.apply(&workload::manifest(&[workload::namespace(namespace), workload::deployment(namespace, "web", 3)]))?;
    lab.kubectl(&["rollout", "status", "-n", namespace, "deployment/web", "--timeout=300s"])?;
    platform.wait_idle(QUIET_PERIOD)?;
    let spec = json!({"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 9898}]});
    let service = plain(spec, &[(annotation::ADDRESS_POOL, POOL)]);
    created_and_shown(lab, (namespace, service), (SERVICES, CONCURRENCY), TIMEOUT)?;
    lab.log(format_args!("{SERVICES} Services have their addresses; waiting until all is quiet"));
    platform.wait_idle_within(QUIET_PERIOD, TIMEOUT)?;
    lab.log("all is quiet");
    Ok(())
}

/// Returns the nodes' claims of Service addresses since `since`, in order. Ignores claims of the hosts' own addresses.
fn claims(platform: &Platform<'_>, since: Timestamp) -> Result<Vec<(Timestamp, Claim, String)>> {
    let range: IpNet = RANGE.parse()?;
    let captures = platform.lab.observers().recorder().captures(since, Timestamp::now());
    let claims = captures.iter().filter_map(|capture| Some((capture.at, capture.parsed.claim()?)));
    let of_services = claims.filter(|(_, claim)| range.contains(&claim.address));
    Ok(of_services
        .filter_map(|(at, claim)| Some((at, claim, platform.node_of(&claim.mac.to_string()).ok()?)))
        .collect())
}
