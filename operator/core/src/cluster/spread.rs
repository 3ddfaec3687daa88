//! Decides when the leader evicts another replica of the operator, so that the scheduler puts it on a second node.
//!
//! The replicas only prefer different nodes, because a single node must run both. The scheduler never moves a pod, so
//! they would stay together after a second node has joined, or after a drain on two nodes.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{ByName, Node, placement};
use crate::json::{condition, name};

/// What the leader does next.
#[derive(Debug, PartialEq, Eq)]
pub enum Decision {
    /// Wait for a change of the Nodes.
    Keep,
    /// Read the pods again soon, because one is starting or a rollout is replacing them.
    Wait,
    /// Evict this pod, call [`Spread::handle_evicted`], and read the pods again soon.
    Evict(String),
}

/// The leader's memory of its evictions.
#[derive(Debug, Default)]
pub struct Spread {
    candidates: BTreeSet<String>,
    /// The candidates at the last eviction, until the replicas are on different nodes. If the scheduler has passed them
    /// over, as for lack of memory, it would do so again.
    offered: BTreeSet<String>,
}

impl Spread {
    /// Takes the operator's pods, and the name of the leader's.
    pub fn decide(&mut self, pods: &[Value], leader: &str, nodes: &ByName<Node>) -> Decision {
        let Some(spec) = pods.iter().find(|pod| name(pod) == leader).map(|pod| &pod["spec"]) else {
            return Decision::Keep;
        };
        let candidates = nodes.values().filter(|node| spec["nodeName"] != node.name && can_run(node, spec));
        self.candidates = candidates.map(|node| node.name.clone()).collect();
        self.offered.retain(|node| self.candidates.contains(node));
        if self.candidates.is_empty() || !prefers_different_nodes(spec) {
            return Decision::Keep;
        }

        let replicas = Vec::from_iter(pods.iter().filter(|pod| !has_ended(pod)));
        let revisions =
            BTreeSet::from_iter(replicas.iter().map(|pod| pod["metadata"]["labels"]["pod-template-hash"].as_str()));
        if revisions.len() > 1 || replicas.iter().any(|pod| condition(pod, "Ready")["status"] != "True") {
            return Decision::Wait;
        }
        if replicas.iter().any(|pod| pod["spec"]["nodeName"] != spec["nodeName"]) {
            self.offered.clear();
            return Decision::Keep;
        }
        if self.offered == self.candidates {
            return Decision::Keep;
        }

        let standby = replicas.iter().map(|pod| name(pod)).find(|pod| *pod != leader);
        standby.map_or(Decision::Keep, |pod| Decision::Evict(pod.to_owned()))
    }

    /// Notes that the API server has accepted the eviction.
    pub fn handle_evicted(&mut self) {
        self.offered.clone_from(&self.candidates);
    }
}

fn can_run(node: &Node, spec: &Value) -> bool {
    let is_tolerated = node.taints.iter().all(|taint| placement::spec_tolerates(taint, spec));
    node.is_counted() && placement::is_selected(node, spec) && is_tolerated
}

/// False if the user has replaced the affinity with one that does not spread.
fn prefers_different_nodes(spec: &Value) -> bool {
    spec["affinity"]["podAntiAffinity"].is_object() || spec["topologySpreadConstraints"].is_array()
}

/// A graceful node shutdown leaves its pods behind in a final phase.
fn has_ended(pod: &Value) -> bool {
    let phase = &pod["status"]["phase"];
    phase == "Succeeded" || phase == "Failed" || pod["metadata"]["deletionTimestamp"].is_string()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cluster::Taint;

    fn pod(name: &str, node: &str) -> Value {
        json!({
            "metadata": {"name": name},
            "spec": {"nodeName": node, "affinity": {"podAntiAffinity": {}}},
            "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
        })
    }

    fn ready(name: &str) -> Node {
        Node { name: name.to_owned(), is_ready: true, ..Node::default() }
    }

    /// The leader runs on node a.
    fn decide(spread: &mut Spread, standby: Value, other_node: Node) -> Decision {
        let nodes = [ready("a"), other_node].map(|node| (node.name.clone(), node.into()));
        spread.decide(&[pod("leader", "a"), standby], "leader", &nodes.into())
    }

    #[test]
    fn standby_is_evicted_once_each_time_that_a_node_becomes_available() {
        let spread = &mut Spread::default();
        for _ in 0..2 {
            assert_eq!(decide(spread, pod("standby", "a"), ready("b")), Decision::Evict("standby".to_owned()));
            spread.handle_evicted();
            assert_eq!(decide(spread, pod("standby", "a"), ready("b")), Decision::Keep);
            assert_eq!(decide(spread, pod("standby", "a"), Node { is_cordoned: true, ..ready("b") }), Decision::Keep);
        }
    }

    #[test]
    fn standby_is_evicted_again_after_a_drain_between_two_passes() {
        let spread = &mut Spread::default();
        for _ in 0..2 {
            assert_eq!(decide(spread, pod("standby", "a"), ready("b")), Decision::Evict("standby".to_owned()));
            spread.handle_evicted();
            assert_eq!(decide(spread, pod("standby", "b"), ready("b")), Decision::Keep);
        }
    }

    #[test]
    fn standby_stays_unless_it_gains_a_node() {
        let taint =
            Taint { key: "node.kubernetes.io/disk-pressure".into(), effect: "NoSchedule".into(), ..Taint::default() };
        for other in [ready("a"), Node { is_ready: false, ..ready("b") }, Node { taints: vec![taint], ..ready("b") }] {
            assert_eq!(decide(&mut Spread::default(), pod("standby", "a"), other), Decision::Keep);
        }
        assert_eq!(decide(&mut Spread::default(), pod("standby", "b"), ready("b")), Decision::Keep);
    }

    #[test]
    fn starting_standby_is_awaited() {
        let mut starting = pod("standby", "a");
        starting["status"] = json!({"phase": "Pending"});
        assert_eq!(decide(&mut Spread::default(), starting, ready("b")), Decision::Wait);
    }
}
