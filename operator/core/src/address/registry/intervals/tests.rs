use super::*;
use proptest::prelude::*;
use std::collections::BTreeSet;

proptest! {
    #[test]
    fn it_holds_exactly_what_a_plain_set_holds(operations in prop::collection::vec((any::<bool>(), 0u128..60, 0u128..12), 0..60)) {
        let mut set = IntervalSet::default();
        let mut model = BTreeSet::new();
        for (insert, first, length) in operations {
            let last = first + length;
            if insert {
                set.insert(first, last);
                model.extend(first..=last);
            } else {
                set.remove(first, last);
                model.retain(|n| !(first..=last).contains(n));
            }
            prop_assert_eq!(set.len(), model.len() as u128);
            prop_assert_eq!(set.iter().next().map(|(first, _)| first), model.first().copied());
            prop_assert_eq!(set.is_empty(), model.is_empty());
            for n in 0..80 {
                prop_assert_eq!(set.contains(n), model.contains(&n));
            }
            let spans: Vec<_> = set.spans.iter().collect();
            for pair in spans.windows(2) {
                prop_assert!(*pair[0].1 + 1 < *pair[1].0, "intervals touch: {:?}", spans);
            }
        }
    }
}

#[test]
fn the_ends_of_the_number_line_do_not_overflow() {
    let mut set = IntervalSet::of(0, u128::MAX);
    assert_eq!(set.len(), u128::MAX);
    set.remove(u128::MAX, u128::MAX);
    set.insert(u128::MAX, u128::MAX);
    set.remove(0, 0);
    set.insert(0, 0);
    assert_eq!(set.spans.len(), 1);
    assert!(set.contains(u128::MAX));
}

#[test]
fn a_hundred_thousand_numbers_taken_and_given_back_leave_one_interval() {
    let mut set = IntervalSet::of(0, 1 << 64);
    for n in 0..100_000 {
        assert_eq!(set.iter().next().map(|(first, _)| first), Some(n));
        set.remove(n, n);
    }
    for n in (0..100_000).rev() {
        set.insert(n, n);
    }
    assert_eq!(set, IntervalSet::of(0, 1 << 64));
}
