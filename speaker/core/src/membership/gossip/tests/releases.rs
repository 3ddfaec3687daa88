//! This version reads the datagrams that the lab captured from the previous release.

use super::*;
use crate::membership::crypto::{BootId, Decryptor, Key, Keyring};
use crate::membership::record;

fn fixture(name: &str) -> Vec<u8> {
    std::fs::read(format!("{}/../../tests/fixtures/releases/0.9.0/{name}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

/// The messages of all datagrams. Each is decrypted as the boot that its nonce names as the receiver.
fn messages() -> Vec<Message> {
    let keyring = Keyring::new(vec![Key::parse(&fixture("membership-key.bin")).unwrap()]).unwrap();
    let file = fixture("gossip.bin");
    let (mut rest, mut messages) = (file.as_slice(), Vec::new());
    while let Some((length, tail)) = rest.split_first_chunk() {
        let datagram;
        (datagram, rest) = tail.split_at(u16::from_be_bytes(*length).into());
        let receiver = u64::from_be_bytes(datagram[25..33].try_into().unwrap());
        let mut decryptor = Decryptor::new(BootId::new(receiver.max(1)).unwrap());
        messages.extend(decryptor.decrypt(&keyring, &mut datagram.to_vec()).unwrap().messages().map(Result::unwrap));
    }
    messages
}

fn entries(message: &Message) -> Vec<Entry> {
    let open = |bytes: &[u8]| {
        let cluster = ClusterId(u32::from_be_bytes(bytes[1..wire::HEAD].try_into().unwrap()));
        wire::open(bytes, cluster).unwrap().to_vec()
    };
    if let Message::Gossip(bytes) = message {
        return Datagram::read(&open(bytes)).unwrap().broadcasts;
    }
    let Message::Records(bytes) = message else { return Vec::new() };
    match SyncPacket::read(&open(bytes)).unwrap() {
        SyncPacket::Entries(entries) => entries,
        SyncPacket::Push(entry) => vec![entry],
        SyncPacket::Sums(_) | SyncPacket::Digest(_) | SyncPacket::Want(_) => Vec::new(),
    }
}

#[test]
fn datagrams_of_the_previous_release_are_read_whole() {
    let messages = messages();
    assert!(messages.iter().any(|message| matches!(message, Message::Heartbeat(_))));

    let mut records = Vec::new();
    for entry in messages.iter().flat_map(entries) {
        let Entry::Up { record: bytes, version: 1.., .. } = entry else { continue };
        let record = record::Record::decode(&bytes).unwrap();
        assert_eq!(record.encode().unwrap().bytes, *bytes);
        records.push(record);
    }
    let of_b = records.iter().rfind(|record| record.node == "b".into()).expect("the record of node b");
    assert!(of_b.med_counter.is_some());
}
