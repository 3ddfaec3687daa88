//! Addresses that go back and forth by drains, hundreds of times, while a client asks for them without a pause: what is rare in a hand-over.
//!
//! Rule: the client's kernel is the judge. Its table is to change once for each move; any further change resets connections again.
//! Not here: a drain in a cluster at rest (`planned`).

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result};
use crds::names::annotation::DRAIN;
use e2e::platform::served::Served;
use e2e::platform::{GENEROUS, Platform};
use e2e::recorder::asking::Asking;

use super::super::Effort;
use super::super::report::Report;
use super::planned::{count, cut_in_flight};

/// So that a question often waits at the node that an address leaves.
const ASK_EVERY: Duration = Duration::from_millis(2);
/// Drains, each with its way back, for each round that is asked for.
const DRAINS: usize = 15;

pub(crate) fn back_and_forth(platform: &Platform<'_>, effort: Effort, report: &mut Report) -> Result<()> {
    let served = Served::of_both_families(platform)?;
    let (owner, client) = (served.wait_owner()?, platform.lab.client().netns().clone());
    let table = platform.lab.spawn("neighbours", client.command("ip").args(["monitor", "neigh"]))?;
    let asked = served.addresses().to_vec();
    let ask = move || Asking::start_every(ASK_EVERY, "eth0", move || asked.iter().copied().collect());
    let _asking = client.within(ask)?;
    let moves = 2 * DRAINS * effort.ends;
    for number in 0..moves {
        move_once(platform, (&served, &owner), number % 2 == 0, report)?;
        if (number + 1) % (2 * DRAINS) == 0 {
            platform.lab.say(format_args!("{} of {moves} moves", number + 1));
        }
    }
    let changes = std::fs::read_to_string(table.log()).context("what became of the client's table")?;
    for address in served.addresses() {
        let more = changes_of(&changes, *address).checked_sub(moves).context("the client's table missed a move")?;
        report.sample("moves_client_led_back", count(more / 2));
    }
    for figure in ["moves_client_led_back", "moves_failed_otherwise"] {
        report.quantile(figure, figure, 1.0);
    }
    for (figure, quantile) in [("p50", 0.5), ("p99", 0.99), ("max", 1.0)] {
        report.quantile(&format!("moves_reset_inflight_{figure}"), "moves_reset_inflight", quantile);
    }
    Ok(())
}

/// Away from the node that they belong to, or back to it.
fn move_once(
    platform: &Platform<'_>,
    (served, owner): (&Served<'_>, &str),
    away: bool,
    report: &mut Report,
) -> Result<()> {
    let probe = served.probe()?;
    let sign = if away { format!("{DRAIN}=true") } else { format!("{DRAIN}-") };
    platform.lab.kubectl(&["annotate", "node", owner, &sign])?;
    if away {
        served.wait_other_owner(owner).map(drop)?
    } else {
        served.wait_owner_is(owner, GENEROUS)?
    }
    let seen = probe.stop()?;
    let claims = served.claims(seen.started())?;
    let reset = cut_in_flight(&claims, &seen);
    let otherwise = seen.failed() - reset.iter().sum::<usize>();
    let is_claimed_back = claims.values().any(|claims| claims.len() > 2);
    if otherwise > 0 || is_claimed_back || reset.iter().any(|reset| *reset > 1) {
        platform.lab.say(format_args!("{seen}; claimed: {claims:?}"));
    }
    reset.into_iter().for_each(|reset| report.sample("moves_reset_inflight", count(reset)));
    report.sample("moves_failed_otherwise", count(otherwise));
    Ok(())
}

/// How often an address came to be at another hardware address than the one that it was seen at last, by lines of `ip monitor neigh`:
/// `192.0.2.7 dev eth0 lladdr 02:00:00:00:00:01 STALE`. The first one counts unless it is also the last, where it was before.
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
    fn only_another_hardware_address_is_a_change_whether_or_not_the_first_line_is_from_before_the_first_move() {
        let line = |(address, mac)| format!("192.0.2.{address} dev eth0 lladdr 02:00:00:00:00:0{mac} STALE \n");
        let there_and_back = [(7, 2), (70, 3), (7, 2), (7, 1)].map(line).concat();
        for changes in [there_and_back.clone(), line((7, 1)) + &there_and_back] {
            assert_eq!(changes_of(&changes, [192, 0, 2, 7].into()), 2, "{changes}");
        }
    }
}
