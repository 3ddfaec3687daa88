//! Whatever happens in whatever order.

use proptest::prelude::*;

use super::*;

/// Anything that can happen to a detector.
#[derive(Debug, Clone)]
enum Input {
    Members(u64, u64, bool),
    Message { from: u64, incarnation: u64, what: u8, about: u64, of: u64 },
    Wake(u64),
    Stall(bool),
    Wait(u64),
    Due,
}

fn input() -> impl Strategy<Value = Input> {
    prop_oneof![
        2 => (0..9_u64, 0..4_u64, any::<bool>()).prop_map(|(count, incarnation, confirmed)| Input::Members(count, incarnation, confirmed)),
        12 => (0..10_u64, 0..4_u64, 0..10_u8, 0..10_u64, 0..4_u64)
            .prop_map(|(from, incarnation, what, about, of)| Input::Message { from, incarnation, what, about, of }),
        1 => (0..1000_u64).prop_map(Input::Wake),
        1 => any::<bool>().prop_map(Input::Stall),
        4 => (0..400_u64).prop_map(Input::Wait),
        8 => Just(Input::Due),
    ]
}

/// The tenth node is this one.
fn id(index: u64) -> NodeId {
    if index == 9 { ME } else { NodeId(index) }
}

fn message(what: u8, about: u64, of: u64) -> Message {
    let probe = Probe { segment: SEGMENT, about: id(about), incarnation: Incarnation(of) };
    match what {
        0 | 1 => Message::Heartbeat(SEGMENT),
        2 => Message::Probe(probe),
        3 => Message::ProbeReply(probe, Heard::Recently),
        4 => Message::ProbeReply(probe, Heard::Not),
        5 => Message::ProbeReply(probe, Heard::Newer(Incarnation(of))),
        6 | 7 => Message::DeathNotice(DeathNotice {
            side: u16::from(what),
            first: id(about),
            ..notice(id(about), Incarnation(of))
        }),
        8 => Message::JoinRequest(SEGMENT),
        _ => Message::JoinAck(SEGMENT, Incarnation(of)),
    }
}

fn play(inputs: &[Input], start: Instant) -> Vec<Output> {
    let (mut detector, mut now, mut all) = (Detector::new(ME, L1, Timing::DEFAULT, 1), start, Vec::new());
    for input in inputs {
        let before = detector.incarnation();
        match input {
            Input::Members(count, incarnation, confirmed) => {
                let mut listed = roster(*count);
                let admission = if *confirmed { Admission::Confirmed } else { Admission::Unconfirmed };
                for member in listed.members.values_mut() {
                    member.incarnation = Incarnation(*incarnation);
                    member.segments = [(SEGMENT, admission)].into();
                }
                detector.handle_members(&listed, now);
            }
            Input::Message { from, incarnation, what, about, of } => {
                detector.handle_message(id(*from), Incarnation(*incarnation), &message(*what, *about, *of), now);
            }
            Input::Wake(gap) => detector.handle_wake(Duration::from_millis(*gap), now),
            Input::Stall(stalled) => detector.handle_stall(*stalled, now),
            Input::Wait(millis) => now += Duration::from_millis(*millis),
            Input::Due => now = detector.poll_timeout().unwrap_or(now).max(now),
        }
        detector.handle_timeout(now);
        let outputs = drain(&mut detector);
        assert!(outputs.len() < 200, "{} outputs of one call with nine members", outputs.len());
        assert!(detector.poll_timeout().is_none_or(|due| due > now), "it would spin");
        assert!(detector.incarnation() >= before);
        all.extend(outputs);
    }
    all
}

proptest! {
    #[test]
    fn no_input_sequence_panics_spins_or_lowers_the_incarnation(
        inputs in prop::collection::vec(input(), 1..150),
    ) {
        play(&inputs, epoch());
    }

    #[test]
    fn same_inputs_give_the_same_outputs(inputs in prop::collection::vec(input(), 1..80)) {
        let start = epoch();
        prop_assert_eq!(play(&inputs, start), play(&inputs, start));
    }
}
