//! Configuration changes in a real cluster: which addresses Services get, keep and lose. `allocation.rs` covers the
//! first allocation.
//!
//! Each file in `tests/reconfiguration/` covers one kind of change. Each test leaves the stack as [`installed`] creates
//! it.

use e2e::harness::Test;
use e2e::lab::LabOptions;
use e2e::platform::installed::installed;

#[path = "shared/accounts.rs"]
mod accounts;
#[path = "reconfiguration/approval.rs"]
mod approval;
#[path = "reconfiguration/draining.rs"]
mod draining;
#[path = "reconfiguration/dual_stack.rs"]
mod dual_stack;
#[path = "reconfiguration/killed.rs"]
mod killed;
#[path = "reconfiguration/planned.rs"]
mod planned;
#[path = "reconfiguration/recreate.rs"]
mod recreate;
#[path = "reconfiguration/requests.rs"]
mod requests;
#[path = "reconfiguration/rolling.rs"]
mod rolling;
#[path = "reconfiguration/sharing.rs"]
mod sharing;
#[path = "reconfiguration/unreadable.rs"]
mod unreadable;
#[path = "reconfiguration/user_inputs.rs"]
mod user_inputs;

const TESTS: &[(&str, Test)] = &[
    (
        "services_with_one_key_share_an_address_and_a_conflicting_edit_moves_the_edited_one",
        sharing::shared_and_separated,
    ),
    ("recreated_service_gets_its_address_back", recreate::address_returns),
    ("namespace_gets_no_more_addresses_than_its_quota", requests::quota),
    ("conflicting_annotations_are_reported_and_the_lbstack_prefix_wins", requests::disagreement),
    ("service_with_invalid_utf8_blocks_no_other_service", unreadable::blocks_no_other_service),
    ("addresses_follow_ip_families_order_and_a_second_family_does_not_move_the_first", dual_stack::ordered_and_changed),
    ("holders_of_a_removed_range_are_counted_and_the_stack_stays_ready", draining::counted),
    ("every_kind_of_commit_does_what_plan_predicted", planned::as_planned),
    ("long::guarded_change_is_held_until_a_commit_approves_it", approval::held_until_approved),
    ("long::random_changes_with_leader_kills_end_in_the_state_of_the_model", killed::matches_the_model),
];

fn main() {
    let areas = [
        ("user_inputs", user_inputs::TESTS),
        ("changes", TESTS),
        ("rolling", rolling::TESTS),
        ("accounts", accounts::TESTS),
    ];
    e2e::harness::main(&areas, &LabOptions { tool_sets: e2e::network::router::TOOLS, ..LabOptions::default() });
}
