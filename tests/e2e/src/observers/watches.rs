//! Follows lbstack's watches from one node's API server to another, through the audit logs of those servers.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use serde_json::Value;

use crate::cluster::control_plane::on_nodes::audit_log;
use crate::lab::Lab;

/// The start or the end of a watch request.
struct Stage {
    request: String,
    is_start: bool,
    at: Timestamp,
    /// The node of the client's pod.
    node: String,
    /// The client's pod, the path and the selectors. They stay the same when a watch resumes.
    watch: String,
}

/// The time from the power cut of a node until other servers had accepted every watch that its server had served for
/// the pods of other nodes.
///
/// # Errors
/// The server served no such watch, or one was not resumed.
pub fn resumed_after(lab: &Lab, dead: &str, cut: Timestamp) -> Result<Duration> {
    let mut open = BTreeMap::new();
    for stage in stages(lab, dead)?.into_iter().filter(|stage| stage.node != dead) {
        if open.remove(&stage.request).is_none() && stage.is_start {
            open.insert(stage.request, stage.watch);
        }
    }
    // The log would otherwise show these watches as open at the next cut too.
    fs::remove_file(audit_log(lab.site(), dead))?;
    ensure!(!open.is_empty(), "no survivor watched through {dead}, so the measurement is inconclusive");
    let survivors = lab.api_server_nodes().into_iter().filter(|node| node.name() != dead);
    let stages = survivors.map(|node| stages(lab, node.name())).collect::<Result<Vec<_>>>()?;
    let last = open.values().try_fold(cut, |last, watch| {
        let starts = stages.iter().flatten().filter(|it| it.is_start && it.at > cut && it.watch == *watch);
        starts.map(|start| start.at.max(last)).min().with_context(|| format!("the watch {watch} was not resumed"))
    })?;
    Ok(last.duration_since(cut).unsigned_abs())
}

fn stages(lab: &Lab, server: &str) -> Result<Vec<Stage>> {
    let read = |line: &str| {
        let event = serde_json::from_str::<Value>(line).ok().filter(|event| event["responseStatus"]["code"] == 200)?;
        let of_pod = |key: &str| event["user"]["extra"][format!("authentication.kubernetes.io/{key}")][0].as_str();
        let (path, query) = event["requestURI"].as_str()?.split_once('?')?;
        let selectors: String = query.split('&').filter(|parameter| parameter.contains("Selector=")).collect();
        Some(Stage {
            request: event["auditID"].to_string(),
            is_start: event["stage"] == "ResponseStarted",
            at: event["stageTimestamp"].as_str()?.parse().ok()?,
            node: of_pod("node-name")?.to_owned(),
            watch: format!("{path}?{selectors} of {}", of_pod("pod-name")?),
        })
    };
    Ok(fs::read_to_string(audit_log(lab.site(), server))?.lines().filter_map(read).collect())
}
