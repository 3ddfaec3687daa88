//! `onRemoval: Renumber`: when a range is replaced, the Service has both addresses for `drainFor`, and both answer.
//!
//! The test uses a probe per address, and the recorded replies to continuous requests for both. An operator restart
//! during the overlap must keep the deadline. The lab's watch provides the times, because polling could miss them on a
//! busy machine. If the restart outlasts the overlap, the test repeats with a longer one.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use e2e::lab::Lab;
use e2e::network;
use e2e::observers::probe::report::Report;
use e2e::observers::recorder::solicitor::Solicitor;
use e2e::platform::served::HUNDRED_A_SECOND;
use e2e::platform::served::probes::flush_conntrack;
use e2e::platform::service::ALLOCATED;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, STACK, TOLERATED_OUTAGE, workload};
use e2e::wait::until;
use jiff::Timestamp;

const NAMESPACE: &str = "renumber";
/// The moves that the test commits in order, until an operator restart fits into the overlap.
const MOVES: [Move; 3] = [
    Move { old: "192.168.33.245", new: "192.168.33.246", drain_for: Duration::from_secs(20) },
    Move { old: "192.168.33.246", new: "192.168.33.247", drain_for: Duration::from_secs(60) },
    Move { old: "192.168.33.247", new: "192.168.33.248", drain_for: Duration::from_secs(180) },
];
/// The old address is not checked for this long before its release, because the watch may report the release late.
const MARGIN: Duration = Duration::from_secs(2);
/// Interval between requests for both addresses.
const EVERY: Duration = Duration::from_millis(5);

/// A replacement of one address by another.
#[derive(Clone, Copy)]
struct Move {
    old: &'static str,
    new: &'static str,
    drain_for: Duration,
}

pub(super) fn both_addresses_answer(lab: &Lab) -> Result<()> {
    let platform = crate::installed_by_flux(lab)?;
    let Move { old, drain_for, .. } = MOVES[0];
    platform.change_stack("Add a pool of one address", &stack(old, drain_for))?;
    lab.apply(&workload::manifest(&[
        workload::namespace(NAMESPACE),
        workload::deployment(NAMESPACE, "web", 2),
        workload::service(NAMESPACE, "web"),
    ]))?;
    let address = platform.wait_address(NAMESPACE, "web", DEFAULT_TIMEOUT)?;
    ensure!(address == old, "expected the address of the pool with a priority, got {address}");
    lab.kubectl(&["rollout", "status", "-n", NAMESPACE, "deployment/web", "--timeout=60s"])?;
    page(lab, old)?;
    lab.observers().declare(|declared| _ = declared.changes.insert(format!("{NAMESPACE}/web")));
    renumber_with_restart(&platform)?;
    Ok(())
}

fn renumber_with_restart(platform: &Platform<'_>) -> Result<()> {
    for step in MOVES {
        if renumber(platform, step)? {
            return Ok(());
        }
        platform.lab.log(format_args!("the operator's restart took longer than {:?}", step.drain_for));
    }
    bail!("no operator restart fit into the overlap, so the test is inconclusive")
}

/// Runs one move and returns whether the operator's restart fit into the overlap.
fn renumber(platform: &Platform<'_>, step: Move) -> Result<bool> {
    let (lab, Move { old, new, drain_for }) = (platform.lab, step);
    let old_probe = lab.client().probe(&url(old), HUNDRED_A_SECOND)?;
    let solicitor = ask_for_both(lab, step)?;
    let asked_since = Timestamp::now();
    platform.commit_stack("Renumber", &stack(new, drain_for))?;
    let deadline = until("both addresses, the new one first, and the reason Renumbering", DEFAULT_TIMEOUT, || {
        holds(platform, &[new, old])?;
        let (_, reason, message) = platform.service_condition(NAMESPACE, "web", ALLOCATED)?;
        ensure!(reason == "Renumbering" && message.contains(old) && message.contains(new), "{reason}: {message}");
        Ok(message)
    })?;
    page(lab, new)?;
    let (new_probe, new_since) = (lab.client().probe(&url(new), HUNDRED_A_SECOND)?, Timestamp::now());

    platform.restart_operator()?;
    platform.wait_leader()?;
    let (_, _, after) = platform.service_condition(NAMESPACE, "web", ALLOCATED)?;
    let in_time = holds(platform, &[new, old]).is_ok();
    ensure!(!in_time || after == deadline, "a restart moved the deadline: {deadline:?} became {after:?}");

    // The lab's watch can lag behind a direct read, so the test waits for the watch.
    let (began, ended) = until("only the new address", drain_for + DEFAULT_TIMEOUT, || overlap(lab, step))?;
    holds(platform, &[new])?;
    let lasted = ended.duration_since(began).unsigned_abs();
    lab.log(format_args!("the old address was released {lasted:.1?} after both were held, drainFor: {drain_for:?}"));
    ensure!(lasted > drain_for - MARGIN, "the old address was released after {lasted:?}");
    sleep(MARGIN);
    drop(solicitor);
    let checked_until = ended - MARGIN;
    no_failure_before(lab, "the old address", &old_probe.stop()?, checked_until)?;
    no_failure_before(lab, "the new address", &new_probe.stop()?, Timestamp::now())?;
    answered_throughout(platform, old, (asked_since, checked_until))?;
    answered_throughout(platform, new, (new_since, Timestamp::now() - MARGIN))?;
    Ok(in_time)
}

/// Sends requests for each of the two addresses while the Service holds it.
fn ask_for_both(lab: &Lab, step: Move) -> Result<Solicitor> {
    let both: BTreeSet<IpAddr> = [step.old.parse()?, step.new.parse()?].into();
    let held = lab.observers().allocations().held_now();
    Solicitor::start_every(EVERY, network::BRIDGE, move || held().intersection(&both).copied().collect())
}

/// Returns when the Service started and stopped holding both addresses.
fn overlap(lab: &Lab, step: Move) -> Result<(Timestamp, Timestamp)> {
    let (old, new): (IpAddr, IpAddr) = (step.old.parse()?, step.new.parse()?);
    let history = lab.observers().allocations().history();
    let ours = history.changes().iter().filter(|change| change.service == format!("{NAMESPACE}/web"));
    let mut ours = ours.skip_while(|change| change.addresses != [old, new].into());
    let began = ours.next().context("the Service never held both addresses")?.at;
    let ended = ours.find(|change| change.addresses == [new].into()).context("the Service still holds both")?.at;
    Ok((began, ended))
}

/// The usual stack with a preferred pool of one address.
fn stack(address: &str, drain_for: Duration) -> String {
    let head = format!("spec:\n  onRemoval: Renumber\n  drainFor: {}s\n", drain_for.as_secs());
    let pool = "    - name: moving\n      serviceAllocation: {priority: 1}\n";
    format!("{}{pool}      addresses: [{address}]\n", STACK.replace("spec:\n", &head))
}

fn holds(platform: &Platform<'_>, wanted: &[&str]) -> Result<()> {
    let now = platform.addresses(NAMESPACE, "web")?;
    ensure!(now == wanted, "it holds {now:?}");
    Ok(())
}

fn url(address: &str) -> String {
    format!("http://{address}/")
}

/// Waits for a page. An attempt that arrives before kube-proxy's rule leaves a conntrack entry without DNAT, which would
/// fail a later connection from the same port.
fn page(lab: &Lab, address: &str) -> Result<()> {
    until(&format!("a page from {address}"), DEFAULT_TIMEOUT, || lab.client().pod_behind(&url(address)))?;
    lab.all_nodes().iter().try_for_each(|node| flush_conntrack(node, address.parse()?))
}

/// Checks that no connection that started before `before` failed.
fn no_failure_before(lab: &Lab, what: &str, report: &Report, before: Timestamp) -> Result<()> {
    lab.log(format_args!("{what}: {report}"));
    let failed = report.attempts().iter().find(|attempt| attempt.at < before && attempt.outcome.is_err());
    ensure!(failed.is_none(), "{what}, checked until {before}: {failed:?}; {report}");
    Ok(())
}

/// Checks that no gap between replies for the address in this time span reaches [`TOLERATED_OUTAGE`].
fn answered_throughout(platform: &Platform<'_>, address: &str, (from, to): (Timestamp, Timestamp)) -> Result<()> {
    let wanted: IpAddr = address.parse()?;
    let captures = platform.lab.observers().recorder().captures(from, to);
    let claims = captures.iter().filter_map(|capture| Some((capture.at, capture.parsed.claim()?)));
    let answers = claims.filter(|(_, claim)| claim.address == wanted).map(|(at, _)| at);
    let mut moments: Vec<Timestamp> = answers.chain([from, to]).collect();
    moments.sort_unstable();
    let silence = moments.windows(2).map(|pair| pair[1].duration_since(pair[0]).unsigned_abs()).max();
    let silence = silence.unwrap_or_default();
    platform.lab.log(format_args!("{address}: {} answers, the longest silence {silence:.1?}", moments.len() - 2));
    ensure!(silence < TOLERATED_OUTAGE, "{address} was silent for {silence:?}");
    Ok(())
}
