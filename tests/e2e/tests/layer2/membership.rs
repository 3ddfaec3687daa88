//! Membership without the API server: a failed owner is replaced, and a false suspicion does not produce two owners.
//!
//! The tests identify the owner from captured frames and from the client's neighbor table, while a host requests an
//! IPv4 and an IPv6 address 50 times a second. The checker verifies that two nodes never answer for more than a second,
//! including after a fault ends.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::faults::firewall::{Direction, Firewall};
use e2e::faults::{Fault, GOSSIP_PORT};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::served::Served;
use e2e::platform::{DEFAULT_TIMEOUT, Platform};
use e2e::wait::until;
use jiff::Timestamp;

use crate::layer2::preflight;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::exactly_one_node_answers_during_speaker_and_link_faults", speaker_and_link_faults),
    ("long::exactly_one_node_answers_during_faults_without_a_profile", |lab| {
        crate::installed_unprotected(lab).and_then(|_| speaker_and_link_faults(lab))
    }),
    ("long::owner_defends_its_addresses_against_a_node_that_receives_nothing", inbound_traffic_blocked),
    ("long::blocked_gossip_port_leaves_one_owner_and_is_reported_as_is_a_bound_address", blocked_gossip_port),
];

/// Twenty times the failover time, but too short for the node controller's grace period or the client's neighbor cache
/// to explain a recovery.
pub(crate) const SOON: Duration = Duration::from_secs(8);
/// How long a flapping node is down, and how long it is up.
const FLAP: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(2));
/// Flaps per round.
const FLAPS: u32 = 4;
/// How long the test observes the final state. Shorter than the hold-down.
const OBSERVATION: Duration = Duration::from_secs(5);
/// After a partition heals, two nodes may answer for one second. Adds 50% for a busy machine.
const CONVERGENCE: Duration = Duration::from_millis(1_500);

/// A fault that affects speakers while their nodes keep running.
type Scenario = fn(&Platform<'_>, &Served<'_>) -> Result<()>;

/// The order matters: a node that lost its addresses in one scenario holds down in the next, and so ranks last.
const SCENARIOS: &[(&str, Scenario)] = &[
    ("flapping node", flapping_node),
    ("stalled speakers", stalled_speakers),
    ("unplugged cable", unplugged_cable),
    ("outbound gossip blocked", outbound_gossip_blocked),
];

fn speaker_and_link_faults(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let served = Served::dual_stack(&platform)?;
    let _solicitor = served.solicit()?;
    for (what, scenario) in SCENARIOS {
        let began = Instant::now();
        scenario(&platform, &served).context(*what)?;
        lab.log(format_args!("{what}: {:.1} s", began.elapsed().as_secs_f64()));
    }
    served.ensure_addresses_unchanged()
}

/// The node would win the election after each return, but holds down. The endpoints are on other nodes, so the client's
/// outage is only the failover time.
fn flapping_node(platform: &Platform<'_>, served: &Served<'_>) -> Result<()> {
    let (probe, owner, since) = (served.probe()?, served.wait_owner()?, served.mark()?);
    let partition = Fault::Partitioned.inject(platform, &owner)?;
    let successor = wait_takeover(platform, served, &[&owner], since)?;
    sleep(FLAP.0);
    partition.end_at_once();
    let stays = |there: Duration| {
        sleep(CONVERGENCE);
        let since = Timestamp::now();
        sleep(there - CONVERGENCE);
        served.ensure_only_claimant(&successor, since)
    };
    for _ in 1..FLAPS {
        stays(FLAP.1)?;
        let partition = Fault::Partitioned.inject(platform, &owner)?;
        sleep(FLAP.0);
        partition.end_at_once();
    }
    stays(OBSERVATION)?;
    let report = probe.stop()?;
    platform.lab.log(format_args!("{owner} flapped: {report}"));
    ensure!(report.longest_outage() < SOON, "an outage of {:?}: {report}", report.longest_outage());
    Ok(())
}

/// The owner stalls, then its successor stalls too. The successor resumes first.
fn stalled_speakers(platform: &Platform<'_>, served: &Served<'_>) -> Result<()> {
    let (owner, since) = (served.wait_owner()?, served.mark()?);
    let (first, began) = (Fault::SpeakerFrozen.inject(platform, &owner)?, Instant::now());
    let successor = wait_takeover(platform, served, &[&owner], since)?;
    let since = served.mark()?;
    let (second, second_began) = (Fault::SpeakerFrozen.inject(platform, &successor)?, Instant::now());
    wait_takeover(platform, served, &[&owner, &successor], since)?;
    sleep(Duration::from_secs(3).saturating_sub(second_began.elapsed()));
    second.end_at_once();
    sleep(Duration::from_secs(10).saturating_sub(began.elapsed()));
    let resumed = Timestamp::now();
    drop(first);
    sleep(CONVERGENCE);
    // The successor may claim again: the isolated third speaker never declared it dead, so it does not hold down.
    let claims = served.claims(resumed)?;
    ensure!(claims.values().flatten().all(|(_, node)| *node != owner), "{owner} resumed and claimed: {claims:?}");
    served.owner().map(drop)
}

/// The link returns before the node detects its isolation or learns of the failover. If all nodes are holding down, it
/// may regain the addresses, but it must not claim them and then lose them again.
fn unplugged_cable(platform: &Platform<'_>, served: &Served<'_>) -> Result<()> {
    let (owner, since) = (served.wait_owner()?, served.mark()?);
    let unplugged = Fault::Unplugged.inject(platform, &owner)?;
    wait_takeover(platform, served, &[&owner], since)?;
    let back = Timestamp::now();
    unplugged.end_at_once();
    sleep(CONVERGENCE);
    let (stays, claimants) = (served.wait_owner()?, served.claimants(back)?);
    ensure!(stays == owner || !claimants.concat().contains(&owner), "{owner} came back, and {claimants:?} claimed");
    Ok(())
}

/// The speaker still receives gossip, including its own death notice.
fn outbound_gossip_blocked(platform: &Platform<'_>, served: &Served<'_>) -> Result<()> {
    let (owner, since) = (served.wait_owner()?, served.mark()?);
    let _blocked = Fault::GossipDropped.inject(platform, &owner)?;
    wait_takeover(platform, served, &[&owner], since)?;
    wait_metric(platform, &owner, "lbstack_speaker_withheld{reason=\"SpeakerNotAlive\"}", 0.0)
}

/// The node's probes get no reply, so it announces every address, like a partitioned node that has not yet received its
/// death notice. Once it is declared dead, the owner must defend at once. An owner that had withdrawn would probe for
/// 380 ms first.
///
/// This test cannot follow the [`SCENARIOS`] directly, because the end of one of their hold-downs changes the owner.
fn inbound_traffic_blocked(lab: &Lab) -> Result<()> {
    let platform = &crate::installed(lab)?;
    let served = Served::dual_stack_on_every_node(platform)?;
    let _solicitor = served.solicit()?;
    sleep(CONVERGENCE);
    let (owner, since) = (served.wait_owner()?, served.mark()?);
    let nodes = lab.all_nodes();
    let other = nodes.iter().map(|node| node.name()).find(|node| *node != owner).context("a second node")?;
    let blocked = Fault::InboundDropped.inject(platform, other)?;
    sleep(OBSERVATION);
    wait_metric(platform, &owner, "lbstack_layer2_dropped_total{reason=\"Outvoted\"}", 0.0)?;
    for (address, claims) in served.claims(since)? {
        let defenses = claims.iter().zip(claims.iter().skip(1)).filter(|((_, node), _)| node == other);
        let waits: Vec<_> = defenses.map(|((claimed, _), (defended, _))| defended.duration_since(*claimed)).collect();
        lab.log(format_args!("{other} claimed {address}, and the owner defended it after {waits:?}"));
        ensure!(waits.iter().any(|wait| wait.as_millis() < 100), "{address}: {claims:?}");
    }
    ensure!(served.last_claimant(since)? != other, "the last claim came from {other}");
    drop(blocked);
    sleep(CONVERGENCE);
    served.wait_owner()?;
    served.ensure_addresses_unchanged()
}

/// Blocks the port under running speakers, then restarts them all: a member that was never reached must not count as
/// dead. The stack reports unreachable speakers after 30 s, so the preflight check runs during that wait.
fn blocked_gossip_port(lab: &Lab) -> Result<()> {
    const ISOLATED: &str = "lbstack_membership_events_total{event=\"Isolated\"}";
    let platform = crate::installed(lab)?;
    let served = Served::dual_stack_on_every_node(&platform)?;
    let nodes = lab.all_nodes();
    let isolated = |node: &str| Ok(platform.speaker_metric(node, ISOLATED)?.unwrap_or_default());
    let before = nodes.iter().map(|node| isolated(node.name())).collect::<Result<Vec<_>>>()?;
    let _solicitor = served.solicit()?;
    let (owner, since) = (served.wait_owner()?, served.mark()?);
    let block = |netns| Firewall::drop_datagrams(&netns, Direction::In, GOSSIP_PORT);
    let firewalls = nodes.iter().map(|node| block(node.netns()?)).collect::<Result<Vec<_>>>()?;
    for (node, before) in nodes.iter().zip(before) {
        wait_metric(&platform, node.name(), ISOLATED, before)?;
    }
    // Any takeover would have happened by now.
    served.ensure_only_claimant(&owner, since).context("when the port was blocked")?;

    let speakers = nodes.iter().map(|node| platform.speaker_pod(node.name())).collect::<Result<Vec<_>>>()?;
    platform.delete_speakers(&speakers)?;
    let owner = served.wait_owner_after_replacing(&owner)?;
    let since = served.mark()?;
    preflight::bound_address_is_reported(&platform, (served.address(), &owner))?;
    let message = platform.wait_condition(("MembershipPartial", "True", "SpeakersUnheard"), DEFAULT_TIMEOUT)?;
    ensure!(message.contains(&GOSSIP_PORT.to_string()), "{message}");
    drop(firewalls);
    until("the stack to clear MembershipPartial", DEFAULT_TIMEOUT, || {
        let partial = platform.condition("MembershipPartial")?;
        ensure!(partial.0.is_empty(), "{partial:?}");
        Ok(())
    })?;
    served.ensure_only_claimant(&owner, since).context("since all speakers have started with the port blocked")?;
    served.ensure_addresses_unchanged()
}

/// Waits until a node outside `gone` answers and the client's neighbor table follows. Logs the outage and returns the
/// new owner.
pub(crate) fn wait_takeover(
    platform: &Platform<'_>,
    served: &Served<'_>,
    gone: &[&str],
    since: Timestamp,
) -> Result<String> {
    let succession = served.wait_takeover(gone, since)?;
    let (successor, silence, details) = (succession.new_owner, succession.silence, succession.detail);
    platform
        .lab
        .log(format_args!("{successor} took over from {gone:?}: no reply for {} ms, {details}", silence.as_millis()));
    ensure!(silence < SOON, "no reply for {silence:?}, {details}");
    served.wait_client_updated(since)?;
    Ok(successor)
}

/// Waits until a metric of the node's speaker exceeds `above`.
pub(crate) fn wait_metric(platform: &Platform<'_>, node: &str, series: &str, above: f64) -> Result<()> {
    until(&format!("{node} to count {series}"), DEFAULT_TIMEOUT, || {
        let value = platform.speaker_metric(node, series)?;
        ensure!(value > Some(above), "it is {value:?}");
        Ok(())
    })
}
