//! Every documented way to install lbstack, with the real programs and the files that users copy.

use e2e::harness::Suite;
use e2e::lab::LabOptions;

mod cluster;
mod connection;
mod flux;
mod from_git;
mod helm;
mod helm_release;
mod layouts;
mod manifests_to_chart;
pub(crate) mod manual;
mod metallb;
mod mistake;
pub(crate) mod monitoring;
mod profile;
mod quick_start;
mod recovery;
mod release;
mod team;
mod terraform;

pub(crate) const SUITE: Suite = Suite {
    name: "install",
    areas: &[
        ("connection", connection::TESTS),
        ("quick_start", quick_start::TESTS),
        ("release", release::TESTS),
        ("helm_release", helm_release::TESTS),
        ("profile", profile::TESTS),
        ("mistake", mistake::TESTS),
        ("recovery", recovery::TESTS),
        ("team", team::TESTS),
        ("terraform", terraform::TESTS),
        ("flux", flux::TESTS),
        ("helm", helm::TESTS),
        ("layouts", layouts::TESTS),
        ("manifests_to_chart", manifests_to_chart::TESTS),
        ("metallb", metallb::TESTS),
        ("from_git", from_git::TESTS),
    ],
    lab: || LabOptions { tool_sets: &["installers", "routers"], ..LabOptions::default() },
};
