//! The lab's API servers themselves.

use anyhow::{Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::DEFAULT_TIMEOUT;
use e2e::platform::installed::installed;
use e2e::wait::until;

pub(crate) const TESTS: &[(&str, Test)] = &[("long::dead_servers_leave_the_endpoints_and_return", dead_servers)];

fn dead_servers(lab: &Lab) -> Result<()> {
    let platform = installed(lab)?;
    let (killed, off, survivor) = (lab.node("a")?, lab.node("b")?, lab.node("c")?.host().ipv4());
    platform.kubectl_through(&lab.client(), killed.host().ipv4())?;
    killed.kill_api_server()?;
    off.power_off()?;
    until("only node c to be an endpoint of default/kubernetes", DEFAULT_TIMEOUT, || {
        let endpoints = lab.get_json(&["endpointslice", "-n", "default", "kubernetes"])?["endpoints"].take();
        let is_survivor = endpoints[0]["addresses"][0] == survivor.to_string();
        ensure!(is_survivor && endpoints[1].is_null(), "the endpoints are {endpoints}");
        Ok(())
    })?;
    platform.kubectl_through(&lab.client(), survivor)?;
    lab.repair()
}
