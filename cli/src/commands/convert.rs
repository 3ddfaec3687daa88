//! `lbstack convert`: turns the configuration of another load balancer into one stack.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::ensure;

use crate::cluster::kubeconfig::ClusterArgs;
use crate::convert::{Conversion, Severity};
use crate::output::{self, DISRUPTIVE};

const NAMESPACE_HELP: &str = "The old load balancer's namespace [default: all]";

const EXAMPLES: &str = "\
Examples:
  lbstack convert metallb/ > stack.yaml
  kubectl kustomize infra/metallb | lbstack convert - > stack.yaml
  lbstack convert --from-cluster > stack.yaml

Exit code: 0 if the stack is valid, 3 if a Service would lose its address, 1 on an error.";

#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
#[command(mut_arg("namespace", |arg| arg.requires("from_cluster").help(NAMESPACE_HELP)))]
pub(crate) struct Args {
    /// Files or directories with the old configuration; - is standard input
    #[arg(value_name = "FILE", required_unless_present = "from_cluster", conflicts_with = "from_cluster")]
    files: Vec<PathBuf>,
    /// Read the live objects instead, and check that every Service keeps its address
    #[arg(long)]
    from_cluster: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<ExitCode> {
    let Conversion { stack, notes } = if args.from_cluster {
        Conversion::of_cluster(&args.cluster.connect()?, args.cluster.namespace.as_deref())?
    } else {
        Conversion::of_files(&args.files)?
    };
    output::print(stack.as_deref().unwrap_or_default())?;
    for (severity, message) in &notes {
        match severity {
            Severity::Warning => output::warn(message),
            Severity::Disruption | Severity::Error => eprintln!("error: {}", output::safe(message)),
        }
    }
    let hint = if args.from_cluster { "" } else { "; `lbstack convert --from-cluster` reads what is installed" };
    ensure!(stack.is_some(), "found no configuration of MetalLB, OpenELB, kube-vip, Cilium or PureLB to convert{hint}");
    Ok(match notes.last().map(|(severity, _)| severity) {
        None | Some(Severity::Warning) => ExitCode::SUCCESS,
        Some(Severity::Disruption) => ExitCode::from(DISRUPTIVE),
        Some(Severity::Error) => ExitCode::FAILURE,
    })
}
