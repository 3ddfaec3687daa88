//! Shared by the tests of node rules: the cluster with the switch on, its pods, and a router's configuration.

use std::net::IpAddr;

use anyhow::{Result, ensure};
use e2e::lab::Lab;
use e2e::network::netns::Netns;
use e2e::platform::served::NAMESPACE as SERVED;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, spec, workload};
use e2e::system::command;
use e2e::wait::until;
use serde_json::{Value, json};

/// The Service that a test creates for itself, in the namespace of the shared one.
const SERVICE: &str = "own";

pub(crate) const FRR: &str = "router bgp 64501
    no bgp ebgp-requires-policy
    neighbor nodes peer-group
    neighbor nodes remote-as 64500
    bgp listen range 192.168.33.0/24 peer-group nodes
    address-family ipv6 unicast
    neighbor nodes activate
    exit-address-family
";

/// The usual stack with the switch on.
pub(crate) fn with_rules() -> Value {
    json!({"pools": [spec::usual_pool()], "nodeRules": true})
}

/// Returns the lab with rules on every node.
pub(crate) fn prepare(lab: &Lab) -> Result<Platform<'_>> {
    let platform = crate::installed(lab)?;
    platform.wait_node_rules(true)?;
    Ok(platform)
}

/// Creates a dual-stack Service for the shared pods, with addresses from `pool`, and returns those.
pub(crate) fn create_service(platform: &Platform<'_>, pool: &str, target_port: u16) -> Result<Vec<IpAddr>> {
    let mut service = workload::service(SERVED, SERVICE);
    service["metadata"]["annotations"] = json!({"lbstack.dev/address-pool": pool});
    service["spec"]["selector"] = json!({"app": "web"});
    service["spec"]["ports"][0]["targetPort"] = json!(target_port);
    service["spec"]["ipFamilyPolicy"] = json!("RequireDualStack");
    platform.lab.apply(&workload::manifest(&[service]))?;
    until("an address of each family", DEFAULT_TIMEOUT, || {
        let addresses = platform.addresses(SERVED, SERVICE)?;
        ensure!(addresses.len() == 2, "it has {addresses:?}");
        addresses.iter().map(|address| Ok(address.parse()?)).collect()
    })
}

pub(crate) fn patch_service(platform: &Platform<'_>, spec: &Value) -> Result<()> {
    let patch = json!({"spec": spec}).to_string();
    platform.lab.kubectl(&["patch", "service", "-n", SERVED, SERVICE, "--type=merge", "--patch", &patch]).map(drop)
}

pub(crate) fn delete_service(platform: &Platform<'_>) -> Result<()> {
    platform.lab.kubectl(&["delete", "service", "-n", SERVED, SERVICE, "--ignore-not-found"]).map(drop)
}

/// The output of `lbstack why` for the Service of [`create_service`].
pub(crate) fn why(lab: &Lab) -> Result<String> {
    let output = lab.command("lbstack").args(["why", &format!("{SERVED}/{SERVICE}")]).output()?;
    Ok(String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

/// The network namespaces of the shared Service's pods.
pub(crate) fn pods(lab: &Lab) -> Result<Vec<Netns>> {
    lab.workload_netns(SERVED)
}

/// Waits until the stack is Ready, and its `Degraded` message has all these words. Without words, it must have none.
pub(crate) fn wait_degraded(platform: &Platform<'_>, words: &[&str]) -> Result<()> {
    if words.is_empty() { platform.wait_not_degraded() } else { platform.wait_degraded(words) }?;
    platform.wait_settled(DEFAULT_TIMEOUT).map(drop)
}

/// Loads the speakers' tables of a listing on a new host that has only `eth0`, as a saved firewall does at boot.
pub(crate) fn ensure_loads_at_boot(lab: &Lab, listing: &str) -> Result<()> {
    let file = lab.site().directory.join("saved.nft");
    let ours: String = listing.split_inclusive("\n}\n").filter(|table| table.contains(" lbstack-speaker-")).collect();
    std::fs::write(&file, ours)?;
    let boot = format!("ip link add eth0 type veth peer other && nft -f {}", file.display());
    command::run("unshare", &["--net", "sh", "-c", &boot]).map(drop)
}
