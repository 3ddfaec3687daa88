//! The facts that the rules need, read from API objects. A missing or malformed field never makes a pod eligible.

use super::REASON;
use crate::json::{condition, items, text};
use crds::condition::ConditionType;
use crds::names::{annotation, label};
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The kubelet's port, if the Node does not name one.
const KUBELET_PORT: u16 = 10_250;

/// The namespace and name of an object.
pub type Key = (String, String);

/// The watched objects.
#[derive(Debug, Default)]
pub struct Cluster {
    /// The Nodes, by name.
    pub nodes: BTreeMap<String, Node>,
    /// The Speakers, by the name of their Node.
    pub speakers: BTreeMap<String, Speaker>,
    /// The Services of all types.
    pub services: BTreeMap<Key, Service>,
    /// All EndpointSlices.
    pub slices: BTreeMap<Key, Slice>,
}

impl Cluster {
    /// The EndpointSlices of one namespace. They refer only to its pods.
    pub(super) fn slices_in<'a>(&'a self, namespace: &'a str) -> impl Iterator<Item = &'a Slice> {
        let from = self.slices.range((namespace.to_owned(), String::new())..);
        from.take_while(move |((other, _), _)| other == namespace).map(|(_, slice)| slice)
    }
}

/// A Node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    pub(super) is_ready: bool,
    /// The kubelet's port at each address of the node.
    pub(super) kubelet: Vec<SocketAddr>,
}

impl Node {
    /// Reads a Node. External addresses count only if it has no internal one, because a NAT gateway may answer for them.
    #[must_use]
    pub fn read(node: &Value) -> Self {
        let port = node["status"]["daemonEndpoints"]["kubeletEndpoint"]["Port"].as_u64();
        let port = port.and_then(|port| u16::try_from(port).ok()).filter(|port| *port != 0).unwrap_or(KUBELET_PORT);
        let of_type = |type_: &str| -> Vec<_> {
            let entries = items(&node["status"]["addresses"]).filter(|entry| entry["type"] == type_);
            entries.filter_map(|entry| Some(SocketAddr::new(entry["address"].as_str()?.parse().ok()?, port))).collect()
        };
        let internal = of_type("InternalIP");
        let kubelet = if internal.is_empty() { of_type("ExternalIP") } else { internal };
        Self { is_ready: condition(node, "Ready")["status"] == "True", kubelet }
    }
}

/// The report of one speaker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Speaker {
    /// False if the node has no speaker, or if the operator has marked the status as stale.
    pub(super) is_running: bool,
    pub(super) dead_nodes: Vec<String>,
}

impl Speaker {
    /// Reads a Speaker.
    #[must_use]
    pub fn read(speaker: &Value) -> Self {
        let ready = condition(speaker, ConditionType::Ready.as_str())["status"].as_str();
        Self {
            is_running: matches!(ready, Some("True" | "False")),
            dead_nodes: items(&speaker["status"]["deadNodes"]).map(text).collect(),
        }
    }
}

/// The value of the Service annotation `lbstack.dev/fast-failover`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FastFailoverAnnotation {
    /// Every pod of the Service may be marked.
    Include,
    /// No pod of the Service may be marked.
    Exempt,
    /// Neither `true` nor `false`. It exempts the pods too, because the author may have meant that.
    Invalid,
}

impl FastFailoverAnnotation {
    /// Parses the value, ignoring case and surrounding spaces.
    #[must_use]
    pub fn parse(value: &str) -> Self {
        match value.trim().to_ascii_lowercase().as_str() {
            "true" => Self::Include,
            "false" => Self::Exempt,
            _ => Self::Invalid,
        }
    }
}

/// A Service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Service {
    /// It has an address from lbstack.
    pub(super) is_ours: bool,
    /// Its `externalTrafficPolicy` is `Local`.
    pub(super) is_local: bool,
    /// It keeps endpoints that are not ready, so marking has no effect on it.
    pub(super) publishes_not_ready: bool,
    pub(super) annotation: Option<FastFailoverAnnotation>,
}

impl Service {
    /// Reads a Service.
    #[must_use]
    pub fn read(service: &Value) -> Self {
        let allocated = condition(service, ConditionType::ServiceAllocated.as_str());
        let annotation = service["metadata"]["annotations"][annotation::FAST_FAILOVER].as_str();
        Self {
            is_ours: service["spec"]["type"] == "LoadBalancer" && allocated["status"] == "True",
            is_local: service["spec"]["externalTrafficPolicy"] == "Local",
            publishes_not_ready: service["spec"]["publishNotReadyAddresses"] == true,
            annotation: annotation.map(FastFailoverAnnotation::parse),
        }
    }
}

/// An EndpointSlice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Slice {
    pub(super) service: String,
    pub(super) address_type: String,
    /// The names of its ports. Pods that lack a named target port are in slices without that port.
    pub(super) ports: Vec<String>,
    /// The endpoints that are not terminating.
    pub(super) endpoints: Vec<Endpoint>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Endpoint {
    /// The name of the pod, unless the endpoint is something else.
    pub(super) pod: Option<String>,
    pub(super) node: Option<String>,
    pub(super) is_ready: bool,
}

impl Slice {
    /// Reads an EndpointSlice.
    #[must_use]
    pub fn read(slice: &Value) -> Self {
        let endpoint = |endpoint: &Value| Endpoint {
            pod: (endpoint["targetRef"]["kind"] == "Pod").then(|| text(&endpoint["targetRef"]["name"])),
            node: endpoint["nodeName"].as_str().map(str::to_owned),
            // An absent condition means true. With `publishNotReadyAddresses`, only `serving` follows the pod.
            is_ready: endpoint["conditions"]["ready"] != false && endpoint["conditions"]["serving"] != false,
        };
        let staying = items(&slice["endpoints"]).filter(|endpoint| endpoint["conditions"]["terminating"] != true);
        Self {
            service: text(&slice["metadata"]["labels"][label::SERVICE_NAME]),
            address_type: text(&slice["addressType"]),
            ports: items(&slice["ports"]).map(|port| text(&port["name"])).collect(),
            endpoints: staying.map(endpoint).collect(),
        }
    }
}

/// The namespace and name of a pod.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PodRef {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
}

impl std::fmt::Display for PodRef {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

/// A pod, as the API server has just returned it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pod {
    /// Its namespace and name.
    pub id: PodRef,
    /// Its UID.
    pub uid: String,
    /// Its `resourceVersion`.
    pub version: String,
    /// The node that it runs on.
    pub node: String,
    /// A ReplicaSet or DaemonSet controls it. Other controllers, such as those of databases, may act on its readiness.
    pub(super) is_replaceable: bool,
    pub(super) readiness: Readiness,
    /// The IDs of its containers. They change when the node reboots.
    pub(super) containers: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Readiness {
    Ready,
    /// An operator replica has set `Ready` to False.
    Marked,
    NotReady,
}

impl Pod {
    /// Reads a pod.
    #[must_use]
    pub fn read(pod: &Value) -> Self {
        let (metadata, ready) = (&pod["metadata"], condition(pod, "Ready"));
        let controller = items(&metadata["ownerReferences"]).find(|owner| owner["controller"] == true);
        let is_replaceable = controller.is_some_and(|owner| {
            owner["apiVersion"] == "apps/v1" && (owner["kind"] == "ReplicaSet" || owner["kind"] == "DaemonSet")
        });
        Self {
            id: PodRef { namespace: text(&metadata["namespace"]), name: text(&metadata["name"]) },
            uid: text(&metadata["uid"]),
            version: text(&metadata["resourceVersion"]),
            node: text(&pod["spec"]["nodeName"]),
            is_replaceable,
            readiness: match (ready["status"].as_str(), ready["reason"].as_str()) {
                (Some("True"), _) => Readiness::Ready,
                (_, Some(REASON)) => Readiness::Marked,
                _ => Readiness::NotReady,
            },
            containers: items(&pod["status"]["containerStatuses"]).map(|status| text(&status["containerID"])).collect(),
        }
    }
}
