//! Finds software in the cluster that would get in lbstack's way.

use operator_core::json::name;
use serde_json::Value;

use super::survey::{Survey, qualified_name};
use crate::convert::is_metallb_speaker;
use crate::input;
use crate::repository::kinds::items;

/// k3s and RKE2 record the command line and the configuration file of each node here, as a JSON list.
const K3S_ARGUMENTS: &str = "k3s.io/node-args";
const RKE2_ARGUMENTS: &str = "rke2.io/node-args";
/// ServiceLB runs one DaemonSet with this label for each Service.
const SERVICELB_LABEL: &str = "svccontroller.k3s.cattle.io/svcname";

/// Another load balancer that runs in the cluster.
pub(super) struct LoadBalancer {
    pub(super) name: &'static str,
    /// Whether it takes the Services that name no class.
    pub(super) serves_default_class: bool,
    pub(super) advice: String,
}

pub(super) fn load_balancers(survey: &Survey) -> Vec<LoadBalancer> {
    metallb(survey).into_iter().chain(servicelb(survey)).collect()
}

fn metallb(survey: &Survey) -> Option<LoadBalancer> {
    survey.daemon_sets.iter().find_map(|daemon_set| {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let speaker = containers(daemon_set).find(|it| is_metallb_speaker(&text(&it["name"]), &text(&it["image"])))?;
        Some(LoadBalancer {
            name: "MetalLB",
            serves_default_class: !container_arguments(speaker).iter().any(|flag| flag.starts_with("--lb-class")),
            advice: format!(
                "MetalLB runs here (DaemonSet {}); to replace it and keep its addresses, use \
                 `lbstack convert --from-cluster` instead",
                qualified_name(daemon_set)
            ),
        })
    })
}

fn servicelb(survey: &Survey) -> Option<LoadBalancer> {
    // A cluster without a LoadBalancer Service has no such DaemonSet, but its servers show whether ServiceLB is on.
    let has_pods = survey.daemon_sets.iter().any(|it| it["metadata"]["labels"].get(SERVICELB_LABEL).is_some());
    let is_enabled = survey.nodes.iter().map(|node| node_arguments(node, K3S_ARGUMENTS)).any(|arguments| {
        let disables = |argument: &String| argument.split([',', '=', ' ']).any(|word| word == "servicelb");
        arguments.first().is_some_and(|role| role == "server") && !arguments.iter().any(disables)
    });
    (has_pods || is_enabled).then(|| LoadBalancer {
        name: "ServiceLB",
        serves_default_class: true,
        advice: "k3s runs its ServiceLB; to let lbstack serve all Services, start every k3s server with \
                 --disable=servicelb"
            .to_owned(),
    })
}

/// A warning if kube-proxy runs in IPVS mode without `strictARP`. No setting of the stack makes up for that.
pub(super) fn ipvs_without_strict_arp(survey: &Survey) -> Option<String> {
    let fix = in_config_map(&survey.kube_proxy).or_else(|| in_flags(survey))?;
    Some(format!("kube-proxy uses IPVS without strictARP, so every node would answer for every address; {fix}"))
}

fn in_config_map(config_map: &Value) -> Option<String> {
    let files = config_map["data"].as_object()?.values().filter_map(Value::as_str);
    let mut configurations = files.flat_map(|text| input::parse("kube-proxy", text).unwrap_or_default());
    configurations.find(|it| it.value["mode"] == "ipvs" && it.value["ipvs"]["strictARP"] != true)?;
    Some("set ipvs.strictARP: true in the ConfigMap kube-system/kube-proxy, and restart kube-proxy".to_owned())
}

fn in_flags(survey: &Survey) -> Option<String> {
    let is_affected = |arguments: Vec<String>| {
        let has = |flag: &str| arguments.iter().any(|argument| argument.ends_with(flag));
        has("proxy-mode=ipvs") && !has("ipvs-strict-arp") && !has("ipvs-strict-arp=true")
    };
    let mut proxies = survey.daemon_sets.iter().filter(|daemon_set| name(daemon_set) == "kube-proxy");
    if let Some(proxy) = proxies.find(|proxy| containers(proxy).map(container_arguments).any(is_affected)) {
        return Some(format!("add --ipvs-strict-arp to the DaemonSet {}", qualified_name(proxy)));
    }
    let keys = [K3S_ARGUMENTS, RKE2_ARGUMENTS];
    let node = survey.nodes.iter().find(|node| keys.iter().any(|key| is_affected(node_arguments(node, key))))?;
    Some(format!("add --kube-proxy-arg=ipvs-strict-arp=true on every node, starting with {}", name(node)))
}

fn containers(daemon_set: &Value) -> impl Iterator<Item = &Value> {
    items(&daemon_set["spec"]["template"]["spec"]["containers"])
}

fn container_arguments(container: &Value) -> Vec<String> {
    items(&container["command"]).chain(items(&container["args"])).filter_map(Value::as_str).map(Into::into).collect()
}

fn node_arguments(node: &Value, key: &str) -> Vec<String> {
    serde_json::from_str(node["metadata"]["annotations"][key].as_str().unwrap_or_default()).unwrap_or_default()
}
