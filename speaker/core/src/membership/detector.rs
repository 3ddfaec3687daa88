//! The fast failure detector. It runs separately on each of this node's segments.
//!
//! 1. **Heartbeats.** Each node sends heartbeats to its three *monitors*. Any other message counts as a heartbeat too.
//! 2. **Suspicion.** A monitor that has not heard a member for a window (300 ms) probes the member and its other
//!    monitors for 48 ms. If none of the 24 probes finds it, the monitor broadcasts a death notice. One lost datagram
//!    or one lossy link is therefore never enough.
//! 3. **Stepping down.** A node that receives its own death notice goes silent, increments its incarnation and sends
//!    join requests until one is acknowledged. Others consider it dead until its *record* confirms the new incarnation.
//! 4. **Never heard is not dead.** A member that no node has heard is [`State::Unreachable`].
//! 5. **Isolation.** A node that hears no member declares none dead. It marks them [`State::Lost`], and the caller must
//!    probe the segment (ARP or NDP) before it takes their addresses.
//! 6. **Partitions.** Nodes keep sending join requests to dead and lost members. When a partition heals, the minority
//!    side steps down.
//! 7. **Mass failure.** After two deaths within a second, nodes also check members that they do not monitor, whose
//!    monitors may have died too.
//!
//! A node that starts, has stalled or was declared dead must stay silent until [`Output::Readmitted`]. Work per message
//! does not grow with the number of members; only changes of membership do.

use super::message::{Incarnation, Message, NodeId, SegmentId};
use super::roster::{Admission, Roster};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

mod broadcasts;
mod contact;
mod early_notices;
mod local_state;
mod members;
mod output;
mod own;
mod segment;
mod state;
mod suspicions;
mod timing;

pub use output::Output;
pub use state::State;
pub use timing::{STALL_THRESHOLD, Timing};

use local_state::LocalState;
use own::Own;
use segment::Segment;

/// The failure detector of one node, for all its segments.
#[derive(Debug)]
pub struct Detector {
    own: Own,
    segments: BTreeMap<SegmentId, Segment>,
}

impl Detector {
    /// Creates the detector of a starting node, whose incarnation must be above its earlier ones. The node is silent on
    /// a segment until [`Output::Readmitted`]. Nodes may share a seed, because the node id is mixed into it.
    #[must_use]
    pub fn new(node: NodeId, incarnation: Incarnation, timing: Timing, seed: u64) -> Self {
        Self { own: Own::new(node, incarnation, timing, seed), segments: BTreeMap::new() }
    }

    /// This node's incarnation, for datagram headers and the record. Any `handle_*` call may change it.
    #[must_use]
    pub fn incarnation(&self) -> Incarnation {
        self.own.incarnation
    }

    /// A member's state on a segment; `None` if the roster does not list it there.
    #[must_use]
    pub fn state(&self, segment: SegmentId, node: NodeId) -> Option<State> {
        Some(self.segments.get(&segment)?.members.by_node(node)?.state)
    }

    /// The nodes that other members declared dead and that are not in the roster yet.
    pub fn dead_outside_roster(&self) -> impl Iterator<Item = NodeId> {
        self.segments.values().flat_map(|segment| segment.early_notices.dead().map(|(node, _)| node))
    }

    /// Whether no message of any member has arrived since the start.
    #[must_use]
    pub fn has_heard_nobody(&self) -> bool {
        self.segments.values().all(|segment| segment.contact == contact::Contact::Never)
    }

    /// This node's admission on a segment; `None` while it must stay silent.
    #[must_use]
    pub fn admission(&self, segment: SegmentId) -> Option<Admission> {
        match self.segments.get(&segment)?.local_state {
            LocalState::Admitted(admission) => Some(admission),
            LocalState::Joining(_) => None,
        }
    }

    /// The longest gap between messages from a monitored member since the last call. A gap above [`Timing::window`]
    /// raises a suspicion.
    pub fn take_silence(&mut self) -> Option<Duration> {
        self.own.silence.take()
    }

    /// Replaces the members and this node's segments.
    pub fn handle_members(&mut self, roster: &Roster, now: Instant) {
        self.segments.retain(|id, _| roster.segments.contains(id));
        for id in &roster.segments {
            let segment = self.segments.entry(*id).or_insert_with(|| Segment::new(*id, &mut self.own, now));
            segment.handle_roster(roster, &mut self.own, now);
        }
    }

    /// Handles a message that `from` sent in the given incarnation.
    pub fn handle_message(&mut self, from: NodeId, incarnation: Incarnation, message: &Message, now: Instant) {
        if from == self.own.node {
            if incarnation > self.own.incarnation {
                self.own.bump_incarnation(incarnation);
            }
            return;
        }
        let segment = message.segment().and_then(|id| self.segments.get_mut(&id));
        if let Some(segment) = segment {
            segment.handle_message((from, incarnation), message, &mut self.own, now);
        }
    }

    /// Reports that the driver's loop ran `gap` late. Above [`STALL_THRESHOLD`], others may have declared this node
    /// dead, so it joins again; the caller must discard all queued datagrams first.
    pub fn handle_wake(&mut self, gap: Duration, now: Instant) {
        if gap <= timing::STALL_THRESHOLD {
            return;
        }
        for segment in self.segments.values_mut() {
            segment.handle_wake(&mut self.own, now);
        }
    }

    /// Reports that the announcer has stalled or recovered. Heartbeats pause during a stall, so that other nodes take
    /// over.
    pub fn handle_stall(&mut self, stalled: bool, now: Instant) {
        let resumes = self.own.stalled && !stalled;
        self.own.stalled = stalled;
        if resumes {
            // The others have probably declared this node dead in the meantime.
            self.handle_wake(Duration::MAX, now);
        }
    }

    /// Runs the timers that are due.
    pub fn handle_timeout(&mut self, now: Instant) {
        for segment in self.segments.values_mut() {
            segment.handle_timeout(&mut self.own, now);
        }
    }

    /// When to call [`Detector::handle_timeout`] next; `None` without segments.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.segments.values().map(|segment| segment.poll_timeout(&self.own)).min()
    }

    /// The next output. Drain to `None` after each `handle_*` call.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.own.poll_output()
    }
}

#[cfg(test)]
mod tests;
