//! Services without pods: an address is all that they are about. One at a time or many at once, ours or nobody's.
//!
//! Rule: what is nobody's ([`OTHER_CLASS`]) shows what the API server itself takes for the requests that an address costs.
//! Not here: waiting for what becomes of them.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use crds::names::annotation;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Api;
use kube::api::{ListParams, Patch, PatchParams, PostParams};
use serde_json::{Value, json};

use super::Platform;

/// A class of load balancers that nobody in the lab serves.
pub const OTHER_CLASS: &str = "example.org/other";

/// A Service of `type: LoadBalancer` without pods, with more in its spec and these annotations; it takes no ports of nodes.
#[must_use]
pub fn plain(spec: Value, annotations: &[(&str, &str)]) -> Value {
    let mut service = json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"annotations": annotations.iter().copied().collect::<std::collections::BTreeMap<_, _>>()},
        "spec": {
            "type": "LoadBalancer",
            "allocateLoadBalancerNodePorts": false,
            "ports": [{"port": 80}],
        },
    });
    if let (Some(all), Value::Object(more)) = (service["spec"].as_object_mut(), spec) {
        all.extend(more);
    }
    service
}

/// A Service to be created under another name.
///
/// # Errors
/// It is no Service.
pub fn typed(service: &Value, namespace: &str, name: &str) -> Result<Service> {
    let mut service: Service = serde_json::from_value(service.clone()).context("a Service")?;
    service.metadata.namespace = Some(namespace.to_owned());
    service.metadata.name = Some(name.to_owned());
    Ok(service)
}

/// A Service that asks for an address of this pool.
#[must_use]
pub fn of_pool(pool: &str) -> Value {
    plain(json!({}), &[(annotation::ADDRESS_POOL, pool)])
}

/// Creates so many Services of a pool that is to be named, so many requests at once.
///
/// # Errors
/// One is refused.
pub async fn create_many(
    client: kube::Client,
    (namespace, pool): (&str, &str),
    count: usize,
    at_once: usize,
) -> Result<()> {
    create_numbered(client, (namespace, &of_pool(pool)), count, at_once).await
}

/// Creates so many Services that are nobody's, so many requests at once.
///
/// # Errors
/// One is refused.
pub async fn create_bare(client: kube::Client, namespace: &str, count: usize, at_once: usize) -> Result<()> {
    create_numbered(client, (namespace, &bare()), count, at_once).await
}

/// Patches the status of each Service that [`create_bare`] made, so many requests at once.
///
/// # Errors
/// One is refused.
pub async fn patch_bare(client: kube::Client, namespace: &str, count: usize, at_once: usize) -> Result<()> {
    let (api, status) = (Api::<Service>::namespaced(client, namespace), status());
    let requests = (0..count).map(|number| {
        let (api, status) = (api.clone(), &status);
        async move {
            let patch = Patch::Strategic(status);
            api.patch_status(&numbered(number), &PatchParams::default(), &patch).await.map(drop)
        }
    });
    stream::iter(requests).buffer_unordered(at_once).try_collect::<()>().await.context("patching Services")
}

/// A status that a Service is to get: its name, and the patch.
pub type Assignment = (String, Value);

/// For each Service that [`create_bare`] made, what an operator would send to give it an address: the address and a condition, on the
/// version that it saw last. Addresses are of a range that is nobody's.
///
/// # Errors
/// The Services cannot be listed.
pub async fn bare_assignments(client: kube::Client, namespace: &str) -> Result<Vec<Assignment>> {
    let api: Api<Service> = Api::namespaced(client, namespace);
    let services = api.list_metadata(&ListParams::default()).await.context("listing Services")?;
    Ok(services.into_iter().zip(0..).map(|(service, number)| assignment(service.metadata, number)).collect())
}

fn assignment(of: ObjectMeta, number: u32) -> Assignment {
    let address = Ipv4Addr::from(u32::from(Ipv4Addr::new(198, 18, 0, 0)) + number);
    let name = of.name.unwrap_or_default();
    let mut patch = status_of(&format!("{address} from pool bench"), "True");
    patch["metadata"] = json!({"namespace": of.namespace, "name": name, "resourceVersion": of.resource_version});
    patch["status"]["loadBalancer"] = json!({"ingress": [{"ip": address, "ipMode": "VIP"}]});
    (name, patch)
}

/// Creates so many Services that are nobody's and gives each an address at once, as an operator would that costs nothing itself. So many
/// are under way at once.
///
/// # Errors
/// One is refused.
pub async fn create_assigned(client: kube::Client, namespace: &str, count: u32, at_once: usize) -> Result<()> {
    let api: Api<Service> = Api::namespaced(client, namespace);
    let service = bare();
    let params = as_an_operator();
    let requests = (0..count).map(|number| {
        let (api, params, service) = (api.clone(), &params, &service);
        async move {
            let service = typed(service, namespace, &numbered(number))?;
            let created = api.create(&PostParams::default(), &service).await?;
            let (name, patch) = assignment(created.metadata, number);
            api.patch_status(&name, params, &Patch::Strategic(patch)).await?;
            anyhow::Ok(())
        }
    });
    stream::iter(requests).buffer_unordered(at_once).try_collect::<()>().await.context("creating and patching Services")
}

/// Sends statuses, so many requests at once.
///
/// # Errors
/// One is refused.
pub async fn assign(client: kube::Client, namespace: &str, assignments: Vec<Assignment>, at_once: usize) -> Result<()> {
    let api: Api<Service> = Api::namespaced(client, namespace);
    let params = as_an_operator();
    let requests = assignments.into_iter().map(|(name, patch)| {
        let (api, params) = (api.clone(), &params);
        async move { api.patch_status(&name, params, &Patch::Strategic(patch)).await.map(drop) }
    });
    stream::iter(requests).buffer_unordered(at_once).try_collect::<()>().await.context("patching Services")
}

impl Platform<'_> {
    /// What the API server itself takes for the two requests that an address costs: a Service is created, and its status patched.
    ///
    /// # Errors
    /// One of the two is refused.
    pub fn bare_requests(&self, namespace: &str, name: &str) -> Result<Duration> {
        let api: Api<Service> = Api::namespaced(self.lab.kube(), namespace);
        let (service, status) = (typed(&bare(), namespace, name)?, status());
        let began = Instant::now();
        self.lab
            .block_on(async {
                api.create(&PostParams::default(), &service).await?;
                api.patch_status(name, &PatchParams::default(), &Patch::Strategic(&status)).await
            })
            .context("creating and patching a Service of nobody")?;
        Ok(began.elapsed())
    }
}

/// Creates so many Services like this one, named by their numbers, so many requests at once.
///
/// # Errors
/// One is refused.
pub async fn create_numbered(
    client: kube::Client,
    (namespace, service): (&str, &Value),
    count: usize,
    at_once: usize,
) -> Result<()> {
    let api: Api<Service> = Api::namespaced(client, namespace);
    let services = (0..count).map(|number| typed(service, namespace, &numbered(number)));
    let requests = services.collect::<Result<Vec<_>>>()?.into_iter().map(|service| {
        let api = api.clone();
        async move {
            match api.create(&PostParams::default(), &service).await {
                // The client repeats what a busy API server has timed out on, and that may have been carried out all the same.
                Err(kube::Error::Api(status)) if status.is_already_exists() => Ok(()),
                created => created.map(drop),
            }
        }
    });
    stream::iter(requests).buffer_unordered(at_once).try_collect::<()>().await.context("creating Services")
}

fn as_an_operator() -> PatchParams {
    PatchParams { field_manager: Some("bare-status".to_owned()), ..PatchParams::default() }
}

fn numbered(number: impl std::fmt::Display) -> String {
    format!("web-{number}")
}

fn bare() -> Value {
    plain(json!({"loadBalancerClass": OTHER_CLASS}), &[])
}

/// A status of somebody's.
fn status() -> Value {
    status_of("", "False")
}

fn status_of(message: &str, status: &str) -> Value {
    json!({"status": {"conditions": [{
        "type": "example.org/Bare", "status": status, "reason": "Bare", "message": message,
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    }]}})
}
