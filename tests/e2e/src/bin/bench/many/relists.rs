//! What a speaker needs in a large cluster: ten thousand Services with three endpoints each, a hundred nodes, and an API server that went
//! away three times, so that all was listed anew. Memory now and at its highest, and processor time when nothing happens.
//!
//! Not here: speakers on all these nodes; only the lab's own run one, the others are Node objects as large as a kubelet makes them.

use anyhow::{Context, Result, ensure};
use e2e::platform::{NAMESPACE as SYSTEM, Platform, workload};
use e2e::wait::until;
use jiff::Timestamp;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::{BOUND, REST, create};
use crate::report::Report;
use crate::{Effort, idle};

const NAMESPACE: &str = "relists";
const SERVICES: u16 = 10_000;
const NODES: usize = 100;
const RELISTS: usize = 3;
/// What kubelets tell of each node: images by two names each, as many as they do at most.
const IMAGES: usize = 50;
/// What a speaker says of itself.
const RESIDENT: &str = "process_resident_memory_bytes";
const PEAK: &str = "process_resident_memory_peak_bytes";

pub(super) fn ten_thousand(platform: &Platform<'_>, _: Effort, report: &mut Report) -> Result<()> {
    let lab = platform.lab;
    let missing = NODES.saturating_sub(lab.all_nodes().len());
    lab.apply(&workload::manifest(&(0..missing).map(node).collect::<Vec<_>>()))?;
    // Nobody asks for a page, and three of them with all these rules leave no processor time to anybody else.
    lab.signal_on_nodes("kube-proxy", Signal::SIGSTOP)?;
    create(platform, NAMESPACE, SERVICES)?;
    for time in 1..=RELISTS {
        relist(platform)?;
        lab.say(format_args!("{time} of {RELISTS}: the speakers have listed everything anew"));
    }
    // The lab asks for 64 addresses a second, and with so many each question reaches every speaker.
    idle::speakers(platform, "speaker_asked_10k_cpu_percent", idle::BRIEFLY, report)?;
    lab.observers()
        .without_questions(|| idle::speakers(platform, "speaker_idle_10k_cpu_percent", idle::A_REFRESH, report))?;
    for (figure, metric) in [("speaker_rss_10k_mib", RESIDENT), ("speaker_rss_10k_peak_mib", PEAK)] {
        for octets in all(platform, metric)? {
            report.sample(figure, octets / f64::from(1 << 20));
        }
        report.quantile(figure, figure, 1.0);
    }
    Ok(())
}

/// The API server ends and is back: what it has is listed anew, as all versions are too old for it.
fn relist(platform: &Platform<'_>) -> Result<()> {
    let lab = platform.lab;
    let mark = lab.observers().audit().mark()?;
    lab.control_plane().api_server().stop()?;
    lab.control_plane().api_server().start_again(lab.site())?;
    platform.rest_within(REST, BOUND)?;
    let account = format!("system:serviceaccount:{SYSTEM}:lbstack-speaker");
    // A list of so many goes on for long after the last write, and what it needed is given back some seconds later.
    until("the speakers to have listed everything", BOUND, || {
        let entries = lab.observers().audit().since(mark)?;
        let lists = entries.iter().filter(|entry| entry.user == account && entry.verb == "list");
        let last = lists.map(|entry| entry.at).max().context("they have listed nothing")?;
        let quiet = Timestamp::now().duration_since(last);
        ensure!(quiet.unsigned_abs() > REST * 2, "the last page was asked for {quiet:#} ago");
        Ok(())
    })
}

/// What each speaker says of a metric.
fn all(platform: &Platform<'_>, metric: &str) -> Result<Vec<f64>> {
    let nodes = platform.lab.all_nodes();
    nodes.iter().map(|node| platform.speaker_metric(node.name(), metric)?.context("it does not say")).collect()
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
