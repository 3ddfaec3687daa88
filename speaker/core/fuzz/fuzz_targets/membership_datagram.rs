//! Arbitrary bytes never decrypt. As messages, they decode in bounded steps and round-trip.
#![no_main]

use libfuzzer_sys::fuzz_target;
use speaker_core::membership::codec::{Batch, messages};
use speaker_core::membership::crypto::{BootId, Decryptor, Key, Keyring, VERSION};

fuzz_target!(|input: &[u8]| {
    let (Some(boot), Ok(key)) = (BootId::new(1), Key::parse(&[7; 32])) else { return };
    let mut datagram = [[VERSION].as_slice(), &key.id().0, input].concat();
    let Ok(keyring) = Keyring::new(vec![key]) else { return };
    assert!(Decryptor::new(boot).decrypt(&keyring, &mut datagram).is_err());
    assert!(Decryptor::new(boot).decrypt(&keyring, &mut input.to_vec()).is_err());

    let mut read = 0;
    for message in messages(input) {
        read += 1;
        let Ok(message) = message else { continue };
        let mut batch = Batch::default();
        if batch.push(&message).is_ok() {
            assert_eq!(messages(batch.bytes()).collect::<Vec<_>>(), [Ok(message)]);
        }
    }
    assert!(read <= input.len() / 2 + 1);
});
