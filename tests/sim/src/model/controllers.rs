//! Kubernetes' controllers for Nodes, Deployments, DaemonSets and EndpointSlices, and its scheduler.

use std::time::{Duration, Instant};

use super::api::{DaemonSetStatus, Lease, Reach};
use super::node::{self, NodeId};
use super::pod::{Endpoint, Pod, PodId, PodStatus, Workload};
use super::{Cluster, trace};

const LEASE_DURATION: Duration = Duration::from_secs(15);
const NODE_GRACE_PERIOD: Duration = Duration::from_secs(50);
/// The default `tolerationSeconds` for an unreachable node.
const EVICTION_DELAY: Duration = Duration::from_secs(300);

pub(crate) struct ControllerManager {
    /// Each candidate is a server with the time of its boot.
    lease: Lease<(NodeId, Option<Instant>)>,
    /// A new leader gives every node a whole grace period.
    pub(crate) leads_since: Option<Instant>,
    reconciled_version: u64,
    last_pod: PodId,
}

impl ControllerManager {
    pub(crate) fn new() -> Self {
        Self { lease: Lease::new(LEASE_DURATION), leads_since: None, reconciled_version: 0, last_pod: 0 }
    }

    pub(crate) fn tick(&mut self, cluster: &mut Cluster) {
        if !self.leads(cluster) {
            self.leads_since = None;
            return;
        }
        monitor_nodes(cluster, *self.leads_since.get_or_insert(cluster.now));

        if self.reconciled_version == cluster.api.workload_version {
            return;
        }
        self.reconciled_version = cluster.api.workload_version;
        self.reconcile_speakers(cluster);
        cluster.api.daemon_set.status = daemon_set_status(cluster);
        write_endpoints(cluster, Workload::Speaker);
        for (workload, replicas) in deployments(cluster) {
            self.reconcile_deployment(cluster, workload, replicas);
            write_endpoints(cluster, workload);
        }
    }

    fn leads(&mut self, cluster: &Cluster) -> bool {
        if cluster.layout.size.servers == 0 {
            return cluster.api_on_segment() == Reach::Answers;
        }
        let servers = cluster.nodes.iter().enumerate();
        let candidates = servers.filter(|(id, node)| cluster.api.answers(*id) && node.runs_api_server(cluster.now));
        self.lease.renew(candidates.map(|(id, node)| (id, node.booted_at)), cluster.now).is_some()
    }

    /// A rolling update with `maxSurge: 1` and `maxUnavailable: 0`.
    fn reconcile_deployment(&mut self, cluster: &mut Cluster, workload: Workload, replicas: usize) {
        let revision = revision(cluster, workload);
        let pods = cluster.pods_of(workload).filter(|pod| !pod.is_deleted);
        let updated = pods.clone().filter(|pod| pod.revision == revision).count();
        let available = pods.clone().filter(|pod| pod.is_available()).count();
        let total = pods.clone().count();

        let oldest = pods.filter(|pod| pod.revision != revision).min_by_key(|pod| pod.is_available());
        if let Some(old) = oldest
            && (available > replicas || !old.is_available())
        {
            cluster.delete_pod(old.id);
        } else if updated < replicas
            && total <= replicas
            && let Some(node) = schedule(cluster, workload)
        {
            self.create(cluster, workload, node);
        }
    }

    /// A rolling update with `maxSurge: 1`. A node whose old speaker is not ready needs no turn.
    fn reconcile_speakers(&mut self, cluster: &mut Cluster) {
        let revision = revision(cluster, Workload::Speaker);
        let mut next_in_turn = None;
        let mut is_surging = false;
        for node in Vec::from_iter(cluster.api.nodes.keys().copied()) {
            let pods = cluster.pods_of(Workload::Speaker).filter(|pod| pod.node == node && !pod.is_deleted);
            let old = pods.clone().find(|pod| pod.revision != revision).map(|pod| (pod.id, pod.is_available()));
            let is_new_ready = pods.filter(|pod| pod.revision == revision).map(Pod::is_available).max();
            match (old, is_new_ready) {
                (None | Some((_, false)), None) => self.create(cluster, Workload::Speaker, node),
                (Some((_, true)), None) => next_in_turn = next_in_turn.or(Some(node)),
                (Some((old, _)), Some(true)) => cluster.delete_pod(old),
                (Some(_), Some(false)) => is_surging = true,
                (None, Some(_)) => {}
            }
        }

        if let Some(node) = next_in_turn
            && !is_surging
        {
            self.create(cluster, Workload::Speaker, node);
        }
    }

    fn create(&mut self, cluster: &mut Cluster, workload: Workload, node: NodeId) {
        self.last_pod += 1;
        let pod = Pod {
            id: self.last_pod,
            workload,
            revision: revision(cluster, workload),
            node,
            is_deleted: false,
            status: PodStatus::default(),
            reported: PodStatus::default(),
            container: None,
        };
        cluster.pods.insert(pod.id, pod);
        cluster.api.workload_version += 1;
    }
}

impl Cluster {
    pub(crate) fn delete_pod(&mut self, id: PodId) {
        self.pods.entry(id).and_modify(|pod| pod.is_deleted = true);
        self.api.workload_version += 1;
    }

    /// Deletes the node's pods, except its speaker.
    pub(crate) fn evict_pods(&mut self, node: NodeId) {
        let evicted =
            self.pods.values().filter(|pod| pod.node == node && pod.workload != Workload::Speaker && !pod.is_deleted);
        for id in Vec::from_iter(evicted.map(|pod| pod.id)) {
            self.delete_pod(id);
        }
    }

    /// A workload whose pods are not all ready and of its latest revision. A replica without a node does not count.
    pub(crate) fn unsettled_workload(&self) -> Option<Workload> {
        let wanted = deployments(self).into_iter().chain([(Workload::Speaker, self.api.nodes.len())]);
        for (workload, replicas) in wanted {
            let is_current =
                |pod: &Pod| pod.is_available() && pod.running().is_some() && pod.revision == revision(self, workload);
            let lacks_pod = self.pods_of(workload).count() < replicas && schedule(self, workload).is_some();
            if lacks_pod || !self.pods_of(workload).all(is_current) {
                return Some(workload);
            }
        }
        None
    }
}

fn revision(cluster: &Cluster, workload: Workload) -> u32 {
    cluster.api.revisions.get(&workload).copied().unwrap_or(0)
}

fn daemon_set_status(cluster: &Cluster) -> DaemonSetStatus {
    let is_updated = |node: &&NodeId| {
        let oldest = cluster.pods_of(Workload::Speaker).find(|pod| pod.node == **node && !pod.is_deleted);
        oldest.is_some_and(|pod| pod.revision == revision(cluster, Workload::Speaker))
    };
    DaemonSetStatus {
        observed_generation: cluster.api.daemon_set.generation,
        desired: cluster.api.nodes.len(),
        updated: cluster.api.nodes.keys().filter(is_updated).count(),
    }
}

fn deployments(cluster: &Cluster) -> Vec<(Workload, usize)> {
    let applications = cluster.layout.applications.iter().enumerate();
    let applications =
        applications.map(|(number, application)| (Workload::Application(number), application.replicas.into()));
    applications.chain([(Workload::Operator, 2)]).collect()
}

/// The pods of one revision must run on different nodes. The operator only prefers that.
fn schedule(cluster: &Cluster, workload: Workload) -> Option<NodeId> {
    let revision = revision(cluster, workload);
    let has_sibling = |node: NodeId| {
        cluster.pods_of(workload).any(|pod| pod.node == node && pod.revision == revision && !pod.is_deleted)
    };

    let open = cluster.api.nodes.iter().filter(|(_, node)| !node.is_cordoned && node.unreachable_since.is_none());
    let best =
        open.map(|(id, _)| *id).min_by_key(|node| (has_sibling(*node), cluster.choose((node, workload), u64::MAX)))?;
    (workload == Workload::Operator || !has_sibling(best)).then_some(best)
}

fn monitor_nodes(cluster: &mut Cluster, leads_since: Instant) {
    for id in 0..cluster.nodes.len() {
        let Some(object) = cluster.api.nodes.get_mut(&id) else { continue };
        match object.unreachable_since {
            None if object.heartbeat.max(leads_since) + NODE_GRACE_PERIOD <= cluster.now => {
                object.unreachable_since = Some(cluster.now);
                trace!(cluster, "node {} is NotReady", node::name(id));
                cluster.api.note_node_write(id);
                for pod in cluster.pods.values_mut().filter(|pod| pod.node == id) {
                    pod.status.is_ready = false;
                }
            }
            Some(since) if since + EVICTION_DELAY <= cluster.now => cluster.evict_pods(id),
            _ => {}
        }
    }
}

fn write_endpoints(cluster: &mut Cluster, workload: Workload) {
    let endpoints = cluster.pods_of(workload).filter_map(|pod| {
        Some(Endpoint {
            pod: pod.id,
            node: pod.node,
            address: pod.status.address?,
            is_serving: pod.status.is_ready,
            is_terminating: pod.is_deleted,
        })
    });
    cluster.write_slice(workload, endpoints.collect());
}
