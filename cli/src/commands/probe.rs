//! `lbstack probe`: asks the speaker in this container whether it is ready or alive.

use std::path::PathBuf;
use std::process::ExitCode;

use runtime::probe::{self, Answer, Check};

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The check to run
    #[arg(value_enum)]
    pub(crate) question: Check,
    /// The unix socket on which the process answers
    #[arg(long, env = "LBSTACK_PROBE_SOCKET", default_value = "/run/lbstack/probe.sock", value_name = "PATH")]
    pub(crate) socket: PathBuf,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<ExitCode> {
    match probe::ask_after_startup(&args.socket, args.question)? {
        Answer::Yes => Ok(ExitCode::SUCCESS),
        Answer::No(why) => {
            eprintln!("not {}: {why}", args.question.as_str());
            Ok(ExitCode::FAILURE)
        }
    }
}
