//! The knowledge that a speaker passes to its successor in a rollout, because no later observation could replace it.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::node_rules::hangs::AffectedPods;
use crate::view::NodeName;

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
    pub(super) affected_pods: AffectedPods,
}
