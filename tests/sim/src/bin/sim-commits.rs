//! `make sim-commits`: searches random commits for a surprise, or replays some.

use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use anyhow::Result;
use clap::Parser;
use nix::time::ClockId;
use sim::commits::{Defect, Scenario, Search, Tally};

#[derive(Parser)]
struct Args {
    /// How much processor time to spend on the search.
    #[arg(long, default_value_t = 1.0)]
    minutes: f64,
    /// The seed of the first cluster; each further one has the next number. The default is a new one.
    #[arg(long)]
    seed: Option<u64>,
    /// The cluster, as a finding prints it. By default, each seed chooses one.
    #[arg(long)]
    shape: Option<String>,
    /// Breaks a rule on purpose, in every cluster of the search.
    #[arg(long)]
    defect: Option<Defect>,
    /// Runs only these steps, and prints what happens.
    #[arg(long)]
    replay: Option<String>,
}

fn main() -> Result<ExitCode> {
    let args = Args::parse();
    let is_clean = match &args.replay {
        Some(steps) => replay(&Scenario::parse(args.shape.as_deref().unwrap_or_default(), steps)?),
        None => search(&args)?,
    };
    Ok(if is_clean { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn replay(scenario: &Scenario) -> bool {
    let (_, findings) = scenario.run(true, &mut Tally::default());
    for finding in &findings {
        println!("sim-commits: FAILED: {finding}");
    }
    if findings.is_empty() {
        println!("sim-commits: no finding");
    }
    findings.is_empty()
}

fn search(args: &Args) -> Result<bool> {
    let length = Duration::try_from_secs_f64(args.minutes * 60.0)?;
    let seed = args.seed.unwrap_or(SystemTime::UNIX_EPOCH.elapsed()?.as_secs() * 1_000);
    println!("sim-commits: SEED={seed}");

    let mut search = Search::new(seed, args.shape.as_deref().map(str::parse).transpose()?, args.defect);
    while processor_time()? < length {
        search.advance();
    }

    println!("{search}");
    let Tally { commits, holds, faults, replayed, excuses, .. } = &search.explored;
    for (excuse, steps) in excuses {
        println!("sim-commits: the excuse {excuse:?} applied in {steps} steps");
    }
    let shrinking = search.shrinking.commits + search.shrinking.replayed;
    let seconds = processor_time()?.as_secs_f64();
    println!(
        "sim-commits: {} findings in {commits} commits, {holds} of them held, and {faults} faults",
        search.findings()
    );
    println!("sim-commits: {replayed} commits were replayed to try approvals, and {shrinking} to shrink findings");
    println!(
        "sim-commits: {seconds:.0} s of processor time, which makes {:.0} new commits an hour, or {:.0} with the replays",
        *commits as f64 * 3_600.0 / seconds,
        (commits + replayed + shrinking) as f64 * 3_600.0 / seconds,
    );
    Ok(search.findings() == 0)
}

fn processor_time() -> Result<Duration> {
    Ok(ClockId::CLOCK_PROCESS_CPUTIME_ID.now()?.into())
}
