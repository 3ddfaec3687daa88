//! Reads from Flux which commit the stack came from. Flux is optional, and nothing depends on the result.

use api_client::error::chain;
use kube::Api;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind};
use operator_core::stack::status::source::{FluxOwner, flux_owner};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::timeout;

/// The commit is only informational, so the reconcile continues without it after this time.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the Kustomization behind `owner`, or the HelmRelease itself if no Kustomization created it.
pub(crate) async fn kustomization(client: &kube::Client, owner: &FluxOwner) -> Option<Value> {
    let found = get(client, owner).await?;
    if owner.kind == "Kustomization" {
        return Some(found);
    }
    match flux_owner(&found).filter(|behind| behind.kind == "Kustomization") {
        Some(behind) => get(client, &behind).await,
        None => Some(found),
    }
}

async fn get(client: &kube::Client, owner: &FluxOwner) -> Option<Value> {
    let (group, version) = match owner.kind {
        "HelmRelease" => ("helm.toolkit.fluxcd.io", "v2"),
        _ => ("kustomize.toolkit.fluxcd.io", "v1"),
    };
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, owner.kind));
    let api: Api<DynamicObject> = Api::namespaced_with(client.clone(), &owner.namespace, &resource);
    match timeout(TIMEOUT, api.get_opt(&owner.name)).await {
        Ok(Ok(found)) => found.map(|object| json!(object)),
        Ok(Err(error)) => {
            tracing::debug!(
                kind = owner.kind,
                flux_owner = owner.name,
                error = chain(&error),
                "cannot read the stack's Flux owner"
            );
            None
        }
        Err(_) => None,
    }
}
