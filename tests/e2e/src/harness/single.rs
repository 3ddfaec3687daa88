//! Runs one test in a new lab, and then checks the status, the recorded frames and the audit log.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::process;

use anyhow::{Result, anyhow};

use super::Test;
use crate::faults::status;
use crate::lab::{Lab, LabOptions};
use crate::platform::accounts;
use crate::system::sandbox;

/// Precedes the error in the test's log.
pub(super) const FAILED: &str = "lab: FAILED: ";

/// Exits with the test's result. A failed test leaves a dump in `directory`.
pub(super) fn run(test: Test, options: &LabOptions, directory: &Path) -> ! {
    std::panic::set_hook(Box::new(|panic| eprintln!("{FAILED}{panic}")));
    let outcome = in_new_lab(test, options, directory).inspect_err(|error| eprintln!("{FAILED}{error:#}"));
    process::exit(outcome.is_err().into());
}

fn in_new_lab(test: Test, options: &LabOptions, directory: &Path) -> Result<()> {
    // The lab is never dropped. The sandbox kills its processes when this process exits.
    let lab: &Lab = Box::leak(Box::new(Lab::start(sandbox::enter(options.tool_sets)?, options)?));
    status::start(lab);
    let mark = lab.observers().begin()?;
    let outcome = catch_unwind(AssertUnwindSafe(|| test(lab))).unwrap_or_else(|_| Err(anyhow!("the test panicked")));
    lab.log("the test has ended");
    let outcome = outcome.and_then(|()| status::verify()).and_then(|()| lab.verify(mark));
    outcome.and_then(|()| accounts::verify(lab)).map_err(|error| match lab.dump(directory, mark) {
        Ok(()) => anyhow!("{error:#}\ndump: {}", directory.display()),
        Err(cause) => anyhow!("{error:#}\nno dump: {cause:#}"),
    })
}
