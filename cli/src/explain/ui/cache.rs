//! A copy of the objects that `status` and `why` read, which answers in place of the API server.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Context as _;
use kube::ResourceExt as _;
use kube::api::DynamicObject;
use kube::runtime::watcher::Event;
use operator_core::address::ServiceKey;
use operator_core::address::input::view::ServiceView;
use serde_json::{Value, json};

use crate::cluster::connection::Cluster;
use crate::cluster::installation::Source;
use crate::cluster::leader::Leadership;
use crate::cluster::platform::Platform;
use crate::cluster::workloads::Workloads;

/// Copies share their objects, so a request can keep one while the watches go on.
#[derive(Clone)]
pub(crate) struct Cache {
    server: String,
    /// The namespace of lbstack, and of all `objects`.
    pub(super) namespace: String,
    services: BTreeMap<ServiceKey, Arc<ServiceView>>,
    /// By plural and name.
    objects: BTreeMap<&'static str, BTreeMap<String, Arc<Value>>>,
    platform: Arc<Platform>,
    workloads: Arc<Workloads>,
    leadership: Leadership,
    /// Reads the endpoints and pods of one Service on demand. Watching all of them would cost too much.
    pub(super) cluster: Option<Arc<Cluster>>,
}

/// An event of one watch, or a new reading of the platform, the workloads or the Lease.
pub(super) enum Change {
    Service(Event<ServiceView>),
    /// With the plural of the resource.
    Object(&'static str, Event<DynamicObject>),
    Platform(Arc<Platform>),
    Workloads(Arc<Workloads>),
    Leadership(Leadership),
}

impl Change {
    /// Whether the cache now has everything from this change's stream.
    pub(super) fn completes_list(&self) -> bool {
        matches!(
            self,
            Self::Service(Event::InitDone)
                | Self::Object(_, Event::InitDone)
                | Self::Platform(_)
                | Self::Workloads(_)
                | Self::Leadership(_)
        )
    }
}

impl Cache {
    pub(super) fn new(server: &str, namespace: &str) -> Self {
        let (server, namespace) = (server.to_owned(), namespace.to_owned());
        Self {
            server,
            namespace,
            services: BTreeMap::new(),
            objects: BTreeMap::new(),
            platform: Arc::default(),
            workloads: Arc::default(),
            leadership: Leadership::default(),
            cluster: None,
        }
    }

    /// Each watch must list only once: a second list would not remove the objects that it lacks.
    pub(super) fn apply(&mut self, change: Change) {
        match change {
            Change::Service(Event::InitApply(service) | Event::Apply(service)) => {
                self.services.insert(service.key(), Arc::new(service));
            }
            Change::Service(Event::Delete(service)) => _ = self.services.remove(&service.key()),
            Change::Service(Event::Init | Event::InitDone) => {}
            Change::Object(plural, event) => {
                let objects = self.objects.entry(plural).or_default();
                match event {
                    Event::InitApply(object) | Event::Apply(object) => {
                        objects.insert(object.name_any(), Arc::new(json!(object)));
                    }
                    Event::Delete(object) => _ = objects.remove(&object.name_any()),
                    Event::Init | Event::InitDone => {}
                }
            }
            Change::Platform(platform) => self.platform = platform,
            Change::Workloads(workloads) => self.workloads = workloads,
            Change::Leadership(leadership) => self.leadership = leadership,
        }
    }

    fn resource(&self, plural: &str) -> anyhow::Result<&BTreeMap<String, Arc<Value>>> {
        self.objects.get(plural).with_context(|| format!("the page does not watch {plural}"))
    }
}

impl Source for Cache {
    fn server(&self) -> &str {
        &self.server
    }

    fn list(&self, _: &str, plural: &str, _: Option<&str>) -> anyhow::Result<Vec<Value>> {
        Ok(self.resource(plural)?.values().map(|object| Value::clone(object)).collect())
    }

    fn config_map(&self, _: &str, name: &str) -> anyhow::Result<Option<Value>> {
        Ok(self.resource("configmaps")?.get(name).map(|object| Value::clone(object)))
    }

    fn services(&self) -> anyhow::Result<Vec<ServiceView>> {
        Ok(self.services.values().map(|service| ServiceView::clone(service)).collect())
    }

    fn workloads(&self, _: Option<&str>, _: &str) -> Arc<Workloads> {
        Arc::clone(&self.workloads)
    }

    fn platform(&self) -> Arc<Platform> {
        Arc::clone(&self.platform)
    }

    fn select(&self, api_version: &str, plural: &str, namespace: &str, labels: &str) -> anyhow::Result<Vec<Value>> {
        self.cluster.as_ref().context("the page has no connection")?.select(api_version, plural, namespace, labels)
    }

    fn leadership(&self, _: &str) -> Leadership {
        self.leadership.clone()
    }
}
