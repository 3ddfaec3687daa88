//! Checks the promises for an open connection or a UDP flow.

use std::time::{Duration, Instant};

use steps::limits::FAILOVER;
use steps::{Fault, Operation, SHUTDOWN_LENGTH};

use super::new_connections::JOIN;
use super::{Check, Events, Experience, Finding, ScheduledFault, cold_start};
use crate::layout::Profile;
use crate::model::Cluster;
use crate::model::clients::{Connection, GIVE_UP, State};
use crate::model::node::NodeId;
use crate::model::pod::Workload;

/// A connection to a dead node's pod gets its reset within this time of the fault, if its Service has another pod.
const RESET_LIMIT: Duration = Duration::from_secs(20);

#[derive(Debug, PartialEq)]
pub(super) enum Promise {
    Survives,
    /// No segment waits for a response beyond this time.
    AnsweredBy(Instant),
    /// It may get a reset, but its client does not have to give it up.
    DoesNotHang,
}

pub(super) fn check(
    connection: &Connection,
    experience: &Experience,
    events: &Events,
    cluster: &Cluster,
) -> Option<Finding> {
    let finding = |problem| {
        Some(Finding::new(Check::OpenConnections, format!("{} {problem}", connection.describe(&cluster.services))))
    };
    if matches!(connection.state, State::Reset { .. } | State::TimedOut)
        && stays_with_its_pod(connection, experience, events, cluster)
    {
        return finding("breaks, although its address should stay with its pod");
    }

    if cluster.services[connection.service].is_udp {
        let is_death = events.fault.is_some_and(|fault| fault.injection.fault.is_death());
        let limit = experience.last_failure? + FAILOVER;
        let is_late = connection.stalls.iter().any(|(from, to)| *from < limit && limit < *to);
        let is_stranded = cluster.layout.has_cilium()
            && !cluster.services[connection.service].is_local
            && events.fault.is_some_and(|fault| fault.victim == Some(connection.listener.node));
        return if is_death && is_late && !is_stranded && events.operation.is_none() {
            finding("recovers later than new flows")
        } else {
            None
        };
    }

    // The relay leaves the API server's address out, because its clients should reconnect.
    if !events.has_node_rules || cluster.services[connection.service].workload == Workload::ApiServer {
        return None;
    }

    let pod_remains = connection.listener.pod.is_some_and(|pod| cluster.pods.contains_key(&pod));
    let promise = if pod_remains { promise(connection, experience, events) } else { Promise::DoesNotHang };
    // Without BFD, the router may send a client's segments to the dead node until the hold time ends.
    let is_rerouted = !cluster.services[connection.service].is_routed || cluster.layout.has_bfd;
    // The time starts again for a new speaker, and for the only survivor when a rebooted node joins it.
    let may_restart = events.operation.is_some_and(Operation::replaces_speakers)
        || (events.stopped_node.is_some() && cluster.layout.size.nodes == 3);
    // No probe finds the firewall of a node that is drained and empty.
    let is_unprobed = cluster.api.nodes.get(&connection.first_node).is_some_and(|node| node.is_cordoned)
        && !experience.serving_nodes.contains(&connection.first_node)
        && events.fault.is_some_and(|fault| {
            matches!(fault.injection.fault, Fault::Firewall(_)) && fault.injection.length >= GIVE_UP
        });
    // The probes blame the node of an overloaded `Local` pod that stays ready.
    let looks_broken = events.stalls_control_plane
        && events.overloaded_node == Some(connection.first_node)
        && cluster.services[connection.service].is_local;

    let problem = match (promise, connection.state) {
        (_, State::TimedOut) if experience.lost >= GIVE_UP || is_unprobed => return None,
        (Promise::AnsweredBy(_), State::Open | State::Closed | State::Reset { .. }) if !is_rerouted || may_restart => {
            return None;
        }
        (_, State::TimedOut) => "hangs",
        (_, State::Reset { at }) if looks_broken || may_have_wrong_ring(events, cluster, at) => return None,
        (Promise::Survives, State::Reset { .. }) => "is reset",
        (Promise::AnsweredBy(limit), _) if connection.stalls.iter().any(|(from, to)| *from < limit && limit < *to) => {
            "gets its reset late"
        }
        _ => return None,
    };
    finding(problem)
}

/// Whether a node has booted in this step, and another one forwards without its speaker. The new speaker's ring then
/// differs from that of the other nodes, until gossip has a result.
fn may_have_wrong_ring(events: &Events, cluster: &Cluster, at: Instant) -> bool {
    let Some(fault) = events.fault else { return false };
    let mut others = cluster.nodes.iter().enumerate().filter(|(id, _)| Some(*id) != fault.victim);
    let has_booted =
        others.any(|(_, node)| node.booted_at.is_some_and(|boot| (cluster.step_began..=at).contains(&boot)));
    has_booted && forwards_without_speaker(cluster, fault, at)
}

/// Whether the fault's node hangs, shuts down, or has booted and has yet to get a speaker.
fn forwards_without_speaker(cluster: &Cluster, fault: ScheduledFault, at: Instant) -> bool {
    let kind = fault.injection.fault;
    if at < fault.from {
        return false;
    }
    if at <= fault.until {
        let is_shutting_down = matches!(kind, Fault::Shutdown(_)) && at <= fault.from + SHUTDOWN_LENGTH;
        return is_shutting_down || matches!(kind, Fault::Hang(_));
    }

    let speakers = cluster.pods_of(Workload::Speaker).filter(|pod| Some(pod.node) == fault.victim);
    let mut starts = speakers.filter_map(|pod| Some(pod.container.as_ref()?.starts_at));
    kind.ends_with_boot() && starts.any(|start| at <= start + JOIN)
}

/// Whether the connection needs no relay to survive the step: its layer-2 address is on the node of its only pod, and
/// that node is at most cordoned or briefly away.
fn stays_with_its_pod(connection: &Connection, experience: &Experience, events: &Events, cluster: &Cluster) -> bool {
    let node = connection.listener.node;
    let has_affinity =
        events.profile != Profile::None && !cluster.services[connection.service].is_routed && !experience.has_partner;
    let pod_remains = connection.listener.pod.is_some_and(|pod| cluster.pods.contains_key(&pod));
    let is_only_pod = experience.listed_nodes.iter().eq([&node]) && events.overloaded_node != Some(node);
    let is_spared = events.fault.is_none_or(|fault| match fault.injection.fault {
        Fault::OtherAnnouncer(_) => false,
        Fault::FrozenApi if events.has_misled_probes => false,
        Fault::Unplug(_) | Fault::Hang(_) if fault.injection.is_short() => true,
        Fault::PowerCut(_)
        | Fault::Shutdown(_)
        | Fault::Unplug(_)
        | Fault::Hang(_)
        | Fault::Firewall(_)
        | Fault::Flush(_)
        | Fault::SlowApi
        | Fault::FrozenApi
        | Fault::RouterRestart => fault.victim != Some(node),
    });

    // Two nodes of a new cluster may take an address at once. Either can keep it, before the step has done anything.
    let [entry_nodes, _] = &experience.exposure;
    let was_shared_out =
        events.operation.is_none() && cluster.step_began <= cold_start::end(cluster) && *entry_nodes != [node];
    has_affinity && pod_remains && is_only_pod && connection.first_node == node && is_spared && !was_shared_out
}

pub(super) fn promise(connection: &Connection, experience: &Experience, events: &Events) -> Promise {
    let pod_node = connection.listener.node;
    let needs = |node| node == connection.first_node || node == pod_node;
    if events.stopped_node.is_some_and(needs) {
        return Promise::DoesNotHang;
    }
    // An address without any ready pod is withdrawn, and nothing relays the connections to the overloaded one.
    let [_, pod_nodes] = &experience.exposure;
    let is_lost = |node: &NodeId| {
        Some(*node) == events.overloaded_node || events.fault.is_some_and(|fault| fault.victim == Some(*node))
    };
    let is_death = events.fault.is_some_and(|fault| fault.injection.fault.is_death());
    if is_death && events.overloaded_node == Some(pod_node) && pod_nodes.iter().all(is_lost) {
        return Promise::DoesNotHang;
    }
    let Some(fault) = events.fault.filter(|fault| fault.victim.is_some_and(needs)) else { return Promise::Survives };

    let has_other_pod = pod_nodes.iter().any(|node| *node != pod_node && Some(*node) != events.overloaded_node);
    let is_last_pod = experience.serving_nodes.iter().eq([&pod_node]);
    let first_node_works = fault.victim != Some(connection.first_node);
    let injection = fault.injection;
    match injection.fault {
        Fault::Flush(_) if first_node_works => Promise::Survives,
        Fault::OtherAnnouncer(_) | Fault::SlowApi | Fault::FrozenApi | Fault::RouterRestart => Promise::Survives,
        _ if fault.victim != Some(pod_node) => Promise::DoesNotHang,
        // The pod ignores SYNs after its node is back, so it looks gone.
        _ if fault.victim == events.overloaded_node => Promise::DoesNotHang,
        Fault::Unplug(_) | Fault::Hang(_) | Fault::Firewall(_) if first_node_works && injection.is_short() => {
            Promise::Survives
        }
        // The relay treats all ports of an address alike, and the clients of the partner need their resets.
        _ if experience.has_partner && !first_node_works => Promise::DoesNotHang,
        Fault::Unplug(_) | Fault::Hang(_) if is_last_pod && !injection.is_long() => Promise::Survives,
        Fault::Firewall(_) if first_node_works && is_last_pod => Promise::Survives,
        Fault::Unplug(_) | Fault::Hang(_) | Fault::PowerCut(_) | Fault::Shutdown(_)
            if has_other_pod && first_node_works =>
        {
            Promise::AnsweredBy(fault.from + RESET_LIMIT)
        }
        Fault::Unplug(_)
        | Fault::Hang(_)
        | Fault::PowerCut(_)
        | Fault::Shutdown(_)
        | Fault::Firewall(_)
        | Fault::Flush(_) => Promise::DoesNotHang,
    }
}
