//! Parsing and filtering of foca's datagrams.

use foca::{Message, State};

use super::super::tests::identity;
use super::*;

fn header(message: Message<Identity>) -> Header<Identity> {
    Header { src: identity(2), src_incarnation: 3, dst: identity(1), message }
}

fn written(message: Message<Identity>, updates: &[Member<Identity>], broadcasts: &[Entry]) -> Vec<u8> {
    let mut bytes = Vec::new();
    PostcardCodec.encode_header(&header(message), &mut bytes).expect("room enough");
    bytes.extend(u16::try_from(updates.len()).expect("few").to_be_bytes());
    updates.iter().for_each(|update| PostcardCodec.encode_member(update, &mut bytes).expect("room enough"));
    for entry in broadcasts.iter().map(Entry::bytes) {
        bytes.extend(u16::try_from(entry.len()).expect("short").to_be_bytes());
        bytes.extend(entry);
    }
    bytes
}

fn updates() -> [Member<Identity>; 3] {
    [Member::alive(identity(3)), Member::new(identity(4), 700, State::Suspect), Member::down(identity(5))]
}

#[test]
fn foca_still_writes_its_datagrams_as_it_did() {
    let id = |node: u8| [0, 0, 0, 0, 0, 0, 0, node, 1, 0, 0, 0, 0, 0, 0, 0, node, 0, 10, 0, 0, node, 0x89, 0x3e];
    let golden = |message: &[u8]| [&id(2)[..], &[3], &id(1), message].concat();
    let target = identity(4);
    for (message, bytes) in [
        (Message::Ping(9), vec![0, 9]),
        (Message::Ack(9), vec![1, 9]),
        (Message::PingReq { target, probe_number: 9 }, [&[2][..], &id(4), &[9]].concat()),
        (Message::IndirectPing { origin: target, probe_number: 9 }, [&[3][..], &id(4), &[9]].concat()),
        (Message::IndirectAck { target, probe_number: 9 }, [&[4][..], &id(4), &[9]].concat()),
        (Message::ForwardedAck { origin: target, probe_number: 9 }, [&[5][..], &id(4), &[9]].concat()),
        (Message::Announce, vec![6]),
        (Message::Feed, vec![7]),
        (Message::Gossip, vec![8]),
        (Message::Broadcast, vec![9]),
        (Message::TurnUndead, vec![10]),
    ] {
        let mut written = Vec::new();
        PostcardCodec.encode_header(&header(message.clone()), &mut written).expect("room enough");
        assert_eq!(written, golden(&bytes), "{message:?}");
    }
    let mut written = Vec::new();
    updates().iter().for_each(|update| PostcardCodec.encode_member(update, &mut written).expect("room enough"));
    assert_eq!(written, [&id(3)[..], &[0, 0], &id(4), &[0xbc, 5, 1], &id(5), &[0, 2]].concat());
}

#[test]
fn updates_and_broadcasts_are_found() {
    let entries = [Entry::Down(identity(7)), Entry::Down(identity(8))];
    let bytes = written(Message::Ping(1), &updates(), &entries);
    let datagram = Datagram::read(&bytes).expect("as foca writes it");
    assert_eq!(datagram.header, header(Message::Ping(1)));
    assert_eq!(datagram.updates().cloned().collect::<Vec<_>>(), updates());
    assert_eq!(datagram.broadcasts, entries);
}

#[test]
fn foca_gets_the_updates_that_are_let_through_and_no_broadcasts() {
    let bytes = written(Message::Gossip, &updates(), &[Entry::Down(identity(7))]);
    let datagram = Datagram::read(&bytes).expect("as foca writes it");
    let [first, second, third] = updates();
    assert_eq!(datagram.for_foca(|_| true), written(Message::Gossip, &updates(), &[]));
    assert_eq!(datagram.for_foca(|update| *update != second), written(Message::Gossip, &[first, third], &[]));
    assert_eq!(datagram.for_foca(|_| false), written(Message::Gossip, &[], &[]));
}

#[test]
fn a_message_without_updates_stays_without() {
    for message in [Message::Announce, Message::TurnUndead] {
        let mut bytes = Vec::new();
        PostcardCodec.encode_header(&header(message), &mut bytes).expect("room enough");
        assert_eq!(Datagram::read(&bytes).expect("as foca writes it").for_foca(|_| true), bytes);
    }
}

#[test]
fn a_message_of_broadcasts_has_no_count_of_updates() {
    let mut bytes = Vec::new();
    PostcardCodec.encode_header(&header(Message::Broadcast), &mut bytes).expect("room enough");
    let head = bytes.clone();
    let entry = Entry::Down(identity(7));
    bytes.extend([0, u8::try_from(entry.bytes().len()).expect("short")]);
    bytes.extend(entry.bytes());
    let datagram = Datagram::read(&bytes).expect("as foca writes it");
    assert_eq!((datagram.broadcasts.clone(), datagram.for_foca(|_| true)), (vec![entry], head));
}

#[test]
fn truncated_datagram_is_rejected() {
    let bytes = written(Message::Gossip, &updates(), &[Entry::Down(identity(7))]);
    let header_end = written(Message::Gossip, &[], &[]).len() - 2;
    let updates_end = written(Message::Gossip, &updates(), &[]).len();
    for length in (0..bytes.len()).filter(|length| ![header_end, updates_end].contains(length)) {
        assert_eq!(Datagram::read(&bytes[..length]).err(), Some(DropReason::Malformed), "{length}");
    }
}
