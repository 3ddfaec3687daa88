//! SWIM gossip (Das and others, 2002), built on the foca library. It gives every member the member list and all
//! records.
//!
//! foca finds members, spreads updates and marks a dead node down after 5–10 s; the fast detector is a separate
//! machine. Records travel as foca broadcasts, and anti-entropy (`exchange`) repairs what they miss. A node that hears
//! itself reported down, or in a higher incarnation, refutes that with the next incarnation.
//!
//! No datagram exceeds [`MAX_PAYLOAD`], and all state is bounded by [`MAX_MEMBERS`]. A member that this node hears is
//! never marked down (`suspicions`). A datagram that is malformed, from another cluster or in a newer format is dropped
//! with a reason and changes nothing.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use foca::PostcardCodec;
use rand::rngs::SmallRng;
use rand::seq::IteratorRandom;
use rand::{RngExt, SeedableRng};

use super::message::{Incarnation, Message, NodeId};
use crate::view::NodeName;

mod adapter;
mod config;
mod datagram;
mod exchange;
mod identity;
mod output;
mod retry;
mod suspicions;
mod table;
mod timers;
mod wire;

pub use config::Config;
pub use identity::Identity;
pub use output::{Change, DropReason, Output};
pub use table::{FORGET_AFTER, MAX_MEMBERS, Member, Record, State};
pub use wire::{ClusterId, MAX_PAYLOAD, MAX_RECORD};

use adapter::{Effects, Foca, Relay, Shared};
use datagram::Datagram;
use exchange::{FAST_THRESHOLD, Reply, Schedule};
use output::Outputs;
use suspicions::{Cause, Step};
use table::{Comparison, Table};
use wire::{BUCKETS, DIGEST_STAMPS, Digest, Entry, SyncPacket};

/// The longest entry that fits into every foca datagram, whose other contents may take 149 bytes. foca would queue a
/// longer one forever, so each node that learns it pushes it to a few members instead.
const MAX_BROADCAST: usize = 948;

/// How many members each node pushes a long entry to.
const PUSH_FANOUT: usize = 6;

/// Time between sweeps, which contact absent nodes and forget expired ones.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// How many seeds a node without members contacts at a time.
const SEED_FANOUT: usize = 3;

/// Interval and duration of the fast retries, after new seeds and after first contact. The detector proceeds alone
/// after 500 ms, and a few lost datagrams must not cause that.
const FAST_JOIN: (Duration, Duration) = (Duration::from_millis(50), Duration::from_millis(500));

/// Minimum time between refutations. Two speakers with the same node name would otherwise outbid each other without
/// pause.
const INCARNATION_SPACING: Duration = Duration::from_secs(1);

/// A speaker to contact: an endpoint of the speakers' headless Service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Seed {
    /// The name of its node.
    pub node: NodeName,
    /// Its gossip address.
    pub address: SocketAddr,
}

/// How an entry arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Origin {
    /// As a broadcast or a push, which this node passes on.
    Broadcast,
    /// As an anti-entropy reply from this address.
    Reply(SocketAddr),
}

/// The gossip machine of one speaker. The crate documentation describes the `handle_*` and `poll_*` methods.
pub struct Gossip {
    foca: Foca,
    shared: Shared,
    rng: SmallRng,
    seeds: BTreeMap<NodeId, Identity>,
    schedule: Schedule,
    next_sweep: Instant,
    /// See [`FAST_JOIN`].
    fast_join_until: Instant,
    own: Option<(u64, Arc<[u8]>)>,
    next_incarnation_from: Instant,
    has_left: bool,
}

impl Gossip {
    /// Creates the machine. `seed` determines all random choices, so use a different one in each process.
    #[must_use]
    pub fn new(own: Identity, cluster: ClusterId, config: &Config, seed: u64, now: Instant) -> Self {
        let mut rng = SmallRng::seed_from_u64(seed);
        let foca = Foca::with_custom_broadcast(own, config.foca_config(), rng.fork(), PostcardCodec, Relay);
        let shared = Shared {
            cluster,
            table: Table::new(own),
            timers: timers::Timers::default(),
            suspicions: suspicions::Suspicions::default(),
            outputs: Outputs::default(),
            retry: None,
            last_sent: None,
            became_active: false,
            renewed: None,
        };
        let schedule = Schedule::new(config.sync_interval, now);
        let next_sweep = now + SWEEP_INTERVAL;
        Self {
            foca,
            shared,
            rng,
            seeds: BTreeMap::new(),
            schedule,
            next_sweep,
            fast_join_until: now,
            own: None,
            next_incarnation_from: now,
            has_left: false,
        }
    }

    /// This speaker's current identity.
    #[must_use]
    pub fn identity(&self) -> Identity {
        *self.foca.identity()
    }

    /// Another member, if it is known.
    #[must_use]
    pub fn member(&self, node: NodeId) -> Option<&Member> {
        self.shared.table.get(node).filter(|member| member.identity.node() != self.identity().node())
    }

    /// All other known members, including those that are down, sorted by id.
    pub fn members(&self) -> impl Iterator<Item = &Member> {
        let own = self.identity().node();
        self.shared.table.iter().filter(move |member| member.identity.node() != own)
    }

    /// Replaces the seeds. Those that are not members are contacted at once, and then until they reply.
    pub fn handle_seeds(&mut self, seeds: &[Seed], now: Instant) {
        let own = self.identity().node();
        let identities = seeds
            .iter()
            .filter_map(|seed| Identity::new(NodeId::of(&seed.node), Incarnation(0), 0, seed.address).check());
        let seeds = identities.filter(|seed| seed.node() != own).take(MAX_MEMBERS);
        let seeds: BTreeMap<_, _> = seeds.map(|seed| (seed.node(), seed)).collect();
        if seeds != self.seeds {
            self.seeds = seeds;
            (self.next_sweep, self.fast_join_until) = (now, now + FAST_JOIN.1);
        }
        self.handle_timeout(now);
    }

    /// Publishes this node's record. Versions start at 1, and a version that is not higher than the last is ignored.
    pub fn handle_own(&mut self, record: Arc<[u8]>, version: u64, now: Instant) {
        if record.len() > MAX_RECORD {
            self.shared.outputs.dropped(DropReason::RecordTooLong);
        } else if self.own.as_ref().map_or(0, |(known, _)| *known) < version && !self.has_left {
            self.own = Some((version, record));
            self.publish(now);
        }
        self.handle_timeout(now);
    }

    /// Adopts the detector's incarnation, if it is higher than the current one.
    pub fn handle_incarnation(&mut self, incarnation: Incarnation, now: Instant) {
        if incarnation > self.identity().incarnation() && !self.has_left {
            self.set_incarnation(incarnation, now);
        }
        self.handle_timeout(now);
    }

    /// Leaves gracefully: notifies a few members, which spread the update. Afterwards the machine sends nothing.
    pub fn handle_leave(&mut self, now: Instant) {
        if !self.has_left {
            self.has_left = true;
            self.with_foca(now, |foca, effects| foca.leave_cluster(effects));
            self.shared.timers = timers::Timers::default();
            self.shared.suspicions = suspicions::Suspicions::default();
            self.shared.retry = None;
        }
    }

    /// Runs the timers that are due.
    pub fn handle_timeout(&mut self, now: Instant) {
        if self.has_left {
            return;
        }
        while let Some(timer) = self.shared.timers.take_due(now) {
            self.with_foca(now, |foca, effects| foca.handle_timer(timer, effects));
        }
        if let Some((to, bytes)) = self.shared.retry.as_mut().and_then(|retry| retry.take_due(now)) {
            self.shared.outputs.send(to.address(), Message::Gossip(bytes));
        }
        for step in self.shared.suspicions.take_due(now) {
            self.handle_step(step, now);
        }
        if self.next_sweep <= now {
            let is_fast = self.foca.num_members() == 0 && now < self.fast_join_until;
            let pause =
                if is_fast { FAST_JOIN.0 } else { SWEEP_INTERVAL.mul_f64(0.75 + self.rng.random::<f64>() / 2.0) };
            self.next_sweep = now + pause;
            self.forget(now);
            self.announce_to_absent(now);
        }
        if self.schedule.next <= now {
            if now < self.fast_join_until {
                self.schedule.speed_up(now);
            }
            self.schedule.begun(self.rng.random(), now);
            self.begin_exchange(now);
        }
    }

    /// When to call [`Gossip::handle_timeout`] next; `None` after leaving.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        if self.has_left {
            return None;
        }
        let shared = &self.shared;
        let retry = shared.retry.as_ref().and_then(retry::Retry::next);
        [
            shared.timers.next(self.has_backlog()),
            retry,
            shared.suspicions.next(),
            Some(self.next_sweep),
            Some(self.schedule.next),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Whether only routine work is pending, which may wait for the next heartbeat.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        let shared = &self.shared;
        !self.has_backlog()
            && shared.retry.is_none()
            && shared.suspicions.next().is_none()
            && !self.schedule.is_fast()
            && self.fast_join_until <= self.next_sweep.min(self.schedule.next)
    }

    fn has_backlog(&self) -> bool {
        self.foca.updates_backlog() + self.foca.custom_broadcast_backlog() > 0
    }

    /// The next output. Drain to `None` after each `handle_*` call.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.shared.outputs.pop()
    }

    /// Calls foca and applies its effects.
    fn with_foca(&mut self, now: Instant, call: impl FnOnce(&mut Foca, &mut Effects<'_>) -> Result<(), foca::Error>) {
        let mut effects = Effects { shared: &mut self.shared, now };
        if let Err(error) = call(&mut self.foca, &mut effects) {
            self.shared.outputs.dropped(adapter::reason(&error));
        }
        if let Some(identity) = self.shared.renewed.take() {
            self.renewed(identity, now);
        }
        if std::mem::take(&mut self.shared.became_active) {
            self.fast_join_until = now + FAST_JOIN.1;
            self.schedule.speed_up(now);
        }
    }

    /// Republishes the record after foca changed its identity. foca becomes active again only when it is given member
    /// updates, so this passes it an empty list.
    fn renewed(&mut self, identity: Identity, now: Instant) {
        self.shared.table.note(identity, State::Up);
        self.shared.outputs.incarnation = Some(identity.incarnation());
        self.with_foca(now, |foca, effects| foca.apply_many(std::iter::empty(), false, effects));
        self.publish(now);
    }

    fn set_incarnation(&mut self, incarnation: Incarnation, now: Instant) {
        let identity = self.identity().with_incarnation(incarnation);
        self.with_foca(now, |foca, effects| {
            let taken = foca.change_identity(identity, &mut *effects);
            effects.shared.renewed = Some(identity);
            taken
        });
    }

    /// Broadcasts this node's record.
    fn publish(&mut self, now: Instant) {
        let identity = self.identity();
        let Some((version, record)) = self.own.clone() else { return };
        self.shared.table.record(&identity, version, &record);
        self.spread(&Entry::Up { identity, version, record }, now);
        self.with_foca(now, |foca, effects| foca.gossip(effects));
    }

    /// Passes on a record that other members may not have yet.
    fn spread(&mut self, entry: &Entry, now: Instant) {
        let bytes = entry.bytes();
        if bytes.len() <= MAX_BROADCAST {
            self.with_foca(now, |foca, _| foca.add_broadcast(&bytes).map(|_| ()));
        } else {
            for to in self.random_members(PUSH_FANOUT) {
                self.send_packet(to, &SyncPacket::Push(entry.clone()));
            }
        }
    }

    fn handle_step(&mut self, step: Step, now: Instant) {
        self.with_foca(now, |foca, effects| match step {
            Step::Announce(identity) => foca.announce(identity, effects),
            Step::Confirmed(_, Cause::Probe(timer)) => foca.handle_timer(timer, effects),
            Step::Confirmed(identity, Cause::Reported) => {
                foca.apply_many(std::iter::once(foca::Member::down(identity)), true, effects)
            }
        });
    }

    fn forget(&mut self, now: Instant) {
        for identity in self.shared.table.forget(|node| self.seeds.contains_key(&node), now) {
            self.shared.outputs.changed(identity.node(), Change::Forgotten);
            self.with_foca(now, |foca, effects| foca.handle_timer(foca::Timer::RemoveDown(identity), effects));
        }
    }

    /// Contacts absent nodes. Across the cluster, each is contacted about four times per second. A single member sends
    /// at most once per second and at least once per 30 s.
    fn announce_to_absent(&mut self, now: Instant) {
        let absent = self.absent();
        let (up, missing) = (self.foca.num_members(), absent.len());
        let attempts = if up == 0 {
            SEED_FANOUT
        } else {
            let chance = (missing as f64 * 4.0 / up as f64).clamp(1.0 / 30.0, 1.0);
            usize::from(self.rng.random_bool(chance))
        };
        for identity in absent.into_values().sample(&mut self.rng, attempts) {
            self.with_foca(now, |foca, effects| foca.announce(identity, effects));
        }
    }

    /// The nodes that are expected but not up: seeds, and members that are down and not yet forgotten.
    pub(super) fn absent(&self) -> BTreeMap<NodeId, Identity> {
        let down = self.shared.table.iter().filter(|member| !member.is_up());
        let mut absent: BTreeMap<_, _> = down.map(|member| (member.identity.node(), member.identity)).collect();
        let is_up = |node: &NodeId| self.shared.table.get(*node).is_some_and(Member::is_up);
        absent.extend(self.seeds.iter().filter(|(node, _)| !is_up(node)).map(|(node, seed)| (*node, *seed)));
        absent
    }

    fn begin_exchange(&mut self, now: Instant) {
        let Some(to) = self.random_members(1).pop() else { return };
        let sums = self.shared.table.sums();
        self.send_packet(to, &SyncPacket::Sums(sums));

        // An unknown seed may have left before this node started. The sums omit such a member, and the API server can
        // list its pod as ready for most of a minute. While the join still lacks many members, the digests bring them.
        let unknown = Vec::from_iter(self.seeds.keys().copied().filter(|node| self.shared.table.get(*node).is_none()));
        let is_joining = now < self.fast_join_until && unknown.len() >= FAST_THRESHOLD;
        if !unknown.is_empty() && !is_joining {
            let wanted = unknown.into_iter().sample(&mut self.rng, DIGEST_STAMPS);
            self.send_packet(to, &SyncPacket::Want(wanted));
        }
    }

    fn random_members(&mut self, count: usize) -> Vec<SocketAddr> {
        let own = self.identity().node();
        let others = self.shared.table.iter().filter(|member| member.is_up() && member.identity.node() != own);
        others.map(|member| member.identity.address()).sample(&mut self.rng, count)
    }

    fn send_packet(&mut self, to: SocketAddr, packet: &SyncPacket) {
        self.shared.outputs.send(to, Message::Records(packet.encode(self.shared.cluster)));
    }
}

impl Gossip {
    /// Handles the payload of a [`Message::Gossip`].
    pub fn handle_gossip(&mut self, from: SocketAddr, bytes: &[u8], now: Instant) {
        match self.open(bytes).and_then(Datagram::read) {
            Ok(datagram) => self.handle_datagram(from, &datagram, now),
            Err(reason) => self.shared.outputs.dropped(reason),
        }
        self.handle_timeout(now);
    }

    /// Handles the payload of a [`Message::Records`]. A reply holds at most one digest's worth of entries.
    pub fn handle_records(&mut self, from: SocketAddr, bytes: &[u8], now: Instant) {
        match self.open(bytes).and_then(SyncPacket::read) {
            Ok(SyncPacket::Sums(sums)) => self.handle_sums(from, &sums),
            Ok(SyncPacket::Digest(parts)) => self.handle_digest(from, &parts, now),
            Ok(SyncPacket::Want(nodes)) => self.send_entries(from, self.shared.table.wanted(&nodes)),
            Ok(SyncPacket::Entries(entries)) => {
                entries.iter().for_each(|entry| self.merge_entry(entry, Origin::Reply(from), now));
            }
            Ok(SyncPacket::Push(entry)) => self.merge_entry(&entry, Origin::Broadcast, now),
            Err(reason) => self.shared.outputs.dropped(reason),
        }
        self.handle_timeout(now);
    }

    fn open<'a>(&self, bytes: &'a [u8]) -> Result<&'a [u8], DropReason> {
        if self.has_left {
            return Err(DropReason::Departed);
        }
        wire::open(bytes, self.shared.cluster)
    }

    fn handle_datagram(&mut self, from: SocketAddr, datagram: &Datagram<'_>, now: Instant) {
        let (source, destination) = (datagram.header.src, datagram.header.dst);
        self.check_own_identity(&source, now);
        self.check_own_identity(&destination, now);
        if let Err(reason) = self.validate(datagram) {
            self.shared.outputs.dropped(reason);
            if reason == DropReason::FormerIncarnation {
                self.send_entries(from, self.shared.table.wanted(&[source.node()]));
            }
            return;
        }
        let bytes = self.for_foca(datagram, now);
        self.with_foca(now, |foca, effects| foca.handle_data(&bytes, effects));
        self.shared.suspicions.end_of(&source);
        self.shared.retry.take_if(|retry| retry.is_to(&source));
        for entry in &datagram.broadcasts {
            self.merge_entry(entry, Origin::Broadcast, now);
        }
    }

    /// Checks a datagram's source and destination before foca sees it.
    fn validate(&self, datagram: &Datagram<'_>) -> Result<(), DropReason> {
        let (own, header) = (self.identity(), &datagram.header);
        if header.src.node() == own.node() {
            return Err(DropReason::OwnNode);
        }
        if header.dst.node() != own.node() {
            return Err(DropReason::NotForUs);
        }
        // A node that announces itself to a seed knows only the seed's node id.
        if header.dst != own && header.message != foca::Message::Announce {
            return Err(DropReason::OtherIncarnation);
        }
        match self.shared.table.compare(&header.src) {
            Comparison::NoRoom => Err(DropReason::MembersFull),
            Comparison::Older => Err(DropReason::FormerIncarnation),
            // foca notifies a sender that is down, which then rejoins with the next incarnation.
            Comparison::Unknown | Comparison::Newer | Comparison::Up | Comparison::Down => Ok(()),
        }
    }

    /// Removes the updates that foca must not see: those about another incarnation of this node, and new nodes beyond
    /// the member limit. Records an unknown node that is down, because foca stores it without a notification.
    fn for_foca(&mut self, datagram: &Datagram<'_>, now: Instant) -> Vec<u8> {
        let own = self.identity();
        for update in datagram.updates() {
            self.check_own_identity(update.id(), now);
        }
        let Self { shared, .. } = self;
        let trusted = shared.table.compare(&datagram.header.src) != Comparison::Down;
        let (mut refused, mut named) = (false, false);
        let bytes = datagram.for_foca(|update| {
            if update.id().node() == own.node() {
                // Pass at most one: after a `Down` update, this node has another incarnation.
                return *update.id() == own && !std::mem::replace(&mut named, true);
            }
            match shared.table.compare(update.id()) {
                Comparison::NoRoom => {
                    refused = true;
                    false
                }
                Comparison::Unknown if update.state() == foca::State::Down => {
                    if trusted {
                        shared.table.note(*update.id(), State::Down { since: now });
                    }
                    trusted
                }
                Comparison::Unknown | Comparison::Newer | Comparison::Up | Comparison::Down | Comparison::Older => true,
            }
        });
        if refused {
            shared.outputs.dropped(DropReason::MembersFull);
        }
        bytes
    }

    fn handle_sums(&mut self, from: SocketAddr, sums: &[u32; BUCKETS]) {
        let start = self.rng.random_range(0..BUCKETS);
        for packet in self.shared.table.digests(sums, start) {
            self.send_packet(from, &packet);
        }
    }

    fn handle_digest(&mut self, from: SocketAddr, parts: &[Digest], now: Instant) {
        let mut answer = Reply::default();
        parts.iter().for_each(|part| self.shared.table.answer(part, &mut answer));
        self.schedule.lacking(answer.want.len(), now);
        self.send_entries(from, answer.send);
        if !answer.want.is_empty() {
            self.send_packet(from, &SyncPacket::Want(answer.want));
        }
    }

    fn send_entries(&mut self, to: SocketAddr, entries: Vec<Entry>) {
        for packet in SyncPacket::entries(entries) {
            self.send_packet(to, &packet);
        }
    }

    fn merge_entry(&mut self, entry: &Entry, origin: Origin, now: Instant) {
        match entry {
            Entry::Up { identity, version, record } => {
                self.check_own_identity(identity, now);
                if self.accept_identity(identity, origin, now) && self.shared.table.record(identity, *version, record) {
                    self.shared.outputs.changed(identity.node(), Change::Record);
                    if origin == Origin::Broadcast {
                        self.spread(entry, now);
                    }
                }
            }
            Entry::Down(identity) if *identity == self.identity() => self.refute(identity, now),
            Entry::Down(identity) if self.is_unknown_seed(identity) => self.note_down(*identity, now),
            Entry::Down(identity) => {
                self.check_own_identity(identity, now);
                self.suspect(identity, now);
            }
        }
    }

    /// Whether the identity is its node's current one. New nodes and incarnations are passed to foca. If an
    /// anti-entropy reply is out of date, its sender is corrected.
    fn accept_identity(&mut self, identity: &Identity, origin: Origin, now: Instant) -> bool {
        if identity.node() == self.identity().node() {
            return false;
        }
        match self.shared.table.compare(identity) {
            Comparison::Up => true,
            Comparison::Unknown | Comparison::Newer => {
                let member = foca::Member::alive(*identity);
                self.with_foca(now, |foca, effects| foca.apply_many(std::iter::once(member), false, effects));
                true
            }
            Comparison::NoRoom => {
                self.shared.outputs.dropped(DropReason::MembersFull);
                false
            }
            Comparison::Down | Comparison::Older => {
                if let Origin::Reply(from) = origin {
                    self.send_entries(from, self.shared.table.wanted(&[identity.node()]));
                }
                false
            }
        }
    }

    fn is_unknown_seed(&self, identity: &Identity) -> bool {
        self.seeds.contains_key(&identity.node()) && self.shared.table.compare(identity) == Comparison::Unknown
    }

    /// Adds a member that went down before this node knew it. foca stores such a member without a notification.
    fn note_down(&mut self, identity: Identity, now: Instant) {
        let member = foca::Member::down(identity);
        self.with_foca(now, |foca, effects| foca.apply_many(std::iter::once(member), false, effects));
        self.shared.table.note(identity, State::Down { since: now });
        self.shared.outputs.changed(identity.node(), Change::Down(identity.incarnation()));
    }

    /// Suspects a member that another node reports down. The report may stem from a partition that has healed.
    fn suspect(&mut self, identity: &Identity, now: Instant) {
        let known = self.shared.table.get(identity.node()).filter(|member| member.is_up());
        let known = known.map(|member| member.identity).filter(|known| known <= identity);
        if let Some(known) = known.filter(|known| known.node() != self.identity().node()) {
            self.shared.suspicions.begin(known, Cause::Reported, now);
        }
    }

    /// Refutes another identity of this node whose incarnation is not below the current one.
    fn check_own_identity(&mut self, identity: &Identity, now: Instant) {
        let own = self.identity();
        if identity.node() == own.node() && *identity != own && identity.incarnation() >= own.incarnation() {
            self.refute(identity, now);
        }
    }

    fn refute(&mut self, identity: &Identity, now: Instant) {
        if now >= self.next_incarnation_from {
            self.next_incarnation_from = now + INCARNATION_SPACING;
            self.set_incarnation(identity.after(identity.incarnation()).incarnation(), now);
        }
    }
}

#[cfg(test)]
mod tests;
