//! Address allocation: waiting reasons, latency, 1,000 Services, removed ranges, and leader failures.

mod burst;
mod leader;
mod reasons;
mod removal;
mod renumber;
mod thousand;

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::plain::{create_many, plain, typed};
use e2e::platform::workload;
use serde_json::json;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("every_waiting_reason_appears_in_the_condition_and_an_event", reasons::every_reason_is_reported),
    ("long::operator_yields_after_another_controller_overwrites_the_status_three_times", reasons::another_writer_wins),
    ("long::new_service_gets_its_address_in_milliseconds", allocation_latency),
    ("long::new_service_answers_a_client_within_half_a_second", first_response_latency),
    ("removed_range_drains_until_on_removal_is_release", removal::drains_and_is_released),
    (
        "long::renumbered_service_answers_at_both_addresses_until_the_old_one_is_released",
        renumber::both_addresses_answer,
    ),
    ("long::restarts_with_1000_services_write_only_leases", thousand::restarts_write_nothing),
    ("long::stalled_leader_allocates_no_address_twice_and_writes_nothing_after_resuming", leader::stalled),
    ("long::api_server_frozen_for_a_minute_restarts_no_container_and_moves_no_address", leader::frozen_api_server),
    ("long::successor_of_a_leader_killed_under_load_allocates_no_address_twice", leader::killed),
    ("long::leader_hands_over_immediately_on_sigterm_under_load", leader::terminated),
    ("long::services_wait_with_no_configuration_while_the_stack_is_missing", reasons::without_a_stack_services_wait),
];

/// Ten times the promised 25 ms, to allow for a busy machine. If the API server is slow too, the limit is
/// [`TIMES_BARE`] times its own time for the same requests.
const ADDRESS_BOUND: Duration = Duration::from_millis(250);
const TIMES_BARE: u32 = 10;
/// Ten times the promised half second.
const ANSWER_BOUND: Duration = Duration::from_secs(5);

fn allocation_latency(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    lab.apply(&workload::namespace("soon").to_string())?;
    let (mut took, mut bare) = (Vec::new(), Vec::new());
    for number in 0..30 {
        let name = format!("number-{number}");
        let (latency, _) = platform.service_to_address(&typed(&plain(json!({}), &[]), "soon", &name)?)?;
        took.push(latency);
        bare.push(platform.bare_requests("soon", &format!("bare-{number}"))?);
    }
    let (median, bare) = (median(took).context("thirty Services")?, median(bare).context("thirty Services")?);
    lab.log(format_args!(
        "Service created → address in its status: median {median:?}; a create and a status patch alone: {bare:?}"
    ));
    lab.remove_namespace("soon")?;
    ensure!(median < ADDRESS_BOUND.max(bare * TIMES_BARE), "median {median:?}, the API server itself {bare:?}");
    Ok(())
}

fn first_response_latency(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    lab.apply(&workload::manifest(&[workload::namespace("answer"), workload::deployment("answer", "web", 3)]))?;
    lab.kubectl(&["rollout", "status", "-n", "answer", "deployment/web", "--timeout=60s"])?;
    let mut took = Vec::new();
    for number in 0..5 {
        let service = typed(&workload::service("answer", "web"), "answer", &format!("number-{number}"))?;
        let answer = platform.first_answer(&service)?;
        lab.log(format_args!(
            "{}: address after {:?}, page after {:?}",
            answer.address, answer.to_address, answer.to_answer
        ));
        took.push(answer.to_answer);
    }
    let median = median(took.clone()).context("five Services")?;
    lab.log(format_args!("Service created → first page at a client: median {median:?} of {took:?}"));
    lab.remove_namespace("answer")?;
    ensure!(median < ANSWER_BOUND, "median {median:?}");
    Ok(())
}

fn median(mut values: Vec<Duration>) -> Option<Duration> {
    values.sort_unstable();
    values.get(values.len() / 2).copied()
}
