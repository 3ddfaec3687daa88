//! Startup checks: a supported Kubernetes version, the operator's namespace, and the stack's CRD.
//!
//! Each failure names its fix, before something else fails with a confusing error. An old version or a missing
//! namespace ends the process. The operator waits for an unreachable API server, and for the CRD, which may be applied
//! later in the same commit. The stack controller installs the other CRDs.

use crate::log_limit::LogLimit;
use anyhow::{anyhow, bail};
use api_client::error::chain;
use crds::schema;
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use k8s_openapi::apimachinery::pkg::version::Info;
use kube::Api;
use operator_core::stack::children::custom_resources::APPLY_STACK_CRD;
use std::time::Duration;
use tokio::time::sleep;

/// Oldest Kubernetes that accepts our CRDs: 1.30 lacks CEL's address functions, and 1.31 finds a rule too costly.
const OLDEST_KUBERNETES: (u32, u32) = (1, 32);
const POLL_PERIOD: Duration = Duration::from_secs(1);

/// Fails if Kubernetes is too old for our CRDs and policies, or if the namespace does not exist.
pub(crate) async fn check(client: &kube::Client, namespace: &str) -> anyhow::Result<()> {
    let info = retry(|| client.apiserver_version()).await;
    let info = info.map_err(|error| anyhow!("asking the API server for its version: {}", chain(&error)))?;
    ensure_supported(&info)?;
    check_namespace(client, namespace).await
}

/// Checks the version of an API server.
///
/// # Errors
/// If it is too old for lbstack.
pub fn ensure_supported(info: &Info) -> anyhow::Result<()> {
    let number = |text: &str| text.trim_end_matches(|c: char| !c.is_ascii_digit()).parse::<u32>().unwrap_or_default();
    let found = (number(&info.major), number(&info.minor));
    if found < OLDEST_KUBERNETES {
        let (major, minor) = OLDEST_KUBERNETES;
        bail!(
            "Kubernetes {} is too old: lbstack needs {major}.{minor} or newer; upgrade the cluster first",
            info.git_version
        );
    }
    Ok(())
}

async fn check_namespace(client: &kube::Client, namespace: &str) -> anyhow::Result<()> {
    let api = Api::<Namespace>::all(client.clone());
    match retry(|| api.get_opt(namespace)).await {
        Ok(Some(_)) => Ok(()),
        Ok(None) => bail!(
            "namespace {namespace} does not exist; create it (kubectl create namespace {namespace}) or set another \
             with --namespace or POD_NAMESPACE"
        ),
        // The operator can run without permission to read Namespaces. If it is missing, the Lease fails later.
        Err(kube::Error::Api(status)) if status.code == 403 => Ok(()),
        Err(error) => Err(anyhow!("reading namespace {namespace}: {}", chain(&error))),
    }
}

/// Retries until the API server answers. Exiting during a long outage would put the pod into a growing restart backoff.
async fn retry<T>(request: impl AsyncFn() -> kube::Result<T>) -> kube::Result<T> {
    let mut log_limit = LogLimit::default();
    loop {
        match request().await {
            Err(error) if is_transient(&error) => {
                if log_limit.allows() {
                    tracing::warn!(error = chain(&error), "cannot reach the API server; retrying");
                }
                sleep(POLL_PERIOD).await;
            }
            answer => return answer,
        }
    }
}

fn is_transient(error: &kube::Error) -> bool {
    if let kube::Error::Api(status) = error {
        return [429, 500, 502, 503, 504].contains(&status.code);
    }
    matches!(error, kube::Error::Service(_) | kube::Error::HyperError(_))
}

/// Waits until the stack's CRD exists. It owns every object that the operator creates.
pub(crate) async fn stack_crd(client: &kube::Client) {
    let api: Api<CustomResourceDefinition> = Api::all(client.clone());
    let name = schema::stack_crd_name();
    let mut log_limit = LogLimit::default();
    loop {
        match api.get_metadata_opt(&name).await {
            Ok(None) if log_limit.allows() => {
                tracing::warn!("CustomResourceDefinition {name} does not exist; waiting for it; {APPLY_STACK_CRD}");
            }
            Ok(None) => {}
            Ok(Some(_)) => return,
            // The stack controller reports missing permissions.
            Err(kube::Error::Api(status)) if status.code == 403 => return,
            Err(error) if log_limit.allows() => {
                tracing::warn!(error = chain(&error), "cannot read CustomResourceDefinition {name}; retrying");
            }
            Err(_) => {}
        }
        sleep(POLL_PERIOD).await;
    }
}

#[cfg(test)]
mod tests;
