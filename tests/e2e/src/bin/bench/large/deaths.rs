//! Times the failover after nodes die, as the segment or the router sees it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::large::{Cluster, Node};
use e2e::network::router::Bird;
use e2e::wait::{DEFAULT_TIMEOUT, until};
use jiff::Timestamp;

use super::Bench;

/// The route that the router is asked about. Every node announces it.
const PREFIX: &str = "172.30.192.1/32";

struct Failover {
    took: Duration,
    /// The addresses or paths of surviving nodes that changed too.
    others_moved: usize,
}

/// The dead nodes are replaced by new ones, because a node that returns serves a hold-down.
pub(super) fn one_and_a_quarter(bench: &mut Bench<'_, '_>, _round: usize) -> Result<()> {
    // The first node has the Services' pods, so it stays.
    let quarter = 2..2 + bench.nodes / 4;
    for (name, victims) in [("death", 1..2), ("quarter", quarter.clone())] {
        let (router, owners) = (bench.router, bench.cluster.owners()?);
        let (cost, failover) = bench.cluster.cost_of(|cluster| {
            let victims = &cluster.nodes[victims];
            match router {
                Some(router) => at_router(router, victims),
                None => on_segment(cluster, &owners, victims),
            }
        })?;
        bench.cluster.lab.log(format_args!("{name}: {:.3?}, {} others moved", failover.took, failover.others_moved));
        bench.sample_cost(name, &cost);
        bench.sample(&format!("{name}_s"), failover.took.as_secs_f64());
        bench.sample("others_moved", failover.others_moved as f64);
    }
    bench.cluster.remove(1..quarter.end)?;
    bench.cluster.grow_to(bench.nodes)
}

/// The time until a survivor has claimed the last address of the victims.
fn on_segment(cluster: &Cluster<'_>, owners: &BTreeMap<IpAddr, String>, victims: &[Node]) -> Result<Failover> {
    let macs: BTreeMap<_, _> = cluster.nodes.iter().map(|node| (node.host().mac(), &node.host().name)).collect();
    let is_victim = |name: &String| victims.iter().any(|node| node.host().name == *name);
    let orphans: BTreeSet<_> = owners.iter().filter(|(_, node)| is_victim(node)).map(|(address, _)| address).collect();
    let began = Timestamp::now();
    victims.iter().try_for_each(Node::freeze)?;
    // The first claim of each address by another node than its owner.
    let moves = || {
        let mut moves = BTreeMap::new();
        for capture in cluster.lab.observers().recorder().captures(began, Timestamp::now()) {
            let Some(claim) = capture.parsed.claim() else { continue };
            if owners.get(&claim.address).is_some_and(|owner| macs.get(&claim.mac.to_string()) != Some(&owner)) {
                moves.entry(claim.address).or_insert(capture.at);
            }
        }
        moves
    };
    // The frames carry the kernel's timestamps, so this thread need not compete with the speakers for a processor.
    thread::sleep(Duration::from_secs(2));
    let moves = until("the dead nodes' addresses to move", DEFAULT_TIMEOUT, || {
        let moves = moves();
        let left = orphans.iter().filter(|address| !moves.contains_key(address)).count();
        ensure!(left == 0, "{left} of {} have not", orphans.len());
        Ok(moves)
    })?;
    let last = orphans.iter().map(|address| moves[address]).max().context("the dead nodes had no address")?;
    Ok(Failover { took: last.duration_since(began).unsigned_abs(), others_moved: moves.len() - orphans.len() })
}

/// The time until BFD has removed the victims' paths from the router's table.
fn at_router(router: &Bird, victims: &[Node]) -> Result<Failover> {
    let next_hops = || -> Result<BTreeSet<String>> {
        let table = router.run(&format!("show route {PREFIX}"))?;
        Ok(table.split("via ").skip(1).filter_map(|rest| rest.split(' ').next()).map(str::to_owned).collect())
    };
    let dead: BTreeSet<_> = victims.iter().map(|node| node.host().ipv4().to_string()).collect();
    let before = next_hops()?;
    ensure!(before.is_superset(&dead), "the router has only the next hops {before:?}");
    let began = Instant::now();
    victims.iter().try_for_each(Node::freeze)?;
    let after = until("the router to drop the dead nodes", DEFAULT_TIMEOUT, || {
        let after = next_hops()?;
        ensure!(after.is_disjoint(&dead), "its next hops are {after:?}");
        Ok(after)
    })?;
    Ok(Failover { took: began.elapsed(), others_moved: before.difference(&after).count() - dead.len() })
}
