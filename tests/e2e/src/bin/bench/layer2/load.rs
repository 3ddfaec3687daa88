//! A load test with as many users as the machine sustains, while nodes fail one by one.
//!
//! Each user opens one connection per second. The number of users doubles as long as every request succeeds and 95%
//! finish within [`SLOW`]. All pods run on the last surviving node, so only the address has to move. The figure counts
//! failed requests that started more than [`FAILOVER`] after a cut.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result};
use e2e::observers::probe::Probe;
use e2e::observers::probe::report::{Attempt, Report as Seen};
use e2e::platform::served::HUNDRED_A_SECOND;
use e2e::platform::{DEFAULT_TIMEOUT, Platform};
use jiff::Timestamp;

use super::target::{AFTERWARDS, Target};
use crate::report::Report;

/// A probe opens 100 connections per second.
const USERS_PER_PROBE: u32 = 100;
/// The initial and the maximum number of probes. Each is a thread.
const PROBES: (u32, u32) = (2, 64);
const SLOW: Duration = Duration::from_millis(100);
/// Duration of the trial for each number of users.
const TRIAL: Duration = Duration::from_secs(5);
/// The allowed outage per dead node.
const FAILOVER: Duration = Duration::from_secs(1);

pub(crate) fn while_nodes_die(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let lab = platform.lab;
    let target = Target::deploy(platform)?;
    platform.end_hold_downs()?;
    let first = target.served.wait_owner()?;
    let nodes = lab.all_nodes();
    let survivor = nodes.iter().map(|node| node.name()).find(|name| *name != first).context("another node")?;
    target.keep_on(survivor)?;
    let probes = sustained(platform, &target)?;
    for _ in 0..rounds {
        platform.end_hold_downs()?;
        report.sample("load_failed", late_failures(platform, &target, survivor, probes)? as f64);
        report.sample("load_throughput", f64::from(probes * USERS_PER_PROBE));
    }
    Ok(())
}

/// Powers off all nodes but the survivor under this load, and powers them on again.
fn late_failures(platform: &Platform<'_>, target: &Target<'_>, survivor: &str, probes: u32) -> Result<usize> {
    let (lab, nodes) = (platform.lab, platform.lab.all_nodes());
    let load = load(target, probes)?;
    let mut cuts = Vec::new();
    for _ in 1..nodes.len() {
        let answering = target.served.wait_owner()?;
        let others = || nodes.iter().filter(|node| node.name() != survivor && node.is_on());
        let dead =
            others().find(|node| node.name() == answering).or_else(|| others().next()).context("a node to cut")?;
        cuts.push(Timestamp::now());
        dead.power_off()?;
        target.served.wait_other_owner(dead.name())?;
        sleep(AFTERWARDS);
    }
    let seen = load.into_iter().map(Probe::stop).collect::<Result<Vec<_>>>()?;
    for node in nodes.iter().filter(|node| !node.is_on()) {
        node.power_on()?;
        lab.wait_node(node.name(), true, DEFAULT_TIMEOUT)?;
    }
    platform.wait_speakers()?;

    let attempts = || seen.iter().flat_map(Seen::attempts);
    let is_late =
        |attempt: &&Attempt| attempt.outcome.is_err() && !cuts.iter().any(|cut| overlaps_failover(attempt, *cut));
    let (requests, failed, late) =
        (attempts().count(), seen.iter().map(Seen::failed).sum::<usize>(), attempts().filter(is_late).count());
    lab.log(format_args!(
        "{requests} requests while two nodes died: {failed} failed, {late} of them after the failover time"
    ));
    Ok(late)
}

/// Whether an attempt was in flight at the cut or started within [`FAILOVER`] after it.
fn overlaps_failover(attempt: &Attempt, cut: Timestamp) -> bool {
    let ended = attempt.at.checked_add(attempt.latency).unwrap_or(attempt.at);
    ended >= cut && attempt.at.duration_since(cut).as_secs_f64() <= FAILOVER.as_secs_f64()
}

fn load(target: &Target<'_>, probes: u32) -> Result<Vec<Probe>> {
    let url = format!("http://{}/", target.served.address());
    (0..probes).map(|_| target.client().probe(&url, HUNDRED_A_SECOND)).collect()
}

/// Returns the largest number of probes whose requests all succeed in time.
fn sustained(platform: &Platform<'_>, target: &Target<'_>) -> Result<u32> {
    let mut sustained = None;
    let mut probes = PROBES.0;
    while probes <= PROBES.1 {
        let load = load(target, probes)?;
        sleep(TRIAL);
        let seen = load.into_iter().map(Probe::stop).collect::<Result<Vec<_>>>()?;
        let mut latencies: Vec<_> = seen.iter().flat_map(Seen::attempts).map(|attempt| attempt.latency).collect();
        latencies.sort_unstable();
        let slow = latencies.get(latencies.len() * 19 / 20).copied().unwrap_or_default();
        let failed: usize = seen.iter().map(Seen::failed).sum();
        platform
            .lab
            .log(format_args!("{} users: {failed} requests failed, p95 latency {slow:?}", probes * USERS_PER_PROBE));
        if failed > 0 || slow > SLOW {
            break;
        }
        sustained = Some(probes);
        probes *= 2;
    }
    sustained.context("the machine cannot sustain the initial number of users")
}
