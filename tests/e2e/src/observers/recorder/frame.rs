//! Parses ARP (RFC 826) and Neighbor Discovery (RFC 4861) frames, and finds the address that each one claims.
//!
//! A frame *claims* an address if a receiver would enter that address and MAC into its neighbor table. That applies to
//! every ARP frame with a sender address and to every neighbor advertisement (RFC 4861 §7.2.5). ARP probes (RFC 5227
//! §2.1.1) and solicitations claim nothing.
//!
//! The parser never panics. It does not support VLAN tags, and it ignores ICMPv6 checksums, because veth delivers
//! frames before they are computed.

#[cfg(test)]
mod tests;

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// An Ethernet address.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Mac(pub [u8; 6]);

impl Mac {
    /// Whether this is a broadcast or multicast address.
    #[must_use]
    pub fn is_group(self) -> bool {
        self.0[0] & 1 == 1
    }
}

impl fmt::Display for Mac {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [a, b, c, d, e, g] = self.0;
        write!(f, "{a:02x}:{b:02x}:{c:02x}:{d:02x}:{e:02x}:{g:02x}")
    }
}

impl fmt::Debug for Mac {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The content of an ARP or Neighbor Discovery frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Message {
    /// ARP operation 1: who has `target`?
    ArpRequest(Arp),
    /// ARP operation 2: `sender` is at `sender_mac`.
    ArpReply(Arp),
    /// ICMPv6 type 135: who has `target`? `source` is unspecified in duplicate address detection.
    NeighborSolicitation {
        /// Source address of the IPv6 packet.
        source: Ipv6Addr,
        /// The solicited address.
        target: Ipv6Addr,
    },
    /// ICMPv6 type 136: `target` is at `target_mac`.
    NeighborAdvertisement {
        /// The advertised address.
        target: Ipv6Addr,
        /// The target link-layer address option. If it is absent, the Ethernet source applies.
        target_mac: Option<Mac>,
        /// The S flag, which marks a reply to a solicitation.
        solicited: bool,
    },
}

/// The addresses of an ARP frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arp {
    /// Sender hardware address.
    pub sender_mac: Mac,
    /// Sender protocol address.
    pub sender: Ipv4Addr,
    /// Target protocol address.
    pub target: Ipv4Addr,
}

/// A parsed ARP or Neighbor Discovery frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parsed {
    /// Ethernet source.
    pub source: Mac,
    /// Ethernet destination.
    pub destination: Mac,
    /// The payload.
    pub message: Message,
}

/// The binding of an address to a MAC that a frame announces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The address claimed.
    pub address: IpAddr,
    /// The MAC that it is claimed for.
    pub mac: Mac,
    /// Whether the frame is a gratuitous ARP or an unsolicited advertisement, which a new owner sends first.
    pub gratuitous: bool,
}

impl Parsed {
    /// The address that this frame claims, if it claims one.
    #[must_use]
    pub fn claim(&self) -> Option<Claim> {
        match self.message {
            Message::ArpRequest(arp) => self.arp_claim(arp),
            Message::ArpReply(arp) => self.arp_claim(arp),
            Message::NeighborSolicitation { .. } => None,
            Message::NeighborAdvertisement { target, target_mac, solicited } => {
                Some(Claim { address: target.into(), mac: target_mac.unwrap_or(self.source), gratuitous: !solicited })
            }
        }
    }

    fn arp_claim(&self, arp: Arp) -> Option<Claim> {
        let gratuitous = arp.sender == arp.target && self.destination.is_group();
        let claim = Claim { address: arp.sender.into(), mac: arp.sender_mac, gratuitous };
        (!arp.sender.is_unspecified()).then_some(claim)
    }
}

/// Parses an Ethernet frame. Returns `None` unless it is a complete ARP packet, solicitation or advertisement.
#[must_use]
pub fn parse(frame: &[u8]) -> Option<Parsed> {
    let destination = mac(frame, 0)?;
    let source = mac(frame, 6)?;
    let payload = frame.get(14..)?;
    let message = match array::<2>(frame, 12)? {
        [0x08, 0x06] => arp(payload)?,
        [0x86, 0xdd] => neighbor_discovery(payload)?,
        _ => return None,
    };
    Some(Parsed { source, destination, message })
}

/// RFC 826 with Ethernet and IPv4: hardware type 1, protocol 0x0800, lengths 6 and 4.
fn arp(packet: &[u8]) -> Option<Message> {
    if array::<6>(packet, 0)? != [0, 1, 8, 0, 6, 4] {
        return None;
    }
    let arp = Arp { sender_mac: mac(packet, 8)?, sender: ipv4(packet, 14)?, target: ipv4(packet, 24)? };
    match array::<2>(packet, 6)? {
        [0, 1] => Some(Message::ArpRequest(arp)),
        [0, 2] => Some(Message::ArpReply(arp)),
        _ => None,
    }
}

/// Receivers drop a message unless its hop limit is 255 and its code is 0 (RFC 4861 §7.1).
fn neighbor_discovery(packet: &[u8]) -> Option<Message> {
    let [version, next_header, hop_limit] = [*packet.first()? >> 4, *packet.get(6)?, *packet.get(7)?];
    let icmp = packet.get(40..)?;
    let [kind, code] = array::<2>(icmp, 0)?;
    if (version, next_header, hop_limit, code) != (6, 58, 255, 0) {
        return None;
    }
    let target = ipv6(icmp, 8)?;
    match kind {
        135 => Some(Message::NeighborSolicitation { source: ipv6(packet, 8)?, target }),
        136 => Some(Message::NeighborAdvertisement {
            target,
            target_mac: option_mac(icmp.get(24..)?, 2),
            solicited: icmp.get(4)? & 0x40 != 0,
        }),
        _ => None,
    }
}

/// The first link-layer address option of a kind (RFC 4861 §4.6.1); options come in units of eight bytes.
fn option_mac(mut options: &[u8], wanted: u8) -> Option<Mac> {
    loop {
        let [kind, units] = array::<2>(options, 0)?;
        if kind == wanted {
            return mac(options, 2);
        }
        let length = usize::from(units) * 8;
        if length == 0 {
            return None;
        }
        options = options.get(length..)?;
    }
}

fn array<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..at.checked_add(N)?)?.try_into().ok()
}

fn mac(bytes: &[u8], at: usize) -> Option<Mac> {
    array(bytes, at).map(Mac)
}

fn ipv4(bytes: &[u8], at: usize) -> Option<Ipv4Addr> {
    array::<4>(bytes, at).map(Ipv4Addr::from)
}

fn ipv6(bytes: &[u8], at: usize) -> Option<Ipv6Addr> {
    array::<16>(bytes, at).map(Ipv6Addr::from)
}
