//! The test's objects in one namespace.
//!
//! A Job without pods owns all of them. The command keeps extending its deadline, so Kubernetes removes everything soon
//! after the command is killed. The Job's fixed name also keeps two runs apart.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, ensure};
use crds::Speaker;
use crds::names::object::TEST as NAME;
use crds::names::{GROUP, LOAD_BALANCER_CLASS, VERSION, label};
use crds::speaker::Protocol;
use futures::future::try_join_all;
use kube::Client;
use kube::api::{DeleteParams, GetParams, ListParams, Patch, PatchParams, PostParams, Preconditions};
use kube::core::Request;
use operator_core::address::Announcements;
use operator_core::address::input::view::{ObservedStatus, ServiceView};
use operator_core::json::{condition, items, text};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::plan::{Case, Plan};
use super::wire::PORT;
use crate::cluster::connection::{cause, resource};
use crate::output::{count, progress, warn};

/// How long the objects outlive the command's last sign of life.
pub(super) const LIFETIME: Duration = Duration::from_secs(20);
const RENEWAL: Duration = Duration::from_secs(5);
/// The time that the garbage collector gets to remove the objects.
const COLLECTION: Duration = Duration::from_secs(15);
/// The nodes have the image, so a pod needs only its network.
const POD_START: Duration = Duration::from_secs(45);
pub(super) const POLL: Duration = Duration::from_millis(100);

/// Which pods a Service selects, and with which `externalTrafficPolicy`.
#[derive(Clone, Copy)]
pub(super) enum Backends<'a> {
    /// `Local`, with the pod of this node.
    On(&'a str),
    /// `Local`, with all pods.
    AllLocal,
    /// `Cluster`, with all pods.
    AllCluster,
}

pub(super) struct Objects<'a> {
    client: &'a Client,
    pub(super) plan: &'a Plan,
    pub(super) namespace: &'a str,
    /// A pod has the position of its node in its name and its label.
    nodes: Vec<&'a str>,
    /// The UID of the Job, once this run has created it.
    owner: OnceCell<String>,
}

impl<'a> Objects<'a> {
    pub(super) fn new(client: &'a Client, plan: &'a Plan, namespace: &'a str) -> Self {
        Self { client, plan, namespace, nodes: plan.nodes_in(namespace), owner: OnceCell::new() }
    }

    /// Waits for the Job of a killed run to expire, and creates this run's.
    pub(super) async fn create_owner(&self) -> anyhow::Result<()> {
        if self.has_job().await? {
            progress(&format!("waiting for the objects of another run in namespace {}", self.namespace));
            let is_gone = self.wait_without_job(LIFETIME + COLLECTION).await?;
            ensure!(is_gone, "another `lbstack test` runs in namespace {}; wait until it ends", self.namespace);
        }

        let job = json!({
            "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": NAME, "labels": {label::TEST: "true"}},
            "spec": {
                "parallelism": 0, "activeDeadlineSeconds": LIFETIME.as_secs(), "ttlSecondsAfterFinished": 0,
                "template": {"spec": self.pod_spec("none")},
            },
        });
        let job = self.create(&self.jobs(), &job).await?;
        self.owner.get_or_init(|| text(&job["metadata"]["uid"]));
        Ok(())
    }

    /// Extends the Job's deadline, until that has failed for so long that the Job expires.
    pub(super) async fn keep_owner(&self) -> anyhow::Error {
        let (start, mut expiry) = (Instant::now(), LIFETIME);
        loop {
            sleep(RENEWAL).await;
            let wanted = start.elapsed() + LIFETIME;
            match self.patch(&self.jobs(), NAME, json!({"spec": {"activeDeadlineSeconds": wanted.as_secs()}})).await {
                Ok(()) => expiry = wanted,
                Err(error) if start.elapsed() + RENEWAL >= expiry => return error,
                Err(_) => {}
            }
        }
    }

    /// Deletes the Job, and waits until all that it owns is gone.
    pub(super) async fn remove(&self) -> anyhow::Result<()> {
        let Some(uid) = self.owner.get() else { return Ok(()) };
        let preconditions = Some(Preconditions { uid: Some(uid.clone()), resource_version: None });
        let request = self.jobs().delete(NAME, &DeleteParams { preconditions, ..DeleteParams::foreground() })?;
        let left = || format!("Job {}/{NAME} is not gone yet; Kubernetes removes it with its objects", self.namespace);
        self.client.request::<Value>(request).await.map_err(api_error).with_context(left)?;
        ensure!(self.wait_without_job(COLLECTION).await?, left());
        Ok(())
    }

    /// Lets clients reach the pods in a namespace that denies all traffic by default. A cluster without such a policy
    /// needs none, so the test goes on without the right to create it.
    pub(super) async fn admit_clients(&self) {
        let spec =
            json!({"podSelector": {"matchLabels": {label::TEST: "true"}}, "ingress": [{"ports": [{"port": PORT}]}]});
        let metadata = self.metadata(NAME, json!({label::TEST: "true"}));
        let policy =
            json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec});
        let policies = resource("networking.k8s.io/v1", "networkpolicies", Some(self.namespace));
        if let Err(error) = self.create(&policies, &policy).await {
            warn(&format!("{error:#}"));
        }
    }

    /// Creates a pod on each node, and waits for them. Returns the nodes whose pods did not start, each with the reason.
    pub(super) async fn start_pods(&self) -> anyhow::Result<BTreeMap<String, String>> {
        progress(&format!("starting {} in namespace {}", count(self.nodes.len(), "pod"), self.namespace));
        let (pods, deadline) = (self.core("pods"), Instant::now() + POD_START);
        let manifests = Vec::from_iter(self.nodes.iter().enumerate().map(|(number, node)| {
            let labels = json!({label::TEST: "true", label::TEST_NODE: number.to_string()});
            let metadata = self.metadata(&format!("{NAME}-{number}"), labels);
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": self.pod_spec(node)})
        }));
        try_join_all(manifests.iter().map(|pod| self.create(&pods, pod))).await?;

        loop {
            let request = pods.list(&ListParams::default().labels(label::TEST_NODE))?;
            let list: Value = self.client.request(request).await.map_err(api_error).context("cannot list the pods")?;
            let unready =
                Vec::from_iter(items(&list["items"]).filter(|pod| condition(pod, "Ready")["status"] != "True"));
            if unready.iter().all(|pod| pod["status"]["phase"] == "Failed") || deadline < Instant::now() {
                return Ok(unready.into_iter().map(|pod| (text(&pod["spec"]["nodeName"]), not_started(pod))).collect());
            }
            sleep(2 * POLL).await;
        }
    }

    /// Creates a Service. The inner error is the API server's refusal of its family.
    pub(super) async fn create_service(
        &self,
        case: &Case,
        name: &str,
        backends: Backends<'_>,
    ) -> anyhow::Result<Result<(), String>> {
        let mut metadata = self.metadata(name, json!(case.labels));
        metadata["annotations"] = json!(Case::annotations(&case.pool));
        let mut selector = json!({label::TEST: "true"});
        if let Some(number) = self.selected(backends) {
            selector[label::TEST_NODE] = number.into();
        }

        // With the class, no other load balancer of the cluster serves it.
        let service = json!({
            "apiVersion": "v1", "kind": "Service", "metadata": metadata,
            "spec": {
                "type": "LoadBalancer", "loadBalancerClass": LOAD_BALANCER_CLASS, "allocateLoadBalancerNodePorts": false,
                "ipFamilies": [case.family.as_str()], "ports": [{"port": self.plan.port, "targetPort": PORT}],
                "externalTrafficPolicy": backends.policy(), "selector": selector,
            },
        });
        match self.create(&self.core("services"), &service).await {
            Err(error) if format!("{error:#}").contains("spec.ipFamilies") => {
                Ok(Err(format!("the cluster has no {} range for Services", case.family.as_str())))
            }
            result => result.map(|_| Ok(())),
        }
    }

    pub(super) async fn select(&self, name: &str, backends: Backends<'_>) -> anyhow::Result<()> {
        let spec = json!({"externalTrafficPolicy": backends.policy(), "selector": {label::TEST_NODE: self.selected(backends)}});
        self.patch(&self.core("services"), name, json!({"spec": spec})).await
    }

    pub(super) async fn status(&self, name: &str) -> anyhow::Result<ObservedStatus> {
        let request = self.core("services").get(name, &GetParams::default())?;
        let service = self.client.request::<ServiceView>(request).await.map_err(api_error);
        Ok(service.with_context(|| format!("cannot read Service {}/{name}", self.namespace))?.observed_status())
    }

    /// Whether the node's speaker reports that it announces the address.
    pub(super) async fn is_announced(&self, node: &str, address: IpAddr) -> anyhow::Result<bool> {
        let speakers = resource(&format!("{GROUP}/{VERSION}"), "speakers", Some(&self.plan.operator_namespace));
        let speaker = self.client.request::<Speaker>(speakers.get(node, &GetParams::default())?).await;
        let status = speaker.map_err(api_error).with_context(|| format!("cannot read Speaker {node}"))?.status;
        let announcements = Announcements::of([(node, &status.unwrap_or_default())]);
        let mut ranges =
            [Protocol::Layer2, Protocol::Bgp].into_iter().flat_map(|it| announcements.announced_by(node, it));
        Ok(ranges.any(|range| range.contains(address)))
    }

    fn selected(&self, backends: Backends<'_>) -> Option<String> {
        let Backends::On(node) = backends else { return None };
        self.nodes.iter().position(|it| *it == node).map(|number| number.to_string())
    }

    fn metadata(&self, name: &str, labels: Value) -> Value {
        let uid = self.owner.get();
        let owner =
            json!({"apiVersion": "batch/v1", "kind": "Job", "name": NAME, "uid": uid, "blockOwnerDeletion": true});
        json!({"name": name, "labels": labels, "ownerReferences": [owner]})
    }

    /// The pod meets the Pod Security Standard `restricted`. Without a grace period, a silent node cannot delay its removal.
    fn pod_spec(&self, node: &str) -> Value {
        let speaker = &self.plan.speaker_pod;
        let resources = json!({"requests": {"cpu": "0", "memory": "0"}, "limits": {"cpu": "500m", "memory": "64Mi"}});
        let is_beside_speakers = self.namespace == self.plan.operator_namespace;
        json!({
            "nodeName": node, "tolerations": [{"operator": "Exists"}], "restartPolicy": "Never",
            "terminationGracePeriodSeconds": 0, "automountServiceAccountToken": false, "enableServiceLinks": false,
            "imagePullSecrets": if is_beside_speakers { &speaker["imagePullSecrets"] } else { &Value::Null },
            "securityContext": {"runAsNonRoot": true, "runAsUser": 65532, "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [{
                "name": "server", "image": speaker["containers"][0]["image"], "imagePullPolicy": "IfNotPresent",
                "command": ["/lbstack", "test-server", node], "resources": resources,
                "terminationMessagePolicy": "FallbackToLogsOnError",
                "securityContext": {
                    "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]},
                },
            }],
        })
    }

    fn jobs(&self) -> Request {
        resource("batch/v1", "jobs", Some(self.namespace))
    }

    fn core(&self, plural: &str) -> Request {
        resource("v1", plural, Some(self.namespace))
    }

    async fn has_job(&self) -> anyhow::Result<bool> {
        match self.client.request::<Value>(self.jobs().get(NAME, &GetParams::default())?).await {
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(false),
            found => found.map(|_| true).map_err(api_error).context("cannot read the test's Job"),
        }
    }

    async fn wait_without_job(&self, limit: Duration) -> anyhow::Result<bool> {
        let deadline = Instant::now() + limit;
        while self.has_job().await? {
            if deadline < Instant::now() {
                return Ok(false);
            }
            sleep(POLL).await;
        }
        Ok(true)
    }

    async fn create(&self, resource: &Request, object: &Value) -> anyhow::Result<Value> {
        let request = resource.create(&PostParams::default(), serde_json::to_vec(object)?)?;
        let (kind, name) = (text(&object["kind"]), text(&object["metadata"]["name"]));
        let created = self.client.request(request).await.map_err(api_error);
        created.with_context(|| format!("cannot create {kind} {}/{name} (-n names another namespace)", self.namespace))
    }

    async fn patch(&self, resource: &Request, name: &str, patch: Value) -> anyhow::Result<()> {
        let request = resource.patch(name, &PatchParams::default(), &Patch::Merge(patch))?;
        let patched = self.client.request::<Value>(request).await.map_err(api_error);
        patched.map(drop).with_context(|| format!("cannot change {}/{name}", self.namespace))
    }
}

impl Backends<'_> {
    const fn policy(self) -> &'static str {
        match self {
            Self::On(_) | Self::AllLocal => "Local",
            Self::AllCluster => "Cluster",
        }
    }
}

fn api_error(error: kube::Error) -> anyhow::Error {
    anyhow!(cause(&error))
}

fn not_started(pod: &Value) -> String {
    let (status, node) = (&pod["status"], text(&pod["spec"]["nodeName"]));
    let state = &status["containerStatuses"][0]["state"];
    let details = [
        &status["message"],
        &state["terminated"]["message"],
        &state["waiting"]["message"],
        &state["waiting"]["reason"],
    ];
    let detail = details.into_iter().find_map(Value::as_str).and_then(|text| text.lines().next());
    format!(
        "the test's pod on node {node} did not start ({}); check that the node can run pods, and that the speakers have \
         version {}",
        detail.unwrap_or("its kubelet reports nothing"),
        env!("CARGO_PKG_VERSION")
    )
}
