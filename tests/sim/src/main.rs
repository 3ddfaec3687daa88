//! `make sim`: searches random scenarios for a broken promise, or replays one.

use std::process::ExitCode;
use std::time::{Duration, Instant, SystemTime};

use anyhow::Result;
use clap::Parser;
use sim::{Layout, Options, Scenario, shrink};

#[derive(Parser)]
struct Args {
    /// How long to search.
    #[arg(long, default_value_t = 1.0)]
    minutes: f64,
    /// The seed of the first scenario; each further one has the next number. The default is a new one.
    #[arg(long)]
    seed: Option<u64>,
    /// The cluster, as a finding prints it, or one of the lab's shapes. By default, each seed chooses one.
    #[arg(long)]
    shape: Option<String>,
    /// Runs only these steps, and prints what happens.
    #[arg(long)]
    replay: Option<String>,
    /// Ends the search after this many findings.
    #[arg(long, default_value_t = 10)]
    findings: usize,
}

fn main() -> Result<ExitCode> {
    let args = Args::parse();
    let is_clean = match &args.replay {
        Some(steps) => {
            replay(&Scenario::parse(args.seed.unwrap_or(0), args.shape.as_deref().unwrap_or("workers"), steps)?)
        }
        None => search(&args)?,
    };
    Ok(if is_clean { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn replay(scenario: &Scenario) -> bool {
    let found = scenario.run(Options { is_traced: true, ..Options::default() });
    match &found {
        Some((step, finding)) => println!("sim: step {step} FAILED: {finding}"),
        None => println!("sim: no finding"),
    }
    found.is_none()
}

fn search(args: &Args) -> Result<bool> {
    let layout: Option<Layout> = args.shape.as_deref().map(str::parse).transpose()?;
    let length = Duration::try_from_secs_f64(args.minutes * 60.0)?;
    let first_seed = args.seed.unwrap_or(SystemTime::UNIX_EPOCH.elapsed()?.as_secs() * 1_000);
    println!("sim: SEED={first_seed}");

    let began = Instant::now();
    let mut seed = first_seed;
    let mut steps = 0;
    let mut findings = 0;
    while began.elapsed() < length && findings < args.findings {
        let mut scenario = Scenario::draw(seed, layout.clone());
        seed += 1;
        let Some((step, finding)) = scenario.run(Options::default()) else {
            steps += scenario.steps.len();
            continue;
        };

        steps += step;
        findings += 1;
        scenario.steps.truncate(step);
        let (scenario, finding) = shrink(scenario, finding);
        println!("sim: FAILED: {finding}\n  make sim {scenario}");
    }

    let seconds = began.elapsed().as_secs_f64();
    let hourly = steps as f64 * 3_600.0 / seconds;
    println!(
        "sim: {} seeds and {steps} steps in {seconds:.0} s ({hourly:.0} an hour), with {findings} findings",
        seed - first_seed
    );
    Ok(findings == 0)
}
