//! Small models of everything around lbstack. They call none of the product's decisions.

pub(crate) mod api;
pub(crate) mod arp;
pub(crate) mod clients;
pub(crate) mod controllers;
pub(crate) mod forwarding;
mod kubelet;
mod nftables;
pub(crate) mod node;
pub(crate) mod objects;
pub(crate) mod pod;
pub(crate) mod router;
mod service_proxy;

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use crate::Defect;
use crate::layout::Layout;
use api::Api;
use node::{Node, NodeId};
use pod::{Pod, PodId, Workload};
use router::Router;

/// The interval in which Kubernetes and the clients act. Speakers act at their exact times.
pub(crate) const TICK: Duration = Duration::from_millis(100);

/// The machines, the network and the objects of a cluster.
pub(crate) struct Cluster {
    pub(crate) layout: Layout,
    pub(crate) services: Vec<Service>,
    /// A removed node stays here, without power.
    pub(crate) nodes: Vec<Node>,
    pub(crate) pods: BTreeMap<PodId, Pod>,
    pub(crate) api: Api,
    pub(crate) router: Router,
    pub(crate) neighbors: arp::Neighbors,

    pub(crate) now: Instant,
    pub(crate) epoch: Instant,
    /// Periodic work counts from here, so that it is alike with and without the protections.
    pub(crate) step_began: Instant,
    /// Changes with each step.
    pub(crate) seed: u64,
    /// Counts the changes that may lead a packet another way.
    pub(crate) path_version: u64,
    pub(crate) is_traced: bool,
    /// Each boot of a node, and each start of a speaker.
    pub(crate) starts: Vec<(Instant, NodeId)>,
    pub(crate) defect: Option<Defect>,
}

/// A Service with its address.
#[derive(Debug, Clone)]
pub(crate) struct Service {
    pub(crate) namespace: &'static str,
    pub(crate) name: String,
    pub(crate) socket: SocketAddr,
    pub(crate) workload: Workload,
    pub(crate) is_routed: bool,
    pub(crate) is_local: bool,
    pub(crate) is_udp: bool,
}

/// Prints an event of a replay.
macro_rules! trace {
    ($cluster:expr, $($message:tt)*) => {
        if $cluster.is_traced {
            println!("{:9.3} {}", ($cluster.now - $cluster.epoch).as_secs_f64(), format_args!($($message)*));
        }
    };
}
pub(crate) use trace;

impl Cluster {
    /// The time of day. The run begins one day after the Unix epoch, at which the Services have got their addresses.
    pub(crate) fn wall_time(&self) -> k8s_openapi::jiff::Timestamp {
        k8s_openapi::jiff::Timestamp::UNIX_EPOCH + (std::time::Duration::from_secs(86_400) + (self.now - self.epoch))
    }

    /// A number below `limit` that depends only on the step and on `key`. The runs with and without the protections
    /// therefore place and start their pods alike.
    pub(crate) fn choose(&self, key: impl Hash, limit: u64) -> u64 {
        BuildHasherDefault::<DefaultHasher>::default().hash_one((self.seed, key)) % limit
    }

    /// A node, for a change that packets notice.
    pub(crate) fn change_node(&mut self, node: NodeId) -> &mut Node {
        self.path_version += 1;
        &mut self.nodes[node]
    }

    pub(crate) fn pods_of(&self, workload: Workload) -> impl Iterator<Item = &Pod> + Clone {
        self.pods.values().filter(move |pod| pod.workload == workload)
    }

    pub(crate) fn cut_power(&mut self, node: NodeId) {
        self.change_node(node).lose_power();
        for pod in self.pods.values_mut().filter(|pod| pod.node == node) {
            pod.container = None;
        }
    }

    /// Ends the node's processes as systemd does, without the API server. Only a speaker takes its time.
    pub(crate) fn shut_down(&mut self, node: NodeId) {
        self.change_node(node).is_shutting_down = true;
        for pod in self.pods.values_mut().filter(|pod| pod.node == node) {
            match &mut pod.container {
                Some(container) if pod.workload == Workload::Speaker && container.is_running => {
                    container.terminating_since = Some(self.now)
                }
                _ => pod.container = None,
            }
        }
    }

    pub(crate) fn boot(&mut self, node: NodeId) {
        self.change_node(node).booted_at = Some(self.now);
        self.starts.push((self.now, node));
    }

    /// An operator replica that returns with its node sees the false alarms that it has missed, and pauses only now.
    pub(crate) fn repeat_missed_false_alarms(&mut self, returned: NodeId, away_since: Instant) {
        if !self.pods_of(Workload::Operator).any(|pod| pod.node == returned && pod.running().is_some()) {
            return;
        }

        for node in &mut self.nodes {
            if node.false_alarms.last().is_some_and(|alarm| away_since <= *alarm) {
                node.false_alarms.push(self.now);
            }
        }
    }

    /// Runs the programs on each node, and the router's timers.
    pub(crate) fn tick(&mut self) {
        self.update_api_servers();
        for node in 0..self.nodes.len() {
            self.run_kubelet(node);
            self.run_service_proxy(node);
        }
        if self.router.expire_sessions(&self.nodes, self.now) {
            self.path_version += 1;
        }
    }
}
