//! `lbstack init`: reads a cluster and prints a first stack for it, with a comment for each choice.

use crate::cluster::kubeconfig::ClusterArgs;
use crate::install::manifests;
use crate::install::proposal::{Options, Survey, propose};
use crate::output;

const NAMESPACE_HELP: &str = "The stack's namespace [default: the operator's, or lbstack-system]";

const EXAMPLES: &str = "\
Examples:
  lbstack init > stack.yaml
  lbstack init --production > stack.yaml
  lbstack init --subnet 10.0.8.0/22 | kubectl apply -f -
  lbstack init --context kind-second --offset 1";

#[derive(Debug, Default, clap::Args)]
#[command(after_help = EXAMPLES)]
#[command(mut_arg("namespace", |arg| arg.value_parser(manifests::namespace).help(NAMESPACE_HELP)))]
pub(crate) struct Args {
    #[command(flatten)]
    options: Options,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<()> {
    let cluster = args.cluster.connect()?;
    // The kubectl that applies the stack may use another kubeconfig, as that of k3s does.
    eprintln!("Reading the cluster at {}", output::safe(&cluster.server));
    operator::ensure_supported(&cluster.version()?)?;
    let proposal = propose(&Survey::read(&cluster)?, &args.options, args.cluster.namespace.as_deref())?;
    output::print(&proposal.stack)?;
    proposal.warnings.iter().for_each(|warning| output::warn(warning));
    Ok(())
}
