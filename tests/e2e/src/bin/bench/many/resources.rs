//! Memory and idle CPU time with 10,000 Services and 100 nodes, after a restart of the API server has forced a relist.
//!
//! The speaker of each real node gives one sample. The other nodes are Node objects of a realistic size.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::large::Cluster;
use e2e::platform::workload;
use e2e::system::command;
use e2e::wait::until;
use serde_json::{Value, json};

use super::{SPEAKERS, store_services};
use crate::idle::{self, mebibytes, metric, sum};
use crate::report::Report;

const SERVICES: usize = 10_000;
const NODES: usize = 100;
/// The maximum number of images that a kubelet reports. Each has two names.
const IMAGES: usize = 50;
const SERVICE_EVENTS: &str = "lbstack_k8s_client_updates_total{kind=\"Service\"}";
const SLICE_EVENTS: &str = "lbstack_k8s_client_updates_total{kind=\"EndpointSlice\"}";
const REACHABLE: &str = "lbstack_services_reachable{status=\"True\",reason=\"Answered\"}";
/// The first probes take minutes, because each speaker sends ten a second.
const TIMEOUT: Duration = Duration::from_secs(900);
/// A speaker needs CPU time for each request for its metrics.
const POLL: Duration = Duration::from_secs(2);
/// A speaker looks for unreachable members once, this long after its start.
const STARTED: Duration = Duration::from_secs(30);
/// The processes release the memory of a list within this time.
const TRIMMED: Duration = Duration::from_secs(12);

pub(super) fn measure(cluster: &Cluster<'_>, report: &mut Report) -> Result<()> {
    let sample_operator =
        |report: &mut Report| mebibytes(&cluster.operator, "VmRSS:").map(|it| report.sample("operator_10k_mib", it));
    cluster.lab.apply(&workload::manifest(&Vec::from_iter((SPEAKERS..NODES).map(node))))?;
    store_services(cluster, 0..1)?;
    wait_reachable(cluster, 1)?;
    sleep(STARTED);
    idle::speakers(cluster, "speaker_idle_percent", Duration::from_secs(20), report)?;
    store_services(cluster, 1..SERVICES)?;
    wait_reachable(cluster, SERVICES)?;
    sample_operator(report)?;
    relist(cluster)?;
    sample_operator(report)?;
    for (series, field) in
        [("speaker_10k_mib", "VmRSS:"), ("speaker_10k_private_mib", "RssAnon:"), ("speaker_10k_peak_mib", "VmHWM:")]
    {
        cluster
            .nodes
            .iter()
            .try_for_each(|node| mebibytes(node.speaker(), field).map(|it| report.sample(series, it)))?;
    }
    idle::speakers(cluster, "speaker_10k_idle_percent", Duration::from_secs(60), report)?;
    sample_operator(report)
}

fn wait_reachable(cluster: &Cluster<'_>, services: usize) -> Result<()> {
    until("every Service to be reachable", TIMEOUT, || {
        sleep(POLL);
        let metrics = command::run("curl", &["--silent", "http://127.0.0.1:8080/metrics"])?;
        let reachable = sum(&metrics, REACHABLE)?;
        ensure!(reachable >= services as f64, "{reachable} are");
        Ok(())
    })?;
    cluster.lab.log(format_args!("{services} Services are reachable"));
    cluster.settle()
}

/// Restarts the API server. That expires every resource version and forces a relist.
fn relist(cluster: &Cluster<'_>) -> Result<()> {
    let events = || anyhow::Ok([metric(cluster, SERVICE_EVENTS)?, metric(cluster, SLICE_EVENTS)?].concat());
    let (before, server) = (events()?, cluster.lab.control_plane().api_server());
    server.stop()?;
    server.start_again(cluster.lab.site())?;
    until("the speakers to have listed everything", TIMEOUT, || {
        sleep(POLL);
        let listed: Vec<_> = events()?.iter().zip(&before).map(|(now, before)| now - before).collect();
        ensure!(
            listed.iter().all(|count| *count >= SERVICES as f64),
            "they have listed {listed:?} Services and slices"
        );
        Ok(())
    })?;
    // The cluster never rests for that long, because Kubernetes taints one of the Node objects every 10 s.
    cluster.settle()?;
    sleep(TRIMMED);
    Ok(())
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
