//! A pod that is overloaded: it accepts no new connection and fails its readiness probe, but its kernel still works.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use nix::sys::signal::Signal;

use crate::lab::Lab;

/// Runs `work` while a podinfo is stopped, and its listen queue is full.
///
/// # Errors
/// The pod does not run, or its queue does not fill.
pub fn during(lab: &Lab, (namespace, pod): (&str, &str), work: impl FnOnce()) -> Result<()> {
    let object = lab.get_json(&["pod", "-n", namespace, pod])?;
    let node = lab.node(object["spec"]["nodeName"].as_str().context("the pod has no node")?)?;
    let socket = SocketAddr::new(object["status"]["podIP"].as_str().context("the pod has no address")?.parse()?, 9898);
    let server = lab.pod_processes(namespace, pod, "podinfo")?.pop().context("the pod has no process")?;
    let booted_at = node.on_since();

    server.signal(Signal::SIGSTOP)?;
    let is_queue_full = node.netns()?.within(move || {
        Ok((0..10_000).any(|_| TcpStream::connect_timeout(&socket, Duration::from_millis(500)).is_err()))
    })?;
    ensure!(is_queue_full, "the stopped pod still accepts connections");

    work();
    if node.on_since() == booted_at { server.signal(Signal::SIGCONT) } else { Ok(()) }
}
