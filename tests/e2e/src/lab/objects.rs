//! What `kubectl get … -o json` and `kubectl apply --server-side` do, done by this process.
//!
//! Why: who waits for something looks every 50 ms, and a kubectl for each look would keep one of the machine's processors busy that the lab needs.
//! Rule: arguments and manifests are kubectl's, and so are the answers: managed fields only on request, lists whose items say what they are.
//! Not here: what users type and see ([`super::Lab::kubectl`]).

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

use crate::kubectl::FIELD_MANAGER;
use crate::wait::{GENEROUS, POLL};

/// Where each kind of object is found, by every word that kubectl knows for it. Learnt from the API server when a word is new.
#[derive(Debug, Default)]
pub(super) struct Catalogue(Mutex<BTreeMap<String, Place>>);

/// Where the objects of a kind are.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Place {
    /// `/api/v1` or `/apis/GROUP/VERSION`.
    root: String,
    plural: String,
    namespaced: bool,
}

/// What is asked for.
#[derive(Debug, Default, PartialEq, Eq)]
struct Query<'a> {
    kind: &'a str,
    name: Option<&'a str>,
    scope: Scope<'a>,
    /// As in a URL.
    selectors: Vec<String>,
    managed_fields: bool,
}

/// In which namespaces.
#[derive(Debug, Default, PartialEq, Eq)]
enum Scope<'a> {
    #[default]
    Unsaid,
    One(&'a str),
    All,
}

impl Catalogue {
    /// The object or list that `kubectl get` with these arguments shows.
    ///
    /// # Errors
    /// There is none, the API server does not answer, or an argument is not known here.
    pub(super) async fn get(&self, client: &kube::Client, arguments: &[&str]) -> Result<Value> {
        let line = || format!("kubectl get {}", arguments.join(" "));
        let query = Query::parse(arguments).with_context(line)?;
        let place = self.place(client, query.kind).await.with_context(line)?;
        let request = Request::get(query.path(&place)).body(Vec::new()).with_context(line)?;
        let mut shown: Value = client.request(request).await.with_context(line)?;
        complete(&mut shown, query.managed_fields);
        Ok(shown)
    }

    /// Applies each object of a text, in their order, as its own.
    ///
    /// # Errors
    /// The text is no manifest, or the API server refuses an object; what stands before it is applied.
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
        let place = self.place(client, &format!("{version}/{kind}")).await?;
        let metadata = &object["metadata"];
        if kind == "Namespace" {
            wait_until_free(client, metadata["name"].as_str().unwrap_or_default()).await?;
        }
        let scope = metadata["namespace"].as_str().map_or(Scope::Unsaid, Scope::One);
        let selectors = vec![format!("fieldManager={FIELD_MANAGER}"), "force=true".to_owned()];
        let query = Query { name: metadata["name"].as_str(), scope, selectors, ..Query::default() };
        let request = Request::patch(query.path(&place)).header("content-type", "application/apply-patch+yaml");
        client.request::<Value>(request.body(serde_json::to_vec(object)?)?).await?;
        Ok(())
    }

    async fn place(&self, client: &kube::Client, kind: &str) -> Result<Place> {
        let word = kind.to_lowercase();
        if let Some(place) = self.known(&word) {
            return Ok(place);
        }
        self.learn(&client.list_core_api_resources("v1").await?, "/api");
        for group in client.list_api_groups().await?.groups {
            let version = group.preferred_version.context("a group without a preferred version")?.group_version;
            // A group whose server is gone must not hide the others.
            if let Ok(resources) = client.list_api_group_resources(&version).await {
                self.learn(&resources, "/apis");
            }
        }
        self.known(&word).with_context(|| format!("the server doesn't have a resource type \"{kind}\""))
    }

    fn known(&self, kind: &str) -> Option<Place> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(kind).cloned()
    }

    /// The first to use a word keeps it, as with kubectl.
    fn learn(&self, list: &APIResourceList, prefix: &str) {
        let mut places = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for resource in list.resources.iter().filter(|resource| !resource.name.contains('/')) {
            let place = Place {
                root: format!("{prefix}/{}", list.group_version),
                plural: resource.name.clone(),
                namespaced: resource.namespaced,
            };
            for word in words(resource, &list.group_version) {
                places.entry(word.to_lowercase()).or_insert_with(|| place.clone());
            }
        }
    }
}

/// See [`super::Lab::remove_namespace`].
pub(super) async fn remove_namespace(client: &kube::Client, name: &str) -> Result<()> {
    let (services, namespaces) =
        (Api::<Service>::namespaced(client.clone(), name), Api::<Namespace>::all(client.clone()));
    let (now, all) = (DeleteParams::default(), ListParams::default());
    // The API server ends any request after a minute, in which a slow machine does not delete thousands.
    const AT_ONCE: usize = 200;
    for service in services.list_metadata(&all).await?.iter().skip(AT_ONCE) {
        gone(services.delete(&service.name_any(), &now).await)?;
    }
    services.delete_collection(&now, &all).await?;
    gone(namespaces.delete(name, &now).await)
}

/// What was not there to be deleted is gone as well.
fn gone<T>(deletion: kube::Result<T>) -> Result<()> {
    match deletion {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        outcome => outcome.map(drop).map_err(Into::into),
    }
}

/// A namespace that is being deleted takes nothing new; another of its name can be made when it is gone.
async fn wait_until_free(client: &kube::Client, name: &str) -> Result<()> {
    let namespaces: Api<Namespace> = Api::all(client.clone());
    let leaves = |namespace: Option<Namespace>| namespace.is_some_and(|it| it.metadata.deletion_timestamp.is_some());
    let began = Instant::now();
    while leaves(namespaces.get_opt(name).await?) {
        ensure!(began.elapsed() < GENEROUS, "the namespace {name} of before is still being deleted");
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}

/// `pods`, `pod`, `po`; with a group `deployment.apps`; and what a manifest says, `apps/v1/Deployment`.
fn words(resource: &APIResource, version: &str) -> impl Iterator<Item = String> {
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
                _ if argument.starts_with('-') => bail!("{argument} is not known here"),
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

    fn path(&self, place: &Place) -> String {
        let namespace = match self.scope {
            Scope::One(namespace) if place.namespaced => format!("/namespaces/{namespace}"),
            Scope::Unsaid if place.namespaced => "/namespaces/default".to_owned(),
            Scope::One(_) | Scope::Unsaid | Scope::All => String::new(),
        };
        let name = self.name.map(|name| format!("/{name}")).unwrap_or_default();
        format!("{}{namespace}/{}{name}?{}", place.root, place.plural, self.selectors.join("&"))
    }
}

/// Adds and takes away what kubectl does.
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
