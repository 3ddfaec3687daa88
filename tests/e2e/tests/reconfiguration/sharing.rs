//! Services that share an address by key, as a client sees them, and the conflicts that separate them.

use anyhow::{Result, ensure};
use e2e::lab::Lab;
use e2e::platform::served::HUNDRED_A_SECOND;
use e2e::platform::service::ALLOCATED;
use e2e::platform::spec::usual_pool;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, workload};
use e2e::wait::until;
use serde_json::{Value, json};

const NAMESPACE: &str = "sharing";
/// The pool's addresses, lowest first.
const ADDRESSES: [&str; 4] = ["192.168.33.241", "192.168.33.242", "192.168.33.243", "192.168.33.244"];

pub(super) fn shared_and_separated(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let pool = json!({"name": "shared", "addresses": ["192.168.33.241-192.168.33.244"], "autoAssign": false});
    platform.replace_spec_and_wait(&json!({"pools": [usual_pool(), pool]}))?;
    lab.apply(&workload::manifest(&[workload::namespace(NAMESPACE), workload::deployment(NAMESPACE, "web", 2)]))?;
    lab.kubectl(&["rollout", "status", "-n", NAMESPACE, "deployment/web", "--timeout=60s"])?;
    share_an_address(&platform)?;
    edited_service_moves(&platform)?;
    Ok(())
}

/// Two Services with different ports share an address. One with a conflicting port or traffic policy gets its own.
fn share_an_address(platform: &Platform<'_>) -> Result<()> {
    // The key's value counts, whichever annotation prefix sets it.
    expect(platform, &service("first", 80, "lbstack.dev", "Cluster"), ADDRESSES[0])?;
    expect(platform, &service("second", 8080, "metallb.io", "Cluster"), ADDRESSES[0])?;
    expect(platform, &service("clashing", 80, "lbstack.dev", "Cluster"), ADDRESSES[1])?;
    expect(platform, &service("local", 9090, "lbstack.dev", "Local"), ADDRESSES[2])?;
    for (address, port) in [(ADDRESSES[0], 80), (ADDRESSES[0], 8080), (ADDRESSES[1], 80), (ADDRESSES[2], 9090)] {
        page(platform, address, port)?;
    }
    for (name, partner) in [("first", "second"), ("second", "first")] {
        until(&format!("{name} to name its partner"), DEFAULT_TIMEOUT, || {
            let (status, reason, message) = platform.service_condition(NAMESPACE, name, ALLOCATED)?;
            ensure!(status == "True" && message.contains(partner), "{status} {reason}: {message}");
            Ok(())
        })?;
    }
    Ok(())
}

/// An edit that causes a port conflict moves the edited Service, and its partner loses no connection.
fn edited_service_moves(platform: &Platform<'_>) -> Result<()> {
    let lab = platform.lab;
    let probe = lab.client().probe(&format!("http://{}/", ADDRESSES[0]), HUNDRED_A_SECOND)?;
    lab.observers().declare(|declared| _ = declared.changes.insert(format!("{NAMESPACE}/second")));
    let edit = json!([{"op": "replace", "path": "/spec/ports/0/port", "value": 80}]).to_string();
    lab.kubectl(&["patch", "service", "-n", NAMESPACE, "second", "--type=json", "--patch", &edit])?;
    until("the edited Service to have an address of its own", DEFAULT_TIMEOUT, || {
        let now = platform.addresses(NAMESPACE, "second")?;
        ensure!(now == [ADDRESSES[3]], "it holds {now:?}");
        Ok(())
    })?;
    page(platform, ADDRESSES[3], 80)?;
    let report = probe.stop()?;
    lab.log(format_args!("the partner of a Service that was edited: {report}"));
    ensure!(report.failed() == 0, "connections to the partner failed: {report}");
    let stayed = platform.addresses(NAMESPACE, "first")?;
    ensure!(stayed == [ADDRESSES[0]], "the partner moved to {stayed:?}");
    Ok(())
}

fn service(name: &str, port: u16, prefix: &str, policy: &str) -> Value {
    let mut service = workload::service(NAMESPACE, "web");
    service["metadata"]["name"] = json!(name);
    service["metadata"]["annotations"] =
        json!({"lbstack.dev/address-pool": "shared", format!("{prefix}/allow-shared-ip"): "front"});
    service["spec"]["ports"][0]["port"] = json!(port);
    service["spec"]["externalTrafficPolicy"] = json!(policy);
    service
}

fn expect(platform: &Platform<'_>, service: &Value, wanted: &str) -> Result<()> {
    platform.lab.apply(&service.to_string())?;
    let name = service["metadata"]["name"].as_str().unwrap_or_default();
    let address = platform.wait_address(NAMESPACE, name, DEFAULT_TIMEOUT)?;
    ensure!(address == wanted, "{name} got {address}, not {wanted}");
    Ok(())
}

fn page(platform: &Platform<'_>, address: &str, port: u16) -> Result<()> {
    let url = format!("http://{address}:{port}/");
    until(&format!("a page from {url}"), DEFAULT_TIMEOUT, || platform.lab.client().pod_behind(&url)).map(drop)
}
