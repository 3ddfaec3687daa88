//! Warns where lbstack's speakers would run on more nodes than the pods that announced before.

use crds::names::label::CONTROL_PLANE;
use gitops::yaml::field::items;

use super::source::Field;

/// Warns about the placement in a pod spec, or in a chart's values, for a product whose placement is not carried over.
pub(super) fn warn_of_selectors(pod: &Field<'_>) {
    let selector = pod.get("nodeSelector");
    if selector.entries().iter().any(|(key, _)| !key.ends_with("kubernetes.io/os")) {
        selector.warn_of_more("only these nodes announced", "copy it to speakers.nodeSelector");
    }
    let affinity = pod.at("affinity.nodeAffinity");
    if affinity.get("requiredDuringSchedulingIgnoredDuringExecution").is_set() {
        affinity.warn_of_more("only these nodes announced", "copy it to speakers.affinity.nodeAffinity");
    }
}

/// Warns if a workload stayed off tainted control-plane nodes, which lbstack's speakers tolerate by default.
pub(super) fn warn_of_control_plane(pod: &Field<'_>) {
    let tolerations = pod.get("tolerations");
    let keys = ["", CONTROL_PLANE, "node-role.kubernetes.io/master"];
    if !items(tolerations.value).any(|it| keys.contains(&it["key"].as_str().unwrap_or_default())) {
        tolerations.warn_of_more(
            "these pods did not run on tainted control-plane nodes",
            "if yours are tainted, set `speakers.controlPlane: false`",
        );
    }
}
