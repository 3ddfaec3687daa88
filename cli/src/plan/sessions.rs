//! The BGP sessions that a change opens, closes or resets.

use std::collections::{BTreeMap, BTreeSet};

use crds::stack::Rollout;
use operator_core::reach::Reach;
use operator_core::simulation::Decision;
use resolved::{ConfiguredPeer, Labels, continued};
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
    // Unknown nodes count as one node without a name, which every peer selects.
    let nodes: BTreeSet<_> = match before.1.nodes.as_ref().zip(after.1.nodes.as_ref()) {
        Some((old, new)) => old.iter().chain(new).map(|node| Some(&node.name)).collect(),
        None => [None].into(),
    };
    let mut found = BTreeMap::<_, Vec<_>>::new();
    for node in nodes {
        let mut add = |action, peer: &ConfiguredPeer, reason: &str| {
            found.entry((action, peer.config.name.clone(), reason.to_owned())).or_default().push(node);
        };
        let (old, new) = (peers(&old_reach, before.1, node), peers(&new_reach, after.1, node));
        let [old_configs, new_configs] = [&old, &new].map(|peers| Vec::from_iter(peers.iter().map(|it| &it.config)));
        let positions = continued(&old_configs, &new_configs);
        for (_, peer) in old.iter().enumerate().filter(|(at, _)| !positions.contains(&Some(*at))) {
            match new_reach.peer(&peer.config.name).filter(|_| after.1.are_running) {
                Some(_) => {
                    add(Action::Close, peer, "the peer no longer selects these nodes, or they lose their speaker")
                }
                None => add(Action::Close, peer, "the peer is removed"),
            }
        }
        for (new, position) in new.into_iter().zip(positions) {
            let Some(old) = position.map(|position| old[position]) else {
                let is_new = old_reach.peer(&new.config.name).is_none();
                add(Action::Open, new, if is_new { "the peer is new" } else { "the peer now selects these nodes" });
                continue;
            };
            if node.is_none() && old.node_selectors != new.node_selectors && !new.node_selectors.is_empty() {
                add(Action::Close, new, "nodeSelectors changed; the nodes that no longer match close their session");
            }
            if let Some(reason) = reset_reason((before.0, old), (after.0, new)) {
                add(Action::Reset, new, &reason);
            }
        }
    }
    let resetting = BTreeSet::from_iter(found.iter().filter(|(key, _)| key.0 == Action::Reset).flat_map(|it| it.1));
    let is_staged =
        content_of(after.0).rollout != Rollout::Immediate && (resetting.len() > 1 || resetting.contains(&None));
    let change = |((action, peer, mut reason), nodes): ((_, _, String), Vec<Option<&String>>)| {
        if is_staged && action == Action::Reset {
            reason += "; the reset is staged, so one node goes first";
        }
        SessionChange { action, peer, nodes: nodes.into_iter().map(Option::<&_>::cloned).collect(), reason }
    };
    found.into_iter().map(change).collect()
}

/// The peers with which a node has a session.
fn peers<'r>(reach: &'r Reach<'_>, speakers: &Speakers<'_>, node: Option<&String>) -> Vec<&'r ConfiguredPeer> {
    let speaker = speakers.nodes.iter().flatten().find(|it| Some(&it.name) == node);
    let labels = speaker.map(|node| Labels::from_iter(node.labels.clone()));
    let selecting = reach.peers().iter().filter(|peer| labels.as_ref().map_or(node.is_none(), |it| peer.selects(it)));
    selecting.filter(|_| speakers.are_running).map(|peer| &peer.resolved).collect()
}

fn reset_reason(
    (before, old): (&Decision, &ConfiguredPeer),
    (after, new): (&Decision, &ConfiguredPeer),
) -> Option<String> {
    let mut fields = old.config.resetting_changes(&new.config);
    // A configuration holds no passwords.
    let passwords =
        before.evaluation.passwords.get(&old.config.name).zip(after.evaluation.passwords.get(&new.config.name));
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
