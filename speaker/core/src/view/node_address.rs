//! The addresses that the nodes and their gateways use.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use super::{InterfaceName, NodeName};

/// The addresses of the nodes and of their gateways.
pub type NodeAddresses = BTreeMap<IpAddr, NodeAddress>;

/// How a node uses an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeAddress {
    /// The node.
    pub node: NodeName,
    /// The interface that has the address, or that leads to the gateway.
    pub interface: InterfaceName,
    /// What the address is to the node.
    pub role: NodeRole,
}

/// What an address is to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeRole {
    /// Its gateway.
    Gateway,
    /// Its own address.
    Own {
        /// Whether the interface has carrier. The interfaces of other nodes are assumed to.
        carrier: bool,
    },
}

impl fmt::Display for NodeAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, interface, role } = self;
        match role {
            NodeRole::Gateway => write!(f, "the gateway of node {node} on {interface}"),
            NodeRole::Own { .. } => write!(f, "bound to {interface} of node {node}"),
        }
    }
}
