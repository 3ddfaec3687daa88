//! A CPU limit on lbstack's speakers. A LimitRange or a webhook adds it to the pods, so the stack may not show it.

use crds::names::label::{COMPONENT, COMPONENT_SPEAKER};
use operator_core::json::items;
use serde_json::Value;

use super::{Finding, Platform, Product, Reason, Severity, Usage};
use crate::cluster::connection::Cluster;

/// A pod of a speaker that has a limit. If the account may not read pods, only the DaemonSet is checked.
pub(super) fn limited_pod(platform: &Platform, cluster: &Cluster) -> Option<Value> {
    let selector = format!("{COMPONENT}={COMPONENT_SPEAKER}");
    let namespaces = platform.speaker_sets().filter_map(|set| set["metadata"]["namespace"].as_str());
    let mut pods = namespaces.flat_map(|it| cluster.select("v1", "pods", it, &selector).unwrap_or_default());
    let mut pod = pods.find(|pod| limit(&pod["spec"]).is_some())?;
    pod["kind"] = "Pod".into();
    Some(pod)
}

pub(super) fn speakers(platform: &Platform, usage: &Usage) -> Vec<Finding> {
    let of_pod = platform.of_kind("Pod").find_map(|pod| limit(&pod["spec"]));
    let (limit, fix) = match (limit(&usage.speaker_pod), of_pod) {
        (Some(limit), _) => (limit, "remove limits.cpu from spec.speakers.resources"),
        (None, Some(limit)) => {
            (limit, "exempt their namespace from the LimitRange or admission policy that sets it, and restart them")
        }
        (None, None) => return Vec::new(),
    };
    let message = format!("speakers have a CPU limit of {limit}, and a throttled speaker can be taken for dead");
    vec![Finding::warning(Reason::CpuLimit, Product::Kubernetes, message, fix).with_severity(Severity::Note)]
}

/// The limit of the speaker's container, or else that of the whole pod.
fn limit(pod_spec: &Value) -> Option<&str> {
    let speaker = items(&pod_spec["containers"]).filter(|container| container["name"] == COMPONENT_SPEAKER);
    speaker.chain([pod_spec]).find_map(|it| it["resources"]["limits"]["cpu"].as_str())
}
