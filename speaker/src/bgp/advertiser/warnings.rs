//! Finds what stops or weakens traffic although BGP sessions are established.

use crds::announcement::AnnouncementReason;
use crds::speaker::{AddressFamily, BFDState, SessionState, SessionStatus, Warning};
use ipnet::IpNet;
use speaker_core::bgp::routes::Decisions;
use speaker_core::view::Configuration;

use crate::bgp::report::SessionReport;
use crate::host::links::Link;

/// Asks the operator for a turn. This is a warning and no field, so that it also fits the CRD of an earlier release.
pub(super) fn awaiting_turn(session: &SessionReport) -> Option<Warning> {
    let reason = AnnouncementReason::AwaitingTurn;
    session.awaits_turn.then(|| Warning::new(reason, reason.meaning()).for_peer(&session.status.peer))
}

/// The error of an established session, which therefore does less than its peer asks for. `wanted` are the decisions
/// before any session is considered.
pub(super) fn of_session(session: &SessionStatus, wanted: &Decisions) -> Option<Warning> {
    let error = session.last_error.as_ref().filter(|_| session.state == SessionState::Established)?;
    let mut routes = wanted.values().filter(|it| it.peers.as_ref().is_ok_and(|peers| peers.contains(&session.peer)));
    let reason = if routes.any(|route| !session.families.contains(&AddressFamily::of(route.address))) {
        AnnouncementReason::FamilyNotSent
    } else if session.bfd.is_some_and(|state| state != BFDState::Up) {
        AnnouncementReason::BfdDown
    } else {
        AnnouncementReason::SessionLimited
    };
    let consequence =
        (reason == AnnouncementReason::BfdDown).then(|| format!("{error}; until then, failover takes the hold time"));
    Some(Warning::new(reason, consequence.unwrap_or_else(|| error.clone())).for_peer(&session.peer))
}

/// The subnets in which this node could answer on layer 2.
pub(super) fn subnets(configuration: &Configuration, links: &[Link]) -> Vec<IpNet> {
    let usable = links.iter().filter(|it| it.can_answer && configuration.settings.interface_filter.admits(&it.name));
    usable.flat_map(|link| &link.subnets).copied().collect()
}

/// The routed addresses in a subnet of this node that layer 2 does not announce. Hosts of that subnet ask for them by
/// ARP or NDP instead of using the router.
pub(super) fn on_link_without_layer2(addresses: &Decisions, subnets: &[IpNet]) -> Option<Warning> {
    let only_routed = addresses.values().filter(|it| it.peers.is_ok() && !it.has_layer2).map(|it| it.address);
    let found = Vec::from_iter(only_routed.filter(|address| subnets.iter().any(|subnet| subnet.contains(address))));
    let reason = AnnouncementReason::OnLinkWithoutLayer2;
    (!found.is_empty()).then(|| Warning::new(reason, reason.meaning()).for_addresses(&found))
}
