//! Process 1 of a node: it mounts what a machine has of its own, starts containerd, then kubelet and kube-proxy, and reaps.
//!
//! Invariant: it ends only when it is killed, and the kernel then ends every process of the node. A program of the node that
//! ends is said on stderr and started again, as on a real machine. What it does not do: decide flags; they were written to files before.

use std::collections::HashMap;
use std::fs::OpenOptions;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result};
use nix::mount::{MsFlags, mount};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{Pid, sethostname};

use crate::enclosure::mount_fresh;

/// The file that lets kubelet and kube-proxy start.
pub(super) const GO: &str = "go";
/// The file that keeps kube-proxy from starting.
pub(super) const DELAY_KUBE_PROXY: &str = "delay-kube-proxy";

/// Before a program that has ended is started again.
const RESTART_AFTER: Duration = Duration::from_millis(500);

/// How the program is told that it is a node: its own name, which no command line has by accident.
const MARK: &str = "lbstack-lab-node";

/// What the node is and where its files are.
#[derive(Debug)]
pub(crate) struct Specification {
    name: String,
    directory: PathBuf,
}

/// Prepares `command` (this very program) to be the node `name`.
pub(super) fn request(command: &mut Command, name: &str, directory: &Path) {
    command.arg0(MARK).arg(name).arg(directory).stdin(Stdio::null());
}

/// Whether this program was started as a node, and as which.
#[must_use]
pub(crate) fn requested() -> Option<Specification> {
    let mut arguments = std::env::args();
    if arguments.next()? != MARK {
        return None;
    }
    Some(Specification { name: arguments.next()?, directory: arguments.next()?.into() })
}

/// Is the node; the answer is an exit code, when it cannot be one.
#[must_use]
pub(crate) fn run(specification: &Specification) -> i32 {
    match live(specification) {
        Ok(never) => match never {},
        Err(error) => {
            eprintln!("lab: node {}: {error:#}", specification.name);
            1
        }
    }
}

fn live(node: &Specification) -> Result<std::convert::Infallible> {
    sethostname(&node.name).context("set the host name")?;
    mount_own()?;
    let mut programs = HashMap::new();
    start(node, "containerd", &mut programs)?;
    while !node.directory.join(GO).exists() {
        tend(node, &mut programs, Some(WaitPidFlag::WNOHANG))?;
        sleep(Duration::from_millis(10));
    }
    start(node, "kubelet", &mut programs)?;
    while node.directory.join(DELAY_KUBE_PROXY).exists() {
        tend(node, &mut programs, Some(WaitPidFlag::WNOHANG))?;
        sleep(Duration::from_millis(10));
    }
    start(node, "kube-proxy", &mut programs)?;
    loop {
        tend(node, &mut programs, None)?;
    }
}

/// A machine's own `/proc` and `/run`, and an empty `/var`: what programs leave there by habit must not reach the outside.
fn mount_own() -> Result<()> {
    mount(None::<&str>, "/", None::<&str>, MsFlags::MS_REC | MsFlags::MS_PRIVATE, None::<&str>)
        .context("make the node's mounts private")?;
    mount_fresh("proc", Path::new("/proc"))?;
    for empty in ["/run", "/var/lib", "/var/log"] {
        mount_fresh("tmpfs", Path::new(empty))?;
    }
    std::fs::create_dir("/run/lock").context("make /run/lock")
}

/// Starts the program whose command line is in `NAME.args`, one argument a line.
fn start(node: &Specification, name: &str, programs: &mut HashMap<Pid, String>) -> Result<()> {
    let arguments = node.directory.join(format!("{name}.args"));
    let arguments = std::fs::read_to_string(&arguments).with_context(|| format!("read {}", arguments.display()))?;
    let path = log(node, name);
    let file = OpenOptions::new().create(true).append(true).open(&path);
    let file = file.with_context(|| format!("open {}", path.display()))?;
    let errors = file.try_clone().context("duplicate a log's descriptor")?;
    let mut lines = arguments.lines();
    let program = lines.next().with_context(|| format!("{name}.args is empty"))?;
    let mut command = Command::new(program);
    command.args(lines).stdin(Stdio::null()).stdout(file).stderr(errors);
    let child = command.spawn().with_context(|| format!("start {program}"))?;
    programs.insert(Pid::from_raw(child.id().cast_signed()), name.to_owned());
    Ok(())
}

/// Reaps what has ended. If it is one of the node's own programs, says so and starts it again, as systemd does: containerd listens a moment
/// before it serves kubelet, and kubelet ends when it is not served.
fn tend(node: &Specification, programs: &mut HashMap<Pid, String>, how: Option<WaitPidFlag>) -> Result<()> {
    let Ok(status) = waitpid(None, how) else {
        // No child at all: nothing to reap until the next start.
        sleep(Duration::from_millis(10));
        return Ok(());
    };
    let ended = status.pid().filter(|_| status != WaitStatus::StillAlive);
    let Some(name) = ended.and_then(|pid| programs.remove(&pid)) else { return Ok(()) };
    let log = log(node, &name);
    eprintln!("lab: node {}: {name} ended by itself ({status:?}); its log is {}", node.name, log.display());
    sleep(RESTART_AFTER);
    start(node, &name, programs)
}

fn log(node: &Specification, name: &str) -> PathBuf {
    node.directory.join("log").join(format!("{name}.log"))
}
