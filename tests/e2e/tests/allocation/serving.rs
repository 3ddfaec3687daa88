//! Address allocation: waiting reasons, 1,000 Services, removed ranges, and leader failures.

mod burst;
mod leader;
mod reasons;
mod removal;
mod renumber;
mod thousand;

use anyhow::{Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::plain::{create_many, plain, typed};
use e2e::platform::workload;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("every_waiting_reason_appears_in_the_condition_and_an_event @shared", reasons::every_reason_is_reported),
    ("long::each_new_service_answers_a_client @shared", new_services_answer),
    ("removed_range_drains_until_on_removal_is_release @shared", removal::drains_and_is_released),
    (
        "long::renumbered_service_answers_at_both_addresses_until_the_old_one_is_released",
        renumber::both_addresses_answer,
    ),
    ("long::restarts_with_1000_services_write_only_leases", thousand::restarts_write_nothing),
    ("long::stalled_leader_allocates_no_address_twice_and_writes_nothing_after_resuming", leader::stalled),
    ("long::api_server_frozen_for_a_minute_restarts_no_container_and_moves_no_address", leader::frozen_api_server),
    ("long::successor_of_a_leader_killed_under_load_allocates_no_address_twice", leader::killed),
    ("long::leader_hands_over_immediately_on_sigterm_under_load @alone", leader::terminated),
];

/// The benchmark `latency` measures how long this takes.
fn new_services_answer(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    lab.apply(&workload::manifest(&[workload::namespace("answer"), workload::deployment("answer", "web", 3)]))?;
    lab.kubectl(&["rollout", "status", "-n", "answer", "deployment/web", "--timeout=60s"])?;
    for number in 0..5 {
        let service = typed(&workload::service("answer", "web"), "answer", &format!("number-{number}"))?;
        let address = platform.first_answer(&service)?.address.to_string();
        ensure!(address == format!("192.168.33.20{number}"), "Service {number} got {address}");
    }
    Ok(())
}
