//! The API server: its objects, who can reach it, and how watches and Leases follow from that.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crds::SpeakerStatus;
use crds::condition::{self, ConditionType};
use crds::configuration::{Configuration, TakenOut, Turns};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use serde_json::Value;

use super::Cluster;
use super::node::NodeId;
use super::pod::{Endpoint, Workload};

pub(crate) type Slices = BTreeMap<Workload, Vec<Endpoint>>;

#[derive(Default)]
pub(crate) struct Api {
    pub(crate) speed: Speed,
    /// Whether each node gets an answer during this tick.
    pub(crate) reach: Vec<Reach>,
    /// Counts the writes to pods and Nodes, and the changes of a workload's template.
    pub(crate) workload_version: u64,
    /// The objects that have been written since the watches were last served.
    pub(crate) written: Vec<Key>,

    pub(crate) nodes: BTreeMap<NodeId, NodeObject>,
    pub(crate) revisions: BTreeMap<Workload, u32>,
    pub(crate) slices: Rc<Slices>,
    /// In the order of [`Cluster::services`].
    pub(crate) conditions: Vec<ServiceConditions>,
    pub(crate) speakers: BTreeMap<NodeId, Arc<SpeakerStatus>>,
    pub(crate) stack: Rc<Value>,
    /// The user would approve the stack if `requireApproval` asked for that.
    pub(crate) is_stack_approved: bool,
    /// The operator has not seen the last commit yet, or holds it back.
    pub(crate) is_stack_pending: bool,
    pub(crate) stack_conditions: Vec<Condition>,
    pub(crate) daemon_set: DaemonSet,
    pub(crate) configuration: Configuration,
    pub(crate) turns: Turns,
    pub(crate) taken_out: TakenOut,
    pub(crate) history: operator_core::history::History,
}

/// Names an object that lbstack watches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Key {
    Configuration,
    Node(NodeId),
    Speaker(NodeId),
    SpeakerPods,
    Slice(usize),
    Service(usize),
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Speed {
    #[default]
    Normal,
    Slow,
    Frozen,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach {
    Answers,
    /// The connection stays open, but the server's process does not run.
    Paused,
    Unreachable,
}

pub(crate) struct NodeObject {
    pub(crate) is_cordoned: bool,
    pub(crate) heartbeat: Instant,
    pub(crate) unreachable_since: Option<Instant>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct ServiceConditions {
    pub(crate) allocated: Option<Condition>,
    pub(crate) announced: Option<Condition>,
    pub(crate) reachable: Option<Condition>,
}

impl From<&[Condition]> for ServiceConditions {
    fn from(conditions: &[Condition]) -> Self {
        let get = |type_| condition::get(conditions, type_).cloned();
        Self {
            allocated: get(ConditionType::ServiceAllocated),
            announced: get(ConditionType::ServiceAnnounced),
            reachable: get(ConditionType::ServiceReachable),
        }
    }
}

/// The speakers' DaemonSet.
#[derive(Default)]
pub(crate) struct DaemonSet {
    pub(crate) generation: i64,
    pub(crate) template: Value,
    pub(crate) status: DaemonSetStatus,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DaemonSetStatus {
    pub(crate) observed_generation: i64,
    pub(crate) desired: usize,
    /// The nodes whose oldest pod has the latest template.
    pub(crate) updated: usize,
}

impl Api {
    pub(crate) fn answers(&self, node: NodeId) -> bool {
        self.reach.get(node) == Some(&Reach::Answers)
    }

    pub(crate) fn endpoints(&self, workload: Workload) -> &[Endpoint] {
        self.slices.get(&workload).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn note_node_write(&mut self, node: NodeId) {
        self.workload_version += 1;
        self.written.push(Key::Node(node));
    }

    pub(crate) fn roll_out(&mut self, workload: Workload) {
        *self.revisions.entry(workload).or_default() += 1;
        self.workload_version += 1;
    }
}

impl Cluster {
    /// What a client on the segment gets, such as `kubectl`. etcd needs a majority of the servers.
    pub(crate) fn api_on_segment(&self) -> Reach {
        let servers = usize::from(self.layout.size.servers);
        let connected = self.nodes.iter().filter(|node| node.is_up() && node.runs_api_server(self.now));
        if servers == 0 || 2 * connected.count() > servers { self.api_process() } else { Reach::Unreachable }
    }

    /// A slow server still answers within the check's timeout.
    pub(crate) fn passes_readyz(&self, node: NodeId) -> bool {
        self.nodes[node].runs_api_server(self.now)
            && self.api.reach[node] != Reach::Unreachable
            && self.api.speed != Speed::Frozen
    }

    fn api_process(&self) -> Reach {
        match self.api.speed {
            Speed::Normal => Reach::Answers,
            Speed::Slow if (self.now - self.step_began).subsec_millis() < 100 => Reach::Answers,
            Speed::Slow | Speed::Frozen => Reach::Paused,
        }
    }

    pub(super) fn update_api_servers(&mut self) {
        let on_segment = self.api_on_segment();
        self.api.reach.resize(self.nodes.len(), Reach::Unreachable);
        for (id, node) in self.nodes.iter().enumerate() {
            let reach = if node.is_hung {
                Reach::Paused
            } else if self.layout.size.servers == 1 && node.runs_api_server(self.now) {
                self.api_process()
            } else if node.is_connected() {
                on_segment
            } else {
                Reach::Unreachable
            };
            self.api.reach[id] = reach;

            // A server that has just opened its port is a new endpoint for packets.
            if node.runs_api_server(self.now) && !node.runs_api_server(self.now - super::TICK) {
                self.path_version += 1;
            }
        }
    }

    pub(crate) fn write_slice(&mut self, workload: Workload, endpoints: Vec<Endpoint>) {
        if self.api.endpoints(workload) == endpoints {
            return;
        }
        super::trace!(self, "endpoints of {workload:?}: {}", describe(&endpoints));
        Rc::make_mut(&mut self.api.slices).insert(workload, endpoints);
        self.path_version += 1;

        if workload == Workload::Speaker {
            self.api.written.push(Key::SpeakerPods);
        }
        let services = self.services.iter().enumerate().filter(|(_, service)| service.workload == workload);
        self.api.written.extend(services.map(|(number, _)| Key::Slice(number)));
    }
}

fn describe(endpoints: &[Endpoint]) -> String {
    let describe = |endpoint: &Endpoint| {
        let serving = if endpoint.is_serving { "" } else { " unready" };
        let terminating = if endpoint.is_terminating { " terminating" } else { "" };
        format!("{}{serving}{terminating}", super::node::name(endpoint.node))
    };
    Vec::from_iter(endpoints.iter().map(describe)).join(", ")
}

/// The connection of a watch. After an outage, it waits for TCP's next retransmission or for its own next attempt.
#[derive(Debug, Default)]
pub(crate) struct Watch {
    pub(crate) lost_at: Option<Instant>,
    resumes_at: Option<Instant>,
}

impl Watch {
    /// Whether events arrive during this tick.
    pub(crate) fn delivers(&mut self, reach: Reach, longest_wait: Duration, now: Instant) -> bool {
        if reach == Reach::Unreachable {
            let outage = now - *self.lost_at.get_or_insert(now);
            self.resumes_at = Some(now + (outage / 2).min(longest_wait));
            return false;
        }

        self.lost_at = None;
        reach == Reach::Answers && self.is_connected(now)
    }

    pub(crate) fn is_connected(&self, now: Instant) -> bool {
        self.lost_at.is_none() && self.resumes_at.is_none_or(|time| time <= now)
    }
}

/// A leader election among processes of the type `T`.
#[derive(Debug)]
pub(crate) struct Lease<T> {
    duration: Duration,
    holder: Option<T>,
    /// Since when another candidate has seen no renewal.
    stale_since: Option<Instant>,
}

impl<T: Copy + PartialEq> Lease<T> {
    pub(crate) fn new(duration: Duration) -> Self {
        Self { duration, holder: None, stale_since: None }
    }

    /// Takes the candidates that reach the API server, and returns the one that may act.
    pub(crate) fn renew(&mut self, mut candidates: impl Iterator<Item = T> + Clone, now: Instant) -> Option<T> {
        if !candidates.clone().any(|candidate| Some(candidate) == self.holder) {
            let successor = candidates.next()?;
            if self.holder.is_some() && now < *self.stale_since.get_or_insert(now) + self.duration {
                return None;
            }
            self.holder = Some(successor);
        }
        self.stale_since = None;
        self.holder
    }

    pub(crate) fn release(&mut self, holder: T) {
        self.holder.take_if(|current| *current == holder);
    }
}
