//! `lbstack ui`: a read-only page that shows what `status` and `why` report, and follows the cluster.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context as _;
use tokio::net::TcpListener;

use crate::cluster::installation::Installation;
use crate::cluster::kubeconfig::ClusterArgs;
use crate::explain::ui::{server, watch};
use crate::explain::why::Checkout;
use crate::output;
use crate::repository::vars::VarArgs;

const EXAMPLES: &str = "\
Examples:
  lbstack ui
  lbstack ui --context prod --port 7481

Inside a clone of the cluster's repository, each rule is shown with its file, line, commit and author.";

#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The port on 127.0.0.1; 0 takes any free one
    #[arg(long, default_value_t = 7480)]
    port: u16,
    /// The directory that holds the manifests of the cluster
    #[arg(long, value_name = "DIR", default_value = ".")]
    path: PathBuf,
    #[command(flatten)]
    vars: VarArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<()> {
    let cluster = Arc::new(args.cluster.connect()?);
    let live = Installation::existing(&*cluster, args.cluster.namespace.as_deref())?;
    let checkout = Some(Checkout { path: args.path.clone(), vars: args.vars.load()? }).filter(Checkout::is_usable);
    cluster.runtime.block_on(async {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, args.port)).await;
        let listener =
            listener.with_context(|| format!("cannot listen on 127.0.0.1:{}; choose another --port", args.port))?;
        output::print(&format!("Open http://{}/ in a browser. Ctrl-C stops the server.\n", listener.local_addr()?))?;
        let updates = watch::start(Arc::clone(&cluster), &live.namespace);
        Ok(axum::serve(listener, server::router(updates, checkout)).await?)
    })
}
