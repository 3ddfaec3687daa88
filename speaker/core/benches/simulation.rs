//! Measures membership traffic on 500 simulated nodes, and whether live nodes lose addresses. Run it with
//! `make bench AREA=simulation`. Time is virtual and each seed gives one sample, so no figure depends on the machine.
//!
//! It runs the complete speakers of `tests/membership/cluster` and counts datagrams with their IPv4 and UDP headers.
//! The lab measures what a client sees.

#[path = "../tests/membership/answers.rs"]
#[expect(dead_code, reason = "the detector tests use the rest")]
mod answers;
#[path = "../tests/membership/cluster/world.rs"]
#[expect(dead_code, reason = "the tests run the other scenarios")]
mod cluster;
#[path = "../../../tests/benches/report.rs"]
#[expect(dead_code, reason = "no duration is measured here")]
mod figures;
#[path = "../tests/membership/link.rs"]
mod link;
#[path = "../tests/membership/queue.rs"]
mod queue;
#[path = "../tests/membership/traffic.rs"]
mod traffic;

use cluster::{Outcome, Scenario, Setup};
use figures::Report;

const NODES: usize = 500;
const SEEDS: u64 = 5;
/// The virtual seconds of each seed at 20 % loss. The target is defined for their sum, ten minutes.
const LOSSY_SECONDS: u64 = 120;
/// The virtual seconds of each seed at 0 or 1 % loss, for which the limits on traffic are defined.
const SECONDS: u64 = 20;

fn main() -> std::io::Result<()> {
    // `cargo test` runs bench targets too, without `--bench`: nothing is measured then.
    if !std::env::args().any(|argument| argument == "--bench") {
        return Ok(());
    }
    let mut report = Report::begin("simulation");
    let outcomes: Vec<_> = std::thread::scope(|scope| {
        let threads: Vec<_> = (1..=SEEDS).map(|seed| scope.spawn(move || run(seed))).collect();
        threads.into_iter().map(|thread| thread.join().expect("it does not panic")).collect()
    });
    for [usual, lossy] in outcomes {
        report.sample("gossip_packets", usual.packets);
        report.sample("gossip_kb", usual.bytes / 1e3);
        report.sample("lossy_moved", lossy.moved as f64);
        report.sample("lossy_overlap_ms", lossy.overlap as f64 / 1e6);
    }
    report.save(&[])
}

fn run(seed: u64) -> [Outcome; 2] {
    let idle = |loss, seconds| Scenario::Idle { seconds }.run(Setup::new(NODES, seed).losing(loss));
    [idle(if seed.is_multiple_of(2) { 0 } else { 1 }, SECONDS), idle(20, LOSSY_SECONDS)]
}
