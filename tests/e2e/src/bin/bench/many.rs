//! `bench many`: five thousand addresses on three nodes, one of which loses its power; and what a speaker needs in a large cluster
//! (`relists`). Its figures join `target/bench/layer2.json`.
//!
//! Rules: one figure is the time from the cut to the last first announcement, by another node, of an address that was the dead node's; the
//! other the time until each address of a sample was answered for by another node to a client that asks for it all the time.
//! Not here: fewer addresses (`layer2.rs`); the lab's kube-proxies leave more to others here.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use crds::names::annotation;
use e2e::network;
use e2e::platform::plain::plain;
use e2e::platform::{GENEROUS, Platform, resident_mebibytes, workload};
use e2e::recorder::asking::Asking;
use e2e::recorder::frame::Claim;
use e2e::wait::until;
use ipnet::IpNet;
use jiff::Timestamp;
use serde_json::json;

use crate::asked::Part;
use crate::bars::Bar::{self, AtMost};
use crate::report::Report;
use crate::shown::created_and_shown;
use crate::{Effort, POOL, RANGE};

mod relists;

/// In this order: ten thousand Services stay until the lab ends.
pub(crate) const PARTS: &[Part] = &[
    Part { name: "lost", what: "5,000 addresses, a node loses its power", measure: five_thousand },
    Part {
        name: "relists",
        what: "a speaker's memory and idle processor time with 10,000 Services and 100 nodes",
        measure: relists::ten_thousand,
    },
];

/// Bars: figure, what it must be, MetalLB's.
pub(crate) const BARS: &[(&str, Bar, &str)] = &[
    ("failover_5000_addresses_ms", AtMost(500.0), ""),
    ("failover_5000_sample_answered_ms", AtMost(1_000.0), ""),
    ("speaker_rss_10k_mib", AtMost(20.0), "171 at 5,000"),
    ("speaker_rss_10k_peak_mib", AtMost(40.0), ""),
    ("speaker_idle_10k_cpu_percent", AtMost(1.0), ""),
];

const SERVICES: u16 = 5_000;
const NAMESPACE: &str = "many";
/// Requests under way at once.
const AT_ONCE: usize = 32;
/// So long without a write of ours is rest: announcements must stand for 10 s before they are written.
const REST: Duration = Duration::from_secs(11);
/// Longer than any of this takes. Kubernetes 1.36 counts the cluster addresses of all Services anew for each one that it creates
/// (`Used` in pkg/registry/core/service/ipallocator): ten thousand take it a quarter of an hour on two processors, whoever listens.
const BOUND: Duration = Duration::from_secs(1_800);
/// How many of the dead node's addresses somebody asks for, some at a time: each about twenty times a second.
const SAMPLE: usize = 200;
const ASK_SOME_EVERY: Duration = Duration::from_millis(4);

fn five_thousand(platform: &Platform<'_>, _: Effort, report: &mut Report) -> Result<()> {
    let lab = platform.lab;
    let since = Timestamp::now();
    create(platform, NAMESPACE, SERVICES)?;
    let largest = resident_mebibytes("speaker")?.into_iter().max().context("no process is a speaker")?;
    report.figures.insert("speaker_rss_5k_with_endpoints_mib".to_owned(), f64::from(u32::try_from(largest)?));

    let (dead, lost) = busiest(platform, since)?;
    let sample: BTreeSet<IpAddr> = lost.iter().step_by(lost.len().div_ceil(SAMPLE)).copied().collect();
    let asked = sample.clone();
    let asking = Asking::start_every(ASK_SOME_EVERY, network::BRIDGE, move || asked.clone())?;
    let cut = Timestamp::now();
    lab.node(&dead)?.power_off()?;
    let taken = until(&format!("others to announce the {} addresses of {dead}", lost.len()), GENEROUS, || {
        first_of(platform, (cut, &dead), &lost, |claim| claim.gratuitous)
    })?;
    let answered = until(&format!("others to answer for {} of them", sample.len()), GENEROUS, || {
        first_of(platform, (cut, &dead), &sample, |claim| !claim.gratuitous)
    })?;
    drop(asking);
    lab.node(&dead)?.power_on()?;
    lab.wait_node(&dead, true, GENEROUS)?;
    let after_cut = |times: BTreeMap<IpAddr, Timestamp>| {
        let last = times.into_values().max().context("it had none")?;
        anyhow::Ok(last.duration_since(cut).as_secs_f64() * 1_000.0)
    };
    let (announced, answered) = (after_cut(taken)?, after_cut(answered)?);
    lab.say(format_args!(
        "{} of {SERVICES} addresses were {dead}'s; the last was announced after {announced:.0} ms, the last of {} that a client asked for answered after {answered:.0} ms",
        lost.len(),
        sample.len()
    ));
    report.figures.insert("failover_5000_addresses_ms".to_owned(), announced);
    report.figures.insert("failover_5000_sample_answered_ms".to_owned(), answered);
    platform.lab.remove_namespace(NAMESPACE)
}

/// The node that answers for most addresses, and which these are.
fn busiest(platform: &Platform<'_>, since: Timestamp) -> Result<(String, BTreeSet<IpAddr>)> {
    let owners: BTreeMap<_, _> =
        claims(platform, since)?.into_iter().map(|(_, claim, node)| (claim.address, node)).collect();
    let mut by_node: BTreeMap<String, BTreeSet<IpAddr>> = BTreeMap::new();
    for (address, node) in owners {
        by_node.entry(node).or_default().insert(address);
    }
    by_node.into_iter().max_by_key(|(_, addresses)| addresses.len()).context("nobody announced")
}

/// When another node than the dead one first claimed each of these addresses in this manner since the cut.
///
/// # Errors
/// Some are nobody's yet.
fn first_of(
    platform: &Platform<'_>,
    (cut, dead): (Timestamp, &str),
    wanted: &BTreeSet<IpAddr>,
    manner: impl Fn(&Claim) -> bool,
) -> Result<BTreeMap<IpAddr, Timestamp>> {
    let mut first = BTreeMap::new();
    for (at, claim, node) in claims(platform, cut)? {
        if node != dead && wanted.contains(&claim.address) && manner(&claim) {
            first.entry(claim.address).or_insert(at);
        }
    }
    ensure!(first.len() == wanted.len(), "{} are nobody's", wanted.len() - first.len());
    Ok(first)
}

/// Services with the same three endpoints; returns when all have addresses and all is quiet.
fn create(platform: &Platform<'_>, namespace: &'static str, services: u16) -> Result<()> {
    let lab = platform.lab;
    lab.apply(&workload::manifest(&[workload::namespace(namespace), workload::deployment(namespace, "web", 3)]))?;
    lab.kubectl(&["rollout", "status", "-n", namespace, "deployment/web", "--timeout=300s"])?;
    platform.rest(REST)?;
    let service = plain(json!({"selector": {"app": "web"}}), &[(annotation::ADDRESS_POOL, POOL)]);
    created_and_shown(lab, (namespace, service), (services, AT_ONCE), BOUND)?;
    lab.say(format_args!("{services} Services have their addresses; waiting until all is quiet"));
    platform.rest_within(REST, BOUND)?;
    lab.say("all is quiet");
    Ok(())
}

/// Every claim of a Service's address by a node since then, in order. Nodes and clients claim addresses of their own as well.
fn claims(platform: &Platform<'_>, since: Timestamp) -> Result<Vec<(Timestamp, Claim, String)>> {
    let range: IpNet = RANGE.parse()?;
    let sightings = platform.lab.observers().recorder().sightings(since, Timestamp::now());
    let claims = sightings.iter().filter_map(|sighting| Some((sighting.at, sighting.parsed.claim()?)));
    let of_services = claims.filter(|(_, claim)| range.contains(&claim.address));
    Ok(of_services
        .filter_map(|(at, claim)| Some((at, claim, platform.node_of(&claim.mac.to_string()).ok()?)))
        .collect())
}
