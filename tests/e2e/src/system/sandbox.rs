//! Runs the lab inside its own network, mount, PID, UTS and IPC namespaces.
//!
//! A lab is invisible from outside and leaves nothing behind, and two labs can run side by side. It has four processes.
//! Each is the parent of the next, and all are forked before the program starts a second thread:
//!
//! 1. The *starter* is the process that the user runs. It forwards signals and the exit code.
//! 2. The *guard* has its own process group. It stops the lab when the starter dies, and removes the cgroups and the
//!    directory in `/tmp`, which outlive the namespaces.
//! 3. The *init* is PID 1 of the PID namespace and reaps orphans. When it dies, the kernel kills every process of the
//!    lab.
//! 4. The program itself, in which [`enter`] returns.
//!
//! Killing any of them stops the others. If the guard is killed too, the next lab finds the unlocked directory and
//! removes the leftovers.

mod guard;
mod init;
mod leftovers;

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process;

use anyhow::{Context, Result, ensure};
use nix::sys::signal::{SigSet, SigmaskHow, Signal, kill, sigprocmask};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{Pid, Uid, getpgrp, getpid};

pub(crate) use init::mount_fresh;
pub(crate) use leftovers::{cgroups, remove_cgroup};

use crate::system::syscalls;
use crate::system::tools::Tools;

/// The prefix of each lab's directory and cgroup names. The lab's ID follows it.
pub const PREFIX: &str = "lbstack-lab-";

/// The environment that [`enter`] has set up.
#[derive(Debug)]
pub struct Sandbox {
    /// Six hexadecimal digits that are unique among the running labs.
    pub id: String,
    /// The lab's private tmpfs, `/tmp/lbstack-lab-<id>`.
    pub directory: PathBuf,
    /// The programs that the lab runs.
    pub tools: Tools,
}

/// Continues the program inside new namespaces. `main` must call this first.
///
/// Only the process inside returns. The outer processes wait for it, clean up and exit with its exit code. If the
/// program was started as a node's PID 1 (see [`crate::cluster::node`]), this call runs that node and never returns.
/// `tool_sets` are fetched first, because the namespaces have no internet access (see [`Tools::prepare`]).
///
/// # Errors
/// The user is not root, a program is missing, or a system call fails.
pub fn enter(tool_sets: &[&str]) -> Result<Sandbox> {
    run_as_node_if_requested();
    ensure!(Uid::effective().is_root(), "the lab creates network namespaces and cgroups: run it as root");
    let tools = Tools::prepare(tool_sets)?;
    leftovers::sweep();
    let (id, directory, lock) = claim()?;
    let signals = block_signals()?;
    let starter = Starter { pid: getpid(), group: getpgrp(), directory: directory.clone(), id: id.clone() };
    match syscalls::fork_single_threaded("the lab's guard")? {
        Some(guard) => process::exit(starter.wait(guard, lock)),
        None => guard::run(&starter, lock)?,
    }
    sigprocmask(SigmaskHow::SIG_SETMASK, Some(&signals), None).context("unblock signals")?;
    syscalls::unset_proxies()?;
    Ok(Sandbox { id, directory, tools })
}

/// Runs a node and exits if this program was started as the node's PID 1. Otherwise it does nothing.
///
/// A `main` that parses its arguments before [`enter`] must call this first.
pub fn run_as_node_if_requested() {
    if let Some(specification) = crate::cluster::node::boot::requested() {
        process::exit(crate::cluster::node::boot::run(&specification));
    }
}

/// The process that the user started, as the guard and init see it.
pub(crate) struct Starter {
    pid: Pid,
    group: Pid,
    directory: PathBuf,
    id: String,
}

impl Starter {
    /// Forwards signals to the guard until it exits, and returns its exit code.
    fn wait(&self, guard: Pid, lock: File) -> i32 {
        loop {
            match awaited_signals().wait() {
                Ok(Signal::SIGCHLD) => {}
                Ok(signal) => {
                    let _ = kill(guard, signal);
                }
                Err(_) => continue,
            }
            match waitpid(guard, Some(WaitPidFlag::WNOHANG)) {
                Ok(WaitStatus::Exited(_, code)) => return code,
                Ok(status) if code_of(status).is_some() => {
                    // The guard was killed and the lab died with it, so the starter must clean up.
                    leftovers::remove(&self.id, &self.directory);
                    drop(lock);
                    return code_of(status).unwrap_or(1);
                }
                Ok(_) | Err(_) => {}
            }
        }
    }
}

/// Returns the exit code that a shell would report, or `None` if the process has not exited.
pub(crate) fn code_of(status: WaitStatus) -> Option<i32> {
    if let WaitStatus::Exited(_, code) = status {
        return Some(code);
    }
    if let WaitStatus::Signaled(_, signal, _) = status {
        return Some(128 + signal as i32);
    }
    None
}

/// The signals that starter and guard wait for, blocked in both.
pub(crate) fn awaited_signals() -> SigSet {
    [Signal::SIGCHLD, Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP, Signal::SIGQUIT].into_iter().collect()
}

fn block_signals() -> Result<SigSet> {
    let mut before = SigSet::empty();
    sigprocmask(SigmaskHow::SIG_BLOCK, Some(&awaited_signals()), Some(&mut before)).context("block signals")?;
    Ok(before)
}

/// Creates the lab's directory and takes its lock, which is held for the lifetime of the lab.
fn claim() -> Result<(String, PathBuf, File)> {
    loop {
        let id = random_id()?;
        let directory = Path::new("/tmp").join(format!("{PREFIX}{id}"));
        // Lock before renaming. Otherwise a lab that starts at the same time would remove the directory as a leftover.
        let staging = Path::new("/tmp").join(format!(".{PREFIX}{id}"));
        std::fs::create_dir(&staging).with_context(|| format!("make {}", staging.display()))?;
        let lock =
            File::create(staging.join("lock")).with_context(|| format!("make the lock in {}", staging.display()))?;
        lock.try_lock().with_context(|| format!("lock {}", staging.display()))?;
        match std::fs::rename(&staging, &directory) {
            Ok(()) => return Ok((id, directory, lock)),
            Err(_) => std::fs::remove_dir_all(&staging).with_context(|| format!("remove {}", staging.display()))?,
        }
    }
}

fn random_id() -> Result<String> {
    let mut bytes = [0; 3];
    std::io::Read::read_exact(&mut File::open("/dev/urandom")?, &mut bytes).context("read /dev/urandom")?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}
