//! Interfaces that are added, changed and removed while a speaker runs.
//!
//! Times are kernel timestamps of frames at the far end of the link, which requests the address every
//! [`REQUEST_INTERVAL`]. Running a tool such as `arping` would take longer than the delays being measured.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::netns::Netns;
use e2e::observers::recorder::Recorder;
use e2e::observers::recorder::frame::Claim;
use e2e::observers::recorder::solicitor::Solicitor;
use e2e::platform::service::ANNOUNCED;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, spec, workload};
use e2e::wait::until;
use jiff::Timestamp;
use serde_json::{Value, json};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::speaker_follows_an_interface_that_is_added_changed_and_removed @shared", interface_lifecycle),
    ("node_without_the_subnet_does_not_answer_for_its_local_pod @shared", pod_off_the_subnet),
];

/// Ten times the promised second, because the machine may be busy.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Also the resolution of the measured times.
const REQUEST_INTERVAL: Duration = Duration::from_millis(20);
/// A segment behind node `a`. At first no interface is attached to it.
const SEGMENT: &str = "10.77.0";
const HOST: &str = "behind";
const MAC: &str = "02:77:00:00:00:01";
const MOVED_MAC: &str = "02:77:00:00:00:99";

fn interface_lifecycle(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let pool = json!({"name": "behind", "addresses": [format!("{SEGMENT}.10-{SEGMENT}.12")], "autoAssign": false});
    platform.replace_spec_and_wait(&json!({"pools": [spec::usual_pool(), pool]}))?;
    let mut service = workload::service("iface", "web");
    service["metadata"]["annotations"] = json!({"lbstack.dev/address-pool": "behind"});
    lab.apply(&workload::manifest(&[workload::namespace("iface"), workload::deployment("iface", "web", 1), service]))?;
    let address = platform.wait_address("iface", "web", DEFAULT_TIMEOUT)?;
    let far = until("the address to be answered off its subnet", DEFAULT_TIMEOUT, || announcing(&platform, &address))?;
    ensure!(far.1["note"] == "OffSubnet" && far.1["interfaces"] == json!(["eth0"]), "{} announces {}", far.0, far.1);

    let behind = Netns::create(HOST)?;
    let outcome = follow(&platform, &behind, &address);
    // If the test failed early, this also deletes the node's end of the veth pair.
    let _gone = behind.run("ip", &["link", "delete", "eth0"]);
    behind.delete()?;
    outcome?;
    let back = until("the address to be answered off its subnet again", DEFAULT_TIMEOUT, || {
        let (node, announced) = announcing(&platform, &address)?;
        ensure!(announced["note"] == "OffSubnet", "{node} announces {announced}");
        Ok(node)
    })?;
    ensure!(back == far.0, "{} answered off the subnet, and now {back} does", far.0);
    Ok(())
}

fn pod_off_the_subnet(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let node = lab.node("a")?.netns()?;
    node.run("ip", &["link", "add", "lan1", "up", "type", "veth", "peer", "name", "lan2"])?;
    node.run("ip", &["link", "set", "lan2", "up"])?;
    node.run("ip", &["address", "add", &format!("{SEGMENT}.1/24"), "dev", "lan1"])?;
    let outcome = stays_silent_with_pod_on_c(&platform);
    node.run("ip", &["link", "delete", "lan1"])?;
    outcome
}

fn stays_silent_with_pod_on_c(platform: &Platform<'_>) -> Result<()> {
    let address = format!("{SEGMENT}.10");
    let pool = json!({"name": "behind", "addresses": [address], "autoAssign": false});
    platform.replace_spec_and_wait(&json!({"pools": [spec::usual_pool(), pool]}))?;
    let (mut pods, mut service) = (workload::deployment("iface", "web", 1), workload::service("iface", "web"));
    pods["spec"]["template"]["spec"]["nodeName"] = json!("c");
    service["metadata"]["annotations"] = json!({"lbstack.dev/address-pool": "behind"});
    service["spec"]["externalTrafficPolicy"] = json!("Local");
    platform.lab.apply(&workload::manifest(&[workload::namespace("iface"), pods, service]))?;

    let (status, message) = platform.wait_reason(("iface", "web"), ANNOUNCED, "PodsOffSubnet")?;
    ensure!(status == "False" && message.contains(&format!("{SEGMENT}.0/24")), "{status}: {message}");
    let answers = platform.lab.client().responders(address.parse()?)?;
    ensure!(answers.is_empty(), "{answers:?} answer on the wrong network");
    platform.wait_condition(("Degraded", "True", "TrafficAtRisk"), DEFAULT_TIMEOUT).map(drop)
}

fn follow(platform: &Platform<'_>, behind: &Netns, address: &str) -> Result<()> {
    let lab = platform.lab;
    let node = lab.node("a")?.netns()?;
    let far_end = FarEnd::set_up(behind, address.parse().context("the Service's address")?)?;
    let (added, after_up) = far_end.attach_to(&node)?;
    let (owner, announced) = until("the status to list the new interface", DEFAULT_TIMEOUT, || {
        let (owner, announced) = announcing(platform, address)?;
        ensure!(announced["interfaces"] == json!(["lan1"]) && announced["note"].is_null(), "{owner}: {announced}");
        Ok((owner, announced))
    })?;
    ensure!(owner == "a", "{owner} announces {announced}");
    let changed = far_end.change_mac(&node)?;
    let removed = far_end.remove(&node, lab.observers().recorder())?;
    lab.log(format_args!(
        "a new interface answers {} ms after it was added and {} ms after link-up, with a new MAC after {} ms; {} ms after its removal, \
         another one answers",
        added.as_millis(),
        after_up.as_millis(),
        changed.as_millis(),
        removed.as_millis()
    ));
    let times = [added, changed, removed];
    ensure!(
        times.iter().all(|time| *time < TIMEOUT),
        "delays after adding, changing and removing the interface: {times:?}"
    );
    Ok(())
}

/// The host at the far end of the new link. It requests the address continuously and records the replies.
struct FarEnd {
    netns: Netns,
    target: IpAddr,
    recorder: Recorder,
    _solicitor: Solicitor,
}

impl FarEnd {
    /// Creates the veth pair with both ends on this host, and starts sending requests.
    fn set_up(netns: &Netns, target: IpAddr) -> Result<Self> {
        netns.run("ip", &["link", "add", "lan1", "address", MAC, "type", "veth", "peer", "name", "eth0"])?;
        netns.run("ip", &["address", "add", &format!("{SEGMENT}.2/24"), "dev", "eth0"])?;
        // The sender needs a source address in each family.
        netns.run("ip", &["address", "add", "fd77::2/64", "dev", "eth0", "nodad"])?;
        netns.run("ip", &["link", "set", "eth0", "up"])?;
        let (recorder, solicitor) = netns.within(move || {
            let recorder = Recorder::start("eth0")?;
            Ok((recorder, Solicitor::start_every(REQUEST_INTERVAL, "eth0", move || [target].into())?))
        })?;
        Ok(Self { netns: netns.clone(), target, recorder, _solicitor: solicitor })
    }

    /// Moves one end into a node. Returns the time to the first reply, from the move and from link-up.
    fn attach_to(&self, node: &Netns) -> Result<(Duration, Duration)> {
        let added = Timestamp::now();
        self.netns.run("ip", &["link", "set", "lan1", "netns", node.name()])?;
        node.run("ip", &["address", "add", &format!("{SEGMENT}.1/24"), "dev", "lan1"])?;
        let up = Timestamp::now();
        node.run("ip", &["link", "set", "lan1", "up"])?;
        let answered = self.first_answer(MAC, added)?;
        Ok((between(added, answered), between(up, answered)))
    }

    /// Changes the MAC of the node's end. Returns the time to the first reply with the new MAC.
    fn change_mac(&self, node: &Netns) -> Result<Duration> {
        let changed = Timestamp::now();
        node.run("ip", &["link", "set", "lan1", "address", MOVED_MAC])?;
        Ok(between(changed, self.first_answer(MOVED_MAC, changed)?))
    }

    /// Deletes the link. Returns the time until a node claims the address on the lab's segment.
    fn remove(&self, node: &Netns, segment: &Recorder) -> Result<Duration> {
        let removed = Timestamp::now();
        node.run("ip", &["link", "delete", "lan1"])?;
        let claimed = first_claim(segment, removed, |claim| claim.address == self.target)?;
        Ok(between(removed, claimed))
    }

    fn first_answer(&self, mac: &str, since: Timestamp) -> Result<Timestamp> {
        first_claim(&self.recorder, since, |claim| {
            !claim.gratuitous && claim.address == self.target && claim.mac.to_string() == mac
        })
    }
}

/// Waits for the first matching claim after `since` and returns its time.
fn first_claim(recorder: &Recorder, since: Timestamp, matches: impl Fn(&Claim) -> bool) -> Result<Timestamp> {
    until("a frame that claims the address", DEFAULT_TIMEOUT, || {
        let captures = recorder.captures(since, Timestamp::now());
        let first = captures.iter().find(|capture| capture.parsed.claim().is_some_and(|claim| matches(&claim)));
        first.map(|capture| capture.at).with_context(|| format!("none of {} frames matches", captures.len()))
    })
}

fn between(from: Timestamp, to: Timestamp) -> Duration {
    to.duration_since(from).unsigned_abs()
}

/// Returns the node that announces an address, and its status entry.
fn announcing(platform: &Platform<'_>, address: &str) -> Result<(String, Value)> {
    let speakers = platform.lab.get_json(&["speakers", "-n", NAMESPACE])?;
    let mut found = Vec::new();
    for speaker in speakers["items"].as_array().into_iter().flatten() {
        let entries = speaker["status"]["announcing"].as_array().cloned().unwrap_or_default();
        let name = speaker["metadata"]["name"].as_str().unwrap_or_default().to_owned();
        found
            .extend(entries.into_iter().filter(|entry| entry["address"] == address).map(|entry| (name.clone(), entry)));
    }
    ensure!(found.len() == 1, "announced by {found:?}");
    found.pop().context("the list has one entry")
}
