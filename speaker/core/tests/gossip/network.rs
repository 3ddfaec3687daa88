//! A virtual network of gossiping speakers on virtual time, with loss, delay, partitions, crashes and stalls.
//!
//! The seed determines the whole run. Time passes only in [`Network::run_for`] and [`Network::run_until`].
//! Datagrams are not encrypted, but their size is counted as on the wire, with [`OVERHEAD`].

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use speaker_core::membership::gossip::{Change, ClusterId, Config, Gossip, Identity, Output, Seed};
use speaker_core::membership::message::{Incarnation, Message, NodeId};
use speaker_core::view::NodeName;

/// The overhead of IPv4, UDP and encryption: version, key, nonce, sender, counter, tag.
pub(crate) const OVERHEAD: u64 = 28 + 90;
/// The usual one-way delay, in microseconds.
const DELAY: std::ops::Range<u64> = 150..350;
/// One in this many datagrams is delayed by another [`SPIKE`].
const SPIKES: u32 = 500;
const SPIKE: Duration = Duration::from_millis(20);

/// The number of a speaker, in the order in which they started.
pub(crate) type Number = usize;

/// The speakers and the network between them.
pub(crate) struct Network {
    pub(crate) now: Instant,
    pub(crate) loss: f64,
    /// Two speakers that cannot reach each other.
    pub(crate) blocked: Option<(Number, Number)>,
    /// The cluster ID for speakers that start from now on.
    pub(crate) cluster: u32,
    pub(crate) speakers: Vec<Speaker>,
    pub(crate) sent: Traffic,
    /// The longest datagram so far, in bytes before encryption.
    pub(crate) longest: usize,
    /// The changes that each speaker has reported since this was last cleared.
    pub(crate) changes: Vec<(Instant, Number, NodeId, Change)>,
    pub(crate) new_incarnations: Vec<(Number, Incarnation)>,
    /// The drops that each speaker has reported.
    pub(crate) dropped: Vec<(Number, speaker_core::membership::gossip::DropReason)>,
    config: Config,
    random: SmallRng,
    events: BinaryHeap<Reverse<(Instant, u64, Event)>>,
    count: u64,
}

/// Totals of sent traffic.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Traffic {
    pub(crate) packets: u64,
    pub(crate) bytes: u64,
}

/// A speaker and its connection to the network.
pub(crate) struct Speaker {
    pub(crate) gossip: Gossip,
    pub(crate) state: State,
    /// Its side of a partition.
    pub(crate) side: u8,
    wake: Option<Instant>,
}

/// The state of a speaker's process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    Running,
    /// The process is stopped and handles no datagrams.
    Stalled,
    Dead,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Wake(Number),
    Arrive { from: Number, to: Number, records: bool, bytes: Box<[u8]> },
}

impl Network {
    pub(crate) fn new(config: Config, loss: f64, seed: u64) -> Self {
        Self {
            now: epoch(),
            loss,
            blocked: None,
            cluster: 7,
            speakers: Vec::new(),
            sent: Traffic::default(),
            longest: 0,
            changes: Vec::new(),
            new_incarnations: Vec::new(),
            dropped: Vec::new(),
            config,
            random: SmallRng::seed_from_u64(seed),
            events: BinaryHeap::new(),
            count: 0,
        }
    }

    /// Starts `count` speakers within a second, with records of `record` bytes, and runs until all know each other.
    pub(crate) fn settled(count: usize, record: usize, (config, loss, seed): (Config, f64, u64)) -> Self {
        let mut network = Self::new(config, 0.0, seed);
        for number in 0..count {
            network.start(Incarnation(1), record, count);
            network.run_for(Duration::from_micros(1_000_000 / count as u64));
            assert_eq!(number + 1, network.speakers.len());
        }
        let all = network.run_until(Duration::from_secs(60), Network::is_complete);
        assert!(all.is_some(), "not complete within a minute: {}", network.missing_members());
        network.run_for(Duration::from_secs(30));
        network.loss = loss;
        network.sent = Traffic::default();
        network.changes.clear();
        network
    }

    /// Starts a speaker whose seeds are the first `seeds` speakers.
    pub(crate) fn start(&mut self, incarnation: Incarnation, record: usize, seeds: usize) -> Number {
        let number = self.speakers.len();
        let own = Identity::new(id(number), incarnation, self.random.random(), address(number));
        self.place(number, own, record, seeds)
    }

    /// Kills the speaker and restarts it without any state.
    pub(crate) fn restart(&mut self, number: Number, incarnation: Incarnation, record: usize) {
        let own = Identity::new(id(number), incarnation, self.random.random(), address(number));
        self.place(number, own, record, self.speakers.len());
    }

    pub(crate) fn act(&mut self, number: Number, act: impl FnOnce(&mut Gossip, Instant)) {
        act(&mut self.speakers[number].gossip, self.now);
        self.drain(number);
    }

    pub(crate) fn run_for(&mut self, time: Duration) {
        self.run_until(time, |_| false);
    }

    /// Runs until the condition holds, checking every 10 ms. Returns the elapsed time, or `None` after `longest`.
    pub(crate) fn run_until(
        &mut self,
        longest: Duration,
        mut holds: impl FnMut(&mut Self) -> bool,
    ) -> Option<Duration> {
        let begun = self.now;
        let mut look = begun;
        loop {
            if look <= self.now {
                if holds(self) {
                    return Some(self.now - begun);
                }
                look = self.now + Duration::from_millis(10);
            }
            let stop = look.min(begun + longest);
            while let Some(Reverse((when, _, _))) = self.events.peek()
                && *when <= stop
            {
                self.step();
            }
            self.now = stop;
            if stop == begun + longest && !holds(self) {
                return None;
            }
        }
    }

    /// Whether every running speaker considers every other one up and has its current record.
    pub(crate) fn is_complete(&mut self) -> bool {
        self.missing_members() == 0
    }

    /// The number of members that are missing or outdated, summed over all speakers.
    pub(crate) fn missing_members(&self) -> usize {
        (0..self.speakers.len()).map(|number| self.missing_members_at(number)).sum()
    }

    /// The number of members that are missing or outdated at this speaker.
    pub(crate) fn missing_members_at(&self, number: Number) -> usize {
        if self.speakers[number].state != State::Running {
            return 0;
        }
        let others = self.speakers.iter().filter(|other| other.state == State::Running);
        let others = others.filter(|other| other.gossip.identity() != self.speakers[number].gossip.identity());
        others.filter(|other| !self.knows(number, other)).count()
    }

    /// Whether every running speaker has marked this one down or forgotten it.
    pub(crate) fn is_gone(&self, number: Number) -> bool {
        let running = self.speakers.iter().filter(|speaker| speaker.state == State::Running);
        running.map(|speaker| speaker.gossip.member(id(number))).all(|member| member.is_none_or(|it| !it.is_up()))
    }

    /// How often a running speaker has marked a running one down since `changes` was last cleared.
    pub(crate) fn false_downs(&self) -> usize {
        let gone = self.changes.iter().filter(|(_, at, _, change)| {
            self.speakers[*at].state == State::Running && matches!(change, Change::Down(_))
        });
        gone.filter(|(_, _, node, _)| {
            self.speakers.iter().any(|it| it.state == State::Running && it.gossip.identity().node() == *node)
        })
        .count()
    }

    fn knows(&self, number: Number, other: &Speaker) -> bool {
        let identity = other.gossip.identity();
        self.speakers[number].gossip.member(identity.node()).is_some_and(|member| {
            let record = member.record.as_ref();
            member.is_up()
                && member.identity == identity
                && record.is_some_and(|it| it.incarnation == identity.incarnation())
        })
    }

    fn place(&mut self, number: Number, own: Identity, record: usize, seeds: usize) -> Number {
        let mut gossip = Gossip::new(own, ClusterId(self.cluster), &self.config, self.random.random(), self.now);
        gossip.handle_own(bytes(record), 1, self.now);
        gossip.handle_seeds(&(0..seeds).map(seed).collect::<Vec<_>>(), self.now);
        let speaker = Speaker { gossip, state: State::Running, side: 0, wake: None };
        match self.speakers.get_mut(number) {
            Some(former) => *former = speaker,
            None => self.speakers.push(speaker),
        }
        self.drain(number);
        number
    }

    /// Sets the state of a speaker's process.
    pub(crate) fn set(&mut self, number: Number, state: State) {
        self.speakers[number].state = state;
        self.speakers[number].wake = None;
        if state == State::Running {
            self.act(number, |gossip, now| gossip.handle_timeout(now));
        }
    }

    fn step(&mut self) {
        let Some(Reverse((when, _, event))) = self.events.pop() else { return };
        self.now = when;
        let now = when;
        match event {
            Event::Wake(number) => {
                let speaker = &mut self.speakers[number];
                if speaker.wake == Some(when) && speaker.state == State::Running {
                    speaker.wake = None;
                    speaker.gossip.handle_timeout(now);
                    self.drain(number);
                }
            }
            Event::Arrive { from, to, records, bytes } => {
                let speaker = &mut self.speakers[to];
                match speaker.state {
                    State::Running if records => speaker.gossip.handle_records(address(from), &bytes, now),
                    State::Running => speaker.gossip.handle_gossip(address(from), &bytes, now),
                    State::Stalled | State::Dead => return,
                }
                self.drain(to);
            }
        }
    }

    fn drain(&mut self, number: Number) {
        while let Some(output) = self.speakers[number].gossip.poll_output() {
            match output {
                Output::Send { to, message } => self.send(number, to, message),
                Output::Changed { node, change } => self.changes.push((self.now, number, node, change)),
                Output::NewIncarnation(incarnation) => self.new_incarnations.push((number, incarnation)),
                Output::Dropped(reason) => self.dropped.push((number, reason)),
            }
        }
        let speaker = &mut self.speakers[number];
        let next = speaker.gossip.poll_timeout();
        assert!(next.is_none_or(|next| next > self.now), "speaker {number} would spin");
        if let Some(next) = next
            && speaker.wake.is_none_or(|wake| next < wake)
        {
            speaker.wake = Some(next);
            self.schedule(next, Event::Wake(number));
        }
    }

    fn send(&mut self, from: Number, to: SocketAddr, message: Message) {
        let records = matches!(message, Message::Records(_));
        let (Message::Gossip(bytes) | Message::Records(bytes)) = message else {
            unreachable!("gossip sends nothing else")
        };
        self.longest = self.longest.max(bytes.len());
        self.sent.packets += 1;
        self.sent.bytes += bytes.len() as u64 + OVERHEAD;
        let Some(to) = number(to).filter(|to| *to < self.speakers.len()) else { return };
        let blocked = self.blocked.is_some_and(|(one, other)| [(one, other), (other, one)].contains(&(from, to)));
        if blocked || self.speakers[from].side != self.speakers[to].side || self.random.random_bool(self.loss) {
            return;
        }
        let mut arrival = self.now + Duration::from_micros(self.random.random_range(DELAY));
        if self.random.random_ratio(1, SPIKES) {
            arrival += SPIKE;
        }
        self.schedule(arrival, Event::Arrive { from, to, records, bytes });
    }

    fn schedule(&mut self, when: Instant, event: Event) {
        self.count += 1;
        self.events.push(Reverse((when, self.count, event)));
    }
}

pub(crate) fn name(number: Number) -> NodeName {
    NodeName::from(format!("worker-{number:04}"))
}

pub(crate) fn id(number: Number) -> NodeId {
    NodeId::of(&name(number))
}

pub(crate) fn bytes(length: usize) -> Arc<[u8]> {
    vec![0x5a; length].into()
}

pub(crate) fn seed(number: Number) -> Seed {
    Seed { node: name(number), address: address(number) }
}

fn address(number: Number) -> SocketAddr {
    let number = u32::try_from(number).expect("few speakers");
    SocketAddr::new(IpAddr::V4(Ipv4Addr::from(0x0a00_0001 + number)), 7945)
}

fn number(address: SocketAddr) -> Option<Number> {
    match address.ip() {
        IpAddr::V4(ip) => usize::try_from(u32::from(ip) - 0x0a00_0001).ok(),
        IpAddr::V6(_) => None,
    }
}

#[expect(clippy::disallowed_methods, reason = "an Instant cannot be made without the clock")]
fn epoch() -> Instant {
    Instant::now()
}
