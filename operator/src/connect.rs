//! Creates the Kubernetes client, from a kubeconfig or from the pod's service account.

use crate::leader::Fence;
use anyhow::{Context as _, anyhow};
use api_client::Timeouts;
use http::{HeaderMap, StatusCode, header};
use kube::Client;
use kube::config::{InferConfigError, KubeconfigError};
use std::error::Error as _;
use std::time::Duration;

/// The pause after HTTP 429 without a `Retry-After` header, and the shortest pause.
const MIN_RETRY_AFTER: Duration = Duration::from_secs(1);
const MAX_RETRY_AFTER: Duration = Duration::from_secs(30);

pub(crate) async fn client() -> anyhow::Result<Client> {
    let config =
        kube::Config::infer().await.map_err(|error| anyhow!("finding the API server: {}", describe(&error)))?;
    tracing::info!(server = %config.cluster_url, "using API server");
    api_client::new(config, Timeouts::IN_CLUSTER).context("creating the Kubernetes client")
}

/// Wraps a client so that `fence` delays all writes after any response with HTTP 429.
pub(crate) fn throttled(client: Client, fence: Fence) -> Client {
    let namespace = client.default_namespace().to_owned();
    let send = move |request| {
        let (client, fence) = (client.clone(), fence.clone());
        async move {
            let response = client.send(request).await?;
            if response.status() == StatusCode::TOO_MANY_REQUESTS {
                fence.throttle(retry_after(response.headers()));
            }
            kube::Result::<_>::Ok(response)
        }
    };
    Client::new(tower::service_fn(send), namespace)
}

fn retry_after(headers: &HeaderMap) -> Duration {
    let asked = headers.get(header::RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
    asked.map_or(MIN_RETRY_AFTER, Duration::from_secs).clamp(MIN_RETRY_AFTER, MAX_RETRY_AFTER)
}

fn describe(error: &InferConfigError) -> String {
    match error.source().and_then(|source| source.downcast_ref()) {
        Some(error @ KubeconfigError::Parse(_)) => {
            format!("KUBECONFIG or ~/.kube/config: {}", api_client::redact(error))
        }
        _ => error.to_string(),
    }
}
