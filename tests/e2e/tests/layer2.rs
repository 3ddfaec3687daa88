//! Layer 2 in a real cluster: tests the speakers' behavior on the wire. `allocation.rs` covers allocation, and
//! `stack.rs` covers the stack.

use e2e::harness::Suite;

mod conflicts;
mod dead_pods;
mod failover;
mod families;
mod interfaces;
mod kube_proxy_fields;
mod membership;
mod neighbors;
mod outages;
mod policy;
mod preflight;
mod returns;
mod several_addresses;
mod speakers;
mod status;
mod telemetry;
mod withheld;

pub(crate) const SUITE: Suite = Suite {
    name: "layer2",
    areas: &[
        ("failover @timed", failover::TESTS),
        ("families", families::TESTS),
        ("several_addresses", several_addresses::TESTS),
        ("membership", membership::TESTS),
        ("speakers", speakers::TESTS),
        ("returns", returns::TESTS),
        ("status", status::TESTS),
        ("conflicts", conflicts::TESTS),
        ("neighbors", neighbors::TESTS),
        ("telemetry", telemetry::TESTS),
        ("withheld", withheld::TESTS),
        ("kube_proxy_fields", kube_proxy_fields::TESTS),
        ("outages", outages::TESTS),
        ("interfaces", interfaces::TESTS),
        ("dead_pods", dead_pods::TESTS),
        ("policy", policy::TESTS),
    ],
    lab: e2e::lab::LabOptions::default,
};
