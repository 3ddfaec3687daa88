//! Reads the Flux objects that apply the stack, for its commit and for events. Flux is optional.

use api_client::error::chain;
use k8s_openapi::api::core::v1::ObjectReference;
use kube::Api;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind};
use operator_core::stack::status::source::{FluxOwner, flux_owner};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::timeout;

/// The commit is only informational, so the reconcile continues without it after this time.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The object of `owner`, followed by the Kustomization that applies it if it is a HelmRelease.
pub(crate) async fn owners(client: &kube::Client, owner: &FluxOwner) -> Option<Vec<Value>> {
    let found = get(client, owner).await?;
    match flux_owner(&found) {
        Some(behind) if owner.kind == "HelmRelease" && behind.kind == "Kustomization" => {
            Some(vec![found, get(client, &behind).await?])
        }
        _ => Some(vec![found]),
    }
}

/// One of those objects as the subject of an event.
pub(crate) fn reference(owner: &Value) -> ObjectReference {
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let metadata = &owner["metadata"];
    ObjectReference {
        api_version: text(&owner["apiVersion"]),
        kind: text(&owner["kind"]),
        namespace: text(&metadata["namespace"]),
        name: text(&metadata["name"]),
        uid: text(&metadata["uid"]),
        ..ObjectReference::default()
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
