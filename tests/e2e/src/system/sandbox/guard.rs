//! The guard process stays outside the namespaces and cleans up, however the lab exits.
//!
//! The kernel kills init when the guard dies. The guard only removes files and cgroups with the lab's ID in their name.

use std::fs::File;
use std::process;

use anyhow::{Context, Result};
use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, waitpid};
use nix::unistd::{Pid, setpgid};

use super::{Starter, awaited_signals, code_of, init, leftovers};
use crate::system::syscalls;

/// Forks init and returns only in the program inside; the guard itself exits with the lab's exit code.
pub(super) fn run(starter: &Starter, lock: File) -> Result<()> {
    syscalls::die_with_parent(Signal::SIGTERM, Some(starter.pid))?;
    // Use a separate process group, so that the guard survives a SIGKILL or Ctrl-C for the starter's group.
    setpgid(Pid::from_raw(0), Pid::from_raw(0)).context("give the guard its own process group")?;
    unshare(CloneFlags::CLONE_NEWPID).context("make the lab's PID namespace")?;
    match syscalls::fork_single_threaded("the lab's init")? {
        Some(init) => {
            let code = wait(init);
            leftovers::remove(&starter.id, &starter.directory);
            drop(lock);
            process::exit(code);
        }
        None => {
            drop(lock);
            init::run(starter)
        }
    }
}

/// Waits until init exits, which kills every process of the lab. A signal to the guard kills init immediately.
fn wait(init: Pid) -> i32 {
    let mut signal_code = None;
    loop {
        match awaited_signals().wait() {
            Ok(Signal::SIGCHLD) => {}
            Ok(signal) => {
                signal_code = Some(128 + signal as i32);
                let _ = kill(init, Signal::SIGKILL);
            }
            Err(_) => continue,
        }
        if let Ok(status) = waitpid(init, Some(WaitPidFlag::WNOHANG))
            && let Some(code) = code_of(status)
        {
            return signal_code.unwrap_or(code);
        }
    }
}
