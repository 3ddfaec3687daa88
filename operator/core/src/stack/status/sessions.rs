//! Counts the BGP sessions of all speakers, for the stack's status and its condition `PeersEstablished`.
//!
//! A session is wanted for each peer on each counted Node ([`Fleet::wanted`]) that the peer selects. The count starts
//! from the configuration, so a speaker that reports nothing cannot make the stack look healthy.

use crate::cluster::{Node, Progress};
use crate::reach::Reach;
use crate::stack::rollout::Participant;
use crate::stack::status::fleet::Fleet;
use crate::text::named;
use crds::configuration::Content;
use crds::speaker::{SessionState, SessionStatus};
use crds::stack_status::PeerStatus;
use resolved::Labels;
use std::collections::{BTreeMap, BTreeSet};

/// The sessions that each speaker reports, by node name.
pub type Reported = BTreeMap<String, Vec<SessionStatus>>;

/// The sessions of all peers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sessions(Vec<Peer>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Peer {
    name: String,
    is_optional: bool,
    established: usize,
    /// The node and the cause of each session that is wanted and not established.
    down: Vec<(String, Cause)>,
    /// The nodes whose session is established with older settings.
    waiting: Vec<String>,
    /// It selects some Node, counted or not.
    has_nodes: bool,
}

/// Why a session is down, the most informative first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    Error(String),
    SpeakerNotReady,
    Connecting,
    NotReported,
}

impl Cause {
    fn as_str(&self) -> &str {
        match self {
            Self::Error(error) => error,
            Self::SpeakerNotReady => "the speaker is not ready",
            Self::Connecting => "connecting",
            Self::NotReported => "the speaker has not reported the session yet",
        }
    }
}

impl Sessions {
    /// Compares the sessions that `content` wants with those that the speakers report.
    #[must_use]
    pub fn count(content: &Content, nodes: &[Node], fleet: &Fleet, reported: &Reported) -> Self {
        let all: Vec<_> = nodes.iter().map(|node| (node, Labels::from_iter(node.labels.clone()))).collect();
        let counted: Vec<_> = all.iter().filter(|(node, _)| fleet.wanted.contains(&node.name)).collect();
        let reach = Reach::new(content);
        let peers = reach.peers().iter().map(|peer| {
            let (name, is_optional) = (peer.name().to_owned(), peer.accepted.spec.optional == Some(true));
            let has_nodes = all.iter().any(|(_, labels)| peer.selects(labels));
            let mut sessions =
                Peer { name, is_optional, established: 0, down: Vec::new(), waiting: Vec::new(), has_nodes };
            for (node, _) in counted.iter().filter(|(_, labels)| peer.selects(labels)) {
                match why_down(peer.name(), &node.name, fleet, reported) {
                    Some(cause) => sessions.down.push((node.name.clone(), cause)),
                    None => sessions.established += 1,
                }
            }
            sessions
        });
        Self(peers.collect())
    }

    /// Adds the sessions that wait for their turn in a staged rollout.
    #[must_use]
    pub fn with_rollout(mut self, participants: &[Participant]) -> Self {
        for peer in &mut self.0 {
            let waiting =
                participants.iter().filter(|it| it.is_live && it.sessions.get(&peer.name) == Some(&Progress::Waiting));
            peer.waiting = waiting.map(|participant| participant.node.clone()).collect();
        }
        self
    }

    /// Describes the sessions that keep their old settings, of the optional peers or of the required ones.
    pub(crate) fn waiting(&self, optional: bool) -> Option<String> {
        let peers = self.0.iter().filter(|peer| peer.is_optional == optional && !peer.waiting.is_empty());
        let nodes = BTreeSet::from_iter(peers.clone().flat_map(|peer| peer.waiting.clone()));
        let (nodes, peers) = (Vec::from_iter(nodes), Vec::from_iter(peers.map(|peer| peer.name.clone())));
        let verb = if nodes.len() == 1 { "keeps" } else { "keep" };
        (!nodes.is_empty())
            .then(|| format!("{} {verb} the old settings of {}", named("node", &nodes), named("peer", &peers)))
    }

    /// Whether some peer is required, but no peer selects any Node. No router can then have a route.
    pub(crate) fn select_no_node(&self) -> bool {
        self.0.iter().any(|peer| !peer.is_optional) && self.0.iter().all(|peer| !peer.has_nodes)
    }

    /// `established/wanted` over all peers, or `None` if there are no peers.
    #[must_use]
    pub fn summary(&self) -> Option<String> {
        (!self.0.is_empty()).then(|| ratio(&self.0))
    }

    /// `established/wanted` for each peer.
    #[must_use]
    pub fn by_peer(&self) -> Vec<PeerStatus> {
        let status = |peer: &Peer| PeerStatus { name: peer.name.clone(), sessions: Some(ratio([peer])) };
        self.0.iter().map(status).collect()
    }

    /// Describes the sessions that are down, of the optional peers or of the required ones. Peers and nodes with the same
    /// cause share one description.
    pub(crate) fn down(&self, optional: bool) -> Vec<String> {
        let mut peers: BTreeMap<(&Cause, Vec<String>), Vec<String>> = BTreeMap::new();
        for peer in self.0.iter().filter(|peer| peer.is_optional == optional) {
            let mut nodes: BTreeMap<&Cause, Vec<String>> = BTreeMap::new();
            peer.down.iter().for_each(|(node, cause)| nodes.entry(cause).or_default().push(node.clone()));
            nodes.into_iter().for_each(|group| peers.entry(group).or_default().push(peer.name.clone()));
        }
        let described = peers.into_iter().map(|((cause, nodes), peers)| {
            format!("{} on {}: {}", named("peer", &peers), named("node", &nodes), cause.as_str())
        });
        described.collect()
    }

    /// The names of the peers that select no counted Node.
    pub(crate) fn unused(&self) -> Vec<String> {
        let unused = self.0.iter().filter(|peer| peer.established == 0 && peer.down.is_empty());
        unused.map(|peer| peer.name.clone()).collect()
    }
}

fn why_down(peer: &str, node: &str, fleet: &Fleet, reported: &Reported) -> Option<Cause> {
    // The status of a speaker that is not ready may be stale.
    if fleet.missing.iter().any(|missing| missing == node) {
        return Some(Cause::SpeakerNotReady);
    }
    match reported.get(node).into_iter().flatten().find(|session| session.peer == peer) {
        None => Some(Cause::NotReported),
        Some(session) if session.state == SessionState::Established => None,
        Some(session) => Some(session.last_error.clone().map_or(Cause::Connecting, Cause::Error)),
    }
}

fn ratio<'a>(peers: impl IntoIterator<Item = &'a Peer>) -> String {
    let (up, down) = peers.into_iter().fold((0, 0), |(up, down), peer| (up + peer.established, down + peer.down.len()));
    format!("{up}/{}", up + down)
}

#[cfg(test)]
mod tests;
