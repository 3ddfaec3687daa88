//! Speakers on running nodes: rollouts and crashes.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::thread::sleep;

use anyhow::{Context, Result, ensure};
use e2e::observers::probe::report::Failure;
use e2e::platform::served::Served;
use e2e::platform::served::probes::Reports;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform};
use e2e::wait::until;
use jiff::Timestamp;
use nix::sys::signal::Signal;

use super::target::AFTERWARDS;
use crate::report::{Report, millis};

pub(crate) fn rollouts(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    for _ in 0..rounds {
        let served = Served::dual_stack(platform)?;
        let probe = served.probe()?;
        platform.roll_out_speakers()?;
        sleep(AFTERWARDS);
        let seen = probe.stop()?;
        platform.lab.log(format_args!("rollout: {seen}"));
        report.sample("rollout_failed", count(seen.failed()));
    }
    Ok(())
}

/// Counts, per address, the connections that were in flight during a move and were cut.
pub(super) fn cut_in_flight(claims: &BTreeMap<IpAddr, Vec<(Timestamp, String)>>, seen: &Reports) -> Vec<usize> {
    let cut = seen.iter().map(|(address, seen)| {
        let moves = || claims.get(&address).into_iter().flatten().map(|(at, _)| *at);
        let cut = seen.attempts().iter().filter(|attempt| {
            let end = attempt.at.checked_add(attempt.latency).unwrap_or(attempt.at);
            let under_way = moves().any(|at| attempt.at <= at && at <= end);
            under_way && matches!(attempt.outcome, Err(Failure::Reset | Failure::Truncated))
        });
        cut.count()
    });
    cut.collect()
}

/// Kills the owner's speaker and measures the gap in replies to requests sent every 20 ms.
pub(crate) fn crashes(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let lab = platform.lab;
    for _ in 0..rounds {
        let served = Served::dual_stack(platform)?;
        let owner = served.wait_owner()?;
        let pod = platform.speaker_pod(&owner)?;
        let speaker = lab.pod_processes(NAMESPACE, &pod, "lbstack")?;
        let (_solicitor, since) = (served.solicit()?, Timestamp::now());
        sleep(AFTERWARDS);
        speaker.iter().try_for_each(|process| process.signal(Signal::SIGKILL))?;
        until("the speaker to be dead", DEFAULT_TIMEOUT, || {
            ensure!(speaker.iter().all(|process| !process.is_alive()), "it is still running");
            Ok(())
        })?;
        served.wait_owner()?;
        sleep(AFTERWARDS);
        let silences = served.silences(since)?;
        let silence = silences.iter().map(|silence| silence.between_owners.max(silence.pause)).max();
        let silence = silence.context("no address")?;
        lab.log(format_args!("speaker of {owner} killed: no reply for {silence:?}, {silences:?}"));
        report.sample("crash_ms", millis(silence));
        // A new pod avoids the kubelet's crash loop backoff.
        lab.kubectl(&["delete", "pod", "-n", NAMESPACE, &pod, "--timeout=300s"])?;
        platform.wait_speakers()?;
        platform.end_hold_downs()?;
    }
    Ok(())
}

pub(crate) fn count(number: usize) -> f64 {
    u32::try_from(number).map_or(f64::MAX, f64::from)
}
