//! The calls that need `unsafe`: forking a single-threaded program, and setting up a child between fork and exec.
//!
//! Nothing here allocates or locks between fork and exec, so those hooks are safe in multi-threaded programs.
#![allow(unsafe_code)]

use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd, BorrowedFd, RawFd};
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::signal::{SigSet, SigmaskHow, sigprocmask};
use nix::unistd::{ForkResult, Pid, fork};

/// Forks a single-threaded program, so that the child can continue without exec. Returns `None` in the child.
///
/// # Errors
/// The program has several threads, or the fork fails.
pub fn fork_single_threaded(what: &str) -> Result<Option<Pid>> {
    ensure_single_threaded(&format!("{what} must be forked"))?;
    // SAFETY: there is one thread, so no lock can be held by a thread that the child lacks.
    match unsafe { fork() }.with_context(|| format!("fork {what}"))? {
        ForkResult::Parent { child } => Ok(Some(child)),
        ForkResult::Child => Ok(None),
    }
}

/// Makes `command` start inside the network namespace `namespace`.
pub fn enter_network(command: &mut Command, namespace: Arc<File>) {
    let enter = move || {
        // SAFETY: the file is owned by this closure and so still open.
        let fd = unsafe { BorrowedFd::borrow_raw(namespace.as_raw_fd()) };
        setns(fd, CloneFlags::CLONE_NEWNET).map_err(io::Error::from)
    };
    // SAFETY: `setns` is a bare system call.
    unsafe { command.pre_exec(enter) };
}

/// Makes `command` start in the cgroup whose `cgroup.procs` is `processes`.
pub fn enter_cgroup(command: &mut Command, processes: Arc<File>) {
    // SAFETY: `write` is a bare system call.
    unsafe { command.pre_exec(move || io::Write::write_all(&mut &*processes, b"0")) };
}

/// Makes `command` start in new namespaces of the given kinds.
pub fn unshare_at_start(command: &mut Command, namespaces: CloneFlags) {
    // SAFETY: `unshare` is a bare system call.
    unsafe { command.pre_exec(move || unshare(namespaces).map_err(io::Error::from)) };
}

/// Makes `command` start as the leader of its own process group, with no signal blocked: a Ctrl-C meant for the lab's
/// foreground must not reach it.
pub fn own_group(command: &mut Command) {
    let detach = || {
        nix::unistd::setpgid(Pid::from_raw(0), Pid::from_raw(0)).map_err(io::Error::from)?;
        sigprocmask(SigmaskHow::SIG_SETMASK, Some(&SigSet::empty()), None).map_err(io::Error::from)
    };
    // SAFETY: `setpgid` and `sigprocmask` are bare system calls.
    unsafe { command.pre_exec(detach) };
}

/// Makes `command` start as the foreground process group of the terminal `terminal`, as a shell does with its jobs.
pub fn own_terminal(command: &mut Command, terminal: RawFd) {
    let take = move || {
        nix::unistd::setpgid(Pid::from_raw(0), Pid::from_raw(0)).map_err(io::Error::from)?;
        let mut stop = SigSet::empty();
        stop.add(nix::sys::signal::Signal::SIGTTOU);
        // A process of a background group that changes the foreground group is stopped by SIGTTOU, unless it blocks it.
        sigprocmask(SigmaskHow::SIG_BLOCK, Some(&stop), None).map_err(io::Error::from)?;
        // SAFETY: the terminal is the program's standard input, open as long as the program runs.
        let fd = unsafe { BorrowedFd::borrow_raw(terminal) };
        nix::unistd::tcsetpgrp(fd, nix::unistd::getpgrp()).map_err(io::Error::from)?;
        sigprocmask(SigmaskHow::SIG_SETMASK, Some(&SigSet::empty()), None).map_err(io::Error::from)
    };
    // SAFETY: all of these are bare system calls.
    unsafe { command.pre_exec(take) };
}

/// Asks the kernel to send this process `signal` when its parent dies.
///
/// # Errors
/// The system call fails, or `parent` has already exited.
pub fn die_with_parent(signal: nix::sys::signal::Signal, parent: Option<Pid>) -> Result<()> {
    // SAFETY: PR_SET_PDEATHSIG takes one integer and touches no memory.
    let outcome = unsafe { libc::prctl(libc::PR_SET_PDEATHSIG, signal as libc::c_ulong) };
    ensure!(outcome == 0, "prctl(PR_SET_PDEATHSIG): {}", io::Error::last_os_error());
    if let Some(parent) = parent {
        ensure!(nix::unistd::getppid() == parent, "the process that started the lab is gone");
    }
    Ok(())
}

/// Removes the proxy variables from the environment, because no proxy is reachable from inside the lab.
///
/// # Errors
/// The program has several threads, which might be reading the environment.
pub fn unset_proxies() -> Result<()> {
    ensure_single_threaded("the proxy variables must be removed")?;
    for name in ["http_proxy", "https_proxy", "all_proxy", "no_proxy"] {
        for name in [name.to_owned(), name.to_uppercase()] {
            // SAFETY: there is one thread, so nothing reads the environment concurrently.
            unsafe { std::env::remove_var(name) };
        }
    }
    Ok(())
}

fn ensure_single_threaded(what: &str) -> Result<()> {
    let threads = std::fs::read_dir("/proc/self/task").context("read /proc/self/task")?.count();
    ensure!(threads == 1, "{what} before any thread is started; {threads} are running");
    Ok(())
}
