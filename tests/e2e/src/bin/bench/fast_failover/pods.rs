//! `fastFailover.pods` with node rules: how many connections fail when a worker dies that runs one of three pods.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::platform::dead_pods::REASON;
use e2e::platform::death::{DeathProbes, Failed};
use e2e::platform::served::{NAMESPACE, Served};
use e2e::platform::{DEFAULT_TIMEOUT, Platform};
use futures::{StreamExt as _, TryStreamExt as _};
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::{ListParams, WatchEvent, WatchParams};

use crate::control_plane::sample_failed;
use crate::report::{Report, millis};

/// How long the client connects before the cut. The operator's and the nodes' watches settle in that time.
const BEFORE: Duration = Duration::from_secs(3);
/// How long it continues after the pod is not ready. kube-proxy needs up to a second to follow.
const AFTER: Duration = Duration::from_secs(4);

pub(super) fn power_cuts(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    // The address returns to this node after each cut.
    let node = Served::shared(platform)?.wait_owner()?;
    platform.prepare_for_power_cuts()?;
    platform.wait_marking_possible()?;
    for _ in 0..rounds {
        let (failed, marked) = power_cut(platform, &node)?;
        platform.lab.log(format_args!("{failed:?}; not ready after {marked:.0?}"));
        sample_failed(report, "dead_pod", failed);
        report.sample("dead_pod_marked_ms", millis(marked));
        platform.lab.node(&node)?.power_on()?;
        platform.lab.wait_node(&node, true, DEFAULT_TIMEOUT)?;
        platform.wait_marking_possible()?;
        platform.wait_operators()?;
    }
    platform.lab.remove_namespace(NAMESPACE)
}

/// Returns the failed connections, and the time from just before the cut until a watch shows the pod as not ready.
fn power_cut(platform: &Platform<'_>, node: &str) -> Result<(Failed, Duration)> {
    let (lab, served) = (platform.lab, Served::shared(platform)?);
    served.wait_owner_is(node, DEFAULT_TIMEOUT)?;
    platform.end_hold_downs()?;
    let pod = platform.pod_on((NAMESPACE, "web"), node)?;
    let probes = DeathProbes::start(platform, node)?;
    let not_ready = lab.runtime().spawn(not_ready(Api::namespaced(lab.kube(), NAMESPACE), pod.clone()));
    sleep(BEFORE);
    let cut = Instant::now();
    lab.node(node)?.power_off()?;
    let (at, reason) = lab.block_on(not_ready)??;
    ensure!(at > cut && reason == REASON, "{pod} was not ready too early, or for the reason {reason:?}");
    sleep(AFTER);
    let failed = probes.stop()?;
    served.answers()?;
    Ok((failed, at - cut))
}

/// Waits until the pod is not ready; returns the time and the reason.
async fn not_ready(api: Api<Pod>, pod: String) -> Result<(Instant, String)> {
    let version = api.list_metadata(&ListParams::default()).await?.metadata.resource_version.unwrap_or_default();
    let params = WatchParams::default().fields(&format!("metadata.name={pod}"));
    let mut events = api.watch(&params, &version).await?.boxed();
    loop {
        let event = events.try_next().await?.with_context(|| format!("the watch of {pod} ended"))?;
        let WatchEvent::Modified(seen) = event else { continue };
        let mut conditions = seen.status.and_then(|status| status.conditions).into_iter().flatten();
        if let Some(ready) = conditions.find(|condition| condition.type_ == "Ready" && condition.status != "True") {
            return Ok((Instant::now(), ready.reason.unwrap_or_default()));
        }
    }
}
