//! That two who differ become alike, within bounds.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::super::identity::Identity;
use super::super::table::State;
use super::super::tests::identity;
use super::*;
use crate::membership::message::Incarnation;
use crate::testing::epoch;

/// Nodes all over the range of ids.
fn spread(node: u64) -> Identity {
    identity(hash::mix(node + 1))
}

fn table(known: &BTreeMap<u64, (u64, u64)>) -> Table {
    let mut table = Table::new(spread(1_000_000));
    for (node, (incarnation, version)) in known {
        let identity = spread(*node).with_incarnation(Incarnation(*incarnation));
        table.note(identity, State::Up);
        table.record(&identity, *version, &version.to_be_bytes().as_slice().into());
    }
    table
}

fn take(table: &mut Table, entries: Vec<Entry>) {
    for entry in entries {
        if let Entry::Up { identity, version, record } = entry {
            if table.get(identity.node()).is_none_or(|known| known.identity < identity) {
                table.note(identity, State::Up);
            }
            table.record(&identity, version, &record);
        }
    }
}

/// A round that `asker` begins; how many entries went each way.
fn round(asker: &mut Table, asked: &mut Table, start: usize) -> (usize, usize) {
    let mut answer = Reply::default();
    for packet in asked.digests(&asker.sums(), start) {
        let SyncPacket::Digest(parts) = packet else { unreachable!("sums are answered with digests") };
        parts.iter().for_each(|part| asker.answer(part, &mut answer));
    }
    let wanted: Vec<_> = answer.want.chunks(DIGEST_STAMPS).flat_map(|some| asked.wanted(some)).collect();
    let counts = (answer.send.len(), wanted.len());
    take(asked, answer.send);
    take(asker, wanted);
    counts
}

fn newest(table: &Table) -> Vec<Stamp> {
    table.iter().map(Member::stamp).collect()
}

fn known(nodes: std::ops::Range<u64>) -> BTreeMap<u64, (u64, u64)> {
    nodes.map(|node| (node, (1, 1))).collect()
}

#[test]
fn equal_tables_produce_no_digest() {
    assert_eq!(table(&known(0..500)).digests(&table(&known(0..500)).sums(), 17), []);
}

#[test]
fn differing_entry_is_found_by_either_side() {
    for (ours, theirs) in [((1, 1), (1, 2)), ((1, 2), (1, 1)), ((1, 9), (2, 1)), ((2, 1), (1, 9))] {
        let (mut asker, mut asked) = (known(0..500), known(0..500));
        asker.insert(77, ours);
        asked.insert(77, theirs);
        let (mut asker, mut asked) = (table(&asker), table(&asked));
        let counts = round(&mut asker, &mut asked, 5);
        assert_eq!(counts, if ours > theirs { (1, 0) } else { (0, 1) });
        assert_eq!(newest(&asker), newest(&asked));
    }
}

#[test]
fn a_newcomer_among_five_hundred_is_complete_after_few_rounds() {
    let (mut newcomer, mut member) = (table(&known(0..0)), table(&known(0..500)));
    let mut rounds = 0;
    while newest(&newcomer) != newest(&member) {
        let (sent, wanted) = round(&mut newcomer, &mut member, rounds * 7);
        assert!(sent + wanted <= MAX_DIGESTS * DIGEST_STAMPS, "{sent} {wanted}");
        rounds += 1;
        assert!(rounds <= 8, "{} of 500", newest(&newcomer).len());
    }
}

#[test]
fn oversized_bucket_is_sent_over_several_rounds() {
    let mut large = Table::new(identity(0));
    (1..=200).for_each(|node| large.note(identity(node), State::Up));
    let mut newcomer = Table::new(identity(0));
    let mut rounds = 0;
    while newest(&newcomer) != newest(&large) {
        let (sent, wanted) = round(&mut newcomer, &mut large, rounds);
        assert!(sent + wanted <= MAX_DIGESTS * DIGEST_STAMPS, "{sent} {wanted}");
        rounds += 1;
        assert!(rounds < 10, "{} of 200", newest(&newcomer).len());
    }
}

#[test]
fn reply_to_an_empty_digest_is_bounded() {
    let (mut asker, mut asked) = (table(&known(0..500)), table(&known(0..0)));
    let (sent, wanted) = round(&mut asker, &mut asked, 0);
    assert_eq!((sent, wanted), (DIGEST_STAMPS, 0));
}

#[test]
fn down_member_is_not_summed_but_sent_to_nodes_that_list_it_as_up() {
    let now = epoch();
    let (mut asker, asked) = (table(&known(0..10)), table(&known(0..10)));
    let gone = spread(3);
    asker.note(gone, State::Down { since: now });
    assert_ne!(asker.sums(), asked.sums());
    assert_eq!(asker.sums(), table(&known(0..10).into_iter().filter(|(node, _)| *node != 3).collect()).sums());
    let mut answer = Reply::default();
    for packet in asked.digests(&asker.sums(), 0) {
        let SyncPacket::Digest(parts) = packet else { unreachable!("sums are answered with digests") };
        parts.iter().for_each(|part| asker.answer(part, &mut answer));
    }
    assert_eq!(answer, Reply { send: vec![Entry::Down(gone)], want: vec![] });
    // A higher incarnation of it is requested.
    let part = |incarnation| Digest {
        low: gone.node(),
        high: gone.node(),
        stamps: vec![Stamp { node: gone.node(), incarnation, version: 0 }],
    };
    let mut answer = Reply::default();
    asker.answer(&part(Incarnation(2)), &mut answer);
    assert_eq!(answer, Reply { send: vec![], want: vec![gone.node()] });
}

#[test]
fn interval_doubles_and_resets_when_many_entries_are_missing() {
    let mut now = epoch();
    let longest = Duration::from_secs(2);
    let mut schedule = Schedule::new(longest, now);
    schedule.lacking(FAST_THRESHOLD - 1, now);
    assert_eq!(schedule.next, now + longest);
    schedule.lacking(FAST_THRESHOLD, now);
    for millis in [50, 100, 200, 400, 800, 1_600, 2_000, 2_000] {
        now = schedule.next;
        schedule.begun(0.5, now);
        assert_eq!(schedule.next - now, Duration::from_millis(millis));
    }
    schedule.begun(0.0, now);
    assert_eq!(schedule.next - now, longest.mul_f64(0.75));
    schedule.begun(1.0, now);
    assert_eq!(schedule.next - now, longest.mul_f64(1.25));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn any_two_tables_converge_on_the_newest_entries(
        ours in prop::collection::btree_map(0..120_u64, (1..3_u64, 0..3_u64), 0..120),
        theirs in prop::collection::btree_map(0..120_u64, (1..3_u64, 0..3_u64), 0..120),
        starts in prop::collection::vec(0..BUCKETS, 10),
    ) {
        let mut union = ours.clone();
        for (node, stamp) in &theirs {
            let newest = union.entry(*node).or_insert(*stamp);
            *newest = (*newest).max(*stamp);
        }
        let (mut asker, mut asked) = (table(&ours), table(&theirs));
        for start in starts {
            round(&mut asker, &mut asked, start);
        }
        prop_assert_eq!(newest(&asker), newest(&table(&union)));
        prop_assert_eq!(newest(&asked), newest(&table(&union)));
    }
}
