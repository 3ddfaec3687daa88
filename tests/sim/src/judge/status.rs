//! Checks that a Service's conditions `Announced` and `Reachable` agree with its clients.

use std::time::{Duration, Instant};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use steps::{Fault, limits};

use super::{Check, Events, Finding};
use crate::world::World;

const ANNOUNCED_LIMIT: Duration = Duration::from_secs(10);
const REACHABLE_LIMIT: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Default)]
pub(super) struct Agreement {
    /// Whether a node that runs announces the address. A router without BFD may still prefer a dead one.
    has_entry: bool,
    connected_nodes: usize,
    announced_wrong_since: Option<Instant>,
    reachable_wrong_since: Option<Instant>,
}

impl Agreement {
    pub(super) fn check(
        &mut self,
        world: &World,
        number: usize,
        events: &Events,
        paths_have_changed: bool,
    ) -> Option<Finding> {
        let cluster = &world.cluster;
        let service = &cluster.services[number];
        if paths_have_changed {
            let routing = cluster.api.nodes.keys().filter(|node| cluster.router.has_route(**node, service.socket.ip()));
            self.has_entry =
                cluster.entry_nodes(service).iter().chain(routing).any(|node| cluster.nodes[*node].is_up());

            // Another speaker probes the Service when a node goes or comes.
            let connected = cluster.nodes.iter().filter(|node| node.is_up()).count();
            if std::mem::replace(&mut self.connected_nodes, connected) != connected {
                self.reachable_wrong_since = None;
            }
        }
        if !limits_run(world, events) {
            self.announced_wrong_since = None;
            self.reachable_wrong_since = None;
            return None;
        }

        let failing = world.clients.failing[number];
        let conditions = &cluster.api.conditions[number];
        // Probes do not pass the router, so they cannot show that it prefers a dead node.
        let is_misrouted =
            || self.has_entry && cluster.entry_nodes(service).iter().all(|node| !cluster.nodes[*node].is_up());
        let is_unreachable = failing == 1.0 && !is_misrouted();
        let checks = [
            (&conditions.announced, !self.has_entry, &mut self.announced_wrong_since, ANNOUNCED_LIMIT),
            (&conditions.reachable, is_unreachable, &mut self.reachable_wrong_since, REACHABLE_LIMIT),
        ];
        for (condition, is_down, wrong_since, limit) in checks {
            let Some(Condition { type_, status, reason, .. }) = condition else { continue };
            // A router keeps the route of a session whose end it has missed.
            let has_stale_route = || {
                reason == "NoSession"
                    && events.fault.is_some_and(|fault| {
                        fault.injection.fault.is_absence()
                            && cluster.now < fault.from + cluster.router.longest_hold_time
                    })
            };
            let is_wrong =
                if status == "True" { is_down } else { status == "False" && failing == 0.0 && !has_stale_route() };
            if !is_wrong {
                *wrong_since = None;
            } else if *wrong_since.get_or_insert(cluster.now) + limit < cluster.now {
                let message = format!("{} has {type_}={status} ({reason}), which its clients contradict", service.name);
                return Some(Finding::new(Check::Status, message));
            }
        }
        None
    }
}

/// The limits need the API server and both leaders. The conditions say nothing about another load balancer's answers.
fn limits_run(world: &World, events: &Events) -> bool {
    let cluster = &world.cluster;
    let is_hidden = events.fault.is_some_and(|fault| match fault.injection.fault {
        Fault::Firewall(_) | Fault::Flush(_) => (fault.from..fault.from + limits::PROBING).contains(&cluster.now),
        Fault::OtherAnnouncer(_) => (fault.from..fault.until).contains(&cluster.now),
        Fault::PowerCut(_) | Fault::Shutdown(_) | Fault::Unplug(_) | Fault::Hang(_) => {
            let is_ready = fault.victim.is_some_and(|node| cluster.api.nodes[&node].unreachable_since.is_none());
            !cluster.layout.has_membership()
                && is_ready
                && (fault.from..fault.until + limits::RECONNECT).contains(&cluster.now)
        }
        Fault::SlowApi | Fault::FrozenApi | Fault::RouterRestart => false,
    });
    !is_hidden && world.has_control_plane()
}
