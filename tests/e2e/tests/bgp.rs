//! BGP and BFD against real routers, verified in the routers' own tables.

use e2e::harness::Suite;
use e2e::lab::LabOptions;

mod attributes;
mod bfd;
mod busy;
mod changes;
pub(crate) mod cluster;
mod conflicts;
mod examples;
mod failures;
mod history;
mod hold_time;
mod last_route;
mod outbid;
mod passwords;
mod readiness;
mod rollout;
mod sessions;
mod shell;
mod shutdown_and_boot;
mod ui;

pub(crate) const SUITE: Suite = Suite {
    name: "bgp",
    areas: &[
        ("examples", examples::TESTS),
        ("attributes", attributes::TESTS),
        ("sessions", sessions::TESTS),
        ("hold_time", hold_time::TESTS),
        ("bfd", bfd::TESTS),
        ("passwords", passwords::TESTS),
        ("readiness", readiness::TESTS),
        ("conflicts", conflicts::TESTS),
        ("rollout", rollout::TESTS),
        ("changes", changes::TESTS),
        ("failures", failures::TESTS),
        ("last_route", last_route::TESTS),
        ("shutdown_and_boot", shutdown_and_boot::TESTS),
        ("shell", shell::TESTS),
        ("outbid", outbid::TESTS),
        ("history", history::TESTS),
        ("ui", ui::TESTS),
        ("busy", busy::TESTS),
    ],
    lab: || LabOptions { tool_sets: e2e::network::router::TOOLS, ..LabOptions::default() },
};
