//! The speakers' DaemonSet.
//!
//! A speaker uses the host network, a read-only root file system and the RuntimeDefault seccomp profile. It drops every
//! capability except `NET_RAW`, and runs as uid 0 because Kubernetes grants no capabilities to other users.
//!
//! The pod declares no ports and its probes use a Unix socket, so the old and the new pod can overlap during a rollout
//! (`maxSurge: 1`). The pod template does not name the stack, so renaming a stack restarts no speaker.

use crate::cluster::{GOSSIP_PORT, METRICS_PORT, placement};
use crate::json::items;
use crate::stack::object::{Child, Kind, Ownership};
use crds::LoadBalancerStackSpec;
use crds::names::{annotation, label, object};
use crds::stack::SpeakersSpec;
use k8s_openapi::api::core::v1::Toleration;
use serde_json::{Value, json};

/// The speaker's flag for the gossip port.
const GOSSIP_FLAG: &str = "--gossip-port=";
/// How long a speaker may take to hand its addresses over and withdraw its routes.
const GRACE_SECONDS: u32 = 20;
/// The taints of dedicated k3s and RKE2 servers. Only nodes with an API server can announce its address, so they need a
/// speaker. The manuals of both distributions recommend the first, and Rancher adds the second.
const SERVER_TAINTS: [&str; 2] = ["CriticalAddonsOnly", "node-role.kubernetes.io/etcd"];
/// Mode 0400.
const READ_BY_OWNER: u32 = 0o400;
const STATE_DIR: &str = "/var/lib/lbstack";
const PROBE_DIR: &str = "/run/lbstack";
const PROBE_SOCKET: &str = "/run/lbstack/probe.sock";
const MEMBERSHIP_DIR: &str = "/etc/lbstack/membership";
const METRICS_TLS_DIR: &str = "/etc/lbstack/metrics-tls";

/// The settings that the speakers inherit from the operator's pod.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OwnPod {
    /// Its image, which is the speakers' default.
    pub image: String,
    /// Its pull policy. It is inherited only with the image.
    pub pull_policy: Option<String>,
    /// Its pull secrets. They are inherited only with the image.
    pub pull_secrets: Vec<String>,
    /// Its `OTEL_…` environment variables, as `EnvVar` objects.
    pub telemetry: Vec<Value>,
    /// The chart's digest of these settings.
    pub revision: Option<String>,
}

impl OwnPod {
    /// Whether a Helm upgrade is replacing this pod with one that will roll out other speakers.
    ///
    /// Such an upgrade does not change the stack's spec, so Helm would otherwise find the stack ready before the rollout
    /// begins.
    #[must_use]
    pub fn is_superseded(&self, stack: &Value) -> bool {
        let wanted = stack["metadata"]["annotations"][annotation::OPERATOR_REVISION].as_str();
        self.revision.as_deref().zip(wanted).is_some_and(|(own, wanted)| own != wanted)
    }
}

/// The stack's `spec.speakers`, with the tolerations that its other fields need.
#[must_use]
pub fn settings(stack: &LoadBalancerStackSpec) -> SpeakersSpec {
    let mut settings = stack.speakers.clone().unwrap_or_default();
    if stack.api_server.is_some() && settings.control_plane.unwrap_or(true) {
        settings.tolerations.extend(SERVER_TAINTS.map(|key| Toleration {
            key: Some(key.to_owned()),
            operator: Some("Exists".to_owned()),
            ..Toleration::default()
        }));
    }
    settings
}

/// The spec of the pods that a stack gets, without what they inherit from the operator's pod.
#[must_use]
pub fn default_pod(stack: &LoadBalancerStackSpec) -> Value {
    pod(&settings(stack), &OwnPod::default())
}

/// Builds the DaemonSet.
#[must_use]
pub fn speakers(ownership: &Ownership, spec: &SpeakersSpec, own: &OwnPod) -> Child {
    let rollout = match &spec.update_strategy {
        Some(strategy) => json!(strategy),
        None => json!({"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}),
    };
    let mut labels = spec.labels.clone().unwrap_or_default();
    labels.insert(label::COMPONENT.to_owned(), label::COMPONENT_SPEAKER.to_owned());
    let mut metadata = json!({"labels": labels});
    if let Some(annotations) = spec.annotations.as_ref().filter(|all| !all.is_empty()) {
        metadata["annotations"] = json!(annotations);
    }
    let daemonset = json!({
        "selector": {"matchLabels": {label::COMPONENT: label::COMPONENT_SPEAKER}},
        "updateStrategy": rollout,
        "template": {"metadata": metadata, "spec": pod(spec, own)},
    });
    ownership.child(Kind::DaemonSet, object::SPEAKER, json!({"spec": daemonset}))
}

/// Reads the gossip port from the arguments in a DaemonSet.
#[must_use]
pub fn gossip_port(daemonset: &Value) -> u16 {
    let arguments = daemonset["spec"]["template"]["spec"]["containers"][0]["args"].as_array();
    let port = |argument: &Value| argument.as_str()?.strip_prefix(GOSSIP_FLAG)?.parse().ok();
    arguments.into_iter().flatten().find_map(port).unwrap_or(GOSSIP_PORT)
}

/// The spec of a speaker's pod.
pub fn pod(spec: &SpeakersSpec, own: &OwnPod) -> Value {
    let mut pod = json!({
        "serviceAccountName": object::SPEAKER,
        "hostNetwork": true,
        "dnsPolicy": "ClusterFirstWithHostNet",
        "enableServiceLinks": false,
        "priorityClassName": spec.priority_class_name.as_deref().unwrap_or("system-node-critical"),
        "terminationGracePeriodSeconds": GRACE_SECONDS,
        "securityContext": {"seccompProfile": {"type": "RuntimeDefault"}},
        "containers": [container(spec, own)],
        "volumes": [
            {"name": "run", "emptyDir": {"medium": "Memory"}},
            {"name": "state", "emptyDir": {}},
            // Without the key a speaker still starts, and relies on the API server to detect dead nodes.
            {"name": "membership", "secret": {
                "secretName": object::MEMBERSHIP_SECRET, "defaultMode": READ_BY_OWNER, "optional": true,
            }},
        ],
    });
    let secrets = pull_secrets(spec, own);
    if !secrets.is_empty() {
        pod["imagePullSecrets"] = json!(secrets);
    }
    if let Some(secret) = &spec.metrics_tls_secret {
        mount_metrics_secret(&mut pod, secret);
    }
    placement::apply(spec, pod)
}

/// The volume is optional, so that a speaker starts without the Secret.
fn mount_metrics_secret(pod: &mut Value, name: &str) {
    let secret = json!({"secretName": name, "defaultMode": READ_BY_OWNER, "optional": true});
    push(&mut pod["volumes"], json!({"name": "metrics-tls", "secret": secret}));
    let container = &mut pod["containers"][0];
    let mount = json!({"name": "metrics-tls", "mountPath": METRICS_TLS_DIR, "readOnly": true});
    push(&mut container["volumeMounts"], mount);
    push(&mut container["args"], json!(format!("--metrics-tls-dir={METRICS_TLS_DIR}")));
}

pub(super) fn push(list: &mut Value, item: Value) {
    *list = items(list).cloned().chain([item]).collect();
}

/// The speakers' metrics port, or 0 for none.
pub(super) fn metrics_port(spec: &SpeakersSpec) -> u16 {
    spec.ports.as_ref().and_then(|ports| ports.metrics).unwrap_or(METRICS_PORT)
}

fn container(spec: &SpeakersSpec, own: &OwnPod) -> Value {
    let field = |path: &str| json!({"fieldRef": {"fieldPath": path}});
    let mut env = vec![
        json!({"name": "NODE_NAME", "valueFrom": field("spec.nodeName")}),
        json!({"name": "POD_NAME", "valueFrom": field("metadata.name")}),
        json!({"name": "POD_NAMESPACE", "valueFrom": field("metadata.namespace")}),
        json!({"name": "POD_UID", "valueFrom": field("metadata.uid")}),
        json!({"name": "HOST_IP", "valueFrom": field("status.hostIP")}),
    ];
    env.extend(own.telemetry.iter().cloned());
    let gossip_port = spec.ports.as_ref().and_then(|ports| ports.gossip).unwrap_or(GOSSIP_PORT);
    let mut container = json!({
        "name": label::COMPONENT_SPEAKER,
        "image": spec.image.as_deref().unwrap_or(&own.image),
        "command": ["/lbstack", "speaker"],
        "args": [
            format!("--log-level={}", spec.log_level.as_deref().unwrap_or("info")),
            format!("--metrics-port={}", metrics_port(spec)),
            format!("{GOSSIP_FLAG}{gossip_port}"),
            format!("--membership-keys={MEMBERSHIP_DIR}"),
            format!("--probe-socket={PROBE_SOCKET}"),
            format!("--state-dir={STATE_DIR}"),
        ],
        "env": env,
        "resources": spec.resources.as_ref().map_or_else(default_resources, |resources| json!(resources)),
        "securityContext": {
            "runAsUser": 0,
            "allowPrivilegeEscalation": false,
            "readOnlyRootFilesystem": true,
            "capabilities": {"drop": ["ALL"], "add": ["NET_RAW"]},
        },
        "volumeMounts": [
            {"name": "run", "mountPath": PROBE_DIR},
            {"name": "state", "mountPath": STATE_DIR},
            {"name": "membership", "mountPath": MEMBERSHIP_DIR, "readOnly": true},
        ],
        // The startup probe runs every second, so that a rollout is fast. The other probes are rare, because each one
        // starts a process, which costs the node more than an idle speaker does.
        "startupProbe": probe("ready", 1, 600),
        // One slow probe on a busy node must not move addresses. A container that exits is unready at once anyway.
        "readinessProbe": probe("ready", 10, 2),
        "livenessProbe": probe("live", 30, 2),
    });
    // The command waits up to 12 s for a speaker that is starting, so that a healthy start fails no probe.
    container["startupProbe"]["timeoutSeconds"] = json!(15);
    if let Some(policy) = own.pull_policy.as_ref().filter(|_| spec.image.is_none()) {
        container["imagePullPolicy"] = json!(policy);
    }
    container
}

fn probe(check: &str, period_seconds: u32, failures: u32) -> Value {
    json!({
        "exec": {"command": ["/lbstack", "probe", check, "--socket", PROBE_SOCKET]},
        "periodSeconds": period_seconds,
        "timeoutSeconds": 3,
        "failureThreshold": failures,
    })
}

/// The CPU request is the speaker's weight against other pods on a saturated node, where heartbeats and BFD packets must
/// still leave on time. With 100m, a speaker waited up to 214 ms for a CPU, and the others suspected it.
/// There is no CPU limit, because throttling would stall the speaker for up to 100 ms.
fn default_resources() -> Value {
    json!({"requests": {"cpu": "250m", "memory": "32Mi"}, "limits": {"memory": "256Mi"}})
}

fn pull_secrets(spec: &SpeakersSpec, own: &OwnPod) -> Vec<Value> {
    if spec.image_pull_secrets.is_empty() && spec.image.is_none() {
        return own.pull_secrets.iter().map(|name| json!({"name": name})).collect();
    }
    spec.image_pull_secrets.iter().map(|secret| json!(secret)).collect()
}

#[cfg(test)]
mod tests;
