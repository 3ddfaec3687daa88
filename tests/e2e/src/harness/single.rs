//! Runs one test in a new lab, and then checks the status, the recorded frames and the audit log.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::process;
use std::time::Instant;

use anyhow::{Result, anyhow};

use super::Case;
use super::times::{self, Times};
use crate::faults::status;
use crate::lab::Lab;
use crate::platform::accounts;
use crate::system::sandbox;

/// Precedes the error in the test's log.
pub(super) const FAILED: &str = "lab: FAILED: ";

/// Exits with the test's result. A failed test leaves a dump in `directory`.
pub(super) fn run(case: &Case, directory: &Path) -> ! {
    std::panic::set_hook(Box::new(|panic| eprintln!("{FAILED}{panic}")));
    let outcome = in_new_lab(case, directory).inspect_err(|error| eprintln!("{FAILED}{error:#}"));
    process::exit(outcome.is_err().into());
}

fn in_new_lab(Case { name, test, lab: options, .. }: &Case, directory: &Path) -> Result<()> {
    let began = Instant::now();
    // The lab is never dropped. The sandbox kills its processes when this process exits.
    let lab: &Lab = Box::leak(Box::new(Lab::start(sandbox::enter(options.tool_sets)?, options)?));
    let start = began.elapsed();

    status::start(lab);
    let mark = lab.observers().begin()?;
    let outcome = catch_unwind(AssertUnwindSafe(|| test(lab))).unwrap_or_else(|_| Err(anyhow!("the test panicked")));
    lab.log("the test has ended");
    let outcome = outcome.and_then(|()| status::verify()).and_then(|()| lab.verify(mark));
    outcome.and_then(|()| accounts::verify(lab)).map_err(|error| match lab.dump(directory, mark) {
        Ok(()) => anyhow!("{error:#}\ndump: {}", directory.display()),
        Err(cause) => anyhow!("{error:#}\nno dump: {cause:#}"),
    })?;

    let install = lab.install_time();
    let body = began.elapsed().saturating_sub(start + install);
    times::record(name, &Times { start, install, body, cpu: times::cpu_of_lab() })
}
