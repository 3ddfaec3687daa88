//! A node: real containerd, kubelet and kube-proxy in namespaces of their own, plugged into the segment.
//!
//! Invariant: power is off or on. Off means that not one frame leaves the node and not one process of it runs; its disk
//! stays. On means a new machine under the same name, with the same addresses and MAC, and that disk.
//! What it does not do: the node's object at the API server; [`crate::lab`] makes it before the first power-on.

pub(crate) mod boot;
mod config;
mod options;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use jiff::Timestamp;
use nix::sched::{CloneFlags, unshare};

use crate::enclosure;
use crate::image::{self, Images};
use crate::netns::Netns;
use crate::network::{Host, Plug};
use crate::outage::Outages;
use crate::process::Process;
use crate::site::{Site, write};
use crate::system;
use crate::wait::GENEROUS;

pub use config::set_pod_weight;
pub use options::{NodeOptions, Taint};

/// A node, on or off.
#[derive(Debug)]
pub struct Node {
    host: Host,
    directory: PathBuf,
    site: Arc<Site>,
    running: Mutex<Option<Running>>,
    partitions: Outages,
}

#[derive(Debug)]
struct Running {
    // Dropped in this order: the machine stops before its cable goes.
    machine: Process,
    plug: Plug,
    since: Timestamp,
}

/// Keeps a booting node's kube-proxy from starting until it is dropped.
#[derive(Debug)]
pub struct KubeProxyDelay(PathBuf);

impl Drop for KubeProxyDelay {
    fn drop(&mut self) {
        let _already_removed = std::fs::remove_file(&self.0);
    }
}

impl Node {
    /// Lays out the node's disk and its identities; the power is still off.
    ///
    /// # Errors
    /// The number is above the limit, or a file cannot be written.
    pub fn new(site: &Arc<Site>, name: &str, number: u8) -> Result<Self> {
        let host = Host::node(name, number)?;
        let directory = site.directory.join("nodes").join(name);
        config::write(site, &host, &directory)?;
        Ok(Self { host, directory, site: Arc::clone(site), running: Mutex::new(None), partitions: Outages::default() })
    }

    /// Its name, the same at the API server.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.host.name
    }

    /// Its addresses and MAC.
    #[must_use]
    pub fn host(&self) -> &Host {
        &self.host
    }

    /// Its network namespace.
    ///
    /// # Errors
    /// The power is off.
    pub fn netns(&self) -> Result<Netns> {
        Ok(self.on(&self.lock())?.plug.netns().clone())
    }

    /// Whether the power is on.
    #[must_use]
    pub fn is_on(&self) -> bool {
        self.lock().is_some()
    }

    /// Since when the power is on, if it is.
    #[must_use]
    pub fn on_since(&self) -> Option<Timestamp> {
        self.lock().as_ref().map(|running| running.since)
    }

    /// Plugs the machine in and starts containerd, with the images; kubelet and kube-proxy wait for [`Node::join`].
    ///
    /// # Errors
    /// The power is on already, or containerd does not come up.
    pub fn power_on_alone(&self, images: &Images) -> Result<()> {
        let mut running = self.lock();
        ensure!(running.is_none(), "the power of node {} is on already", self.name());
        for stale in [self.socket(), self.directory.join(boot::GO)] {
            let _ = std::fs::remove_file(stale);
        }
        config::make_cgroups(&self.site, self.name())?;
        let plug = Plug::insert(self.host.clone())?;
        let machine = self.boot(plug.netns())?;
        let on = running.insert(Running { machine, plug, since: Timestamp::now() });
        self.wait_for_containerd(&on.machine)?;
        images.files.iter().try_for_each(|file| image::import(&self.site, &self.socket(), file))
    }

    /// Lets kubelet and kube-proxy start: the API server is there and knows the node.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn join(&self) -> Result<()> {
        write(&self.directory.join(boot::GO), "")
    }

    /// Power on, after [`Node::power_off`]; returns when containerd runs and kubelet has been started.
    ///
    /// # Errors
    /// As [`Node::power_on_alone`].
    pub fn power_on(&self) -> Result<()> {
        self.power_on_alone(&Images::default())?;
        self.join()
    }

    /// Makes the next boot start kube-proxy late.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn delay_kube_proxy(&self) -> Result<KubeProxyDelay> {
        let file = self.directory.join(boot::DELAY_KUBE_PROXY);
        write(&file, "").map(|()| KubeProxyDelay(file))
    }

    /// A power cut: the link goes first, then every process at once, then the network namespace.
    ///
    /// # Errors
    /// The power is off already, or the kernel refuses.
    pub fn power_off(&self) -> Result<()> {
        let Running { machine, plug, .. } = self.lock().take().with_context(|| self.is_off())?;
        plug.cut()?;
        self.partitions.end(Timestamp::now());
        machine.kill()?;
        plug.remove()?;
        config::remove_cgroups(&self.site, self.name());
        Ok(())
    }

    /// The node's switch port stops forwarding; the node itself goes on, alone.
    ///
    /// # Errors
    /// The power is off.
    pub fn partition(&self) -> Result<()> {
        self.partitions.begin(Timestamp::now());
        self.on(&self.lock())?.plug.block()
    }

    /// Ends a [`Node::partition`].
    ///
    /// # Errors
    /// The power is off.
    pub fn heal(&self) -> Result<()> {
        let outcome = self.on(&self.lock())?.plug.unblock();
        self.partitions.end(Timestamp::now());
        outcome
    }

    /// When it was parted from the rest, by [`Node::partition`].
    #[must_use]
    pub fn partitions(&self) -> &Outages {
        &self.partitions
    }

    /// A command that will run on the node, seeing its network, mounts and processes.
    ///
    /// # Errors
    /// The power is off.
    pub fn command(&self, program: &str) -> Result<Command> {
        let pid = self.on(&self.lock())?.machine.pid().to_string();
        let mut command = self.site.command("nsenter");
        command.args(["--target", &pid, "--mount", "--uts", "--net", "--pid", "--", program]);
        Ok(command)
    }

    /// Imports one more image.
    ///
    /// # Errors
    /// containerd does not run or refuses it.
    pub fn import(&self, file: &Path) -> Result<()> {
        image::import(&self.site, &self.socket(), file).with_context(|| format!("on node {}", self.name()))
    }

    /// Where its pods' logs are, one directory a pod.
    #[must_use]
    pub fn pod_logs(&self) -> PathBuf {
        self.directory.join("log/pods")
    }

    fn socket(&self) -> PathBuf {
        self.directory.join("containerd.sock")
    }

    /// Starts this very program again as process 1 of the node (see `boot.rs`).
    fn boot(&self, netns: &Netns) -> Result<Process> {
        let mut command = self.site.command("/proc/self/exe");
        boot::request(&mut command, self.name(), &self.directory);
        netns.enter(&mut command);
        system::unshare_at_start(
            &mut command,
            CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWUTS | CloneFlags::CLONE_NEWIPC,
        );
        system::own_group(&mut command);
        // The PID namespace is for the children of the thread that asks for it: a thread that ends with this call.
        let spawn = thread::spawn(move || -> Result<_> {
            unshare(CloneFlags::CLONE_NEWPID).context("make a PID namespace")?;
            command.spawn().context("start a node's first process")
        });
        let child = spawn.join().map_err(|_| anyhow!("the thread that starts node {} panicked", self.name()))??;
        Process::watch(&format!("node {}", self.name()), child, &self.directory.join("log"))
    }

    fn wait_for_containerd(&self, machine: &Process) -> Result<()> {
        let deadline = Instant::now() + GENEROUS;
        while std::os::unix::net::UnixStream::connect(self.socket()).is_err() {
            if let Some(status) = machine.ended() {
                bail!("node {} ended with {status} while it booted", self.name());
            }
            ensure!(Instant::now() < deadline, "containerd of node {} does not listen after {GENEROUS:?}", self.name());
            thread::sleep(Duration::from_millis(10));
        }
        Ok(())
    }

    fn on<'running>(&self, running: &'running Option<Running>) -> Result<&'running Running> {
        running.as_ref().with_context(|| self.is_off())
    }

    fn is_off(&self) -> String {
        format!("the power of node {} is off", self.name())
    }

    fn lock(&self) -> MutexGuard<'_, Option<Running>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The cgroups that this node's pods are in, as the kubelet names them.
fn cgroup(site: &Site, node: &str) -> String {
    format!("{}/{node}", site.cgroup())
}

/// Every directory of a cgroup called `name`, one a hierarchy.
fn cgroup_directories(name: &str) -> Vec<PathBuf> {
    enclosure::cgroups(name)
}
