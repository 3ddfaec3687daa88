//! Starts, watches and stops the lab's long-running programs, each with its own log file.
//!
//! A reaped PID is never signalled, so a signal cannot hit another process that reuses the number. Programs are not
//! restarted. An unexpected exit is logged once to stderr.

use std::fs::OpenOptions;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::Pid;

use crate::system::command::line_of;
use crate::system::syscalls;
use crate::wait::DEFAULT_TIMEOUT;

/// A running program; dropping it kills it.
#[derive(Debug)]
pub struct Process {
    name: String,
    log: PathBuf,
    pid: Pid,
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    ended: Option<ExitStatus>,
    /// Whether the exit is expected and should not be logged.
    expected: bool,
}

impl Process {
    /// Starts `command`; both its outputs are appended to `log`, its standard input is empty.
    ///
    /// # Errors
    /// The log cannot be opened or the program cannot be started.
    pub fn spawn(name: &str, command: &mut Command, log: &Path) -> Result<Self> {
        let file = OpenOptions::new().create(true).append(true).open(log);
        let file = file.with_context(|| format!("open the log {}", log.display()))?;
        let errors = file.try_clone().context("duplicate a log's descriptor")?;
        syscalls::own_group(command);
        command.stdin(Stdio::null()).stdout(file).stderr(errors);
        let child = command.spawn().with_context(|| format!("start {name}: `{}`", line_of(command)))?;
        Self::watch(name, child, log)
    }

    /// Watches a program that was started elsewhere.
    ///
    /// # Errors
    /// No thread can be started to watch it.
    pub fn watch(name: &str, child: Child, log: &Path) -> Result<Self> {
        let pid = Pid::from_raw(child.id().cast_signed());
        let shared = Arc::new(Shared::default());
        let watched = Self { name: name.to_owned(), log: log.to_owned(), pid, shared: Arc::clone(&shared) };
        let (name, log) = (watched.name.clone(), watched.log.clone());
        let watcher = thread::Builder::new().name(format!("watch {name}"));
        watcher.spawn(move || reap(&name, child, &log, &shared)).context("start a thread")?;
        Ok(watched)
    }

    /// The name it was started under.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Its PID, in the lab's PID namespace.
    #[must_use]
    pub fn pid(&self) -> i32 {
        self.pid.as_raw()
    }

    /// The file that receives its stdout and stderr.
    #[must_use]
    pub fn log(&self) -> &Path {
        &self.log
    }

    /// Its exit status, if it has exited.
    #[must_use]
    pub fn ended(&self) -> Option<ExitStatus> {
        self.shared.lock().ended
    }

    /// Sends a signal, unless the process has exited.
    ///
    /// # Errors
    /// The system call fails.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        let state = self.shared.lock();
        if state.ended.is_none() {
            kill(self.pid, signal).with_context(|| format!("send {signal} to {}", self.name))?;
        }
        Ok(())
    }

    /// Waits up to `timeout` for the process to exit.
    #[must_use]
    pub fn wait(&self, timeout: Duration) -> Option<ExitStatus> {
        let state = self.shared.lock();
        let waited = self.shared.changed.wait_timeout_while(state, timeout, |state| state.ended.is_none());
        waited.unwrap_or_else(PoisonError::into_inner).0.ended
    }

    /// Marks the exit as expected, so that it is not logged.
    pub fn expect_end(&self) {
        self.shared.lock().expected = true;
    }

    /// Sends SIGTERM, then SIGKILL after `grace`, and waits for the exit.
    ///
    /// # Errors
    /// As [`Process::kill`].
    pub fn stop(&self, grace: Duration) -> Result<ExitStatus> {
        self.expect_end();
        self.signal(Signal::SIGTERM)?;
        match self.wait(grace) {
            Some(status) => Ok(status),
            None => self.kill(),
        }
    }

    /// Sends SIGKILL and waits for the exit.
    ///
    /// # Errors
    /// The process is still running after [`DEFAULT_TIMEOUT`].
    pub fn kill(&self) -> Result<ExitStatus> {
        self.expect_end();
        self.signal(Signal::SIGKILL)?;
        let began = Instant::now();
        match self.wait(DEFAULT_TIMEOUT) {
            Some(status) => Ok(status),
            None => bail!("{} (PID {}) still runs {:?} after SIGKILL", self.name, self.pid, began.elapsed()),
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if self.ended().is_none() {
            let _ = self.kill();
        }
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Waits for the exit, then reaps under the lock, so that [`Process::signal`] never uses a freed PID.
fn reap(name: &str, mut child: Child, log: &Path, shared: &Shared) {
    let pid = Pid::from_raw(child.id().cast_signed());
    while let Err(nix::errno::Errno::EINTR) = waitid(Id::Pid(pid), WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT) {}
    let mut state = shared.lock();
    let status = child.wait().unwrap_or_else(|_| ExitStatus::from_raw(0));
    state.ended = Some(status);
    if !state.expected {
        eprintln!("lab: {name} exited unexpectedly with {status}; its log is {}", log.display());
    }
    drop(state);
    shared.changed.notify_all();
}

#[cfg(test)]
mod tests;
