//! A cluster of one node, whose Services share that node's own address (`examples/single-node.yaml`).

use anyhow::{Result, ensure};
use e2e::cluster::node::NodeOptions;
use e2e::harness::Test;
use e2e::lab::{Lab, LabOptions};
use e2e::platform::service::{ALLOCATED, ANNOUNCED};
use e2e::platform::{DEFAULT_TIMEOUT, Platform, workload};
use e2e::system::tools::repository;
use e2e::wait::until;
use serde_json::{Value, json};

const NAMESPACE: &str = "default";
/// The addresses of nodes `a` and `b`.
const OWN: &str = "192.168.33.21";
const SECOND: &str = "192.168.33.22";

const TESTS: &[(&str, Test)] = &[("long::services_share_the_address_of_the_only_node", only_node)];

fn main() {
    e2e::harness::main(&[("node_address", TESTS)], &LabOptions::with_nodes(1));
}

fn only_node(lab: &Lab) -> Result<()> {
    let platform = Platform::new(lab)?;
    let example = std::fs::read_to_string(repository().join("examples/single-node.yaml"))?;
    let stack = example.split("\n---\n").next().unwrap_or_default().replace("203.0.113.10", OWN);
    platform.install(&stack)?;
    lab.apply(&workload::manifest(&[
        workload::deployment(NAMESPACE, "web", 1),
        service("web", 80),
        service("api", 8080),
    ]))?;
    two_services_are_served(&platform)?;
    ssh_is_refused(&platform)?;
    turning_it_off_drains(&platform)?;
    address_of_a_dead_node_is_not_ready(&platform)
}

fn two_services_are_served(platform: &Platform<'_>) -> Result<()> {
    for (name, port) in [("web", 80), ("api", 8080)] {
        expect_served(platform, name, port)?;
    }
    platform.wait_condition(("Ready", "True", ""), DEFAULT_TIMEOUT)?;
    expect_output(platform, &["status"], &["Ready:     True", "NodeAddress for 192.168.33.21 on node a", "0 waiting"])?;
    expect_output(platform, &["why", "default/api"], &["a: has the address itself", "cannot fail over"])?;
    let status = platform.lab.get_json(&["speaker", "a", "-n", e2e::platform::NAMESPACE])?["status"].take();
    ensure!(status["announcingCount"] == 0 && status["withheld"][0]["reason"] == "NodeAddress", "{status}");
    Ok(())
}

fn ssh_is_refused(platform: &Platform<'_>) -> Result<()> {
    let lab = platform.lab;
    lab.observers().declare(|declared| _ = declared.changes.insert(format!("{NAMESPACE}/api")));
    lab.apply(&workload::manifest(&[service("git", 22), service("api", 22)]))?;
    for name in ["git", "api"] {
        let (status, message) = platform.wait_reason((NAMESPACE, name), ALLOCATED, "AddressBlocked")?;
        ensure!(status == "False" && message.contains("SSH server of node a"), "{name}: {status}: {message}");
        ensure!(platform.addresses(NAMESPACE, name)?.is_empty(), "{name} has an address");
    }
    platform.delete_service(NAMESPACE, "git")?;
    lab.apply(&service("api", 8080).to_string())?;
    expect_served(platform, "api", 8080)
}

fn turning_it_off_drains(platform: &Platform<'_>) -> Result<()> {
    platform.replace_spec_and_wait(&json!({"pools": [{"name": "node", "addresses": [OWN]}]}))?;
    platform.wait_condition(("Draining", "True", ""), DEFAULT_TIMEOUT)?;
    platform.restart_operator()?;
    for (name, port) in [("web", 80), ("api", 8080)] {
        platform.wait_reason((NAMESPACE, name), ALLOCATED, "Draining")?;
        expect_served(platform, name, port)?;
    }
    // By now the speaker's preflight checks have seen the address on its interface.
    let stack = platform.wait_settled(DEFAULT_TIMEOUT)?;
    ensure!(e2e::platform::condition(&stack, "Degraded").0 != "True", "the stack is degraded: {}", stack["status"]);
    Ok(())
}

fn address_of_a_dead_node_is_not_ready(platform: &Platform<'_>) -> Result<()> {
    let lab = platform.lab;
    let node = lab.add_node(&NodeOptions::worker("b"))?;
    let pool = json!({"name": "node", "addresses": [OWN, SECOND], "allowNodeAddresses": true});
    platform.replace_spec_and_wait(&json!({"pools": [pool]}))?;
    lab.apply(&service("second", 80).to_string())?;
    let (_, message) = platform.wait_reason((NAMESPACE, "second"), ANNOUNCED, "Announced")?;
    ensure!(message.starts_with(&format!("serving {SECOND} on node b")), "{message}");
    node.power_off()?;
    let (status, message) = platform.wait_reason((NAMESPACE, "second"), ANNOUNCED, "AddressOfOtherNode")?;
    ensure!(status == "False" && message.contains("of node b and cannot fail over"), "{status}: {message}");
    platform.wait_condition(("Announced", "False", "NotAnnounced"), DEFAULT_TIMEOUT)?;
    platform.wait_condition(("Ready", "False", ""), DEFAULT_TIMEOUT).map(drop)
}

/// A Service for the pods of `web`, without annotations.
fn service(name: &str, port: u16) -> Value {
    let mut service = workload::service(NAMESPACE, "web");
    service["metadata"]["name"] = json!(name);
    service["spec"]["ports"][0]["port"] = json!(port);
    service
}

fn expect_served(platform: &Platform<'_>, name: &str, port: u16) -> Result<()> {
    until(&format!("{name} to be served on {OWN}"), DEFAULT_TIMEOUT, || {
        let (status, reason, message) = platform.service_condition(NAMESPACE, name, ANNOUNCED)?;
        let is_complete = message.contains(&format!("{OWN} on node a")) && message.contains("cannot fail over");
        ensure!(status == "True" && reason == "Announced" && is_complete, "{status} {reason}: {message}");
        platform.lab.client().pod_behind(&format!("http://{OWN}:{port}/")).map(drop)
    })
}

fn expect_output(platform: &Platform<'_>, arguments: &[&str], parts: &[&str]) -> Result<()> {
    let text = until(&format!("`lbstack {}` to describe the address", arguments[0]), DEFAULT_TIMEOUT, || {
        let text = String::from_utf8(platform.lab.command("lbstack").args(arguments).output()?.stdout)?;
        ensure!(parts.iter().all(|part| text.contains(part)), "not all of {parts:?} are in:\n{text}");
        Ok(text)
    })?;
    platform.lab.log(text);
    Ok(())
}
