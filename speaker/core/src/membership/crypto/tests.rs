use super::*;
use crate::membership::codec::messages;
use crate::membership::message::SegmentId;
use std::collections::BTreeSet;

mod eviction;
mod properties;
mod rotation;

/// A heartbeat of release 1: its sender's third datagram, and the second to this receiver. Made from the layout by
/// another program, cipher included; never to be changed.
const RELEASE_1: &[u8] = include_bytes!("../../../tests/golden/membership-1/datagram.bin");

/// The encrypting and decrypting half of a speaker.
#[derive(Debug)]
struct Speaker {
    node: NodeId,
    keyring: Keyring,
    encryptor: Encryptor,
    decryptor: Decryptor,
}

impl Speaker {
    fn start(node: u64, boot: u64) -> Self {
        let boot = BootId::new(boot).unwrap();
        Self {
            node: NodeId(node),
            keyring: keyring(&[0]),
            encryptor: Encryptor::new(boot),
            decryptor: Decryptor::new(boot),
        }
    }

    fn send(&mut self, to: Option<Session>, batch: &Batch) -> Vec<u8> {
        let envelope = Envelope { node: self.node, incarnation: Incarnation(7), epoch: self.decryptor.epoch(), to };
        self.encryptor.encrypt(&self.keyring, &envelope, batch)
    }

    fn join_request(&mut self, to: Option<Session>) -> Vec<u8> {
        self.send(to, &batch(&[Message::JoinRequest(SEGMENT)]))
    }

    fn hear<'a>(&mut self, datagram: &'a mut [u8]) -> Result<Decrypted<'a>, DecryptError> {
        self.decryptor.decrypt(&self.keyring, datagram)
    }

    /// Decrypts a copy, so that the datagram can be delivered again.
    fn hears(&mut self, datagram: &[u8]) -> Result<Kind, DecryptError> {
        self.hear(&mut datagram.to_vec()).map(|it| if it.is_direct { Kind::Direct } else { Kind::UnknownSender })
    }

    fn session(&self) -> Option<Session> {
        Some(Session { boot: self.encryptor.boot, epoch: self.decryptor.epoch() })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Direct,
    UnknownSender,
}

const SEGMENT: SegmentId = SegmentId(0x1111_1111_1111_1111);

fn key(byte: u8) -> Key {
    Key::parse(&std::array::from_fn::<u8, 32, _>(|index| u8::try_from(index).unwrap() ^ byte)).unwrap()
}

fn keyring(bytes: &[u8]) -> Keyring {
    Keyring::new(bytes.iter().map(|byte| key(*byte)).collect()).unwrap()
}

fn batch(messages: &[Message]) -> Batch {
    let mut batch = Batch::default();
    messages.iter().for_each(|message| batch.push(message).unwrap());
    batch
}

#[test]
fn datagram_encrypts_to_the_golden_bytes() {
    let mut sender = Speaker::start(0x2222_2222_2222_2222, 0x5e5e_5e5e_5e5e_5e5e);
    sender.decryptor.epoch = Epoch(2);
    let to = Some(Session { boot: BootId::new(0x9e9e_9e9e_9e9e_9e9e).unwrap(), epoch: Epoch(5) });
    let _first = sender.join_request(to);
    let _unaddressed = sender.join_request(None);
    assert_eq!(sender.send(to, &batch(&[Message::Heartbeat(SEGMENT)])), RELEASE_1);
}

#[test]
fn golden_datagram_decrypts() {
    let mut receiver = Speaker::start(1, 0x9e9e_9e9e_9e9e_9e9e);
    receiver.decryptor.epoch = Epoch(5);
    let mut datagram = RELEASE_1.to_vec();
    let decrypted = receiver.hear(&mut datagram).unwrap();
    let session = Session { boot: BootId::new(0x5e5e_5e5e_5e5e_5e5e).unwrap(), epoch: Epoch(2) };
    assert_eq!(decrypted.sender, Sender { node: NodeId(0x2222_2222_2222_2222), incarnation: Incarnation(7), session });
    assert!(decrypted.is_direct);
    assert_eq!(decrypted.messages().collect::<Vec<_>>(), [Ok(Message::Heartbeat(SEGMENT))]);
}

#[test]
fn two_speakers_establish_a_session() {
    let (mut new, mut old) = (Speaker::start(1, 10), Speaker::start(2, 20));
    let mut join_request = new.join_request(None);
    let Ok(Decrypted { sender, is_direct: false, .. }) = old.hear(&mut join_request) else {
        panic!("a first datagram comes from an unknown sender")
    };
    assert_eq!((sender.node, sender.incarnation, Some(sender.session)), (NodeId(1), Incarnation(7), new.session()));
    let mut join_ack = old.send(Some(sender.session), &batch(&[Message::JoinAck(SEGMENT, Incarnation(7))]));
    let Ok(Decrypted { sender, is_direct: true, .. }) = new.hear(&mut join_ack) else { panic!("an answer is direct") };
    assert_eq!(Some(sender.session), old.session());
    let join_request = new.join_request(Some(sender.session));
    assert_eq!(old.hears(&join_request), Ok(Kind::Direct));
}

#[test]
fn unknown_sender_may_send_only_join_requests_and_gossip() {
    let sent = [
        Message::Heartbeat(SEGMENT),
        Message::JoinRequest(SEGMENT),
        Message::JoinAck(SEGMENT, Incarnation(1)),
        Message::Gossip(b"join".as_slice().into()),
        Message::Records(b"records".as_slice().into()),
    ];
    let (mut sender, mut receiver) = (Speaker::start(1, 10), Speaker::start(2, 20));
    let mut to_all = sender.send(None, &batch(&sent));
    let heard: Vec<_> = receiver.hear(&mut to_all).unwrap().messages().collect();
    let unknown_senders = Err(DecodeError::UnknownSender);
    assert_eq!(
        heard,
        [unknown_senders.clone(), Ok(sent[1].clone()), unknown_senders.clone(), Ok(sent[3].clone()), unknown_senders]
    );
    let mut direct = sender.send(receiver.session(), &batch(&sent));
    let heard: Vec<_> = receiver.hear(&mut direct).unwrap().messages().collect();
    assert_eq!(heard, sent.map(Ok));
}

#[test]
fn restarted_receiver_rejects_datagrams_for_its_earlier_boot() {
    let mut sender = Speaker::start(1, 10);
    let mut receiver = Speaker::start(2, 20);
    let (heard, unreachable) = (sender.join_request(receiver.session()), sender.join_request(receiver.session()));
    assert_eq!(receiver.hears(&heard), Ok(Kind::Direct));
    let mut restarted = Speaker::start(2, 21);
    for datagram in [heard, unreachable] {
        assert_eq!(restarted.hears(&datagram), Err(DecryptError::NotForThisBoot));
    }
    let fresh = sender.join_request(restarted.session());
    assert_eq!(restarted.hears(&fresh), Ok(Kind::Direct));
}

#[test]
fn repeated_datagram_decrypts_only_once() {
    let (mut sender, mut receiver) = (Speaker::start(1, 10), Speaker::start(2, 20));
    for (to, kind) in [(receiver.session(), Kind::Direct), (None, Kind::UnknownSender)] {
        let datagram = sender.join_request(to);
        assert_eq!(receiver.hears(&datagram), Ok(kind));
        assert_eq!(receiver.hears(&datagram), Err(DecryptError::Replayed));
    }
}

#[test]
fn more_than_128_behind_is_late_whether_heard_or_not() {
    let (mut sender, mut receiver) = (Speaker::start(1, 10), Speaker::start(2, 20));
    let datagrams: Vec<_> = (0..130).map(|_| sender.join_request(receiver.session())).collect();
    assert_eq!(receiver.hears(&datagrams[0]), Ok(Kind::Direct));
    assert_eq!(receiver.hears(&datagrams[129]), Ok(Kind::Direct));
    assert_eq!(receiver.hears(&datagrams[0]), Err(DecryptError::Late));
    assert_eq!(receiver.hears(&datagrams[1]), Err(DecryptError::Late));
    assert_eq!(receiver.hears(&datagrams[2]), Ok(Kind::Direct));
}

#[test]
fn every_other_refusal_has_its_reason() {
    let (mut sender, mut receiver) = (Speaker::start(1, 10), Speaker::start(2, 20));
    let good = sender.join_request(receiver.session());
    let altered = |index: usize, byte: u8| {
        let mut datagram = good.clone();
        datagram[index] = byte;
        datagram
    };
    let empty = sender.send(receiver.session(), &Batch::default());
    assert_eq!(empty.len(), OVERHEAD);
    let cases = [
        (Vec::new(), DecryptError::Truncated),
        (empty[..OVERHEAD - 1].to_vec(), DecryptError::Truncated),
        (good[..good.len() - 1].to_vec(), DecryptError::Forged),
        ([good.as_slice(), &[0]].concat(), DecryptError::Forged),
        (vec![VERSION; MAX_DATAGRAM + 1], DecryptError::Overlong),
        (altered(0, 2), DecryptError::Version),
        (altered(0, 0), DecryptError::Version),
        (altered(1, 0), DecryptError::UnknownKey),
    ];
    for (datagram, reason) in cases {
        assert_eq!(receiver.hears(&datagram), Err(reason), "{datagram:?}");
    }
    assert_eq!(receiver.hears(&empty), Ok(Kind::Direct));
    assert_eq!(receiver.hears(&good), Ok(Kind::Direct), "what was refused has not used up the counter");
    for to in [sender.session(), None, receiver.session()] {
        let own = sender.join_request(to);
        assert_eq!(sender.hears(&own), Err(DecryptError::Own));
    }
}

#[test]
fn a_head_without_a_senders_boot_is_malformed() {
    let mut receiver = Speaker::start(2, 20);
    let associated = associated(VERSION, key(0).id());
    let mut content = vec![0; HEAD];
    let tag = key(0).encrypt(&[9; NONCE], &associated, &mut content).unwrap();
    let datagram = [associated.as_slice(), &[9; NONCE], &content, &tag].concat();
    assert_eq!(receiver.hears(&datagram), Err(DecryptError::Malformed));
}

#[test]
fn no_bit_can_be_flipped() {
    let (mut sender, mut receiver) = (Speaker::start(1, 10), Speaker::start(2, 20));
    let datagram = sender.send(receiver.session(), &batch(&[Message::Gossip(vec![0; 100].into())]));
    for bit in 0..datagram.len() * 8 {
        let mut altered = datagram.clone();
        altered[bit / 8] ^= 1 << (bit % 8);
        let error = receiver.hears(&altered).unwrap_err();
        assert!(
            matches!(error, DecryptError::Forged | DecryptError::UnknownKey | DecryptError::Version),
            "bit {bit} flipped: {error:?}"
        );
    }
    assert_eq!(receiver.hears(&datagram), Ok(Kind::Direct));
}

#[test]
fn other_key_under_the_same_id_fails_authentication() {
    let (mut sender, mut receiver) = (Speaker::start(1, 10), Speaker::start(2, 20));
    let mut datagram = sender.join_request(receiver.session());
    receiver.keyring = keyring(&[1]);
    assert_eq!(receiver.hears(&datagram), Err(DecryptError::UnknownKey));
    datagram[1..9].copy_from_slice(&key(1).id().0);
    assert_eq!(receiver.hears(&datagram), Err(DecryptError::Forged));
}

#[test]
fn contents_cannot_be_seen_in_a_datagram() {
    let mut sender = Speaker::start(1, 10);
    let gossip = batch(&[Message::Gossip(b"a text that is looked for".as_slice().into())]);
    let datagram = sender.send(None, &gossip);
    let seen = |text: &[u8]| datagram.windows(text.len()).any(|window| window == text);
    assert!(!seen(b"looked") && !seen(gossip.bytes()));
    assert_eq!(messages(gossip.bytes()).count(), 1);
}

#[test]
fn reasons_are_single_words_and_differ() {
    let all = [
        DecryptError::Truncated,
        DecryptError::Overlong,
        DecryptError::Version,
        DecryptError::UnknownKey,
        DecryptError::Forged,
        DecryptError::Malformed,
        DecryptError::Own,
        DecryptError::NotForThisBoot,
        DecryptError::NotForThisEpoch,
        DecryptError::Replayed,
        DecryptError::Late,
    ];
    let words: BTreeSet<&str> = all.iter().map(|error| error.as_str()).collect();
    assert_eq!(words.len(), all.len());
    assert!(words.iter().all(|word| word.bytes().all(|byte| byte.is_ascii_alphabetic())));
}
