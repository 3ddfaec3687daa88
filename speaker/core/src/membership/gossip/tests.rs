//! Tests of a single speaker. `tests/gossip.rs` has tests of many.

use foca::{Codec, Header, Member as Update};

use super::*;
use crate::testing::epoch;

mod incarnations;
mod properties;
mod releases;

pub(super) const CLUSTER: ClusterId = ClusterId(7);
const SECOND: Duration = Duration::from_secs(1);

/// A node's identity in its first incarnation.
pub(super) fn identity(node: u64) -> Identity {
    let [.., high, low] = node.to_be_bytes();
    Identity::new(NodeId(node), Incarnation(1), node, SocketAddr::from(([10, 0, high, low], 7945)))
}

/// The speaker of node 1.
fn speaker(now: Instant) -> Gossip {
    Gossip::new(identity(1), CLUSTER, &Config::default(), 1, now)
}

/// The speaker of node 1, which knows these to be here.
fn speaker_among(others: &[Identity], now: Instant) -> Gossip {
    let mut speaker = speaker(now);
    for other in others {
        hear(&mut speaker, &gossip_from(*other), now);
    }
    drain(&mut speaker);
    speaker
}

fn drain(speaker: &mut Gossip) -> Vec<Output> {
    std::iter::from_fn(|| speaker.poll_output()).collect()
}

/// A datagram as foca writes it, with a head.
fn datagram(header: &Header<Identity>, updates: &[Update<Identity>], broadcasts: &[Entry]) -> Vec<u8> {
    let mut bytes = wire::head(CLUSTER);
    PostcardCodec.encode_header(header, &mut bytes).expect("room enough");
    if matches!(header.message, foca::Message::Announce | foca::Message::TurnUndead) {
        return bytes;
    }
    bytes.extend(u16::try_from(updates.len()).expect("few").to_be_bytes());
    for update in updates {
        PostcardCodec.encode_member(update, &mut bytes).expect("room enough");
    }
    for entry in broadcasts.iter().map(Entry::bytes) {
        bytes.extend(u16::try_from(entry.len()).expect("short").to_be_bytes());
        bytes.extend(entry);
    }
    bytes
}

fn header(src: Identity, dst: Identity, message: foca::Message<Identity>) -> Header<Identity> {
    Header { src, src_incarnation: 0, dst, message }
}

/// Gossip of nothing, to node 1.
fn gossip_from(src: Identity) -> Vec<u8> {
    datagram(&header(src, identity(1), foca::Message::Gossip), &[], &[])
}

fn gossip_of(src: Identity, updates: &[Update<Identity>], broadcasts: &[Entry]) -> Vec<u8> {
    datagram(&header(src, identity(1), foca::Message::Gossip), updates, broadcasts)
}

fn hear(speaker: &mut Gossip, bytes: &[u8], now: Instant) {
    speaker.handle_gossip(identity(2).address(), bytes, now);
}

fn hear_packet(speaker: &mut Gossip, packet: &SyncPacket, now: Instant) {
    speaker.handle_records(identity(2).address(), &packet.encode(CLUSTER), now);
}

fn record(identity: Identity, version: u64, length: usize) -> Entry {
    Entry::Up { identity, version, record: vec![9; length].into() }
}

/// The anti-entropy packets among the outputs, with their receivers.
fn packets(outputs: &[Output]) -> Vec<(SocketAddr, SyncPacket)> {
    let sent = outputs.iter().filter_map(|output| {
        if let Output::Send { to, message: Message::Records(bytes) } = output { Some((*to, bytes)) } else { None }
    });
    sent.map(|(to, bytes)| (to, wire::open(bytes, CLUSTER).and_then(SyncPacket::read).expect("its own output decodes")))
        .collect()
}

/// The foca messages among the outputs, with their receivers.
fn messages(outputs: &[Output]) -> Vec<(SocketAddr, foca::Message<Identity>)> {
    let sent = outputs.iter().filter_map(|output| {
        if let Output::Send { to, message: Message::Gossip(bytes) } = output { Some((*to, bytes)) } else { None }
    });
    sent.map(|(to, bytes)| {
        let bytes = wire::open(bytes, CLUSTER).expect("its own form");
        (to, datagram::Datagram::read(bytes).expect("its own output decodes").header.message)
    })
    .collect()
}

fn changes(outputs: &[Output]) -> Vec<(NodeId, Change)> {
    let changes = outputs
        .iter()
        .filter_map(|output| if let Output::Changed { node, change } = output { Some((*node, *change)) } else { None });
    changes.collect()
}

fn drops(outputs: &[Output]) -> Vec<DropReason> {
    let drops =
        outputs.iter().filter_map(|output| if let Output::Dropped(reason) = output { Some(*reason) } else { None });
    drops.collect()
}

/// Lets time pass as a driver does; what was asked for meanwhile.
fn run(speaker: &mut Gossip, from: Instant, time: Duration) -> Vec<Output> {
    let mut outputs = Vec::new();
    while let Some(next) = speaker.poll_timeout().filter(|next| *next <= from + time) {
        speaker.handle_timeout(next);
        outputs.extend(drain(speaker));
    }
    outputs
}

fn seed(name: &str, last: u8) -> Seed {
    Seed { node: NodeName::from(name), address: SocketAddr::from(([10, 0, 1, last], 7945)) }
}

#[test]
fn node_without_members_contacts_seeds_until_one_replies() {
    let now = epoch();
    let mut speaker = speaker(now);
    let seeds: Vec<_> = (1..=5).map(|last| seed(&format!("n{last}"), last)).collect();
    speaker.handle_seeds(&seeds, now);
    assert_eq!(messages(&drain(&mut speaker)).len(), SEED_FANOUT);
    speaker.handle_seeds(&seeds, now);
    assert_eq!(drain(&mut speaker), [], "the same seeds change nothing");
    let sent = messages(&run(&mut speaker, now, FAST_JOIN.1));
    assert!((8..=10).contains(&(sent.len() / SEED_FANOUT)), "in a hurry at first: {}", sent.len());
    let sent = messages(&run(&mut speaker, now + FAST_JOIN.1, SECOND * 10));
    assert!(sent.iter().all(|(_, message)| *message == foca::Message::Announce));
    assert!((7..=14).contains(&(sent.len() / SEED_FANOUT)), "{}", sent.len());
    // One answers: it is here, and seeds that are still absent are called one at a time.
    let first = Identity::new(NodeId::of(&seeds[0].node), Incarnation(3), 9, seeds[0].address);
    hear(&mut speaker, &datagram(&header(first, identity(1), foca::Message::Feed), &[], &[]), now + SECOND * 10);
    assert_eq!(changes(&drain(&mut speaker)), [(first.node(), Change::Up(Incarnation(3)))]);
    assert_eq!(speaker.absent().len(), 4);
    let sent = messages(&run(&mut speaker, now + SECOND * 10, SECOND * 4));
    let attempts = sent.iter().filter(|(to, message)| *message == foca::Message::Announce && *to != first.address());
    assert!((3..=6).contains(&attempts.count()));
}

#[test]
fn newcomer_learns_that_a_seed_has_left_before_its_start() {
    let (now, seed) = (epoch(), seed("n9", 9));
    let left = Identity::new(NodeId::of(&seed.node), Incarnation(3), 9, seed.address);
    let mut speaker = speaker_among(&[identity(2)], now);
    speaker.handle_seeds(&[seed], now);

    let request = (identity(2).address(), SyncPacket::Want(vec![left.node()]));
    assert!(packets(&run(&mut speaker, now, SECOND)).contains(&request));

    let answer = SyncPacket::Entries(vec![Entry::Down(left), Entry::Down(identity(7))]);
    hear_packet(&mut speaker, &answer, now + SECOND);
    assert_eq!(changes(&drain(&mut speaker)), [(left.node(), Change::Down(Incarnation(3)))]);
    assert!(!packets(&run(&mut speaker, now + SECOND, SECOND)).contains(&request));
}

#[test]
fn a_newcomer_asks_a_member_for_what_it_lacks_at_once() {
    let now = epoch();
    let mut speaker = speaker(now);
    hear(&mut speaker, &gossip_from(identity(2)), now);
    let outputs = run(&mut speaker, now, Duration::from_millis(100));
    assert!(matches!(packets(&outputs)[..], [(to, SyncPacket::Sums(_)), ..] if to == identity(2).address()));
}

#[test]
fn node_syncs_again_early_only_if_it_lacks_many_entries() {
    let now = epoch();
    for (lacking, soon) in [(7, false), (8, true)] {
        let mut speaker = speaker_among(&[identity(2)], now);
        run(&mut speaker, now, SECOND * 3);
        let now = now + SECOND * 3;
        let stamps = (10..10 + lacking)
            .map(|node| wire::Stamp { node: NodeId(node), incarnation: Incarnation(1), version: 1 })
            .collect();
        let digest = wire::Digest { low: NodeId(10), high: NodeId(99), stamps };
        hear_packet(&mut speaker, &SyncPacket::Digest(vec![digest]), now);
        assert!(
            matches!(packets(&drain(&mut speaker))[..], [(_, SyncPacket::Want(ref nodes))] if nodes.len() as u64 == lacking)
        );
        assert_eq!(speaker.schedule.next <= now + Duration::from_millis(50), soon);
    }
}

#[test]
fn a_broadcast_is_kept_and_passed_on_once() {
    let now = epoch();
    let mut speaker = speaker_among(&[identity(2), identity(3)], now);
    let entry = record(identity(3), 4, 300);
    hear(&mut speaker, &gossip_of(identity(2), &[], std::slice::from_ref(&entry)), now);
    assert_eq!(changes(&drain(&mut speaker)), [(NodeId(3), Change::Record)]);
    assert_eq!(speaker.member(NodeId(3)).map(Member::entry), Some(entry.clone()));
    assert_eq!(speaker.foca.custom_broadcast_backlog(), 1);
    hear(&mut speaker, &gossip_of(identity(2), &[], &[record(identity(3), 3, 300), entry]), now);
    assert_eq!(changes(&drain(&mut speaker)), []);
    hear(&mut speaker, &gossip_of(identity(2), &[], &[record(identity(3), 5, 100)]), now);
    assert_eq!(speaker.foca.custom_broadcast_backlog(), 1, "the newer replaces the older");
}

#[test]
fn a_record_that_comes_as_an_answer_is_not_passed_on() {
    let now = epoch();
    let mut speaker = speaker_among(&[identity(2)], now);
    hear_packet(&mut speaker, &SyncPacket::Entries(vec![record(identity(3), 4, 300)]), now);
    let outputs = drain(&mut speaker);
    assert_eq!(changes(&outputs), [(NodeId(3), Change::Up(Incarnation(1))), (NodeId(3), Change::Record)]);
    assert_eq!(
        (speaker.foca.custom_broadcast_backlog(), speaker.foca.updates_backlog()),
        (0, 1),
        "only who spoke itself"
    );
}

#[test]
fn a_record_too_long_for_a_broadcast_is_pushed_and_one_too_long_at_all_refused() {
    let now = epoch();
    let others: Vec<_> = (2..20).map(identity).collect();
    let mut speaker = speaker_among(&others, now);
    speaker.handle_own(vec![9; MAX_RECORD].into(), 1, now);
    let outputs = drain(&mut speaker);
    let push = SyncPacket::Push(record(identity(1), 1, MAX_RECORD));
    let pushed: Vec<_> = packets(&outputs).into_iter().filter(|(_, packet)| *packet == push).collect();
    assert_eq!((pushed.len(), speaker.foca.custom_broadcast_backlog()), (PUSH_FANOUT, 0));
    // A node pushes a record on only the first time that it receives it.
    let push = SyncPacket::Push(record(identity(5), 1, MAX_RECORD));
    hear_packet(&mut speaker, &push, now);
    assert_eq!(packets(&drain(&mut speaker)).iter().filter(|(_, packet)| *packet == push).count(), PUSH_FANOUT);
    hear_packet(&mut speaker, &push, now);
    assert_eq!(drain(&mut speaker), []);
    speaker.handle_own(vec![9; MAX_RECORD + 1].into(), 2, now);
    assert_eq!(drain(&mut speaker), [Output::Dropped(DropReason::RecordTooLong)]);
}

#[test]
fn the_longest_broadcast_fits_the_longest_datagram_of_foca() {
    let far = |node| {
        Identity::new(
            NodeId(node),
            Incarnation(u64::MAX),
            node,
            "[2001:db8:ffff::1]:65535".parse().expect("an address"),
        )
    };
    let message = foca::Message::PingReq { target: far(2), probe_number: 255 };
    let longest = Header { src: far(1), src_incarnation: u16::MAX, dst: far(3), message };
    let empty = datagram(&longest, &[], &[]).len();
    assert_eq!(empty + 2 + MAX_BROADCAST, MAX_PAYLOAD - 1);
}

#[test]
fn own_record_is_published_at_once_unless_its_version_is_old() {
    let now = epoch();
    let mut speaker = speaker_among(&[identity(2)], now);
    speaker.handle_own([1].into(), 2, now);
    assert_eq!(messages(&drain(&mut speaker)), [(identity(2).address(), foca::Message::Gossip)]);
    speaker.handle_own([2].into(), 2, now);
    speaker.handle_own([3].into(), 1, now);
    assert_eq!(drain(&mut speaker), []);
}

#[test]
fn each_datagram_that_is_not_for_it_is_dropped_with_its_reason_and_changes_nothing() {
    let now = epoch();
    let other_form = [&[2], &gossip_from(identity(3))[1..]].concat();
    let other_cluster = [&[1, 0, 0, 0, 8], &gossip_from(identity(3))[5..]].concat();
    let cut = gossip_from(identity(3));
    let elsewhere = datagram(&header(identity(3), identity(4), foca::Message::Gossip), &[], &[]);
    let unknown_broadcast = [&gossip_from(identity(3))[..], &[0, 1, 9]].concat();
    for (bytes, reason) in [
        (vec![], DropReason::Truncated),
        (vec![0; MAX_PAYLOAD + 1], DropReason::Overlong),
        (other_form, DropReason::UnknownFormat),
        (other_cluster, DropReason::OtherCluster),
        (cut[..20].to_vec(), DropReason::Malformed),
        (cut[..cut.len() - 1].to_vec(), DropReason::Malformed),
        (unknown_broadcast, DropReason::UnknownFormat),
        (gossip_from(identity(1)), DropReason::OwnNode),
        (elsewhere, DropReason::NotForUs),
        (
            datagram(
                &header(identity(3), identity(1).with_incarnation(Incarnation(0)), foca::Message::Gossip),
                &[],
                &[],
            ),
            DropReason::OtherIncarnation,
        ),
    ] {
        let mut speaker = speaker_among(&[identity(2)], now);
        hear(&mut speaker, &bytes, now);
        assert_eq!(drain(&mut speaker), [Output::Dropped(reason)], "{reason:?}");
        assert_eq!(speaker.members().count(), 1);
    }
}

#[test]
fn nodes_beyond_the_member_limit_are_dropped_and_other_updates_apply() {
    let now = epoch();
    let mut speaker = speaker_among(&[identity(2), identity(3)], now);
    let unknown = 10..10 + MAX_MEMBERS as u64;
    unknown.for_each(|node| speaker.shared.table.note(identity(node), State::Up));
    let updates = [Update::down(identity(3)), Update::alive(identity(900_000))];
    hear(&mut speaker, &gossip_of(identity(2), &updates, &[record(identity(900_001), 1, 10)]), now);
    let outputs = drain(&mut speaker);
    assert_eq!(changes(&outputs), [(NodeId(3), Change::Down(Incarnation(1)))]);
    assert_eq!(drops(&outputs), [DropReason::MembersFull; 2]);
    assert!(speaker.foca.iter_membership_state().all(|member| member.id().node().0 < 900_000));
    hear(&mut speaker, &gossip_from(identity(900_002)), now);
    assert_eq!(drops(&drain(&mut speaker)), [DropReason::MembersFull]);
}

#[test]
fn down_member_is_forgotten_by_foca_too_even_if_it_was_never_up() {
    let now = epoch();
    let updates = [Update::down(identity(3)), Update::down(identity(4))];
    let mut speaker = speaker_among(&[identity(2), identity(3)], now);
    hear(&mut speaker, &gossip_of(identity(2), &updates, &[]), now);
    assert_eq!(changes(&drain(&mut speaker)), [(NodeId(3), Change::Down(Incarnation(1)))], "4 was not known");
    assert_eq!(speaker.foca.iter_membership_state().len(), 3);
    // Node 2 goes on talking, so that it stays.
    for second in 1..610 {
        hear(&mut speaker, &gossip_from(identity(2)), now + SECOND * second);
        drain(&mut speaker);
    }
    assert_eq!(speaker.members().map(|member| member.identity.node().0).collect::<Vec<_>>(), [2]);
    assert_eq!(speaker.foca.iter_membership_state().len(), 1);
}

#[test]
fn member_reported_down_is_marked_down_only_if_it_never_replies() {
    let now = epoch();
    for answers in [true, false] {
        let mut speaker = speaker_among(&[identity(2), identity(3)], now);
        hear_packet(&mut speaker, &SyncPacket::Entries(vec![Entry::Down(identity(3))]), now);
        let mut outputs = drain(&mut speaker);
        for tenth in 1..20 {
            if answers && tenth == 17 {
                hear(&mut speaker, &gossip_from(identity(3)), now + SECOND / 10 * tenth);
            }
            speaker.handle_timeout(now + SECOND / 10 * tenth);
            outputs.extend(drain(&mut speaker));
        }
        let call = (identity(3).address(), foca::Message::Announce);
        let attempts = messages(&outputs).iter().filter(|message| **message == call).count();
        assert_eq!(attempts, if answers { 9 } else { 10 });
        assert_eq!(changes(&outputs), []);
        speaker.handle_timeout(now + SECOND * 2);
        let gone = changes(&drain(&mut speaker)) == [(NodeId(3), Change::Down(Incarnation(1)))];
        assert_eq!(gone, !answers);
    }
}

#[test]
fn leaving_node_notifies_members_and_then_sends_nothing() {
    let now = epoch();
    let mut speaker = speaker_among(&(2..20).map(identity).collect::<Vec<_>>(), now);
    speaker.handle_leave(now);
    let sent = messages(&drain(&mut speaker));
    assert_eq!(sent.len(), 8);
    assert_eq!(speaker.poll_timeout(), None);
    hear(&mut speaker, &gossip_from(identity(2)), now);
    hear_packet(&mut speaker, &SyncPacket::Want(vec![NodeId(1)]), now);
    assert_eq!(drops(&drain(&mut speaker)), [DropReason::Departed; 2]);
    speaker.handle_own([1].into(), 1, now);
    speaker.handle_incarnation(Incarnation(9), now);
    speaker.handle_seeds(&[seed("n1", 1)], now);
    speaker.handle_leave(now);
    speaker.handle_timeout(now + SECOND * 100);
    assert_eq!(drain(&mut speaker), []);
}
