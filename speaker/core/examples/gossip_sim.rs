//! Measures gossip's cost and speed: `cargo run --release -p speaker-core --example gossip_sim [nodes] [minutes] [seed]
//! [others] [loss]`.
//!
//! Prints one row per loss rate: the time for a changed record to reach all nodes, the time for a new node to get all
//! records, the traffic with headers, the time for all nodes to detect a death, and the number of live nodes marked
//! down. A nonzero `others` compares alternative settings. `loss` selects one loss rate, in percent. 100 nodes for 1
//! minute take a few seconds; 500 nodes for 10 minutes take about 15 minutes per row on a busy machine.

#![expect(clippy::print_stdout, reason = "the program prints a table")]

#[expect(dead_code, reason = "the tests use the rest")]
#[path = "../tests/gossip/network.rs"]
mod network;

use std::num::{NonZeroU8, NonZeroUsize};
use std::time::Duration;

use network::{Network, State, Traffic, bytes, id};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use speaker_core::membership::gossip::{Change, Config};
use speaker_core::membership::message::Incarnation;

/// The size of a record in bytes.
const RECORD: usize = 300;
/// The number of record changes that are measured.
const CHANGES: u64 = 30;
const DEATHS: usize = 5;

fn main() {
    let arguments: Vec<u64> = std::env::args().skip(1).filter_map(|it| it.parse().ok()).collect();
    let nodes = arguments.first().map_or(500, |it| usize::try_from(*it).unwrap_or(500));
    let minutes = arguments.get(1).copied().unwrap_or(2);
    let seed = arguments.get(2).copied().unwrap_or(1);
    let healed = partition(nodes, seed)
        .map_or("not converged after 2 min".to_owned(), |time| format!("converged after {time:?}"));
    println!("two halves partitioned for a minute, 1 % loss: {healed}");
    println!("{nodes} nodes, records of {RECORD} bytes, {minutes} min idle, seed {seed}; times in ms");
    println!(
        "| probe/timeout/indirect | sync | gossip | transmissions | loss | record med/p99/max | new node | idle pkt/s, B/s | 1 change/s pkt/s, B/s | death med/max | false downs | longest |"
    );
    println!("|---|---|---|---|---|---|---|---|---|---|---|---|");
    let only = arguments.get(4).map(|percent| *percent as f64 / 100.0);
    for config in configs(arguments.get(3).copied().unwrap_or(0)) {
        for loss in [0.0, 0.01, 0.1, 0.2].into_iter().filter(|loss| only.is_none_or(|only| only == *loss)) {
            row(nodes, Duration::from_secs(60 * minutes), (config, loss, seed));
        }
    }
}

/// Partitions the cluster into halves for a minute, and returns the time that it then takes to converge.
fn partition(nodes: usize, seed: u64) -> Option<Duration> {
    let before = resident();
    let mut network = Network::settled(nodes, RECORD, (Config::default(), 0.01, seed));
    let each = resident().saturating_sub(before) / nodes / nodes;
    println!("memory: {each} bytes per node and member, including a record of {RECORD} bytes and foca's state");
    network.speakers.iter_mut().take(nodes / 2).for_each(|speaker| speaker.side = 1);
    network.run_for(Duration::from_secs(60));
    network.speakers.iter_mut().for_each(|speaker| speaker.side = 0);
    network.run_until(Duration::from_secs(120), Network::is_complete)
}

/// This process's resident memory in bytes (`proc_pid_statm(5)`, pages of 4 KiB).
fn resident() -> usize {
    let statm = std::fs::read_to_string("/proc/self/statm").unwrap_or_default();
    statm.split(' ').nth(1).and_then(|pages| pages.parse::<usize>().ok()).unwrap_or(0) * 4_096
}

fn configs(which: u64) -> Vec<Config> {
    let base = Config::default();
    if which == 0 {
        return vec![base];
    }
    let mut all = Vec::new();
    for (probe, indirect, transmissions, gossip, fanout, exchange) in [
        (1_000, 8, 8, 100, 4, 1),
        (1_000, 5, 8, 100, 4, 1),
        (1_000, 5, 6, 100, 4, 1),
        (1_000, 5, 10, 100, 4, 1),
        (1_000, 5, 8, 50, 4, 1),
        (1_000, 5, 8, 200, 3, 1),
        (1_000, 5, 8, 100, 4, 5),
        (2_000, 5, 8, 100, 4, 1),
    ] {
        all.push(Config {
            probe_interval: Duration::from_millis(probe),
            indirect_probes: NonZeroUsize::new(indirect).unwrap_or(base.indirect_probes),
            max_transmissions: NonZeroU8::new(transmissions).unwrap_or(base.max_transmissions),
            gossip_interval: Duration::from_millis(gossip),
            gossip_fanout: NonZeroUsize::new(fanout).unwrap_or(base.gossip_fanout),
            sync_interval: Duration::from_secs(exchange),
            ..base
        });
    }
    all
}

fn row(nodes: usize, idle: Duration, setting: (Config, f64, u64)) {
    let (config, loss, _) = setting;
    let mut network = Network::settled(nodes, RECORD, setting);
    network.run_for(idle);
    let mut false_downs = network.false_downs();
    let idle_rate = rate(&mut network, nodes, idle);
    let (records, busy_rate) = changes(&mut network, nodes);
    false_downs += network.false_downs();
    network.changes.clear();
    let newcomer = newcomer(&mut network);
    false_downs += network.false_downs();
    let deaths = deaths(&mut network);
    false_downs += network.false_downs();
    println!(
        "| {}/{}/{} | {} | {}×{} | {} | {} % | {}/{}/{} | {} | {idle_rate} | {busy_rate} | {}/{} | {false_downs} | {} |",
        config.probe_interval.as_millis(),
        config.probe_timeout.as_millis(),
        config.indirect_probes,
        config.sync_interval.as_millis(),
        config.gossip_interval.as_millis(),
        config.gossip_fanout,
        config.max_transmissions,
        loss * 100.0,
        quantile(&records, 0.5),
        quantile(&records, 0.99),
        quantile(&records, 1.0),
        newcomer.map_or("never".to_owned(), |it| it.as_millis().to_string()),
        quantile(&deaths, 0.5),
        quantile(&deaths, 1.0),
        network.longest,
    );
}

/// Changes one record per second. Returns the time for each change to reach each node, and the traffic meanwhile.
fn changes(network: &mut Network, nodes: usize) -> (Vec<Duration>, String) {
    let mut random = SmallRng::seed_from_u64(9);
    let mut times = Vec::new();
    network.sent = Traffic::default();
    let first = network.now;
    for change in 0..CHANGES {
        let owner = random.random_range(0..nodes);
        let begun = network.now;
        let before = network.changes.len();
        network.act(owner, |gossip, now| gossip.handle_own(bytes(RECORD), 2 + change, now));
        network.run_for(Duration::from_secs(1));
        let received = network
            .changes
            .iter()
            .skip(before)
            .filter(|(_, _, node, change)| *node == id(owner) && *change == Change::Record);
        times.extend(received.map(|(when, ..)| *when - begun));
        // Stragglers learn it by anti-entropy.
        let missing = |network: &Network| {
            let here = (0..network.speakers.len()).filter(|at| *at != owner);
            here.filter(|at| {
                let record = network.speakers[*at].gossip.member(id(owner)).and_then(|it| it.record.clone());
                record.is_none_or(|it| it.version != 2 + change)
            })
            .count()
        };
        let late = missing(network);
        if late > 0 {
            network.run_until(Duration::from_secs(60), |network| missing(network) == 0);
            times.extend(std::iter::repeat_n(network.now - begun, late));
        }
    }
    let spent = network.now - first;
    (times, rate(network, nodes, spent))
}

fn newcomer(network: &mut Network) -> Option<Duration> {
    let count = network.speakers.len() + 1;
    let number = network.start(Incarnation(1), RECORD, count);
    network.run_until(Duration::from_secs(60), |network| network.missing_members_at(number) == 0)
}

/// Returns the time until all nodes know of each death.
fn deaths(network: &mut Network) -> Vec<Duration> {
    let mut times = Vec::new();
    for number in 0..DEATHS.min(network.speakers.len() - 2) {
        network.set(number, State::Dead);
        times.extend(network.run_until(Duration::from_secs(120), |network| network.is_gone(number)));
    }
    times
}

fn rate(network: &mut Network, nodes: usize, time: Duration) -> String {
    let Traffic { packets, bytes } = std::mem::take(&mut network.sent);
    let each = |count: u64| count as f64 / nodes as f64 / time.as_secs_f64();
    format!("{:.1}, {:.0}", each(packets), each(bytes))
}

fn quantile(times: &[Duration], fraction: f64) -> u128 {
    let mut times = times.to_vec();
    times.sort();
    let index = ((times.len().max(1) - 1) as f64 * fraction) as usize;
    times.get(index).map_or(0, Duration::as_millis)
}
