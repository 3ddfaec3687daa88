//! A virtual segment of members on virtual time.

use super::*;
use crate::membership::crypto::Key;

/// One way.
const DELAY: Duration = Duration::from_micros(250);
const PORT: u16 = 7945;

type InFlight = (Instant, u64, usize, SocketAddr, Vec<u8>);

pub(super) struct Network {
    pub(super) now: Instant,
    pub(super) members: Vec<Option<Membership>>,
    in_flight: Vec<InFlight>,
    sent: u64,
    boots: u64,
    /// Selects the datagrams to drop, by sender and receiver.
    pub(super) loses: Box<dyn Fn(usize, usize) -> bool>,
    /// All that was ever sent, with its sender's and its receiver's number.
    pub(super) recorded: Vec<(usize, usize, Vec<u8>)>,
    pub(super) dropped: BTreeMap<&'static str, usize>,
    /// Datagrams to addresses that nobody has.
    pub(super) astray: usize,
    pub(super) keys: Vec<Key>,
    /// The additional addresses of each node.
    pub(super) further: BTreeMap<SocketAddr, usize>,
    /// The nodes whose own address is cut off. Their additional addresses still work.
    pub(super) cut_off: BTreeSet<usize>,
    /// How often members woke because of the time alone.
    pub(super) timeouts: usize,
    /// Gives each starting member its facts and segments.
    set_up: SetUp,
}

pub(super) type SetUp = fn(&mut Membership, usize, Instant);

pub(super) fn key(byte: u8) -> Key {
    Key::parse(&[byte; 32]).unwrap()
}

pub(super) fn name(number: usize) -> NodeName {
    NodeName::from(format!("node-{number}"))
}

pub(super) fn address(number: usize) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(192, 0, 2, u8::try_from(number).unwrap() + 1)), PORT)
}

pub(super) fn facts(number: usize) -> MemberRecord {
    let byte = u8::try_from(number).unwrap();
    let interface = Interface {
        name: InterfaceName::from("eth0"),
        mac: Mac([2, 0, 0, 0, 0, byte]),
        subnets: vec![format!("192.0.2.{}/24", byte + 1).parse().unwrap()],
        carrier: true,
        default_route: true,
    };
    MemberRecord { interfaces: vec![interface], ..MemberRecord::default() }
}

pub(super) fn the_segment() -> SegmentId {
    SegmentId::of("192.0.2.0/24".parse().unwrap())
}

impl Network {
    /// Members that start at once and know each other's addresses.
    pub(super) fn of(nodes: usize) -> Self {
        Self::that_loses(nodes, |_, _| false)
    }

    pub(super) fn that_loses(nodes: usize, loses: impl Fn(usize, usize) -> bool + 'static) -> Self {
        Self::new(nodes, loses, |member, node, now| member.handle_facts(facts(node), [the_segment()].into(), now))
    }

    pub(super) fn new(nodes: usize, loses: impl Fn(usize, usize) -> bool + 'static, set_up: SetUp) -> Self {
        let mut network = Self {
            now: crate::testing::epoch(),
            members: (0..nodes).map(|_| None).collect(),
            in_flight: Vec::new(),
            sent: 0,
            boots: 0,
            loses: Box::new(loses),
            recorded: Vec::new(),
            dropped: BTreeMap::new(),
            astray: 0,
            keys: vec![key(7)],
            further: BTreeMap::new(),
            cut_off: BTreeSet::new(),
            timeouts: 0,
            set_up,
        };
        (0..nodes).for_each(|node| network.start(node, Incarnation(1)));
        network
    }

    pub(super) fn start(&mut self, node: usize, incarnation: Incarnation) {
        self.boots += 1;
        let start = Start {
            node: name(node),
            boot: BootId::new(self.boots * 1_000_003).unwrap(),
            incarnation,
            address: address(node),
            cluster: ClusterId(1),
            seed: self.boots,
        };
        let mut member = Membership::new(start, Keyring::new(self.keys.clone()).unwrap(), self.now);
        (self.set_up)(&mut member, node, self.now);
        let seeds: Vec<_> =
            (0..self.members.len()).map(|other| Seed { node: name(other), address: address(other) }).collect();
        member.handle_seeds(&seeds, self.now);
        self.members[node] = Some(member);
        self.drain(node);
    }

    pub(super) fn kill(&mut self, node: usize) {
        self.members[node] = None;
    }

    pub(super) fn run_for(&mut self, length: Duration) {
        let end = self.now + length;
        loop {
            let arrival = self.in_flight.iter().map(|(at, ..)| *at).min();
            let timeout = self.members.iter().flatten().filter_map(Membership::poll_timeout).min();
            let Some(next) = arrival.into_iter().chain(timeout).min().filter(|next| *next <= end) else {
                self.now = end;
                return;
            };
            self.now = self.now.max(next);
            self.deliver();
            for node in 0..self.members.len() {
                let due =
                    self.members[node].as_ref().and_then(Membership::poll_timeout).is_some_and(|at| at <= self.now);
                if due {
                    self.timeouts += 1;
                    self.with(node, |member, now| member.handle_timeout(now));
                    let next = self.members[node].as_ref().and_then(Membership::poll_timeout);
                    assert!(next.is_none_or(|at| at > self.now), "it would spin");
                }
            }
        }
    }

    /// How many simulated time steps of 10 ms it takes until this holds.
    pub(super) fn until(&mut self, bound: Duration, holds: impl Fn(&Self) -> bool) -> Duration {
        let began = self.now;
        while !holds(self) {
            assert!(self.now - began < bound, "not within {bound:?}: {:#?}", self.snapshots());
            self.run_for(Duration::from_millis(10));
        }
        self.now - began
    }

    pub(super) fn with(&mut self, node: usize, call: impl FnOnce(&mut Membership, Instant)) {
        let now = self.now;
        if let Some(member) = &mut self.members[node] {
            call(member, now);
        }
        self.drain(node);
    }

    /// Delivers a datagram to a member as if another had sent it.
    pub(super) fn inject(&mut self, from: usize, to: usize, bytes: &[u8]) {
        let mut bytes = bytes.to_vec();
        self.with(to, |member, now| member.handle_datagram(address(from), &mut bytes, now));
    }

    fn deliver(&mut self) {
        let now = self.now;
        let (mut due, later): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.in_flight).into_iter().partition(|(at, ..)| *at <= now);
        self.in_flight = later;
        due.sort_by_key(|(at, number, ..)| (*at, *number));
        for (_, _, to, from, mut bytes) in due {
            self.with(to, |member, now| member.handle_datagram(from, &mut bytes, now));
        }
    }

    fn drain(&mut self, node: usize) {
        let mut outputs = Vec::new();
        if let Some(member) = &mut self.members[node] {
            outputs.extend(std::iter::from_fn(|| member.poll_output()));
        }
        for output in outputs {
            match output {
                Output::Send { to, datagram } => self.send(node, to, datagram),
                Output::Changed(_) => {}
                Output::Dropped(reason) => *self.dropped.entry(reason).or_default() += 1,
            }
        }
    }

    fn send(&mut self, from: usize, to: SocketAddr, datagram: Vec<u8>) {
        let own = (0..self.members.len()).find(|node| address(*node) == to);
        let Some(receiver) = own.or_else(|| self.further.get(&to).copied()) else {
            self.astray += 1;
            return;
        };
        if own.is_some_and(|own| self.cut_off.contains(&own) || self.cut_off.contains(&from)) {
            return;
        }
        self.recorded.push((from, receiver, datagram.clone()));
        self.sent += 1;
        if !(self.loses)(from, receiver) {
            self.in_flight.push((self.now + DELAY, self.sent, receiver, address(from), datagram));
        }
    }

    pub(super) fn snapshot(&self, of: usize) -> MembershipSnapshot {
        self.members[of].as_ref().map(Membership::snapshot).unwrap_or_default()
    }

    fn snapshots(&self) -> Vec<MembershipSnapshot> {
        (0..self.members.len()).map(|node| self.snapshot(node)).collect()
    }

    /// One member's view of another.
    pub(super) fn liveness(&self, of: usize, about: usize) -> Option<Liveness> {
        self.snapshot(of).members.get(&name(about)).map(|member| member.liveness.clone())
    }

    /// Whether all that run hold each other alive and may answer.
    pub(super) fn is_whole(&self) -> bool {
        let running: Vec<_> = (0..self.members.len()).filter(|node| self.members[*node].is_some()).collect();
        let alive = Some(Liveness::Alive { cut: BTreeSet::new() });
        running.iter().all(|of| {
            let others = running.iter().filter(|about| *about != of);
            self.snapshot(*of).silent_on.is_empty()
                && others.into_iter().all(|about| self.liveness(*of, *about) == alive)
        })
    }
}
