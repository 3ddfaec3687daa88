//! Faults on an owner whose node keeps running.
//!
//! The figure is the longer of two times: the gap in replies to address requests sent every 20 ms, and the outage of a
//! client with a cached neighbor entry. A node with a stopped speaker keeps forwarding, so only the first applies
//! there.

use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;
use e2e::faults::Fault;
use e2e::platform::Platform;
use e2e::platform::served::Served;

use super::target::AFTERWARDS;
use crate::report::{Report, millis};

const FAULTS: [(&str, Fault); 4] = [
    ("link_down_ms", Fault::Unplugged),
    ("segment_dropped_ms", Fault::Partitioned),
    ("one_way_loss_ms", Fault::GossipDropped),
    ("speaker_stopped_ms", Fault::SpeakerFrozen),
];

/// Longer than an address counts as new. A takeover of a new address probes first, which a typical failover does not.
const SETTLED: Duration = Duration::from_secs(11);
/// Longer than a node that was declared dead needs to rejoin.
const RETURN: Duration = Duration::from_secs(1);

pub(crate) fn on_running_nodes(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    Served::dual_stack(platform)?.answers()?;
    sleep(SETTLED);
    for (series, fault) in FAULTS {
        for _ in 0..rounds {
            platform.end_hold_downs()?;
            let served = Served::dual_stack(platform)?;
            let (probe, _solicitor, owner) = (served.probe()?, served.solicit()?, served.wait_owner()?);
            sleep(AFTERWARDS);
            let since = served.mark()?;
            let guard = fault.inject(platform, &owner)?;
            let succession = served.wait_takeover(&[&owner], since)?;
            sleep(AFTERWARDS);
            drop(guard);
            // The hold-down starts when the node has rejoined. Only then can the next round end it.
            sleep(RETURN);
            let seen = probe.stop()?;
            let took = succession.silence.max(seen.longest_outage());
            platform.lab.log(format_args!("{fault:?} {owner}: {took:?}, {}; {seen}", succession.detail));
            report.sample(series, millis(took));
        }
    }
    platform.end_hold_downs()
}
