//! The objects as the API server sends them, with the fields that lbstack reads.

use crds::names::{label, object};
use serde_json::{Value, json};

use super::api::Key;
use super::pod::{self, Endpoint, Pod, Workload};
use super::{Cluster, Service, node};
use crate::layout::NAMESPACE;

pub(crate) const APPLICATION_NAMESPACE: &str = "web";
pub(crate) const FIRST_HEALTH_PORT: u16 = 30_000;

impl Cluster {
    /// Returns `None` for a deleted object.
    pub(crate) fn object(&self, key: Key) -> Option<Value> {
        Some(match key {
            Key::Configuration => json!({
                "metadata": {"name": object::CONFIGURATION},
                "data": {
                    object::CONFIGURATION_KEY: json!(self.api.configuration).to_string(),
                    object::TURNS_KEY: json!(self.api.turns).to_string(),
                    object::TAKEN_OUT_KEY: json!(self.api.taken_out).to_string(),
                },
            }),
            Key::Node(id) => self.node_object(id)?,
            Key::Speaker(id) => json!({"metadata": {"name": node::name(id)}, "status": **self.api.speakers.get(&id)?}),
            Key::SpeakerPods => self.slice_object(NAMESPACE, object::SPEAKERS_SERVICE, Workload::Speaker),
            Key::Slice(number) => {
                let service = &self.services[number];
                self.slice_object(service.namespace, &service.name, service.workload)
            }
            Key::Service(number) => self.service_object(number),
        })
    }

    fn node_object(&self, id: node::NodeId) -> Option<Value> {
        let object = self.api.nodes.get(&id)?;
        let mut labels = json!({"kubernetes.io/os": "linux"});
        if self.nodes[id].is_server {
            labels[label::CONTROL_PLANE] = json!("");
        }

        let (ready, taints) = match object.unreachable_since {
            Some(_) => ("Unknown", json!([{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}])),
            None => ("True", json!([])),
        };
        Some(json!({
            "metadata": {"name": node::name(id), "labels": labels},
            "spec": {"unschedulable": object.is_cordoned, "taints": taints},
            "status": {
                "addresses": [{"type": "InternalIP", "address": node::address(id)}],
                "conditions": [{"type": "Ready", "status": ready}],
                "daemonEndpoints": {"kubeletEndpoint": {"Port": 10_250}},
            },
        }))
    }

    fn service_object(&self, number: usize) -> Value {
        let service = &self.services[number];
        let written = &self.api.conditions[number];
        let conditions = Vec::from_iter(written.allocated.iter().chain(&written.announced).chain(&written.reachable));

        let mut object = manifest(service);
        if service.is_local {
            object["spec"]["healthCheckNodePort"] = json!(FIRST_HEALTH_PORT + number as u16);
        }
        object["status"] =
            json!({"loadBalancer": {"ingress": [{"ip": service.socket.ip()}]}, "conditions": conditions});
        object
    }

    fn slice_object(&self, namespace: &str, service: &str, workload: Workload) -> Value {
        let endpoint = |endpoint: &Endpoint| {
            let name = pod::name(endpoint.pod);
            let conditions = json!({"ready": endpoint.is_ready(), "serving": endpoint.is_serving, "terminating": endpoint.is_terminating});
            json!({
                "addresses": [endpoint.address],
                "nodeName": node::name(endpoint.node),
                "conditions": conditions,
                "targetRef": (workload != Workload::ApiServer).then(|| json!({"kind": "Pod", "name": name})),
            })
        };
        let labels = json!({
            label::SERVICE_NAME: service,
            "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io",
        });
        json!({
            "metadata": {"name": service, "namespace": namespace, "labels": labels},
            "addressType": "IPv4",
            "ports": [{"name": "", "port": workload.target_port()}],
            "endpoints": Value::from_iter(self.api.endpoints(workload).iter().map(endpoint)),
        })
    }
}

/// A Service without its status.
pub(crate) fn manifest(service: &Service) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": service.name, "namespace": service.namespace},
        "spec": {
            "type": "LoadBalancer",
            "externalTrafficPolicy": if service.is_local { "Local" } else { "Cluster" },
            "ipFamilies": ["IPv4"],
            "ports": [{"port": service.socket.port(), "protocol": if service.is_udp { "UDP" } else { "TCP" }}],
            "selector": {"app": service.workload.target_port().to_string()},
        },
    })
}

/// `mark_reason` is the reason that the operator writes.
pub(crate) fn pod_object(pod: &Pod, mark_reason: &str) -> Value {
    let status = if pod.status.is_ready { "True" } else { "False" };
    json!({
        "metadata": {
            "name": pod.name(),
            "namespace": APPLICATION_NAMESPACE,
            "uid": pod.name(),
            "ownerReferences": [{"controller": true, "apiVersion": "apps/v1", "kind": "ReplicaSet"}],
        },
        "spec": {"nodeName": node::name(pod.node)},
        "status": {
            "conditions": [{"type": "Ready", "status": status, "reason": pod.status.is_marked.then_some(mark_reason)}],
            "containerStatuses": [{"containerID": pod.status.container.to_string()}],
        },
    })
}
