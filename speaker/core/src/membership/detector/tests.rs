use super::*;
use crate::membership::message::{DeathNotice, Heard, Probe};
use crate::membership::roster::RosterEntry;
use crate::testing::epoch;

mod properties;
mod scenarios;

const ME: NodeId = NodeId(100);
const SEGMENT: SegmentId = SegmentId(1);
const OTHER_SEGMENT: SegmentId = SegmentId(2);
const L1: Incarnation = Incarnation(1);
const WINDOW: Duration = Duration::from_millis(280);
const MS: Duration = Duration::from_millis(1);

/// A roster of `count` other members, all confirmed in their first incarnation.
fn roster(count: u64) -> Roster {
    let segments = [(SEGMENT, Admission::Confirmed)];
    let listed = RosterEntry { incarnation: L1, leaving: false, segments: segments.into() };
    let members = (1..=count).map(|id| (NodeId(id), listed.clone())).collect();
    Roster { segments: [SEGMENT].into(), members, ..Roster::default() }
}

/// The pending outputs.
fn drain(detector: &mut Detector) -> Vec<Output> {
    std::iter::from_fn(|| detector.poll_output()).collect()
}

/// A detector that has received a join ack from member 1.
fn admitted(count: u64) -> (Detector, Instant) {
    let (mut detector, now) = (Detector::new(ME, L1, Timing { interval: 70 * MS, missed: 4 }, 1), epoch());
    detector.handle_members(&roster(count), now);
    detector.handle_message(NodeId(1), L1, &Message::JoinAck(SEGMENT, L1), now);
    assert!(drain(&mut detector).contains(&Output::Readmitted { segment: SEGMENT, admission: Admission::Confirmed }));
    (detector, now)
}

/// Advances time while the `beating` members send a heartbeat every 50 ms. Returns the outputs.
fn run(detector: &mut Detector, from: Instant, time: Duration, beating: &[u64]) -> Vec<Output> {
    let (end, mut beat, mut outputs) = (from + time, from, Vec::new());
    loop {
        let due = detector.poll_timeout().expect("it has a segment").min(beat);
        if due > end {
            return outputs;
        }
        if due == beat {
            for id in beating {
                detector.handle_message(NodeId(*id), L1, &Message::Heartbeat(SEGMENT), due);
            }
            beat += 50 * MS;
        }
        detector.handle_timeout(due);
        outputs.extend(drain(detector));
        assert!(detector.poll_timeout().is_none_or(|next| next > due), "it would spin");
    }
}

/// The messages among the outputs, with their receivers.
fn sent(outputs: &[Output]) -> Vec<(NodeId, &Message)> {
    let sent = outputs.iter().filter_map(|output| match output {
        Output::Send { to, message, .. } => Some((*to, message)),
        Output::StateChanged { .. }
        | Output::DeclaredDead { .. }
        | Output::Silenced(_)
        | Output::Returning(_)
        | Output::Isolated(_)
        | Output::Readmitted { .. }
        | Output::Overrun(_) => None,
    });
    sent.collect()
}

fn notice(about: NodeId, incarnation: Incarnation) -> DeathNotice {
    DeathNotice { segment: SEGMENT, about, incarnation, side: 3, first: NodeId(1) }
}

fn probe(about: NodeId) -> Probe {
    Probe { segment: SEGMENT, about, incarnation: L1 }
}

/// Delivers a message from member 2 and returns the outputs.
fn deliver(detector: &mut Detector, message: &Message, now: Instant) -> Vec<Output> {
    detector.handle_message(NodeId(2), L1, message, now);
    drain(detector)
}
