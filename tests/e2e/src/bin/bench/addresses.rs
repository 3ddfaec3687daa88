//! `bench addresses`, the second part of `make bench AREA=addresses`: the cost of allocation in a real cluster.
//!
//! Its figures are added to the allocator's in `target/bench/addresses.json`. Samples go to
//! `addresses.live.samples.json`. Comparisons with the bare API server run in alternating pairs, and the figure is the
//! median ratio of the pairs.

mod create;
mod leader;
mod live;
mod memory;

use super::Part;
use super::targets::Bound;

/// `memory` runs last, because its 10,000 Services stay until the lab ends.
pub(crate) const PARTS: &[Part] = &[
    Part {
        name: "create",
        what: "1,000 Services created at full speed; restart with all of them",
        measure: create::at_full_speed,
    },
    Part {
        name: "live-1k",
        what: "1,000 Services wait for a paused pool that is unpaused",
        measure: live::one_thousand,
    },
    Part {
        name: "live-5k",
        what: "5,000 Services wait for a paused pool that is unpaused",
        measure: live::five_thousand,
    },
    Part { name: "leader", what: "the leader gets SIGKILL, and SIGTERM", measure: leader::repetitions },
    Part { name: "memory", what: "memory with 10,000 Services", measure: memory::ten_thousand },
];

/// Concurrent requests, both with lbstack and in the baseline. Equals the operator's concurrency.
const CONCURRENCY: usize = 32;

/// Each row has a figure, its target and MetalLB's result.
pub(crate) const TARGETS: &[(&str, Bound, &str)] = &[
    ("live_1k_vs_bare_patch_ratio", Bound::AtLeast(0.8), ""),
    ("live_5k_vs_bare_patch_ratio", Bound::AtLeast(0.8), ""),
    ("live_5k_leaders_lost", Bound::AtMost(0.0), "no leader election"),
    ("create_1k_vs_floor_ratio", Bound::AtMost(1.5), "6.4"),
    ("writes_per_service", Bound::AtMost(2.0), "10 with three nodes, growing with nodes"),
    ("restart_1k_writes", Bound::AtMost(0.0), "4,873"),
    ("next_allocation_after_leader_kill_s", Bound::AtMost(20.0), "no leader election"),
    ("next_allocation_after_leader_sigterm_s", Bound::AtMost(2.0), "no leader election"),
    ("operator_rss_10k_mib", Bound::AtMost(120.0), "123 at 5,000"),
];
