//! The ARP and NDP responder of one interface. It answers for the addresses that it is given, and announces them.
//!
//! It follows RFC 826 (replies) and RFC 5227 (probes, announcements, conflicts) for IPv4, and RFC 4861 and 4862 for
//! IPv6. The [election](super::election) decides which node owns an address. These rules keep one node answering while
//! an address moves:
//!
//! - **The new owner has the last word.** A request is answered as soon as it is read, but the new owner's announcement
//!   cancels every frame that is still queued for the address ([`READ_AHEAD`]).
//! - **Make before break.** The old owner answers until it hears the new owner, for at most [`HAND_OVER_LIMIT`]. It
//!   stops immediately if no node may announce the address. If it took the address while isolated, it also sends a
//!   probe: the owner may have answered all along on the other side of a partition.
//! - **One node answers.** A node yields an address as soon as another member announces it. It takes the address back
//!   only if its own election still names it and its probes get no reply (`probing`). If the other member is on the
//!   minority side of a partition ([`Members::minority`]), the node announces again instead, which makes that member
//!   yield and corrects the clients' caches.
//! - **Probe before answering.** An address with [`Take::IfSilent`] is answered only after three probes got no reply.
//! - **Probe after a stall.** Another node may have taken over, and an announcement would make it yield
//!   ([`Responder::handle_stall`]).
//! - **Defend against foreign hosts.** The responder reports the conflict, defends the address and keeps answering,
//!   because the configuration assigns the address to this cluster. It first waits briefly in case the sender is a new
//!   member (`claims`).

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use super::ethernet::Frame;
use super::ndp::ReplyMode;
use crate::hash;
use crate::incremental::{AddressSet, SharedMap};
use crate::layer2::DropReason;
use crate::mac::Mac;

mod addresses;
mod claims;
mod gateways;
mod groups;
mod members;
mod output;
mod pacing;
mod probing;
mod schedule;
mod wire;

pub use gateways::Gateways;
pub use members::Members;
pub use output::{FrameKind, Output};

use addresses::{Addresses, Phase};
use claims::{Claim, Claims};
use members::Rejoined;
use output::Outputs;
use pacing::{ProbePacer, RateLimit};
use probing::{Origin, Probing, Step};
use schedule::Schedule;
use wire::{Received, Request};

/// How long the old owner keeps answering if it does not hear the new owner. It also bounds how long two nodes answer.
///
/// The new owner sees the same cluster state well within this time. It announces immediately, and three more times
/// within 0.7 s.
pub const HAND_OVER_LIMIT: Duration = Duration::from_secs(1);

/// How long a leaving node keeps answering if it does not hear the new owner. The other nodes must first learn of the
/// leave, in the worst case through the API server.
pub const LEAVE_LIMIT: Duration = Duration::from_secs(3);

/// How many queued frames a driver passes in before it drains the outputs or applies a wanted set. The first reply
/// waits for all of them, so the number is small.
pub const READ_AHEAD: usize = 32;

/// Minimum time between two defences of one address (RFC 5227 §2.4 (c)). A conflict in between is defended when the
/// interval ends.
const DEFEND_INTERVAL: Duration = Duration::from_secs(10);
/// A claim this soon after our defence is the other host's defence, and is not defended later. Otherwise the two hosts
/// would answer each other forever (RFC 5227 §2.4 (c)).
const COUNTER_DEFENCE_WINDOW: Duration = Duration::from_millis(500);

/// The complete desired state of one interface.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Wanted {
    /// The addresses to answer for, and how to take each one that is not answered here yet.
    pub answer: SharedMap<IpAddr, Take>,
    /// The addresses that another node owns. The responder keeps answering for one of them until it hears that node,
    /// for at most [`HAND_OVER_LIMIT`]. It immediately stops answering for an address that is in neither set.
    pub hand_over: AddressSet,
    /// The routers that must learn of each takeover.
    pub gateways: Gateways,
    /// The addresses for which each request of a foreign host is reported as [`Output::Asked`].
    pub unasked: AddressSet,
}

/// How the responder takes a wanted address that it does not answer for yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Take {
    /// Answer and announce immediately. This ends the probing that [`Take::IfSilent`] began, unless another member has
    /// announced the address.
    AtOnce,
    /// Send three probes within 200 ms, and take the address if none gets a reply. Otherwise keep probing.
    ///
    /// This is for a newly allocated address, and for one that may have an owner unknown to this node. An address that
    /// is still answered here, even during a hand-over, is not probed.
    IfSilent,
    /// Probe in the same way for an address that another node was elected for. If this node is elected later, the
    /// announcements that it has heard meanwhile do not delay [`Take::AtOnce`].
    IfAbandoned,
    /// Probe in the same way, but only report [`Output::InUse`] or [`Output::Unused`]. The address is announced with BGP,
    /// so the frames of other members do not concern it.
    Never,
}

/// Answers for addresses on one interface. The crate documentation describes the `handle_*` and `poll_*` interface.
#[derive(Debug)]
pub struct Responder {
    mac: Mac,
    seed: u64,
    members: Members,
    rejoined: Rejoined,
    state: State,
    /// [`Wanted::answer`] of the last call.
    last_wanted: SharedMap<IpAddr, Take>,
    gateways: Gateways,
    unasked: AddressSet,
    addresses: Addresses,
    claims: Claims,
    probe_pacer: ProbePacer,
    rate_limit: RateLimit,
    outputs: Outputs,
}

/// The progress of a graceful leave.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Serving,
    Leaving,
    Left,
}

impl Responder {
    /// Creates a responder for the interface with this MAC address. The seed spreads refreshes over time and should
    /// differ between nodes.
    #[must_use]
    pub fn new(mac: Mac, seed: u64) -> Self {
        Self {
            mac,
            seed,
            members: Members::default(),
            rejoined: Rejoined::default(),
            state: State::Serving,
            last_wanted: SharedMap::default(),
            gateways: Gateways::default(),
            unasked: AddressSet::default(),
            addresses: Addresses::default(),
            claims: Claims::default(),
            probe_pacer: ProbePacer::default(),
            rate_limit: RateLimit::default(),
            outputs: Outputs::default(),
        }
    }

    /// Replaces the desired state. Addresses that are already answered are unaffected, so the call is idempotent. A
    /// leaving node takes no new address.
    pub fn handle_wanted(&mut self, wanted: &Wanted, now: Instant) {
        // A probe that takes nothing reports to another reader, so it neither continues an earlier phase nor begins a later one.
        for address in wanted.answer.changed(&self.last_wanted) {
            if (wanted.answer.get(address) == Some(&Take::Never)) != self.only_probes(*address) {
                self.addresses.remove(*address);
            }
        }

        let (gone, new) = self.compare(wanted);
        self.last_wanted = wanted.answer.clone();
        self.gateways.clone_from(&wanted.gateways);
        self.unasked.clone_from(&wanted.unasked);
        for address in gone {
            self.release(address, wanted.hand_over.contains(&address), now);
        }
        for (address, take) in new.into_iter().filter(|_| self.state == State::Serving) {
            let (phase, due) = match take {
                Take::AtOnce => (Phase::Answering(Schedule::default()), now),
                // A hand-over still answers, and probing would interrupt that. The status waits for a probe's result.
                Take::IfSilent | Take::IfAbandoned if self.addresses.due(address).is_some() => {
                    self.outputs.push(Output::TakenBack { address });
                    (Phase::Answering(Schedule::default()), now)
                }
                Take::IfSilent | Take::IfAbandoned | Take::Never => {
                    (Phase::Probing(Probing::new()), self.probe_pacer.first_slot(now))
                }
            };
            self.addresses.enter(address, phase, due);
        }
        self.handle_timeout(now);
    }

    /// Replaces the known members.
    pub fn handle_members(&mut self, members: &Members, now: Instant) {
        if !members.is_isolated() {
            self.take_back_from(&(&members.minority - &self.members.minority), now);
        } else if !self.members.is_isolated() {
            self.addresses.confirm();
        }
        self.rejoined.handle_members(&self.members, members, now);
        self.members.clone_from(members);
        self.probe_pacer.probers = members.probers;
        for claim in self.claims.take_if(|mac| members.ours.contains(&mac) || members.others.contains(&mac)) {
            self.resolve_claim(claim, now);
        }
        self.addresses.groups.grant(now);
    }

    /// Handles a new MAC address or a link that came back up. Every address is announced again, and probing restarts
    /// because earlier probes may have been lost.
    pub fn handle_link(&mut self, mac: Mac, now: Instant) {
        self.mac = mac;
        self.restart_all_probes(now);
        for address in self.select(|phase| matches!(phase, Phase::Answering(_))) {
            self.addresses.enter(address, Phase::Answering(Schedule::default()), now);
        }
        self.handle_timeout(now);
    }

    /// Handles a stall long enough for other members to have taken over. Call it before passing in the frames that
    /// queued up, so that none of them gets a reply.
    ///
    /// Each answered address is probed, and taken back after 180 ms if no other node replies. Hand-overs continue
    /// unchanged, because they announce nothing.
    pub fn handle_stall(&mut self, now: Instant) {
        self.restart_all_probes(now);
        for address in self.select(|phase| matches!(phase, Phase::Answering(_))) {
            self.addresses.enter(address, Phase::Probing(Probing::after_stall()), now);
        }
        self.handle_timeout(now);
    }

    /// Starts a graceful leave. Each address is answered until its new owner is heard, for at most [`LEAVE_LIMIT`]. The
    /// responder then emits [`Output::LeaveComplete`] once.
    pub fn handle_leave(&mut self, now: Instant) {
        if self.state != State::Serving {
            return;
        }
        self.state = State::Leaving;
        for address in self.select(|phase| matches!(phase, Phase::Probing(_))) {
            self.addresses.remove(address);
        }
        for address in self.select(|_| true) {
            self.addresses.enter(address, Phase::HandingOver, now + LEAVE_LIMIT);
        }
        self.complete_leave();
        self.addresses.groups.grant(now);
    }

    /// Does the work that is due.
    pub fn handle_timeout(&mut self, now: Instant) {
        while let Some(claim) = self.claims.take_due(now) {
            self.resolve_claim(claim, now);
        }
        while let Some((_, address)) =
            self.addresses.next().filter(|(due, _)| *due <= now && self.rate_limit.admit(now))
        {
            self.take_step(address, now);
        }
        self.complete_leave();
        self.addresses.groups.grant(now);
    }

    /// When to call [`Responder::handle_timeout`] next.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let step = self.addresses.next().map(|(due, _)| self.rate_limit.resumes().map_or(due, |at| at.max(due)));
        [step, self.claims.next(), self.addresses.groups.next()].into_iter().flatten().min()
    }

    /// Returns the next output. Drain to `None` after each `handle_*` call.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop().or_else(|| self.addresses.groups.pop())
    }

    /// The addresses that are answered, probed or being handed over, in ascending order. For any other address, only a
    /// member's announcement matters. Only [`Responder::handle_wanted`] adds to this set.
    pub fn held(&self) -> impl Iterator<Item = IpAddr> {
        self.addresses.iter().map(|(address, _)| address)
    }

    /// Returns the addresses to release and the addresses to take. It merges the two sorted sets in one pass, because
    /// most calls change very few of up to ten thousand addresses.
    fn compare(&self, wanted: &Wanted) -> (Vec<IpAddr>, Vec<(IpAddr, Take)>) {
        let (mut gone, mut new) = (Vec::new(), Vec::new());
        let mut answer = wanted.answer.iter().map(|(address, take)| (*address, *take)).peekable();
        for (address, held) in self.addresses.iter() {
            while let Some(before) = answer.next_if(|(candidate, _)| *candidate < address) {
                new.push(before);
            }
            let take = answer.next_if(|(candidate, _)| *candidate == address).map(|(_, take)| take);
            match (&held.phase, take) {
                (Phase::Answering(_), Some(_))
                | (Phase::Probing(_), Some(Take::IfSilent | Take::IfAbandoned | Take::Never)) => {}
                (Phase::Probing(probing), Some(Take::AtOnce)) => match probing.origin() {
                    Origin::Yielded { .. } if self.last_wanted.get(&address) != Some(&Take::IfAbandoned) => {}
                    Origin::Yielded { .. } | Origin::New { .. } => new.push((address, Take::AtOnce)),
                },
                (Phase::HandingOver | Phase::GivingBack, Some(take)) => new.push((address, take)),
                (Phase::Answering(_) | Phase::Probing(_) | Phase::HandingOver | Phase::GivingBack, None) => {
                    gone.push(address)
                }
            }
        }
        new.extend(answer);
        (gone, new)
    }

    fn release(&mut self, address: IpAddr, hand_over: bool, now: Instant) {
        let Some(held) = self.addresses.get_mut(address) else { return };
        match held.phase {
            Phase::Answering(_) if hand_over && held.taken_while_isolated => {
                self.addresses.enter(address, Phase::GivingBack, now)
            }
            Phase::Answering(_) if hand_over => {
                self.addresses.enter(address, Phase::HandingOver, now + HAND_OVER_LIMIT);
            }
            // The hand-over keeps its original deadline.
            Phase::HandingOver | Phase::GivingBack if hand_over => {}
            Phase::Answering(_) | Phase::HandingOver | Phase::GivingBack | Phase::Probing(_) => {
                self.addresses.remove(address)
            }
        }
    }

    /// Takes back the addresses that were yielded to these members. A node that receives nothing gets no reply to its
    /// probes, so it announces every address shortly before it is declared dead.
    fn take_back_from(&mut self, minority: &BTreeSet<Mac>, now: Instant) {
        for address in self.select(|phase| matches!(phase, Phase::Probing(probing) if probing.was_yielded_to(minority)))
        {
            let Some(held) = self.addresses.get_mut(address) else { continue };
            let Phase::Probing(probing) = &mut held.phase else { continue };
            probing.skip_probes();
            self.addresses.postpone(address, now);
        }
    }

    fn only_probes(&self, address: IpAddr) -> bool {
        self.last_wanted.get(&address) == Some(&Take::Never)
    }

    fn select(&self, wanted: impl Fn(&Phase) -> bool) -> Vec<IpAddr> {
        self.addresses.iter().filter(|(_, held)| wanted(&held.phase)).map(|(address, _)| address).collect()
    }

    /// Takes the step that is due for an address. Every branch sets a later deadline or removes the address.
    fn take_step(&mut self, address: IpAddr, now: Instant) {
        let salt = hash::mix(self.seed ^ hash::of_address(address));
        let only_probes = self.only_probes(address);
        let Some(held) = self.addresses.get_mut(address) else { return };
        match &mut held.phase {
            Phase::Answering(schedule) => {
                let (step, wait) = (schedule.step_of_burst(), schedule.advance(salt));
                if std::mem::take(&mut held.defence_pending) {
                    held.defended_at = Some(now);
                }
                self.addresses.postpone_batched(address, now, wait);
                self.announce(address, step);
            }
            Phase::GivingBack => {
                self.addresses.enter(address, Phase::HandingOver, now + HAND_OVER_LIMIT);
                self.send_probe(address);
            }
            Phase::HandingOver => {
                self.addresses.remove(address);
                self.outputs.push(Output::HandedOver { address, to: None });
            }
            Phase::Probing(probing) => match probing.step() {
                Step::Probe(wait) => {
                    self.addresses.postpone(address, now + wait);
                    self.send_probe(address);
                }
                // The caller ends the probes. If it has missed this event, the next round repeats it.
                Step::Take if only_probes => {
                    self.addresses.enter(address, Phase::Probing(Probing::new()), now + probing::MAX_BACKOFF);
                    self.outputs.push(Output::Unused { address });
                }
                Step::Take => {
                    let taken = match probing.origin() {
                        Origin::Yielded { .. } => Output::TakenBack { address },
                        Origin::New { .. } => Output::Taken { address },
                    };
                    held.taken_while_isolated = self.members.is_isolated();
                    self.addresses.enter(address, Phase::Answering(Schedule::default()), now);
                    self.outputs.push(taken);
                    self.take_step(address, now);
                }
            },
        }
    }

    /// Sends an announcement. In a burst, a second frame reaches the hosts that ignore the first.
    fn announce(&mut self, address: IpAddr, step_of_burst: Option<u32>) {
        self.send(wire::announcement(address, self.mac), address, FrameKind::Gratuitous);
        let Some(step) = step_of_burst else { return };

        let second = match self.gateways.to_ask(address, step) {
            Some(gateway) => wire::request(address, self.mac, gateway),
            None => wire::gratuitous_reply(address, self.mac),
        };
        if let Some(frame) = second {
            self.send(frame, address, FrameKind::Gratuitous);
        }
    }

    /// Discards the probes sent so far: they were lost, or their replies were not read.
    fn restart_all_probes(&mut self, now: Instant) {
        for address in self.select(|phase| matches!(phase, Phase::Probing(_))) {
            self.restart_probes(address, now);
        }
    }

    /// Restarts probing for an address after its backoff.
    fn restart_probes(&mut self, address: IpAddr, now: Instant) {
        let Some(held) = self.addresses.get_mut(address) else { return };
        let Phase::Probing(probing) = &mut held.phase else { return };
        probing.restart();
        let backoff = probing.backoff();
        self.delay_probe(address, now, now + backoff);
    }

    /// Delays the next probe until at least `due`. An address that already has a later slot keeps it.
    fn delay_probe(&mut self, address: IpAddr, now: Instant, due: Instant) {
        if self.addresses.due(address).is_some_and(|present| present < due) {
            self.addresses.postpone(address, self.probe_pacer.retry_slot(now, due));
        }
    }

    fn complete_leave(&mut self) {
        if self.state == State::Leaving && self.addresses.is_empty() {
            self.state = State::Left;
            self.outputs.push(Output::LeaveComplete);
        }
    }

    fn send_probe(&mut self, address: IpAddr) {
        self.send(wire::probe(address, self.mac), address, FrameKind::Probe);
    }

    fn send(&mut self, frame: Frame, address: IpAddr, kind: FrameKind) {
        self.outputs.push(Output::Send { frame, address, kind });
    }
}

/// Received frames.
impl Responder {
    /// Handles a received frame, starting at its Ethernet header.
    ///
    /// The driver passes in up to [`READ_AHEAD`] queued frames before it drains the outputs. If one of them is the new
    /// owner's announcement, it cancels the pending replies for that address, which would send clients back here.
    pub fn handle_frame(&mut self, frame: &[u8], now: Instant) {
        match self.parse(frame) {
            Ok(received) => self.handle_received(&received, now),
            Err(reason) => self.outputs.push(Output::Dropped(reason)),
        }
        self.addresses.groups.grant(now);
    }

    fn parse(&self, frame: &[u8]) -> Result<Received, DropReason> {
        let received = Received::parse(frame, |mac| self.is_ours(mac))?;
        let mac = received.claim.mac;
        if self.is_ours(mac) {
            return Err(DropReason::OwnFrame);
        }
        if !mac.is_station() {
            return Err(DropReason::BadSender);
        }
        Ok(received)
    }

    fn is_ours(&self, mac: Mac) -> bool {
        mac == self.mac || self.members.ours.contains(&mac)
    }

    fn handle_received(&mut self, received: &Received, now: Instant) {
        let claimed = self.handle_claim(received.claim, received.request.is_none(), now);
        match &received.request {
            Some(_) if received.claim.gratuitous && claimed => {}
            Some(request) => self.handle_request(request, now),
            None if claimed => {}
            None => self.outputs.push(Output::Dropped(DropReason::UnrelatedReply)),
        }
    }

    /// Handles the sender address of a frame. Returns whether that address was relevant.
    fn handle_claim(&mut self, claim: Claim, reply: bool, now: Instant) -> bool {
        let address = claim.address;
        let Some(held) = self.addresses.get_mut(address) else {
            let from_member = claim.gratuitous && self.members.others.contains(&claim.mac);
            if from_member {
                self.outputs.push(Output::Heard { address, from: claim.mac });
            }
            return from_member;
        };
        if self.members.others.contains(&claim.mac) {
            self.handle_member_claim(claim, reply, now);
            return true;
        }
        if !held.claim_pending {
            held.claim_pending = true;
            self.claims.push(claim, now);
        }
        if let Phase::Probing(probing) = &mut held.phase
            && let Origin::New { .. } = probing.origin()
        {
            probing.handle_reply();
            let due = now + probing.backoff();
            self.delay_probe(address, now, due);
        }
        true
    }

    /// Handles a frame that a member sent from an address held here. Only an announcement signals a takeover, because
    /// an old owner still replies to clients during a hand-over.
    fn handle_member_claim(&mut self, claim: Claim, reply: bool, now: Instant) {
        let Claim { address, mac, gratuitous } = claim;
        let only_probes = self.only_probes(address);
        let Some(held) = self.addresses.get_mut(address) else { return };
        match &mut held.phase {
            Phase::Answering(schedule) if gratuitous => {
                let is_minority = self.members.minority.contains(&mac) || self.rejoined.contains(mac, now);
                let may_reassert = is_minority && !(held.taken_while_isolated && self.members.is_isolated());
                let reasserted = schedule.reassert().filter(|_| may_reassert);
                self.reassert_or_yield(claim, reasserted, now);
            }
            Phase::HandingOver | Phase::GivingBack if gratuitous || (reply && held.taken_while_isolated) => {
                self.addresses.remove(address);
                self.outputs.retract(address);
                self.outputs.push(Output::HandedOver { address, to: Some(mac) });
                self.complete_leave();
            }
            Phase::Probing(probing) if (gratuitous || reply) && !only_probes => {
                probing.handle_member(mac, gratuitous);
                // Only a yield tells the announcer that an address with `Take::AtOnce` is not answered here.
                if self.last_wanted.get(&address) == Some(&Take::AtOnce) && probing.record_yield() {
                    self.outputs.push(Output::Yielded { address, to: mac });
                }

                let due = now + probing.backoff();
                self.delay_probe(address, now, due);
                self.outputs.push(Output::Heard { address, from: mac });
            }
            Phase::Answering(_) | Phase::HandingOver | Phase::GivingBack | Phase::Probing(_) => {
                self.outputs.push(Output::Dropped(DropReason::MemberReply));
            }
        }
    }

    /// Handles a member's announcement of an address that is answered here.
    fn reassert_or_yield(&mut self, Claim { address, mac, .. }: Claim, reasserted: Option<Schedule>, now: Instant) {
        if let Some(schedule) = reasserted {
            self.addresses.enter(address, Phase::Answering(schedule), now);
            self.outputs.push(Output::Dropped(DropReason::MinorityAnnouncement));
        } else {
            let probing = Probing::yielded(self.mac, mac);
            self.addresses.enter(address, Phase::Probing(probing), now + probing.backoff());
            self.outputs.retract(address);
            self.outputs.push(Output::Yielded { address, to: mac });
        }
    }

    /// Replies to a request or probe for an address that is answered here.
    fn handle_request(&mut self, request: &Request, now: Instant) {
        let (address, sender) = (request.target(), request.sender());
        let is_member_probe = request.is_probe() && self.members.others.contains(&sender);
        let (ours, outranked) = (self.mac, is_member_probe && sender < self.mac && !self.only_probes(address));
        let Some(held) = self.addresses.get_mut(address) else {
            self.outputs.push(Output::Dropped(DropReason::NotAnswered));
            return;
        };
        let mode = match &held.phase {
            Phase::Answering(_) if is_member_probe => Some(ReplyMode::ToMember),
            Phase::Answering(_) => Some(ReplyMode::Owner),
            // The probing member is about to take over, so it must find the address free.
            Phase::HandingOver | Phase::GivingBack => (!is_member_probe).then_some(ReplyMode::HandingOver),
            Phase::Probing(_) if outranked => {
                self.restart_probes(address, now);
                None
            }
            Phase::Probing(_) => None,
        };
        match mode {
            Some(mode) => self.send(request.reply(ours, mode), address, FrameKind::Reply),
            None => self.outputs.push(Output::Dropped(DropReason::NotAnswered)),
        }
        if self.unasked.contains(&address) && !request.is_probe() && !self.members.others.contains(&sender) {
            self.outputs.push(Output::Asked { address });
        }
    }

    /// Resolves a claim once its grace period has ended or its sender has become known.
    fn resolve_claim(&mut self, claim: Claim, now: Instant) {
        let Claim { address, mac, .. } = claim;
        let is_ours = self.is_ours(mac);
        let Some(held) = self.addresses.get_mut(address) else { return };
        held.claim_pending = false;
        if is_ours {
            self.outputs.push(Output::Dropped(DropReason::OwnFrame));
            return;
        }
        if self.members.others.contains(&mac) {
            self.handle_member_claim(claim, false, now);
            return;
        }
        let next_defence = held.defended_at.map(|at| at + DEFEND_INTERVAL).filter(|until| *until > now);
        match &mut held.phase {
            Phase::Probing(probing) => {
                if probing.record_user(mac) {
                    self.outputs.push(Output::InUse { address, mac });
                }
            }
            Phase::Answering(_) => {
                self.outputs.push(Output::Conflict { address, mac, defended: next_defence.is_none() });
                if let Some(until) = next_defence {
                    // A host that countered our defence immediately would do so again, so another defence is pointless.
                    if until <= now + DEFEND_INTERVAL - COUNTER_DEFENCE_WINDOW {
                        held.defence_pending = true;
                        self.addresses.bring_forward(address, until);
                    }
                } else {
                    held.defended_at = Some(now);
                    // IPv6 has no rule for defending an address in use, so it announces too (RFC 4861 §7.2.6).
                    self.send(wire::announcement(address, self.mac), address, FrameKind::Defence);
                }
            }
            Phase::HandingOver | Phase::GivingBack => {
                self.outputs.push(Output::Conflict { address, mac, defended: false })
            }
        }
    }
}

#[cfg(test)]
mod tests;
