//! The cluster as this speaker sees it.
//!
//! `watch` decodes Kubernetes objects (`object`), converts them to plain facts (`observe`) and publishes a `snapshot`.
//! `cache` keeps the last snapshot on disk.

pub(crate) mod cache;
pub(crate) mod client;
pub(crate) mod metrics;
pub(crate) mod object;
pub(crate) mod observe;
pub(crate) mod rank;
pub(crate) mod snapshot;
pub(crate) mod watch;

use std::time::SystemTime;

use kube::Client;
use runtime::health::Part;
use tokio::task::JoinSet;

use crate::args::Args;
use metrics::WatchMetrics;
use snapshot::{OwnSpeakers, Snapshots};

/// Starts the watches and the task that saves their snapshots to disk.
pub(crate) fn start(
    tasks: &mut JoinSet<()>,
    args: &Args,
    client: Client,
    metrics: WatchMetrics,
    ready: Part,
) -> (Snapshots, OwnSpeakers) {
    let (for_writer, own) = tokio::sync::watch::channel(None);
    let (publisher, snapshots) = tokio::sync::watch::channel(None);
    let (directory, node) = (args.state_dir.clone(), args.node());
    let restore = Box::new(move || cache::read(&directory, &node, SystemTime::now()));
    let source = watch::Source {
        client,
        node: args.node(),
        namespace: args.namespace.clone(),
        stores_pods: args.node_rules,
        restore,
        metrics,
        ready,
    };
    tasks.spawn(watch::run(source, publisher, for_writer));
    tasks.spawn(cache::run(args.state_dir.clone(), args.node(), snapshots.clone()));
    (snapshots, own)
}
