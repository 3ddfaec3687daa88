//! More boots than can be remembered, on both sides.

use super::*;
use crate::membership::crypto::windows::Windows;

const MANY: u64 = 4096;

/// One datagram to the receiver from each of the starts with these numbers.
fn many_senders(boots: std::ops::Range<u64>, to: Option<Session>) -> Vec<Vec<u8>> {
    boots.map(|boot| Speaker::start(boot, boot).join_request(to)).collect()
}

#[test]
fn evicted_boots_are_rejected_and_tracked_ones_continue() {
    let mut receiver = Speaker::start(2, 0xffff_ffff);
    let early = receiver.session();
    let mut lasting = Speaker::start(1, 1_000_000);
    let datagrams = many_senders(1..MANY + 1, early);
    let before = receiver.decryptor.epoch();
    for datagram in &datagrams {
        assert_eq!(receiver.hears(datagram), Ok(Kind::Direct));
    }
    assert_eq!(receiver.decryptor.epoch(), before, "so many can be remembered");

    let one_more = lasting.join_request(early);
    assert_eq!(receiver.hears(&one_more), Ok(Kind::Direct));
    assert_ne!(receiver.decryptor.epoch(), before);
    for (index, datagram) in datagrams.iter().enumerate() {
        let expected = if index < 1024 { DecryptError::NotForThisEpoch } else { DecryptError::Replayed };
        assert_eq!(receiver.hears(datagram), Err(expected), "the {index}th");
    }
    assert_eq!(receiver.hears(&one_more), Err(DecryptError::Replayed));

    // A tracked sender may go on naming the earlier epoch.
    let known = lasting.join_request(early);
    assert_eq!(receiver.hears(&known), Ok(Kind::Direct));
    // An untracked sender must name the current one.
    let mut late = Speaker::start(3, 2_000_000);
    let unknown = late.join_request(early);
    assert_eq!(receiver.hears(&unknown), Err(DecryptError::NotForThisEpoch));
    let informed = late.join_request(receiver.session());
    assert_eq!(receiver.hears(&informed), Ok(Kind::Direct));
    assert_eq!(receiver.hears(&unknown), Ok(Kind::Direct), "it was never heard, and its sender is remembered now");
}

#[test]
fn thousand_simultaneous_boots_are_admitted_within_one_epoch_despite_a_full_table() {
    let mut receiver = Speaker::start(2, 0xffff_ffff);
    for datagram in many_senders(1..MANY + 2, receiver.session()) {
        receiver.hears(&datagram).unwrap();
    }
    let epoch = receiver.decryptor.epoch();
    for datagram in many_senders(10_000..11_000, receiver.session()) {
        assert_eq!(receiver.hears(&datagram), Ok(Kind::Direct));
    }
    assert_eq!(receiver.decryptor.epoch(), epoch);
}

#[test]
fn unknown_senders_evict_no_tracked_boot() {
    let mut receiver = Speaker::start(2, 0xffff_ffff);
    let mut lasting = Speaker::start(1, 1_000_000);
    let direct = lasting.join_request(receiver.session());
    assert_eq!(receiver.hears(&direct), Ok(Kind::Direct));
    let epoch = receiver.decryptor.epoch();
    for datagram in many_senders(1..MANY + 2, None) {
        assert_eq!(receiver.hears(&datagram), Ok(Kind::UnknownSender));
    }
    assert_eq!(receiver.decryptor.epoch(), epoch);
    assert_eq!(receiver.hears(&direct), Err(DecryptError::Replayed));
}

#[test]
fn tracked_boots_stay_within_the_limit() {
    let mut windows = Windows::new();
    let mut encryptor = Encryptor::new(BootId::new(1).unwrap());
    for number in 1..=3 * MANY {
        windows.admit(BootId::new(number).unwrap(), 1).unwrap();
        encryptor.count(BootId::new(number));
        assert!(windows.len() <= MAX_BOOTS && encryptor.pairs.len() <= MAX_BOOTS);
    }
}

#[test]
fn receiver_evicted_by_the_sender_still_decrypts_its_datagrams() {
    let (mut sender, mut receiver) = (Speaker::start(1, 10), Speaker::start(2, 20));
    for _ in 0..3 {
        let datagram = sender.join_request(receiver.session());
        assert_eq!(receiver.hears(&datagram), Ok(Kind::Direct));
    }
    for boot in 0..=MANY {
        let _other = sender.join_request(Some(Session { boot: BootId::new(1000 + boot).unwrap(), epoch: Epoch(0) }));
    }
    assert!(!sender.encryptor.pairs.contains(&receiver.session().map(|session| session.boot)));
    for _ in 0..3 {
        let datagram = sender.join_request(receiver.session());
        assert_eq!(receiver.hears(&datagram), Ok(Kind::Direct));
    }
}

#[test]
fn nonce_never_repeats_when_receivers_and_keys_change_or_expire() {
    let mut sender = Speaker::start(1, 10);
    let mut nonces = BTreeSet::new();
    for round in 0..2 {
        sender.keyring = keyring(&[round]);
        for boot in (0..=MANY).chain([7, 7, 0, 0]) {
            let to = BootId::new(boot).map(|boot| Session { boot, epoch: Epoch(u32::from(round)) });
            let datagram = sender.join_request(to);
            assert!(nonces.insert(datagram[ASSOCIATED..ASSOCIATED + NONCE].to_vec()));
        }
    }
}
