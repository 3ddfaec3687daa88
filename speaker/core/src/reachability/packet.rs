//! IP packets with a TCP segment that has no options and no data (RFC 9293 §3.1).

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use pnet::packet::ip::IpNextHeaderProtocols::Tcp;
use pnet::packet::ipv4::{self, Ipv4Flags, Ipv4Packet, MutableIpv4Packet};
use pnet::packet::ipv6::{Ipv6Packet, MutableIpv6Packet};
use pnet::packet::tcp::TcpFlags::{ACK, FIN, RST, SYN};
use pnet::packet::tcp::{self, MutableTcpPacket, TcpPacket};

/// The upper half of every probe's sequence number. A kernel filter finds the answers by it.
pub const SEQUENCE_TAG: u16 = u16::from_be_bytes(*b"lb");

/// Enough to reach a pod in another rack. A probe that loops between a node and a router soon expires.
pub(crate) const HOP_LIMIT: u8 = 16;
/// Linux's default.
const DEFAULT_HOP_LIMIT: u8 = 64;
const IPV4_HEADER: u8 = 20;
const IPV6_HEADER: u8 = 40;
const TCP_HEADER: u8 = 20;
const WINDOW: u16 = 1_024;

/// One segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Segment {
    /// The sender.
    pub source: SocketAddr,
    /// The receiver.
    pub destination: SocketAddr,
    /// Its role.
    pub kind: Kind,
    /// The sequence number of the probe's SYN, or the acknowledgment number outside a handshake.
    pub probe: u32,
}

/// The role of a segment. The first four belong to a handshake (RFC 9293 §3.5).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// The probe.
    Syn,
    /// The answer of an open port.
    SynAck,
    /// The answer of a closed port: RST and ACK.
    Refusal,
    /// Ends the half-open connection after a SYN-ACK.
    Reset,
    /// A segment of no connection.
    Ack,
    /// A segment outside the window, which the receiver must acknowledge (RFC 9293 §3.10.7.4). It has the flag FIN, because
    /// the sender's conntrack would take a plain ACK for a new connection, and change its port.
    Tickle,
}

impl Segment {
    /// The IP packet.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        const FITS: &str = "the buffer has the size of the header";
        let next = self.probe.wrapping_add(1);
        let (flags, sequence, acknowledgement) = match self.kind {
            Kind::Syn => (SYN, self.probe, 0),
            Kind::SynAck => (SYN | ACK, 0, next),
            Kind::Refusal => (RST | ACK, 0, next),
            Kind::Reset => (RST, next, 0),
            Kind::Ack => (ACK, 0, self.probe),
            Kind::Tickle => (FIN | ACK, 0, self.probe),
        };
        let hop_limit = if self.kind == Kind::Tickle { DEFAULT_HOP_LIMIT } else { HOP_LIMIT };
        let mut segment = [0; TCP_HEADER as usize];
        let mut tcp = MutableTcpPacket::new(&mut segment).expect(FITS);
        tcp.set_source(self.source.port());
        tcp.set_destination(self.destination.port());
        tcp.set_sequence(sequence);
        tcp.set_acknowledgement(acknowledgement);
        tcp.set_data_offset(TCP_HEADER / 4);
        tcp.set_flags(flags);
        tcp.set_window(WINDOW);
        if let (IpAddr::V4(source), IpAddr::V4(destination)) = (self.source.ip(), self.destination.ip()) {
            tcp.set_checksum(tcp::ipv4_checksum(&tcp.to_immutable(), &source, &destination));
            let mut header = [0; IPV4_HEADER as usize];
            let mut ip = MutableIpv4Packet::new(&mut header).expect(FITS);
            ip.set_version(4);
            ip.set_header_length(IPV4_HEADER / 4);
            ip.set_total_length((IPV4_HEADER + TCP_HEADER).into());
            ip.set_flags(Ipv4Flags::DontFragment);
            ip.set_ttl(hop_limit);
            ip.set_next_level_protocol(Tcp);
            ip.set_source(source);
            ip.set_destination(destination);
            ip.set_checksum(ipv4::checksum(&ip.to_immutable()));
            return [header, segment].concat();
        }
        let (source, destination) = (ipv6(self.source), ipv6(self.destination));
        tcp.set_checksum(tcp::ipv6_checksum(&tcp.to_immutable(), &source, &destination));
        let mut header = [0; IPV6_HEADER as usize];
        let mut ip = MutableIpv6Packet::new(&mut header).expect(FITS);
        ip.set_version(6);
        ip.set_payload_length(TCP_HEADER.into());
        ip.set_next_header(Tcp);
        ip.set_hop_limit(hop_limit);
        ip.set_source(source);
        ip.set_destination(destination);
        [&header[..], &segment].concat()
    }

    /// Reads an IP packet. The checksums are not verified, because offloading leaves them incomplete.
    #[must_use]
    pub fn decode(packet: &[u8]) -> Option<Self> {
        let (source, destination, header): (IpAddr, IpAddr, _) = if packet.first()? >> 4 == 4 {
            let ip = Ipv4Packet::new(packet).filter(|ip| ip.get_next_level_protocol() == Tcp)?;
            (ip.get_source().into(), ip.get_destination().into(), ip.get_header_length() * 4)
        } else {
            let ip = Ipv6Packet::new(packet).filter(|ip| ip.get_next_header() == Tcp)?;
            (ip.get_source().into(), ip.get_destination().into(), IPV6_HEADER)
        };
        let tcp = TcpPacket::new(packet.get(header.into()..)?)?;
        let (kind, probe) = match [SYN, RST, ACK].map(|flag| tcp.get_flags() & flag != 0) {
            [true, false, false] => (Kind::Syn, tcp.get_sequence()),
            [true, false, true] => (Kind::SynAck, tcp.get_acknowledgement().wrapping_sub(1)),
            [false, true, true] => (Kind::Refusal, tcp.get_acknowledgement().wrapping_sub(1)),
            [false, true, false] => (Kind::Reset, tcp.get_sequence().wrapping_sub(1)),
            [false, false, true] => (Kind::Ack, tcp.get_acknowledgement()),
            _ => return None,
        };
        let (source, destination) = ((source, tcp.get_source()).into(), (destination, tcp.get_destination()).into());
        Some(Self { source, destination, kind, probe })
    }
}

fn ipv6(socket: SocketAddr) -> Ipv6Addr {
    match socket.ip() {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    }
}

/// Whether a received packet has passed a router, as that of a pod behind the sending node has. A pod on the node's own
/// network answers with Linux's default hop limit, and even through a node that forwards nothing.
pub(super) fn is_forwarded(packet: &[u8]) -> bool {
    let offset = if packet.first().is_some_and(|byte| byte >> 4 == 4) { 8 } else { 7 };
    packet.get(offset) != Some(&DEFAULT_HOP_LIMIT)
}
