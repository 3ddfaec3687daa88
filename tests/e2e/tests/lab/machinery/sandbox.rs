//! Starts nested labs and kills their processes. Nothing of them may remain.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, bail, ensure};
use e2e::lab::Lab;
use e2e::system::command;
use e2e::system::sandbox::PREFIX;
use e2e::wait::{DEFAULT_TIMEOUT, until};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

pub(crate) fn second_lab_runs_beside_the_first(lab: &Lab) -> Result<()> {
    let second = Second::start(lab)?;
    ensure!(second.id != lab.site().id, "both labs are {}", second.id);
    ensure!(!second.traces().is_empty(), "the search for traces finds none of a running lab");
    let nodes = lab.kubectl(&["get", "nodes"])?;
    ensure!(nodes.contains("Ready"), "the first lab's nodes: {nodes}");
    second.kill(&[0])
}

pub(crate) fn nothing_is_left_when_any_process_is_killed(lab: &Lab) -> Result<()> {
    // Kills the starter, the guard, init and the inner program, each in a separate lab.
    (0..4)
        .try_for_each(|which| Second::start(lab)?.kill(&[which]).with_context(|| format!("process {which} was killed")))
}

pub(crate) fn next_lab_removes_orphan(lab: &Lab) -> Result<()> {
    let mut orphaned = Second::start(lab)?;
    let chain = orphaned.chain()?;
    // Stop the guard first, so that it cannot clean up between the two kills.
    kill(chain[1], Signal::SIGSTOP)?;
    kill(chain[0], Signal::SIGKILL)?;
    kill(chain[1], Signal::SIGKILL)?;
    orphaned.child.wait()?;
    ensure!(orphaned.directory().exists(), "the lab was already cleaned up, so the test is inconclusive");
    Second::start(lab)?.kill(&[0])?;
    orphaned.wait_until_gone()
}

pub(crate) fn interrupt_removes_the_lab(lab: &Lab) -> Result<()> {
    let mut second = Second::start(lab)?;
    kill(second.chain()?[0], Signal::SIGINT)?;
    let status = second.child.wait()?;
    ensure!(status.code() == Some(130), "it ended with {status}");
    second.wait_until_gone()
}

/// A comparison of values would pass on a host that already has the kubelet's, and a test must not set others.
pub(crate) fn host_sysctls_are_hidden(lab: &Lab) -> Result<()> {
    for node in lab.all_nodes() {
        for name in ["kernel/panic", "kernel/panic_on_oops", "vm/overcommit_memory"] {
            let mut stat = node.command("stat")?;
            let file_system =
                command::output(stat.args(["--file-system", "--format=%T", &format!("/proc/sys/{name}")]))?;
            ensure!(file_system.trim() == "tmpfs", "node {} has {name} on {file_system}", node.name());
        }
    }
    Ok(())
}

/// The guard removes only the lab's own cgroups, so a process in any other would be left behind.
pub(crate) fn every_process_is_in_a_cgroup_of(lab: &Lab, program: &str) -> Result<()> {
    let id = format!("{PREFIX}{}", lab.site().id);
    let mut seen = 0;
    for process in fs::read_dir("/proc")?.flatten().map(|entry| entry.path()) {
        let read = |file: &str| fs::read_to_string(process.join(file)).unwrap_or_default();
        if read("comm").trim_end() != program {
            continue;
        }
        let cgroups = read("cgroup");
        seen += cgroups.lines().filter(|line| line.contains(&id)).count();
        let stray = cgroups.lines().find(|line| !line.contains(&id) && !line.ends_with(":/"));
        ensure!(stray.is_none(), "a process of {program} is in the cgroup {stray:?}");
    }
    ensure!(seen > 0, "no process of {program} was found in a cgroup of this lab");
    Ok(())
}

/// A complete lab with one node, started as a user would start it.
struct Second {
    child: Child,
    id: String,
}

impl Second {
    fn start(lab: &Lab) -> Result<Self> {
        let mut command = Command::new(env!("CARGO_BIN_EXE_lab"));
        command.env("LBSTACK_LAB_BIN", &lab.site().tools.bin).env_remove("LBSTACK_IMAGE").stdin(Stdio::null());
        command.args(["--nodes", "1", "sh", "-c", "echo $KUBECONFIG; exec sleep 1000"]);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().context("start a second lab")?;
        let mut line = String::new();
        BufReader::new(child.stdout.take().context("its output")?).read_line(&mut line)?;
        let Some((_, rest)) = line.split_once(PREFIX) else {
            let output = child.wait_with_output()?;
            bail!("the second lab did not start: {}", String::from_utf8_lossy(&output.stderr));
        };
        let id = rest.split('/').next().unwrap_or_default().to_owned();
        Ok(Self { child, id })
    }

    /// The starter, the guard, init and the program inside.
    fn chain(&self) -> Result<[Pid; 4]> {
        let mut chain = [Pid::from_raw(self.child.id().cast_signed()); 4];
        for place in 1..chain.len() {
            let parent = chain[place - 1];
            let children = fs::read_to_string(format!("/proc/{parent}/task/{parent}/children"))?;
            let first = children.split(' ').next().context("no child")?;
            chain[place] =
                Pid::from_raw(first.trim().parse().with_context(|| format!("the child of {parent}: {children:?}"))?);
        }
        Ok(chain)
    }

    fn kill(mut self, which: &[usize]) -> Result<()> {
        let chain = self.chain()?;
        which.iter().try_for_each(|place| kill(chain[*place], Signal::SIGKILL))?;
        self.child.wait()?;
        self.wait_until_gone()
    }

    fn directory(&self) -> PathBuf {
        Path::new("/tmp").join(format!("{PREFIX}{}", self.id))
    }

    /// Lists the lab's remaining directory, cgroups and processes.
    fn traces(&self) -> Vec<String> {
        let name = format!("{PREFIX}{}", self.id);
        let entries = |path: &str| fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
        let hierarchies = entries("/sys/fs/cgroup").map(|hierarchy| hierarchy.join(&name));
        let files = hierarchies.chain([self.directory(), Path::new("/sys/fs/cgroup").join(&name)]);
        let files = files.filter(|path| path.exists()).map(|path| path.display().to_string());
        let processes = entries("/proc").filter_map(|process| fs::read_to_string(process.join("cmdline")).ok());
        files.chain(processes.filter(|line| line.contains(&name)).map(|line| line.replace('\0', " "))).collect()
    }

    fn wait_until_gone(&self) -> Result<()> {
        until("every trace of the lab to disappear", DEFAULT_TIMEOUT, || {
            let traces = self.traces();
            ensure!(traces.is_empty(), "there is still {traces:#?}");
            Ok(())
        })
    }
}
