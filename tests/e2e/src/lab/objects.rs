//! In-process versions of `kubectl get -o json` and `kubectl apply --server-side`.
//!
//! Tests poll every 50 ms, and starting kubectl that often would occupy a CPU. Arguments and results match kubectl's:
//! managed fields appear only on request, and list items have `kind` and `apiVersion`. For commands that users type,
//! use [`super::Lab::kubectl`].

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use hyper::Request;
use k8s_openapi::api::core::v1::{Namespace, Service};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{APIResource, APIResourceList};
use kube::api::{DeleteParams, ListParams};
use kube::{Api, ResourceExt};
use serde_json::Value;

use crate::cluster::kubectl::FIELD_MANAGER;
use crate::wait::{DEFAULT_TIMEOUT, POLL};

/// A discovery cache that maps every name of a kind to its API resource. An unknown name refreshes it.
#[derive(Debug, Default)]
pub(super) struct Catalogue(Mutex<BTreeMap<String, Resource>>);

/// The API location of a kind.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Resource {
    /// `/api/v1` or `/apis/GROUP/VERSION`.
    root: String,
    plural: String,
    namespaced: bool,
}

/// The parsed arguments of a request.
#[derive(Debug, Default, PartialEq, Eq)]
struct Query<'a> {
    kind: &'a str,
    name: Option<&'a str>,
    scope: Scope<'a>,
    /// URL query parameters.
    selectors: Vec<String>,
    managed_fields: bool,
}

/// The namespaces that a request covers.
#[derive(Debug, Default, PartialEq, Eq)]
enum Scope<'a> {
    #[default]
    Unspecified,
    One(&'a str),
    All,
}

impl Catalogue {
    /// Returns the object or list that `kubectl get` would show for these arguments.
    ///
    /// # Errors
    /// The object does not exist, the request fails, or an argument is not supported.
    pub(super) async fn get(&self, client: &kube::Client, arguments: &[&str]) -> Result<Value> {
        let line = || format!("kubectl get {}", arguments.join(" "));
        let query = Query::parse(arguments).with_context(line)?;
        let resource = self.resource(client, query.kind).await.with_context(line)?;
        let request = Request::get(query.path(&resource)).body(Vec::new()).with_context(line)?;
        let mut shown: Value = client.request(request).await.with_context(line)?;
        complete(&mut shown, query.managed_fields);
        Ok(shown)
    }

    /// Applies each object in `manifests`, in order.
    ///
    /// # Errors
    /// The text is not a valid manifest, or the API server rejects an object. Earlier objects stay applied.
    pub(super) async fn apply(&self, client: &kube::Client, manifests: &str) -> Result<()> {
        let objects: Vec<Value> = serde_yaml::from_multiple(manifests).context("reading manifests")?;
        for object in objects.iter().filter(|object| !object.is_null()) {
            self.apply_object(client, object).await.with_context(|| format!("applying {object}"))?;
        }
        Ok(())
    }

    async fn apply_object(&self, client: &kube::Client, object: &Value) -> Result<()> {
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let (version, kind) = (text(&object["apiVersion"]), text(&object["kind"]));
        let (version, kind) = (version.context("it has no apiVersion")?, kind.context("it has no kind")?);
        let resource = self.resource(client, &format!("{version}/{kind}")).await?;
        let metadata = &object["metadata"];
        if kind == "Namespace" {
            wait_until_free(client, metadata["name"].as_str().unwrap_or_default()).await?;
        }
        let scope = metadata["namespace"].as_str().map_or(Scope::Unspecified, Scope::One);
        let selectors = vec![format!("fieldManager={FIELD_MANAGER}"), "force=true".to_owned()];
        let query = Query { name: metadata["name"].as_str(), scope, selectors, ..Query::default() };
        let request = Request::patch(query.path(&resource)).header("content-type", "application/apply-patch+yaml");
        client.request::<Value>(request.body(serde_json::to_vec(object)?)?).await?;
        Ok(())
    }

    async fn resource(&self, client: &kube::Client, kind: &str) -> Result<Resource> {
        let alias = kind.to_lowercase();
        if let Some(resource) = self.known(&alias) {
            return Ok(resource);
        }
        self.learn(&client.list_core_api_resources("v1").await?, "/api");
        // A group lists its preferred version first, but that may lack some of its kinds.
        for version in client.list_api_groups().await?.groups.into_iter().flat_map(|group| group.versions) {
            // An unavailable API group must not hide the others.
            if let Ok(resources) = client.list_api_group_resources(&version.group_version).await {
                self.learn(&resources, "/apis");
            }
        }
        self.known(&alias).with_context(|| format!("the server doesn't have a resource type \"{kind}\""))
    }

    fn known(&self, kind: &str) -> Option<Resource> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(kind).cloned()
    }

    /// Adds resources to the cache. As in kubectl, the first resource with a given name wins.
    fn learn(&self, list: &APIResourceList, prefix: &str) {
        let mut resources = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for listed in list.resources.iter().filter(|listed| !listed.name.contains('/')) {
            let resource = Resource {
                root: format!("{prefix}/{}", list.group_version),
                plural: listed.name.clone(),
                namespaced: listed.namespaced,
            };
            for alias in aliases(listed, &list.group_version) {
                resources.entry(alias.to_lowercase()).or_insert_with(|| resource.clone());
            }
        }
    }
}

/// See [`super::Lab::remove_namespace`].
pub(super) async fn remove_namespace(client: &kube::Client, name: &str) -> Result<()> {
    let (services, namespaces) =
        (Api::<Service>::namespaced(client.clone(), name), Api::<Namespace>::all(client.clone()));
    let (now, all) = (DeleteParams::default(), ListParams::default());
    // The API server times requests out after a minute, too soon for a slow machine to delete thousands of Services.
    const BATCH: usize = 200;
    for service in services.list_metadata(&all).await?.iter().skip(BATCH) {
        ignore_not_found(services.delete(&service.name_any(), &now).await)?;
    }
    services.delete_collection(&now, &all).await?;
    ignore_not_found(namespaces.delete(name, &now).await)
}

/// Treats 404 as a successful deletion.
pub(crate) fn ignore_not_found<T>(deletion: kube::Result<T>) -> Result<()> {
    match deletion {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        outcome => outcome.map(drop).map_err(Into::into),
    }
}

/// Waits until a terminating namespace of this name is gone, because it accepts no new objects.
async fn wait_until_free(client: &kube::Client, name: &str) -> Result<()> {
    let namespaces: Api<Namespace> = Api::all(client.clone());
    let is_terminating =
        |namespace: Option<Namespace>| namespace.is_some_and(|it| it.metadata.deletion_timestamp.is_some());
    let began = Instant::now();
    while is_terminating(namespaces.get_opt(name).await?) {
        ensure!(began.elapsed() < DEFAULT_TIMEOUT, "the previous namespace {name} is still terminating");
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}

/// Returns every name of a resource: `pods`, `pod`, `po`, `deployment.apps` and `apps/v1/Deployment`.
fn aliases(resource: &APIResource, version: &str) -> impl Iterator<Item = String> {
    let short = resource.short_names.iter().flatten().cloned();
    let kind = &resource.kind;
    let in_group = version.split_once('/').map(|(group, _)| format!("{kind}.{group}"));
    let plain = [resource.name.clone(), resource.singular_name.clone(), kind.clone(), format!("{version}/{kind}")];
    plain.into_iter().chain(in_group).chain(short)
}

impl<'a> Query<'a> {
    fn parse(arguments: &[&'a str]) -> Result<Self> {
        let mut query = Self::default();
        let mut arguments = arguments.iter().copied();
        while let Some(argument) = arguments.next() {
            let mut value = || arguments.next().with_context(|| format!("{argument} needs a value"));
            match argument {
                "-n" => query.scope = Scope::One(value()?),
                "-A" => query.scope = Scope::All,
                "-l" => query.selectors.push(format!("labelSelector={}", value()?)),
                "--show-managed-fields" => query.managed_fields = true,
                _ if argument.starts_with("--field-selector=") => {
                    query.selectors.push(argument.trim_start_matches("--").replacen(
                        "field-selector",
                        "fieldSelector",
                        1,
                    ));
                }
                _ if argument.starts_with('-') => bail!("{argument} is not supported"),
                _ if query.kind.is_empty() => {
                    let parts = argument.split_once('/');
                    (query.kind, query.name) = parts.map_or((argument, None), |(kind, name)| (kind, Some(name)));
                }
                _ => ensure!(query.name.replace(argument).is_none(), "one name at a time"),
            }
        }
        ensure!(!query.kind.is_empty(), "no kind is named");
        Ok(query)
    }

    fn path(&self, resource: &Resource) -> String {
        let namespace = match self.scope {
            Scope::One(namespace) if resource.namespaced => format!("/namespaces/{namespace}"),
            Scope::Unspecified if resource.namespaced => "/namespaces/default".to_owned(),
            Scope::One(_) | Scope::Unspecified | Scope::All => String::new(),
        };
        let name = self.name.map(|name| format!("/{name}")).unwrap_or_default();
        format!("{}{namespace}/{}{name}?{}", resource.root, resource.plural, self.selectors.join("&"))
    }
}

/// Adjusts a response as kubectl does: adds the type to list items, and removes managed fields unless requested.
fn complete(shown: &mut Value, managed_fields: bool) {
    let (kind, version) = (shown["kind"].clone(), shown["apiVersion"].clone());
    if let Some(items) = shown.get_mut("items").and_then(Value::as_array_mut) {
        let kind = kind.as_str().and_then(|kind| kind.strip_suffix("List")).unwrap_or_default();
        for item in items {
            item["kind"] = kind.into();
            item["apiVersion"] = version.clone();
            complete(item, managed_fields);
        }
    }
    if !managed_fields && let Some(metadata) = shown.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("managedFields");
    }
}

#[cfg(test)]
mod tests;
