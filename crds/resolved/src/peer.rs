//! The settings of one session, with defaults resolved.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{BfdProfile, Family, Password, Selector};

mod hold_time;
mod identity;
mod reset;

pub use identity::continued;

/// A peer as the configuration describes it for all nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfiguredPeer {
    /// The session's settings, without the password.
    pub config: PeerConfig,
    /// The nodes that connect to it, by one of these selectors; empty: all.
    pub node_selectors: Vec<Selector>,
    /// Whether the session must use TCP MD5.
    pub needs_password: bool,
}

/// The settings of one session. Other releases read them in a handover: add fields only with a default.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerConfig {
    /// Name of the `BGPPeer`; unique among the peers of a node.
    pub name: String,
    /// The AS number that the peer sees: `localASN` if set, otherwise `myASN`.
    pub local_asn: u32,
    /// The AS number that the peer must have.
    pub peer_asn: PeerAsn,
    /// Where the peer is.
    pub target: Target,
    /// The peer's TCP port.
    pub port: u16,
    /// Local address of BGP and BFD; `None` leaves the choice to the kernel.
    pub source_address: Option<IpAddr>,
    /// BGP identifier; `None` derives one from the node.
    pub router_id: Option<Ipv4Addr>,
    /// Hold time to offer; zero disables keepalives.
    pub hold_time: Duration,
    /// A shorter hold time to offer instead, until the router refuses it. Only a peer without timers of its own has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_hold_time: Option<Duration>,
    /// Time between keepalives; `None` is a third of the negotiated hold time.
    pub keepalive_time: Option<Duration>,
    /// Time between attempts to connect; `None` is exponential back-off.
    pub connect_time: Option<Duration>,
    /// TCP MD5 password (RFC 2385).
    #[serde(skip)]
    pub password: Option<Password>,
    /// BFD timers; `None` disables BFD.
    pub bfd: Option<BfdProfile>,
    /// Whether BFD runs in multihop mode; `None` derives it, see [`PeerConfig::bfd_is_multihop`].
    pub bfd_multihop: Option<bool>,
    /// BFD starts before BGP, for a router that waits for it (RFC 5882 §4.1).
    pub bfd_strict: bool,
    /// Offers graceful restart (RFC 4724).
    pub graceful_restart: bool,
    /// An external peer may be more than one hop away.
    pub multihop: bool,
    /// The peer is at most this many hops away (RFC 5082).
    pub ttl_security: Option<u8>,
    /// Device that the sockets are bound to.
    pub vrf: Option<String>,
    /// Offers both address families. An unnumbered session always does.
    pub dual_stack: bool,
}

impl PeerConfig {
    /// A peer with every optional setting at its default.
    pub fn new(name: impl Into<String>, local_asn: u32, peer_asn: PeerAsn, target: Target) -> Self {
        Self {
            name: name.into(),
            local_asn,
            peer_asn,
            target,
            port: 179,
            source_address: None,
            router_id: None,
            hold_time: Self::FALLBACK_HOLD_TIME,
            first_hold_time: Some(Self::FIRST_HOLD_TIME),
            keepalive_time: None,
            connect_time: None,
            password: None,
            bfd: None,
            bfd_multihop: None,
            bfd_strict: false,
            graceful_restart: false,
            multihop: false,
            ttl_security: None,
            vrf: None,
            dual_stack: false,
        }
    }

    /// Whether the peer is in our own AS.
    pub fn is_internal(&self) -> bool {
        match self.peer_asn {
            PeerAsn::Exactly(asn) => asn == self.local_asn,
            PeerAsn::Internal => true,
            PeerAsn::External => false,
        }
    }

    /// Whether the session offers routes of this family.
    pub fn offers(&self, family: Family) -> bool {
        self.dual_stack
            || match &self.target {
                Target::Address(address) => Family::of(*address) == family,
                Target::LinkLocal { .. } => family == Family::V6,
                Target::Unnumbered { .. } => true,
                Target::DefaultGateway(own) => *own == family,
            }
    }

    /// The TTL of outgoing packets. An external peer is one hop away unless the settings say otherwise.
    pub fn ttl(&self) -> u8 {
        if self.multihop || self.ttl_security.is_some() || self.is_internal() { u8::MAX } else { 1 }
    }

    /// The lowest TTL that a packet may arrive with (RFC 5082 §3).
    pub fn minimum_ttl(&self) -> Option<u8> {
        self.ttl_security.map(|hops| u8::MAX - hops.saturating_sub(1))
    }

    /// Whether BFD runs in multihop mode (RFC 5883). Both ends must agree, and routers derive the mode in different
    /// ways, so `bfdMultiHop` overrides this guess.
    pub fn bfd_is_multihop(&self, on_link: bool) -> bool {
        let is_far = self.multihop || self.ttl_security.is_some_and(|hops| hops > 1);
        self.bfd_multihop.unwrap_or(is_far || (self.is_internal() && !on_link))
    }

    /// Whether both connect the same two addresses on every node. A router allows only one of them.
    pub fn has_same_endpoints(&self, other: &Self) -> bool {
        (&self.target, self.port, self.source_address, &self.vrf)
            == (&other.target, other.port, other.source_address, &other.vrf)
    }
}

/// The AS number that a peer must have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerAsn {
    /// This one.
    Exactly(u32),
    /// Our own.
    Internal,
    /// Any but our own.
    External,
}

/// Where a peer is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    /// At this address.
    Address(IpAddr),
    /// At a link-local address.
    LinkLocal {
        /// The peer's address.
        address: Ipv6Addr,
        /// The interface that leads to it.
        interface: String,
    },
    /// The only IPv6 router on a link.
    Unnumbered {
        /// The interface that leads to it.
        interface: String,
    },
    /// The next hop of the node's default route.
    DefaultGateway(Family),
}
