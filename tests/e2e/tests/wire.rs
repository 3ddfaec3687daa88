//! Layer 2 in a real cluster: tests the speakers' behavior on the wire. `services.rs` covers allocation, and
//! `platform.rs` covers the stack.
//!
//! Each area is a file in `tests/wire/` with a table of its tests. Each test leaves the stack as [`installed`] creates
//! it.

use e2e::platform::installed::installed;

#[path = "shared/accounts.rs"]
mod accounts;
#[path = "wire/conflicts.rs"]
mod conflicts;
#[path = "wire/dead_pods.rs"]
mod dead_pods;
#[path = "wire/failover.rs"]
mod failover;
#[path = "wire/families.rs"]
mod families;
#[path = "wire/interfaces.rs"]
mod interfaces;
#[path = "wire/kube_proxy_fields.rs"]
mod kube_proxy_fields;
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
#[path = "wire/telemetry.rs"]
mod telemetry;
#[path = "wire/withheld.rs"]
mod withheld;

fn main() {
    let areas = [
        ("failover", failover::TESTS),
        ("families", families::TESTS),
        ("membership", membership::TESTS),
        ("speakers", speakers::TESTS),
        ("conflicts", conflicts::TESTS),
        ("neighbors", neighbors::TESTS),
        ("telemetry", telemetry::TESTS),
        ("withheld", withheld::TESTS),
        ("kube_proxy_fields", kube_proxy_fields::TESTS),
        ("outages", outages::TESTS),
        ("interfaces", interfaces::TESTS),
        ("dead_pods", dead_pods::TESTS),
        ("accounts", accounts::TESTS),
        // Runs after `accounts`, because it provokes denied requests.
        ("policy", policy::TESTS),
    ];
    e2e::harness::main(&areas, &e2e::lab::LabOptions::default());
}
