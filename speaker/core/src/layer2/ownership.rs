//! Decides whether this node probes for an address before it answers, and what it reports in the meantime.
//!
//! The [election](super::election) says which node *should* own an address. The network may disagree: a foreign host
//! may use the address, or another member may still answer for it. [`Ownership`] keeps one state machine per address
//! (`state`) that combines the election's result with the events of the [responders](super::Responder).
//!
//! | this node probes first ([`Take::IfSilent`]) when | because |
//! |---|---|
//! | the address was just allocated, or its Service reports it in use | a foreign host may use it |
//! | preemption is off and no current owner is known | a member that answers keeps it |
//! | preemption is off and this node had stopped answering | another member may have taken it since |
//! | owners are unverified ([`Election::owners_unverified`]) | a member that this node cannot hear may answer |
//!
//! Otherwise it answers at once. A responder never probes for an address that it already answers for.
//!
//! # Non-preemption (`spec.speakers.preempt: false`)
//!
//! The election has no memory, so it would give a returning node its addresses back. The network serves as the memory:
//! an owner announces its addresses to everyone, and the member that was heard last keeps an address for as long as it
//! is among the preferred candidates. This only changes which node the election picks; it never makes two nodes answer.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use super::election::Announcements;
use super::responder::{Output, Take};
use crate::mac::Mac;
use crate::membership::MembershipSnapshot;
use crate::membership::message::Incarnation;
use crate::view::{NodeName, View};

mod cold_start;
mod new_addresses;
mod state;

use cold_start::ColdStart;
use new_addresses::NewAddresses;
use state::{Facts, Owner, State};
pub use state::{OWNER_TIMEOUT, RESTART_GRACE};

/// Maximum number of addresses with a known owner. Any host can announce addresses in a member's name, without limit.
const MAX_KNOWN_OWNERS: usize = 100_000;

/// The ownership state of all addresses.
#[derive(Debug, Clone, Default)]
pub struct Ownership {
    /// An address without an entry is in the default state.
    states: BTreeMap<IpAddr, State>,
    new_addresses: NewAddresses,
    cold_start: ColdStart,
    /// Whether the cold start makes this node ignore other owners.
    preempts: bool,
    /// The live members of the last view, each with its incarnation if membership knows it.
    incarnations: BTreeMap<NodeName, Option<Incarnation>>,
    /// The addresses of the previous speaker on this node, until a view has preemption off.
    inherited: Option<Arc<[IpAddr]>>,
    /// Whether membership has ever let this process answer.
    has_joined: bool,
    /// The number of states with a known owner. Cached, like `owner_expiry`, because each event needs it.
    known_owners: usize,
    /// The timeout of each state that has one, so that an idle speaker scans no addresses.
    timeouts: BTreeSet<(Instant, IpAddr)>,
    /// No owner expires before this time.
    owner_expiry: Option<Instant>,
}

/// The result of an election, with its context.
#[derive(Debug, Clone, Copy)]
pub struct Election<'a> {
    /// The election's input.
    pub view: &'a View,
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
        (self.inherited, self.cold_start) = (Some(addresses), ColdStart::Over);
    }

    /// Looks for a cold start before an election. `is_verified` negates [`Election::owners_unverified`].
    pub fn handle_members(
        &mut self,
        view: &View,
        membership: Option<&MembershipSnapshot>,
        is_verified: bool,
        now: Instant,
    ) {
        self.preempts =
            self.cold_start.preempts(view, membership, is_verified, now) && view.configuration.settings.addresses_stay;
    }

    /// Takes the nodes on which another load balancer may answer, before each view. It can stop without notice, so
    /// their addresses are probed like those of a restarted member.
    pub fn handle_other_responders(&mut self, nodes: &[NodeName]) {
        self.incarnations.retain(|node, _| !nodes.contains(node));
    }

    /// Takes the view before an election, and expires owners. `membership` is `None` when gossip is not running.
    pub fn handle_view(&mut self, view: &View, membership: Option<&MembershipSnapshot>, now: Instant) {
        // Inherited addresses wait: a speaker starts from a cached configuration, in which preemption may still be on.
        if !view.configuration.settings.addresses_stay {
            return;
        }
        for address in self.inherited.take().iter().flat_map(|addresses| addresses.iter()) {
            self.states.entry(*address).or_default().owner = Owner::Local(Take::AtOnce);
        }
        let incarnation = |node: &NodeName| Some(membership?.members.get(node)?.incarnation);
        let live = view.live_nodes().map(|(node, record)| (node.name, record));
        let restarted = live.clone().filter(|(node, _)| self.incarnations.get(*node) != Some(&incarnation(node)));
        let restarted: BTreeSet<Mac> = restarted.flat_map(|(_, record)| record.macs()).collect();
        self.incarnations = live.map(|(node, _)| (node.clone(), incarnation(node))).collect();
        self.update(|_, state| state.owner.expire(&restarted, now));
    }

    /// The current owner of each address, for [`View::answering`]. Empty with preemption on.
    #[must_use]
    pub fn current_owners(&self, view: &View) -> BTreeMap<IpAddr, NodeName> {
        if !view.configuration.settings.addresses_stay {
            return BTreeMap::new();
        }
        let nodes = view.nodes_by_mac();
        let node = |state: &State| match state.owner {
            Owner::Local(_) | Owner::LocalPaused { .. } => Some(&view.node),
            Owner::Member { mac, .. } => nodes.get(&mac).copied().filter(|_| !self.preempts),
            Owner::Unknown | Owner::Disputed => None,
        };
        self.states.iter().filter_map(|(address, state)| Some((*address, node(state)?.clone()))).collect()
    }

    /// Starts, ends and times out probes after an election.
    pub fn handle_election(&mut self, election: &Election<'_>, now: Instant) {
        let Election { view, elected, reported, owners_unverified } = *election;
        self.new_addresses.handle_election(view, elected, reported, now);
        let in_use = view.services.iter().filter(|service| service.in_use).flat_map(|service| &service.addresses);
        let may_be_in_use: BTreeSet<IpAddr> = self.new_addresses.iter().chain(in_use.copied()).collect();
        for address in elected.announced().filter(|address| owners_unverified || !reported.announces(*address)) {
            self.states.entry(address).or_default();
        }
        let preempts = self.preempts;
        self.update(|address, state| {
            if !elected.announces(address) {
                return state.handle_not_elected();
            }
            let owner = view.answering.get(&address);
            let facts = Facts {
                was_announced: reported.announces(address),
                may_be_in_use: may_be_in_use.contains(&address),
                owner_unknown: view.configuration.settings.addresses_stay && owner.is_none() && !preempts,
                owned_by_member: preempts || owner.is_some_and(|owner| *owner != view.node),
                owners_unverified,
            };
            state.handle_elected(facts, now);
        });
        self.timeouts = self.states.iter().filter_map(|(address, state)| Some((state.timeout()?, *address))).collect();
    }

    /// How this node takes an address that it was elected for. `is_moving` says whether the address comes from another
    /// interface of this node on the same segment.
    #[must_use]
    pub fn take(&self, address: IpAddr, is_moving: impl FnOnce() -> bool) -> Take {
        self.states.get(&address).map_or(Take::AtOnce, |state| state.take(is_moving))
    }

    /// Records the addresses that this node now wants to answer for, on any interface. `is_silenced` says that
    /// membership forbids answering on some segment.
    ///
    /// Returns the addresses for the next speaker on this node to inherit, or `None` to leave them unchanged.
    pub fn handle_wanted(
        &mut self,
        view: &View,
        wanted: impl IntoIterator<Item = (IpAddr, Take)>,
        is_silenced: bool,
        now: Instant,
    ) -> Option<Arc<[IpAddr]>> {
        self.has_joined |= !is_silenced;
        if !view.configuration.settings.addresses_stay {
            self.update(|_, state| state.owner = Owner::Unknown);
            self.incarnations.clear();
        } else if self.has_joined {
            let wanted = BTreeMap::from_iter(wanted);
            for address in wanted.keys() {
                self.states.entry(*address).or_default();
            }
            self.update(|address, state| state.owner.handle_wanted(wanted.get(&address).copied(), now));
        } else {
            // A process wants nothing until it has joined. That must not cost it the addresses that it inherited.
            return None;
        }
        Some(self.owned().collect())
    }

    /// Takes an event from a responder.
    pub fn handle_event(&mut self, event: &Output, now: Instant) -> Change {
        let Some(address) = subject(event) else { return Change::None };
        if matches!(event, Output::Taken { .. } | Output::TakenBack { .. }) {
            self.new_addresses.remove(address);
        }
        let state = self.states.entry(address).or_default();
        if let Some(at) = state.timeout() {
            self.timeouts.remove(&(at, address));
        }
        let (report_changed, before) = (state.handle_event(event, now), state.owner);
        self.timeouts.extend(state.timeout().map(|at| (at, address)));
        let is_heard = matches!(event, Output::Heard { .. });
        if !(is_heard && before == Owner::Unknown && self.known_owners >= MAX_KNOWN_OWNERS) {
            state.owner.handle_event(event, now);
        }
        let after = state.owner;
        if *state == State::default() {
            self.states.remove(&address);
        }
        self.known_owners += usize::from(before == Owner::Unknown && after != Owner::Unknown);
        if after != before {
            self.owner_expiry = self.owner_expiry.or(after.expires_at());
        }
        if report_changed {
            Change::Report
        } else if is_heard && after.member() != before.member() {
            Change::Owner(address)
        } else {
            Change::None
        }
    }

    /// When a current owner expires. [`Ownership::handle_view`] must be called then.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.owner_expiry
    }

    /// When a probe or a claim times out. [`Ownership::handle_election`] must be called then.
    #[must_use]
    pub fn probe_timeout(&self) -> Option<Instant> {
        self.timeouts.first().map(|(at, _)| *at)
    }

    /// Corrects the election's result by what the network has shown. It is copied only if something differs.
    #[must_use]
    pub fn report(&self, view: &View, elected: &Arc<Announcements>, reported: &Announcements) -> Arc<Announcements> {
        let mut report = Arc::clone(elected);
        let mut unsettled = self.states.iter().filter(|(_, state)| state.overrides_election()).peekable();
        if unsettled.peek().is_some() {
            let (nodes, addresses) = (view.nodes_by_mac(), &mut Arc::make_mut(&mut report).addresses);
            for (address, state) in unsettled {
                let Some(decision) = addresses.get_mut(address) else { continue };
                match state.report(reported.addresses.get(address), &nodes) {
                    Some((owner, outcome)) => (decision.owner, decision.outcome) = (owner, outcome),
                    None => _ = addresses.remove(address),
                }
            }
        }
        report
    }

    /// The foreign hosts that use or claim addresses of this node.
    #[must_use]
    pub fn foreign_hosts(&self) -> BTreeMap<IpAddr, Mac> {
        self.states.iter().filter_map(|(address, state)| Some((*address, state.foreign_host()?))).collect()
    }

    /// The addresses that this node answers for, or would resume answering for.
    fn owned(&self) -> impl Iterator<Item = IpAddr> {
        let is_local = |state: &State| matches!(state.owner, Owner::Local(_) | Owner::LocalPaused { .. });
        self.states.iter().filter(move |(_, state)| is_local(state)).map(|(address, _)| *address)
    }

    /// Applies a transition to every address, and drops those that end in the default state.
    fn update(&mut self, mut transition: impl FnMut(IpAddr, &mut State)) {
        self.states.retain(|address, state| {
            transition(*address, state);
            *state != State::default()
        });
        self.known_owners = self.states.values().filter(|state| state.owner != Owner::Unknown).count();
        self.owner_expiry = self.states.values().filter_map(|state| state.owner.expires_at()).min();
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
        Output::Send { .. }
        | Output::Join { .. }
        | Output::Leave { .. }
        | Output::LeaveComplete
        | Output::Dropped(_) => None,
    }
}

#[cfg(test)]
mod tests;
