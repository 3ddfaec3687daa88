use super::*;
use crate::testing::epoch;

fn cause() -> Cause {
    Cause::new(Reason::SpeakersNotReady, "two of three")
}

fn within() -> StackState {
    StackState::Invalid(cause(), Scope::WithinOneObject)
}

fn between() -> StackState {
    StackState::Invalid(cause(), Scope::BetweenObjects)
}

fn progressing() -> StackState {
    StackState::Progressing("step 2".to_owned(), None)
}

fn broken_progress() -> StackState {
    StackState::Progressing("step 2".to_owned(), Some(cause()))
}

/// The conditions (Ready, Reconciling, Stalled, observed) after the state has lasted for `stood`.
fn shown(
    stack_state: &StackState,
    before: Ready,
    was_stalled: bool,
    stood: Duration,
) -> (Option<Ready>, bool, bool, bool) {
    let mut debounce = Debouncer::default();
    let start = epoch();
    let _ = debounce.show(stack_state, before, was_stalled, start);
    let shown = debounce.show(stack_state, before, was_stalled, start + stood);
    assert!(shown.reconciling.is_none() || shown.stalled.is_none(), "never both: {shown:?}");
    (shown.ready.map(|(ready, _)| ready), shown.reconciling.is_some(), shown.stalled.is_some(), shown.is_observed)
}

#[test]
fn every_stack_state_gives_the_conditions_in_the_table() {
    use Ready::{False, True, Unknown};
    let short = Duration::from_millis(1_999);
    let middle = Duration::from_millis(4_999);
    let long = Duration::from_secs(5);
    let keep = None;
    #[rustfmt::skip]
    let table = [
        // state, Ready before, duration → Ready, Reconciling, Stalled, observed
        (StackState::Good(String::new()),     True,    long,   Some(True),    false, false, true),
        (StackState::Good(String::new()),     False,   short,  Some(True),    false, false, true),
        (StackState::Good(String::new()),     Unknown, short,  Some(True),    false, false, true),
        (StackState::Suspended(cause()),      True,    long,   keep,          false, false, true),
        (StackState::Suspended(cause()),      False,   long,   keep,          false, false, true),
        (StackState::Suspended(cause()),      Unknown, long,   Some(Unknown), false, false, true),
        (StackState::NotActive(cause()),     Unknown, short,  Some(False),   false, true,  true),
        (StackState::NotActive(cause()),     True,    short,  Some(False),   false, true,  true),
        (within(),                         True,    short,  Some(False),   false, true,  true),
        (within(),                         Unknown, short,  Some(False),   false, true,  true),
        (between(),                        True,    short,  keep,          true,  false, false),
        (between(),                        Unknown, short,  Some(Unknown), true,  false, false),
        (between(),                        False,   short,  Some(Unknown), true,  false, false),
        (between(),                        True,    CROSS_OBJECT_DEBOUNCE, Some(False),  false, true,  true),
        (between(),                        Unknown, CROSS_OBJECT_DEBOUNCE, Some(False),  false, true,  true),
        (StackState::Failed(cause()),         True,    middle, keep,          true,  false, false),
        (StackState::Failed(cause()),         True,    long,   Some(False),   true,  false, false),
        (StackState::Failed(cause()),         Unknown, middle, Some(Unknown), true,  false, false),
        (StackState::Failed(cause()),         Unknown, long,   Some(False),   true,  false, false),
        (progressing(),                    True,    long,   keep,          true,  false, false),
        (progressing(),                    Unknown, long,   Some(Unknown), true,  false, false),
        (progressing(),                    False,   long,   Some(Unknown), true,  false, false),
        (broken_progress(),                True,    middle, keep,          true,  false, false),
        (broken_progress(),                True,    long,   Some(False),   true,  false, false),
        (broken_progress(),                Unknown, long,   Some(Unknown), true,  false, false),
        (StackState::Broken(cause()),       True,    middle, keep,          false, false, true),
        (StackState::Broken(cause()),       True,    long,   Some(False),   false, false, true),
        (StackState::Broken(cause()),       False,   long,   Some(False),   false, false, true),
        // Without Ready, kstatus would call it healthy.
        (StackState::Broken(cause()),       Unknown, long,   Some(Unknown), true,  false, false),
    ];
    for (stack_state, before, stood, ready, reconciling, stalled, observed) in table {
        let wanted = (ready, reconciling, stalled, observed);
        assert_eq!(
            shown(&stack_state, before, false, stood),
            wanted,
            "{stack_state:?} over {before:?} after {stood:?}"
        );
    }
}

#[test]
fn a_cross_object_error_stays_stalled_across_a_restart() {
    assert_eq!(shown(&between(), Ready::False, true, Duration::ZERO), (Some(Ready::False), false, true, true));
}

#[test]
fn a_failure_that_ends_in_time_restarts_the_debounce_when_it_returns() {
    let mut debounce = Debouncer::default();
    let start = epoch();
    let degraded = StackState::Broken(cause());
    let at = |seconds| start + Duration::from_secs(seconds);
    assert!(debounce.show(&degraded, Ready::True, false, at(0)).ready.is_none());
    let _ = debounce.show(&StackState::Good(String::new()), Ready::True, false, at(4));
    assert!(debounce.show(&degraded, Ready::True, false, at(6)).ready.is_none(), "it has not stood 5 s in one go");
    assert!(debounce.show(&degraded, Ready::True, false, at(11)).ready.is_some());
}

#[test]
fn the_debounce_continues_when_the_kind_of_failure_changes() {
    let mut debounce = Debouncer::default();
    let start = epoch();
    let _ = debounce.show(&StackState::Broken(cause()), Ready::True, false, start);
    let failed = debounce.show(&StackState::Failed(cause()), Ready::True, false, start + FAILURE_DEBOUNCE);
    assert_eq!(failed.ready.map(|(ready, _)| ready), Some(Ready::False));
}

#[test]
fn the_next_evaluation_is_at_the_end_of_the_debounce() {
    let start = epoch();
    let mut debounce = Debouncer::default();
    assert_eq!(debounce.show(&between(), Ready::True, false, start).look_again, Some(start + CROSS_OBJECT_DEBOUNCE));
    assert_eq!(debounce.show(&between(), Ready::True, false, start + CROSS_OBJECT_DEBOUNCE).look_again, None);
    let mut debounce = Debouncer::default();
    assert_eq!(
        debounce.show(&StackState::Broken(cause()), Ready::True, false, start).look_again,
        Some(start + FAILURE_DEBOUNCE)
    );
    assert_eq!(debounce.show(&StackState::Good(String::new()), Ready::True, false, start).look_again, None);
}

#[test]
fn an_error_within_one_object_is_shown_first_and_the_others_are_counted() {
    let error = |reason, scope| ValidationError {
        object: "LoadBalancerStack lbstack".to_owned(),
        field: "spec".to_owned(),
        value: String::new(),
        reason,
        why: "why".to_owned(),
        scope,
    };
    assert_eq!(StackState::of_errors(&[]), None);
    let errors =
        [error(Reason::PoolsOverlap, Scope::BetweenObjects), error(Reason::InvalidRange, Scope::WithinOneObject)];
    let Some(StackState::Invalid(cause, Scope::WithinOneObject)) = StackState::of_errors(&errors) else { panic!() };
    assert_eq!(cause.reason, Reason::InvalidRange);
    assert!(cause.message.ends_with("(and 1 more)"), "{}", cause.message);
}
