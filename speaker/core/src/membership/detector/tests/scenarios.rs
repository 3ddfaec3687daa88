//! One node, and what it does about what it hears.

use super::*;

const DEAD: Option<State> = Some(State::Dead { incarnation: L1 });

fn readmitted(admission: Admission) -> Output {
    Output::Readmitted { segment: SEGMENT, admission }
}

#[test]
fn starting_node_sends_join_requests_and_is_silent_until_acked() {
    let (mut detector, now) = (Detector::new(ME, L1, Timing::DEFAULT, 1), epoch());
    detector.handle_members(&roster(5), now);
    detector.handle_timeout(now);
    let outputs = drain(&mut detector);
    assert_eq!(sent(&outputs).iter().filter(|(_, message)| **message == Message::JoinRequest(SEGMENT)).count(), 3);
    assert_eq!(detector.admission(SEGMENT), None);
    assert_eq!(
        deliver(&mut detector, &Message::JoinAck(SEGMENT, Incarnation(7)), now),
        [],
        "the ack is for another incarnation"
    );
    assert_eq!(deliver(&mut detector, &Message::JoinAck(SEGMENT, L1), now), [readmitted(Admission::Confirmed)]);
}

#[test]
fn starting_node_that_hears_nothing_proceeds_unconfirmed_after_500_ms() {
    let (mut detector, now) = (Detector::new(ME, L1, Timing::DEFAULT, 1), epoch());
    let mut listed = roster(2);
    listed.members.values_mut().for_each(|member| member.segments = [(SEGMENT, Admission::Unconfirmed)].into());
    detector.handle_members(&listed, now);
    assert!(!run(&mut detector, now, 499 * MS, &[]).contains(&readmitted(Admission::Unconfirmed)));
    assert!(run(&mut detector, now + 499 * MS, 50 * MS, &[]).contains(&readmitted(Admission::Unconfirmed)));
    run(&mut detector, now + 550 * MS, 5000 * MS, &[]);
    assert_eq!(detector.state(SEGMENT, NodeId(1)), Some(State::Unreachable));
}

#[test]
fn node_sends_heartbeats_to_three_monitors_at_the_interval() {
    let (mut detector, now) = admitted(10);
    let outputs = run(&mut detector, now, 7000 * MS, &[1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    let beats: Vec<NodeId> = sent(&outputs)
        .iter()
        .filter(|(_, message)| **message == Message::Heartbeat(SEGMENT))
        .map(|(to, _)| *to)
        .collect();
    let monitors: std::collections::BTreeSet<_> = beats.iter().collect();
    assert_eq!(monitors.len(), 3);
    assert!((285..=315).contains(&beats.len()), "{} in a hundred intervals", beats.len());
}

#[test]
fn probe_about_this_node_gets_a_heartbeat_at_once() {
    let (mut detector, now) = admitted(3);
    let expected = Output::Send { to: NodeId(2), segment: SEGMENT, message: Message::Heartbeat(SEGMENT) };
    assert_eq!(deliver(&mut detector, &Message::Probe(probe(ME)), now), [expected]);
    detector.handle_stall(true, now);
    assert_eq!(deliver(&mut detector, &Message::Probe(probe(ME)), now), [], "a stalled announcer sends no heartbeat");
}

#[test]
fn silent_member_is_probed_and_declared_dead_while_others_are_heard() {
    let (mut detector, now) = admitted(3);
    let outputs = run(&mut detector, now, WINDOW + 400 * MS, &[1, 2]);
    let asked: Vec<NodeId> = sent(&outputs)
        .iter()
        .filter(|(_, message)| **message == Message::Probe(probe(NodeId(3))))
        .map(|(to, _)| *to)
        .collect();
    for witness in 1..=3 {
        assert_eq!(asked.iter().filter(|to| **to == NodeId(witness)).count(), 8, "asked {witness}");
    }
    assert_eq!(detector.state(SEGMENT, NodeId(3)), DEAD);
    for notified in 1..=3 {
        let notices = sent(&outputs).into_iter().filter(|(to, message)| {
            *to == NodeId(notified)
                && matches!(message, Message::DeathNotice(notice) if notice.about == NodeId(3) && notice.side == 3)
        });
        assert_eq!(notices.count(), 4, "rounds to {notified}");
    }
}

#[test]
fn isolated_node_declares_no_death_and_marks_members_lost_after_250_ms() {
    let (mut detector, now) = admitted(3);
    let outputs = run(&mut detector, now, WINDOW + 249 * MS, &[]);
    assert!(!sent(&outputs).iter().any(|(_, message)| matches!(message, Message::DeathNotice(_))));
    assert_ne!(detector.state(SEGMENT, NodeId(3)), Some(State::Lost));
    let outputs = run(&mut detector, now + WINDOW + 249 * MS, 20 * MS, &[]);
    assert!(outputs.contains(&Output::Isolated(SEGMENT)));
    assert!((1..=3).all(|id| detector.state(SEGMENT, NodeId(id)) == Some(State::Lost)));
    deliver(&mut detector, &Message::Heartbeat(SEGMENT), now + 1000 * MS);
    assert!((1..=3).all(|id| detector.state(SEGMENT, NodeId(id)) == Some(State::Alive)), "it is not alone");
}

#[test]
fn witness_ends_a_suspicion() {
    for heard in [Heard::Recently, Heard::Newer(Incarnation(2))] {
        let (mut detector, now) = admitted(3);
        run(&mut detector, now, WINDOW + 10 * MS, &[1, 2]);
        assert_eq!(detector.state(SEGMENT, NodeId(3)), Some(State::Suspect));
        deliver(&mut detector, &Message::ProbeReply(probe(NodeId(3)), Heard::Not), now + 300 * MS);
        assert_eq!(detector.state(SEGMENT, NodeId(3)), Some(State::Suspect));
        deliver(&mut detector, &Message::ProbeReply(probe(NodeId(3)), heard), now + 300 * MS);
        assert_eq!(detector.state(SEGMENT, NodeId(3)), Some(State::Alive), "{heard:?}");
    }
}

#[test]
fn delayed_loop_probes_before_it_declares_a_death() {
    let (mut detector, now) = admitted(3);
    for late in [WINDOW * 3, WINDOW * 4] {
        detector.handle_timeout(now + late);
        drain(&mut detector);
        assert_eq!(detector.state(SEGMENT, NodeId(3)), Some(State::Suspect));
    }
    detector.handle_message(NodeId(3), L1, &Message::Heartbeat(SEGMENT), now + WINDOW * 4);
    assert_eq!(detector.state(SEGMENT, NodeId(3)), Some(State::Alive));
}

#[test]
fn node_declared_dead_steps_down_and_rejoins_in_the_next_incarnation() {
    let (mut detector, now) = admitted(3);
    let outputs = deliver(&mut detector, &Message::DeathNotice(notice(ME, L1)), now);
    assert!(outputs.contains(&Output::DeclaredDead { segment: SEGMENT, incarnation: Incarnation(2) }));
    assert_eq!((detector.incarnation(), detector.admission(SEGMENT)), (Incarnation(2), None));
    assert_eq!(
        deliver(&mut detector, &Message::DeathNotice(notice(ME, L1)), now),
        [],
        "the notice is for the previous incarnation"
    );
    let outputs = run(&mut detector, now, 310 * MS, &[]);
    for notified in 1..=3 {
        let step_downs = sent(&outputs)
            .into_iter()
            .filter(|(to, message)| *to == NodeId(notified) && **message == Message::DeathNotice(notice(ME, L1)));
        assert_eq!(step_downs.count(), 4);
    }
    assert_eq!(deliver(&mut detector, &Message::JoinAck(SEGMENT, L1), now), []);
    assert_eq!(
        deliver(&mut detector, &Message::JoinAck(SEGMENT, Incarnation(2)), now),
        [readmitted(Admission::Confirmed)]
    );
}

#[test]
fn death_notice_just_after_the_first_join_ack_starts_a_hold_down() {
    let start = || {
        let (mut detector, now) = (Detector::new(ME, Incarnation(5), Timing::DEFAULT, 1), epoch());
        detector.handle_members(&roster(3), now);
        detector.handle_message(NodeId(1), L1, &Message::JoinAck(SEGMENT, Incarnation(5)), now);
        drain(&mut detector);
        (detector, now)
    };
    let notified = Message::DeathNotice(notice(ME, L1));
    let (mut detector, now) = start();
    assert_eq!(deliver(&mut detector, &notified, now + 80 * MS), [Output::Returning(SEGMENT)]);
    assert_eq!(detector.incarnation(), Incarnation(5), "the notice is for an earlier incarnation");
    let (mut detector, now) = start();
    assert_eq!(deliver(&mut detector, &notified, now + 500 * MS), [], "it has taken its addresses");
}

#[test]
fn dead_member_that_sends_heartbeats_again_gets_its_death_notice() {
    let (mut detector, now) = admitted(3);
    deliver(&mut detector, &Message::DeathNotice(notice(NodeId(3), L1)), now + WINDOW);
    assert_eq!(detector.state(SEGMENT, NodeId(3)), DEAD);
    drain(&mut detector);
    detector.handle_message(NodeId(3), Incarnation(2), &Message::Heartbeat(SEGMENT), now + 1000 * MS);
    let outputs = drain(&mut detector);
    let is_of_its_death = |message: &Message| matches!(message, Message::DeathNotice(it) if (it.about, it.incarnation) == (NodeId(3), L1));
    assert!(sent(&outputs).iter().any(|(to, message)| *to == NodeId(3) && is_of_its_death(message)), "{outputs:?}");
    detector.handle_message(NodeId(3), Incarnation(2), &Message::Heartbeat(SEGMENT), now + 1001 * MS);
    assert_eq!(drain(&mut detector), [], "once is enough for a while");
}

#[test]
fn node_that_heard_the_member_rejects_its_death_notice() {
    let (mut detector, now) = admitted(3);
    detector.handle_message(NodeId(3), L1, &Message::Heartbeat(SEGMENT), now);
    let outputs = deliver(&mut detector, &Message::DeathNotice(notice(NodeId(3), L1)), now + WINDOW - MS);
    assert_eq!(sent(&outputs), [(NodeId(2), &Message::ProbeReply(probe(NodeId(3)), Heard::Recently))]);
    assert_eq!(detector.state(SEGMENT, NodeId(3)), Some(State::Alive));
    deliver(&mut detector, &Message::DeathNotice(notice(NodeId(3), L1)), now + WINDOW);
    assert_eq!(detector.state(SEGMENT, NodeId(3)), DEAD);
}

#[test]
fn death_notice_is_retracted_only_within_the_window() {
    for (later, retracted) in [(WINDOW - MS, true), (WINDOW, false)] {
        let (mut detector, now) = admitted(3);
        deliver(&mut detector, &Message::DeathNotice(notice(NodeId(3), L1)), now);
        assert_eq!(detector.state(SEGMENT, NodeId(3)), DEAD);
        deliver(&mut detector, &Message::ProbeReply(probe(NodeId(3)), Heard::Recently), now + later);
        assert_eq!(detector.state(SEGMENT, NodeId(3)) == Some(State::Alive), retracted);
        let outputs = run(&mut detector, now + later, 320 * MS, &[1, 2, 3]);
        let retractions = sent(&outputs)
            .iter()
            .filter(|(_, message)| matches!(message, Message::ProbeReply(_, Heard::Recently)))
            .count();
        assert_eq!(retractions, if retracted { 12 } else { 0 });
    }
}

#[test]
fn retraction_is_cancelled_if_the_member_has_stepped_down() {
    let (mut detector, now) = admitted(3);
    deliver(&mut detector, &Message::DeathNotice(notice(NodeId(3), L1)), now);
    deliver(&mut detector, &Message::ProbeReply(probe(NodeId(3)), Heard::Recently), now);
    detector.handle_message(NodeId(3), Incarnation(2), &Message::DeathNotice(notice(NodeId(3), L1)), now + 5 * MS);
    let outputs = run(&mut detector, now, 310 * MS, &[1, 2]);
    assert!(!sent(&outputs).iter().any(|(_, message)| matches!(message, Message::ProbeReply(_, Heard::Recently))));
    assert_eq!(detector.state(SEGMENT, NodeId(3)), DEAD);
}

#[test]
fn sender_in_a_dead_incarnation_is_corrected_at_most_every_100_ms() {
    let (mut detector, now) = admitted(3);
    deliver(&mut detector, &Message::DeathNotice(notice(NodeId(3), L1)), now);
    let mut notified = 0;
    for millis in 0..200 {
        detector.handle_message(NodeId(3), L1, &Message::Heartbeat(SEGMENT), now + millis * MS);
        notified += sent(&drain(&mut detector)).iter().filter(|(to, _)| *to == NodeId(3)).count();
    }
    assert_eq!(notified, 2);
    assert_eq!(detector.state(SEGMENT, NodeId(3)), DEAD);
}

#[test]
fn only_a_confirmed_record_of_a_higher_incarnation_revives_a_member() {
    let (mut detector, now) = admitted(3);
    deliver(&mut detector, &Message::DeathNotice(notice(NodeId(3), L1)), now);
    detector.handle_message(NodeId(3), Incarnation(2), &Message::JoinRequest(SEGMENT), now);
    assert!(sent(&drain(&mut detector)).contains(&(NodeId(3), &Message::JoinAck(SEGMENT, Incarnation(2)))));
    assert_eq!(detector.state(SEGMENT, NodeId(3)), DEAD, "others have yet to learn of it");
    let mut listed = roster(3);
    for (incarnation, admission, expected) in [
        (L1, Admission::Confirmed, DEAD),
        (Incarnation(2), Admission::Unconfirmed, DEAD),
        (Incarnation(2), Admission::Confirmed, Some(State::Alive)),
    ] {
        listed
            .members
            .insert(NodeId(3), RosterEntry { incarnation, leaving: false, segments: [(SEGMENT, admission)].into() });
        detector.handle_members(&listed, now);
        assert_eq!(detector.state(SEGMENT, NodeId(3)), expected);
    }
}

#[test]
fn outdated_sender_is_corrected_and_takes_the_next_incarnation() {
    let (mut detector, now) = admitted(3);
    detector.handle_message(NodeId(3), Incarnation(5), &Message::Heartbeat(SEGMENT), now);
    detector.handle_message(NodeId(3), L1, &Message::Heartbeat(SEGMENT), now);
    assert_eq!(
        sent(&drain(&mut detector)),
        [(NodeId(3), &Message::ProbeReply(probe(NodeId(3)), Heard::Newer(Incarnation(5))))]
    );
    let outputs = deliver(&mut detector, &Message::ProbeReply(probe(ME), Heard::Newer(Incarnation(5))), now);
    assert!(outputs.contains(&Output::Silenced(SEGMENT)));
    assert_eq!(detector.incarnation(), Incarnation(6));
}

#[test]
fn mutual_death_notices_make_the_minority_node_step_down() {
    for (side, steps_down) in [(2, false), (4, true)] {
        let (mut detector, now) = admitted(3);
        detector.handle_message(NodeId(2), L1, &Message::DeathNotice(notice(NodeId(3), L1)), now);
        drain(&mut detector);
        let theirs = DeathNotice { side, first: NodeId(3), ..notice(ME, L1) };
        detector.handle_message(NodeId(3), L1, &Message::DeathNotice(theirs), now);
        let outputs = drain(&mut detector);
        assert_eq!(
            outputs.contains(&Output::DeclaredDead { segment: SEGMENT, incarnation: Incarnation(2) }),
            steps_down,
            "three against {side}"
        );
        if !steps_down {
            assert_eq!(sent(&outputs), [(NodeId(3), &Message::DeathNotice(notice(NodeId(3), L1)))]);
        }
    }
}

#[test]
fn step_down_is_followed_only_on_the_same_minority_side() {
    for (side, first, steps_down) in [(3, 3, false), (4, 3, true), (4, 1, false), (5, 3, false)] {
        let (mut detector, now) = admitted(6);
        for about in 3..=6 {
            deliver(&mut detector, &Message::DeathNotice(notice(NodeId(about), L1)), now);
        }
        let step_down = DeathNotice { side, first: NodeId(first), ..notice(NodeId(1), L1) };
        detector.handle_message(NodeId(1), Incarnation(2), &Message::DeathNotice(step_down), now);
        let outputs = drain(&mut detector);
        let stepped_down = outputs.contains(&Output::DeclaredDead { segment: SEGMENT, incarnation: Incarnation(2) });
        // Of seven, this node holds itself and nodes 1 and 2 alive: a part of more than four would overlap with its own.
        assert_eq!(stepped_down, steps_down, "to {side} with {first}");
    }
}

#[test]
fn only_a_gap_over_300_ms_silences_the_node_until_a_join_ack() {
    let (mut detector, now) = admitted(3);
    detector.handle_wake(300 * MS, now + 300 * MS);
    assert_eq!(drain(&mut detector), []);
    detector.handle_wake(301 * MS, now + 301 * MS);
    assert!(drain(&mut detector).contains(&Output::Silenced(SEGMENT)));
    assert_eq!(detector.admission(SEGMENT), None);
    let outputs = deliver(&mut detector, &Message::JoinAck(SEGMENT, L1), now + 302 * MS);
    assert_eq!(outputs, [readmitted(Admission::Confirmed)]);
    assert_eq!(detector.incarnation(), L1, "no node declared it dead");
}

#[test]
fn leaving_member_is_neither_watched_nor_declared_dead() {
    let (mut detector, now) = admitted(3);
    let mut listed = roster(3);
    listed.members.get_mut(&NodeId(3)).expect("it is listed").leaving = true;
    detector.handle_members(&listed, now);
    let outputs = run(&mut detector, now, WINDOW * 3, &[1, 2]);
    assert_eq!(detector.state(SEGMENT, NodeId(3)), None);
    assert!(!outputs.iter().any(|output| matches!(output, Output::StateChanged { node: NodeId(3), .. })));
}

#[test]
fn death_notice_affects_only_its_segment() {
    let (mut detector, now) = admitted(3);
    let mut listed = roster(3);
    listed.segments.insert(OTHER_SEGMENT);
    for member in listed.members.values_mut() {
        member.segments.insert(OTHER_SEGMENT, Admission::Confirmed);
    }
    detector.handle_members(&listed, now);
    deliver(&mut detector, &Message::JoinAck(OTHER_SEGMENT, L1), now);
    deliver(&mut detector, &Message::DeathNotice(notice(NodeId(3), L1)), now);
    assert_eq!(detector.state(SEGMENT, NodeId(3)), DEAD);
    assert_eq!(detector.state(OTHER_SEGMENT, NodeId(3)), Some(State::Alive));
    deliver(&mut detector, &Message::DeathNotice(notice(ME, L1)), now);
    assert_eq!(detector.admission(SEGMENT), None);
    assert_eq!(detector.admission(OTHER_SEGMENT), Some(Admission::Confirmed));
}

#[test]
fn heartbeat_gap_is_reported_only_for_watched_members() {
    let (mut detector, now) = admitted(2);
    run(&mut detector, now, 500 * MS, &[1]);
    assert_eq!(detector.take_silence(), Some(50 * MS));
    assert_eq!(detector.take_silence(), None, "it was already taken");
    detector.handle_message(NodeId(1), L1, &Message::Heartbeat(SEGMENT), now + 700 * MS);
    assert_eq!(detector.take_silence(), Some(200 * MS));
    detector.handle_message(NodeId(9), L1, &Message::Heartbeat(SEGMENT), now + 700 * MS);
    assert_eq!(detector.take_silence(), None, "an unknown sender");
}
