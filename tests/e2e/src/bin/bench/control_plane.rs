//! `bench control-plane`: what it costs when one of three nodes dies that runs every leader of the cluster.

use anyhow::Result;
use e2e::lab::LabOptions;
use e2e::platform::Platform;

use crate::options::{Area, Part};
use crate::report::Report;

pub(crate) const AREA: Area = Area {
    name: "control-plane",
    parts: &[Part { name: "power-cuts", what: "the node that leads everything loses its power", measure: power_cuts }],
    lab: LabOptions::control_plane_only,
    tools: &[],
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
