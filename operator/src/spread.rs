//! Moves a replica of the operator to a second node. The decisions are in `operator_core::cluster::spread`.

use std::time::Duration;

use anyhow::Context as _;
use api_client::error::chain;
use crds::names::label;
use futures::StreamExt as _;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::{EvictParams, ListParams};
use operator_core::cluster::spread::{Decision, Spread};
use operator_core::cluster::{ByName, Node};
use runtime::deadline::sleep_until;
use serde_json::json;
use tokio::time::Instant;

use crate::context::Context;
use crate::watch::Stores;

/// The wait after a change of the Nodes, in which the scheduler sees that change too.
const DEBOUNCE: Duration = Duration::from_secs(5);
/// The wait after a failed request. A PodDisruptionBudget may refuse the eviction for a long time.
const RETRY: Duration = Duration::from_secs(60);

/// Runs until shutdown. API errors are retried.
pub(crate) async fn run(context: Context, stores: Stores) -> anyhow::Result<()> {
    let mut snapshots = stores.nodes.snapshots();
    let (mut nodes, mut spread, mut due) = (ByName::new(), Spread::default(), None);
    loop {
        tokio::select! {
            () = context.shutdown.cancelled() => return Ok(()),
            Some(latest) = snapshots.next() => {
                nodes = latest;
                due = due.into_iter().chain([Instant::now() + DEBOUNCE]).min();
            }
            () = sleep_until(due) => {
                let pause = reconcile(&context, &mut spread, &nodes).await.unwrap_or_else(|error| {
                    tracing::warn!(error = chain(error.as_ref()), "cannot spread the operator's replicas; retrying");
                    Some(RETRY)
                });
                due = pause.map(|pause| Instant::now() + pause);
            }
        }
    }
}

/// Returns the pause until the next pass, unless that can wait for a change of the Nodes.
async fn reconcile(context: &Context, spread: &mut Spread, nodes: &ByName<Node>) -> anyhow::Result<Option<Duration>> {
    let Some(leader) = &context.pod_name else { return Ok(None) };
    let api = Api::<Pod>::namespaced(context.client.clone(), &context.namespace);
    let selector = format!("{}={}", label::COMPONENT, label::COMPONENT_OPERATOR);
    let pods = api.list(&ListParams::default().labels(&selector)).await.context("listing the operator's pods")?;

    match spread.decide(&Vec::from_iter(pods.iter().map(|pod| json!(pod))), leader, nodes) {
        Decision::Keep => Ok(None),
        Decision::Wait => Ok(Some(DEBOUNCE)),
        Decision::Evict(pod) => {
            let sent = context.fence.send(api.evict(&pod, &EvictParams::default())).await?;
            sent.with_context(|| format!("evicting pod {pod}"))?;
            tracing::info!(pod, "evicted a replica from the leader's node, because another node can run it");
            spread.handle_evicted();
            Ok(Some(DEBOUNCE))
        }
    }
}
