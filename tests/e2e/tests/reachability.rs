//! The condition `lbstack.dev/Reachable`, and what the commands say about a Service that does not answer.

use e2e::harness::Suite;
use e2e::lab::LabOptions;

mod cluster;
mod healthy;
mod nodes;
mod services;

pub(crate) const SUITE: Suite = Suite {
    name: "reachability",
    areas: &[("healthy", healthy::TESTS), ("nodes", nodes::TESTS), ("services", services::TESTS)],
    lab: || LabOptions { tool_sets: e2e::network::router::TOOLS, ..LabOptions::default() },
};
