//! Explains why speaker pods do not start, from their status and from their own and their DaemonSet's events.

use crate::json::items;
use crate::text::listed;
use crds::names::object::SPEAKER;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::Value;
use std::collections::BTreeMap;

/// The label that lets pods use the host network where Pod Security is enforced.
const POD_SECURITY_LABEL: &str = "pod-security.kubernetes.io/enforce=privileged";
/// The reason of the event in which a kubelet reports the output of a failed probe.
pub const PROBE_FAILED: &str = "Unhealthy";
/// The kubelet's words before the output of a startup probe in that event.
const BEFORE_PROBE_OUTPUT: &str = "Startup probe failed: ";
/// Every speaker fails its first probes, so a shorter wait is no obstacle. The kubelet throttles a pod's events after
/// 25, which the startup probe reaches in as many seconds.
const USUAL_START: SignedDuration = SignedDuration::from_secs(15);

/// Describes each obstacle on the `wanted` nodes once. `events` are the DaemonSet's `FailedCreate` events, and those of
/// failed probes.
#[must_use]
pub fn explain(namespace: &str, wanted: &[String], pods: &[Value], events: &[Value]) -> Vec<String> {
    let (probes, failures): (Vec<_>, Vec<_>) = events.iter().partition(|event| event["reason"] == PROBE_FAILED);
    let mut nodes_by_obstacle: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for pod in pods {
        let node = wanted.iter().find(|node| *node_of(pod) == **node);
        if let Some((obstacle, node)) = obstacle_of(pod).or_else(|| awaited_by(pod, &probes)).zip(node) {
            nodes_by_obstacle.entry(obstacle).or_default().push(node.clone());
        }
    }
    let of_pods = nodes_by_obstacle.into_iter().map(|(obstacle, mut nodes)| {
        nodes.sort();
        format!("on {}: {obstacle}", listed(&nodes))
    });
    refusal(namespace, pods, &failures).into_iter().chain(of_pods).collect()
}

/// Events outlive their cause by an hour, so a failure counts only if no pod was created after it.
fn refusal(namespace: &str, pods: &[Value], failures: &[&Value]) -> Option<String> {
    // The timestamps are all in UTC and of one length, so they sort as text.
    let latest = failures.iter().max_by_key(|event| event["lastTimestamp"].as_str())?;
    if pods.iter().any(|pod| pod["metadata"]["creationTimestamp"].as_str() >= latest["lastTimestamp"].as_str()) {
        return None;
    }
    let message = latest["message"].as_str()?;
    // The text before this holds the generated name of the pod, which changes with each attempt.
    let message = message.split_once("is forbidden: ").map_or(message, |(_, cause)| cause);
    Some(if message.contains("violates PodSecurity") {
        format!(
            "Pod Security refuses the speakers, which need the host network: namespace {namespace} lacks the label \
             {POD_SECURITY_LABEL}; add it, or install lbstack in a namespace of its own"
        )
    } else if message.contains(&format!("serviceaccount \"{SPEAKER}\" not found")) {
        format!(
            "ServiceAccount {SPEAKER} is missing in namespace {namespace}; apply lbstack's manifests under their own \
             names, without namePrefix or nameSuffix"
        )
    } else {
        format!("the API server refuses the speakers' pods: {message}")
    })
}

/// A pod of a DaemonSet names its node in its affinity until it is scheduled.
fn node_of(pod: &Value) -> &Value {
    let required = &pod["spec"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    pod["spec"].get("nodeName").unwrap_or(&required["nodeSelectorTerms"][0]["matchFields"][0]["values"][0])
}

/// What a running speaker waits for, in the words of its startup probe. That path also works for a speaker that cannot
/// reach the API server, and leaves the `Speaker` status to its predecessor.
fn awaited_by(pod: &Value, probes: &[&Value]) -> Option<String> {
    let is_starting = |container: &Value| container["started"] == false && container["state"]["running"].is_object();
    items(&pod["status"]["containerStatuses"]).find(|container| is_starting(container))?;
    let time = |event: &Value, field: &str| event[field].as_str()?.parse::<Timestamp>().ok();
    let own = probes.iter().filter(|event| event["involvedObject"]["uid"] == pod["metadata"]["uid"]);
    let answers = own.filter_map(|event| {
        let (_, output) = event["message"].as_str()?.split_once(BEFORE_PROBE_OUTPUT)?;
        Some((time(event, "lastTimestamp")?, time(event, "firstTimestamp")?, output.trim_end()))
    });
    let first = answers.clone().map(|(_, first, _)| first).min()?;
    let (last, _, output) = answers.max()?;
    (last.duration_since(first) >= USUAL_START).then(|| format!("the new speaker fails its startup probe: {output}"))
}

fn obstacle_of(pod: &Value) -> Option<String> {
    let status = &pod["status"];
    let message = |value: &Value| value["message"].as_str().unwrap_or_default().to_owned();
    if status["phase"] == "Failed" && status["message"].is_string() {
        return Some(format!("the pod failed: {}", message(status)));
    }
    let mut conditions = items(&status["conditions"]);
    if let Some(refused) = conditions.find(|c| c["type"] == "PodScheduled" && c["status"] == "False") {
        return Some(format!("the pod cannot be scheduled: {}", message(refused)));
    }
    let containers = ["initContainerStatuses", "containerStatuses"].map(|list| status[list].as_array());
    containers.into_iter().flatten().flatten().find_map(|container| {
        let waiting = &container["state"]["waiting"];
        match waiting["reason"].as_str()? {
            "ContainerCreating" | "PodInitializing" => None,
            "ErrImagePull" | "ImagePullBackOff" | "ErrImageNeverPull" | "InvalidImageName" => Some(format!(
                "image {} cannot be pulled ({}); check spec.speakers.image and imagePullSecrets",
                container["image"].as_str().unwrap_or_default(),
                message(waiting)
            )),
            "CrashLoopBackOff" => Some(format!(
                "the container keeps exiting ({}); read its log with kubectl logs --previous",
                container["lastState"]["terminated"]["reason"].as_str().unwrap_or("Error")
            )),
            reason => Some(format!("{reason}: {}", message(waiting))),
        }
    })
}

#[cfg(test)]
mod tests;
