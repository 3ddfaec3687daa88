//! A restore of the datastore takes revisions back. The API server accepts a watch from a future revision and sends
//! nothing, so every component must notice the restore and list again.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::faults::status;
use e2e::harness::{Suite, Test};
use e2e::lab::{Lab, LabOptions, PodProcess};
use e2e::observers::checker::Span;
use e2e::platform::dead_pods::REASON;
use e2e::platform::service::ANNOUNCED;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, STACK, condition, workload};
use e2e::wait::until;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::bgp::cluster::items;

/// With default timers, the node controller neither misses a restarting kubelet nor marks a pod before the operator.
pub(crate) const SUITE: Suite =
    Suite { name: "stack", areas: &[("restore", TESTS)], lab: || LabOptions::default().with_default_timing() };

const TESTS: &[(&str, Test)] = &[("long::every_component_follows_a_restored_datastore_without_a_restart", restore)];

const SHOP: &str = "restored";
/// The address of the Service that the backup lacks. It is far into the pool, so no new Service gets it.
const LOST: &str = "192.168.33.230";
/// The node that loses power.
const VICTIM: &str = "c";
/// The time for all checks after the restore together.
const LIMIT: Duration = Duration::from_secs(90);

fn restore(lab: &Lab) -> Result<()> {
    lab.age_datastore()?;
    let platform = install(lab)?;
    let kept = wait_served(&platform, "kept", DEFAULT_TIMEOUT)?;
    let local = wait_served(&platform, "local", DEFAULT_TIMEOUT)?;
    let backup = lab.back_up_datastore()?;
    let mut lost = workload::service(SHOP, "kept");
    lost["metadata"]["name"] = json!("lost");
    lost["spec"]["loadBalancerIP"] = json!(LOST);
    lab.apply(&lost.to_string())?;
    ensure!(wait_served(&platform, "lost", DEFAULT_TIMEOUT)? == LOST, "the Service did not get {LOST}");
    let (owner, containers) = (platform.wait_owner(&kept, DEFAULT_TIMEOUT)?, containers(lab)?);

    let (unknown, from) = (status::unknown("lbstack has not noticed the restore"), Timestamp::now());
    lab.restore_datastore(&backup)?;
    let restored = Instant::now();
    let left = || LIMIT.saturating_sub(restored.elapsed());
    let changes = [workload::daemon_set(SHOP, "new"), workload::service(SHOP, "new"), one_pod("local", "b")];
    lab.apply(&workload::manifest(&changes))?;
    let new = wait_served(&platform, "new", left())?;
    until("the Local address to follow its pod to b", left(), || {
        let (owner, page) = (platform.owner(&local)?, lab.client().pod_behind(&format!("http://{local}/"))?);
        ensure!(owner == "b" && page.message == "b", "{owner} answers, with a pod on {}", page.message);
        Ok(())
    })?;
    until("the lost Service to be forgotten", left(), || ensure_forgotten(lab, &new))?;
    // Until now, the speakers could not know that no Service holds the lost address.
    lab.observers().declare(|declared| declared.api_outages.push(Span { from, to: Timestamp::now() }));
    ensure!(wait_served(&platform, "kept", left())? == kept, "the Service has lost {kept}");
    ensure_only_owner(&platform, &kept, &owner, from)?;
    drop(unknown);

    until("the new pods to be Ready", left(), || {
        let status = lab.get_json(&["daemonset", "-n", SHOP, "new"])?["status"].take();
        ensure!(status["numberReady"] == 3, "{status}");
        Ok(())
    })?;
    let pod = platform.pod_on((SHOP, "new"), VICTIM)?;
    containers.iter().try_for_each(Container::ensure_running)?;
    lab.node(VICTIM)?.power_off()?;
    until("the dead node's pod to be marked", left(), || {
        let (status, reason, _) = condition(&lab.get_json(&["pod", "-n", SHOP, &pod])?, "Ready");
        ensure!(status == "False" && reason == REASON, "it has Ready={status} with the reason {reason:?}");
        Ok(())
    })?;
    ensure!(!left().is_zero(), "the recovery took {:?}", restored.elapsed());
    containers.iter().filter(|container| container.node != VICTIM).try_for_each(Container::ensure_running)
}

/// Installs lbstack with `fastFailover.pods`, and creates the Services `kept` and `local`.
fn install(lab: &Lab) -> Result<Platform<'_>> {
    let platform = crate::installed_by_flux(lab)?;
    platform.permit_marking(true)?;
    platform.change_stack("Mark dead pods", &format!("{STACK}  fastFailover: {{pods: true}}\n"))?;
    let [mut kept, mut local] = ["kept", "local"].map(|name| workload::service(SHOP, name));
    // A kubelet that restarts reports its pods as not ready for a moment, which would withdraw the address.
    kept["spec"]["publishNotReadyAddresses"] = json!(true);
    local["spec"]["externalTrafficPolicy"] = json!("Local");
    let objects = [workload::namespace(SHOP), one_pod("kept", "a"), one_pod("local", "a"), kept, local];
    lab.apply(&workload::manifest(&objects))?;
    lab.settle()?;
    platform.wait_marking_possible()?;
    Ok(platform)
}

fn one_pod(name: &str, node: &str) -> Value {
    let mut deployment = workload::deployment(SHOP, name, 1);
    deployment["spec"]["template"]["spec"]["nodeName"] = json!(node);
    deployment
}

/// Waits until a Service is announced and the client gets a page from it; returns its address.
fn wait_served(platform: &Platform<'_>, name: &str, bound: Duration) -> Result<String> {
    until(&format!("the Service {name} to be served"), bound, || {
        let address = platform.addresses(SHOP, name)?.pop().context("it has no address")?;
        let announced = platform.service_condition(SHOP, name, ANNOUNCED)?;
        ensure!(announced.0 == "True", "Announced is {announced:?}");
        platform.lab.client().pod_behind(&format!("http://{address}/"))?;
        Ok(address)
    })
}

/// The Speakers in the backup lack [`LOST`] too, so they count only once they report the `new` address.
fn ensure_forgotten(lab: &Lab, new: &str) -> Result<()> {
    let responders = lab.client().responders(LOST.parse()?)?;
    ensure!(responders.is_empty(), "{responders:?} answer for {LOST}");
    let speakers = lab.get_json(&["speakers", "-n", NAMESPACE])?.to_string();
    ensure!(speakers.contains(new) && !speakers.contains(LOST), "the Speakers are {speakers}");
    Ok(())
}

/// Fails unless `owner` answers for the address, and no other node has claimed it.
fn ensure_only_owner(platform: &Platform<'_>, address: &str, owner: &str, since: Timestamp) -> Result<()> {
    ensure!(platform.owner(address)? == owner, "{owner} no longer answers for {address}");
    let address: IpAddr = address.parse()?;
    for capture in platform.lab.observers().recorder().captures(since, Timestamp::now()) {
        if let Some(claim) = capture.parsed.claim().filter(|claim| claim.address == address) {
            let node = platform.node_of(&claim.mac.to_string())?;
            ensure!(node == owner, "{node} took {address} from {owner} at {}", capture.at);
        }
    }
    Ok(())
}

/// A container of lbstack. Its process shows a restart even if the pod's status is out of date.
struct Container {
    pod: String,
    node: String,
    process: PodProcess,
}

impl Container {
    fn ensure_running(&self) -> Result<()> {
        ensure!(self.process.is_alive(), "the container of {} on {} has exited", self.pod, self.node);
        Ok(())
    }
}

fn containers(lab: &Lab) -> Result<Vec<Container>> {
    let container = |object: &Value| -> Result<Container> {
        let pod = object["metadata"]["name"].as_str().context("the pod has no name")?.to_owned();
        let node = object["spec"]["nodeName"].as_str().context("the pod has no node")?.to_owned();
        // Any later process is a probe.
        let first = lab.pod_processes(NAMESPACE, &pod, "lbstack")?.into_iter().min_by_key(|process| process.pid);
        Ok(Container { pod, node, process: first.context("the pod has no process")? })
    };
    let pods = lab.get_json(&["pods", "-n", NAMESPACE])?;
    let current = items(&pods["items"]).filter(|pod| pod["metadata"]["deletionTimestamp"].is_null());
    current.map(container).collect()
}
