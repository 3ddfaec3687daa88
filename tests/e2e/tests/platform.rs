//! The stack and its operator, delivered by commits to a real cluster. `services.rs` covers allocation, and `wire.rs`
//! covers layer 2.
//!
//! Each area is a file in `tests/platform/` with a table of its tests. Each test leaves the stack as [`installed`]
//! creates it.

use e2e::platform::installed::installed;

#[path = "shared/accounts.rs"]
mod accounts;
#[path = "platform/drift.rs"]
mod drift;
#[path = "platform/faults.rs"]
mod faults;
#[path = "platform/first_commit.rs"]
mod first_commit;
#[path = "platform/install.rs"]
mod install;
#[path = "platform/interruptions.rs"]
mod interruptions;
#[path = "platform/lifecycle.rs"]
mod lifecycle;
#[path = "platform/neighbors.rs"]
mod neighbors;
#[path = "platform/readiness.rs"]
mod readiness;
#[path = "platform/stackless.rs"]
mod stackless;
#[path = "platform/user_setups.rs"]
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
