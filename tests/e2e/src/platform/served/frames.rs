//! Analyzes the recorded frames of a Service's addresses: which nodes claimed them, and how long no node answered.
//!
//! A method that returns one result for a dual-stack Service requires both addresses to agree.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;

use super::probes::Reports;
use super::{DEFAULT_TIMEOUT, Served};
use crate::network;
use crate::observers::probe::report::Failure;
use crate::observers::recorder::solicitor::Solicitor;
use crate::wait::until;

/// How long a frame may take from the bridge, where it is recorded, to the client's neighbor table. That takes tens
/// of microseconds, and the rest is a margin for a busy machine.
const DELIVERY: Duration = Duration::from_millis(1);

/// A frame by which a node claimed an address.
#[derive(Clone, Debug)]
struct Claimed {
    at: Timestamp,
    node: String,
    /// Whether the frame was unsolicited.
    gratuitous: bool,
}

/// The longest times for which requests for an address went unanswered.
#[derive(Clone, Debug)]
pub struct Silences {
    /// The longest gap between one node's last reply and another node's first reply.
    pub between_owners: Duration,
    /// A description of those two replies.
    pub detail: String,
    /// The longest gap before the first reply, between two replies of one node, or after the last reply. In a healthy
    /// cluster, only the machine's load causes these gaps.
    pub pause: Duration,
}

/// The move of the addresses to another node.
#[derive(Clone, Debug)]
pub struct Takeover {
    /// The node that answers now.
    pub new_owner: String,
    /// The longest time without a reply for one of the addresses.
    pub silence: Duration,
    /// A description of the replies before and after that time.
    pub detail: String,
}

impl Served<'_> {
    /// Solicits the addresses 50 times per second until the result is dropped. A client with a cached neighbor entry
    /// sends no requests, so it would not reveal that no node answers.
    ///
    /// # Errors
    /// The bridge is unavailable.
    pub fn solicit(&self) -> Result<Solicitor> {
        let addresses = self.addresses.clone();
        let targets = move || addresses.iter().copied().collect();
        Solicitor::start_every(Duration::from_millis(20), network::BRIDGE, targets)
    }

    /// Returns the current time, after waiting for a claim of every address. A gap that starts later can then be
    /// measured from that time. The addresses must be solicited meanwhile.
    ///
    /// # Errors
    /// No node answers within [`DEFAULT_TIMEOUT`].
    pub fn mark(&self) -> Result<Timestamp> {
        let since = Timestamp::now();
        until("an answer for each address", DEFAULT_TIMEOUT, || self.last_claimant(since))?;
        Ok(since)
    }

    /// Returns, for each address, the nodes that claimed it since `since`, each with the time of its first claim.
    /// Consecutive claims of one node count once.
    ///
    /// # Errors
    /// A claim has a MAC that belongs to no node.
    pub fn claims(&self, since: Timestamp) -> Result<BTreeMap<IpAddr, Vec<(Timestamp, String)>>> {
        let first_claims = |mut frames: Vec<Claimed>| {
            frames.dedup_by(|next, last| next.node == last.node);
            frames.into_iter().map(|claimed| (claimed.at, claimed.node)).collect()
        };
        Ok(self.frames(since)?.into_iter().map(|(address, frames)| (address, first_claims(frames))).collect())
    }

    /// Returns only the node names of [`Served::claims`].
    ///
    /// # Errors
    /// As [`Served::claims`].
    pub fn claimants(&self, since: Timestamp) -> Result<Vec<Vec<String>>> {
        let names = |claims: Vec<(Timestamp, String)>| claims.into_iter().map(|(_, node)| node).collect();
        Ok(self.claims(since)?.into_values().map(names).collect())
    }

    /// Returns the node that made the latest claim of every address since `since`.
    ///
    /// # Errors
    /// An address has no claim, or the latest claimants differ, as they do during a move.
    pub fn last_claimant(&self, since: Timestamp) -> Result<String> {
        let claimants = self.claimants(since)?;
        let last = claimants.first().and_then(|nodes| nodes.last());
        let last = last.filter(|last| claimants.iter().all(|nodes| nodes.last() == Some(last)));
        last.cloned().with_context(|| format!("the addresses are claimed by {claimants:?}"))
    }

    /// Checks that `node` has claimed every address since `since`, and that no other node has.
    ///
    /// # Errors
    /// Another node has claimed an address, or an address has no claim.
    pub fn ensure_only_claimant(&self, node: &str, since: Timestamp) -> Result<()> {
        let claimants = self.claimants(since)?;
        ensure!(
            claimants.iter().all(|nodes| *nodes == [node]),
            "{node} had the addresses, and {claimants:?} claimed them"
        );
        Ok(())
    }

    /// Returns the gaps of each address since `since`. The addresses must be solicited meanwhile ([`Served::solicit`]).
    ///
    /// # Errors
    /// A claim has a MAC that belongs to no node.
    pub fn silences(&self, since: Timestamp) -> Result<Vec<Silences>> {
        let span = (since, Timestamp::now());
        Ok(self.frames(since)?.iter().map(|(address, frames)| Silences::within(span, *address, frames)).collect())
    }

    /// Waits until a node that is not in `gone` has replied for every address since `since`.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_takeover(&self, gone: &[&str], since: Timestamp) -> Result<Takeover> {
        until(&format!("a node other than {gone:?} to answer"), DEFAULT_TIMEOUT, || {
            let new_owner = self.last_claimant(since)?;
            ensure!(!gone.contains(&new_owner.as_str()), "{new_owner} does");
            let answers =
                |frames: &Vec<Claimed>| frames.iter().any(|claimed| claimed.node == new_owner && !claimed.gratuitous);
            ensure!(
                self.frames(since)?.values().all(answers),
                "{new_owner} has claimed the addresses and not answered for all"
            );
            let longest =
                self.silences(since)?.into_iter().max_by_key(|silence| silence.between_owners).context("no address")?;
            Ok(Takeover { new_owner, silence: longest.between_owners, detail: longest.detail })
        })
    }

    /// Waits until the client's neighbor table maps every address to the latest claimant. This proves that the
    /// gratuitous frames work, because a client with a cached entry sends no requests.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_client_updated(&self, since: Timestamp) -> Result<()> {
        let client = self.platform.lab.client();
        until("the client's neighbor table to name the owner", DEFAULT_TIMEOUT, || {
            let owner = self.last_claimant(since)?;
            for address in &self.addresses {
                let mac = client.neighbor(*address)?.and_then(|known| known.mac);
                let known = self.platform.node_of(&mac.with_context(|| format!("it has no MAC for {address}"))?)?;
                ensure!(known == owner, "it has {address} at {known}, and {owner} answers");
            }
            Ok(())
        })
    }

    /// Checks that a probe's only failures are connections that were open while the address moved. The new owner's
    /// conntrack does not know those connections. Any connection that ends before the move, or starts once the client
    /// has received the claim, must succeed.
    ///
    /// # Errors
    /// A connection failed at another time, or was refused or timed out.
    pub fn ensure_only_open_connections_failed(&self, reports: &Reports) -> Result<()> {
        let claims = self.claims(reports.started())?;
        for (address, report) in reports.iter() {
            let moves: Vec<_> = claims.get(&address).into_iter().flatten().map(|(at, _)| *at).collect();
            for attempt in report.attempts() {
                let Err(failure) = &attempt.outcome else { continue };
                let end = attempt.at.checked_add(attempt.latency).unwrap_or(attempt.at);
                let cut = moves.iter().any(|at| attempt.at <= *at + DELIVERY && *at <= end);
                ensure!(
                    cut && [Failure::Reset, Failure::Truncated].contains(failure),
                    "a connection to {address} of {} was {failure} after {:?}; the address moved at {moves:?}: {report}",
                    attempt.at,
                    attempt.latency
                );
            }
        }
        Ok(())
    }

    /// Returns all claims of each address since `since`.
    fn frames(&self, since: Timestamp) -> Result<BTreeMap<IpAddr, Vec<Claimed>>> {
        let mut frames: BTreeMap<_, Vec<_>> = self.addresses.iter().map(|address| (*address, Vec::new())).collect();
        let captures = self.platform.lab.observers().recorder().captures(since, Timestamp::now());
        for (at, claim) in captures.iter().filter_map(|capture| Some((capture.at, capture.parsed.claim()?))) {
            if let Some(of_address) = frames.get_mut(&claim.address) {
                let node = self.platform.node_of(&claim.mac.to_string())?;
                of_address.push(Claimed { at, node, gratuitous: claim.gratuitous });
            }
        }
        Ok(frames)
    }
}

impl Silences {
    fn within((from, to): (Timestamp, Timestamp), address: IpAddr, frames: &[Claimed]) -> Self {
        let answers: Vec<_> = frames.iter().filter(|claimed| !claimed.gratuitous).collect();
        let time = |from: Timestamp, to: Timestamp| to.duration_since(from).unsigned_abs();
        let silence = |pair: &[&Claimed]| time(pair[0].at, pair[1].at);
        let (moves, pauses): (Vec<_>, Vec<_>) = answers.windows(2).partition(|pair| pair[0].node != pair[1].node);
        // Without any reply, both of these cover the whole span.
        let before = time(from, answers.first().map_or(to, |first| first.at));
        let after = time(answers.last().map_or(from, |last| last.at), to);
        let pause = pauses.into_iter().map(silence).fold(before.max(after), Duration::max);
        let Some([last, next]) = moves.into_iter().max_by_key(|pair| silence(pair)) else {
            return Silences { between_owners: Duration::ZERO, detail: format!("{address} did not move"), pause };
        };
        let detail = format!("{address} from {} of {} to {} of {}", last.at, last.node, next.at, next.node);
        Silences { between_owners: silence(&[last, next]), detail, pause }
    }
}

#[cfg(test)]
mod tests;
