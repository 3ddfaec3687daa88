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
    cluster.start();
    let [first, second] =
        [100..200, 200..300].map(|commits| allocation_counter::measure(|| apply(&mut cluster, commits)));
    println!("the heap has grown by {} bytes, and then by {}", first.bytes_current, second.bytes_current);
    // The limit is ten bytes for each commit.
    assert!(cluster.number() >= 200 && second.bytes_current < 1_000);
}
