//! lbstack itself in a real cluster: what speakers do on the wire. What Services get is in `services.rs`, what the stack does in
//! `platform.rs`.
//!
//! An area is a file in `tests/wire/`; it ends in a table of its tests. Each test leaves the stack as [`installed`] makes it.

use e2e::platform::installed::installed;

#[path = "shared/accounts.rs"]
mod accounts;
#[path = "wire/dead_pods.rs"]
mod dead_pods;
#[path = "wire/failover.rs"]
mod failover;
#[path = "wire/families.rs"]
mod families;
#[path = "wire/interfaces.rs"]
mod interfaces;
#[path = "wire/membership.rs"]
mod membership;
#[path = "wire/neighbors.rs"]
mod neighbors;
#[path = "wire/outages.rs"]
mod outages;
#[path = "wire/policy.rs"]
mod policy;
#[path = "wire/preflight.rs"]
mod preflight;
#[path = "wire/speakers.rs"]
mod speakers;
#[path = "wire/strangers.rs"]
mod strangers;
#[path = "wire/telemetry.rs"]
mod telemetry;
#[path = "wire/unusual.rs"]
mod unusual;
#[path = "wire/withheld.rs"]
mod withheld;

fn main() {
    let areas = [
        ("failover", failover::TESTS),
        ("families", families::TESTS),
        ("membership", membership::TESTS),
        ("speakers", speakers::TESTS),
        ("strangers", strangers::TESTS),
        ("neighbors", neighbors::TESTS),
        ("telemetry", telemetry::TESTS),
        ("withheld", withheld::TESTS),
        ("unusual", unusual::TESTS),
        ("outages", outages::TESTS),
        ("interfaces", interfaces::TESTS),
        ("dead_pods", dead_pods::TESTS),
        ("accounts", accounts::TESTS),
        // It is refused on purpose.
        ("policy", policy::TESTS),
    ];
    e2e::harness::main(&areas, &e2e::lab::LabOptions::default());
}
