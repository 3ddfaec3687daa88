//! Picks the pods whose connections may be ended. After the failure of another node, all three conditions must hold:
//!
//! 1. The pod was on a node when that node failed. A silent pod on a healthy node is only overloaded.
//! 2. The failure began at least the [`GRACE_PERIOD`] ago.
//! 3. The client gains by a reset: a new connection would reach a pod, or Kubernetes has given this one up.
//!
//! While this node is taken out, it suspects all pods.
//!
//! Any failure can also lose the FIN of a pod that exits meanwhile, and a booting node can translate a retransmission
//! to one of its earlier pods. So each pod that has left its EndpointSlices is a suspect when another node's grace
//! period ends, and when this node has recovered.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use super::Connection;
use crate::incremental::Tracker;
use crate::nodes::failures::{FailedNodes, Failure};
use crate::view::{NodeName, OwnPods, Services, View};

/// An outage of this length ends no connection. It covers a renegotiated link or a paused virtual machine.
const GRACE_PERIOD: Duration = Duration::from_secs(10);
/// How long the pods of a node are remembered after its return. If it has booted, the EndpointSlices show that only once
/// the control plane runs.
const AFTERMATH: Duration = Duration::from_secs(300);

/// For each address, the pods that had an outage, with their nodes. An EndpointSlice forgets a replaced pod.
pub type AffectedPods = BTreeMap<IpAddr, BTreeMap<IpAddr, NodeName>>;

/// What may have happened to a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Suspicion {
    /// The pod's node is dead, or the pod has left its EndpointSlice.
    PodGone,
    /// The pod's node runs. Its firewall may drop SYNs and still pass open connections.
    PodCutOff,
    /// This node is taken out. Its own SYNs prove nothing, because it does not forward them.
    NotForwarded,
}

/// The pods whose connections may be ended.
#[derive(Debug, Clone, Default)]
pub struct Suspects {
    /// By the Service's address, and then by the pod's.
    pods: BTreeMap<IpAddr, BTreeMap<IpAddr, Suspicion>>,
    is_own_node_taken_out: bool,
    /// The latest Services, while the pods that they do not list are suspects. That ends once none of those is silent.
    services_after_failure: Option<Services>,
}

impl Suspects {
    /// Whether a round must list the connection.
    #[must_use]
    pub fn contains(&self, connection: &Connection) -> bool {
        self.suspicion(connection).is_some()
    }

    pub(super) fn suspicion(&self, connection: &Connection) -> Option<Suspicion> {
        if self.is_own_node_taken_out {
            return Some(Suspicion::NotForwarded);
        }
        if self.has_unlisted_pod(connection) {
            return Some(Suspicion::PodGone);
        }
        self.pods.get(&connection.service.ip())?.get(&connection.pod.ip()).copied()
    }

    /// Whether the unlisted pods are suspects now, and the connection leads to one.
    pub(super) fn has_unlisted_pod(&self, connection: &Connection) -> bool {
        let (address, pod) = (connection.service.ip(), connection.pod.ip());
        self.services_after_failure.as_ref().is_some_and(|services| !is_listed(services, address, pod))
    }
}

/// The latest failure of another node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Outage {
    phase: Phase,
    /// The end of the grace period, while that lasts.
    grace_until: Option<Instant>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Dead,
    TakenOut,
    Over { remembered_until: Instant },
}

impl Outage {
    fn remembered_until(&self) -> Option<Instant> {
        match self.phase {
            Phase::Dead | Phase::TakenOut => None,
            Phase::Over { remembered_until } => Some(remembered_until),
        }
    }
}

/// Keeps the suspects up to date. A healthy cluster costs no work.
#[derive(Debug, Default)]
pub(super) struct SuspectFinder {
    outages: BTreeMap<NodeName, Outage>,
    /// Whether this node is taken out or recovering.
    has_own_outage: bool,
    tracker: Tracker<BTreeMap<NodeName, Outage>>,
    pub(super) affected: AffectedPods,
    suspects: Suspects,
}

impl SuspectFinder {
    /// Returns whether a round is needed: to examine a new suspicion, or to clear the suspects of a node that is back.
    pub(super) fn handle_view(&mut self, view: &View, failed: &FailedNodes, is_recovering: bool, now: Instant) -> bool {
        let is_taken_out = view.taken_out.contains_key(&view.node);
        let mut needs_round = is_taken_out && !self.suspects.is_own_node_taken_out;
        self.suspects.is_own_node_taken_out = is_taken_out;
        needs_round |= self.suspect_unlisted_pods(view, is_taken_out || is_recovering, now);

        let has_returned_node = self.update_outages(failed, now);
        if self.outages.is_empty() {
            self.tracker = Tracker::default();
            self.affected.clear();
            self.suspects.pods.clear();
            return needs_round;
        }

        for address in self.tracker.changes(view, self.outages.clone()).addresses {
            needs_round |= self.update_address(view, address);
        }
        needs_round || (has_returned_node && self.suspects.pods.values().any(|pods| !pods.is_empty()))
    }

    pub(super) fn handle_inherited(&mut self, affected: AffectedPods, now: Instant) {
        let phase = Phase::Over { remembered_until: now + AFTERMATH };
        for (address, pods) in affected {
            for node in pods.values() {
                self.outages.entry(node.clone()).or_insert(Outage { phase, grace_until: Some(now + GRACE_PERIOD) });
            }
            self.affected.entry(address).or_default().extend(pods);
        }
    }

    /// Takes the connections whose pods have ignored the SYNs of a round, and forgets the other suspects whose nodes
    /// are back. Each has survived the outage, or has no connection left that could hang.
    pub(super) fn handle_silent_pods(&mut self, silent: &[Connection]) {
        // A taken-out node sends no SYNs.
        if self.suspects.is_own_node_taken_out {
            return;
        }

        if !silent.iter().any(|connection| self.suspects.has_unlisted_pod(connection)) {
            self.suspects.services_after_failure = None;
        }

        let silent: BTreeSet<_> = silent.iter().map(|connection| connection.pod.ip()).collect();
        let mut cleared = Vec::new();
        for (address, suspects) in &self.suspects.pods {
            let is_back = |pod: &IpAddr| !self.is_failing(&self.affected[address][pod]);
            cleared.extend(
                suspects.keys().filter(|pod| is_back(pod) && !silent.contains(pod)).map(|pod| (*address, *pod)),
            );
        }
        for (address, pod) in cleared {
            self.affected.entry(address).or_default().remove(&pod);
            self.suspects.pods.entry(address).or_default().remove(&pod);
        }
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.outages.values().filter_map(|outage| outage.grace_until.or(outage.remembered_until())).min()
    }

    pub(super) fn suspects(&self) -> &Suspects {
        &self.suspects
    }

    fn is_failing(&self, node: &NodeName) -> bool {
        self.outages.get(node).is_some_and(|outage| matches!(outage.phase, Phase::Dead | Phase::TakenOut))
    }

    /// Returns whether there is a new suspicion.
    fn suspect_unlisted_pods(&mut self, view: &View, has_own_outage: bool, now: Instant) -> bool {
        let had_own_outage = std::mem::replace(&mut self.has_own_outage, has_own_outage);
        if has_own_outage {
            self.suspects.services_after_failure = None;
            return false;
        }

        let has_grace_ended = self.outages.values().any(|outage| outage.grace_until.is_some_and(|until| until <= now));
        let is_due = had_own_outage || has_grace_ended;
        if is_due || self.suspects.services_after_failure.is_some() {
            self.suspects.services_after_failure = Some(view.services.clone());
        }
        is_due
    }

    /// Returns whether a node has come back.
    fn update_outages(&mut self, failed: &FailedNodes, now: Instant) -> bool {
        for (node, failure) in failed {
            let phase = match failure {
                Failure::Dead => Phase::Dead,
                Failure::TakenOut => Phase::TakenOut,
                Failure::ShuttingDown | Failure::Hung | Failure::Returning => continue,
            };
            if self.outages.get(node).is_none_or(|outage| outage.phase != phase) {
                self.outages.insert(node.clone(), Outage { phase, grace_until: Some(now + GRACE_PERIOD) });
            }
        }

        let mut has_returned_node = false;
        for (node, outage) in &mut self.outages {
            outage.grace_until.take_if(|until| *until <= now);
            let is_back = !matches!(failed.get(node), Some(Failure::Dead | Failure::TakenOut));
            if is_back && outage.remembered_until().is_none() {
                outage.phase = Phase::Over { remembered_until: now + AFTERMATH };
                has_returned_node = true;
            }
        }
        self.outages.retain(|_, outage| outage.remembered_until().is_none_or(|until| now < until));
        has_returned_node
    }

    /// Returns whether there is a new suspicion.
    fn update_address(&mut self, view: &View, address: IpAddr) -> bool {
        let earlier = self.suspects.pods.remove(&address).unwrap_or_default();
        let mut affected = self.affected.remove(&address).unwrap_or_default();
        affected.retain(|_, node| self.outages.contains_key(node));
        for (pod, node) in listed_pods(&view.services, address) {
            if let Some(node) = node
                && self.is_failing(node)
            {
                affected.insert(*pod, node.clone());
            } else if affected.get(pod) != node.as_ref() {
                // A pod on another node may have got the address of a replaced one.
                affected.remove(pod);
            }
        }
        if affected.is_empty() || view.services.holders(address).is_empty() {
            return false;
        }

        let mut suspects = BTreeMap::new();
        for (&pod, node) in &affected {
            let outage = self.outages[node];
            if outage.grace_until.is_some() || !self.client_gains(view, address, pod, node) {
                continue;
            }
            let is_gone = outage.phase == Phase::Dead || !is_listed(&view.services, address, pod);
            suspects.insert(pod, if is_gone { Suspicion::PodGone } else { Suspicion::PodCutOff });
        }

        let has_new_suspicion = suspects.iter().any(|(pod, suspicion)| earlier.get(pod) != Some(suspicion));
        self.affected.insert(address, affected);
        self.suspects.pods.insert(address, suspects);
        has_new_suspicion
    }

    /// Whether a new connection would reach a ready pod of every Service that still counts on this one.
    fn client_gains(&self, view: &View, address: IpAddr, pod: IpAddr, pod_node: &NodeName) -> bool {
        // If only the pod network is cut, the address moves to the pod's node, so a new connection reaches the same pod.
        let is_direct_path = self.outages[pod_node].phase == Phase::TakenOut
            && view.taken_out.get(pod_node) == Some(&OwnPods::Answering);
        if is_direct_path {
            return true;
        }

        let is_alternative = |(other, node): &(IpAddr, Option<NodeName>)| {
            let is_on_working_node = node.as_ref().is_none_or(|node| node != pod_node && !self.is_failing(node));
            other.is_ipv4() == pod.is_ipv4() && is_on_working_node
        };
        for service in view.services.holders(address) {
            let slices = &service.backends.slices;
            let counts_on_pod = slices.iter().flat_map(|slice| slice.serving()).any(|(serving, _)| *serving == pod);
            if counts_on_pod && !slices.iter().flat_map(|slice| &slice.pods).any(is_alternative) {
                return false;
            }
        }
        true
    }
}

/// The pods of an address's Services, ready or not, each with its node.
fn listed_pods(services: &Services, address: IpAddr) -> impl Iterator<Item = &(IpAddr, Option<NodeName>)> {
    let slices = services.holders(address).iter().flat_map(|service| &service.backends.slices);
    slices.flat_map(|slice| slice.all()).filter(move |(pod, _)| pod.is_ipv4() == address.is_ipv4())
}

fn is_listed(services: &Services, address: IpAddr, pod: IpAddr) -> bool {
    listed_pods(services, address).any(|(listed, _)| *listed == pod)
}
