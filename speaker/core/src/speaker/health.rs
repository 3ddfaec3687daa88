//! Schedules the requests to health ports, and drives [`Fitness`] and [`Arrivals`] with the answers.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use super::knowledge::Observed;
use crate::eligibility::{Arrivals, Health, HealthCheck};
use crate::fitness::{AgentPorts, Assessment, Check, Fitness, ListedPods, Signals, Start};
use crate::node_rules::DataPath;
use crate::view::{Boot, KubeProxy, MemberRecord};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The most ports of Services that are asked at once. Further new endpoints wait for a place, or for their timer.
const MAX_SERVICE_PORTS: usize = 64;

/// A request to health ports.
#[derive(Debug)]
pub enum Request {
    /// Ask this node's service proxy once, and answer with [`Answer::OwnNode`].
    OwnNode {
        /// While this node waits for Cilium: the nodes whose agents to compare its own with.
        compared_nodes: Option<Vec<IpAddr>>,
        /// After a boot: the pods to connect to.
        pods: Option<ListedPods>,
    },
    /// Repeat these checks, and end all others. Answer each with [`Answer::ServicePort`].
    ServicePorts(Vec<HealthCheck>),
}

/// The answer to a [`Request`].
#[derive(Debug)]
pub enum Answer {
    /// The state of this node.
    OwnNode {
        /// The answer of its service proxy.
        proxy: Check,
        /// The ports of Cilium's agents.
        agents: AgentPorts,
        /// Whether all requested pods exist; `None` if the request had no list.
        all_pods_exist: Option<bool>,
    },
    /// The answer of a Service's `healthCheckNodePort`.
    ServicePort(HealthCheck, Health),
}

#[derive(Debug)]
pub(super) struct HealthMonitor {
    boot: Boot,
    has_predecessor: bool,
    has_node_rules: bool,
    start: Start,
    fitness: Fitness,
    arrivals: Arrivals,
    own_check: OwnCheck,
    service_ports: Vec<HealthCheck>,
    pub(super) requests: Vec<Request>,
}

#[derive(Debug, Clone, Copy)]
enum OwnCheck {
    NotStarted { start_by: Option<Instant> },
    Due { at: Instant },
    Running { since: Instant },
}

impl HealthMonitor {
    pub(super) fn new(boot: Boot, has_predecessor: bool, has_node_rules: bool, now: Instant) -> Self {
        Self {
            boot,
            has_predecessor,
            has_node_rules,
            start: Start::default(),
            fitness: Fitness::new(Start::default(), false, now),
            arrivals: Arrivals::default(),
            own_check: OwnCheck::NotStarted { start_by: None },
            service_ports: Vec::new(),
            requests: Vec::new(),
        }
    }

    /// Sets the time of the first check, unless that has begun. There is no assessment before that time.
    pub(super) fn start_by(&mut self, time: Instant) {
        if let OwnCheck::NotStarted { start_by } = &mut self.own_check {
            *start_by = Some(time);
        }
    }

    pub(super) fn handle_answer(&mut self, answer: Answer, now: Instant) {
        match answer {
            Answer::ServicePort(check, health) => self.arrivals.handle_health(&check, health, now),
            Answer::OwnNode { proxy, agents, all_pods_exist } => {
                let OwnCheck::Running { since } = self.own_check else { return };
                self.own_check = OwnCheck::Due { at: since + CHECK_INTERVAL };

                self.fitness.handle_check(proxy, agents, now);
                if let Some(all_exist) = all_pods_exist {
                    self.fitness.handle_pods(all_exist, now);
                }
            }
        }
    }

    /// Requests the checks that are due. Returns `None` until this node has its first verdict.
    pub(super) fn assess(&mut self, observed: &Observed, now: Instant) -> Option<Assessment> {
        if let OwnCheck::NotStarted { start_by } = self.own_check {
            if now < start_by? {
                return None;
            }
            // The waits after a boot count from here, because the first observation can take minutes.
            self.start = Start::of(own_record(observed), self.boot, self.has_predecessor);
            self.fitness = Fitness::new(self.start, self.has_node_rules, now);
            self.own_check = OwnCheck::Due { at: now };
            if !self.has_predecessor {
                self.arrivals.handle_start(&observed.objects.services, &observed.objects.node, now);
            }
        }

        let objects = &observed.objects;
        self.arrivals.handle_services(&objects.services, now);
        self.request_service_ports();

        let signals = signals(observed, self.start);
        let verdict = self.fitness.handle_signals(&signals, now);
        self.request_own_check(observed, now);

        // The cluster runs kube-proxy if its health port answers on any node. Cilium can serve that port in its place.
        let verdict = verdict?;
        let has_health_port = signals.proxy_runs_elsewhere || verdict.kube_proxy == KubeProxy::Healthy;
        Some(Assessment {
            verdict,
            start: self.start,
            is_starting: self.fitness.is_starting(verdict),
            runs_kube_proxy: has_health_port && observed.host.data_path != DataPath::Ebpf,
            arriving: self.arrivals.nodes(),
            arriving_for_routes: self.arrivals.nodes_for_routes(&objects.node),
            departing: self.arrivals.departing(),
            departing_for_routes: self.arrivals.departing_for_routes(&objects.node),
            has_unconfirmed_endpoints: self.arrivals.is_starting(),
        })
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        let next_check = match self.own_check {
            OwnCheck::NotStarted { start_by } => start_by,
            OwnCheck::Due { at } => Some(at),
            OwnCheck::Running { .. } => None,
        };
        [next_check, self.fitness.poll_timeout(), self.arrivals.poll_timeout()].into_iter().flatten().min()
    }

    fn request_service_ports(&mut self) {
        let wanted = Vec::from_iter(self.arrivals.checks().take(MAX_SERVICE_PORTS));
        if wanted != self.service_ports {
            self.service_ports.clone_from(&wanted);
            self.requests.push(Request::ServicePorts(wanted));
        }
    }

    fn request_own_check(&mut self, Observed { objects, speakers, .. }: &Observed, now: Instant) {
        if !matches!(self.own_check, OwnCheck::Due { at } if at <= now) {
            return;
        }
        self.own_check = OwnCheck::Running { since: now };

        let ready_nodes = speakers.endpoints.iter().filter(|pod| pod.ready).filter_map(|pod| pod.address);
        let compared_nodes = self.fitness.awaits_agent().then(|| ready_nodes.collect());
        // The state file lists no pods, which would pass for a successful check.
        let pods = if speakers.restored { None } else { self.fitness.pods_to_check(&objects.services, &objects.node) };
        self.requests.push(Request::OwnNode { compared_nodes, pods });
    }
}

fn signals(observed: &Observed, start: Start) -> Signals<'_> {
    let Observed { objects, speakers, .. } = observed;
    let others = speakers.endpoints.iter().filter(|pod| pod.ready && pod.node != objects.node);
    let mut records = others.filter_map(|pod| speakers.published.get(&pod.node)?.as_deref());
    let predecessor = if start == Start::Restart { own_record(observed) } else { None };
    Signals {
        is_drained: observed.is_drained,
        is_taken_out: objects.taken_out.contains_key(&objects.node),
        network_unavailable: objects.nodes.get(&objects.node).is_some_and(|node| node.network_unavailable),
        taints: &observed.taints,
        proxy_runs_elsewhere: records.any(|record| record.kube_proxy == KubeProxy::Healthy),
        predecessor: predecessor.map(|record| record.kube_proxy),
    }
}

/// The record that this node has published last.
fn own_record(observed: &Observed) -> Option<&MemberRecord> {
    observed.speakers.published.get(&observed.objects.node)?.as_deref()
}
