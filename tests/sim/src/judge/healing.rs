//! What a healthy cluster looks like.

use std::time::Duration;

use crds::condition::{self, ConditionType};
use crds::speaker::{KubeProxyHealth, MemberRecord, SessionState};

use super::new_connections::can_serve;
use crate::model::node::{self, NodeId};
use crate::model::{Cluster, Service};
use crate::world::World;

/// After the repair, every warning clears within this time.
pub(crate) const LIMIT: Duration = Duration::from_secs(400);

/// The first thing that is wrong.
pub(crate) fn problem(world: &World) -> Option<String> {
    let cluster = &world.cluster;
    let api = &cluster.api;
    let (Some(leader), Some(_)) = (world.operators.leader(cluster.now), world.controllers.leads_since) else {
        return Some("the control plane has no leader".to_owned());
    };
    if api.is_stack_pending {
        return Some("the stack is held back".to_owned());
    }
    if let Some(node) = api.taken_out.nodes.iter().find(|name| api.nodes.contains_key(&node::named(name))) {
        return Some(format!("node {node} stays taken out"));
    }
    if let Some(workload) = cluster.unsettled_workload() {
        return Some(format!("the pods of {workload:?} do not become ready"));
    }

    if cluster.nodes.iter().filter_map(|node| node.proxy.as_ref()).any(|proxy| !proxy.watch.is_connected(cluster.now)) {
        return Some("a kube-proxy has not reconnected".to_owned());
    }

    let is_lasting = |reason: &str| reason == "PodsNotAvoided" && cluster.layout.has_cilium();
    for (id, status) in &api.speakers {
        let is_draining = status.member.as_ref().is_none_or(|record| record.draining);
        // A drained node has no warning for these.
        let reports_fault =
            |record: &MemberRecord| record.fault.is_some() || record.kube_proxy == KubeProxyHealth::Unhealthy;
        let mut sessions = status.bgp.iter().flat_map(|bgp| &bgp.sessions);
        let problem = if let Some(warning) = status.warnings.iter().find(|warning| !is_lasting(&warning.reason)) {
            &warning.reason
        } else if status.configuration != Some(api.configuration.number) {
            "an old configuration"
        } else if is_draining != api.nodes[id].is_cordoned {
            "a drain that its Node does not show"
        } else if status.member.as_ref().is_some_and(reports_fault) {
            "a fault in its record"
        } else if !is_draining && cluster.router.avoids(*id) {
            "GRACEFUL_SHUTDOWN"
        } else if sessions.any(|session| session.state != SessionState::Established) {
            "a session that is down"
        } else if status
            .dead_nodes
            .iter()
            .chain(&status.lost_nodes)
            .any(|name| api.nodes.contains_key(&node::named(name)))
        {
            "a dead node"
        } else {
            continue;
        };
        return Some(format!("the speaker of {} reports {problem}", node::name(*id)));
    }

    for ((service, conditions), failing) in cluster.services.iter().zip(&api.conditions).zip(&world.clients.failing) {
        if *failing > 0.0 {
            return Some(format!("connections to {} still fail", service.name));
        }
        if cluster.api.nodes.keys().any(|node| cluster.proxy_lags(*node, service)) {
            return Some(format!("a kube-proxy has old rules for {}", service.name));
        }
        if !service.is_local && api.nodes.keys().any(|node| cluster.avoids_pod(*node, service)) {
            return Some(format!("a pod of {} stays avoided", service.name));
        }
        if let Some(node) = node_without_route(cluster, service) {
            return Some(format!("node {} has a pod of {} and no route", node::name(node), service.name));
        }
        if let Some(node) = cordoned_entry(cluster, service) {
            return Some(format!("the cordoned node {} still gets the clients of {}", node::name(node), service.name));
        }
        // With direct server return, the node of the only pod gets no answer from it.
        let lacks_prober = api.nodes.len() == 1 || (api.nodes.len() == 2 && cluster.layout.has_cilium());
        for condition in [&conditions.announced, &conditions.reachable] {
            let reason = condition.as_ref().map_or("no condition", |condition| &condition.reason);
            let is_clean = matches!(reason, "Announced" | "Answered")
                || (reason == "NoProber" && lacks_prober)
                || (reason == "NotTCP" && service.is_udp);
            if !is_clean {
                return Some(format!("{} has {reason}", service.name));
            }
        }
    }

    let Some(holdings) = leader.holdings() else { return Some("the operator has not read the cluster".to_owned()) };
    if let Some(warning) = holdings.warnings.iter().find(|warning| !is_lasting(&warning.reason)) {
        return Some(format!("the stack has the warning {}", warning.reason));
    }
    unready_stack(cluster)
}

fn unready_stack(cluster: &Cluster) -> Option<String> {
    match condition::get(&cluster.api.stack_conditions, ConditionType::Ready) {
        Some(ready) if ready.status == "True" => None,
        Some(ready) => Some(format!("the stack is not Ready: {}", ready.message)),
        None => Some("the stack has no status".to_owned()),
    }
}

/// A node that should route a `Local` Service: it is not cordoned, and has a ready pod of each Service of the address.
fn node_without_route(cluster: &Cluster, service: &Service) -> Option<NodeId> {
    if !service.is_routed || !service.is_local {
        return None;
    }

    let address = service.socket.ip();
    let has_all_pods = |node: NodeId| {
        let mut holders = cluster.services.iter().filter(|holder| holder.socket.ip() == address);
        holders.all(|holder| can_serve(cluster, holder, node))
    };
    let mut open_nodes = cluster.api.nodes.iter().filter(|(_, object)| !object.is_cordoned).map(|(node, _)| *node);
    open_nodes.find(|node| has_all_pods(*node) && !cluster.router.has_route(*node, address))
}

/// A cordoned node that gets the clients of an address, although another node has a ready pod of each of its Services.
fn cordoned_entry(cluster: &Cluster, service: &Service) -> Option<NodeId> {
    let is_cordoned = |node: &NodeId| cluster.api.nodes.get(node).is_some_and(|object| object.is_cordoned);
    let has_all_pods = |node: &NodeId| {
        let mut holders = cluster.services.iter().filter(|holder| holder.socket.ip() == service.socket.ip());
        holders
            .all(|holder| cluster.api.endpoints(holder.workload).iter().any(|pod| pod.node == *node && pod.is_ready()))
    };
    let entry = cluster.entry_nodes(service).into_iter().find(is_cordoned)?;
    cluster.api.nodes.keys().any(|node| !is_cordoned(node) && has_all_pods(node)).then_some(entry)
}
