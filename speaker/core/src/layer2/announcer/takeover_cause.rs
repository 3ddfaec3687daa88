//! Classifies why addresses came to this node, for the metrics.

use std::collections::BTreeMap;

use crate::eligibility::Withheld;
use crate::labels::labelled_enum;
use crate::layer2::election::{AddressDecision, Announcements};
use crate::view::View;

labelled_enum! {
    /// Why this node began to answer for an address. If several causes apply, the first one counts.
    pub enum TakeoverCause {
        /// This speaker has started. After a rollout, it continues with the node's addresses.
        Start = "Start",
        /// The address had no owner, because it or its first endpoint is new.
        New = "New",
        /// The previous owner is dead.
        Death = "Death",
        /// The previous owner is draining, stopping or in its hold-down.
        Leave = "Leave",
        /// This node is back after it was declared dead or drained.
        Return = "Return",
        /// Labels, endpoints, an interface or the configuration changed.
        Other = "Other",
    }
}

impl TakeoverCause {
    fn of(previous: Option<&AddressDecision>, view: &View) -> Self {
        let Some(AddressDecision { owner: Some(owner), outcome, .. }) = previous else { return Self::New };
        let owner = view.node_state(owner);
        if !owner.is_alive() {
            Self::Death
        } else if owner.defers_all() {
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
    let before = previous.cloned().unwrap_or_default();
    let changed = current.addresses.changed(&before.addresses).copied();
    for address in changed.filter(|address| current.announces(*address) && !before.announces(*address)) {
        let cause = previous.map_or(TakeoverCause::Start, |it| TakeoverCause::of(it.addresses.get(&address), view));
        *counts.entry(cause).or_default() += 1;
    }
    counts
}

#[cfg(test)]
mod tests;
