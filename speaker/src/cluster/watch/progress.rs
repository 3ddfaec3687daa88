//! Tracks which watches have completed their first list, and which are failing.

use std::collections::BTreeSet;

use tokio::time::Instant;

use crate::cluster::snapshot::{Failures, SAME_OUTAGE};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Watch {
    Services,
    EndpointSlices,
    SpeakerPods,
    Nodes,
    OwnSpeaker,
    Speakers,
    Configuration,
}

impl Watch {
    pub(super) const ALL: [Self; 7] = [
        Self::Services,
        Self::EndpointSlices,
        Self::SpeakerPods,
        Self::Nodes,
        Self::OwnSpeaker,
        Self::Speakers,
        Self::Configuration,
    ];

    /// The kind as one word, for logs and metrics.
    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Services => "Service",
            Self::EndpointSlices | Self::SpeakerPods => "EndpointSlice",
            Self::Nodes => "Node",
            Self::OwnSpeaker | Self::Speakers => "Speaker",
            Self::Configuration => "ConfigMap",
        }
    }
}

/// The state of all watches.
#[derive(Debug, Default)]
pub(super) struct Progress {
    synced: BTreeSet<Watch>,
    failing: BTreeSet<Watch>,
    failures: Option<Failures>,
}

impl Progress {
    /// Records an event. Returns whether the watch was failing.
    pub(super) fn works(&mut self, watch: Watch) -> bool {
        self.failing.remove(&watch)
    }

    /// Records a failure. Returns whether the watch was working.
    pub(super) fn fails(&mut self, watch: Watch, now: Instant) -> bool {
        let now = now.into_std();
        let first = self.failures.filter(|run| now - run.last <= SAME_OUTAGE).map_or(now, |run| run.first);
        self.failures = Some(Failures { first, last: now });
        self.failing.insert(watch)
    }

    /// Records a complete list. Returns whether it is the watch's first.
    pub(super) fn synced(&mut self, watch: Watch) -> bool {
        self.synced.insert(watch)
    }

    /// Whether every watch has completed a list.
    pub(super) fn all_synced(&self) -> bool {
        Watch::ALL.iter().all(|watch| self.synced.contains(watch))
    }

    /// Names the kinds whose first list is incomplete, for the readiness probe.
    pub(super) fn awaited(&self) -> Option<String> {
        let unsynced = Watch::ALL.into_iter().filter(|watch| !self.synced.contains(watch));
        let kinds = Vec::from_iter(unsynced.map(Watch::as_str).collect::<BTreeSet<_>>());
        (!kinds.is_empty()).then(|| format!("the API server to list each {} (see the pod's log)", kinds.join(" and ")))
    }

    pub(super) fn failures(&self) -> Option<Failures> {
        self.failures
    }
}
