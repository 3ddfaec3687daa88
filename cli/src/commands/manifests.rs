//! `lbstack manifests`: prints the manifests that install this version.

use crate::install::manifests::{self, Options};
use crate::output;

const EXAMPLES: &str = "\
Examples:
  lbstack manifests | kubectl apply --server-side -f -
  lbstack manifests --image registry.example.com/lbstack > infra/lb/install.yaml";

#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    #[command(flatten)]
    options: Options,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<()> {
    output::print(&manifests::yaml(&args.options)?)
}
