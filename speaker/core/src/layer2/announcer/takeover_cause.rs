//! Classifies why addresses came to this node, for the metrics.

use std::collections::BTreeMap;

use crate::eligibility::Withheld;
use crate::layer2::election::{AddressDecision, Announcements};
use crate::view::View;

/// Why this node began to answer for an address. If several causes apply, the first one counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TakeoverCause {
    /// This speaker has started. After a rollout, it continues with the node's addresses.
    Start,
    /// The address had no owner, because it or its first endpoint is new.
    New,
    /// The previous owner is dead.
    Death,
    /// The previous owner is draining, stopping or in its hold-down.
    Leave,
    /// This node is back after it was declared dead or drained.
    Return,
    /// Labels, endpoints, an interface or the configuration changed.
    Other,
}

impl TakeoverCause {
    /// Every cause.
    pub const ALL: [Self; 6] = [Self::Start, Self::New, Self::Death, Self::Leave, Self::Return, Self::Other];

    /// The metric's label value.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Start => "Start",
            Self::New => "New",
            Self::Death => "Death",
            Self::Leave => "Leave",
            Self::Return => "Return",
            Self::Other => "Other",
        }
    }

    fn of(previous: Option<&AddressDecision>, view: &View) -> Self {
        let Some(AddressDecision { owner: Some(owner), outcome, .. }) = previous else { return Self::New };
        let Some(owner) = view.members.get(owner).filter(|owner| owner.liveness.counts()) else { return Self::Death };
        if owner.availability.defers_all() {
            Self::Leave
        } else if matches!(outcome.withheld(), Some(Withheld::Draining | Withheld::SpeakerNotAlive)) {
            Self::Return
        } else {
            Self::Other
        }
    }
}

/// Counts the addresses that this node announces now and did not before. `previous` is `None` for the first report.
pub(super) fn count(
    previous: Option<&Announcements>,
    current: &Announcements,
    view: &View,
) -> BTreeMap<TakeoverCause, u64> {
    let mut counts = BTreeMap::new();
    for address in current.announced().filter(|address| previous.is_none_or(|it| !it.announces(*address))) {
        let cause = previous.map_or(TakeoverCause::Start, |it| TakeoverCause::of(it.addresses.get(&address), view));
        *counts.entry(cause).or_default() += 1;
    }
    counts
}

#[cfg(test)]
mod tests;
