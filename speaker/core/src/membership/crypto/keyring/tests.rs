use super::*;

fn key(byte: u8) -> Key {
    Key::parse(&[byte; 32]).unwrap()
}

fn keyring(bytes: &[u8]) -> Keyring {
    Keyring::new(bytes.iter().map(|byte| key(*byte)).collect()).unwrap()
}

#[test]
fn key_prints_only_its_id() {
    let counting: Vec<u8> = (0..32).collect();
    let key = Key::parse(&counting).unwrap();
    assert_eq!(format!("{:?}", key.id()), "95068cc7ec88e519");
    assert_eq!(format!("{key:?}"), "Key(95068cc7ec88e519)");
    let shown = format!("{:?}", Keyring::new(vec![key]).unwrap());
    assert_eq!(
        shown,
        "Keyring { retired: [], keys: [Key(95068cc7ec88e519)], primary: Key(95068cc7ec88e519), changed: None }"
    );
}

#[test]
fn key_must_have_32_bytes() {
    for length in [0, 16, 31, 33, 64] {
        assert_eq!(Key::parse(&vec![1; length]).unwrap_err(), KeyError { length });
    }
}

#[test]
fn a_keyring_has_from_one_to_eight_different_keys() {
    assert_eq!(Keyring::new(Vec::new()).unwrap_err(), KeyringError::Empty);
    let eight: Vec<Key> = (0..8).map(key).collect();
    assert!(Keyring::new(eight.clone()).is_ok());
    let nine = eight.into_iter().chain([key(8)]).collect();
    assert_eq!(Keyring::new(nine).unwrap_err(), KeyringError::TooMany { count: 9 });
    let twice = Keyring::new(vec![key(1), key(2), key(1)]).unwrap_err();
    assert_eq!(twice, KeyringError::Twice { id: key(1).id() });
}

#[test]
fn newest_key_that_all_members_hold_is_primary() {
    /// This speaker's keys, oldest first; the keys of each live member; the expected primary key.
    type Case<'a> = (&'a [u8], &'a [&'a [u8]], u8);
    let cases: [Case<'_>; 11] = [
        (&[1], &[], 1),
        (&[1, 2], &[], 1),
        (&[1, 2], &[&[1, 2], &[1, 2]], 2),
        (&[1, 2], &[&[1, 2], &[1]], 1),
        (&[1, 2], &[&[1], &[1, 2]], 1),
        (&[1, 2], &[&[2], &[1, 2]], 2),
        (&[1, 2, 3], &[&[1, 2, 3], &[1, 2], &[2, 3]], 2),
        // None is common to all: the one that most can open, the newest of equals.
        (&[2, 3], &[&[2, 3], &[2, 3], &[1]], 3),
        (&[1, 2], &[&[1], &[2]], 2),
        (&[1, 2], &[&[1], &[1], &[2]], 1),
        (&[1, 2], &[&[9], &[]], 2),
    ];
    for (own, live, expected) in cases {
        let mut keyring = keyring(own);
        let live: Vec<Vec<KeyId>> =
            live.iter().map(|bytes| bytes.iter().map(|byte| key(*byte).id()).collect()).collect();
        keyring.choose(live.iter().map(Vec::as_slice), crate::testing::epoch());
        assert_eq!(keyring.primary().id(), key(expected).id(), "{own:?}, {live:?}");
    }
}

#[test]
fn removed_key_works_for_five_minutes_and_then_expires() {
    let now = crate::testing::epoch();
    let ids = |keyring: &Keyring| keyring.ids().collect::<Vec<_>>();
    let mut held = keyring(&[1]);
    assert_eq!(held.poll_timeout(), None);
    held.replace(keyring(&[2]), now);
    assert_eq!((held.primary().id(), ids(&held)), (key(1).id(), vec![key(1).id(), key(2).id()]));
    assert_eq!(held.poll_timeout(), Some(now + KEY_RETENTION));
    assert!(!held.forget(now + KEY_RETENTION - Duration::from_nanos(1)));
    assert!(held.forget(now + KEY_RETENTION));
    assert_eq!(ids(&held), [key(2).id()]);
    assert!(held.get(key(1).id()).is_some(), "others encrypt with it until they have read that");
    assert!(held.forget(now + KEY_RETENTION + KEY_GRACE));
    assert!(held.get(key(1).id()).is_none());
    assert_eq!((held.primary().id(), held.poll_timeout()), (key(2).id(), None));
}

#[test]
fn a_key_that_comes_back_into_the_secret_is_not_forgotten() {
    let now = crate::testing::epoch();
    let mut held = keyring(&[1, 2]);
    held.replace(keyring(&[1]), now);
    held.replace(keyring(&[1, 2]), now + KEY_RETENTION / 2);
    assert!(!held.forget(now + KEY_RETENTION));
    assert_eq!(held.ids().collect::<Vec<_>>(), [key(1).id(), key(2).id()]);
}

#[test]
fn repeated_rotation_keeps_no_more_keys_than_a_record_can_list() {
    let mut held = keyring(&[0]);
    for byte in 1..20 {
        held.replace(keyring(&[byte]), crate::testing::epoch());
        assert!(held.ids().count() <= MAX_KEYS);
        assert!(held.get(held.primary().id()).is_some());
    }
    assert_eq!(held.ids().last(), Some(key(19).id()));
}

#[test]
fn node_without_members_encrypts_with_a_key_from_the_secret() {
    let mut held = keyring(&[1]);
    held.replace(keyring(&[2]), crate::testing::epoch());
    held.choose(std::iter::empty(), crate::testing::epoch());
    assert_eq!(held.primary().id(), key(2).id());
}

#[test]
fn speaker_with_only_the_new_key_is_accepted_soon_after_all_hold_it() {
    let now = crate::testing::epoch();
    let (old, new) = (key(1).id(), key(2).id());
    let mut held = keyring(&[1]);
    assert!(held.accepts(&[old], now) && !held.accepts(&[new], now));
    held.replace(keyring(&[2]), now);
    held.choose([[old].as_slice()].into_iter(), now);
    assert!(!held.accepts(&[new], now + KEY_RETENTION / 2), "one cannot open it");
    held.choose([[old, new].as_slice()].into_iter(), now);
    assert!(!held.accepts(&[new], now), "the others may still encrypt with the old one");
    held.choose([[old, new].as_slice()].into_iter(), now + KEY_PROPAGATION);
    assert!(held.accepts(&[new], now + KEY_PROPAGATION));
}
