//! A dual-stack Service as seen by a client and its kernel.
//!
//! The client's kernel validates the replies: it accepts one only if flags, options and checksum are correct.

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::DEFAULT_TIMEOUT;
use e2e::platform::served::Served;
use e2e::wait::until;
use serde_json::Value;

pub(crate) const TESTS: &[(&str, Test)] = &[(
    "long::client_resolves_both_families_and_its_duplicate_address_detection_fails @cilium @cilium-dsr @shared",
    resolves_both_families,
)];

fn resolves_both_families(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let served = Served::dual_stack(&platform)?;
    let client = lab.client();
    client.flush_neighbors()?;
    served.answers()?;
    served.wait_client_updated(served.mark()?)?;

    let six = served.addresses().iter().find(|address| address.is_ipv6()).context("no IPv6 address")?.to_string();
    let own = format!("{six}/64");
    // The lab's hosts disable duplicate address detection to start faster.
    client.run("sysctl", &["-w", "net.ipv6.conf.eth0.accept_dad=1"])?;
    client.run("ip", &["address", "add", &own, "dev", "eth0"])?;
    let detected = until("duplicate address detection to fail", DEFAULT_TIMEOUT, || {
        let table = client.run("ip", &["--json", "-6", "address", "show", "dev", "eth0"])?;
        let table: Value = serde_json::from_str(&table).context("ip's JSON")?;
        let entries = table[0]["addr_info"].as_array().cloned().unwrap_or_default();
        let entry = entries.iter().find(|entry| entry["local"] == six);
        ensure!(entry.is_some_and(|entry| entry["dadfailed"] == true), "it is {entry:?}");
        Ok(())
    });
    // Clean up after a failure too, or the client would keep the Service's address.
    client.run("ip", &["address", "delete", &own, "dev", "eth0"])?;
    client.run("sysctl", &["-w", "net.ipv6.conf.eth0.accept_dad=0"])?;
    detected
}
