//! With `externalTrafficPolicy: Local`, the address follows the Service's only pod from node to node.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::observers::probe::report::Failure;
use e2e::platform::served::probes::{Probes, flush_conntrack, url};
use e2e::platform::{DEFAULT_TIMEOUT, workload};
use e2e::wait::until;
use serde_json::json;

pub(crate) const TESTS: &[(&str, Test)] =
    &[("long::rollout_of_a_local_service_across_nodes_fails_no_new_connection", no_new_connection_fails)];

const NAMESPACE: &str = "rolling";
const ROLLOUTS: usize = 4;
/// Longer than an address counts as new. A takeover of a new address probes first, which can take as long as the old
/// pod's shutdown.
const SETTLED: Duration = Duration::from_secs(11);

fn no_new_connection_fails(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let (mut pod, mut service) = (workload::deployment(NAMESPACE, "web", 1), workload::service(NAMESPACE, "web"));
    pod["spec"]["strategy"] = json!({"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}});
    let spec = &mut pod["spec"]["template"]["spec"];
    spec["terminationGracePeriodSeconds"] = json!(30);
    // As docs/layer2.md recommends.
    spec["containers"][0]["lifecycle"] = json!({"preStop": {"sleep": {"seconds": 5}}});
    service["spec"]["externalTrafficPolicy"] = json!("Local");
    lab.apply(&workload::manifest(&[workload::namespace(NAMESPACE), pod, service]))?;
    let address = until("an address", DEFAULT_TIMEOUT, || {
        platform.addresses(NAMESPACE, "web")?.first().context("none")?.parse().context("an address")
    })?;
    let client = lab.client();
    until("the first page", DEFAULT_TIMEOUT, || client.pod_behind(&url(address)))?;
    sleep(SETTLED);
    let probe = Probes::start(&client, &[address])?;
    let mut moves = 0;
    for _ in 0..ROLLOUTS {
        let before = platform.wait_owner(&address.to_string(), DEFAULT_TIMEOUT)?;
        lab.kubectl(&["rollout", "restart", "-n", NAMESPACE, "deployment/web"])?;
        lab.kubectl(&["rollout", "status", "-n", NAMESPACE, "deployment/web", "--timeout=60s"])?;
        until("the old pod to be gone", DEFAULT_TIMEOUT, || {
            let pods = lab.get_json(&["pods", "-n", NAMESPACE])?;
            let count = pods["items"].as_array().map_or(0, Vec::len);
            ensure!(count == 1, "{count} pods");
            Ok(())
        })?;
        if platform.wait_owner(&address.to_string(), DEFAULT_TIMEOUT)? != before {
            moves += 1;
            // The address returns within seconds, and the single client reuses its source ports.
            flush_conntrack(&*lab.node(&before)?, address)?;
        }
    }
    let report = probe.stop()?;
    lab.log(format_args!("{ROLLOUTS} rollouts, {moves} moves: {report}"));
    ensure!(moves > 0, "the pod never moved to another node");
    let attempts = report.iter().flat_map(|(_, report)| report.attempts());
    let failures: Vec<_> = attempts.filter(|attempt| attempt.outcome.is_err()).collect();
    let cut =
        failures.iter().filter(|failed| matches!(failed.outcome, Err(Failure::Reset | Failure::Truncated))).count();
    ensure!(cut == failures.len() && cut <= moves, "connections failed that were not open during a move: {failures:?}");
    Ok(())
}
