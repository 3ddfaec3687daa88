//! The state machine of one address.
//!
//! One round of ARP or NDP probes serves two purposes, each with its own [`Probe`] state: it finds a foreign host that
//! uses the address, and an unreachable member that answers for it. Both can be pending at once, and they start and end
//! separately.
//!
//! ```text
//!             elected              reply
//! NotNeeded ──────────▶ Pending ─────────▶ Answered
//!                          │ taken, or timeout │ taken
//!                          └───▶ Unanswered ◀──┘
//! ```
//!
//! Losing the election resets both. The [`Owner`] outlives that, because it is an input of the next election.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use crate::eligibility::Withheld;
use crate::layer2::election::{AddressDecision, Outcome};
use crate::layer2::responder::{Output, Take};
use crate::mac::Mac;
use crate::view::NodeName;

/// A conflict probe without a result counts as unanswered after this time. A result normally arrives within 400 ms. It
/// takes longer if the event was lost, or if members' kernels answer for every Service (IPVS without strictARP).
pub(super) const CONFLICT_PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The same for an owner probe. The nodes of a large cluster need a dozen seconds to probe for all addresses.
const OWNER_PROBE_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a foreign host's claim is reported after it was last heard. A host claims its address whenever it resolves
/// a neighbor.
pub(super) const CLAIM_TIMEOUT: Duration = Duration::from_secs(300);

/// How long a member stays the current owner after it was last heard. It announces its addresses every five minutes,
/// and one frame may be lost.
pub const OWNER_TIMEOUT: Duration = Duration::from_secs(12 * 60);

/// How long a member with a new incarnation stays the current owner without announcing the address again.
///
/// A restarted member may not know what it owned. It would leave the address to the election's winner, while the winner
/// leaves it to that member. A member that does keep answering, as in a rollout, has announced three times by then. If
/// those frames are late, the cost is one probe, which the member answers.
pub const RESTART_GRACE: Duration = Duration::from_millis(400);

/// A member that lost the election stops answering within a handover's 3 s. After this time, the replies probably come
/// from another load balancer on its node.
pub(super) const YIELD_TIMEOUT: Duration = Duration::from_secs(5);

/// Everything that is known about the ownership of one address.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct State {
    /// Looks for a foreign host or, with preemption off, for an unknown current owner.
    conflict_probe: Probe,
    /// Looks for a member while owners are unverified, so that isolated nodes do not all report every address.
    owner_probe: Probe,
    /// The member that announced the address although this node was elected. It is reported as the owner until this
    /// node takes the address back, because the two nodes' views may differ for a long time.
    yielded: Option<Yield>,
    /// A foreign host that claims the address while this node answers, and when the claim expires. Boxed: it is rare.
    claim: Option<Box<(Mac, Instant)>>,
    pub(super) owner: Owner,
}

/// The member that this node has left an address to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Yield {
    to: Mac,
    since: Instant,
    /// It was still heard after [`YIELD_TIMEOUT`].
    is_lasting: bool,
}

/// The progress of a probe.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Probe {
    #[default]
    NotNeeded,
    Pending {
        until: Instant,
    },
    Answered {
        by: Mac,
    },
    /// No other host answered, so this node does.
    Unanswered,
}

/// The node that currently answers for an address, as far as this node has heard. Used only with preemption off.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Owner {
    #[default]
    Unknown,
    /// This node answers. Further interfaces take the address in the same way as the first.
    Local(Take),
    /// This node stopped answering, for example because the Service has no endpoint, and has heard no other owner. It
    /// keeps the address for as long as the other nodes remember it as the owner, unless its Services name another one.
    LocalPaused { until: Instant },
    /// This node and a member both announced the address, so both stopped answering. The election decides.
    Disputed,
    /// This member announced the address.
    Member { mac: Mac, until: Instant },
}

/// The facts about an address that this node was elected for.
#[derive(Debug, Clone, Copy)]
pub(super) struct Facts {
    /// This node already answers for it.
    pub(super) was_announced: bool,
    /// It is newly allocated, or its Service reports that a foreign host uses it.
    pub(super) may_be_in_use: bool,
    /// Preemption is off and no current owner is known.
    pub(super) owner_unknown: bool,
    /// Its current owner is another member.
    pub(super) owned_by_member: bool,
    pub(super) owners_unverified: bool,
}

impl State {
    /// Makes this node the owner, and ends the probe for an unknown owner. The first election precedes the handover, and
    /// has started one. The next election starts it again if a foreign host may use the address.
    pub(super) fn handle_inherited(&mut self) {
        self.owner = Owner::Local(Take::AtOnce);
        if matches!(self.conflict_probe, Probe::Pending { .. }) {
            self.conflict_probe = Probe::NotNeeded;
        }
    }

    pub(super) fn handle_not_elected(&mut self) {
        *self = Self { owner: self.owner, ..Self::default() };
    }

    pub(super) fn handle_elected(&mut self, facts: Facts, now: Instant) {
        self.claim.take_if(|claim| claim.1 <= now);
        let needs_conflict_probe = !facts.was_announced && (facts.may_be_in_use || facts.owner_unknown);
        self.conflict_probe = match self.conflict_probe.at(now) {
            Probe::NotNeeded if needs_conflict_probe => Probe::Pending { until: now + CONFLICT_PROBE_TIMEOUT },
            // A member answered but lost the election, so it would answer further probes too. Either this node preempts
            // it, or the message that it is leaving was faster than its own responder.
            Probe::Pending { .. } | Probe::Unanswered if facts.owned_by_member && !facts.may_be_in_use => {
                Probe::NotNeeded
            }
            probe @ (Probe::NotNeeded | Probe::Pending { .. } | Probe::Answered { .. } | Probe::Unanswered) => probe,
        };
        // A responder does not probe for an address that it has taken, even if no report has listed that address yet.
        let is_answering = facts.was_announced || self.conflict_probe == Probe::Unanswered;
        self.owner_probe = match self.owner_probe.at(now) {
            _ if !facts.owners_unverified => Probe::NotNeeded,
            Probe::NotNeeded if is_answering => Probe::Unanswered,
            Probe::NotNeeded => Probe::Pending { until: now + OWNER_PROBE_TIMEOUT },
            probe @ (Probe::Pending { .. } | Probe::Answered { .. } | Probe::Unanswered) => probe,
        };
    }

    /// Applies a responder's event to everything but the owner. Returns whether the report changes.
    pub(super) fn handle_event(&mut self, event: &Output, now: Instant) -> bool {
        match *event {
            Output::Taken { .. } | Output::TakenBack { .. } => {
                self.conflict_probe.conclude(Probe::Unanswered)
                    | self.owner_probe.conclude(Probe::Unanswered)
                    | self.yielded.take().is_some()
            }
            Output::InUse { mac, .. } => {
                let answered = Probe::Answered { by: mac };
                std::mem::replace(&mut self.conflict_probe, answered) != answered
            }
            Output::Heard { from, .. } => {
                self.owner_probe.conclude(Probe::Answered { by: from })
                    | self.yielded.as_mut().is_some_and(|yielded| yielded.handle_heard(from, now))
            }
            Output::Yielded { to, .. } => {
                // At a first install, a node's other load balancer may answer before that node is known as a member.
                let was_claimant = self.claim.take_if(|claim| claim.0 == to).is_some();
                let before = self.yielded.replace(Yield { to, since: now, is_lasting: false });
                was_claimant || before.is_none_or(|before| before.to != to || before.is_lasting)
            }
            Output::Conflict { mac, .. } => {
                // Keep the first claimant: a host may use a different MAC address in each frame.
                let claimant = self.claim.as_deref().filter(|(_, until)| now < *until).map(|(mac, _)| *mac);
                if claimant.is_none_or(|claimant| claimant == mac) {
                    self.claim = Some(Box::new((mac, now + CLAIM_TIMEOUT)));
                }
                claimant.is_none()
            }
            Output::HandedOver { .. }
            | Output::Unused { .. }
            | Output::Asked { .. }
            | Output::Send { .. }
            | Output::Join { .. }
            | Output::Leave { .. }
            | Output::LeaveComplete
            | Output::Dropped(_) => false,
        }
    }

    /// Whether an interface probes before it answers.
    ///
    /// An unanswered probe holds only for its own segment, so other interfaces still probe. The exception is an address
    /// that moves within a segment because its interface lost the carrier or the default route.
    pub(super) fn take(&self, is_moving: impl FnOnce() -> bool) -> Take {
        if self.owner_probe != Probe::NotNeeded || self.owner.take() == Take::IfSilent {
            return Take::IfSilent;
        }
        match self.conflict_probe {
            Probe::NotNeeded => Take::AtOnce,
            Probe::Unanswered if self.yielded.is_none() && is_moving() => Take::AtOnce,
            Probe::Pending { .. } | Probe::Answered { .. } | Probe::Unanswered => Take::IfSilent,
        }
    }

    /// Whether [`State::report`] replaces the election's result.
    pub(super) fn overrides_election(&self) -> bool {
        let is_open = |probe| matches!(probe, Probe::Pending { .. } | Probe::Answered { .. });
        is_open(self.conflict_probe) || is_open(self.owner_probe) || self.yielded.is_some()
    }

    /// The owner and outcome to report in place of the election's, or `None` to leave the address out.
    pub(super) fn report(
        &self,
        previous: Option<&AddressDecision>,
        nodes: &BTreeMap<Mac, &NodeName>,
    ) -> Option<(Option<NodeName>, Outcome)> {
        let owned_by = |mac: Mac, reason| (nodes.get(&mac).copied().cloned(), Outcome::Withheld(reason));
        let probed = match (self.conflict_probe, self.owner_probe) {
            // Within 200 ms the address is either announced or in use.
            (Probe::Pending { .. }, _) => return None,
            (Probe::Answered { .. }, _) => Some((None, Outcome::Withheld(Withheld::AddressInUse))),
            (_, Probe::Answered { by }) => Some(owned_by(by, Withheld::NotOwner)),
            // The previous report stands until the probe has a result.
            (_, Probe::Pending { .. }) => Some((previous?.owner.clone(), previous?.outcome.clone())),
            (_, Probe::NotNeeded | Probe::Unanswered) => None,
        };
        self.yielded.map(|yielded| owned_by(yielded.to, yielded.reason())).or(probed)
    }

    /// Whether this node is the owner, and has not left the address to a member that announced it too.
    pub(super) fn is_answered_here(&self) -> bool {
        matches!(self.owner, Owner::Local(_)) && self.yielded.is_none()
    }

    pub(super) fn has_long_yielded(&self) -> bool {
        self.yielded.is_some_and(|yielded| yielded.is_lasting)
    }

    pub(super) fn answering_member(&self) -> Option<Mac> {
        if let Probe::Answered { by } = self.owner_probe { Some(by) } else { None }
    }

    pub(super) fn foreign_host(&self) -> Option<Mac> {
        if let Probe::Answered { by } = self.conflict_probe { Some(by) } else { Some(self.claim.as_ref()?.0) }
    }

    /// When a probe or the claim times out.
    pub(super) fn timeout(&self) -> Option<Instant> {
        let claim = self.claim.as_deref().map(|(_, until)| *until);
        [self.conflict_probe.timeout(), self.owner_probe.timeout(), claim].into_iter().flatten().min()
    }
}

impl Yield {
    /// Takes a member's reply or announcement. Returns whether the report changes.
    fn handle_heard(&mut self, from: Mac, now: Instant) -> bool {
        // The other load balancer may move the address between its own nodes.
        let is_changed = now >= self.since + YIELD_TIMEOUT && !(self.is_lasting && self.to == from);
        if is_changed {
            (self.to, self.is_lasting) = (from, true);
        }
        is_changed
    }

    fn reason(self) -> Withheld {
        if self.is_lasting { Withheld::AnotherSpeaker } else { Withheld::NotOwner }
    }
}

impl Probe {
    fn timeout(self) -> Option<Instant> {
        if let Self::Pending { until } = self { Some(until) } else { None }
    }

    /// The state after a possible timeout.
    fn at(self, now: Instant) -> Self {
        if self.timeout().is_some_and(|until| until <= now) { Self::Unanswered } else { self }
    }

    /// Records the result if the probe is needed. Returns whether the state changed.
    fn conclude(&mut self, result: Self) -> bool {
        *self != Self::NotNeeded && std::mem::replace(self, result) != result
    }
}

impl Owner {
    pub(super) fn handle_event(&mut self, event: &Output, now: Instant) {
        *self = match *event {
            Output::Heard { from: mac, .. } | Output::HandedOver { to: Some(mac), .. } => {
                Self::Member { mac, until: now + OWNER_TIMEOUT }
            }
            Output::Yielded { .. } => Self::Disputed,
            Output::Taken { .. } | Output::TakenBack { .. } => Self::Local(self.take()),
            Output::HandedOver { to: None, .. }
            | Output::Unused { .. }
            | Output::Asked { .. }
            | Output::InUse { .. }
            | Output::Conflict { .. }
            | Output::Send { .. }
            | Output::Join { .. }
            | Output::Leave { .. }
            | Output::LeaveComplete
            | Output::Dropped(_) => *self,
        };
    }

    /// Follows the plan: `wanted` is how this node takes the address, or `None` if it does not answer for it.
    pub(super) fn handle_wanted(&mut self, wanted: Option<Take>, now: Instant) {
        *self = match (*self, wanted) {
            (Self::Local(_), None) => Self::LocalPaused { until: now + OWNER_TIMEOUT },
            (Self::Disputed, None) => Self::Unknown,
            (Self::Disputed, Some(_)) | (_, None | Some(Take::IfSilent | Take::IfAbandoned | Take::Never)) => *self,
            (_, Some(Take::AtOnce)) => Self::Local(Take::AtOnce),
        };
    }

    /// Forgets an expired owner. `restarted` has the MAC addresses of the members with a new incarnation.
    pub(super) fn expire(&mut self, restarted: &BTreeSet<Mac>, now: Instant) {
        if let Self::Member { mac, until } = self
            && restarted.contains(mac)
        {
            *until = (now + RESTART_GRACE).min(*until);
        }
        if self.expires_at().is_some_and(|until| until <= now) {
            *self = Self::Unknown;
        }
    }

    pub(super) fn expires_at(self) -> Option<Instant> {
        match self {
            Self::LocalPaused { until } | Self::Member { until, .. } => Some(until),
            Self::Unknown | Self::Local(_) | Self::Disputed => None,
        }
    }

    pub(super) fn member(self) -> Option<Mac> {
        if let Self::Member { mac, .. } = self { Some(mac) } else { None }
    }

    fn take(self) -> Take {
        match self {
            Self::LocalPaused { .. } => Take::IfSilent,
            Self::Local(take) => take,
            Self::Unknown | Self::Disputed | Self::Member { .. } => Take::AtOnce,
        }
    }
}
