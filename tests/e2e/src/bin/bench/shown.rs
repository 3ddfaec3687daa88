//! Watches a namespace to time when addresses appear in the status of its Services.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use e2e::lab::Lab;
use e2e::platform::plain::create_numbered;
use futures::StreamExt as _;
use k8s_openapi::api::core::v1::Service;
use kube::Api;
use kube::api::{ListParams, WatchEvent, WatchParams};
use serde_json::Value;
use tokio::time::timeout;

/// Durations since the first create.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Took {
    /// Until the last create returned.
    pub(crate) creates: Duration,
    /// Until the last address appeared.
    pub(crate) addresses: Duration,
}

/// Creates `count` copies of a Service, `concurrency` at a time, and waits up to `bound` until all have an address.
pub(crate) fn created_and_shown(
    lab: &Lab,
    service: (&'static str, Value),
    (count, concurrency): (u16, usize),
    bound: Duration,
) -> Result<Took> {
    let shown = create_and_watch(lab.kube(), service, count.into(), concurrency);
    lab.block_on(async { timeout(bound, shown).await.context("not every Service has an address")? })
}

async fn create_and_watch(
    client: kube::Client,
    (namespace, service): (&'static str, Value),
    count: usize,
    concurrency: usize,
) -> Result<Took> {
    let api: Api<Service> = Api::namespaced(client.clone(), namespace);
    let version = api.list_metadata(&ListParams::default()).await?.metadata.resource_version.unwrap_or_default();
    let began = Instant::now();
    // A separate task, so that the watch and the requests do not block each other.
    let creating =
        tokio::spawn(async move { create_numbered(client, (namespace, &service), count, concurrency).await });
    let created = async {
        creating.await.context("the task that creates Services")??;
        anyhow::Ok(began.elapsed())
    };
    let (creates, shown) = tokio::try_join!(created, all_shown(&api, version, count))?;
    Ok(Took { creates, addresses: shown - began })
}

/// Watches from `version` until `count` Services have an address, and returns that time. Resumes if the API
/// server closes a slow watch.
pub(crate) async fn all_shown(api: &Api<Service>, mut version: String, count: usize) -> Result<Instant> {
    let mut served = BTreeSet::new();
    loop {
        let mut events = api.watch(&WatchParams::default(), &version).await?.boxed();
        while let Some(event) = events.next().await {
            let seen = match event? {
                WatchEvent::Added(seen) | WatchEvent::Modified(seen) => seen,
                WatchEvent::Deleted(_) | WatchEvent::Bookmark(_) => continue,
                WatchEvent::Error(error) => bail!("the watch failed: {error:?}"),
            };
            version = seen.metadata.resource_version.unwrap_or(version);
            let ingress = seen.status.and_then(|status| status.load_balancer).and_then(|balancer| balancer.ingress);
            if ingress.into_iter().flatten().any(|entry| entry.ip.is_some()) {
                served.extend(seen.metadata.name);
            }
            if served.len() >= count {
                return Ok(Instant::now());
            }
        }
    }
}
