//! `fastFailover.paths`: decides which nodes are taken out because they do not forward, and when they return.
//!
//! | state | the node is out | next |
//! |---|---|---|
//! | none | no | `Failing` when it is blamed, a place is free, and another node works |
//! | `Failing` | yes | `Pausing` when it is neither blamed nor silent |
//! | `Pausing` | yes | `Returned` after its pause; `Failing` if it fails before |
//! | `Leaving` | yes | entered when its speaker goes down, since a reboot proves no repair; `Absent` after 5 s |
//! | `Absent` | yes | `Returned` when another node needs its place; none after an hour |
//! | `Returned` | no | `Failing` as above, with twice the pause; none after an hour |
//!
//! No time is stored, so a new leader starts each running pause again.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crds::configuration::TakenOut;
use crds::reachability::OwnPods;
use pauses::Backoff;

use crate::address::status::forwarding::Forwarding;

/// The first pause is long enough for another speaker to take over the probes of a node, and to find a lasting fault
/// again. The pause has a limit, because a pausing node fills a place that a failing one may need.
const PAUSE: Backoff = Backoff { first: Duration::from_secs(20), longest: Duration::from_secs(320) };
/// A node keeps its place for this long after its speaker has gone down. Probes through a working node can fail because
/// they reach the dead node's pods, and the speakers need this time to withdraw that blame.
const REPORT_LAG: Duration = Duration::from_secs(5);
/// A node that has worked for this long starts with the first pause again.
const MEMORY: Duration = Duration::from_secs(3600);
/// One in this many nodes may be out, which limits what wrong blame can do.
const NODES_PER_PLACE: usize = 3;

#[derive(Clone, Copy, Debug)]
enum State {
    Failing,
    Pausing { until: Instant },
    Leaving { until: Instant },
    Absent { forgotten_at: Instant },
    Returned { forgotten_at: Instant },
}

#[derive(Debug)]
struct Entry {
    state: State,
    pause: Duration,
    own_pods: OwnPods,
}

impl Entry {
    const fn is_out(&self) -> bool {
        !matches!(self.state, State::Returned { .. })
    }
}

/// The nodes that are out, or were recently.
#[derive(Debug, Default)]
pub struct Paths(BTreeMap<String, Entry>);

impl Paths {
    /// Continues from what the previous leader has stored.
    #[must_use]
    pub fn resume(stored: &TakenOut, now: Instant) -> Self {
        let entries = stored.pause_seconds.iter().map(|(node, seconds)| {
            let state = if stored.nodes.contains(node) {
                State::Failing
            } else {
                State::Returned { forgotten_at: now + MEMORY }
            };
            let pause = Duration::from_secs(*seconds).clamp(PAUSE.first, PAUSE.longest);
            (node.clone(), Entry { state, pause, own_pods: stored.own_pods.get(node).copied().unwrap_or_default() })
        });
        Self(entries.collect())
    }

    /// Takes the `live` nodes. Returns those that this call has taken out, each with the message of its event.
    pub fn handle_nodes(&mut self, live: &BTreeMap<String, Forwarding>, now: Instant) -> Vec<(String, String)> {
        self.0.retain(|node, entry| {
            entry.own_pods = live.get(node).and_then(|it| it.own_pods).unwrap_or(entry.own_pods);
            entry.state = match entry.state {
                State::Returned { forgotten_at } => return now < forgotten_at,
                State::Absent { forgotten_at } if !live.contains_key(node) => return now < forgotten_at,
                State::Leaving { until } if !live.contains_key(node) && now < until => entry.state,
                State::Leaving { .. } if !live.contains_key(node) => State::Absent { forgotten_at: now + MEMORY },
                _ if !live.contains_key(node) => State::Leaving { until: now + REPORT_LAG },
                _ if live.get(node).is_some_and(|it| it.is_silent) => State::Failing,
                State::Failing | State::Leaving { .. } | State::Absent { .. } => {
                    State::Pausing { until: now + entry.pause }
                }
                State::Pausing { until } if now < until => entry.state,
                State::Pausing { .. } => State::Returned { forgotten_at: now + MEMORY },
            };
            true
        });
        let serving = Vec::from_iter(
            live.iter().filter(|(node, it)| it.is_healthy && !self.0.get(*node).is_some_and(Entry::is_out)),
        );
        // Of two nodes, the working one is accused too if a Service has its only pod on the other.
        let serves_own_pods = |it: &Forwarding| it.own_pods == Some(OwnPods::Answering);
        let has_substitute =
            |blamed| serving.iter().any(|(_, it)| !it.is_silent || (serves_own_pods(it) && !serves_own_pods(blamed)));
        let mut events = Vec::new();
        for &(node, forwarding) in &serving {
            if let Some(blame) = &forwarding.blame
                && has_substitute(forwarding)
                && self.find_place(forwarding, live, now)
            {
                let pause = self.0.get(node).map_or(PAUSE.first, |it| PAUSE.after(it.pause));
                let own_pods = forwarding.own_pods.unwrap_or_default();
                self.0.insert(node.clone(), Entry { state: State::Failing, pause, own_pods });
                let seconds = pause.as_secs();
                let message = format!(
                    "node {node} is taken out by fastFailover.paths until it has forwarded for {seconds} s: {blame}"
                );
                events.push((node.clone(), message));
            }
        }
        events
    }

    /// Whether one more node may be out. A dead or drained node gives up its place only when that is needed, because a
    /// speaker's restart looks the same and must not bring a broken node back. Two drained nodes would displace each
    /// other forever.
    fn find_place(&mut self, blamed: &Forwarding, live: &BTreeMap<String, Forwarding>, now: Instant) -> bool {
        let places = (live.len() / NODES_PER_PLACE).max(1);
        let out = self.0.iter_mut().filter(|(_, entry)| entry.is_out());
        let (absent, present): (Vec<_>, Vec<_>) = out.partition(|(node, entry)| match live.get(*node) {
            Some(forwarding) => forwarding.is_drained && !blamed.is_drained,
            None => matches!(entry.state, State::Absent { .. }),
        });
        let Some(spare) = places.checked_sub(present.len() + 1) else { return false };
        for (_, entry) in absent.into_iter().skip(spare) {
            entry.state = State::Returned { forgotten_at: now + MEMORY };
        }
        true
    }

    /// When to call [`Paths::handle_nodes`] again even without a new report.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let deadlines = self.0.values().filter_map(|entry| match entry.state {
            State::Failing => None,
            State::Pausing { until: at }
            | State::Leaving { until: at }
            | State::Absent { forgotten_at: at }
            | State::Returned { forgotten_at: at } => Some(at),
        });
        deadlines.min()
    }

    /// The state for the speakers, and for the next leader.
    #[must_use]
    pub fn taken_out(&self) -> TakenOut {
        let mut stored = TakenOut::default();
        for (node, entry) in &self.0 {
            stored.nodes.extend(entry.is_out().then(|| node.clone()));
            stored.own_pods.extend(entry.is_out().then(|| (node.clone(), entry.own_pods)));
            stored.pause_seconds.insert(node.clone(), entry.pause.as_secs());
        }
        stored
    }
}

#[cfg(test)]
mod tests;
