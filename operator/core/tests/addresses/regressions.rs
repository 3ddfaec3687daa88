//! Minimized sequences that once failed.
//!
//! Only about one random sequence in 10,000 hits such a case, so these run every time.

use super::operation::{Edit, Operation, Pace, PoolEdit, Sequence};
use Pace::{Decided, Settled, Unseen};

/// The description and sequence of each case.
pub(crate) fn regressions() -> Vec<(&'static str, Sequence)> {
    vec![
        (
            "a foreign address is untouched while another Service drains the same address",
            drained_beside_a_foreign_address(),
        ),
        (
            "a terminating Service claims the address in its status once another releases it",
            claimed_while_terminating(),
        ),
        ("a renumbered address expires even if its Service was recreated", recreated_in_between()),
        ("a pool that listed an address only between two decisions did not grant it", offered_for_a_moment()),
        ("a renumbered address stays while it has no replacement", renumbered_without_replacement()),
        ("a foreign address becomes a claim once a pool has it, and loses to a holder", claimed_too_late()),
        ("a freed quota has room for both families", both_families_of_a_quota()),
        (
            "an edit before a new operator's first decision counts as made before its start",
            edited_before_the_first_decision(),
        ),
        (
            "an address removed before its status write is released, and its Service waits like a new one",
            removed_before_the_status_write(),
        ),
    ]
}

fn create(service: u8) -> Operation {
    Operation::Create { service, age: 0, edits: Vec::new() }
}

fn restore(service: u8, edits: Vec<Edit>, shown: &[u8], by_us: bool) -> Operation {
    Operation::Restore { service, age: 0, edits, shown: shown.to_vec(), by_us }
}

fn pool(block: u8, edit: PoolEdit) -> Operation {
    Operation::Pool { block, edit }
}

fn drained_beside_a_foreign_address() -> Sequence {
    vec![
        (create(0), Unseen),
        (restore(1, vec![], &[13], false), Unseen),
        (create(2), Unseen),
        (pool(0, PoolEdit::Remove), Unseen),
        (create(7), Unseen),
        (create(3), Unseen),
        (restore(4, vec![], &[13], true), Settled),
        (Operation::Accept { forget_previous: false }, Settled),
    ]
}

fn claimed_while_terminating() -> Sequence {
    vec![
        (Operation::Create { service: 5, age: 0, edits: vec![Edit::Families(1)] }, Settled),
        (Operation::Edit { service: 5, edit: Edit::Class(2) }, Unseen),
        (Operation::Edit { service: 5, edit: Edit::Deleting }, Decided),
        (restore(0, vec![], &[18], false), Decided),
        (create(0), Unseen),
        (Operation::Class { class: 2 }, Unseen),
    ]
}

fn recreated_in_between() -> Sequence {
    vec![
        (restore(2, vec![], &[0], false), Decided),
        (pool(0, PoolEdit::Ranges(vec![(1, 0)])), Unseen),
        (Operation::Git { removal: 1, drain_for: 2 }, Decided),
        (Operation::Git { removal: 0, drain_for: 0 }, Unseen),
        (create(2), Settled),
        (Operation::Pass { seconds: 60 }, Settled),
    ]
}

fn offered_for_a_moment() -> Sequence {
    vec![
        (restore(0, vec![Edit::Pool(Some(3))], &[12, 18], true), Decided),
        (pool(3, PoolEdit::Add), Unseen),
        (pool(3, PoolEdit::Rename(4)), Settled),
    ]
}

fn renumbered_without_replacement() -> Sequence {
    let share = || vec![Edit::Key(1)];
    vec![
        (Operation::Create { service: 3, age: 0, edits: share() }, Decided),
        (pool(0, PoolEdit::Ranges(vec![(1, 0)])), Unseen),
        (Operation::Create { service: 6, age: 0, edits: share() }, Unseen),
        (Operation::Git { removal: 1, drain_for: 2 }, Decided),
        (Operation::Create { service: 3, age: 0, edits: vec![Edit::Pool(Some(2))] }, Settled),
        (Operation::Pass { seconds: 60 }, Settled),
    ]
}

fn claimed_too_late() -> Sequence {
    vec![
        (pool(0, PoolEdit::AutoAssign(false)), Unseen),
        (restore(4, vec![], &[4, 20], false), Settled),
        (restore(1, vec![], &[4], false), Decided),
        (pool(1, PoolEdit::Ranges(vec![(4, 0)])), Settled),
    ]
}

fn both_families_of_a_quota() -> Sequence {
    vec![
        (pool(0, PoolEdit::Quota(2)), Unseen),
        (create(5), Decided),
        (pool(2, PoolEdit::AutoAssign(false)), Unseen),
        (Operation::Create { service: 2, age: 0, edits: vec![Edit::Families(6)] }, Unseen),
        (Operation::Edit { service: 5, edit: Edit::Pool(Some(1)) }, Settled),
    ]
}

fn edited_before_the_first_decision() -> Sequence {
    let share = || vec![Edit::Key(1)];
    vec![
        (Operation::Create { service: 4, age: 0, edits: share() }, Unseen),
        (Operation::Create { service: 0, age: 1, edits: share() }, Settled),
        (Operation::Restart { order: 0 }, Unseen),
        (Operation::Edit { service: 4, edit: Edit::Key(2) }, Settled),
    ]
}

fn removed_before_the_status_write() -> Sequence {
    vec![
        (Operation::Create { service: 0, age: 0, edits: vec![Edit::Pool(Some(0))] }, Decided),
        (pool(0, PoolEdit::Pin(Some((0, 0, 1, 0, 0)))), Unseen),
        (Operation::Git { removal: 2, drain_for: 0 }, Unseen),
        (pool(0, PoolEdit::Ranges(vec![(1, 0)])), Settled),
    ]
}
