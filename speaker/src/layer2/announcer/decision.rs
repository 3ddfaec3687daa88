//! The announcer's latest result, for the rest of this process.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use crds::speaker::{MemberRecord, NodeAddress, Warning};
use speaker_core::Mac;
use speaker_core::fitness::Cause;
use speaker_core::incremental::AddressSet;
use speaker_core::layer2::announcer::Report;
use speaker_core::layer2::election::{Announcements, Explanations, PodNodes, UnservedByAddress};
use speaker_core::membership::MembershipState;
use speaker_core::nodes::lives::{FailedNodes, Failure};
use speaker_core::view::{InterfaceName, Liveness, NodeName, View};
use tokio::sync::watch;

use crate::cluster::observe;
use crate::cluster::rank::Rank;
use crate::cluster::snapshot::Snapshot;
use crate::host::links::{Link, Links};
use crate::host::preflight::Finding;

/// The input of the status, the metrics and the `/announcements` endpoint.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Decision {
    pub(crate) node: NodeName,
    /// False until the first snapshot of the cluster, and until any previous speaker has handed its addresses over.
    pub(crate) informed: bool,
    /// Why this node is unfit.
    pub(crate) unfit: Option<Cause>,
    /// When this node's hold-down ends.
    pub(crate) held_until: Option<Instant>,
    /// The owner of each address, except for addresses that are still being probed.
    pub(crate) announcements: Announcements,
    /// Messages that say more about a withheld address than its reason does.
    pub(crate) explanations: Explanations,
    /// This node's own addresses and gateways.
    pub(crate) node_addresses: Vec<NodeAddress>,
    /// The foreign hosts that use or claim addresses of this node.
    pub(crate) foreign_hosts: BTreeMap<IpAddr, Mac>,
    /// The record that this node publishes.
    pub(crate) record: MemberRecord,
    /// The number of the active configuration; `None` while there is none.
    pub(crate) configuration: Option<u64>,
    /// Why the newest configuration is not active.
    pub(crate) configuration_error: Option<Arc<str>>,
    /// The results of the preflight checks; `None` until they have run.
    pub(crate) findings: Option<Vec<Finding>>,
    /// The problems of this node's API server.
    pub(crate) api_server_warnings: Vec<Warning>,
    /// The nodes whose speakers are ready but unreachable by gossip; `None` until that is known.
    pub(crate) unreachable: Option<Vec<NodeName>>,
    /// The nodes whose speakers were declared dead.
    pub(crate) dead_nodes: Vec<NodeName>,
    /// The dead nodes that ran an API server or etcd.
    pub(crate) dead_control_plane: Vec<NodeName>,
    /// The nodes whose speakers this isolated one no longer hears.
    pub(crate) lost_nodes: Vec<NodeName>,
    /// The nodes that are dead or hung; see [`Decision::set_failed_nodes`].
    pub(crate) failed_nodes: Vec<NodeName>,
    /// `fastFailover.pods`, the only reader of the failed nodes.
    pub(crate) marks_pods: bool,
    /// The Services that get no traffic even if their address is announced.
    pub(crate) unserved: UnservedByAddress,
    pub(crate) pod_nodes: PodNodes,
    /// The addresses that this node answers for outside its subnets, and that no host has asked it for.
    pub(crate) unasked: AddressSet,
    /// The interfaces that are on a segment with Service addresses and have no carrier.
    pub(crate) without_carrier: Vec<InterfaceName>,
    /// Why gossip is disabled on this speaker.
    pub(crate) gossip_disabled: Option<Arc<str>>,
    pub(crate) rank: Rank,
    /// An address for which this node has lost its interface.
    pub(crate) lost_interface_for: Option<IpAddr>,
    /// The sysctls that could explain a failed probe; `None` until they have been read.
    pub(crate) suspect_settings: Option<Vec<String>>,
}

impl Decision {
    /// The result of an election, without the failed nodes and the checks of the host and of its API server.
    pub(crate) fn new(report: &Report, snapshot: &Snapshot, links: &[Link], membership: &MembershipState) -> Self {
        let node = &report.view.node;
        let members = &report.view.members;
        let dead_nodes = Vec::from_iter(members.keys().filter(|node| membership.has_declared_dead(node)).cloned());
        let lost = members.iter().filter(|(_, member)| member.liveness == Liveness::Lost);
        Self {
            node: node.clone(),
            informed: !report.awaits_handover,
            unfit: report.unfit,
            held_until: report.held_until,
            announcements: report.announcements.clone(),
            explanations: report.explanations.clone(),
            node_addresses: observe::own_addresses(links),
            foreign_hosts: report.foreign_hosts.clone(),
            record: observe::own_record(links, &report.view.configuration.settings.interface_filter, &report.record),
            configuration: snapshot.configuration.as_ref().map(|accepted| accepted.facts.number),
            configuration_error: snapshot.configuration_error.clone(),
            lost_interface_for: report.lost_interface_for,
            unreachable: report.unreachable.clone(),
            rank: Rank::new(node, &snapshot.endpoints, &dead_nodes),
            dead_control_plane: observe::servers_among(snapshot, dead_nodes.clone()),
            dead_nodes,
            lost_nodes: lost.map(|(node, _)| node.clone()).collect(),
            failed_nodes: Vec::new(),
            marks_pods: report.view.configuration.settings.fast_failover.pods,
            unserved: report.unserved.clone(),
            pod_nodes: report.pod_nodes.clone(),
            unasked: report.unasked.clone(),
            without_carrier: report.without_carrier.clone(),
            gossip_disabled: membership.disabled_reason().cloned(),
            suspect_settings: None,
            findings: None,
            api_server_warnings: Vec::new(),
        }
    }

    /// Keeps the failures that are votes for marking a node's pods, and returns whether they have changed.
    pub(crate) fn set_failed_nodes(&mut self, failures: &FailedNodes) -> bool {
        let votes = failures.iter().filter(|(_, failure)| matches!(failure, Failure::Dead | Failure::Hung));
        let nodes = votes.map(|(node, _)| node.clone()).collect();
        std::mem::replace(&mut self.failed_nodes, nodes) != self.failed_nodes
    }

    /// The value before the first snapshot.
    pub(crate) fn nothing(node: NodeName) -> Self {
        Self { node, ..Self::default() }
    }
}

/// The latest pass; `None` before the first.
pub(crate) type Passes = watch::Receiver<Option<Arc<Pass>>>;

/// The input and the result of the latest election. Unlike a [`Decision`], it changes with every endpoint.
#[derive(Debug)]
pub(crate) struct Pass {
    pub(crate) snapshot: Arc<Snapshot>,
    pub(crate) links: Links,
    pub(crate) view: Arc<View>,
    pub(crate) announcements: Announcements,
}
