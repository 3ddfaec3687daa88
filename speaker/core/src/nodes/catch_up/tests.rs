use super::Rejoin::{Complete, HoldDown, Pending};
use super::*;
use crate::testing::epoch;

/// Whether the node waits in each of these states, shortly after its watches have failed.
fn waits<const N: usize>(states: [(Rejoin, bool); N]) -> [bool; N] {
    let (mut catch_up, now) = (CatchUp::default(), epoch());
    states.map(|(rejoin, has_session)| {
        catch_up.handle_state(rejoin, has_session, Some(now + SAME_OUTAGE), now);
        catch_up.is_waiting()
    })
}

#[test]
fn wait_grows_with_the_outage_up_to_a_minute() {
    let first = epoch();
    let wait = |seconds, restored| {
        let last = first + Duration::from_secs(seconds);
        end(Some(Failures { first, last }), restored).map(|end| (end - last).as_secs())
    };
    assert_eq!([0, 10, 3600].map(|seconds| wait(seconds, false)), [23, 33, 60].map(Some));
    assert_eq!(wait(10, true), None);
}

#[test]
fn node_waits_from_the_loss_of_its_sessions_to_the_end_of_its_hold_down() {
    let states = [(Pending, false), (Pending, true), (HoldDown, true), (Complete, true)];
    assert_eq!(waits(states), [true, true, true, false]);
}

#[test]
fn node_does_not_wait_after_a_router_restart_or_as_the_only_survivor() {
    assert_eq!(waits([(Complete, false), (Complete, true), (Pending, true)]), [false; 3]);
}
