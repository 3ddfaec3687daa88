//! Checks docs/concepts/guarantees.md. The judge reads the models and the published status, and calls no decision.

mod cold_start;
pub(crate) mod comparison;
mod experience;
mod forecast;
pub(crate) mod healing;
mod inner_clients;
mod new_connections;
mod open_connections;
mod status;

use std::fmt;
use std::time::{Duration, Instant};

use steps::{Fault, Injection, Operation, Step, limits};

use crate::layout::{Profile, Protections};
use crate::model::clients::Connection;
use crate::model::node::{self, NodeId};
use crate::model::{Cluster, Service, TICK, router, trace};
use crate::world::World;
use experience::{Experience, Trouble};
use new_connections::Allowance;

/// A promise that a scenario has broken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The kind of promise.
    pub check: Check,
    /// What happened.
    pub message: String,
}

/// A kind of promise.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Check {
    /// New connections fail only within the limits of a fault.
    NewConnections,
    /// An open connection survives, or gets its reset in time.
    OpenConnections,
    /// The conditions of a Service agree with its clients.
    Status,
    /// No client loses more than `lbstack status` has predicted.
    Forecast,
    /// Everything works again after the repair, and every warning clears.
    Healing,
    /// No client does better without the protections.
    NoHarm,
    /// Nothing panics.
    Panic,
}

impl Finding {
    pub(crate) fn new(check: Check, message: String) -> Self {
        Self { check, message }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.check, self.message)
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct ScheduledFault {
    pub(crate) injection: Injection,
    pub(crate) victim: Option<NodeId>,
    pub(crate) from: Instant,
    pub(crate) until: Instant,
}

/// What a step does to the cluster.
#[derive(Debug, Clone, Copy)]
struct Events {
    profile: Profile,
    has_node_rules: bool,
    has_cilium: bool,
    outbids: bool,
    operation: Option<Operation>,
    drained_node: Option<NodeId>,
    stopped_node: Option<NodeId>,
    overloaded_node: Option<NodeId>,
    /// Whether the fault freezes the API server, or stops a server.
    stalls_control_plane: bool,
    /// Whether a frozen API server has kept a service proxy on an earlier pod of a `Local` Service. The probes of that
    /// Service then blame its node.
    has_misled_probes: bool,
    fault: Option<ScheduledFault>,
}

impl Events {
    /// The fault and its node, if nothing but a death happens in the step.
    fn plain_death(&self) -> Option<(ScheduledFault, NodeId)> {
        let fault = self.fault?;
        let is_death = fault.injection.fault.is_death();
        (is_death && self.operation.is_none()).then_some((fault, fault.victim?))
    }
}

/// The result of one step.
pub(crate) struct Outcome {
    pub(crate) finding: Option<Finding>,
    events: Option<Events>,
    operation_time: Duration,
    reboots_server: bool,
    began_with_reconnecting_speaker: bool,
    began_in_hold_down: bool,
    delayed_cold_start_ends: Option<Instant>,
    services: Vec<Service>,
    experiences: Vec<Experience>,
    connections: Vec<Connection>,
}

impl Outcome {
    /// Each list of nodes that the packets of the first Service have entered, such as `ab`.
    pub(crate) fn entry_nodes(&self) -> impl Iterator<Item = String> {
        self.experiences[0].entries.iter().map(|nodes| nodes.iter().copied().map(node::name).collect())
    }
}

pub(crate) struct Judge {
    pub(crate) faults: Vec<ScheduledFault>,
    trouble: Trouble,
    started_at: Instant,
    operation_time: Duration,
    began_with_reconnecting_speaker: bool,
    began_in_hold_down: bool,
    /// `None` if only the healing is checked.
    events: Option<Events>,
    finding: Option<Finding>,

    /// One entry for each Service.
    experiences: Vec<Experience>,
    allowances: Vec<Allowance>,
    conditions: Vec<status::Agreement>,
    traced: Vec<String>,
    prediction: Option<forecast::Prediction>,
}

impl Judge {
    pub(crate) fn for_cold_start(cluster: &Cluster) -> Self {
        let services = cluster.services.len();
        Self {
            faults: Vec::new(),
            trouble: Trouble::default(),
            started_at: cluster.now,
            operation_time: Duration::ZERO,
            began_with_reconnecting_speaker: false,
            began_in_hold_down: false,
            events: None,
            finding: None,
            experiences: vec![Experience::default(); services],
            allowances: vec![Allowance::new(cluster.now); services],
            conditions: vec![status::Agreement::default(); services],
            traced: vec![String::new(); services],
            prediction: None,
        }
    }

    pub(crate) fn for_step(cluster: &Cluster, step: &Step, places: &[NodeId], protections: Protections) -> Self {
        let node = |place: steps::Place| places[usize::from(place)];
        let schedule = |injection: &Injection| {
            let from = cluster.now + injection.delay;
            let length = if injection.fault == Fault::RouterRestart {
                router::RESTART_TIME
            } else {
                injection.length_on(cluster.layout.size)
            };
            ScheduledFault {
                injection: *injection,
                victim: injection.fault.victim().map(node),
                from,
                until: from + length,
            }
        };

        let mut judge = Self { faults: step.faults.iter().map(schedule).collect(), ..Self::for_cold_start(cluster) };
        let overloaded_node =
            if let Some(Operation::Overload(place)) = step.operation { Some(node(place)) } else { None };
        let drained_node = if let Some(Operation::Drain(place)) = step.operation { Some(node(place)) } else { None };
        judge.trouble = Trouble {
            nodes: judge.faults.iter().filter_map(|fault| fault.victim).chain(overloaded_node).collect(),
            reboots_server: step.stopped_node().is_some_and(|place| cluster.nodes[node(place)].is_server),
        };
        if step.has_guarantees() && protections == Protections::On {
            let stalls_control_plane = |fault: &ScheduledFault| {
                let is_server = fault.victim.is_some_and(|node| cluster.nodes[node].is_server);
                fault.injection.fault == Fault::FrozenApi || (is_server && fault.injection.fault.is_death())
            };
            judge.events = Some(Events {
                profile: cluster.layout.profile,
                has_node_rules: cluster.layout.has_node_rules(),
                has_cilium: cluster.layout.has_cilium(),
                outbids: cluster.layout.outbids,
                operation: step.operation,
                drained_node,
                stopped_node: step.stopped_node().map(node),
                overloaded_node,
                stalls_control_plane: judge.faults.iter().any(stalls_control_plane),
                has_misled_probes: false,
                fault: judge.faults.first().copied(),
            });
        }
        if let (Some(drained), [], Protections::On) = (drained_node, &step.faults[..], protections) {
            judge.prediction = Some(forecast::Prediction::of_drain(cluster, drained));
        }
        judge.note_exposure(cluster);
        // The step's open connections have entered these nodes, which may differ after the first tick.
        for (service, experience) in cluster.services.iter().zip(&mut judge.experiences) {
            let entry_nodes = cluster.entry_nodes(service);
            let is_cordoned = |node: &NodeId| cluster.api.nodes.get(node).is_some_and(|node| node.is_cordoned);
            experience.began_on_cordoned_node = entry_nodes.iter().any(is_cordoned);
            experience.entries.push(entry_nodes);
        }
        judge
    }

    /// When the last fault ends.
    pub(crate) fn repaired_at(&self) -> Instant {
        self.faults.iter().map(|fault| fault.until).fold(self.started_at, Instant::max)
    }

    pub(crate) fn handle_operation_end(&mut self, now: Instant) {
        self.operation_time = now - self.started_at;
    }

    /// Takes the state after a tick.
    pub(crate) fn observe(&mut self, world: &World, paths_have_changed: bool) {
        let cluster = &world.cluster;
        if cluster.now <= self.started_at + TICK {
            self.began_with_reconnecting_speaker = world.has_reconnecting_speaker();
            self.began_in_hold_down = world.has_node_in_hold_down();
        }
        if paths_have_changed && self.faults.first().is_some_and(|fault| cluster.now <= fault.from) {
            self.note_exposure(cluster);
        }

        if paths_have_changed && let Some(events) = &mut self.events {
            events.has_misled_probes |= misleads_probes(cluster, events);
        }

        if let (Some(events), None) = (&self.events, &self.finding) {
            self.prediction = self.prediction.take().or_else(|| forecast::Prediction::of_death(world, events));
            let exceeded = self.prediction.as_mut().and_then(|prediction| prediction.check(world));
            self.finding = exceeded.or_else(|| inner_clients::check(cluster, events));
            if let Some(finding) = &self.finding {
                trace!(cluster, "FINDING {finding}");
            }
        }

        for (number, &failing) in world.clients.failing.iter().enumerate() {
            self.experiences[number].add_tick(world, &cluster.services[number], failing, &self.trouble);
            if paths_have_changed {
                let entries = &mut self.experiences[number].entries;
                entries.push(cluster.entry_nodes(&cluster.services[number]));
                entries.dedup();
                let listed = cluster.api.endpoints(cluster.services[number].workload);
                self.experiences[number].listed_nodes.extend(listed.iter().map(|pod| pod.node));
            }
            if paths_have_changed
                && self
                    .faults
                    .first()
                    .is_some_and(|fault| (fault.from..=fault.until + limits::FAILOVER).contains(&cluster.now))
            {
                let serving =
                    cluster.api.endpoints(cluster.services[number].workload).iter().filter(|pod| pod.is_serving);
                self.experiences[number].serving_nodes.extend(serving.map(|pod| pod.node));
            }
            if cluster.is_traced {
                self.trace_clients(cluster, number, failing);
            }

            let (Some(events), None) = (&self.events, &self.finding) else { continue };
            let broken = self.allowances[number].check(world, number, events, paths_have_changed);
            self.finding = broken.or_else(|| self.conditions[number].check(world, number, events, paths_have_changed));
            if let Some(finding) = &self.finding {
                trace!(cluster, "FINDING {finding}");
            }
        }
    }

    /// `unhealed` is the reason why the step could not end.
    pub(crate) fn finish(&mut self, world: &World, unhealed: Option<Finding>) -> Outcome {
        let connections = world.clients.connections.clone();
        let check = |connection: &Connection| {
            open_connections::check(
                connection,
                &self.experiences[connection.service],
                self.events.as_ref()?,
                &world.cluster,
            )
        };
        Outcome {
            finding: self.finding.take().or(unhealed).or_else(|| connections.iter().find_map(check)),
            events: self.events,
            operation_time: self.operation_time,
            reboots_server: self.trouble.reboots_server,
            began_with_reconnecting_speaker: self.began_with_reconnecting_speaker,
            began_in_hold_down: self.began_in_hold_down,
            delayed_cold_start_ends: cold_start::delayed_end(&world.cluster),
            services: world.cluster.services.clone(),
            experiences: self.experiences.clone(),
            connections,
        }
    }

    fn note_exposure(&mut self, cluster: &Cluster) {
        for (service, experience) in cluster.services.iter().zip(&mut self.experiences) {
            let ready = cluster.api.endpoints(service.workload).iter().filter(|endpoint| endpoint.is_ready());

            experience.has_partner = cluster
                .services
                .iter()
                .any(|other| other.socket.ip() == service.socket.ip() && other.workload != service.workload);
            experience.exposure = [cluster.entry_nodes(service), ready.map(|endpoint| endpoint.node).collect()];
        }
    }

    fn trace_clients(&mut self, cluster: &Cluster, number: usize, failing: f64) {
        let service = &cluster.services[number];
        let nodes = String::from_iter(cluster.entry_nodes(service).into_iter().map(node::name));
        let line = format!("CLIENTS of {} enter [{nodes}], and {:.0} % fail", service.name, 100.0 * failing);
        if self.traced[number] != line {
            trace!(cluster, "{line}");
            self.traced[number] = line;
        }
    }
}

/// See [`Events::has_misled_probes`].
fn misleads_probes(cluster: &Cluster, events: &Events) -> bool {
    let Some(fault) = events.fault.filter(|fault| fault.injection.fault == Fault::FrozenApi) else { return false };
    if !(fault.from + limits::FAILOVER..fault.until).contains(&cluster.now) {
        return false;
    }

    let mut probed = cluster.services.iter().filter(|service| service.is_local && !service.is_udp);
    probed.any(|service| cluster.api.nodes.keys().any(|node| cluster.proxy_lags(*node, service)))
}
