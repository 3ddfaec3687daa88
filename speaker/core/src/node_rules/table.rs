//! An nftables table as plain data. Addresses are elements of sets, so in a healthy cluster the rules do not change
//! when a Service does.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;

use ipnet::IpNet;

use crate::bgp::Family;
use crate::incremental::{Groups, SharedMap};
use crate::mac::Mac;
use crate::view::{Few, InterfaceName, Port};

/// The content of a table.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Table {
    /// The rules of each chain, in order.
    pub chains: BTreeMap<Chain, Vec<Rule>>,
    /// The elements of each set.
    pub sets: Groups<Set>,
    /// The elements of each set of ports.
    pub port_sets: BTreeMap<PortSet, PortsByAddress>,
}

impl Table {
    pub(super) fn append(&mut self, chain: Chain, rule: Rule) {
        self.chains.entry(chain).or_default().push(rule);
    }

    /// Declares a set, so that a rule can refer to it while it is empty.
    pub(super) fn set(&mut self, content: Content, family: Family) -> Set {
        let set = Set { content, family };
        self.sets.entry(set).or_default();
        set
    }
}

/// A chain. Unless it is the target of an action, it is attached to a hook, and may have a [gate](Chain::gate).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Chain {
    /// Sees the segments of the relay's self-test, before connection tracking and the host's firewall do.
    PreroutingRaw,
    /// Changes arriving packets before DNAT.
    Prerouting,
    /// Sees the arriving packets that no other program has taken before DNAT.
    BeforeProxy,
    /// Sees the packets for this node that IPVS has not taken.
    AfterIpvs,
    /// Sees the relay's copies before connection tracking does.
    OutputRaw(Family),
    /// Translates or refuses arriving connections before the service proxy does. It follows [`Chain::BeforeProxy`] of
    /// both speakers in a rollout.
    PreroutingNat,
    /// Translates or refuses the node's own connections before the service proxy does.
    OutputNat,
    /// Refuses arriving connections that the service proxy has not translated.
    BeforeRouting,
    /// Filters forwarded packets after the service proxy, so that what the proxy drops gets no reply.
    Forward,
    /// Sees the frames that leave through the interface with this name and index.
    Egress(InterfaceName, u32),
    /// The target of [`Action::Refuse`].
    Refuse,
    /// The target of [`Action::Relay`].
    Relay,
    /// The target of [`Action::LookUpPort`]. It picks a pod, or first selects the clients for which it may do so.
    Pods(IpAddr, Port),
    /// The target of [`Action::PickPod`].
    Admitted(IpAddr, Port),
}

impl fmt::Display for Chain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::PreroutingRaw => f.write_str("raw_prerouting"),
            Self::BeforeProxy => f.write_str("filter_before_proxy"),
            Self::AfterIpvs => f.write_str("filter_after_ipvs"),
            Self::Prerouting => f.write_str("filter_prerouting"),
            Self::OutputRaw(_) => f.write_str("raw_output"),
            Self::PreroutingNat => f.write_str("nat_prerouting"),
            Self::OutputNat => f.write_str("nat_output"),
            Self::BeforeRouting => f.write_str("nat_before_routing"),
            Self::Forward => f.write_str("filter_forward"),
            Self::Egress(_, index) => write!(f, "egress_{index}"),
            Self::Refuse => f.write_str("refuse"),
            Self::Relay => f.write_str("relay"),
            Self::Pods(address, port) => f.write_str(&format!("pods_{address}_{port}").replace(['.', ':', '/'], "_")),
            Self::Admitted(address, port) => {
                f.write_str(&format!("pods_{address}_{port}_admitted").replace(['.', ':', '/'], "_"))
            }
        }
    }
}

/// A set of addresses of one family.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Set {
    /// What its elements are.
    pub content: Content,
    /// Their family.
    pub family: Family,
}

/// What the elements of a set are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Content {
    /// The addresses that Services hold.
    Held,
    /// The held addresses that must not answer a ping. This set is usually almost empty, unlike its complement.
    Silent,
    /// The first addresses of the BGP aggregates with this prefix length.
    Aggregates(u8),
    /// The addresses whose replies go to the gateway with this number.
    ViaGateway(usize),
    /// Like [`Content::RelayedTo`] for segments that have at most one hop left. It sorts first, because its rules must come first.
    LastHop(u32, IpAddr),
    /// The addresses whose unknown segments go from the interface with this index to this neighbor.
    RelayedTo(u32, IpAddr),
    /// The held addresses whose unknown segments the service proxy gets.
    LeftToProxy,
}

impl Content {
    /// The set with this content that can have the address.
    pub(super) fn set_for(self, address: IpAddr) -> Set {
        Set { content: self, family: Family::of(address) }
    }
}

impl fmt::Display for Set {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let family = self.family.as_str().to_lowercase();
        match self.content {
            Content::Held => write!(f, "held_{family}"),
            Content::Silent => write!(f, "silent_{family}"),
            Content::Aggregates(length) => write!(f, "aggregates_{length}_{family}"),
            Content::ViaGateway(number) => write!(f, "via_gateway_{number}_{family}"),
            Content::LastHop(index, last) => write!(f, "last_{index}_{}", last.to_string().replace(['.', ':'], "_")),
            Content::RelayedTo(index, next) => write!(f, "relay_{index}_{}", next.to_string().replace(['.', ':'], "_")),
            Content::LeftToProxy => write!(f, "left_to_proxy_{family}"),
        }
    }
}

/// A set whose elements are ports of addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PortSet {
    /// A verdict map, in which each port leads to its [`Chain::Pods`].
    AvoidingPods(Family),
    /// The ports whose unknown segments are relayed.
    Relayed(Family),
}

/// The ascending ports of each address.
pub type PortsByAddress = SharedMap<IpAddr, Few<Port>>;

impl PortSet {
    /// The family of its addresses.
    #[must_use]
    pub fn family(self) -> Family {
        match self {
            Self::AvoidingPods(family) | Self::Relayed(family) => family,
        }
    }
}

impl fmt::Display for PortSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let family = self.family().as_str().to_lowercase();
        match self {
            Self::AvoidingPods(_) => write!(f, "avoiding_pods_{family}"),
            Self::Relayed(_) => write!(f, "ports_{family}"),
        }
    }
}

/// An action for the packets that meet all conditions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rule {
    /// The conditions, in the order in which the kernel checks them.
    pub matches: Vec<Match>,
    /// The action.
    pub action: Action,
}

impl Rule {
    pub(super) fn new(matches: impl Into<Vec<Match>>, action: Action) -> Self {
        Self { matches: matches.into(), action }
    }
}

/// A condition of a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Match {
    /// The packet goes to this address.
    Destination(IpAddr),
    /// The packet goes to an address or aggregate of this set.
    DestinationIn(Set),
    /// The packet goes to an address of this set's family that the set lacks.
    DestinationNotIn(Set),
    /// The packet goes to a unicast address that no interface of this node has.
    DestinationRemote,
    /// The frame has no VLAN tag, and comes from this MAC address and from an address of this set.
    FrameFrom(Mac, Set),
    /// It arrived on this interface. A saved ruleset that used the index would not load before the interface exists.
    ArrivedOn(InterfaceName),
    /// The packet is an echo request of ICMP or ICMPv6.
    EchoRequest(Family),
    /// The packet is a UDP datagram.
    Udp,
    /// The packet is a TCP segment.
    Tcp,
    /// The packet goes to this port.
    Port(Port),
    /// The packet goes to an address and port that this set lacks.
    PortNotIn(PortSet),
    /// The packet's source and destination ports both have this number, in any protocol.
    BothPorts(u16),
    /// The packet comes from this range.
    Source(IpNet),
    /// The packet comes from an address of this node.
    SourceLocal,
    /// A random one of this many packets.
    OneIn(usize),
    /// The packet is a TCP segment with the flag SYN.
    TcpSyn,
    /// The packet is a TCP segment without the flag SYN.
    TcpWithoutSyn,
    /// The packet is an ICMP error of the type that path MTU discovery uses.
    TooBig(Family),
    /// The packet's TTL or hop limit is in this range.
    HopLimitIn(Family, RangeInclusive<u8>),
    /// The packet's TTL or hop limit is outside this range.
    HopLimitNotIn(Family, RangeInclusive<u8>),
    /// Connection tracking has seen no reply on the packet's connection.
    New,
    /// Connection tracking considers the packet invalid.
    Invalid,
    /// The packet belongs to no connection that has had a reply.
    NotEstablished,
}

/// The action of a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Skips the rest of the chain. Later chains, such as those of the host's firewall, still apply.
    Accept,
    /// Discards the packet.
    Drop,
    /// Replies with a TCP reset.
    Reset,
    /// Replies with the ICMP error "port unreachable".
    PortUnreachable,
    /// Replies with the ICMP error "host unreachable".
    HostUnreachable,
    /// Continues in [`Chain::Refuse`].
    Refuse,
    /// Changes the connection's destination address. Later NAT rules, such as the service proxy's, no longer apply.
    Translate(IpAddr),
    /// Continues in [`Chain::Pods`] if [`PortSet::AvoidingPods`] has the packet's destination.
    LookUpPort(Family),
    /// Continues in [`Chain::Admitted`].
    PickPod(IpAddr, Port),
    /// Changes the connection's destination address and port, and asks kube-proxy to masquerade it.
    TranslateToPod(SocketAddr),
    /// Lowers the TCP option MSS to this value.
    LimitSegmentSize(u16),
    /// Sends the packet to this neighbor on the interface with this index.
    SendTo(IpAddr, u32),
    /// Continues in [`Chain::Relay`].
    Relay,
    /// Sets the TTL or hop limit, and continues with the next rule.
    SetHopLimit(Family, u8),
    /// Sends the packet to this neighbor on the interface of [`Match::ArrivedOn`], and lowers its TTL or hop limit by one.
    PassTo(IpAddr),
    /// Gives the speaker a copy of the packet, and continues with the next rule.
    Report,
    /// Hides the packet from connection tracking, and so from NAT.
    Untrack,
}
