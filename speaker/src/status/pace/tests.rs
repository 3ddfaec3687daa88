use super::*;

#[test]
fn the_first_write_waits_for_nothing() {
    for urgency in [Urgency::Leave, Urgency::Election, Urgency::Routine] {
        assert_eq!(Pace::default().not_before(urgency), None, "{urgency:?}");
    }
}

#[test]
fn election_changes_borrow_intervals_up_to_the_limit() {
    let now = start();
    let mut pace = Pace::default();
    for written in 0..=AHEAD {
        assert!(is_due(&pace, Urgency::Election, now), "after {written} writes");
        pace.wrote(0, now);
        assert!(!is_due(&pace, Urgency::Routine, now), "a routine change waits");
    }
    assert_eq!(pace.not_before(Urgency::Election), Some(now + INTERVAL));
    assert!(is_due(&pace, Urgency::Leave, now), "a leave never waits");
}

#[test]
fn constant_election_changes_get_one_write_a_second_plus_the_borrowed_ones() {
    let start = start();
    let mut pace = Pace::default();
    let mut writes = 0;
    for tenths in 0..600 {
        let now = start + INTERVAL * tenths / 10;
        if is_due(&pace, Urgency::Election, now) {
            pace.wrote(0, now);
            writes += 1;
        }
    }
    assert_eq!(writes, 60 + AHEAD);
}

#[test]
fn quiet_seconds_repay_the_borrowed_intervals() {
    let start = start();
    let mut pace = Pace::default();
    for _ in 0..=AHEAD {
        pace.wrote(0, start);
    }
    let later = start + INTERVAL * (AHEAD + 1);
    for written in 0..=AHEAD {
        assert!(is_due(&pace, Urgency::Election, later), "after {written} writes");
        pace.wrote(0, later);
    }
    assert!(!is_due(&pace, Urgency::Election, later));
}

#[test]
fn election_changes_never_wait_longer_than_routine_ones() {
    let now = start();
    let mut pace = Pace::default();
    for _ in 0..3 * AHEAD {
        pace.wrote(0, now);
    }
    assert!(pace.not_before(Urgency::Election) <= pace.not_before(Urgency::Routine));
}

#[test]
fn burst_is_written_every_five_seconds_and_later_changes_every_second() {
    let start = start();
    let mut pace = Pace::default();
    for second in [0, 5, 10] {
        let now = start + INTERVAL * second;
        assert!(is_due(&pace, Urgency::Routine, now));
        pace.wrote(BURST, now);
        assert!(!is_due(&pace, Urgency::Routine, now + BURST_INTERVAL - INTERVAL));
        assert!(is_due(&pace, Urgency::Election, now + INTERVAL));
    }
    let last = start + INTERVAL * 15;
    pace.wrote(BURST - 1, last);
    assert!(is_due(&pace, Urgency::Routine, last + INTERVAL));
}

/// A time from which the borrowed intervals can be subtracted, even just after boot.
fn start() -> Instant {
    Instant::now() + INTERVAL * AHEAD
}

fn is_due(pace: &Pace, urgency: Urgency, now: Instant) -> bool {
    pace.not_before(urgency).is_none_or(|not_before| not_before <= now)
}

#[test]
fn five_hundred_nodes_that_always_have_a_change_write_ten_times_a_second() {
    let (start, nodes, mut seconds) = (start(), 500, [0; 200]);
    for before in 3..nodes {
        let (rank, mut pace, mut now) = (Rank { before, after: nodes - 1 - before }, Pace::default(), start);
        loop {
            now = pace.due(Urgency::Routine, rank, now);
            let Some(writes) = seconds.get_mut((now - start).as_secs() as usize) else { break };
            *writes += 1;
            pace.wrote(0, now);
        }
    }
    assert!((1_900..=2_000).contains(&seconds.iter().sum::<u32>()), "{seconds:?}");
    // The debounce makes the last turns of a round overlap with the first of the next.
    assert!(seconds.iter().all(|writes| *writes <= 14), "{seconds:?}");
}

#[test]
fn only_changes_of_all_nodes_wait_for_a_turn_and_never_on_a_reporter() {
    let (now, pace) = (start(), Pace::default());
    let (reporter, other) = (Rank { before: 2, after: 97 }, Rank { before: 49, after: 50 });
    for urgency in [Urgency::Leave, Urgency::Election, Urgency::Announcement] {
        assert_eq!(pace.due(urgency, other, now), now, "{urgency:?}");
    }
    assert_eq!(pace.due(Urgency::Configuration, reporter, now), now);
    assert_eq!(pace.due(Urgency::Configuration, other, now), now + TURN * 50);
    assert_eq!(pace.due(Urgency::Routine, reporter, now), now + DEBOUNCE);
}

#[test]
fn answered_probes_wait_until_no_more_addresses_arrive_but_at_most_10_s() {
    let (mut pace, start) = (Pace::default(), Instant::now());
    for (second, addresses, due) in [(0, 1, 1), (1, 2, 2), (2, 2, 2), (5, 3, 6), (10, 4, 10)] {
        pace.handle_addresses(addresses, start + Duration::from_secs(second));
        assert_eq!(pace.due(Urgency::Answers, Rank::default(), start), start + Duration::from_secs(due));
    }
}
