//! What one change costs a speaker. The operator is paused, because it takes no part in these changes.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::large::Cluster;
use e2e::platform::plain::numbered;
use e2e::platform::workload;
use nix::sys::signal::Signal;
use serde_json::json;

use super::{NAMESPACE, slice, store_services};
use crate::idle::{cpu_times, cpu_times_of, passes};
use crate::report::{Report, millis};

const CHANGES: u32 = 76;
const INTERVAL: Duration = Duration::from_millis(200);
/// The time in which the speakers take new addresses and finish announcing them.
const SETTLE: Duration = Duration::from_secs(12);
/// How many interfaces and ClusterIP Services come and go.
const UNRELATED: usize = 20;

pub(super) fn measure(cluster: &Cluster<'_>, report: &mut Report) -> Result<()> {
    cluster.operator.signal(Signal::SIGSTOP)?;
    for numbers in [0..300, 300..3_000] {
        store_services(cluster, numbers.clone())?;
        sleep(SETTLE);
        ensure!(cluster.owners()?.len() == numbers.end, "the speakers do not announce all {} addresses", numbers.end);
        for cost in endpoints(cluster)? {
            report.sample(format!("endpoint_{}_ms", numbers.end), cost);
        }
    }
    passes(cluster, "veth_passes", report, || (0..UNRELATED).try_for_each(|_| pod_interface(cluster)))?;
    passes(cluster, "cluster_ip_passes", report, || (0..UNRELATED).try_for_each(|_| cluster_ip_service(cluster)))?;
    cluster.operator.signal(Signal::SIGCONT)
}

/// The milliseconds of each speaker for one change, without the time that it uses just before and after the changes.
fn endpoints(cluster: &Cluster<'_>) -> Result<Vec<f64>> {
    let window = INTERVAL * CHANGES;
    let before = cpu_times_of(cluster, window / 2)?;
    let began = Instant::now();
    let change = |number: u32| {
        // A node loses its last endpoint or gains its first. Any other change would end in the watch's intake.
        cluster
            .lab
            .apply(&slice(cluster, &numbered(number / 2), if number.is_multiple_of(2) { 2 } else { 3 }).to_string())?;
        sleep((began + INTERVAL * (number + 1)).saturating_duration_since(Instant::now()));
        anyhow::Ok(())
    };
    let (busy, ()) = cpu_times(cluster, || (0..CHANGES).try_for_each(change))?;
    let (share, after) = (began.elapsed().div_duration_f64(window), cpu_times_of(cluster, window / 2)?);
    cluster.lab.log(format_args!("CPU times before {before:.0?}, during {busy:.0?} and after {after:.0?} the changes"));
    let idle = before.into_iter().zip(after).map(|(before, after)| millis(before + after) * share);
    Ok(busy.into_iter().zip(idle).map(|(busy, idle)| (millis(busy) - idle) / f64::from(CHANGES)).collect())
}

fn pod_interface(cluster: &Cluster<'_>) -> Result<()> {
    for line in ["link add veth1 up type veth peer name veth2", "link set veth2 up", "link del veth1"] {
        cluster.nodes.iter().try_for_each(|node| node.netns().run("ip", &Vec::from_iter(line.split(' '))).map(drop))?;
    }
    Ok(())
}

fn cluster_ip_service(cluster: &Cluster<'_>) -> Result<()> {
    let metadata = json!({"namespace": NAMESPACE, "name": "inside"});
    let service =
        json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"ports": [{"port": 80}]}});
    cluster.lab.apply(&workload::manifest(&[service, slice(cluster, "inside", 3)]))?;
    cluster.lab.kubectl(&["delete", "service,endpointslice", "-n", NAMESPACE, "inside", "--wait=false"]).map(drop)
}
