//! `spec.nodeRules`, judged by what clients see. The suite `api_server` has the cold start.

use e2e::harness::Suite;
use e2e::lab::LabOptions;

mod addresses;
pub(crate) mod cluster;
mod connections;
pub(crate) mod costs;
mod hangs;
mod lifecycle;
mod packets;
mod return_path;

pub(crate) const SUITE: Suite = Suite {
    name: "node_rules",
    areas: &[
        ("addresses", addresses::TESTS),
        ("connections", connections::TESTS),
        ("hangs", hangs::TESTS),
        ("return_path", return_path::TESTS),
        ("lifecycle", lifecycle::TESTS),
    ],
    lab: || LabOptions { tool_sets: e2e::network::router::TOOLS, has_node_rules: true, ..LabOptions::default() },
};
