//! Limits on requests: namespace quotas, and annotations whose prefixes disagree.

use anyhow::{Result, ensure};
use crds::condition::WaitingReason;
use e2e::lab::Lab;
use e2e::platform::plain::plain;
use e2e::platform::service::ALLOCATED;
use e2e::platform::spec::usual_pool;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, workload};
use e2e::wait::until;
use serde_json::json;

pub(super) fn quota(lab: &Lab) -> Result<()> {
    const NAMESPACES: [&str; 2] = ["quota-a", "quota-b"];
    let platform = crate::installed(lab)?;
    let pool = json!({
        "name": "rationed", "addresses": ["10.8.6.0-10.8.6.9"], "autoAssign": false,
        "serviceAllocation": {"quota": 2},
    });
    platform.replace_spec_and_wait(&json!({"pools": [usual_pool(), pool]}))?;
    lab.apply(&workload::manifest(&NAMESPACES.map(workload::namespace)))?;
    let [a, b] = NAMESPACES;
    for name in ["one", "two"] {
        create(&platform, (a, name), &[("lbstack.dev/address-pool", "rationed")])?;
        platform.wait_address(a, name, DEFAULT_TIMEOUT)?;
    }
    create(&platform, (a, "three"), &[("lbstack.dev/address-pool", "rationed")])?;
    let reason = WaitingReason::QuotaExceeded.as_str();
    let (status, message) = platform.wait_reason((a, "three"), ALLOCATED, reason)?;
    ensure!(status == "False" && message.contains("rationed") && message.contains(a), "{status}: {message}");
    platform.wait_warning(a, "three", reason)?;
    // The quota applies per namespace, not per pool.
    create(&platform, (b, "one"), &[("lbstack.dev/address-pool", "rationed")])?;
    platform.wait_address(b, "one", DEFAULT_TIMEOUT)?;
    ensure!(platform.addresses(a, "three")?.is_empty(), "the third has an address over the quota");
    platform.delete_service(a, "one")?;
    platform.wait_address(a, "three", DEFAULT_TIMEOUT)?;
    Ok(())
}

pub(super) fn disagreement(lab: &Lab) -> Result<()> {
    const NAMESPACE: &str = "disagreement";
    let platform = crate::installed(lab)?;
    let pools = json!([
        usual_pool(),
        {"name": "ours", "addresses": ["10.8.6.16/29"], "autoAssign": false},
        {"name": "theirs", "addresses": ["10.8.6.24/29"], "autoAssign": false},
    ]);
    platform.replace_spec_and_wait(&json!({"pools": pools}))?;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    create(
        &platform,
        (NAMESPACE, "web"),
        &[
            ("lbstack.dev/address-pool", "ours"),
            ("metallb.io/address-pool", "theirs"),
            ("metallb.universe.tf/address-pool", "ours"),
        ],
    )?;
    let address = platform.wait_address(NAMESPACE, "web", DEFAULT_TIMEOUT)?;
    ensure!(address == "10.8.6.16", "expected the first address of pool ours, got {address}");
    let warning = platform.wait_warning(NAMESPACE, "web", "AnnotationsDisagree")?;
    for word in ["lbstack.dev/address-pool", "ours", "metallb.io/address-pool", "theirs"] {
        ensure!(warning.contains(word), "{word} is not in {warning:?}");
    }
    until("the condition to mention the ignored annotation", DEFAULT_TIMEOUT, || {
        let (status, _, message) = platform.service_condition(NAMESPACE, "web", ALLOCATED)?;
        ensure!(status == "True" && message.contains("metallb.io/address-pool"), "{status}: {message}");
        Ok(())
    })?;
    // Two prefixes with the same value cause no warning.
    create(
        &platform,
        (NAMESPACE, "agrees"),
        &[("lbstack.dev/address-pool", "ours"), ("metallb.io/address-pool", "ours")],
    )?;
    platform.wait_address(NAMESPACE, "agrees", DEFAULT_TIMEOUT)?;
    // The condition is written with the address. Events come later.
    let (_, _, message) = platform.service_condition(NAMESPACE, "agrees", ALLOCATED)?;
    ensure!(
        message.contains("10.8.6.") && !message.contains("metallb.io"),
        "the condition has an unexpected warning: {message}"
    );
    Ok(())
}

fn create(platform: &Platform<'_>, (namespace, name): (&str, &str), annotations: &[(&str, &str)]) -> Result<()> {
    let mut service = plain(json!({}), annotations);
    service["metadata"]["name"] = json!(name);
    service["metadata"]["namespace"] = json!(namespace);
    platform.lab.apply(&service.to_string()).map(drop)
}
