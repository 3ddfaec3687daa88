//! The workload: podinfo, whose pages name its pod and its node.

use serde_json::{Value, json};

use crate::cluster::image::{PAUSE, PODINFO};
use crate::lab::Lab;
use crate::network::PodNetwork;
use crate::observers::probe::udp;

/// Builds a podinfo Deployment that spreads its pods over the nodes and has a termination grace period of one second.
#[must_use]
pub fn deployment(namespace: &str, name: &str, replicas: u32) -> Value {
    let labels = json!({"app": name});
    json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {
            "replicas": replicas,
            "selector": {"matchLabels": labels},
            "template": {
                "metadata": {"labels": labels},
                "spec": {
                    "terminationGracePeriodSeconds": 1,
                    "topologySpreadConstraints": [{
                        "maxSkew": 1,
                        "topologyKey": "kubernetes.io/hostname",
                        "whenUnsatisfiable": "ScheduleAnyway",
                        "labelSelector": {"matchLabels": labels},
                    }],
                    "containers": [{
                        "name": "podinfo",
                        "image": PODINFO,
                        // The default timeout of 30 s would end held connections and slow transfers.
                        "command": ["./podinfo", "--port=9898", "--http-server-timeout=30m"],
                        "env": [{"name": "PODINFO_UI_MESSAGE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
                        "readinessProbe": {"httpGet": {"path": "/readyz", "port": 9898}, "periodSeconds": 1},
                    }],
                },
            },
        },
    })
}

/// Like [`deployment`], with one pod on each node.
#[must_use]
pub fn daemon_set(namespace: &str, name: &str) -> Value {
    let mut set = deployment(namespace, name, 0);
    set["kind"] = json!("DaemonSet");
    set["spec"] = json!({"selector": set["spec"]["selector"], "template": set["spec"]["template"]});
    set
}

/// A Service of `type: LoadBalancer` on port 80 for the pods of [`deployment`] of that name.
#[must_use]
pub fn service(namespace: &str, name: &str) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {
            "type": "LoadBalancer",
            "selector": {"app": name},
            "ports": [{"port": 80, "targetPort": 9898}],
        },
    })
}

/// Adds a UDP server to the pods, which ends together with podinfo. The lab needs the tool set `udp-echo`.
#[must_use]
pub fn with_udp_server(lab: &Lab, mut workload: Value) -> Value {
    let spec = &mut workload["spec"]["template"]["spec"];
    let podinfo = spec["containers"][0].take();
    let server = json!({
        "name": "udp",
        "image": PAUSE,
        "command": ["/udp-echo"],
        "lifecycle": podinfo["lifecycle"],
        "volumeMounts": [{"name": "program", "mountPath": "/udp-echo", "readOnly": true}],
    });
    spec["containers"] = json!([podinfo, server]);
    spec["volumes"] = json!([{"name": "program", "hostPath": {"path": lab.site().tools.path("udp-echo")}}]);
    workload
}

/// Adds the port of that server to a [`service`]. Its address then never follows a pod through the relay.
#[must_use]
pub fn with_udp_port(mut service: Value) -> Value {
    let mut http = service["spec"]["ports"][0].take();
    http["name"] = json!("http");
    service["spec"]["ports"] = json!([http, {"name": "udp", "port": udp::PORT, "protocol": "UDP"}]);
    service
}

/// The EndpointSlice of a Service without a selector: one ready endpoint for each entry of `nodes`. No pod is behind
/// them.
#[must_use]
pub fn endpoints(namespace: &str, service: &str, nodes: &[&str]) -> Value {
    let endpoint = |(node, number): (&&str, u8)| json!({"addresses": [format!("10.244.99.{number}")], "nodeName": node, "conditions": {"ready": true}});
    json!({
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"name": service, "namespace": namespace, "labels": {"kubernetes.io/service-name": service}},
        "addressType": "IPv4",
        "ports": [{"port": 80}],
        "endpoints": nodes.iter().zip(1..).map(endpoint).collect::<Vec<_>>(),
    })
}

/// The manifest of a namespace that admits the pods of tests, even where the default of Pod Security is `restricted`.
#[must_use]
pub fn namespace(name: &str) -> Value {
    let mut namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
    if PodNetwork::selected().is_ok_and(PodNetwork::is_like_k3s) {
        namespace["metadata"]["labels"] = json!({"pod-security.kubernetes.io/enforce": "privileged"});
    }
    namespace
}

/// Joins several objects into one manifest.
#[must_use]
pub fn manifest(objects: &[Value]) -> String {
    objects.iter().map(|object| format!("---\n{object}\n")).collect()
}
