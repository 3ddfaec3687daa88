//! Tests success and timeout.

use super::*;
use anyhow::{anyhow, ensure};

#[test]
fn until_returns_the_first_successful_value() {
    let mut polls = 0;
    let value = until("the third poll", Duration::from_secs(60), || {
        polls += 1;
        ensure!(polls == 3, "poll {polls}");
        Ok(polls)
    });
    assert_eq!(value.unwrap(), 3);
}

#[test]
fn timeout_error_names_the_condition_and_the_last_error() {
    let error = until("rain", Duration::ZERO, || -> Result<()> { Err(anyhow!("the sky is blue")) }).unwrap_err();
    assert_eq!(format!("{error:#}"), "timed out after 0 s waiting for rain: the sky is blue");
}
