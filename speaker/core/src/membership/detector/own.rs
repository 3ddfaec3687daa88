//! The detector state that all segments share.

use super::output::Output;
use super::timing::Timing;
use crate::hash;
use crate::membership::message::{Incarnation, Message, NodeId, SegmentId};
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Room for several broadcasts to a thousand members. Further messages are dropped and counted, which is safe because
/// all messages are repeated. State changes are never dropped; members and segments bound their number.
const LIMIT: usize = 16_384;

/// This node's identity, timing and output queue.
#[derive(Debug)]
pub(super) struct Own {
    pub(super) node: NodeId,
    pub(super) incarnation: Incarnation,
    /// The incarnation with which this process started.
    pub(super) first_incarnation: Incarnation,
    /// The segment on which this node last stepped down.
    pub(super) stepped_down_on: Option<SegmentId>,
    /// When this process received its first join ack.
    pub(super) first_confirmed: Option<Instant>,
    pub(super) timing: Timing,
    /// The announcer has stalled, so heartbeats are paused.
    pub(super) stalled: bool,
    outputs: VecDeque<Output>,
    /// The messages that were dropped since the last [`Output::Overrun`].
    dropped: u64,
    /// See [`super::Detector::take_silence`].
    pub(super) silence: Option<Duration>,
    random: u64,
}

impl Own {
    pub(super) fn new(node: NodeId, incarnation: Incarnation, timing: Timing, seed: u64) -> Self {
        Self {
            node,
            incarnation,
            first_incarnation: incarnation,
            stepped_down_on: None,
            first_confirmed: None,
            timing,
            stalled: false,
            outputs: VecDeque::new(),
            dropped: 0,
            silence: None,
            random: hash::mix(seed ^ node.0),
        }
    }

    /// Moves to an incarnation above both the current one and `known`. An implausibly high `known` is ignored.
    pub(super) fn bump_incarnation(&mut self, known: Incarnation) {
        let known = if known < Incarnation::TOO_HIGH { known } else { Incarnation::default() };
        self.incarnation = Incarnation(self.incarnation.max(known).0.saturating_add(1));
    }

    /// Queues a message, or drops it if the queue is full.
    pub(super) fn send(&mut self, to: NodeId, segment: SegmentId, message: Message) {
        if self.outputs.len() < LIMIT {
            self.outputs.push_back(Output::Send { to, segment, message });
        } else {
            self.dropped += 1;
        }
    }

    /// Queues a state change, which is never dropped.
    pub(super) fn emit(&mut self, output: Output) {
        self.outputs.push_back(output);
    }

    pub(super) fn poll_output(&mut self) -> Option<Output> {
        self.outputs
            .pop_front()
            .or_else(|| (self.dropped > 0).then(|| Output::Overrun(std::mem::take(&mut self.dropped))))
    }

    /// Varies a duration by up to 10 %, so that nodes do not synchronise.
    pub(super) fn jitter(&mut self, time: Duration) -> Duration {
        // Below 200, so it fits.
        let permille = u32::try_from(self.draw() % 200).unwrap_or(0);
        time * (900 + permille) / 1000
    }

    /// SplitMix64 (Steele and others, 2014) with this crate's mixing.
    pub(super) fn draw(&mut self) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        hash::mix(self.random)
    }
}
