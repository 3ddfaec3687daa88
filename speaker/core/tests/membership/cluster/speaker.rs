//! One complete speaker: the membership, announcer and responder that the product runs, wired together without IO.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use speaker_core::fitness::{Assessment, Verdict};
use speaker_core::layer2::announcer::{self, Announcer, Observation, Plan};
use speaker_core::layer2::election::Announcements;
use speaker_core::layer2::{Frame, FrameKind, Output, Responder, Take, Wanted};
use speaker_core::membership::crypto::BootId;
use speaker_core::membership::gossip::Seed;
use speaker_core::membership::message::Incarnation;
use speaker_core::membership::{self, Event, Membership, MembershipInput, MembershipSnapshot, MembershipState, Start};
use speaker_core::nodes::{self, Nodes, OwnFacts};
use speaker_core::view::{Boot, KubeProxy, Link, NodeName};

use super::site::{self, Site};

/// An effect of a speaker on the simulation.
pub(super) enum Effect {
    Datagram(SocketAddr, Vec<u8>),
    Frame(Frame),
    /// It starts or stops answering for an address.
    Answers(IpAddr, bool),
    /// It was declared dead and stepped down.
    SteppedDown,
}

pub(super) struct Speaker {
    node: NodeName,
    link: Link,
    membership: Membership,
    nodes: Nodes,
    /// The next deadline of `nodes`. Finding it scans every node, and only an observation changes it.
    nodes_timeout: Option<Instant>,
    /// The last input that membership was given.
    input: Option<Arc<MembershipInput>>,
    announcer: Announcer,
    responder: Responder,
    /// The membership state that the announcer last observed.
    state: MembershipState,
    /// Whether membership has emitted an event since then.
    has_changed: bool,
    /// The last plan that the responder was given.
    plan: Plan,
    next_tick: Instant,
    answered: BTreeSet<IpAddr>,
    /// The addresses that its status shows as announced.
    reported: Announcements,
    effects: Vec<Effect>,
}

impl Speaker {
    pub(super) fn start(site: &Site, (number, incarnation, boot): (usize, Incarnation, u64), now: Instant) -> Self {
        let node = site.names[number].clone();
        let start = Start {
            node: node.clone(),
            boot: BootId::new(boot | 1).expect("it is odd"),
            incarnation,
            address: site::address(number),
            cluster: site::CLUSTER,
            seed: boot,
        };
        let mut speaker = Self {
            link: Link {
                interface: site::interface(number),
                index: 1,
                can_answer: true,
                is_bond_port: false,
                gateways: Vec::new(),
            },
            membership: Membership::new(start, site.keyring.clone(), now),
            nodes: Nodes::new(node.clone(), Boot(boot)),
            nodes_timeout: None,
            input: None,
            announcer: Announcer::new(now),
            responder: Responder::new(site::mac(number), boot),
            state: MembershipState::Starting,
            has_changed: false,
            plan: Plan::default(),
            next_tick: now + announcer::TICK,
            answered: BTreeSet::new(),
            reported: Announcements::default(),
            effects: Vec::new(),
            node,
        };
        speaker.handle_site(site, now);
        speaker
    }

    pub(super) fn handle_site(&mut self, site: &Site, now: Instant) {
        self.observe(site, now);
        self.drain(site, now);
    }

    pub(super) fn handle_datagram(&mut self, site: &Site, (from, bytes): (SocketAddr, &mut [u8]), now: Instant) {
        self.membership.handle_datagram(from, bytes, now);
        self.drain(site, now);
    }

    pub(super) fn handle_frame(&mut self, site: &Site, frame: &[u8], now: Instant) {
        self.responder.handle_frame(frame, now);
        self.drain(site, now);
    }

    pub(super) fn handle_timeout(&mut self, site: &Site, now: Instant) {
        let is_due = |timeout: Option<Instant>| timeout.is_some_and(|due| due <= now);
        if is_due(self.membership.poll_timeout()) {
            self.membership.handle_timeout(now);
            self.drain(site, now);
        }
        if is_due(self.nodes_timeout) {
            self.handle_site(site, now);
        }
        let ticks = self.next_tick <= now;
        if ticks {
            self.next_tick = now + announcer::TICK;
        }
        if ticks || is_due(self.announcer.poll_timeout()) {
            self.announcer.handle_timeout(now);
            self.drain(site, now);
        }
        if is_due(self.responder.poll_timeout()) {
            self.responder.handle_timeout(now);
            self.drain(site, now);
        }
        assert!(self.poll_timeout().is_none_or(|due| due > now), "{} would spin", self.node);
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        let timeouts = [
            self.membership.poll_timeout(),
            self.nodes_timeout,
            self.announcer.poll_timeout(),
            self.responder.poll_timeout(),
        ];
        timeouts.into_iter().flatten().chain([self.next_tick]).min()
    }

    pub(super) fn take_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.effects)
    }

    /// The number of addresses about which its status and its responder disagree.
    pub(super) fn misreported(&self) -> usize {
        BTreeSet::from_iter(self.reported.announced()).symmetric_difference(&self.answered).count()
    }

    pub(super) fn incarnation(&self) -> Incarnation {
        self.membership.incarnation()
    }

    pub(super) fn snapshot(&self) -> MembershipSnapshot {
        self.membership.snapshot()
    }

    /// Passes outputs between the machines until none has any left.
    pub(super) fn drain(&mut self, site: &Site, now: Instant) {
        loop {
            self.drain_responder(now);
            self.drain_membership(site, now);
            match self.announcer.poll_output() {
                None => return,
                Some(announcer::Output::ObservationNeeded) => self.observe(site, now),
                Some(announcer::Output::Plan(plan, _)) => self.apply(plan, now),
                Some(announcer::Output::Report(report)) => self.reported = report.announcements,
                Some(announcer::Output::Owned(_) | announcer::Output::Left) => {}
            }
        }
    }

    fn observe(&mut self, site: &Site, now: Instant) {
        let verdict = Verdict { cause: None, kube_proxy: KubeProxy::Healthy, fault: None };
        let health = &Assessment { verdict, ..Assessment::default() };
        let (objects, speakers) = (&site.objects(&self.node), &site.speakers);
        let (membership, links) = (&self.state, std::slice::from_ref(&self.link));
        let own = OwnFacts { is_ready: true, ..OwnFacts::default() };
        let seen = nodes::Observation { objects, speakers, membership, links, health, own };
        let nodes = &self.nodes.handle_observation(&seen, now);
        self.nodes_timeout = self.nodes.poll_timeout();
        self.announcer.handle_observation(&Observation { nodes, health, membership, links }, now);

        if self.input.replace(Arc::clone(&nodes.membership)) != self.input {
            self.configure_membership(&nodes.membership, now);
        }
    }

    fn configure_membership(&mut self, input: &MembershipInput, now: Instant) {
        let seed = |(node, host): &(NodeName, IpAddr)| Seed { node: node.clone(), address: (*host, site::PORT).into() };
        self.membership.handle_facts(input.facts.clone(), input.segments.clone(), now);
        self.membership.handle_seeds(&input.seeds.iter().map(seed).collect::<Vec<_>>(), now);
    }

    fn apply(&mut self, plan: Plan, now: Instant) {
        if plan.members != self.plan.members {
            self.responder.handle_members(&plan.members, now);
        }
        let new = &plan.interfaces[&self.link.interface.name];
        if self.plan.interfaces.values().any(|old| old.death_notices < new.death_notices) {
            self.want(&Wanted::default(), now);
        }
        self.plan = plan.clone();
        self.want(&new.wanted, now);
    }

    fn want(&mut self, wanted: &Wanted, now: Instant) {
        self.responder.handle_wanted(wanted, now);
        self.drain_responder(now);
        // The responder drops an address that is in neither set without emitting an event.
        let kept = |address: &IpAddr| wanted.answer.contains_key(address) || wanted.hand_over.contains(address);
        for address in self.answered.extract_if(.., |address| !kept(address)) {
            self.effects.push(Effect::Answers(address, false));
        }
    }

    fn drain_membership(&mut self, site: &Site, now: Instant) {
        while let Some(output) = self.membership.poll_output() {
            match output {
                membership::Output::Send { to, datagram } => self.effects.push(Effect::Datagram(to, datagram)),
                membership::Output::Changed(event) => {
                    self.has_changed = true;
                    if let Event::DeclaredDead(_) = event {
                        self.effects.push(Effect::SteppedDown);
                    }
                }
                membership::Output::Dropped(reason) => assert_ne!(reason, "Overlong", "{} lost a message", self.node),
            }
        }
        if site.is_starting || !std::mem::take(&mut self.has_changed) {
            return;
        }
        // Like the membership driver, publish a snapshot only if it is new and this node has joined.
        let snapshot = self.membership.snapshot();
        if self.state.snapshot().map_or(!snapshot.silent_everywhere, |known| *known != snapshot) {
            self.state = MembershipState::Running(Arc::new(snapshot));
            self.observe(site, now);
        }
    }

    fn drain_responder(&mut self, now: Instant) {
        while let Some(output) = self.responder.poll_output() {
            match output {
                Output::Send { frame, address, kind } => {
                    self.effects.push(Effect::Frame(frame));
                    if kind == FrameKind::Gratuitous && self.answered.insert(address) {
                        self.effects.push(Effect::Answers(address, true));
                    }
                }
                Output::Yielded { address, .. } | Output::HandedOver { address, .. } => {
                    self.answered.remove(&address);
                    self.effects.push(Effect::Answers(address, false));
                }
                Output::InUse { address, mac } | Output::Conflict { address, mac, .. } => {
                    panic!("{} takes {mac} for a foreign host with {address}", self.node)
                }
                // Like the responder's driver, report a member's announcement only if the announcer needs it.
                Output::Heard { address, .. } if !self.plan.listening && !self.probes(address) => continue,
                Output::Taken { .. }
                | Output::TakenBack { .. }
                | Output::Unused { .. }
                | Output::Asked { .. }
                | Output::Heard { .. }
                | Output::Join { .. }
                | Output::Leave { .. }
                | Output::LeaveComplete
                | Output::Dropped(_) => {}
            }
            self.announcer.handle_event(&self.link.interface.name, &output, now);
        }
    }

    fn probes(&self, address: IpAddr) -> bool {
        self.plan.interfaces.values().any(|plan| plan.wanted.answer.get(&address) == Some(&Take::IfSilent))
    }
}
