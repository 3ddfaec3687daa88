//! Several responders on one segment, with loss and with views that differ for a while.

use super::*;
use crate::testing::{Segment, Station};

const STEP: Duration = Duration::from_millis(10);

#[test]
fn hand_over_leaves_no_gap() {
    for [one, _] in FAMILIES {
        for (first_to_know, lag) in [(0, 0), (0, 300), (1, 0), (1, 150)] {
            let (mut segment, stations) = segment(1, 2);
            segment.act(0, |responder, now| responder.handle_wanted(&want(&[one], &[]), now));
            segment.run_for(10 * SECOND);
            let update = |segment: &mut Segment, station: Station| {
                let set = if station == 0 { want(&[], &[one]) } else { want(&[one], &[]) };
                segment.act(station, |responder, now| responder.handle_wanted(&set, now));
            };
            update(&mut segment, first_to_know);
            silence_at_most(&mut segment, one, Duration::from_millis(lag), Duration::ZERO);
            update(&mut segment, 1 - first_to_know);
            silence_at_most(&mut segment, one, 2 * SECOND, Duration::ZERO);
            assert_eq!(segment.who_answers(one), BTreeSet::from([stations[1]]));
        }
    }
}

#[test]
fn two_elected_owners_converge_within_a_second() {
    for [one, _] in FAMILIES {
        for seed in 0..200 {
            let (mut segment, _) = segment(seed, 2);
            both_elect_themselves(&mut segment, one);
            segment.run_for(SECOND);
            assert_eq!(segment.who_answers(one), BTreeSet::from([0]), "seed {seed}: the lower MAC address wins a draw");
            let before = segment.outputs(0).len();
            segment.run_for(60 * SECOND);
            let yielded =
                segment.outputs(0)[before..].iter().filter(|(_, output)| matches!(output, Output::Yielded { .. }));
            assert_eq!(yielded.count(), 0, "seed {seed}: it goes back and forth");
        }
    }
}

#[test]
fn two_elected_owners_converge_on_a_lossy_segment() {
    for [one, _] in FAMILIES {
        let mut within_a_second = 0;
        for seed in 0..200 {
            let (mut segment, _) = segment(seed, 2);
            segment.lose(20);
            both_elect_themselves(&mut segment, one);
            segment.run_for(SECOND);
            within_a_second += usize::from(segment.who_answers(one).len() == 1);
            // Later announcements make up for the lost ones.
            segment.run_for(4 * SECOND);
            let answering = settled(&mut segment, one);
            assert_eq!(answering.len(), 1, "seed {seed}");
        }
        assert!(within_a_second >= 180, "{within_a_second} of 200");
    }
}

#[test]
fn owner_with_a_stale_view_yields_to_the_new_owner() {
    for [one, _] in FAMILIES {
        // The old owner, cut off from the API server, never learns that the address went to the other.
        for old in [0, 1] {
            let (mut segment, _) = segment(7, 2);
            segment.act(old, |responder, now| responder.handle_wanted(&want(&[one], &[]), now));
            segment.run_for(10 * SECOND);
            segment.act(1 - old, |responder, now| responder.handle_wanted(&want(&[one], &[]), now));
            segment.run_for(30 * SECOND);
            assert_eq!(segment.who_answers(one), BTreeSet::from([1 - old]));
            // The new owner dies, and the old one still elects itself.
            segment.cut(1 - old, true);
            segment.run_for(2 * SECOND);
            assert_eq!(segment.who_answers(one), BTreeSet::from([old]));
        }
    }
}

#[test]
fn healed_partition_converges_to_one_owner() {
    for [one, _] in FAMILIES {
        let (mut segment, _) = segment(3, 2);
        segment.cut(1, true);
        both_elect_themselves(&mut segment, one);
        segment.run_for(10 * SECOND);
        segment.cut(1, false);
        segment.act(1, |responder, now| responder.handle_link(mac(1), now));
        segment.run_for(SECOND);
        assert_eq!(segment.who_answers(one).len(), 1);
    }
}

#[test]
fn graceful_leave_has_no_gap() {
    for [one, two] in FAMILIES {
        let (mut segment, _) = segment(5, 3);
        segment.act(0, |responder, now| responder.handle_wanted(&want(&[one, two], &[]), now));
        segment.run_for(10 * SECOND);
        segment.act(0, Responder::handle_leave);
        silence_at_most(&mut segment, one, Duration::from_millis(200), Duration::ZERO);
        segment.act(1, |responder, now| responder.handle_wanted(&want(&[one], &[]), now));
        segment.act(2, |responder, now| responder.handle_wanted(&want(&[two], &[]), now));
        silence_at_most(&mut segment, one, SECOND, Duration::ZERO);
        let complete = segment.outputs(0).iter().filter(|(_, output)| *output == Output::LeaveComplete);
        assert_eq!(complete.count(), 1);
        assert_eq!(segment.who_answers(one), BTreeSet::from([1]));
        assert_eq!(segment.who_answers(two), BTreeSet::from([2]));
    }
}

#[test]
fn hand_overs_under_loss_converge_and_overlap_for_at_most_a_second() {
    for [one, _] in FAMILIES {
        for seed in 0..5 {
            let (mut segment, _) = segment(seed, 2);
            segment.lose(20);
            segment.act(0, |responder, now| responder.handle_wanted(&want(&[one], &[]), now));
            for round in 0..30 {
                let (from, to) = (round % 2, (round + 1) % 2);
                segment.act(to, |responder, now| responder.handle_wanted(&want(&[one], &[]), now));
                segment.run_for(STEP);
                segment.act(from, |responder, now| responder.handle_wanted(&want(&[], &[one]), now));
                let mut two = Duration::ZERO;
                for _ in 0..200 {
                    segment.run_for(STEP);
                    let answering = segment.who_answers(one);
                    two = if answering.len() == 2 { two + STEP } else { Duration::ZERO };
                    assert!(two <= HAND_OVER_LIMIT, "seed {seed}, round {round}: two answer");
                }
                assert_eq!(segment.who_answers(one), BTreeSet::from([to]), "seed {seed}, round {round}");
            }
        }
    }
}

#[test]
fn simultaneous_probers_converge_to_one_owner() {
    for [one, _] in FAMILIES {
        for (seed, loss) in (0..100).flat_map(|seed| [(seed, 0), (seed, 20)]) {
            let (mut segment, _) = segment(seed, 2);
            segment.lose(loss);
            for station in 0..2 {
                segment.act(station, |responder, now| responder.handle_wanted(&if_silent(one), now));
            }
            segment.run_for(Duration::from_millis(200));
            assert!(loss > 0 || segment.who_answers(one) == BTreeSet::from([0]), "seed {seed}");
            // If both lost the other's probes, their announcements decide.
            segment.lose(0);
            segment.run_for(5 * SECOND);
            assert_eq!(segment.who_answers(one).len(), 1, "seed {seed}, loss {loss}");
        }
    }
}

#[test]
fn prober_leaves_the_address_to_its_owner_until_the_owner_is_gone() {
    for [one, _] in FAMILIES {
        for owner in [0, 1] {
            let (mut segment, _) = segment(11, 2);
            segment.act(owner, |responder, now| responder.handle_wanted(&want(&[one], &[]), now));
            segment.run_for(10 * SECOND);
            segment.act(1 - owner, |responder, now| responder.handle_wanted(&if_silent(one), now));
            segment.run_for(30 * SECOND);
            assert_eq!(segment.who_answers(one), BTreeSet::from([owner]));
            let yielded = segment.outputs(owner).iter().any(|(_, it)| matches!(it, Output::Yielded { .. }));
            assert!(!yielded, "a probe is not a claim");
            segment.cut(owner, true);
            segment.run_for(SECOND);
            assert_eq!(segment.who_answers(one), BTreeSet::from([1 - owner]));
        }
    }
}

#[test]
fn foreign_probe_during_a_hand_over_does_not_make_the_new_owner_yield() {
    for [one, _] in FAMILIES {
        let (mut segment, _) = segment(12, 2);
        segment.act(0, |responder, now| responder.handle_wanted(&want(&[one], &[]), now));
        segment.run_for(10 * SECOND);
        segment.act(0, |responder, now| responder.handle_wanted(&want(&[], &[one]), now));
        // The old owner misses the new owner's announcements, but the new owner receives its replies.
        segment.cut(0, true);
        segment.act(1, |responder, now| responder.handle_wanted(&want(&[one], &[]), now));
        segment.run_for(Duration::from_millis(10));
        segment.cut(0, false);
        segment.send(&probes(FOREIGN, one));
        segment.run_for(2 * SECOND);
        assert_eq!(segment.who_answers(one), BTreeSet::from([1]));
        let yielded = segment.outputs(1).iter().any(|(_, it)| matches!(it, Output::Yielded { .. }));
        assert!(!yielded, "it took the old owner's reply for an announcement");
    }
}

/// A segment with `count` responders that all know each other.
pub(super) fn segment(seed: u64, count: u8) -> (Segment, Vec<Station>) {
    let mut segment = Segment::new(seed);
    let stations: Vec<_> = (0..count).map(|it| segment.attach(mac(it), Responder::new(mac(it), it.into()))).collect();
    for station in 0..count {
        let others = (0..count).filter(|other| *other != station).map(mac).collect();
        let members = Members { ours: BTreeSet::from([mac(station)]), others, ..Members::default() };
        segment.act(station.into(), |responder, now| responder.handle_members(&members, now));
    }
    (segment, stations)
}

fn mac(station: u8) -> Mac {
    Mac([2, 0, 0, 0, 0, 0x0a + station])
}

fn both_elect_themselves(segment: &mut Segment, address: IpAddr) {
    for station in 0..2 {
        segment.act(station, |responder, now| responder.handle_wanted(&want(&[address], &[]), now));
    }
}

fn if_silent(address: IpAddr) -> Wanted {
    Wanted { answer: SharedMap::from([(address, Take::IfSilent)]), ..Wanted::default() }
}

/// The stations that answer once probing has finished.
fn settled(segment: &mut Segment, address: IpAddr) -> BTreeSet<Station> {
    for _ in 0..100 {
        let answering = segment.who_answers(address);
        if answering.len() == 1 {
            return answering;
        }
        segment.run_for(STEP);
    }
    segment.who_answers(address)
}

/// Advances time, checking every 10 ms that the address is not unanswered for longer than `bound`.
fn silence_at_most(segment: &mut Segment, address: IpAddr, time: Duration, bound: Duration) {
    let mut silent = Duration::ZERO;
    for _ in 0..time.as_millis() / STEP.as_millis() {
        segment.run_for(STEP);
        silent = if segment.who_answers(address).is_empty() { silent + STEP } else { Duration::ZERO };
        assert!(silent <= bound, "nobody answers at {:?}", segment.elapsed());
    }
}
