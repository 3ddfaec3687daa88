//! Maps the decisions of `speaker-core`, which does not know the API, to the table of public reasons.

use crds::announcement::AnnouncementReason;
use crds::speaker::UnservedService;
use speaker_core::Mac;
use speaker_core::bgp::routes::Reason;
use speaker_core::eligibility::Withheld;
use speaker_core::layer2::announcer::ConflictProbe;
use speaker_core::layer2::election::{Cause, Unserved};

pub(crate) const fn of_withheld(reason: Withheld) -> AnnouncementReason {
    match reason {
        Withheld::NotInAnyPool => AnnouncementReason::NotInAnyPool,
        Withheld::PoolSilenced => AnnouncementReason::PoolSilenced,
        Withheld::NoEndpoints => AnnouncementReason::NoEndpoints,
        Withheld::NoAdvertisement => AnnouncementReason::NoAdvertisement,
        Withheld::NoCommonNode => AnnouncementReason::NoCommonNode,
        Withheld::AllNodesExcluded => AnnouncementReason::AllNodesExcluded,
        Withheld::PodsOffSubnet => AnnouncementReason::PodsOffSubnet,
        Withheld::NodeAddress => AnnouncementReason::NodeAddress,
        Withheld::AddressOfOtherNode => AnnouncementReason::AddressOfOtherNode,
        Withheld::NodeUnknown => AnnouncementReason::NodeUnknown,
        Withheld::SpeakerNotAlive => AnnouncementReason::SpeakerNotAlive,
        Withheld::NodeNetworkUnavailable => AnnouncementReason::NodeNetworkUnavailable,
        Withheld::NodeNotSelected => AnnouncementReason::NodeNotSelected,
        Withheld::NodeExcluded => AnnouncementReason::NodeExcluded,
        Withheld::NoLocalEndpoints => AnnouncementReason::NoLocalEndpoints,
        Withheld::NoInterface => AnnouncementReason::NoInterface,
        Withheld::NoCarrier => AnnouncementReason::NoCarrier,
        Withheld::NodeNotForwarding => AnnouncementReason::NodeNotForwarding,
        Withheld::Draining => AnnouncementReason::Draining,
        Withheld::KubeProxyUnhealthy => AnnouncementReason::KubeProxyUnhealthy,
        Withheld::ApiServerNotReady => AnnouncementReason::ApiServerNotReady,
        Withheld::NotOwner => AnnouncementReason::NotOwner,
        Withheld::AddressInUse => AnnouncementReason::AddressInUse,
        Withheld::AnotherSpeaker => AnnouncementReason::AnotherSpeaker,
    }
}

pub(super) const fn of_route(reason: Reason) -> AnnouncementReason {
    match reason {
        Reason::Shared(reason) => of_withheld(reason),
        Reason::NoPeer => AnnouncementReason::NoPeer,
        Reason::Tentative(None) => AnnouncementReason::Tentative,
        Reason::Tentative(Some(ConflictProbe::Passed)) => AnnouncementReason::ProbePassed,
        Reason::Tentative(Some(ConflictProbe::AnsweredBy(_))) => AnnouncementReason::AddressInUse,
        Reason::NoSession => AnnouncementReason::NoSession,
        Reason::FamilyNotSent => AnnouncementReason::FamilyNotSent,
    }
}

/// The message for an address that a foreign host has answered for. The operator reads the MAC address at its start.
pub(super) fn with_host(host: Mac, message: &str) -> String {
    format!("{host}: {message}")
}

/// Operators read every entry as "not announced", so unready pods give none.
pub(super) fn of_unserved(unserved: &Unserved) -> Option<UnservedService> {
    let (reason, nodes) = match &unserved.cause {
        Cause::NoReadyEndpoints => return None,
        Cause::NoEndpoints => (AnnouncementReason::NoEndpoints, &[][..]),
        Cause::NoLocalEndpoints => (AnnouncementReason::NoLocalEndpoints, &[][..]),
        Cause::NoCommonNode => (AnnouncementReason::NoCommonNode, &[][..]),
        Cause::EndpointsDown(nodes) => (AnnouncementReason::EndpointsDown, nodes.as_slice()),
    };
    let nodes = nodes.iter().map(ToString::to_string).collect();
    Some(UnservedService::new(unserved.service.to_string(), unserved.address, reason, nodes))
}
