//! Withdraws a node that has lost the node network but still has the network of the Services.
//!
//! Gossip runs between the nodes' own addresses, as does kube-proxy's traffic to pods on other nodes. Heartbeats run
//! where addresses are announced. If those are two networks and a node loses the first, it still looks alive although
//! most connections to it fail.
//!
//! A node without gossip is isolated, and adds `Message::Isolated` to its heartbeats and join acks. If it hears members
//! that are not isolated throughout [`WITHDRAW_AFTER`], it goes silent and stops its heartbeats, so that they take
//! over. If all nodes are isolated, as after a switch failure, each keeps its addresses. On a single network no node
//! ever withdraws, because a node without gossip hears no heartbeats either.

use super::hold_down::SHORTEST;
use std::time::{Duration, Instant};

/// A node that gets no gossip for this long is isolated. Gossip arrives about twice a second at any cluster size.
pub(super) const GOSSIP_TIMEOUT: Duration = Duration::from_secs(5);
/// Long enough for all isolated nodes to report it, and for nodes that were isolated together to find each other again.
/// It is shorter than a hold-down, so that a node that returns to the Services' network alone takes no address.
pub(super) const WITHDRAW_AFTER: Duration = Duration::from_secs(8);
const _: () = assert!(WITHDRAW_AFTER.as_secs() < SHORTEST.as_secs());
/// How long a heartbeat from a connected member counts.
const HEARTBEAT_VALID: Duration = Duration::from_secs(1);
/// A withdrawn node that receives nothing for this long, not even reconnect requests, assumes that it is the only
/// survivor and resumes.
const RESUME_AFTER: Duration = Duration::from_secs(30);

/// Whether this node is cut off from gossip, and whether it has withdrawn.
#[derive(Debug, Default)]
pub(super) struct GossipIsolation {
    /// Since when this isolated node has continuously heard connected members.
    since: Option<Instant>,
    is_isolated: bool,
    heard: Option<Instant>,
    /// When a connected member was last heard.
    connected_heard: Option<Instant>,
    withdrawn: bool,
}

impl GossipIsolation {
    /// Whether this node must mark its heartbeats as isolated.
    pub(super) fn is_isolated(&self) -> bool {
        self.is_isolated
    }

    /// Whether this node leaves its addresses to the others.
    pub(super) fn withdrawn(&self) -> bool {
        self.withdrawn
    }

    /// Records a datagram. `is_connected` means that it held a heartbeat that was not marked as isolated.
    pub(super) fn hear(&mut self, is_connected: bool, now: Instant) {
        if !self.is_isolated {
            return;
        }
        self.heard = Some(now);
        if is_connected {
            let is_continuous = is_within(self.connected_heard, HEARTBEAT_VALID, now);
            self.since = self.since.filter(|_| is_continuous).or(Some(now));
            self.connected_heard = Some(now);
        }
    }

    /// Sets whether gossip has timed out. Returns true if this node has just withdrawn or resumed.
    pub(super) fn update(&mut self, is_isolated: bool, now: Instant) -> bool {
        let before = self.withdrawn;
        if is_isolated {
            self.is_isolated = true;
            let is_over = self.since.is_some_and(|since| now.saturating_duration_since(since) >= WITHDRAW_AFTER);
            self.withdrawn = if before {
                is_within(self.heard, RESUME_AFTER, now)
            } else {
                is_over && is_within(self.connected_heard, HEARTBEAT_VALID, now)
            };
        } else {
            *self = Self::default();
        }
        self.withdrawn != before
    }
}

fn is_within(at: Option<Instant>, time: Duration, now: Instant) -> bool {
    at.is_some_and(|at| now.saturating_duration_since(at) < time)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::epoch;

    /// The time until an isolated node withdraws, if it hears such a heartbeat every 100 ms.
    fn withdraws_after(is_connected: Option<bool>) -> Option<Duration> {
        let (mut isolation, start) = (GossipIsolation::default(), epoch());
        isolation.update(true, start);
        (1..400).map(|beat| Duration::from_millis(100) * beat).find(|after| {
            is_connected.into_iter().for_each(|is_connected| isolation.hear(is_connected, start + *after));
            isolation.update(true, start + *after)
        })
    }

    #[test]
    fn isolated_node_withdraws_only_if_it_hears_connected_members() {
        let after = withdraws_after(Some(true)).unwrap();
        assert!((WITHDRAW_AFTER..WITHDRAW_AFTER + HEARTBEAT_VALID).contains(&after), "{after:?}");
        assert_eq!(withdraws_after(Some(false)), None, "nobody reaches anybody");
        assert_eq!(withdraws_after(None), None, "nobody is there");
    }

    #[test]
    fn nodes_isolated_together_do_not_withdraw_when_the_first_reconnects() {
        let (mut isolation, start) = (GossipIsolation::default(), epoch());
        isolation.update(true, start);
        let long = start + WITHDRAW_AFTER * 4;
        isolation.hear(false, long);
        isolation.hear(true, long + HEARTBEAT_VALID / 2);
        assert!(!isolation.update(true, long + HEARTBEAT_VALID / 2));
    }

    #[test]
    fn withdrawn_node_resumes_with_gossip_or_as_the_only_survivor() {
        let (start, later) = (epoch(), epoch() + WITHDRAW_AFTER);
        let withdrawn_node = || {
            let mut isolation = GossipIsolation::default();
            isolation.update(true, start);
            (0..=WITHDRAW_AFTER.as_secs()).for_each(|second| {
                isolation.hear(true, start + Duration::from_secs(second));
                isolation.hear(true, start + Duration::from_millis(second * 1_000 + 500));
            });
            assert!(isolation.update(true, later) && isolation.withdrawn());
            isolation
        };
        let mut isolation = withdrawn_node();
        assert!(isolation.update(false, later) && !isolation.withdrawn() && !isolation.is_isolated());
        let mut isolation = withdrawn_node();
        isolation.hear(false, later + RESUME_AFTER / 2);
        assert!(!isolation.update(true, later + RESUME_AFTER), "a reconnect request arrived");
        assert!(isolation.update(true, later + RESUME_AFTER * 2) && !isolation.withdrawn());
    }
}
