//! PID 1 of the lab's PID namespace. It creates the other namespaces, then reaps orphans until the program exits.
//!
//! Its mounts are visible only inside the lab.

use std::path::Path;
use std::process;

use anyhow::{Context, Result};
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::Signal;
use nix::sys::wait::waitpid;
use nix::unistd::{Pid, sethostname, setpgid};

use super::{Starter, code_of};
use crate::system::syscalls;

/// Returns in the program inside; init itself exits with that program's exit code.
pub(super) fn run(starter: &Starter) -> Result<()> {
    syscalls::die_with_parent(Signal::SIGKILL, None)?;
    // Rejoin the starter's process group, so that the terminal treats the program as the foreground job. This fails
    // harmlessly if the starter is in another session, where there is no terminal to share.
    let _ = setpgid(Pid::from_raw(0), starter.group);
    let kinds =
        CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWUTS | CloneFlags::CLONE_NEWIPC;
    unshare(kinds).context("make the lab's network, mount, UTS and IPC namespaces")?;
    sethostname("lab").context("name the lab's host")?;
    mount_private(&starter.directory)?;
    match syscalls::fork_single_threaded("the lab's program")? {
        Some(program) => process::exit(reap_until(program)),
        None => Ok(()),
    }
}

/// Mounts a private `/proc`, `/run` (which holds the named network namespaces) and lab directory.
fn mount_private(directory: &Path) -> Result<()> {
    mount(None::<&str>, "/", None::<&str>, MsFlags::MS_REC | MsFlags::MS_PRIVATE, None::<&str>)
        .context("make the lab's mounts private")?;
    mount_fresh("proc", Path::new("/proc"))?;
    mount_fresh("tmpfs", Path::new("/run"))?;
    mount_fresh("tmpfs", directory)?;
    for inside in ["/run/netns", "/run/lock"] {
        std::fs::create_dir(inside).with_context(|| format!("make {inside}"))?;
    }
    Ok(())
}

/// Mounts a new file system of `kind` on `target`.
///
/// # Errors
/// The mount fails.
pub(crate) fn mount_fresh(kind: &str, target: &Path) -> Result<()> {
    mount(Some(kind), target, Some(kind), MsFlags::empty(), None::<&str>)
        .with_context(|| format!("mount a {kind} on {}", target.display()))
}

/// Reaps every orphan of the lab until `program` has ended; its exit code is the lab's.
fn reap_until(program: Pid) -> i32 {
    loop {
        match waitpid(None, None) {
            Ok(status) if status.pid() == Some(program) => {
                if let Some(code) = code_of(status) {
                    return code;
                }
            }
            Ok(_) | Err(nix::errno::Errno::EINTR) => {}
            Err(_) => return 1,
        }
    }
}
