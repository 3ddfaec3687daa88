//! Reports a test that this machine cannot run. The tests of several packages include this file.

use std::io::Write as _;

/// Reports the current test as skipped, or fails it if `LBSTACK_NO_SKIPS` is set, as in `make ci`.
///
/// cargo's harness cannot skip a test at run time and counts it as passed, so `make test` lists these lines at its end.
pub(crate) fn skip(reason: &str) {
    assert!(std::env::var_os("LBSTACK_NO_SKIPS").is_none(), "this test may not be skipped, but {reason}");
    let line = format!("\nskipped: {}: {reason}\n", std::thread::current().name().unwrap_or_default());
    // The harness would capture `eprintln!`.
    std::io::stderr().write_all(line.as_bytes()).expect("standard error is open");
}
