//! The knowledge that a speaker passes to its successor in a rollout, because no later observation could replace it.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::node_rules::hangs::AffectedPods;
use crate::nodes::failures::{Failure, Outages};
use crate::nodes::{Death, Rank};
use crate::view::{NodeName, View, Wait};

/// Everything that the previous speaker of this node has handed over with its membership.
#[derive(Debug, Clone, Default)]
pub struct Inheritance {
    /// The layer-2 addresses that it owned.
    pub addresses: Arc<[IpAddr]>,
    /// Empty if it was of a release before 0.8.0.
    pub history: NodeHistory,
}

/// The recent past of the other nodes. It has no times, so the successor starts each wait again. Other releases read
/// this format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct NodeHistory {
    /// The members that membership has reached. The successor takes their silence for a failure.
    pub(super) heard: BTreeSet<NodeName>,
    /// The nodes that are dead, or have just returned.
    pub(super) failed: BTreeSet<NodeName>,
    /// The nodes whose processes hang, or whose kubelets have yet to respond.
    pub(super) hung: BTreeSet<NodeName>,
    /// The members that have left or were declared dead, and whose nodes are in `failed` or `hung`.
    pub(super) dead_members: BTreeSet<NodeName>,
    pub(super) affected_pods: AffectedPods,
}

impl NodeHistory {
    /// Records the nodes that have failed now.
    pub(super) fn add_outages(&mut self, outages: &Outages, view: &View) {
        // A silent member whose kubelet responds may have had its gossip port closed. The successor then asks the API
        // server. A node that is still awaited has answered only with its kernel, and may hang.
        let is_only_silent = |node: &NodeName| {
            let runs = outages.running.contains(node) && !outages.awaited.contains_key(node);
            runs && view.node_state(node).is_down() && !outages.failed.contains_key(node)
        };
        self.heard.retain(|node| !is_only_silent(node));

        // A kubelet that runs responds at once, and that ends the wait for its node. The successor would otherwise start
        // the proof of a hang again, and clients would wait for both.
        let is_unproved_hang = |(node, wait): &(&NodeName, &Wait)| {
            **wait == Wait::Running && view.node_state(node).is_down() && !outages.failed.contains_key(*node)
        };
        let unproved_hangs = outages.awaited.iter().filter(is_unproved_hang).map(|(node, _)| (node, &Failure::Hung));

        for (node, failure) in outages.failed.iter().chain(unproved_hangs) {
            match failure {
                Failure::Dead | Failure::Returning => self.failed.insert(node.clone()),
                Failure::Hung => self.hung.insert(node.clone()),
                Failure::ShuttingDown | Failure::TakenOut => continue,
            };
            if view.node_state(node).rank == Rank::Dead(Death::Down) {
                self.dead_members.insert(node.clone());
            }
        }
    }
}
