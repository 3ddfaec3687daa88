//! Sends probes within a rate limit, matches their answers, and batches the results.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::evidence::{Evidence, Leg, Queue};
use super::packet::{Kind, SEQUENCE_TAG, Segment};
use super::plan::Plan;
use super::target::{Key, Outcome, Path, Role};
use crate::Mac;
use crate::view::{NodeName, Port};

/// The shortest time between two probes.
const SLOT: Duration = Duration::from_millis(100);
/// The queue that has the first right to each slot. A slot that it does not need goes to the next.
const SHARES: [Queue; 7] =
    [Queue::Confirm, Queue::Routine, Queue::Compare, Queue::Confirm, Queue::Routine, Queue::Standby, Queue::Confirm];
/// The shortest time between two probes of working standby nodes.
const STANDBY_SLOT: Duration = Duration::from_secs(1);
/// A client would retransmit its SYN after this time (RFC 6298 §2.1).
const TIMEOUT: Duration = Duration::from_secs(1);
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// How long good news waits for the targets that have no outcome yet, so that all share one status write.
const BATCH: Duration = Duration::from_secs(10);

/// The ascending addresses of each finding.
pub type Report = BTreeMap<Finding, Vec<IpAddr>>;

/// What is known about a port through a node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Finding {
    /// The node.
    pub node: NodeName,
    /// The port.
    pub port: Port,
    /// The result.
    pub outcome: Outcome,
    /// The Service is `Local`, and others answer through the node. Its pod there is then the likelier cause of a failure.
    pub suspects_pod: bool,
}

/// An effect of the prober.
#[derive(Debug, PartialEq, Eq)]
pub enum Output {
    /// Send this. A SYN needs a new source port, or connection tracking would repeat its choice for an earlier probe.
    Send(Arc<Path>, Segment),
    /// Publish this.
    Report(Arc<Report>),
}

#[derive(Debug)]
struct Pending {
    key: Key,
    leg: Leg,
    path: Arc<Path>,
    syn: Segment,
    expires: Instant,
}

/// The probes of one speaker. See the crate's documentation for the interface.
#[derive(Debug)]
pub struct Prober {
    targets: BTreeMap<Key, Evidence>,
    nodes_by_mac: BTreeMap<Mac, NodeName>,
    pending: VecDeque<Pending>,
    sent: u16,
    next_slot: Instant,
    next_standby_slot: Instant,
    /// `None` before the first plan, and while there is nothing to probe or report.
    next_report: Option<Instant>,
    /// Since when a report has waited for targets without an outcome.
    batch_since: Option<Instant>,
    reported: Option<Arc<Report>>,
    outputs: VecDeque<Output>,
}

impl Prober {
    /// A prober without targets.
    #[must_use]
    pub fn new(now: Instant) -> Self {
        Self {
            targets: BTreeMap::new(),
            nodes_by_mac: BTreeMap::new(),
            pending: VecDeque::new(),
            sent: 0,
            next_slot: now,
            next_standby_slot: now,
            next_report: None,
            batch_since: None,
            reported: None,
            outputs: VecDeque::new(),
        }
    }

    /// Replaces the targets.
    pub fn handle_plan(&mut self, plan: Plan, now: Instant) {
        let targets = plan.targets.into_iter().map(|(key, target)| match self.targets.remove(&key) {
            Some(known) => (key, known.update(target, now)),
            None => (key, Evidence::new(target, now)),
        });
        (self.targets, self.nodes_by_mac) = (targets.collect(), plan.nodes_by_mac);
        self.next_report.get_or_insert(now + REPORT_INTERVAL);
    }

    /// Takes a received IP packet, with the source address of its frame.
    pub fn handle_packet(&mut self, packet: &[u8], sender: Mac, now: Instant) {
        let Some(reply) = Segment::decode(packet).filter(|it| matches!(it.kind, Kind::SynAck | Kind::Refusal)) else {
            return;
        };
        let is_answered = |Pending { syn, .. }: &Pending| {
            (syn.probe, syn.destination, syn.source.ip()) == (reply.probe, reply.source, reply.destination.ip())
        };
        let Some(probe) = self.pending.iter().position(is_answered).and_then(|it| self.pending.remove(it)) else {
            return;
        };
        if reply.kind == Kind::Refusal {
            return self.record(&probe, Outcome::Refused, now);
        }
        let reset = Segment { source: reply.destination, kind: Kind::Reset, ..probe.syn };
        self.outputs.push_back(Output::Send(Arc::clone(&probe.path), reset));
        // With direct server return, the node of the pod answers.
        let is_direct = |node| {
            !probe.path.has_kube_proxy && self.targets.get(&probe.key).is_some_and(|it| it.target.endpoints.on(node))
        };
        let is_detour = self.nodes_by_mac.get(&sender).is_some_and(|node| *node != probe.path.node && !is_direct(node));
        self.record(&probe, if is_detour { Outcome::AnsweredElsewhere } else { Outcome::Answered }, now);
    }

    /// Forgets a probe that could not be sent, which says nothing about its target.
    pub fn handle_send_error(&mut self, segment: &Segment) {
        self.pending.retain(|probe| probe.syn.probe != segment.probe);
    }

    /// Expires probes, and sends the next probe and the next report if they are due.
    pub fn handle_timeout(&mut self, now: Instant) {
        while let Some(probe) = self.pending.pop_front_if(|probe| probe.expires <= now) {
            self.record(&probe, Outcome::NoAnswer, now);
        }
        if self.next_slot <= now {
            // An idle prober looks again after half the shortest interval of an established target.
            self.next_slot = now + self.send(now).map_or(5 * SLOT, |()| SLOT);
        }
        if self.next_report.is_some_and(|due| due <= now) {
            self.next_report = (!self.targets.is_empty()).then(|| now + REPORT_INTERVAL);
            self.publish(now);
        }
    }

    /// When to call [`Prober::handle_timeout`].
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.next_report.map(|_| self.next_slot)
    }

    /// The next effect.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    fn record(&mut self, probe: &Pending, answer: Outcome, now: Instant) {
        let is_excused = answer == Outcome::NoAnswer
            && self
                .targets
                .iter()
                .any(|(key, it)| it.is_node_down() && key.node == probe.path.node && *key != probe.key);
        if let Some(evidence) = self.targets.get_mut(&probe.key).filter(|_| !is_excused) {
            evidence.handle_answer(probe.leg, answer, now);
        }
    }

    fn send(&mut self, now: Instant) -> Option<()> {
        let (queue, key, leg) = self.pick(now)?;
        let evidence = self.targets.get_mut(&key)?;
        let path =
            if leg == Leg::Main { evidence.target.path.clone().ok()? } else { evidence.target.control.clone()? };
        let Port::Tcp(port) = key.port else { return None };
        evidence.sent(leg, now);
        if queue == Queue::Standby {
            self.next_standby_slot = now + STANDBY_SLOT;
        }
        // The number stays below 2^16 - 1, so that the acknowledgement has the tag too.
        self.sent = (self.sent + 1) % u16::MAX;
        let probe = u32::from(SEQUENCE_TAG) << 16 | u32::from(self.sent);
        let syn = Segment {
            source: SocketAddr::new(path.source, 0),
            destination: (key.address, port).into(),
            kind: Kind::Syn,
            probe,
        };
        self.outputs.push_back(Output::Send(Arc::clone(&path), syn));
        self.pending.push_back(Pending { key, leg, path, syn, expires: now + TIMEOUT });
        Some(())
    }

    /// Within a queue, new targets go first, and then the longest wait. Comparisons go by key, so that the first finishes
    /// soon even if all targets fail.
    fn pick(&self, now: Instant) -> Option<(Queue, Key, Leg)> {
        let turn =
            |queue| SHARES.iter().cycle().skip(usize::from(self.sent) % SHARES.len()).position(|it| *it == queue);
        let probes = self.targets.iter().flat_map(|(key, it)| [Leg::Main, Leg::Control].map(|leg| (key, it, leg)));
        let due = probes.filter_map(|(key, evidence, leg)| {
            let (queue, at) = evidence.next(leg).filter(|(_, at)| *at <= now)?;
            let rank = (turn(queue), evidence.outcome.is_some(), (queue != Queue::Compare).then_some(at));
            (queue != Queue::Standby || self.next_standby_slot <= now).then_some((rank, queue, key, leg))
        });
        due.min_by_key(|(rank, ..)| *rank).map(|(_, queue, key, leg)| (queue, key.clone(), leg))
    }

    fn publish(&mut self, now: Instant) {
        self.targets.values_mut().for_each(|evidence| evidence.handle_timeout(now));
        let report = self.report();
        let is_open = |it: &Evidence| it.target.role == Role::Primary && it.outcome.is_none();
        if self.targets.values().any(is_open) {
            // The status of this node's previous speaker stays until a whole round of probes can replace it.
            let round = SLOT.saturating_mul(u32::try_from(2 * self.targets.len()).unwrap_or(u32::MAX));
            let wait = if self.reported.is_some() { BATCH } else { BATCH + round };
            let has_failure = self.reported.is_some() && self.targets.values().any(|it| it.is_failing() && it.differs);
            if now < *self.batch_since.get_or_insert(now) + wait && !has_failure {
                return;
            }
        }
        self.batch_since = None;
        if self.reported.as_deref() != Some(&report) {
            self.outputs.push_back(Output::Report(Arc::clone(self.reported.insert(Arc::new(report)))));
        }
    }

    fn report(&self) -> Report {
        let of_services = || self.targets.iter().filter(|(_, it)| it.target.role != Role::Kubelet);
        let mut forwarding = BTreeSet::new();
        forwarding
            .extend(of_services().filter(|(_, it)| it.outcome == Some(Outcome::Answered)).map(|(key, _)| &key.node));
        let mut report = Report::new();
        for (Key { address, port, node }, evidence) in of_services() {
            let Evidence { target, outcome, differs, .. } = evidence;
            let Some(outcome) = outcome.filter(|_| target.role == Role::Primary || *differs) else { continue };
            let mut add = |node: &NodeName, outcome, suspects_pod| {
                report
                    .entry(Finding { node: node.clone(), port: *port, outcome, suspects_pod })
                    .or_default()
                    .push(*address);
            };
            add(node, outcome, target.is_local && evidence.is_failing() && forwarding.contains(node));
            target.control.iter().filter(|_| *differs).for_each(|control| add(&control.node, Outcome::Answered, false));
        }
        report
    }
}
