//! Tests the requests against the frame parser, and their checksum.

use super::*;
use crate::observers::recorder::frame::{Message, parse};

fn requester() -> Requester {
    Requester { mac: Mac([2, 0x33, 0, 0, 0, 1]), v4: Ipv4Addr::new(192, 168, 33, 1), v6: "fd00:33::1".parse().unwrap() }
}

#[test]
fn arp_request_is_broadcast_and_claims_only_the_sender_address() {
    let parsed = parse(&requester().request("192.168.33.50".parse().unwrap())).unwrap();
    assert_eq!(parsed.destination, Mac([0xff; 6]));
    let Message::ArpRequest(arp) = parsed.message else { panic!("{parsed:?}") };
    assert_eq!((arp.target, arp.sender), (Ipv4Addr::new(192, 168, 33, 50), Ipv4Addr::new(192, 168, 33, 1)));
    assert_eq!(parsed.claim().unwrap().mac, requester().mac);
}

#[test]
fn address_outside_the_segment_gets_a_probe() {
    let parsed = parse(&requester().request("192.0.2.240".parse().unwrap())).unwrap();
    let Message::ArpRequest(arp) = parsed.message else { panic!("{parsed:?}") };
    assert_eq!((arp.target, arp.sender), (Ipv4Addr::new(192, 0, 2, 240), Ipv4Addr::UNSPECIFIED));
}

#[test]
fn a_solicitation_goes_to_the_solicited_node_group() {
    let frame = requester().request("fd00:33::1:2345:6789".parse().unwrap());
    let parsed = parse(&frame).unwrap();
    assert_eq!(parsed.destination, Mac([0x33, 0x33, 0xff, 0x45, 0x67, 0x89]));
    let wanted: Ipv6Addr = "fd00:33::1:2345:6789".parse().unwrap();
    assert!(matches!(parsed.message, Message::NeighborSolicitation { target, .. } if target == wanted), "{parsed:?}");
    let group: Ipv6Addr = "ff02::1:ff45:6789".parse().unwrap();
    assert_eq!(frame[38..54], group.octets());
}

#[test]
fn a_checksum_over_a_message_with_its_checksum_is_zero() {
    let frame = requester().request("fd00:33::50".parse().unwrap());
    let destination: [u8; 16] = frame[38..54].try_into().unwrap();
    assert_ne!(frame[56..58], [0, 0]);
    assert_eq!(icmpv6_checksum(requester().v6, destination.into(), &frame[54..]), 0);
}
