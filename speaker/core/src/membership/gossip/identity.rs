//! A member's identity in gossip: node, incarnation, boot and address.
//!
//! Of two identities of a node, all members keep the greater, comparing incarnation, boot and address in that order. An
//! identity holds a [`NodeId`] because every datagram carries two identities; the node's name is in its record. A
//! decoded identity always has a usable address and an incarnation that can still grow.
//!
//! foca keys its members by `addr`, picks an identity with `win_addr_conflict`, and calls `renew` when it is reported
//! down.

use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};

use crate::membership::message::{Incarnation, NodeId};

/// One incarnation of one node's speaker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "Wire", into = "Wire")]
pub struct Identity {
    node: NodeId,
    incarnation: Incarnation,
    boot: u64,
    address: SocketAddr,
}

impl Identity {
    /// Creates an identity. `boot` is random for each process. An IPv6 address loses its scope id and flow label.
    #[must_use]
    pub fn new(node: NodeId, incarnation: Incarnation, boot: u64, address: SocketAddr) -> Self {
        let incarnation = incarnation.min(Incarnation::TOO_HIGH);
        Self { node, incarnation, boot, address: SocketAddr::new(address.ip(), address.port()) }
    }

    /// The node.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// The incarnation.
    #[must_use]
    pub fn incarnation(&self) -> Incarnation {
        self.incarnation
    }

    /// The boot id of the process.
    #[must_use]
    pub fn boot(&self) -> u64 {
        self.boot
    }

    /// The gossip address.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The same speaker in another incarnation.
    pub(super) fn with_incarnation(self, incarnation: Incarnation) -> Self {
        Self::new(self.node, incarnation, self.boot, self.address)
    }

    /// The same speaker in the incarnation after the given one.
    pub(super) fn after(self, incarnation: Incarnation) -> Self {
        self.with_incarnation(Incarnation(incarnation.0.saturating_add(1)))
    }

    /// Returns the identity if its address and incarnation are valid.
    pub(super) fn check(self) -> Option<Self> {
        let reachable = match self.address.ip() {
            IpAddr::V4(ip) => !(ip.is_unspecified() || ip.is_multicast() || ip.is_broadcast()),
            IpAddr::V6(ip) => !(ip.is_unspecified() || ip.is_multicast()),
        };
        (reachable && self.address.port() != 0 && self.incarnation < Incarnation::TOO_HIGH).then_some(self)
    }
}

impl foca::Identity for Identity {
    type Addr = NodeId;

    fn renew(&self) -> Option<Self> {
        Some(self.after(self.incarnation))
    }

    fn addr(&self) -> NodeId {
        self.node
    }

    fn win_addr_conflict(&self, adversary: &Self) -> bool {
        self > adversary
    }
}

/// The serialised form. Random 64-bit numbers are byte arrays, because a varint would be longer.
#[derive(Serialize, Deserialize)]
struct Wire {
    node: [u8; 8],
    incarnation: u64,
    boot: [u8; 8],
    address: SocketAddr,
}

impl From<Identity> for Wire {
    fn from(identity: Identity) -> Self {
        Self {
            node: identity.node.0.to_be_bytes(),
            incarnation: identity.incarnation.0,
            boot: identity.boot.to_be_bytes(),
            address: identity.address,
        }
    }
}

impl TryFrom<Wire> for Identity {
    type Error = &'static str;

    fn try_from(wire: Wire) -> Result<Self, Self::Error> {
        let node = NodeId(u64::from_be_bytes(wire.node));
        let identity = Self::new(node, Incarnation(wire.incarnation), u64::from_be_bytes(wire.boot), wire.address);
        identity.check().ok_or("invalid incarnation or address")
    }
}

#[cfg(test)]
mod tests;
