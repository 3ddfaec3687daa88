//! The `lbstack` binary: parses the command line and hands over to the package that does the work.

use std::process::ExitCode;

use clap::{CommandFactory as _, Parser};
use runtime::memory;
use runtime::probe::{self, Answer};
use runtime::threads::{self, Threads};

use self::args::{Args, Command, Probe};

mod args;
mod cluster;
mod convert;
mod desired;
mod finding;
mod init;
mod leader;
mod ledger;
mod live;
mod manifests;
mod output;
mod plan;
mod platform;
mod repository;
mod schema;
mod status;
mod ui;
mod validate;
mod vars;
mod why;

/// The operator waits for the API server most of the time: two threads keep a slow answer from delaying the Lease.
const OPERATOR_THREADS: Threads = Threads::Workers(2);

fn main() -> ExitCode {
    match run(Args::parse().command) {
        Ok(code) => code,
        Err(error) => {
            eprintln!("lbstack: {}", output::safe(&format!("{error:#}")));
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command) -> anyhow::Result<ExitCode> {
    match command {
        Command::Validate(args) => return validate::run(&args),
        Command::Plan(args) => return plan::run(&args),
        Command::Convert(args) => return convert::run(&args),
        Command::Probe(args) => return ask(&args),
        Command::Init(args) => init::run(&args)?,
        Command::Manifests(args) => manifests::run(&args)?,
        Command::Status(args) => status::run(&args)?,
        Command::Why(args) => why::run(&args)?,
        Command::Ui(args) => ui::run(&args)?,
        Command::Ledger(args) => ledger::run(&args)?,
        Command::Completion { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Args::command(), "lbstack", &mut script);
            output::print(&String::from_utf8_lossy(&script))?;
        }
        Command::Operator(args) => run_async(OPERATOR_THREADS, operator::run(*args))?,
        #[cfg(target_os = "linux")]
        Command::Speaker(args) => run_async(Threads::Current, speaker::run(*args))?,
        Command::UpgradeCrd => run_async(Threads::Current, operator::upgrade_crd::run())?,
        Command::Version => println!("lbstack {}", env!("CARGO_PKG_VERSION")),
    }
    Ok(ExitCode::SUCCESS)
}

/// Runs `task`. The allocator and the TLS provider are configured before the second thread and the first connection.
fn run_async(threads: Threads, task: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    memory::configure();
    rustls::crypto::ring::default_provider()
        .install_default()
        .map_err(|_| anyhow::anyhow!("the TLS provider is installed twice"))?;
    threads::block_on(threads, task)?
}

fn ask(args: &Probe) -> anyhow::Result<ExitCode> {
    match probe::ask(&args.socket, args.question)? {
        Answer::Yes => Ok(ExitCode::SUCCESS),
        Answer::No(why) => {
            eprintln!("not {}: {why}", args.question.as_str());
            Ok(ExitCode::FAILURE)
        }
    }
}
