//! Writes the dump of a failed test: objects, events, logs and network state.
//!
//! Secrets are never written. Parts that cannot be read, for example because the API server is down, are noted and
//! skipped.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use super::Lab;
use crate::system::site::Site;
use crate::system::{command, site};

/// The kinds that the object dump skips, because they are secret or appear in another file.
const LEFT_OUT: &[&str] = &["secrets", "events", "events.events.k8s.io", "componentstatuses"];

pub(super) fn write(lab: &Lab, directory: &Path) -> Result<()> {
    let _ = fs::remove_dir_all(directory);
    fs::create_dir_all(directory).with_context(|| format!("make {}", directory.display()))?;
    let kubectl = |arguments: &[&str]| lab.kubectl(&[&["--request-timeout=20s"], arguments].concat());
    note(directory, "objects.yaml", objects(&kubectl))?;
    note(directory, "events.txt", kubectl(&["get", "events", "--all-namespaces", "--sort-by=.lastTimestamp"]))?;
    note(directory, "pods.txt", kubectl(&["get", "pods", "--all-namespaces", "-o", "wide"]))?;
    note(directory, "network.txt", network(lab))?;
    let names: Vec<String> = lab.all_nodes().iter().map(|node| node.name().to_owned()).collect();
    logs(lab.site(), &names, directory)
}

/// Copies the logs of the control plane, of the nodes' programs and of their pods.
pub(super) fn logs(site: &Site, nodes: &[String], directory: &Path) -> Result<()> {
    copy(&site.directory.join("log"), &directory.join("log"))?;
    let copy_node =
        |name: &String| copy(&site.directory.join("nodes").join(name).join("log"), &directory.join("nodes").join(name));
    nodes.iter().try_for_each(copy_node)
}

fn objects(kubectl: &impl Fn(&[&str]) -> Result<String>) -> Result<String> {
    let kinds = kubectl(&["api-resources", "--verbs=list", "--output=name"])?;
    let kinds: Vec<&str> = kinds.lines().filter(|kind| !LEFT_OUT.contains(kind)).collect();
    kubectl(&["get", &kinds.join(","), "--all-namespaces", "--output=yaml", "--ignore-not-found"])
}

/// Addresses, routes and neighbors of the lab's own namespace and of each host.
fn network(lab: &Lab) -> Result<String> {
    let names = lab.all_nodes().into_iter().filter_map(|node| Some(node.netns().ok()?.name().to_owned()));
    let names: Vec<String> = names.chain([lab.client().netns().name().to_owned()]).collect();
    let mut text = String::new();
    for what in ["address", "neigh", "route", "-6 route"] {
        let own = command::run_line(&format!("ip {what}"))?;
        text += &format!("### lab: ip {what}\n{own}");
        for name in &names {
            let output = command::run_line(&format!("ip -n {name} {what}"))?;
            text += &format!("### {name}: ip {what}\n{output}");
        }
    }
    for netns in lab.all_nodes().iter().filter_map(|node| node.netns().ok()) {
        let table = netns.run("conntrack", &["-L"]).unwrap_or_else(|error| format!("{error:#}"));
        text += &format!("### {}: conntrack -L\n{table}", netns.name());
    }
    Ok(text)
}

fn note(directory: &Path, file: &str, content: Result<String>) -> Result<()> {
    site::write(&directory.join(file), content.unwrap_or_else(|error| format!("unavailable: {error:#}\n")))
}

/// Copies a directory tree, as far as it can be read.
fn copy(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to).with_context(|| format!("make {}", to.display()))?;
    for entry in fs::read_dir(from).into_iter().flatten().flatten() {
        let (source, target) = (entry.path(), to.join(entry.file_name()));
        if source.is_dir() {
            copy(&source, &target)?;
        } else if let Err(error) = fs::copy(&source, &target) {
            eprintln!("lab: dump: {}: {error}", source.display());
        }
    }
    Ok(())
}
