//! Resource use in a large cluster: 10,000 Services with three endpoints each, 100 nodes, node rules, and three API
//! server restarts that force a relist. Measures current and peak memory, and idle CPU time.
//!
//! Five nodes are real, and the speaker of each gives one sample. The others are Node objects of a realistic size.

use std::net::TcpListener;

use anyhow::{Context, Result, ensure};
use e2e::cluster::node::NodeOptions;
use e2e::network::responder;
use e2e::platform::{Platform, memory_kibibytes, resident_mebibytes, workload};
use e2e::wait::until;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::{NAMESPACES, QUIET_PERIOD, TIMEOUT, create};
use crate::report::Report;
use crate::{RANGE, idle, usual_spec};

const NODES: usize = 100;
const RELISTS: usize = 3;
/// The maximum number of images that a kubelet reports. Each has two names.
const IMAGES: usize = 50;
/// The speaker's own memory metrics.
const RESIDENT: &str = "process_resident_memory_bytes";
const PEAK: &str = "process_resident_memory_peak_bytes";
const SERVICE_EVENTS: &str = "lbstack_k8s_client_updates_total{kind=\"Service\"}";
const SLICE_EVENTS: &str = "lbstack_k8s_client_updates_total{kind=\"EndpointSlice\"}";
const REACHABLE: &str = "lbstack_services_reachable{status=\"True\",reason=\"Answered\"}";
const SERVICES: f64 = 10_000.0;

pub(super) fn ten_thousand(platform: &Platform<'_>, _rounds: usize, report: &mut Report) -> Result<()> {
    let _responders = prepare(platform)?;
    for time in 1..=RELISTS {
        relist(platform)?;
        platform.lab.log(format_args!("{time} of {RELISTS} relists: {:?} bytes", all(platform, RESIDENT)?));
        for size in resident_mebibytes("operator")? {
            report.sample("operator_10k_mib", size as f64);
        }
    }
    // The lab's observer requests 64 addresses a second. With this many addresses, each request reaches every speaker.
    platform
        .lab
        .observers()
        .without_solicitations(|| idle::speakers(platform, "speaker_10k_idle_percent", idle::REFRESH_WINDOW, report))?;
    for (series, metric) in [("speaker_10k_mib", RESIDENT), ("speaker_10k_peak_mib", PEAK)] {
        all(platform, metric)?.into_iter().for_each(|bytes| report.sample(series, bytes / f64::from(1 << 20)));
    }
    for size in memory_kibibytes("speaker", "RssAnon:")? {
        report.sample("speaker_10k_private_mib", size as f64 / 1_024.0);
    }
    Ok(())
}

fn prepare(platform: &Platform<'_>) -> Result<Vec<TcpListener>> {
    let lab = platform.lab;
    ["d", "e"].into_iter().try_for_each(|name| lab.add_node(&NodeOptions::worker(name)).map(drop))?;
    let mut spec = usual_spec();
    spec["nodeRules"] = json!(true);
    platform.permit_node_rules(true)?;
    platform.replace_spec_and_wait(&spec)?;
    platform.wait_node_rules(true)?;
    lab.apply(&workload::manifest(&Vec::from_iter((lab.all_nodes().len()..NODES).map(node))))?;
    // kube-proxies with this many rules would use all CPU time.
    lab.signal_on_nodes("kube-proxy", Signal::SIGSTOP)?;
    let responders = lab.all_nodes().into_iter().map(|node| responder::listen(&node.netns()?, RANGE));
    let responders = responders.collect::<Result<_>>()?;
    NAMESPACES.into_iter().try_for_each(|namespace| create(platform, namespace))?;
    until("every Service to be reachable", TIMEOUT, || {
        let reachable = platform.operator_metric(REACHABLE)?;
        ensure!(reachable >= SERVICES, "{reachable} are");
        Ok(())
    })?;
    Ok(responders)
}

/// Restarts the API server. That expires every resource version and forces a relist.
fn relist(platform: &Platform<'_>) -> Result<()> {
    let lab = platform.lab;
    let events = || anyhow::Ok([all(platform, SERVICE_EVENTS)?, all(platform, SLICE_EVENTS)?].concat());
    let before = events()?;
    lab.control_plane().api_server().stop()?;
    lab.control_plane().api_server().start_again(lab.site())?;
    platform.wait_idle_within(QUIET_PERIOD, TIMEOUT)?;
    until("the speakers to have listed everything", TIMEOUT, || {
        let listed: Vec<_> = events()?.iter().zip(&before).map(|(now, before)| now - before).collect();
        ensure!(listed.iter().all(|count| *count >= SERVICES), "they have listed {listed:?} Services and slices");
        Ok(())
    })?;
    // The speakers release the memory of a list a few seconds later.
    std::thread::sleep(QUIET_PERIOD * 2);
    Ok(())
}

/// Returns each speaker's value of a metric.
fn all(platform: &Platform<'_>, metric: &str) -> Result<Vec<f64>> {
    let nodes = platform.lab.all_nodes();
    nodes.iter().map(|node| platform.speaker_metric(node.name(), metric)?.context("the metric is missing")).collect()
}

fn node(number: usize) -> Value {
    let image = |image| {
        let name = format!("registry.example.com/team-{number}/service-{image}");
        json!({"names": [format!("{name}@sha256:{image:064x}"), format!("{name}:v1.2.{image}")], "sizeBytes": 123_456_789})
    };
    json!({
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": format!("object-{number:03}"), "labels": {"topology.kubernetes.io/zone": "a"}},
        "status": {"images": (0..IMAGES).map(image).collect::<Vec<_>>()},
    })
}
