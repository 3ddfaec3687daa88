//! Leader failures while Services are being created: SIGKILL, SIGTERM, a stall until another replica leads, and a frozen
//! API server. Each Service must get an address, and no address may be allocated twice.
//!
//! The audit log identifies each writer by the pod that its token is bound to.

use std::fs::File;
use std::io::Read;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use e2e::faults::status;
use e2e::lab::Lab;
use e2e::observers::audit::Entry;
use e2e::platform::leader::{Ended, Leader};
use e2e::platform::served::Served;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE as SYSTEM, Platform};
use e2e::wait::until;
use jiff::Timestamp;
use nix::sys::signal::Signal;

use super::burst::{Burst, SERVED};

/// Three times the promised 20 s, which includes the Lease's expiry, to allow for a busy machine.
const AFTER_KILL: Duration = Duration::from_secs(60);
/// Ten times the promised 2 s. The leader releases the Lease.
const AFTER_SIGTERM: Duration = Duration::from_secs(20);
/// One namespace per attempt. The test terminates leaders until one is able to release the Lease.
const BURSTS: [&str; 3] = ["ended-leader", "ended-leader-again", "ended-leader-at-last"];

pub(super) fn killed(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let burst = Burst::start(&platform, "killed-leader")?;
    next_allocation(&platform, &burst, Signal::SIGKILL)?;
    burst.finish()
}

pub(super) fn terminated(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    for namespace in BURSTS {
        let burst = Burst::start(&platform, namespace)?;
        let mut log = log(&platform, &platform.leader()?)?;
        let took = next_allocation(&platform, &burst, Signal::SIGTERM)?;
        let mut text = String::new();
        log.read_to_string(&mut text).context("the former leader's log")?;
        burst.finish()?;
        if !text.contains("leaving it to expire") {
            ensure!(text.contains("released the lease"), "the leader did not release the Lease:\n{text}");
            ensure!(took < AFTER_SIGTERM, "the next allocation came {took:?} after SIGTERM");
            return Ok(());
        }
        // A leader with an unanswered write must let the Lease expire. That is correct when the API server is slow.
        lab.log("the API server did not answer in time, so the Lease expired");
    }
    bail!("none of {} leaders released the Lease, so the test is inconclusive", BURSTS.len())
}

/// Opens the log file of the leader's pod, so that it stays readable after the pod is deleted.
fn log(platform: &Platform<'_>, leader: &Leader) -> Result<File> {
    let beginning = format!("{SYSTEM}_{}_", leader.pod);
    let nodes = platform.lab.all_nodes();
    let pods = nodes.iter().filter_map(|node| std::fs::read_dir(node.pod_logs()).ok()).flatten().flatten();
    let mut pods = pods.filter(|pod| pod.file_name().to_string_lossy().starts_with(&beginning));
    let pod = pods.next().with_context(|| format!("{} has no logs", leader.pod))?;
    // Each container restart adds a file. Use the last one.
    let mut files: Vec<_> = std::fs::read_dir(pod.path().join("operator"))?.flatten().map(|file| file.path()).collect();
    files.sort();
    let last = files.pop().with_context(|| format!("{} has no log", leader.pod))?;
    File::open(&last).with_context(|| format!("open {}", last.display()))
}

/// Signals the leader and returns the time until another pod allocates an address.
fn next_allocation(platform: &Platform<'_>, burst: &Burst<'_>, signal: Signal) -> Result<Duration> {
    let served = burst.served();
    let ended = platform.end_leader(signal)?;
    platform.lab.log(format_args!("{} got {signal} when {served} had an address", ended.leader.pod));
    let next = until("an address from another pod", DEFAULT_TIMEOUT, || first_of_another(platform, &ended, burst))?;
    let took = next.at.duration_since(ended.at).unsigned_abs();
    let successor = next.pod.clone();
    platform.lab.log(format_args!("{signal} of the leader → next allocation, by {successor}: {} ms", took.as_millis()));
    ensure!(took < AFTER_KILL, "the next allocation came {took:?} after {signal}");
    none_after(platform, &ended.leader, next.at, burst)?;
    Ok(took)
}

/// Returns the first Service status write by another pod after the leader was signaled.
fn first_of_another(platform: &Platform<'_>, ended: &Ended, burst: &Burst<'_>) -> Result<Entry> {
    let writes = platform.status_writes(ended.mark, burst.namespace())?;
    ensure!(writes.iter().all(|entry| !entry.pod.is_empty()), "the audit log names no pods: {:?}", writes.first());
    let next = writes.into_iter().find(|entry| entry.pod != ended.leader.pod);
    next.context("no other pod has written a Service's status")
}

/// Checks that the former leader wrote nothing after its successor's first write.
fn none_after(platform: &Platform<'_>, former: &Leader, since: Timestamp, burst: &Burst<'_>) -> Result<()> {
    let writes = platform.status_writes(burst.mark(), burst.namespace())?;
    let late: Vec<_> = writes.iter().filter(|entry| entry.pod == former.pod && entry.at >= since).collect();
    ensure!(late.is_empty(), "{} wrote while another replica was the leader: {late:?}", former.pod);
    ensure!(
        writes.iter().any(|entry| entry.pod == former.pod),
        "{} never wrote a status, so the test is inconclusive",
        former.pod
    );
    Ok(())
}

pub(super) fn stalled(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let burst = Burst::start(&platform, "stalled-leader")?;
    let first = platform.leader()?;
    let processes = lab.pod_processes(SYSTEM, &first.pod, "lbstack")?;
    let mark = lab.observers().audit().mark()?;
    let at = Timestamp::now();
    processes.iter().try_for_each(|process| process.signal(Signal::SIGSTOP))?;
    let served = burst.served();
    lab.log(format_args!("{} stopped when {served} had an address", first.pod));
    let successor = platform.wait_successor(&first)?;
    until("the successor to allocate addresses", DEFAULT_TIMEOUT, || {
        let now = burst.served();
        ensure!(now > served + SERVED, "{now} have an address");
        Ok(())
    })?;
    // The stopped leader's last writes can raise that count too.
    let ended = Ended { leader: first.clone(), at, mark };
    let next = until("an address from another pod", DEFAULT_TIMEOUT, || first_of_another(&platform, &ended, &burst))?;
    // The kubelet may already have killed the process after a failed probe.
    let resumed = processes.iter().filter(|process| process.signal(Signal::SIGCONT).is_ok()).count();
    lab.log(format_args!("{} leads, {resumed} process resumed", successor.pod));
    ensure!(resumed > 0, "the stopped leader has exited, so the test is inconclusive");
    // Long enough for any pending or new write by the former leader.
    sleep(Duration::from_secs(3));
    none_after(&platform, &first, next.at, &burst)?;
    burst.finish()
}

pub(super) fn frozen_api_server(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let served = Served::shared(&platform)?;
    let containers = || {
        let ids = "--output=jsonpath={.items[*].status.containerStatuses[*].containerID}";
        lab.kubectl(&["get", "pods", "-n", SYSTEM, ids])
    };
    let (before, owner) = (containers()?, served.wait_owner()?);
    let burst = Burst::start(&platform, "frozen-server")?;
    let leader = platform.leader()?;
    let unknown = status::unknown("the API server is frozen");
    // An open request would reach the server's deadline of 60 s, which leaves its result unknown.
    let paused = burst.pause();
    lab.control_plane().api_server().pause()?;
    for _ in 0..12 {
        sleep(Duration::from_secs(5));
        served.answers()?;
        ensure!(served.owner()? == owner, "the address has left {owner}");
    }
    lab.control_plane().api_server().resume()?;
    drop(paused);
    platform.wait_successor(&leader)?;
    burst.finish()?;
    drop(unknown);
    lab.settle()?;
    ensure!(containers()? == before, "a container has restarted");
    ensure!(served.wait_owner()? == owner, "the address has left {owner}");
    ensure!(platform.operator_metric("lbstack_operator_leading")? == 1.0, "the former leader still claims to lead");
    // The former leader can lead again.
    let successor = platform.leader()?;
    if successor.pod != leader.pod {
        lab.kubectl(&["taint", "nodes", "--all", "no-new-replica:NoSchedule"])?;
        platform.end_leader(Signal::SIGTERM)?;
        ensure!(platform.wait_successor(&successor)?.pod == leader.pod, "{} did not take over", leader.pod);
        lab.kubectl(&["taint", "nodes", "--all", "no-new-replica-"])?;
    }
    Burst::start(&platform, "second-term")?.finish()?;
    served.ensure_addresses_unchanged()
}
