//! Another product that fails an address over beside lbstack.
//!
//! Its address is a Service's external IP, so the same pods answer. The address belongs to a client in the lab's address
//! plan, so the checker ignores it.

use std::net::IpAddr;

use anyhow::{Result, ensure};
use e2e::lab::Lab;
use e2e::network::Host;
use e2e::platform::served::NAMESPACE;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, workload};
use e2e::wait::until;
use serde_json::json;

/// The number of a client that this lab does not have.
const UNUSED_CLIENT: u8 = 3;

pub(super) trait Reference {
    /// Returns once `node` owns the address and the other nodes stand by. `node` loses power next.
    fn move_to(&mut self, platform: &Platform<'_>, node: &str) -> Result<()>;
}

pub(super) fn address() -> IpAddr {
    Host::client("reference", UNUSED_CLIENT).ipv4().into()
}

pub(super) fn create_service(lab: &Lab) -> Result<()> {
    let mut service = workload::service(NAMESPACE, "web");
    service["metadata"]["name"] = json!("reference");
    service["spec"]["type"] = json!("ClusterIP");
    service["spec"]["externalIPs"] = json!([address()]);
    lab.apply(&service.to_string())
}

pub(super) fn wait_owner(platform: &Platform<'_>, node: &str) -> Result<()> {
    until(&format!("{node} to own the reference's address"), DEFAULT_TIMEOUT, || {
        let owner = platform.owner(&address().to_string())?;
        ensure!(owner == node, "{owner} answers");
        Ok(())
    })
}
