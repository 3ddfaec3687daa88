//! `bench addresses`: the cost of allocation in a real cluster.

mod create;
mod leader;

use e2e::lab::LabOptions;

use crate::options::{Area, Part};

pub(crate) const AREA: Area =
    Area { name: "addresses", parts: PARTS, lab: || LabOptions::default().with_default_timing(), tools: &[] };

const PARTS: &[Part] = &[
    Part { name: "create", what: "1,000 Services created at full speed", measure: create::at_full_speed },
    Part { name: "leader", what: "the leader gets SIGKILL, and SIGTERM", measure: leader::repetitions },
];

/// Concurrent requests, both with lbstack and in the baseline. Equals the operator's concurrency.
pub(crate) const CONCURRENCY: usize = 32;
