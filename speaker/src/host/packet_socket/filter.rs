//! Classic BPF programs (linux/filter.h) that select the frames that wake the process.
//!
//! A frame passes if it is an untagged request or reply of its protocol, sent to this interface, to a group or by
//! broadcast. The filters drop our own frames, frames for other hosts (seen in promiscuous mode) and NDP behind an
//! extension header. They also drop frames for an upper interface, such as a VLAN: the kernel strips the tag and shows
//! those to both interfaces.
//!
//! ARP requests are broadcast to every node, so the ARP filter also matches on our addresses.

use std::net::Ipv4Addr;

use socket2::SockFilter;
use speaker_core::bgp::Family;
use speaker_core::node_rules::relay::self_test::PORT;
use speaker_core::reachability::SEQUENCE_TAG;

/// The longest frame that is received: an Ethernet header and a standard payload. The options of a neighbor
/// solicitation may fill it, and the checksum covers them all.
pub(crate) const FRAME_CAPACITY: usize = 1514;

const LOAD_BYTE: u16 = (libc::BPF_LD | libc::BPF_B | libc::BPF_ABS) as u16;
const LOAD_HALF: u16 = (libc::BPF_LD | libc::BPF_H | libc::BPF_ABS) as u16;
const LOAD_WORD: u16 = (libc::BPF_LD | libc::BPF_W | libc::BPF_ABS) as u16;
const JUMP_EQUAL: u16 = (libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K) as u16;
const JUMP_EQUAL_X: u16 = (libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_X) as u16;
const JUMP_IF_ANY: u16 = (libc::BPF_JMP | libc::BPF_JSET | libc::BPF_K) as u16;
const JUMP: u16 = (libc::BPF_JMP | libc::BPF_JA) as u16;
const TO_X: u16 = (libc::BPF_MISC | libc::BPF_TAX) as u16;
const FROM_X: u16 = (libc::BPF_MISC | libc::BPF_TXA) as u16;
const RETURN: u16 = (libc::BPF_RET | libc::BPF_K) as u16;
/// The base offset of the kernel's metadata about a frame (linux/filter.h, `SKF_AD_OFF`).
const ANCILLARY: u32 = libc::SKF_AD_OFF as u32;

/// Sent to another host (linux/if_packet.h).
const PACKET_OTHERHOST: u32 = 3;
/// Sent by this host (linux/if_packet.h).
const PACKET_OUTGOING: u32 = 4;

const PASS: SockFilter = SockFilter::new(RETURN, 0, 0, FRAME_CAPACITY as u32);
const DROP: SockFilter = SockFilter::new(RETURN, 0, 0, 0);

/// The most addresses in an ARP filter. Each one takes two of the kernel's 4,096 instructions and two comparisons per
/// request on the segment. A socket's memory for filters (`net.core.optmem_max`) may also be small.
const MAX_ADDRESSES: usize = 512;
/// The longest jump of a conditional instruction.
const MAX_JUMP: usize = 255;

/// The start of both ARP filters: replies pass, and requests continue after it. `interface` is the socket's interface
/// index.
fn arp_prologue(interface: u32) -> Vec<SockFilter> {
    vec![
        SockFilter::new(LOAD_HALF, 0, 0, 12), // ethertype
        SockFilter::new(JUMP_EQUAL, 0, 10, libc::ETH_P_ARP as u32),
        SockFilter::new(LOAD_WORD, 0, 0, ANCILLARY.wrapping_add(libc::SKF_AD_PKTTYPE as u32)),
        SockFilter::new(JUMP_EQUAL, 8, 0, PACKET_OUTGOING),
        SockFilter::new(JUMP_EQUAL, 7, 0, PACKET_OTHERHOST),
        SockFilter::new(LOAD_WORD, 0, 0, ANCILLARY.wrapping_add(libc::SKF_AD_IFINDEX as u32)),
        SockFilter::new(JUMP_EQUAL, 0, 5, interface),
        SockFilter::new(LOAD_WORD, 0, 0, ANCILLARY.wrapping_add(libc::SKF_AD_VLAN_TAG_PRESENT as u32)),
        SockFilter::new(JUMP_EQUAL, 0, 3, 0),
        SockFilter::new(LOAD_HALF, 0, 0, 20), // operation
        SockFilter::new(JUMP_EQUAL, 3, 0, 1), // request
        SockFilter::new(JUMP_EQUAL, 1, 0, 2), // reply
        DROP,
        PASS,
    ]
}

/// Passes all ARP requests and replies (RFC 826).
pub(super) fn arp(interface: u32) -> Vec<SockFilter> {
    let mut program = arp_prologue(interface);
    program.push(PASS);
    program
}

/// Passes ARP replies, announcements (RFC 5227 §1.1) and requests for or from one of these addresses. With too many
/// addresses, it passes all requests.
pub(super) fn arp_about(addresses: &[Ipv4Addr], interface: u32) -> Vec<SockFilter> {
    if addresses.len() > MAX_ADDRESSES {
        return arp(interface);
    }
    let mut program = arp_prologue(interface);
    program.extend([
        SockFilter::new(LOAD_WORD, 0, 0, 28), // sender's address
        SockFilter::new(TO_X, 0, 0, 0),
        SockFilter::new(LOAD_WORD, 0, 0, 38), // target's address
        SockFilter::new(JUMP_EQUAL_X, 0, 1, 0),
        PASS,
    ]);
    program.extend(pass_if_among(addresses));
    program.push(SockFilter::new(FROM_X, 0, 0, 0));
    program.extend(pass_if_among(addresses));
    program.push(DROP);
    program
}

/// Passes the frame if the accumulator holds one of these addresses, and otherwise continues.
fn pass_if_among(addresses: &[Ipv4Addr]) -> impl Iterator<Item = SockFilter> {
    addresses.chunks(MAX_JUMP).flat_map(|chunk| {
        let to_pass = (1..=chunk.len()).rev().map(|distance| u8::try_from(distance).unwrap_or(u8::MAX));
        let compare =
            |(address, distance): (&Ipv4Addr, u8)| SockFilter::new(JUMP_EQUAL, distance, 0, (*address).into());
        chunk.iter().zip(to_pass).map(compare).chain([SockFilter::new(JUMP, 0, 0, 1), PASS])
    })
}

/// The offsets of the protocol number and of the TCP header, in a packet without a link-layer header and IP options.
fn offsets(family: Family) -> (u32, u32) {
    if family == Family::V4 { (9, 20) } else { (6, 40) }
}

/// Passes the segments of the relay's self-test. No connection has the port discard at both ends.
pub(super) fn self_test(family: Family) -> [SockFilter; 6] {
    let (protocol, tcp) = offsets(family);
    [
        SockFilter::new(LOAD_WORD, 0, 0, tcp), // both ports
        SockFilter::new(JUMP_EQUAL, 0, 3, u32::from(PORT) << 16 | u32::from(PORT)),
        SockFilter::new(LOAD_BYTE, 0, 0, protocol),
        SockFilter::new(JUMP_EQUAL, 0, 1, libc::IPPROTO_TCP as u32),
        PASS,
        DROP,
    ]
}

/// Passes the SYNs and resets whose acknowledgment number starts with the probes' tag.
pub(super) fn probe_answers(family: Family) -> [SockFilter; 8] {
    const SYN_OR_RST: u32 = 0x06;
    let (protocol, tcp) = offsets(family);
    [
        SockFilter::new(LOAD_HALF, 0, 0, tcp + 8), // acknowledgement number
        SockFilter::new(JUMP_EQUAL, 0, 5, SEQUENCE_TAG.into()),
        SockFilter::new(LOAD_BYTE, 0, 0, protocol),
        SockFilter::new(JUMP_EQUAL, 0, 3, libc::IPPROTO_TCP as u32),
        SockFilter::new(LOAD_BYTE, 0, 0, tcp + 13), // flags
        SockFilter::new(JUMP_IF_ANY, 0, 1, SYN_OR_RST),
        PASS,
        DROP,
    ]
}

/// Passes neighbor solicitations and advertisements (RFC 4861). The filter runs for every IPv6 frame, so the checks
/// that reject most frames come first.
pub(super) fn neighbor_discovery(interface: u32) -> [SockFilter; 16] {
    [
        SockFilter::new(LOAD_HALF, 0, 0, 12), // ethertype
        SockFilter::new(JUMP_EQUAL, 0, 13, libc::ETH_P_IPV6 as u32),
        SockFilter::new(LOAD_BYTE, 0, 0, 20), // next header
        SockFilter::new(JUMP_EQUAL, 0, 11, libc::IPPROTO_ICMPV6 as u32),
        SockFilter::new(LOAD_BYTE, 0, 0, 54),   // type
        SockFilter::new(JUMP_EQUAL, 1, 0, 135), // neighbor solicitation
        SockFilter::new(JUMP_EQUAL, 0, 8, 136), // neighbor advertisement
        SockFilter::new(LOAD_WORD, 0, 0, ANCILLARY.wrapping_add(libc::SKF_AD_PKTTYPE as u32)),
        SockFilter::new(JUMP_EQUAL, 6, 0, PACKET_OUTGOING),
        SockFilter::new(JUMP_EQUAL, 5, 0, PACKET_OTHERHOST),
        SockFilter::new(LOAD_WORD, 0, 0, ANCILLARY.wrapping_add(libc::SKF_AD_IFINDEX as u32)),
        SockFilter::new(JUMP_EQUAL, 0, 3, interface),
        SockFilter::new(LOAD_WORD, 0, 0, ANCILLARY.wrapping_add(libc::SKF_AD_VLAN_TAG_PRESENT as u32)),
        SockFilter::new(JUMP_EQUAL, 0, 1, 0),
        PASS,
        DROP,
    ]
}
