//! Ordinary inputs from users' reports about other load balancers that need a real API server.
//! `operator/core/tests/operator/user_inputs.rs` has the others.

use anyhow::{Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::service::{ALLOCATED, ANNOUNCED};
use e2e::platform::{DEFAULT_TIMEOUT, Platform, workload};
use e2e::wait::until;
use serde_json::{Value, json};

pub(crate) const TESTS: &[(&str, Test)] =
    &[("long::foreign_condition_without_a_time_blocks_no_service", condition_without_time)];

/// The namespace of the inputs' Services.
const SHOP: &str = "shop";

/// The API server does not validate the conditions of a Service. The restart makes the operator list all Services
/// again.
fn condition_without_time(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    lab.apply(&workload::manifest(&[workload::namespace(SHOP), workload::service(SHOP, "odd")]))?;
    platform.wait_reason((SHOP, "odd"), ANNOUNCED, "NoEndpoints")?;
    let conditions = json!([{"type": "example.org/Checked", "status": "True", "reason": "Checked", "message": ""}]);
    patch_status(lab, "odd", "checker", &json!({"conditions": conditions}))?;
    platform.restart_operator()?;
    lab.kubectl(&["annotate", "service", "-n", SHOP, "odd", "lbstack.dev/loadBalancerIPs=192.168.33.236"])?;
    lab.apply(&workload::service(SHOP, "next").to_string())?;
    platform.wait_address(SHOP, "next", DEFAULT_TIMEOUT)?;
    has(&platform, "odd", "192.168.33.236")?;
    let odd = lab.get_json(&["service", "-n", SHOP, "odd"])?;
    let mut conditions = odd["status"]["conditions"].as_array().into_iter().flatten();
    let is_kept = conditions.any(|c| c["type"] == "example.org/Checked" && c["lastTransitionTime"].is_null());
    ensure!(is_kept, "the foreign condition has changed: {}", odd["status"]);
    Ok(())
}

/// Waits until the status of a Service holds exactly this address.
fn has(platform: &Platform<'_>, service: &str, address: &str) -> Result<()> {
    until(&format!("{SHOP}/{service} to have {address}"), DEFAULT_TIMEOUT, || {
        let addresses = platform.addresses(SHOP, service)?;
        ensure!(
            addresses == [address],
            "it has {addresses:?}: {:?}",
            platform.service_condition(SHOP, service, ALLOCATED)?
        );
        Ok(())
    })
}

fn patch_status(lab: &Lab, service: &str, manager: &str, status: &Value) -> Result<()> {
    let (manager, patch) = (format!("--field-manager={manager}"), json!({"status": status}).to_string());
    lab.kubectl(&["patch", "service", "-n", SHOP, service, "--subresource=status", &manager, "--patch", &patch])
        .map(drop)
}
