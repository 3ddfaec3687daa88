//! Coalescing and overflow of the output queue.

use super::*;

const NODE: NodeId = NodeId(1);

fn drain(outputs: &mut Outputs) -> Vec<Output> {
    std::iter::from_fn(|| outputs.pop()).collect()
}

fn changed(change: Change) -> Output {
    Output::Changed { node: NODE, change }
}

#[test]
fn only_the_latest_change_per_member_is_kept() {
    let mut outputs = Outputs::default();
    for change in [
        Change::Record,
        Change::Up(Incarnation(1)),
        Change::Down(Incarnation(1)),
        Change::Up(Incarnation(2)),
        Change::Record,
    ] {
        outputs.changed(NODE, change);
    }
    assert_eq!(drain(&mut outputs), [changed(Change::Up(Incarnation(2))), changed(Change::Record)]);
}

#[test]
fn forgetting_a_member_discards_its_pending_changes() {
    let mut outputs = Outputs::default();
    outputs.changed(NODE, Change::Record);
    outputs.changed(NODE, Change::Forgotten);
    assert_eq!(drain(&mut outputs), [changed(Change::Forgotten)]);
}

#[test]
fn a_new_incarnation_comes_before_what_is_sent_with_it() {
    let mut outputs = Outputs::default();
    outputs.dropped(DropReason::OwnNode);
    outputs.incarnation = Some(Incarnation(3));
    assert_eq!(drain(&mut outputs), [Output::NewIncarnation(Incarnation(3)), Output::Dropped(DropReason::OwnNode)]);
}

#[test]
fn overflow_is_reported_and_loses_no_change() {
    let mut outputs = Outputs::default();
    for _ in 0..=LIMIT {
        outputs.dropped(DropReason::OwnNode);
    }
    outputs.changed(NODE, Change::Record);
    let drained = drain(&mut outputs);
    assert_eq!(drained.len(), LIMIT + 2);
    assert_eq!(drained[LIMIT..], [changed(Change::Record), Output::Dropped(DropReason::OutputsFull)]);
    assert_eq!(drain(&mut outputs), []);
}
