//! A recreated Service gets its address back, even after an operator restart. Other Services get that address last.

use anyhow::{Result, ensure};
use e2e::lab::Lab;
use e2e::platform::plain::plain;
use e2e::platform::spec::usual_pool;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE as SYSTEM, Platform, workload};
use e2e::wait::until;
use serde_json::json;

use crate::install::manual::{self, Shell};

const NAMESPACE: &str = "recreate";
const POOL: &str = "again";

pub(super) fn address_returns(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let pool = json!({"name": POOL, "addresses": ["10.8.5.4-10.8.5.7"], "autoAssign": false});
    platform.replace_spec_and_wait(&json!({"pools": [usual_pool(), pool]}))?;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    for (name, wanted) in [("a", "10.8.5.4"), ("b", "10.8.5.5")] {
        create(&platform, name, wanted)?;
    }
    release(&platform, "a", "10.8.5.4")?;
    create(&platform, "other", "10.8.5.6")?;
    create(&platform, "a", "10.8.5.4")?;

    release(&platform, "b", "10.8.5.5")?;
    platform.restart_operator()?;
    platform.wait_leader()?;
    create(&platform, "another", "10.8.5.7")?;
    create(&platform, "b", "10.8.5.5")?;

    // No other address is free, so another Service takes the retained one and the ledger drops its entry.
    release(&platform, "a", "10.8.5.4")?;
    create(&platform, "late", "10.8.5.4")?;
    until("the ledger to forget an address that is held", DEFAULT_TIMEOUT, || {
        let ledger = ledger(&platform)?;
        ensure!(!ledger.contains("10.8.5.4"), "it has {ledger}");
        Ok(())
    })
}

/// A backup tool restores objects without their status, UID and owners, and in the order of their names. A late
/// restore finds an operator that has a ledger of its own.
pub(super) fn late_restore(lab: &Lab) -> Result<()> {
    const SERVICES: [(&str, &str); 2] = [("zulu", "10.8.5.4"), ("alpha", "10.8.5.5")];
    let platform = crate::installed(lab)?;
    platform.replace_spec_and_wait(&json!({"pools": [{"name": POOL, "addresses": ["10.8.5.4-10.8.5.7"]}]}))?;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    SERVICES.iter().try_for_each(|(name, address)| create(&platform, name, address))?;
    until("the ledger to list the holders", DEFAULT_TIMEOUT, || {
        let ledger = lab.get_json(&["configmap", "-n", SYSTEM, "lbstack-ledger"])?;
        ensure!(ledger["data"].to_string().contains("alpha"), "{ledger}");
        Ok(())
    })?;
    let [back_up, restore, _list, _restart] = manual::blocks("docs/operate/backup.md", "", "sh")?;
    let shell = Shell::new(lab, &lab.site().directory);
    shell.run_block(&back_up)?;
    platform.without_operator(|| {
        SERVICES.iter().try_for_each(|(name, _)| platform.delete_service(NAMESPACE, name))?;
        lab.kubectl(&["delete", "configmap", "-n", SYSTEM, "lbstack-ledger"]).map(drop)
    })?;
    create(&platform, "early", "10.8.5.4")?;
    release(&platform, "early", "10.8.5.4")?;
    lab.kubectl(&["delete", "configmap", "-n", SYSTEM, "lbstack-ledger"])?;
    until("the ledger to return", DEFAULT_TIMEOUT, || {
        let ledger = ledger(&platform)?;
        ensure!(ledger.contains("early"), "it has {ledger}");
        Ok(())
    })?;
    shell.run_block(&restore)?;
    until("the backup to be merged", DEFAULT_TIMEOUT, || {
        let ledger = ledger(&platform)?;
        ensure!(!ledger.contains("early"), "it has {ledger}");
        Ok(())
    })?;
    SERVICES.iter().rev().try_for_each(|(name, address)| create(&platform, name, address))
}

fn create(platform: &Platform<'_>, name: &str, wanted: &str) -> Result<()> {
    let mut service = plain(json!({}), &[("lbstack.dev/address-pool", POOL)]);
    service["metadata"]["name"] = json!(name);
    service["metadata"]["namespace"] = json!(NAMESPACE);
    platform.lab.apply(&service.to_string())?;
    let address = platform.wait_address(NAMESPACE, name, DEFAULT_TIMEOUT)?;
    ensure!(address == wanted, "{name} got {address}, not {wanted}");
    Ok(())
}

/// Deletes a Service and waits until the ledger retains its address, so that it survives a restart.
fn release(platform: &Platform<'_>, name: &str, address: &str) -> Result<()> {
    platform.delete_service(NAMESPACE, name)?;
    until(&format!("the ledger to retain {address}"), DEFAULT_TIMEOUT, || {
        let ledger = ledger(platform)?;
        ensure!(ledger.contains(address), "the ledger has {ledger}");
        Ok(())
    })
}

fn ledger(platform: &Platform<'_>) -> Result<String> {
    Ok(platform.lab.get_json(&["configmap", "-n", SYSTEM, "lbstack-ledger"])?["data"][POOL].to_string())
}
