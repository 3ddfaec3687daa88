//! The evidence for a status: the results of the writes, and the observed state of the cluster.

use super::fleet::Fleet;
use super::sessions::Sessions;
use crate::address::Holdings;
use crate::address::status::warnings::Warning;
use crate::stack::children::api_server::ApiServers;
use crate::stack::children::plan::StepName;
use crate::stack::error::ValidationError;
use crds::Configuration;
use crds::stack::ReadyPolicy;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The result of the writes of one step.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Run {
    /// All its objects match the plan.
    pub is_done: bool,
    /// The number of its objects.
    pub objects: usize,
    /// An error that will be retried.
    pub failure: Option<String>,
}

/// The results of the writes of one reconciliation.
#[derive(Clone, Debug, Default)]
pub struct ApplyResults {
    /// The result of each step that was reached.
    pub runs: BTreeMap<StepName, Run>,
    /// CRDs that are not served yet.
    pub unestablished: Vec<String>,
    /// The CRDs that another tool manages, each with its name, its owner and whether it is new enough.
    pub left: Vec<(String, Option<String>, bool)>,
    /// The errors that the user must fix.
    pub errors: Vec<ValidationError>,
    /// What the user should correct, although it is accepted.
    pub warnings: Vec<String>,
    /// A pruning error that will be retried.
    pub prune_failure: Option<String>,
}

impl ApplyResults {
    /// Records that a step failed before its first write.
    pub fn fail(&mut self, step: StepName, failure: String) {
        self.runs.insert(step, Run { failure: Some(failure), ..Run::default() });
    }
}

/// The observed state of the cluster.
#[derive(Clone, Copy, Debug)]
pub struct ObservedState<'a> {
    /// The stack, with the field managers of its `spec`.
    pub stack: &'a Value,
    /// The active configuration.
    pub configuration: Option<&'a Configuration>,
    /// The speakers.
    pub fleet: &'a Fleet,
    /// Their BGP sessions.
    pub sessions: &'a Sessions,
    /// The number of the configuration that each Node's speaker uses.
    pub acting: &'a BTreeMap<String, u64>,
    /// The Nodes whose speakers cannot reach all other speakers.
    pub partly_connected: &'a BTreeSet<String>,
    /// The API servers, for `spec.apiServer`.
    pub api_servers: &'a ApiServers,
    /// The UDP port of the membership protocol.
    pub gossip_port: u16,
    /// The speakers' DaemonSet lets them program their nodes.
    pub has_node_rules: bool,
    /// The held addresses, or `None` while they are unknown.
    pub holdings: Option<&'a Holdings>,
    /// The warnings about MetalLB's objects.
    pub metallb: &'a [Warning],
    /// The errors of those objects, which fail the stack like its own.
    pub metallb_errors: &'a [ValidationError],
    /// The errors of lbstack's separate objects, which have conditions of their own.
    pub object_errors: &'a [ValidationError],
    /// The stack's `readyPolicy`.
    pub policy: ReadyPolicy,
    /// A change that an earlier reconciliation started is still in progress.
    pub is_working: bool,
    /// The active configuration has never been Ready, and is not that of a first install.
    pub is_unproved: bool,
    /// That change is so recent that newly allocated addresses count as part of it.
    pub awaits_new: bool,
}

impl ObservedState<'_> {
    /// The Nodes that ran a speaker and are down. A joining Node is NotReady too, but has had no speaker yet.
    #[must_use]
    pub fn nodes_down(&self) -> Vec<String> {
        self.fleet.down.iter().filter(|node| self.acting.contains_key(*node)).cloned().collect()
    }

    /// The ready and desired speakers for messages. A Node that is down counts, although `Ready` does not wait for it.
    pub(super) fn speakers_summary(&self) -> String {
        self.fleet.summary_with(self.nodes_down().len())
    }
}
