//! `lbstack report`: collects what a maintainer needs into one archive.
//!
//! No read depends on the success of another, so the report also describes a broken cluster. [`fields`] lists all that it
//! takes from an object, and [`Redactor`] then removes the passwords that other text may quote.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Context as _;
use crds::names::{GROUP, VERSION, label, object};
use flate2::Compression;
use flate2::write::GzEncoder;
use k8s_openapi::jiff::Timestamp;
use operator_core::json::{self, text};
use serde_json::{Value, json};

use self::redact::Redactor;
use crate::cluster::connection::Cluster;
use crate::cluster::installation::{DEFAULT_NAMESPACE, Installation};
use crate::explain::subject::Name;
use crate::explain::why::{self, Question};
use crate::explain::{history, status};

mod fields;
mod logs;
mod redact;

const OWN_RESOURCES: [&str; 8] = [
    "loadbalancerstacks",
    "ipaddresspools",
    "l2advertisements",
    "bgpadvertisements",
    "bgppeers",
    "bfdprofiles",
    "communities",
    "speakers",
];
const FLUX_RESOURCES: [(&str, &str); 5] = [
    ("kustomize.toolkit.fluxcd.io/v1", "kustomizations"),
    ("helm.toolkit.fluxcd.io/v2", "helmreleases"),
    ("source.toolkit.fluxcd.io/v1", "gitrepositories"),
    ("source.toolkit.fluxcd.io/v1", "ocirepositories"),
    ("source.toolkit.fluxcd.io/v1", "helmrepositories"),
];
/// The ConfigMaps that the operator writes. A user's own ConfigMaps may have passwords in any form.
const CONFIG_MAPS: [&str; 3] = [object::CONFIGURATION, object::LEDGER, object::HISTORY];
/// The number of Services that get the output of `why`. Each costs several lists of the cluster.
const MAX_EXPLANATIONS: usize = 10;

enum Content {
    Text(String),
    Yaml(Value),
}

#[derive(Default)]
pub(crate) struct Report {
    files: BTreeMap<String, Content>,
    unread: Vec<String>,
    redactor: Redactor,
}

impl Report {
    pub(crate) fn collect(cluster: &Cluster, namespace: Option<&str>) -> Self {
        let mut report = Self::default();
        let version = cluster.version();
        let is_silent = version.as_ref().is_err_and(|error| !crate::cluster::connection::is_forbidden(error));
        let kubernetes = report.read("the version", version).map(|version| version.git_version);
        let about = json!({"lbstack": env!("CARGO_PKG_VERSION"), "kubernetes": kubernetes, "time": Timestamp::now()});
        report.files.insert("version.yaml".to_owned(), Content::Yaml(about));
        if is_silent {
            return report;
        }

        let live = report.read("the installation", Installation::find(cluster, namespace));
        let namespace = live.as_ref().map(|live| live.namespace.as_str()).or(namespace).unwrap_or(DEFAULT_NAMESPACE);
        report.add_configuration(cluster, namespace);
        report.add_workloads(cluster, namespace);
        report.add_services(cluster, namespace);
        report.add_list("nodes", cluster.list("v1", "nodes", None), fields::node);
        for (api_version, plural) in FLUX_RESOURCES {
            report.add_list(&format!("flux/{plural}"), cluster.list(api_version, plural, None), fields::flux);
        }
        if let Some(live) = &live {
            report.add_explanations(live);
        }
        report.redactor.spare_names();
        report
    }

    /// What could not be read, and why.
    pub(crate) fn unread(&self) -> impl Iterator<Item = String> {
        self.unread.iter().map(|problem| self.redactor.message(problem))
    }

    /// Writes the files below `directory` into a new archive that only its owner can read. Returns their number.
    pub(crate) fn write(&self, path: &Path, directory: &str) -> anyhow::Result<usize> {
        let mut files = Vec::new();
        for (name, content) in &self.files {
            let text = match content {
                Content::Text(text) => self.redactor.text(text),
                Content::Yaml(value) => serde_yaml::to_string(&self.redactor.value(value))?,
            };
            files.push((name.as_str(), text));
        }
        if !self.unread.is_empty() {
            files.push(("unread.txt", self.unread().map(|problem| problem + "\n").collect()));
        }

        let write = || -> anyhow::Result<()> {
            let file = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(Path::new("")))?;
            let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::fast()));
            for (name, text) in &files {
                let mut header = tar::Header::new_gnu();
                header.set_size(text.len() as u64);
                header.set_mode(0o600);
                header.set_mtime(Timestamp::now().as_second().unsigned_abs());
                archive.append_data(&mut header, format!("{directory}/{name}"), text.as_bytes())?;
            }
            archive.into_inner()?.finish()?.persist_noclobber(path).map_err(|error| error.error)?;
            Ok(())
        };
        write().with_context(|| format!("cannot create {} (--file names another)", path.display()))?;
        Ok(files.len())
    }

    /// Notes an error, in place of failing.
    fn read<T>(&mut self, what: &str, result: anyhow::Result<T>) -> Option<T> {
        result.map_err(|error| self.unread.push(format!("the report lacks {what}: {error:#}"))).ok()
    }

    fn add_list(&mut self, name: &str, objects: anyhow::Result<Vec<Value>>, keep: fn(&Value) -> Value) {
        let Some(objects) = self.read(name, objects).filter(|objects| !objects.is_empty()) else { return };
        objects.iter().for_each(|object| self.redactor.learn_passwords(object));
        let kept = objects.iter().map(keep).collect();
        self.redactor.learn_names(&kept);
        self.files.insert(format!("{name}.yaml"), Content::Yaml(kept));
    }

    fn add_configuration(&mut self, cluster: &Cluster, namespace: &str) {
        for plural in OWN_RESOURCES {
            let objects = cluster.list(&format!("{GROUP}/{VERSION}"), plural, Some(namespace));
            self.add_list(&format!("lbstack/{plural}"), objects, fields::configuration);
        }
        for kind in &crds::metallb::KINDS {
            let objects = cluster.list(&kind.api_version(), kind.plural, Some(namespace));
            self.add_list(&format!("metallb/{}", kind.plural), objects, fields::configuration);
        }
        for name in CONFIG_MAPS {
            let found = cluster.get("v1", "configmaps", Some(namespace), name).map(Vec::from_iter);
            self.add_list(&format!("lbstack/{name}"), found, fields::config_map);
        }
    }

    fn add_workloads(&mut self, cluster: &Cluster, namespace: &str) {
        for (api_version, plural, name, keep) in [
            ("apps/v1", "deployments", object::OPERATOR, fields::workload as fn(&Value) -> Value),
            ("apps/v1", "daemonsets", object::SPEAKER, fields::workload),
            ("coordination.k8s.io/v1", "leases", object::OPERATOR_LEASE, fields::configuration),
        ] {
            let found = cluster.get(api_version, plural, Some(namespace), name).map(Vec::from_iter);
            self.add_list(&format!("lbstack/{plural}"), found, keep);
        }

        let Some(pods) = self.read("the pods", cluster.select("v1", "pods", namespace, label::COMPONENT)) else {
            return;
        };
        for (name, log) in logs::read(cluster, namespace, &pods) {
            if let Some(log) = self.read(&name, log) {
                self.files.insert(name, Content::Text(log));
            }
        }
        self.add_list("lbstack/pods", Ok(pods), fields::pod);
    }

    /// Adds the load balancers with their endpoints, and the events about them and about lbstack.
    fn add_services(&mut self, cluster: &Cluster, namespace: &str) {
        let key = |namespace: &Value, name: &Value| (text(namespace), text(name));
        let is_relevant = |service: &Value| {
            service["spec"]["type"] == "LoadBalancer" || json::name(service) == object::SPEAKERS_SERVICE
        };
        let services = matching(cluster, ("v1", "services"), is_relevant);
        let metadata = services.iter().flatten().map(|service| &service["metadata"]);
        let keys = BTreeSet::from_iter(metadata.map(|it| key(&it["namespace"], &it["name"])));
        self.add_list("services", services, fields::service);

        let is_of_service = |slice: &Value| {
            keys.contains(&key(&slice["metadata"]["namespace"], &slice["metadata"]["labels"][label::SERVICE_NAME]))
        };
        let slices = matching(cluster, ("discovery.k8s.io/v1", "endpointslices"), is_of_service);
        self.add_list("endpointslices", slices, fields::endpoint_slice);

        // Flux's events may quote the values that it could not apply.
        let is_ours = |event: &Value| {
            let subject = &event["involvedObject"];
            let is_kubernetes =
                matches!(subject["kind"].as_str(), Some("Pod" | "ReplicaSet" | "Deployment" | "DaemonSet"));
            let is_own_pod =
                is_kubernetes && subject["namespace"] == namespace && text(&subject["name"]).contains("lbstack");
            is_own_pod || text(&event["reportingComponent"]).contains("lbstack") || subject["kind"] == "Node"
        };
        self.add_list("events", matching(cluster, ("v1", "events"), is_ours), fields::event);
    }

    /// Adds `history`, `status`, and `why` for the first Services that it shows with a problem.
    fn add_explanations(&mut self, live: &Installation<'_>) {
        if let Some(timeline) = self.read("the history", history::read(live, None)) {
            self.files.insert("history.txt".to_owned(), Content::Text(history::text(&timeline)));
        }
        let Some(status) = self.read("the status", status::read(live)) else { return };
        self.files.insert("status.txt".to_owned(), Content::Text(status::render::text(&status, true)));
        self.files.insert("status.yaml".to_owned(), Content::Yaml(json!(status)));

        for service in status.services_by_urgency().into_iter().take(MAX_EXPLANATIONS) {
            let question = Question { name: Name::complete(service), connect: false };
            let name = format!("why/{service}.txt");
            if let Some(chain) = self.read(&name, why::explain(live, &question, None)) {
                self.files.insert(name, Content::Text(why::render::text(&chain)));
            }
        }
    }
}

/// The objects of all namespaces that pass a test.
fn matching(
    cluster: &Cluster,
    (api_version, plural): (&str, &str),
    is_wanted: impl Fn(&Value) -> bool,
) -> anyhow::Result<Vec<Value>> {
    let mut found = Vec::new();
    cluster.visit(api_version, plural, None, |object| found.extend(is_wanted(object).then(|| object.clone())))?;
    Ok(found)
}
