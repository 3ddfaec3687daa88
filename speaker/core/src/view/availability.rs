//! The reasons for which the layer-2 election prefers other nodes. [`crate::nodes::availability`] computes them.

use std::net::IpAddr;

use ipnet::IpNet;

use crate::hash;

/// Whether a node should own addresses, and the cause if it should not.
///
/// This is a preference: a live node that is not `Ready` still takes an address if no other node can.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Availability {
    /// The node takes every address that it wins.
    #[default]
    Ready,
    /// The node is drained, its speaker is shutting down, or it has stepped down because it cannot reach the API server
    /// while other nodes can. A record carries one flag for all causes that a node decides for itself.
    Draining,
    /// The node has come back after a failure, and waits before it takes any address.
    HoldDown,
    /// The node may take only some addresses: its hold-down covers only some subnets, or has just ended.
    Returning(Return),
    /// Membership has silenced this node on every segment: it is isolated, was declared dead, or has yet to join. The
    /// node is then not alive either, so it is no candidate at all.
    Withdrawn,
}

impl Availability {
    /// Whether the election prefers other nodes for this address.
    #[must_use]
    pub fn defers(&self, address: IpAddr) -> bool {
        if let Self::Returning(allowed) = self { !allowed.may_take(address) } else { self.defers_all() }
    }

    /// Whether the election prefers other nodes for every address.
    #[must_use]
    pub fn defers_all(&self) -> bool {
        match self {
            Self::Ready | Self::Returning(_) => false,
            Self::Draining | Self::HoldDown | Self::Withdrawn => true,
        }
    }
}

/// The addresses that a returning node may take.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Return {
    /// How many of the [`Return::BATCHES`] are released.
    pub(crate) released: u32,
    pub(crate) scope: HoldDownScope,
}

impl Return {
    /// The number of batches in which addresses return. The batch depends on the address alone, so all nodes agree.
    pub(crate) const BATCHES: u32 = 12;

    /// Whether the node may take this address.
    #[must_use]
    pub fn may_take(&self, address: IpAddr) -> bool {
        let batch = || hash::mix(hash::of_address(address)) % u64::from(Self::BATCHES);
        !self.scope.contains(address) || batch() < u64::from(self.released)
    }
}

/// The addresses that a hold-down covers; all of them by default. A node that was dead on only some of its networks
/// waits only there.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct HoldDownScope {
    /// The subnets on which the node was dead.
    pub(crate) held: Vec<IpNet>,
    /// The subnets on which it stayed alive.
    pub(crate) free: Vec<IpNet>,
    /// Whether it stayed alive on the interface of its default route, which answers for off-subnet addresses.
    pub(crate) is_off_subnet_free: bool,
}

impl HoldDownScope {
    fn contains(&self, address: IpAddr) -> bool {
        let is_within = |subnets: &[IpNet]| subnets.iter().any(|subnet| subnet.contains(&address));
        !is_within(&self.free) && (is_within(&self.held) || !self.is_off_subnet_free)
    }
}
