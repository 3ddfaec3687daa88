//! What docs/concepts/guarantees.md promises for an open connection in one step.

use std::collections::BTreeSet;

use e2e::observers::checker::Span;
use e2e::observers::connections::RESET_LIMIT;
use jiff::Timestamp;
use steps::{Fault, Injection};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Promise {
    /// It gets no reset.
    Survives,
    /// Its pod's node has died and its Service has another pod, so no request waits beyond this time.
    AnsweredBy(Timestamp),
    /// It may get a reset, but must not hang.
    DoesNotHang,
}

/// The nodes that a connection needs.
pub(super) struct Path {
    /// The node that translated the connection.
    pub(super) first_node: String,
    pub(super) pod_node: String,
    pub(super) is_last_pod: bool,
}

/// What happened to the nodes in a step.
pub(super) struct Events {
    pub(super) fault: Option<Injection>,
    pub(super) stopped_node: Option<String>,
    pub(super) failed_node: Option<(String, Span)>,
    pub(super) overloaded_node: Option<String>,
    /// The nodes of the replicas before the step.
    pub(super) replica_nodes: BTreeSet<String>,
    pub(super) prediction: Option<super::forecast::Prediction>,
}

impl Events {
    /// Whether a replica is neither overloaded nor on the failed node.
    pub(super) fn has_unaffected_replica(&self) -> bool {
        let failed_node = self.failed_node.as_ref().map(|(node, _)| node);
        self.replica_nodes.iter().any(|node| Some(node) != failed_node && Some(node) != self.overloaded_node.as_ref())
    }

    pub(super) fn promise(&self, path: &Path, pod_remains: bool) -> Promise {
        let needs = |node: &String| *node == path.first_node || *node == path.pod_node;
        if !pod_remains || self.stopped_node.as_ref().is_some_and(needs) {
            return Promise::DoesNotHang;
        }
        let (Some(injection), Some((victim, span))) = (self.fault, &self.failed_node) else {
            return Promise::Survives;
        };
        // An address without any ready pod is withdrawn, which may reset the connections to the overloaded one.
        let is_overloaded = !path.is_last_pod && self.overloaded_node.as_ref() == Some(&path.pod_node);
        let has_ready_pod = !path.is_last_pod && self.has_unaffected_replica();
        if is_overloaded && injection.fault.is_death() && !has_ready_pod {
            return Promise::DoesNotHang;
        }
        if *victim != path.pod_node {
            return if needs(victim) { Promise::DoesNotHang } else { Promise::Survives };
        }

        let first_node_works = *victim != path.first_node;
        let is_short = injection.is_short();
        match injection.fault {
            // The pod ignores SYNs after its node is back, so it looks gone.
            Fault::Unplug(_) | Fault::Firewall(_) if is_overloaded && is_short => Promise::DoesNotHang,
            Fault::Unplug(_) if path.is_last_pod && !injection.is_long() => Promise::Survives,
            Fault::Unplug(_) if first_node_works && is_short => Promise::Survives,
            Fault::Flush(_) if first_node_works => Promise::Survives,
            Fault::Firewall(_) if first_node_works && (is_short || path.is_last_pod) => Promise::Survives,
            Fault::Unplug(_) | Fault::PowerCut(_) | Fault::Shutdown(_) if has_ready_pod => {
                Promise::AnsweredBy(span.from + RESET_LIMIT)
            }
            Fault::PowerCut(_) | Fault::Shutdown(_) | Fault::Unplug(_) | Fault::Firewall(_) | Fault::Flush(_) => {
                Promise::DoesNotHang
            }
            Fault::Hang(_) | Fault::OtherAnnouncer(_) | Fault::SlowApi | Fault::FrozenApi | Fault::RouterRestart => {
                Promise::Survives
            }
        }
    }
}
