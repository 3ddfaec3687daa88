//! Tests each rule with cases that break it and cases that do not.

use super::*;
use crate::observers::recorder::frame::{Arp, Message, Parsed};
use std::net::Ipv4Addr;

const A: Mac = Mac([2, 0, 0, 0, 0, 0x21]);
const B: Mac = Mac([2, 0, 0, 0, 0, 0x22]);
const VIP: Ipv4Addr = Ipv4Addr::new(192, 168, 33, 50);

/// One frame: milliseconds since the start, sender and kind.
type Frame = (i64, Mac, Kind);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    Answer,
    Gratuitous,
}
use Kind::{Answer, Gratuitous};

/// Each case has a name, its frames, and whether two MACs overlap for too long.
const OVERLAPS: &[(&str, &[Frame], bool)] = &[
    ("a single MAC", &[(0, A, Gratuitous), (900, A, Answer), (60_000, A, Answer)], false),
    ("a clean handover", &[(0, A, Answer), (1_000, A, Answer), (1_100, B, Gratuitous), (2_000, B, Answer)], false),
    (
        "a leaving node answers for less than one more second",
        &[(0, A, Answer), (1_000, B, Gratuitous), (1_500, A, Answer), (1_900, A, Answer), (3_000, B, Answer)],
        false,
    ),
    (
        "the old owner never stops",
        &[
            (0, A, Answer),
            (1_000, B, Gratuitous),
            (1_500, A, Answer),
            (1_501, B, Answer),
            (2_500, A, Answer),
            (2_501, B, Answer),
        ],
        true,
    ),
    (
        "two requests a second and a half apart, answered by both",
        &[(0, A, Answer), (1, B, Answer), (1_500, A, Answer), (1_501, B, Answer)],
        true,
    ),
    (
        "a restart gives the address away and takes it back two seconds later",
        &[(0, A, Answer), (1_000, B, Gratuitous), (2_500, B, Answer), (3_000, A, Gratuitous), (4_000, A, Answer)],
        false,
    ),
    (
        "an owner that returns without a gratuitous frame counts as never having left",
        &[(0, A, Answer), (1_000, B, Gratuitous), (2_500, B, Answer), (3_000, A, Answer)],
        true,
    ),
    (
        "an answer that comes a moment before the announcement",
        &[
            (0, A, Answer),
            (1_000, B, Gratuitous),
            (2_500, B, Answer),
            (3_000, A, Answer),
            (3_020, A, Gratuitous),
            (4_000, A, Answer),
        ],
        false,
    ),
    (
        "an announcement that comes too late",
        &[
            (0, A, Answer),
            (1_000, B, Gratuitous),
            (2_500, B, Answer),
            (3_000, A, Answer),
            (3_200, A, Gratuitous),
            (4_000, A, Answer),
        ],
        true,
    ),
    (
        "a refresh by an owner that never released the address starts no new period",
        &[
            (0, A, Answer),
            (500, B, Gratuitous),
            (900, A, Gratuitous),
            (1_450, B, Answer),
            (1_800, A, Gratuitous),
            (2_400, B, Answer),
        ],
        true,
    ),
    (
        "more than five seconds of silence end a period",
        &[(0, A, Answer), (1_000, B, Gratuitous), (6_000, B, Answer), (6_100, A, Answer), (6_200, A, Answer)],
        false,
    ),
];

#[test]
fn overlap_of_two_answering_macs() {
    for (name, frames, wanted) in OVERLAPS {
        let violations = violations_of(frames, &always_allocated(), &Declared::default());
        let found = violations.iter().any(|violation| matches!(violation, Violation::DuplicateOwner { .. }));
        assert_eq!(found, *wanted, "{name}: {violations:?}");
    }
}

#[test]
fn fast_moves_are_no_overlap_if_each_owner_misses_enough_requests() {
    for (requests, wanted) in [(MISSED_REQUESTS, 0), (MISSED_REQUESTS - 1, 1)] {
        // Each announces itself and has the address for 400 ms.
        let turns = [(0, A), (400, B), (800, A), (1_200, B), (1_600, A), (2_000, B)];
        let answers = |(from, mac): (i64, Mac)| {
            let answers = (1..=requests).map(move |number| (from + 10 * i64::try_from(number).unwrap(), mac, Answer));
            [(from, mac, Gratuitous)].into_iter().chain(answers)
        };
        let frames: Vec<Frame> = turns.into_iter().flat_map(answers).collect();
        assert_eq!(
            violations_of(&frames, &always_allocated(), &Declared::default()).len(),
            wanted,
            "{requests} requests"
        );
    }
}

#[test]
fn overlap_reports_both_macs_and_its_span() {
    let frames = [(0, A, Answer), (1_000, B, Gratuitous), (2_500, A, Answer), (2_600, B, Answer)];
    let violations = violations_of(&frames, &always_allocated(), &Declared::default());
    let wanted = Violation::DuplicateOwner { address: VIP.into(), macs: [A, B], span: span(1_000, 2_500) };
    assert_eq!(violations, [wanted]);
}

#[test]
fn declared_partition_exempts_overlaps_only_until_it_has_healed() {
    let frames = [(0, A, Answer), (1_000, B, Gratuitous), (1_450, B, Answer), (2_500, A, Answer), (2_600, B, Answer)];
    let mut declared = Declared { partitions: vec![span(900, 1_400)], ..Declared::default() };
    assert_eq!(violations_of(&frames, &always_allocated(), &declared), []);
    declared.partitions = vec![span(5_000, 9_000)];
    assert_eq!(violations_of(&frames, &always_allocated(), &declared).len(), 1);
}

#[test]
fn gratuitous_frame_during_a_partition_starts_a_new_period() {
    let declared = Declared { partitions: vec![span(1_700, 2_700)], ..Declared::default() };
    for (kind, violations) in [(Gratuitous, 0), (Answer, 1)] {
        let frames = [(0, A, Answer), (100, B, Gratuitous), (1_600, B, Answer), (2_000, A, kind), (4_000, A, Answer)];
        assert_eq!(violations_of(&frames, &always_allocated(), &declared).len(), violations);
    }
}

#[test]
fn claims_outside_the_allocation_and_its_grace_are_violations() {
    let mut history = History::default();
    history.observe(at(10_000), "default/web", "u1", [VIP.into()].into());
    history.observe(at(20_000), "default/web", "u1", BTreeSet::new());
    let cases = [
        ("long before", 5_000, true),
        ("just before the watch reports it", 9_500, false),
        ("while it is held", 15_000, false),
        ("within the grace after the release", 20_900, false),
        ("after the grace", 21_100, true),
    ];
    for (name, when, wanted) in cases {
        let declared = Declared { changes: ["default/web".to_owned()].into(), ..Declared::default() };
        let violations = violations_of(&[(when, A, Answer)], &history, &declared);
        assert_eq!(!violations.is_empty(), wanted, "{name}: {violations:?}");
    }
}

#[test]
fn unallocated_claims_are_reported_once_with_count_and_span() {
    let frames = [(5_000, A, Gratuitous), (6_000, A, Answer), (7_000, A, Answer)];
    let violations = violations_of(&frames, &History::default(), &Declared::default());
    let wanted = Violation::UnallocatedClaim { address: VIP.into(), mac: A, span: span(5_000, 7_000), claims: 3 };
    assert_eq!(violations, [wanted]);
}

#[test]
fn declared_api_outage_exempts_claims_until_speakers_reconnect() {
    let declared = Declared { api_outages: vec![span(4_000, 8_000)], ..Declared::default() };
    let until = 8_000 + i64::try_from(RECONNECT_GRACE.as_millis()).unwrap();
    assert_eq!(violations_of(&[(5_000, A, Answer), (until, A, Answer)], &History::default(), &declared), []);
    assert_eq!(violations_of(&[(until + 1, A, Answer)], &History::default(), &declared).len(), 1);
}

#[test]
fn lab_hosts_and_link_local_addresses_are_exempt() {
    let history = History::default();
    let own: IpNet = "192.168.33.50/32".parse().unwrap();
    let captures = [capture(5_000, A, VIP, Answer), capture(5_000, A, Ipv4Addr::new(169, 254, 1, 1), Answer)];
    let evidence = Evidence { span: span(0, 60_000), captures: &captures, history: &history, hosts: &[own], lost: 0 };
    assert_eq!(check(&evidence, &Declared::default()), []);
}

#[test]
fn frames_outside_the_test_are_ignored() {
    assert_eq!(violations_of(&[(70_000, A, Answer)], &History::default(), &Declared::default()), []);
}

#[test]
fn undeclared_address_loss_is_a_violation() {
    let first: BTreeSet<IpAddr> = [VIP.into()].into();
    let second: BTreeSet<IpAddr> = ["192.168.33.51".parse().unwrap()].into();
    let both: BTreeSet<IpAddr> = &first | &second;
    let lost = |now: &BTreeSet<IpAddr>| {
        let service = "default/web".to_owned();
        vec![Violation::AddressLost { service, at: at(2_000), lost: first.clone(), now: now.clone() }]
    };
    let cases = [
        ("first address", BTreeSet::new(), second.clone(), vec![]),
        ("another address", first.clone(), second.clone(), lost(&second)),
        ("no address left", first.clone(), BTreeSet::new(), lost(&BTreeSet::new())),
        ("one more address", first.clone(), both, vec![]),
    ];
    for (name, before, after, wanted) in cases {
        let mut history = History::default();
        history.observe(at(1_000), "default/web", "u1", before);
        history.observe(at(2_000), "default/web", "u1", after);
        assert_eq!(violations_of(&[], &history, &Declared::default()), wanted, "{name}");
        let declared = Declared { changes: ["default/web".to_owned()].into(), ..Declared::default() };
        assert_eq!(violations_of(&[], &history, &declared), [], "{name}, declared");
        let other = Declared { changes: ["default/other".to_owned()].into(), ..Declared::default() };
        assert_eq!(violations_of(&[], &history, &other), wanted, "{name}, another declared");
    }
}

#[test]
fn deleted_or_recreated_service_may_lose_its_address() {
    let mut history = History::default();
    history.observe(at(1_000), "default/web", "u1", [VIP.into()].into());
    history.observe_gone(at(2_000), "u1");
    history.observe(at(3_000), "default/web", "u2", ["192.168.33.51".parse().unwrap()].into());
    assert_eq!(violations_of(&[], &history, &Declared::default()), []);
}

#[test]
fn change_before_the_test_is_ignored() {
    let mut history = History::default();
    history.observe(at(-9_000), "default/web", "u1", [VIP.into()].into());
    history.observe(at(-5_000), "default/web", "u1", BTreeSet::new());
    assert_eq!(violations_of(&[], &history, &Declared::default()), []);
}

#[test]
fn lost_frames_are_a_violation() {
    let history = History::default();
    let evidence = Evidence { span: span(0, 1), captures: &[], history: &history, hosts: &[], lost: 3 };
    assert_eq!(check(&evidence, &Declared::default()), [Violation::FramesLost(3)]);
}

fn violations_of(frames: &[Frame], history: &History, declared: &Declared) -> Vec<Violation> {
    let captures: Vec<_> = frames.iter().map(|(when, mac, kind)| capture(*when, *mac, VIP, *kind)).collect();
    let evidence = Evidence { span: span(0, 60_000), captures: &captures, history, hosts: &[], lost: 0 };
    check(&evidence, declared)
}

fn always_allocated() -> History {
    let mut history = History::default();
    history.observe(at(-1_000), "default/web", "u1", [VIP.into()].into());
    history
}

fn capture(when: i64, mac: Mac, address: Ipv4Addr, kind: Kind) -> Capture {
    let client = Ipv4Addr::new(192, 168, 33, 100);
    let (destination, target) = match kind {
        Answer => (Mac([2, 0, 0, 0, 0, 0x64]), client),
        Gratuitous => (Mac([0xff; 6]), address),
    };
    let message = Message::ArpReply(Arp { sender_mac: mac, sender: address, target });
    Capture { at: at(when), parsed: Parsed { source: mac, destination, message } }
}

fn span(from: i64, to: i64) -> Span {
    Span { from: at(from), to: at(to) }
}

fn at(milliseconds: i64) -> Timestamp {
    Timestamp::from_millisecond(1_700_000_000_000 + milliseconds).unwrap()
}
