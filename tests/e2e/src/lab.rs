//! The handle through which tests start the lab, control its nodes, query the cluster and write dumps.
//!
//! All of a lab's resources live inside its sandbox, so the order in which they are dropped does not matter.

mod api_servers;
pub mod console;
mod datastore;
mod dump;
mod objects;
mod options;
mod pods;
mod registration;
mod settle;
mod start;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::future::Future;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use tokio::runtime::Runtime;

use crate::cluster::cilium::Cilium;
use crate::cluster::control_plane::ControlPlane;
use crate::cluster::image::Images;
use crate::cluster::kubectl::Kubectl;
use crate::cluster::node::{Node, NodeOptions};
use crate::gitops::GitOps;
use crate::network::client::Client;
use crate::network::{Host, Plug};
use crate::observers::{Mark, Observers};
use crate::system::process::Process;
use crate::system::sandbox::Sandbox;
use crate::system::site::Site;
use crate::system::tools::repository;
use crate::wait::DEFAULT_TIMEOUT;

pub use crate::cluster::control_plane::etcd::Backup;
pub(crate) use objects::ignore_not_found;
pub use options::LabOptions;
pub use pods::PodProcess;
use registration::Wanted;

/// A running lab.
pub struct Lab {
    site: Arc<Site>,
    started: Instant,
    control_plane: ControlPlane,
    cilium: Option<Cilium>,
    client: Plug,
    images: Images,
    /// The number of the most recently added node. Numbers, and therefore addresses, are never reused.
    last_number: AtomicU8,
    nodes: Mutex<BTreeMap<String, Arc<Node>>>,
    runtime: Runtime,
    kube: kube::Client,
    kubectl: Kubectl,
    catalogue: objects::Catalogue,
    observers: Observers,
    gitops: OnceLock<GitOps>,
    /// Whether a stack has real pods. Some suites run the operator and the speakers as plain processes.
    has_lbstack_pods: AtomicBool,
    has_node_rules: bool,
    install_time: Mutex<Duration>,
}

impl Lab {
    /// Builds the network, starts the control plane and the nodes, and returns when every node is `Ready`.
    ///
    /// # Errors
    /// A component does not start. The error names the program and its log.
    pub fn start(sandbox: Sandbox, options: &LabOptions) -> Result<Self> {
        let started = Instant::now();
        let site = Arc::new(Site::new(sandbox, options.proxy_sync_period, options.api_server_flags)?);
        // The lab's directory disappears with the lab, so copy the logs of a failed start elsewhere.
        start::build(started, &site, options).map_err(|error| {
            let directory = repository().join("target/lab/start");
            let kept = dump::logs(&site, &options.names(), &directory);
            error.context(match kept {
                Ok(()) => format!("the lab did not start; its logs are in {}", directory.display()),
                Err(error) => format!("the lab did not start, and saving its logs failed: {error:#}"),
            })
        })
    }

    /// Directories, programs, identities and logs.
    #[must_use]
    pub fn site(&self) -> &Arc<Site> {
        &self.site
    }

    /// Returns the node called `name`.
    ///
    /// # Errors
    /// The node does not exist.
    pub fn node(&self, name: &str) -> Result<Arc<Node>> {
        let nodes = self.nodes();
        nodes
            .get(name)
            .cloned()
            .with_context(|| format!("no node {name}; there are {:?}", nodes.keys().collect::<Vec<_>>()))
    }

    /// All nodes by name, whether on or off.
    #[must_use]
    pub fn all_nodes(&self) -> Vec<Arc<Node>> {
        self.nodes().values().cloned().collect()
    }

    /// Adds a node and waits until it is `Ready`.
    ///
    /// # Errors
    /// The name is taken, the lab has too many nodes, or the node does not start.
    pub fn add_node(&self, options: &NodeOptions) -> Result<Arc<Node>> {
        ensure!(!self.nodes().contains_key(&options.name), "node {} already exists", options.name);
        let number = self.last_number.fetch_add(1, Ordering::Relaxed) + 1;
        let node = Arc::new(Node::new(&self.site, &options.name, number)?);
        self.block_on(registration::create(&self.kube(), node.host(), options))?;
        node.boot_without_joining(&self.images)?;
        node.join()?;
        self.nodes().insert(options.name.clone(), Arc::clone(&node));
        self.wait_node(&options.name, true, DEFAULT_TIMEOUT)?;
        Ok(node)
    }

    /// Creates the Node object of an existing node again, after a test has deleted it.
    ///
    /// # Errors
    /// There is no such node, or its object exists.
    pub fn register_node(&self, options: &NodeOptions) -> Result<()> {
        self.block_on(registration::create(&self.kube(), self.node(&options.name)?.host(), options))
    }

    /// Removes a node permanently: powers it off and deletes its Node object.
    ///
    /// # Errors
    /// The node does not exist, or its object cannot be deleted.
    pub fn remove_node(&self, name: &str) -> Result<()> {
        let node = self.node(name)?;
        if node.is_on() {
            node.power_off()?;
        }
        self.kubectl.delete(&["node", name])?;
        self.nodes().remove(name);
        Ok(())
    }

    /// The client on the segment.
    #[must_use]
    pub fn client(&self) -> Client {
        Client::new(self.client.netns().clone())
    }

    /// The client host's addresses and MAC.
    #[must_use]
    pub fn client_host(&self) -> &Host {
        self.client.host()
    }

    /// Adds a client host to the segment. The default client has the number 0.
    ///
    /// # Errors
    /// The name or number is taken.
    pub fn add_client(&self, name: &str, number: u8) -> Result<Plug> {
        Plug::insert(Host::client(name, number))
    }

    /// The control plane, for stopping and restarting the API server.
    #[must_use]
    pub fn control_plane(&self) -> &ControlPlane {
        &self.control_plane
    }

    /// Cilium, if it is the pod network.
    #[must_use]
    pub fn cilium(&self) -> Option<&Cilium> {
        self.cilium.as_ref()
    }

    /// A client of the API server with all rights (user `admin`).
    #[must_use]
    pub fn kube(&self) -> kube::Client {
        self.kube.clone()
    }

    /// Runs a future to completion on the lab's runtime.
    pub fn block_on<T>(&self, work: impl Future<Output = T>) -> T {
        self.runtime.block_on(work)
    }

    /// The runtime, for tasks that run concurrently with a test.
    #[must_use]
    pub fn runtime(&self) -> &Runtime {
        &self.runtime
    }

    /// A command with the lab's programs and the administrator's kubeconfig in its environment.
    #[must_use]
    pub fn command(&self, program: &str) -> Command {
        let mut command = self.site.command(program);
        command.env("KUBECONFIG", self.site.admin_kubeconfig());
        command
    }

    /// Runs kubectl as the administrator and returns its standard output.
    ///
    /// # Errors
    /// kubectl fails; the message holds the command line and both outputs.
    pub fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        self.kubectl.run(arguments)
    }

    /// Waits until every CRD is established.
    ///
    /// # Errors
    /// The timeout passes.
    pub fn wait_crds(&self) -> Result<()> {
        self.kubectl.wait_crds()
    }

    /// Does `kubectl get -o json` without starting a process, so it is cheap enough for polling:
    /// `get_json(&["node", "a"])`.
    ///
    /// # Errors
    /// The object does not exist, or `lab/objects.rs` does not support an argument.
    pub fn get_json(&self, arguments: &[&str]) -> Result<serde_json::Value> {
        self.block_on(self.catalogue.get(&self.kube, arguments))
    }

    /// `kubectl apply --server-side --force-conflicts` of the manifests in a text.
    ///
    /// # Errors
    /// A manifest is invalid, or the API server rejects it.
    pub fn apply(&self, manifests: &str) -> Result<()> {
        self.block_on(self.catalogue.apply(&self.kube, manifests))
    }

    /// Deletes a namespace if it exists, and returns once its Services are gone. The API server needs over five seconds
    /// for the rest, and only a later [`Lab::apply`] of the same namespace waits for that.
    ///
    /// # Errors
    /// A deletion fails.
    pub fn remove_namespace(&self, name: &str) -> Result<()> {
        self.block_on(objects::remove_namespace(&self.kube, name)).with_context(|| format!("removing namespace {name}"))
    }

    /// Returns the repository and Flux, starting them on first use.
    ///
    /// # Errors
    /// As [`GitOps::start`].
    pub fn gitops(&self) -> Result<&GitOps> {
        if self.gitops.get().is_none() {
            let started = GitOps::start(&self.site)?;
            self.log("git server and Flux ready");
            return Ok(self.gitops.get_or_init(|| started));
        }
        self.gitops.get().context("Flux is not running")
    }

    /// Commits files, pushes, and returns the commit's hash. A file without content is deleted.
    ///
    /// # Errors
    /// git refuses, or [`Lab::gitops`] does not start.
    pub fn commit(&self, message: &str, files: &[(&str, Option<&str>)]) -> Result<String> {
        self.gitops()?.git().commit(message, files)
    }

    /// The recordings of frames, allocations and API requests, and the exceptions that the test declares.
    #[must_use]
    pub fn observers(&self) -> &Observers {
        &self.observers
    }

    /// Runs the install of lbstack, and notes its time for the table of the tests' times.
    pub(crate) fn timing_install<T>(&self, install: impl FnOnce() -> Result<T>) -> Result<T> {
        let began = Instant::now();
        let installed = install()?;
        *self.install_time.lock().unwrap_or_else(PoisonError::into_inner) += began.elapsed();
        self.log("lbstack is installed");
        Ok(installed)
    }

    pub(crate) fn running_gitops(&self) -> Option<&GitOps> {
        self.gitops.get()
    }

    /// Makes [`Lab::settle`] wait for lbstack whenever there is a stack.
    pub(crate) fn expect_lbstack_pods(&self) {
        self.has_lbstack_pods.store(true, Ordering::Relaxed);
    }

    /// See [`LabOptions::has_node_rules`].
    pub(crate) fn has_node_rules(&self) -> bool {
        self.has_node_rules
    }

    pub(crate) fn take_install_time(&self) -> Duration {
        std::mem::take(&mut self.install_time.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Runs the checker on everything recorded since a mark. Partitions and API server outages are declared
    /// automatically.
    ///
    /// # Errors
    /// There are violations; the error lists them.
    pub fn verify(&self, since: Mark) -> Result<()> {
        let now = Timestamp::now();
        let partitions = self.all_nodes().into_iter().flat_map(|node| node.partitions().spans(now));
        let api_outages = self.control_plane.api_server().outages().spans(now);
        self.observers.declare(|declared| {
            declared.partitions.extend(partitions);
            declared.api_outages.extend(api_outages);
        });
        self.observers.verify(since)
    }

    /// Starts a long-running program that logs to `log/NAME.log`.
    ///
    /// # Errors
    /// It cannot be started.
    pub fn spawn(&self, name: &str, command: &mut Command) -> Result<Process> {
        self.site.spawn(name, command)
    }

    /// Imports an image file into every node that is on.
    ///
    /// # Errors
    /// A node refuses it.
    pub fn import(&self, file: &Path) -> Result<()> {
        self.all_nodes().iter().filter(|node| node.is_on()).try_for_each(|node| node.import(file))
    }

    /// Waits until the node is `Ready`, or with `ready` false, until it no longer is.
    ///
    /// # Errors
    /// `timeout` expires. The error includes the node's last conditions.
    pub fn wait_node(&self, name: &str, ready: bool, timeout: Duration) -> Result<()> {
        // The Node object stays `Ready` for a while after a power cut, so require a heartbeat from the current boot.
        let since = self.node(name)?.on_since().filter(|_| ready);
        self.block_on(registration::wait(&self.kube(), name, Wanted { ready, since }, timeout))
    }

    /// Writes all objects, events and logs, and the frames since a mark, to `directory`. Unavailable parts are noted
    /// there.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn dump(&self, directory: &Path, since: Mark) -> Result<()> {
        // The test may have failed during an API server outage, and the dump needs the API server.
        if let Err(error) = self.control_plane.api_server().recover(&self.site) {
            self.log(format_args!("dump without the API server: {error:#}"));
        }
        dump::write(self, directory)?;
        self.observers.dump(directory, since)
    }

    /// Logs a line of progress to stderr, with the time since the lab started.
    pub fn log(&self, message: impl Display) {
        log(self.started, message);
    }

    fn nodes(&self) -> MutexGuard<'_, BTreeMap<String, Arc<Node>>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn log(started: Instant, message: impl Display) {
    eprintln!("lab: {message} ({:.1} s)", started.elapsed().as_secs_f64());
}
