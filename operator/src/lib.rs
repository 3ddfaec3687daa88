//! The operator's IO layer. It talks to Kubernetes and leaves all decisions to `operator-core`.
//!
//! `leader` holds the Lease. The leader runs three controllers, each the only writer of its objects: `stack` reconciles
//! the LoadBalancerStack, `service` allocates addresses to Services, and `speakers` keeps one `Speaker` per Node. The
//! process exits when it loses the Lease, so no state of a former leader survives. `dead_pods` runs on every replica.

mod args;
mod connect;
mod context;
mod dead_pods;
mod events;
mod leader;
mod log_limit;
pub mod metrics;
mod preconditions;
mod service;
mod shutdown;
mod speakers;
mod stack;
#[cfg(test)]
mod stub;
pub mod upgrade_crd;
mod version;
mod wake;
mod watch;

pub use args::Args;
pub use preconditions::ensure_supported;

use crate::context::{Context, Links};
use crate::leader::{Fence, Leader};
use crate::watch::SharedWatches;
use anyhow::bail;
use runtime::health::{Health, Part, Readiness};
use runtime::{http, signals, telemetry};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// The instance name of a process that has neither a pod name nor a host name.
const FALLBACK_NAME: &str = "lbstack-operator";

/// Runs the operator until it receives a stop signal.
///
/// # Errors
/// Kubernetes is too old, the namespace does not exist, the port is in use, or the Lease is lost.
pub async fn run(args: Args) -> anyhow::Result<()> {
    let pod_name = args.pod_name.clone().filter(|name| !name.is_empty());
    let identity = telemetry::Identity { service: "lbstack-operator", instance: pod_name.clone(), node: None };
    let telemetry = telemetry::start(&args.log, &identity)?;
    let stop = signals::stop_token()?;
    let outcome = work(args, pod_name, &stop).await;
    telemetry.shutdown().await;
    outcome
}

async fn work(args: Args, pod_name: Option<String>, stop: &CancellationToken) -> anyhow::Result<()> {
    let Args { namespace, load_balancer_class, adoption_seconds, listen, .. } = args;
    let fence = Fence::new();
    let client = connect::client(&fence).await?;
    let mut registry = runtime::metrics::Metrics::new("operator");
    let metrics = Arc::new(metrics::Metrics::register(registry.registry()));
    let (readiness, [started]) = Readiness::of(["started"]);
    let health = Health::new(readiness);
    let listener = http::bind(listen, "--listen").await?;
    let server = tokio::spawn(http::serve(listener, http::Endpoints::new(registry, health), stop.clone()));

    let instance = pod_name.clone().unwrap_or_else(host_name);
    let recorder =
        events::Recorder::start(client.clone(), instance.clone(), Some(fence.clone()), metrics.events_dropped.clone());
    let shutdown = CancellationToken::new();
    let adoption = Duration::from_secs(adoption_seconds.into());
    let context =
        Context { client, namespace, pod_name, load_balancer_class, adoption, fence, metrics, recorder, shutdown };
    let links = Arc::new(Links::default());
    // A task of its own, so that it never delays a renewal of the Lease.
    let dead_pods =
        AbortOnDropHandle::new(tokio::spawn(dead_pods::run(context.clone(), links.clone(), instance.clone())));
    let outcome = tokio::select! {
        outcome = lead(context, links, &instance, &started, stop) => outcome,
        ended = dead_pods => Err(ended.unwrap_or_else(Into::into)),
    };
    stop.cancel();
    let _ = server.await;
    if let Err(error) = &outcome {
        tracing::error!(error = format!("{error:#}"), "the operator is exiting");
    }
    outcome
}

fn host_name() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let name = name.trim();
    if name.is_empty() { FALLBACK_NAME.to_owned() } else { name.to_owned() }
}

/// Waits for the preconditions and the Lease. Then runs the controllers until one fails, the Lease is lost, or `stop`
/// is cancelled.
async fn lead(
    context: Context,
    links: Arc<Links>,
    instance: &str,
    started: &Part,
    stop: &CancellationToken,
) -> anyhow::Result<()> {
    let Some(checked) = stop.run_until_cancelled(preconditions::check(&context.client, &context.namespace)).await
    else {
        return Ok(());
    };
    checked?;
    if stop.run_until_cancelled(preconditions::stack_crd(&context.client)).await.is_none() {
        return Ok(());
    }
    let identity = format!("{instance}_{:016x}", rand::random::<u64>());
    let mut leader = Leader::new(context.client.clone(), &context.namespace, identity, context.fence.clone());
    // A waiting replica is ready too. Otherwise a rollout would wait for it forever.
    started.set();
    tracing::info!("waiting to lead");
    if let Err(error) = leader.acquire(stop).await {
        return if stop.is_cancelled() { Ok(()) } else { Err(error) };
    }
    tracing::info!("leading");
    context.metrics.leading.set(1);
    let mut controllers = spawn_controllers(&context, links);
    let outcome = tokio::select! {
        kept = leader.keep(stop) => kept,
        ended = controllers.join_next() => match ended {
            Some(Ok(Err(error))) => Err(error),
            Some(Err(panic)) => Err(panic.into()),
            Some(Ok(Ok(()))) | None => bail!("a controller stopped unexpectedly"),
        },
    };
    // Releasing the Lease while a write may still take effect would let two replicas write.
    if shutdown::stop_controllers(&context, controllers).await && outcome.is_ok() {
        leader.release().await;
    }
    outcome
}

fn spawn_controllers(context: &Context, links: Arc<Links>) -> JoinSet<anyhow::Result<()>> {
    let (shared, reflectors) = SharedWatches::new(context);
    let mut controllers = JoinSet::new();
    controllers.spawn(reflectors);
    controllers.spawn(stack::run(context.clone(), links.clone(), shared.clone()));
    controllers.spawn(service::run(context.clone(), links, shared.clone()));
    controllers.spawn(speakers::run(context.clone(), shared.clone()));
    controllers.spawn(speakers::not_ready::run(context.clone(), shared));
    controllers
}
