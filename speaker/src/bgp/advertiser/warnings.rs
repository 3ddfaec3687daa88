//! Finds what stops or weakens traffic although BGP sessions are established.

use std::net::IpAddr;
use std::sync::Arc;

use crds::announcement::AnnouncementReason;
use crds::speaker::{AddressFamily, BFDState, SessionState, SessionStatus, Warning};
use speaker_core::bgp::routes::Decision;
use speaker_core::eligibility::without_layer2;
use speaker_core::view::{Configuration, Service};

use crate::bgp::report::SessionReport;
use crate::host::links::Link;

/// Asks the operator for a turn. This is a warning and no field, so that it also fits the CRD of an earlier release.
pub(super) fn awaiting_turn(session: &SessionReport) -> Option<Warning> {
    let reason = AnnouncementReason::AwaitingTurn;
    session.awaits_turn.then(|| Warning::new(reason, reason.meaning()).for_peer(&session.status.peer))
}

/// The error of an established session, which therefore does less than its peer asks for. `wanted` are the decisions
/// before any session is considered.
pub(super) fn of_session(session: &SessionStatus, wanted: &[Decision]) -> Option<Warning> {
    let error = session.last_error.as_ref().filter(|_| session.state == SessionState::Established)?;
    let mut routes = wanted.iter().filter(|it| it.peers.as_ref().is_ok_and(|peers| peers.contains(&session.peer)));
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

/// The routed addresses in a subnet of this node that layer 2 does not announce. Hosts of that subnet ask for them by
/// ARP or NDP instead of using the router. `routed` is ascending.
pub(super) fn on_link_without_layer2(
    routed: &[IpAddr],
    configuration: &Configuration,
    services: &[Arc<Service>],
    links: &[Link],
) -> Option<Warning> {
    let usable =
        links.iter().filter(|link| link.can_answer && configuration.settings.interface_filter.admits(&link.name));
    let subnets: Vec<_> = usable.flat_map(|link| &link.subnets).collect();
    let is_on_link = |address: IpAddr| subnets.iter().any(|subnet| subnet.contains(&address));
    let found = without_layer2(configuration, services, |it| is_on_link(it) && routed.binary_search(&it).is_ok());
    let reason = AnnouncementReason::OnLinkWithoutLayer2;
    (!found.is_empty()).then(|| Warning::new(reason, reason.meaning()).for_addresses(&found))
}
