//! Compares a step with the same step in a cluster without the protections.
//!
//! An address may have another owner there, which the fault spares by luck. So only those Services count whose packets
//! entered the same nodes in both runs, and whose pods were on the same nodes.

use steps::limits::{CATCH_UP, FAILOVER};
use steps::{Fault, Operation};

use super::open_connections::{Promise, promise};
use super::{Check, Finding, Outcome};
use crate::layout::Profile;
use crate::model::clients::{Connection, State};
use crate::model::pod::Workload;

pub(crate) fn harm(protected: &Outcome, control: &Outcome) -> Option<Finding> {
    let events = protected.events.as_ref()?;
    // A drain waits while its node has the last route, and the earlier uncordon of the other run would help its clients.
    if protected.operation_time > control.operation_time + CATCH_UP {
        return None;
    }

    // If only the other run's drain waits, its server reboots after the fault, and etcd keeps its majority.
    if protected.reboots_server && control.operation_time > protected.operation_time + CATCH_UP {
        return None;
    }

    // Without the guard, a mistake reaches one node after the other, and sooner where speakers notice a death.
    if events.profile == Profile::None && matches!(events.operation, Some(Operation::Mistake(_))) {
        return None;
    }

    for (number, (with, without)) in protected.experiences.iter().zip(&control.experiences).enumerate() {
        if with.exposure != without.exposure || with.entries.first() != without.entries.first() {
            continue;
        }

        // The timers of two runs differ by up to a failover.
        let service = &protected.services[number];
        let luck = with.lost_by_chance.saturating_sub(without.lost_by_chance);
        if with.lost > without.lost + luck + FAILOVER {
            let name = &service.name;
            let message =
                format!("{name} fails for {:.1?}, and without the protections for {:.1?}", with.lost, without.lost);
            return Some(Finding::new(Check::NoHarm, message));
        }

        // Without the node rules, any move may break a connection. That is harm only if the move was not needed.
        // The guarantees state that a node with hanging processes loses its routes, although its kernel forwards.
        // With `fastFailover.routes`, the first node that outbids a dead one briefly gets all traffic.
        let moves_all = |fault: Fault| {
            fault.stops_forwarding()
                || matches!(fault, Fault::OtherAnnouncer(_))
                || (service.is_routed && matches!(fault, Fault::Hang(_)))
                || (service.is_routed && events.outbids && fault.is_death())
        };
        let has_entered = |node| with.entries.first().is_some_and(|first| first.contains(&node));

        // An overloaded pod stays ready while the control plane stalls. Probes that reach no other pod blame its node.
        let may_lack_witness = events.has_cilium || service.is_udp;
        let looks_broken = events.overloaded_node.is_some_and(has_entered)
            && protected.services[0].is_local
            && events.stalls_control_plane;
        // A staged rollout tries a mistake on one session. Without heartbeats, it may wait for a dead node instead.
        let resets_session = service.is_routed && matches!(events.operation, Some(Operation::Mistake(_)));
        // A node in hold-down that loses the API server assumes that it was cut off, and lets the router prefer others.
        let yields_routes = service.is_routed && protected.began_in_hold_down && events.stalls_control_plane;
        let had_to_move = events.fault.is_some_and(|fault| moves_all(fault.injection.fault))
            || resets_session
            || yields_routes
            || ((looks_broken || events.has_misled_probes) && may_lack_witness)
            || events.drained_node.is_some_and(has_entered)
            || with.began_on_cordoned_node
            || without.entries.len() > 1
            || !without.lost.is_zero();
        if (had_to_move && (!events.has_node_rules || service.is_udp)) || service.workload == Workload::ApiServer {
            continue;
        }

        // The guarantees state that a speaker moves the flows to a returned node's pod, if it hears of that pod late.
        if service.is_udp && events.has_node_rules && protected.began_with_reconnecting_speaker {
            continue;
        }

        for connection in protected.connections.iter().filter(|connection| connection.service == number) {
            // The other run may boot that node too late for the cold start, or in an earlier step.
            if let (State::Reset { at }, Some(end)) = (connection.state, protected.delayed_cold_start_ends)
                && at <= end
                && !service.is_routed
            {
                continue;
            }

            let is_broken = matches!(connection.state, State::Stalled { .. } | State::Reset { .. } | State::TimedOut);
            let survives_without =
                control.connections.iter().any(|other| is_same(connection, other) && other.state == State::Open);
            // The guarantees state which resets are meant to help the client.
            if is_broken && survives_without && promise(connection, with, events) == Promise::Survives {
                let message =
                    format!("{} survives only without the protections", connection.describe(&protected.services));
                return Some(Finding::new(Check::NoHarm, message));
            }
        }
    }
    None
}

fn is_same(one: &Connection, other: &Connection) -> bool {
    let way = |connection: &Connection| {
        (connection.service, connection.first_node, connection.listener.node, connection.is_idle)
    };
    way(one) == way(other)
}
