//! Sends the core's requests to the API server. Every write goes through the fence, including dry runs.

use crate::context::Context;
use crate::leader::FenceError;
use crate::watch::Slim;
use api_client::error::chain;
use crds::names::{field_manager, object};
use k8s_openapi::ByteString;
use kube::api::{
    ApiResource, DeleteParams, DynamicObject, GroupVersionKind, ListParams, Patch, PatchParams, PostParams,
    Preconditions,
};
use kube::core::PartialObjectMeta;
use kube::{Api, Client, Resource};
use operator_core::operator::{Caller, Failure, Input, Request, Response, Target, Verb};
use rand::Rng as _;
use runtime::telemetry::TRACED;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::fmt::Debug;
use std::time::Duration;
use tokio::time::timeout;
use tracing::{Instrument as _, Span, info_span};

/// The longest time that an optional read may hold up a reconcile.
const OPTIONAL_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) async fn send(context: Context, caller: Caller, request: Box<Request>, parent: Span) -> Input {
    let response = if request.is_write() {
        write(&context, caller, &request, &parent).await
    } else if request.is_optional {
        let response = timeout(OPTIONAL_TIMEOUT, call(&context.client, &request)).await;
        response.unwrap_or_else(|_| Err(Failure::new(&request, FenceError::TimedOut)))
    } else {
        call(&context.client, &request).await
    };
    Input::Response(caller, response)
}

async fn write(context: &Context, caller: Caller, request: &Request, parent: &Span) -> Response {
    let call = call(&context.client, request);
    let passed = match caller {
        // They record earlier changes, so they may still be written during shutdown.
        Caller::Ledger | Caller::History => context.fence.report(call).await,
        Caller::Paths | Caller::Speakers | Caller::StaleSpeakers => context.fence.send(call).await,
        Caller::Stack => {
            let span = info_span!(target: TRACED, parent: parent, "write", what = request.to_string());
            let passed = context.fence.send(call).instrument(span).await;
            if !matches!(passed, Err(FenceError::NotLeading)) {
                context.metrics.stack.updates.inc();
                context.metrics.stack.update_errors.inc_by(u64::from(!matches!(passed, Ok(Ok(_)))));
            }
            passed
        }
    };
    passed.unwrap_or_else(|error| Err(Failure::new(request, error)))
}

async fn call(client: &Client, request: &Request) -> Response {
    let result = if request.is_metadata_only {
        call_as::<Slim<PartialObjectMeta<DynamicObject>>>(client, request).await
    } else if let Verb::List(_) = request.verb {
        call_as::<Slim>(client, request).await
    } else {
        // The managers of an object's fields decide who owns it, so they must stay.
        call_as::<DynamicObject>(client, request).await
    };
    let object = result.map_err(|error| {
        let status = if let kube::Error::Api(status) = &error { Some(status.clone()) } else { None };
        Failure { status, ..Failure::new(request, chain(&error)) }
    })?;
    Ok(if request.is_metadata_only && object.is_object() { json!({"metadata": object["metadata"]}) } else { object })
}

async fn create(client: &Client, request: &Request, object: &Value) -> kube::Result<Value> {
    let mut object = object.clone();
    if let Verb::CreateWithKey(_) = request.verb {
        let mut key = [0_u8; 32];
        rand::rng().fill_bytes(&mut key);
        object["data"] = json!({object::MEMBERSHIP_KEY: ByteString(key.to_vec())});
    }
    let object: DynamicObject = serde_json::from_value(object).map_err(kube::Error::SerdeError)?;
    let params = PostParams { field_manager: Some(field_manager::OPERATOR.to_owned()), ..PostParams::default() };
    Ok(json!(api(client, &request.target).create(&params, &object).await?))
}

async fn call_as<K>(client: &Client, request: &Request) -> kube::Result<Value>
where
    K: Resource<DynamicType = ApiResource, Scope = kube::core::DynamicResourceScope>,
    K: Clone + Debug + DeserializeOwned + Serialize,
{
    let (api, name) = (api::<K>(client, &request.target), request.target.name.as_str());
    let apply = |manager| PatchParams::apply(manager).force();
    let merge = |manager: &str| PatchParams { field_manager: Some(manager.to_owned()), ..PatchParams::default() };
    Ok(match &request.verb {
        Verb::Get => json!(api.get_opt(name).await?),
        Verb::List(selectors) => {
            let params = ListParams::default().labels(&selectors.labels).fields(&selectors.fields);
            json!(api.list(&if request.is_optional { params.match_any() } else { params }).await?.items)
        }
        Verb::DryRun(object) => {
            json!(api.patch(name, &apply(field_manager::OPERATOR).dry_run(), &Patch::Apply(object)).await?)
        }
        Verb::Apply(object) => json!(api.patch(name, &apply(field_manager::OPERATOR), &Patch::Apply(object)).await?),
        Verb::Merge(manager, patch) => json!(api.patch(name, &merge(manager), &Patch::Merge(patch)).await?),
        Verb::ApplyStatus(object) => {
            json!(api.patch_status(name, &apply(field_manager::OPERATOR_STATUS), &Patch::Apply(object)).await?)
        }
        Verb::MergeStatus(patch) => {
            json!(api.patch_status(name, &merge(field_manager::OPERATOR_STATUS), &Patch::Merge(patch)).await?)
        }
        Verb::Delete { uid, version } => {
            let preconditions = Preconditions { uid: uid.clone(), resource_version: version.clone() };
            api.delete(name, &DeleteParams::background().preconditions(preconditions)).await?;
            Value::Null
        }
        Verb::Create(object) | Verb::CreateWithKey(object) | Verb::Review(object) => {
            create(client, request, object).await?
        }
    })
}

/// The API of a target's kind and namespace.
pub(crate) fn api<K>(client: &Client, target: &Target) -> Api<K>
where
    K: Resource<DynamicType = ApiResource, Scope = kube::core::DynamicResourceScope>,
{
    let (group, version) = target.api_version.split_once('/').unwrap_or(("", &target.api_version));
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, &target.kind));
    if target.namespace.is_empty() {
        Api::all_with(client.clone(), &resource)
    } else {
        Api::namespaced_with(client.clone(), &target.namespace, &resource)
    }
}

#[cfg(test)]
mod tests;
