//! Finds settings of a cluster's distribution, network plugin and service proxy that keep lbstack's addresses from
//! working, although the stack is Ready.
//!
//! [`Platform::read`] does all the reading, with the user's credentials, because the operator may not read these
//! objects. [`CHECKS`] compares the result with the [`Usage`] of a stack. Each product has a module with its checks.

use std::collections::BTreeSet;
use std::fmt;

use crds::names::object::SPEAKER;
use operator_core::cluster::{Node, placement};
use operator_core::json::{items, name};
use serde::Serialize;
use serde_json::Value;

pub(crate) use self::kube_vip::is_kube_vip;
pub(crate) use self::metallb::is_metallb_speaker;
pub(crate) use self::usage::Usage;
use self::workload::Workload;
use crate::cluster::connection::Cluster;
use crate::output;

mod calico;
mod cilium;
mod control_plane;
mod cpu_limit;
mod k3s;
mod kube_proxy;
mod kube_router;
mod kube_vip;
mod metallb;
mod usage;
mod workload;

/// Returns the findings about one setting of one product.
type Check = fn(&Platform, &Usage) -> Vec<Finding>;

const CHECKS: &[Check] = &[
    cilium::node_address,
    cilium::devices,
    cilium::node_rules,
    cilium::relay,
    cilium::pings,
    kube_proxy::strict_arp,
    kube_router::ranges,
    control_plane::taints,
    control_plane::dependents,
    metallb::allocator,
    metallb::ignored_objects,
    metallb::bgp_daemon,
    k3s::servicelb,
    cilium::allocator,
    calico::allocator,
    kube_router::allocator,
    cilium::announcer,
    calico::announcer,
    kube_router::announcer,
    kube_vip::announcer,
    calico::hidden_ebpf,
    cpu_limit::speakers,
];

/// The objects that reveal the platform.
#[derive(Debug, Default)]
pub(crate) struct Platform {
    objects: Vec<Value>,
    /// MetalLB's pools, advertisements and peers. Calico has kinds of the same names.
    metallb_objects: Vec<Value>,
    /// The resources that could not be read, each with its error.
    unread: Vec<(String, anyhow::Error)>,
}

/// The kind of a finding. The names appear in JSON output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) enum Reason {
    /// The service proxy drops all other traffic to a node whose address a Service has.
    NodeCutOff,
    /// Packets reach a node, but its service proxy ignores them.
    NotForwarded,
    /// The service proxy handles packets before a node rule sees them.
    NodeRulesBypassed,
    /// Every node answers ARP requests for every address.
    EveryNodeAnswers,
    /// A node with an API server runs no speaker.
    ServerWithoutSpeaker,
    /// The cluster's own components need the API server's address, which in turn needs them.
    NoColdStart,
    /// Another controller writes addresses into the status of Services.
    SecondAllocator,
    /// Another program announces the addresses of Services.
    SecondAnnouncer,
    /// The cluster has objects of MetalLB's that nothing serves.
    IgnoredObjects,
    /// The speakers cannot see which service proxy their nodes use.
    ProxyNotDetected,
    /// The service proxy stays connected to a dead API server for long.
    SlowReconnect,
    /// The kernel may throttle the speakers.
    CpuLimit,
    /// Some objects could not be read, so findings may be missing.
    NotChecked,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Severity {
    /// The user may lose access to the cluster, so `init` prints no such stack.
    Critical,
    /// Traffic may be lost.
    Warning,
    Note,
}

/// The program that has a setting. The names appear in JSON output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(into = "&str")]
pub(crate) enum Product {
    Calico,
    Cilium,
    KubeProxy,
    KubeRouter,
    KubeVip,
    Kubernetes,
    MetalLb,
    ServiceLb,
}

impl From<Product> for &str {
    fn from(product: Product) -> Self {
        match product {
            Product::Calico => "Calico",
            Product::Cilium => "Cilium",
            Product::KubeProxy => "kube-proxy",
            Product::KubeRouter => "kube-router",
            Product::KubeVip => "kube-vip",
            Product::Kubernetes => "Kubernetes",
            Product::MetalLb => "MetalLB",
            Product::ServiceLb => "ServiceLB",
        }
    }
}

/// A setting of the platform that gets in lbstack's way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Finding {
    pub(crate) reason: Reason,
    pub(crate) severity: Severity,
    pub(crate) product: Product,
    pub(crate) message: String,
    pub(crate) fix: String,
}

impl Finding {
    fn warning(reason: Reason, product: Product, message: impl Into<String>, fix: impl Into<String>) -> Self {
        Self { reason, severity: Severity::Warning, product, message: message.into(), fix: fix.into() }
    }

    fn with_severity(self, severity: Severity) -> Self {
        Self { severity, ..self }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.message, self.fix)
    }
}

impl Platform {
    /// Reads what the account may read. Anything else becomes a finding with the reason [`Reason::NotChecked`].
    pub(crate) fn read(cluster: &Cluster) -> Self {
        let mut platform = Self::default();
        platform.add("nodes", cluster.list("v1", "nodes", None));
        platform.add("daemonsets", cluster.list("apps/v1", "daemonsets", None));
        let config_maps = kube_proxy::config_maps(&platform).into_iter().chain(cilium::config_map(&platform));
        let config_maps = config_maps.chain(control_plane::CONFIG_MAPS);
        let config_maps: BTreeSet<_> =
            config_maps.map(|(namespace, name)| (namespace.to_owned(), name.to_owned())).collect();
        for (namespace, name) in config_maps {
            let found = cluster.get("v1", "configmaps", Some(&namespace), &name);
            platform.add(&format!("the ConfigMap {namespace}/{name}"), found.map(Vec::from_iter));
        }
        for (api_versions, plural) in [cilium::resources(&platform), calico::resources(&platform)].concat() {
            // A resource that is served in several versions has the same objects in each.
            let mut lists = api_versions.iter().map(|api_version| cluster.list(api_version, plural, None));
            let first = lists.find(|list| !list.as_ref().is_ok_and(Vec::is_empty));
            platform.add(plural, first.unwrap_or_else(|| Ok(Vec::new())));
        }
        platform.metallb_objects = metallb::read_objects(cluster);
        let limited = cpu_limit::limited_pod(&platform, cluster);
        platform.objects.extend(limited);
        platform
    }

    /// The findings for a stack, the most severe first.
    pub(crate) fn findings(&self, usage: &Usage) -> Vec<Finding> {
        let mut findings: Vec<_> = CHECKS.iter().flat_map(|check| check(self, usage)).collect();
        findings.extend(self.not_checked());
        findings.sort_by_key(|finding| finding.severity);
        findings
    }

    /// The products that allocate addresses to the Services without a class.
    pub(crate) fn default_allocators(&self) -> Vec<Finding> {
        let mut findings = self.findings(&Usage::default());
        findings.retain(|finding| finding.reason == Reason::SecondAllocator && finding.severity != Severity::Note);
        findings
    }

    /// The network plugin whose eBPF programs handle packets before the node rules, which then keep no connections.
    pub(crate) fn ebpf_data_path(&self) -> Option<Product> {
        cilium::is_installed(self).then_some(Product::Cilium).or(calico::uses_ebpf(self).then_some(Product::Calico))
    }

    /// Whether the service proxies are known to leave a dead API server within seconds.
    pub(crate) fn proxies_reconnect_quickly(&self) -> bool {
        cilium::reconnects_quickly(self)
    }

    /// Whether the account could read the objects that [`Self::ebpf_data_path`] needs.
    pub(crate) fn shows_data_path(&self) -> bool {
        !self.unread.iter().any(|(what, _)| matches!(what.as_str(), "daemonsets" | "felixconfigurations"))
    }

    /// The names of the Nodes with the exclude label.
    pub(crate) fn excluded_nodes(&self) -> BTreeSet<&str> {
        self.of_kind("Node")
            .filter(|node| is_excluded(node))
            .filter_map(|node| node["metadata"]["name"].as_str())
            .collect()
    }

    /// Empty if the account may not read them.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = &Value> {
        self.of_kind("Node")
    }

    /// The namespace of MetalLB's speakers.
    pub(crate) fn metallb_namespace(&self) -> Option<&str> {
        metallb::speakers(self).next().map(Workload::namespace)
    }

    /// The peers of MetalLB that have graceful restart.
    pub(crate) fn metallb_peers_with_graceful_restart(&self) -> Vec<&str> {
        self.metallb_objects.iter().filter(|object| object["spec"]["enableGracefulRestart"] == true).map(name).collect()
    }

    pub(crate) fn runs_calico(&self) -> bool {
        self.workload("calico-node").is_some()
    }

    /// The spec of the pods of lbstack's speakers in a namespace, or null.
    pub(crate) fn speaker_pod(&self, namespace: &str) -> Value {
        let is_ours = |it: &&Value| it["metadata"]["namespace"] == namespace;
        self.speaker_sets().find(is_ours).unwrap_or(&Value::Null)["spec"]["template"]["spec"].clone()
    }

    /// The Nodes that the speakers' DaemonSet does not select, such as those with Windows.
    pub(crate) fn nodes_without_speakers(&self, namespace: &str) -> BTreeSet<&str> {
        let pod = self.speaker_pod(namespace);
        self.nodes().filter(|node| !placement::is_selected(&Node::read(node), &pod)).map(name).collect()
    }

    fn speaker_sets(&self) -> impl Iterator<Item = &Value> {
        self.of_kind("DaemonSet").filter(|it| name(it) == SPEAKER)
    }

    fn add(&mut self, what: &str, objects: anyhow::Result<Vec<Value>>) {
        match objects {
            Ok(objects) => self.objects.extend(objects),
            Err(error) => self.unread.push((what.to_owned(), error)),
        }
    }

    fn not_checked(&self) -> Option<Finding> {
        let (_, error) = self.unread.first()?;
        let unread = output::list(self.unread.iter().map(|(what, _)| what));
        let message = format!("cannot check the network plugin, the service proxy and other load balancers: {error}");
        let fix = format!("use an account that may read {unread}");
        Some(Finding::warning(Reason::NotChecked, Product::Kubernetes, message, fix).with_severity(Severity::Note))
    }

    fn of_kind(&self, kind: &'static str) -> impl Iterator<Item = &Value> {
        self.objects.iter().filter(move |object| object["kind"] == kind)
    }

    /// The data of the ConfigMap with this namespace and name, or null.
    fn config_map(&self, (namespace, wanted): (&str, &str)) -> &Value {
        let found =
            self.of_kind("ConfigMap").find(|map| map["metadata"]["namespace"] == namespace && name(map) == wanted);
        found.map_or(&Value::Null, |map| &map["data"])
    }

    /// The containers of all DaemonSets.
    fn workloads(&self) -> impl Iterator<Item = Workload<'_>> {
        self.of_kind("DaemonSet").flat_map(|daemon_set| {
            let containers = items(&daemon_set["spec"]["template"]["spec"]["containers"]);
            containers.map(move |container| Workload { daemon_set, container })
        })
    }

    fn workload(&self, container: &str) -> Option<Workload<'_>> {
        self.workloads().find(|workload| workload.name() == container)
    }
}

pub(crate) fn is_excluded(node: &Value) -> bool {
    node["metadata"]["labels"].get(crds::names::label::EXCLUDE_FROM_LOAD_BALANCERS).is_some()
}

#[cfg(test)]
pub(crate) mod tests;
