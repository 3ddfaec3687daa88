//! How often a probe is repeated.

use super::super::tests::identity;
use super::*;
use crate::testing::epoch;

#[test]
fn a_probe_is_repeated_twice_within_the_time_for_its_answer() {
    let now = epoch();
    let mut retry = Retry::new(identity(2), [7].into(), Duration::from_millis(300), now);
    assert!(retry.is_to(&identity(2)) && !retry.is_to(&identity(3)));
    for repeat in 1..=2 {
        let due = now + Duration::from_millis(100) * repeat;
        assert_eq!((retry.next(), retry.take_due(due - Duration::from_millis(1))), (Some(due), None));
        assert_eq!(retry.take_due(due), Some((identity(2), [7].into())));
    }
    assert_eq!((retry.next(), retry.take_due(now + Duration::from_secs(9))), (None, None));
}

#[test]
fn late_repeats_are_not_sent_in_a_burst() {
    let now = epoch();
    let mut retry = Retry::new(identity(2), [7].into(), Duration::from_millis(300), now);
    let late = now + Duration::from_secs(9);
    assert!(retry.take_due(late).is_some() && retry.take_due(late).is_none());
}
