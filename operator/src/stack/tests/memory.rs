//! Counts the heap of the stack's controller over many commits.

use std::ops::Range;

use tokio::runtime::Builder;

use super::cluster::set_spec;
use super::*;

/// Each commit replaces a pool by one with a new name.
async fn apply(api: &Api, commits: Range<u32>) {
    for commit in commits {
        let pool = json!({"name": format!("pool-{commit}"), "addresses": [format!("10.0.{}.0/24", commit - 100)]});
        set_spec(api, json!({"pools": [pool]}));
        settle(api).await;
        assert!(is_ready(api), "{:?}", api.get(STACK));
        api.forget_history();
    }
}

#[test]
#[ignore = "slow; `make test-long` runs it"]
fn memory_levels_off_over_200_commits() {
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    let api = with_stack();
    let operator = runtime.block_on(Operator::start(&api));
    let [first, second] =
        [100..200, 200..300].map(|commits| allocation_counter::measure(|| runtime.block_on(apply(&api, commits))));
    println!("the heap has grown by {} bytes, and then by {}", first.bytes_current, second.bytes_current);
    // The limit is ten bytes for each commit.
    assert!(operator.number() >= 200 && second.bytes_current < 1_000);
}
