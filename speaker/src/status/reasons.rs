//! Maps the decisions of `speaker-core`, which does not know the API, to the table of public reasons.

use crds::announcement::AnnouncementReason;
use speaker_core::bgp::routes::Reason;
use speaker_core::eligibility::Withheld;

pub(crate) const fn of_withheld(reason: Withheld) -> AnnouncementReason {
    match reason {
        Withheld::NotInAnyPool => AnnouncementReason::NotInAnyPool,
        Withheld::PoolSilenced => AnnouncementReason::PoolSilenced,
        Withheld::NoEndpoints => AnnouncementReason::NoEndpoints,
        Withheld::NoAdvertisement => AnnouncementReason::NoAdvertisement,
        Withheld::NoCommonNode => AnnouncementReason::NoCommonNode,
        Withheld::AllNodesExcluded => AnnouncementReason::AllNodesExcluded,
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
        Reason::NoSession => AnnouncementReason::NoSession,
        Reason::FamilyNotSent => AnnouncementReason::FamilyNotSent,
    }
}
