//! The warnings about this host and about layer 2. The BGP report has its own.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crds::announcement::AnnouncementReason;
use crds::condition::PreflightReason;
use crds::speaker::{SpeakerStatus, Warning};
use crds::status::LIST_CAP;
use speaker_core::fitness::Cause;
use speaker_core::layer2::election::Outcome;

use crate::cluster::observe;
use crate::host::preflight::Finding;
use crate::layer2::announcer::Decision;

/// Until the preflight checks have run, their warnings are kept from `present`, the status in the API server.
pub(super) fn of_layer2(decision: &Decision, present: &SpeakerStatus) -> Vec<Warning> {
    let mut warnings: Vec<_> = match &decision.findings {
        Some(findings) => findings.iter().filter_map(of_finding).collect(),
        None => kept(present, &Vec::from_iter(PreflightReason::ALL.iter().copied().filter_map(of_preflight))).collect(),
    };
    warnings.extend(off_subnet(decision).chain(of_carrier(decision)).chain(of_standby(decision)));
    warnings.extend(unlisted_conflicts(decision));
    warnings.extend_from_slice(&decision.api_server_warnings);
    let (own, note) = (&decision.announcements.own, AnnouncementReason::NodeAddress);
    warnings.extend((!own.is_empty()).then(|| Warning::new(note, note.meaning()).for_addresses(&own.to_vec())));
    warnings
}

/// An unfit node announces only the addresses that no other node can take. Until it recovers, it is no substitute for
/// another node. That is intended if it drains: kube-proxy also fails its check before a deletion.
pub(super) fn of_fitness(unfit: Option<Cause>, status: &SpeakerStatus) -> Option<Warning> {
    let member = status.member.as_ref()?;
    let published = observe::record(member, None).broken_by();
    let fault = unfit.filter(|cause| *cause != Cause::Draining).or(published)?;
    let announces =
        status.announcing_count > Some(0) || status.bgp.as_ref().is_some_and(|bgp| bgp.announcing_count > 0);
    let message = match (announces, member.draining) {
        (true, _) => format!("the node announces addresses although {fault}"),
        (false, false) => format!("the node cannot take over addresses, because {fault}"),
        (false, true) => return None,
    };
    Some(Warning::new(super::reasons::of_withheld(fault.reason()), message))
}

/// The claims to addresses that the list `announcing` has no room for, and so no `claimedBy` names.
fn unlisted_conflicts(decision: &Decision) -> Option<Warning> {
    let unlisted = decision.announcements.announced().skip(LIST_CAP);
    let claimed = Vec::from_iter(unlisted.filter(|address| decision.foreign_hosts.contains_key(address)));
    let reason = AnnouncementReason::AddressConflict;
    (!claimed.is_empty()).then(|| Warning::new(reason, reason.meaning()).for_addresses(&claimed))
}

fn of_carrier(decision: &Decision) -> impl Iterator<Item = Warning> {
    decision.without_carrier.iter().map(|interface| {
        let message = format!("the node cannot take over addresses on {interface}, which has no carrier");
        Warning::new(AnnouncementReason::NoCarrier, message)
    })
}

/// This node has lost its interface for an address that is still announced, by another node or on another subnet.
fn of_standby(decision: &Decision) -> Option<Warning> {
    let addresses = &decision.announcements.addresses;
    let lost =
        decision.lost_interface_for.filter(|address| addresses.get(address).is_some_and(|it| it.owner.is_some()));
    lost.map(|address| {
        Warning::new(
            AnnouncementReason::NoInterface,
            format!(
                "the node can no longer serve the clients of {address}, because its interface for that address is gone"
            ),
        )
        .with_fix("restore the interface, or leave the node out of the advertisement's nodeSelectors")
    })
}

/// The stored warnings with these reasons.
pub(super) fn kept(present: &SpeakerStatus, reasons: &[AnnouncementReason]) -> impl Iterator<Item = Warning> {
    present.warnings.iter().filter(|warning| reasons.iter().any(|reason| reason.as_str() == warning.reason)).cloned()
}

fn of_finding(finding: &Finding) -> Option<Warning> {
    let mut warning = Warning::new(of_preflight(finding.reason)?, &finding.problem);
    if let Some(fix) = &finding.fix {
        warning = warning.with_fix(fix);
    }
    Some(if finding.addresses.is_empty() { warning } else { warning.for_addresses(&finding.addresses) })
}

const fn of_preflight(reason: PreflightReason) -> Option<AnnouncementReason> {
    match reason {
        // The speaker exits, which the stack's `SpeakersReady` reports.
        PreflightReason::MissingCapability => None,
        PreflightReason::KernelAnswers => Some(AnnouncementReason::KernelAnswers),
        PreflightReason::AnotherResponder => Some(AnnouncementReason::AnotherResponder),
        PreflightReason::ReversePathFilter => Some(AnnouncementReason::ReversePathFilter),
        PreflightReason::NoReturnRoute => Some(AnnouncementReason::NoReturnRoute),
    }
}

fn off_subnet(decision: &Decision) -> impl Iterator<Item = Warning> {
    let mut by_interfaces: BTreeMap<_, Vec<IpAddr>> = BTreeMap::new();
    for (address, entry) in decision.announcements.addresses.iter() {
        if let Outcome::Announce { interfaces, off_subnet: true } = &entry.outcome {
            by_interfaces.entry(interfaces).or_default().push(*address);
        }
    }
    by_interfaces.into_iter().map(|(interfaces, addresses)| {
        let names: Vec<_> = interfaces.iter().map(|name| name.as_str()).collect();
        let message = format!("the address is answered on {}, which is not in its subnet", names.join(", "));
        Warning::new(AnnouncementReason::OffSubnet, message).for_addresses(&addresses)
    })
}
