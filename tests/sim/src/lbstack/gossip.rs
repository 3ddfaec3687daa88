//! A speaker's membership thread.
//!
//! Heartbeats would take nearly all of the simulation's time. All members therefore share a clock of their own, which
//! stops while nothing happens to them. Their machines cannot tell: a day without a change lasts only seconds for them.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rand::RngExt as _;
use speaker::offline::OfflineSpeaker;
use speaker_core::membership::crypto::{BootId, Key, Keyring};
use speaker_core::membership::gossip::ClusterId;
use speaker_core::membership::message::Incarnation;
use speaker_core::membership::{Membership, MembershipInput, MembershipSnapshot, MembershipState, Output, Start};
use speaker_core::speaker::{Inheritance, Input};
use speaker_core::view::{MedCounter, MedState};

use super::speaker::{Process, Surroundings};
use crate::model::node::{self, NodeId};
use crate::model::trace;
use crate::network::Message;

pub(crate) const PORT: u16 = 7_945;
/// How long the clock runs after a new input or a changed snapshot.
pub(crate) const AFTER_CHANGE: Duration = Duration::from_secs(2);
/// The same after a member has fallen silent, which SWIM and an isolated node notice late.
pub(crate) const AFTER_SILENCE: Duration = Duration::from_secs(15);

pub(crate) struct GossipClock {
    /// The sum of the pauses that have ended.
    lag: Duration,
    runs_until: Instant,
}

impl GossipClock {
    pub(crate) fn new(now: Instant) -> Self {
        Self { lag: Duration::ZERO, runs_until: now }
    }

    pub(crate) fn run_for(&mut self, time: Duration, now: Instant) {
        self.lag += now.saturating_duration_since(self.runs_until);
        self.runs_until = self.runs_until.max(now + time);
    }

    pub(crate) fn read(&self, now: Instant) -> Instant {
        now.min(self.runs_until) - self.lag
    }

    /// When the clock will show this time; `None` if it stops before.
    fn when(&self, shown: Instant) -> Option<Instant> {
        Some(shown + self.lag).filter(|time| *time <= self.runs_until)
    }
}

#[derive(Default)]
pub(crate) struct Gossip {
    machine: Option<Membership>,
    due: Option<Instant>,
    published: Option<Arc<MembershipSnapshot>>,
    med: Option<MedState>,
}

impl Process {
    pub(crate) fn gossip_timeout(&self, clock: &GossipClock) -> Option<Instant> {
        self.gossip.poll_timeout(clock)
    }

    pub(crate) fn handle_gossip_timeout(&mut self, around: &mut Surroundings<'_>) {
        if self.drive_gossip(around, Membership::handle_timeout) {
            self.settle(around);
        }
    }

    pub(crate) fn handle_datagram(&mut self, from: NodeId, bytes: &mut [u8], around: &mut Surroundings<'_>) {
        if self.drive_gossip(around, |machine, now| machine.handle_datagram(socket(from), bytes, now)) {
            self.settle(around);
        }
    }

    pub(super) fn configure_gossip(&mut self, input: &MembershipInput, around: &mut Surroundings<'_>) {
        if !input.is_needed || self.is_superseded {
            return;
        }

        around.gossip_clock.run_for(AFTER_CHANGE, around.cluster.now);
        if !self.gossip.has_started() {
            self.start_gossip(around);
        }
        let counter = self.gossip.med_counter();
        self.drive_gossip(around, |machine, now| machine.handle_input(input, counter, now));
    }

    pub(super) fn leave_gossip(&mut self, around: &mut Surroundings<'_>) {
        around.gossip_clock.run_for(AFTER_SILENCE, around.cluster.now);
        self.drive_gossip(around, Membership::handle_leave);
        self.gossip.stop();
    }

    fn start_gossip(&mut self, around: &mut Surroundings<'_>) {
        let now = around.cluster.now;
        let mut previous = None;
        // Only one speaker of a node has the port, even if both start together.
        if let Some(old) = &mut around.predecessor {
            old.is_superseded = true;
        }
        if let Some(old) = &mut around.predecessor
            && let Some(machine) = old.gossip.stop()
        {
            previous = Some(machine.incarnation());
            self.gossip.med = old.gossip.med;
            let inheritance = Inheritance { addresses: old.owned.to_vec().into(), history: old.history.clone() };
            self.speaker.handle_input(Input::Inherited(inheritance), now);
        }

        let incarnation = Incarnation::at_start(1 + (now - around.cluster.epoch).as_secs(), previous);
        self.gossip.start(self.node, incarnation, around.network.random.random(), around.gossip_clock.read(now));
    }

    /// Returns whether the speaker has got an input.
    pub(super) fn drive_gossip(
        &mut self,
        around: &mut Surroundings<'_>,
        event: impl FnOnce(&mut Membership, Instant),
    ) -> bool {
        let now = around.cluster.now;
        let send = |to: SocketAddr, bytes| {
            if let Some(to) = node::with_address(to.ip())
                && around.cluster.are_connected(self.node, to)
            {
                around.network.send(Message::Gossip { from: self.node, to, bytes }, now);
            }
        };
        let was_holding = self.gossip.is_in_hold_down();
        let has_input = self.gossip.drive(&mut self.speaker, (around.gossip_clock, now), event, send);

        if was_holding != self.gossip.is_in_hold_down() {
            let change = if was_holding { "ends" } else { "begins" };
            trace!(around.cluster, "{}: its hold-down {change}", node::name(self.node));
        }
        has_input
    }
}

impl Gossip {
    /// `shown` is the time on the members' clock.
    pub(crate) fn start(&mut self, node: NodeId, incarnation: Incarnation, seed: u64, shown: Instant) {
        let boot = BootId::new(seed | 1).expect("an odd number is not zero");
        let start = Start {
            node: node::name(node).into(),
            boot,
            incarnation,
            address: socket(node),
            cluster: ClusterId(1),
            seed,
        };
        let keyring = Keyring::new(vec![Key::parse(&[7; 32]).expect("it has 32 bytes")]).expect("it has a key");
        self.machine = Some(Membership::new(start, keyring, shown));
        self.med = Some(MedState::Learning(self.med_counter()));
    }

    pub(crate) fn has_started(&self) -> bool {
        self.med.is_some()
    }

    pub(crate) fn poll_timeout(&self, clock: &GossipClock) -> Option<Instant> {
        clock.when(self.due?)
    }

    /// Gives the machine an event, and sends its datagrams. Returns whether the speaker has got an input.
    pub(crate) fn drive(
        &mut self,
        speaker: &mut OfflineSpeaker,
        (clock, now): (&mut GossipClock, Instant),
        event: impl FnOnce(&mut Membership, Instant),
        mut send: impl FnMut(SocketAddr, Vec<u8>),
    ) -> bool {
        let shown = clock.read(now);
        let Some(machine) = &mut self.machine else { return false };
        event(machine, shown);

        let mut has_event = false;
        while let Some(output) = machine.poll_output() {
            has_event |= matches!(output, Output::Changed(_));
            if let Output::Send { to, datagram } = output {
                send(to, datagram);
            }
        }
        self.due = machine.poll_timeout();

        let med = self.med.map(|med| med.merge(machine.med_state(shown)));
        let has_new_med = std::mem::replace(&mut self.med, med) != med;
        if let Some(med) = med
            && has_new_med
        {
            speaker.handle_input(Input::Med(med), now);
        }
        let snapshot = has_event.then(|| machine.snapshot());
        let has_new_snapshot = snapshot.is_some_and(|snapshot| self.publish(snapshot, speaker, now));

        // A hold-down must end on time.
        if has_new_snapshot || self.is_in_hold_down() {
            clock.run_for(AFTER_CHANGE, now);
        }
        has_new_med || has_new_snapshot
    }

    /// As in the product, the first snapshot that counts is one in which this node has joined.
    fn publish(&mut self, snapshot: MembershipSnapshot, speaker: &mut OfflineSpeaker, now: Instant) -> bool {
        let is_new = self.published.as_deref().map_or(!snapshot.silent_everywhere, |known| *known != snapshot);
        if is_new {
            let snapshot = Arc::clone(self.published.insert(Arc::new(snapshot)));
            speaker.handle_input(Input::Membership(MembershipState::Running(snapshot)), now);
        }
        is_new
    }

    fn is_in_hold_down(&self) -> bool {
        self.published.as_ref().is_some_and(|snapshot| snapshot.is_in_hold_down())
    }

    pub(crate) fn stop(&mut self) -> Option<Membership> {
        self.due = None;
        self.machine.take()
    }

    pub(crate) fn med_counter(&self) -> MedCounter {
        self.med.map(MedState::counter).unwrap_or_default()
    }
}

fn socket(node: NodeId) -> SocketAddr {
    (node::address(node), PORT).into()
}
