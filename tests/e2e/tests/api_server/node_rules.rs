//! The API server's address with `spec.nodeRules`, in a cluster whose own components depend on it.

use std::net::Ipv4Addr;
use std::thread::sleep;

use anyhow::Result;
use e2e::cluster::control_plane::on_nodes::{LAYER2_ADDRESS, ROUTED_ADDRESS};
use e2e::faults::status;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::API_PORT;
use e2e::network::router::{Frr, Router};
use e2e::platform::api_server::layer2_spec;
use e2e::platform::installed::installed;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, TOLERATED_OUTAGE};
use e2e::system::command;
use e2e::wait::until;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::api_server::layer2::NOTICED;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::cluster_returns_from_a_power_failure @cilium", layer2),
    ("long::cluster_returns_from_a_power_failure_with_new_speaker_pods", new_pods),
    ("long::cluster_returns_from_a_power_failure_with_bgp @cilium", bgp),
    ("long::address_passes_from_a_nodes_interface_to_the_speakers", bound_first),
    ("long::nodes_reach_a_ready_server_while_a_dead_one_is_listed @flannel", dead_server),
];

const WORKER: &str = "d";

/// Points the control-plane kubelets at their own servers, and every other component of a node at the address. It takes
/// effect when they restart.
fn depend_on(lab: &Lab, address: Ipv4Addr) -> Result<()> {
    for node in lab.all_nodes() {
        let set = |component: &str, server: Ipv4Addr| {
            lab.site().set_server(&format!("{component}-{}", node.name()), &format!("https://{server}:{API_PORT}"))
        };
        set("node", if node.name() == WORKER { address } else { node.host().ipv4() })?;
        set("proxy", address)?;
        let _not_on_this_network = set("flannel", address);
    }
    Ok(())
}

fn switch_on(platform: &Platform<'_>, mut spec: Value) -> Result<()> {
    spec["nodeRules"] = json!(true);
    platform.permit_node_rules(true)?;
    platform.replace_spec(&spec)?;
    platform.wait_node_rules(true)
}

fn layer2(lab: &Lab) -> Result<()> {
    let platform = installed(lab)?;
    switch_on(&platform, layer2_spec(LAYER2_ADDRESS))?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    cold_start(&platform, LAYER2_ADDRESS, || Ok(()))
}

/// After a graceful shutdown, a node gets a new speaker pod, which has no state on disk.
fn new_pods(lab: &Lab) -> Result<()> {
    let platform = installed(lab)?;
    switch_on(&platform, layer2_spec(LAYER2_ADDRESS))?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    lab.signal_on_nodes("kubelet", Signal::SIGSTOP)?;
    let unknown = status::unknown("the nodes are shutting down");
    lab.kubectl(&["delete", "pods", "-n", NAMESPACE, "-l", "lbstack.dev/component=speaker", "--force"])?;
    cold_start(&platform, LAYER2_ADDRESS, || Ok(())).map(|()| drop(unknown))
}

fn bgp(lab: &Lab) -> Result<()> {
    let platform = installed(lab)?;
    let mut router = Router::<Frr>::start(lab, 2, crate::api_server::bgp::FRR)?;
    // This also makes the nodes' default gateway forward.
    router.add_client()?;
    command::run_line(&format!("ip route replace {ROUTED_ADDRESS} via {}", router.host().ipv4()))?;
    switch_on(&platform, crate::api_server::bgp::spec())?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    cold_start(&platform, ROUTED_ADDRESS, || router.wait_route(&ROUTED_ADDRESS.to_string(), &[]))?;
    command::run_line(&format!("ip route delete {ROUTED_ADDRESS}")).map(drop)
}

fn cold_start(platform: &Platform<'_>, address: Ipv4Addr, while_off: impl FnOnce() -> Result<()>) -> Result<()> {
    let lab = platform.lab;
    let nodes = lab.all_nodes();
    depend_on(lab, address)?;
    let unknown = status::unknown("the control plane is down");
    lab.control_plane().api_server().stop()?;
    nodes.iter().try_for_each(|node| node.power_off())?;
    while_off()?;
    lab.log("power is back");
    nodes.iter().try_for_each(|node| node.power_on())?;
    lab.control_plane().api_server().start_again(lab.site())?;
    nodes.iter().try_for_each(|node| lab.wait_node(node.name(), true, DEFAULT_TIMEOUT))?;
    lab.log("all nodes are Ready");
    for node in &nodes {
        let cluster_ip = || connect(lab, node.name(), Ipv4Addr::new(10, 96, 0, 1), 443);
        until(&format!("the service proxy of {} to work", node.name()), DEFAULT_TIMEOUT, cluster_ip)?;
    }
    drop(unknown);
    lab.repair()
}

/// kube-vip, or an administrator who creates the cluster, binds the address to an interface of one node.
fn bound_first(lab: &Lab) -> Result<()> {
    let platform = installed(lab)?;
    let (first, bound) = (lab.node("a")?.netns()?, format!("{LAYER2_ADDRESS}/32"));
    lab.observers().declare(|declared| declared.hosts.push(LAYER2_ADDRESS.into()));
    first.run("ip", &["address", "add", &bound, "dev", "eth0"])?;
    depend_on(lab, LAYER2_ADDRESS)?;
    // The nodes start each component again when it ends.
    for program in ["kubelet", "kube-proxy", "flanneld", "cilium-agent"] {
        let _not_on_this_network = lab.signal_on_nodes(program, Signal::SIGKILL);
    }
    let prepared = switch_on(&platform, layer2_spec(LAYER2_ADDRESS))
        .and_then(|()| platform.wait_kubectl_through(&lab.client(), LAYER2_ADDRESS));
    lab.log(format_args!("while the address is bound, Ready is {:?}", platform.condition("Ready")?));
    first.run("ip", &["address", "delete", &bound, "dev", "eth0"])?;
    prepared?;
    lab.log("the address is unbound");
    platform.wait_kubectl_through(&lab.client(), LAYER2_ADDRESS)?;
    lab.log("kubectl works again");
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    lab.wait_node(WORKER, true, DEFAULT_TIMEOUT)
}

fn dead_server(lab: &Lab) -> Result<()> {
    /// kube-proxy would send a third of them to the dead server.
    const CONNECTIONS: usize = 30;
    let platform = installed(lab)?;
    switch_on(&platform, layer2_spec(LAYER2_ADDRESS))?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    let owner = platform.wait_owner(&LAYER2_ADDRESS.to_string(), DEFAULT_TIMEOUT)?;
    platform.without_operator(|| {
        lab.node(&owner)?.kill_api_server()?;
        platform.wait_other_owner(&LAYER2_ADDRESS.to_string(), &owner)?;
        sleep(NOTICED);
        for node in lab.all_nodes() {
            (0..CONNECTIONS).try_for_each(|_| connect(lab, node.name(), LAYER2_ADDRESS, API_PORT))?;
        }
        Ok(())
    })?;
    lab.repair()
}

fn connect(lab: &Lab, node: &str, address: Ipv4Addr, port: u16) -> Result<()> {
    let (timeout, script) = (TOLERATED_OUTAGE.as_secs().to_string(), format!(": > /dev/tcp/{address}/{port}"));
    lab.node(node)?.netns()?.run("timeout", &[&timeout, "bash", "-c", &script]).map(drop)
}
