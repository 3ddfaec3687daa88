use super::*;
use crate::membership::crypto::MAX_BOOTS;
use crate::membership::crypto::recent::EVICTED;
use proptest::prelude::*;
use std::collections::BTreeSet;

fn boot(number: u64) -> BootId {
    BootId::new(number).unwrap()
}

#[test]
fn counters_are_admitted_by_this_table() {
    let again = Err(DecryptError::Replayed);
    let late = Err(DecryptError::Late);
    let mut windows = Windows::new();
    let steps = [
        (1000, Ok(false)),
        (1000, again),
        (873, Ok(false)), // 127 behind
        (873, again),
        (872, late),
        (1001, Ok(false)),
        (873, late),
        (874, Ok(false)),
        (1000, again),
        (1129, Ok(false)), // 128 ahead: all before is beyond the window but the one next to it
        (1001, late),
        (1002, Ok(false)),
        (u64::MAX, Ok(false)),
        (1129, late),
        (u64::MAX - 127, Ok(false)),
        (u64::MAX, again),
        (0, late),
    ];
    for (step, (counter, expected)) in steps.into_iter().enumerate() {
        assert_eq!(windows.admit(boot(1), counter), expected, "step {step}: {counter}");
    }
}

#[test]
fn boots_have_windows_of_their_own() {
    let mut windows = Windows::new();
    assert!(!windows.knows(boot(1)));
    assert_eq!(windows.admit(boot(1), 5), Ok(false));
    assert!(windows.knows(boot(1)) && !windows.knows(boot(2)));
    assert_eq!(windows.admit(boot(2), 5), Ok(false));
    assert_eq!(windows.admit(boot(1), 5), Err(DecryptError::Replayed));
}

#[test]
fn least_recently_heard_boots_are_evicted() {
    let many = u64::try_from(MAX_BOOTS).unwrap();
    let mut windows = Windows::new();
    for number in 1..=many {
        assert_eq!(windows.admit(boot(number), 1), Ok(false));
    }
    // The first ten are heard again; what is refused does not count as heard.
    for number in 1..=10 {
        assert_eq!(windows.admit(boot(number), 2), Ok(false));
        assert_eq!(windows.admit(boot(number + 10), 1), Err(DecryptError::Replayed));
    }
    assert_eq!(windows.admit(boot(many + 1), 1), Ok(true));
    assert_eq!(windows.len(), MAX_BOOTS + 1 - EVICTED);
    let forgotten: Vec<u64> = (1..=many + 1).filter(|number| !windows.knows(boot(*number))).collect();
    assert_eq!(forgotten, (11..=1034).collect::<Vec<_>>());
}

proptest! {
    #[test]
    fn a_window_admits_what_a_plain_set_would(start in any::<u64>(), steps in prop::collection::vec(-140_i64..200, 1..300)) {
        let mut windows = Windows::new();
        let mut heard: BTreeSet<u64> = BTreeSet::new();
        let mut counter = start;
        for step in steps {
            counter = counter.saturating_add_signed(step);
            let highest = heard.last().copied().unwrap_or(counter);
            let expected = if highest.saturating_sub(counter) >= 128 {
                Err(DecryptError::Late)
            } else if heard.insert(counter) {
                Ok(false)
            } else {
                Err(DecryptError::Replayed)
            };
            prop_assert_eq!(windows.admit(boot(1), counter), expected);
        }
    }
}
