//! kube-proxy. In IPVS mode it binds every address to every node, whose kernel then answers ARP requests for it.

use std::collections::BTreeSet;

use operator_core::json::{items, name};
use serde_json::Value;

use super::{Finding, Platform, Product, Reason, Usage, k3s};

const CONTAINER: &str = "kube-proxy";
/// kubeadm and kind keep the configuration here.
const USUAL_CONFIG_MAP: (&str, &str) = ("kube-system", "kube-proxy");

/// The namespace and name of each ConfigMap that may configure kube-proxy. Talos puts a checksum into the name, so only
/// the DaemonSet reveals it.
pub(super) fn config_maps(platform: &Platform) -> BTreeSet<(&str, &str)> {
    let mounted = platform.workload(CONTAINER).into_iter().flat_map(|proxy| {
        let volumes = items(&proxy.daemon_set["spec"]["template"]["spec"]["volumes"]);
        volumes.filter_map(move |volume| Some((proxy.namespace(), volume["configMap"]["name"].as_str()?)))
    });
    mounted.chain([USUAL_CONFIG_MAP]).collect()
}

pub(super) fn strict_arp(platform: &Platform, usage: &Usage) -> Vec<Finding> {
    let fix = in_config_map(platform).or_else(|| in_daemon_set(platform)).or_else(|| in_node_arguments(platform));
    Vec::from_iter(fix.filter(|_| usage.uses_layer2()).map(|fix| {
        let message = "kube-proxy uses IPVS without strictARP, so every node answers for every address";
        Finding::warning(Reason::EveryNodeAnswers, Product::KubeProxy, message, fix)
    }))
}

fn in_config_map(platform: &Platform) -> Option<String> {
    let (namespace, name) = config_maps(platform).into_iter().find(|key| {
        let files = platform.config_map(*key).as_object().into_iter().flat_map(|data| data.values());
        let mut configurations =
            files.filter_map(|text| serde_yaml::from_multiple::<Value>(text.as_str()?).ok()).flatten();
        configurations.any(|it| it["mode"] == "ipvs" && it["ipvs"]["strictARP"] != true)
    })?;
    Some(format!("set ipvs.strictARP: true in the ConfigMap {namespace}/{name} or its source, and restart kube-proxy"))
}

fn in_daemon_set(platform: &Platform) -> Option<String> {
    let proxy = platform.workload(CONTAINER)?;
    let is_affected = proxy.value("proxy-mode") == Some("ipvs") && !proxy.is_on("ipvs-strict-arp", false);
    is_affected.then(|| format!("add --ipvs-strict-arp to the {proxy}"))
}

fn in_node_arguments(platform: &Platform) -> Option<String> {
    let node = platform.of_kind("Node").find(|node| {
        let arguments = k3s::arguments(node);
        let has = |flag: &str| arguments.iter().any(|argument| argument.ends_with(flag));
        has("proxy-mode=ipvs") && !has("ipvs-strict-arp") && !has("ipvs-strict-arp=true")
    })?;
    Some(format!("add --kube-proxy-arg=ipvs-strict-arp=true on every node, starting with {}", name(node)))
}
