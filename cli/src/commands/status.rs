//! `lbstack status`: the state of the load balancer on one screen.

use crate::cluster::installation::Installation;
use crate::cluster::kubeconfig::ClusterArgs;
use crate::explain::status::{read, render};
use crate::output::Format;

const EXAMPLES: &str = "\
Examples:
  lbstack status
  lbstack status --context prod -o json";

#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// List every node, session and waiting Service, also if there are many
    #[arg(long)]
    all: bool,
    /// The output format
    #[arg(short, long, value_enum, default_value_t, value_name = "FORMAT")]
    output: Format,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<()> {
    let cluster = args.cluster.connect()?;
    let live = Installation::existing(&cluster, args.cluster.namespace.as_deref())?;
    args.output.print(&read(&live)?, |status| render::text(status, args.all))
}
