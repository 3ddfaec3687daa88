//! Builds broadcast ARP requests (RFC 826) and multicast neighbor solicitations (RFC 4861 §4.3), as a kernel sends
//! them.

#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::frame::Mac;

/// The sender of a request.
#[derive(Clone, Copy, Debug)]
pub struct Requester {
    /// Its MAC, to which replies are sent.
    pub mac: Mac,
    /// Its IPv4 address on the segment.
    pub v4: Ipv4Addr,
    /// Its IPv6 address on the segment.
    pub v6: Ipv6Addr,
}

impl Requester {
    /// Builds the frame that resolves `target`.
    #[must_use]
    pub fn request(&self, target: IpAddr) -> Vec<u8> {
        match target {
            IpAddr::V4(target) => self.arp_request(target),
            IpAddr::V6(target) => self.solicitation(target),
        }
    }

    /// A speaker takes a request for an address outside the segment as proof that a router serves it. An owner replies
    /// to a probe too (RFC 5227 §2.1.1), which proves nothing, so such an address gets one. The lab's subnets are /24.
    fn arp_request(&self, target: Ipv4Addr) -> Vec<u8> {
        let header = [0x08, 0x06, 0, 1, 0x08, 0, 6, 4, 0, 1];
        let source = if target.octets()[..3] == self.v4.octets()[..3] { self.v4 } else { Ipv4Addr::UNSPECIFIED };
        let sender = [self.mac.0.as_slice(), &source.octets()].concat();
        [[0xff; 6].as_slice(), &self.mac.0, &header, &sender, &[0; 6], &target.octets()].concat()
    }

    fn solicitation(&self, target: Ipv6Addr) -> Vec<u8> {
        let [.., c, d, e] = target.octets();
        let group = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, 0xff00 | u16::from(c), u16::from_be_bytes([d, e]));
        let mut icmp = [[135, 0, 0, 0, 0, 0, 0, 0].as_slice(), &target.octets(), &[1, 1], &self.mac.0].concat();
        let checksum = icmpv6_checksum(self.v6, group, &icmp);
        icmp[2..4].copy_from_slice(&checksum.to_be_bytes());
        let ethernet = [[0x33, 0x33, 0xff, c, d, e].as_slice(), &self.mac.0, &[0x86, 0xdd]].concat();
        let ip = [[0x60, 0, 0, 0, 0, 32, 58, 255].as_slice(), &self.v6.octets(), &group.octets()].concat();
        [ethernet, ip, icmp].concat()
    }
}

/// RFC 4443 §2.3: over the pseudo-header of RFC 8200 §8.1 and the message, whose own checksum field is zero.
fn icmpv6_checksum(source: Ipv6Addr, destination: Ipv6Addr, message: &[u8]) -> u16 {
    let length = u32::try_from(message.len()).unwrap_or_default().to_be_bytes();
    let covered = [&source.octets()[..], &destination.octets(), &length, &[0, 0, 0, 58], message].concat();
    let words = covered.chunks(2).map(|pair| u32::from(pair[0]) << 8 | u32::from(pair.get(1).copied().unwrap_or(0)));
    let mut sum: u32 = words.sum();
    while sum > 0xffff {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    !(sum as u16)
}
