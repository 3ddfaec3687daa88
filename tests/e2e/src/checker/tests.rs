//! Each rule with what breaks it and what does not.

use super::*;
use crate::recorder::frame::{Arp, Message, Parsed};
use std::net::Ipv4Addr;

const A: Mac = Mac([2, 0, 0, 0, 0, 0x21]);
const B: Mac = Mac([2, 0, 0, 0, 0, 0x22]);
const VIP: Ipv4Addr = Ipv4Addr::new(192, 168, 33, 50);

/// One frame: milliseconds since the start, who, and how it was said.
type Said = (i64, Mac, How);

#[derive(Clone, Copy, Debug, PartialEq)]
enum How {
    Answer,
    Gratuitous,
}
use How::{Answer, Gratuitous};

/// Who said what when, and whether two answered for too long.
const OVERLAPS: &[(&str, &[Said], bool)] = &[
    ("one MAC alone", &[(0, A, Gratuitous), (900, A, Answer), (60_000, A, Answer)], false),
    ("a clean hand-over", &[(0, A, Answer), (1_000, A, Answer), (1_100, B, Gratuitous), (2_000, B, Answer)], false),
    (
        "a leaver answers for less than a second more",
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
        "two questions a second and a half apart, answered by both",
        &[(0, A, Answer), (1, B, Answer), (1_500, A, Answer), (1_501, B, Answer)],
        true,
    ),
    (
        "a restart gives the address away and takes it back two seconds later",
        &[(0, A, Answer), (1_000, B, Gratuitous), (2_500, B, Answer), (3_000, A, Gratuitous), (4_000, A, Answer)],
        false,
    ),
    (
        "an owner that returns without saying so has been there all the time",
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
        "a refresh of one that never let go does not begin anew",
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
        "silence of more than five seconds is an end",
        &[(0, A, Answer), (1_000, B, Gratuitous), (6_000, B, Answer), (6_100, A, Answer), (6_200, A, Answer)],
        false,
    ),
];

#[test]
fn overlap_of_two_answering_macs() {
    for (name, said, wanted) in OVERLAPS {
        let violations = judge(said, &held_all_along(), &Declared::default());
        let found = violations.iter().any(|violation| matches!(violation, Violation::TwoAnswer { .. }));
        assert_eq!(found, *wanted, "{name}: {violations:?}");
    }
}

#[test]
fn an_address_that_comes_back_within_a_second_has_one_answerer_if_each_left_questions_to_the_other() {
    for (questions, wanted) in [(QUESTIONS_LEFT, 0), (QUESTIONS_LEFT - 1, 1)] {
        // Each announces itself and has the address for 400 ms.
        let turns = [(0, A), (400, B), (800, A), (1_200, B), (1_600, A), (2_000, B)];
        let answers = |(from, mac): (i64, Mac)| {
            let answers = (1..=questions).map(move |number| (from + 10 * i64::try_from(number).unwrap(), mac, Answer));
            [(from, mac, Gratuitous)].into_iter().chain(answers)
        };
        let said: Vec<Said> = turns.into_iter().flat_map(answers).collect();
        assert_eq!(judge(&said, &held_all_along(), &Declared::default()).len(), wanted, "{questions} questions");
    }
}

#[test]
fn the_overlap_is_told_with_both_macs_and_its_span() {
    let said = [(0, A, Answer), (1_000, B, Gratuitous), (2_500, A, Answer), (2_600, B, Answer)];
    let violations = judge(&said, &held_all_along(), &Declared::default());
    let wanted = Violation::TwoAnswer { address: VIP.into(), macs: [A, B], span: span(1_000, 2_500) };
    assert_eq!(violations, [wanted]);
}

#[test]
fn a_declared_partition_excepts_two_macs_until_it_has_healed_and_nothing_outside_it() {
    let said = [(0, A, Answer), (1_000, B, Gratuitous), (1_450, B, Answer), (2_500, A, Answer), (2_600, B, Answer)];
    let mut declared = Declared { partitions: vec![span(900, 1_400)], ..Declared::default() };
    assert_eq!(judge(&said, &held_all_along(), &declared), []);
    declared.partitions = vec![span(5_000, 9_000)];
    assert_eq!(judge(&said, &held_all_along(), &declared).len(), 1);
}

#[test]
fn who_takes_an_address_back_during_a_partition_has_not_answered_all_along() {
    let declared = Declared { partitions: vec![span(1_700, 2_700)], ..Declared::default() };
    for (manner, violations) in [(Gratuitous, 0), (Answer, 1)] {
        let said = [(0, A, Answer), (100, B, Gratuitous), (1_600, B, Answer), (2_000, A, manner), (4_000, A, Answer)];
        assert_eq!(judge(&said, &held_all_along(), &declared).len(), violations);
    }
}

#[test]
fn claims_of_an_address_that_nobody_holds() {
    let mut history = History::default();
    history.observe(at(10_000), "default/web", "u1", [VIP.into()].into());
    history.observe(at(20_000), "default/web", "u1", BTreeSet::new());
    let cases = [
        ("long before", 5_000, true),
        ("just before the record hears of it", 9_500, false),
        ("while it is held", 15_000, false),
        ("within the grace after the release", 20_900, false),
        ("after the grace", 21_100, true),
    ];
    for (name, when, wanted) in cases {
        let declared = Declared { changes: ["default/web".to_owned()].into(), ..Declared::default() };
        let violations = judge(&[(when, A, Answer)], &history, &declared);
        assert_eq!(!violations.is_empty(), wanted, "{name}: {violations:?}");
    }
}

#[test]
fn claims_that_nobody_may_make_are_told_once_with_their_number_and_span() {
    let said = [(5_000, A, Gratuitous), (6_000, A, Answer), (7_000, A, Answer)];
    let violations = judge(&said, &History::default(), &Declared::default());
    let wanted = Violation::NobodyHolds { address: VIP.into(), mac: A, span: span(5_000, 7_000), claims: 3 };
    assert_eq!(violations, [wanted]);
}

#[test]
fn what_is_said_while_speakers_were_deaf_by_declaration_and_until_they_hear_again_is_excepted() {
    let declared = Declared { deaf: vec![span(4_000, 8_000)], ..Declared::default() };
    let until = 8_000 + i64::try_from(REUNION.as_millis()).unwrap();
    assert_eq!(judge(&[(5_000, A, Answer), (until, A, Answer)], &History::default(), &declared), []);
    assert_eq!(judge(&[(until + 1, A, Answer)], &History::default(), &declared).len(), 1);
}

#[test]
fn the_lab_s_own_hosts_and_link_local_addresses_are_not_judged() {
    let history = History::default();
    let own: IpNet = "192.168.33.50/32".parse().unwrap();
    let sightings = [sighting(5_000, A, VIP, Answer), sighting(5_000, A, Ipv4Addr::new(169, 254, 1, 1), Answer)];
    let evidence = Evidence { span: span(0, 60_000), sightings: &sightings, history: &history, hosts: &[own], lost: 0 };
    assert_eq!(check(&evidence, &Declared::default()), []);
}

#[test]
fn frames_outside_the_test_s_time_are_not_judged() {
    assert_eq!(judge(&[(70_000, A, Answer)], &History::default(), &Declared::default()), []);
}

#[test]
fn addresses_that_change_without_being_asked() {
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
        ("no address any more", first.clone(), BTreeSet::new(), lost(&BTreeSet::new())),
        ("one more address", first.clone(), both, vec![]),
    ];
    for (name, before, after, wanted) in cases {
        let mut history = History::default();
        history.observe(at(1_000), "default/web", "u1", before);
        history.observe(at(2_000), "default/web", "u1", after);
        assert_eq!(judge(&[], &history, &Declared::default()), wanted, "{name}");
        let declared = Declared { changes: ["default/web".to_owned()].into(), ..Declared::default() };
        assert_eq!(judge(&[], &history, &declared), [], "{name}, declared");
        let other = Declared { changes: ["default/other".to_owned()].into(), ..Declared::default() };
        assert_eq!(judge(&[], &history, &other), wanted, "{name}, another declared");
    }
}

#[test]
fn a_service_that_is_deleted_or_made_anew_gives_its_address_up_rightly() {
    let mut history = History::default();
    history.observe(at(1_000), "default/web", "u1", [VIP.into()].into());
    history.observe_gone(at(2_000), "u1");
    history.observe(at(3_000), "default/web", "u2", ["192.168.33.51".parse().unwrap()].into());
    assert_eq!(judge(&[], &history, &Declared::default()), []);
}

#[test]
fn a_change_before_the_test_is_not_this_test_s() {
    let mut history = History::default();
    history.observe(at(-9_000), "default/web", "u1", [VIP.into()].into());
    history.observe(at(-5_000), "default/web", "u1", BTreeSet::new());
    assert_eq!(judge(&[], &history, &Declared::default()), []);
}

#[test]
fn a_record_with_holes_is_no_clean_record() {
    let history = History::default();
    let evidence = Evidence { span: span(0, 1), sightings: &[], history: &history, hosts: &[], lost: 3 };
    assert_eq!(check(&evidence, &Declared::default()), [Violation::FramesLost(3)]);
}

fn judge(said: &[Said], history: &History, declared: &Declared) -> Vec<Violation> {
    let sightings: Vec<_> = said.iter().map(|(when, mac, how)| sighting(*when, *mac, VIP, *how)).collect();
    let evidence = Evidence { span: span(0, 60_000), sightings: &sightings, history, hosts: &[], lost: 0 };
    check(&evidence, declared)
}

fn held_all_along() -> History {
    let mut history = History::default();
    history.observe(at(-1_000), "default/web", "u1", [VIP.into()].into());
    history
}

fn sighting(when: i64, mac: Mac, address: Ipv4Addr, how: How) -> Sighting {
    let client = Ipv4Addr::new(192, 168, 33, 100);
    let (destination, target) = match how {
        Answer => (Mac([2, 0, 0, 0, 0, 0x64]), client),
        Gratuitous => (Mac([0xff; 6]), address),
    };
    let message = Message::ArpReply(Arp { sender_mac: mac, sender: address, target });
    Sighting { at: at(when), parsed: Parsed { source: mac, destination, message } }
}

fn span(from: i64, to: i64) -> Span {
    Span { from: at(from), to: at(to) }
}

fn at(milliseconds: i64) -> Timestamp {
    Timestamp::from_millisecond(1_700_000_000_000 + milliseconds).unwrap()
}
