//! Speakers beside the ordinary neighbors of a real cluster: gateways, second addresses, Calico, Cilium and
//! `rp_filter`.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::netns::Netns;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, condition, spec, workload};
use e2e::wait::until;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::gateways_are_published_and_an_address_bound_to_a_node_is_not_announced @shared", node_addresses),
    ("long::services_of_cilium_and_annotated_ones_are_announced_without_pods @shared", services_without_pods),
    ("long::calico_restart_moves_nothing_and_the_last_candidate_stays @shared", network_unavailable),
    ("long::election_decides_among_unavailable_nodes_without_a_profile @shared", |lab| {
        crate::installed_unprotected(lab).and_then(|_| network_unavailable(lab))
    }),
    ("long::address_allocated_before_the_speakers_start_is_probed @shared", probed_at_start),
    ("long::missing_interface_and_interface_without_ipv4_are_named @shared", interface_problems),
    ("long::every_condition_names_its_node_above_200_addresses @shared", many_addresses),
];

const TEST_NAMESPACE: &str = "neighbors";
const ANNOUNCED: &str = "lbstack.dev/Announced";
const ALWAYS_ANNOUNCE: &str = "lbstack.dev/always-announce";
/// An address on the nodes' segment, outside the usual pool.
const ADDRESS: &str = "192.168.33.241";

/// The usual stack with a second pool, `extra`.
fn with_pool(addresses: &str) -> Value {
    json!({"pools": [spec::usual_pool(), {"name": "extra", "addresses": [addresses], "autoAssign": false}]})
}

/// A Service in the pool `extra` that is announced although it has no pods.
fn extra_service(name: &str) -> Value {
    let mut service = workload::service(TEST_NAMESPACE, name);
    service["metadata"]["annotations"] = json!({"lbstack.dev/address-pool": "extra", ALWAYS_ANNOUNCE: "true"});
    service
}

fn create(lab: &Lab, objects: impl IntoIterator<Item = Value>) -> Result<()> {
    let objects: Vec<_> = [workload::namespace(TEST_NAMESPACE)].into_iter().chain(objects).collect();
    lab.apply(&workload::manifest(&objects)).map(drop)
}

fn speaker(lab: &Lab, node: &str) -> Result<Value> {
    lab.get_json(&["speaker", node, "-n", NAMESPACE])
}

fn node_addresses(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let published = speaker(lab, "a")?["status"]["nodeAddresses"].clone();
    let gateway = json!({"address": "192.168.33.1", "interface": "eth0", "role": "Gateway"});
    ensure!(published.as_array().is_some_and(|all| all.contains(&gateway)), "node a publishes {published}");

    platform.replace_spec_and_wait(&with_pool(ADDRESS))?;
    create(lab, [extra_service("web")])?;
    let owner = platform.wait_owner(ADDRESS, DEFAULT_TIMEOUT)?;
    // On the owner, the kernel's answer has the same hardware address as the speaker's and confuses no client.
    let (node, bound) = (lab.node(&owner)?.netns()?, format!("{ADDRESS}/32"));
    node.run("ip", &["address", "add", &bound, "dev", "eth0"])?;
    let withheld = platform.wait_reason((TEST_NAMESPACE, "web"), ANNOUNCED, "AddressInUse");
    node.run("ip", &["address", "delete", &bound, "dev", "eth0"])?;
    let (status, message) = withheld?;
    ensure!(status == "False" && message.contains(&format!("bound to eth0 of node {owner}")), "{status}: {message}");
    platform.wait_reason((TEST_NAMESPACE, "web"), ANNOUNCED, "Announced")?;
    ensure!(platform.addresses(TEST_NAMESPACE, "web")? == [ADDRESS], "the Service must keep its address");
    Ok(())
}

fn services_without_pods(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let service = |name: &str| {
        let mut service = workload::service(TEST_NAMESPACE, name);
        service["spec"]["externalTrafficPolicy"] = json!("Local");
        service["spec"]["selector"] = Value::Null;
        service
    };
    let (mut gateway, mut annotated) = (service("gateway"), service("annotated"));
    gateway["metadata"]["labels"] = json!({"io.cilium.gateway/owning-gateway": "edge"});
    annotated["metadata"]["annotations"] = json!({ALWAYS_ANNOUNCE: "true"});
    let placeholder = json!({
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"name": "ingress", "namespace": TEST_NAMESPACE, "labels": {"kubernetes.io/service-name": "ingress"}},
        "addressType": "IPv4",
        "endpoints": [{"addresses": ["192.192.192.192"], "conditions": {"ready": true}}],
        "ports": [{"port": 9999, "protocol": "TCP"}],
    });
    create(lab, [gateway, annotated, service("ingress"), placeholder, service("plain")])?;
    for name in ["gateway", "annotated", "ingress"] {
        platform.wait_owner(&platform.wait_address(TEST_NAMESPACE, name, DEFAULT_TIMEOUT)?, DEFAULT_TIMEOUT)?;
    }
    platform.wait_reason((TEST_NAMESPACE, "plain"), ANNOUNCED, "NoEndpoints")?;
    Ok(())
}

/// Sets the condition as Calico does, with a transition that lies this many seconds in the past.
fn set_network_unavailable(lab: &Lab, node: &str, status: &str, seconds_ago: i64) -> Result<()> {
    let since = Timestamp::from_second(Timestamp::now().as_second())? - SignedDuration::from_secs(seconds_ago);
    let reason = if status == "True" { "CalicoIsDown" } else { "CalicoIsUp" };
    let condition = json!({"type": "NetworkUnavailable", "status": status, "reason": reason, "lastTransitionTime": since.to_string()});
    let patch = json!({"status": {"conditions": [condition]}}).to_string();
    lab.kubectl(&["patch", "node", node, "--subresource=status", "--patch", &patch]).map(drop)
}

fn network_unavailable(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    platform.replace_spec_and_wait(&with_pool(ADDRESS))?;
    create(lab, [extra_service("web")])?;
    let owner = platform.wait_owner(ADDRESS, DEFAULT_TIMEOUT)?;
    let outcome = ride_out(&platform, &owner);
    // The owner recovers first, so that the address stays with it.
    for node in [owner.clone()].into_iter().chain(other_nodes(lab, &owner)) {
        set_network_unavailable(lab, &node, "False", 0)?;
    }
    outcome
}

fn other_nodes(lab: &Lab, than: &str) -> Vec<String> {
    lab.all_nodes().iter().map(|node| node.name().to_owned()).filter(|name| name != than).collect()
}

fn ride_out(platform: &Platform<'_>, owner: &str) -> Result<()> {
    let lab = platform.lab;
    set_network_unavailable(lab, owner, "True", 0)?;
    let started = Instant::now();
    while started.elapsed() < Duration::from_secs(5) {
        ensure!(platform.owner(ADDRESS)? == owner, "a short outage moved the address");
    }
    set_network_unavailable(lab, owner, "True", 58)?;
    let successor = platform.wait_other_owner(ADDRESS, owner)?;
    // The successor fails last, so that the address moves once. The lab cannot tell several moves within a second from
    // two owners.
    for node in other_nodes(lab, &successor).into_iter().chain([successor.clone()]) {
        set_network_unavailable(lab, &node, "True", 600)?;
    }
    // With all nodes alike, the election gives its first result again, unless preemption is off.
    let last = if platform.preempts()? { owner } else { &successor };
    until(&format!("{last} to answer"), DEFAULT_TIMEOUT, || {
        ensure!(platform.owner(ADDRESS)? == last, "another node answers");
        Ok(())
    })
}

fn probed_at_start(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let foreign = lab.add_client("printer", 1)?;
    foreign.netns().run("ip", &["address", "add", &format!("{ADDRESS}/32"), "dev", "eth0"])?;
    let outcome = start_speakers_late(&platform, &foreign.host().mac());
    foreign.remove()?;
    outcome?;
    platform.wait_owner(ADDRESS, DEFAULT_TIMEOUT)?;
    Ok(())
}

fn start_speakers_late(platform: &Platform<'_>, mac: &str) -> Result<()> {
    let lab = platform.lab;
    let mut without_speakers = with_pool(ADDRESS);
    without_speakers["speakers"] = json!({"nodeSelector": {"nobody": "has"}});
    platform.replace_spec(&without_speakers)?;
    until("all speakers to be gone", DEFAULT_TIMEOUT, || {
        let pods =
            lab.kubectl(&["get", "pods", "-n", NAMESPACE, "-l", "lbstack.dev/component=speaker", "-o", "name"])?;
        ensure!(pods.trim().is_empty(), "{pods}");
        Ok(())
    })?;
    create(lab, [extra_service("early")])?;
    platform.wait_address(TEST_NAMESPACE, "early", DEFAULT_TIMEOUT)?;
    platform.replace_spec(&with_pool(ADDRESS))?;
    let (_, message) = platform.wait_reason((TEST_NAMESPACE, "early"), ANNOUNCED, "AddressInUse")?;
    ensure!(message.contains(mac), "the foreign host is {mac}: {message}");
    let answers = lab.client().responders(ADDRESS.parse()?)?;
    ensure!(answers == [mac.to_lowercase()], "{answers:?} answer, and only {mac} should");
    Ok(())
}

/// Waits for the reason and the message together, because they can come from different reports of the speakers.
fn wait_announced(platform: &Platform<'_>, wanted: &str, text: &str) -> Result<()> {
    until(&format!("the reason {wanted} with {text:?}"), DEFAULT_TIMEOUT, || {
        let (_, reason, message) = platform.service_condition(TEST_NAMESPACE, "web", ANNOUNCED)?;
        ensure!(reason == wanted && message.contains(text), "{reason}: {message}");
        Ok(())
    })
}

fn interface_problems(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let mut stack = with_pool("10.78.0.10");
    stack["l2Advertisements"] = json!([{"name": "vlan", "ipAddressPools": ["extra"], "interfaces": ["bare0"]}]);
    platform.replace_spec_and_wait(&stack)?;
    create(lab, [workload::deployment(TEST_NAMESPACE, "web", 1), extra_service("web")])?;
    wait_announced(&platform, "NoInterface", "L2Advertisement vlan needs interface bare0, but node a has eth0")?;
    let client = Netns::create("vlan")?;
    let outcome =
        filtered_until_it_has_an_address(lab, &client).and_then(|()| dead_until_it_has_a_route(&platform, &client));
    let _gone = client.run("ip", &["link", "delete", "eth0"]);
    client.delete()?;
    outcome
}

fn filtered_until_it_has_an_address(lab: &Lab, client: &Netns) -> Result<()> {
    let node = lab.node("a")?.netns()?;
    node.run("ip", &["link", "add", "bare0", "type", "veth", "peer", "name", "eth0", "netns", client.name()])?;
    node.run("sysctl", &["-w", "net.ipv4.conf.bare0.rp_filter=2"])?;
    node.run("ip", &["link", "set", "bare0", "up"])?;
    client.run("ip", &["address", "add", "10.78.0.2/24", "dev", "eth0"])?;
    client.run("ip", &["link", "set", "eth0", "up"])?;
    let finding = |expected: &str| {
        let (_, reason, message) = condition(&speaker(lab, "a")?, "PreflightFailed");
        ensure!(reason == expected, "{reason}: {message}");
        Ok(message)
    };
    let message = until("the speaker to report the filter", DEFAULT_TIMEOUT, || finding("ReversePathFilter"))?;
    ensure!(message.contains("bare0 has no IPv4 address and its rp_filter is 2"), "{message}");
    let page = || client.run("curl", &["-sf", "-m", "2", "http://10.78.0.10/"]);
    ensure!(page().is_err(), "the kernel was expected to drop the client's packets");
    node.run("ip", &["address", "add", "10.78.0.1/24", "dev", "bare0"])?;
    until("a page after following the advice", DEFAULT_TIMEOUT, page)?;
    until("the finding to go", DEFAULT_TIMEOUT, || finding("")).map(drop)
}

/// Without `rp_filter` the requests arrive, but the replies follow the default route.
fn dead_until_it_has_a_route(platform: &Platform<'_>, client: &Netns) -> Result<()> {
    let (lab, advice) = (platform.lab, "`ip route add 10.78.0.0/24 dev bare0`");
    let node = lab.node("a")?.netns()?;
    // The interface also had no route before it got its address, and the conditions may still report that.
    platform.wait_reason((TEST_NAMESPACE, "web"), ANNOUNCED, "Announced")?;
    platform.wait_not_degraded()?;
    node.run("sysctl", &["-w", "net.ipv4.conf.bare0.rp_filter=0"])?;
    node.run("ip", &["address", "delete", "10.78.0.1/24", "dev", "bare0"])?;
    wait_announced(platform, "NoReturnRoute", "OffSubnet")?;
    let degraded = platform.wait_condition(("Degraded", "True", "TrafficAtRisk"), DEFAULT_TIMEOUT)?;
    ensure!(degraded.contains(advice) && platform.condition("Ready")?.0 == "True", "{degraded}");
    let page = || client.run("curl", &["-sf", "-m", "2", "http://10.78.0.10/"]);
    ensure!(page().is_err(), "the replies were expected to get lost");
    for arguments in [&["status"][..], &["why", "web", "-n", TEST_NAMESPACE]] {
        let text = e2e::system::command::output(lab.command("lbstack").args(arguments))?;
        ensure!(text.contains(advice) && text.contains("OffSubnet"), "{text}");
    }
    node.run("ip", &["route", "add", "10.78.0.0/24", "dev", "bare0"])?;
    until("a page after following the advice", DEFAULT_TIMEOUT, page)?;
    platform.wait_condition(("Degraded", "", ""), DEFAULT_TIMEOUT)?;
    let (_, message) = platform.wait_reason((TEST_NAMESPACE, "web"), ANNOUNCED, "Announced")?;
    ensure!(message.contains("OffSubnet"), "{message}");
    Ok(())
}

fn many_addresses(lab: &Lab) -> Result<()> {
    const SERVICES: usize = 210;
    let platform = crate::installed(lab)?;
    let mut stack = with_pool("10.79.0.0/24");
    let only_b = json!([{"matchLabels": {"kubernetes.io/hostname": "b"}}]);
    stack["l2Advertisements"] = json!([{"name": "one-node", "ipAddressPools": ["extra"], "nodeSelectors": only_b}]);
    platform.replace_spec_and_wait(&stack)?;
    create(lab, (0..SERVICES).map(|number| extra_service(&format!("s{number}"))))?;
    until("every condition to name node b", DEFAULT_TIMEOUT, || {
        let services = lab.get_json(&["services", "-n", TEST_NAMESPACE])?;
        let services = services["items"].as_array().context("a list of Services")?;
        let named = services.iter().filter(|service| condition(service, ANNOUNCED).2.contains(" from node b ")).count();
        ensure!(named == SERVICES, "{named} of {SERVICES} do");
        Ok(())
    })
}
