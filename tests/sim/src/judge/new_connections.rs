//! Decides when the new connections to a Service may fail. Each rule is one of docs/reference/guarantees.md.

use std::time::{Duration, Instant};

use steps::limits::{self, ABANDONED, CATCH_UP, FAILOVER, RECONNECT};
use steps::{Fault, Operation};

use super::experience::awaits_boot;
use super::{Check, Events, Finding, ScheduledFault};
use crate::layout::Profile;
use crate::model::api::Reach;
use crate::model::node::{self, NodeId};
use crate::model::pod::{APPLICATION, Endpoint, Pod, Workload};
use crate::model::{Cluster, Service};
use crate::world::World;

/// The watches of a speaker report no failure during a cut of this length.
const UNNOTICED_CUT: Duration = Duration::from_secs(8);
/// A starting speaker that has heard a member waits 2 s for its join ack.
const FAILOVER_DURING_JOIN: Duration = Duration::from_secs(3);
/// A speaker waits this long for a kubelet's response before it counts the node as hung.
const HANG_PROOF: Duration = Duration::from_secs(1);
/// A speaker reads the records of the other members within this time, and also notices a death within it.
pub(super) const JOIN: Duration = Duration::from_millis(500);
/// A layer-2 address waits this long for a silent node that has all of its pods.
const OWNER_WAIT: Duration = Duration::from_secs(15);
/// The longest backoff of a BGP session.
const SESSION_RETRY: Duration = Duration::from_secs(30);

#[derive(Debug, Clone)]
pub(super) struct Allowance {
    may_fail_until: Instant,
    /// Whether the Service's pods leave lbstack no way to serve all clients.
    lacks_pods: bool,
    /// The fewest nodes that could have served the Service in this step.
    possible_nodes: usize,
    /// Since when the Service has had pods that can answer a probe through the faulty node.
    probed_since: Instant,
    entry_nodes: Vec<NodeId>,
}

impl Allowance {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            may_fail_until: now,
            lacks_pods: false,
            possible_nodes: usize::MAX,
            probed_since: now,
            entry_nodes: Vec::new(),
        }
    }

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
            self.lacks_pods = lacks_pods(world, service, events);
            self.possible_nodes = self.possible_nodes.min(possible_nodes(cluster, service));
            self.follow_entry_nodes(cluster, service, events);
        }

        if self.lacks_pods {
            self.allow_until(cluster.now + CATCH_UP);
        }
        let victim = events.fault.and_then(|fault| fault.victim);
        if self.lacks_pods || victim.is_some_and(|node| !is_probed(cluster, service, node)) {
            self.probed_since = cluster.now;
        }
        if let Some(time) = self.recovery_from_commit(cluster, service, events) {
            self.allow_until(cluster.now + time);
        }

        if victim.is_some_and(|node| cluster.nodes[node].hides_flush()) {
            self.allow_until(cluster.now + limits::take_out(self.possible_nodes + 1));
        }

        let failing = world.clients.failing[number];
        if failing == 0.0 || cluster.now <= self.may_fail_until {
            return None;
        }
        // A pod can exit just after its replacement became ready, and before any kube-proxy has synced.
        if !service.is_local && self.entry_nodes.iter().any(|node| cluster.proxy_syncs(*node, service)) {
            return None;
        }
        if self.proxy_may_lag(cluster, service, events) || self.speaker_may_lag(cluster, service, events) {
            self.allow_until(cluster.now + FAILOVER);
            return None;
        }
        if let Some(fault) = events.fault
            && (fault.from..=self.end_of_outage(world, service, events, fault)).contains(&cluster.now)
        {
            return None;
        }
        Some(Finding::new(Check::NewConnections, format!("{:.0} % of those to {} fail", 100.0 * failing, service.name)))
    }

    /// A node that boots while another is dead must first learn of that death. On two nodes, it can also miss the other
    /// node's speaker while that is being replaced.
    fn follow_entry_nodes(&mut self, cluster: &Cluster, service: &Service, events: &Events) {
        let earlier = std::mem::replace(&mut self.entry_nodes, cluster.entry_nodes(service));
        let has_joined =
            |node: &NodeId| !earlier.contains(node) && cluster.nodes[*node].booted_at >= Some(cluster.step_began);
        let victim = events.fault.and_then(|fault| fault.victim);
        let has_dead_node = victim.is_some_and(|node| !cluster.nodes[node].is_up());
        let may_miss_speaker =
            cluster.layout.size.nodes == 2 && events.operation.is_some_and(Operation::replaces_speakers);
        if (has_dead_node || may_miss_speaker) && self.entry_nodes.iter().any(has_joined) {
            self.allow_until(cluster.now + FAILOVER);
        }
    }

    fn allow_until(&mut self, time: Instant) {
        self.may_fail_until = self.may_fail_until.max(time);
    }

    /// Whether clients enter a node whose kube-proxy has missed a change, and lbstack cannot know that or has no choice.
    fn proxy_may_lag(&self, cluster: &Cluster, service: &Service, events: &Events) -> bool {
        let Some(fault) = events.fault.filter(|fault| fault.from <= cluster.now) else { return false };
        let mut lagging = cluster.entry_nodes(service).into_iter().filter(|node| cluster.proxy_lags(*node, service));
        // The other nodes may have lost their API server with the victim. Only the node rule helps them meanwhile.
        let unprotected_from = if events.has_node_rules { fault.until } else { fault.from };
        let has_booted = fault.injection.fault.ends_with_boot();
        let api_returns_at = if has_booted { fault.until + node::API_SERVER_START } else { fault.until };
        if fault.victim.is_some_and(|node| cluster.nodes[node].is_server)
            && (unprotected_from..=api_returns_at + CATCH_UP).contains(&cluster.now)
            && lagging.clone().any(|node| Some(node) != fault.victim)
        {
            return true;
        }

        // The operation may shut the only server down before the service proxies have heard of a change.
        let stops_only_server =
            events.stopped_node.is_some_and(|node| cluster.nodes[node].is_server) && cluster.layout.size.servers == 1;
        if stops_only_server && lagging.clone().any(|node| !cluster.proxy_syncs(node, service)) {
            return true;
        }

        // A kube-proxy reports itself healthy before its first sync, which needs the API server.
        let has_no_rules =
            |node: NodeId| cluster.nodes[node].proxy.as_ref().is_some_and(|proxy| proxy.programmed.is_none());
        if fault.victim.is_some_and(|node| cluster.nodes[node].is_server)
            && cluster.api_on_segment() != Reach::Answers
            && lagging.clone().any(has_no_rules)
        {
            return true;
        }

        match fault.injection.fault {
            Fault::SlowApi | Fault::FrozenApi => lagging.next().is_some() && cluster.now <= fault.until + CATCH_UP,
            Fault::Unplug(_) | Fault::Hang(_) if fault.until <= cluster.now => {
                let is_unnoticed = fault.injection.length <= UNNOTICED_CUT
                    || matches!(fault.injection.fault, Fault::Hang(_))
                    || !cluster.layout.has_membership()
                    || cluster.layout.size.nodes == 2
                    || events.operation.is_some_and(Operation::replaces_speakers);
                let are_others_drained =
                    cluster.api.nodes.iter().all(|(node, object)| Some(*node) == fault.victim || object.is_cordoned);
                let has_all_pods = !service.is_routed
                    && events.profile != Profile::None
                    && cluster.api.endpoints(service.workload).iter().all(|pod| Some(pod.node) == fault.victim);
                let is_last_resort = self.possible_nodes == 0 || are_others_drained || has_all_pods;

                // A drained node leaves the route to the returned one, whose speaker may have missed the same change.
                let awaits_victim = are_others_drained
                    && self.entry_nodes.is_empty()
                    && fault.victim.is_some_and(|node| cluster.proxy_lags(node, service));
                awaits_victim || ((is_unnoticed || is_last_resort) && lagging.any(|node| Some(node) == fault.victim))
            }
            Fault::PowerCut(_)
            | Fault::Shutdown(_)
            | Fault::Unplug(_)
            | Fault::Hang(_)
            | Fault::Firewall(_)
            | Fault::Flush(_)
            | Fault::OtherAnnouncer(_)
            | Fault::RouterRestart => false,
        }
    }

    /// Whether clients enter a node that has lost its pod while it was cut off, and the only server has rebooted since.
    /// The node's service proxy may then learn of that loss before its speaker does.
    fn speaker_may_lag(&self, cluster: &Cluster, service: &Service, events: &Events) -> bool {
        let Some(fault) = events.fault.filter(|fault| fault.injection.fault.is_absence()) else { return false };
        let Some(victim) = fault.victim.filter(|node| self.entry_nodes.contains(node)) else { return false };
        let Some(server) = events.stopped_node.map(|node| &cluster.nodes[node]) else { return false };

        let is_only_server = server.is_server && cluster.layout.size.servers == 1;
        let has_just_returned = server.booted_at.is_some_and(|booted_at| {
            fault.from < booted_at && (booted_at..=booted_at + node::API_SERVER_START + CATCH_UP).contains(&cluster.now)
        });
        is_only_server && has_just_returned && !can_serve(cluster, service, victim)
    }

    /// If a commit may cut the clients off now: for how long after its end it may still do so.
    fn recovery_from_commit(&self, cluster: &Cluster, service: &Service, events: &Events) -> Option<Duration> {
        let is_mistake = match events.operation {
            Some(Operation::Mistake(_)) => true,
            Some(Operation::Commit(_)) => false,
            _ => return None,
        };

        // Only the guard holds a mistake back. A staged rollout needs a second session that has the correct settings.
        let is_unguarded = is_mistake && events.profile == Profile::None;
        let loses_sessions =
            is_mistake && events.fault.is_some_and(|fault| fault.injection.fault == Fault::RouterRestart);
        let resets_last_route = service.is_routed && (self.possible_nodes < 2 || loses_sessions);

        let api = &cluster.api;
        let is_active = api.is_stack_approved && !api.is_stack_pending;
        let is_applied = is_active && api.turns.nodes.is_empty() && api.turns.configuration == api.configuration.number;
        ((is_unguarded || resets_last_route) && !is_applied).then_some(RECONNECT)
    }

    /// The limit of a fault.
    fn end_of_outage(&self, world: &World, service: &Service, events: &Events, fault: ScheduledFault) -> Instant {
        let cluster = &world.cluster;
        let layout = &cluster.layout;
        let has_cordon = cluster.api.nodes.values().any(|node| node.is_cordoned);
        let has_other_operator = cluster.pods_of(Workload::Operator).any(|pod| Some(pod.node) != fault.victim);
        let replaces_speakers = events.operation.is_some_and(Operation::replaces_speakers);
        let outbids = layout.outbids && !has_cordon && !(replaces_speakers && has_missed_member(cluster, fault));
        match fault.injection.fault {
            kind if kind.is_death() && service.is_routed && self.possible_nodes == 0 => {
                fault.until + SESSION_RETRY + CATCH_UP
            }
            kind if kind.is_death() && !layout.has_membership() && has_cordon => fault.until + RECONNECT,
            kind if kind.is_death() && service.is_routed && !layout.has_bfd && !outbids => {
                // The model has no state file, so a speaker that starts needs the API server.
                let returns_at = fault.until.max(server_returns_at(cluster, events).unwrap_or(fault.until));
                (fault.from + cluster.router.longest_hold_time + FAILOVER).min(returns_at + RECONNECT)
            }
            kind if kind.is_death() && self.entry_nodes.is_empty() && awaits_boot(cluster, service) => {
                fault.from + OWNER_WAIT + FAILOVER
            }
            Fault::Hang(_) if layout.size.nodes == 2 && replaces_speakers => {
                fault.from + FAILOVER_DURING_JOIN + HANG_PROOF
            }
            kind if kind.is_death() && layout.size.nodes == 2 && replaces_speakers => fault.from + FAILOVER_DURING_JOIN,
            Fault::PowerCut(_) | Fault::Shutdown(_) | Fault::Unplug(_) | Fault::Hang(_) => fault.from + FAILOVER,
            // Only the probes of TCP ports can find these.
            Fault::Firewall(_) | Fault::Flush(_) if service.is_udp => fault.until,
            Fault::Firewall(_) if self.possible_nodes < 2 && uses_host_network(cluster, service) => fault.until,
            Fault::Firewall(_) | Fault::Flush(_) if events.profile == Profile::None || !has_other_operator => {
                fault.until
            }
            Fault::Firewall(_) if uses_host_network(cluster, service) => {
                fault.until.min(fault.from.max(self.probed_since) + limits::take_out(2))
            }
            Fault::Firewall(_) | Fault::Flush(_) => {
                fault.until.min(fault.from.max(self.probed_since) + limits::take_out(self.possible_nodes + 1))
            }
            Fault::OtherAnnouncer(_) if !service.is_routed => fault.until + ABANDONED,
            Fault::RouterRestart if service.is_routed && cluster.router.has_flapped => fault.until + SESSION_RETRY,
            Fault::RouterRestart if service.is_routed => fault.until + RECONNECT,
            // A drained node takes the API server's address if its server recovers first, and may stop just then.
            Fault::FrozenApi if service.workload == Workload::ApiServer && events.stopped_node.is_some() => {
                fault.until + FAILOVER
            }
            // No server answers a request, so it makes no difference whether the owner's server accepts the connection.
            Fault::FrozenApi if service.workload == Workload::ApiServer => fault.until,
            Fault::OtherAnnouncer(_) | Fault::RouterRestart | Fault::SlowApi | Fault::FrozenApi => fault.from,
        }
    }
}

/// When the API server of the node that the operation reboots answers again, once that node has booted.
fn server_returns_at(cluster: &Cluster, events: &Events) -> Option<Instant> {
    let server = events.stopped_node.map(|node| &cluster.nodes[node]).filter(|node| node.is_server)?;
    Some(server.booted_at? + node::API_SERVER_START)
}

/// Whether one of two nodes has died just as the other's speaker started, so that the two speakers have never met.
fn has_missed_member(cluster: &Cluster, fault: ScheduledFault) -> bool {
    let survivors = cluster.pods_of(Workload::Speaker).filter(|pod| Some(pod.node) != fault.victim);
    let mut starts = survivors.filter_map(|pod| Some(pod.container.as_ref()?.starts_at));
    cluster.layout.size.nodes == 2 && starts.any(|start| (fault.from - JOIN..=fault.from + JOIN).contains(&start))
}

/// Whether no listed pod works, or Kubernetes lists one that does not and that lbstack does not promise to avoid.
fn lacks_pods(world: &World, service: &Service, events: &Events) -> bool {
    let cluster = &world.cluster;

    // No API server works without a majority of etcd.
    if service.workload == Workload::ApiServer && cluster.api_on_segment() == Reach::Unreachable {
        return true;
    }

    let listed = cluster.api.endpoints(service.workload).iter().filter(|endpoint| endpoint.is_serving);
    let has_ready = listed.clone().any(Endpoint::is_ready);
    let mut used = listed.clone().filter(|endpoint| endpoint.is_ready() || !has_ready);
    let victim = events.fault.and_then(|fault| fault.victim);
    // The kube-proxy of a node that was cut off learns late of a new pod, which no other node can serve.
    let is_unknown_to_proxy = |endpoint: &Endpoint| {
        service.is_local && Some(endpoint.node) == victim && cluster.proxy_lags(endpoint.node, service)
    };
    if !used.any(|endpoint| works(cluster, service, endpoint) && !is_unknown_to_proxy(endpoint)) {
        return true;
    }

    listed.filter(|endpoint| !works(cluster, service, endpoint)).any(|endpoint| {
        let pod = cluster.pods.get(&endpoint.pod);
        let is_overloaded = pod.is_some_and(Pod::is_overloaded);
        let has_exited_unseen = pod.is_none_or(|pod| pod.is_deleted)
            && service.workload != Workload::ApiServer
            && (!endpoint.is_terminating || !world.has_controller_manager());
        let has_booted = events.fault.is_some_and(|fault| cluster.nodes[endpoint.node].booted_at > Some(fault.from));
        let needs_node_rule =
            Some(endpoint.node) == victim && (!service.is_local || has_booted) && !events.has_node_rules;
        let has_missed_death =
            |node: &NodeId| Some(*node) != victim && cluster.nodes[*node].booted_at >= Some(cluster.step_began);
        let has_missed_speaker = events.fault.is_some_and(|fault| has_missed_member(cluster, fault));
        let is_unknown_death = has_booted
            && !service.is_local
            && (has_missed_speaker || cluster.entry_nodes(service).iter().any(has_missed_death));
        // A speaker recognizes the pods from before its boot by their TCP ports, unless their Service's probes fail.
        let fails_probes = events.overloaded_node.is_some() && service.workload == APPLICATION;
        let is_unchecked = has_booted && (service.is_udp || fails_probes);
        is_unchecked || is_overloaded || has_exited_unseen || needs_node_rule || is_unknown_death
    })
}

/// Whether some node could pass a client to this pod.
pub(super) fn works(cluster: &Cluster, service: &Service, endpoint: &Endpoint) -> bool {
    let node = &cluster.nodes[endpoint.node];
    let listener = cluster.listener((endpoint.address, service.workload.target_port()).into());
    let is_overloaded = cluster.pods.get(&endpoint.pod).is_some_and(Pod::is_overloaded);
    let is_cut_off = !node.is_up() || (node.drops_forwarded && node::with_address(endpoint.address).is_none());
    let needs_own_node = service.is_local || cluster.api.nodes.len() == 1;
    listener.is_some() && !is_overloaded && !is_cut_off && (!needs_own_node || translates(cluster, endpoint.node))
}

fn uses_host_network(cluster: &Cluster, service: &Service) -> bool {
    cluster.api.endpoints(service.workload).iter().any(|pod| node::with_address(pod.address).is_some())
}

fn translates(cluster: &Cluster, node: NodeId) -> bool {
    let node = &cluster.nodes[node];
    node.is_up()
        && !node.is_flushed
        && !node.is_shutting_down
        && node.proxy.as_ref().is_some_and(|proxy| proxy.programmed.is_some())
}

/// The number of nodes through which the Service works.
fn possible_nodes(cluster: &Cluster, service: &Service) -> usize {
    let forwarding =
        cluster.api.nodes.keys().filter(|node| translates(cluster, **node) && !cluster.nodes[**node].drops_forwarded);
    forwarding.filter(|node| can_serve(cluster, service, **node)).count()
}

/// Whether the Service's traffic policy admits the node.
pub(super) fn can_serve(cluster: &Cluster, service: &Service, node: NodeId) -> bool {
    !service.is_local || cluster.api.endpoints(service.workload).iter().any(|pod| pod.node == node && pod.is_ready())
}

/// A drained node gets probes only for the sake of its own pods.
fn is_probed(cluster: &Cluster, service: &Service, node: NodeId) -> bool {
    let has_pod = cluster.api.endpoints(service.workload).iter().any(|pod| pod.node == node && pod.is_ready());
    has_pod || (!service.is_local && !cluster.api.nodes[&node].is_cordoned)
}
