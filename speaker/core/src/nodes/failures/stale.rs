//! Finds the nodes whose reported sessions may predate their death.
//!
//! A dead speaker cannot correct its status, and Kubernetes shows its pod as ready for most of a minute. When the node
//! returns, gossip knows that long before the node has connected to its routers again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use crate::view::{NodeName, View};

/// A session's backoff is at most 30 s, so a returned node has connected by then, or has reported that it cannot.
pub(crate) const RECONNECT_TIME: Duration = Duration::from_secs(35);

/// The nodes whose routes may be gone.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StaleSessions {
    /// The nodes that are down or have just returned, each with the time at which its sessions count again.
    until: BTreeMap<NodeName, Option<Instant>>,
    /// The nodes whose kubelets are silent too.
    pub(super) dead: BTreeSet<NodeName>,
}

impl StaleSessions {
    /// Takes the view from which the next routes are computed.
    pub fn handle_view(&mut self, view: &View, now: Instant) {
        let ready = view.sessions.keys().map(|name| view.node_state(name)).filter(|node| node.has_ready_pod());
        let stale = ready.filter_map(|node| {
            let until = if node.is_down() { None } else { self.until.get(node.name)?.or(Some(now + RECONNECT_TIME)) };
            until.is_none_or(|until| now < until).then(|| (node.name.clone(), until))
        });
        self.until = stale.collect();
    }

    /// Takes the nodes that the previous speaker of this node knew as dead or returning.
    pub(super) fn handle_inherited(&mut self, nodes: &BTreeSet<NodeName>, now: Instant) {
        self.until.extend(nodes.iter().map(|node| (node.clone(), Some(now + RECONNECT_TIME))));
    }

    /// When to call [`StaleSessions::handle_view`] again.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.until.values().copied().flatten().min()
    }

    pub(crate) fn is_dead(&self, node: &NodeName) -> bool {
        self.dead.contains(node)
    }

    pub(crate) fn contains(&self, node: &NodeName) -> bool {
        self.until.contains_key(node)
    }
}
