//! Carries out an operation as the manual describes it.

use std::rc::Rc;
use std::time::Duration;

use serde_json::Value;
use steps::{OVERLOAD_LENGTH, Operation, Place, edits};

use super::Run;
use crate::judge::Finding;
use crate::model::api::Reach;
use crate::model::node::{self, NodeId};
use crate::model::pod::{APPLICATION, Workload};
use crate::model::{Cluster, trace};
use crate::world::World;

/// The time from a node's status to its shutdown: one command reads the status, and another one stops the node.
const COMMAND_TIME: Duration = Duration::from_millis(200);
const REBOOT_TIME: Duration = Duration::from_secs(5);
/// A cordoned node keeps the `Local` Services that have no other pod, so a cordon has no end to wait for.
const CORDON_TIME: Duration = Duration::from_secs(7);

impl Run {
    pub(super) fn operate(&mut self, operation: Operation) -> Result<(), Finding> {
        match operation {
            Operation::Drain(place) => {
                self.drain(self.node(place))?;
                self.set_cordon(self.node(place), false)
            }
            Operation::Reboot(place) => self.reboot(self.node(place)),
            Operation::Cordon(place) => self.set_cordon(self.node(place), true).map(|()| self.wait(CORDON_TIME)),
            Operation::Uncordon(place) => self.set_cordon(self.node(place), false),
            Operation::NewNode(place) => self.replace(place),
            Operation::RollSpeakers => self.kubectl(|cluster| cluster.api.roll_out(Workload::Speaker)),
            Operation::RollOperator => self.kubectl(|cluster| cluster.api.roll_out(Workload::Operator)),
            Operation::RollApplication => self.kubectl(|cluster| cluster.api.roll_out(APPLICATION)),
            Operation::Overload(place) => {
                self.set_overload(self.node(place), true);
                self.wait(OVERLOAD_LENGTH);
                self.set_overload(self.node(place), false);
                Ok(())
            }
            Operation::Commit(edit) => self.commit(edits::correct(edit).apply(&self.world.cluster.api.stack), true),
            Operation::Mistake(edit) => {
                let correct = Value::clone(&self.world.cluster.api.stack);
                let mistake = edits::common_mistake(edit).expect("a scenario has only common mistakes");
                self.commit(mistake.apply(&correct), false)?;
                self.wait(edits::UNNOTICED);
                self.commit(correct, true)
            }
        }
    }

    /// A drain on two nodes leaves both operators on one, until the leader evicts the other.
    pub(super) fn spread_operators(&mut self) -> Result<(), Finding> {
        let cluster = &mut self.world.cluster;
        let open_nodes = cluster.api.nodes.values().filter(|node| !node.is_cordoned).count();
        let [first, second] = Vec::from_iter(cluster.pods_of(Workload::Operator))[..] else { return Ok(()) };
        if first.node != second.node || open_nodes < 2 {
            return Ok(());
        }
        cluster.delete_pod(second.id);
        self.wait_until_healthy()
    }

    fn node(&self, place: Place) -> NodeId {
        self.places[usize::from(place)]
    }

    fn wait_for(&mut self, what: &str, is_done: impl Fn(&World) -> bool) -> Result<(), Finding> {
        self.wait_while(|world| (!is_done(world)).then(|| format!("the operation waits for {what}")))
    }

    /// Makes a request as soon as the API server answers, as a person would during a fault.
    fn kubectl(&mut self, request: impl FnOnce(&mut Cluster)) -> Result<(), Finding> {
        self.wait_for("the API server", |world| world.cluster.api_on_segment() == Reach::Answers)?;
        request(&mut self.world.cluster);
        Ok(())
    }

    fn commit(&mut self, stack: Value, is_approved: bool) -> Result<(), Finding> {
        self.kubectl(|cluster| {
            cluster.api.is_stack_pending |= *cluster.api.stack != stack;
            cluster.api.stack = Rc::new(stack);
            cluster.api.is_stack_approved = is_approved;
        })
    }

    fn set_cordon(&mut self, node: NodeId, is_cordoned: bool) -> Result<(), Finding> {
        self.kubectl(|cluster| {
            trace!(cluster, "node {} is {}", node::name(node), if is_cordoned { "cordoned" } else { "uncordoned" });
            cluster.api.nodes.entry(node).and_modify(|object| object.is_cordoned = is_cordoned);
            cluster.api.note_node_write(node);
        })
    }

    fn set_overload(&mut self, node: NodeId, is_overloaded: bool) {
        let cluster = &mut self.world.cluster;
        let pods = cluster.pods.values_mut().filter(|pod| pod.node == node && pod.workload == APPLICATION);
        for container in pods.filter_map(|pod| pod.container.as_mut()) {
            container.overloaded_since = is_overloaded.then_some(cluster.now);
        }
        cluster.path_version += 1;
    }

    fn drain(&mut self, node: NodeId) -> Result<(), Finding> {
        self.wait_for("the controller manager", |world| world.controllers.leads_since.is_some())?;
        self.set_cordon(node, true)?;
        self.world.cluster.evict_pods(node);

        self.wait_for("the evicted pods to end", |world| {
            world.cluster.pods.values().all(|pod| pod.node != node || pod.workload == Workload::Speaker)
        })?;
        self.wait_for("the drained node to announce nothing", |World { cluster, .. }| {
            // The only server cannot give the API server's address away.
            let must_keep = cluster.layout.has_api_address && cluster.layout.size.servers == 1 && node == 0;
            let status = &cluster.api.speakers[&node];
            cluster.api_on_segment() == Reach::Answers
                && status.announcing_count == Some(must_keep.into())
                && status.bgp.as_ref().is_none_or(|bgp| bgp.announcing_count == 0)
        })
    }

    fn shut_down(&mut self, node: NodeId) -> Result<(), Finding> {
        self.wait(COMMAND_TIME);
        let cluster = &mut self.world.cluster;
        trace!(cluster, "node {} shuts down", node::name(node));
        cluster.shut_down(node);

        self.wait_for("the speaker to exit", |world| {
            world.cluster.pods.values().all(|pod| pod.node != node || pod.container.is_none())
        })?;
        self.world.cluster.cut_power(node);
        Ok(())
    }

    fn reboot(&mut self, node: NodeId) -> Result<(), Finding> {
        self.drain(node)?;
        self.shut_down(node)?;
        self.wait(REBOOT_TIME);

        self.world.cluster.boot(node);
        self.wait_for("the node to be Ready", |world| world.cluster.api.nodes[&node].heartbeat == world.cluster.now)?;
        self.set_cordon(node, false)
    }

    fn replace(&mut self, place: Place) -> Result<(), Finding> {
        let old = self.node(place);
        let new = self.world.add_node(false);
        self.wait_for("the new node to be fit", |world| {
            let status = &world.cluster.api.speakers[&new];
            status.member.is_some() && status.warnings.iter().all(|warning| warning.reason == "PodsNotAvoided")
        })?;
        self.drain(old)?;
        self.shut_down(old)?;

        self.places[usize::from(place)] = new;
        self.kubectl(|cluster| {
            cluster.pods.retain(|_, pod| pod.node != old);
            cluster.api.nodes.remove(&old);
            cluster.api.speakers.remove(&old);
            cluster.api.note_node_write(old);
        })
    }
}
