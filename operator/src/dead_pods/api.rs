//! The requests for pods. The operator's only permission for them is `patch` on `pods/status`.

use crate::connect::reason;
use crate::watch::Slim;
use crds::names::field_manager;
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SelfSubjectAccessReview, SelfSubjectAccessReviewSpec};
use k8s_openapi::api::core::v1 as core;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::api::{ApiResource, Patch, PatchParams, PostParams};
use kube::{Api, Client};
use operator_core::dead_pods::{Pod, PodRef, REASON};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::timeout;

/// The timeout of each request. The API server may have been on the dead node, and a retry may reach another.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("the pod does not exist")]
    NotFound,
    /// Usually another replica has marked the pod first.
    #[error("the pod has changed")]
    Conflict,
    #[error("the API server did not answer within {} s", TIMEOUT.as_secs())]
    Timeout,
    #[error("{}", reason(.0))]
    Other(Box<kube::Error>),
}

/// Reads a pod through the dry run of an empty patch, which needs no further permission.
pub(super) async fn read(client: &Client, pod: &PodRef) -> Result<Pod, Error> {
    patch(client, pod, &json!({}), PatchParams::default().dry_run()).await
}

/// Sets `Ready` to False, unless the pod has changed since it was read.
pub(super) async fn mark(client: &Client, pod: &Pod) -> Result<(), Error> {
    let ready = json!({
        "type": "Ready",
        "status": "False",
        "reason": REASON,
        "message": message(pod),
        "lastTransitionTime": Time(Timestamp::now()),
    });
    let change = json!({"metadata": {"resourceVersion": pod.version}, "status": {"conditions": [ready]}});
    patch(client, &pod.id, &change, PatchParams::default()).await.map(drop)
}

/// The message of the condition and of the event.
pub(super) fn message(pod: &Pod) -> String {
    format!("lbstack's speakers declared node {} dead, and its kubelet's port is silent", pod.node)
}

/// Whether the operator may patch the status of pods in all namespaces.
pub(super) async fn is_permitted(client: &Client) -> Result<bool, Error> {
    let attributes = ResourceAttributes {
        verb: Some("patch".to_owned()),
        resource: Some("pods".to_owned()),
        subresource: Some("status".to_owned()),
        ..ResourceAttributes::default()
    };
    let spec = SelfSubjectAccessReviewSpec { resource_attributes: Some(attributes), non_resource_attributes: None };
    let review = SelfSubjectAccessReview { spec, ..SelfSubjectAccessReview::default() };
    let review = send(Api::all(client.clone()).create(&PostParams::default(), &review)).await?;
    Ok(review.status.is_some_and(|status| status.allowed))
}

async fn patch(client: &Client, pod: &PodRef, change: &Value, params: PatchParams) -> Result<Pod, Error> {
    let api = Api::<Slim>::namespaced_with(client.clone(), &pod.namespace, &ApiResource::erase::<core::Pod>(&()));
    let params = PatchParams { field_manager: Some(field_manager::OPERATOR_STATUS.to_owned()), ..params };
    let patched = send(api.patch_status(&pod.name, &params, &Patch::Strategic(change))).await?;
    Ok(Pod::read(&json!(patched)))
}

async fn send<T>(request: impl Future<Output = kube::Result<T>>) -> Result<T, Error> {
    match timeout(TIMEOUT, request).await.map_err(|_elapsed| Error::Timeout)? {
        Ok(response) => Ok(response),
        Err(kube::Error::Api(status)) if status.code == 404 => Err(Error::NotFound),
        Err(kube::Error::Api(status)) if status.code == 409 => Err(Error::Conflict),
        Err(error) => Err(Error::Other(Box::new(error))),
    }
}
