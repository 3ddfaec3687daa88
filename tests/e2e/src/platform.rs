//! lbstack in the lab, delivered as a user delivers it: by commits that Flux applies.
//!
//! Invariant: nothing of lbstack comes into the cluster but through git; operator and speakers run with the accounts that the
//! manifests ship. What it does not do: assert anything beyond "it became so". Tests do.

pub mod bystander;
pub mod dead_pods;
pub mod definitions;
pub mod first_commit;
pub mod installed;
pub mod leader;
pub mod model;
pub mod plain;
pub mod rest;
pub mod served;
pub mod service;
pub mod spec;
pub mod workload;

use std::collections::BTreeMap;
use std::fs;
use std::net::IpAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use futures::StreamExt as _;
use k8s_openapi::api::core::v1::Service;
use kube::Api;
use kube::api::{DeleteParams, PostParams, WatchEvent, WatchParams};
use serde_json::Value;

use crate::flux::Delivery;
use crate::gitops::{GitOps, Push};
use crate::image;
use crate::lab::Lab;
use crate::tools::repository;
use crate::wait::until;

pub use crate::wait::GENEROUS;

/// A silence that a busy machine alone can make. An address that is withdrawn is silent for longer, or for good.
pub const TOLERATED: Duration = Duration::from_secs(3);
/// The namespace of operator, speakers and stack.
pub const NAMESPACE: &str = "lbstack-system";
/// The Kustomization that delivers lbstack and its stack.
pub const KUSTOMIZATION: &str = "lb";
/// Its directory in git.
pub const DIRECTORY: &str = "infra/lb";

/// The user's `kustomization.yaml`: lbstack as the repository mirrors it, and the stack.
pub const KUSTOMIZATION_FILE: &str = "apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../mirrors/lbstack/base
  - stack.yaml
";

/// A stack of one pool on the segment: the smallest that does the whole job.
pub const STACK: &str = "apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata:
  name: lbstack
  namespace: lbstack-system
spec:
  pools:
    - name: production
      addresses: [192.168.33.200-192.168.33.239]
";

/// The lab with everything that a platform team has.
pub struct Platform<'lab> {
    /// The lab.
    pub lab: &'lab Lab,
    /// Repository and Flux.
    pub gitops: &'lab GitOps,
}

impl<'lab> Platform<'lab> {
    /// A repository with a mirror of our manifests, and Flux. lbstack is not installed yet.
    ///
    /// # Errors
    /// The image was not built, or something does not start.
    pub fn new(lab: &'lab Lab) -> Result<Self> {
        ensure!(image::lbstack()?.is_some(), "lbstack's image is missing: run `make debug-image` first");
        let platform = Self { lab, gitops: lab.gitops()? };
        if !platform.gitops.git().clone_directory().join("mirrors/lbstack").exists() {
            platform.mirror()?;
        }
        Ok(platform)
    }

    /// Commits `kustomize/` of this tree as `mirrors/lbstack/`: what a remote resource would bring.
    fn mirror(&self) -> Result<()> {
        self.commit_directory("Mirror lbstack", &repository().join("kustomize"), "mirrors/lbstack").map(drop)
    }

    /// Commits the files below `root` as the directory `path` of the repository. Returns the commit.
    ///
    /// # Errors
    /// A file cannot be read, or nothing changes.
    pub fn commit_directory(&self, message: &str, root: &Path, path: &str) -> Result<String> {
        let mut files = BTreeMap::new();
        read_tree(root, Path::new(""), &mut files)?;
        let named: Vec<_> = files.iter().map(|(file, text)| (format!("{path}/{file}"), text)).collect();
        let files: Vec<_> = named.iter().map(|(path, text)| (path.as_str(), Some(text.as_str()))).collect();
        self.gitops.git().commit(message, &files)
    }

    /// The main job's first half: one commit with two files, one Kustomization; returns when Flux calls it Ready.
    ///
    /// # Errors
    /// It does not become Ready; the error has the last conditions.
    pub fn install(&self, stack: &str) -> Result<Push> {
        let (kustomization, file) = (format!("{DIRECTORY}/kustomization.yaml"), format!("{DIRECTORY}/stack.yaml"));
        let files = [(kustomization.as_str(), Some(KUSTOMIZATION_FILE)), (file.as_str(), Some(stack))];
        let path = format!("./{DIRECTORY}");
        self.gitops.deliver("Add a load balancer", &files, &Delivery::new(KUSTOMIZATION, &path), GENEROUS)
    }

    /// Commits another stack; returns the commit without waiting for anything but Flux's look at it.
    ///
    /// # Errors
    /// The push is refused, or Flux does not fetch it.
    pub fn commit_stack(&self, message: &str, stack: &str) -> Result<String> {
        let commit = self.gitops.git().commit(message, &[(&format!("{DIRECTORY}/stack.yaml"), Some(stack))])?;
        self.gitops.flux().reconcile_source(&commit, GENEROUS)?;
        Ok(commit)
    }

    /// Commits another stack and waits until Flux has applied it and it is Ready. Flux itself says so up to five seconds later.
    ///
    /// # Errors
    /// As [`Platform::commit_stack`], or it does not become Ready.
    pub fn change_stack(&self, message: &str, stack: &str) -> Result<()> {
        let committed: Value = serde_yaml::from_str(stack).context("reading the stack")?;
        self.commit_stack(message, stack)?;
        until("the commit to be applied", GENEROUS, || {
            let applied = self.stack()?["spec"].take();
            ensure!(applied == committed["spec"], "the spec is {applied}");
            Ok(())
        })?;
        self.wait_settled(GENEROUS).map(drop)
    }

    /// The stack as it stands.
    ///
    /// # Errors
    /// There is none.
    pub fn stack(&self) -> Result<Value> {
        self.lab.get_json(&["lbs", "-n", NAMESPACE, "lbstack"])
    }

    /// A condition of the stack: status, reason, message; empty strings if it is absent.
    ///
    /// # Errors
    /// There is no stack.
    pub fn condition(&self, type_: &str) -> Result<(String, String, String)> {
        Ok(condition(&self.stack()?, type_))
    }

    /// Waits until the stack has that condition with that status and reason (any, if `reason` is empty); returns its message.
    ///
    /// # Errors
    /// It has not within `bound`.
    pub fn wait_condition(&self, (type_, status, reason): (&str, &str, &str), bound: Duration) -> Result<String> {
        until(&format!("{type_}={status} {reason}"), bound, || {
            let stack = self.stack()?;
            let (now, why, message) = condition(&stack, type_);
            let matches = now == status && (reason.is_empty() || why == reason);
            ensure!(matches, "the stack's conditions are {}", stack["status"]["conditions"]);
            Ok(message)
        })
    }

    /// The addresses in a Service's status.
    ///
    /// # Errors
    /// There is no such Service.
    pub fn addresses(&self, namespace: &str, service: &str) -> Result<Vec<String>> {
        let service = self.lab.get_json(&["service", "-n", namespace, service])?;
        let ingress = service["status"]["loadBalancer"]["ingress"].as_array().cloned().unwrap_or_default();
        Ok(ingress.iter().filter_map(|entry| entry["ip"].as_str()).map(str::to_owned).collect())
    }

    /// Waits until a Service has an address; returns the first.
    ///
    /// # Errors
    /// It has none within `bound`.
    pub fn wait_address(&self, namespace: &str, service: &str, bound: Duration) -> Result<String> {
        until(&format!("an address of Service {namespace}/{service}"), bound, || {
            self.addresses(namespace, service)?.into_iter().next().context("it has none")
        })
    }

    /// The node whose MAC the client hears for an address when it asks all; exactly one must answer.
    ///
    /// # Errors
    /// None or several answer, or it is no node's MAC.
    pub fn owner(&self, address: &str) -> Result<String> {
        let address: IpAddr = address.parse().context("an address")?;
        let macs = self.lab.client().answerers(address)?;
        let [mac] = macs.as_slice() else { bail!("{} MACs answer for {address}: {macs:?}", macs.len()) };
        let nodes = self.lab.all_nodes();
        let owner = nodes.iter().find(|node| node.host().mac().eq_ignore_ascii_case(mac));
        owner.map(|node| node.name().to_owned()).with_context(|| format!("{mac} is no node's"))
    }

    /// Waits until exactly one node answers for an address.
    ///
    /// # Errors
    /// None does within `bound`.
    pub fn wait_owner(&self, address: &str, bound: Duration) -> Result<String> {
        until(&format!("a node that answers for {address}"), bound, || self.owner(address))
    }

    /// Waits until exactly one node answers for an address, and it is not this one; who does.
    ///
    /// # Errors
    /// None does within [`GENEROUS`].
    pub fn wait_other_owner(&self, address: &str, than: &str) -> Result<String> {
        until(&format!("another node than {than} to answer for {address}"), GENEROUS, || {
            let owner = self.owner(address)?;
            ensure!(owner != than, "{owner} still does");
            Ok(owner)
        })
    }

    /// Creates a Service and returns, by a watch, how long it took until its status had an address.
    ///
    /// # Errors
    /// The Service cannot be made, or has no address within [`GENEROUS`].
    pub fn service_to_address(&self, service: &Service) -> Result<(Duration, String)> {
        let namespace = service.metadata.namespace.clone().unwrap_or_else(|| "default".to_owned());
        let api: Api<Service> = Api::namespaced(self.lab.kube(), &namespace);
        self.lab.block_on(async {
            let made = create_and_watch(&api, service);
            tokio::time::timeout(GENEROUS, made).await.context("the Service has no address")?
        })
    }

    /// Deletes a Service and waits until it is gone.
    ///
    /// # Errors
    /// It stays.
    pub fn delete_service(&self, namespace: &str, name: &str) -> Result<()> {
        let api: Api<Service> = Api::namespaced(self.lab.kube(), namespace);
        self.lab.block_on(api.delete(name, &DeleteParams::default())).map(drop).context("deleting the Service")
    }
}

async fn create_and_watch(api: &Api<Service>, service: &Service) -> Result<(Duration, String)> {
    let name = service.metadata.name.clone().unwrap_or_default();
    let list = api.list_metadata(&kube::api::ListParams::default()).await?;
    let version = list.metadata.resource_version.unwrap_or_default();
    let params = WatchParams::default().fields(&format!("metadata.name={name}"));
    let mut events = api.watch(&params, &version).await?.boxed();
    // The watch has taken the connection; the handshake of another would be counted as ours.
    api.get_opt(&name).await?;
    let began = Instant::now();
    api.create(&PostParams::default(), service).await.context("creating the Service")?;
    while let Some(event) = events.next().await {
        let (WatchEvent::Added(seen) | WatchEvent::Modified(seen)) = event? else { continue };
        let ingress = seen.status.and_then(|status| status.load_balancer).and_then(|balancer| balancer.ingress);
        if let Some(address) = ingress.into_iter().flatten().find_map(|entry| entry.ip) {
            return Ok((began.elapsed(), address));
        }
    }
    bail!("the watch ended")
}

/// A condition of an object: status, reason, message; empty strings if it is absent.
#[must_use]
pub fn condition(object: &Value, type_: &str) -> (String, String, String) {
    let conditions = object["status"]["conditions"].as_array().cloned().unwrap_or_default();
    let found = conditions.into_iter().find(|condition| condition["type"] == type_).unwrap_or_default();
    let text = |field: &str| found[field].as_str().unwrap_or_default().to_owned();
    (text("status"), text("reason"), text("message"))
}

fn read_tree(root: &Path, under: &Path, files: &mut BTreeMap<String, String>) -> Result<()> {
    for entry in fs::read_dir(root.join(under)).with_context(|| format!("read {}", root.display()))? {
        let entry = entry?;
        let path = under.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            read_tree(root, &path, files)?;
        } else {
            files.insert(path.display().to_string(), fs::read_to_string(entry.path())?);
        }
    }
    Ok(())
}

/// Resident memory, in MiB, of every process of ours that runs as `lbstack <component>` in this lab.
///
/// # Errors
/// The processes cannot be listed.
pub fn resident_mebibytes(component: &str) -> Result<Vec<u64>> {
    let mut sizes = Vec::new();
    for entry in fs::read_dir("/proc").context("list processes")?.flatten() {
        let Ok(line) = fs::read_to_string(entry.path().join("cmdline")) else { continue };
        if !line.starts_with(&format!("/lbstack\0{component}\0")) {
            continue;
        }
        let status = fs::read_to_string(entry.path().join("status")).unwrap_or_default();
        let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        let kibibytes = resident.and_then(|text| text.split_whitespace().next()?.parse::<u64>().ok());
        sizes.extend(kibibytes.map(|size| size.div_ceil(1_024)));
    }
    Ok(sizes)
}
