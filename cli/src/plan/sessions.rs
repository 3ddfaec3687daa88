//! The BGP sessions that a change opens, closes or resets.

use std::collections::{BTreeMap, BTreeSet};

use crds::stack::Rollout;
use operator_core::reach::{Peer, Reach};
use operator_core::simulation::Decision;
use resolved::ConfiguredPeer;
use serde::Serialize;

use super::announcements::{Speakers, content_of};
use crate::output::list;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Action {
    Close,
    Reset,
    Open,
}

impl Action {
    pub(super) fn is_disruptive(self) -> bool {
        self != Self::Open
    }
}

#[derive(Debug, Serialize)]
pub(super) struct SessionChange {
    pub(super) action: Action,
    pub(super) peer: String,
    /// The nodes concerned; `None` if the nodes are unknown.
    pub(super) nodes: Option<BTreeSet<String>>,
    pub(super) reason: String,
}

type State<'a> = (&'a Decision, &'a Speakers<'a>);

pub(super) fn compare(before: State<'_>, after: State<'_>) -> Vec<SessionChange> {
    let (old_reach, new_reach) = (Reach::new(content_of(before.0)), Reach::new(content_of(after.0)));
    let (old_peers, new_peers) = (peers(&old_reach, before.1), peers(&new_reach, after.1));
    let mut changes = Vec::new();
    for name in old_peers.keys().chain(new_peers.keys()).copied().collect::<BTreeSet<_>>() {
        let mut add = |action, nodes: Option<BTreeSet<String>>, reason: &str| {
            if nodes.as_ref().is_none_or(|nodes| !nodes.is_empty()) {
                changes.push(SessionChange { action, peer: name.to_owned(), nodes, reason: reason.to_owned() });
            }
        };
        let (old, new) = match (old_peers.get(name), new_peers.get(name)) {
            (Some(old), Some(new)) => (old, new),
            (old, new) => {
                old.into_iter().for_each(|old| add(Action::Close, nodes(old, before.1), "the peer is removed"));
                new.into_iter().for_each(|new| add(Action::Open, nodes(new, after.1), "the peer is new"));
                continue;
            }
        };
        let both = nodes(old, before.1).zip(nodes(new, after.1));
        let (old, new) = (&old.resolved, &new.resolved);
        if let Some((from, to)) = &both {
            add(Action::Close, Some(from - to), "the peer no longer selects these nodes, or they lose their speaker");
            add(Action::Open, Some(to - from), "the peer now selects these nodes");
        } else if old.node_selectors != new.node_selectors && !new.node_selectors.is_empty() {
            add(Action::Close, None, "nodeSelectors changed; the nodes that no longer match close their session");
        }
        if let Some(reason) = reset_reason((before.0, old), (after.0, new)) {
            let nodes = both.map(|(from, to)| &from & &to);
            let is_staged =
                content_of(after.0).rollout != Rollout::Immediate && nodes.as_ref().is_none_or(|it| it.len() > 1);
            add(
                Action::Reset,
                nodes,
                &(reason + if is_staged { "; the reset is staged, so one node goes first" } else { "" }),
            );
        }
    }
    changes.sort_by_key(|change| change.action);
    changes
}

fn peers<'r, 'a>(reach: &'r Reach<'a>, speakers: &Speakers<'_>) -> BTreeMap<&'a str, &'r Peer<'a>> {
    reach.peers().iter().filter(|_| speakers.are_running).map(|peer| (peer.name(), peer)).collect()
}

fn nodes(peer: &Peer<'_>, speakers: &Speakers<'_>) -> Option<BTreeSet<String>> {
    let selected =
        speakers.nodes.as_ref()?.iter().filter(|node| peer.selects(&node.labels.clone().into_iter().collect()));
    Some(selected.map(|node| node.name.clone()).collect())
}

fn reset_reason(
    (before, old): (&Decision, &ConfiguredPeer),
    (after, new): (&Decision, &ConfiguredPeer),
) -> Option<String> {
    let mut fields = old.config.resetting_changes(&new.config);
    // A configuration holds no passwords.
    let name = &new.config.name;
    let passwords = before.evaluation.passwords.get(name).zip(after.evaluation.passwords.get(name));
    if old.needs_password != new.needs_password || passwords.is_some_and(|(old, new)| old != new) {
        fields.push("password");
    }
    if !fields.is_empty() {
        return Some(format!("{} changed", list(fields)));
    }
    let change = if new.config.bfd.is_none() { "bfdProfile is removed" } else { "bfdMultiHop changed" };
    old.config.may_stop_bfd(&new.config).then(|| {
        format!("{change}; FRR before 10.7 and BIRD before 2.14 reset BGP unless you shut BFD down on the router first")
    })
}
