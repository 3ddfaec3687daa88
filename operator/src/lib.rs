//! The operator's IO layer. It talks to Kubernetes and leaves all decisions to `operator-core`.
//!
//! `leader` holds the Lease, and `replica` starts a new `event_loop` for each term as leader. That loop runs the core's
//! `Operator` between `watch` on one side, and `requests`, `statuses`, `events` and `metrics` on the other. `dead_pods`
//! runs on every replica.

mod args;
mod connect;
mod context;
mod dead_pods;
mod event_loop;
mod events;
mod leader;
mod log_limit;
pub mod metrics;
mod preconditions;
mod replica;
mod requests;
mod shutdown;
mod spread;
mod statuses;
#[cfg(test)]
mod stub;
pub mod upgrade_crd;
mod watch;

pub use args::Args;
pub use leader::{LEASE_SECONDS, RENEWALS_PER_LEASE};
pub use preconditions::ensure_supported;

use crate::context::Context;
use crate::leader::{Fence, LeaseTimes};
use api_client::error::chain;
use runtime::health::{Health, Readiness};
use runtime::{http, signals, telemetry};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The instance name of a process that has neither a pod name nor a host name.
const FALLBACK_NAME: &str = "lbstack-operator";

/// Runs the operator until it receives a stop signal.
///
/// # Errors
/// Kubernetes is too old, the namespace does not exist, or the port is in use.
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
    let Args { namespace, load_balancer_class, adoption_seconds, lease_seconds, listen, .. } = args;
    let fence = Fence::with_times(LeaseTimes::from_seconds(lease_seconds));
    let client = connect::client().await?;
    let mut registry = runtime::metrics::Metrics::new("operator");
    let metrics = Arc::new(metrics::Metrics::register(registry.registry()));
    let (readiness, [started]) = Readiness::of(["started"]);
    let health = Health::new(readiness);
    let listener = http::bind(listen, "--listen").await?;
    let mut endpoints = http::Endpoints::new(registry, health.clone());
    if args.metrics_tls_dir.is_some() {
        let port = http::Port {
            address: args.metrics_tls_listen,
            setting: "--metrics-tls-listen",
            tls_dir: args.metrics_tls_dir,
        };
        tokio::spawn(port.serve(endpoints, || false, stop.clone()));
        // The kubelet has no client certificate.
        endpoints = http::Endpoints::probes(health);
    }
    let server = tokio::spawn(http::serve(listener, endpoints, stop.clone()));

    let instance = pod_name.clone().unwrap_or_else(host_name);
    let recorder = events::Recorder::start(client.clone(), instance.clone(), None, metrics.events_dropped.clone());
    let shutdown = CancellationToken::new();
    let adoption = Duration::from_secs(adoption_seconds.into());
    let context =
        Context { client, namespace, pod_name, load_balancer_class, adoption, fence, metrics, recorder, shutdown };
    let outcome = replica::run(context, instance, &started, stop).await;
    stop.cancel();
    let _ = server.await;
    if let Err(error) = &outcome {
        tracing::error!(error = chain(error.as_ref()), "the operator is exiting");
    }
    outcome
}

fn host_name() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let name = name.trim();
    if name.is_empty() { FALLBACK_NAME.to_owned() } else { name.to_owned() }
}
