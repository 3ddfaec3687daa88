//! Finds the processes of pods and node components, so that tests can signal them and measure their memory.
//!
//! A pod's processes are identified by the pod's UID in their cgroup path, without the container runtime. Other labs'
//! processes are in another PID namespace and are never found.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use crds::names::annotation::DRAIN;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::Lab;
use crate::cluster::node::Node;
use crate::faults::status;
use crate::network::netns::Netns;
use crate::system::command;

/// A process of a pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodProcess {
    /// Its PID in the lab's PID namespace.
    pub pid: i32,
    /// The name of its program, at most 15 characters.
    pub program: String,
}

impl PodProcess {
    /// Sends it a signal.
    ///
    /// # Errors
    /// The process has exited.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        if signal == Signal::SIGCONT {
            status::repaired(format!("the freeze of {}", self.program));
        } else {
            status::injected(format!("{signal} to {}", self.program));
        }
        kill(Pid::from_raw(self.pid), signal)
            .with_context(|| format!("send {signal} to {} ({})", self.program, self.pid))
    }

    /// Whether the process is still running. A zombie is not.
    #[must_use]
    pub fn is_alive(&self) -> bool {
        let status = fs::read_to_string(format!("/proc/{}/status", self.pid)).unwrap_or_default();
        let line = |key: &str| status.lines().find_map(|line| line.strip_prefix(key)).map(str::trim);
        line("Name:") == Some(&self.program) && line("State:").is_some_and(|state| !state.starts_with(['Z', 'X']))
    }

    /// Returns the current (`VmRSS`) and peak (`VmHWM`) resident memory, in bytes.
    ///
    /// # Errors
    /// The process has exited.
    pub fn memory(&self) -> Result<(u64, u64)> {
        let path = format!("/proc/{}/status", self.pid);
        let status = fs::read_to_string(&path).with_context(|| format!("read {path}"))?;
        Ok((kibibytes(&status, "VmRSS:")? * 1024, kibibytes(&status, "VmHWM:")? * 1024))
    }
}

impl Lab {
    /// Returns a pod's processes that are called `program`.
    ///
    /// # Errors
    /// There is no such pod, or it has no such process.
    pub fn pod_processes(&self, namespace: &str, pod: &str, program: &str) -> Result<Vec<PodProcess>> {
        let uid = self.get_json(&["pod", "-n", namespace, pod])?["metadata"]["uid"].take();
        let uid = uid.as_str().with_context(|| format!("pod {namespace}/{pod} has no uid"))?;
        let processes: Vec<_> = all()
            .into_iter()
            .filter(|(process, cgroups)| process.program == program && belongs(cgroups, uid))
            .map(|(process, _)| process)
            .collect();
        ensure!(!processes.is_empty(), "pod {namespace}/{pod} has no process {program}");
        Ok(processes)
    }

    /// Returns the network namespace of each pod in a Kubernetes namespace.
    ///
    /// # Errors
    /// A pod does not run podinfo.
    pub fn workload_netns(&self, namespace: &str) -> Result<Vec<Netns>> {
        let names = self.kubectl(&["get", "pods", "-n", namespace, "-o", "jsonpath={.items[*].metadata.name}"])?;
        let attach = |name: &str| {
            let process = self.pod_processes(namespace, name, "podinfo")?.pop().context("no process")?;
            command::run("ip", &["netns", "attach", name, &process.pid.to_string()])?;
            let node = self.kubectl(&["get", "pod", "-n", namespace, name, "-o", "jsonpath={.spec.nodeName}"])?;
            let netns = Netns::open(name)?.on_node(&self.node(node.trim())?.netns()?);
            // The handle outlives the name.
            netns.clone().delete().map(|()| netns)
        };
        names.split_whitespace().map(attach).collect()
    }

    /// Starts or ends the drain of a node, without waiting for its effect.
    ///
    /// # Errors
    /// kubectl fails.
    pub fn set_draining(&self, node: &str, is_draining: bool) -> Result<()> {
        let change = format!("{DRAIN}{}", if is_draining { "=true" } else { "-" });
        self.kubectl(&["annotate", "node", node, &change]).map(drop)
    }

    /// Sends a signal to a node component, such as `kube-proxy`, on every running node.
    ///
    /// # Errors
    /// No node runs the program, or a process has just exited.
    pub fn signal_on_nodes(&self, program: &str, signal: Signal) -> Result<()> {
        let processes = all().into_iter().map(|(process, _)| process).filter(|process| process.program == program);
        let processes: Vec<_> = processes.collect();
        ensure!(!processes.is_empty(), "no node runs {program}");
        processes.iter().try_for_each(|process| process.signal(signal))
    }

    /// Sends a signal to a component of one node.
    ///
    /// # Errors
    /// The node does not run the program.
    pub fn signal_on(&self, node: &Node, program: &str, signal: Signal) -> Result<()> {
        let netns = node.netns()?.run("readlink", &["/proc/self/ns/net"])?;
        let found = all().into_iter().find(|(process, _)| {
            let link = |name: &str| fs::read_link(format!("/proc/{}/{name}", process.pid)).unwrap_or_default();
            link("exe").ends_with(program) && link("ns/net").as_os_str() == netns.trim()
        });
        found.with_context(|| format!("{} does not run {program}", node.name()))?.0.signal(signal)
    }
}

/// Lists all processes with their cgroups, skipping those that exit during the scan.
fn all() -> Vec<(PodProcess, String)> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let read = |path: PathBuf| {
        let pid = path.file_name()?.to_str()?.parse().ok()?;
        let program = fs::read_to_string(path.join("comm")).ok()?.trim_end().to_owned();
        Some((PodProcess { pid, program }, fs::read_to_string(path.join("cgroup")).ok()?))
    };
    entries.filter_map(|entry| read(entry.path())).collect()
}

/// The kubelet names a pod's cgroup `pod<uid>`.
fn belongs(cgroups: &str, uid: &str) -> bool {
    !uid.is_empty() && cgroups.contains(&format!("/pod{uid}/"))
}

fn kibibytes(status: &str, key: &str) -> Result<u64> {
    let line =
        status.lines().find_map(|line| line.strip_prefix(key)).with_context(|| format!("no {key} in a status"))?;
    let number = line.trim().trim_end_matches(" kB");
    number.parse().with_context(|| format!("{key} {number:?} is not a number"))
}

#[cfg(test)]
mod tests;
