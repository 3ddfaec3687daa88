use super::super::ethernet::{HEADER, Header};
use super::*;
use crate::testing;
use proptest::prelude::*;

const OURS: Mac = Mac([0x02, 0, 0, 0, 0, 0x0a]);
const HOST: Mac = Mac([0x02, 0, 0, 0, 0, 0xc1]);
const ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 10);
const CLIENT: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 200);

/// As `tcpdump -xx` shows it: a host with 192.0.2.200 asks for 192.0.2.10.
const REQUEST: [u8; 42] = [
    0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x02, 0x00, 0x00, 0x00, 0x00, 0xc1, 0x08, 0x06, // Ethernet
    0x00, 0x01, 0x08, 0x00, 0x06, 0x04, 0x00, 0x01, // Ethernet, IPv4, request
    0x02, 0x00, 0x00, 0x00, 0x00, 0xc1, 192, 0, 2, 200, // sender
    0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 192, 0, 2, 10, // target
];

fn parse(frame: &[u8]) -> Result<Packet, DropReason> {
    Packet::parse(&frame[HEADER..])
}

#[test]
fn request_is_parsed() {
    let (header, payload) = Header::parse(&REQUEST).unwrap();
    assert_eq!((header.destination, header.ethertype), (Mac::BROADCAST, 0x0806));
    let expected = Packet {
        operation: Operation::Request,
        sender_mac: HOST,
        sender_ip: CLIENT,
        target_mac: Mac::ZERO,
        target_ip: ADDRESS,
    };
    assert_eq!(Packet::parse(payload), Ok(expected));
}

#[test]
fn reply_has_the_expected_bytes() {
    let answer = Packet::reply(&parse(&REQUEST).unwrap(), OURS).emit(HOST);
    let expected: [u8; 42] = [
        0x02, 0x00, 0x00, 0x00, 0x00, 0xc1, 0x02, 0x00, 0x00, 0x00, 0x00, 0x0a, 0x08, 0x06, // Ethernet
        0x00, 0x01, 0x08, 0x00, 0x06, 0x04, 0x00, 0x02, // Ethernet, IPv4, reply
        0x02, 0x00, 0x00, 0x00, 0x00, 0x0a, 192, 0, 2, 10, // sender
        0x02, 0x00, 0x00, 0x00, 0x00, 0xc1, 192, 0, 2, 200, // target
    ];
    assert_eq!(answer.as_bytes(), expected);
}

#[test]
fn announcement_has_the_expected_bytes_in_both_forms() {
    let request = Packet::announcement(ADDRESS, OURS).emit(Mac::BROADCAST);
    assert_eq!(request.as_bytes(), testing::announcement(OURS, ADDRESS));
    let reply = Packet::gratuitous_reply(ADDRESS, OURS).emit(Mac::BROADCAST);
    assert_eq!(reply.as_bytes(), testing::arp(2, (OURS, ADDRESS), (OURS, ADDRESS), Mac::BROADCAST));
    assert!(parse(request.as_bytes()).unwrap().is_gratuitous());
    assert!(parse(reply.as_bytes()).unwrap().is_gratuitous());
}

#[test]
fn a_probe_claims_nothing() {
    let probe = Packet::probe(ADDRESS, OURS).emit(Mac::BROADCAST);
    assert_eq!(probe.as_bytes(), testing::arp_request(OURS, Ipv4Addr::UNSPECIFIED, ADDRESS));
    assert!(!parse(probe.as_bytes()).unwrap().is_gratuitous());
    assert!(!Packet::probe(Ipv4Addr::UNSPECIFIED, OURS).is_gratuitous());
}

#[test]
fn padding_after_the_packet_is_ignored() {
    let mut padded = REQUEST.to_vec();
    padded.resize(60, 0);
    assert_eq!(parse(&padded), parse(&REQUEST));
}

#[test]
fn truncated_packet_reports_its_length_and_truncated_header_is_none() {
    for length in HEADER..REQUEST.len() {
        assert_eq!(parse(&REQUEST[..length]), Err(DropReason::Truncated));
    }
    for length in 0..HEADER {
        assert_eq!(Header::parse(&REQUEST[..length]), None);
    }
}

#[test]
fn other_hardware_and_protocols_are_unsupported() {
    for (byte, value) in [(14, 1), (15, 6), (16, 0x86), (17, 0xdd), (18, 8), (18, 0), (19, 16), (19, 0)] {
        let mut frame = REQUEST;
        frame[byte] = value;
        assert_eq!(parse(&frame), Err(DropReason::UnsupportedArp), "byte {byte} = {value}");
    }
}

#[test]
fn unknown_operation_is_named_in_the_error() {
    for operation in [0, 3, 8, 255] {
        let mut frame = REQUEST;
        frame[21] = operation;
        assert_eq!(parse(&frame), Err(DropReason::UnknownOperation));
    }
}

#[test]
fn vlan_tags_are_detected() {
    for (tag, tagged) in [([0x81, 0x00], true), ([0x88, 0xa8], true), ([0x08, 0x06], false)] {
        let mut frame = REQUEST;
        frame[12..14].copy_from_slice(&tag);
        assert_eq!(Header::parse(&frame).unwrap().0.is_tagged(), tagged, "{tag:?}");
    }
}

proptest! {
    #[test]
    fn packets_round_trip(
        reply in any::<bool>(), sender in any::<([u8; 6], u32)>(), target in any::<([u8; 6], u32)>(), to in any::<[u8; 6]>(),
    ) {
        let packet = Packet {
            operation: if reply { Operation::Reply } else { Operation::Request },
            sender_mac: Mac(sender.0),
            sender_ip: sender.1.into(),
            target_mac: Mac(target.0),
            target_ip: target.1.into(),
        };
        let frame = packet.emit(Mac(to));
        prop_assert_eq!(parse(frame.as_bytes()), Ok(packet));
        let (header, _) = Header::parse(frame.as_bytes()).unwrap();
        prop_assert_eq!((header.destination, header.ethertype), (Mac(to), ethernet::ARP));
    }

    #[test]
    fn arbitrary_bytes_do_not_panic(bytes in prop::collection::vec(any::<u8>(), 0..80)) {
        let _ = Packet::parse(&bytes);
        if let Some((_, payload)) = Header::parse(&bytes) {
            prop_assert_eq!(payload.len() + HEADER, bytes.len());
        }
    }
}
