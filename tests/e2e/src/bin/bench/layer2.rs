//! `bench layer2`: outages that a client sees when nodes and speakers fail, and ARP and NDP reply latency.
//!
//! Its figures are added to the simulation's in `target/bench/layer2.json`. Samples go to `layer2.live.samples.json`.
//! The baselines alternate with lbstack in the same lab: Debian's keepalived for node failures, and the kernel for
//! replies.
//!
//! Times come from a client that opens a new connection every 10 ms, or from kernel timestamps of frames. An unmeasured
//! figure is absent, never 0.

mod answers;
mod cut_off;
mod faults;
mod keepalived;
mod load;
mod moves;
mod planned;
mod power;
mod target;

pub(crate) use planned::count;

use super::Part;
use super::targets::Bound::{self, AtMost};

/// Ordered from least to most disruptive.
pub(crate) const PARTS: &[Part] = &[
    Part { name: "rest", what: "idle speakers", measure: planned::when_idle },
    Part {
        name: "answers",
        what: "reply latency under other traffic, paired with the kernel's",
        measure: answers::beside_other_traffic,
    },
    Part { name: "rollouts", what: "speakers rolled out in place", measure: planned::rollouts },
    Part { name: "drains", what: "the owner is drained", measure: planned::drains },
    Part { name: "moves", what: "repeated drains while a client requests the address", measure: moves::back_and_forth },
    Part {
        name: "faults",
        what: "faults on a running owner: link down, partition, one-way loss, stopped speaker",
        measure: faults::on_running_nodes,
    },
    Part {
        name: "cut-off",
        what: "one node cannot reach the API server while Services are created",
        measure: cut_off::one_of_three,
    },
    Part { name: "crashes", what: "the owner's speaker is killed while its node runs", measure: planned::crashes },
    Part { name: "power-cuts", what: "the owner loses power, paired with keepalived", measure: power::cuts },
    Part { name: "two-deaths", what: "two of three nodes lose their power at once", measure: power::two_at_once },
    Part { name: "load", what: "many users, and nodes that die one by one", measure: load::while_nodes_die },
];

/// Each row has a figure, its target and MetalLB's result.
pub(crate) const TARGETS: &[(&str, Bound, &str)] = &[
    ("failover_node_ms_median", AtMost(450.0), "5,600"),
    ("failover_node_ms_max", AtMost(1_000.0), "7,100"),
    ("failover_node_ipv6_ms_median", AtMost(450.0), ""),
    ("failover_node_ipv6_ms_max", AtMost(1_000.0), ""),
    ("failover_two_of_three_ms_max", AtMost(1_000.0), "5,900 to 14,000"),
    ("failover_vs_keepalived_ratio", AtMost(1.5), "18"),
    ("load_failed_after_failover", AtMost(0.0), ""),
    ("crash_silence_ms_median", AtMost(450.0), "5,300"),
    ("link_down_ms_median", AtMost(450.0), ""),
    ("segment_dropped_ms_median", AtMost(450.0), ""),
    ("one_way_loss_ms_max", AtMost(1_000.0), "as long as it lasts"),
    ("speaker_stopped_ms_median", AtMost(450.0), "3,000"),
    ("cut_off_new_addresses_answered_s", AtMost(360.0), ""),
    ("drain_refused_connections", AtMost(0.0), "1"),
    ("drain_reset_inflight", AtMost(1.0), "17 to 24"),
    ("moves_client_led_back", AtMost(0.0), ""),
    ("moves_failed_otherwise", AtMost(0.0), ""),
    ("moves_reset_inflight_max", AtMost(1.0), ""),
    ("rollout_failed_requests", AtMost(0.0), ""),
    ("arp_lost", AtMost(0.0), ""),
    ("arp_p50_vs_kernel_ratio", AtMost(3.0), ""),
    ("arp_p99_us", AtMost(250.0), ""),
    ("ndp_lost", AtMost(0.0), ""),
    ("ndp_p50_vs_kernel_ratio", AtMost(3.0), ""),
    ("ndp_p99_us", AtMost(250.0), ""),
    ("speaker_idle_cpu_percent", AtMost(1.0), ""),
];
