//! Tests the parser with known frames, truncated frames and random bytes.

use super::*;

const NODE: Mac = Mac([2, 0, 0, 0, 0, 0x21]);
const CLIENT: Mac = Mac([2, 0, 0, 0, 0, 0x64]);
const ALL: Mac = Mac([0xff; 6]);

#[test]
fn an_arp_reply_claims_its_sender_address() {
    let frame = arp_frame(2, NODE, CLIENT, [192, 168, 33, 50], [192, 168, 33, 100]);
    let claim = parse(&frame).unwrap().claim().unwrap();
    assert_eq!(claim, Claim { address: "192.168.33.50".parse().unwrap(), mac: NODE, gratuitous: false });
}

#[test]
fn broadcast_request_or_reply_for_the_own_address_is_gratuitous() {
    for operation in [1, 2] {
        let frame = arp_frame(operation, NODE, ALL, [192, 168, 33, 50], [192, 168, 33, 50]);
        let claim = parse(&frame).unwrap().claim().unwrap();
        assert!(claim.gratuitous, "operation {operation}");
    }
}

#[test]
fn an_arp_request_claims_only_its_sender_address() {
    let frame = arp_frame(1, CLIENT, ALL, [192, 168, 33, 100], [192, 168, 33, 50]);
    let claim = parse(&frame).unwrap().claim().unwrap();
    assert_eq!((claim.address, claim.mac, claim.gratuitous), ("192.168.33.100".parse().unwrap(), CLIENT, false));
}

#[test]
fn an_arp_probe_claims_nothing() {
    let frame = arp_frame(1, NODE, ALL, [0, 0, 0, 0], [192, 168, 33, 50]);
    assert_eq!(parse(&frame).unwrap().claim(), None);
}

#[test]
fn a_neighbor_advertisement_claims_its_target_for_the_mac_in_its_option() {
    let frame = advertisement_frame(0x60, Some(Mac([2, 0, 0, 0, 0, 9])));
    let claim = parse(&frame).unwrap().claim().unwrap();
    let wanted = Claim { address: "fd00:33::50".parse().unwrap(), mac: Mac([2, 0, 0, 0, 0, 9]), gratuitous: false };
    assert_eq!(claim, wanted);
}

#[test]
fn an_advertisement_without_option_claims_for_the_ethernet_source_and_unsolicited_is_gratuitous() {
    let claim = parse(&advertisement_frame(0x20, None)).unwrap().claim().unwrap();
    assert_eq!((claim.mac, claim.gratuitous), (NODE, true));
}

#[test]
fn advertisement_with_a_lower_hop_limit_is_rejected() {
    let mut frame = advertisement_frame(0x60, None);
    frame[14 + 7] = 254;
    assert_eq!(parse(&frame), None);
}

#[test]
fn a_solicitation_is_parsed_and_claims_nothing() {
    let mut frame = advertisement_frame(0, None);
    frame[14 + 40] = 135;
    let parsed = parse(&frame).unwrap();
    let target: Ipv6Addr = "fd00:33::50".parse().unwrap();
    assert!(matches!(parsed.message, Message::NeighborSolicitation { target: t, .. } if t == target));
    assert_eq!(parsed.claim(), None);
}

#[test]
fn every_truncation_of_a_valid_frame_is_refused() {
    let arp = arp_frame(2, NODE, CLIENT, [192, 168, 33, 50], [192, 168, 33, 100]);
    let na = advertisement_frame(0x60, None);
    for (frame, whole) in [(&arp, 14 + 28), (&na, 14 + 40 + 24)] {
        assert!(parse(&frame[..whole]).is_some());
        for length in 0..whole {
            assert_eq!(parse(&frame[..length]), None, "{length} bytes of {whole}");
        }
    }
}

#[test]
fn random_bytes_never_panic() {
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut next = move || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state
    };
    let templates = [
        arp_frame(2, NODE, CLIENT, [192, 168, 33, 50], [192, 168, 33, 100]),
        advertisement_frame(0x60, Some(NODE)),
        Vec::new(),
    ];
    for round in 0..20_000 {
        // Keep most bytes of a valid frame, so that the input reaches the deeper branches.
        let mut frame = templates[round % templates.len()].clone();
        frame.resize((next() % 128) as usize, 0);
        for byte in &mut frame {
            if next() % 8 == 0 {
                *byte = next() as u8;
            }
        }
        if let Some(parsed) = parse(&frame) {
            let _ = parsed.claim();
        }
    }
}

fn arp_frame(operation: u8, sender: Mac, destination: Mac, from: [u8; 4], to: [u8; 4]) -> Vec<u8> {
    let mut frame = [destination.0.as_slice(), &sender.0, &[8, 6, 0, 1, 8, 0, 6, 4, 0, operation]].concat();
    frame.extend([sender.0.as_slice(), &from, &[0; 6], &to].concat());
    frame
}

fn advertisement_frame(flags: u8, option: Option<Mac>) -> Vec<u8> {
    let target: Ipv6Addr = "fd00:33::50".parse().unwrap();
    let mut frame = [ALL.0.as_slice(), &NODE.0, &[0x86, 0xdd, 0x60, 0, 0, 0, 0, 32, 58, 255]].concat();
    frame.extend([target.octets(), "ff02::1".parse::<Ipv6Addr>().unwrap().octets()].concat());
    frame.extend([136, 0, 0, 0, flags, 0, 0, 0]);
    frame.extend(target.octets());
    if let Some(mac) = option {
        frame.extend([2, 1]);
        frame.extend(mac.0);
    }
    frame
}
