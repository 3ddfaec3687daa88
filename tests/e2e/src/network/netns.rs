//! The network namespace of a node, client or router.
//!
//! Namespaces are named in the lab's private `/run/netns`, so `ip netns exec NAME …` works in the lab's shell and
//! nothing is visible outside. [`crate::network`] connects them.

use std::fs::File;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::thread;

use anyhow::{Context, Result, anyhow};
use nix::sched::{CloneFlags, setns};

use crate::system::command;
use crate::system::syscalls;

/// A handle that keeps a network namespace alive.
#[derive(Debug, Clone)]
pub struct Netns {
    name: String,
    file: Arc<File>,
    cgroup_processes: Option<Arc<File>>,
}

impl Netns {
    /// Creates the namespace `name` and brings its loopback interface up.
    ///
    /// # Errors
    /// The name is taken, or `ip` fails.
    pub fn create(name: &str) -> Result<Self> {
        command::run("ip", &["netns", "add", name])?;
        command::run("ip", &["-n", name, "link", "set", "lo", "up"])?;
        Self::open(name)
    }

    /// Opens an existing namespace.
    ///
    /// # Errors
    /// The namespace does not exist.
    pub fn open(name: &str) -> Result<Self> {
        let path = Path::new("/run/netns").join(name);
        let file = File::open(&path).with_context(|| format!("open the network namespace {}", path.display()))?;
        Ok(Self { name: name.to_owned(), file: Arc::new(file), cgroup_processes: None })
    }

    /// Makes a pod's handle start its commands in the cgroup of its node's handle.
    #[must_use]
    pub fn on_node(self, node: &Self) -> Self {
        Self { cgroup_processes: node.cgroup_processes.clone(), ..self }
    }

    /// Makes this handle start its commands in a cgroup, and creates that. Cilium translates only the sockets there.
    pub(super) fn set_cgroup(&mut self, cgroup: &Path) -> Result<()> {
        let file = std::fs::create_dir_all(cgroup)
            .and_then(|()| File::options().write(true).open(cgroup.join("cgroup.procs")));
        self.cgroup_processes = Some(Arc::new(file.with_context(|| format!("make the cgroup {}", cgroup.display()))?));
        Ok(())
    }

    /// Removes the namespace's name. The kernel frees the namespace with its last process and handle.
    ///
    /// # Errors
    /// `ip` fails.
    pub fn delete(self) -> Result<()> {
        command::run("ip", &["netns", "delete", &self.name]).map(drop)
    }

    /// Its name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns a command that runs inside the namespace.
    #[must_use]
    pub fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        self.enter(&mut command);
        command
    }

    /// Makes a prepared command run inside the namespace.
    pub fn enter(&self, command: &mut Command) {
        syscalls::enter_network(command, Arc::clone(&self.file));
        if let Some(processes) = &self.cgroup_processes {
            syscalls::enter_cgroup(command, Arc::clone(processes));
        }
    }

    /// Runs a program inside the namespace and returns its standard output.
    ///
    /// # Errors
    /// As [`command::run`].
    pub fn run(&self, program: &str, arguments: &[&str]) -> Result<String> {
        command::output(self.command(program).args(arguments)).with_context(|| format!("on {}", self.name))
    }

    /// Runs `work` on a new thread inside the namespace. Sockets that it creates stay in the namespace.
    ///
    /// # Errors
    /// Entering the namespace fails, or `work` fails or panics.
    pub fn within<T: Send + 'static>(&self, work: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
        let thread = self.thread(work)?;
        thread.join().map_err(|_| anyhow!("the work inside the namespace {} panicked", self.name))?
    }

    /// Like [`Netns::within`], but returns the thread without waiting for it.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn thread<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<thread::JoinHandle<Result<T>>> {
        let file = Arc::clone(&self.file);
        let builder = thread::Builder::new().name(format!("in {}", self.name));
        let inside = move || {
            setns(&*file, CloneFlags::CLONE_NEWNET).context("enter a network namespace")?;
            work()
        };
        builder.spawn(inside).context("start a thread")
    }

    /// Writes sysctls of this namespace, such as `("net.ipv4.ip_forward", "1")`.
    ///
    /// # Errors
    /// A sysctl does not exist or is read-only here.
    pub fn set(&self, settings: &'static [(&'static str, &'static str)]) -> Result<()> {
        self.within(move || settings.iter().try_for_each(|(name, value)| set_here(name, value)))
    }
}

/// Writes a sysctl in the calling thread's network namespace.
///
/// # Errors
/// As [`Netns::set`].
pub fn set_here(name: &str, value: &str) -> Result<()> {
    let path = Path::new("/proc/sys").join(name.replace('.', "/"));
    std::fs::write(&path, value).with_context(|| format!("set {name} to {value}"))
}
