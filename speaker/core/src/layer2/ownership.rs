//! Decides whether this node probes for an address before it answers, and what it reports in the meantime.
//!
//! The [election](super::election) says which node *should* own an address. The network may disagree: a foreign host
//! may use the address, or another member may still answer for it. [`Ownership`] keeps one state machine per address
//! (`state`) that combines the election's result with the events of the [responders](super::Responder).
//!
//! | this node probes first ([`Take::IfSilent`]) when | because |
//! |---|---|
//! | the address was just allocated, or its Service reports it as tentative or in use | a foreign host may use it |
//! | preemption is off and no current owner is known | a member that answers keeps it |
//! | preemption is off and this node had stopped answering | another member may have taken it since |
//! | owners are unverified ([`Election::owners_unverified`]) | this speaker's view may be outdated, or a member may answer that is unreachable or waits for this node's service proxy |
//!
//! Otherwise it answers at once. A responder never probes for an address that it already answers for.
//!
//! # Non-preemption (a profile, or `spec.speakers.preempt: false`)
//!
//! The election has no memory, so it would give a returning node its addresses back. The network serves as the memory:
//! an owner announces its addresses to everyone, and the member that was heard last keeps an address for as long as it
//! is among the preferred candidates. This only changes which node the election picks; it never makes two nodes answer.
//!
//! # Monitoring
//!
//! A frame from a member's MAC address does not prove that its speaker answers. Another load balancer on that node may
//! have sent it, and may stop without notice. Only the speaker's own report is proof, and all nodes read that in the
//! Service's condition `Announced`. So they agree on the node that would win the election with the reported owner.
//!
//! That node either is elected, or monitors the address ([`Take::IfAbandoned`]): it probes until the condition names the
//! member that it hears, and takes the address if the replies stop. Whatever each node has heard, one of them thus
//! answers or probes.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use super::election::{AddressDecision, Announcements, Owners};
use super::responder::{Output, Take};
use crate::incremental::AddressSet;
use crate::mac::Mac;
use crate::membership::MembershipSnapshot;
use crate::membership::message::Incarnation;
use crate::view::{NodeName, View};

mod new_addresses;
mod state;
mod states;

use new_addresses::NewAddresses;
use state::{Facts, Owner, State};
pub use state::{OWNER_TIMEOUT, RESTART_GRACE};
use states::States;

/// No further owner is learned beyond this many states. Any host can announce addresses in a member's name.
const MAX_KNOWN_OWNERS: usize = 100_000;

/// The ownership state of all addresses.
#[derive(Debug, Clone, Default)]
pub struct Ownership {
    states: States,
    new_addresses: NewAddresses,
    /// The live members of the last view, each with its incarnation if membership knows it.
    incarnations: BTreeMap<NodeName, Option<Incarnation>>,
    /// The addresses of the previous speaker on this node, until a view has preemption off.
    inherited: Option<Arc<[IpAddr]>>,
    /// Whether preemption was on in the last view.
    preempts: bool,
    /// Whether membership has ever let this process answer.
    has_joined: bool,
    /// Whether the owners were unverified in the last election.
    is_unverified: bool,
    /// When the owners last became unverified. This node may have missed announcements until then.
    unverified_at: Option<Instant>,
}

/// The result of an election, with its context.
#[derive(Debug, Clone, Copy)]
pub struct Election<'a> {
    /// The election's input.
    pub view: &'a View,
    /// The owners that it has started from.
    pub owners: &'a Owners,
    /// The addresses for which the election was repeated.
    pub addresses: &'a [IpAddr],
    /// The election's result.
    pub elected: &'a Announcements,
    /// The last result of [`Ownership::report`].
    pub reported: &'a Announcements,
    /// Whether a member may be answering for addresses without this node knowing.
    pub owners_unverified: bool,
}

/// The effect of a responder's event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    /// The event needs no new election.
    None,
    /// The current owner of this address changed. That matters only with preemption off.
    Owner(IpAddr),
    /// [`Ownership::report`] or [`Ownership::foreign_hosts`] now has a different result.
    Report,
}

impl Ownership {
    /// Takes the addresses that the previous speaker on this node owned.
    pub fn handle_inherited(&mut self, addresses: Arc<[IpAddr]>) {
        self.inherited = Some(addresses);
    }

    /// Makes this node the owner of the addresses that it answers for, if the view turns preemption off. No responder
    /// would report them as taken again, so the election would move them to their pods.
    pub fn handle_preemption(&mut self, view: &View, reported: &Announcements) {
        let has_preempted = std::mem::replace(&mut self.preempts, !view.configuration.settings.addresses_stay);
        if has_preempted && !self.preempts && self.has_joined {
            for address in reported.announced() {
                self.states.change(address, |state| state.owner = Owner::Local(Take::AtOnce));
            }
        }
    }

    /// Takes [`Election::owners_unverified`] before an election.
    pub fn handle_verification(&mut self, owners_unverified: bool, now: Instant) {
        let was_unverified = std::mem::replace(&mut self.is_unverified, owners_unverified);
        if self.is_unverified && !was_unverified {
            self.unverified_at = Some(now);
        }
    }

    /// Takes the view before an election, and expires owners. `membership` is `None` when gossip is not running.
    pub fn handle_view(&mut self, view: &View, membership: Option<&MembershipSnapshot>, now: Instant) {
        // Inherited addresses wait: a speaker starts from a cached configuration, in which preemption may still be on.
        if !view.configuration.settings.addresses_stay {
            return;
        }
        for address in self.inherited.take().iter().flat_map(|addresses| addresses.iter()) {
            self.states.change(*address, State::handle_inherited);
        }
        let incarnation = |node: &NodeName| Some(membership?.members.get(node)?.incarnation);
        let live = view.live_nodes().map(|(node, record)| (node.name, record));
        let restarted = live.clone().filter(|(node, _)| self.incarnations.get(*node) != Some(&incarnation(node)));
        let restarted: BTreeSet<Mac> = restarted.flat_map(|(_, record)| record.macs()).collect();
        self.incarnations = live.map(|(node, _)| (node.clone(), incarnation(node))).collect();
        self.states.expire_owners(&restarted, now);
    }

    /// The addresses that the next election must include: their state has changed, or a timer has expired. A full
    /// election includes every address with a state.
    pub fn take_due(&mut self, is_full: bool, now: Instant) -> Vec<IpAddr> {
        self.states.take_due(is_full, now)
    }

    /// Includes these addresses in the next election, because a result of this election is an input of that one.
    pub fn revisit(&mut self, addresses: impl IntoIterator<Item = IpAddr>) {
        self.states.changed.extend(addresses);
    }

    /// Forgets each owner that this node knows only from before an outage, if the Services name another one. The node
    /// has then missed that other owner's announcements, and would take the address from it without need.
    pub fn handle_reported_owners(&mut self, view: &View, addresses: &[IpAddr]) {
        let nodes = LazyCell::new(|| view.nodes_by_mac());
        for &address in addresses {
            let Some(owner) = self.states.get(address).map(|state| state.owner) else { continue };
            let remembered = match owner {
                Owner::LocalPaused { .. } => Some(&view.node),
                Owner::Member { mac, until } if self.unverified_at.is_some_and(|at| until < at + OWNER_TIMEOUT) => {
                    nodes.get(&mac).copied()
                }
                Owner::Member { .. } | Owner::Local(_) | Owner::Unknown | Owner::Disputed => continue,
            };

            let Some(holding) = view.services.holding(address) else { continue };
            let is_confirmed = remembered.is_some_and(|node| holding.is_reported_on(node));
            if !is_confirmed && view.live_nodes().any(|(node, _)| holding.is_reported_on(node.name)) {
                self.states.change(address, |state| state.owner = Owner::Unknown);
            }
        }
    }

    /// The current owners of these addresses, for [`Owners::answering`]. Empty with preemption on.
    #[must_use]
    pub fn current_owners(&self, view: &View, addresses: &[IpAddr]) -> BTreeMap<IpAddr, NodeName> {
        if !view.configuration.settings.addresses_stay {
            return BTreeMap::new();
        }
        let nodes = view.nodes_by_mac();
        let node = |address: IpAddr| match self.states.get(address)?.owner {
            Owner::Local(_) | Owner::LocalPaused { .. } => Some(&view.node),
            Owner::Member { mac, .. } => nodes.get(&mac).copied(),
            Owner::Unknown | Owner::Disputed => None,
        };
        addresses.iter().filter_map(|address| Some((*address, node(*address)?.clone()))).collect()
    }

    /// Computes [`Owners::yielded`] for these addresses.
    #[must_use]
    pub fn yielded(&self, addresses: &[IpAddr]) -> BTreeSet<IpAddr> {
        let is_yielded = |address: &IpAddr| self.states.get(*address).is_some_and(State::has_long_yielded);
        addresses.iter().copied().filter(is_yielded).collect()
    }

    /// Starts, ends and times out probes after an election.
    pub fn handle_election(&mut self, election: &Election<'_>, now: Instant) {
        let Election { view, owners, addresses, elected, reported, owners_unverified } = *election;
        self.new_addresses.handle_election(election, now);
        let may_preempt = view.configuration.settings.returns_to_preferred;
        for &address in addresses {
            if !elected.announces(address) {
                self.states.change(address, State::handle_not_elected);
                // A foreign host may take a released address, so its last owner spares the next holder no probe.
                if reported.addresses.contains_key(&address) && !elected.addresses.contains_key(&address) {
                    self.states.change(address, |state| state.owner = Owner::Unknown);
                }
                continue;
            }
            let owner = owners.answering.get(&address);
            let Some(holding) = view.services.holding(address) else { continue };
            let is_reported_in_use = holding.services().any(|service| service.in_use);
            let is_new = self.new_addresses.contains(address) || holding.is_tentative();
            // A member that answers has already probed. It would answer this node's probes too, and never yield.
            let is_preempted = may_preempt && self.states.get(address).is_some_and(|it| it.owner.member().is_some());
            let was_taken_by_monitoring = reported.monitored.contains_key(&address) && owner == Some(&view.node);
            let facts = Facts {
                was_announced: reported.announces(address) || was_taken_by_monitoring,
                may_be_in_use: is_reported_in_use || (is_new && !is_preempted),
                owner_unknown: view.configuration.settings.addresses_stay && owner.is_none(),
                owned_by_member: owner.is_some_and(|owner| *owner != view.node),
                owners_unverified: owners_unverified || self.is_answered_without_pod(view, address),
            };
            self.states.change(address, |state| state.handle_elected(facts, now));
        }
    }

    /// Whether a member has answered the probe for a `Local` address, although this node's view shows no pod there. That
    /// view is then probably outdated, as it is for some seconds after a pulled cable.
    fn is_answered_without_pod(&self, view: &View, address: IpAddr) -> bool {
        let Some(mac) = self.states.get(address).and_then(State::answering_member) else { return false };
        let Some(holding) = view.services.holding(address) else { return false };
        let mut answering = view.live_nodes().filter(|(_, record)| record.macs().any(|own| own == mac));
        answering.any(|(node, _)| !holding.is_served_on(node.name))
    }

    /// How this node takes an address that it was elected for. `is_moving` says whether the address comes from another
    /// interface of this node on the same segment.
    #[must_use]
    pub fn take(&self, address: IpAddr, is_moving: impl FnOnce() -> bool) -> Take {
        self.states.get(address).map_or(Take::AtOnce, |state| state.take(is_moving))
    }

    /// Records how this node now takes each address of the election, if it answers for it on any interface.
    /// `is_silenced` says that membership forbids answering on some segment.
    ///
    /// Returns the addresses for the next speaker on this node to inherit, or `None` to leave them unchanged.
    pub fn handle_wanted(
        &mut self,
        view: &View,
        wanted: impl IntoIterator<Item = (IpAddr, Option<Take>)>,
        is_silenced: bool,
        now: Instant,
    ) -> Option<AddressSet> {
        self.has_joined |= !is_silenced;
        if !view.configuration.settings.addresses_stay {
            wanted.into_iter().for_each(|(address, _)| self.states.change(address, |it| it.owner = Owner::Unknown));
            self.incarnations.clear();
        } else if self.has_joined {
            for (address, take) in wanted {
                self.states.change(address, |state| state.owner.handle_wanted(take, now));
            }
        } else {
            // A process wants nothing until it has joined. That must not cost it the addresses that it inherited.
            return None;
        }
        Some(self.states.owned.clone())
    }

    /// Takes an event from a responder.
    pub fn handle_event(&mut self, event: &Output, now: Instant) -> Change {
        let Some(address) = subject(event) else { return Change::None };
        if matches!(event, Output::Taken { .. } | Output::TakenBack { .. }) {
            self.new_addresses.remove(address);
        }
        let (is_heard, is_at_limit) = (matches!(event, Output::Heard { .. }), self.states.len() >= MAX_KNOWN_OWNERS);
        self.states.change(address, |state| {
            let (report_changed, before) = (state.handle_event(event, now), state.owner);
            if !(is_heard && before == Owner::Unknown && is_at_limit) {
                state.owner.handle_event(event, now);
            }
            if report_changed {
                Change::Report
            } else if is_heard && state.owner.member() != before.member() {
                Change::Owner(address)
            } else {
                Change::None
            }
        })
    }

    /// Postpones [`Ownership::poll_timeout`] if all owners were heard again, so that an idle node needs no election.
    pub fn handle_timeout(&mut self, now: Instant) {
        self.states.check_owner_expiry(now);
    }

    /// When a current owner may expire. [`Ownership::handle_view`] must be called then.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.states.owner_expiry
    }

    /// When a probe or a claim times out. [`Ownership::handle_election`] must be called then.
    #[must_use]
    pub fn probe_timeout(&self) -> Option<Instant> {
        self.states.probe_timeout()
    }

    /// Corrects the election's result by what the network has shown.
    pub fn report(&mut self, view: &View, elected: &Announcements, reported: &Announcements) -> Announcements {
        let (mut report, nodes) = (elected.clone(), view.nodes_by_mac());
        for (address, state) in self.states.unsettled().filter(|(_, state)| state.overrides_election()) {
            let corrected = elected.addresses.get(&address).and_then(|decision| {
                let (owner, outcome) = state.report(reported.addresses.get(&address), &nodes)?;
                Some(AddressDecision { services: decision.services.clone(), owner, outcome })
            });
            report.addresses.set(address, corrected);
        }
        let changed = report.addresses.changed(&reported.addresses).copied();
        self.revisit(changed.filter(|address| elected.announces(*address)));
        report
    }

    /// The foreign hosts that use or claim addresses of this node.
    #[must_use]
    pub fn foreign_hosts(&self) -> BTreeMap<IpAddr, Mac> {
        self.states.unsettled().filter_map(|(address, state)| Some((address, state.foreign_host()?))).collect()
    }
}

/// The address whose ownership an event is about.
fn subject(event: &Output) -> Option<IpAddr> {
    match *event {
        Output::Taken { address }
        | Output::TakenBack { address }
        | Output::InUse { address, .. }
        | Output::Conflict { address, .. }
        | Output::Heard { address, .. }
        | Output::Yielded { address, .. }
        | Output::HandedOver { address, .. } => Some(address),
        Output::Unused { .. }
        | Output::Asked { .. }
        | Output::Send { .. }
        | Output::Join { .. }
        | Output::Leave { .. }
        | Output::LeaveComplete
        | Output::Dropped(_) => None,
    }
}

#[cfg(test)]
mod tests;
