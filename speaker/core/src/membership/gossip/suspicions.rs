//! Checks a suspect directly before marking it down.
//!
//! In SWIM, a suspicion is refuted only through gossip, which loss or a backlog can delay; and another member's `Down`
//! may stem from a partition that has healed. This node therefore sends a suspect foca's `Announce` up to [`ATTEMPTS`]
//! times, and any datagram from it ends the suspicion. At 20 % loss, all attempts fail once in 30,000 suspicions.
//! Attempts are counted instead of time, so a stalled process marks no member down.
//!
//! This relies on foca marking a suspect down only when its timer is handed back. A dropped timer is harmless, and the
//! next failed probe submits it again.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::identity::Identity;
use crate::membership::message::NodeId;

/// How often a suspect is contacted.
pub(super) const ATTEMPTS: u8 = 10;
/// Time between attempts after this node's own probe failed. A process may stall for seconds.
pub(super) const PROBE_SPACING: Duration = Duration::from_millis(400);
/// Time between attempts when another member has already tried.
const REPORTED_SPACING: Duration = Duration::from_millis(200);
/// The most suspicions that advance in one call. The rest follow after [`BATCH_SPACING`].
const BATCH: usize = 64;
const BATCH_SPACING: Duration = Duration::from_millis(10);

/// Why a member is suspect.
#[derive(Debug, Clone)]
pub(super) enum Cause {
    /// It missed this node's probe. The timer is handed to foca if the suspicion is confirmed.
    Probe(foca::Timer<Identity>),
    /// Another member reported it down.
    Reported,
}

/// A step that is due.
#[derive(Debug)]
pub(super) enum Step {
    /// Contact the suspect.
    Announce(Identity),
    /// Mark the suspect down.
    Confirmed(Identity, Cause),
}

/// All suspicions in progress.
#[derive(Debug, Default)]
pub(super) struct Suspicions {
    suspicions: BTreeMap<NodeId, Suspicion>,
}

#[derive(Debug)]
struct Suspicion {
    identity: Identity,
    cause: Cause,
    attempts: u8,
    next: Instant,
}

impl Suspicions {
    /// Starts a suspicion. One about the same identity continues, and a failed probe overrides a report as its cause.
    pub(super) fn begin(&mut self, identity: Identity, cause: Cause, now: Instant) {
        match self.suspicions.get_mut(&identity.node()).filter(|suspicion| suspicion.identity == identity) {
            Some(suspicion) if matches!(cause, Cause::Probe(_)) => suspicion.cause = cause,
            Some(_) => {}
            None => {
                self.suspicions.insert(identity.node(), Suspicion { identity, cause, attempts: 0, next: now });
            }
        }
    }

    /// Ends the suspicion of an identity that was heard.
    pub(super) fn end_of(&mut self, identity: &Identity) {
        if self.suspicions.get(&identity.node()).is_some_and(|suspicion| suspicion.identity == *identity) {
            self.end(identity.node());
        }
    }

    /// Ends the suspicion of a node, in any incarnation.
    pub(super) fn end(&mut self, node: NodeId) {
        self.suspicions.remove(&node);
    }

    pub(super) fn next(&self) -> Option<Instant> {
        self.suspicions.values().map(|suspicion| suspicion.next).min()
    }

    /// The steps that are due, at most [`BATCH`].
    pub(super) fn take_due(&mut self, now: Instant) -> Vec<Step> {
        let mut steps = Vec::new();
        let mut confirmed = Vec::new();
        for (node, suspicion) in self.suspicions.iter_mut().filter(|(_, suspicion)| suspicion.next <= now) {
            if steps.len() == BATCH {
                suspicion.next = now + BATCH_SPACING;
            } else if suspicion.attempts < ATTEMPTS {
                suspicion.attempts += 1;
                let is_reported = matches!(suspicion.cause, Cause::Reported);
                suspicion.next = now + if is_reported { REPORTED_SPACING } else { PROBE_SPACING };
                steps.push(Step::Announce(suspicion.identity));
            } else {
                confirmed.push(*node);
                steps.push(Step::Confirmed(suspicion.identity, suspicion.cause.clone()));
            }
        }
        confirmed.iter().for_each(|node| self.end(*node));
        steps
    }
}

#[cfg(test)]
mod tests;
