//! A cluster of complete speakers on a virtual segment with a virtual clock: encrypted gossip, election and ARP.
//!
//! Only the clock and the network are simulated, and the seed determines the whole run.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::{Duration, Instant};

use speaker_core::Mac;
use speaker_core::membership::Liveness;
use speaker_core::membership::message::Incarnation;

use crate::answers::Answers;
use crate::link::{Link, Random};
use crate::queue::{Moment, Queue};
use crate::traffic::Traffic;

mod faults;
mod later_release;
mod scenarios;
mod site;
mod speaker;

pub(crate) use scenarios::{Outcome, Scenario};

use site::Site;
use speaker::{Effect, Speaker};

/// The size of the IPv4 and UDP headers, in bytes.
const HEADERS: usize = 28;
/// An upper bound on the time until all members know each other.
const LONGEST_START: Duration = Duration::from_secs(60);

/// The parameters of a run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Setup {
    pub(crate) nodes: usize,
    pub(crate) link: Link,
    pub(crate) seed: u64,
    /// Every second node sends datagrams as a later release might.
    pub(crate) mixed: bool,
}

impl Setup {
    /// A network without faults.
    pub(crate) fn new(nodes: usize, seed: u64) -> Self {
        Self { nodes, link: Link::default(), seed, mixed: false }
    }

    /// Drops this percentage of datagrams and frames, independently.
    pub(crate) fn losing(mut self, percent: u64) -> Self {
        self.link.loss_permille = percent * 10;
        self
    }
}

/// A node and how it is connected.
#[derive(Default)]
struct Station {
    /// `None` while it is killed.
    speaker: Option<Speaker>,
    incarnation: Incarnation,
    /// Its side of a partition.
    side: u8,
    /// Nothing that it sends arrives.
    drops_outbound: bool,
    /// Its gossip port is blocked; only frames pass.
    closed: bool,
    /// A fault was injected into it, so it may lose addresses.
    faulty: bool,
    /// The time of its next timeout.
    wake: Option<Moment>,
}

enum Event {
    Datagram { from: usize, to: usize, bytes: Vec<u8> },
    Frame { to: usize, bytes: Rc<[u8]> },
    Wake(usize),
}

/// The cluster.
pub(crate) struct Cluster {
    epoch: Instant,
    pub(crate) now: Moment,
    setup: Setup,
    random: Random,
    queue: Queue<Event>,
    site: Site,
    stations: Vec<Station>,
    pub(crate) answers: Answers,
    pub(crate) traffic: Traffic,
    /// The number of addresses that healthy nodes released.
    pub(crate) moved: usize,
    /// The number of healthy nodes that were declared dead and stepped down.
    pub(crate) stepped_down: usize,
}

impl Cluster {
    /// Starts the speakers within a second on a lossless network, and waits until they know each other.
    pub(crate) fn new(setup: Setup) -> Self {
        let mut cluster = Self::empty(Setup { link: Link::default(), ..setup });
        cluster.site.is_starting = true;
        cluster.start_all();
        cluster.settle();
        cluster.site.is_starting = false;
        cluster.setup = setup;
        for node in 0..setup.nodes {
            let now = cluster.instant();
            cluster.act(node, |speaker, site| speaker.drain(site, now));
        }
        cluster.run_for(Duration::from_secs(2));
        cluster.measure();
        cluster
    }

    /// Like [`Cluster::new`], but with faults from the start and without waiting for the members to meet.
    pub(crate) fn with(setup: Setup, scenario: impl FnOnce(&mut Self)) -> Self {
        let mut cluster = Self::empty(setup);
        scenario(&mut cluster);
        cluster.start_all();
        cluster.run_for(Duration::from_secs(10));
        cluster.measure();
        cluster
    }

    /// Installs speakers without preemption in a cluster that has Services. Each starts `gap` after the one before. The
    /// API server shows only the started ones, and the others learn of each one `lag` after its start.
    pub(crate) fn install(setup: Setup, gap: Duration, lag: Duration, preferred: Option<usize>) -> Self {
        let mut cluster = Self::empty(setup);
        let all = std::mem::take(&mut cluster.site.speakers);
        cluster.site.make_first_install();
        if let Some(node) = preferred {
            cluster.site.prefer(node);
        }
        for node in 0..setup.nodes {
            cluster.start(node);
            cluster.run_for(lag);
            cluster.site.speakers.endpoints = all.endpoints[..=node].into();
            cluster.site.speakers.published = all.published.clone().into_iter().take(node + 1).collect();
            let now = cluster.instant();
            (0..=node).for_each(|node| cluster.act(node, |speaker, site| speaker.handle_site(site, now)));
            cluster.run_for(gap.saturating_sub(lag));
        }
        cluster
    }

    /// Lets all speakers read the present owners in the Service's condition.
    pub(crate) fn report_owners(&mut self) {
        let owners = Vec::from_iter((0..self.answers.count()).map(|address| self.answers.by(address)[0]));
        self.site.report_owners(&owners);
        let now = self.instant();
        for node in 0..self.setup.nodes {
            self.act(node, |speaker, site| speaker.handle_site(site, now));
        }
    }

    /// The number of addresses that a node reports without answering for them, or the reverse.
    pub(crate) fn misreported(&self) -> usize {
        self.stations.iter().filter_map(|it| it.speaker.as_ref()).map(Speaker::misreported).sum()
    }

    fn empty(setup: Setup) -> Self {
        let addresses = (2 * setup.nodes).max(64);
        Self {
            epoch: epoch(),
            now: 0,
            setup,
            random: Random(setup.seed),
            queue: Queue::new(),
            site: Site::of(setup.nodes, addresses),
            stations: (0..setup.nodes).map(|_| Station::default()).collect(),
            answers: Answers::new(addresses),
            traffic: Traffic::since(0, setup.nodes),
            moved: 0,
            stepped_down: 0,
        }
    }

    fn start_all(&mut self) {
        for node in 0..self.setup.nodes {
            self.start(node);
            self.run_for(Duration::from_secs(1) / u32::try_from(self.setup.nodes).expect("few nodes"));
        }
    }

    /// Measures from now on.
    fn measure(&mut self) {
        self.answers.reset(self.now);
        self.traffic = Traffic::since(self.now, self.setup.nodes);
        (self.moved, self.stepped_down) = (0, 0);
    }

    /// Runs until all members know each other.
    fn settle(&mut self) {
        let begun = self.now;
        while !self.is_settled() {
            assert!(self.now - begun < nanos(LONGEST_START), "seed {}: membership does not converge", self.setup.seed);
            self.run_for(Duration::from_millis(250));
        }
    }

    /// Whether every member considers every other one alive.
    pub(crate) fn is_settled(&self) -> bool {
        let alive = Liveness::Alive { cut: BTreeSet::new() };
        let mut speakers = self.stations.iter().filter_map(|station| station.speaker.as_ref());
        speakers.all(|speaker| {
            let members = speaker.snapshot().members;
            members.len() == self.setup.nodes - 1 && members.values().all(|member| member.liveness == alive)
        })
    }

    /// Advances the virtual clock.
    pub(crate) fn run_for(&mut self, time: Duration) {
        let end = self.now + nanos(time);
        while let Some((at, event)) = self.queue.pop(end) {
            self.now = at;
            let now = self.instant();
            match event {
                Event::Datagram { from, to, mut bytes } => {
                    let datagram = (site::address(from), bytes.as_mut_slice());
                    self.act(to, |speaker, site| speaker.handle_datagram(site, datagram, now));
                }
                Event::Frame { to, bytes } => self.act(to, |speaker, site| speaker.handle_frame(site, &bytes, now)),
                Event::Wake(node) if self.stations[node].wake == Some(at) => {
                    self.stations[node].wake = None;
                    self.act(node, |speaker, site| speaker.handle_timeout(site, now));
                }
                Event::Wake(_) => {}
            }
        }
        self.now = end;
    }

    fn instant(&self) -> Instant {
        self.epoch + Duration::from_nanos(self.now)
    }

    fn start(&mut self, node: usize) {
        // Seconds since 1970, as in the membership driver.
        let incarnation = Incarnation(1_700_000_000 + self.now / 1_000_000_000)
            .max(Incarnation(self.stations[node].incarnation.0 + 1));
        let speaker = Speaker::start(&self.site, (node, incarnation, self.random.draw()), self.instant());
        self.stations[node].speaker = Some(speaker);
        self.act(node, |_, _| ());
    }

    /// Calls a speaker, carries out its effects and schedules its next timeout.
    fn act(&mut self, node: usize, call: impl FnOnce(&mut Speaker, &Site)) {
        let Some(speaker) = &mut self.stations[node].speaker else { return };
        call(speaker, &self.site);
        let effects = speaker.take_effects();
        let due = speaker.poll_timeout().map(|due| nanos(due.saturating_duration_since(self.epoch)).max(self.now));
        for effect in effects {
            match effect {
                Effect::Datagram(to, bytes) => self.send(node, to, bytes),
                Effect::Frame(frame) => self.broadcast(node, frame.as_bytes()),
                Effect::Answers(address, answers) => {
                    let address = site::service(address).expect("it is a Service address");
                    let changed = self.answers.set(address, node, answers, self.now);
                    self.moved += usize::from(changed && !answers && !self.stations[node].faulty);
                }
                Effect::SteppedDown => self.stepped_down += usize::from(!self.stations[node].faulty),
            }
        }
        if let Some(due) = due.filter(|due| self.stations[node].wake.is_none_or(|wake| *due < wake)) {
            self.stations[node].wake = Some(due);
            self.queue.push(due, Event::Wake(node));
        }
    }

    fn send(&mut self, from: usize, to: SocketAddr, mut bytes: Vec<u8>) {
        if self.setup.mixed && from.is_multiple_of(2) {
            bytes = later_release::rewrite(bytes);
        }
        self.traffic.sent(from, bytes.len() + HEADERS, self.now);
        let Some(to) = site::node(to).filter(|to| *to < self.stations.len()) else { return };
        if self.stations[from].closed || self.stations[to].closed {
            return;
        }
        if let Some(at) = self.arrival(from, to) {
            self.queue.push(at, Event::Datagram { from, to, bytes });
        }
    }

    fn broadcast(&mut self, from: usize, frame: &[u8]) {
        let bytes: Rc<[u8]> = frame.into();
        let destination = frame.first_chunk().map_or(Mac::BROADCAST, |bytes| Mac(*bytes));
        for to in (0..self.stations.len()).filter(|to| *to != from) {
            if destination != Mac::BROADCAST && destination != site::mac(to) {
                continue;
            }
            if let Some(at) = self.arrival(from, to) {
                self.queue.push(at, Event::Frame { to, bytes: Rc::clone(&bytes) });
            }
        }
    }

    /// The arrival time of a packet that is sent now; `None` if it is lost.
    fn arrival(&mut self, from: usize, to: usize) -> Option<Moment> {
        let (sender, receiver) = (&self.stations[from], &self.stations[to]);
        if sender.side != receiver.side || sender.drops_outbound || receiver.speaker.is_none() {
            return None;
        }
        self.setup.link.carry((from, to), self.now, &mut self.random).map(|delay| self.now + delay)
    }
}

fn nanos(time: Duration) -> Moment {
    u64::try_from(time.as_nanos()).expect("no run lasts 500 years")
}

/// The origin of the virtual clock. Only differences from it matter.
#[expect(clippy::disallowed_methods, reason = "an Instant cannot be made without the clock")]
fn epoch() -> Instant {
    Instant::now()
}
