//! The core's speaker between Kubernetes objects and its own status, without a runtime or a socket.
//!
//! The simulation runs this in place of the event loop, so it reads objects and words its status with the shipped code.

use std::sync::Arc;
use std::time::Instant;

use crds::SpeakerStatus;
use crds::reachability::ProbeResult;
use crds::speaker::Warning;
use futures::StreamExt as _;
use k8s_openapi::jiff::Timestamp;
use runtime::health::Readiness;
use speaker_core::bgp::{Peer, Session, State};
use speaker_core::layer2::announcer;
use speaker_core::membership::MembershipState;
use speaker_core::node_rules::DataPath;
use speaker_core::speaker::{Input, Output, Setup, Speaker, probing};
use speaker_core::view::{Interface, NodeName};
use tokio::sync::watch;

use crate::bgp::Desired;
use crate::bgp::advertiser::{self, Advertiser, PasswordGate, Report};
use crate::bgp::report::{self, SessionReport};
use crate::cluster::observe;
use crate::cluster::snapshot::Snapshot;
use crate::cluster::watch::offline::Watches;
pub use crate::cluster::watch::offline::{Kind, Object};
use crate::host::links::Link;
use crate::layer2::announcer::Decision;
use crate::node_rules::warnings::LimitWarnings;
use crate::reachability;
use crate::status::schedule::{self, Parts, Schedule, Timing};

/// The loopback interface has the index 1.
const FIRST_INDEX: u32 = 2;

/// A speaker whose peers need no password.
pub struct OfflineSpeaker {
    node: NodeName,
    /// The start, at which this speaker's wall clock shows 1970.
    epoch: Instant,
    core: Speaker,
    watches: Watches,
    snapshot: Option<Snapshot>,
    links: Vec<Link>,
    data_path: DataPath,
    membership: MembershipState,

    advertiser: Advertiser,
    sessions: watch::Sender<Vec<SessionReport>>,
    peers: watch::Receiver<Desired>,

    decision: Decision,
    may_answer: bool,
    report: Option<Arc<Report>>,
    limit_warnings: LimitWarnings,
    rule_warnings: Option<Vec<Warning>>,
    probes: Option<Vec<ProbeResult>>,
    schedule: Schedule,
    status_due: Option<Instant>,
}

impl OfflineSpeaker {
    /// A speaker that has not listed any object yet.
    pub fn new(setup: Setup, interfaces: &[Interface], data_path: DataPath, now: Instant) -> Self {
        let node = setup.node.clone();
        let sessions = watch::Sender::default();
        let (desired, peers) = watch::channel(None);
        let (_, [ready]) = Readiness::of(["routes"]);
        let outputs = advertiser::Outputs { desired, reports: watch::Sender::default(), ready };
        let no_passwords = PasswordGate::new(|| futures::stream::pending().boxed());

        Self {
            watches: Watches::new(node.clone(), setup.node_rules.is_some()),
            epoch: now,
            core: Speaker::new(setup, now),
            snapshot: None,
            links: interfaces.iter().zip(FIRST_INDEX..).map(|(interface, index)| link(interface, index)).collect(),
            data_path,
            membership: MembershipState::default(),
            advertiser: Advertiser::new(node.clone(), sessions.subscribe(), outputs, no_passwords),
            sessions,
            peers,
            decision: Decision::nothing(node.clone()),
            may_answer: false,
            report: None,
            limit_warnings: LimitWarnings::default(),
            rule_warnings: None,
            probes: None,
            schedule: Schedule::default(),
            status_due: None,
            node,
        }
    }

    /// Takes objects, each with whether it was deleted. The first call must have all that exist.
    pub fn handle_objects(&mut self, objects: impl Iterator<Item = (Object, bool)>, now: Instant) {
        for (object, is_deleted) in objects {
            self.watches.handle_event(object, is_deleted, now.into());
        }
        self.watches.finish_lists(now.into());
        self.read_watches(now);
    }

    /// Takes a failed attempt to reach the API server.
    pub fn handle_watch_failure(&mut self, now: Instant) {
        self.watches.handle_failure(now.into());
        self.read_watches(now);
    }

    /// Takes the carrier of the first interface, and returns whether it has changed.
    pub fn handle_carrier(&mut self, carrier: bool, now: Instant) -> bool {
        let has_changed = std::mem::replace(&mut self.links[0].carrier, carrier) != carrier;
        if has_changed {
            self.observe(now);
        }
        has_changed
    }

    /// Takes an `ip link set up` or `down` of the interface at this position.
    pub fn handle_link(&mut self, position: usize, is_up: bool, now: Instant) {
        let link = &mut self.links[position];
        (link.can_answer, link.carrier) = (is_up, is_up);
        self.observe(now);
    }

    /// Takes the state of all BGP sessions, in the order of their peers' names.
    pub fn handle_sessions<'a>(&mut self, sessions: impl IntoIterator<Item = &'a Session>, now: Instant) {
        let mut reports = Vec::new();
        let mut any_is_established = false;
        for session in sessions {
            reports.push(SessionReport::new(session, report::status(session)));
            any_is_established |= session.state() == State::Established;
        }

        if *self.sessions.borrow() != reports {
            self.sessions.send_replace(reports);
            self.core.handle_input(Input::Sessions { any_is_established }, now);
        }
    }

    /// See [`Speaker::handle_input`].
    pub fn handle_input(&mut self, input: Input, now: Instant) {
        if let Input::Membership(state) = &input {
            self.membership = state.clone();
        }
        self.core.handle_input(input, now);
    }

    /// See [`Speaker::handle_timeout`].
    pub fn handle_timeout(&mut self, now: Instant) {
        self.core.handle_timeout(now);
    }

    /// See [`Speaker::poll_timeout`].
    pub fn poll_timeout(&self) -> Instant {
        self.core.poll_timeout()
    }

    /// Runs stages until one has an output. Routes go to [`OfflineSpeaker::poll_peers`] instead.
    pub fn poll_output(&mut self, now: Instant) -> Option<Output> {
        loop {
            match self.core.poll_output() {
                None => _ = self.core.advance(now)?,
                Some(Output::Routes(routes)) => {
                    if let Some(report) = self.advertiser.advertise(routes, self.snapshot.as_ref()?, &self.links) {
                        self.core.handle_input(Input::Routed(report.addresses.clone()), now);
                        self.report = Some(report);
                        self.status_due = Some(now);
                    }
                }
                Some(output) => {
                    if self.record(&output) {
                        self.status_due = Some(now);
                    }
                    return Some(output);
                }
            }
        }
    }

    /// The desired state of the sessions, if it has changed.
    pub fn poll_peers(&mut self) -> Option<Arc<[Peer]>> {
        if self.peers.has_changed().ok()? { self.peers.borrow_and_update().clone() } else { None }
    }

    /// Whether the pod passes its readiness probe.
    pub fn is_ready(&self) -> bool {
        self.may_answer && self.rule_warnings.is_some() && self.peers.borrow().is_some()
    }

    /// Takes a write of this node's status by somebody else.
    pub fn handle_foreign_status(&mut self, now: Instant) {
        self.status_due = Some(now);
    }

    /// When to call [`OfflineSpeaker::poll_status`] for a write that has been put off.
    pub fn status_timeout(&self, now: Instant) -> Option<Instant> {
        self.status_due.filter(|due| now < *due)
    }

    /// The status that replaces the stored one, if a write is due.
    pub fn poll_status(&mut self, stored: &SpeakerStatus, now: Instant) -> Option<SpeakerStatus> {
        self.status_due.take_if(|due| *due <= now && self.decision.informed)?;
        let parts = Parts {
            decision: &self.decision,
            bgp: self.report.as_deref(),
            rule_warnings: self.rule_warnings.clone(),
            probes: self.probes.clone(),
            open_connections: None,
            hold_down_until: self.decision.held_until.map(|until| Timestamp::UNIX_EPOCH + (until - self.epoch)),
            gossip_port: 0,
            generation: None,
        };

        let mut wanted = parts.status(stored, Timestamp::UNIX_EPOCH);
        let timing = self.schedule.decide(&parts, stored, &wanted, now.into());
        if let Timing::Later(due) = timing {
            self.status_due = Some(due.into_std());
            return None;
        }
        self.schedule.handle_stored(&parts);
        wanted.report_only = !schedule::concerns_other_speakers(stored, &wanted);
        matches!(timing, Timing::Now).then_some(wanted)
    }

    fn read_watches(&mut self, now: Instant) {
        if let Some(snapshot) = self.watches.snapshot() {
            self.snapshot = Some(snapshot);
            self.observe(now);
        }
    }

    fn observe(&mut self, now: Instant) {
        if let Some(snapshot) = &self.snapshot {
            let mut observed = observe::all(snapshot, &self.node, &self.links);
            observed.host.data_path = self.data_path;
            self.core.handle_input(Input::Cluster(Box::new(observed)), now);
        }
    }

    /// Keeps the part of an output that the status shows, and returns whether it has changed.
    fn record(&mut self, output: &Output) -> bool {
        match (output, &self.snapshot) {
            (Output::Layer2(announcer::Output::Report(report)), Some(snapshot)) => {
                self.may_answer |= !report.is_silent_everywhere;
                let mut decision = Decision::new(report, snapshot, &self.links, &self.membership);
                decision.failed_nodes.clone_from(&self.decision.failed_nodes);
                replace(&mut self.decision, decision)
            }
            (Output::FailedNodes(failures), _) => self.decision.set_failed_nodes(failures),
            (Output::Rules(update), _) => replace(&mut self.rule_warnings, self.limit_warnings.of(update)),
            (Output::Probe(probing::Request::Report(report)), _) => {
                replace(&mut self.probes, Some(reachability::results(report)))
            }
            _ => false,
        }
    }
}

/// Returns whether the value has changed.
fn replace<T: PartialEq>(place: &mut T, value: T) -> bool {
    std::mem::replace(place, value) != *place
}

fn link(interface: &Interface, index: u32) -> Link {
    Link {
        name: interface.name.to_string(),
        index,
        mac: interface.mac,
        mtu: 1_500,
        can_answer: true,
        is_bond_port: false,
        vrf: None,
        carrier: interface.carrier,
        addresses: interface.subnets.clone(),
        subnets: interface.subnets.iter().map(|subnet| subnet.trunc()).collect(),
        default_route: interface.default_route,
        bound: interface.subnets.iter().map(|subnet| subnet.addr()).collect(),
        gateways: [].into(),
        routes: interface.default_route.then(ipnet::IpNet::default).into_iter().collect(),
    }
}
