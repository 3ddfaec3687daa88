//! Allocation in a real cluster: schema validation, the addresses that Services get, and their conditions.
//! `reconfiguration.rs` covers configuration changes.

use e2e::harness::Suite;

mod bad_objects;
mod convert;
mod install;
mod platform;
mod schema;
mod serving;

pub(crate) const SUITE: Suite = Suite {
    name: "allocation",
    areas: &[
        ("install", install::TESTS),
        ("schema", schema::TESTS),
        ("serving", serving::TESTS),
        ("bad_objects", bad_objects::TESTS),
        ("platform", platform::TESTS),
        ("convert", convert::TESTS),
    ],
    lab: e2e::lab::LabOptions::default,
};
