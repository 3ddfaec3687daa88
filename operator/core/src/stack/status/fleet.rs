//! Determines which Nodes should run a speaker, and which have a ready one.
//!
//! Nodes that are NotReady, cordoned or leaving are not counted, so that one dead machine does not block everything
//! that depends on the stack. A Node whose speaker was declared dead is taken as NotReady. If no Node remains, the
//! cordoned and leaving Nodes with a ready speaker count, because they keep announcing while no other Node can.
//!
//! Scheduling follows the DaemonSet controller: `nodeSelector`, required node affinity, taints and default tolerations.

use crate::cluster::{Node, Taint};
use crate::json::items;
use crds::names::label;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::Value;
use std::collections::BTreeSet;

/// How long a Node that has just become Ready may take to bring up its speaker before it is counted.
const NEW_NODE_GRACE: SignedDuration = SignedDuration::from_secs(60);

/// The remainder of the grace period of a Node that has just become Ready.
fn grace_left(node: &Node, now: Timestamp) -> Option<SignedDuration> {
    let left = NEW_NODE_GRACE - now.duration_since(node.since?);
    // The upper bound keeps a Node whose clock is far ahead from getting an endless grace period.
    (left.is_positive() && left <= NEW_NODE_GRACE * 2).then_some(left)
}

/// The readiness of the speakers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fleet {
    /// The counted Nodes that should run a speaker.
    pub wanted: Vec<String>,
    /// Those of `wanted` whose speaker is not ready.
    pub missing: Vec<String>,
    /// The NotReady Nodes that the speakers select, except those that are cordoned or leaving.
    pub down: Vec<String>,
    /// What keeps speaker pods from starting. [`evaluate`] leaves it empty, because it sees no pods.
    pub obstacles: Vec<String>,
    /// Counted Nodes that only a taint keeps from taking a speaker, as `node (key:effect)`.
    pub tainted: Vec<String>,
    /// Every Node in `wanted` has the label that excludes it from load balancers.
    pub is_excluded: bool,
    /// Every counted Node runs the wanted pod template.
    pub is_rolled_out: bool,
    /// A new operator is about to change that template. [`evaluate`] leaves it false.
    pub awaits_operator: bool,
    /// When to evaluate again, because the grace period of a new Node ends.
    pub look_again: Option<SignedDuration>,
}

impl Fleet {
    /// The numbers of ready and desired speakers, such as `2/3`.
    #[must_use]
    pub fn summary(&self) -> String {
        format!("{}/{}", self.wanted.len() - self.missing.len(), self.wanted.len())
    }

    /// Whether there are speakers and each counted Node's is ready.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        !self.wanted.is_empty() && self.missing.is_empty()
    }
}

/// Evaluates the speakers of the cluster's `daemonset`. `ready` are the Nodes with a ready speaker. If `spared` is the
/// current time, Nodes that have just become Ready are not counted, so a joining Node is not a failure.
#[must_use]
pub fn evaluate(
    nodes: &[Node],
    daemonset: Option<&Value>,
    ready: &BTreeSet<String>,
    spared: Option<Timestamp>,
) -> Fleet {
    let Some(daemonset) = daemonset else { return Fleet::default() };
    let pod = &daemonset["spec"]["template"]["spec"];
    let takers: Vec<_> = nodes.iter().filter(|node| takes_speaker(node, pod)).collect();
    let is_excluded = |node: &&&Node| node.labels.contains_key(label::EXCLUDE_FROM_LOAD_BALANCERS);
    let mut fleet = Fleet::default();
    let mut counted: Vec<&&Node> = Vec::new();
    for node in takers.iter().filter(|node| node.is_counted()) {
        let has_speaker = ready.contains(&node.name);
        let left = spared.filter(|_| !has_speaker).and_then(|now| grace_left(node, now));
        if let Some(left) = left {
            fleet.look_again = Some(fleet.look_again.map_or(left, |other| other.min(left)));
            continue;
        }
        counted.push(node);
        if !has_speaker {
            fleet.missing.push(node.name.clone());
        }
    }
    if counted.is_empty() {
        counted = takers.iter().filter(|node| node.is_ready && ready.contains(&node.name)).collect();
    }
    let selected = nodes.iter().filter(|node| node.is_counted() && is_selected(node, pod));
    let describe =
        |node: &Node| untolerated(node, pod).map(|taint| format!("{} ({}:{})", node.name, taint.key, taint.effect));
    // Kubernetes taints a NotReady Node, so it no longer takes a new speaker.
    let down = nodes.iter().filter(|it| !it.is_ready && !it.is_cordoned && !it.is_leaving && is_selected(it, pod));
    fleet.down = down.map(|node| node.name.clone()).collect();
    fleet.tainted = selected.filter_map(describe).collect();
    fleet.is_excluded = !counted.is_empty() && counted.iter().all(is_excluded);
    fleet.wanted = counted.into_iter().map(|node| node.name.clone()).collect();
    fleet.is_rolled_out = is_rolled_out(daemonset, takers.len() - fleet.wanted.len());
    fleet
}

/// The uncounted Nodes may lag behind, because their kubelets may be dead.
fn is_rolled_out(daemonset: &Value, uncounted: usize) -> bool {
    let status = |field: &str| daemonset["status"][field].as_i64().unwrap_or_default();
    let generation = daemonset["metadata"]["generation"].as_i64().unwrap_or_default();
    let by_hand = daemonset["spec"]["updateStrategy"]["type"] == "OnDelete";
    let lagging = status("desiredNumberScheduled") - status("updatedNumberScheduled");
    status("observedGeneration") >= generation && (by_hand || lagging <= i64::try_from(uncounted).unwrap_or(i64::MAX))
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
    let by_default = TOLERATED.contains(&(taint.key.as_str(), taint.effect.as_str()));
    if by_default || taint.effect == "PreferNoSchedule" {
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

/// The Nodes with a ready speaker, according to the EndpointSlices of the headless Service.
#[must_use]
pub fn ready_nodes<'a>(slices: impl IntoIterator<Item = &'a Value>) -> BTreeSet<String> {
    let ours = slices
        .into_iter()
        .filter(|s| s["metadata"]["labels"][label::SERVICE_NAME] == crds::names::object::SPEAKERS_SERVICE);
    let endpoints = ours.flat_map(|slice| items(&slice["endpoints"]));
    endpoints
        .filter(|endpoint| endpoint["conditions"]["ready"] != false)
        .filter_map(|endpoint| endpoint["nodeName"].as_str().map(str::to_owned))
        .collect()
}

#[cfg(test)]
mod tests;
