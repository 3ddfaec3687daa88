//! The stack's `Ready` condition, which means that every address is announced: which failures change it, and how soon.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::canary::Canary;
use e2e::platform::spec::usual;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, condition, workload};
use e2e::wait::until;
use jiff::{SignedDuration, Timestamp};
use nix::sys::signal::Signal;
use serde_json::json;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::crashing_speaker_makes_the_stack_unready_until_it_recovers", crashing_speaker),
    ("long::powered_off_node_leaves_the_stack_ready", powered_off_node),
    ("long::unannounced_address_makes_the_stack_unready @shared", unannounced_address),
];

/// The target is 15 s. The test allows for a busy machine and prints the measured time.
fn crashing_speaker(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let pods = ["-l", "lbstack.dev/component=speaker", "--field-selector=spec.nodeName=c", "-o", "name"];
    let pod = lab.kubectl(&[&["get", "pods", "-n", NAMESPACE], &pods[..]].concat())?;
    let pod = pod.trim().strip_prefix("pod/").context("no speaker on node c")?.to_owned();
    wait_for_old_nodes(lab)?;
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !stop.load(Ordering::Relaxed) {
                for process in lab.pod_processes(NAMESPACE, &pod, "lbstack").unwrap_or_default() {
                    // An error means that the process has already exited.
                    let _ = process.signal(Signal::SIGKILL);
                }
                std::thread::sleep(Duration::from_millis(100));
            }
        });
        let began = Instant::now();
        // Check everything in one snapshot: the next status may be from a moment between two crashes.
        let unready = until("a stack that is not Ready", DEFAULT_TIMEOUT, || {
            let stack = platform.stack()?;
            let (status, reason, message) = condition(&stack, "Ready");
            ensure!(status == "False" && reason == "SpeakersNotReady", "{}", stack["status"]["conditions"]);
            ensure!(message.contains("2/3") && message.contains('c'), "{message}");
            ensure!(condition(&stack, "SpeakersReady").0 == "False", "{}", stack["status"]["conditions"]);
            ensure!(stack["status"]["summary"]["speakers"] == "2/3", "{}", stack["status"]["summary"]);
            let mut steps = stack["status"]["steps"].as_array().into_iter().flatten();
            let speakers = steps.find(|step| step["name"] == "Speakers").context("no step for the speakers")?;
            ensure!(speakers["status"] == "Progressing", "{speakers}");
            Ok(())
        });
        lab.log(format_args!("Ready=False {} ms after the first crash", began.elapsed().as_millis()));
        stop.store(true, Ordering::Relaxed);
        unready
    })?;
    // A new pod avoids the kubelet's crash loop backoff.
    lab.kubectl(&["delete", "pod", "-n", NAMESPACE, &pod, "--timeout=60s"])?;
    platform.wait_settled(DEFAULT_TIMEOUT).map(drop)
}

fn powered_off_node(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let before = ready_since(&platform)?;
    let node = lab.node("c")?;
    node.power_off()?;
    lab.wait_node("c", false, DEFAULT_TIMEOUT)?;
    until("the node not to be counted", DEFAULT_TIMEOUT, || {
        let stack = platform.stack()?;
        ensure!(stack["status"]["summary"]["speakers"] == "2/2", "{}", stack["status"]["summary"]);
        ensure!(condition(&stack, "Ready").0 == "True", "{}", stack["status"]["conditions"]);
        Ok(())
    })?;
    platform.wait_speaker("c", "Unknown")?;
    lab.repair()?;
    until("the node to be counted again", DEFAULT_TIMEOUT, || {
        let stack = platform.stack()?;
        ensure!(stack["status"]["summary"]["speakers"] == "3/3", "{}", stack["status"]["summary"]);
        Ok(())
    })?;
    platform.wait_speaker("c", "True")?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    ensure!(ready_since(&platform)? == before, "Ready changed during the test");
    Ok(())
}

fn unannounced_address(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let canary = Canary::start(&platform, "unannounced")?;
    let mut spec = usual();
    let nowhere = json!([{"matchLabels": {"kubernetes.io/hostname": "nowhere"}}]);
    spec["pools"] = json!([spec["pools"][0], {"name": "silent", "addresses": ["192.168.33.245"], "autoAssign": false}]);
    spec["l2Advertisements"] = json!([{"name": "nowhere", "ipAddressPools": ["silent"], "nodeSelectors": nowhere}]);
    platform.replace_spec_and_wait(&spec)?;
    let mut service = workload::service("unannounced", "silent");
    service["metadata"]["annotations"] = json!({"lbstack.dev/address-pool": "silent"});
    service["spec"]["selector"] = json!({"app": "web"});
    lab.apply(&service.to_string())?;
    platform.wait_address("unannounced", "silent", DEFAULT_TIMEOUT)?;
    let message = platform.wait_condition(("Ready", "False", "NotAnnounced"), DEFAULT_TIMEOUT)?;
    ensure!(message.contains("192.168.33.245") && message.contains("unannounced/silent"), "{message}");
    lab.observers().declare(|declared| _ = declared.changes.insert("unannounced/silent".to_owned()));
    lab.kubectl(&["delete", "service", "-n", "unannounced", "silent"])?;
    platform.restore()?;
    canary.ensure_undisturbed()
}

/// Waits out the minute that the operator gives a new node to start its speaker.
fn wait_for_old_nodes(lab: &Lab) -> Result<()> {
    until("every node to be Ready for over a minute", DEFAULT_TIMEOUT * 2, || {
        let nodes = lab.get_json(&["nodes"])?;
        for node in nodes["items"].as_array().context("no nodes")? {
            let conditions = node["status"]["conditions"].as_array().context("no conditions")?;
            let ready = conditions.iter().find(|condition| condition["type"] == "Ready").context("no Ready")?;
            let since: Timestamp = ready["lastTransitionTime"].as_str().context("no time")?.parse()?;
            let age = Timestamp::now().duration_since(since);
            ensure!(age > SignedDuration::from_secs(61), "{} is Ready since {since}", node["metadata"]["name"]);
        }
        Ok(())
    })
}

fn ready_since(platform: &Platform<'_>) -> Result<String> {
    let stack = platform.wait_settled(DEFAULT_TIMEOUT)?;
    let conditions = stack["status"]["conditions"].as_array().cloned().unwrap_or_default();
    let ready = conditions.iter().find(|condition| condition["type"] == "Ready").context("no Ready")?;
    Ok(ready["lastTransitionTime"].to_string())
}
