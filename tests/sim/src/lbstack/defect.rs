//! Deliberate defects, which prove that the judge can fail.
//!
//! Each one changes what the shipped code reads or writes, so the product contains none of them.

use operator_core::forecast::Loss;
use speaker_core::bgp::Peer;
use speaker_core::fitness::PodAnswer;
use speaker_core::layer2::announcer;
use speaker_core::node_rules::hangs::Connection;
use speaker_core::node_rules::{Action, Chain, Table};
use speaker_core::speaker::{Output, resets};

use crate::model::Cluster;
use crate::model::api::Key;
use crate::model::node::{self, NodeId};
use crate::model::pod::{APPLICATION, Pod};

/// A way in which the product could be wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Defect {
    /// No node takes an address while another one is down.
    NoTakeover,
    /// The election ignores `preempt: false`.
    Preemption,
    /// A cordoned node answers for no address, even if no other node can.
    DrainedNodeStaysSilent,
    /// A booted node takes any pod at a listed address for the listed pod.
    RefusalProvesPod,

    /// The relay has no rules.
    NoRelay,
    /// No connection to a dead pod is reset.
    NoResets,
    /// A round of resets also ends the connections to every pod that ignores SYNs.
    ResetOfOverloadedPod,
    /// The UDP flows to a dead pod are not deleted.
    StaleFlowsStay,

    /// The node rule avoids no pod.
    NoAvoidance,
    /// The node rule also avoids a working pod, if another one remains.
    AvoidanceOfWorkingPod,
    /// The operator marks the pods of all nodes with those of a dead one.
    MarkingOfWorkingPods,

    /// No node is taken out while one is cordoned.
    NoTakeOutDuringCordon,
    /// The first node is taken out with any other.
    TakeOutOfWorkingNode,

    /// A cordoned node sends no route, even if no other node can.
    DrainedNodeSendsNoRoute,
    /// A cordoned node keeps its routes.
    DrainedNodeKeepsRoutes,
    /// The first node withdraws its routes while another one is down.
    NeedlessWithdrawal,

    /// `Announced` is always true.
    AlwaysAnnounced,
    /// `Reachable` is always true.
    AlwaysReachable,
    /// The history records nothing.
    EmptyHistory,

    /// The forecast has a tenth of each outage.
    ShortForecast,
    /// The forecast says that no open connection breaks.
    ForecastKeepsConnections,
}

/// Changes an output of the speaker on this node.
pub(super) fn change_output(output: &mut Output, node: NodeId, cluster: &Cluster) {
    let Some(defect) = cluster.defect else { return };
    match (defect, output) {
        (Defect::NoTakeover, Output::Layer2(announcer::Output::Plan(plan, _))) if has_dead_node(cluster) => {
            plan.interfaces.clear();
        }
        (Defect::DrainedNodeStaysSilent, Output::Layer2(announcer::Output::Plan(plan, _))) => {
            for interface in plan.interfaces.values_mut().filter(|_| is_cordoned(node, cluster)) {
                interface.wanted.answer = Default::default();
            }
        }
        (Defect::NoRelay, Output::Rules(update)) => {
            for table in &mut update.relay.tables {
                table.chains.remove(&Chain::Relay);
            }
        }
        (Defect::NoResets, Output::Resets(resets::Request::EndAndAsk { hung, .. })) => hung.clear(),
        (Defect::ResetOfOverloadedPod, Output::Resets(resets::Request::EndAndAsk { hung, .. })) => {
            hung.extend(connections_to_overloaded_pods(node, cluster));
        }
        (Defect::StaleFlowsStay, Output::Rules(update)) => update.stale_flows = Default::default(),
        (Defect::NoAvoidance, Output::Rules(update)) => {
            update.rules.inet.chains.retain(|chain, _| !matches!(chain, Chain::Pods(..)));
        }
        (Defect::AvoidanceOfWorkingPod, Output::Rules(update)) => keep_only_first_pod(&mut update.rules.inet),
        _ => {}
    }
}

/// Changes the desired state of this node's BGP session. `None` leaves the session as it is.
pub(super) fn change_peer(peer: Peer, node: NodeId, cluster: &Cluster) -> Option<Peer> {
    let withdraws = match cluster.defect {
        Some(Defect::DrainedNodeKeepsRoutes) if is_cordoned(node, cluster) => return None,
        Some(Defect::DrainedNodeSendsNoRoute) => is_cordoned(node, cluster),
        Some(Defect::NeedlessWithdrawal) => node == 0 && has_dead_node(cluster),
        _ => false,
    };
    Some(if withdraws { Peer { routes: Default::default(), ..peer } } else { peer })
}

/// Changes what the operator has just written, before any watch sees it.
pub(crate) fn change_objects(cluster: &mut Cluster) {
    let api = &mut cluster.api;
    match cluster.defect {
        Some(Defect::Preemption) if api.configuration.content.speakers.addresses_stay => {
            api.configuration.content.speakers.addresses_stay = false;
            api.written.push(Key::Configuration);
        }
        Some(Defect::MarkingOfWorkingPods) if cluster.pods.values().any(|pod| pod.status.is_marked) => {
            for pod in cluster.pods.values_mut().filter(|pod| pod.workload == APPLICATION) {
                pod.status.is_marked = true;
            }
        }
        Some(Defect::NoTakeOutDuringCordon) if api.nodes.values().any(|node| node.is_cordoned) => {
            api.taken_out = Default::default();
        }
        Some(Defect::TakeOutOfWorkingNode) if !api.taken_out.nodes.is_empty() => {
            api.taken_out.nodes.insert(node::name(0).to_owned());
        }
        Some(Defect::AlwaysAnnounced) => {
            for condition in api.conditions.iter_mut().filter_map(|written| written.announced.as_mut()) {
                "True".clone_into(&mut condition.status);
            }
        }
        Some(Defect::EmptyHistory) => api.history = Default::default(),
        Some(Defect::AlwaysReachable) => {
            for condition in api.conditions.iter_mut().filter_map(|written| written.reachable.as_mut()) {
                "True".clone_into(&mut condition.status);
            }
        }
        _ => {}
    }
}

/// Changes the answer that a booted node gets from one of its listed pods.
pub(super) fn change_pod_answer(answer: PodAnswer, cluster: &Cluster) -> PodAnswer {
    match (cluster.defect, answer) {
        (Some(Defect::RefusalProvesPod), PodAnswer::Refused) => PodAnswer::Accepted,
        _ => answer,
    }
}

pub(crate) fn change_forecast(loss: Option<Loss>, cluster: &Cluster) -> Option<Loss> {
    let loss = loss?;
    Some(match cluster.defect {
        Some(Defect::ShortForecast) => Loss { seconds: loss.seconds / 10, ..loss },
        Some(Defect::ForecastKeepsConnections) => Loss { breaks_connections: false, ..loss },
        _ => loss,
    })
}

fn has_dead_node(cluster: &Cluster) -> bool {
    cluster.nodes.iter().any(|node| !node.is_up())
}

fn is_cordoned(node: NodeId, cluster: &Cluster) -> bool {
    cluster.api.nodes.get(&node).is_some_and(|object| object.is_cordoned)
}

fn connections_to_overloaded_pods(node: NodeId, cluster: &Cluster) -> Vec<Connection> {
    let mut connections = Vec::new();
    for (client, entry) in &cluster.nodes[node].conntrack {
        let pod = cluster.listener(entry.pod).and_then(|listener| cluster.pods.get(&listener.pod?));
        if pod.is_some_and(Pod::is_overloaded) {
            connections.push(Connection { client: *client, service: entry.service, pod: entry.pod });
        }
    }
    connections
}

fn keep_only_first_pod(table: &mut Table) {
    for rules in table.chains.values_mut() {
        if let Some(first) = rules.iter().position(|rule| matches!(rule.action, Action::TranslateToPod(_))) {
            rules.truncate(first + 1);
        }
    }
}
