//! Installs lbstack in the lab as a user does, through commits that Flux applies, and gives tests access to it.
//!
//! The operator and the speakers run with the service accounts from the shipped manifests.

pub mod accounts;
pub mod api_server;
pub mod canary;
pub mod control_plane;
pub mod dead_pods;
pub mod death;
pub mod definitions;
pub mod first_commit;
mod health;
pub mod idle;
pub mod installed;
pub mod invariants;
pub mod leader;
pub mod node_rules;
pub mod paths;
pub mod plain;
pub mod rolling;
pub mod served;
pub mod service;
pub mod spec;
pub mod workload;

use std::collections::BTreeMap;
use std::fs;
use std::net::IpAddr;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use futures::StreamExt as _;
use k8s_openapi::api::core::v1::Service;
use kube::Api;
use kube::api::{DeleteParams, PostParams, WatchEvent, WatchParams};
use serde_json::Value;

use crate::cluster::image;
use crate::gitops::flux::Delivery;
use crate::gitops::{GitOps, Push};
use crate::lab::Lab;
use crate::system::tools::repository;
use crate::wait::until;

pub use crate::wait::DEFAULT_TIMEOUT;

/// The longest outage that an overloaded machine can cause by itself. A withdrawn address is unreachable for longer.
pub const TOLERATED_OUTAGE: Duration = Duration::from_secs(3);
/// The namespace of operator, speakers and stack.
pub const NAMESPACE: &str = "lbstack-system";
/// The Kustomization that delivers lbstack and its stack.
pub const KUSTOMIZATION: &str = "lb";
/// Its directory in git.
pub const DIRECTORY: &str = "infra/lb";

/// The user's `kustomization.yaml`, which lists the mirrored lbstack manifests and the stack.
pub const KUSTOMIZATION_FILE: &str = "apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../mirrors/lbstack/base
  - stack.yaml
";

/// The usual stack: a profile, as `lbstack init` proposes, and one pool on the segment.
pub const STACK: &str = "apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata:
  name: lbstack
  namespace: lbstack-system
spec:
  profile: Recommended
  pools:
    - name: production
      addresses: [192.168.33.200-192.168.33.239]
";

/// [`STACK`] with these fields in place of its profile.
#[must_use]
pub fn stack_with(fields: &Value) -> String {
    let lines = fields.as_object().into_iter().flatten().map(|(field, value)| format!("  {field}: {value}\n"));
    STACK.replace("  profile: Recommended\n", &lines.collect::<String>())
}

/// The lab, as tests use it to install and configure lbstack.
pub struct Platform<'lab> {
    /// The lab.
    pub lab: &'lab Lab,
}

impl<'lab> Platform<'lab> {
    /// Starts Flux and commits a mirror of lbstack's manifests, without installing them.
    ///
    /// # Errors
    /// The image is missing, or a component does not start.
    pub fn new(lab: &'lab Lab) -> Result<Self> {
        let platform = Self::without_flux(lab)?;
        if !lab.gitops()?.git().clone_directory().join("mirrors/lbstack").exists() {
            platform.mirror()?;
        }
        Ok(platform)
    }

    fn without_flux(lab: &'lab Lab) -> Result<Self> {
        ensure!(image::lbstack()?.is_some(), "lbstack's image is missing: run `make debug-image` first");
        lab.expect_lbstack_pods();
        Ok(Self { lab })
    }

    /// The repository and Flux.
    ///
    /// # Errors
    /// lbstack was installed without Flux, so no commit would reach it.
    pub fn gitops(&self) -> Result<&'lab GitOps> {
        self.lab.running_gitops().context("this lab runs no Flux: start the test with `installed_by_flux`")
    }

    /// Commits this checkout's `kustomize/` as `mirrors/lbstack/`, in place of a remote resource.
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
        self.gitops()?.git().commit(message, &files)
    }

    /// Installs lbstack with one commit of two files and one Kustomization, and waits until Flux reports it Ready.
    ///
    /// # Errors
    /// It does not become Ready; the error has the last conditions.
    pub fn install(&self, stack: &str) -> Result<Push> {
        let (kustomization, file) = (format!("{DIRECTORY}/kustomization.yaml"), format!("{DIRECTORY}/stack.yaml"));
        let files = [(kustomization.as_str(), Some(KUSTOMIZATION_FILE)), (file.as_str(), Some(stack))];
        let path = format!("./{DIRECTORY}");
        self.gitops()?.deliver("Add a load balancer", &files, &Delivery::new(KUSTOMIZATION, &path), DEFAULT_TIMEOUT)
    }

    /// Commits a new stack and returns the commit once Flux has fetched it.
    ///
    /// # Errors
    /// The push is refused, or Flux does not fetch it.
    pub fn commit_stack(&self, message: &str, stack: &str) -> Result<String> {
        let commit = self.gitops()?.git().commit(message, &[(&format!("{DIRECTORY}/stack.yaml"), Some(stack))])?;
        self.gitops()?.flux().reconcile_source(&commit, DEFAULT_TIMEOUT)?;
        Ok(commit)
    }

    /// Commits a new stack and waits until it is applied and Ready. Flux itself reports that up to five seconds later.
    ///
    /// # Errors
    /// As [`Platform::commit_stack`], or it does not become Ready.
    pub fn change_stack(&self, message: &str, stack: &str) -> Result<()> {
        let committed: Value = serde_yaml::from_str(stack).context("reading the stack")?;
        self.commit_stack(message, stack)?;
        until("the commit to be applied", DEFAULT_TIMEOUT, || {
            let applied = self.stack()?["spec"].take();
            ensure!(applied == committed["spec"], "the spec is {applied}");
            Ok(())
        })?;
        self.wait_settled(DEFAULT_TIMEOUT).map(drop)
    }

    /// Reads the stack.
    ///
    /// # Errors
    /// The stack does not exist.
    pub fn stack(&self) -> Result<Value> {
        self.lab.get_json(&["lbs", "-n", NAMESPACE, "lbstack"])
    }

    /// Returns the status, reason and message of a stack condition, or empty strings if it is absent.
    ///
    /// # Errors
    /// The stack does not exist.
    pub fn condition(&self, type_: &str) -> Result<(String, String, String)> {
        Ok(condition(&self.stack()?, type_))
    }

    /// Waits for a stack condition and returns its message. An empty `reason` matches any reason.
    ///
    /// # Errors
    /// `bound` expires.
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
    /// `bound` expires.
    pub fn wait_address(&self, namespace: &str, service: &str, bound: Duration) -> Result<String> {
        until(&format!("an address of Service {namespace}/{service}"), bound, || {
            self.addresses(namespace, service)?.into_iter().next().context("it has none")
        })
    }

    /// Resolves an address from the client and returns the one node that replies.
    ///
    /// # Errors
    /// There is not exactly one reply, or the MAC belongs to no node.
    pub fn owner(&self, address: &str) -> Result<String> {
        let address: IpAddr = address.parse().context("an address")?;
        let macs = self.lab.client().responders(address)?;
        let [mac] = macs.as_slice() else { bail!("{} MACs answer for {address}: {macs:?}", macs.len()) };
        let nodes = self.lab.all_nodes();
        let owner = nodes.iter().find(|node| node.host().mac().eq_ignore_ascii_case(mac));
        owner.map(|node| node.name().to_owned()).with_context(|| format!("{mac} belongs to no node"))
    }

    /// The [`owner`](Self::owner) of each address. They are resolved in parallel, because each waits for late replies.
    ///
    /// # Errors
    /// An address does not have exactly one owner.
    pub fn owners(&self, addresses: &[impl ToString]) -> Result<Vec<String>> {
        thread::scope(|scope| {
            let resolve = |address: String| scope.spawn(move || self.owner(&address));
            let threads: Vec<_> = addresses.iter().map(ToString::to_string).map(resolve).collect();
            threads.into_iter().map(|it| it.join().map_err(|_| anyhow!("address resolution panicked"))?).collect()
        })
    }

    /// Waits until exactly one node answers for an address.
    ///
    /// # Errors
    /// `bound` expires.
    pub fn wait_owner(&self, address: &str, bound: Duration) -> Result<String> {
        until(&format!("a node that answers for {address}"), bound, || self.owner(address))
    }

    /// Waits until exactly one node other than `than` answers for an address, and returns its name.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_other_owner(&self, address: &str, than: &str) -> Result<String> {
        until(&format!("a node other than {than} to answer for {address}"), DEFAULT_TIMEOUT, || {
            let owner = self.owner(address)?;
            ensure!(owner != than, "{owner} still does");
            Ok(owner)
        })
    }

    /// Creates a Service and watches it. Returns the time until its status had an address, and that address.
    ///
    /// # Errors
    /// The Service cannot be created, or has no address within [`DEFAULT_TIMEOUT`].
    pub fn service_to_address(&self, service: &Service) -> Result<(Duration, String)> {
        let namespace = service.metadata.namespace.clone().unwrap_or_else(|| "default".to_owned());
        let api: Api<Service> = Api::namespaced(self.lab.kube(), &namespace);
        self.lab.block_on(async {
            let made = create_and_watch(&api, service);
            tokio::time::timeout(DEFAULT_TIMEOUT, made).await.context("the Service has no address")?
        })
    }

    /// Deletes a Service.
    ///
    /// # Errors
    /// The request fails.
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
    // The watch occupies the first connection. Open a second one now, so that its handshake is not measured.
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

/// Returns the status, reason and message of an object's condition, or empty strings if it is absent.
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

/// Returns the resident memory, in MiB, of each `lbstack <component>` process in this lab.
///
/// # Errors
/// The processes cannot be listed.
pub fn resident_mebibytes(component: &str) -> Result<Vec<u64>> {
    Ok(memory_kibibytes(component, "VmRSS:")?.into_iter().map(|size| size.div_ceil(1_024)).collect())
}

/// Returns one line of `/proc/PID/status` for each `lbstack <component>` process in this lab.
///
/// # Errors
/// The processes cannot be listed.
fn memory_kibibytes(component: &str, field: &str) -> Result<Vec<u64>> {
    let mut sizes = Vec::new();
    for entry in fs::read_dir("/proc").context("list processes")?.flatten() {
        let Ok(line) = fs::read_to_string(entry.path().join("cmdline")) else { continue };
        if !line.starts_with(&format!("/lbstack\0{component}\0")) {
            continue;
        }
        let status = fs::read_to_string(entry.path().join("status")).unwrap_or_default();
        let resident = status.lines().find_map(|line| line.strip_prefix(field));
        let kibibytes = resident.and_then(|text| text.split_whitespace().next()?.parse::<u64>().ok());
        sizes.extend(kibibytes);
    }
    Ok(sizes)
}
