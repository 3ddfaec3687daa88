//! Counts the heap of the operator over many commits.

use std::ops::Range;

use super::*;

/// Each commit replaces a pool by one with a new name.
fn apply(cluster: &mut Cluster, commits: Range<u32>) {
    for commit in commits {
        let pool = json!({"name": format!("pool-{commit}"), "addresses": [format!("10.0.{}.0/24", commit - 100)]});
        cluster.set_spec(json!({"pools": [pool]}));
        cluster.settle();
        assert!(cluster.is_ready(), "{:?}", cluster.get(STACK));
        cluster.forget_history();
    }
}

#[test]
#[ignore = "slow; `make test-long` runs it"]
fn memory_levels_off_over_200_commits() {
    let mut cluster = Cluster::with_stack();
    // The history gains an entry for each commit until its budget of about 800 is full, so it stays unread here.
    cluster.inject("get ConfigMap/lbstack-history", Fault::Hang);
    cluster.start();
    let [first, second] =
        [100..200, 200..300].map(|commits| allocation_counter::measure(|| apply(&mut cluster, commits)));
    println!("the heap has grown by {} bytes, and then by {}", first.bytes_current, second.bytes_current);
    // The limit is ten bytes for each commit.
    assert!(cluster.number() >= 200 && second.bytes_current < 1_000);
}

#[test]
fn reports_during_a_slow_reconcile_do_not_pile_up_and_none_is_lost() {
    let mut cluster = Cluster::with_stack();
    cluster.put_node("other", &[]);
    cluster.serve(&["node", "other"]);
    cluster.start();
    cluster.settle();
    cluster.inject("status LoadBalancerStack", Fault::Hang);
    cluster.edit(STACK, |stack| stack["spec"]["pools"][0]["addresses"] = json!(["192.0.2.0/27"]));
    cluster.run(secs(2));
    assert_eq!((cluster.hanging().len(), cluster.number()), (1, 2));

    cluster.report("other", json!({"configuration": 2}));
    cluster.forget_history();
    let heap = allocation_counter::measure(|| {
        for round in 0..1_000 {
            cluster.report("node", json!({"configuration": 1 + round % 2}));
            cluster.put_node("node", &[&format!("198.51.100.{}", round % 2)]);
            cluster.forget_history();
        }
    });
    assert!(heap.bytes_current < 20_000, "{heap:?}");
    cluster.heal();
    cluster.run(secs(3));
    assert!(cluster.is_ready() && cluster.is("Reconciling") == "absent", "{}", cluster.get(STACK)["status"]);
}
