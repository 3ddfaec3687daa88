//! Decides which Nodes get a speaker.
//!
//! Scheduling follows the DaemonSet controller: `nodeSelector`, required node affinity, taints and default tolerations.

use super::{Node, Taint};
use crate::json::items;
use crds::names::label;
use crds::stack::SpeakersSpec;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The label with a node's operating system.
pub(crate) const OS_LABEL: &str = "kubernetes.io/os";

/// Adds the speakers' tolerations, `nodeSelector` and affinity to the spec of a pod.
pub(crate) fn apply(spec: &SpeakersSpec, mut pod: Value) -> Value {
    pod["tolerations"] = json!(tolerations(spec));
    // Speakers run only on Linux, and other nodes often have no taint to keep them off.
    let mut selector = BTreeMap::from([(OS_LABEL.to_owned(), "linux".to_owned())]);
    selector.extend(spec.node_selector.clone().unwrap_or_default());
    pod["nodeSelector"] = json!(selector);
    if let Some(affinity) = affinity(spec) {
        pod["affinity"] = affinity;
    }
    pod
}

/// The control-plane toleration and the user's. The DaemonSet controller adds those for unhealthy nodes.
fn tolerations(spec: &SpeakersSpec) -> Vec<Value> {
    let mut tolerations = Vec::new();
    if spec.control_plane.unwrap_or(true) {
        tolerations.push(json!({"key": label::CONTROL_PLANE, "operator": "Exists"}));
    }
    tolerations.extend(spec.tolerations.iter().map(|toleration| json!(toleration)));
    tolerations
}

/// The user's affinity. With `controlPlane: false`, every term also excludes control-plane nodes, tainted or not.
fn affinity(spec: &SpeakersSpec) -> Option<Value> {
    let mut affinity = spec.affinity.as_ref().map(|affinity| json!(affinity));
    if spec.control_plane.unwrap_or(true) {
        return affinity;
    }
    let keep_off = json!({"key": label::CONTROL_PLANE, "operator": "DoesNotExist"});
    let whole = affinity.get_or_insert_with(|| json!({}));
    let required = &mut whole["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    match required["nodeSelectorTerms"].as_array_mut() {
        Some(terms) => {
            for term in terms {
                match term["matchExpressions"].as_array_mut() {
                    Some(expressions) => expressions.push(keep_off.clone()),
                    None => term["matchExpressions"] = json!([keep_off]),
                }
            }
        }
        None => *required = json!({"nodeSelectorTerms": [{"matchExpressions": [keep_off]}]}),
    }
    affinity
}

/// Whether the DaemonSet controller puts a pod with that spec on the node.
#[must_use]
pub fn takes_speaker(node: &Node, pod: &Value) -> bool {
    is_selected(node, pod) && untolerated(node, pod).is_none()
}

/// Whether the node fits the pod's `nodeSelector` and required affinity.
#[must_use]
pub fn is_selected(node: &Node, pod: &Value) -> bool {
    let selector = pod["nodeSelector"].as_object().into_iter().flatten();
    let selected = selector.into_iter().all(|(key, value)| node.labels.get(key).map(String::as_str) == value.as_str());
    selected && fits_affinity(node, pod)
}

/// The first taint of the node that a pod of a DaemonSet with that spec does not tolerate.
#[must_use]
pub fn untolerated<'a>(node: &'a Node, pod: &Value) -> Option<&'a Taint> {
    node.taints.iter().find(|taint| !is_tolerated(taint, pod))
}

/// Taints that every DaemonSet tolerates (`AddOrUpdateDaemonPodTolerations`), the last because of the host network.
const TOLERATED: [(&str, &str); 7] = [
    ("node.kubernetes.io/not-ready", "NoExecute"),
    ("node.kubernetes.io/unreachable", "NoExecute"),
    ("node.kubernetes.io/disk-pressure", "NoSchedule"),
    ("node.kubernetes.io/memory-pressure", "NoSchedule"),
    ("node.kubernetes.io/pid-pressure", "NoSchedule"),
    ("node.kubernetes.io/unschedulable", "NoSchedule"),
    ("node.kubernetes.io/network-unavailable", "NoSchedule"),
];

pub(crate) fn is_tolerated(taint: &Taint, pod: &Value) -> bool {
    TOLERATED.contains(&(taint.key.as_str(), taint.effect.as_str())) || spec_tolerates(taint, pod)
}

/// Whether the scheduler may put a pod that belongs to no DaemonSet on a node with this taint.
pub(super) fn spec_tolerates(taint: &Taint, pod: &Value) -> bool {
    if taint.effect == "PreferNoSchedule" {
        return true;
    }
    items(&pod["tolerations"]).any(|toleration| {
        let text = |field: &str| toleration[field].as_str().unwrap_or_default();
        let exists = text("operator") == "Exists";
        let key_fits = if text("key").is_empty() { exists } else { text("key") == taint.key };
        let value_fits = exists || text("value") == taint.value;
        let effect_fits = text("effect").is_empty() || text("effect") == taint.effect;
        key_fits && value_fits && effect_fits
    })
}

fn fits_affinity(node: &Node, pod: &Value) -> bool {
    let required = &pod["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    required["nodeSelectorTerms"].as_array().is_none_or(|terms| terms.iter().any(|term| fits_term(node, term)))
}

/// All expressions of a term must fit; an empty term fits no node (Kubernetes API, NodeSelectorTerm).
fn fits_term(node: &Node, term: &Value) -> bool {
    let list = |field: &str| term[field].as_array().map_or(&[][..], Vec::as_slice);
    let (expressions, fields) = (list("matchExpressions"), list("matchFields"));
    let label =
        |expression: &Value| node.labels.get(expression["key"].as_str().unwrap_or_default()).map(String::as_str);
    !(expressions.is_empty() && fields.is_empty())
        && expressions.iter().all(|e| fits_expression(label(e), e))
        && fields.iter().all(|e| e["key"] == "metadata.name" && fits_expression(Some(&node.name), e))
}

fn fits_expression(value: Option<&str>, expression: &Value) -> bool {
    let listed = || items(&expression["values"]).any(|v| v.as_str() == value);
    let number = |text: Option<&str>| text.and_then(|t| t.parse::<i64>().ok());
    let bound = || number(expression["values"][0].as_str());
    match expression["operator"].as_str().unwrap_or_default() {
        "In" => value.is_some() && listed(),
        "NotIn" => value.is_none() || !listed(),
        "Exists" => value.is_some(),
        "DoesNotExist" => value.is_none(),
        "Gt" => number(value).zip(bound()).is_some_and(|(value, bound)| value > bound),
        "Lt" => number(value).zip(bound()).is_some_and(|(value, bound)| value < bound),
        _ => false,
    }
}
