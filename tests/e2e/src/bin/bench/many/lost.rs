//! Failover with 5,000 addresses on three nodes. Two more nodes are drained until they replace a dead one. The operator
//! is paused, because a failover does not need it, and its writes after one would delay the next by minutes.
//!
//! One figure is the time from the death until other nodes have announced every address of the dead node. The other is
//! the time until a client that continuously requests a sample of them has a reply for each.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::large::{Cluster, Node};
use e2e::network;
use e2e::observers::recorder::solicitor::Solicitor;
use e2e::platform::spec;
use e2e::wait::{DEFAULT_TIMEOUT, until};
use jiff::Timestamp;
use nix::sys::signal::Signal;

use super::store_services;
use crate::report::{Report, millis};

const SERVICES: usize = 5_000;
/// Longer than an address counts as new. A takeover of a new address probes first, which a typical failover does not.
const SETTLED: Duration = Duration::from_secs(11);
/// How many of the dead node's addresses the client requests, in batches. Each is requested about 20 times a second.
const SAMPLE: usize = 200;
const BATCH_INTERVAL: Duration = Duration::from_millis(4);

pub(super) fn measure(cluster: &Cluster<'_>, report: &mut Report) -> Result<()> {
    // Without preemption, a spare node would get no addresses when its drain ends.
    spec::patch(cluster.lab, &spec::preemption())?;
    cluster.wait_ready()?;

    let (victims, spares) = cluster.nodes.split_at(3);
    let drain = |node: &Node, is_draining| cluster.lab.set_draining(&node.host().name, is_draining);
    spares.iter().try_for_each(|node| drain(node, true))?;
    cluster.operator.signal(Signal::SIGSTOP)?;
    store_services(cluster, 0..SERVICES)?;
    for (round, victim) in victims.iter().enumerate() {
        owned_by(cluster, victim)?;
        sleep(SETTLED);
        let lost = owned_by(cluster, victim)?;
        let [announced, answered] = death(cluster, victim, &lost)?;
        cluster.lab.log(format_args!(
            "{} addresses: announced after {announced:.0?}, answered after {answered:.0?}",
            lost.len()
        ));
        report.sample("many_announced_ms", millis(announced));
        report.sample("many_answered_ms", millis(answered));
        spares.get(round).map(|spare| drain(spare, false)).transpose()?;
    }
    cluster.operator.signal(Signal::SIGCONT)
}

/// Waits until three nodes report all addresses, and returns those of one.
fn owned_by(cluster: &Cluster<'_>, node: &Node) -> Result<BTreeSet<IpAddr>> {
    until("three nodes to report all addresses", DEFAULT_TIMEOUT, || {
        let owners = cluster.owners()?;
        let counts = (owners.len(), BTreeSet::from_iter(owners.values()).len());
        ensure!(counts == (SERVICES, 3), "the numbers of addresses and of nodes are {counts:?}");
        Ok(owners.into_iter().filter(|(_, owner)| *owner == node.host().name).map(|(address, _)| address).collect())
    })
}

/// Returns the time until all lost addresses are announced, and until a sample of them is answered.
fn death(cluster: &Cluster<'_>, victim: &Node, lost: &BTreeSet<IpAddr>) -> Result<[Duration; 2]> {
    let sample: BTreeSet<IpAddr> = lost.iter().step_by(lost.len().div_ceil(SAMPLE)).copied().collect();
    let asked = sample.clone();
    let _solicitor = Solicitor::start_every(BATCH_INTERVAL, network::BRIDGE, move || asked.clone())?;
    let (began, mac) = (Timestamp::now(), victim.host().mac());
    victim.freeze()?;
    // The frames carry the kernel's timestamps, so this thread need not compete with the speakers for a processor.
    sleep(Duration::from_secs(2));
    let last_claim = |wanted: &BTreeSet<IpAddr>, is_gratuitous| {
        until("other nodes to claim the dead node's addresses", DEFAULT_TIMEOUT, || {
            let mut first = BTreeMap::new();
            for capture in cluster.lab.observers().recorder().captures(began, Timestamp::now()) {
                let claim =
                    capture.parsed.claim().filter(|it| it.gratuitous == is_gratuitous && wanted.contains(&it.address));
                if let Some(claim) = claim.filter(|it| it.mac.to_string() != mac) {
                    first.entry(claim.address).or_insert(capture.at);
                }
            }
            ensure!(first.len() == wanted.len(), "{} addresses are unclaimed", wanted.len() - first.len());
            Ok(first.into_values().max().context("the dead node had no address")?.duration_since(began).unsigned_abs())
        })
    };
    Ok([last_claim(lost, true)?, last_claim(&sample, false)?])
}
