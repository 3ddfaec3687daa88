//! Sends probes within a rate limit, matches their answers, and batches the results.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::blame::Blame;
use super::evidence::{Evidence, Queue};
use super::packet::{Kind, SEQUENCE_TAG, Segment, is_forwarded};
use super::plan::Plan;
use super::target::{Key, Outcome, Path, ProbeResult, Role};
use super::witness::Leg;
use crate::Mac;
use crate::view::{NodeName, OwnPods, Port};

/// The share of the rate limit that each probe uses.
const SLOT: Duration = Duration::from_millis(100);
/// The most probes that are sent at once.
const ROUTINE_BATCH: u32 = 10;
/// The queue that has the first right to each slot. A slot that it does not need goes to the next. A comparison with
/// a control goes before all of them, because clients wait for its result.
const SHARES: [Queue; 7] =
    [Queue::Confirm, Queue::First, Queue::Routine, Queue::Standby, Queue::Confirm, Queue::First, Queue::Routine];
/// The shortest time between two routine probes of standby nodes.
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
    /// The port fails, and the node is not to blame.
    pub suspects_pod: bool,
    /// See [`crate::view::Probing::is_pinned`].
    pub is_pinned: bool,
    /// The extent of the fault, if the node is to blame.
    pub own_pods: Option<OwnPods>,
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
    /// `None` unless the probe belongs to a comparison.
    leg: Option<Leg>,
    path: Arc<Path>,
    syn: Segment,
    expires: Instant,
}

/// The probes of one speaker. See the crate's documentation for the interface.
#[derive(Debug)]
pub struct Prober {
    /// Boxed, because half of a B-tree's places are empty.
    targets: BTreeMap<Key, Box<Evidence>>,
    /// The next probe of each target. No routine work scans the targets.
    schedule: BTreeMap<Queue, BTreeSet<(Instant, Key)>>,
    /// The targets with [`Role::Kubelet`].
    kubelets: Vec<Key>,
    blames: BTreeMap<Arc<Path>, Blame>,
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
    /// Whether a new report may differ from that one.
    has_changed: bool,
    outputs: VecDeque<Output>,
}

impl Prober {
    /// A prober without targets.
    #[must_use]
    pub fn new(now: Instant) -> Self {
        Self {
            targets: BTreeMap::new(),
            schedule: BTreeMap::new(),
            kubelets: Vec::new(),
            blames: BTreeMap::new(),
            nodes_by_mac: BTreeMap::new(),
            pending: VecDeque::new(),
            sent: 0,
            next_slot: now,
            next_standby_slot: now,
            next_report: None,
            batch_since: None,
            reported: None,
            has_changed: false,
            outputs: VecDeque::new(),
        }
    }

    /// Applies a change of the targets.
    pub fn handle_plan(&mut self, Plan { addresses, targets, nodes_by_mac }: Plan, now: Instant) {
        let of_address = |&address: &IpAddr| {
            let keys = self.targets.range(Key::first_of(address)..).map(|(key, _)| key);
            keys.take_while(move |key| key.address == address).filter(|key| !self.kubelets.contains(key))
        };
        let replaced: Vec<_> = match &addresses {
            Some(addresses) => addresses.iter().flat_map(of_address).collect(),
            None => self.targets.keys().collect(),
        };
        let gone = Vec::from_iter(replaced.into_iter().filter(|key| !targets.contains_key(key)).cloned());
        let mut has_changed = addresses.is_none() || !gone.is_empty();
        for key in &gone {
            self.unschedule(key);
            self.targets.remove(key);
        }
        for (key, target) in targets {
            has_changed |= self.targets.get(&key).is_none_or(|known| known.target.reported() != target.reported());
            self.targets.entry(key.clone()).or_insert_with(|| Box::new(Evidence::new(target.clone(), now)));
            self.change(&key, |evidence| evidence.update(target, now));
        }
        let targets = &self.targets;
        if addresses.is_none() {
            let kubelets = targets.iter().filter(|(_, it)| it.target.role == Role::Kubelet);
            self.kubelets = kubelets.map(|(key, _)| key.clone()).collect();
        }
        if has_changed {
            self.blames.retain(|path, blame| {
                blame.retain(|key| targets.get(key).is_some_and(|evidence| is_on(evidence, path)), now);
                blame.handle_controls(|key| targets.get(key).is_some_and(|it| it.target.control.is_some()), now);
                targets.values().any(|evidence| evidence.target.path.as_ref() == Ok(path))
            });
        }
        (self.has_changed, self.nodes_by_mac) = (self.has_changed || has_changed, nodes_by_mac);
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

        // An eBPF proxy may pass on a pod's reply without lowering its hop limit.
        let is_from_host = probe.path.has_kube_proxy && !is_forwarded(packet);
        if reply.kind == Kind::Refusal {
            return self.record(&probe, ProbeResult { outcome: Outcome::Refused, is_from_host }, now);
        }
        let reset = Segment { source: reply.destination, kind: Kind::Reset, ..probe.syn };
        self.outputs.push_back(Output::Send(Arc::clone(&probe.path), reset));
        // With direct server return, the node of the pod answers.
        let is_direct = |node| {
            !probe.path.has_kube_proxy && self.targets.get(&probe.key).is_some_and(|it| it.target.endpoints.on(node))
        };
        let is_detour = self.nodes_by_mac.get(&sender).is_some_and(|node| *node != probe.path.node && !is_direct(node));
        if let Some(blame) = self.blames.get_mut(&probe.path).filter(|_| !is_detour && is_forwarded(packet)) {
            blame.handle_pods_answer(now);
        }
        let outcome = if is_detour { Outcome::AnsweredElsewhere } else { Outcome::Answered };
        self.record(&probe, ProbeResult { outcome, is_from_host }, now);
    }

    /// Forgets a probe that could not be sent, which says nothing about its target.
    pub fn handle_send_error(&mut self, segment: &Segment) {
        self.pending.retain(|probe| probe.syn.probe != segment.probe);
    }

    /// Expires probes, and sends the next probe and the next report if they are due.
    pub fn handle_timeout(&mut self, now: Instant) {
        while let Some(probe) = self.pending.pop_front_if(|probe| probe.expires <= now) {
            self.record(&probe, ProbeResult { outcome: Outcome::NoAnswer, is_from_host: false }, now);
        }
        if self.next_slot <= now {
            // An idle prober looks again after half the shortest interval of an established target.
            self.next_slot = now + SLOT * Some(self.send_batch(now)).filter(|slots| *slots > 0).unwrap_or(5);
        }
        if self.next_report.is_some_and(|due| due <= now) {
            self.next_report = (!self.targets.is_empty()).then(|| now + REPORT_INTERVAL);
            self.publish(now);
        }
    }

    /// When to call [`Prober::handle_timeout`].
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.next_report.map(|_| self.pending.front().map_or(self.next_slot, |probe| probe.expires.min(self.next_slot)))
    }

    /// Whether a probe is under way whose answer may still matter.
    pub(crate) fn awaits_answer(&self) -> bool {
        !self.pending.is_empty() && !self.targets.is_empty()
    }

    /// The next effect.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    #[cfg(test)]
    pub(crate) fn targets(&self) -> impl std::fmt::Debug {
        (&self.targets, &self.schedule)
    }

    fn record(&mut self, probe: &Pending, result: ProbeResult, now: Instant) {
        let Some(evidence) = self.targets.get(&probe.key) else { return };
        if evidence.target.role != Role::Kubelet {
            let mut kubelets = self.kubelets.iter().filter_map(|key| self.targets.get_key_value(key));
            let is_node_down = kubelets.any(|(key, it)| key.node == probe.path.node && it.has_just_gone_silent());
            if result.outcome != Outcome::Answered && (is_node_down || evidence.is_excused(now)) {
                return;
            }
            self.weigh(&probe.key, probe.leg, result, now);
        }
        if probe.leg.is_none() {
            self.change(&probe.key, |evidence| evidence.handle_answer(result.outcome));
        }
    }

    /// Passes a result to the blame of the target's path.
    fn weigh(&mut self, key: &Key, leg: Option<Leg>, result: ProbeResult, now: Instant) {
        let Some(evidence) = self.targets.get(key) else { return };
        let Ok(path) = &evidence.target.path else { return };
        let blame = self.blames.entry(Arc::clone(path)).or_insert(Blame::new(now));
        let was_blamed = blame.example(now).is_some();
        if leg.is_none() && !evidence.target.has_received(result) && blame.is_raised_by(evidence, now) {
            let others = self.targets.iter().filter(|it| it.0 != key && is_on(it.1, path));
            *blame = Blame::compare((key, evidence), others.map(|(key, it)| (key, &**it)), now);
            // Clients wait for the comparison, so it does not wait for the rest of a batch's second.
            self.next_slot = self.next_slot.min(now + SLOT);
        } else {
            blame.handle_result((key, evidence), leg, result, now);
        }
        self.has_changed |= was_blamed;
        if !was_blamed && blame.example(now).is_some() {
            (self.has_changed, self.next_report) = (true, Some(now));
        }
    }

    fn unschedule(&mut self, key: &Key) {
        if let Some((queue, at)) = self.targets.get(key).and_then(|evidence| evidence.next()) {
            self.schedule.entry(queue).or_default().remove(&(at, key.clone()));
        }
    }

    /// Changes a target's evidence, and keeps the schedule in step.
    fn change(&mut self, key: &Key, change: impl FnOnce(&mut Evidence)) {
        self.unschedule(key);
        let Some(evidence) = self.targets.get_mut(key) else { return };
        let before = (evidence.outcome(), evidence.contradicts_condition);
        change(evidence);
        self.has_changed |= before != (evidence.outcome(), evidence.contradicts_condition);
        if let Some((queue, at)) = evidence.next() {
            self.schedule.entry(queue).or_default().insert((at, key.clone()));
        }
    }

    /// The target that has waited longest in a queue.
    fn due(&self, queue: Queue, now: Instant) -> Option<Key> {
        self.schedule.get(&queue)?.first().filter(|(at, _)| *at <= now).map(|(_, key)| key.clone())
    }

    /// Sends the next probe. While only routine probes are scheduled, it sends those of a whole second, so that an idle
    /// speaker wakes up once for them. Returns how many slots it has used.
    fn send_batch(&mut self, now: Instant) -> u32 {
        let is_urgent = |(_, key): &(Instant, Key)| !self.kubelets.contains(key);
        let mut urgent = [Queue::Confirm, Queue::First].into_iter().filter_map(|it| self.schedule.get(&it)).flatten();
        let is_routine = !urgent.any(is_urgent) && !self.blames.values().any(Blame::has_case);
        let limit = if is_routine { ROUTINE_BATCH } else { 1 };
        (0..limit).find(|_| self.send(now).is_none()).unwrap_or(limit)
    }

    fn send(&mut self, now: Instant) -> Option<()> {
        let (key, leg) = self.pick(now)?;
        let target = &self.targets.get(&key)?.target;
        let path = if leg == Some(Leg::Control) { target.control.clone()? } else { target.path.clone().ok()? };
        let Port::Tcp(port) = key.port else { return None };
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

    fn pick(&mut self, now: Instant) -> Option<(Key, Option<Leg>)> {
        // A comparison must not keep the kubelet's probe from showing that the node is down.
        let is_due = |key: &&Key| self.next_probe(key).is_some_and(|(_, at)| at <= now);
        let mut routine = self.kubelets.iter().find(is_due).cloned();

        // A case without a control needs the Services' conditions, so their probes get every other slot.
        if routine.is_none() && self.sent.is_multiple_of(2) && !self.blames.values().any(Blame::has_control) {
            routine = self.next_in_queues(now);
        }

        if routine.is_none()
            && let Some((key, leg)) = self.blames.values_mut().find_map(|blame| blame.poll_probe(now))
        {
            return Some((key, Some(leg)));
        }

        let key = routine.or_else(|| self.next_in_queues(now))?;
        if self.next_probe(&key)?.0 == Queue::Standby {
            self.next_standby_slot = now + STANDBY_SLOT;
        }
        self.change(&key, |evidence| evidence.sent_at = now);
        Some((key, None))
    }

    fn next_probe(&self, key: &Key) -> Option<(Queue, Instant)> {
        self.targets.get(key)?.next()
    }

    /// The due target of the queue whose turn it is, or else of a later one.
    fn next_in_queues(&self, now: Instant) -> Option<Key> {
        let queues = SHARES.iter().cycle().skip(usize::from(self.sent) % SHARES.len()).take(SHARES.len());
        let mut open = queues.filter(|queue| **queue != Queue::Standby || self.next_standby_slot <= now);
        open.find_map(|queue| self.due(*queue, now))
    }

    fn publish(&mut self, now: Instant) {
        while let Some(key) = self.due(Queue::Unprobed, now) {
            self.change(&key, Evidence::conclude_unprobed);
        }
        if !self.has_changed {
            return;
        }
        let has_blame = self.blames.values().any(|blame| blame.example(now).is_some_and(|it| it.answers_elsewhere));
        let is_open =
            |it: &Evidence| (it.target.role == Role::Primary || it.target.is_node_out) && it.outcome().is_none();
        if !has_blame && self.targets.values().any(|it| is_open(it)) {
            // The status of this node's previous speaker stays until a whole round of probes can replace it.
            let round = SLOT.saturating_mul(u32::try_from(2 * self.targets.len()).unwrap_or(u32::MAX));
            let wait = if self.reported.is_some() { BATCH } else { 2 * BATCH + round };
            if now < *self.batch_since.get_or_insert(now) + wait {
                return;
            }
        }
        (self.batch_since, self.has_changed) = (None, false);
        let report = self.report(now);
        if self.reported.as_deref() != Some(&report) {
            self.outputs.push_back(Output::Report(Arc::clone(self.reported.insert(Arc::new(report)))));
        }
    }

    fn report(&self, now: Instant) -> Report {
        let mut report = Report::new();
        for (key, evidence) in self.targets.iter().filter(|(_, it)| it.target.role != Role::Kubelet) {
            let target = &evidence.target;
            let mut add = |node: &NodeName, outcome, suspects_pod, own_pods| {
                let (node, port, is_pinned) = (node.clone(), key.port, target.is_pinned);
                let finding = Finding { node, port, outcome, suspects_pod, is_pinned, own_pods };
                report.entry(finding).or_default().push(key.address);
            };
            let blame = target.path.as_ref().ok().and_then(|path| self.blames.get(path)?.example(now));
            let shown = if evidence.is_reported() { evidence.outcome() } else { None };

            // Without a control, this speaker cannot know which Service answers elsewhere. If nothing at all answers
            // through the node, it offers the operator each lasting failure.
            let is_total_failure =
                blame.as_ref().is_some_and(|example| example.failure.is_none() && example.own_pods == OwnPods::Failing);
            if is_total_failure
                && target.can_accuse
                && evidence.has_long_failed()
                && let Some(outcome) = evidence.outcome()
            {
                add(&key.node, outcome, false, Some(OwnPods::Failing));
                continue;
            }

            let Some(example) = blame.filter(|it| it.key == key) else {
                shown.inspect(|outcome| add(&key.node, *outcome, evidence.is_failing(), None));
                continue;
            };
            // Without a control, the operator compares. A standby node's failure waits until it is lasting.
            let while_out = evidence.outcome().filter(|_| target.is_node_out && evidence.is_failing());
            if let Some(outcome) = example.failure.or(while_out).or(shown) {
                add(&key.node, outcome, false, (outcome != Outcome::Answered).then_some(example.own_pods));
            }
            if let Some(control) = target.control.as_ref().filter(|_| example.answers_elsewhere) {
                add(&control.node, Outcome::Answered, false, None);
            }
        }
        report
    }
}

/// Whether this is a Service's port on the path.
fn is_on(evidence: &Evidence, path: &Arc<Path>) -> bool {
    evidence.target.role != Role::Kubelet && evidence.target.path.as_ref() == Ok(path)
}
