//! `bench failover`: what a node's power cut costs, with a switch of `spec.fastFailover` on and with it off.
//!
//! The figures go to `target/bench/failover.json`, and a run of some parts keeps the figures of the others. Each is a
//! median, and the figure with the suffix `_off` is that of the same run without the switch.

mod routes;

use crate::asked::Part;
use crate::bars::Bar::{self, AtMost};

pub(crate) const PARTS: &[Part] =
    &[Part { name: "routes", what: "a node loses its power, and FRR has no BFD", measure: routes::power_cuts }];

/// Figure, target, and MetalLB's figure where it is known.
pub(crate) const BARS: &[(&str, Bar, &str)] = &[("no_bfd_failover_ms", AtMost(1_000.0), "")];
