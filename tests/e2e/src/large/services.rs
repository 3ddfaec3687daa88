//! Creates Services with a selector, whose EndpointSlices the real controller writes.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use crds::condition::ConditionType;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use k8s_openapi::api::core::v1::{ConfigMap, Service};
use kube::api::{DeleteParams, ListParams, PostParams};
use kube::runtime::{WatchStreamExt as _, watcher};
use kube::{Api, ResourceExt as _};
use serde_json::json;

use super::{Cluster, node};
use crate::platform::plain;
use crate::wait::{DEFAULT_TIMEOUT, until};

const NAMESPACE: &str = "default";
/// The label that names the group of a Service.
const GROUP: &str = "group";
/// How many Services are created at a time.
const CONCURRENCY: usize = 2;

impl Cluster<'_> {
    /// Creates `count` Services in a group, and returns the time until all are `Announced`.
    ///
    /// # Errors
    /// A request fails, or a Service is not announced in time.
    pub fn create_services(&self, group: &str, count: usize) -> Result<Duration> {
        let api: Api<Service> = Api::namespaced(self.lab.kube(), NAMESPACE);
        let mut manifest = plain::plain(json!({"selector": {"app": "web"}}), &[]);
        manifest["metadata"]["labels"] = json!({GROUP: group});
        let services = (0..count).map(|number| plain::typed(&manifest, NAMESPACE, &format!("{group}-{number}")));
        let (services, params) = (services.collect::<Result<Vec<_>>>()?, PostParams::default());
        let create = stream::iter(&services).map(|service| api.create(&params, service)).buffer_unordered(CONCURRENCY);
        let created = async { create.map_ok(drop).try_collect::<()>().await.context("creating Services") };
        let began = Instant::now();
        self.lab.block_on(async {
            let announced = tokio::time::timeout(DEFAULT_TIMEOUT, all_announced(api.clone(), group, count));
            tokio::try_join!(created, async { announced.await.context("not every Service is announced")? })
        })?;
        Ok(began.elapsed())
    }

    /// Waits for the writes that follow an announcement by seconds: the probe's result and the entry in the ledger.
    ///
    /// # Errors
    /// A Service of the group does not get them in time.
    pub fn wait_recorded(&self, group: &str) -> Result<()> {
        let api: Api<Service> = Api::namespaced(self.lab.kube(), NAMESPACE);
        let config_maps: Api<ConfigMap> = Api::namespaced(self.lab.kube(), crate::platform::NAMESPACE);
        let of_group = ListParams::default().labels(&format!("{GROUP}={group}"));
        until(&format!("the Services of {group} to be reachable and recorded"), DEFAULT_TIMEOUT, || {
            let ledger = self.lab.block_on(config_maps.get(crds::names::object::LEDGER))?.data.unwrap_or_default();
            for service in self.lab.block_on(api.list(&of_group))? {
                let name = service.name_any();
                let conditions = service.status.and_then(|status| status.conditions).unwrap_or_default();
                let reachable = crds::condition::get(&conditions, ConditionType::ServiceReachable);
                ensure!(reachable.is_some_and(|it| it.status == "True"), "{name} has {reachable:?}");
                ensure!(ledger.values().any(|pool| pool.contains(&name)), "the ledger lacks {name}");
            }
            Ok(())
        })
    }

    /// Deletes the Services of a group.
    ///
    /// # Errors
    /// The request fails.
    pub fn delete_services(&self, group: &str) -> Result<()> {
        let api: Api<Service> = Api::namespaced(self.lab.kube(), NAMESPACE);
        let of_group = ListParams::default().labels(&format!("{GROUP}={group}"));
        self.lab.block_on(api.delete_collection(&DeleteParams::default(), &of_group))?;
        Ok(())
    }

    /// Creates the three pods that all Services select, on the first node.
    pub(super) fn create_backends(&self) -> Result<()> {
        let node = &self.nodes.first().context("there is no node")?.host().name;
        for number in 1..=3 {
            let name = format!("web-{node}-{number}");
            let metadata = json!({"name": name, "namespace": NAMESPACE, "labels": {"app": "web"}});
            node::create_pod(self.lab, &metadata, json!({"nodeName": node}))?;
            node::set_running(self.lab, (NAMESPACE, &name), &format!("10.244.1.{number}"), true)?;
        }
        // The pods of an earlier first node would disappear a minute later, in the middle of a measurement.
        let elsewhere = format!("--field-selector=spec.nodeName!={node}");
        self.lab.kubectl(&["delete", "pods", "-n", NAMESPACE, &elsewhere, "--force"]).map(drop)
    }
}

async fn all_announced(api: Api<Service>, group: &str, count: usize) -> Result<()> {
    let of_group = watcher::Config::default().labels(&format!("{GROUP}={group}"));
    let mut services = watcher(api, of_group).default_backoff().applied_objects().boxed();
    let mut announced = BTreeSet::new();
    while announced.len() < count {
        let Some(service) = services.next().await else { bail!("the watch of Services has ended") };
        // The watcher lists again after an error.
        let Ok(service) = service else { continue };
        let conditions = service.status.as_ref().and_then(|status| status.conditions.as_deref()).unwrap_or_default();
        if crds::condition::get(conditions, ConditionType::ServiceAnnounced).is_some_and(|it| it.status == "True") {
            announced.insert(service.name_any());
        }
    }
    Ok(())
}
