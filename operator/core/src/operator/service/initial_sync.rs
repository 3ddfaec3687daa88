//! The initial sync: no address is allocated before every address in use is known.
//!
//! The controller waits for complete lists of Services, Namespaces and Nodes, for the active configuration and for the
//! ledger. It also waits for the Speakers and their EndpointSlices, but only briefly, because speakers may not exist
//! yet.

use crate::time::Wake;
use std::collections::BTreeSet;
use std::time::Duration;
use std::time::Instant;

/// How long after startup the first allocation waits for the Speakers and their EndpointSlices.
const WAIT_FOR_SPEAKERS: Duration = Duration::from_secs(3);

/// Records which inputs have been read completely.
#[derive(Debug, Default)]
pub(crate) struct InitialSync {
    pub(crate) services: bool,
    pub(crate) namespaces: bool,
    pub(crate) nodes: bool,
    pub(crate) speakers: bool,
    pub(crate) slices: bool,
    pub(crate) ledger: bool,
    /// The number of the active configuration, or 0 if there is none.
    pub(crate) configuration: Option<u64>,
    /// The end of [`WAIT_FOR_SPEAKERS`].
    pub(crate) speakers_deadline: Wake,
    done: bool,
}

impl InitialSync {
    pub(crate) fn new(now: Instant) -> Self {
        Self { speakers_deadline: Wake(Some(now + WAIT_FOR_SPEAKERS)), ..Self::default() }
    }

    /// Completes the sync if all inputs are ready, and returns whether it is complete. It never becomes incomplete
    /// again.
    pub(crate) fn try_finish(&mut self, now: Instant) -> bool {
        let reported = self.speakers && self.slices;
        let speakers = reported || self.configuration == Some(0) || self.speakers_deadline.0.is_none_or(|at| at <= now);
        let seen = self.services && self.namespaces && self.nodes && self.ledger && self.configuration.is_some();
        self.done = self.done || (seen && speakers);
        self.done
    }

    pub(crate) const fn is_done(&self) -> bool {
        self.done
    }

    /// Whether the announcements can be evaluated.
    pub(crate) fn has_speakers(&self) -> bool {
        self.done && self.speakers && self.slices
    }
}

/// Tracks the objects of one kind across relists.
///
/// Missing objects are reported only when a list is complete, so a failed list never looks like an empty one.
#[derive(Debug, Default)]
pub(crate) struct Listing<K> {
    known: BTreeSet<K>,
    /// The objects of the list in progress.
    seen: Option<BTreeSet<K>>,
}

/// An event of a watch whose lists arrive object by object.
#[derive(Debug)]
pub enum ListEvent<T> {
    /// A list has started.
    Started,
    /// The object was listed, created or changed.
    Applied(T),
    /// The object was deleted.
    Deleted(T),
    /// The list is complete.
    Listed,
}

/// The meaning of a watch event.
#[derive(Debug)]
pub(crate) enum Step<K, T> {
    /// The object was created or changed.
    Applied(T),
    Deleted(T),
    /// A list is complete. Holds the objects that it no longer contains.
    Listed(Vec<K>),
    /// A list has started.
    Started,
}

impl<K: Ord + Clone> Listing<K> {
    /// Applies a watch event.
    pub(crate) fn step<T>(&mut self, event: ListEvent<T>, key: impl Fn(&T) -> K) -> Step<K, T> {
        match event {
            ListEvent::Started => {
                self.seen = Some(BTreeSet::new());
                Step::Started
            }
            ListEvent::Applied(object) => {
                let key = key(&object);
                if let Some(seen) = &mut self.seen {
                    seen.insert(key.clone());
                }
                self.known.insert(key);
                Step::Applied(object)
            }
            ListEvent::Deleted(object) => {
                self.known.remove(&key(&object));
                Step::Deleted(object)
            }
            ListEvent::Listed => {
                let seen = self.seen.take().unwrap_or_default();
                let gone = self.known.difference(&seen).cloned().collect();
                self.known = seen;
                Step::Listed(gone)
            }
        }
    }
}

#[cfg(test)]
mod tests;
