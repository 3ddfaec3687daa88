//! Simulates complete speakers on a virtual network and prints a table: `make sim-membership`, or
//! `cargo run --release -p speaker-core --example sim [MINUTES]`.
//!
//! Each row is one scenario. `MINUTES` (default 2) is how long 500 nodes run at 20 % packet loss. If a row misses a
//! target of `docs/development/benchmarks.md`, the program prints its seed and fails. Add such a seed to
//! `tests/membership/speakers.rs`.
//!
//! `sim intervals` instead compares heartbeat intervals and miss counts, using the failure detector alone.

#[path = "../tests/membership/answers.rs"]
#[expect(dead_code, reason = "the tests use the rest")]
mod answers;
#[path = "../tests/membership/cluster/world.rs"]
#[expect(dead_code, reason = "the benchmark uses the rest")]
mod cluster;
#[path = "sim/intervals.rs"]
mod intervals;
#[path = "../tests/membership/link.rs"]
mod link;
#[path = "../tests/membership/queue.rs"]
mod queue;
#[path = "../tests/membership/ranking.rs"]
mod ranking;
#[path = "../tests/membership/report.rs"]
mod report;
#[path = "../tests/membership/traffic.rs"]
mod traffic;
#[path = "../tests/membership/world.rs"]
#[expect(dead_code, reason = "the tests use the rest")]
mod world;

use std::process::ExitCode;
use std::sync::Mutex;

use cluster::{Outcome, Scenario, Setup};

/// The longest allowed failover, and the longest time that an address may have two owners.
const LIMIT_MS: f64 = 1000.0;
const MINUTES: u64 = 2;

/// One line of the table.
struct Row {
    name: &'static str,
    network: &'static str,
    setup: Setup,
    scenario: Scenario,
    /// The number of runs. They use consecutive seeds, starting with the setup's.
    runs: u64,
}

fn main() -> ExitCode {
    let argument = std::env::args().nth(1);
    if argument.as_deref() == Some("intervals") {
        intervals::show();
        return ExitCode::SUCCESS;
    }
    let minutes = argument.and_then(|minutes| minutes.parse().ok()).unwrap_or(MINUTES);
    println!(
        "scenario                nodes  network            |   failover: median  longest ms | moved  two owners ms | packets/s   bytes/s | seeds"
    );
    let missed = run(&rows(minutes));
    missed.iter().for_each(|missed| println!("missed: {missed}"));
    if missed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The scenarios, with the slowest ones last.
fn rows(minutes: u64) -> Vec<Row> {
    let row = |name, network, setup: Setup, scenario| Row {
        name,
        network,
        setup,
        scenario,
        runs: if setup.nodes < 20 { 20 } else { 1 },
    };
    let on = |nodes, loss| Setup::new(nodes, 1).losing(loss);
    let losses = [(0, "0 % lost"), (1, "1 % lost"), (10, "10 % lost"), (20, "20 % lost")];
    let mut rows = Vec::new();
    for nodes in [3, 5, 100] {
        for (loss, network) in losses {
            rows.push(row("nodes die", network, on(nodes, loss), Scenario::Deaths { after: 60 }));
        }
    }
    let (mut bursts, mut late) = (on(100, 1), on(100, 1));
    bursts.link.outages = Some((50, 200));
    late.link.spikes = Some((100, 100));
    rows.push(row("nodes die", "200 ms out", bursts, Scenario::Deaths { after: 60 }));
    rows.push(row("nodes die", "10 % 100 ms late", late, Scenario::Deaths { after: 60 }));
    for nodes in [3, 100] {
        rows.push(row("two die at once", "1 % lost", on(nodes, 1), Scenario::TwoDeaths));
        rows.push(row("one cannot send", "1 % lost", on(nodes, 1), Scenario::OutboundDropped));
        let partition = Scenario::Partition { minority: nodes / 3, millis: 10_000 };
        rows.push(row("healed partition", "1 % lost", on(nodes, 1), partition));
    }
    rows.push(row("1 of 20 flaps", "1 % lost", on(100, 1), Scenario::Flapping { times: 20 }));
    for nodes in [3, 20] {
        rows.push(row("port never open", "1 % lost", on(nodes, 1), Scenario::PortNeverOpen));
        rows.push(row("port closed to all", "1 % lost", on(nodes, 1), Scenario::PortClosed));
    }
    rows.push(row("a later release", "1 % lost", Setup { mixed: true, ..on(100, 1) }, Scenario::Deaths { after: 10 }));
    for (loss, network) in losses {
        let after = if loss == 20 { 60 * minutes } else { 20 };
        rows.push(row("nodes die", network, on(500, loss), Scenario::Deaths { after }));
    }
    rows
}

/// Runs two rows at a time, one from each end, and prints them in order. Returns the runs that missed a target.
fn run(rows: &[Row]) -> Vec<String> {
    let waiting = Mutex::new((0, rows.len()));
    let done = Mutex::new((rows.iter().map(|_| None).collect::<Vec<Option<String>>>(), 0));
    let missed = Mutex::new(Vec::new());
    let work = |from_the_end: bool| {
        while let Some(place) = next(&waiting, from_the_end) {
            let (line, mut misses) = rows[place].run();
            missed.lock().expect("no run panics").append(&mut misses);
            let mut done = done.lock().expect("no run panics");
            let (lines, printed) = &mut *done;
            lines[place] = Some(line);
            while let Some(line) = lines.get_mut(*printed).and_then(Option::take) {
                println!("{line}");
                *printed += 1;
            }
            eprintln!("row {} of {} is done", place + 1, rows.len());
        }
    };
    std::thread::scope(|scope| {
        scope.spawn(|| work(true));
        work(false);
    });
    missed.into_inner().expect("no run panics")
}

fn next(waiting: &Mutex<(usize, usize)>, from_the_end: bool) -> Option<usize> {
    let mut waiting = waiting.lock().expect("no run panics");
    let (first, end) = *waiting;
    if first == end {
        return None;
    }
    *waiting = if from_the_end { (first, end - 1) } else { (first + 1, end) };
    Some(if from_the_end { end - 1 } else { first })
}

impl Row {
    /// Returns the line of the table, and the runs that missed a target.
    fn run(&self) -> (String, Vec<String>) {
        let (mut all, mut missed) = (Outcome::default(), Vec::new());
        for seed in self.setup.seed..self.setup.seed + self.runs {
            let mut one = self.scenario.run(Setup { seed, ..self.setup });
            if one.moved + one.without_one_owner > 0 || one.longest_ms() > LIMIT_MS {
                let Self { name, network, setup, .. } = self;
                missed.push(format!("{name}, {} nodes, {network}, seed {seed}: {one:?}", setup.nodes));
            }
            all.taken_over.append(&mut one.taken_over);
            all.moved += one.moved;
            all.overlap = all.overlap.max(one.overlap);
            all.packets += one.packets / self.runs as f64;
            all.bytes += one.bytes / self.runs as f64;
        }
        all.taken_over.sort_unstable();
        let taken =
            |place: usize| all.taken_over.get(place).map_or("–".to_owned(), |it| format!("{:.0}", *it as f64 / 1e6));
        let (median, longest) = (taken(all.taken_over.len() / 2), taken(all.taken_over.len().saturating_sub(1)));
        let Self { name, network, setup, runs, .. } = self;
        let line = format!(
            "{name:22}  {:5}  {network:17}  | {median:>18}  {longest:>10} | {:5}  {:13.1} | {:9.1}  {:8.0} | {}–{}",
            setup.nodes,
            all.moved,
            all.overlap as f64 / 1e6,
            all.packets,
            all.bytes,
            setup.seed,
            setup.seed + runs - 1
        );
        (line, missed)
    }
}

impl Outcome {
    /// The longest time for which an address had two owners or none.
    fn longest_ms(&self) -> f64 {
        self.taken_over.iter().chain([&self.overlap]).max().map_or(0.0, |longest| *longest as f64 / 1e6)
    }
}
