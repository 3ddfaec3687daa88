//! The operations on a cluster, and the strategies that generate random sequences of them.

use super::plain::{Address, MISSPELT, Policy, SIX};
use proptest::prelude::*;

/// One event in the cluster. Services, pools and addresses are given by number, so every sequence is valid.
#[derive(Clone, Debug)]
pub(crate) enum Operation {
    /// Creates a Service. An existing one is deleted and recreated before the operator notices.
    Create {
        service: u8,
        age: u8,
        edits: Vec<Edit>,
    },
    /// Creates a Service with a status, from a backup or from another controller.
    Restore {
        service: u8,
        age: u8,
        edits: Vec<Edit>,
        shown: Vec<u8>,
        by_us: bool,
    },
    Delete {
        service: u8,
    },
    Edit {
        service: u8,
        edit: Edit,
    },
    /// Edits several Services in one commit.
    EditAll {
        service: [u8; 3],
        edit: Edit,
    },
    /// In one commit, each of several Services requests the addresses of the next.
    Rotate {
        skip: u8,
        count: u8,
    },
    LabelNamespace {
        which: u8,
        label: u8,
    },
    Pool {
        block: u8,
        edit: PoolEdit,
    },
    Git {
        removal: u8,
        drain_for: u8,
    },
    Class {
        class: u8,
    },
    /// Reverses the order of the pools.
    Reorder,
    /// Accepts the configuration again and recomputes the draining addresses, optionally without the previous one.
    Accept {
        forget_previous: bool,
    },
    Node {
        node: u8,
        address: Option<u8>,
    },
    Pass {
        seconds: u16,
    },
    /// Restarts the operator with the API server's state and the last saved ledger.
    Restart {
        order: u64,
    },
    SaveLedger,
    Relist {
        order: u64,
    },
    /// Completes the writes in flight that the mask selects.
    Write {
        mask: u16,
        result: WriteResult,
    },
}

/// How a write ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WriteResult {
    Answered,
    /// The write was applied, but the response was lost.
    Unanswered,
    /// The write never arrived.
    Lost,
}

/// A change to a Service.
#[derive(Clone, Debug)]
pub(crate) enum Edit {
    Pool(Option<u8>),
    Addresses(Vec<u8>, bool),
    Key(u8),
    Ports(u8),
    Backends(bool, u8),
    Families(u8),
    LoadBalancer(bool),
    Class(u8),
    Label(u8),
    External(Option<u8>),
    Deleting,
}

/// A change to a pool. Each pool has its own block of four IPv4 and two IPv6 addresses.
#[derive(Clone, Debug)]
pub(crate) enum PoolEdit {
    Ranges(Vec<(u8, u8)>),
    Remove,
    Add,
    Rename(u8),
    Exclude(Option<u8>),
    AvoidBuggy(bool),
    AutoAssign(bool),
    Paused(bool),
    Pin(Option<(u8, u8, u8, u8, u8)>),
    Quota(u8),
    Reserve(Option<(u8, u8)>),
}

/// How far the operator gets before the next operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pace {
    /// The operator has not observed the change.
    Unseen,
    /// The operator has decided, and its writes are in flight.
    Decided,
    /// All writes are complete and observed.
    Settled,
}

pub(crate) type Sequence = Vec<(Operation, Pace)>;

pub(crate) fn sequences() -> impl Strategy<Value = Sequence> {
    let pace = prop_oneof![2 => Just(Pace::Unseen), 2 => Just(Pace::Decided), 3 => Just(Pace::Settled)];
    prop::collection::vec((operations(), pace), 10..40)
}

fn operations() -> impl Strategy<Value = Operation> {
    prop_oneof![3 => operator_operations(), 6 => service_operations(), 4 => configuration_operations()]
}

fn service_operations() -> impl Strategy<Value = Operation> {
    let few = || prop::collection::vec(edits(), 0..3);
    let shown = prop::collection::vec(0u8..26, 1..3);
    prop_oneof![
        6 => (0u8..12, 0u8..4, few()).prop_map(|(service, age, edits)| Operation::Create { service, age, edits }),
        1 => (0u8..12, 0u8..4, few(), shown, any::<bool>())
            .prop_map(|(service, age, edits, shown, by_us)| Operation::Restore { service, age, edits, shown, by_us }),
        2 => (0u8..12).prop_map(|service| Operation::Delete { service }),
        6 => (0u8..12, edits()).prop_map(|(service, edit)| Operation::Edit { service, edit }),
        2 => ([0u8..12, 0u8..12, 0u8..12], edits()).prop_map(|(service, edit)| Operation::EditAll { service, edit }),
        2 => (0u8..2, 2u8..5).prop_map(|(skip, count)| Operation::Rotate { skip, count }),
    ]
}

fn edits() -> impl Strategy<Value = Edit> {
    let addresses = prop::collection::vec(0u8..27, 0..3);
    prop_oneof![
        5 => prop::option::of(0u8..5).prop_map(Edit::Pool),
        3 => (addresses, any::<bool>()).prop_map(|(addresses, in_field)| Edit::Addresses(addresses, in_field)),
        8 => prop_oneof![2 => Just(0u8), 6 => Just(1), 1 => Just(2)].prop_map(Edit::Key),
        5 => (1u8..8).prop_map(Edit::Ports),
        1 => (any::<bool>(), 0u8..2).prop_map(|(local, selector)| Edit::Backends(local, selector)),
        4 => (0u8..8).prop_map(Edit::Families),
        1 => any::<bool>().prop_map(Edit::LoadBalancer),
        1 => (0u8..3).prop_map(Edit::Class),
        2 => (0u8..3).prop_map(Edit::Label),
        1 => prop::option::of(0u8..26).prop_map(Edit::External),
        1 => Just(Edit::Deleting),
    ]
}

fn configuration_operations() -> impl Strategy<Value = Operation> {
    prop_oneof![
        10 => (0u8..4, pool_edits()).prop_map(|(block, edit)| Operation::Pool { block, edit }),
        3 => (0u8..3, 0u8..3).prop_map(|(removal, drain_for)| Operation::Git { removal, drain_for }),
        1 => (0u8..3).prop_map(|class| Operation::Class { class }),
        1 => Just(Operation::Reorder),
        2 => prop::bool::weighted(0.3).prop_map(|forget_previous| Operation::Accept { forget_previous }),
        2 => (0u8..3, 0u8..3).prop_map(|(which, label)| Operation::LabelNamespace { which, label }),
        4 => (0u8..2, prop::option::weighted(0.6, 0u8..26)).prop_map(|(node, address)| Operation::Node { node, address }),
    ]
}

fn pool_edits() -> impl Strategy<Value = PoolEdit> {
    let pin = (0u8..4, 0u8..8, 0u8..3, 0u8..3, 0u8..5);
    prop_oneof![
        4 => prop::collection::vec((0u8..6, 0u8..4), 1..4).prop_map(PoolEdit::Ranges),
        3 => Just(PoolEdit::Remove),
        4 => Just(PoolEdit::Add),
        2 => (0u8..5).prop_map(PoolEdit::Rename),
        2 => prop::option::of(0u8..6).prop_map(PoolEdit::Exclude),
        1 => any::<bool>().prop_map(PoolEdit::AvoidBuggy),
        1 => any::<bool>().prop_map(PoolEdit::AutoAssign),
        1 => any::<bool>().prop_map(PoolEdit::Paused),
        4 => prop::option::weighted(0.7, pin).prop_map(PoolEdit::Pin),
        3 => (1u8..3).prop_map(PoolEdit::Quota),
        6 => prop::option::weighted(0.9, (0u8..12, 0u8..6)).prop_map(PoolEdit::Reserve),
    ]
}

fn operator_operations() -> impl Strategy<Value = Operation> {
    let result =
        prop_oneof![3 => Just(WriteResult::Answered), 1 => Just(WriteResult::Unanswered), 1 => Just(WriteResult::Lost)];
    prop_oneof![
        3 => (0u16..400).prop_map(|seconds| Operation::Pass { seconds }),
        2 => any::<u64>().prop_map(|order| Operation::Restart { order }),
        1 => Just(Operation::SaveLedger),
        1 => any::<u64>().prop_map(|order| Operation::Relist { order }),
        5 => (any::<u16>(), result).prop_map(|(mask, result)| Operation::Write { mask, result }),
    ]
}

/// The address with this number: four IPv4 and two IPv6 addresses per block, two outside all pools, and an invalid one.
pub(crate) fn address(number: u8) -> Address {
    match Address::from(number) {
        four @ 0..16 => four,
        beside @ 16..18 => beside + 4,
        six @ 18..26 => SIX + six - 18,
        _ => MISSPELT,
    }
}

/// The address with this number within a block.
pub(crate) fn within(block: u8, number: u8) -> Address {
    let (block, number) = (Address::from(block), Address::from(number));
    if number < 4 { 4 * block + number } else { SIX + 2 * block + (number - 4) % 2 }
}

/// The combinations of families and policy that Kubernetes allows.
pub(crate) fn families(number: u8) -> (Vec<u8>, Policy) {
    match number {
        0 => (vec![4], Policy::Single),
        1 => (vec![6], Policy::Single),
        2 => (vec![4], Policy::Prefer),
        3 => (vec![6], Policy::Prefer),
        4 => (vec![4, 6], Policy::Prefer),
        5 => (vec![6, 4], Policy::Prefer),
        6 => (vec![4, 6], Policy::Require),
        _ => (vec![6, 4], Policy::Require),
    }
}
