//! A node steps down when it cannot reach the API server while other nodes can.
//!
//! Such a node learns of no new Service, so it would never answer for the new addresses that it wins. Its kube-proxy is
//! usually cut off too, and sends connections to pods that no longer exist.
//!
//! - The node steps down after it has been cut off, and another member has not, for [`STEP_DOWN_TIMEOUT`].
//! - If all nodes are cut off, the API server itself is down, and every node keeps its addresses.
//! - A process that starts from the cache on disk steps down at once, for as long as another member reaches the API
//!   server. Its predecessor may have stepped down already, and the cache may lack Services that others announce.
//! - After reconnecting, the node serves a [`HoldDown`], because every move of an address breaks open connections.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::eligibility::is_excluded;
use crate::membership::hold_down::HoldDown;
use crate::view::{NodeName, View};

/// Nodes notice the start and the end of one outage minutes apart, because a connection can die without an error.
pub(super) const STEP_DOWN_TIMEOUT: Duration = Duration::from_secs(180);

/// The state of this node's connection to the API server.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum ApiServer {
    #[default]
    Reachable,
    Unreachable,
    /// This process runs from the cache on disk.
    NeverReached,
}

/// Decides whether this node leaves its addresses to nodes that reach the API server.
#[derive(Debug, Default)]
pub(super) struct StepDown {
    unreachable_since: Option<Instant>,
    /// The members that reach the API server and could take addresses, and since when.
    successors: BTreeMap<NodeName, Instant>,
    is_active: bool,
    hold_down: HoldDown,
}

impl StepDown {
    /// Returns whether [`Self::is_active`] changed.
    pub(super) fn handle_view(&mut self, api_server: ApiServer, view: &View, now: Instant) -> bool {
        let was_active = self.is_active;
        self.is_active = match api_server {
            ApiServer::Reachable => {
                if self.unreachable_since.take().is_some() && was_active {
                    self.hold_down.returned(now);
                }
                self.successors.clear();
                was_active && self.hold_down.is_holding(now)
            }
            ApiServer::Unreachable => {
                self.track_outage(view, now);
                was_active || self.deadline().is_some_and(|at| at <= now)
            }
            ApiServer::NeverReached => {
                self.track_outage(view, now);
                !self.successors.is_empty()
            }
        };
        self.is_active != was_active
    }

    /// Whether this node has stepped down.
    pub(super) fn is_active(&self) -> bool {
        self.is_active
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        match (self.unreachable_since, self.is_active) {
            (None, true) => self.hold_down.until(),
            (Some(_), false) => self.deadline(),
            (Some(_), true) | (None, false) => None,
        }
    }

    fn track_outage(&mut self, view: &View, now: Instant) {
        self.unreachable_since.get_or_insert(now);
        let successors = view.live_nodes().filter(|(it, record)| {
            *it.name != view.node
                && !it.defers_all()
                && record.reaches_api_server
                && it.node.is_some_and(|node| !is_excluded(node, &view.configuration.settings))
        });
        let since = |name: &NodeName| self.successors.get(name).copied().unwrap_or(now);
        self.successors = successors.map(|(it, _)| (it.name.clone(), since(it.name))).collect();
    }

    /// The time at which this node steps down if nothing changes.
    fn deadline(&self) -> Option<Instant> {
        Some(self.unreachable_since?.max(self.successors.values().copied().min()?) + STEP_DOWN_TIMEOUT)
    }
}

#[cfg(test)]
mod tests;
