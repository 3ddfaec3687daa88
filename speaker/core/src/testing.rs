//! A virtual segment that drives responders on virtual time, with loss, delay, stalled or disconnected stations, and a
//! client.
//!
//! The seed determines the whole run. Time advances only in [`Segment::run_for`].

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use std::thread::LocalKey;
use std::time::{Duration, Instant};

use crate::hash;
use crate::layer2::{Output, Responder};
use crate::mac::Mac;
use crate::view::{
    Availability, Liveness, Member, MemberRecord, NodeName, Service, ServiceName, Services, Sessions, TrafficPolicy,
};

mod frames;

pub use frames::{
    advertisement, announcement, announces, answers_probe, arp, arp_request, asks, icmpv6, probes, solicitation,
    solicited_advertisement,
};

/// A moment to count from. This is the only place that reads the clock: there is no other way to create an `Instant`,
/// and only differences matter.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "there is no other way to an Instant; only differences to it are used")]
pub fn epoch() -> Instant {
    Instant::now()
}

thread_local! {
    /// How often this thread has looked up the Services of an address, as each evaluation of an address does.
    pub static EVALUATED_ADDRESSES: Cell<u64> = const { Cell::new(0) };
    /// How many entries of tables this thread has iterated over or compared.
    pub static SCANNED_ENTRIES: Cell<u64> = const { Cell::new(0) };
}

/// Adds one to a counter.
pub fn count(counter: &'static LocalKey<Cell<u64>>) {
    counter.set(counter.get() + 1);
}

/// Random choices from a seed. Unlike a library's generator, this one gives the same numbers in every version.
#[derive(Debug)]
pub struct Dice(pub u64);

impl Dice {
    /// One of these.
    pub fn pick<T: Clone>(&mut self, among: &[T]) -> T {
        self.0 += 1;
        among[usize::try_from(hash::mix(self.0) >> 40).unwrap_or(0) % among.len()].clone()
    }

    /// True in one of four cases.
    pub fn rarely(&mut self) -> bool {
        self.pick(&[true, false, false, false])
    }

    /// Any subset of these nodes.
    pub fn some(&mut self, nodes: &[&str]) -> Vec<NodeName> {
        nodes.iter().copied().filter(|_| self.pick(&[true, false])).map(NodeName::from).collect()
    }
}

impl Member {
    /// A member that is alive on all of its segments and ready to take addresses.
    #[must_use]
    pub fn alive(record: MemberRecord) -> Self {
        Self { liveness: Liveness::ALIVE, availability: Availability::Ready, record: Some(Arc::new(record)) }
    }
}

/// The hardware address of the group of all IPv6 nodes.
const ALL_NODES: Mac = Mac([0x33, 0x33, 0, 0, 0, 1]);

/// The hardware address of a segment's client.
pub const CLIENT: Mac = Mac([0x02, 0, 0, 0, 0xc1, 0]);

/// The index of a responder on a segment, in the order of attachment.
pub type Station = usize;

/// An Ethernet segment with responders and one client.
#[derive(Debug)]
pub struct Segment {
    now: Instant,
    started: Instant,
    random: u64,
    loss_percent: u64,
    longest_delay: Duration,
    stations: Vec<Attached>,
    // By time of arrival, then by order of sending.
    in_flight: BTreeMap<(Instant, u64), (Destination, Vec<u8>)>,
    sent: u64,
    heard: Vec<(Duration, Vec<u8>)>,
}

#[derive(Debug)]
struct Attached {
    mac: Mac,
    responder: Responder,
    groups: BTreeSet<Ipv6Addr>,
    cut: bool,
    /// The frames that have arrived since it stalled; `None` while it runs.
    unread: Option<Vec<Vec<u8>>>,
    outputs: Vec<(Duration, Output)>,
}

#[derive(Debug, Clone, Copy)]
enum Destination {
    Station(Station),
    Client,
}

impl Segment {
    /// An empty segment that loses nothing and delivers within 100 µs.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let now = epoch();
        Self {
            now,
            started: now,
            random: seed,
            loss_percent: 0,
            longest_delay: Duration::from_micros(100),
            stations: Vec::new(),
            in_flight: BTreeMap::new(),
            sent: 0,
            heard: Vec::new(),
        }
    }

    /// Drops this percentage of frames from now on, independently for each receiver.
    pub fn lose(&mut self, percent: u64) {
        self.loss_percent = percent;
    }

    /// Delays each frame by up to this time from now on.
    pub fn delay(&mut self, longest: Duration) {
        self.longest_delay = longest;
    }

    /// Puts a responder with this hardware address on the segment.
    pub fn attach(&mut self, mac: Mac, responder: Responder) -> Station {
        let (groups, outputs) = (BTreeSet::new(), Vec::new());
        self.stations.push(Attached { mac, responder, groups, cut: false, unread: None, outputs });
        self.stations.len() - 1
    }

    /// Disconnects or reconnects a station. A disconnected station neither sends nor receives.
    pub fn cut(&mut self, station: Station, cut: bool) {
        self.stations[station].cut = cut;
    }

    /// Stops a station as SIGSTOP does: incoming frames queue up, and its timers do not fire.
    pub fn stop(&mut self, station: Station) {
        self.stations[station].unread = Some(Vec::new());
    }

    /// Resumes a station. It notices the stall first, and then reads the queued frames.
    pub fn resume(&mut self, station: Station) {
        let unread = self.stations[station].unread.take();
        self.act(station, Responder::handle_stall);
        for frame in unread.into_iter().flatten() {
            self.deliver(Destination::Station(station), frame);
        }
    }

    /// Calls a method of a responder at the current time and carries out its outputs.
    pub fn act(&mut self, station: Station, call: impl FnOnce(&mut Responder, Instant)) {
        call(&mut self.stations[station].responder, self.now);
        self.drain(station);
    }

    /// The time since the segment began.
    #[must_use]
    pub fn elapsed(&self) -> Duration {
        self.now - self.started
    }

    /// The outputs of a responder, each with the time since the segment began.
    #[must_use]
    pub fn outputs(&self, station: Station) -> &[(Duration, Output)] {
        &self.stations[station].outputs
    }

    /// The frames that the client has received, each with the time since the segment began.
    #[must_use]
    pub fn heard(&self) -> &[(Duration, Vec<u8>)] {
        &self.heard
    }

    /// Sends a frame from the client to all stations that hear it.
    pub fn send(&mut self, frame: &[u8]) {
        for station in (0..self.stations.len()).filter(|station| self.hears(*station, frame)).collect::<Vec<_>>() {
            self.launch(Destination::Station(station), frame);
        }
    }

    /// Lets time pass: frames arrive, responders are woken when they asked to be.
    ///
    /// # Panics
    /// When a responder asks to be woken at a time that has passed: it would spin.
    pub fn run_for(&mut self, time: Duration) {
        let end = self.now + time;
        while let Some(next) = self.next_event().filter(|next| *next <= end) {
            self.now = self.now.max(next);
            while let Some(arrival) = self.in_flight.first_entry().filter(|arrival| arrival.key().0 <= self.now) {
                let (destination, frame) = arrival.remove();
                self.deliver(destination, frame);
            }
            for station in 0..self.stations.len() {
                if self.stations[station].wakes_at().is_some_and(|at| at <= self.now) {
                    self.act(station, Responder::handle_timeout);
                    let next = self.stations[station].responder.poll_timeout();
                    assert!(next.is_none_or(|next| next > self.now), "station {station} would spin");
                }
            }
        }
        self.now = end;
    }

    /// The stations that answer a client's request for an address right now, without loss or delay. Disconnected and
    /// stopped stations are skipped.
    pub fn who_answers(&mut self, address: impl Into<IpAddr>) -> BTreeSet<Station> {
        let request = asks(CLIENT, address.into());
        let mut answering = BTreeSet::new();
        for station in 0..self.stations.len() {
            let unreachable = self.stations[station].cut || self.stations[station].unread.is_some();
            if unreachable || !self.hears(station, &request) {
                continue;
            }
            let attached = &mut self.stations[station];
            attached.responder.handle_frame(&request, self.now);
            while let Some(output) = attached.responder.poll_output() {
                if matches!(output, Output::Send { .. }) {
                    answering.insert(station);
                }
            }
        }
        answering
    }

    fn next_event(&self) -> Option<Instant> {
        let arrival = self.in_flight.first_key_value().map(|((at, _), _)| *at);
        let timeouts = self.stations.iter().filter_map(Attached::wakes_at);
        timeouts.chain(arrival).min()
    }

    fn deliver(&mut self, destination: Destination, frame: Vec<u8>) {
        match destination {
            Destination::Client => self.heard.push((self.now - self.started, frame)),
            Destination::Station(station) if self.stations[station].cut => {}
            Destination::Station(station) => match &mut self.stations[station].unread {
                Some(unread) => unread.push(frame),
                None => self.act(station, |responder, now| responder.handle_frame(&frame, now)),
            },
        }
    }

    fn drain(&mut self, station: Station) {
        while let Some(output) = self.stations[station].responder.poll_output() {
            self.stations[station].outputs.push((self.now - self.started, output));
            match output {
                Output::Join { group } => assert!(self.stations[station].groups.insert(group), "{group} joined twice"),
                Output::Leave { group } => assert!(self.stations[station].groups.remove(&group), "{group} not joined"),
                Output::Send { frame, .. } => self.transmit(station, frame.as_bytes()),
                Output::Yielded { .. }
                | Output::TakenBack { .. }
                | Output::Taken { .. }
                | Output::Unused { .. }
                | Output::Asked { .. }
                | Output::InUse { .. }
                | Output::Heard { .. }
                | Output::HandedOver { .. }
                | Output::Conflict { .. }
                | Output::LeaveComplete
                | Output::Dropped(_) => {}
            }
        }
    }

    fn transmit(&mut self, from: Station, frame: &[u8]) {
        if self.stations[from].cut {
            return;
        }
        let to = destination(frame);
        if to.is_group() || to == CLIENT {
            self.launch(Destination::Client, frame);
        }
        for station in (0..self.stations.len()).filter(|station| *station != from) {
            if self.hears(station, frame) {
                self.launch(Destination::Station(station), frame);
            }
        }
    }

    /// Whether a station's interface accepts a frame: unicast to it, broadcast, or to an IPv6 group that it has joined.
    /// Every IPv6 host joins the all-nodes group by itself.
    fn hears(&self, station: Station, frame: &[u8]) -> bool {
        let to = destination(frame);
        let attached = &self.stations[station];
        let to_all = to == Mac::BROADCAST || to == ALL_NODES;
        to_all || to == attached.mac || attached.groups.iter().any(|group| Mac::of_group(*group) == to)
    }

    fn launch(&mut self, to: Destination, frame: &[u8]) {
        if self.draw() % 100 < self.loss_percent {
            return;
        }
        let longest = u64::try_from(self.longest_delay.as_nanos()).unwrap_or(u64::MAX).max(1);
        let delay = Duration::from_nanos(1 + self.draw() % longest);
        self.sent += 1;
        self.in_flight.insert((self.now + delay, self.sent), (to, frame.to_vec()));
    }

    fn draw(&mut self) -> u64 {
        // SplitMix64's step; its output function is as good as any other mixing.
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        hash::mix(self.random)
    }
}

impl Attached {
    /// When the responder wants to be woken; a station that is stopped is not.
    fn wakes_at(&self) -> Option<Instant> {
        self.responder.poll_timeout().filter(|_| self.unread.is_none())
    }
}

fn destination(frame: &[u8]) -> Mac {
    frame.first_chunk().map_or(Mac::BROADCAST, |bytes| Mac(*bytes))
}

impl Service {
    /// A `Cluster` Service without addresses, endpoints, ports or annotations.
    #[must_use]
    pub fn named(name: ServiceName) -> Self {
        Self {
            name,
            labels: Default::default(),
            addresses: [].into(),
            traffic_policy: TrafficPolicy::Cluster,
            endpoints: Default::default(),
            endpoints_v6: None,
            allocation: 0,
            held_since: 0,
            ranks: Box::default(),
            in_use: false,
            tentative: Box::default(),
            accepted_selection: None,
            always_announce: false,
            has_source_ranges: false,
            skips_relay: false,
            ports: [].into(),
            backends: Default::default(),
            probing: Default::default(),
            health_check_port: None,
        }
    }
}

impl Services {
    /// Changes every Service.
    pub fn edit(&mut self, edit: impl Fn(&mut Service)) {
        let mut all = Vec::from_iter(self.iter().cloned());
        all.iter_mut().for_each(edit);
        *self = all.into_iter().collect();
    }
}

impl Sessions {
    /// The sessions of a ready speaker with these peers, for both families.
    #[must_use]
    pub fn with(peers: &[&str]) -> Self {
        let established = peers.iter().map(|peer| ((*peer).to_owned(), resolved::Family::ALL.into())).collect();
        Self { established, is_pod_ready: true, awaits_turn: false }
    }
}

/// Only tests change the observations of a view.
impl std::ops::DerefMut for crate::view::View {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.objects
    }
}
