//! Creates Services without pods, singly or in bulk, for tests and benchmarks that only need addresses.
//!
//! *Bare* Services have the class [`OTHER_CLASS`], which lbstack ignores. They measure the API server's own cost for
//! the requests of an allocation.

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

/// A load balancer class that no controller in the lab serves.
pub const OTHER_CLASS: &str = "example.org/other";

/// Builds a Service of `type: LoadBalancer` without pods or node ports, with extra spec fields and annotations.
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

/// Converts a manifest into a Service with the given namespace and name.
///
/// # Errors
/// The manifest is not a Service.
pub fn typed(service: &Value, namespace: &str, name: &str) -> Result<Service> {
    let mut service: Service = serde_json::from_value(service.clone()).context("a Service")?;
    service.metadata.namespace = Some(namespace.to_owned());
    service.metadata.name = Some(name.to_owned());
    Ok(service)
}

/// Builds a Service that requests an address from `pool`.
#[must_use]
pub fn of_pool(pool: &str) -> Value {
    plain(json!({}), &[(annotation::ADDRESS_POOL, pool)])
}

/// Creates `count` Services that request `pool`, with `concurrency` parallel requests.
///
/// # Errors
/// A request fails.
pub async fn create_many(
    client: kube::Client,
    (namespace, pool): (&str, &str),
    count: usize,
    concurrency: usize,
) -> Result<()> {
    create_numbered(client, (namespace, &of_pool(pool)), count, concurrency).await
}

/// Creates `count` bare Services, with `concurrency` parallel requests.
///
/// # Errors
/// A request fails.
pub async fn create_bare(client: kube::Client, namespace: &str, count: usize, concurrency: usize) -> Result<()> {
    create_numbered(client, (namespace, &bare()), count, concurrency).await
}

/// Patches the status of each Service from [`create_bare`], with `concurrency` parallel requests.
///
/// # Errors
/// A request fails.
pub async fn patch_bare(client: kube::Client, namespace: &str, count: usize, concurrency: usize) -> Result<()> {
    let (api, status) = (Api::<Service>::namespaced(client, namespace), status());
    let requests = (0..count).map(|number| {
        let (api, status) = (api.clone(), &status);
        async move {
            let patch = Patch::Strategic(status);
            api.patch_status(&numbered(number), &PatchParams::default(), &patch).await.map(drop)
        }
    });
    stream::iter(requests).buffer_unordered(concurrency).try_collect::<()>().await.context("patching Services")
}

/// A Service's name and a patch for its status.
pub type Assignment = (String, Value);

/// Builds the status patch that an operator would send for each Service from [`create_bare`]: an address and a
/// condition, guarded by the current resource version. The addresses are in no pool.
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

/// Creates `count` bare Services and immediately gives each an address, like an operator with no overhead. It handles
/// `concurrency` Services in parallel.
///
/// # Errors
/// A request fails.
pub async fn create_assigned(client: kube::Client, namespace: &str, count: u32, concurrency: usize) -> Result<()> {
    let api: Api<Service> = Api::namespaced(client, namespace);
    let service = bare();
    let params = patch_params();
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
    stream::iter(requests)
        .buffer_unordered(concurrency)
        .try_collect::<()>()
        .await
        .context("creating and patching Services")
}

/// Sends status patches, with `concurrency` parallel requests.
///
/// # Errors
/// A request fails.
pub async fn assign(
    client: kube::Client,
    namespace: &str,
    assignments: Vec<Assignment>,
    concurrency: usize,
) -> Result<()> {
    let api: Api<Service> = Api::namespaced(client, namespace);
    let params = patch_params();
    let requests = assignments.into_iter().map(|(name, patch)| {
        let (api, params) = (api.clone(), &params);
        async move { api.patch_status(&name, params, &Patch::Strategic(patch)).await.map(drop) }
    });
    stream::iter(requests).buffer_unordered(concurrency).try_collect::<()>().await.context("patching Services")
}

impl Platform<'_> {
    /// Measures the API server's own time for the two requests of an allocation: the creation and the status patch.
    ///
    /// # Errors
    /// A request fails.
    pub fn bare_requests(&self, namespace: &str, name: &str) -> Result<Duration> {
        let api: Api<Service> = Api::namespaced(self.lab.kube(), namespace);
        let (service, status) = (typed(&bare(), namespace, name)?, status());
        let began = Instant::now();
        self.lab
            .block_on(async {
                api.create(&PostParams::default(), &service).await?;
                api.patch_status(name, &PatchParams::default(), &Patch::Strategic(&status)).await
            })
            .context("creating and patching a bare Service")?;
        Ok(began.elapsed())
    }
}

/// Creates `count` numbered copies of a Service, with `concurrency` parallel requests.
///
/// # Errors
/// A request fails.
pub async fn create_numbered(
    client: kube::Client,
    (namespace, service): (&str, &Value),
    count: usize,
    concurrency: usize,
) -> Result<()> {
    let api: Api<Service> = Api::namespaced(client, namespace);
    let services = (0..count).map(|number| typed(service, namespace, &numbered(number)));
    let requests = services.collect::<Result<Vec<_>>>()?.into_iter().map(|service| {
        let api = api.clone();
        async move {
            match api.create(&PostParams::default(), &service).await {
                // The client retries after a timeout, and the first attempt may have succeeded.
                Err(kube::Error::Api(status)) if status.is_already_exists() => Ok(()),
                created => created.map(drop),
            }
        }
    });
    stream::iter(requests).buffer_unordered(concurrency).try_collect::<()>().await.context("creating Services")
}

fn patch_params() -> PatchParams {
    PatchParams { field_manager: Some("bare-status".to_owned()), ..PatchParams::default() }
}

/// The name of one Service among many.
pub fn numbered(number: impl std::fmt::Display) -> String {
    format!("web-{number}")
}

fn bare() -> Value {
    plain(json!({"loadBalancerClass": OTHER_CLASS}), &[])
}

/// A status without an address, and with a condition of another controller.
fn status() -> Value {
    let mut patch = status_of("", "False");
    patch["status"]["loadBalancer"] = json!({"ingress": null});
    patch
}

fn status_of(message: &str, status: &str) -> Value {
    json!({"status": {"conditions": [{
        "type": "example.org/Bare", "status": status, "reason": "Bare", "message": message,
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    }]}})
}
