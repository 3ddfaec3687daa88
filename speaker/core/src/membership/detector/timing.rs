//! The detector's timers and limits.

use std::time::Duration;

/// How many monitors a node has on a segment.
pub(super) const MONITORS: usize = 3;
/// Time between rounds of probes about a suspect.
pub(super) const PROBE_INTERVAL: Duration = Duration::from_millis(6);
/// Rounds of probes before a suspect is declared dead: 48 ms in all. At 20 % loss, all 24 probes about a live member
/// fail once in 10¹⁰ suspicions.
pub(super) const PROBE_ROUNDS: u32 = 8;
/// Delays between the four rounds of a broadcast. The last round is for nodes whose link was briefly down.
pub(super) const BROADCAST_DELAYS: [Duration; 3] =
    [Duration::from_millis(20), Duration::from_millis(40), Duration::from_millis(240)];
/// Time between rounds of different broadcasts, so that a mass failure causes no burst.
pub(super) const BROADCAST_SPACING: Duration = Duration::from_millis(2);
/// Delay before a death notice is retracted. The member may already have stepped down, which cancels the retraction.
pub(super) const RETRACT_DELAY: Duration = Duration::from_millis(10);
/// How long a node that stepped down verifies death notices itself.
pub(super) const VERIFY_NOTICES_FOR: Duration = Duration::from_secs(1);
/// Time between join requests.
pub(super) const JOIN_INTERVAL: Duration = Duration::from_millis(50);
/// This many deaths within [`MASS_FAILURE_WINDOW`] start spot checks.
pub(super) const MASS_FAILURE: usize = 2;
/// See [`MASS_FAILURE`].
pub(super) const MASS_FAILURE_WINDOW: Duration = Duration::from_secs(1);
/// How many spot checks a node runs at a time.
pub(super) const SPOT_CHECKS: usize = 4;
/// How many rounds of a spot check probe only the member itself.
pub(super) const DIRECT_PROBE_ROUNDS: u32 = 2;
/// Time between join requests to dead or lost members, and between the requests of a join that has timed out.
pub(super) const RECONNECT_INTERVAL: Duration = Duration::from_millis(250);
/// With at least one dead member per this many present ones, every node reconnects to all dead members in turn. Each
/// then gets at most 32 requests per second.
pub(super) const MANY_DEAD_RATIO: usize = 8;
/// A joining node that hears no member for this long proceeds unconfirmed.
pub(super) const JOIN_TIMEOUT: Duration = Duration::from_millis(500);
/// The join timeout once a member was heard without an ack: eight reconnect requests must have been lost.
pub(super) const JOIN_TIMEOUT_WITH_CONTACT: Duration = Duration::from_secs(2);
/// The join timeout after a stall.
pub(super) const JOIN_TIMEOUT_AFTER_STALL: Duration = Duration::from_millis(300);
/// A loop that runs later than this has stalled, and others may have declared the node dead.
pub const STALL_THRESHOLD: Duration = Duration::from_millis(300);
/// Time between the steps of a search for members.
pub(super) const SEARCH_INTERVAL: Duration = Duration::from_millis(10);
/// How many members a search step contacts once the likely ones have failed, and how many an isolated node reconnects
/// to at a time.
pub(super) const SEARCH_FANOUT: usize = 4;
/// Search steps before a node is isolated: 250 ms in all.
pub(super) const SEARCH_STEPS: usize = 25;
/// An isolated node pauses its heartbeats for a window plus this long. Its monitors need 48 ms for their probes, and 24
/// ms more if they restart them. In a cluster of two, the pause must end before the other node becomes isolated too,
/// after a window plus 250 ms.
pub(super) const ISOLATION_PAUSE: Duration = Duration::from_millis(150);
/// Minimum time between corrections to a sender that uses a dead or outdated incarnation.
pub(super) const CORRECTION_INTERVAL: Duration = Duration::from_millis(100);
/// The most death notices sent with a join ack. Together with the ack and the joiner's own notice, they fill a
/// datagram.
pub(super) const MAX_NOTICES_PER_JOIN: usize = 28;
/// Minimum time before those notices are sent to the same node again.
pub(super) const NOTICE_RESEND_INTERVAL: Duration = Duration::from_millis(500);

/// Heartbeat timing, which must be the same on all nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// The mean time between heartbeats.
    pub interval: Duration,
    /// How many heartbeats may be missing before a member is suspect.
    pub missed: u32,
}

impl Timing {
    /// The timing that speakers use.
    ///
    /// Waking up for heartbeats is most of an idle speaker's CPU time, so this is the longest interval at which all
    /// nodes learn of a death within 350 ms in the simulation. A 200 ms outage causes no death notice. Compare others
    /// with `cargo run --release -p speaker-core --example sim intervals`.
    pub const DEFAULT: Self = Self { interval: Duration::from_millis(100), missed: 3 };

    /// How long a member may be silent before it is suspect.
    #[must_use]
    pub fn window(self) -> Duration {
        self.interval * self.missed
    }
}
