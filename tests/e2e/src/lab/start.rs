//! Starts a lab and waits until every node is `Ready`.
//!
//! The API server takes longest to start, so the nodes boot and load their images in parallel with it. Only their
//! kubelets wait for it.

use std::sync::atomic::{AtomicBool, AtomicU8};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread;
use std::time::Instant;

use anyhow::{Context, Result, anyhow};
use tokio::runtime::Runtime;

use super::objects::Catalogue;
use super::{Lab, LabOptions, log, registration};
use crate::cluster::cilium::Cilium;
use crate::cluster::control_plane::ControlPlane;
use crate::cluster::image::Images;
use crate::cluster::kubectl::{self, Kubectl};
use crate::cluster::node::Node;
use crate::network::{self, Host, Plug};
use crate::observers::Observers;
use crate::system::site::Site;
use crate::wait::{DEFAULT_TIMEOUT, until};

pub(super) fn build(started: Instant, site: &Arc<Site>, options: &LabOptions) -> Result<Lab> {
    log(started, format_args!("lab {} in {}", site.id, site.directory.display()));
    network::create_segment()?;
    let client = Plug::insert(Host::client("client", 0))?;
    // The nodes boot and load their images while the API server starts.
    let numbered = options.nodes.iter().zip(1..);
    let nodes = numbered
        .map(|(node, number)| Ok(Arc::new(Node::new(site, &node.name, number)?)))
        .collect::<Result<Vec<_>>>()?;
    let servers = || nodes.iter().zip(&options.nodes).filter(|(_, options)| options.runs_api_server).map(|it| it.0);
    let members: Vec<_> = servers().map(|node| node.host().clone()).collect();
    servers().try_for_each(|node| node.install_control_plane(&members, options.grace))?;
    let booting = boot(Arc::clone(site), nodes.clone())?;
    if !members.is_empty() {
        // The API server gives up if etcd stays away for 20 s.
        until("the nodes to start etcd", DEFAULT_TIMEOUT, || booting.is_finished().then_some(()).context("they boot"))?;
    }
    let control_plane = ControlPlane::start(site, options.grace, &members)?;
    log(started, "API server ready");
    let cilium = Cilium::start(site)?;
    let runtime = Runtime::new().context("start the asynchronous runtime")?;
    let kube = runtime.block_on(kubectl::client(&site.admin_kubeconfig()))?;
    for (node, options) in nodes.iter().zip(&options.nodes) {
        runtime.block_on(registration::create(&kube, node.host(), options))?;
    }
    let images = booting.join().map_err(|_| anyhow!("the thread that boots the nodes panicked"))??;
    log(started, format_args!("{} nodes booted, {} images loaded", nodes.len(), images.files.len()));
    nodes.iter().try_for_each(|node| node.join())?;
    let nodes = nodes.into_iter().map(|node| (node.name().to_owned(), node)).collect();
    let kubectl = Kubectl::new(site.tools.path("kubectl"), site.admin_kubeconfig());
    let observers = Observers::start(site)?;
    let lab = Lab {
        site: Arc::clone(site),
        started,
        control_plane,
        cilium,
        client,
        images,
        last_number: AtomicU8::new(u8::try_from(options.nodes.len()).context("too many nodes")?),
        nodes: Mutex::new(nodes),
        runtime,
        kube,
        kubectl,
        catalogue: Catalogue::default(),
        observers,
        gitops: OnceLock::new(),
        has_lbstack_pods: AtomicBool::new(false),
        has_node_rules: options.has_node_rules,
        install_time: Mutex::default(),
    };
    lab.settle()?;
    lab.log(format_args!("{} nodes Ready", options.nodes.len()));
    Ok(lab)
}

/// Writes the images, then boots all nodes in parallel.
fn boot(site: Arc<Site>, nodes: Vec<Arc<Node>>) -> Result<thread::JoinHandle<Result<Images>>> {
    let work = move || {
        let images = Images::of_lab(&site)?;
        thread::scope(|scope| {
            let booting: Vec<_> = nodes.iter().map(|node| scope.spawn(|| node.boot_without_joining(&images))).collect();
            booting.into_iter().try_for_each(|node| node.join().map_err(|_| anyhow!("a node's boot panicked"))?)
        })?;
        Ok(images)
    };
    thread::Builder::new().name("boot".to_owned()).spawn(work).context("start a thread")
}
