//! A speaker's resource use in a large cluster: 10,000 Services with three endpoints each, 100 nodes, and three API
//! server restarts that force a relist. Measures current and peak memory, and idle CPU time.
//!
//! Only the lab's real nodes run a speaker. The others are Node objects of a realistic size.

use anyhow::{Context, Result, ensure};
use e2e::platform::{NAMESPACE as SYSTEM, Platform, workload};
use e2e::wait::until;
use jiff::Timestamp;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::{QUIET_PERIOD, TIMEOUT, create};
use crate::report::Report;
use crate::{Effort, idle};

const NAMESPACE: &str = "relists";
const SERVICES: u16 = 10_000;
const NODES: usize = 100;
const RELISTS: usize = 3;
/// The maximum number of images that a kubelet reports. Each has two names.
const IMAGES: usize = 50;
/// The speaker's own memory metrics.
const RESIDENT: &str = "process_resident_memory_bytes";
const PEAK: &str = "process_resident_memory_peak_bytes";

pub(super) fn ten_thousand(platform: &Platform<'_>, _: Effort, report: &mut Report) -> Result<()> {
    let lab = platform.lab;
    let missing = NODES.saturating_sub(lab.all_nodes().len());
    lab.apply(&workload::manifest(&(0..missing).map(node).collect::<Vec<_>>()))?;
    // No client connects here, and three kube-proxies with this many rules would use all CPU time.
    lab.signal_on_nodes("kube-proxy", Signal::SIGSTOP)?;
    create(platform, NAMESPACE, SERVICES)?;
    for time in 1..=RELISTS {
        relist(platform)?;
        lab.log(format_args!("{time} of {RELISTS}: the speakers have relisted everything"));
    }
    // The lab's observer requests 64 addresses a second. With this many addresses, each request reaches every speaker.
    idle::speakers(platform, "speaker_asked_10k_cpu_percent", idle::SHORT_WINDOW, report)?;
    lab.observers().without_solicitations(|| {
        idle::speakers(platform, "speaker_idle_10k_cpu_percent", idle::REFRESH_WINDOW, report)
    })?;
    for (figure, metric) in [("speaker_rss_10k_mib", RESIDENT), ("speaker_rss_10k_peak_mib", PEAK)] {
        for bytes in all(platform, metric)? {
            report.sample(figure, bytes / f64::from(1 << 20));
        }
        report.quantile(figure, figure, 1.0);
    }
    Ok(())
}

/// Restarts the API server. That expires every resource version and forces a relist.
fn relist(platform: &Platform<'_>) -> Result<()> {
    let lab = platform.lab;
    let mark = lab.observers().audit().mark()?;
    lab.control_plane().api_server().stop()?;
    lab.control_plane().api_server().start_again(lab.site())?;
    platform.wait_idle_within(QUIET_PERIOD, TIMEOUT)?;
    let account = format!("system:serviceaccount:{SYSTEM}:lbstack-speaker");
    // Listing takes long after the last write, and the speakers release its memory a few seconds later.
    until("the speakers to have listed everything", TIMEOUT, || {
        let entries = lab.observers().audit().since(mark)?;
        let lists = entries.iter().filter(|entry| entry.user == account && entry.verb == "list");
        let last = lists.map(|entry| entry.at).max().context("they have listed nothing")?;
        let quiet = Timestamp::now().duration_since(last);
        ensure!(quiet.unsigned_abs() > QUIET_PERIOD * 2, "the last page was requested {quiet:#} ago");
        Ok(())
    })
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
