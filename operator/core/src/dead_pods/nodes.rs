//! Decides whether a node is dead: by the speakers' reports, and by a probe of its kubelet.

use super::view::Cluster;
use crate::cluster::{MIN_SPEAKERS_FOR_MAJORITY, Node};
use crds::SpeakerStatus;
use crds::condition::{self, ConditionType};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

/// The kubelet's port, if the Node does not name one.
const KUBELET_PORT: u16 = 10_250;
const MIN_REPORTS: usize = MIN_SPEAKERS_FOR_MAJORITY - 1;
/// How many live nodes are probed beside a dead one.
const CONTROLS: usize = 4;
/// How many of them must answer. One may be the operator's own node, which a firewall treats differently.
const MIN_CONTROL_ANSWERS: usize = 2;

/// The nodes that look dead at one moment.
#[derive(Debug)]
pub(super) struct Deaths<'a> {
    cluster: &'a Cluster,
    /// The Nodes that a majority of the speakers report. Nodes in maintenance may abstain.
    pub(super) reported: BTreeSet<&'a str>,
}

impl<'a> Deaths<'a> {
    pub(super) fn of(cluster: &'a Cluster) -> Self {
        // A node that was shut down for maintenance looks as if it runs until it is NotReady, but reports nothing.
        let in_service = cluster.running_speakers().filter(|(node, _)| !cluster.nodes[*node].is_in_maintenance());
        let reported = majority(cluster.running_speakers()).chain(majority(in_service));
        Self { cluster, reported: reported.filter(|node| cluster.nodes.contains_key(*node)).collect() }
    }

    /// Whether the speakers or Kubernetes consider the node dead.
    pub(super) fn looks_dead(&self, node: &str) -> bool {
        self.reported.contains(node) || self.cluster.nodes.get(node).is_none_or(|node| !node.is_ready)
    }

    /// Whether more than a third of the nodes look dead. A network failure is then more likely than their deaths.
    /// A node that is down for maintenance does not count, and one that joins or boots is NotReady without being dead.
    pub(super) fn are_too_many(&self) -> bool {
        let (mut dead, mut all) = (0, 0);
        for (name, node) in &self.cluster.nodes {
            let is_silent = node.is_unreachable || self.reported.contains(name.as_str());
            dead += usize::from(is_silent && !node.is_in_maintenance());
            all += usize::from(!is_silent || !node.is_in_maintenance());
        }
        dead * 3 > all
    }

    /// Whether enough nodes for a successful probe are alive in the view of Kubernetes and of every speaker.
    pub(super) fn leave_enough_controls(&self) -> bool {
        let suspects =
            BTreeSet::from_iter(self.cluster.running_speakers().flat_map(|(_, dead)| dead).map(String::as_str));
        let live =
            self.cluster.running_speakers().filter(|(node, _)| !self.looks_dead(node) && !suspects.contains(node));
        live.count() >= MIN_CONTROL_ANSWERS
    }

    /// The kubelets of a few live nodes.
    pub(super) fn controls(&self) -> Vec<Vec<SocketAddr>> {
        let live = self.cluster.running_speakers().filter(|(node, _)| !self.looks_dead(node));
        live.filter_map(|(node, _)| Some(kubelet(self.cluster.nodes.get(node)?))).take(CONTROLS).collect()
    }
}

/// The nodes that most of these speakers report as dead.
fn majority<'a>(speakers: impl Iterator<Item = (&'a str, &'a [String])>) -> impl Iterator<Item = &'a str> {
    let (mut reports, mut voters) = (BTreeMap::<&str, usize>::new(), 0);
    for (_, dead_nodes) in speakers {
        voters += 1;
        dead_nodes.iter().for_each(|node| *reports.entry(node).or_default() += 1);
    }
    reports.into_iter().filter(move |(_, count)| *count >= MIN_REPORTS.max(voters / 2 + 1)).map(|(node, _)| node)
}

impl Cluster {
    /// The node of each running speaker, and the nodes that it reports as dead.
    pub(super) fn running_speakers(&self) -> impl Iterator<Item = (&str, &[String])> {
        let running = self.speakers.iter().filter(|(node, it)| is_running(it) && self.nodes.contains_key(*node));
        running.map(|(node, speaker)| (node.as_str(), speaker.dead_nodes.as_slice()))
    }
}

/// False if the node has no speaker, or if the operator has marked the status as stale.
fn is_running(speaker: &SpeakerStatus) -> bool {
    condition::get(&speaker.conditions, ConditionType::Ready).is_some_and(|ready| ready.status != "Unknown")
}

/// The kubelet's sockets. External addresses count only without an internal one, because a NAT gateway may answer for them.
pub(super) fn kubelet(node: &Node) -> Vec<SocketAddr> {
    let addresses =
        if node.internal_addresses.is_empty() { &node.external_addresses } else { &node.internal_addresses };
    addresses.iter().map(|address| SocketAddr::new(*address, node.kubelet_port.unwrap_or(KUBELET_PORT))).collect()
}

/// A request to connect to kubelets. A dead speaker is not a dead node, so the node itself must be silent too.
///
/// A firewall between the operator and the kubelets makes every node look silent. The controls detect that.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Probe {
    /// The addresses of the node that is reported as dead.
    pub target: Vec<SocketAddr>,
    /// The addresses of some live nodes.
    pub controls: Vec<Vec<SocketAddr>>,
}

impl Probe {
    /// A probe of the controls alone, which shows whether the operator reaches kubelets at all.
    #[must_use]
    pub fn of_controls(cluster: &Cluster) -> Self {
        Self { target: Vec::new(), controls: Deaths::of(cluster).controls() }
    }
}

/// The nodes that answered a [`Probe`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProbeResult {
    /// Whether the target answered.
    pub target: bool,
    /// How many controls answered.
    pub controls: usize,
}

impl ProbeResult {
    /// Takes the result for the kubelets' processes, after the target's kernel has answered. A node that has lost both its
    /// speaker and its kubelet hangs or shuts down. That holds only if other kubelets respond, because a firewall may
    /// refuse all.
    #[must_use]
    pub fn refined_by(self, processes: Self) -> Self {
        if processes.reaches_kubelets() { processes } else { self }
    }

    /// Whether enough controls answered for the silence of a node to mean something.
    #[must_use]
    pub fn reaches_kubelets(self) -> bool {
        self.controls >= MIN_CONTROL_ANSWERS
    }
}
