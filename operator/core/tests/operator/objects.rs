//! The names of the objects that the tests use, and the fields that they read.

use operator_core::operator::{Setup, Target};
use serde_json::{Value, json};

/// The operator's namespace.
pub(crate) const NAMESPACE: &str = "lb";
const OURS: &str = "lbstack.dev/v1alpha1";

pub(crate) const CRD: Name =
    Name::new("apiextensions.k8s.io/v1", "CustomResourceDefinition", "loadbalancerstacks.lbstack.dev").within("");
pub(crate) const POD: Name = Name::new("v1", "Pod", Setup::POD);
pub(crate) const NODE: Name = Name::new("v1", "Node", "node").within("");
pub(crate) const STACK: Name = Name::new(OURS, "LoadBalancerStack", "main");
pub(crate) const POOL: Name = Name::new(OURS, "IPAddressPool", "a");
pub(crate) const OTHER_POOL: Name = POOL.named("b");
pub(crate) const ADVERTISEMENT: Name = Name::new(OURS, "L2Advertisement", "lan");
pub(crate) const SPEAKER: Name = Name::new(OURS, "Speaker", "node");
pub(crate) const CONFIG: Name = Name::new("v1", "ConfigMap", "lbstack-configuration");
pub(crate) const COPY: Name = CONFIG.named("lbstack-configuration-copy");
pub(crate) const LEDGER: Name = CONFIG.named("lbstack-ledger");
pub(crate) const HISTORY: Name = CONFIG.named("lbstack-history");
pub(crate) const SECRET: Name = Name::new("v1", "Secret", "lbstack-membership");
pub(crate) const SET: Name = Name::new("apps/v1", "DaemonSet", "lbstack-speaker");
pub(crate) const SLICE: Name = Name::new("discovery.k8s.io/v1", "EndpointSlice", "speakers");

/// A [`Target`] that can be a constant.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Name<'a> {
    api_version: &'a str,
    kind: &'a str,
    namespace: &'a str,
    name: &'a str,
}

impl<'a> Name<'a> {
    /// An object in the operator's namespace.
    pub(crate) const fn new(api_version: &'a str, kind: &'a str, name: &'a str) -> Self {
        Self { api_version, kind, namespace: NAMESPACE, name }
    }

    pub(crate) const fn named(self, name: &'a str) -> Self {
        Self { name, ..self }
    }

    pub(crate) const fn within(self, namespace: &'a str) -> Self {
        Self { namespace, ..self }
    }

    pub(crate) fn target(self) -> Target {
        Target::new(self.api_version, self.kind, self.namespace, self.name)
    }
}

/// A Service of an application.
pub(crate) const fn service(name: &str) -> Name<'_> {
    Name::new("v1", "Service", name).within("web")
}

/// The record of a speaker whose node has this address and prefix length on `eth0`.
pub(crate) fn member(subnet: &str) -> Value {
    json!({"rule": 1, "interfaces": [{"name": "eth0", "mac": "02:00:00:00:00:01", "carrier": true, "subnets": [subnet]}]})
}

/// The entries of a list that may be absent.
pub(crate) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// A string that must be present.
#[track_caller]
pub(crate) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("{value} is no string")).to_owned()
}

/// The addresses in the status of a Service.
pub(crate) fn ingress(service: &Value) -> impl Iterator<Item = String> {
    items(&service["status"]["loadBalancer"]["ingress"]).iter().map(|entry| text(&entry["ip"]))
}
