//! A staged rollout: decides which nodes may reset their session with a peer for its new settings.
//!
//! An established session keeps its settings until its node's turn, and its speaker reports that it waits. One node goes
//! first. Each further wave starts when all earlier sessions work, and is at most as large as they are together, so N
//! nodes take about log₂ N waves. The turns are stored beside the configuration, where the next operator finds them.

use crate::address::{AddressRange, Holdings};
use crds::announcement::AnnouncementReason;
use crds::configuration::Turns;
use crds::speaker::{SessionState, SessionStatus, SpeakerStatus};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// How long the sessions of a wave must work before the next one starts. A router needs a moment to install their
/// routes, and may end a session just after it has accepted it.
const SOAK: Duration = Duration::from_secs(1);

/// How far one session has come with the configuration that its speaker reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// It is established with older settings.
    Waiting,
    /// It has the new settings, and is not established or cannot send any of its routes.
    Failing,
    /// It is established with the new settings, and has sent its routes.
    Working,
}

/// What a rollout needs to know of a node.
#[derive(Clone, Debug)]
pub struct Participant {
    /// The node's name.
    pub node: String,
    /// Its speaker is ready. Otherwise its report may be stale.
    pub is_live: bool,
    /// The stack's status counts its sessions, and would therefore show their failure.
    pub is_counted: bool,
    /// The number of the configuration that it reports.
    pub configuration: u64,
    /// Its sessions, by peer.
    pub sessions: BTreeMap<String, Progress>,
}

/// Reads the sessions of a `Speaker`, by peer.
#[must_use]
pub fn progress(status: &SpeakerStatus) -> BTreeMap<String, Progress> {
    let read = |session: &SessionStatus| {
        let has = |reason: AnnouncementReason| {
            status.warnings.iter().any(|it| it.reason == reason.as_str() && it.peer.as_ref() == Some(&session.peer))
        };
        let sends_nothing = session.prefixes_sent == 0 && has(AnnouncementReason::FamilyNotSent);
        if has(AnnouncementReason::AwaitingTurn) {
            Progress::Waiting
        } else if session.state != SessionState::Established || sends_nothing {
            Progress::Failing
        } else {
            Progress::Working
        }
    };
    status.bgp.iter().flat_map(|bgp| &bgp.sessions).map(|session| (session.peer.clone(), read(session))).collect()
}

/// Gives out the turns. It only measures time, so a new operator can start with the default.
#[derive(Debug, Default)]
pub struct Stager {
    /// When the next wave of each peer starts, if its sessions keep working.
    wave_at: BTreeMap<String, Instant>,
}

impl Stager {
    /// The turns that replace the `stored` ones while the configuration with this `number` is active.
    pub fn turns(
        &mut self,
        stored: Turns,
        number: u64,
        (nodes, holdings): (&[Participant], &Holdings),
        now: Instant,
    ) -> Turns {
        let wave_at = std::mem::take(&mut self.wave_at);
        if nodes.iter().any(|node| node.is_live && node.configuration != number) {
            return stored;
        }
        let sessions = nodes.iter().filter(|node| node.configuration == number).flat_map(|node| &node.sessions);
        let peers = BTreeSet::from_iter(sessions.filter(|it| *it.1 == Progress::Waiting).map(|it| it.0));
        let mut turns = Turns::default();
        turns.configuration = number;
        for name in peers {
            let (peer, mut given) = (Peer { name, nodes }, stored.nodes.get(name).cloned().unwrap_or_default());
            if stored.configuration != number {
                // A node that failed keeps its turn. Otherwise each further commit would cost another node its routes.
                given.retain(|name| peer.live(Progress::Failing).any(|node| node.node == *name));
            }
            if !peer.is_blocked_by(&given) {
                let start = wave_at.get(name).copied().unwrap_or(now + SOAK);
                if given.is_empty() || start <= now {
                    given.extend(peer.next_wave(holdings));
                } else if peer.live(Progress::Waiting).next().is_some() {
                    self.wave_at.insert(name.clone(), start);
                }
            }
            turns.nodes.insert(name.clone(), given);
        }
        turns
    }

    /// When to call [`Stager::turns`] again even without a new report.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.wave_at.values().min().copied()
    }
}

/// The sessions with one peer.
struct Peer<'a> {
    name: &'a str,
    nodes: &'a [Participant],
}

impl Peer<'_> {
    fn live(&self, progress: Progress) -> impl Iterator<Item = &Participant> {
        self.nodes.iter().filter(move |node| node.is_live && node.sessions.get(self.name) == Some(&progress))
    }

    /// Whether a node that has its turn has yet to show that the settings work. A failure outlasts its speaker.
    fn is_blocked_by(&self, given: &BTreeSet<String>) -> bool {
        self.nodes.iter().filter(|node| given.contains(&node.node)).any(|node| match node.sessions.get(self.name) {
            Some(Progress::Failing) => true,
            Some(Progress::Waiting) => node.is_live,
            Some(Progress::Working) | None => false,
        })
    }

    /// Picks waiting nodes so that each address keeps a route. A node with the only route to some address goes last.
    fn next_wave(&self, holdings: &Holdings) -> Vec<String> {
        let addresses = |node: &Participant| {
            let held = |range: &AddressRange| holdings.by_address.range(range.first()..=range.last()).map(|it| *it.0);
            Vec::from_iter(holdings.routed.get(&node.node).into_iter().flatten().flat_map(held))
        };
        let mut routes = BTreeMap::<_, usize>::new();
        for address in self.live(Progress::Waiting).chain(self.live(Progress::Working)).flat_map(addresses) {
            *routes.entry(address).or_default() += 1;
        }
        let mut candidates = Vec::from_iter(self.live(Progress::Waiting));
        candidates.sort_by_cached_key(|node| {
            let own = addresses(node);
            // A session without routes proves less than one with routes.
            (!node.is_counted, own.iter().any(|address| routes[address] == 1), own.is_empty(), &node.node)
        });
        // No order of the nodes helps an address with a single route.
        routes.retain(|_, count| *count > 1);
        let can_be_spared = |node: &&Participant| {
            let own = addresses(node);
            let has_last_route = own.iter().any(|address| routes.get(address) == Some(&1));
            for address in own.into_iter().filter(|_| !has_last_route) {
                routes.entry(address).and_modify(|count| *count -= 1);
            }
            !has_last_route
        };
        let size = self.live(Progress::Working).count().max(1);
        candidates.into_iter().filter(can_be_spared).take(size).map(|node| node.node.clone()).collect()
    }
}

#[cfg(test)]
mod tests;
