//! The death of nodes that run the control plane.

use anyhow::{Result, ensure};
use crds::names::label::EXCLUDE_FROM_LOAD_BALANCERS;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::DEFAULT_TIMEOUT;
use e2e::platform::installed::installed;
use e2e::wait::until;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::dead_servers_leave_the_endpoints_and_return", dead_servers),
    ("long::dead_pod_leaves_its_service_while_no_controller_manager_leads", all_leaders_die),
];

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

fn all_leaders_die(lab: &Lab) -> Result<()> {
    lab.remove_node("d")?;
    lab.kubectl(&["label", "nodes", "--all", &format!("{EXCLUDE_FROM_LOAD_BALANCERS}-")])?;
    let platform = installed(lab)?;
    platform.prepare_for_power_cuts()?;
    let cost = platform.cut_power_of_all_leaders()?;
    ensure!(cost.was_endpoint_marked, "the endpoint stayed ready until another controller manager led");
    Ok(())
}
