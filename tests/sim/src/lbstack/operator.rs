//! The operator's replicas. Each marks the pods of dead nodes, and the leader runs the shipped [`Operator`].

pub(crate) mod install;
mod storage;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::{Duration, Instant};

use crds::Configuration;
use operator_core::Operator;
use operator_core::dead_pods::Marker;
use operator_core::memory::Leader;
use operator_core::operator::{Input, Setup};
use operator_core::stack::configuration::Evaluation;
use operator_core::time::Now;
use serde_json::json;

use super::marker;
use super::watches::Watches;
use crate::layout::NAMESPACE;
use crate::model::api::Lease;
use crate::model::pod::{Pod, PodId, Workload};
use crate::model::{Cluster, node, trace};
use storage::Storage;

const LEASE_DURATION: Duration = Duration::from_secs(10);

/// A pod, and the number of its container.
type Replica = (PodId, u16);

pub(crate) struct Operators {
    storage: Storage,
    /// The latest write of the model that `storage` has.
    stored_version: u64,
    lease: Lease<Replica>,
    term: Option<Term>,
    /// The last renewal of the Lease.
    renewed_at: Option<Now>,
    /// Each replica's marker, and the last write that it has seen.
    markers: BTreeMap<Replica, (Marker, u64)>,
}

struct Term {
    replica: Replica,
    leader: Leader,
    /// The version of the store at the end of the last step, and the timeout that followed from it.
    seen_version: u64,
    wake_at: Instant,
}

impl Operators {
    /// Gives the cluster its configuration, and its Services their addresses.
    pub(crate) fn install(cluster: &mut Cluster) -> Self {
        Self {
            storage: install::install(cluster),
            stored_version: 0,
            lease: Lease::new(LEASE_DURATION),
            term: None,
            renewed_at: None,
            markers: BTreeMap::new(),
        }
    }

    /// The leader, if it has reached the API server in the latest tick.
    pub(crate) fn leader(&self, now: Instant) -> Option<&Operator> {
        let term = self.term.as_ref()?;
        (self.renewed_at?.instant == now).then_some(&term.leader.operator)
    }

    pub(crate) fn tick(&mut self, cluster: &mut Cluster, watches: &Watches) {
        let now = Now { instant: cluster.now, wall: cluster.wall_time() };
        let mut leaving = Vec::new();
        let mut replicas = Vec::new();
        for pod in cluster.pods_of(Workload::Operator).filter(|pod| reaches_api_server(pod, cluster)) {
            match pod.running() {
                Some(container) if container.terminating_since.is_some() => leaving.push((pod.id, container.number)),
                Some(container) => replicas.push((pod.id, container.number)),
                None => {}
            }
        }

        if self.renewed_at.is_some_and(|renewal| renewal.instant + LEASE_DURATION < now.instant) {
            self.term = None;
        }
        for replica in leaving {
            if let Some(mut term) = self.term.take_if(|term| term.replica == replica) {
                term.leader.operator.handle_input(Input::Shutdown, now);
                term.step(&mut self.storage, cluster, now);
            }
            self.lease.release(replica);
        }
        if cluster.api.configuration.content.fast_failover.pods {
            self.run_markers(&replicas, cluster, watches);
        }

        if let Some(replica) = self.lease.renew(replicas.iter().copied(), now.instant) {
            self.lead(replica, cluster, watches, now);
        }
    }

    fn lead(&mut self, replica: Replica, cluster: &mut Cluster, watches: &Watches, now: Now) {
        let unwatched_since = self.renewed_at.replace(now).map(|renewal| renewal.wall);
        self.term.take_if(|term| term.replica != replica);
        let term = self.term.get_or_insert_with(|| {
            trace!(cluster, "the operator on {} leads", node::name(cluster.pods[&replica.0].node));
            let leader = Leader::start(Setup { unwatched_since, ..Setup::new(NAMESPACE) }, now);
            Term { replica, leader, seen_version: 0, wake_at: now.instant }
        });

        self.storage.copy_from(cluster, watches.written_since(self.stored_version));
        self.stored_version = watches.version;
        if term.seen_version < self.storage.store.version() || term.wake_at <= now.instant {
            term.step(&mut self.storage, cluster, now);
        }
    }

    fn run_markers(&mut self, replicas: &[Replica], cluster: &mut Cluster, watches: &Watches) {
        for replica in replicas {
            let (marker, seen_version) = self.markers.entry(*replica).or_default();
            if *seen_version < watches.version || marker.poll_timeout().is_some_and(|time| time <= cluster.now) {
                *seen_version = watches.version;
                marker::run(marker, &watches.operator_cache, cluster);
            }
        }
    }
}

impl Term {
    /// Does all that is due. The operator's requests take no time.
    fn step(&mut self, storage: &mut Storage, cluster: &mut Cluster, now: Now) {
        let version = storage.store.version();
        self.leader.run(&mut storage.store, now);
        storage.copy_to(cluster, version);
        self.seen_version = storage.store.version();
        self.wake_at = self.leader.poll_timeout();

        self.leader.events.clear();
        if let Some(evaluation) = self.leader.evaluation.take()
            && let Some(active) = self.leader.operator.configuration()
        {
            follow_commit(&evaluation, active, cluster);
        }
    }
}

/// Notes whether the stack is active, and commits the approval that `requireApproval` asks for. The user approves no
/// withdrawal, so the judge finds a guard that takes a correct commit for one.
fn follow_commit(evaluation: &Evaluation, active: &Configuration, cluster: &mut Cluster) {
    let api = &mut cluster.api;
    let is_active = evaluation.content.as_ref() == Some(&active.content);
    api.is_stack_pending = !is_active || !evaluation.errors.is_empty();

    let Some(hold) = &evaluation.hold else { return };
    if api.is_stack_approved && !hold.is_approved && hold.outcomes.is_empty() {
        Rc::make_mut(&mut api.stack)["spec"]["approved"] = json!(hold.id);
        trace!(cluster, "the user approves {}", hold.id);
    }
}

/// The operator is on the pod network, so a node that forwards nothing leaves it only that node's own server. It
/// also needs kube-proxy's rule for the server's cluster IP.
fn reaches_api_server(pod: &Pod, cluster: &Cluster) -> bool {
    let node = &cluster.nodes[pod.node];
    cluster.api.answers(pod.node) && !node.is_flushed && (node.is_server || !node.drops_forwarded)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::Protections;
    use crate::world::World;

    #[test]
    fn held_commit_becomes_active_only_with_the_users_approval() {
        for is_approved in [false, true] {
            let layout = "nodes:1 servers:0 production lan-cluster:1".parse().unwrap();
            let mut world = World::new(&layout, Protections::On, 1);
            Rc::make_mut(&mut world.cluster.api.stack)["spec"]["requireApproval"] = json!(false);
            world.cluster.api.is_stack_approved = is_approved;
            while world.cluster.now < world.cluster.epoch + Duration::from_secs(20) {
                world.tick();
            }

            let api = &world.cluster.api;
            assert_eq!(api.stack["spec"]["approved"].is_string(), is_approved);
            assert_eq!(api.configuration.content.require_approval, !is_approved);
            assert_eq!(api.is_stack_pending, !is_approved);
        }
    }
}
