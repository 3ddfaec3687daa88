//! Neighbour solicitations and advertisements of IPv6 over Ethernet (RFC 4861 4.3, 4.4, 7.1; RFC 2464).
//!
//! Knows no machine. Rule: what RFC 4861 7.1 has a host discard is an error here, with its reason; the checksum is verified,
//! for a packet socket hears what the kernel would have discarded. A message behind extension headers is not ours: no host
//! sends one, and RFC 6980 5 forbids the one kind (fragments) that could hide something.
//! Invariant: whatever the octets, reading them gives a message or an error, never a panic; what is written is read back.
//! Octets after the packet (Ethernet's padding) are ignored.

use std::net::Ipv6Addr;

use pnet::packet::icmpv6::ndp::{
    MutableNeighborAdvertPacket, MutableNeighborSolicitPacket, NeighborAdvertPacket, NeighborSolicitPacket,
};
use pnet::packet::icmpv6::{Icmpv6Packet, Icmpv6Type, MutableIcmpv6Packet};
use pnet::packet::ip::IpNextHeaderProtocols;
use pnet::packet::ipv6::{Ipv6Packet, MutableIpv6Packet};
use pnet::packet::util::ipv6_checksum;

use super::ethernet::{self, Frame, Header};
use crate::mac::Mac;

/// All nodes of a link (RFC 4291 2.7.1).
pub(super) const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
/// What all solicited-node groups begin with: ff02::1:ff00:0/104 (RFC 4291 2.7.1).
const SOLICITED_NODE: [u8; 13] = [0xff, 0x02, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff];

const IPV6_HEADER: usize = 40;
/// Octets of a solicitation or advertisement before its options.
const MESSAGE: usize = 24;
/// Octets of an option with an Ethernet address: type, length, address (RFC 4861 4.6.1).
const LINK_LAYER_OPTION: usize = 8;
/// An option's length counts these (RFC 4861 4.6).
const OPTION_UNIT: usize = 8;

const SOLICITATION: u8 = 135;
const ADVERTISEMENT: u8 = 136;
/// The place of the checksum in a message, in words of two octets.
const CHECKSUM_WORD: usize = 1;
const SOURCE_LINK_LAYER: u8 = 1;
const TARGET_LINK_LAYER: u8 = 2;

/// Proof that no router forwarded the packet (RFC 4861 7.1).
const HOP_LIMIT: u8 = 255;

/// The flags of an advertisement (RFC 4861 4.4). The third, R (0x80), says that the sender is a router, one that others
/// may use as such. Nodes forward, but for this address they are hosts: they advertise no router by it, so it is never set.
const SOLICITED: u8 = 0x40;
const OVERRIDE: u8 = 0x20;

/// A message of neighbour discovery that concerns addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Message {
    Solicitation(Solicitation),
    Advertisement(Advertisement),
}

/// "Who has `target`?"
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Solicitation {
    /// Who asks; unspecified in a probe (duplicate address detection, RFC 4862 5.4.2).
    pub(super) source: Ipv6Addr,
    pub(super) target: Ipv6Addr,
    /// Where the one who asks is: its option says so, or else the Ethernet header. Linux leaves the option out when it
    /// asks a neighbour that it knows (RFC 4861 4.3 allows that).
    pub(super) sender_mac: Mac,
}

/// "`target` is at `target_mac`."
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Advertisement {
    pub(super) target: Ipv6Addr,
    /// Where it is: its option says so, or else the Ethernet header.
    pub(super) target_mac: Mac,
    /// It answers a question.
    pub(super) solicited: bool,
    /// It is to replace what others have in their tables.
    pub(super) overrides: bool,
}

/// How a question is answered. The sender of a probe has no address to which an answer could go, so RFC 4861 7.2.4 makes that answer one
/// to all, in the very form of an announcement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Manner {
    /// As RFC 4861 says.
    Owner,
    /// Without the override flag, as a proxy answers (RFC 4861 7.2.8): the successor's announcement may reach who asks before this does, and
    /// is to stay in its table. Who knows no hardware address yet takes ours (7.2.5), and who probes heeds no flag (RFC 4862 5.4.4).
    Leaver,
    /// In a frame to the one who asks (RFC 6085): a fellow probes, and the other fellows are not to take the answer for an
    /// announcement.
    ToFellow,
}

/// Octets that are no message of ours.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum ParseError {
    #[error("IPv6 packet that ends after {length} octets, before it should")]
    Truncated { length: usize },
    #[error("IP version {version} behind the EtherType of IPv6")]
    NotIpv6 { version: u8 },
    #[error("next header {next_header}: an extension header or another protocol than ICMPv6")]
    NotIcmpv6 { next_header: u8 },
    #[error("ICMPv6 type {icmp_type}, neither neighbour solicitation nor advertisement")]
    UnknownType { icmp_type: u8 },
    #[error("hop limit {hop_limit}, not 255: the packet was forwarded")]
    Forwarded { hop_limit: u8 },
    #[error("wrong checksum")]
    BadChecksum,
    #[error("code {code}, not 0")]
    UnknownCode { code: u8 },
    #[error("option {kind} of length {length}, which does not fit")]
    BadOption { kind: u8, length: u8 },
    #[error("the target is a multicast address")]
    MulticastTarget,
    #[error("a probe that goes to another group than a solicited-node one, or says where its sender is")]
    BadProbe,
    #[error("an answer to a question, sent to a group")]
    SolicitedToGroup,
}

impl Message {
    /// Reads what follows an Ethernet header of type IPv6; `sender` is that header's source.
    pub(super) fn parse(payload: &[u8], sender: Mac) -> Result<Self, ParseError> {
        let truncated = ParseError::Truncated { length: payload.len() };
        let ip = Ipv6Packet::new(payload).ok_or(truncated)?;
        if ip.get_version() != 6 {
            return Err(ParseError::NotIpv6 { version: ip.get_version() });
        }
        if ip.get_next_header() != IpNextHeaderProtocols::Icmpv6 {
            return Err(ParseError::NotIcmpv6 { next_header: ip.get_next_header().0 });
        }
        let end = IPV6_HEADER + usize::from(ip.get_payload_length());
        let icmp = payload.get(IPV6_HEADER..end).ok_or(truncated)?;
        let kind = icmp.first().copied().ok_or(truncated)?;
        if !matches!(kind, SOLICITATION | ADVERTISEMENT) {
            return Err(ParseError::UnknownType { icmp_type: kind });
        }
        let options = icmp.get(MESSAGE..).ok_or(truncated)?;
        verify(&ip, icmp)?;
        if kind == SOLICITATION {
            solicitation(&ip, icmp, options, sender).map(Self::Solicitation)
        } else {
            advertisement(&ip, icmp, options, sender).map(Self::Advertisement)
        }
    }
}

/// What RFC 4861 7.1.1 and 7.1.2 ask of both.
fn verify(ip: &Ipv6Packet<'_>, icmp: &[u8]) -> Result<(), ParseError> {
    if ip.get_hop_limit() != HOP_LIMIT {
        return Err(ParseError::Forwarded { hop_limit: ip.get_hop_limit() });
    }
    // Over all octets, the checksum's own too: zero when it is right (RFC 1071 1).
    if checksum(icmp, icmp.len(), ip.get_source(), ip.get_destination()) != 0 {
        return Err(ParseError::BadChecksum);
    }
    match Icmpv6Packet::new(icmp).map(|header| header.get_icmpv6_code().0) {
        Some(0) => Ok(()),
        code => Err(ParseError::UnknownCode { code: code.unwrap_or(0) }),
    }
}

/// RFC 4861 7.1.1.
fn solicitation(ip: &Ipv6Packet<'_>, icmp: &[u8], options: &[u8], sender: Mac) -> Result<Solicitation, ParseError> {
    let truncated = ParseError::Truncated { length: icmp.len() };
    let target = NeighborSolicitPacket::new(icmp).ok_or(truncated)?.get_target_addr();
    let option = link_layer_address(options, SOURCE_LINK_LAYER)?;
    if target.is_multicast() {
        return Err(ParseError::MulticastTarget);
    }
    let source = ip.get_source();
    if source.is_unspecified() && (option.is_some() || !is_solicited_node(ip.get_destination())) {
        return Err(ParseError::BadProbe);
    }
    Ok(Solicitation { source, target, sender_mac: option.unwrap_or(sender) })
}

/// RFC 4861 7.1.2.
fn advertisement(ip: &Ipv6Packet<'_>, icmp: &[u8], options: &[u8], sender: Mac) -> Result<Advertisement, ParseError> {
    let truncated = ParseError::Truncated { length: icmp.len() };
    let packet = NeighborAdvertPacket::new(icmp).ok_or(truncated)?;
    let option = link_layer_address(options, TARGET_LINK_LAYER)?;
    let (target, flags) = (packet.get_target_addr(), packet.get_flags());
    if target.is_multicast() {
        return Err(ParseError::MulticastTarget);
    }
    let solicited = flags & SOLICITED != 0;
    if solicited && ip.get_destination().is_multicast() {
        return Err(ParseError::SolicitedToGroup);
    }
    Ok(Advertisement { target, target_mac: option.unwrap_or(sender), solicited, overrides: flags & OVERRIDE != 0 })
}

/// The address in the first option of this kind, walking all of them (RFC 4861 4.6): one of length zero, or past the end,
/// spoils the whole; unknown ones are passed over.
fn link_layer_address(mut options: &[u8], wanted: u8) -> Result<Option<Mac>, ParseError> {
    let mut found = None;
    while let [kind, rest @ ..] = options {
        let length = rest.first().copied().unwrap_or(0);
        let bad = ParseError::BadOption { kind: *kind, length };
        let (option, behind) = options.split_at_checked(usize::from(length) * OPTION_UNIT).ok_or(bad)?;
        if option.is_empty() {
            return Err(bad);
        }
        if *kind == wanted && found.is_none() {
            let [_, _, address @ ..] = <[u8; LINK_LAYER_OPTION]>::try_from(option).map_err(|_| bad)?;
            found = Some(Mac(address));
        }
        options = behind;
    }
    Ok(found)
}

impl Solicitation {
    /// A question that claims nothing (RFC 4862 5.4.2).
    pub(super) fn probe(target: Ipv6Addr, mac: Mac) -> Frame {
        let group = solicited_node(target);
        let header = Header { destination: Mac::of_group(group), source: mac, ethertype: ethernet::IPV6 };
        packet(header, (Ipv6Addr::UNSPECIFIED, group), MESSAGE, |icmp| {
            let Some(mut message) = MutableNeighborSolicitPacket::new(icmp) else { return };
            message.set_icmpv6_type(Icmpv6Type(SOLICITATION));
            message.set_target_addr(target);
        })
    }

    /// Whether it claims nothing: its sender has no address yet.
    pub(super) fn is_probe(&self) -> bool {
        self.source.is_unspecified()
    }

    /// The answer: "the target is at `mac`" (RFC 4861 7.2.4).
    pub(super) fn answer(&self, mac: Mac, manner: Manner) -> Frame {
        let (solicited, overrides) = (!self.is_probe(), manner != Manner::Leaver);
        let answer = Advertisement { target: self.target, target_mac: mac, solicited, overrides };
        if solicited {
            return answer.emit(self.source, self.sender_mac);
        }
        let to = if manner == Manner::ToFellow { self.sender_mac } else { Mac::of_group(ALL_NODES) };
        answer.emit(ALL_NODES, to)
    }
}

impl Advertisement {
    /// Said unasked to all, to replace what they have in their tables (RFC 4861 7.2.6).
    pub(super) fn announcement(target: Ipv6Addr, mac: Mac) -> Frame {
        let advertisement = Self { target, target_mac: mac, solicited: false, overrides: true };
        advertisement.emit(ALL_NODES, Mac::of_group(ALL_NODES))
    }

    /// The frame that carries it. It comes from the address that it is about, which is valid on this segment by being
    /// answered for; the node may have no other.
    fn emit(&self, destination: Ipv6Addr, destination_mac: Mac) -> Frame {
        let header = Header { destination: destination_mac, source: self.target_mac, ethertype: ethernet::IPV6 };
        packet(header, (self.target, destination), MESSAGE + LINK_LAYER_OPTION, |icmp| {
            if let Some((_, option)) = icmp.split_at_mut_checked(MESSAGE) {
                let Mac([a, b, c, d, e, f]) = self.target_mac;
                // The unit of length is the whole option.
                option.copy_from_slice(&[TARGET_LINK_LAYER, 1, a, b, c, d, e, f]);
            }
            let Some(mut message) = MutableNeighborAdvertPacket::new(icmp) else { return };
            message.set_icmpv6_type(Icmpv6Type(ADVERTISEMENT));
            let flag = |set: bool, bit: u8| if set { bit } else { 0 };
            message.set_flags(flag(self.solicited, SOLICITED) | flag(self.overrides, OVERRIDE));
            message.set_target_addr(self.target);
        })
    }
}

/// The group in which questions for an address are asked (RFC 4291 2.7.1).
pub(super) fn solicited_node(address: Ipv6Addr) -> Ipv6Addr {
    let [.., a, b, c] = address.octets();
    let [d, e, f, g, h, i, j, k, l, m, n, o, p] = SOLICITED_NODE;
    Ipv6Addr::from([d, e, f, g, h, i, j, k, l, m, n, o, p, a, b, c])
}

fn is_solicited_node(address: Ipv6Addr) -> bool {
    address.octets().starts_with(&SOLICITED_NODE)
}

/// A frame with an IPv6 header and so many octets of ICMPv6, which `write` fills but for the checksum.
fn packet(header: Header, (from, to): (Ipv6Addr, Ipv6Addr), length: usize, write: impl FnOnce(&mut [u8])) -> Frame {
    Frame::new(header, IPV6_HEADER + length, |octets| {
        let Some((head, icmp)) = octets.split_at_mut_checked(IPV6_HEADER) else { return };
        if let Some(mut ip) = MutableIpv6Packet::new(head) {
            ip.set_version(6);
            // No message of ours is longer than a few octets.
            ip.set_payload_length(u16::try_from(length).unwrap_or(u16::MAX));
            ip.set_next_header(IpNextHeaderProtocols::Icmpv6);
            ip.set_hop_limit(HOP_LIMIT);
            ip.set_source(from);
            ip.set_destination(to);
        }
        write(icmp);
        let sum = checksum(icmp, CHECKSUM_WORD, from, to);
        if let Some(mut message) = MutableIcmpv6Packet::new(icmp) {
            message.set_checksum(sum);
        }
    })
}

/// The checksum with the pseudo-header (RFC 4443 2.3), leaving out the word at this place.
fn checksum(icmp: &[u8], left_out: usize, source: Ipv6Addr, destination: Ipv6Addr) -> u16 {
    ipv6_checksum(icmp, left_out, &[], &source, &destination, IpNextHeaderProtocols::Icmpv6)
}

#[cfg(test)]
mod tests;
