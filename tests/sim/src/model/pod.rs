//! A pod: its object in the API server, and its container on a node.

use std::net::IpAddr;
use std::time::Instant;

use super::node::NodeId;

pub(crate) type PodId = u32;

/// The application that a step rolls out or overloads.
pub(crate) const APPLICATION: Workload = Workload::Application(0);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Workload {
    /// A position in the layout's list.
    Application(usize),
    /// It has endpoints, but no pods.
    ApiServer,
    Speaker,
    Operator,
}

impl Workload {
    pub(crate) fn target_port(self) -> u16 {
        match self {
            Self::Application(number) => 8_000 + number as u16,
            Self::ApiServer => 6_443,
            Self::Speaker | Self::Operator => 7_947,
        }
    }
}

#[derive(Debug)]
pub(crate) struct Pod {
    pub(crate) id: PodId,
    pub(crate) workload: Workload,
    pub(crate) revision: u32,
    pub(crate) node: NodeId,
    pub(crate) is_deleted: bool,
    /// The status in the API server, which the node controller and the operator also write.
    pub(crate) status: PodStatus,
    /// The status that the kubelet has written last.
    pub(crate) reported: PodStatus,
    pub(crate) container: Option<Container>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct PodStatus {
    pub(crate) address: Option<IpAddr>,
    pub(crate) is_ready: bool,
    /// The operator has set `Ready` to False.
    pub(crate) is_marked: bool,
    pub(crate) container: u16,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Container {
    /// Unique on its node.
    pub(crate) number: u16,
    pub(crate) address: IpAddr,
    pub(crate) starts_at: Instant,
    pub(crate) is_running: bool,
    pub(crate) passes_probe: bool,
    /// Since when its listen queue is full, so that it ignores SYNs. Its kernel still acknowledges data.
    pub(crate) overloaded_since: Option<Instant>,
    /// When it was told to end.
    pub(crate) terminating_since: Option<Instant>,
}

impl Pod {
    pub(crate) fn name(&self) -> String {
        name(self.id)
    }

    pub(crate) fn running(&self) -> Option<&Container> {
        self.container.as_ref().filter(|container| container.is_running)
    }

    pub(crate) fn is_overloaded(&self) -> bool {
        self.running().is_some_and(|container| container.overloaded_since.is_some())
    }

    pub(crate) fn is_available(&self) -> bool {
        self.status.is_ready && !self.is_deleted
    }
}

pub(crate) fn name(id: PodId) -> String {
    format!("pod-{id}")
}

/// A pod in an EndpointSlice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Endpoint {
    pub(crate) pod: PodId,
    pub(crate) node: NodeId,
    pub(crate) address: IpAddr,
    pub(crate) is_serving: bool,
    pub(crate) is_terminating: bool,
}

impl Endpoint {
    pub(crate) fn is_ready(&self) -> bool {
        self.is_serving && !self.is_terminating
    }
}
