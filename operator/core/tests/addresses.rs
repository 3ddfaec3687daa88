//! Property tests that compare the allocator with a brute-force model in a simulated cluster.
//!
//! Each property runs 100 sequences of 10 to 39 random operations on four pools and up to twelve Services. The seeds
//! are fixed, so only a code change can make a test fail. `LBSTACK_SEQUENCES=2000`, as in `make test-all`, runs more, and
//! `LBSTACK_RANDOM=1` draws the seeds. A failure prints the shortest failing sequence;
//! add it to `regressions`.

mod addresses {
    pub(crate) mod cluster;
    pub(crate) mod convert;
    pub(crate) mod model;
    pub(crate) mod operation;
    pub(crate) mod plain;
    pub(crate) mod regressions;
}

use addresses::cluster::{Cluster, Violation};
use addresses::convert::{configuration, epoch, facts, ip, key, time};
use addresses::operation::{Edit, Operation, Pace, Sequence, sequences};
use addresses::plain::{Git, Name, Pool, Removal, SIX, Shown, Spec};
use addresses::regressions::regressions;
use operator_core::address::registry::ledger::PER_POOL;
use operator_core::address::{Allocation, Allocator, Ledger};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

fn config() -> ProptestConfig {
    let cases = std::env::var("LBSTACK_SEQUENCES").ok().and_then(|number| number.parse().ok());
    // The thread is named after the test, so each property gets its own sequences.
    let name = std::thread::current()
        .name()
        .map_or(0, |name| name.bytes().fold(7_u64, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into())));
    let rng_seed = if std::env::var_os("LBSTACK_RANDOM").is_some() { RngSeed::Random } else { RngSeed::Fixed(name) };
    ProptestConfig { cases: cases.unwrap_or(100), rng_seed, failure_persistence: None, ..ProptestConfig::default() }
}

fn ensure_no_violation(cluster: &Cluster, violations: &[Violation]) -> Result<(), TestCaseError> {
    let found = cluster.violations.iter().find(|(violation, _)| violations.contains(violation));
    found.map_or(Ok(()), |(_, text)| Err(TestCaseError::fail(text.clone())))
}

fn after(sequence: &Sequence, with_model: bool) -> Cluster {
    let mut cluster = Cluster::new(with_model);
    cluster.run(sequence);
    cluster
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn every_outcome_matches_the_model(sequence in sequences()) {
        ensure_no_violation(&after(&sequence, true), &[Violation::Outcome, Violation::Ledger])?;
    }

    #[test]
    fn address_has_two_holders_only_if_they_may_share_it(sequence in sequences()) {
        ensure_no_violation(&after(&sequence, false), &[Violation::TwoHolders])?;
    }

    #[test]
    fn held_address_moves_only_on_request_or_by_removal_policy(sequence in sequences()) {
        ensure_no_violation(&after(&sequence, false), &[Violation::Moved])?;
    }

    #[test]
    fn drain_and_renumber_never_leave_a_service_without_an_address(sequence in sequences()) {
        ensure_no_violation(&after(&sequence, false), &[Violation::Gap])?;
    }

    #[test]
    fn decisions_and_writes_converge(sequence in sequences()) {
        let mut cluster = after(&sequence, false);
        cluster.settle();
        ensure_no_violation(&cluster, &[Violation::NoConvergence])?;
    }

    #[test]
    fn held_address_is_never_in_the_ledger(sequence in sequences()) {
        ensure_no_violation(&after(&sequence, true), &[Violation::Ledger])?;
    }

    #[test]
    fn input_order_does_not_change_the_result(sequence in sequences(), orders: [u64; 2]) {
        let mut cluster = after(&sequence, false);
        cluster.save_ledger();
        let [mut one, mut two] = [cluster.fresh_allocator(orders[0], false), cluster.fresh_allocator(orders[1], true)];
        let now = time(cluster.wall);
        prop_assert_eq!(one.settle(now), two.settle(now));
        prop_assert_eq!(one.ledger().write(), two.ledger().write());
        prop_assert_eq!(one.holdings(), two.holdings());
    }

    #[test]
    fn restart_of_a_settled_cluster_changes_nothing(sequence in sequences(), order: u64) {
        let mut cluster = after(&sequence, false);
        cluster.settle();
        prop_assume!(cluster.terminating_services_hold_their_addresses());
        cluster.save_ledger();
        let ledger = cluster.ledger_entries();
        // The status of a terminating Service is never written, whichever Service holds the addresses in it.
        let live = cluster.objects.iter().filter(|(_, object)| !object.spec.deleting);
        let names: Vec<Name> = live.map(|(name, _)| *name).collect();
        let before: Vec<_> = names.iter().map(|name| cluster.held(*name)).collect();
        cluster.restart(order);
        cluster.decide();
        for (name, before) in names.iter().zip(before) {
            prop_assert_eq!(cluster.held(*name), before, "{:?}", name);
            let allocation = cluster.allocation(*name);
            prop_assert!(!matches!(allocation, Some(Allocation::Assign(_) | Allocation::Release(_) | Allocation::Disown)), "{allocation:?}");
        }
        prop_assert_eq!(cluster.unexpected_writes(), Vec::<String>::new());
        prop_assert_eq!(cluster.ledger_entries(), ledger);
    }

    #[test]
    fn restart_with_writes_in_flight_keeps_all_invariants(sequence in sequences(), order: u64) {
        let restart = (Operation::Restart { order }, Pace::Decided);
        let sequence: Sequence = sequence.into_iter().flat_map(|step| [step, restart.clone()]).collect();
        ensure_no_violation(&after(&sequence, false), &[Violation::TwoHolders, Violation::Moved, Violation::Gap, Violation::NoConvergence])?;
    }

    #[test]
    fn every_refusal_has_a_cause_and_ends_with_it(sequence in sequences()) {
        let mut cluster = after(&sequence, true);
        ensure_no_violation(&cluster, &[Violation::Outcome])?;
        cluster.settle();
        ensure_no_violation(&cluster, &[Violation::Outcome])?;
        cluster.make_room();
        cluster.settle();
        for (name, object) in &cluster.objects {
            let spec = &object.spec;
            let requests_no_address = spec.addresses.is_empty() && spec.external.is_none();
            let is_satisfiable = requests_no_address && spec.pool.is_none_or(|pool| cluster.has_pool(pool));
            let waits = matches!(cluster.allocation(*name), Some(Allocation::Waiting(_)));
            prop_assert!(!waits || !is_satisfiable || cluster.is_foreign(*name), "{name:?}: {:?}", cluster.allocation(*name));
        }
    }
}

#[test]
fn regression_sequences_keep_all_invariants() {
    let failing = regressions().into_iter().filter_map(|(name, sequence)| {
        let mut cluster = after(&sequence, true);
        cluster.settle();
        (!cluster.violations.is_empty()).then_some((name, cluster.violations))
    });
    assert_eq!(failing.collect::<Vec<_>>(), []);
}

#[test]
fn ledger_retains_1024_addresses_per_pool_and_drops_the_oldest_first() {
    let pools = vec![Pool::new("a", vec![(SIX, SIX + 1_999)])];
    let git = Git { class: "", removal: Removal::Drain, drain_for: 300, pools };
    let mut allocator = Allocator::default();
    allocator.configure(&configuration(1, &git));
    let names: Vec<Name> = (0..1_100).map(|number| ("blue", &*format!("s{number:04}").leak())).collect();
    let spec = Spec { families: vec![6], ..Spec::new(1) };
    let allocate = |allocator: &mut Allocator, name| {
        allocator.observe(facts(name, &spec, &Shown::default()), epoch());
        allocator.settle(time(1));
        allocator.held(&key(name)).collect::<Vec<_>>()
    };
    for (number, name) in names.iter().enumerate() {
        assert_eq!(allocate(&mut allocator, *name), [ip(SIX + u16::try_from(number).unwrap())]);
    }
    names.iter().for_each(|name| allocator.forget(&key(*name)));
    let forgotten = names.len() - PER_POOL;
    for is_restarted in [false, true] {
        if is_restarted {
            let (ledger, unread) = Ledger::read(&allocator.ledger().write());
            assert!(unread.is_empty(), "{unread:?}");
            allocator = Allocator::default();
            allocator.remember(ledger);
            allocator.configure(&configuration(1, &git));
        }
        let text = allocator.ledger().write().remove("a").unwrap_or_default();
        let ledger_entries: Vec<String> =
            text.lines().map(|line| line.split(' ').nth(1).unwrap_or_default().to_owned()).collect();
        let expected: Vec<String> = names[forgotten..].iter().map(|(space, name)| format!("{space}/{name}")).collect();
        assert_eq!(ledger_entries, expected);
    }
    let (first, last) = (names[forgotten], names[names.len() - 1]);
    assert_eq!(allocate(&mut allocator, last), [ip(SIX + 1_099)], "it gets its retained address back");
    assert_eq!(
        allocate(&mut allocator, names[0]),
        [ip(SIX)],
        "its entry was dropped, so it gets the lowest address that is not retained"
    );
    assert_eq!(allocate(&mut allocator, first), [ip(SIX + 76)], "the oldest entry is still in the ledger");
}

#[test]
fn new_service_does_not_share_an_address_with_a_conflicting_terminating_service() {
    let shares = vec![Edit::Key(1)];
    let (holder, leaving, late) = (0, 3, 4);
    let create = |service| Operation::Create { service, age: 0, edits: shares.clone() };
    let edit = |edit| Operation::Edit { service: leaving, edit };
    let both = [create(holder), create(leaving), edit(Edit::Deleting), edit(Edit::Key(0)), create(late)];
    let sequence: Sequence = both.into_iter().map(|operation| (operation, Pace::Settled)).collect();
    let cluster = after(&sequence, true);
    assert_eq!(cluster.violations, []);
    let shown = |name: Name| cluster.objects[&name].shown.addresses.clone();
    assert_eq!(shown(("blue", "s0")), shown(("blue", "s1")), "a terminating Service keeps the address in its status");
    assert_ne!(shown(("green", "s1")), shown(("blue", "s1")), "they have a port in common");
}
