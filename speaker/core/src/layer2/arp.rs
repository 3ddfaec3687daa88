//! ARP for IPv4 over Ethernet (RFC 826), with the probes and announcements of RFC 5227.
//!
//! Parsing never panics, and ignores Ethernet padding after the packet.

use std::net::Ipv4Addr;

use pnet::packet::arp::{ArpHardwareType, ArpOperation, ArpPacket, MutableArpPacket};
use pnet::packet::ethernet::EtherType;

use super::DropReason;
use super::ethernet::{self, Frame, Header};
use crate::mac::Mac;

/// The packet length in bytes.
const LENGTH: usize = 28;
/// ar$hrd of Ethernet.
const ETHERNET_HARDWARE: u16 = 1;
/// ar$pro of IPv4.
const IPV4_PROTOCOL: u16 = 0x0800;

/// An ARP packet for IPv4 over Ethernet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Packet {
    pub(super) operation: Operation,
    pub(super) sender_mac: Mac,
    pub(super) sender_ip: Ipv4Addr,
    pub(super) target_mac: Mac,
    pub(super) target_ip: Ipv4Addr,
}

/// The values of ar$op that hosts use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    Request = 1,
    Reply = 2,
}

impl Packet {
    /// Parses the payload of an Ethernet frame of type ARP.
    pub(super) fn parse(payload: &[u8]) -> Result<Self, DropReason> {
        let packet = ArpPacket::new(payload).ok_or(DropReason::Truncated)?;
        let ethernet = packet.get_hardware_type().0 == ETHERNET_HARDWARE && packet.get_hw_addr_len() == 6;
        let ipv4 = packet.get_protocol_type().0 == IPV4_PROTOCOL && packet.get_proto_addr_len() == 4;
        if !(ethernet && ipv4) {
            return Err(DropReason::UnsupportedArp);
        }
        let operation = match packet.get_operation().0 {
            1 => Operation::Request,
            2 => Operation::Reply,
            _ => return Err(DropReason::UnknownOperation),
        };
        Ok(Self {
            operation,
            sender_mac: Mac(packet.get_sender_hw_addr().octets()),
            sender_ip: packet.get_sender_proto_addr(),
            target_mac: Mac(packet.get_target_hw_addr().octets()),
            target_ip: packet.get_target_proto_addr(),
        })
    }

    /// The reply that maps the requested address to `mac` (RFC 826, "Packet Reception").
    pub(super) fn reply(request: &Self, mac: Mac) -> Self {
        Self {
            operation: Operation::Reply,
            sender_mac: mac,
            sender_ip: request.target_ip,
            target_mac: request.sender_mac,
            target_ip: request.sender_ip,
        }
    }

    /// An announcement in the standard form of a request (RFC 5227 §2.3).
    pub(super) fn announcement(address: Ipv4Addr, mac: Mac) -> Self {
        Self {
            operation: Operation::Request,
            sender_mac: mac,
            sender_ip: address,
            target_mac: Mac::ZERO,
            target_ip: address,
        }
    }

    /// An announcement in the form of a reply, for hosts that learn only from replies (RFC 5944 §4.6).
    ///
    /// The target MAC must equal the sender's. Otherwise Linux treats the packet as an ordinary reply, and ignores it
    /// for one second after the cache entry last changed (`arp_is_garp` in net/ipv4/arp.c).
    pub(super) fn gratuitous_reply(address: Ipv4Addr, mac: Mac) -> Self {
        Self { operation: Operation::Reply, sender_mac: mac, sender_ip: address, target_mac: mac, target_ip: address }
    }

    /// A probe: a request whose sender address is zero, so that it updates no cache (RFC 5227 §2.1.1).
    pub(super) fn probe(address: Ipv4Addr, mac: Mac) -> Self {
        Self { sender_ip: Ipv4Addr::UNSPECIFIED, ..Self::announcement(address, mac) }
    }

    /// Whether this is an announcement (RFC 5227 §1.1).
    pub(super) fn is_gratuitous(&self) -> bool {
        self.sender_ip == self.target_ip && !self.sender_ip.is_unspecified()
    }

    /// Builds the frame that carries this packet to `destination`.
    pub(super) fn emit(&self, destination: Mac) -> Frame {
        let header = Header { destination, source: self.sender_mac, ethertype: ethernet::ARP };
        Frame::new(header, LENGTH, |bytes| self.write(bytes))
    }

    fn write(&self, bytes: &mut [u8]) {
        let Some(mut packet) = MutableArpPacket::new(bytes) else { return };
        packet.set_hardware_type(ArpHardwareType(ETHERNET_HARDWARE));
        packet.set_protocol_type(EtherType(IPV4_PROTOCOL));
        packet.set_hw_addr_len(6);
        packet.set_proto_addr_len(4);
        packet.set_operation(ArpOperation(self.operation as u16));
        packet.set_sender_hw_addr(self.sender_mac.0.into());
        packet.set_sender_proto_addr(self.sender_ip);
        packet.set_target_hw_addr(self.target_mac.0.into());
        packet.set_target_proto_addr(self.target_ip);
    }
}

#[cfg(test)]
mod tests;
