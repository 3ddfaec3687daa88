//! Address conflicts with a foreign host, before and after the address is announced.

use std::net::IpAddr;

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::Plug;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, spec, workload};
use e2e::wait::until;
use serde_json::json;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("address_held_by_a_foreign_host_is_withheld_until_released_and_then_defended @shared", foreign_host_conflict),
    ("new_address_of_a_foreign_host_is_replaced @shared", replacement),
];

/// The test's namespace and Service.
const WEB: (&str, &str) = ("conflict", "web");
/// The first address of its pool, so that the Service gets it.
const ADDRESS: &str = "192.168.33.240";
const NEXT_ADDRESS: &str = "192.168.33.241";
const ANNOUNCED: &str = "lbstack.dev/Announced";

fn foreign_host_conflict(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    platform.wait_speakers()?;
    let pool = json!({"name": "conflict", "addresses": [ADDRESS], "autoAssign": false});
    platform.replace_spec_and_wait(&json!({"pools": [spec::usual_pool(), pool]}))?;
    let foreign = lab.add_client("foreign", 1)?;
    let outcome = conflict_before_and_after_announcing(&platform, &foreign);
    foreign.remove()?;
    outcome
}

fn replacement(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    platform.wait_speakers()?;
    let pool = json!({"name": "conflict", "addresses": [ADDRESS, NEXT_ADDRESS], "autoAssign": false});
    platform.replace_spec_and_wait(&json!({"pools": [spec::usual_pool(), pool]}))?;
    lab.observers().declare(|declared| declared.changes.extend([format!("{}/{}", WEB.0, WEB.1)]));
    let foreign = lab.add_client("foreign", 1)?;
    let outcome = replace_before_announcing(&platform, &foreign);
    foreign.remove()?;
    outcome
}

fn replace_before_announcing(platform: &Platform<'_>, foreign: &Plug) -> Result<()> {
    set_address(foreign, true)?;
    create_workload(platform)?;
    let (warning, mac) = (platform.wait_warning(WEB.0, WEB.1, "AddressInUse")?, foreign.host().mac());
    ensure!(warning.contains(ADDRESS) && warning.contains(&mac), "the foreign host is {mac}: {warning}");
    platform.wait_reason(WEB, ANNOUNCED, "Announced")?;
    let addresses = platform.addresses(WEB.0, WEB.1)?;
    ensure!(addresses == [NEXT_ADDRESS], "the Service has {addresses:?}");
    let url = format!("http://{NEXT_ADDRESS}/");
    until("a page from the Service", DEFAULT_TIMEOUT, || platform.lab.client().pod_behind(&url)).map(drop)
}

fn create_workload(platform: &Platform<'_>) -> Result<()> {
    let mut service = workload::service(WEB.0, WEB.1);
    service["metadata"]["annotations"]["lbstack.dev/address-pool"] = json!("conflict");
    let objects = [workload::namespace(WEB.0), workload::deployment(WEB.0, WEB.1, 3), service];
    platform.lab.apply(&workload::manifest(&objects)).map(drop)
}

fn conflict_before_and_after_announcing(platform: &Platform<'_>, foreign: &Plug) -> Result<()> {
    let mac = foreign.host().mac();
    set_address(foreign, true)?;
    create_workload(platform)?;
    let (status, message) = platform.wait_reason(WEB, ANNOUNCED, "AddressInUse")?;
    ensure!(status == "False" && message.contains(&mac), "the foreign host is {mac}: {status}, {message}");
    let warning = platform.wait_warning(WEB.0, WEB.1, "AddressInUse")?;
    ensure!(warning.contains(&mac), "the foreign host is {mac}: {warning}");
    let address: IpAddr = ADDRESS.parse()?;
    let answers = platform.lab.client().responders(address)?;
    ensure!(answers == [mac.to_lowercase()], "{answers:?} answer, but only {mac} should");

    set_address(foreign, false)?;
    let owner = platform.wait_owner(ADDRESS, DEFAULT_TIMEOUT)?;
    platform.wait_reason(WEB, ANNOUNCED, "Announced")?;
    let event_message = until("the Announcing event", DEFAULT_TIMEOUT, || announcing(platform))?;
    ensure!(
        event_message == format!("announcing {ADDRESS} from node {owner} with protocol layer2"),
        "the event's message is {event_message}"
    );
    let url = format!("http://{ADDRESS}/");
    until("a page from the Service", DEFAULT_TIMEOUT, || platform.lab.client().pod_behind(&url))?;

    // The foreign host sends a gratuitous ARP, as it would at boot. It must not answer requests, because the checker
    // fails a test in which two hosts answer.
    foreign.netns().run("sysctl", &["-w", "net.ipv4.conf.all.arp_ignore=8"])?;
    set_address(foreign, true)?;
    let claimed = foreign.netns().run("arping", &["-U", "-c", "1", "-I", "eth0", ADDRESS]);
    set_address(foreign, false)?;
    claimed?;
    let (status, message) = platform.wait_reason(WEB, ANNOUNCED, "AddressConflict")?;
    ensure!(status == "True" && message.contains(&mac), "the foreign host is {mac}: {status}, {message}");
    platform.wait_warning(WEB.0, WEB.1, "AddressConflict")?;
    let known = platform.lab.client().neighbor(address)?.and_then(|known| known.mac).context("the client's table")?;
    ensure!(platform.node_of(&known)? == owner, "the client's neighbor entry was not corrected: {known}");
    Ok(())
}

fn set_address(foreign: &Plug, present: bool) -> Result<()> {
    let verb = if present { "add" } else { "delete" };
    foreign.netns().run("ip", &["address", verb, &format!("{ADDRESS}/32"), "dev", "eth0"]).map(drop)
}

/// Returns the message of the Service's only `Announcing` event.
fn announcing(platform: &Platform<'_>) -> Result<String> {
    let selector = format!("--field-selector=reason=Announcing,involvedObject.name={}", WEB.1);
    let events = platform.lab.get_json(&["events", "-n", WEB.0, &selector])?;
    let events = events["items"].as_array().context("events")?;
    let [event] = events.as_slice() else { anyhow::bail!("there are {}", events.len()) };
    event["message"].as_str().map(str::to_owned).context("its message")
}
