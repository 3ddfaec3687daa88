//! How a suspicion proceeds and ends.

use super::super::tests::identity;
use super::*;
use crate::membership::message::Incarnation;
use crate::testing::epoch;

fn attempts(steps: &[Step]) -> usize {
    steps.iter().filter(|step| matches!(step, Step::Announce(_))).count()
}

fn probe(token: u8) -> Cause {
    Cause::Probe(foca::Timer::ProbeRandomMember(token))
}

#[test]
fn suspect_is_contacted_ten_times_before_it_is_down() {
    let mut now = epoch();
    let mut suspicions = Suspicions::default();
    suspicions.begin(identity(1), Cause::Reported, now);
    for call in 0..ATTEMPTS {
        assert_eq!(suspicions.next(), Some(now), "call {call}");
        assert!(matches!(suspicions.take_due(now)[..], [Step::Announce(who)] if who == identity(1)));
        assert!(suspicions.take_due(now).is_empty());
        now += REPORTED_SPACING;
    }
    assert!(matches!(suspicions.take_due(now)[..], [Step::Confirmed(who, Cause::Reported)] if who == identity(1)));
    assert_eq!(suspicions.next(), None);
}

#[test]
fn stalled_process_skips_no_attempt() {
    let now = epoch();
    let mut suspicions = Suspicions::default();
    suspicions.begin(identity(1), Cause::Reported, now);
    suspicions.take_due(now);
    let woken = now + Duration::from_secs(3_600);
    assert_eq!(attempts(&suspicions.take_due(woken)), 1);
    assert_eq!(suspicions.next(), Some(woken + REPORTED_SPACING));
}

#[test]
fn only_the_same_incarnation_ends_a_suspicion() {
    let now = epoch();
    let mut suspicions = Suspicions::default();
    suspicions.begin(identity(1), Cause::Reported, now);
    suspicions.end_of(&identity(1).after(Incarnation(1)));
    assert_eq!(suspicions.next(), Some(now));
    suspicions.end_of(&identity(1));
    assert_eq!(suspicions.next(), None);
}

#[test]
fn failed_probe_overrides_a_report_without_restarting_the_attempts() {
    let now = epoch();
    let mut suspicions = Suspicions::default();
    suspicions.begin(identity(1), Cause::Reported, now);
    suspicions.take_due(now);
    suspicions.begin(identity(1), probe(1), now);
    suspicions.begin(identity(1), Cause::Reported, now);
    assert_eq!(suspicions.next(), Some(now + REPORTED_SPACING));
    let mut steps = Vec::new();
    for call in 1..=u32::from(ATTEMPTS) {
        steps.extend(suspicions.take_due(now + PROBE_SPACING * call));
    }
    assert_eq!(attempts(&steps), usize::from(ATTEMPTS) - 1);
    assert!(matches!(steps.last(), Some(Step::Confirmed(_, Cause::Probe(_)))));
}

#[test]
fn many_suspicions_advance_in_batches() {
    let now = epoch();
    let mut suspicions = Suspicions::default();
    (0..BATCH as u64 + 10).for_each(|node| suspicions.begin(identity(node), Cause::Reported, now));
    assert_eq!(suspicions.take_due(now).len(), BATCH);
    assert!(suspicions.next() > Some(now));
    assert_eq!(suspicions.take_due(now + BATCH_SPACING).len(), 10);
}
