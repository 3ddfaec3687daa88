//! Decides when the new connections to a Service may fail.
//!
//! Each way from a client to a pod is judged by itself, so a broken pod or a lagging service proxy covers only its own
//! share of the connections.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use steps::limits::{self, ABANDONED, CATCH_UP, FAILOVER, RECONNECT};
use steps::{Fault, Operation};

use super::tally::{Limit, Tally};
use super::{Check, Events, Excuse, Finding, Moment, ScheduledFault};
use crate::layout::Profile;
use crate::model::api::Reach;
use crate::model::clients::{is_served, syn};
use crate::model::node::{self, NodeId};
use crate::model::pod::{Endpoint, Pod, Workload};
use crate::model::{Cluster, Service};
use crate::world::World;

/// The watches of a speaker report no failure during a cut of this length.
const UNNOTICED_CUT: Duration = Duration::from_secs(8);
/// After a cut, a service proxy's watch waits for a retransmission: at most this long, and no longer than the cut.
const LONGEST_LAG: Duration = Duration::from_secs(20);

/// A way that new connections take. It ends early if no node announces, or if that node picks no pod.
#[derive(Debug, Clone, Copy)]
struct Way {
    entry: Option<NodeId>,
    pod: Option<SocketAddr>,
}

/// A listed pod that does not work, and that lbstack does not avoid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct BrokenPod {
    socket: SocketAddr,
    node: NodeId,
    /// `None` if only the node rule could avoid it, and the cluster has none.
    excuse: Option<Excuse>,
}

/// A fault's limit, and the times at which it starts and ends. A repair can end it early.
struct Deadline {
    limit: Option<Limit>,
    from: Instant,
    end: Instant,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Allowance {
    /// These follow the paths.
    failing_ways: Vec<Way>,
    broken_pods: Vec<BrokenPod>,
    has_no_pod: bool,
    has_only_unknown_pods: bool,
    /// The fewest nodes that could have served the Service in this step.
    possible_nodes: Option<usize>,

    /// The guarantees promise nothing until then: the Service has had no pod, or a commit has reset its last route.
    unpromised_until: Option<Instant>,
    without_pod_at: Option<Instant>,
    broken_until: BTreeMap<BrokenPod, Instant>,
    /// The excuses that cover all ways.
    excused_until: BTreeMap<Excuse, Instant>,
    /// The excuses that cover the ways through one node.
    lags_until: BTreeMap<(NodeId, Excuse), Instant>,
    /// When the Service's pods last failed the probes, and when the faulty node last got none.
    probes_failed_at: Option<Instant>,
    unprobed_at: Option<Instant>,
}

impl Allowance {
    pub(super) fn check(&mut self, number: usize, moment: Moment<'_>, tally: &mut Tally) -> Option<Finding> {
        let Moment { world, events, paths_have_changed } = moment;
        let cluster = &world.cluster;
        let service = &cluster.services[number];
        let failing = world.clients.failing[number];
        if paths_have_changed {
            self.failing_ways = if failing > 0.0 { failing_ways(cluster, service) } else { Vec::new() };
            self.follow_pods(world, service, events);
        }
        self.extend_times(cluster, service, events);

        if failing == 0.0 {
            return None;
        }
        if Some(cluster.now) <= self.unpromised_until {
            if let Some(outage) = self.without_pod_at.map(|time| cluster.now - time).filter(|time| *time <= FAILOVER) {
                tally.measure(("a Service gets a working pod again", FAILOVER), outage);
            }
            return None;
        }

        for way in self.failing_ways.clone() {
            if !self.accepts(way, service, moment, tally) {
                let message = format!("{:.0} % of those to {} fail", 100.0 * failing, service.name);
                return Some(Finding::new(Check::NewConnections, message));
            }
        }
        None
    }

    fn follow_pods(&mut self, world: &World, service: &Service, events: &Events) {
        let cluster = &world.cluster;
        let nodes = possible_nodes(cluster, service);
        self.possible_nodes = Some(self.possible_nodes.map_or(nodes, |fewest| fewest.min(nodes)));
        self.broken_pods = broken_pods(world, service, events);

        let listed = cluster.api.endpoints(service.workload).iter().filter(|endpoint| endpoint.is_serving);
        let has_ready = listed.clone().any(Endpoint::is_ready);
        let used = listed.filter(|endpoint| endpoint.is_ready() || !has_ready);
        let working = Vec::from_iter(used.filter(|endpoint| works(cluster, service, endpoint)));

        // No API server works without a majority of etcd.
        let lacks_quorum = service.workload == Workload::ApiServer && cluster.api_on_segment() == Reach::Unreachable;
        self.has_no_pod = working.is_empty() || lacks_quorum;
        self.has_only_unknown_pods = !self.has_no_pod
            && service.is_local
            && working.iter().all(|pod| Some(pod.node) == events.victim() && cluster.proxy_lags(pod.node, service));
    }

    /// Starts the times again whose cause still lasts.
    fn extend_times(&mut self, cluster: &Cluster, service: &Service, events: &Events) {
        let now = cluster.now;
        if self.has_no_pod {
            self.without_pod_at = Some(now);
            self.unpromised_until = self.unpromised_until.max(Some(now + FAILOVER));
            self.excused_until.insert(Excuse::SlowCatchUp, now + CATCH_UP);
        }
        if self.has_only_unknown_pods {
            self.excused_until.insert(Excuse::ProxyMissesNewPod, now + CATCH_UP);
        }
        for pod in &self.broken_pods {
            self.broken_until.insert(*pod, now + CATCH_UP);
        }

        if self.has_no_pod || self.broken_pods.iter().any(|pod| pod.excuse.is_some()) {
            self.probes_failed_at = Some(now);
        }
        if let Some(victim) = events.victim() {
            if !is_probed(cluster, service, victim) {
                self.unprobed_at = Some(now);
            }
            if cluster.nodes[victim].hides_flush() {
                self.excused_until.insert(Excuse::HiddenFlush, now + self.take_out_time());
            }
        }
        self.follow_commit(cluster, service, events);
    }

    /// Only the guard holds a mistake back. A staged rollout needs a second session that has the correct settings.
    fn follow_commit(&mut self, cluster: &Cluster, service: &Service, events: &Events) {
        let is_mistake = match events.operation {
            Some(Operation::Mistake(_)) => true,
            Some(Operation::Commit(_)) => false,
            _ => return,
        };
        let api = &cluster.api;
        let is_active = api.is_stack_approved && !api.is_stack_pending;
        if is_active && api.turns.nodes.is_empty() && api.turns.configuration == api.configuration.number {
            return;
        }

        let is_unguarded = is_mistake && events.profile == Profile::None;
        let resets_last_route = service.is_routed && self.possible_nodes() < 2;
        if is_unguarded || resets_last_route {
            self.unpromised_until = Some(cluster.now + RECONNECT);
        }
    }

    /// Whether a way may fail now.
    fn accepts(&mut self, way: Way, service: &Service, moment: Moment<'_>, tally: &mut Tally) -> bool {
        let Moment { world: World { cluster, .. }, events, .. } = moment;
        let now = cluster.now;
        let mut excuses = Vec::new();
        for (pod, end) in &self.broken_until {
            let leads_to_pod = way.pod == Some(pod.socket) || (service.is_local && way.entry == Some(pod.node));
            if leads_to_pod && now <= *end {
                let Some(excuse) = pod.excuse else { return true };
                excuses.push(excuse);
            }
        }

        if let Some(entry) = way.entry {
            for excuse in lags(entry, way.pod, cluster, service, events) {
                self.lags_until.insert((entry, excuse), now + FAILOVER);
            }
            let lagging = self.lags_until.iter().filter(|((node, _), end)| *node == entry && now <= **end);
            excuses.extend(lagging.map(|((_, excuse), _)| *excuse));
        }
        excuses.extend(self.excused_until.iter().filter(|(_, end)| now <= **end).map(|(excuse, _)| *excuse));

        if let Some(fault) = events.fault.filter(|fault| fault.from <= now) {
            let deadline = deadline(cluster, service, events, fault);
            if now <= deadline.end {
                if let Some(limit) = deadline.limit
                    && excuses.is_empty()
                {
                    tally.measure(limit, now.saturating_duration_since(deadline.from));
                }
                return true;
            }
            excuses.extend(self.longer_limits(cluster, service, fault));
        }
        tally.spare(excuses)
    }

    /// The excuses that lengthen a fault's limit until now.
    fn longer_limits(&self, cluster: &Cluster, service: &Service, fault: ScheduledFault) -> Vec<Excuse> {
        let now = cluster.now;
        let kind = fault.injection.fault;
        if kind.is_death() && service.is_routed {
            let keeps_dead_route = !cluster.layout.has_bfd && has_cordon(cluster);
            return Excuse::those_that_hold([(
                Excuse::DeadRouteBeatsDrained,
                keeps_dead_route && now <= hold_time(cluster, fault).end,
            )]);
        }

        if kind.stops_forwarding() && now <= fault.until {
            let hides_fault = matches!(kind, Fault::Firewall(_)) && uses_host_network(cluster, service);
            let time = if hides_fault { limits::take_out(2) } else { self.take_out_time() };
            let restarts_limit = |at: Option<Instant>| at.is_some_and(|at| fault.from < at && now <= at + time);
            return Excuse::those_that_hold([
                (Excuse::UnprobedUdp, service.is_udp),
                (Excuse::HostNetworkOnTwoNodes, hides_fault && self.possible_nodes() < 2),
                (Excuse::HostNetworkAnswers, hides_fault && now <= fault.from + time),
                (Excuse::TwoAnnouncers, now <= fault.from + self.take_out_time()),
                (Excuse::FirewallWithoutPod, restarts_limit(self.probes_failed_at)),
                (Excuse::FirewallUnprobed, restarts_limit(self.unprobed_at)),
            ]);
        }
        Vec::new()
    }

    fn possible_nodes(&self) -> usize {
        self.possible_nodes.unwrap_or(usize::MAX)
    }

    /// The faulty node is not among the possible ones.
    fn take_out_time(&self) -> Duration {
        limits::take_out(self.possible_nodes().saturating_add(1))
    }
}

/// The excuses of a way that fails because the service proxy of its first node has missed a change.
fn lags(entry: NodeId, pod: Option<SocketAddr>, cluster: &Cluster, service: &Service, events: &Events) -> Vec<Excuse> {
    let now = cluster.now;
    let Some(fault) = events.fault.filter(|fault| fault.from <= now) else { return Vec::new() };
    let listed = cluster.api.endpoints(service.workload);
    let is_current = |pod: SocketAddr| listed.iter().any(|known| known.address == pod.ip() && known.is_ready());
    if !cluster.proxy_lags(entry, service) || pod.is_some_and(is_current) {
        return Vec::new();
    }

    // Only the node rule helps the other nodes while they have no API server.
    let kind = fault.injection.fault;
    let has_lost_server = fault.victim.is_some_and(|victim| victim != entry && cluster.nodes[victim].is_server);
    let unprotected_from = if events.has_node_rules { fault.until } else { fault.from };
    let api_returns_at = if kind.ends_with_boot() { fault.until + node::API_SERVER_START } else { fault.until };
    let is_unprotected = (unprotected_from..=api_returns_at + CATCH_UP).contains(&now);
    let is_api_server_late = matches!(kind, Fault::SlowApi | Fault::FrozenApi) && now <= fault.until + CATCH_UP;

    let catches_up_at = fault.until + fault.injection.length.min(LONGEST_LAG) + FAILOVER;
    let has_returned = kind.is_absence() && fault.victim == Some(entry) && (fault.until..=catches_up_at).contains(&now);
    let follows_pods = !service.is_routed && events.profile != Profile::None;

    Excuse::those_that_hold([
        (Excuse::LagAfterServersDeath, has_lost_server && is_unprotected),
        (Excuse::LagOfApiServer, is_api_server_late),
        (Excuse::LagAfterShortCut, has_returned && fault.injection.length <= UNNOTICED_CUT),
        (Excuse::LagWithoutHeartbeats, has_returned && !cluster.layout.has_membership()),
        (Excuse::LagOnTwoNodes, has_returned && cluster.layout.size.nodes == 2),
        (Excuse::LagWithAllPods, has_returned && follows_pods && listed.iter().all(|pod| pod.node == entry)),
    ])
}

/// The limit that the tables of the guarantees give a fault.
fn deadline(cluster: &Cluster, service: &Service, events: &Events, fault: ScheduledFault) -> Deadline {
    let layout = &cluster.layout;
    let after = |from: Instant, name, length| Deadline { limit: Some((name, length)), from, end: from + length };
    let unlimited = |end| Deadline { limit: None, from: fault.from, end };

    match fault.injection.fault {
        kind if kind.is_death() && !layout.has_membership() && has_cordon(cluster) => {
            let place = fault.victim.filter(|victim| cluster.nodes[*victim].is_server);
            if place.is_some() && layout.size.servers == 1 {
                return unlimited(fault.until + RECONNECT);
            }
            let length = if place.is_some() { limits::SERVER_NOT_READY } else { limits::NOT_READY };
            after(fault.from, "a node dies beside a drained one, no heartbeats", length).or_at(fault.until + RECONNECT)
        }
        kind if kind.is_death() && service.is_routed && !layout.has_bfd && !layout.outbids => hold_time(cluster, fault),
        Fault::PowerCut(_) | Fault::Shutdown(_) | Fault::Unplug(_) | Fault::Hang(_) => {
            after(fault.from, "a node dies", FAILOVER)
        }
        Fault::Firewall(_) | Fault::Flush(_) => {
            let has_other_operator = cluster.pods_of(Workload::Operator).any(|pod| Some(pod.node) != fault.victim);
            if events.profile == Profile::None || !has_other_operator {
                return unlimited(fault.until);
            }
            after(fault.from, "a node does not forward", limits::take_out(layout.size.nodes.into())).or_at(fault.until)
        }
        Fault::OtherAnnouncer(_) if !service.is_routed => after(fault.until, "another load balancer stops", ABANDONED),
        Fault::RouterRestart if service.is_routed => after(fault.until, "the router is back", RECONNECT),
        Fault::OtherAnnouncer(_) | Fault::RouterRestart | Fault::SlowApi | Fault::FrozenApi => unlimited(fault.from),
    }
}

/// The router keeps a dead node's routes until the hold time ends, or until that node has a new session.
fn hold_time(cluster: &Cluster, fault: ScheduledFault) -> Deadline {
    let length = cluster.router.longest_hold_time + FAILOVER;
    // Commits set many different hold times, which would fill the table of limits.
    let limit = (length < RECONNECT).then_some(("a node dies, BGP without BFD", length));
    Deadline { limit, from: fault.from, end: fault.from + length }.or_at(fault.until + RECONNECT)
}

impl Deadline {
    fn or_at(self, earlier_end: Instant) -> Self {
        Self { end: self.end.min(earlier_end), ..self }
    }
}

fn has_cordon(cluster: &Cluster) -> bool {
    cluster.api.nodes.values().any(|node| node.is_cordoned)
}

fn failing_ways(cluster: &Cluster, service: &Service) -> Vec<Way> {
    let entries = cluster.entry_nodes(service);
    if entries.is_empty() {
        return vec![Way { entry: None, pod: None }];
    }

    let mut ways = Vec::new();
    for entry in entries {
        let is_connected = cluster.nodes[entry].is_connected();
        let pods = cluster.pick_pods(entry, &mut syn(service)).filter(|_| is_connected).unwrap_or_default();
        for (position, fate) in cluster.translate(entry, syn(service)).iter().enumerate() {
            if !is_served(cluster, fate) {
                ways.push(Way { entry: Some(entry), pod: pods.get(position).copied() });
            }
        }
    }
    ways
}

fn broken_pods(world: &World, service: &Service, events: &Events) -> Vec<BrokenPod> {
    let cluster = &world.cluster;
    let mut broken = Vec::new();
    for endpoint in cluster.api.endpoints(service.workload) {
        if !endpoint.is_serving || works(cluster, service, endpoint) {
            continue;
        }
        let socket = (endpoint.address, service.workload.target_port()).into();
        let with_excuse = |excuse| BrokenPod { socket, node: endpoint.node, excuse };

        let has_booted = events.fault.is_some_and(|fault| cluster.nodes[endpoint.node].booted_at > Some(fault.from));
        if Some(endpoint.node) == events.victim() && (!service.is_local || has_booted) && !events.has_node_rules {
            broken.push(with_excuse(None));
        }

        let pod = cluster.pods.get(&endpoint.pod);
        let has_exited_unseen = pod.is_none_or(|pod| pod.is_deleted)
            && service.workload != Workload::ApiServer
            && (!endpoint.is_terminating || !world.has_controller_manager());
        let excuses = Excuse::those_that_hold([
            (Excuse::OverloadedPod, pod.is_some_and(Pod::is_overloaded)),
            (Excuse::UnseenExit, has_exited_unseen),
        ]);
        broken.extend(excuses.into_iter().map(Some).map(with_excuse));
    }
    broken
}

/// Whether some node could pass a client to this pod.
fn works(cluster: &Cluster, service: &Service, endpoint: &Endpoint) -> bool {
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
