//! The stack and its operator, delivered by commits to a real cluster. `allocation.rs` covers allocation, and
//! `layer2.rs` covers layer 2.
//!
//! Each area is a file in `tests/stack/` with a table of its tests. Each test leaves the stack as [`installed`]
//! creates it.

use e2e::platform::installed::installed;

#[path = "shared/accounts.rs"]
mod accounts;
#[path = "stack/drift.rs"]
mod drift;
#[path = "stack/faults.rs"]
mod faults;
#[path = "stack/first_commit.rs"]
mod first_commit;
#[path = "stack/install.rs"]
mod install;
#[path = "stack/interruptions.rs"]
mod interruptions;
#[path = "stack/lifecycle.rs"]
mod lifecycle;
#[path = "stack/neighbors.rs"]
mod neighbors;
#[path = "stack/readiness.rs"]
mod readiness;
#[path = "stack/stackless.rs"]
mod stackless;
#[path = "stack/user_setups.rs"]
mod user_setups;

fn main() {
    let areas = [
        // These need a cluster without lbstack.
        ("stackless", stackless::TESTS),
        ("first_commit", first_commit::CONTROL),
        ("install", install::TESTS),
        ("first_commit", first_commit::TESTS),
        ("user_setups", user_setups::TESTS),
        ("readiness", readiness::TESTS),
        ("faults", faults::TESTS),
        ("neighbors", neighbors::TESTS),
        ("drift", drift::TESTS),
        ("interruptions", interruptions::TESTS),
        ("lifecycle", lifecycle::TESTS),
        ("accounts", accounts::TESTS),
    ];
    e2e::harness::main(&areas, &e2e::lab::LabOptions::default());
}
