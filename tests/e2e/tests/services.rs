//! Allocation in a real cluster: schema validation, the addresses that Services get, and their conditions. `changes.rs`
//! covers configuration changes.
//!
//! Each area is a file in `tests/services/` with a table of its tests. Each test leaves the stack as [`installed`]
//! creates it.

use e2e::platform::installed::installed;

#[path = "shared/accounts.rs"]
mod accounts;
#[path = "services/bad_objects.rs"]
mod bad_objects;
#[path = "services/convert.rs"]
mod convert;
#[path = "services/install.rs"]
mod install;
#[path = "services/schema.rs"]
mod schema;
#[path = "services/serving.rs"]
mod serving;

fn main() {
    let areas = [
        // These need a cluster without lbstack.
        ("install", install::TESTS),
        ("schema", schema::TESTS),
        ("serving", serving::TESTS),
        ("bad_objects", bad_objects::TESTS),
        ("convert", convert::TESTS),
        ("accounts", accounts::TESTS),
    ];
    e2e::harness::main(&areas, &e2e::lab::LabOptions::default());
}
