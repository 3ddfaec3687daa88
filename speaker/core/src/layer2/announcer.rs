//! The layer-2 policy of one node: turns observations into a [`Plan`] for the responders and a [`Report`] for the status.
//!
//! Each [`Observation`] is evaluated for the [addresses that it changes](crate::incremental):
//!
//! 1. The [election](super::election) picks an owner for each address, from [the table of nodes](crate::nodes).
//! 2. [`Ownership`] decides which of this node's addresses need a probe first.
//! 3. The plan assigns the addresses to interfaces, together with the probes that routes wait for (`route_probes`).
//!
//! The announcer does not keep observations. When a timer or an event calls for a new election, it emits
//! [`Output::ObservationNeeded`], so that the election always runs on the latest facts.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use pauses::Throttle;

use super::election::{
    Announcements, Explanations, Owners, PodNodes, UnservedByAddress, explain, find_pod_nodes, find_unserved,
};
use super::ownership::{Change, Election, Ownership};
use super::responder::{self, Members};
use crate::fitness::{Assessment, Cause};
use crate::freshness::Deferral;
use crate::incremental::{AddressSet, Tracker};
use crate::mac::Mac;
use crate::membership::{MembershipInput, MembershipState};
use crate::nodes::{Table, member_table};
use crate::view::{InterfaceName, Link, MemberRecord, NodeName, SegmentId, View};

mod links;
mod plan;
mod requests;
mod route_probes;
mod takeover_cause;
mod unused;

use links::LostInterface;
use plan::Assignment;
pub use plan::{InterfacePlan, Plan, Takeover};
use requests::OffSubnetRequests;
use route_probes::RouteProbes;
pub use route_probes::{ConflictProbe, ConflictProbes};
pub use takeover_cause::TakeoverCause;
use unused::UnusedAddresses;

/// The longest allowed interval between calls of [`Announcer::handle_timeout`]. Slow timers are checked only then.
pub const TICK: Duration = Duration::from_secs(1);
/// After an election, the next one waits for `factor` times its cost. While thousands of Services get addresses there
/// is always a change, and elections should take a thirtieth of a CPU, not a third.
const THROTTLE: Throttle = Throttle { factor: 29, longest: Duration::from_millis(250) };
/// How long responder events are batched before an election. A burst of new addresses finishes probing together, and a
/// returning node makes this one yield thousands at once. The delay is safe because the responder has already acted.
const EVENT_BATCH: Duration = Duration::from_millis(10);

/// The input of one election.
#[derive(Debug)]
pub struct Observation<'a> {
    /// The cluster, and the decisions about its nodes.
    pub nodes: &'a Table,
    /// The result of this node's health checks.
    pub health: &'a Assessment,
    /// The speakers, as gossip shows them.
    pub membership: &'a MembershipState,
    /// All Ethernet interfaces of this node.
    pub links: &'a [Link],
}

/// An effect of the announcer.
#[derive(Debug)]
pub enum Output {
    /// Call [`Announcer::handle_observation`] now.
    ObservationNeeded,
    /// Offer these addresses to the next speaker on this node.
    Owned(AddressSet),
    /// Give the responders this new plan. The takeover describes the addresses that it adds.
    Plan(Plan, Option<Takeover>),
    /// Publish this. It is the last output of every observation.
    Report(Box<Report>),
    /// The graceful leave is complete: this node no longer answers.
    Left,
}

/// The result of one observation, for the status and the metrics.
#[derive(Debug)]
pub struct Report {
    /// The election's input.
    pub view: Arc<View>,
    /// The election's result.
    pub elected: Announcements,
    /// The election's result, corrected by probes ([`Ownership::report`]).
    pub announcements: Announcements,
    /// Messages that say more about a withheld address than its reason does.
    pub explanations: Explanations,
    /// The Services that get no traffic even if their address is announced.
    pub unserved: UnservedByAddress,
    /// The nodes with the pods of each address that has a `Local` Service.
    pub pod_nodes: PodNodes,
    /// The addresses that this node answers for outside its subnets, and that no host has asked it for.
    pub unasked: AddressSet,
    /// This node's interfaces that are on a segment with Service addresses and have no carrier.
    pub without_carrier: Vec<InterfaceName>,
    /// The foreign hosts that use or claim addresses of this node.
    pub foreign_hosts: BTreeMap<IpAddr, Mac>,
    /// The results of the probes that routes wait for.
    pub route_probes: ConflictProbes,
    /// How many addresses this node has gained since the last report, by cause.
    pub takeovers: BTreeMap<TakeoverCause, u64>,
    /// This node's record. A node that only catches up after its return does not show as drained.
    pub record: MemberRecord,
    /// See [`Table::held_until`].
    pub held_until: Option<Instant>,
    /// The nodes whose speakers are ready but unreachable by gossip; `None` until that is known.
    pub unreachable: Option<Vec<NodeName>>,
    /// Whether membership forbids answering on all of this node's segments.
    pub is_silent_everywhere: bool,
    /// Whether the previous speaker on this node may still hand addresses over, which this report then lacks.
    pub awaits_handover: bool,
    /// Why this node is unfit.
    pub unfit: Option<Cause>,
    /// An address for which this node had an interface and has none now. A node that never had one is not meant to answer.
    pub lost_interface_for: Option<IpAddr>,
}

/// The layer-2 policy of one node. See the crate's documentation for the interface.
#[derive(Debug)]
pub struct Announcer {
    ownership: Ownership,
    route_probes: RouteProbes,
    requests: OffSubnetRequests,
    unused: UnusedAddresses,
    lost_interface: LostInterface,
    phase: Phase,
    tracker: Tracker<Context>,
    emitted: Emitted,
    /// When the responder events since the last election are to be evaluated.
    batch_ends: Option<Instant>,
    throttled_until: Instant,
    outputs: VecDeque<Output>,
}

#[derive(Debug, PartialEq, Eq)]
enum Phase {
    Serving,
    /// Waiting for these interfaces to hand their addresses over.
    Leaving(BTreeSet<InterfaceName>),
}

/// The last output of each kind; `None` before the first observation.
#[derive(Debug, Default)]
struct Emitted {
    plan: Option<Plan>,
    announcements: Option<Announcements>,
    elected: Announcements,
    /// See [`responder::Wanted::hand_over`]. All interfaces share the set.
    hand_over: AddressSet,
    explanations: Explanations,
    unserved: UnservedByAddress,
    pod_nodes: PodNodes,
}

/// The facts outside the view that concern every address.
#[derive(Debug, PartialEq)]
struct Context {
    links: Vec<Link>,
    silent_on: BTreeSet<SegmentId>,
    owners_unverified: bool,
    is_starting: bool,
}

impl Announcer {
    /// An announcer that plans nothing before the first observation.
    #[must_use]
    pub fn new(now: Instant) -> Self {
        Self {
            ownership: Ownership::default(),
            route_probes: RouteProbes::default(),
            requests: OffSubnetRequests::default(),
            unused: UnusedAddresses::default(),
            lost_interface: LostInterface::default(),
            phase: Phase::Serving,
            tracker: Tracker::default(),
            emitted: Emitted::default(),
            batch_ends: None,
            throttled_until: now,
            outputs: VecDeque::new(),
        }
    }

    /// Runs the election on an observation and emits what changed.
    pub fn handle_observation(&mut self, observation: &Observation<'_>, now: Instant) {
        self.batch_ends = None;
        let Observation { nodes, health, membership, links } = *observation;
        let view = &*nodes.view;
        let MembershipInput { facts: record, segments, .. } = &*nodes.membership;
        let silent_on = membership.silent_on(segments);

        let owners_unverified = view.may_be_outdated
            || health.has_unconfirmed_endpoints
            || membership.snapshot().is_some_and(|it| it.has_unverified_owners(&view.node, &view.members));
        let previous = self.emitted.announcements.take();
        let reported = &previous.clone().unwrap_or_default();
        self.ownership.handle_preemption(view, reported);
        self.ownership.handle_view(view, membership.snapshot(), now);
        self.ownership.handle_verification(owners_unverified, now);
        let is_starting = self.unused.handle_own_node(view, health, owners_unverified);

        let context = Context { links: links.to_vec(), silent_on: silent_on.clone(), owners_unverified, is_starting };
        let changes = self.tracker.changes(view, context);
        let due = self.ownership.take_due(changes.is_full, now);
        let addresses = &changes.and(due).addresses;
        self.ownership.handle_reported_owners(view, addresses);
        let owners = &Owners {
            answering: self.ownership.current_owners(view, addresses),
            yielded: self.ownership.yielded(addresses),
            unused: self.unused.handle_view(view, addresses, now),
        };

        self.emitted.elected.elect(view, owners, addresses);
        let elected = &self.emitted.elected;
        self.ownership
            .handle_election(&Election { view, owners, addresses, elected, reported, owners_unverified }, now);
        self.route_probes.handle_election(elected, addresses);
        self.requests.handle_election(elected, addresses);
        // A preemption that has failed starts again in the next election.
        if owners.yielded.iter().any(|address| !elected.announces(*address)) {
            self.batch_ends = Some(now + EVENT_BATCH);
        }
        self.update_plan(observation, addresses, &silent_on, now);

        let is_drained = health.verdict.cause == Some(Cause::Draining) || self.phase != Phase::Serving;
        let only_catches_up = nodes.deferral == Some(Deferral::Returned) && !is_drained;
        let emitted = &mut self.emitted;
        let announcements = self.ownership.report(view, &emitted.elected, reported);
        emitted.announcements = Some(announcements.clone());
        explain(&mut emitted.explanations, view, &announcements, addresses);
        find_unserved(&mut emitted.unserved, view, &emitted.elected, addresses);
        find_pod_nodes(&mut emitted.pod_nodes, view, addresses);
        self.outputs.push_back(Output::Report(Box::new(Report {
            explanations: emitted.explanations.clone(),
            lost_interface_for: self.lost_interface.handle_report(view, reported, &announcements),
            unserved: emitted.unserved.clone(),
            pod_nodes: emitted.pod_nodes.clone(),
            unasked: self.requests.unasked.clone(),
            without_carrier: member_table::without_carrier_on(record, segments),
            foreign_hosts: self.ownership.foreign_hosts(),
            route_probes: self.route_probes.results.clone(),
            takeovers: takeover_cause::count(previous.as_ref(), &announcements, view),
            unreachable: nodes.unreachable.clone(),
            is_silent_everywhere: !silent_on.is_empty() && silent_on.len() >= segments.len(),
            awaits_handover: view.configuration.needs_membership() && matches!(membership, MembershipState::Starting),
            elected: emitted.elected.clone(),
            announcements,
            record: MemberRecord { draining: record.draining && !only_catches_up, ..record.clone() },
            held_until: nodes.held_until,
            unfit: health.verdict.cause,
            view: Arc::clone(&nodes.view),
        })));
    }

    /// Takes the time that the last observation cost, and throttles the next election accordingly.
    pub fn handle_cost(&mut self, cost: Duration, now: Instant) {
        self.throttled_until = now + THROTTLE.after(cost);
    }

    /// Takes an event from the responder of an interface.
    pub fn handle_event(&mut self, interface: &InterfaceName, event: &responder::Output, now: Instant) {
        if let Some(address) = self.route_probes.handle_event(&self.emitted.elected, event) {
            self.ownership.revisit([address]);
            self.batch_ends.get_or_insert(now + EVENT_BATCH);
            return;
        }
        if let responder::Output::Asked { address } = *event
            && self.requests.handle_request(address)
        {
            self.batch_ends.get_or_insert(now + EVENT_BATCH);
        }

        let needs_election = match self.ownership.handle_event(event, now) {
            Change::None => false,
            // With preemption on, the current owner has no influence on the election.
            Change::Owner(address) => {
                self.emitted.plan.as_ref().is_some_and(|it| it.listening && it.take(address).is_some())
            }
            Change::Report => true,
        };
        let has_taken_monitored_address = matches!(
            event,
            responder::Output::Taken { address } | responder::Output::TakenBack { address }
                if self.emitted.elected.monitored.contains_key(address)
        );
        if needs_election || has_taken_monitored_address {
            self.batch_ends.get_or_insert(now + EVENT_BATCH);
        }
        if let (responder::Output::LeaveComplete, Phase::Leaving(pending)) = (event, &mut self.phase) {
            pending.remove(interface);
            self.outputs.extend(pending.is_empty().then_some(Output::Left));
        }
    }

    /// Takes the addresses that the previous speaker on this node owned. They count from the next observation on.
    pub fn handle_inherited(&mut self, addresses: Arc<[IpAddr]>) {
        self.ownership.handle_inherited(addresses);
    }

    /// Starts a graceful leave, which the next observation puts into the plan.
    pub fn handle_leave(&mut self) {
        if self.phase != Phase::Serving {
            return;
        }
        // Even an interface without addresses may still be handing some over.
        let pending: BTreeSet<_> = self.emitted.plan.iter().flat_map(|plan| plan.interfaces.keys()).cloned().collect();
        self.outputs.extend(pending.is_empty().then_some(Output::Left));
        self.phase = Phase::Leaving(pending);
    }

    /// Asks for an observation if a timer has expired. Call it at [`Announcer::poll_timeout`] and once per [`TICK`].
    pub fn handle_timeout(&mut self, now: Instant) {
        self.ownership.handle_timeout(now);
        let timeouts = [self.poll_timeout(), self.ownership.probe_timeout()];
        if timeouts.into_iter().flatten().any(|timeout| timeout <= now) {
            self.batch_ends = None;
            self.outputs.push_back(Output::ObservationNeeded);
        }
    }

    /// The earliest timer that cannot wait for the next [`TICK`].
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let timeouts = [self.batch_ends, self.ownership.poll_timeout()];
        timeouts.into_iter().flatten().min().map(|timeout| timeout.max(self.throttled_until))
    }

    /// Changes in the cluster should not be observed before this time. Changes of this node and of membership should.
    #[must_use]
    pub fn throttled_until(&self) -> Instant {
        self.throttled_until
    }

    /// The next effect. Drain to `None` after each `handle_*` call.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    fn update_plan(
        &mut self,
        observation: &Observation<'_>,
        addresses: &[IpAddr],
        silent_on: &BTreeSet<SegmentId>,
        now: Instant,
    ) {
        let Observation { nodes, membership, links, .. } = observation;
        let view = &*nodes.view;
        let nothing = Plan::default();
        let previous = self.emitted.plan.as_ref().unwrap_or(&nothing);
        let members = Members::of(links.iter().map(|link| link.interface.mac).collect(), view, membership.snapshot());
        let (elected, hand_over) = (&self.emitted.elected, &mut self.emitted.hand_over);
        addresses.iter().for_each(|address| hand_over.include(*address, elected.hands_over(*address)));
        let assignment = Assignment {
            links: links::usable(links, &view.configuration, elected),
            all_links: links,
            previous,
            elected,
            hand_over,
            unasked: &self.requests.unasked,
            ownership: &self.ownership,
            route_probes: &self.route_probes,
            silent_on,
        };
        let plan = Plan {
            interfaces: assignment.interfaces(addresses, membership),
            // An unchanged value keeps its allocation, so that the responders can compare pointers.
            members: if members == *previous.members { Arc::clone(&previous.members) } else { Arc::new(members) },
            leaving: self.phase != Phase::Serving,
            listening: view.configuration.settings.addresses_stay,
        };
        let added = Vec::from_iter(addresses.iter().copied().filter(|address| plan.adds(previous, *address)));
        let takeover =
            added.first().filter(|_| !plan.leaving).map(|&example| Takeover { addresses: added.len(), example });
        self.ownership.revisit(added);
        let wanted = addresses.iter().map(|address| (*address, plan.take(*address)));
        let owned = self.ownership.handle_wanted(view, wanted, !silent_on.is_empty(), now);
        self.outputs.extend(owned.map(Output::Owned));
        if self.emitted.plan.as_ref() != Some(&plan) {
            self.outputs.push_back(Output::Plan(plan.clone(), takeover));
            self.emitted.plan = Some(plan);
        }
    }
}
