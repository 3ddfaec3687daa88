//! Determines which Nodes should run a speaker, and which have a ready one.
//!
//! Nodes that are NotReady, cordoned or leaving are not counted, so that one dead machine does not block everything
//! that depends on the stack. A Node whose speaker was declared dead is taken as NotReady. If no Node remains, the
//! cordoned and leaving Nodes with a ready speaker count, because they keep announcing while no other Node can.

use crate::cluster::Node;
use crate::cluster::placement::{is_selected, takes_speaker, untolerated};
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
    /// The numbers of ready and desired speakers on the counted Nodes, such as `2/3`.
    #[must_use]
    pub fn summary(&self) -> String {
        self.summary_with(0)
    }

    /// The same, with the speakers of `down` further Nodes among the desired ones.
    pub(super) fn summary_with(&self, down: usize) -> String {
        format!("{}/{}", self.wanted.len() - self.missing.len(), self.wanted.len() + down)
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
    let down = nodes.iter().filter(|it| !it.is_ready && !it.is_in_maintenance() && is_selected(it, pod));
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
