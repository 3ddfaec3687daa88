//! Moves addresses again and again with drains while a client requests them continuously, to find rare handover
//! errors.
//!
//! The client's neighbor table must change exactly once per move, since each extra change resets connections again.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result};
use crds::names::annotation::DRAIN;
use e2e::observers::recorder::solicitor::Solicitor;
use e2e::platform::served::Served;
use e2e::platform::{DEFAULT_TIMEOUT, Platform};

use super::planned::{count, cut_in_flight};
use crate::report::Report;

/// Short enough that a request is often pending at the node that is giving up the address.
const REQUEST_INTERVAL: Duration = Duration::from_millis(2);
/// The moves of one round. A drain and its end cause one each.
const MOVES: usize = 10;

pub(crate) fn back_and_forth(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let served = Served::dual_stack(platform)?;
    let (owner, client) = (served.wait_owner()?, platform.lab.client().netns().clone());
    let asked = served.addresses().to_vec();
    let ask = move || Solicitor::start_every(REQUEST_INTERVAL, "eth0", move || asked.iter().copied().collect());
    let _solicitor = client.within(ask)?;
    for round in 1..=rounds {
        let table =
            platform.lab.spawn(&format!("neighbors-{round}"), client.command("ip").args(["monitor", "neigh"]))?;
        (0..MOVES).try_for_each(|number| move_once(platform, (&served, &owner), number % 2 == 0, report))?;
        let changes = std::fs::read_to_string(table.log()).context("reading the changes of the neighbor table")?;
        for address in served.addresses() {
            let more = changes_of(&changes, *address).checked_sub(MOVES).context("the client's table missed a move")?;
            let series = if address.is_ipv4() { "moves_switched_back" } else { "moves_switched_back_ipv6" };
            report.sample(series, count(more / 2));
        }
        platform.lab.log(format_args!("{} of {} moves", round * MOVES, rounds * MOVES));
    }
    Ok(())
}

/// Moves the addresses away from `owner`, or back to it.
fn move_once(
    platform: &Platform<'_>,
    (served, owner): (&Served<'_>, &str),
    away: bool,
    report: &mut Report,
) -> Result<()> {
    let probe = served.probe()?;
    let change = if away { format!("{DRAIN}=true") } else { format!("{DRAIN}-") };
    platform.lab.kubectl(&["annotate", "node", owner, &change])?;
    if away {
        served.wait_other_owner(owner).map(drop)?
    } else {
        served.wait_owner_is(owner, DEFAULT_TIMEOUT)?
    }
    let seen = probe.stop()?;
    let claims = served.claims(seen.started())?;
    let reset = cut_in_flight(&claims, &seen);
    let otherwise = seen.failed() - reset.iter().sum::<usize>();
    let is_claimed_back = claims.values().any(|claims| claims.len() > 2);
    if otherwise > 0 || is_claimed_back || reset.iter().any(|reset| *reset > 1) {
        platform.lab.log(format_args!("{seen}; claimed: {claims:?}"));
    }
    reset.into_iter().for_each(|reset| report.sample("moves_reset", count(reset)));
    report.sample("moves_failed", count(otherwise));
    Ok(())
}

/// Counts an address's MAC changes in `ip monitor neigh` output such as `192.0.2.7 dev eth0 lladdr 02:00:00:00:00:01
/// STALE`. The first MAC counts as a change unless it equals the last one, which is the MAC from before the moves.
fn changes_of(changes: &str, address: IpAddr) -> usize {
    let begin = format!("{address} dev eth0 lladdr ");
    let mut macs: Vec<_> = changes.lines().filter_map(|line| line.strip_prefix(&begin)?.split(' ').next()).collect();
    macs.dedup();
    macs.len() - usize::from(macs.len() > 1 && macs.first() == macs.last())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_mac_changes_count_with_or_without_a_line_from_before_the_first_move() {
        let line = |(address, mac)| format!("192.0.2.{address} dev eth0 lladdr 02:00:00:00:00:0{mac} STALE \n");
        let there_and_back = [(7, 2), (70, 3), (7, 2), (7, 1)].map(line).concat();
        for changes in [there_and_back.clone(), line((7, 1)) + &there_and_back] {
            assert_eq!(changes_of(&changes, [192, 0, 2, 7].into()), 2, "{changes}");
        }
    }
}
