//! The ports and ready pods of a Service, which only the node rules need, when a node has failed.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use super::{Few, NodeName, Port};
use crate::hash;

/// Where the connections of a Service go. The default leaves the Service to the service proxy.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Backends {
    /// The Service's ports.
    pub ports: Few<(Port, PortName)>,
    /// Its EndpointSlices.
    pub slices: Few<Arc<PodSlice>>,
}

/// A pod's address and node. An endpoint outside the cluster has no node.
type PodOnNode = (IpAddr, Option<NodeName>);

/// The endpoints of one EndpointSlice.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct PodSlice {
    /// The number that each of the Service's ports has in these pods.
    pub ports: Few<(PortName, u16)>,
    /// The ready pods.
    pub pods: Box<[PodOnNode]>,
    /// The pods that terminate.
    pub terminating: Box<[PodOnNode]>,
    /// The pods that do not serve. They may still have open connections.
    pub unready: Box<[PodOnNode]>,
}

impl PodSlice {
    pub(crate) fn serving(&self) -> impl Iterator<Item = &PodOnNode> {
        self.pods.iter().chain(&self.terminating)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &PodOnNode> {
        self.serving().chain(&self.unready)
    }
}

/// The name that links a Service's port with a slice's, as a hash to save memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PortName(u64);

impl From<&str> for PortName {
    fn from(name: &str) -> Self {
        Self(hash::fnv1a(name.as_bytes()))
    }
}

impl Backends {
    /// The ready pods behind one port of an address, each with its node.
    pub(crate) fn pods(
        &self,
        address: IpAddr,
        name: PortName,
    ) -> impl Iterator<Item = (SocketAddr, Option<&NodeName>)> {
        self.sockets(address, name, |slice| &slice.pods)
    }

    /// The pods behind one port of an address that do not serve, each with its node.
    pub(crate) fn unready_pods(
        &self,
        address: IpAddr,
        name: PortName,
    ) -> impl Iterator<Item = (SocketAddr, Option<&NodeName>)> {
        self.sockets(address, name, |slice| &slice.unready)
    }

    fn sockets(
        &self,
        address: IpAddr,
        name: PortName,
        select: fn(&PodSlice) -> &[PodOnNode],
    ) -> impl Iterator<Item = (SocketAddr, Option<&NodeName>)> {
        let slices =
            self.slices.iter().filter_map(move |it| Some((it, it.ports.iter().find(|port| port.0 == name)?.1)));
        let all = slices.flat_map(move |(slice, port)| {
            select(slice).iter().map(move |(pod, node)| (SocketAddr::new(*pod, port), node.as_ref()))
        });
        all.filter(move |(pod, _)| pod.is_ipv4() == address.is_ipv4())
    }
}
