//! `bench failover`: what a node's power cut costs, with a switch of `spec.fastFailover` on and with it off.
//!
//! The figures go to `target/bench/failover.json`, and a run of some parts keeps the figures of the others. Each is a
//! median, and the figure with the suffix `_off` is that of the same run without the switch.

mod pods;
mod routes;

use crate::options::Part;
use crate::targets::Bound::{self, AtMost};

pub(crate) const PARTS: &[Part] = &[
    Part { name: "pods", what: "a node with one of three pods loses its power", measure: pods::power_cuts },
    Part { name: "routes", what: "a node loses its power, and FRR has no BFD", measure: routes::power_cuts },
];

/// Figure, target, and MetalLB's figure where it is known.
pub(crate) const TARGETS: &[(&str, Bound, &str)] = &[
    ("dead_pod_failed_connections", AtMost(70.0), ""),
    ("dead_pod_marked_ms", AtMost(1_000.0), ""),
    ("no_bfd_failover_ms", AtMost(1_000.0), ""),
];
