//! Records the applications' pods during a step, and finds the outages that their history excuses.

use std::sync::mpsc::{self, RecvTimeoutError::Timeout};
use std::thread;
use std::time::Duration;

use anyhow::{Result, anyhow};
use e2e::observers::checker::Span;
use e2e::observers::probe::udp::Ports;
use e2e::platform::condition;
use jiff::Timestamp;
use serde_json::Value;
use steps::OVERLOAD_LENGTH;
use steps::limits::{CATCH_UP, FAILOVER};

use super::faults::{Effects, Outage};
use super::servers::has_leader;
use super::world::{APP, SINGLE, World, eventually};
use crate::bgp::cluster::items;

const INTERVAL: Duration = Duration::from_millis(500);

/// The samples of one step, oldest first. There are none while the API server is down.
pub(super) struct History(Vec<Sample>);

struct Sample {
    at: Timestamp,
    has_controller_manager: bool,
    is_replica_terminating: bool,
    is_single_terminating: bool,
    /// The pod of [`SINGLE`] that does not terminate.
    single: Option<Pod>,
}

struct Pod {
    node: String,
    /// Changes with each eviction and restart.
    container: Value,
    is_ready: bool,
}

impl History {
    pub(super) fn record<T>(world: &World<'_>, work: impl FnOnce() -> Result<T>) -> Result<(T, Self)> {
        let mut samples = vec![eventually("the pods", || Sample::take(world))?];
        let (running, ended) = mpsc::channel::<()>();
        thread::scope(|scope| {
            let recorder = scope.spawn(move || {
                while ended.recv_timeout(INTERVAL) == Err(Timeout) {
                    samples.extend(Sample::take(world).ok());
                }
                Self(samples)
            });
            let outcome = work();
            drop(running);
            Ok((outcome?, recorder.join().map_err(|_| anyhow!("the recorder of the pods panicked"))?))
        })
    }

    /// All outages that a step with these effects may have.
    pub(super) fn outages(&self, effects: Effects) -> Vec<Outage> {
        let mut outages = self.unseen_terminations(&effects);
        outages.extend(effects.outages);
        outages.extend(self.without_single_pod(effects.failed_node.as_ref()));
        outages.extend(self.ends_of_flows());
        outages
    }

    /// An overloaded pod fails its share of the new connections, until its readiness probe takes it out of the Service.
    /// If no other replica serves, clients wait for its return, which takes the API server and a controller manager.
    pub(super) fn overload(&self, from: Timestamp, api_outage: Option<Span>, has_other_replica: bool) -> Outage {
        let recovered = from + OVERLOAD_LENGTH;
        let without_control_plane = api_outage.into_iter().chain(self.without_controller_manager());
        let ends = without_control_plane.filter(|span| span.contains(recovered)).map(|span| span.to);
        let served_again = if has_other_replica { recovered } else { ends.max().unwrap_or(recovered) };
        Outage { from, to: served_again + CATCH_UP, affects: |target| !target.is_single, is_partial: true }
    }

    /// When the single pod was first seen ready on another node than this one.
    pub(super) fn single_pod_ready_outside(&self, node: &str) -> Option<Timestamp> {
        let is_ready = |sample: &&Sample| sample.single.as_ref().is_some_and(|pod| pod.is_ready && pod.node != node);
        self.0.iter().find(is_ready).map(|sample| sample.at)
    }

    /// A UDP flow keeps its terminating pod, until the service proxy learns that the pod has exited.
    fn ends_of_flows(&self) -> impl Iterator<Item = Outage> {
        // Samples are seconds apart while the API server is slow.
        let pairs = self.0.iter().zip(self.0.iter().skip(1));
        let terminating = pairs.filter(|(sample, _)| sample.is_replica_terminating || sample.is_single_terminating);
        terminating.map(|(sample, next)| Outage {
            from: sample.at,
            to: next.at + FAILOVER,
            affects: |target| target.udp == Some(Ports::Same),
            is_partial: false,
        })
    }

    /// Deletes the flows to a pod that exited unseen. They would fail a client of a later step that reuses their port.
    pub(super) fn delete_excused_flows(&self, world: &World<'_>, effects: &Effects) -> Result<()> {
        if self.unseen_terminations(effects).is_empty() {
            return Ok(());
        }
        for netns in world.lab.all_nodes().iter().filter_map(|node| node.netns().ok()) {
            // conntrack exits with 1 if no entry matches.
            netns.run("sh", &["-c", "conntrack -D -p tcp --dport=80 --state=SYN_SENT || [ $? = 1 ]"])?;
        }
        Ok(())
    }

    /// The times from an eviction or restart of the single pod, or a failure of its node, until a pod is ready. A pod
    /// that is merely marked as not ready excuses nothing.
    fn without_single_pod(&self, failed_node: Option<&(String, Span)>) -> Vec<Outage> {
        let has_failed = |pod: &Pod, at| failed_node.is_some_and(|(node, span)| *node == pod.node && span.contains(at));
        let serves = |it: &Sample| it.single.as_ref().is_some_and(|pod| pod.is_ready && !has_failed(pod, it.at));
        let container = |it: &Sample| it.single.as_ref().map(|pod| pod.container.clone());
        let replaced = self.0.windows(2).filter(|it| container(&it[0]) != container(&it[1])).map(|it| it[0].at);
        let failed = failed_node.map(|(_, span)| span.from).filter(|from| {
            self.before(*from).and_then(|it| it.single.as_ref()).is_some_and(|pod| has_failed(pod, *from))
        });
        let until_ready = |from: Timestamp| {
            let ready = self.0.iter().find(|it| it.at > from && serves(it)).map_or_else(Timestamp::now, |it| it.at);
            Outage { from, to: ready + CATCH_UP, affects: |it| it.is_single, is_partial: false }
        };
        replaced.chain(failed).map(until_ready).collect()
    }

    /// A terminating pod exits on time, although no service proxy has heard of it. That takes the API server, and a
    /// controller manager that writes the EndpointSlices.
    fn unseen_terminations(&self, effects: &Effects) -> Vec<Outage> {
        let mut outages = Vec::new();
        for Span { from, to } in effects.api_outage.into_iter().chain(self.without_controller_manager()) {
            let first = self.before(from).map_or(from, |sample| sample.at);
            let last = self.0.iter().find(|sample| sample.at >= to).map_or(to, |sample| sample.at);
            let samples = Vec::from_iter(self.0.iter().filter(|sample| (first..=last).contains(&sample.at)));

            let to = to + CATCH_UP;
            if samples.iter().any(|sample| sample.is_replica_terminating) {
                outages.push(Outage { from, to, affects: |target| !target.is_single, is_partial: true });
            }
            if samples.iter().any(|sample| sample.is_single_terminating) {
                outages.push(Outage { from, to, affects: |target| target.is_single, is_partial: false });
            }
        }
        outages
    }

    /// The times from the last sample with a controller manager to the next such sample.
    fn without_controller_manager(&self) -> Vec<Span> {
        let mut spans = Vec::new();
        let mut lost_at = None;
        for (earlier, sample) in self.0.iter().zip(self.0.iter().skip(1)) {
            if !sample.has_controller_manager {
                lost_at.get_or_insert(earlier.at);
            } else if let Some(from) = lost_at.take() {
                spans.push(Span { from, to: sample.at });
            }
        }
        spans.extend(lost_at.map(|from| Span { from, to: Timestamp::now() }));
        spans
    }

    fn before(&self, at: Timestamp) -> Option<&Sample> {
        self.0.iter().rfind(|it| it.at <= at)
    }
}

impl Sample {
    fn take(world: &World<'_>) -> Result<Self> {
        let selector = format!("kubernetes.io/service-name=lan-{SINGLE}");
        let slices = world.lab.get_json(&["endpointslices", "-n", APP, "-l", &selector])?;
        let pods = world.lab.get_json(&["pods", "-n", APP])?;
        let find = |app: &str, is_terminating: bool| {
            items(&pods["items"]).find(|pod| {
                let metadata = &pod["metadata"];
                metadata["labels"]["app"] == app && metadata["deletionTimestamp"].is_string() == is_terminating
            })
        };
        Ok(Self {
            at: Timestamp::now(),
            has_controller_manager: has_leader(world, "kube-controller-manager")?,
            is_replica_terminating: find(APP, true).is_some(),
            is_single_terminating: find(SINGLE, true).is_some(),
            single: find(SINGLE, false).map(|pod| Pod {
                node: pod["spec"]["nodeName"].as_str().unwrap_or_default().to_owned(),
                container: pod["status"]["containerStatuses"][0]["containerID"].clone(),
                is_ready: is_ready(world, pod) && is_endpoint(&slices, pod),
            }),
        })
    }
}

/// A pod's status stays `Ready` across a short power cut, so its container must also be of the node's current boot.
pub(super) fn is_ready(world: &World<'_>, pod: &Value) -> bool {
    let booted = pod["spec"]["nodeName"].as_str().and_then(|node| world.lab.node(node).ok()?.on_since());
    let started = pod["status"]["containerStatuses"][0]["state"]["running"]["startedAt"].as_str();
    let started = started.and_then(|text| text.parse::<Timestamp>().ok());
    condition(pod, "Ready").0 == "True"
        && pod["metadata"]["deletionTimestamp"].is_null()
        && started.zip(booted).is_some_and(|(started, booted)| started.as_second() >= booted.as_second())
}

fn is_endpoint(slices: &Value, pod: &Value) -> bool {
    let mut endpoints = items(&slices["items"]).flat_map(|slice| items(&slice["endpoints"]));
    endpoints.any(|it| it["addresses"][0] == pod["status"]["podIP"] && it["conditions"]["ready"] == true)
}
