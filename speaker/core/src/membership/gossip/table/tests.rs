//! The member table.

use super::super::tests::identity;
use super::*;
use crate::testing::epoch;

fn bytes(byte: u8) -> Arc<[u8]> {
    [byte].into()
}

fn gone() -> State {
    State::Down { since: epoch() }
}

#[test]
fn each_identity_compares_with_what_is_known() {
    let mut table = Table::new(identity(1));
    let known = identity(2).after(Incarnation(4));
    table.note(known, State::Up);
    assert_eq!(table.compare(&identity(1)), Comparison::Up);
    assert_eq!(table.compare(&identity(3)), Comparison::Unknown);
    assert_eq!(table.compare(&known), Comparison::Up);
    assert_eq!(table.compare(&known.after(known.incarnation())), Comparison::Newer);
    assert_eq!(table.compare(&identity(2)), Comparison::Older);
    table.note(known, gone());
    assert_eq!(table.compare(&known), Comparison::Down);
    assert_eq!(table.compare(&identity(2)), Comparison::Older);
}

#[test]
fn full_table_has_no_room_for_an_unknown_node() {
    let mut table = Table::new(identity(0));
    (1..MAX_MEMBERS as u64).for_each(|node| table.note(identity(node), State::Up));
    assert_eq!(table.compare(&identity(1_000_000)), Comparison::NoRoom);
    assert_eq!(table.compare(&identity(1).after(Incarnation(1))), Comparison::Newer);
}

#[test]
fn a_record_is_taken_only_if_it_is_newer_and_of_this_incarnation() {
    let mut table = Table::new(identity(1));
    table.note(identity(2), State::Up);
    assert!(table.record(&identity(2), 5, &bytes(5)));
    assert!(!table.record(&identity(2), 5, &bytes(6)), "the same version");
    assert!(!table.record(&identity(2), 4, &bytes(4)), "an older one");
    assert!(!table.record(&identity(2).after(Incarnation(1)), 9, &bytes(9)), "of an incarnation that is not known");
    assert!(!table.record(&identity(3), 9, &bytes(9)), "of nobody who is known");
    let next = identity(2).after(Incarnation(1));
    table.note(next, State::Up);
    assert_eq!(table.get(NodeId(2)).and_then(|it| it.record.clone()).map(|it| it.bytes), Some(bytes(5)), "kept");
    assert!(table.record(&next, 1, &bytes(1)), "versions restart in a new incarnation");
    table.note(next, gone());
    assert!(!table.record(&next, 2, &bytes(2)), "of who is gone");
}

#[test]
fn entry_holds_only_a_record_of_the_current_incarnation() {
    let mut table = Table::new(identity(1));
    let entry = |table: &Table| table.get(NodeId(2)).map(Member::entry);
    let here = |identity, version, record| Some(Entry::Up { identity, version, record });
    table.note(identity(2), State::Up);
    assert_eq!(entry(&table), here(identity(2), 0, Arc::default()));
    table.record(&identity(2), 3, &bytes(3));
    assert_eq!(entry(&table), here(identity(2), 3, bytes(3)));
    let next = identity(2).after(Incarnation(1));
    table.note(next, State::Up);
    assert_eq!(entry(&table), here(next, 0, Arc::default()));
    table.note(next, gone());
    assert_eq!(entry(&table), Some(Entry::Down(next)));
}

#[test]
fn only_dead_members_that_are_not_seeds_are_forgotten_after_ten_minutes() {
    let now = epoch();
    let mut table = Table::new(identity(1));
    table.note(identity(2), State::Up);
    table.note(identity(3), State::Down { since: now });
    table.note(identity(4), State::Down { since: now + Duration::from_secs(1) });
    assert_eq!(table.forget(|_| false, now + FORGET_AFTER - Duration::from_millis(1)), []);
    assert_eq!(table.forget(|node| node == NodeId(3), now + FORGET_AFTER), []);
    assert_eq!(table.forget(|_| false, now + FORGET_AFTER), [identity(3)]);
    assert_eq!(table.iter().map(|it| it.identity).collect::<Vec<_>>(), [identity(1), identity(2), identity(4)]);
}
