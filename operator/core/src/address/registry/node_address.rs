//! The rules for an address that a node has, in a pool with `allowNodeAddresses`.
//!
//! Such an address stays blocked, so it never counts as unused; these rules are the exception to the block. No speaker
//! chooses a node for it, so Services need only different ports to share it. kube-proxy captures every port of a
//! Service that has the address in its status, so the ports on which the node itself depends are refused.

use super::blocked::{Blocked, Blocker};
use super::pool_index::PoolIndex;
use crate::address::input::facts::{Protocol, ServiceFacts};
use crate::address::input::request::Refusal;
use crds::condition::WaitingReason;
use std::net::IpAddr;

/// The TCP ports that a Service must not capture, with their users.
const PROTECTED_PORTS: [(u16, &str); 7] = [
    (22, "SSH server"),
    (2379, "etcd"),
    (2380, "etcd"),
    (6443, "API server"),
    (9345, "RKE2 supervisor"),
    (10250, "kubelet"),
    (16443, "MicroK8s API server"),
];

/// An address that Services may hold although a node has it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeAddress<'a> {
    address: IpAddr,
    node: &'a str,
    /// A speaker reports it on an interface. Otherwise only the Node lists it: it may be translated before it reaches
    /// the node, and the speakers would not know that they must not announce it.
    pub(crate) is_bound: bool,
}

impl<'a> NodeAddress<'a> {
    /// `None` unless a node has `address` and its pool allows that, or did when it was allocated.
    pub(crate) fn find(pool_index: &PoolIndex, blocked: &'a Blocked, address: IpAddr) -> Option<Self> {
        let nodes = blocked.blockers(address).filter_map(|source| {
            Some(Self { address, node: source.owner()?, is_bound: matches!(source, Blocker::Interface { .. }) })
        });
        let found = nodes.min_by_key(|found| !found.is_bound)?;
        let pool = pool_index.locate(address).pool()?;
        let is_draining = pool.draining_node_addresses.iter().any(|range| range.contains(address));
        (pool.allows_node_addresses || is_draining).then_some(found)
    }

    /// Checks that the Service has no protected port.
    pub(crate) fn check_ports(&self, facts: &ServiceFacts) -> Result<(), Refusal> {
        let mut tcp = facts.ports.iter().filter(|port| port.protocol == Protocol::Tcp);
        let found = tcp.find_map(|port| Some((port, PROTECTED_PORTS.iter().find(|it| it.0 == port.number)?.1)));
        let Some((port, user)) = found else { return Ok(()) };
        let Self { address, node, .. } = self;
        let message = format!(
            "port {port} on {address} would capture the traffic to the {user} of node {node}; change the Service's \
             port, or use an address that no node has"
        );
        Err(Refusal::new(WaitingReason::AddressBlocked, message))
    }

    /// The remark in the condition of its holders.
    pub(crate) fn remark(&self) -> String {
        format!("{} is the own address of node {} and cannot fail over", self.address, self.node)
    }
}
