//! `spec.apiServer` and failures of the control plane, in a lab that runs it on three of its nodes.

use e2e::harness::Suite;
use e2e::lab::LabOptions;

mod bgp;
mod layer2;
mod node_rules;
mod servers;

pub(crate) const SUITE: Suite = Suite {
    name: "api_server",
    areas: &[
        ("servers", servers::TESTS),
        ("layer2", layer2::TESTS),
        ("bgp", bgp::TESTS),
        ("node_rules", node_rules::TESTS),
    ],
    lab: || LabOptions { tool_sets: e2e::network::router::TOOLS, ..LabOptions::with_api_servers() },
};
