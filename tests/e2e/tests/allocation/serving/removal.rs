//! A Service keeps an address of a removed range until `onRemoval` is `Release`.

use anyhow::{Result, ensure};
use e2e::lab::Lab;
use e2e::platform::service::ALLOCATED;
use e2e::platform::spec::usual_pool;
use e2e::platform::{DEFAULT_TIMEOUT, workload};
use e2e::wait::until;
use serde_json::json;

const NAMESPACE: &str = "removal";

pub(super) fn drains_and_is_released(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let low = json!({"name": "removed", "addresses": ["192.168.33.245"], "serviceAllocation": {"priority": 1}});
    platform.replace_spec_and_wait(&json!({"pools": [usual_pool(), low]}))?;
    lab.apply(&workload::manifest(&[
        workload::namespace(NAMESPACE),
        workload::deployment(NAMESPACE, "web", 1),
        workload::service(NAMESPACE, "web"),
    ]))?;
    let address = platform.wait_address(NAMESPACE, "web", DEFAULT_TIMEOUT)?;
    ensure!(address == "192.168.33.245", "expected the address of the pool with a priority, got {address}");
    let page = |address: &str| lab.client().pod_behind(&format!("http://{address}/"));
    until("a page", DEFAULT_TIMEOUT, || page(&address))?;

    platform.replace_spec_and_wait(&json!({"pools": [usual_pool()]}))?;
    platform.wait_reason((NAMESPACE, "web"), ALLOCATED, "Draining")?;
    ensure!(platform.addresses(NAMESPACE, "web")? == [address.clone()], "the holder lost {address}");
    page(&address)?;

    lab.observers().declare(|declared| _ = declared.changes.insert(format!("{NAMESPACE}/web")));
    platform.replace_spec_approved(&json!({"onRemoval": "Release", "pools": [usual_pool()]}))?;
    let next = until("an address from the remaining pool", DEFAULT_TIMEOUT, || {
        let held = platform.addresses(NAMESPACE, "web")?;
        ensure!(held.len() == 1 && held[0] != address, "it holds {held:?}");
        Ok(held[0].clone())
    })?;
    until("a page from there", DEFAULT_TIMEOUT, || page(&next))?;
    Ok(())
}
