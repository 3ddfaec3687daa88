//! `bench cut-off`: one node cannot reach the API server. The election still assigns it a share of new Services, which
//! it never learns of.
//!
//! The figure is the time from the last create until all of the new addresses are answered.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use crds::names::annotation;
use e2e::faults::Fault;
use e2e::lab::LabOptions;
use e2e::platform::Platform;
use e2e::platform::plain::plain;
use e2e::platform::served::{NAMESPACE, Served};
use serde_json::json;

use crate::POOL;
use crate::options::{Area, Part};
use crate::report::Report;
use crate::shown::created_and_shown;

pub(crate) const AREA: Area = Area { name: "cut-off", parts: PARTS, lab: LabOptions::default, tools: &[] };

const PARTS: &[Part] = &[Part {
    name: "services",
    what: "one node cannot reach the API server while Services are created",
    measure: |platform, rounds, report| (0..rounds).try_for_each(|_| one_of_three(platform, report)),
}];

/// Enough for each of three nodes to be elected for some.
const SERVICES: u16 = 12;
/// A node takes long to detect a silently dropped connection, and then waits for the other speakers.
const TIMEOUT: Duration = Duration::from_secs(600);

fn one_of_three(platform: &Platform<'_>, report: &mut Report) -> Result<()> {
    let lab = platform.lab;
    let served = Served::dual_stack(platform)?;
    let node = served.wait_owner()?;
    let guard = Fault::ApiServerUnreachable.inject(platform, &node)?;
    let service = plain(json!({"selector": {"app": "web"}}), &[(annotation::ADDRESS_POOL, POOL)]);
    created_and_shown(lab, (NAMESPACE, service), (SERVICES, 1), TIMEOUT)?;
    let created = Instant::now();
    let address = |number| {
        let addresses = platform.addresses(NAMESPACE, &format!("web-{number}"))?;
        addresses.into_iter().next().context("it has lost its address")
    };
    let addresses = (0..SERVICES).map(address).collect::<Result<Vec<_>>>()?;
    let silent = addresses.iter().filter(|address| platform.owner(address).is_err()).count();
    ensure!(silent > 0, "the election gave {node} none of {addresses:?}");
    for address in &addresses {
        let owner = platform.wait_owner(address, TIMEOUT)?;
        ensure!(owner != node, "{node} answers for {address}, which it cannot know");
    }
    let took = created.elapsed();
    let successor = served.wait_other_owner(&node)?;
    lab.log(format_args!("{node} was cut off: {silent} of {SERVICES} new addresses were silent, all answered after {took:?}; {successor} took over its other addresses"));
    report.sample("cut_off_s", took.as_secs_f64());
    drop(guard);
    served.wait_owner_is(&node, TIMEOUT)?;
    lab.log(format_args!("{node} has its own addresses back"));
    (0..SERVICES)
        .try_for_each(|number| lab.kubectl(&["delete", "service", "-n", NAMESPACE, &format!("web-{number}")]).map(drop))
}
