//! lbstack itself in a real cluster: what Services get, keep and lose when something changes. What they get at first is in `services.rs`.
//!
//! Each file in `tests/changes/` is one kind of change. Each test leaves the stack as [`installed`] makes it.

use e2e::harness::Test;
use e2e::lab::LabOptions;
use e2e::platform::installed::installed;

#[path = "shared/accounts.rs"]
mod accounts;
#[path = "changes/approval.rs"]
mod approval;
#[path = "changes/draining.rs"]
mod draining;
#[path = "changes/dual_stack.rs"]
mod dual_stack;
#[path = "changes/field.rs"]
mod field;
#[path = "changes/killed.rs"]
mod killed;
#[path = "changes/planned.rs"]
mod planned;
#[path = "changes/recreate.rs"]
mod recreate;
#[path = "changes/requests.rs"]
mod requests;
#[path = "changes/rolling.rs"]
mod rolling;
#[path = "changes/sharing.rs"]
mod sharing;
#[path = "changes/unreadable.rs"]
mod unreadable;

const TESTS: &[(&str, Test)] = &[
    ("services_of_one_key_share_an_address_and_the_edited_one_leaves", sharing::shared_and_parted),
    ("a_service_that_is_made_again_gets_its_address_back", recreate::comes_back),
    ("a_namespace_gets_no_more_addresses_than_its_quota", requests::quota),
    ("annotations_that_disagree_are_said_and_ours_counts", requests::disagreement),
    ("a_service_with_octets_that_are_no_text_holds_up_nobody", unreadable::holds_up_nobody),
    ("addresses_stand_in_the_order_of_families_and_a_second_one_comes_and_goes_alone", dual_stack::ordered_and_changed),
    ("holders_of_a_removed_range_are_counted_and_the_stack_stays_ready", draining::counted),
    ("every_kind_of_commit_does_what_plan_said", planned::as_planned),
    ("long::a_guarded_change_is_held_until_a_commit_approves_it", approval::held_until_approved),
    ("long::two_hundred_changes_under_an_operator_that_is_killed_end_as_the_model_says", killed::as_the_model_says),
];

fn main() {
    let areas =
        [("field", field::TESTS), ("changes", TESTS), ("rolling", rolling::TESTS), ("accounts", accounts::TESTS)];
    e2e::harness::main(&areas, &LabOptions { tool_sets: e2e::router::TOOLS, ..LabOptions::default() });
}
