//! foca's timers, one per purpose.
//!
//! foca ignores timers with an old token, so only the latest of each purpose matters. That bounds their number whatever
//! other nodes send. Suspicion timers are in [`super::suspicions`].

use std::collections::BTreeMap;
use std::time::Instant;

use super::identity::Identity;

/// The purpose of a timer, in the order that breaks ties. The indirect probe must fire before the next probe, or foca
/// reports an incomplete probe cycle.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Purpose {
    IndirectProbe,
    Probe,
    Gossip,
}

/// The pending timers.
#[derive(Debug, Default)]
pub(super) struct Timers {
    due: BTreeMap<Purpose, (Instant, foca::Timer<Identity>)>,
}

impl Timers {
    pub(super) fn set(&mut self, purpose: Purpose, due: Instant, timer: foca::Timer<Identity>) {
        self.due.insert(purpose, (due, timer));
    }

    /// When the first timer is due. Without a backlog, the gossip timer causes no wake-up and fires with the next one.
    pub(super) fn next(&self, has_backlog: bool) -> Option<Instant> {
        let counts = |purpose: &Purpose| has_backlog || *purpose != Purpose::Gossip;
        self.due.iter().filter(|(purpose, _)| counts(purpose)).map(|(_, (due, _))| *due).min()
    }

    /// Removes and returns the earliest timer, if it is due.
    pub(super) fn take_due(&mut self, now: Instant) -> Option<foca::Timer<Identity>> {
        let due = self.due.iter().map(|(purpose, (due, _))| (*due, *purpose));
        let (_, purpose) = due.filter(|(due, _)| *due <= now).min()?;
        self.due.remove(&purpose).map(|(_, timer)| timer)
    }
}

#[cfg(test)]
mod tests;
