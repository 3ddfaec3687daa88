use super::*;
use crate::membership::crypto::{MAX_DATAGRAM, OVERHEAD};
use crate::membership::message::Probe;
use proptest::prelude::*;

/// Every message of release 1, generated from the layout by another program. Never change this file.
const RELEASE_1: &[u8] = include_bytes!("../../../tests/golden/membership-1/messages.bin");
/// Messages of a newer release, with unknown tags and extra fields.
const NEWER: &[u8] = include_bytes!("../../../tests/golden/membership-1/messages-of-a-newer-release.bin");

const SEGMENT: SegmentId = SegmentId(0x1111_1111_1111_1111);
const SAMPLE_PROBE: Probe =
    Probe { segment: SEGMENT, about: NodeId(0x2222_2222_2222_2222), incarnation: Incarnation(3) };

fn every_message() -> Vec<Message> {
    let notice = DeathNotice {
        segment: SEGMENT,
        about: SAMPLE_PROBE.about,
        incarnation: Incarnation(3),
        side: 0x0102,
        first: NodeId(0x3333_3333_3333_3333),
    };
    vec![
        Message::Heartbeat(SEGMENT),
        Message::Probe(SAMPLE_PROBE),
        Message::ProbeReply(SAMPLE_PROBE, Heard::Recently),
        Message::ProbeReply(SAMPLE_PROBE, Heard::Not),
        Message::ProbeReply(SAMPLE_PROBE, Heard::Newer(Incarnation(4))),
        Message::DeathNotice(notice),
        Message::JoinRequest(SEGMENT),
        Message::JoinAck(SEGMENT, Incarnation(3)),
        Message::Gossip(b"gossip".as_slice().into()),
        Message::Records(b"records".as_slice().into()),
    ]
}

fn batch<'a>(messages: impl IntoIterator<Item = &'a Message>) -> Batch {
    let mut batch = Batch::default();
    messages.into_iter().for_each(|message| batch.push(message).unwrap());
    batch
}

fn read_all(bytes: &[u8]) -> Vec<Result<Message, DecodeError>> {
    messages(bytes).collect()
}

#[test]
fn every_message_matches_the_golden_bytes() {
    assert_eq!(batch(&every_message()).bytes(), RELEASE_1);
    assert_eq!(read_all(RELEASE_1), every_message().into_iter().map(Ok).collect::<Vec<_>>());
}

#[test]
fn additions_of_a_newer_release_are_skipped_and_reported() {
    let mut expected: Vec<_> = every_message().into_iter().map(Ok).collect();
    expected.insert(0, Err(DecodeError::Unknown { tag: 0xc8 }));
    expected.push(Err(DecodeError::Unknown { tag: 0xff }));
    assert_eq!(read_all(NEWER), expected);
}

#[test]
fn a_message_that_is_cut_off_is_truncated_and_the_next_is_read() {
    for message in every_message() {
        let whole = write(&message).unwrap();
        for length in 0..whole.len() {
            let mut bytes = Vec::new();
            assert!(put_counted(&mut bytes, &whole[..length]));
            bytes.extend(batch(&[Message::JoinRequest(SEGMENT)]).bytes());
            let expected = [Err(DecodeError::Truncated), Ok(Message::JoinRequest(SEGMENT))];
            assert_eq!(read_all(&bytes), expected, "{message:?} of {length} bytes");
        }
    }
}

#[test]
fn a_length_beyond_the_end_ends_the_reading() {
    let mut bytes = batch(&[Message::JoinRequest(SEGMENT)]).bytes().to_vec();
    bytes.extend([0, 10, JOIN_REQUEST, 0]);
    assert_eq!(read_all(&bytes), [Ok(Message::JoinRequest(SEGMENT)), Err(DecodeError::Truncated)]);
    assert_eq!(read_all(&[0]), [Err(DecodeError::Truncated)]);
    assert_eq!(read_all(&[]), []);
}

#[test]
fn probe_reply_of_unknown_kind_is_malformed() {
    let mut bytes = batch(&[Message::ProbeReply(SAMPLE_PROBE, Heard::Not)]).bytes().to_vec();
    bytes[2 + 1 + 24] = 9;
    assert_eq!(read_all(&bytes), [Err(DecodeError::Malformed { tag: PROBE_REPLY })]);
}

#[test]
fn longest_payload_fills_a_datagram_exactly() {
    let mut full = Batch::default();
    assert_eq!(full.push(&Message::Gossip(vec![1; MAX_PAYLOAD + 1].into())), Err(BatchError::TooLong));
    assert_eq!(full.push(&Message::Records(vec![1; 70_000].into())), Err(BatchError::TooLong));
    assert!(full.bytes.is_empty());
    full.push(&Message::Gossip(vec![1; MAX_PAYLOAD].into())).unwrap();
    assert_eq!(full.bytes().len() + OVERHEAD, MAX_DATAGRAM);
    let before = full.clone();
    assert_eq!(full.push(&Message::JoinRequest(SEGMENT)), Err(BatchError::Full));
    assert_eq!(full, before);
}

#[test]
fn the_longest_record_fits_beside_a_heartbeat() {
    let record = vec![1; crate::membership::record::MAX_RECORD + 2];
    batch(&[Message::Records(record.into()), Message::Heartbeat(SEGMENT)]);
}

#[test]
fn reasons_are_single_words() {
    let reasons = [
        DecodeError::Unknown { tag: 0 },
        DecodeError::Truncated,
        DecodeError::Malformed { tag: 0 },
        DecodeError::UnknownSender,
    ]
    .map(DecodeError::as_str);
    assert_eq!(reasons, ["Unknown", "Truncated", "Malformed", "Strangers"]);
}

/// Any message, what is carried being at most as long as a datagram has room for.
pub(crate) fn any_message() -> impl Strategy<Value = Message> {
    let probe = || {
        any::<[u64; 3]>().prop_map(|[segment, about, incarnation]| Probe {
            segment: SegmentId(segment),
            about: NodeId(about),
            incarnation: Incarnation(incarnation),
        })
    };
    let heard = prop_oneof![
        Just(Heard::Recently),
        Just(Heard::Not),
        any::<u64>().prop_map(|incarnation| Heard::Newer(Incarnation(incarnation)))
    ];
    let payload = || prop::collection::vec(any::<u8>(), 0..MAX_PAYLOAD).prop_map(Into::into);
    let segment = || any::<u64>().prop_map(SegmentId);
    prop_oneof![
        segment().prop_map(Message::Heartbeat),
        probe().prop_map(Message::Probe),
        (probe(), heard).prop_map(|(probe, heard)| Message::ProbeReply(probe, heard)),
        (probe(), any::<u16>(), any::<u64>()).prop_map(|(probe, side, first)| {
            let Probe { segment, about, incarnation } = probe;
            Message::DeathNotice(DeathNotice { segment, about, incarnation, side, first: NodeId(first) })
        }),
        segment().prop_map(Message::JoinRequest),
        (segment(), any::<u64>())
            .prop_map(|(segment, incarnation)| Message::JoinAck(segment, Incarnation(incarnation))),
        payload().prop_map(Message::Gossip),
        payload().prop_map(Message::Records),
    ]
}

proptest! {
    #[test]
    fn accepted_messages_fit_and_round_trip_in_order(offered in prop::collection::vec(any_message(), 0..40)) {
        let mut batch = Batch::default();
        let taken: Vec<_> = offered.into_iter().filter(|message| batch.push(message).is_ok()).collect();
        prop_assert!(batch.bytes().len() + OVERHEAD <= MAX_DATAGRAM);
        prop_assert_eq!(batch.bytes().is_empty(), taken.is_empty());
        prop_assert_eq!(read_all(batch.bytes()), taken.into_iter().map(Ok).collect::<Vec<_>>());
    }

    #[test]
    fn decoding_any_bytes_terminates(bytes in prop::collection::vec(any::<u8>(), 0..1300)) {
        prop_assert!(messages(&bytes).count() <= bytes.len() / 2 + 1);
    }

    #[test]
    fn altered_messages_are_messages_or_reasons(changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..8)) {
        let mut bytes = RELEASE_1.to_vec();
        for (place, byte) in changes {
            bytes[place.index(RELEASE_1.len())] = byte;
        }
        // Whatever is read can be written and read again.
        for message in messages(&bytes).flatten() {
            prop_assert_eq!(read_all(batch([&message]).bytes()), [Ok(message)]);
        }
    }
}
