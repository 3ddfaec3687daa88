//! Tests of the lab itself: a real cluster of three nodes with its network and a client.

use e2e::harness::Suite;

mod builds;
mod instruments;
mod machinery;
mod sharing;

pub(crate) const SUITE: Suite = Suite {
    name: "lab",
    areas: &[
        ("machinery", machinery::TESTS),
        ("instruments", instruments::TESTS),
        ("builds", builds::TESTS),
        ("sharing", sharing::TESTS),
    ],
    lab: e2e::lab::LabOptions::default,
};
