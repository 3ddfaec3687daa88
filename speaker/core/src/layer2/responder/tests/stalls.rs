//! A responder that resumes after a stall.

use super::segment::segment;
use super::*;
use crate::testing::CLIENT;

#[test]
fn stalled_owner_that_was_replaced_sends_only_probes() {
    for [one, _] in FAMILIES {
        for stalled in [0, 1] {
            let (mut segment, _) = segment(21, 2);
            let successor = 1 - stalled;
            segment.act(stalled, |responder, now| responder.handle_wanted(&want(&[one], &[]), now));
            // The remaining announcements are overdue when it resumes.
            segment.run_for(SECOND / 20);
            segment.stop(stalled);
            segment.run_for(SECOND / 3);
            segment.act(successor, |responder, now| responder.handle_wanted(&want(&[one], &[]), now));
            segment.run_for(3 * SECOND);
            segment.send(&asks(CLIENT, one));
            segment.run_for(SECOND / 10);
            let before = segment.outputs(stalled).len();
            segment.resume(stalled);
            segment.run_for(5 * SECOND);
            let sent = segment.outputs(stalled)[before..].iter().filter_map(|(_, output)| kind(output));
            assert!(sent.clone().all(|kind| kind == FrameKind::Probe), "{:?}", sent.collect::<Vec<_>>());
            let yielded = segment.outputs(successor).iter().any(|(_, it)| matches!(it, Output::Yielded { .. }));
            assert!(!yielded, "the successor fell silent for it");
            assert_eq!(segment.who_answers(one), BTreeSet::from([successor]));
        }
    }
}

#[test]
fn stalled_owner_that_was_not_replaced_answers_again_within_200_ms() {
    for [one, _] in FAMILIES {
        let (mut segment, _) = segment(22, 2);
        segment.act(0, |responder, now| responder.handle_wanted(&want(&[one], &[]), now));
        segment.run_for(10 * SECOND);
        segment.stop(0);
        segment.run_for(SECOND / 2);
        segment.resume(0);
        assert_eq!(segment.who_answers(one), BTreeSet::new(), "it may have been succeeded");
        segment.run_for(SECOND / 5);
        assert_eq!(segment.who_answers(one), BTreeSet::from([0]));
        let sent = segment.outputs(0).iter().rev().filter_map(|(_, output)| kind(output));
        assert_eq!(
            sent.take(1).collect::<Vec<_>>(),
            [FrameKind::Gratuitous],
            "it announces to clients that got no reply"
        );
    }
}

#[test]
fn replies_queued_during_a_stall_prevent_taking_a_probed_address() {
    for [one, _] in FAMILIES {
        let (mut segment, _) = segment(23, 2);
        segment.act(0, |responder, now| responder.handle_wanted(&want(&[one], &[]), now));
        segment.run_for(10 * SECOND);
        let asked = Wanted { answer: SharedMap::from([(one, Take::IfSilent)]), ..Wanted::default() };
        segment.act(1, |responder, now| responder.handle_wanted(&asked, now));
        segment.stop(1);
        segment.run_for(SECOND);
        segment.resume(1);
        segment.run_for(5 * SECOND);
        let taken =
            segment.outputs(1).iter().any(|(_, it)| matches!(it, Output::Taken { .. } | Output::TakenBack { .. }));
        assert!(!taken);
        assert_eq!(segment.who_answers(one), BTreeSet::from([0]));
    }
}

#[test]
fn stalled_leaving_node_answers_until_the_new_owner_is_heard() {
    for [one, _] in FAMILIES {
        let (mut segment, _) = segment(24, 2);
        segment.act(0, |responder, now| responder.handle_wanted(&want(&[one], &[]), now));
        segment.run_for(10 * SECOND);
        segment.act(0, Responder::handle_leave);
        segment.stop(0);
        segment.run_for(SECOND / 2);
        segment.resume(0);
        assert_eq!(segment.who_answers(one), BTreeSet::from([0]));
        segment.act(1, |responder, now| responder.handle_wanted(&want(&[one], &[]), now));
        segment.run_for(SECOND / 100);
        assert_eq!(segment.who_answers(one), BTreeSet::from([1]));
    }
}
