//! A cluster of real detectors on a virtual network with a virtual clock. The seed determines the whole run.
//!
//! `link` models loss and delay, `gossip` spreads records, `answers` tracks the owners of addresses, and `report`
//! collects the measurements.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use speaker_core::membership::detector::{Detector, Output, State, Timing};
use speaker_core::membership::message::{Incarnation, Message, NodeId, SegmentId};
use speaker_core::membership::roster::{Admission, Roster, RosterEntry};

use crate::answers::Answers;
use crate::link::{Link, Random};
use crate::queue::Queue;
use crate::ranking::{ADDRESSES, Ranking};
use crate::report::Report;

mod gossip;
mod inject;

/// The one segment.
pub(crate) const SEGMENT: SegmentId = SegmentId(1);
/// An event that is never due.
const NEVER: u64 = u64::MAX;

/// The parameters of a run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Setup {
    pub(crate) nodes: usize,
    pub(crate) timing: Timing,
    pub(crate) link: Link,
    pub(crate) seed: u64,
}

impl Setup {
    /// A lossless network with the default timing.
    pub(crate) fn new(nodes: usize, seed: u64) -> Self {
        Self { nodes, timing: Timing::DEFAULT, link: Link::default(), seed }
    }

    /// Drops this percentage of datagrams, independently.
    pub(crate) fn losing(mut self, percent: u64) -> Self {
        self.link.loss_permille = percent * 10;
        self
    }
}

/// A node and how it is connected.
pub(crate) struct Station {
    pub(crate) id: NodeId,
    /// `None` while it is killed.
    detector: Option<Detector>,
    /// When it was stopped. A stopped node handles nothing.
    stopped: Option<u64>,
    /// Its side of a partition.
    group: usize,
    /// Whether its inbound and outbound datagrams are dropped.
    drops_inbound: bool,
    drops_outbound: bool,
    /// A fault was injected into it, so it may be declared dead.
    faulty: bool,
    incarnation: Incarnation,
    roster: Roster,
    scheduled: u64,
    /// Whether it is in a hold-down, which never ends in this simulation.
    pub(crate) held: bool,
    /// The hold-downs of other nodes, as this one knows them.
    pub(crate) knows_held: Vec<bool>,
}

enum Event {
    Arrival { to: usize, from: usize, incarnation: Incarnation, message: Message },
    Timer(usize),
    Gossip { to: usize, about: usize },
}

/// The cluster.
pub(crate) struct World {
    epoch: Instant,
    pub(crate) now: u64,
    setup: Setup,
    random: Random,
    queue: Queue<Event>,
    pub(crate) stations: Vec<Station>,
    by_id: BTreeMap<NodeId, usize>,
    /// Each node's record; the flag is its hold-down.
    records: Vec<(RosterEntry, bool)>,
    ranking: Ranking,
    pub(crate) answers: Answers,
    pub(crate) report: Report,
}

impl World {
    /// A cluster whose nodes know each other's records and have run for two seconds.
    pub(crate) fn new(setup: Setup) -> Self {
        let mut world = Self::empty(setup);
        let segments: BTreeMap<_, _> = [(SEGMENT, Admission::Confirmed)].into();
        for record in &mut world.records {
            record.0 = RosterEntry { incarnation: Incarnation(1), leaving: false, segments: segments.clone() };
        }
        let ids: Vec<NodeId> = world.stations.iter().map(|station| station.id).collect();
        let members: BTreeMap<_, _> =
            ids.iter().zip(&world.records).map(|(id, record)| (*id, record.0.clone())).collect();
        for station in &mut world.stations {
            station.roster.members.clone_from(&members);
        }
        world.begin();
        world
    }

    /// A cluster whose nodes start now and have yet to learn of each other.
    pub(crate) fn cold(setup: Setup) -> Self {
        let mut world = Self::empty(setup);
        let segments: BTreeMap<_, _> = [(SEGMENT, Admission::Unconfirmed)].into();
        for node in 0..setup.nodes {
            world.records[node].0 =
                RosterEntry { incarnation: Incarnation(1), leaving: false, segments: segments.clone() };
            world.start(node, Incarnation(1));
            world.spread_record(node);
        }
        world
    }

    /// Like [`World::new`], but injects faults before the nodes start.
    pub(crate) fn with(setup: Setup, scenario: impl FnOnce(&mut Self)) -> Self {
        let mut world = Self::empty(setup);
        scenario(&mut world);
        let segments: BTreeMap<_, _> = [(SEGMENT, Admission::Unconfirmed)].into();
        for record in &mut world.records {
            record.0 = RosterEntry { incarnation: Incarnation(1), leaving: false, segments: segments.clone() };
        }
        let members: BTreeMap<_, _> =
            world.stations.iter().zip(&world.records).map(|(station, record)| (station.id, record.0.clone())).collect();
        for station in &mut world.stations {
            station.roster.members.clone_from(&members);
        }
        world.begin();
        world
    }

    fn begin(&mut self) {
        for node in 0..self.setup.nodes {
            self.start(node, Incarnation(1));
        }
        self.run_for(Duration::from_secs(2));
        self.report.reset(self.now, self.setup.nodes);
        self.answers.reset(self.now);
    }

    fn empty(setup: Setup) -> Self {
        let mut random = Random(setup.seed);
        let ids: Vec<NodeId> = (0..setup.nodes).map(|_| NodeId(random.draw())).collect();
        let stations = ids.iter().map(|id| Station {
            id: *id,
            detector: None,
            stopped: None,
            group: 0,
            drops_inbound: false,
            drops_outbound: false,
            faulty: false,
            incarnation: Incarnation(1),
            roster: Roster { segments: [SEGMENT].into(), ..Roster::default() },
            scheduled: NEVER,
            held: false,
            knows_held: vec![false; setup.nodes],
        });
        Self {
            epoch: epoch(),
            now: 0,
            setup,
            random,
            queue: Queue::new(),
            stations: stations.collect(),
            by_id: ids.iter().copied().enumerate().map(|(node, id)| (id, node)).collect(),
            records: vec![(RosterEntry::default(), false); setup.nodes],
            ranking: Ranking::of(&ids),
            answers: Answers::new(ADDRESSES),
            report: Report::new(setup.nodes),
        }
    }

    fn instant(&self) -> Instant {
        self.epoch + Duration::from_nanos(self.now)
    }

    /// Advances the virtual clock.
    pub(crate) fn run_for(&mut self, time: Duration) {
        let end = self.now + nanos(time);
        while let Some((at, event)) = self.queue.pop(end) {
            self.now = at;
            match event {
                Event::Arrival { to, from, incarnation, message } => self.arrive(to, (from, incarnation), &message),
                Event::Timer(node) => self.wake(node, at),
                Event::Gossip { to, about } => self.receive_record(to, about),
            }
        }
        self.now = end;
        self.report.until = end;
    }

    fn start(&mut self, node: usize, incarnation: Incarnation) {
        let station = &mut self.stations[node];
        station.incarnation = incarnation;
        station.stopped = None;
        station.scheduled = NEVER;
        station.detector = Some(Detector::new(station.id, incarnation, self.setup.timing, self.setup.seed));
        self.apply_roster(node);
    }

    fn apply_roster(&mut self, node: usize) {
        let now = self.instant();
        let station = &mut self.stations[node];
        if let Some(detector) = &mut station.detector {
            detector.handle_members(&station.roster, now);
        }
        self.drain(node);
    }

    fn arrive(&mut self, to: usize, from: (usize, Incarnation), message: &Message) {
        let (now, id) = (self.instant(), self.stations[from.0].id);
        let station = &mut self.stations[to];
        // A stopped node discards its queued datagrams when it wakes.
        if station.stopped.is_some() {
            return;
        }
        let Some(detector) = &mut station.detector else { return };
        detector.handle_message(id, from.1, message, now);
        self.drain(to);
    }

    fn wake(&mut self, node: usize, at: u64) {
        let now = self.instant();
        let station = &mut self.stations[node];
        if station.scheduled != at || station.stopped.is_some() {
            return;
        }
        station.scheduled = NEVER;
        let Some(detector) = &mut station.detector else { return };
        if detector.poll_timeout().is_some_and(|due| due <= now) {
            detector.handle_timeout(now);
            assert!(detector.poll_timeout().is_none_or(|due| due > now), "node {node} would spin");
        }
        self.drain(node);
    }

    /// Carries out a detector's outputs and schedules its next timeout.
    fn drain(&mut self, node: usize) {
        let mut changed = false;
        while let Some(output) = self.stations[node].detector.as_mut().and_then(Detector::poll_output) {
            match output {
                Output::Send { to, message, .. } => self.send(node, to, message),
                Output::StateChanged { node: about, state, .. } => {
                    changed = true;
                    self.state_changed(node, about, state);
                }
                Output::DeclaredDead { .. } => {
                    changed = true;
                    self.declared_dead(node);
                }
                Output::Returning(_) => {}
                Output::Silenced(_) | Output::Isolated(_) | Output::Readmitted { .. } => {
                    changed = true;
                    self.publish(node);
                }
                Output::Overrun(dropped) => panic!("node {node} dropped {dropped} messages"),
            }
        }
        if changed {
            self.refresh(node);
        }
        let due = self.stations[node].detector.as_ref().and_then(Detector::poll_timeout);
        let Some(due) = due.map(|due| nanos(due.saturating_duration_since(self.epoch))) else { return };
        let due = due.max(self.now);
        if due < self.stations[node].scheduled {
            self.stations[node].scheduled = due;
            self.queue.push(due, Event::Timer(node));
        }
    }

    fn send(&mut self, from: usize, to: NodeId, message: Message) {
        self.report.traffic.sent(from, 0, self.now);
        let Some(to) = self.by_id.get(&to).copied() else { return };
        let (sender, receiver) = (&self.stations[from], &self.stations[to]);
        if sender.group != receiver.group || sender.drops_outbound || receiver.drops_inbound {
            return;
        }
        let incarnation = sender.detector.as_ref().map_or(sender.incarnation, Detector::incarnation);
        if let Some(delay) = self.setup.link.carry((from, to), self.now, &mut self.random) {
            self.queue.push(self.now + delay, Event::Arrival { to, from, incarnation, message });
        }
    }

    fn state_changed(&mut self, by: usize, about: NodeId, state: State) {
        let Some(about) = self.by_id.get(&about).copied() else { return };
        match state {
            State::Dead { .. } => {
                self.report.dead(by, about, self.now);
                let is_unexpected = self.is_healthy(about)
                    && self.is_healthy(by)
                    && self.stations[by].group == self.stations[about].group;
                if is_unexpected && !self.stations[about].held {
                    self.report.false_deaths += 1;
                }
            }
            State::Suspect => self.report.suspicions += 1,
            State::Lost if self.is_healthy(by) => self.report.lost += 1,
            State::Unreachable | State::Alive | State::Lost => {}
        }
    }

    fn declared_dead(&mut self, node: usize) {
        if self.is_healthy(node) {
            self.report.declared_dead_healthy += 1;
            self.report.moved += self.answers.held_by(node);
        }
        self.stations[node].held = true;
        self.publish(node);
    }

    /// Whether the node runs and has no injected fault.
    pub(crate) fn is_healthy(&self, node: usize) -> bool {
        let station = &self.stations[node];
        station.detector.is_some()
            && station.stopped.is_none()
            && !station.faulty
            && !station.drops_inbound
            && !station.drops_outbound
    }

    /// Whether a node may answer for addresses.
    pub(crate) fn is_answering(&self, node: usize) -> bool {
        let station = &self.stations[node];
        let admitted = station.detector.as_ref().is_some_and(|detector| detector.admission(SEGMENT).is_some());
        admitted && station.stopped.is_none() && !station.held
    }

    /// The state of node `of` as node `at` sees it.
    pub(crate) fn state(&self, of: usize, at: usize) -> Option<State> {
        self.stations[at].detector.as_ref()?.state(SEGMENT, self.stations[of].id)
    }

    fn refresh(&mut self, node: usize) {
        let stations = &self.stations;
        let candidates: Vec<bool> = if self.is_answering(node) {
            let of = |other: usize| {
                other == node
                    || match self.state(other, node) {
                        Some(State::Unreachable | State::Alive | State::Suspect) => !stations[node].knows_held[other],
                        Some(State::Lost | State::Dead { .. }) | None => false,
                    }
            };
            (0..stations.len()).map(of).collect()
        } else {
            Vec::new()
        };
        let healthy: Vec<bool> = (0..stations.len()).map(|other| self.is_healthy(other)).collect();
        self.report.moved += self.ranking.elect((node, &candidates), &mut self.answers, &healthy, self.now);
    }
}

pub(crate) fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).expect("no run lasts 500 years")
}

/// The origin of the virtual clock. Only differences from it matter.
#[expect(clippy::disallowed_methods, reason = "an Instant cannot be made without the clock")]
fn epoch() -> Instant {
    Instant::now()
}
