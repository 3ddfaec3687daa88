//! The probing of one suspect member.

use super::own::Own;
use super::timing::{DIRECT_PROBE_ROUNDS, PROBE_INTERVAL};
use crate::membership::message::{Message, NodeId, Probe};
use std::time::Instant;

/// A suspicion in progress. Any message from the member, or a report that it was heard, ends it.
#[derive(Debug, Clone)]
pub(super) struct Suspicion {
    pub(super) about: NodeId,
    witnesses: Vec<NodeId>,
    pub(super) since: Instant,
    pub(super) rounds_sent: u32,
    pub(super) next: Instant,
    /// This node is checking a member that it does not monitor, or verifying a notice.
    pub(super) is_spot_check: bool,
}

impl Suspicion {
    pub(super) fn new(about: NodeId, witnesses: Vec<NodeId>, is_spot_check: bool, now: Instant) -> Self {
        let next = if is_spot_check { now + PROBE_INTERVAL } else { now };
        Self { about, witnesses, since: now, rounds_sent: 0, next, is_spot_check }
    }

    pub(super) fn restart(&mut self, now: Instant) {
        (self.since, self.rounds_sent, self.next) = (now, 0, now + PROBE_INTERVAL);
    }

    /// Sends one round of probes to the member and its other monitors. A spot check first probes only the member, which
    /// is probably alive.
    pub(super) fn send_probes(&mut self, probe: Probe, own: &mut Own) {
        let witnesses =
            if self.is_spot_check && self.rounds_sent < DIRECT_PROBE_ROUNDS { &[] } else { self.witnesses.as_slice() };
        for heard_status in witnesses.iter().chain([&self.about]) {
            own.send(*heard_status, probe.segment, Message::Probe(probe));
        }
        self.rounds_sent += 1;
    }
}
