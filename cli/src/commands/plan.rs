//! `lbstack plan`: shows what a change of the manifests will do.

use std::process::ExitCode;

use crate::output::{DISRUPTIVE, Format};
use crate::plan::{Impact, Options, plans, render, report, values};

const EXAMPLES: &str = "\
Examples:
  lbstack plan                                  uncommitted changes
  lbstack plan origin/main...HEAD -o markdown   a branch, as a comment for its pull request
  lbstack plan v1..v2 --path clusters/prod      two commits, one cluster of several
  lbstack plan ./old.yaml ./new.yaml --offline  two files or directories
  kubectl get svc -A -o yaml | lbstack plan --services -

Exit code: 0 if the change is safe, 3 if it is disruptive or its effect is unknown, 1 on an error.";

#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// List every Service, also if there are many, and why each other change is harmless
    #[arg(long)]
    all: bool,
    /// Also exit with 3 if the change adds a request that cannot be met
    #[arg(long)]
    strict: bool,
    /// Print a release's merged Helm values instead of a plan: old:NAMESPACE/NAME or new:NAMESPACE/NAME
    #[arg(long, value_name = "RELEASE", group = "helm")]
    values_of: Option<String>,
    /// The output format
    #[arg(short, long, value_enum, default_value_t, value_name = "FORMAT")]
    output: Output,
    #[command(flatten)]
    options: Options,
}

#[derive(Clone, Copy, Debug, Default, clap::ValueEnum)]
enum Output {
    #[default]
    Table,
    Json,
    Yaml,
    Markdown,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<ExitCode> {
    if let Some(release) = &args.values_of {
        Format::Json.print(&values(&args.options, release)?, |_| String::new())?;
        return Ok(ExitCode::SUCCESS);
    }
    let plans = plans(&args.options)?;
    let format = match args.output {
        Output::Table | Output::Markdown => Format::Table,
        Output::Json => Format::Json,
        Output::Yaml => Format::Yaml,
    };
    let render = if matches!(args.output, Output::Markdown) { render::markdown } else { render::text };
    match &plans[..] {
        [only] => format.print(only, |_| render(&plans, args.all))?,
        _ => format.print(&report::several(&plans), |_| render(&plans, args.all))?,
    }
    Ok(match report::worst(&plans) {
        Impact::Safe(_) if args.strict && plans.iter().any(|plan| !plan.unmet.is_empty()) => ExitCode::from(DISRUPTIVE),
        Impact::Safe(_) => ExitCode::SUCCESS,
        Impact::Unknown | Impact::Disruptive => ExitCode::from(DISRUPTIVE),
        Impact::Invalid => ExitCode::FAILURE,
    })
}
