//! Installs lbstack from one file with its objects in the worst order. `stack/first_commit.rs` covers the usual order.

use anyhow::Result;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::Platform;

pub(crate) const TESTS: &[(&str, Test)] = &[(
    "long::one_file_with_the_stack_before_its_crd_is_ready_in_one_reconcile_without_a_warning",
    one_file_is_ready_in_one_reconcile,
)];

fn one_file_is_ready_in_one_reconcile(lab: &Lab) -> Result<()> {
    let platform = Platform::new(lab)?;
    let push = platform.install_by_one_file()?;
    platform.ensure_clean_install(&push)
}
