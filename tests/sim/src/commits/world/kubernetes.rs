//! Kubernetes: Nodes, label selectors, the DaemonSet controller, EndpointSlices and kube-proxy.
//!
//! A new pod template restarts no speaker, because `make sim` and the lab show that a rollout loses nothing.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Duration;

use crds::names::{GROUP, annotation, label, object};
use operator_core::memory::Store;
use operator_core::operator::Target;
use serde_json::{Value, json};

use super::{Pod, World};
use crate::commits::git::{self, NAMESPACES, items};
use crate::commits::shape::{Shape, nodes_in};
use crate::layout::NAMESPACE;
use crate::model::node::{self, NodeId};

const SLICES: &str = "discovery.k8s.io/v1";
const POD_START: Duration = Duration::from_secs(1);

/// A Service as kube-proxy and DNS know it.
#[derive(Debug, Clone)]
pub(super) struct Backend {
    pub(super) name: String,
    pub(super) addresses: Vec<Ipv4Addr>,
    pub(super) port: u16,
    pub(super) is_local: bool,
    pub(super) pods: Vec<NodeId>,
}

impl Backend {
    /// Whether a connection that enters this node reaches a pod.
    pub(super) fn answers_through(&self, node: NodeId) -> bool {
        if self.is_local { self.pods.contains(&node) } else { !self.pods.is_empty() }
    }
}

pub(super) fn install(store: &mut Store, shape: &Shape) {
    for name in NAMESPACES.into_iter().chain([NAMESPACE]) {
        let metadata = json!({"name": name, "labels": {"kubernetes.io/metadata.name": name}});
        store.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}));
    }

    // Flux has installed the CRDs. They have no schemas here, because copying those would take most of a run's time.
    for kind in &crds::metallb::KINDS {
        install_crd(store, &kind.crd_name());
        install_crd(store, &format!("{}.{GROUP}", kind.plural));
    }
    install_crd(store, &format!("speakers.{GROUP}"));

    for id in 0..shape.nodes {
        let metadata = json!({"name": node::name(id), "labels": node_labels(id)});
        let object = json!({"apiVersion": "v1", "kind": "Node", "metadata": metadata, "spec": {}});
        let target = Target::of(&object);
        store.apply(object);
        store.edit(&target, |object| {
            object["status"] = json!({
                "addresses": [{"type": "InternalIP", "address": node::address(id)}],
                "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": "2020-01-01T00:00:00Z"}],
                "daemonEndpoints": {"kubeletEndpoint": {"Port": 10_250}},
            });
        });
    }
}

fn install_crd(store: &mut Store, name: &str) {
    let metadata = json!({"name": name, "annotations": {annotation::CRD_NUMBER: crds::schema::CRD_NUMBER.to_string()}});
    store.apply(
        json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": metadata}),
    );
}

/// The first node runs the control plane. As in k3s, it has no taint.
pub(in crate::commits) fn node_labels(id: NodeId) -> Value {
    let zone = if id.is_multiple_of(2) { "east" } else { "west" };
    let mut labels = json!({"kubernetes.io/os": "linux", "host": node::name(id), "zone": zone});
    if id == 0 {
        labels[label::CONTROL_PLANE] = json!("");
    }
    labels
}

/// Evaluates a `LabelSelector`, or a term of a node affinity.
pub(in crate::commits) fn selects(selector: &Value, labels: &Value) -> bool {
    let holds = |expression: &Value| {
        let value = &labels[expression["key"].as_str().unwrap_or_default()];
        match expression["operator"].as_str() {
            Some("In") => items(&expression["values"]).contains(value),
            Some("NotIn") => !items(&expression["values"]).contains(value),
            Some("Exists") => !value.is_null(),
            Some("DoesNotExist") => value.is_null(),
            _ => false,
        }
    };
    has_labels(&selector["matchLabels"], labels) && items(&selector["matchExpressions"]).iter().all(holds)
}

fn has_labels(wanted: &Value, labels: &Value) -> bool {
    wanted.as_object().into_iter().flatten().all(|(key, value)| labels[key] == *value)
}

fn takes_pod(node: NodeId, pod: &Value) -> bool {
    let labels = node_labels(node);
    let terms = &pod["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"];
    has_labels(&pod["nodeSelector"], &labels)
        && (terms.is_null() || items(terms).iter().any(|term| selects(term, &labels)))
}

/// The objects of a kind that the operator has created.
pub(super) fn own_objects<'a>(store: &'a Store, kind: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    let api_version = match kind {
        "DaemonSet" => "apps/v1".to_owned(),
        "ConfigMap" | "Secret" | "Service" => "v1".to_owned(),
        _ => git::own_api_version(),
    };
    let is_own = |object: &&Value| object["metadata"]["labels"][label::FLUX_KUSTOMIZATION_NAME].is_null();
    Vec::from_iter(store.list(&api_version, kind).filter(is_own)).into_iter()
}

pub(in crate::commits) fn addresses_of(service: &Value) -> Vec<Ipv4Addr> {
    let ingress = items(&service["status"]["loadBalancer"]["ingress"]);
    ingress.iter().filter_map(|entry| entry["ip"].as_str()?.parse().ok()).collect()
}

pub(super) fn backends(store: &Store) -> Vec<Backend> {
    let mut backends = Vec::new();
    for service in store.list("v1", "Service").filter(|service| service["spec"]["type"] == "LoadBalancer") {
        let Target { namespace, name, .. } = Target::of(service);
        let slice = store.get(&Target::new(SLICES, "EndpointSlice", &namespace, &name));
        let endpoints = slice.into_iter().flat_map(|slice| items(&slice["endpoints"]));
        backends.push(Backend {
            name,
            addresses: addresses_of(service),
            port: service["spec"]["ports"][0]["port"].as_u64().unwrap_or_default() as u16,
            is_local: service["spec"]["externalTrafficPolicy"] == "Local",
            pods: endpoints.filter_map(|endpoint| endpoint["nodeName"].as_str()).map(node::named).collect(),
        });
    }
    backends
}

/// The EndpointSlice of a Service in git. In a cluster that lacks a pod's node, the count of nodes wraps around.
pub(super) fn slice_of(name: &str, service: &Value, shape: &Shape) -> Value {
    let nodes =
        BTreeSet::from_iter(nodes_in(service["pods"].as_str().unwrap_or_default()).map(|node| node % shape.nodes));
    let host = name.bytes().fold(0, u8::wrapping_add);
    let endpoints =
        nodes.into_iter().map(|node| endpoint(name, node, Ipv4Addr::new(10, 244, node as u8, host), [true, false]));
    slice(git::namespace_of(service), name, endpoints.collect())
}

fn slice(namespace: &str, service: &str, endpoints: Vec<Value>) -> Value {
    let labels = json!({
        label::SERVICE_NAME: service,
        "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io",
    });
    json!({
        "apiVersion": SLICES,
        "kind": "EndpointSlice",
        "metadata": {"name": service, "namespace": namespace, "labels": labels},
        "addressType": "IPv4",
        "ports": [{"name": "", "port": 8_080}],
        "endpoints": endpoints,
    })
}

fn endpoint(owner: &str, node: NodeId, address: Ipv4Addr, [serving, terminating]: [bool; 2]) -> Value {
    json!({
        "addresses": [address],
        "nodeName": node::name(node),
        "conditions": {"ready": serving && !terminating, "serving": serving, "terminating": terminating},
        "targetRef": {"kind": "Pod", "name": format!("{owner}-{}", node::name(node))},
    })
}

impl World {
    /// Starts and ends the speakers' pods, and writes their state.
    pub(super) fn run_daemon_set(&mut self) {
        let target = Target::new("apps/v1", "DaemonSet", NAMESPACE, object::SPEAKER);
        let set = self.store.get(&target).unwrap_or(&Value::Null);
        let is_same_set = std::mem::replace(&mut self.pod_owner, set["metadata"]["uid"].clone()) == self.pod_owner;

        let (mut desired, mut scheduled, mut ready) = (0, 0, 0);
        for (node, pod) in self.pods.iter_mut().enumerate() {
            let is_wanted = !set.is_null() && takes_pod(node, &set["spec"]["template"]["spec"]);
            match pod {
                Pod::None if is_wanted => *pod = Pod::Starting { runs_at: self.network.now + POD_START },
                Pod::Starting { .. } if !is_wanted => *pod = Pod::None,
                Pod::Running(process) if !is_wanted || !is_same_set => process.leave(&mut self.network),
                Pod::None | Pod::Starting { .. } | Pod::Running(_) => {}
            }
            let staying = pod.process().filter(|process| !process.is_leaving());
            desired += u8::from(is_wanted);
            scheduled += u8::from(staying.is_some());
            ready += u8::from(staying.is_some_and(|process| process.is_ready));
        }

        let status = json!({
            "observedGeneration": set["metadata"]["generation"],
            "desiredNumberScheduled": desired,
            "currentNumberScheduled": scheduled,
            "updatedNumberScheduled": scheduled,
            "numberReady": ready,
            "numberAvailable": ready,
        });
        if !set.is_null() && set["status"] != status {
            self.store.edit(&target, |set| set["status"] = status);
        }
        self.write_speaker_slice();
    }

    fn write_speaker_slice(&mut self) {
        let endpoints = self.pods.iter().filter_map(Pod::process).map(|process| {
            let owner = format!("speaker-{}", (process.started_at - self.network.epoch).as_millis());
            endpoint(&owner, process.node, node::address(process.node), [process.is_ready, process.is_leaving()])
        });
        let mut wanted = slice(NAMESPACE, object::SPEAKERS_SERVICE, endpoints.collect());
        wanted["metadata"]["labels"][label::HEADLESS] = json!("");
        wanted["metadata"]["labels"][label::MANAGED_BY] = json!(label::MANAGED_BY_OPERATOR);

        let target = Target::of(&wanted);
        let has_service = self.store.get(&Target::new("v1", "Service", NAMESPACE, object::SPEAKERS_SERVICE)).is_some();
        match self.store.get(&target) {
            Some(_) if !has_service => self.store.delete(&target),
            stored if has_service && stored.is_none_or(|stored| stored["endpoints"] != wanted["endpoints"]) => {
                self.store.apply(wanted);
            }
            Some(_) | None => {}
        }
    }
}
