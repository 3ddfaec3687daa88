//! `lbstack init`: reads a cluster and prints a first stack for it, or writes a Flux install with that stack.

use crate::cluster::kubeconfig::ClusterArgs;
use crate::install::proposal::{Options, Proposal, Survey, propose};
use crate::install::{flux, manifests};
use crate::output;

const NAMESPACE_HELP: &str = "The stack's namespace [default: the operator's, or lbstack-system]";

const EXAMPLES: &str = "\
Examples:
  lbstack init > stack.yaml
  lbstack init --production > stack.yaml
  lbstack init --subnet 10.0.8.0/22 | kubectl apply -f -
  lbstack init --context kind-second --offset 1
  lbstack init --flux ~/fleet/clusters/home --registry registry.example.com";

#[derive(Debug, Default, clap::Args)]
#[command(after_help = EXAMPLES)]
#[command(mut_arg("namespace", |arg| arg.value_parser(manifests::namespace).help(NAMESPACE_HELP)))]
pub(crate) struct Args {
    #[command(flatten)]
    options: Options,
    #[command(flatten)]
    flux: flux::Options,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<()> {
    let mut proposal = match (&args.flux.stack, &args.flux.flux) {
        (Some(file), _) => flux::given_stack(file)?,
        (None, Some(_)) => for_cluster(args, &args.options.for_chart())?,
        (None, None) => for_cluster(args, &args.options)?,
    };

    if let Some(directory) = &args.flux.flux {
        for file in flux::write(directory, &args.flux, &mut proposal, args.cluster.namespace.as_deref())? {
            output::print(&format!("Wrote {}\n", output::safe(&gitops::tree::name_of(&file))))?;
        }
    } else {
        output::print(&proposal.stack)?;
    }
    proposal.warnings.iter().for_each(|warning| output::warn(warning));
    Ok(())
}

fn for_cluster(args: &Args, options: &Options) -> anyhow::Result<Proposal> {
    let cluster = args.cluster.connect()?;
    // The kubectl that applies the stack may use another kubeconfig, as that of k3s does.
    eprintln!("Reading the cluster at {}", output::safe(&cluster.server));
    operator::ensure_supported(&cluster.version()?)?;
    propose(&Survey::read(&cluster)?, options, args.cluster.namespace.as_deref())
}
