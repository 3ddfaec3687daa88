//! `make bench AREA=lab`, `AREA=layer2`, `AREA=bgp`, `AREA=failover` and the second part of `AREA=addresses`, measured in one lab from the image that we ship.
//!
//! `bench lab` (or nothing): what users wait for; leaves `target/bench/lab.json` and its samples (see `report.rs`). `bench addresses`:
//! see `addresses.rs`; `bench layer2`: see `layer2.rs`; `bench bgp`: see `bgp.rs`; `bench failover`: see `fast_failover.rs`; `bench many`: see `many.rs`. Beside our figures stand those of the API server alone, taken in turn with them. What can
//! be asked for is in `asked.rs`. The wire is recorded and judged as in the lab's tests.
//! Rule: the first measurement that fails ends the bench, and it ends in failure; figures taken before it are written all the same.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result};
use e2e::control_plane::Grace;
use e2e::enclosure;
use e2e::lab::{Lab, LabOptions};
use e2e::platform::STACK;
use e2e::platform::installed::installed;
use e2e::platform::spec::usual_pool;
use e2e::tools::repository;
use serde_json::{Value, json};

mod addresses;
mod asked;
mod bars;
mod bgp;
mod burst;
mod failover;
mod fast_failover;
mod idle;
mod latency;
mod layer2;
mod many;
mod memory;
#[path = "../../../../benches/report.rs"]
mod report;
mod shown;
mod table;

use asked::{Area, Asked, Effort, Part};
use report::Report;

/// A pool that only Services which name it draw from, large enough for all that are made here.
const POOL: &str = "bench";
/// Its addresses.
const RANGE: &str = "172.30.0.0/16";

/// In this order: at rest means before anything else; power cuts come last, for they trouble everything.
const PARTS: &[Part] = &[
    Part { name: "memory", what: "memory at rest", measure: memory::at_rest },
    Part { name: "address", what: "Service created → address in its status", measure: latency::to_address },
    Part { name: "page", what: "Service created → first page at a client", measure: latency::to_first_page },
    Part { name: "burst", what: "a burst of Services", measure: burst::bursts },
    Part { name: "power-cuts", what: "power cuts of the node that answers", measure: failover::power_cuts },
];

fn main() -> ExitCode {
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: FAILED: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run() -> Result<()> {
    enclosure::be_node_if_asked();
    if std::env::args().skip(1).any(|argument| ["--help", "-h"].contains(&argument.as_str())) {
        print!("{}", asked::help());
        return Ok(());
    }
    let asked = Asked::read(std::env::args().skip(1))?;
    let file = match asked.area {
        Area::Lab => "lab",
        Area::Addresses => "addresses.live",
        Area::Layer2 => "layer2.live",
        Area::Many => "layer2.many",
        Area::Bgp => "bgp.live",
        Area::Failover => "failover.live",
    };
    let has_routers = matches!(asked.area, Area::Bgp | Area::Failover);
    let enclosure = enclosure::enter(if has_routers { e2e::router::TOOLS } else { &[] })?;
    let mut report = Report::begin(file);
    let mut options = LabOptions::default();
    // Thousands of Services, and no page that anybody waits for.
    options.proxy_pause = match asked.area {
        Area::Lab | Area::Layer2 => options.proxy_pause,
        // As Kubernetes has it.
        Area::Addresses | Area::Bgp | Area::Failover => Duration::from_secs(1),
        // They have endpoints: three kube-proxies that put 5,000 into the kernel every second leave no processor time to anybody else.
        Area::Many => Duration::from_secs(20),
    };
    if asked.area == Area::Failover {
        // Kubernetes' default. It decides how long a dead node's pods stay endpoints without the switch.
        options.grace = Grace(Duration::from_secs(50));
    }
    let lab = Lab::start(enclosure, &options)?;
    let versions = [("kubernetes", kubernetes(&lab)?), ("kernel", kernel()?)];
    let measured = measure(&lab, &asked, &versions, &mut report);
    if !report.figures.is_empty() {
        match asked.area {
            Area::Lab => table::print(&report.figures),
            Area::Addresses => bars::print(addresses::BARS, &report.figures),
            Area::Layer2 => bars::print(layer2::BARS, &report.figures),
            Area::Bgp => bars::print(bgp::BARS, &report.figures),
            Area::Failover => bars::print(fast_failover::BARS, &report.figures),
            Area::Many => bars::print(many::BARS, &report.figures),
        }
        report.finish("figure", &versions)?;
    }
    measured
}

fn measure(lab: &Lab, asked: &Asked, versions: &[(&str, String)], report: &mut Report) -> Result<()> {
    let platform = installed(lab)?;
    let stack = format!("{STACK}    - name: {POOL}\n      addresses: [{RANGE}]\n      autoAssign: false\n");
    platform.change_stack("Add a pool for the bench", &stack)?;
    asked.parts.iter().try_for_each(|part| {
        lab.say(format_args!("— {}", part.what));
        observed(lab, || (part.measure)(&platform, asked.effort, report)).context(part.what)?;
        report.save(versions).context("keeping what was measured so far")
    })
}

/// The spec of the bench's stack.
fn usual_spec() -> Value {
    json!({"pools": [usual_pool(), {"name": POOL, "addresses": [RANGE], "autoAssign": false}]})
}

/// Measures while the wire is recorded. What fails leaves what was seen.
fn observed(lab: &Lab, work: impl FnOnce() -> Result<()>) -> Result<()> {
    let mark = lab.observers().begin()?;
    let outcome = work().and_then(|()| lab.verdict(mark));
    if outcome.is_err() {
        let directory = repository().join("target/lab/bench");
        lab.dump(&directory, mark).context("writing the dump")?;
        eprintln!("bench: what was seen is in {}", directory.display());
    }
    outcome
}

fn kubernetes(lab: &Lab) -> Result<String> {
    let version: serde_json::Value = serde_json::from_str(&lab.kubectl(&["get", "--raw", "/version"])?)?;
    version["gitVersion"].as_str().map(str::to_owned).context("the API server does not tell its version")
}

fn kernel() -> Result<String> {
    let release = std::fs::read_to_string("/proc/sys/kernel/osrelease").context("reading the kernel's release")?;
    Ok(release.trim().to_owned())
}

#[cfg(test)]
mod tests;
