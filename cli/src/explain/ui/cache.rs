//! A copy of the objects that `status` and `why` read, which answers in place of the API server.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Context as _;
use kube::api::{DynamicObject, ObjectMeta};
use kube::runtime::watcher::Event;
use kube::{Resource, ResourceExt as _};
use operator_core::address::ServiceKey;
use operator_core::address::input::view::ServiceView;
use operator_core::forecast;
use operator_core::json::Shallow;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::cluster::connection::Cluster;
use crate::cluster::installation::Source;
use crate::cluster::leader::Leadership;
use crate::cluster::platform::Platform;
use crate::cluster::workloads::{Pods, Workloads, forecast_settings};

/// Copies share their objects, so a request can keep one while the watches go on.
#[derive(Clone)]
pub(crate) struct Cache {
    server: String,
    /// The namespace of lbstack, and of all `objects`.
    pub(super) namespace: String,
    services: BTreeMap<ServiceKey, Arc<WatchedService>>,
    /// By plural and name.
    objects: BTreeMap<&'static str, BTreeMap<String, Arc<Value>>>,
    platform: Arc<Platform>,
    pods: Arc<Pods>,
    leadership: Leadership,
    /// Reads the endpoints and pods of one Service on demand. Watching all of them would cost too much.
    pub(super) cluster: Option<Arc<Cluster>>,
}

/// What the page keeps of a Service.
#[derive(Clone, Debug, Deserialize, Resource)]
#[resource(inherit = k8s_openapi::api::core::v1::Service)]
#[serde(try_from = "Shallow")]
pub(super) struct WatchedService {
    /// `derive(Resource)` needs this field. It has only the resource version, at which the watch resumes.
    metadata: ObjectMeta,
    view: Box<ServiceView>,
    forecast_settings: Option<forecast::Service>,
}

impl TryFrom<Shallow> for WatchedService {
    type Error = serde_json::Error;

    fn try_from(Shallow(service): Shallow) -> Result<Self, Self::Error> {
        let view = ServiceView::deserialize(&service)?;
        let metadata = ObjectMeta { resource_version: view.resource_version(), ..ObjectMeta::default() };
        Ok(Self { metadata, view: Box::new(view), forecast_settings: forecast_settings(&service) })
    }
}

/// An event of one watch, or a new reading of the platform, the pods or the Lease.
pub(super) enum Change {
    Service(Event<WatchedService>),
    /// With the plural of the resource.
    Object(&'static str, Event<DynamicObject>),
    Platform(Arc<Platform>),
    Pods(Arc<Pods>),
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
                | Self::Pods(_)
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
            pods: Arc::default(),
            leadership: Leadership::default(),
            cluster: None,
        }
    }

    /// Each watch must list only once: a second list would not remove the objects that it lacks.
    pub(super) fn apply(&mut self, change: Change) {
        match change {
            Change::Service(Event::InitApply(service) | Event::Apply(service)) => {
                self.services.insert(service.view.key(), Arc::new(service));
            }
            Change::Service(Event::Delete(service)) => _ = self.services.remove(&service.view.key()),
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
            Change::Pods(pods) => self.pods = pods,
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
        Ok(self.services.values().map(|service| ServiceView::clone(&service.view)).collect())
    }

    fn workloads(&self, namespace: Option<&str>, _: &str) -> Workloads {
        let mut services = BTreeMap::new();
        for (key, service) in &self.services {
            let is_wanted = namespace.is_none_or(|namespace| namespace == key.namespace());
            if is_wanted && let Some(settings) = &service.forecast_settings {
                services.insert(key.clone(), settings.clone());
            }
        }
        Workloads::new(services, &self.pods)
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
