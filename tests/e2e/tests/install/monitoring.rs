//! Checks the dashboard and the alert rules against the metrics of a running operator and speaker.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use e2e::lab::Lab;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, workload};
use e2e::wait::until;

use crate::install::cluster;
use crate::install::release::shipped;

pub(crate) mod alerts;
mod prometheus;
pub(crate) mod tls;

/// Waits until the pods export every metric that a query names. The stack must have a BGP session with BFD.
pub(crate) fn queries_name_exported_metrics(lab: &Lab) -> Result<()> {
    let queries = shipped("kustomize/monitoring/dashboard/dashboard.json")?
        + &shipped("kustomize/monitoring/alerts/alerts.yaml")?;
    let words = queries.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    let wanted: BTreeSet<_> =
        words.filter(|word| word.starts_with("lbstack_") || word.starts_with("process_")).collect();
    ensure!(wanted.len() > 10, "only {wanted:?}");
    // A waiting Service gives the metric of problems a series.
    let mut waiting = workload::service(cluster::APPS, "waiting");
    waiting["spec"]["loadBalancerIP"] = "203.0.113.1".into();
    lab.apply(&waiting.to_string())?;
    until("the metrics that the queries name", DEFAULT_TIMEOUT, || {
        let text = scrape(lab, "operator", 8080)? + &scrape(lab, "speaker", 7947)?;
        let exported: BTreeSet<_> = text.lines().filter_map(metric_name).collect();
        let missing: Vec<_> = wanted.iter().filter(|name| !exported.contains(**name)).collect();
        ensure!(missing.is_empty(), "not exported: {missing:?}");
        ensure!(text.contains("lbstack_stack_condition{condition=\"Announced\"} 1"), "no condition Announced");
        let session = text.lines().find(|line| line.starts_with("lbstack_bgp_session_up{")).context("no session")?;
        ensure!(session.contains("name=\"firewall-"), "{session}");
        Ok(())
    })
}

/// The metrics of all pods of a component, found as the PodMonitors find them.
pub(crate) fn scrape(lab: &Lab, component: &str, port: u16) -> Result<String> {
    let pods = lab.get_json(&["pods", "-n", NAMESPACE, "-l", &format!("lbstack.dev/component={component}")])?;
    let path = |pod| format!("/api/v1/namespaces/{NAMESPACE}/pods/{pod}:{port}/proxy/metrics");
    cluster::names(&pods).map(|pod| lab.kubectl(&["get", "--raw", &path(pod)])).collect()
}

/// The name of a sample, or of a declared family that may have no sample yet.
fn metric_name(line: &str) -> Option<String> {
    match line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' ')) {
        Some((name, "counter")) => Some(format!("{name}_total")),
        Some((name, _)) => Some(name.to_owned()),
        None => line.split(['{', ' ']).next().map(str::to_owned),
    }
}
