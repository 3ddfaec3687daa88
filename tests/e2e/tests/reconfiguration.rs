//! Configuration changes in a real cluster: which addresses Services get, keep and lose. `allocation.rs` covers the
//! first allocation.

use e2e::harness::{Suite, Test};
use e2e::lab::LabOptions;

mod approval;
mod killed;
mod planned;
mod recreate;
mod rolling;
mod sharing;
mod unreadable;
mod user_inputs;

const TESTS: &[(&str, Test)] = &[
    (
        "services_with_one_key_share_an_address_and_a_conflicting_edit_moves_the_edited_one @shared",
        sharing::shared_and_separated,
    ),
    ("recreated_service_gets_its_address_back @shared", recreate::address_returns),
    ("long::deleted_ledger_returns_and_merges_a_late_backup @shared", recreate::late_restore),
    ("long::service_with_invalid_utf8_blocks_no_other_service", unreadable::blocks_no_other_service),
    ("every_kind_of_commit_does_what_plan_predicted @shared", planned::as_planned),
    ("guarded_change_is_held_until_a_commit_approves_it @shared", approval::held_until_approved),
    ("long::random_changes_with_leader_kills_end_in_the_state_of_the_model", killed::matches_the_model),
];

pub(crate) const SUITE: Suite = Suite {
    name: "reconfiguration",
    areas: &[("user_inputs", user_inputs::TESTS), ("changes", TESTS), ("rolling", rolling::TESTS)],
    lab: || LabOptions { tool_sets: e2e::network::router::TOOLS, ..LabOptions::default() },
};
