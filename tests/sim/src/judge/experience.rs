//! Records what the clients of a Service see, and which part of their loss depends on chance.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::new_connections::works;
use crate::model::api::Reach;
use crate::model::node::{self, NodeId};
use crate::model::pod::Workload;
use crate::model::{Cluster, Service, TICK};
use crate::world::World;

/// The parts of a step whose effect on the clients depends on timing.
#[derive(Debug, Default)]
pub(super) struct Trouble {
    /// The nodes with a fault or an overload.
    pub(super) nodes: Vec<NodeId>,
    pub(super) reboots_server: bool,
}

/// What the clients of one Service have seen in a step.
#[derive(Debug, Clone, Default)]
pub(super) struct Experience {
    /// The time for which new connections failed, weighted by their share.
    pub(super) lost: Duration,
    /// The part of that whose length can differ by chance between two runs.
    pub(super) lost_by_chance: Duration,
    pub(super) last_failure: Option<Instant>,
    /// The nodes that had an endpoint at any time during the step.
    pub(super) listed_nodes: BTreeSet<NodeId>,
    /// The nodes that its packets entered and those that had its pods, just before the fault.
    pub(super) exposure: [Vec<NodeId>; 2],
    /// The nodes that had a serving pod at any time during the fault.
    pub(super) serving_nodes: BTreeSet<NodeId>,
    /// Whether a Service with other pods has the same address.
    pub(super) has_partner: bool,
    /// Each list of nodes that its packets have entered, in order.
    pub(super) entries: Vec<Vec<NodeId>>,
    /// Whether they entered a cordoned node when the step began.
    pub(super) began_on_cordoned_node: bool,
}

impl Experience {
    pub(super) fn add_tick(&mut self, world: &World, service: &Service, failing: f64, trouble: &Trouble) {
        let cluster = &world.cluster;
        // A pod that Kubernetes has given up answers only through a kube-proxy that has missed that.
        let share = if has_serving_pod(cluster, service) { failing } else { 1.0 };
        if share == 0.0 {
            return;
        }
        self.last_failure = Some(cluster.now);
        self.lost += TICK.mul_f64(share);

        if depends_on_path(cluster, service, trouble)
            || awaits_kubelet(cluster, service)
            || has_missed_lost_pod(world, service)
            || awaits_control_plane(world, service, trouble)
            || awaits_boot(cluster, service)
        {
            self.lost_by_chance += TICK.mul_f64(share);
        }
    }
}

fn has_serving_pod(cluster: &Cluster, service: &Service) -> bool {
    cluster.api.endpoints(service.workload).iter().any(|endpoint| endpoint.is_serving)
}

/// Preemption can lead a layer-2 address away from a fault. A BGP session returns after a random backoff, before or
/// after its node's kube-proxy.
fn depends_on_path(cluster: &Cluster, service: &Service, trouble: &Trouble) -> bool {
    let entry_nodes = cluster.entry_nodes(service);
    if !service.is_routed {
        return entry_nodes.iter().any(|node| trouble.nodes.contains(node));
    }

    let reconnects = |node: &NodeId| cluster.nodes[*node].is_up() && !cluster.router.has_connection(*node);
    let is_early = |node: &NodeId| {
        trouble.nodes.contains(node) && cluster.nodes[*node].is_up() && cluster.proxy_lags(*node, service)
    };
    (entry_nodes.is_empty() && cluster.api.nodes.keys().any(reconnects)) || entry_nodes.iter().any(is_early)
}

/// A marked pod returns with its kubelet's next sync, which matters only if the other pods have failed meanwhile.
fn awaits_kubelet(cluster: &Cluster, service: &Service) -> bool {
    !has_serving_pod(cluster, service) && cluster.pods_of(service.workload).any(|pod| pod.status.is_marked)
}

/// A service proxy may or may not hear that a pod is no longer ready just before the API server freezes. After an
/// outage, a speaker that has yet to reconnect disagrees with the others about which node should have the address.
fn has_missed_lost_pod(world: &World, service: &Service) -> bool {
    let cluster = &world.cluster;
    if cluster.api.endpoints(service.workload).iter().all(|endpoint| endpoint.is_ready()) {
        return false;
    }

    let entry_nodes = cluster.entry_nodes(service);
    if entry_nodes.is_empty() {
        return world.has_reconnecting_speaker();
    }
    cluster.api_on_segment() != Reach::Answers && entry_nodes.iter().any(|node| cluster.proxy_lags(*node, service))
}

/// Kubernetes may or may not correct the EndpointSlices before the operation stops the control plane. Likewise, a drain
/// may or may not evict its pods before a fault stops it.
fn awaits_control_plane(world: &World, service: &Service, trouble: &Trouble) -> bool {
    let cluster = &world.cluster;
    if world.has_controller_manager() {
        return false;
    }

    let mut serving = cluster.api.endpoints(service.workload).iter().filter(|endpoint| endpoint.is_serving);
    if trouble.reboots_server {
        return !has_serving_pod(cluster, service) || !serving.all(|endpoint| works(cluster, service, endpoint));
    }

    let has_exited = |pod| cluster.pods.get(&pod).is_none_or(|pod| pod.is_deleted && pod.running().is_none());
    service.workload != Workload::ApiServer && serving.any(|endpoint| has_exited(endpoint.pod))
}

/// An address waits until the node of its pod has a speaker and counts as booted. A `hostNetwork` pod can be faster.
pub(super) fn awaits_boot(cluster: &Cluster, service: &Service) -> bool {
    let entry_nodes = cluster.entry_nodes(service);
    let is_awaited =
        |node: NodeId| cluster.nodes[node].booted_at >= Some(cluster.step_began) && !entry_nodes.contains(&node);

    let mut ready = cluster.api.endpoints(service.workload).iter().filter(|pod| pod.is_ready()).peekable();
    ready.peek().is_some() && ready.all(|pod| node::with_address(pod.address).is_some_and(is_awaited))
}
