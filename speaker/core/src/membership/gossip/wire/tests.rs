//! The golden bytes of each packet, and invalid input.

use proptest::prelude::*;

use super::super::tests::{CLUSTER, identity};
use super::*;

/// One packet of each type, with its bytes after the header.
fn golden() -> [(SyncPacket, Vec<u8>); 5] {
    let mut sums = Box::new([0; BUCKETS]);
    sums[1] = 0x0102_0304;
    let mut sum_bytes = vec![1, 0, 0, 0, 0, 1, 2, 3, 4];
    sum_bytes.resize(1 + 4 * BUCKETS, 0);
    let stamp = Stamp { node: NodeId(0x11), incarnation: Incarnation(2), version: 3 };
    let digest = Digest { low: NodeId(0x10), high: NodeId(0x1f), stamps: vec![stamp] };
    let here = Entry::Up { identity: identity(0x11), version: 3, record: [0xaa, 0xbb].into() };
    let v6 = Identity::new(NodeId(0x12), Incarnation(5), 6, "[2001:db8::7]:7945".parse().expect("an address"));
    let number = |low: u8| [0, 0, 0, 0, 0, 0, 0, low];
    let own = [number(0x11), number(1), number(0x11)].concat();
    let up_bytes = [&[1][..], &own, &[4, 10, 0, 0, 0x11, 0x1f, 0x09], &number(3), &[0, 2, 0xaa, 0xbb]].concat();
    let v6_bytes = [
        [&[2][..], &number(0x12), &number(5), &number(6)].concat(),
        vec![6, 0x20, 0x01, 0x0d, 0xb8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 7, 0x1f, 0x09],
    ]
    .concat();
    [
        (SyncPacket::Sums(sums), sum_bytes),
        (
            SyncPacket::Digest(vec![digest]),
            [&[2, 0, 1][..], &number(0x10), &number(0x1f), &[0, 1], &number(0x11), &number(2), &number(3)].concat(),
        ),
        (SyncPacket::Want(vec![NodeId(0x11), NodeId(0x12)]), [&[3, 0, 2][..], &number(0x11), &number(0x12)].concat()),
        (SyncPacket::Entries(vec![here.clone(), Entry::Down(v6)]), [&[4, 0, 2][..], &up_bytes, &v6_bytes].concat()),
        (SyncPacket::Push(here), [&[5][..], &up_bytes].concat()),
    ]
}

#[test]
fn each_packet_matches_the_golden_bytes() {
    for (packet, bytes) in golden() {
        let datagram = packet.encode(CLUSTER);
        assert_eq!(datagram.split_at(HEAD), (&[1, 0, 0, 0, 7][..], &bytes[..]), "{packet:?}");
        assert_eq!(open(&datagram, CLUSTER).and_then(SyncPacket::read), Ok(packet));
    }
}

#[test]
fn packet_cut_anywhere_is_truncated() {
    for (packet, _) in golden() {
        let datagram = packet.encode(CLUSTER);
        for length in 0..datagram.len() {
            assert_eq!(
                open(&datagram[..length], CLUSTER).and_then(SyncPacket::read),
                Err(DropReason::Truncated),
                "{packet:?}"
            );
        }
    }
}

#[test]
fn trailing_bytes_are_ignored() {
    for (packet, _) in golden() {
        let datagram = [&packet.encode(CLUSTER)[..], &[9, 9]].concat();
        assert_eq!(open(&datagram, CLUSTER).and_then(SyncPacket::read), Ok(packet));
    }
}

#[test]
fn each_refusal_has_its_reason() {
    let entry = |bytes: &[u8]| [&[4, 0, 1][..], bytes].concat();
    let here = |address: &[u8], version: u8, length: u16| {
        let mut bytes = entry(&[1]);
        bytes.extend([0; 24]);
        bytes.extend(address);
        bytes.extend([0, 0, 0, 0, 0, 0, 0, version]);
        bytes.extend(length.to_be_bytes());
        bytes.extend(vec![0; usize::from(length)]);
        bytes
    };
    let good = [4, 10, 0, 0, 1, 0x1f, 0x09];
    let stamps = |nodes: [u8; 2]| {
        let mut bytes = [&[2, 0, 1][..], &[0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 9, 0, 2]].concat();
        for node in nodes {
            bytes.extend([0, 0, 0, 0, 0, 0, 0, node]);
            bytes.extend([0; 16]);
        }
        bytes
    };
    assert!(
        SyncPacket::read(&here(&good, 1, 1_024)).is_ok() && SyncPacket::read(&stamps([1, 9])).is_ok(),
        "the controls"
    );
    for (bytes, reason) in [
        (vec![6], DropReason::UnknownFormat),
        (vec![0], DropReason::UnknownFormat),
        (entry(&[3]), DropReason::UnknownFormat),
        (here(&[5, 10, 0, 0, 1, 0x1f, 0x09], 1, 1), DropReason::Malformed),
        (here(&[4, 0, 0, 0, 0, 0x1f, 0x09], 1, 1), DropReason::Malformed),
        (here(&[4, 224, 0, 0, 1, 0x1f, 0x09], 1, 1), DropReason::Malformed),
        (here(&[4, 255, 255, 255, 255, 0x1f, 0x09], 1, 1), DropReason::Malformed),
        (here(&[4, 10, 0, 0, 1, 0, 0], 1, 1), DropReason::Malformed),
        (here(&good, 1, 1_025), DropReason::Malformed),
        (here(&good, 0, 1), DropReason::Malformed),
        (stamps([0, 9]), DropReason::Malformed),
        (stamps([1, 10]), DropReason::Malformed),
        (stamps([2, 1]), DropReason::Malformed),
        (stamps([2, 2]), DropReason::Malformed),
    ] {
        assert_eq!(SyncPacket::read(&bytes), Err(reason), "{bytes:?}");
    }
}

#[test]
fn other_format_or_cluster_has_its_own_drop_reason() {
    assert_eq!(open(&[2, 0, 0, 0, 7], CLUSTER), Err(DropReason::UnknownFormat));
    assert_eq!(open(&[1, 0, 0, 0, 8], CLUSTER), Err(DropReason::OtherCluster));
    assert_eq!(open(&[0; MAX_PAYLOAD + 1], CLUSTER), Err(DropReason::Overlong));
    assert_eq!(open(&[1, 0, 0, 0, 7], CLUSTER), Ok(&[][..]));
}

#[test]
fn the_longest_record_fits_a_datagram_with_its_node() {
    let address = "[2001:db8::7]:7945".parse().expect("an address");
    let identity = Identity::new(NodeId(u64::MAX), Incarnation(1), u64::MAX, address);
    let entry = Entry::Up { identity, version: u64::MAX, record: vec![0; MAX_RECORD].into() };
    for packet in [SyncPacket::Push(entry.clone()), SyncPacket::Entries(vec![entry])] {
        assert!(packet.encode(CLUSTER).len() <= MAX_PAYLOAD);
    }
}

#[test]
fn a_full_digest_fills_a_datagram() {
    let stamps = (0..DIGEST_STAMPS as u64)
        .map(|node| Stamp { node: NodeId(node), incarnation: Incarnation(1), version: 1 })
        .collect();
    let datagram = SyncPacket::Digest(vec![Digest { low: NodeId(0), high: NodeId(u64::MAX), stamps }]).encode(CLUSTER);
    assert!(datagram.len() <= MAX_PAYLOAD && datagram.len() + STAMP > MAX_PAYLOAD, "{}", datagram.len());
}

proptest! {
    #[test]
    fn entries_are_put_into_datagrams_whole_and_in_order(lengths in prop::collection::vec(0..=MAX_RECORD, 0..40)) {
        let entries: Vec<_> = lengths.iter().zip(1..).map(|(length, node)| {
            Entry::Up { identity: identity(node), version: 1, record: vec![7; *length].into() }
        }).collect();
        let mut read = Vec::new();
        for packet in SyncPacket::entries(entries.clone()) {
            let datagram = packet.encode(CLUSTER);
            prop_assert!(datagram.len() <= MAX_PAYLOAD);
            let Ok(SyncPacket::Entries(some)) = open(&datagram, CLUSTER).and_then(SyncPacket::read) else {
                return Err(TestCaseError::fail("not what was written"));
            };
            read.extend(some);
        }
        prop_assert_eq!(read, entries);
    }

    #[test]
    fn any_decoded_packet_encodes_to_the_same_bytes(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
        if let Ok(packet) = SyncPacket::read(&bytes) {
            let datagram = packet.encode(CLUSTER);
            prop_assert!(bytes.starts_with(&datagram[HEAD..]));
        }
    }

    #[test]
    fn altered_packet_round_trips_or_is_rejected(which in 0..5_usize, at in any::<prop::sample::Index>(), byte in any::<u8>()) {
        let mut datagram = golden()[which].0.encode(CLUSTER);
        let at = at.index(datagram.len());
        datagram[at] = byte;
        if let Ok(packet) = open(&datagram, CLUSTER).and_then(SyncPacket::read) {
            prop_assert_eq!(open(&packet.encode(CLUSTER), CLUSTER).and_then(SyncPacket::read), Ok(packet));
        }
    }
}
