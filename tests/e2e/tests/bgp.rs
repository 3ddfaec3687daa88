//! BGP and BFD against real routers, verified in the routers' own tables.
//!
//! An area is a file in `tests/bgp/` with a table of its tests. Each test starts its own routers and replaces the
//! stack's spec; [`cluster::Cluster::prepare`] removes what the test before it left.

use e2e::lab::LabOptions;

#[path = "bgp/attributes.rs"]
mod attributes;
#[path = "bgp/bfd.rs"]
mod bfd;
#[path = "bgp/busy.rs"]
mod busy;
#[path = "bgp/changes.rs"]
mod changes;
#[path = "bgp/cluster.rs"]
mod cluster;
#[path = "bgp/dead_pods.rs"]
mod dead_pods;
#[path = "bgp/examples.rs"]
mod examples;
#[path = "bgp/failures.rs"]
mod failures;
#[path = "bgp/last_route.rs"]
mod last_route;
#[path = "bgp/outbid.rs"]
mod outbid;
#[path = "bgp/passwords.rs"]
mod passwords;
#[path = "bgp/readiness.rs"]
mod readiness;
#[path = "bgp/sessions.rs"]
mod sessions;
#[path = "bgp/shell.rs"]
mod shell;
#[path = "bgp/shutdown_and_boot.rs"]
mod shutdown_and_boot;
#[path = "bgp/ui.rs"]
mod ui;

fn main() {
    // The examples come first: their routers know five nodes, and the lab never gives out a node's address twice.
    let areas = [
        ("examples", examples::TESTS),
        ("attributes", attributes::TESTS),
        ("sessions", sessions::TESTS),
        ("bfd", bfd::TESTS),
        ("passwords", passwords::TESTS),
        ("readiness", readiness::TESTS),
        ("changes", changes::TESTS),
        ("failures", failures::TESTS),
        ("last_route", last_route::TESTS),
        ("shutdown_and_boot", shutdown_and_boot::TESTS),
        ("shell", shell::TESTS),
        ("outbid", outbid::TESTS),
        ("dead_pods", dead_pods::TESTS),
        ("ui", ui::TESTS),
        ("busy", busy::TESTS),
    ];
    e2e::harness::main(&areas, &LabOptions { tool_sets: e2e::network::router::TOOLS, ..LabOptions::default() });
}
