//! `bench control-plane`: what it costs when one of the three nodes of the control plane dies.

use anyhow::Result;
use e2e::lab::LabOptions;
use e2e::platform::Platform;

use crate::options::{Area, Part};
use crate::report::Report;

mod api_server;
mod worker;

pub(crate) const AREA: Area = Area {
    name: "control-plane",
    parts: &[
        Part { name: "power-cuts", what: "the node that leads everything loses its power", measure: power_cuts },
        Part {
            name: "address",
            what: "the owner of the API server's address fails",
            measure: api_server::kills_and_power_cuts,
        },
    ],
    lab: LabOptions::control_plane_only,
    tools: &[],
};

/// Runs only on request, because each sample waits for kube-proxy's timeouts.
pub(crate) const WORKER: Area = Area {
    name: "worker",
    parts: &[
        Part {
            name: "defaults",
            what: "the API server of the owner's kube-proxy loses its power",
            measure: worker::with_defaults,
        },
        Part {
            name: "pings",
            what: "the same, with HTTP/2 timeouts of 2 s on that kube-proxy",
            measure: worker::with_early_pings,
        },
    ],
    ..AREA
};

fn power_cuts(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    platform.prepare_for_power_cuts()?;
    for _ in 0..rounds {
        let cost = platform.cut_power_of_all_leaders()?;
        report.sample("leaders_cut_failed", cost.failed as f64);
        report.sample("leaders_cut_watches_s", cost.watches.as_secs_f64());
        report.sample("leaders_cut_named_s", cost.named.as_secs_f64());
        report.sample("leaders_cut_announced_s", cost.announced.as_secs_f64());
    }
    Ok(())
}
