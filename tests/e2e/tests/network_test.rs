//! `lbstack test` and `lbstack report`, run on a client as a user would.

use std::process::Command;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use e2e::harness::Suite;
use e2e::lab::{Lab, LabOptions};
use e2e::network::client::Client;
use serde_json::Value;

use crate::bgp::cluster::items;

mod faults;
mod healthy;
mod report;

pub(crate) const SUITE: Suite = Suite {
    name: "network_test",
    // `lbstack test` fails if a move is slow, so each test that runs it asserts a time.
    areas: &[("healthy @timed", healthy::TESTS), ("faults @timed", faults::TESTS), ("report", report::TESTS)],
    lab: || LabOptions { tool_sets: &["installers", "routers"], ..LabOptions::default() },
};

pub(crate) const SINGLE_NODE: Suite = Suite {
    name: "network_test_on_one_node",
    areas: &[("healthy", healthy::ON_ONE_NODE)],
    lab: || LabOptions::with_nodes(1),
};

/// `lbstack test` on a client.
fn command(lab: &Lab, client: &Client, arguments: &[&str]) -> Command {
    let mut command = lab.command("lbstack");
    client.netns().enter(command.arg("test").args(arguments));
    command
}

/// Runs the test, and returns its outcome. The exit code must agree with it, and no object may be left.
fn run(lab: &Lab, client: &Client, arguments: &[&str]) -> Result<Value> {
    let start = Instant::now();
    let output = command(lab, client, &["--yes", "-o", "json"]).args(arguments).output()?;
    let outcome: Value = serde_json::from_slice(&output.stdout).with_context(|| format!("{output:?}"))?;
    lab.log(format!("lbstack test took {:.1?}: {outcome}", start.elapsed()));
    ensure!(output.status.success() == (outcome["passed"] == true), "{}: {outcome}", output.status);
    ensure_no_objects(lab)?;
    Ok(outcome)
}

/// Runs the test, which must pass with an answer from this many nodes in all.
fn passes(lab: &Lab, client: &Client, arguments: &[&str], answers: usize) -> Result<Value> {
    let outcome = run(lab, client, arguments)?;
    let nodes = items(&outcome["pools"]).flat_map(|pool| items(&pool["nodes"]));
    let working = nodes.filter(|node| node["answered"] == true && node["largeTransfers"] == true).count();
    ensure!(outcome["passed"] == true && working == answers, "{outcome}");
    Ok(outcome)
}

fn ensure_no_objects(lab: &Lab) -> Result<()> {
    let left =
        lab.kubectl(&["get", "jobs,pods,services,networkpolicies", "-A", "-l", "lbstack.dev/test", "-o", "name"])?;
    ensure!(left.is_empty(), "these objects are left: {left}");
    Ok(())
}
