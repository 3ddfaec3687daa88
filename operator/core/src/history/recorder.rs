//! Turns the differences between observations into entries.
//!
//! The states that last are in the history itself, so a new leader continues them. It takes all else from the Services'
//! conditions, so a Service without an outage or a move costs no write.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};

use super::observation::{Commit, NodeState, Observation, Routes, Service};
use super::{Entry, History, Kind, PODS_STAY_LISTED};
use crate::address::ServiceKey;
use crate::stack::input::excerpts;
use crate::text::{listed, named};

/// A Service must work for this long before a failure is an outage, and before a further one is another outage. The reports
/// about a starting or a returning pod arrive in any order.
const SETTLED: SignedDuration = SignedDuration::from_secs(5);
/// A shorter time between two leaders is an orderly handover. The last renewal of the Lease precedes it by up to 2 s.
const LEAST_UNKNOWN: SignedDuration = SignedDuration::from_secs(8);
/// A killed leader may not have stored what began this long before its last renewal of the Lease.
const MAY_BE_UNSTORED: SignedDuration = SignedDuration::from_secs(10);
/// The time that Kubernetes may need to notice a dead node.
const NOT_READY: SignedDuration = SignedDuration::from_secs(50);
const MAX_MESSAGE_CHARS: usize = 240;
/// A move of more addresses gets several entries, so that none is larger than 4 kB.
const ADDRESSES_PER_MOVE: usize = 100;

/// An entry that has just started or ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// It was added, or has been opened again.
    Started(Entry),
    /// It has got its end.
    Ended(Entry),
    /// It has ended because its Service or node is gone.
    Removed(Entry),
    /// It has got a better description.
    Revised(Entry),
}

/// Records the history for one term of a leader.
#[derive(Debug, Default)]
pub struct Recorder {
    /// The last sign of life of the previous leader, until the first observation.
    unwatched_since: Option<Timestamp>,
    /// The nodes that have been up in this term.
    nodes: BTreeSet<Arc<str>>,
    services: BTreeMap<ServiceKey, Known>,
}

#[derive(Debug, Default)]
struct Known {
    /// `None` until the Service has worked.
    working_since: Option<Timestamp>,
    /// Its present outage has been recorded. The history may have dropped that entry since.
    is_failing: bool,
    owners: Vec<(IpAddr, Arc<str>)>,
}

/// The addresses that have moved between two nodes, with their Services.
type Moves = BTreeMap<[Arc<str>; 2], BTreeMap<IpAddr, BTreeSet<String>>>;

impl Recorder {
    /// `unwatched_since` is the last renewal of the Lease by the previous leader, if there was one.
    #[must_use]
    pub fn new(unwatched_since: Option<Timestamp>) -> Self {
        Self { unwatched_since, ..Self::default() }
    }

    /// Records what has changed about the nodes and the Services.
    pub fn observe(&mut self, history: &mut History, seen: &Observation, now: Timestamp) -> Vec<Change> {
        let mut log = Log { history, now, changes: Vec::new() };
        let unwatched_since = self.unwatched_since.take();
        if let Some(since) = unwatched_since.filter(|since| now.duration_since(*since) >= LEAST_UNKNOWN) {
            let message = "no operator was watching, so what follows may have begun or ended earlier";
            log.add(Entry { end: Some(now), ..Entry::new(since, Kind::Unknown, "", "", message) });
        }

        self.observe_nodes(&mut log, seen, unwatched_since.is_some());
        self.observe_services(&mut log, seen, unwatched_since);
        log.finish()
    }

    /// Records a configuration that has become active, and a change that is held back.
    pub fn observe_commit(history: &mut History, commit: &Commit, now: Timestamp) -> Vec<Change> {
        let last = history.entries.iter().rev().find_map(|entry| entry.configuration);
        let mut log = Log { history, now, changes: Vec::new() };
        // Just after an upgrade, the stack's status is still that of the earlier release.
        let held = commit
            .held
            .iter()
            .map(|(revision, why)| Entry::new(now, Kind::Held, revision, &why.reason, excerpts::remove(&why.message)));
        log.set_lasting(Kind::Held, held.collect());

        if let Some(applied) = commit.applied.as_ref().filter(|applied| Some(applied.number) != last) {
            let (at, message) = (applied.at.unwrap_or(now), format!("configuration {} became active", applied.number));
            let entry = Entry::new(at, Kind::Applied, &applied.revision, "", message);
            log.add(Entry { end: Some(at), configuration: Some(applied.number), ..entry });
        }
        log.finish()
    }

    /// A node that is down when the recording begins may have been so for weeks, so its death gets no risks.
    fn observe_nodes(&mut self, log: &mut Log<'_>, seen: &Observation, follows_leader: bool) {
        let was_down = BTreeSet::from_iter(log.history.lasting(Kind::NodeDown).into_keys().map(str::to_owned));
        let (now, mut down, mut drained, mut with_listed_pods) = (log.now, Vec::new(), Vec::new(), Vec::new());
        let mut risks = Vec::new();
        self.nodes.retain(|name| seen.nodes.contains_key(name));
        for (name, node) in &seen.nodes {
            if node.is_draining && node.state == NodeState::Up {
                drained.push(Entry::new(now, Kind::Drain, name, "", "it was drained, or its speaker was stopping"));
            }

            let is_new = !was_down.contains(&**name);
            let (reason, message) = match node.state {
                NodeState::Up => {
                    self.nodes.insert(Arc::clone(name));
                    continue;
                }
                // The first speaker of a node reports before its pod is ready.
                NodeState::SpeakerNotReady if is_new && !self.nodes.contains(name) => continue,
                NodeState::SpeakerNotReady => ("SpeakerNotReady", "its speaker was not ready"),
                NodeState::DeclaredDead => ("DeclaredDead", "the other speakers declared its speaker dead"),
                NodeState::NodeNotReady => (NODE_NOT_READY, "the Node was down"),
            };
            down.push(Entry::new(now, Kind::NodeDown, name, reason, message));

            // The last report of a drained node says so. It had no traffic to lose.
            if node.is_draining {
                continue;
            }
            let has_just_died = is_new && (follows_leader || self.nodes.contains(name));
            if node.state == NodeState::DeclaredDead && !seen.avoids_dead_pods {
                let message =
                    "if the node died, its pods still got connections, because Kubernetes listed them as ready";
                with_listed_pods.push(Entry::new(now, Kind::AtRisk, name, PODS_STAY_LISTED, message));
            }
            if has_just_died && node.state != NodeState::SpeakerNotReady && !seen.outbids_dead_routes {
                risks.extend(node.routes.as_ref().map(|routes| routes_stay(name, routes, now)));
            }
            if has_just_died && node.state == NodeState::NodeNotReady {
                let message =
                    "only Kubernetes noticed the failure, so connections may have gone to the dead node before";
                risks.push(Entry {
                    end: Some(now),
                    ..Entry::new(now - NOT_READY, Kind::AtRisk, name, "NoticedLate", message)
                });
            }
        }

        log.mark_removed(Kind::NodeDown, |name| seen.nodes.contains_key(name));
        log.set_lasting(Kind::Drain, drained);
        log.set_lasting(Kind::NodeDown, down);
        log.set_lasting(Kind::AtRisk, with_listed_pods);
        risks.into_iter().for_each(|risk| log.add(risk));
    }

    fn observe_services(&mut self, log: &mut Log<'_>, seen: &Observation, unwatched_since: Option<Timestamp>) {
        let (now, mut outages, mut moves) = (log.now, Vec::new(), Moves::new());
        let lasting = log.history.lasting(Kind::Outage);
        self.services.retain(|key, _| seen.services.contains_key(key));
        for (key, service) in &seen.services {
            let stored = || Known::from_conditions(service, unwatched_since);
            let known = self.services.entry(key.clone()).or_insert_with(stored);
            known.follow_owners(key, service, &mut moves);

            let Some(failure) = &service.failure else {
                known.is_failing = false;
                known.working_since = known.working_since.or(service.announced_at.map(|_| now));
                continue;
            };
            let subject = key.to_string();
            let is_lasting = lasting.contains_key(&*subject);
            if known.is_failing && !is_lasting {
                continue;
            }
            if is_lasting || known.working_since.is_some_and(|since| since + SETTLED <= now) {
                (known.working_since, known.is_failing) = (Some(Timestamp::UNIX_EPOCH), true);
                outages.push(Entry::new(now, Kind::Outage, &subject, &failure.reason, &failure.message));
            } else {
                known.working_since = None;
            }
        }

        for (nodes, addresses) in moves {
            for chunk in Vec::from_iter(addresses).chunks(ADDRESSES_PER_MOVE) {
                log.add(moved(seen, &nodes, chunk, now));
            }
        }
        log.mark_removed(Kind::Outage, |name| name.parse().is_ok_and(|key| seen.services.contains_key(&key)));
        log.set_lasting(Kind::Outage, outages);
    }
}

impl Known {
    /// The previous leader may have died between the write of a failed condition and that of the history. A condition
    /// that failed well after the allocation shows that the Service had worked.
    fn from_conditions(service: &Service, unwatched_since: Option<Timestamp>) -> Self {
        let mut working_since = service.announced_at;
        if let Some(failed_at) = service.failure.as_ref().and_then(|failure| failure.since)
            && unwatched_since.is_some_and(|since| since - MAY_BE_UNSTORED <= failed_at)
            && service.allocated_at.is_some_and(|allocated_at| allocated_at + SETTLED <= failed_at)
        {
            working_since = working_since.or(service.allocated_at);
        }

        let owners = service.owners.iter().filter_map(|owner| Some((owner.address, owner.stored.clone()?)));
        Self { working_since, is_failing: false, owners: owners.collect() }
    }

    /// An address keeps its last owner while it has none or two, as it does during a handover.
    fn follow_owners(&mut self, key: &ServiceKey, service: &Service, moves: &mut Moves) {
        self.owners.retain(|(address, _)| service.owners.iter().any(|owner| owner.address == *address));
        for owner in &service.owners {
            let Some(node) = &owner.reported else { continue };
            match self.owners.iter_mut().find(|(address, _)| *address == owner.address) {
                Some((_, last)) if last != node => {
                    let nodes = [std::mem::replace(last, Arc::clone(node)), Arc::clone(node)];
                    moves.entry(nodes).or_default().entry(owner.address).or_default().insert(key.to_string());
                }
                Some(_) => {}
                None => self.owners.push((owner.address, Arc::clone(node))),
            }
        }
    }
}

fn moved(
    seen: &Observation,
    [from, to]: &[Arc<str>; 2],
    moved: &[(IpAddr, BTreeSet<String>)],
    now: Timestamp,
) -> Entry {
    let (reason, cause) = match seen.nodes.get(from) {
        None => ("NodeRemoved", format!(", because {from} was removed")),
        Some(node) if node.state != NodeState::Up => ("NodeDown", format!(", because {from} or its speaker was down")),
        Some(node) if node.is_draining => ("Drained", format!(", because {from} was drained or its speaker stopped")),
        Some(node) if node.cannot_forward => ("NotForwarding", format!(", because {from} could not forward")),
        Some(_) => ("Elected", String::new()),
    };
    let addresses = Vec::from_iter(moved.iter().map(|(address, _)| *address));
    let services = Vec::from_iter(BTreeSet::from_iter(moved.iter().flat_map(|(_, services)| services).cloned()));
    let (subject, what) = match &services[..] {
        [only] => (only.as_str(), listed(&Vec::from_iter(addresses.iter().map(IpAddr::to_string)))),
        _ => ("", listed(&services)),
    };
    Entry {
        end: Some(now),
        addresses: crds::address_list::format(&addresses),
        nodes: vec![from.to_string(), to.to_string()],
        ..Entry::new(now, Kind::Move, subject, reason, format!("from node {from} to node {to}{cause}: {what}"))
    }
}

fn routes_stay(node: &str, routes: &Routes, now: Timestamp) -> Entry {
    let message = format!(
        "if the node died, {} may have used its routes until the hold time of {} s ended; BFD would shorten that",
        named("peer", &routes.peers),
        routes.hold_seconds
    );
    Entry {
        end: Some(now + SignedDuration::from_secs(routes.hold_seconds.into())),
        addresses: routes.addresses.clone(),
        ..Entry::new(now, Kind::AtRisk, node, "RoutesStay", message)
    }
}

/// The reason that tells a dead node from a dead speaker. It replaces an earlier one.
const NODE_NOT_READY: &str = "NodeNotReady";

/// The edits of one observation.
struct Log<'a> {
    history: &'a mut History,
    now: Timestamp,
    changes: Vec<Change>,
}

impl Log<'_> {
    fn add(&mut self, mut entry: Entry) {
        if let Some((end, _)) = entry.message.char_indices().nth(MAX_MESSAGE_CHARS) {
            entry.message.replace_range(end.., "…");
        }
        self.changes.push(Change::Started(entry.clone()));
        self.history.entries.push(entry);
    }

    /// Ends the entries whose subject is gone, which is no recovery.
    fn mark_removed(&mut self, kind: Kind, exists: impl Fn(&str) -> bool) {
        let lasting = self.history.entries.iter_mut().filter(|entry| entry.kind == kind && entry.end.is_none());
        for entry in lasting.filter(|entry| !exists(&entry.subject)) {
            entry.end = Some(self.now);
            entry.message += "; it was then removed";
            self.changes.push(Change::Removed(entry.clone()));
        }
    }

    /// Makes these the only entries of their kind that last. One that lasts already keeps its start and its first cause.
    fn set_lasting(&mut self, kind: Kind, entries: Vec<Entry>) {
        let mut wanted = BTreeMap::from_iter(entries.into_iter().map(|entry| (entry.subject.clone(), entry)));
        for entry in self.history.entries.iter_mut().rev().filter(|entry| entry.kind == kind) {
            let may_resume = kind == Kind::Outage && entry.end.is_some_and(|end| self.now < end + SETTLED);
            if entry.end.is_some() && !may_resume {
                continue;
            }

            match wanted.remove(&entry.subject) {
                Some(_) if may_resume => {
                    entry.end = None;
                    self.changes.push(Change::Started(entry.clone()));
                }
                Some(latest) if latest.reason == NODE_NOT_READY && entry.reason != NODE_NOT_READY => {
                    (entry.reason, entry.message) = (latest.reason, latest.message);
                    self.changes.push(Change::Revised(entry.clone()));
                }
                None if !may_resume => {
                    entry.end = Some(self.now);
                    self.changes.push(Change::Ended(entry.clone()));
                }
                Some(_) | None => {}
            }
        }
        wanted.into_values().for_each(|entry| self.add(entry));
    }

    fn finish(self) -> Vec<Change> {
        if !self.changes.is_empty() {
            self.history.trim(self.now);
        }
        self.changes
    }
}
