//! Combines gossip, the records and the detector into one view of all members.
//!
//! A member is dead if it was declared dead on every shared segment, or if gossip marks it down and the detector does
//! not hear it. A lost member stays lost when gossip marks it down, because no other node could confirm the death.

use super::crypto::KeyId;
use super::detector::{Detector, State};
use super::gossip::{self, Gossip, Seed};
use super::message::{Incarnation, NodeId, SegmentId, Weight};
use super::record::{HoldDown, Record};
use super::roster::{Admission, Roster, RosterEntry};
use super::segments::{segment, segments};
use crate::Mac;
use crate::view::{Liveness, Member, MemberRecord, NodeName};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

/// The state of all members and of this node at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MembershipSnapshot {
    /// The other members whose records have arrived.
    pub members: BTreeMap<NodeName, RemoteMember>,
    /// The members whose records say that their views are current.
    pub current: BTreeSet<NodeName>,
    /// The dead members whose records this node never read, because it started after they died.
    pub gone: BTreeSet<NodeId>,
    /// This node's facts, as other nodes decode them.
    pub own: Arc<MemberRecord>,
    /// The segments on which this node must not answer.
    pub silent_on: BTreeSet<SegmentId>,
    /// This node is silent on all its segments, so the others do not count on it.
    pub silent_everywhere: bool,
    /// How often this node was declared dead on each segment. A join ack can follow within a millisecond, so a reader
    /// of the latest snapshot may never see the segment in [`MembershipSnapshot::silent_on`].
    pub death_notices: BTreeMap<SegmentId, u64>,
    /// This node's hold-down; see [`RemoteMember::holding`].
    pub holding: Option<BTreeSet<SegmentId>>,
    /// When that hold-down ends.
    pub held_until: Option<Instant>,
    /// The segments on which this node proceeds without a join ack.
    pub unconfirmed_on: BTreeSet<SegmentId>,
    /// No heartbeat has arrived since the start, so only their own records show the members as alive.
    pub has_heard_nobody: bool,
    /// A member is returning from a death that this node missed. Other nodes may have taken over its addresses.
    pub missed_death: bool,
}

impl MembershipSnapshot {
    /// Whether this node has returned after it was declared dead, and does not count as fit yet.
    #[must_use]
    pub const fn is_in_hold_down(&self) -> bool {
        self.holding.is_some()
    }

    /// Whether this node is isolated or joining, and may yet learn that it was declared dead.
    pub(crate) fn is_rejoining(&self) -> bool {
        !self.unconfirmed_on.is_empty() || !self.silent_on.is_empty()
    }

    /// Whether membership has a result of its own for a member, alive or not.
    pub(crate) fn has_reached(&self, name: &NodeName) -> bool {
        self.members.get(name).is_some_and(|remote| remote.liveness != Liveness::Unreachable)
    }

    /// Whether another node may answer for addresses without this node knowing, so that it must probe before a
    /// takeover.
    ///
    /// That is the case when:
    /// - a member is lost, or a member that counts was never heard;
    /// - this node hears members that have not confirmed it, as after a start under packet loss or a reconnected cable;
    /// - this node shares no segment with a dead member, as when its interface lost its address and all others seem
    ///   dead;
    /// - this node missed a death, as when it was cut off together with that member.
    #[must_use]
    pub fn has_unverified_owners(&self, own: &NodeName, members: &BTreeMap<NodeName, Member>) -> bool {
        let is_alive = |name: &NodeName| {
            matches!(self.members.get(name), Some(RemoteMember { liveness: Liveness::Alive { .. }, .. }))
        };
        let is_unreachable =
            |(name, member): (&NodeName, &Member)| member.liveness.counts() && name != own && !is_alive(name);
        let is_disjoint_and_dead =
            |remote: &RemoteMember| remote.liveness == Liveness::Dead && self.shares_no_segment_with(remote);
        // Being unconfirmed on a segment without other members means nothing.
        let is_reconnected = |(name, remote): (&NodeName, &RemoteMember)| {
            is_alive(name) && remote.segments().any(|segment| self.unconfirmed_on.contains(&segment))
        };
        let may_be_replaced =
            || self.members.iter().any(is_reconnected) || self.members.values().any(is_disjoint_and_dead);
        (!self.unconfirmed_on.is_empty() && may_be_replaced())
            || self.missed_death
            || self.members.values().any(|remote| remote.liveness == Liveness::Lost)
            || members.values().any(|member| member.liveness == Liveness::Lost)
            || members.iter().any(is_unreachable)
    }

    /// Whether this node hears no member, either at all or on a segment that has members. All nodes may then be probing
    /// all addresses at once.
    #[must_use]
    pub fn is_isolated(&self) -> bool {
        let is_missed = |cut: &BTreeSet<SegmentId>| !cut.is_disjoint(&self.unconfirmed_on);
        let heard = self.members.values().filter_map(|remote| match &remote.liveness {
            Liveness::Alive { cut } => Some(is_missed(cut)),
            Liveness::Unreachable | Liveness::Lost | Liveness::Dead => None,
        });
        let heard: Vec<bool> = heard.collect();
        heard.is_empty() || heard.contains(&true)
    }

    /// The MACs of the missing members on segments where this node is on the majority side. A node that left gracefully
    /// is on neither side: it returns without a hold-down, and its announcements may overtake its record.
    ///
    /// Frames cross a healed partition at once, but a death notice follows only the next reconnect request. In between,
    /// the minority side announces addresses that it is about to give up, and the responder must ignore that.
    ///
    /// Sides are weighed per segment as the detector does, counting all missing members as the other side. In a cluster
    /// of two, neither node declares the other dead, and each keeps what it had before.
    #[must_use]
    pub fn minority_macs(&self, own: &NodeName) -> BTreeSet<Mac> {
        self.own.interfaces.iter().filter_map(segment).flat_map(|on| self.minority_macs_on(on, own)).collect()
    }

    fn minority_macs_on(&self, on: SegmentId, own: &NodeName) -> Vec<Mac> {
        let (mut ours, mut theirs, mut macs) = (vec![own], Vec::new(), Vec::new());
        for (name, member) in self.members.iter().filter(|(_, member)| macs_on(member, on).next().is_some()) {
            match &member.liveness {
                Liveness::Unreachable => theirs.push(name),
                Liveness::Alive { cut } if !cut.contains(&on) => ours.push(name),
                Liveness::Dead if member.facts.draining => {}
                Liveness::Alive { .. } | Liveness::Lost | Liveness::Dead => {
                    theirs.push(name);
                    macs.extend(macs_on(member, on).filter(|_| !member.facts.draining));
                }
            }
        }
        let weight = |side: &[&NodeName]| Weight::of_nodes(side.iter().copied().map(NodeId::of));
        // An unconfirmed node that hears others may still learn that it was in the minority.
        let is_larger = || !self.unconfirmed_on.contains(&on) && weight(&ours) > weight(&theirs);
        if macs.is_empty() || ours.len() + theirs.len() == 2 || is_larger() { macs } else { Vec::new() }
    }

    fn shares_no_segment_with(&self, remote: &RemoteMember) -> bool {
        let others: BTreeSet<_> = remote.segments().collect();
        !others.is_empty() && !self.own.interfaces.iter().filter_map(segment).any(|own| others.contains(&own))
    }
}

fn macs_on(member: &RemoteMember, on: SegmentId) -> impl Iterator<Item = Mac> {
    member.facts.macs_of(move |it| segment(it) == Some(on))
}

/// Another member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteMember {
    /// The member's state across all shared segments.
    pub liveness: Liveness,
    /// The incarnation that wrote its record. It changes with each start and each return.
    pub incarnation: Incarnation,
    /// The facts in its record.
    pub facts: Arc<MemberRecord>,
    /// The segments on which the member is in a hold-down; an empty set means all.
    pub holding: Option<BTreeSet<SegmentId>>,
}

impl RemoteMember {
    fn segments(&self) -> impl Iterator<Item = SegmentId> {
        self.facts.interfaces.iter().filter_map(segment)
    }
}

/// The decoded records of the members in gossip.
#[derive(Debug, Default)]
pub(super) struct Records {
    read: BTreeMap<NodeId, Read>,
    /// The members that gossip marked down while this node was isolated. Gossip needs a moment to find them again
    /// afterwards.
    given_up: BTreeSet<NodeId>,
    /// The incarnations that this node saw die. An entry stays until a later incarnation is confirmed and out of its
    /// hold-down.
    tombstones: BTreeMap<NodeId, Incarnation>,
}

#[derive(Debug)]
struct Read {
    record: Record,
    facts: Arc<MemberRecord>,
    addresses: BTreeMap<SegmentId, IpAddr>,
}

impl Records {
    /// Decodes the record that gossip now has for a node.
    ///
    /// # Errors
    /// A drop reason if the record is invalid. The previous record then stays.
    pub(super) fn take(&mut self, node: NodeId, gossip: &Gossip) -> Result<(), &'static str> {
        let Some(member) = gossip.member(node) else {
            self.read.remove(&node);
            return Ok(());
        };
        let Some(raw) = &member.record else { return Ok(()) };
        let record = Record::decode(&raw.bytes).map_err(|error| error.as_str())?;
        if NodeId::of(&record.node) != node {
            return Err("AnothersRecord");
        }
        let back = record.hold_down == HoldDown::Free && !record.confirmed_on.is_empty();
        if back && self.tombstones.get(&node).is_some_and(|ended| record.incarnation > *ended) {
            self.tombstones.remove(&node);
        }
        let host = member.identity.address().ip();
        let mut addresses = segments(&record.facts.interfaces, host);
        addresses.insert(SegmentId::NODE_NETWORK, host);
        let facts = Arc::new(record.facts.clone());
        self.read.insert(node, Read { record, facts, addresses });
        Ok(())
    }

    /// Leaves a tombstone for a node.
    pub(super) fn note_death(&mut self, node: NodeId) {
        let ended = self.read.get(&node).map_or(Incarnation(0), |read| read.record.incarnation);
        self.tombstones.entry(node).or_insert(ended);
    }

    /// Whether a member is in a hold-down although this node never saw it die.
    pub(super) fn has_missed_death(&self) -> bool {
        self.read
            .iter()
            .any(|(node, read)| read.record.hold_down != HoldDown::Free && !self.tombstones.contains_key(node))
    }

    /// Records that gossip marked a node down or up, and whether this node was isolated at the time.
    pub(super) fn note_absence(
        &mut self,
        node: NodeId,
        gossip: &Gossip,
        detector: &Detector,
        own: &BTreeSet<SegmentId>,
    ) {
        if gossip.member(node).is_some_and(|member| !member.is_up()) {
            self.note_death(node);
        }
        let is_lost = || own.iter().any(|segment| detector.state(*segment, node) == Some(State::Lost));
        match gossip.member(node).map(gossip::Member::is_up) {
            Some(false) if is_lost() => _ = self.given_up.insert(node),
            Some(false) => {}
            Some(true) | None => _ = self.given_up.remove(&node),
        }
    }

    /// A node's latest record.
    pub(super) fn get(&self, node: NodeId) -> Option<&Record> {
        Some(&self.read.get(&node)?.record)
    }

    /// A node's address on a segment.
    pub(super) fn address(&self, node: NodeId, segment: SegmentId) -> Option<IpAddr> {
        self.read.get(&node)?.addresses.get(&segment).copied()
    }

    /// Maps addresses to nodes. If a dead node's address has moved to a live node, the live node wins.
    pub(super) fn addresses(&self, gossip: &Gossip, seeds: &[Seed], port: u16) -> BTreeMap<SocketAddr, NodeId> {
        let (up, gone): (Vec<_>, Vec<_>) = gossip.members().partition(|member| member.is_up());
        let own = |member: &&gossip::Member| (member.identity.address(), member.identity.node());
        let on_segments = gone.iter().chain(&up).flat_map(|member| {
            let node = member.identity.node();
            let addresses = self.read.get(&node).into_iter().flat_map(|read| read.addresses.values());
            addresses.map(move |address| (SocketAddr::new(*address, port), node))
        });
        let seeds = seeds.iter().map(|seed| (seed.address, NodeId::of(&seed.node)));
        // Later entries override earlier ones.
        gone.iter().map(own).chain(on_segments).chain(seeds).chain(up.iter().map(own)).collect()
    }

    /// The keys that each live member can decrypt with.
    pub(super) fn keys<'a>(&'a self, gossip: &'a Gossip) -> impl Iterator<Item = &'a [KeyId]> {
        let up = gossip.members().filter(|member| member.is_up());
        up.filter_map(|member| Some(self.read.get(&member.identity.node())?.record.keys.as_slice()))
    }

    /// Builds the detector's roster. A member that is down in gossip stays in it while the detector needs it.
    ///
    /// The detector reconnects to dead and lost members. It also checks a member that it considers alive sooner than
    /// gossip does, and the `Down` may come from the other side of a healed partition. A member that left gracefully is
    /// removed, so that its silence causes no death notice.
    pub(super) fn roster(&self, gossip: &Gossip, (detector, own): (&Detector, &BTreeSet<SegmentId>)) -> Roster {
        let held = |node: NodeId| {
            // A cordoned member drains too, but stops staying with its pods when it leaves.
            let stays = self.read.get(&node).is_none_or(|read| !read.facts.draining || read.facts.stays_with_pods);
            own.iter().any(|segment| match detector.state(*segment, node) {
                Some(State::Alive | State::Suspect) => stays,
                Some(State::Lost | State::Dead { .. }) => true,
                Some(State::Unreachable) | None => false,
            })
        };
        let members = gossip.members().filter(|member| member.is_up() || held(member.identity.node()));
        let listed = members.filter_map(|member| Some((member.identity.node(), self.listed(member)?)));
        Roster { segments: own.clone(), members: listed.collect(), absent: gossip.absent().into_keys().collect() }
    }

    /// A member's roster entry. It has the record's incarnation, because gossip also increments the incarnation for
    /// refutations, without a step-down or a join. A record from an earlier boot says nothing about the running
    /// process.
    fn listed(&self, member: &gossip::Member) -> Option<RosterEntry> {
        let read @ Read { record, addresses, .. } = self.read.get(&member.identity.node())?;
        let current = read.is_of_process(member);
        let admission = |segment: &SegmentId| {
            if current && record.confirmed_on.contains(segment) { Admission::Confirmed } else { Admission::Unconfirmed }
        };
        let incarnation = if current { record.incarnation } else { member.identity.incarnation() };
        let segments = addresses.keys().map(|segment| (*segment, admission(segment))).collect();
        Some(RosterEntry { incarnation, leaving: false, segments })
    }

    /// See [`MembershipSnapshot::current`].
    pub(super) fn current(&self) -> BTreeSet<NodeName> {
        let records = self.read.values().map(|read| &read.record);
        records.filter(|record| record.is_current).map(|record| record.node.clone()).collect()
    }

    /// The dead nodes without a record.
    pub(super) fn gone(&self, gossip: &Gossip, detector: &Detector) -> BTreeSet<NodeId> {
        let gone = gossip.members().filter(|member| !member.is_up()).map(|member| member.identity.node());
        gone.chain(detector.dead_outside_roster()).filter(|node| !self.read.contains_key(node)).collect()
    }

    /// The members whose records have arrived, by name.
    pub(super) fn members(
        &self,
        gossip: &Gossip,
        detector: &Detector,
        own: &BTreeSet<SegmentId>,
    ) -> BTreeMap<NodeName, RemoteMember> {
        let members = gossip.members().filter_map(|member| {
            let read = self.read.get(&member.identity.node())?;
            let is_lost = self.given_up.contains(&member.identity.node());
            let liveness = liveness((member, is_lost), read, (detector, own));
            let holding = (read.record.hold_down != HoldDown::Free).then(|| read.record.held_on.clone());
            let remote =
                RemoteMember { liveness, incarnation: read.record.incarnation, facts: read.facts_of(member), holding };
            Some((read.record.node.clone(), remote))
        });
        members.collect()
    }
}

impl Read {
    fn is_of_process(&self, member: &gossip::Member) -> bool {
        self.record.boot.number() == member.identity.boot()
    }

    /// A new speaker's record arrives a moment after it has joined. Its predecessor's cannot show that the node has the
    /// same boot.
    fn facts_of(&self, member: &gossip::Member) -> Arc<MemberRecord> {
        if self.is_of_process(member) {
            return Arc::clone(&self.facts);
        }
        Arc::new(MemberRecord { boot: None, ..(*self.facts).clone() })
    }
}

fn liveness(
    (member, is_given_up): (&gossip::Member, bool),
    read: &Read,
    (detector, own): (&Detector, &BTreeSet<SegmentId>),
) -> Liveness {
    let common = read.addresses.keys().filter(|segment| own.contains(segment));
    let states = common.map(|segment| (*segment, detector.state(*segment, member.identity.node())));
    let states: Vec<_> = states.filter_map(|(segment, state)| Some((segment, state?))).collect();
    let is = |wanted: fn(&State) -> bool| states.iter().any(|(_, state)| wanted(state));
    let alive = is(|state| matches!(state, State::Alive | State::Suspect));
    // The member no longer has to send heartbeats on this node's segments, so its silence there says nothing.
    let is_elsewhere = !read.record.confirmed_on.is_empty() && read.record.confirmed_on.is_disjoint(own);
    if is(|state| *state == State::Lost) && !alive && !(is_elsewhere && member.is_up()) {
        return Liveness::Lost;
    }
    if !member.is_up() && !alive {
        return if is_given_up { Liveness::Lost } else { Liveness::Dead };
    }
    // On a segment where this node is isolated, it cannot declare the member dead, but must not count on it either.
    let is_missed = |state: State| !state.is_present() || state == State::Lost;
    let missed = states.iter().filter(|(_, state)| is_missed(*state)).map(|(segment, _)| *segment);
    let cut: BTreeSet<SegmentId> = missed.collect();
    // The member may be silent on a segment only because it announces no address there.
    let elsewhere = !cut.is_empty() && cut.len() < states.len();
    if alive || states.is_empty() || elsewhere {
        return Liveness::Alive { cut };
    }
    match (cut.is_empty(), is_elsewhere) {
        (true, _) => Liveness::Unreachable,
        (false, true) => Liveness::Alive { cut },
        (false, false) => Liveness::Dead,
    }
}

#[cfg(test)]
mod tests;
