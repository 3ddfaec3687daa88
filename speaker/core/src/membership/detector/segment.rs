//! The detector's state machine for one segment.
//!
//! The `impl` blocks cover, in order: roster and timers, incoming messages, suspicion, death notices, and joining.

use super::broadcasts::{Broadcasts, Kind};
use super::contact::{Contact, Search};
use super::early_notices::EarlyNotices;
use super::local_state::{Joining, LocalState, Step};
use super::members::{Member, Members, SenderStatus};
use super::output::Output;
use super::own::Own;
use super::state::{Event, State};
use super::suspicions::Suspicion;
use super::timing::{
    ISOLATION_PAUSE, JOIN_INTERVAL, JOIN_TIMEOUT, MANY_DEAD_RATIO, MASS_FAILURE, MAX_NOTICES_PER_JOIN, PROBE_INTERVAL,
    PROBE_ROUNDS, RECONNECT_INTERVAL, RETRACT_DELAY, SEARCH_FANOUT, SPOT_CHECKS, VERIFY_NOTICES_FOR,
};
use crate::membership::message::{DeathNotice, Heard, Incarnation, Message, NodeId, Probe, SegmentId, Weight};
use crate::membership::roster::{Admission, Roster};
use std::cmp::Reverse;
use std::time::Instant;

/// The detector's state on one segment.
#[derive(Debug)]
pub(super) struct Segment {
    id: SegmentId,
    pub(super) members: Members,
    pub(super) local_state: LocalState,
    pub(super) contact: Contact,
    suspicions: Vec<Suspicion>,
    broadcasts: Broadcasts,
    pub(super) early_notices: EarlyNotices,
    /// Until then, this node verifies death notices itself, because it has just stepped down. They may come from its
    /// old side, and would gain the majority's weight if it relayed them.
    verify_notices_until: Option<Instant>,
    // The position of the round-robin over members, for join requests and spot checks.
    cursor: usize,
    next_reconnect: Instant,
    next_heartbeat: Instant,
}

impl Segment {
    pub(super) fn new(id: SegmentId, own: &mut Own, now: Instant) -> Self {
        Self {
            id,
            members: Members::new(own.node),
            local_state: LocalState::Joining(Joining::new(now)),
            contact: Contact::Never,
            suspicions: Vec::new(),
            broadcasts: Broadcasts::default(),
            early_notices: EarlyNotices::default(),
            verify_notices_until: None,
            // Nodes that start together must not all contact the same member.
            cursor: usize::try_from(own.draw() % 4096).unwrap_or(0),
            next_reconnect: now + own.jitter(RECONNECT_INTERVAL),
            next_heartbeat: now,
        }
    }

    pub(super) fn handle_roster(&mut self, roster: &Roster, own: &mut Own, now: Instant) {
        let (id, this_node, deadline) = (self.id, own.node, now + own.timing.window());
        let others = roster.members.iter().filter(move |(node, entry)| **node != this_node && !entry.leaving);
        let listed = others.filter_map(move |(node, entry)| Some((*node, entry, *entry.segments.get(&id)?)));
        for (node, state) in self.members.replace(listed.clone(), deadline) {
            // Under packet loss records arrive late, and until then there was no member to ask.
            self.local_state.restart_timeout(now);
            own.emit(Output::StateChanged { segment: id, node, state });
        }
        for (index, (node, entry, admission)) in listed.enumerate() {
            let Some(member) = self.members.get_mut(index) else { continue };
            member.incarnation = member.incarnation.max(entry.incarnation);
            if admission == Admission::Confirmed {
                self.confirm(index, entry.incarnation, own, now);
            }
            if let Some(declared_dead) = self.early_notices.take(node)
                && (entry.incarnation <= declared_dead || admission == Admission::Unconfirmed)
            {
                self.apply_early_notice(index, declared_dead, own, now);
            }
        }
        self.early_notices.expect(&roster.absent, now);
        let members = &self.members;
        self.suspicions.retain(|suspicion| members.find(suspicion.about).is_some());
    }

    /// Applies a record that shows the member as confirmed in this incarnation.
    fn confirm(&mut self, index: usize, incarnation: Incarnation, own: &mut Own, now: Instant) {
        let Some(member) = self.members.get_mut(index) else { return };
        member.confirmed = member.confirmed.max(incarnation);
        let was_present = member.state.is_present();
        self.apply(index, Event::Confirmed(incarnation), own, now);
        let returned = self.members.get(index).filter(|member| !was_present && member.state.is_present());
        if let Some(node) = returned.map(|member| member.node).filter(|_| self.may_declare_dead() && !own.stalled) {
            // The member got no notices while it was dead. The monitors of each dead node resend theirs, because other
            // nodes may have learned of that death only after they saw the member return.
            self.send_notices(node, Member::is_monitored, own);
        }
    }

    /// Joins again after a stall. This node was not listening, so the members' silence means nothing.
    pub(super) fn handle_wake(&mut self, own: &mut Own, now: Instant) {
        self.restart_windows(own, now);
        self.broadcasts = Broadcasts::default();
        if self.contact.has_contact() {
            self.contact = Contact::Recent { heard: now };
        }
        self.local_state = LocalState::Joining(Joining::after_stall(now));
        own.emit(Output::Silenced(self.id));
        self.continue_joining(own, now);
    }

    pub(super) fn handle_timeout(&mut self, own: &mut Own, now: Instant) {
        self.send_heartbeats(own, now);
        self.continue_joining(own, now);
        self.search(own, now);
        self.suspect_overdue(own, now);
        self.probe_suspects(own, now);
        self.broadcast_due(own, now);
        self.reconnect(own, now);
    }

    pub(super) fn poll_timeout(&self, own: &Own) -> Instant {
        let mut next = self.next_reconnect;
        if self.sends_heartbeats(own) {
            // With no dead members there is no need to reconnect, and the other periodic work can wait for a heartbeat.
            let is_whole = self.members.present() == self.members.len();
            next = if is_whole { self.next_heartbeat } else { next.min(self.next_heartbeat) };
        }
        if let LocalState::Joining(joining) = self.local_state {
            next = next.min(joining.next);
        } else if self.contact.has_contact() {
            next = self.next_suspicion_due(self.search_due(own).map_or(next, |due| next.min(due)));
        }
        self.broadcasts.due().map_or(next, |due| next.min(due))
    }

    /// Applies an event to a member and emits the change.
    fn apply(&mut self, index: usize, event: Event, own: &mut Own, now: Instant) {
        let Some((node, state)) = self.members.apply(index, event, now + own.timing.window()) else { return };
        if state != State::Suspect {
            self.suspicions.retain(|suspicion| suspicion.about != node);
        }
        own.emit(Output::StateChanged { segment: self.id, node, state });
    }

    fn apply_to_all(&mut self, event: Event, own: &mut Own, now: Instant) {
        for index in 0..self.members.len() {
            self.apply(index, event, own, now);
        }
    }

    /// Restarts every member's window and every suspicion.
    fn restart_windows(&mut self, own: &Own, now: Instant) {
        for index in 0..self.members.len() {
            let Some(member) = self.members.get_mut(index) else { continue };
            member.due = now + own.timing.window();
        }
        self.suspicions.iter_mut().for_each(|suspicion| suspicion.restart(now));
    }

    fn send(&self, own: &mut Own, to: NodeId, message: Message) {
        own.send(to, self.id, message);
    }

    /// Starts heartbeats at a random phase, so that nodes that start together do not send together.
    fn start_heartbeats(&mut self, own: &mut Own, now: Instant) {
        let permille = u32::try_from(own.draw() % 1000).unwrap_or(0);
        self.next_heartbeat = now + own.timing.interval * (permille + 1) / 1000;
    }

    /// Pauses heartbeats after this node became isolated. If only its receive path is broken, the others still hear it
    /// and would never take over; the pause makes them declare it dead.
    fn pause(&mut self, own: &Own, now: Instant) {
        let until = now + own.timing.window() + ISOLATION_PAUSE;
        (self.next_heartbeat, self.next_reconnect) = (until, until);
    }

    /// Resumes heartbeats, because a member was heard.
    fn end_pause(&mut self, own: &Own, now: Instant) {
        self.next_heartbeat = self.next_heartbeat.min(now + own.timing.interval);
    }

    fn sends_heartbeats(&self, own: &Own) -> bool {
        !own.stalled && matches!(self.local_state, LocalState::Admitted(_))
    }

    fn send_heartbeats(&mut self, own: &mut Own, now: Instant) {
        if !self.sends_heartbeats(own) || now < self.next_heartbeat {
            return;
        }
        for monitor in self.members.monitors() {
            own.send(*monitor, self.id, Message::Heartbeat(self.id));
        }
        self.next_heartbeat = now + own.jitter(own.timing.interval);
    }
}

impl Segment {
    /// Any message counts as a heartbeat, unless its incarnation is dead or outdated. Such a sender is corrected, and
    /// only a dead sender's notice about this node is acted on.
    pub(super) fn handle_message(
        &mut self,
        from: (NodeId, Incarnation),
        message: &Message,
        own: &mut Own,
        now: Instant,
    ) {
        let (node, incarnation) = from;
        let Some(index) = self.members.find(node) else { return self.handle_unknown_sender(from, message, own, now) };
        let Some(member) = self.members.get_mut(index) else { return };
        match member.sender_status(incarnation) {
            SenderStatus::Current => {
                self.note_heard(index, incarnation, own, now);
                self.note_contact(own, now);
                self.dispatch(from, message, own, now);
                if matches!(message, Message::Heartbeat(_)) {
                    self.notify_returned(index, own, now);
                }
            }
            SenderStatus::DeclaredDead(_) => {
                self.note_contact(own, now);
                self.reconnect_sooner(now);
                if let Message::DeathNotice(notice) = message
                    && notice.about == own.node
                {
                    self.handle_own_notice(node, *notice, own, now);
                } else {
                    self.correct(node, own, now);
                }
            }
            SenderStatus::Outdated(by) => {
                if member.take_correction_slot(now) {
                    let probe = Probe { segment: self.id, about: node, incarnation };
                    self.send(own, node, Message::ProbeReply(probe, Heard::Newer(by)));
                }
            }
        }
    }

    /// Records that some member was heard, which ends an isolation.
    fn note_contact(&mut self, own: &mut Own, now: Instant) {
        self.local_state.heard(now);
        if self.contact.hear(now) {
            self.apply_to_all(Event::Reconnected, own, now);
            self.restart_windows(own, now);
            self.end_pause(own, now);
        }
    }

    fn dispatch(&mut self, from: (NodeId, Incarnation), message: &Message, own: &mut Own, now: Instant) {
        let (node, incarnation) = from;
        match message {
            Message::Heartbeat(_) | Message::Isolated(_) | Message::Gossip(_) | Message::Records(_) => {}
            Message::Probe(probe) => self.handle_probe(node, *probe, own, now),
            Message::ProbeReply(probe, Heard::Newer(incarnation)) if probe.about == own.node => {
                self.handle_newer_incarnation(*incarnation, own, now)
            }
            Message::ProbeReply(probe, heard) => self.handle_probe_reply(*probe, *heard, own, now),
            Message::DeathNotice(notice) if notice.about == own.node => self.handle_own_notice(node, *notice, own, now),
            Message::DeathNotice(notice) if notice.about == node => self.handle_step_down(*notice, own, now),
            Message::DeathNotice(notice) => self.handle_notice(node, *notice, own, now),
            Message::JoinRequest(_) => {
                let member = self.members.find(node).and_then(|index| self.members.get_mut(index));
                if member.is_some_and(|member| member.take_notice_slot(now)) {
                    self.send_notices(node, |_| true, own);
                }
                self.notify_of_own_death(node, own);
                self.send(own, node, Message::JoinAck(self.id, incarnation));
            }
            Message::JoinAck(_, incarnation) => self.handle_join_ack(*incarnation, own, now),
        }
    }

    /// Handles a sender that is not in the roster yet. Its claims about other members are ignored.
    fn handle_unknown_sender(&mut self, from: (NodeId, Incarnation), message: &Message, own: &mut Own, now: Instant) {
        let (node, incarnation) = from;
        self.local_state.heard(now);
        match message {
            Message::JoinRequest(_) => {
                self.notify_of_own_death(node, own);
                self.send(own, node, Message::JoinAck(self.id, incarnation));
            }
            Message::Probe(probe) if probe.about == own.node => self.handle_probe(node, *probe, own, now),
            Message::ProbeReply(probe, Heard::Newer(incarnation)) if probe.about == own.node => {
                self.handle_newer_incarnation(*incarnation, own, now)
            }
            Message::DeathNotice(notice) if notice.about == own.node => self.handle_own_notice(node, *notice, own, now),
            Message::Heartbeat(_)
            | Message::Isolated(_)
            | Message::Probe(_)
            | Message::ProbeReply(..)
            | Message::DeathNotice(_)
            | Message::JoinAck(..)
            | Message::Gossip(_)
            | Message::Records(_) => {}
        }
    }

    /// Joins again if another member knows this node in a higher incarnation.
    fn handle_newer_incarnation(&mut self, incarnation: Incarnation, own: &mut Own, now: Instant) {
        if incarnation > own.incarnation {
            own.bump_incarnation(incarnation);
            if matches!(self.local_state, LocalState::Admitted(_)) {
                own.emit(Output::Silenced(self.id));
            }
            self.start_joining(own, now);
        }
    }

    fn handle_probe(&mut self, to: NodeId, probe: Probe, own: &mut Own, now: Instant) {
        if probe.about == own.node {
            self.handle_newer_incarnation(probe.incarnation, own, now);
            if !own.stalled {
                self.send(own, to, Message::Heartbeat(self.id));
            }
            return;
        }
        let member = self.members.by_node(probe.about);
        let window = own.timing.window();
        let message = match member.map(|member| (member.state, member)) {
            Some((State::Dead { incarnation }, _)) if incarnation >= probe.incarnation => {
                Message::DeathNotice(self.notice(probe.about, incarnation))
            }
            Some((_, member)) => Message::ProbeReply(probe, member.heard_status(probe.incarnation, window, now)),
            None => Message::ProbeReply(probe, Heard::Not),
        };
        self.send(own, to, message);
    }

    /// Sends a dead member that sends heartbeats again its own death notice. The node that acknowledged its join may
    /// have just started too, and not know of the death.
    fn notify_returned(&mut self, index: usize, own: &mut Own, now: Instant) {
        let Some(member) = self.members.get_mut(index) else { return };
        if !member.state.is_present() && member.take_correction_slot(now) {
            let node = member.node;
            self.notify_of_own_death(node, own);
        }
    }

    /// Sends a member its own death notice, if there is one: after a restart it does not know that it was declared
    /// dead.
    fn notify_of_own_death(&self, to: NodeId, own: &mut Own) {
        let declared_dead = match self.members.by_node(to) {
            Some(member) => member.state.dead_in(),
            None => self.early_notices.declared_dead(to),
        };
        if let Some(incarnation) = declared_dead {
            self.send(own, to, Message::DeathNotice(self.notice(to, incarnation)));
        }
    }

    /// Sends a joining or returning member the death notices that it may have missed: those matching `about`, and the
    /// early ones.
    fn send_notices(&self, to: NodeId, about: impl Fn(&Member) -> bool, own: &mut Own) {
        let dead = self.members.iter().filter(|member| member.node != to && about(member));
        let dead = dead.filter_map(|member| Some((member.node, member.state.dead_in()?)));
        for (about, incarnation) in dead.chain(self.early_notices.dead()).take(MAX_NOTICES_PER_JOIN) {
            self.send(own, to, Message::DeathNotice(self.notice(about, incarnation)));
        }
    }
}

impl Segment {
    /// The earlier of `next` and the next time at which a suspicion starts or probes.
    fn next_suspicion_due(&self, next: Instant) -> Instant {
        let monitored = self.members.monitored().iter().filter_map(|index| self.members.get(*index));
        let windows = monitored.filter(|member| member.state == State::Alive).map(|member| member.due);
        windows.chain(self.suspicions.iter().map(|suspicion| suspicion.next)).fold(next, Instant::min)
    }

    fn may_declare_dead(&self) -> bool {
        matches!(self.local_state, LocalState::Admitted(_)) && self.contact.has_contact()
    }

    /// Suspects each monitored member whose window has passed.
    fn suspect_overdue(&mut self, own: &mut Own, now: Instant) {
        if !self.may_declare_dead() {
            return;
        }
        let mut from = 0;
        while let Some(index) = self.members.monitored().get(from).copied() {
            from += 1;
            let Some(subject) = self.members.get(index).filter(|subject| subject.due <= now) else { continue };
            if subject.state == State::Alive {
                self.begin_suspicion(index, false, own, now);
            }
        }
    }

    fn begin_suspicion(&mut self, index: usize, is_spot_check: bool, own: &mut Own, now: Instant) {
        let Some(about) = self.members.get(index).map(|member| member.node) else { return };
        let witnesses = self.members.other_monitors(about);
        self.apply(index, Event::Overdue, own, now);
        self.suspicions.push(Suspicion::new(about, witnesses, is_spot_check, now));
    }

    /// Probes a member that another node declared dead, instead of accepting the notice.
    fn verify_notice(&mut self, index: usize, own: &mut Own, now: Instant) {
        if self.members.get(index).is_some_and(|member| member.state == State::Alive) {
            self.begin_suspicion(index, true, own, now);
        }
    }

    /// After a mass failure, probes members that this node does not monitor. Their monitors may have died too: with
    /// three survivors out of a hundred, ninety nodes would otherwise count as alive forever.
    fn spot_check(&mut self, own: &mut Own, now: Instant) {
        if !self.may_declare_dead()
            || self.members.iter().filter(|member| member.died_recently(now)).count() < MASS_FAILURE
        {
            return;
        }
        let window = own.timing.window();
        let running = self.suspicions.iter().filter(|suspicion| suspicion.is_spot_check).count();
        for _ in running..SPOT_CHECKS {
            let next = self.members.next_after(self.cursor, |member| {
                member.state == State::Alive && !member.is_monitored() && !member.was_heard_within(window, now)
            });
            let Some(index) = next else { return };
            self.cursor = index;
            self.begin_suspicion(index, true, own, now);
        }
    }

    /// Sends the probes that are due, and declares a member dead after the last round.
    ///
    /// A missing reply counts against the member, so that simultaneous deaths do not block each other. Two safeguards
    /// apply. This node must have heard some member during the first half of the rounds, which shows that replies can
    /// reach it. And every round must have been sent, so that a delayed loop probes and reads its socket before it
    /// decides.
    fn probe_suspects(&mut self, own: &mut Own, now: Instant) {
        if !self.may_declare_dead() {
            return;
        }
        let (mut declared_dead, mut heard_nobody) = (Vec::new(), false);
        for suspicion in self.suspicions.iter_mut().filter(|suspicion| suspicion.next <= now) {
            let Some(member) = self.members.by_node(suspicion.about) else {
                continue;
            };
            if suspicion.rounds_sent >= PROBE_ROUNDS {
                declared_dead.push(suspicion.about);
                continue;
            }
            if suspicion.rounds_sent == PROBE_ROUNDS / 2 && !self.contact.heard_since(suspicion.since) {
                suspicion.restart(now);
                heard_nobody = true;
                continue;
            }
            let probe = Probe { segment: self.id, about: suspicion.about, incarnation: member.incarnation };
            suspicion.send_probes(probe, own);
            suspicion.next = now + PROBE_INTERVAL;
        }
        if heard_nobody {
            self.contact_last_heard(own);
        }
        for about in &declared_dead {
            self.declare_dead(*about, own, now);
        }
        if !declared_dead.is_empty() {
            self.spot_check(own, now);
        }
    }

    /// Tests this node's own link when half the probes got no reply at all. The member's other monitors may be dead
    /// too.
    fn contact_last_heard(&mut self, own: &mut Own) {
        for node in self.members.last_heard() {
            self.send(own, node, Message::JoinRequest(self.id));
        }
    }
}

impl Segment {
    /// Declares a suspect dead and starts the broadcast.
    fn declare_dead(&mut self, about: NodeId, own: &mut Own, now: Instant) {
        let Some(index) = self.members.find(about) else { return };
        let Some(member) = self.members.get_mut(index) else { return };
        member.declared_dead = Some(now);
        let incarnation = member.incarnation;
        self.apply(index, Event::ProbesFailed(incarnation), own, now);
        self.broadcasts.begin(about, incarnation, Kind::Dead, now);
    }

    /// Sends the broadcast round that is due.
    fn broadcast_due(&mut self, own: &mut Own, now: Instant) {
        let Some(broadcast) = self.broadcasts.take_due(now) else { return };
        let probe = Probe { segment: self.id, about: broadcast.about, incarnation: broadcast.incarnation };
        let message = match broadcast.kind {
            Kind::Dead => Message::DeathNotice(self.notice(broadcast.about, broadcast.incarnation)),
            Kind::SteppedDown(Weight(side, Reverse(first))) => {
                let Probe { segment, about, incarnation } = probe;
                Message::DeathNotice(DeathNotice { segment, about, incarnation, side, first })
            }
            Kind::Retracted => Message::ProbeReply(probe, Heard::Recently),
        };
        for member in self.members.iter().filter(|member| member.state.is_present() || member.node == broadcast.about) {
            own.send(member.node, self.id, message.clone());
        }
    }

    fn notice(&self, about: NodeId, incarnation: Incarnation) -> DeathNotice {
        let (side, first) = self.members.side();
        DeathNotice { segment: self.id, about, incarnation, side, first }
    }

    /// Handles a death notice about a third node. First-hand evidence wins: if this node has heard the member within
    /// the window, it rejects the notice and replies to the sender.
    fn handle_notice(&mut self, from: NodeId, notice: DeathNotice, own: &mut Own, now: Instant) {
        let Some(index) = self.members.find(notice.about) else { return self.keep_early_notice(notice, own, now) };
        let Some(member) = self.members.get_mut(index) else { return };
        let probe = Probe { segment: self.id, about: notice.about, incarnation: notice.incarnation };
        match member.heard_status(notice.incarnation, own.timing.window(), now) {
            Heard::Not if self.verify_notices_until.is_some_and(|until| now < until) => {
                self.verify_notice(index, own, now)
            }
            Heard::Not => self.accept(index, notice.incarnation, own, now),
            heard @ (Heard::Recently | Heard::Newer(_)) => self.send(own, from, Message::ProbeReply(probe, heard)),
        }
    }

    /// Stores a notice about a node that is not in the roster yet.
    fn keep_early_notice(&mut self, notice: DeathNotice, own: &mut Own, now: Instant) {
        let DeathNotice { about: node, incarnation, .. } = notice;
        let verifies = self.verify_notices_until.is_some_and(|until| now < until);
        if !verifies && self.early_notices.insert(node, incarnation, now) {
            own.emit(Output::StateChanged { segment: self.id, node, state: State::Dead { incarnation } });
        }
    }

    /// Applies a stored notice to a node that has entered the roster.
    fn apply_early_notice(&mut self, index: usize, incarnation: Incarnation, own: &mut Own, now: Instant) {
        if let Some(member) = self.members.get_mut(index) {
            member.declared_dead = Some(now);
        }
        self.apply(index, Event::DeathNotice(incarnation), own, now);
    }

    fn accept(&mut self, index: usize, incarnation: Incarnation, own: &mut Own, now: Instant) {
        let Some(member) = self.members.get_mut(index) else { return };
        let (was_present, is_monitor, about) = (member.state.is_present(), member.is_monitored(), member.node);
        member.incarnation = member.incarnation.max(incarnation);
        if was_present {
            member.declared_dead = Some(now);
        }
        self.apply(index, Event::DeathNotice(incarnation), own, now);
        if was_present && is_monitor {
            self.broadcasts.begin(about, incarnation, Kind::Dead, now);
        }
    }

    /// Handles a member's broadcast of its own death notice, which is always accepted. Nodes that missed the original
    /// would otherwise leave its addresses unanswered until its record arrives.
    ///
    /// If this node is on the same minority side, it steps down too. Otherwise the last node of that side would answer
    /// for all addresses until the majority finds it.
    fn handle_step_down(&mut self, notice: DeathNotice, own: &mut Own, now: Instant) {
        self.broadcasts.cancel_retraction(notice.about);
        let Some(index) = self.members.find(notice.about) else { return };
        let follows = self.is_on_minority_side(&notice);
        // The member's new record may have overtaken this message; then it is already back.
        if self.members.get(index).is_some_and(|member| member.confirmed <= notice.incarnation) {
            self.apply(index, Event::DeathNotice(notice.incarnation), own, now);
        }
        if follows {
            self.step_down(own.incarnation, Weight::of(&notice), own, now);
        }
    }

    /// Whether the side to which a member stepped down also outweighs this node's side. This node must consider that
    /// side's first node dead or lost, and the two sides must be small enough to be disjoint.
    fn is_on_minority_side(&self, notice: &DeathNotice) -> bool {
        let (side, first) = self.members.side();
        let admitted = matches!(self.local_state, LocalState::Admitted(_));
        let opposed = self.members.by_node(notice.first).is_some_and(is_opposed);
        let disjoint = usize::from(side) + usize::from(notice.side) <= self.members.len() + 1;
        admitted && opposed && disjoint && Weight::of(notice) > Weight(side, Reverse(first))
    }

    /// Records a message from a member in a current incarnation.
    fn note_heard(&mut self, index: usize, incarnation: Incarnation, own: &mut Own, now: Instant) {
        let Some(member) = self.members.get_mut(index) else { return };
        if member.incarnation < incarnation {
            // Any broadcast about the member concerns an older incarnation.
            self.broadcasts.cancel(member.node);
        }
        member.incarnation = incarnation;
        member.heard = Some((incarnation, now));
        if member.watched {
            let silence = (now + own.timing.window()).saturating_duration_since(member.due);
            own.silence = own.silence.max(Some(silence));
        }
        member.due = now + own.timing.window();
        self.apply(index, Event::Heard, own, now);
    }

    /// Handles another node's report of whether it has heard a member.
    fn handle_probe_reply(&mut self, probe: Probe, heard: Heard, own: &mut Own, now: Instant) {
        let Some(index) = self.members.find(probe.about) else {
            return if heard != Heard::Not {
                self.drop_early_notice(probe.about, own)
            };
        };
        let Some(member) = self.members.get_mut(index) else { return };
        match heard {
            Heard::Not => {}
            Heard::Recently if probe.incarnation < member.incarnation => {}
            Heard::Recently => {
                member.due = now + own.timing.window();
                self.refute(index, probe, own, now);
            }
            Heard::Newer(incarnation) if incarnation > member.incarnation => {
                let suspected = member.incarnation;
                member.incarnation = incarnation;
                if member.state == State::Suspect {
                    self.apply(index, Event::Refuted(suspected), own, now);
                }
            }
            Heard::Newer(_) => {}
        }
    }

    /// Drops an early notice that a member has contradicted.
    fn drop_early_notice(&mut self, node: NodeId, own: &mut Own) {
        if self.early_notices.take(node).is_some() {
            own.emit(Output::StateChanged { segment: self.id, node, state: State::Unreachable });
        }
    }

    /// Ends a suspicion, or retracts a death notice that is less than a window old. A later witness is on the other
    /// side of a partition.
    fn refute(&mut self, index: usize, probe: Probe, own: &mut Own, now: Instant) {
        let Some(member) = self.members.get_mut(index) else { return };
        let declared_dead = !member.state.is_present();
        if declared_dead
            && member.declared_dead.is_none_or(|at| now.saturating_duration_since(at) >= own.timing.window())
        {
            return;
        }
        self.apply(index, Event::Refuted(probe.incarnation), own, now);
        let revived = self.members.get(index).is_some_and(|member| member.state.is_present() && member.is_monitored());
        if declared_dead && revived {
            self.broadcasts.begin(probe.about, probe.incarnation, Kind::Retracted, now + RETRACT_DELAY);
        }
    }

    /// Handles a death notice about this node; the sender may be unknown.
    ///
    /// This node steps down, unless it considers the sender dead or lost and is on the heavier side of a healed
    /// partition.
    fn handle_own_notice(&mut self, sender: NodeId, notice: DeathNotice, own: &mut Own, now: Instant) {
        if notice.incarnation < own.incarnation {
            // The notice concerns an earlier incarnation. It means a hold-down if the node died before this process
            // started, or has already stepped down on another segment. It may arrive just after a join ack from a node
            // that did not know of the death.
            let is_fresh = self.local_state != LocalState::Admitted(Admission::Confirmed)
                || own.first_confirmed.is_none_or(|first| now.saturating_duration_since(first) < JOIN_TIMEOUT);
            let has_stepped_down = own.stepped_down_on.is_some_and(|segment| segment != self.id);
            if is_fresh && (notice.incarnation < own.first_incarnation || has_stepped_down) {
                own.emit(Output::Returning(self.id));
            }
            return;
        }
        let opposed = self.members.by_node(sender).is_some_and(is_opposed);
        let (by, (side, first)) = (Weight::of(&notice), self.members.side());
        if opposed && (Weight(side, Reverse(first)), Reverse(own.node)) > (by, Reverse(sender)) {
            self.correct(sender, own, now);
            return;
        }
        self.step_down(notice.incarnation, by, own, now);
    }

    /// Goes silent, discards this node's own death notices, and joins again in a new incarnation.
    fn step_down(&mut self, incarnation: Incarnation, by: Weight, own: &mut Own, now: Instant) {
        own.stepped_down_on = Some(self.id);
        self.verify_notices_until = Some(now + VERIFY_NOTICES_FOR);
        self.apply_to_all(Event::Reset, own, now);
        own.bump_incarnation(incarnation);
        self.broadcasts = Broadcasts::default();
        self.broadcasts.begin(own.node, incarnation, Kind::SteppedDown(by), now);
        own.emit(Output::DeclaredDead { segment: self.id, incarnation: own.incarnation });
        self.start_joining(own, now);
    }

    /// Sends a member that was declared dead, but still sends in that incarnation, its death notice.
    fn correct(&mut self, node: NodeId, own: &mut Own, now: Instant) {
        let Some(index) = self.members.find(node) else { return };
        let Some(member) = self.members.get_mut(index) else { return };
        let State::Dead { incarnation } = member.state else { return };
        if member.take_correction_slot(now) {
            let notice = self.notice(node, incarnation);
            self.send(own, node, Message::DeathNotice(notice));
        }
    }
}

/// Whether this node considers the sender dead or lost.
fn is_opposed(sender: &Member) -> bool {
    matches!(sender.state, State::Lost | State::Dead { .. })
}

impl Segment {
    /// Goes silent and starts to send join requests.
    fn start_joining(&mut self, own: &mut Own, now: Instant) {
        self.local_state = LocalState::Joining(Joining::new(now));
        self.continue_joining(own, now);
    }

    /// Takes the next step of a join, if one is due.
    fn continue_joining(&mut self, own: &mut Own, now: Instant) {
        let LocalState::Joining(joining) = &mut self.local_state else { return };
        let Some(step) = joining.step(now) else { return };
        match step {
            Step::GiveUp if own.stalled => self.local_state.restart_timeout(now),
            Step::GiveUp => self.proceed_unconfirmed(own, now),
            Step::JoinRequest | Step::JoinRequestWider if own.stalled => {}
            Step::JoinRequest => self.send_join_to_monitors(own),
            Step::JoinRequestWider => {
                self.send_join_to_monitors(own);
                self.send_join_to_next(own, |_| true);
            }
        }
    }

    /// Ends a join during which no member was heard.
    fn proceed_unconfirmed(&mut self, own: &mut Own, now: Instant) {
        if self.contact.has_contact() {
            self.become_isolated(own, now);
        }
        self.admit(Admission::Unconfirmed, own, now);
    }

    /// Admits this node if the ack is for its current incarnation.
    fn handle_join_ack(&mut self, incarnation: Incarnation, own: &mut Own, now: Instant) {
        let confirmed = self.local_state == LocalState::Admitted(Admission::Confirmed);
        if incarnation == own.incarnation && !confirmed && !own.stalled {
            self.admit(Admission::Confirmed, own, now);
        }
    }

    fn admit(&mut self, admission: Admission, own: &mut Own, now: Instant) {
        if matches!(self.local_state, LocalState::Joining(_)) {
            self.restart_windows(own, now);
            self.start_heartbeats(own, now);
        }
        self.local_state = LocalState::Admitted(admission);
        if admission == Admission::Confirmed {
            own.first_confirmed.get_or_insert(now);
        }
        own.emit(Output::Readmitted { segment: self.id, admission });
    }

    /// When the next search step is due; `None` if there is no member to find.
    fn search_due(&self, own: &Own) -> Option<Instant> {
        if self.members.present() == 0 { None } else { self.contact.due(own.timing.window()) }
    }

    /// Searches for members after a window of silence, and becomes isolated if none replies.
    fn search(&mut self, own: &mut Own, now: Instant) {
        if matches!(self.local_state, LocalState::Joining(_)) || self.search_due(own).is_none_or(|due| due > now) {
            return;
        }
        match self.contact.step(own.timing.window(), now) {
            Some(Search::JoinRequest { step }) => match self.likely_reachable(step) {
                Some(node) => self.send(own, node, Message::JoinRequest(self.id)),
                None => self.send_join_to_some(own, |member| member.state.is_present()),
            },
            Some(Search::GiveUp) => {
                self.become_isolated(own, now);
                self.pause(own, now);
                self.local_state = LocalState::Admitted(Admission::Unconfirmed);
                own.emit(Output::Isolated(self.id));
            }
            None => {}
        }
    }

    /// The member to try at this search step. Recently heard ones come first, because few others are reachable in a
    /// small partition; then come the monitors.
    fn likely_reachable(&self, step: usize) -> Option<NodeId> {
        let heard = self.members.last_heard();
        heard.iter().chain(self.members.monitors()).nth(step).copied()
    }

    fn become_isolated(&mut self, own: &mut Own, now: Instant) {
        self.contact = Contact::Isolated;
        self.apply_to_all(Event::Isolated, own, now);
    }

    /// Sends periodic join requests to dead and lost members in turn, which finds them again after a partition.
    fn reconnect(&mut self, own: &mut Own, now: Instant) {
        if now < self.next_reconnect {
            return;
        }
        self.next_reconnect = now + own.jitter(RECONNECT_INTERVAL);
        for node in self.early_notices.expire(now) {
            own.emit(Output::StateChanged { segment: self.id, node, state: State::Unreachable });
        }
        let LocalState::Admitted(admission) = self.local_state else { return };
        if own.stalled {
            return;
        }
        let monitors = match admission {
            Admission::Confirmed => Vec::new(),
            Admission::Unconfirmed => self.members.monitors().to_vec(),
        };
        let many = self.many_are_dead();
        let wanted = |member: &Member| monitors.contains(&member.node) || is_reconnect_target(member, many);
        match self.contact {
            Contact::Isolated => self.send_join_to_some(own, wanted),
            Contact::Never | Contact::Recent { .. } | Contact::Searching { .. } => self.send_join_to_next(own, wanted),
        }
        self.spot_check(own, now);
    }

    /// Brings the next reconnect forward after a dead member was heard: if many are dead, a partition may have healed.
    fn reconnect_sooner(&mut self, now: Instant) {
        if self.many_are_dead() {
            self.next_reconnect = self.next_reconnect.min(now + JOIN_INTERVAL);
        }
    }

    fn many_are_dead(&self) -> bool {
        (self.members.len() - self.members.present()) * MANY_DEAD_RATIO >= self.members.present()
    }

    fn send_join_to_monitors(&self, own: &mut Own) {
        for monitor in self.members.monitors() {
            self.send(own, *monitor, Message::JoinRequest(self.id));
        }
    }

    fn send_join_to_some(&mut self, own: &mut Own, wanted: impl Fn(&Member) -> bool) {
        for _ in 0..SEARCH_FANOUT {
            self.send_join_to_next(own, &wanted);
        }
    }

    fn send_join_to_next(&mut self, own: &mut Own, wanted: impl Fn(&Member) -> bool) {
        let Some(index) = self.members.next_after(self.cursor, wanted) else { return };
        self.cursor = index;
        if let Some(node) = self.members.get(index).map(|member| member.node) {
            self.send(own, node, Message::JoinRequest(self.id));
        }
    }
}

/// Whether to send a member reconnect requests. Normally only a dead member's monitors do, or each dead node would get
/// hundreds. When many are dead, as in a partition, every node does, because a node may monitor none of them.
fn is_reconnect_target(member: &Member, many: bool) -> bool {
    match member.state {
        State::Lost => true,
        State::Dead { .. } => many || member.is_monitored(),
        State::Unreachable | State::Alive | State::Suspect => false,
    }
}
