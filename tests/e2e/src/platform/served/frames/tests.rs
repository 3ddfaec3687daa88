use super::{Claimed, Silences};
use jiff::Timestamp;

/// Computes the gaps within ten seconds, from replies given as (second, node).
fn silences(answers: &[(i64, &str)]) -> Silences {
    let second = |second| Timestamp::from_second(second).unwrap();
    let claimed = |(at, node): &(i64, &str)| Claimed { at: second(*at), node: (*node).to_owned(), gratuitous: false };
    let frames: Vec<_> = answers.iter().map(claimed).collect();
    Silences::within((second(0), second(10)), [192, 0, 2, 1].into(), &frames)
}

#[test]
fn pause_includes_the_time_before_the_first_and_after_the_last_reply() {
    let pause = |answers| silences(answers).pause.as_secs();
    assert_eq!(pause(&[(1, "a"), (7, "a"), (9, "a")]), 6);
    assert_eq!(pause(&[(7, "a"), (9, "a")]), 7);
    assert_eq!(pause(&[(1, "a"), (2, "a")]), 8);
    assert_eq!(pause(&[]), 10);
}

#[test]
fn gap_between_two_owners_is_not_a_pause() {
    let silences = silences(&[(1, "a"), (2, "a"), (7, "b"), (9, "b")]);
    assert_eq!((silences.between_owners.as_secs(), silences.pause.as_secs()), (5, 2));
}
