//! The API server's address: the nodes that can announce it, and the components that need it.

use std::net::{IpAddr, SocketAddr};

use crds::names::label;
use operator_core::cluster::Node;
use operator_core::cluster::placement::untolerated;
use operator_core::json::name;

use super::{Finding, Platform, Product, Reason, Usage};
use crate::output::list;

/// The ConfigMaps in which kubeadm, Talos and Calico keep the address by which nodes reach the API server.
pub(super) const CONFIG_MAPS: [(&str, &str); 4] = [
    ("kube-system", "kubeadm-config"),
    ("kube-system", "kubeconfig-in-cluster"),
    ("kube-system", "kubernetes-services-endpoint"),
    ("tigera-operator", "kubernetes-services-endpoint"),
];
/// The environment variable from which a pod's client takes the API server's address.
const HOST: &str = "KUBERNETES_SERVICE_HOST";

/// Without node rules, the address works only after the speakers and the service proxy have reached an API server.
pub(super) fn dependents(platform: &Platform, usage: &Usage) -> Vec<Finding> {
    let Some(api) = usage.content.api_server.as_ref().filter(|_| !usage.content.node_rules) else { return Vec::new() };
    let names_it = |text: &str| api.addresses.iter().any(|address| is_endpoint(text, *address));
    let workloads = platform.workloads().filter(|it| it.variable(HOST).is_some_and(names_it));
    let config_maps = platform.of_kind("ConfigMap").filter(|map| {
        map["data"].as_object().into_iter().flatten().any(|(_, text)| text.as_str().is_some_and(names_it))
    });
    let namespace = |map: &serde_json::Value| map["metadata"]["namespace"].as_str().unwrap_or_default().to_owned();
    let config_maps = config_maps.map(|map| format!("ConfigMap {}/{}", namespace(map), name(map)));
    let mut users: Vec<_> = workloads.map(|it| it.to_string()).chain(config_maps).collect();
    users.dedup();
    let message = format!(
        "the cluster itself uses the address of spec.apiServer ({}), so it cannot start after a power failure",
        list(&users)
    );
    let fix = "set spec.nodeRules: true, or point them at an endpoint that does not need lbstack";
    Vec::from_iter(
        (!users.is_empty()).then(|| Finding::warning(Reason::NoColdStart, Product::Kubernetes, message, fix)),
    )
}

/// Whether a value is the address, or has a line that makes it the server of a kubeconfig or of kubeadm.
fn is_endpoint(text: &str, address: IpAddr) -> bool {
    let values = text.lines().filter_map(|line| {
        ["server:", "controlPlaneEndpoint:"].into_iter().find_map(|key| line.trim_start().strip_prefix(key))
    });
    values.chain([text]).any(|value| {
        let host = value.trim().trim_matches(['"', '\'']).trim_start_matches("https://").trim_end_matches('/');
        host.parse().or_else(|_| host.parse().map(|it: SocketAddr| it.ip())) == Ok(address)
    })
}

pub(super) fn taints(platform: &Platform, usage: &Usage) -> Vec<Finding> {
    if usage.content.api_server.is_none() || usage.speaker_pod.is_null() {
        return Vec::new();
    }
    let servers =
        platform.of_kind("Node").map(Node::read).filter(|node| node.labels.contains_key(label::CONTROL_PLANE));
    let tainted = list(servers.filter_map(|node| {
        // Kubernetes taints a node that is down, and removes the taint when it returns.
        let taint = untolerated(&node, &usage.speaker_pod).filter(|_| node.is_ready)?;
        Some(format!("{} ({}:{})", node.name, taint.key, taint.effect))
    }));
    let message =
        format!("taints keep speakers off {tainted}, which therefore cannot announce the API server's address");
    let fix = "add these taints to spec.speakers.tolerations";
    Vec::from_iter(
        (!tainted.is_empty())
            .then(|| Finding::warning(Reason::ServerWithoutSpeaker, Product::Kubernetes, message, fix)),
    )
}
