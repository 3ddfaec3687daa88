//! A node whose hold-down has ended gets its addresses back in batches, over 2.75 s.
//!
//! Otherwise the election would move all of them at once. Every connection to those addresses would break at the same
//! moment, and all of them would be lost together if the node turned out to be unhealthy. Failover is not delayed: the
//! returning node takes any address at once that no other node can take.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::membership::message::Incarnation;
use crate::view::{HoldDownScope, NodeName, Return};

/// The time between two batches. It is long enough for one handover to finish before the next begins.
const BATCH_INTERVAL: Duration = Duration::from_millis(250);

/// A starting speaker joins the members before its first election, and misses a hold-down that ends in between.
const START_TIME: Duration = Duration::from_secs(1);

/// Tracks the nodes that are in a hold-down or have just ended one.
#[derive(Debug, Default)]
pub(super) struct Returns {
    holding: BTreeMap<NodeName, HoldDownScope>,
    /// The end of each node's hold-down, and the addresses that it may take by now.
    returning: BTreeMap<NodeName, (Instant, Return)>,
    incarnations: BTreeMap<NodeName, Incarnation>,
    /// Until this time, the newest member may not have had its first election.
    member_starts_until: Option<Instant>,
}

impl Returns {
    /// Takes the incarnations of the other members. A new one ends all returns: a speaker that has just started knows of
    /// none, and would stop answering for addresses that the returning node has yet to take.
    pub(super) fn handle_members(&mut self, incarnations: BTreeMap<NodeName, Incarnation>, now: Instant) {
        let is_new = |(node, incarnation)| self.incarnations.get(node) != Some(incarnation);
        // The first members that this speaker sees are not new to each other.
        if !self.incarnations.is_empty() && incarnations.iter().any(is_new) {
            self.member_starts_until = Some(now + START_TIME);
        }
        self.incarnations = incarnations;
    }

    /// Takes the complete set of nodes that are in a hold-down now.
    pub(super) fn handle_holding(&mut self, holding: BTreeMap<NodeName, HoldDownScope>, now: Instant) {
        let ended = std::mem::take(&mut self.holding).into_iter().filter(|(node, _)| !holding.contains_key(node));
        self.returning.extend(ended.map(|(node, scope)| (node, (now, Return { released: 0, scope }))));
        if self.member_starts_until.is_some_and(|until| now < until) {
            self.returning.clear();
        }

        self.returning.retain(|node, (since, Return { released, .. })| {
            let intervals = now.saturating_duration_since(*since).as_millis() / BATCH_INTERVAL.as_millis();
            *released = u32::try_from(intervals).unwrap_or(Return::BATCHES).saturating_add(1);
            *released < Return::BATCHES && !holding.contains_key(node)
        });
        self.holding = holding;
    }

    /// The time of the next batch.
    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.returning.values().map(|(since, allowed)| *since + BATCH_INTERVAL * allowed.released).min()
    }

    /// The nodes that may take only some addresses: they are returning, or their hold-down covers only some subnets.
    pub(super) fn allowed(&self) -> BTreeMap<NodeName, Return> {
        let holding = self.holding.iter().filter(|(_, scope)| **scope != HoldDownScope::default());
        let holding = holding.map(|(node, scope)| (node.clone(), Return { released: 0, scope: scope.clone() }));
        let returning = self.returning.iter().map(|(node, (_, allowed))| (node.clone(), allowed.clone()));
        returning.chain(holding).collect()
    }
}

#[cfg(test)]
mod tests;
