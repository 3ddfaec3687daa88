//! Refutation and the handling of incarnations.

use super::*;

/// Every kind of message that can report this identity of node 1.
fn carriers(incarnation: Identity) -> Vec<(&'static str, bool, Vec<u8>)> {
    let to_it = datagram(&header(identity(2), incarnation, foca::Message::Gossip), &[], &[]);
    let update = gossip_of(identity(2), &[Update::alive(incarnation)], &[]);
    let broadcast = gossip_of(identity(2), &[], &[record(incarnation, 1, 10)]);
    let entry = |entry| SyncPacket::Entries(vec![entry]).encode(CLUSTER).into_vec();
    vec![
        ("from it", false, gossip_from(incarnation)),
        ("to it", false, to_it),
        ("an update", false, update),
        ("a broadcast", false, broadcast),
        ("an entry", true, entry(record(incarnation, 1, 10))),
        ("it is gone", true, entry(Entry::Down(incarnation))),
    ]
}

fn deliver(speaker: &mut Gossip, records: bool, bytes: &[u8], now: Instant) -> Vec<Output> {
    if records {
        speaker.handle_records(identity(2).address(), bytes, now);
    } else {
        hear(speaker, bytes, now);
    }
    drain(speaker)
}

fn incarnations(outputs: &[Output]) -> Vec<Incarnation> {
    let incarnations = outputs
        .iter()
        .filter_map(|output| if let Output::NewIncarnation(incarnation) = output { Some(*incarnation) } else { None });
    incarnations.collect()
}

#[test]
fn higher_incarnation_of_this_node_is_refuted_with_the_next() {
    let now = epoch();
    for (case, records, bytes) in carriers(identity(1).with_incarnation(Incarnation(7))) {
        let mut speaker = speaker_among(&[identity(2)], now);
        assert_eq!(incarnations(&deliver(&mut speaker, records, &bytes, now)), [Incarnation(8)], "{case}");
        assert_eq!(speaker.identity(), identity(1).with_incarnation(Incarnation(8)));
    }
}

#[test]
fn same_incarnation_from_another_boot_is_refuted_with_the_next() {
    let now = epoch();
    let twin = Identity::new(NodeId(1), Incarnation(1), 0xdead, identity(1).address());
    for (case, records, bytes) in carriers(twin) {
        let mut speaker = speaker_among(&[identity(2)], now);
        assert_eq!(incarnations(&deliver(&mut speaker, records, &bytes, now)), [Incarnation(2)], "{case}");
    }
}

#[test]
fn lower_incarnation_of_this_node_is_ignored() {
    let now = epoch();
    for (case, records, bytes) in carriers(identity(1)) {
        let mut speaker = speaker_among(&[identity(2)], now);
        speaker.handle_incarnation(Incarnation(3), now);
        drain(&mut speaker);
        assert_eq!(incarnations(&deliver(&mut speaker, records, &bytes, now)), [], "{case}");
        assert_eq!(speaker.identity().incarnation(), Incarnation(3));
    }
}

#[test]
fn node_reported_down_republishes_its_record_in_the_next_incarnation() {
    let now = epoch();
    let down = gossip_of(identity(2), &[Update::down(identity(1))], &[]);
    let undead = datagram(&header(identity(2), identity(1), foca::Message::TurnUndead), &[], &[]);
    let gone = SyncPacket::Entries(vec![Entry::Down(identity(1))]).encode(CLUSTER).into_vec();
    for (records, bytes) in [(false, down), (false, undead), (true, gone)] {
        let mut speaker = speaker_among(&[identity(2)], now);
        speaker.handle_own([5].into(), 4, now);
        drain(&mut speaker);
        let outputs = deliver(&mut speaker, records, &bytes, now);
        assert_eq!(incarnations(&outputs), [Incarnation(2)]);
        assert!(messages(&outputs).contains(&(identity(2).address(), foca::Message::Gossip)));
        hear_packet(&mut speaker, &SyncPacket::Want(vec![NodeId(1)]), now);
        let own = Entry::Up { identity: identity(1).with_incarnation(Incarnation(2)), version: 4, record: [5].into() };
        assert_eq!(packets(&drain(&mut speaker)), [(identity(2).address(), SyncPacket::Entries(vec![own]))]);
    }
}

#[test]
fn foca_never_sees_another_incarnation_of_this_node() {
    let now = epoch();
    let (own, other) = (identity(1), identity(1).with_incarnation(Incarnation(0)));
    for updates in [[Update::down(own), Update::alive(own)], [Update::alive(other), Update::down(own)]] {
        let mut speaker = speaker_among(&[identity(2)], now);
        assert_eq!(
            incarnations(&deliver(&mut speaker, false, &gossip_of(identity(2), &updates, &[]), now)),
            [Incarnation(2)]
        );
        assert_eq!(speaker.foca.iter_membership_state().map(|member| *member.id()).collect::<Vec<_>>(), [identity(2)]);
    }
}

#[test]
fn refutations_happen_at_most_once_a_second() {
    let now = epoch();
    let mut speaker = speaker_among(&[identity(2)], now);
    let mut taken = Vec::new();
    for tenth in 0..25 {
        let incarnation = identity(1).with_incarnation(Incarnation(100 + u64::from(tenth)));
        taken.extend(incarnations(&deliver(&mut speaker, false, &gossip_from(incarnation), now + SECOND / 10 * tenth)));
    }
    assert_eq!(taken, [Incarnation(101), Incarnation(111), Incarnation(121)]);
}

#[test]
fn given_incarnation_is_adopted_only_if_higher() {
    let now = epoch();
    let mut speaker = speaker_among(&[identity(2)], now);
    speaker.handle_incarnation(Incarnation(1), now);
    assert_eq!(drain(&mut speaker), []);
    speaker.handle_incarnation(Incarnation(5), now);
    assert_eq!(incarnations(&drain(&mut speaker)), [Incarnation(5)]);
    assert!(speaker.foca.num_members() == 1 && speaker.poll_timeout().is_some());
    // It goes on probing with it.
    let outputs = run(&mut speaker, now, SECOND * 3);
    assert!(messages(&outputs).iter().any(|(_, message)| matches!(message, foca::Message::Ping(_))));
}

#[test]
fn outdated_sender_is_corrected_and_ignored() {
    let now = epoch();
    let later = identity(3).with_incarnation(Incarnation(9));
    let mut speaker = speaker_among(&[identity(2), later], now);
    hear(&mut speaker, &gossip_of(identity(3), &[Update::down(identity(2))], &[]), now);
    let outputs = drain(&mut speaker);
    assert_eq!(drops(&outputs), [DropReason::FormerIncarnation]);
    assert_eq!(changes(&outputs), []);
    let sent = SyncPacket::Entries(vec![record(later, 0, 0)]);
    assert_eq!(packets(&outputs), [(identity(2).address(), sent)], "to where it came from");
}

#[test]
fn higher_incarnation_replaces_a_member_and_keeps_its_record_until_the_next() {
    let now = epoch();
    let mut speaker = speaker_among(&[identity(2)], now);
    hear(&mut speaker, &gossip_of(identity(2), &[], &[record(identity(2), 8, 10)]), now);
    drain(&mut speaker);
    let next = identity(2).with_incarnation(Incarnation(2));
    hear(&mut speaker, &gossip_from(next), now);
    assert_eq!(changes(&drain(&mut speaker)), [(NodeId(2), Change::Up(Incarnation(2)))]);
    let member = speaker.member(NodeId(2)).cloned().expect("it is known");
    assert_eq!((member.identity, member.record.map(|record| record.incarnation)), (next, Some(Incarnation(1))));
    hear(&mut speaker, &gossip_of(next, &[], &[record(next, 1, 20)]), now);
    assert_eq!(changes(&drain(&mut speaker)), [(NodeId(2), Change::Record)]);
}

#[test]
fn stale_entry_does_not_revive_a_down_member_and_its_sender_is_corrected() {
    let now = epoch();
    let mut speaker = speaker_among(&[identity(2), identity(3)], now);
    hear(&mut speaker, &gossip_of(identity(2), &[Update::down(identity(3))], &[]), now);
    drain(&mut speaker);
    hear_packet(&mut speaker, &SyncPacket::Entries(vec![record(identity(3), 4, 10)]), now);
    let sent = SyncPacket::Entries(vec![Entry::Down(identity(3))]);
    assert_eq!(drain(&mut speaker).len(), 1);
    hear_packet(&mut speaker, &SyncPacket::Entries(vec![record(identity(3), 4, 10)]), now);
    assert_eq!(packets(&drain(&mut speaker)), [(identity(2).address(), sent)]);
    hear_packet(
        &mut speaker,
        &SyncPacket::Entries(vec![record(identity(3).with_incarnation(Incarnation(2)), 1, 10)]),
        now,
    );
    let changes = changes(&drain(&mut speaker));
    assert_eq!(changes, [(NodeId(3), Change::Up(Incarnation(2))), (NodeId(3), Change::Record)]);
}
