//! `bench many`: failover with 5,000 addresses on three nodes, and a speaker's resource use in a large cluster
//! (`relists`). Its figures are added to `target/bench/layer2.json`.
//!
//! One figure is the time from the power cut until other nodes have announced every address of the dead node. The other
//! is the time until a client that continuously requests a sample of them has a reply for each. Unlike in `layer2.rs`,
//! kube-proxy syncs rarely here, to leave CPU time for the speakers.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use crds::names::annotation;
use e2e::network;
use e2e::observers::recorder::frame::Claim;
use e2e::observers::recorder::solicitor::Solicitor;
use e2e::platform::plain::plain;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, resident_mebibytes, workload};
use e2e::wait::until;
use ipnet::IpNet;
use jiff::Timestamp;
use serde_json::json;

use crate::options::Part;
use crate::report::Report;
use crate::shown::created_and_shown;
use crate::targets::Bound::{self, AtMost};
use crate::{Effort, POOL, RANGE};

mod relists;

/// `relists` runs last, because its 10,000 Services stay until the lab ends.
pub(crate) const PARTS: &[Part] = &[
    Part { name: "lost", what: "5,000 addresses, a node loses its power", measure: five_thousand },
    Part {
        name: "relists",
        what: "a speaker's memory and idle processor time with 10,000 Services and 100 nodes",
        measure: relists::ten_thousand,
    },
];

/// Each row has a figure, its target and MetalLB's result.
pub(crate) const TARGETS: &[(&str, Bound, &str)] = &[
    ("failover_5000_addresses_ms", AtMost(500.0), ""),
    ("failover_5000_sample_answered_ms", AtMost(1_000.0), ""),
    ("speaker_rss_10k_mib", AtMost(20.0), "171 at 5,000"),
    ("speaker_rss_10k_peak_mib", AtMost(40.0), ""),
    ("speaker_idle_10k_cpu_percent", AtMost(1.0), ""),
];

const SERVICES: u16 = 5_000;
const NAMESPACE: &str = "many";
/// Concurrent requests.
const CONCURRENCY: usize = 32;
/// The operator counts as idle after this long without a write. Announcements are debounced for 10 s.
const QUIET_PERIOD: Duration = Duration::from_secs(11);
/// Timeout for each step. Kubernetes 1.36 recounts all cluster IPs for each new Service (`Used` in
/// pkg/registry/core/service/ipallocator), so creating 10,000 takes 15 minutes on two CPUs even without lbstack.
const TIMEOUT: Duration = Duration::from_secs(1_800);
/// How many of the dead node's addresses the client requests, in batches. Each is requested about 20 times a second.
const SAMPLE: usize = 200;
const BATCH_INTERVAL: Duration = Duration::from_millis(4);

fn five_thousand(platform: &Platform<'_>, _: Effort, report: &mut Report) -> Result<()> {
    let lab = platform.lab;
    let since = Timestamp::now();
    create(platform, NAMESPACE, SERVICES)?;
    let largest = resident_mebibytes("speaker")?.into_iter().max().context("found no speaker process")?;
    report.figures.insert("speaker_rss_5k_with_endpoints_mib".to_owned(), f64::from(u32::try_from(largest)?));

    let (dead, lost) = busiest(platform, since)?;
    let sample: BTreeSet<IpAddr> = lost.iter().step_by(lost.len().div_ceil(SAMPLE)).copied().collect();
    let asked = sample.clone();
    let solicitor = Solicitor::start_every(BATCH_INTERVAL, network::BRIDGE, move || asked.clone())?;
    let cut = Timestamp::now();
    lab.node(&dead)?.power_off()?;
    let taken = until(&format!("others to announce the {} addresses of {dead}", lost.len()), DEFAULT_TIMEOUT, || {
        first_of(platform, (cut, &dead), &lost, |claim| claim.gratuitous)
    })?;
    let answered = until(&format!("others to answer for {} of them", sample.len()), DEFAULT_TIMEOUT, || {
        first_of(platform, (cut, &dead), &sample, |claim| !claim.gratuitous)
    })?;
    drop(solicitor);
    lab.node(&dead)?.power_on()?;
    lab.wait_node(&dead, true, DEFAULT_TIMEOUT)?;
    let after_cut = |times: BTreeMap<IpAddr, Timestamp>| {
        let last = times.into_values().max().context("the dead node had no address")?;
        anyhow::Ok(last.duration_since(cut).as_secs_f64() * 1_000.0)
    };
    let (announced, answered) = (after_cut(taken)?, after_cut(answered)?);
    lab.log(format_args!(
        "{dead} owned {} of {SERVICES} addresses; all were announced after {announced:.0} ms, and the sample of {} was answered after {answered:.0} ms",
        lost.len(),
        sample.len()
    ));
    report.figures.insert("failover_5000_addresses_ms".to_owned(), announced);
    report.figures.insert("failover_5000_sample_answered_ms".to_owned(), answered);
    platform.lab.remove_namespace(NAMESPACE)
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

/// Creates Services with the same three endpoints, and waits until all have addresses and the cluster is idle.
fn create(platform: &Platform<'_>, namespace: &'static str, services: u16) -> Result<()> {
    let lab = platform.lab;
    lab.apply(&workload::manifest(&[workload::namespace(namespace), workload::deployment(namespace, "web", 3)]))?;
    lab.kubectl(&["rollout", "status", "-n", namespace, "deployment/web", "--timeout=300s"])?;
    platform.wait_idle(QUIET_PERIOD)?;
    let service = plain(json!({"selector": {"app": "web"}}), &[(annotation::ADDRESS_POOL, POOL)]);
    created_and_shown(lab, (namespace, service), (services, CONCURRENCY), TIMEOUT)?;
    lab.log(format_args!("{services} Services have their addresses; waiting until all is quiet"));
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
