//! Agrees on the [`MedCounter`], with which the survivors outbid a dead node's BGP routes.
//!
//! Each record carries its node's counter. Two rules apply:
//!
//! 1. A node adopts every higher counter that it reads.
//! 2. When a member becomes dead or lost, a node raises its counter to that member's plus one.
//!
//! The second rule gives the same result on every node, however often and in whatever order they apply it. One death
//! therefore costs one step, and the two sides of a partition take the same step and keep equal routes.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::detector::State;
use super::message::{Incarnation, NodeId};
use super::record::Record;
use crate::view::{MedCounter, MedState, SegmentId};

/// The longest time that a starting node withholds its routes. Without this limit, a node that hears members but gets
/// no join ack would never announce.
pub(super) const LEARN_TIMEOUT: Duration = Duration::from_secs(3);

/// This node's counter.
#[derive(Debug)]
pub(super) struct Outbid {
    counter: MedCounter,
    /// Whether `fastFailover.routes` is on.
    is_on: bool,
    learn_until: Instant,
    /// The member that stepped down last, and the incarnation that it gave up.
    stepped_down: Option<(NodeId, Incarnation)>,
}

impl Outbid {
    pub(super) fn new(now: Instant) -> Self {
        Self { counter: MedCounter::default(), is_on: false, learn_until: now + LEARN_TIMEOUT, stepped_down: None }
    }

    /// See [`super::Membership::handle_outbid`].
    pub(super) fn handle_switch(&mut self, at_least: Option<MedCounter>) {
        self.is_on = at_least.is_some();
        self.handle_record(at_least);
    }

    /// Applies the first rule.
    pub(super) fn handle_record(&mut self, counter: Option<MedCounter>) {
        self.counter = self.counter.max(counter.unwrap_or_default());
    }

    /// Notes a member's broadcast of its own death notice. The member is alive, and about to join again.
    pub(super) fn handle_step_down(&mut self, node: NodeId, incarnation: Incarnation) {
        self.stepped_down = Some((node, incarnation));
    }

    /// Applies the second rule to a member's new state on a segment.
    ///
    /// A member that is known to be alive would follow the step, and the routers would rehash connections for nothing.
    /// That is the case if it has stepped down, if its record is newer than the death, or if it is dead only on a
    /// layer-2 segment while the node network has heartbeats of its own.
    pub(super) fn handle_state(
        &mut self,
        (segment, state): (SegmentId, State),
        member: &Record,
        own_segments: &BTreeSet<SegmentId>,
    ) {
        let is_gone = match state {
            State::Dead { incarnation } => {
                member.incarnation <= incarnation && self.stepped_down != Some((NodeId::of(&member.node), incarnation))
            }
            State::Lost => true,
            State::Unreachable | State::Alive | State::Suspect => false,
        };
        if is_gone && (segment == SegmentId::NODE_NETWORK || !own_segments.contains(&SegmentId::NODE_NETWORK)) {
            self.handle_record(member.med_counter.map(|counter| MedCounter(counter.0.saturating_add(1))));
        }
    }

    /// The counter for this node's record.
    pub(super) fn published(&self) -> Option<MedCounter> {
        self.is_on.then_some(self.counter)
    }

    /// A node sends join requests only to members whose records it has read. Once it is admitted, it therefore has a
    /// live member's counter, or has found no member.
    pub(super) fn state(&self, is_admitted: bool, now: Instant) -> MedState {
        if is_admitted || self.learn_until <= now {
            MedState::Known(self.counter)
        } else {
            MedState::Learning(self.counter)
        }
    }
}
