//! Property tests over arbitrary messages in any order.

use super::*;
use crate::membership::codec;
use proptest::prelude::*;

proptest! {
    // A case is 128 datagrams.
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn datagrams_within_the_window_decrypt_exactly_once_in_any_order(
        order in Just((0..128_usize).collect::<Vec<_>>()).prop_shuffle(),
        repeats in prop::collection::vec(0..128_usize, 0..64),
        direct in any::<bool>(),
    ) {
        let (mut sender, mut receiver) = (Speaker::start(1, 10), Speaker::start(2, 20));
        let to = if direct { receiver.session() } else { None };
        let datagrams: Vec<_> = (0..128).map(|_| sender.join_request(to)).collect();
        let mut heard = BTreeSet::new();
        for index in order.iter().flat_map(|index| [Some(index), repeats.get(*index)]).flatten() {
            let expected = heard.insert(*index);
            let decrypted = receiver.hears(&datagrams[*index]);
            prop_assert_eq!(decrypted.is_ok(), expected, "{}", index);
            prop_assert!(expected || decrypted == Err(DecryptError::Replayed));
        }
        prop_assert_eq!(heard.len(), 128);
    }
}

proptest! {
    #[test]
    fn any_batch_fits_and_round_trips(
        offered in prop::collection::vec(codec::tests::any_message(), 0..8), node in any::<u64>(), incarnation in any::<u64>(),
    ) {
        let (mut sender, mut receiver) = (Speaker::start(node, 10), Speaker::start(2, 20));
        let mut sent = Batch::default();
        let taken: Vec<_> = offered.into_iter().filter(|message| sent.push(message).is_ok()).collect();
        let envelope = Envelope { node: NodeId(node), incarnation: Incarnation(incarnation), epoch: sender.decryptor.epoch(), to: receiver.session() };
        let mut datagram = sender.encryptor.encrypt(&sender.keyring, &envelope, &sent);
        prop_assert!(datagram.len() <= MAX_DATAGRAM);
        prop_assert_eq!(datagram.len(), OVERHEAD + sent.bytes().len());
        let decrypted = receiver.hear(&mut datagram).unwrap();
        prop_assert_eq!((decrypted.sender.node, decrypted.sender.incarnation), (NodeId(node), Incarnation(incarnation)));
        prop_assert_eq!(decrypted.messages().collect::<Vec<_>>(), taken.into_iter().map(Ok).collect::<Vec<_>>());
    }

    #[test]
    fn random_bytes_never_decrypt(mut datagram in prop::collection::vec(any::<u8>(), 0..1300), advertised in any::<bool>()) {
        let mut receiver = Speaker::start(2, 20);
        if let Some(advertised) = datagram.first_chunk_mut::<ASSOCIATED>().filter(|_| advertised) {
            *advertised = associated(VERSION, key(0).id());
        }
        let error = receiver.hears(&datagram).unwrap_err();
        let by_form = [DecryptError::Truncated, DecryptError::Overlong, DecryptError::Version, DecryptError::UnknownKey];
        prop_assert!(error == DecryptError::Forged || by_form.contains(&error), "{:?}", error);
    }

    #[test]
    fn altered_datagram_never_decrypts(
        changes in prop::collection::vec((any::<prop::sample::Index>(), 1..=u8::MAX), 1..4),
        length in 0..1000_usize,
        cut in any::<prop::sample::Index>(),
    ) {
        let (mut sender, mut receiver) = (Speaker::start(1, 10), Speaker::start(2, 20));
        let datagram = sender.send(receiver.session(), &batch(&[Message::Gossip(vec![7; length].into())]));
        let mut altered = datagram.clone();
        for (index, change) in changes {
            altered[index.index(datagram.len())] ^= change;
        }
        prop_assume!(altered != datagram);
        prop_assert!(receiver.hears(&altered).is_err());
        prop_assert!(receiver.hears(&datagram[..cut.index(datagram.len())]).is_err());
        prop_assert_eq!(receiver.hears(&datagram), Ok(Kind::Direct));
    }
}
