//! `spec.apiServer`, in a lab with API servers on three of its nodes.

use e2e::lab::LabOptions;

#[path = "api_server/servers.rs"]
mod servers;

fn main() {
    let areas = [("servers", servers::TESTS)];
    e2e::harness::main(&areas, &LabOptions { tool_sets: e2e::router::TOOLS, ..LabOptions::with_api_servers() });
}
