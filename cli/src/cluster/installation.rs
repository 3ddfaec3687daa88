//! Finds lbstack in a cluster and reads its state.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use anyhow::ensure;
use crds::names::{GROUP, VERSION, label, object};
use crds::{Configuration, Speaker, SpeakerStatus};
use gitops::yaml::field::items;
use operator_core::address::input::view::ServiceView;
use operator_core::address::{Announcements, Ledger};
use operator_core::history::History;
use operator_core::stack::configuration::active::Stored;
use operator_core::stack::configuration::annex::Annex;
use operator_core::stack::input::excerpts;
use operator_core::stack::input::metallb::legacy;
use serde::Deserialize as _;
use serde_json::Value;

use crate::cluster::connection::Cluster;
use crate::cluster::leader::Leadership;
use crate::cluster::platform::{Finding, Platform, Usage};
use crate::cluster::workloads::Workloads;

/// The namespace into which the manifests and the documentation install lbstack.
pub(crate) const DEFAULT_NAMESPACE: &str = "lbstack-system";

/// Where objects are read from: the API server, or the cache of `lbstack ui`.
pub(crate) trait Source {
    /// The URL of the API server.
    fn server(&self) -> &str;
    fn list(&self, api_version: &str, plural: &str, namespace: Option<&str>) -> anyhow::Result<Vec<Value>>;
    fn config_map(&self, namespace: &str, name: &str) -> anyhow::Result<Option<Value>>;
    fn services(&self) -> anyhow::Result<Vec<ServiceView>>;
    fn platform(&self) -> Arc<Platform>;
    /// Has at least the Services of `namespace`; see [`Workloads::read`].
    fn workloads(&self, namespace: Option<&str>, operator_namespace: &str) -> Workloads;
    fn select(&self, api_version: &str, plural: &str, namespace: &str, labels: &str) -> anyhow::Result<Vec<Value>>;
    fn leadership(&self, namespace: &str) -> Leadership;
}

impl Source for Cluster {
    fn server(&self) -> &str {
        &self.server
    }

    fn list(&self, api_version: &str, plural: &str, namespace: Option<&str>) -> anyhow::Result<Vec<Value>> {
        Cluster::list(self, api_version, plural, namespace)
    }

    fn config_map(&self, namespace: &str, name: &str) -> anyhow::Result<Option<Value>> {
        self.get("v1", "configmaps", Some(namespace), name)
    }

    fn services(&self) -> anyhow::Result<Vec<ServiceView>> {
        self.list_as("v1", "services")
    }

    fn workloads(&self, namespace: Option<&str>, operator_namespace: &str) -> Workloads {
        Workloads::read(self, namespace, operator_namespace)
    }

    fn platform(&self) -> Arc<Platform> {
        Arc::new(Platform::read(self))
    }

    fn select(&self, api_version: &str, plural: &str, namespace: &str, labels: &str) -> anyhow::Result<Vec<Value>> {
        Cluster::select(self, api_version, plural, namespace, labels)
    }

    fn leadership(&self, namespace: &str) -> Leadership {
        Leadership::read(self, namespace)
    }
}

/// An installation of lbstack, which may be empty.
pub(crate) struct Installation<'a> {
    pub(crate) cluster: &'a dyn Source,
    pub(crate) namespace: String,
    pub(crate) stack: Option<Value>,
    /// The active configuration.
    pub(crate) configuration: Option<Configuration>,
    pub(crate) annex: Annex,
}

impl<'a> Installation<'a> {
    /// Looks in `namespace`, or else in the namespace of the active stack.
    pub(crate) fn find(cluster: &'a dyn Source, namespace: Option<&str>) -> anyhow::Result<Self> {
        let stacks = cluster.list(&api_version(), "loadbalancerstacks", namespace)?;
        let mut stack = stacks.into_iter().max_by_key(|stack| stack["status"]["configuration"].is_object());
        // The operator may be of an earlier release.
        stack.iter_mut().filter_map(|stack| stack.get_mut("status")).for_each(excerpts::remove_all);
        let of_stack = stack.as_ref().and_then(|stack| stack["metadata"]["namespace"].as_str());
        let namespace = namespace.or(of_stack).unwrap_or(DEFAULT_NAMESPACE).to_owned();
        let stored = cluster.config_map(&namespace, object::CONFIGURATION)?;
        let configuration =
            if let Stored::Intact(intact) = Stored::read(stored.as_ref()) { Some(*intact) } else { None };
        Ok(Self { cluster, namespace, stack, configuration, annex: Annex::read(stored.as_ref()) })
    }

    /// Like [`Self::find`], but fails if the cluster has neither a stack nor a configuration.
    pub(crate) fn existing(cluster: &'a dyn Source, namespace: Option<&str>) -> anyhow::Result<Self> {
        let live = Self::find(cluster, namespace)?;
        ensure!(
            live.stack.is_some() || live.configuration.is_some(),
            "{} has no LoadBalancerStack, and no configuration in namespace {}; commit a stack, or check --context and -n",
            cluster.server(),
            live.namespace
        );
        Ok(live)
    }

    /// The class of the Services that are served; empty for those that name none.
    pub(crate) fn class(&self) -> &str {
        self.configuration.as_ref().map_or("", |active| &active.content.load_balancer_class)
    }

    /// The objects of one of lbstack's resources.
    pub(crate) fn objects(&self, plural: &str) -> anyhow::Result<Vec<Value>> {
        self.cluster.list(&api_version(), plural, Some(&self.namespace))
    }

    /// MetalLB's objects and its legacy ConfigMap in the operator's namespace.
    pub(crate) fn metallb_objects(&self) -> anyhow::Result<Vec<Value>> {
        let mut objects = Vec::new();
        for kind in &crds::metallb::KINDS {
            objects.extend(self.cluster.list(&kind.api_version(), kind.plural, Some(&self.namespace))?);
        }
        for name in legacy::NAMES {
            objects.extend(self.config_map(name)?);
        }
        Ok(objects)
    }

    pub(crate) fn config_map(&self, name: &str) -> anyhow::Result<Option<Value>> {
        self.cluster.config_map(&self.namespace, name)
    }

    pub(crate) fn speakers(&self) -> anyhow::Result<Vec<Speaker>> {
        Ok(self.objects("speakers")?.iter().map(Speaker::deserialize).collect::<Result<_, _>>()?)
    }

    /// Combines the reports of the `speakers` as the operator does. The result is current even if no operator runs.
    pub(crate) fn announcements(&self, speakers: &[Speaker]) -> anyhow::Result<Announcements> {
        let slices = self.cluster.list("discovery.k8s.io/v1", "endpointslices", Some(&self.namespace))?;
        let ours =
            slices.iter().filter(|slice| slice["metadata"]["labels"][label::SERVICE_NAME] == object::SPEAKERS_SERVICE);
        let is_serving = |end: &&Value| end["conditions"]["ready"] == true || end["conditions"]["serving"] == true;
        let serving = ours.flat_map(|slice| items(&slice["endpoints"])).filter(is_serving);
        let serving: BTreeSet<_> = serving.filter_map(|endpoint| endpoint["nodeName"].as_str()).collect();
        let pools = self.configuration.as_ref().map_or(&[][..], |active| &active.content.pools);
        Ok(Announcements::of_cluster(reports(speakers), |node| serving.contains(node), pools))
    }

    /// The platform's findings for this installation. With `addresses`, only the findings that concern them.
    pub(crate) fn findings_on(
        &self,
        platform: &Platform,
        addresses: Option<&[IpAddr]>,
    ) -> anyhow::Result<Vec<Finding>> {
        let content = self.configuration.clone().unwrap_or_default().content;
        let mut usage = Usage::of_running(content, platform.speaker_pod(&self.namespace), self.speakers()?);
        usage.namespace = Some(self.namespace.clone());
        if let Some(addresses) = addresses {
            usage.keep_only(addresses);
        }
        Ok(platform.findings(&usage))
    }

    /// Empty if the operator has recorded nothing yet.
    pub(crate) fn history(&self) -> anyhow::Result<History> {
        let stored = self.config_map(object::HISTORY)?.unwrap_or_default();
        Ok(History::read(stored["data"][object::HISTORY_KEY].as_str().unwrap_or_default()))
    }

    pub(crate) fn ledger(&self) -> anyhow::Result<Ledger> {
        Ok(ledger_in(&self.config_map(object::LEDGER)?.unwrap_or_default()))
    }
}

/// The status of each speaker that has one, with the name of its node.
pub(crate) fn reports(speakers: &[Speaker]) -> impl Iterator<Item = (&str, &SpeakerStatus)> + Clone {
    speakers.iter().filter_map(|speaker| Some((speaker.metadata.name.as_deref()?, speaker.status.as_ref()?)))
}

/// Reads the ledger's ConfigMap.
pub(crate) fn ledger_in(config_map: &Value) -> Ledger {
    Ledger::read(&BTreeMap::deserialize(&config_map["data"]).unwrap_or_default()).0
}

fn api_version() -> String {
    format!("{GROUP}/{VERSION}")
}
