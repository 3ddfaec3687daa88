//! Compares the stored status with the wanted one, to find out who waits for the difference.
//!
//! One new Service changes something in the status of every node. Only the nodes with a fact of their own write at once,
//! so that the number of such writes does not depend on the size of the cluster.

use std::hash::{DefaultHasher, Hash, Hasher};

use crds::SpeakerStatus;
use crds::announcement::AnnouncementReason;
use crds::reachability::{ProbeResult, ReachableReason};
use crds::speaker::WithheldCount;
use speaker_core::bgp::routes::{LEADING_NODES, Reason};
use speaker_core::eligibility::Withheld;

use crate::bgp::advertiser::Report;
use crate::cluster::observe;
use crate::layer2::announcer::Decision;

// A Service's condition names some nodes "and others". Later reports must not change it, or each would cause a write.
const _: () = assert!(LEADING_NODES > crds::status::NAMED_NODES);

/// A kind of change that is waiting to be written. `pace` decides how long each one waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Urgency {
    /// This node leaves. That happens once, and its successors wait for it.
    Leave,
    /// The member record or a list of dead, lost or failed nodes has changed, or the probes accuse another node.
    Election,
    /// Another configuration is active. The stack is not Ready until every speaker reports it.
    Configuration,
    /// The [`OwnAddresses`] or the other probe results have changed, or a fact that other speakers read.
    Announcement,
    /// Only the addresses that answer probes have changed.
    Answers,
    /// Any other change, which many nodes may have to report at once.
    Routine,
}

/// A digest of the addresses that the operator first learns about from this node: those that it announces in
/// layer 2 or has probed for, and those for which it is a leading node in BGP.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct OwnAddresses(u64);

impl OwnAddresses {
    pub(super) fn new(decision: &Decision, report: Option<&Report>) -> Self {
        let mut hasher = DefaultHasher::new();
        for (address, entry) in decision.announcements.addresses.iter() {
            let reason = entry.outcome.withheld();
            if matches!(reason, None | Some(Withheld::NodeAddress | Withheld::AnotherSpeaker)) {
                (address, reason, decision.unasked.contains(address)).hash(&mut hasher);
            }
        }
        decision.foreign_hosts.hash(&mut hasher);
        let routed = report.into_iter().flat_map(Report::announced);
        routed.filter(|route| route.is_leading).for_each(|route| route.address.hash(&mut hasher));
        for route in report.into_iter().flat_map(|report| report.addresses.values()) {
            if let Err(Reason::Tentative(Some(probe))) = route.peers {
                (route.address, probe).hash(&mut hasher);
            }
        }
        Self(hasher.finish())
    }
}

/// The kinds of change from `stored` to `wanted`; none if they differ only in counts.
pub(super) fn of(stored: &SpeakerStatus, wanted: &SpeakerStatus, own_addresses_changed: bool) -> Vec<Urgency> {
    let (old, new) = (without_counts_and_answers(stored), without_counts_and_answers(wanted));
    let answers = (stored.probes != wanted.probes).then_some(Urgency::Answers);
    if old == new {
        return Vec::from_iter(answers);
    }
    let is_draining = |status: &SpeakerStatus| status.member.as_ref().is_some_and(|record| record.draining);
    let has_same_members = stored.dead_nodes == wanted.dead_nodes
        && stored.lost_nodes == wanted.lost_nodes
        && stored.failed_nodes == wanted.failed_nodes;
    let kinds = [
        (Urgency::Leave, is_draining(wanted) && !is_draining(stored)),
        (Urgency::Election, stored.member != wanted.member || !has_same_members || has_new_accusation(stored, wanted)),
        (Urgency::Configuration, stored.configuration != wanted.configuration),
        (
            Urgency::Announcement,
            own_addresses_changed || old.probes != new.probes || concerns_other_speakers(stored, wanted),
        ),
        (Urgency::Routine, true),
    ];
    kinds.into_iter().filter_map(|(urgency, applies)| applies.then_some(urgency)).chain(answers).collect()
}

/// With `fastFailover.paths`, the accused node's clients wait for this report.
fn has_new_accusation(stored: &SpeakerStatus, wanted: &SpeakerStatus) -> bool {
    let is_known = |node: &str| stored.probes.iter().any(|it| it.node == node && it.accuses_node());
    wanted.probes.iter().any(|it| it.accuses_node() && !is_known(&it.node))
}

/// Whether the statuses differ in a fact that other speakers act on ([`observe::speaker`]).
pub(crate) fn concerns_other_speakers(stored: &SpeakerStatus, wanted: &SpeakerStatus) -> bool {
    let established = |status: &SpeakerStatus| status.bgp.as_ref().map(observe::established).unwrap_or_default();
    let differs = |it| observe::has_warning(&stored.warnings, it) != observe::has_warning(&wanted.warnings, it);
    stored.member != wanted.member
        || stored.node_addresses != wanted.node_addresses
        || established(stored) != established(wanted)
        || differs(AnnouncementReason::AwaitingTurn)
        || observe::subnets_without_relay(&stored.warnings) != observe::subnets_without_relay(&wanted.warnings)
}

/// The status without the counts that change with other nodes' Services. A reason that describes this node, such as
/// `NodeExcluded`, stays, because only its entry in `withheldReasons` shows it.
fn without_counts_and_answers(status: &SpeakerStatus) -> SpeakerStatus {
    let describes_service = |reason: AnnouncementReason| {
        reason.is_cluster_wide()
            || matches!(reason, AnnouncementReason::NotOwner | AnnouncementReason::NoLocalEndpoints)
    };
    let mut status =
        SpeakerStatus { withheld_count: None, unannounced_count: None, report_only: false, ..status.clone() };
    status.probes.retain(|ProbeResult { reason, .. }| reason != ReachableReason::Answered.as_str());
    status.withheld_reasons.retain_mut(|WithheldCount { reason, count }| {
        *count = 0;
        !AnnouncementReason::parse(reason).is_some_and(describes_service)
    });
    status
}
