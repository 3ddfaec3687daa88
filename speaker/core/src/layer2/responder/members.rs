//! The MAC addresses of the cluster's members.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use crate::mac::Mac;
use crate::membership::MembershipSnapshot;
use crate::view::View;

/// How long a rejoined member still counts as the minority side. Its death notice and join ack take a millisecond, so
/// they may overtake its last announcements.
pub(super) const REJOIN_GRACE: Duration = Duration::from_millis(200);

/// The members as a responder sees them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Members {
    /// The MAC addresses of all of this node's interfaces. Their frames are ignored.
    pub ours: BTreeSet<Mac>,
    /// The MAC addresses of the other members. Their frames are never conflicts.
    pub others: BTreeSet<Mac>,
    /// The members on the minority side of a partition, which will step down when it heals. The responder overrides
    /// their announcements instead of yielding.
    pub minority: BTreeSet<Mac>,
    /// The members that rejoined after being declared dead and are in hold-down.
    pub returned: BTreeSet<Mac>,
    /// How many other nodes may be probing the same addresses: all of them while this node is isolated, otherwise none.
    pub probers: u32,
}

impl Members {
    /// Collects the members from the view's records and, if gossip is running, the membership snapshot.
    #[must_use]
    pub fn of(ours: BTreeSet<Mac>, view: &View, membership: Option<&MembershipSnapshot>) -> Self {
        let others = view.members.iter().filter(|(node, _)| **node != view.node);
        let records: Vec<_> = others.filter_map(|(_, member)| member.record.as_ref()).collect();
        let others = records.iter().flat_map(|record| record.macs()).collect();
        let minority = membership.map(|membership| membership.minority_macs(&view.node)).unwrap_or_default();
        let holding = membership.iter().flat_map(|it| it.members.values()).filter(|member| member.holding.is_some());
        let returned = holding.flat_map(|member| member.facts.macs()).collect();
        let is_isolated = membership.is_none_or(MembershipSnapshot::is_isolated);
        let probers = if is_isolated { u32::try_from(records.len()).unwrap_or(u32::MAX) } else { 0 };
        Self { ours, others, minority, returned, probers }
    }

    /// Whether other members exist but none is reachable.
    pub(super) fn is_isolated(&self) -> bool {
        self.probers > 0
    }
}

/// Members that recently rejoined from the minority side, with the end of their [`REJOIN_GRACE`].
#[derive(Debug, Default)]
pub(super) struct Rejoined(BTreeMap<Mac, Instant>);

impl Rejoined {
    /// Handles a change of members. If one leaves the minority without rejoining, this side was not the majority after
    /// all, and that member gets no grace period.
    pub(super) fn handle_members(&mut self, before: &Members, after: &Members, now: Instant) {
        self.0.extend(before.minority.difference(&after.minority).map(|mac| (*mac, now + REJOIN_GRACE)));
        self.0.retain(|mac, until| now < *until && after.returned.contains(mac));
    }

    /// Whether a frame from `mac` may have been sent before it rejoined.
    pub(super) fn contains(&self, mac: Mac, now: Instant) -> bool {
        self.0.get(&mac).is_some_and(|until| now < *until)
    }
}
