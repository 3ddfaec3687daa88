//! The whole lab behind one handle: start it, act on its nodes, look at it, dump it.
//!
//! Invariant: everything of a lab is inside its enclosure, so that dropping nothing in the right order does no harm.
//! What it does not do: assert anything. Tests do.

mod dump;
mod objects;
mod options;
mod pods;
mod registration;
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

use crate::client::Client;
use crate::control_plane::ControlPlane;
use crate::enclosure::Enclosure;
use crate::gitops::GitOps;
use crate::image::Images;
use crate::kubectl::Kubectl;
use crate::network::{Host, Plug};
use crate::node::{Node, NodeOptions};
use crate::observers::{Mark, Observers};
use crate::process::Process;
use crate::site::Site;
use crate::tools::repository;
use crate::wait::GENEROUS;

pub use options::LabOptions;
pub use pods::PodProcess;
use registration::Wanted;

/// A running lab.
pub struct Lab {
    site: Arc<Site>,
    started: Instant,
    control_plane: ControlPlane,
    client: Plug,
    images: Images,
    /// Of the last node that was made: numbers, and so addresses, are not given out twice.
    last_number: AtomicU8,
    nodes: Mutex<BTreeMap<String, Arc<Node>>>,
    runtime: Runtime,
    kube: kube::Client,
    kubectl: Kubectl,
    catalogue: objects::Catalogue,
    observers: Observers,
    gitops: OnceLock<GitOps>,
    /// A test has failed since somebody last asked.
    failed: AtomicBool,
}

impl Lab {
    /// Builds the network, starts the control plane and the nodes, and returns when every node is `Ready`.
    ///
    /// # Errors
    /// Anything that does not start; the message names the program and its log.
    pub fn start(enclosure: Enclosure, options: &LabOptions) -> Result<Self> {
        let started = Instant::now();
        let site = Arc::new(Site::new(enclosure, options.proxy_pause)?);
        // The lab's directory goes with the lab; what a start that failed has logged must not.
        start::build(started, &site, options).map_err(|error| {
            let directory = repository().join("target/lab/start");
            let kept = dump::logs(&site, &options.names(), &directory);
            error.context(match kept {
                Ok(()) => format!("the lab does not start; its logs are kept in {}", directory.display()),
                Err(error) => format!("the lab does not start, and its logs cannot be kept: {error:#}"),
            })
        })
    }

    /// Directories, programs, identities and logs.
    #[must_use]
    pub fn site(&self) -> &Arc<Site> {
        &self.site
    }

    /// The node of that name.
    ///
    /// # Errors
    /// There is none.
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

    /// One more node; returns when it is `Ready`.
    ///
    /// # Errors
    /// The name is taken, there are too many, or it does not start.
    pub fn add_node(&self, options: &NodeOptions) -> Result<Arc<Node>> {
        ensure!(!self.nodes().contains_key(&options.name), "there is a node {} already", options.name);
        let number = self.last_number.fetch_add(1, Ordering::Relaxed) + 1;
        let node = Arc::new(Node::new(&self.site, &options.name, number)?);
        self.block_on(registration::create(&self.kube(), node.host(), options))?;
        node.power_on_alone(&self.images)?;
        node.join()?;
        self.nodes().insert(options.name.clone(), Arc::clone(&node));
        self.wait_node(&options.name, true, GENEROUS)?;
        Ok(node)
    }

    /// Creates the Node object of an existing node again, after a test has deleted it.
    ///
    /// # Errors
    /// There is no such node, or its object exists.
    pub fn register_node(&self, options: &NodeOptions) -> Result<()> {
        self.block_on(registration::create(&self.kube(), self.node(&options.name)?.host(), options))
    }

    /// Takes a node away for good: its power, its object, its place in the lab.
    ///
    /// # Errors
    /// There is none of that name, or its object cannot be deleted.
    pub fn remove_node(&self, name: &str) -> Result<()> {
        let node = self.node(name)?;
        if node.is_on() {
            node.power_off()?;
        }
        self.kubectl.delete(&["node", name])?;
        self.nodes().remove(name);
        Ok(())
    }

    /// Puts back what a failed test left switched off or cut: API server, partitions, power; returns when all is `Ready`. What it
    /// left in the cluster is for those who know what is theirs ([`Lab::take_failure`]).
    ///
    /// # Errors
    /// Something does not come back.
    pub fn recover(&self) -> Result<()> {
        self.failed.store(true, Ordering::Relaxed);
        self.control_plane.api_server().recover(&self.site)?;
        for node in self.all_nodes() {
            if node.is_on() { node.heal()? } else { node.power_on()? }
        }
        self.wait_ready()
    }

    /// Whether a test has failed since this was last asked.
    pub fn take_failure(&self) -> bool {
        self.failed.swap(false, Ordering::Relaxed)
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

    /// One more host on the segment that is no node; the client that every lab has is number 0.
    ///
    /// # Errors
    /// The name or number is taken.
    pub fn add_client(&self, name: &str, number: u8) -> Result<Plug> {
        Plug::insert(Host::client(name, number))
    }

    /// The control plane, to take the API server away and bring it back.
    #[must_use]
    pub fn control_plane(&self) -> &ControlPlane {
        &self.control_plane
    }

    /// A client of the API server with all rights (user `admin`).
    #[must_use]
    pub fn kube(&self) -> kube::Client {
        self.kube.clone()
    }

    /// Runs asynchronous work to its end on the lab's runtime.
    pub fn block_on<T>(&self, work: impl Future<Output = T>) -> T {
        self.runtime.block_on(work)
    }

    /// The runtime, for work that goes on beside a test.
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

    /// Runs kubectl as the administrator and gives back what it printed.
    ///
    /// # Errors
    /// kubectl fails; the message holds the command line and both outputs.
    pub fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        self.kubectl.run(arguments)
    }

    /// What `kubectl get` with these arguments shows as JSON: `get_json(&["node", "a"])`. Cheap enough to look while waiting.
    ///
    /// # Errors
    /// There is no such object or list, or an argument is not known to `lab/objects.rs`.
    pub fn get_json(&self, arguments: &[&str]) -> Result<serde_json::Value> {
        self.block_on(self.catalogue.get(&self.kube, arguments))
    }

    /// `kubectl apply --server-side --force-conflicts` of the manifests in a text.
    ///
    /// # Errors
    /// The API server refuses one, or it is none.
    pub fn apply(&self, manifests: &str) -> Result<()> {
        self.block_on(self.catalogue.apply(&self.kube, manifests))
    }

    /// Takes a namespace away, if it is there. Its Services are gone when this returns; for the rest the API server needs more than five
    /// seconds, for which only who applies another namespace of this name waits.
    ///
    /// # Errors
    /// A Service stays.
    pub fn remove_namespace(&self, name: &str) -> Result<()> {
        self.block_on(objects::remove_namespace(&self.kube, name)).with_context(|| format!("removing namespace {name}"))
    }

    /// Repository and Flux, started when they are first asked for.
    ///
    /// # Errors
    /// As [`GitOps::start`].
    pub fn gitops(&self) -> Result<&GitOps> {
        if self.gitops.get().is_none() {
            let started = GitOps::start(&self.site)?;
            self.say("git server and Flux ready");
            return Ok(self.gitops.get_or_init(|| started));
        }
        self.gitops.get().context("Flux has just been seen")
    }

    /// Commits files to the repository and pushes; a file without content is deleted. Answers with the commit's hash.
    ///
    /// # Errors
    /// git refuses, or [`Lab::gitops`] does not start.
    pub fn commit(&self, message: &str, files: &[(&str, Option<&str>)]) -> Result<String> {
        self.gitops()?.git().commit(message, files)
    }

    /// What watches the lab: frames, holders of addresses, the audit log; and what a test does to them on purpose.
    #[must_use]
    pub fn observers(&self) -> &Observers {
        &self.observers
    }

    /// What the checker says of all that was seen since a mark; every partition and every stop of the API server is declared.
    ///
    /// # Errors
    /// There are violations; the error lists them.
    pub fn verdict(&self, since: Mark) -> Result<()> {
        let now = Timestamp::now();
        let partitions = self.all_nodes().into_iter().flat_map(|node| node.partitions().spans(now));
        let deaf = self.control_plane.api_server().outages().spans(now);
        self.observers.declare(|declared| {
            declared.partitions.extend(partitions);
            declared.deaf.extend(deaf);
        });
        self.observers.verdict(since)
    }

    /// Starts a long-running program beside the lab's own; its log is `log/NAME.log`.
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

    /// Waits until the API server calls the node `Ready` (or, with `ready` false, no longer does).
    ///
    /// # Errors
    /// It is not so within `patience`; the message holds the node's last conditions.
    pub fn wait_node(&self, name: &str, ready: bool, patience: Duration) -> Result<()> {
        // Its object still says `Ready` for a while after a power cut: only what a node says of its present life counts.
        let since = self.node(name)?.on_since().filter(|_| ready);
        self.block_on(registration::wait(&self.kube(), name, Wanted { ready, since }, patience))
    }

    /// Writes all objects, events and logs, and the frames since a mark, to `directory`; what cannot be had is noted there.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn dump(&self, directory: &Path, since: Mark) -> Result<()> {
        // A test that failed while the API server was away would leave nothing to read.
        if let Err(error) = self.control_plane.api_server().recover(&self.site) {
            self.say(format_args!("dump without the API server: {error:#}"));
        }
        dump::write(self, directory)?;
        self.observers.dump(directory, since)
    }

    /// Says a line of progress on stderr, with the time since the lab's start.
    pub fn say(&self, what: impl Display) {
        say(self.started, what);
    }

    fn wait_ready(&self) -> Result<()> {
        for node in self.all_nodes() {
            self.wait_node(node.name(), true, GENEROUS)?;
        }
        self.block_on(registration::wait_service_account(&self.kube(), GENEROUS))
    }

    fn nodes(&self) -> MutexGuard<'_, BTreeMap<String, Arc<Node>>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn say(started: Instant, what: impl Display) {
    eprintln!("lab: {what} ({:.1} s)", started.elapsed().as_secs_f64());
}
