//! Measures membership traffic on 500 simulated nodes, and whether live nodes lose addresses. This is the first part of
//! `make bench AREA=layer2`; run it alone with `cargo bench -p speaker-core --bench layer2 [-- MINUTES]`.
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
/// The default number of virtual minutes at 20 % loss. The target is defined for ten.
const MINUTES: u64 = 2;
/// The number of virtual seconds at 0 and 1 % loss.
const SECONDS: u64 = 20;

fn main() -> std::io::Result<()> {
    // `cargo test` runs bench targets too, without `--bench`: nothing is measured then.
    if !std::env::args().any(|argument| argument == "--bench") {
        return Ok(());
    }
    let minutes = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(MINUTES);
    let mut report = Report::begin("layer2");
    let idle = |loss, seconds| Scenario::Idle { seconds }.run(Setup::new(NODES, 1).losing(loss));
    let (lossless, lossy, worst) = std::thread::scope(|scope| {
        let worst = scope.spawn(|| idle(20, 60 * minutes));
        (idle(0, SECONDS), idle(1, SECONDS), worst.join().expect("it does not panic"))
    });
    report.sample("sim_500_minutes", minutes as f64);
    report.sample("sim_500_moved_from_live", worst.moved as f64);
    report.sample("sim_500_two_answer_ms", worst.overlap as f64 / 1e6);
    // The target applies to networks with at most 1 % loss.
    sample(&mut report, "sim_500", &lossy);
    sample(&mut report, "sim_500_loss_0", &lossless);
    sample(&mut report, "sim_500_loss_20", &worst);
    for series in report.series() {
        report.quantile(&series, &series, 1.0);
    }
    report.finish("figure", &[])
}

fn sample(report: &mut Report, run: &str, outcome: &Outcome) {
    report.sample(format!("{run}_packets_sent_per_node_per_s"), outcome.packets);
    report.sample(format!("{run}_octets_sent_per_node_per_s"), outcome.bytes);
}
