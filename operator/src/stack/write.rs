//! All writes of the stack controller: server-side apply, creation of the membership key, deletion and statuses.
//!
//! Every request goes through the fence, including dry runs.

use crate::context::Context;
use crate::leader::FenceError;
use crate::stack::watch::resource_of;
use api_client::error::chain;
use crds::names::{field_manager, object};
use k8s_openapi::ByteString;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::Api;
use kube::api::{ApiResource, DeleteParams, DynamicObject, Patch, PatchParams, PostParams, Preconditions};
use operator_core::stack::children::custom_resources;
use operator_core::stack::object::{Child, Kind, ObjectId};
use rand::Rng as _;
use serde_json::{Value, json};
use std::future::Future;
use tracing::Instrument as _;

/// A failed write. Each variant holds a description of the attempted action.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WriteError {
    #[error("{0}: {1}")]
    Fence(String, FenceError),
    #[error("{what}: {}", chain(source))]
    Api { what: String, source: Box<kube::Error> },
}

impl WriteError {
    /// The API server's response, if there is one.
    fn answer(&self) -> Option<&kube::core::Status> {
        if let Self::Api { source, .. } = self
            && let kube::Error::Api(status) = &**source
        {
            return Some(status);
        }
        None
    }

    /// Whether the object is invalid or an admission policy denies it, so that a quick retry is pointless.
    ///
    /// A missing RBAC permission may be granted later, but it has the same code as many denials. Kubernetes has no
    /// field that tells them apart, so this matches the API server's own wording for webhooks and admission policies.
    pub(crate) fn is_refusal(&self) -> bool {
        let is_denial = |message: &str| message.contains("denied the request") || message.contains("denied request");
        self.answer().is_some_and(|it| [400, 422].contains(&it.code) || (it.code == 403 && is_denial(&it.message)))
    }

    /// What is wrong with each field of an object that its schema refuses. `None` for any other error.
    pub(crate) fn violations(&self) -> Option<String> {
        let status = self.answer().filter(|it| it.code == 422)?;
        let causes = status.details.iter().flat_map(|details| &details.causes);
        Some(
            Vec::from_iter(causes.map(|cause| format!("{}: {}", cause.field, crds::quote::within(&cause.message))))
                .join("; "),
        )
    }

    /// Whether the object or its kind does not exist.
    pub(crate) fn is_not_found(&self) -> bool {
        self.answer().is_some_and(|it| it.code == 404)
    }
}

pub(crate) struct Writer {
    context: Context,
}

impl Writer {
    pub(crate) fn new(context: Context) -> Self {
        Self { context }
    }

    fn api(&self, id: &ObjectId) -> Api<DynamicObject> {
        let resource = resource_of(id.kind);
        if id.kind.is_namespaced() {
            Api::namespaced_with(self.context.client.clone(), &id.namespace, &resource)
        } else {
            Api::all_with(self.context.client.clone(), &resource)
        }
    }

    /// Applies a child and returns the resulting object.
    pub(crate) async fn apply(&self, child: &Child) -> Result<Value, WriteError> {
        let params = PatchParams::apply(field_manager::OPERATOR).force();
        let what = format!("applying {}", child.id);
        self.patch(&child.id, params, &Patch::Apply(&child.object), what).await
    }

    /// Returns the object that [`Self::apply`] would produce.
    pub(crate) async fn dry_run(&self, child: &Child) -> Result<Value, WriteError> {
        let params = PatchParams::apply(field_manager::OPERATOR).force().dry_run();
        let what = format!("dry-running {}", child.id);
        self.patch(&child.id, params, &Patch::Apply(&child.object), what).await
    }

    /// Removes our ownership marks from an object that someone else now manages.
    pub(crate) async fn give_up(&self, id: &ObjectId) -> Result<Value, WriteError> {
        let what = format!("releasing {id}");
        let read = self.api(id).get(&id.name).await;
        let found = read.map_err(|source| WriteError::Api { what: what.clone(), source: Box::new(source) })?;
        let patch = custom_resources::giving_up(&json!(found));
        let params = PatchParams { field_manager: Some(field_manager::OPERATOR.to_owned()), ..PatchParams::default() };
        self.patch(id, params, &Patch::Merge(&patch), what).await
    }

    async fn patch(
        &self,
        id: &ObjectId,
        params: PatchParams,
        patch: &Patch<&Value>,
        what: String,
    ) -> Result<Value, WriteError> {
        let api = self.api(id);
        let written = self.write(what, api.patch(&id.name, &params, patch)).await?;
        // The response for the membership Secret holds the key.
        Ok(if id.is_membership_secret() { json!({"metadata": written.metadata}) } else { json!(written) })
    }

    /// Creates the membership Secret with a new random key. The key goes into this request and nowhere else.
    pub(crate) async fn create_secret(&self, child: &Child) -> Result<Value, WriteError> {
        let mut key = [0_u8; 32];
        rand::rng().fill_bytes(&mut key);
        let mut wanted = child.object.clone();
        wanted["data"] = json!({object::MEMBERSHIP_KEY: ByteString(key.to_vec())});
        let params = PostParams { field_manager: Some(field_manager::OPERATOR.to_owned()), ..PostParams::default() };
        let api: Api<DynamicObject> = self.api(&child.id);
        // This cannot fail, because a `DynamicObject` accepts any object.
        let secret: DynamicObject =
            serde_json::from_value(wanted).unwrap_or_else(|_| DynamicObject::new("", &resource_of(Kind::Secret)));
        let made = self.write(format!("creating {}", child.id), api.create(&params, &secret)).await?;
        Ok(json!({"metadata": made.metadata}))
    }

    /// Creates a CRD unless one of its name exists.
    pub(crate) async fn create_crd(&self, crd: &CustomResourceDefinition) -> Result<(), WriteError> {
        let api = Api::<CustomResourceDefinition>::all(self.context.client.clone());
        let params = PostParams { field_manager: Some(field_manager::OPERATOR.to_owned()), ..PostParams::default() };
        let what = format!("creating CustomResourceDefinition {}", crd.metadata.name.as_deref().unwrap_or_default());
        match self.write(what, api.create(&params, crd)).await {
            Err(error) if error.answer().is_none_or(|it| it.code != 409) => Err(error),
            _ => Ok(()),
        }
    }

    /// Merges fields into the status of another product's object. Unlike an apply, this drops the fields that its CRD
    /// lacks.
    pub(crate) async fn merge_status(
        &self,
        resource: &ApiResource,
        name: &str,
        status: &Value,
    ) -> Result<(), WriteError> {
        let api: Api<DynamicObject> =
            Api::namespaced_with(self.context.client.clone(), &self.context.namespace, resource);
        let params =
            PatchParams { field_manager: Some(field_manager::OPERATOR_STATUS.to_owned()), ..PatchParams::default() };
        let what = format!("writing the status of {}.{} {name}", resource.kind, resource.group);
        self.write(what, api.patch_status(name, &params, &Patch::Merge(json!({"status": status})))).await.map(drop)
    }

    /// Deletes the object with the UID of `seen`. A configuration object, which users may edit, must also be unchanged.
    /// The object may outlast the response.
    pub(crate) async fn delete(&self, id: &ObjectId, seen: &Value) -> Result<(), WriteError> {
        let text = |field: &str| seen["metadata"][field].as_str().map(str::to_owned);
        let resource_version = text("resourceVersion").filter(|_| id.kind.is_configuration());
        let preconditions = Preconditions { uid: text("uid"), resource_version };
        let params = DeleteParams::background().preconditions(preconditions);
        let api = self.api(id);
        match self.write(format!("removing {id}"), api.delete(&id.name, &params)).await {
            Ok(_) => Ok(()),
            Err(error) if error.is_not_found() => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Replaces the status of a stack or configuration object.
    pub(crate) async fn status(
        &self,
        resource: &ApiResource,
        object: &Value,
        status: &Value,
    ) -> Result<Value, WriteError> {
        let metadata = &object["metadata"];
        let name = metadata["name"].as_str().unwrap_or_default();
        let namespace = metadata["namespace"].as_str().unwrap_or_default();
        let api: Api<DynamicObject> = Api::namespaced_with(self.context.client.clone(), namespace, resource);
        // The UID keeps a recreated object from getting the status of its predecessor.
        let patch = json!({
            "apiVersion": resource.api_version,
            "kind": resource.kind,
            "metadata": {"name": name, "uid": metadata["uid"]},
            "status": status,
        });
        let params = PatchParams::apply(field_manager::OPERATOR_STATUS).force();
        let what = format!("writing the status of {} {name}", resource.kind);
        let written = self.write(what, api.patch_status(name, &params, &Patch::Apply(&patch))).await?;
        Ok(json!(written))
    }

    async fn write<T>(&self, what: String, request: impl Future<Output = kube::Result<T>>) -> Result<T, WriteError> {
        let span = tracing::info_span!(target: runtime::telemetry::TRACED, "write", what);
        let answer = match self.context.fence.send(request).instrument(span).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(error)) => Err(WriteError::Api { what, source: Box::new(error) }),
            Err(FenceError::NotLeading) => return Err(WriteError::Fence(what, FenceError::NotLeading)),
            Err(FenceError::TimedOut) => Err(WriteError::Fence(what, FenceError::TimedOut)),
        };
        let metrics = &self.context.metrics.stack;
        metrics.updates.inc();
        if answer.is_err() {
            metrics.update_errors.inc();
        }
        answer
    }
}
