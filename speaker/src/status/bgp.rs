//! The BGP part of the Speaker's status.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crds::announcement::AnnouncementReason;
use crds::speaker::{BGPStatus, Protocol, SpeakerStatus};
use speaker_core::bgp::routes::Reason;
use speaker_core::layer2::announcer::ConflictProbe;

use super::groups::Groups;
use super::{is_listed, reasons, warnings};
use crate::bgp::advertiser::Report;
use crate::cluster::rank::Rank;

/// Adds sessions and BGP addresses to a status. Without a report it keeps what the API server has (`present`), so that
/// a rollout does not show sessions as down. The status gets the lower configuration number of its two parts.
pub(super) fn add(status: &mut SpeakerStatus, report: Option<&Report>, rank: Rank, present: &SpeakerStatus) {
    let Some(report) = report else {
        (status.sessions, status.bgp) = (present.sessions.clone(), present.bgp.clone());
        let groups = present.address_groups.iter().filter(|group| group.protocol == Protocol::Bgp);
        status.address_groups.extend(groups.cloned());
        if present.bgp.is_some() {
            status.configuration = status.configuration.min(present.configuration);
        }
        status.warnings.extend(warnings::kept(present, &Report::WARNINGS));
        return;
    };
    status.configuration = status.configuration.min(Some(report.configuration));
    if !report.sessions.is_empty() {
        let announcing_count = i64::try_from(report.announced().count()).unwrap_or(i64::MAX);
        status.sessions = Some(format!("{}/{}", report.established(), report.sessions.len()));
        status.bgp = Some(BGPStatus { announcing_count, sessions: report.sessions.clone() });
    }
    status.warnings.extend(report.warnings.iter().cloned());
    let conflicts = conflicts(report);
    let mut groups = Groups::default();
    for decision in report.addresses.values() {
        match decision.peers {
            Ok(_) => groups.announced(decision.address),
            // The other node reports the address. With `Local` Services, this is the case for most addresses.
            Err(reason) if decision.has_other_node && !matches!(reason, Reason::NoSession | Reason::FamilyNotSent) => {}
            Err(reason) if !is_listed(reasons::of_route(reason), rank) => {}
            Err(reason) => {
                let reason = reasons::of_route(reason);
                let message = conflicts.get(&decision.address).or(report.explanations.get(&decision.address));
                let message = message.map_or(reason.message(), String::as_str);
                groups.withheld(decision.address, reason.as_str(), message);
            }
        }
    }
    status.address_groups.extend(groups.finish(Protocol::Bgp));
}

/// The message for each address that a foreign host has answered this node's probe for.
fn conflicts(report: &Report) -> BTreeMap<IpAddr, String> {
    let mut messages = BTreeMap::new();
    for decision in report.addresses.values() {
        if let Err(Reason::Tentative(Some(ConflictProbe::AnsweredBy(host)))) = decision.peers {
            messages.insert(decision.address, reasons::with_host(host, AnnouncementReason::AddressInUse.message()));
        }
    }
    messages
}

#[cfg(test)]
mod tests {
    use crds::speaker::{SessionState, SessionStatus, Warning};
    use serde_json::json;
    use speaker_core::bgp::routes::Decision;
    use speaker_core::eligibility::Withheld;

    use super::*;

    #[test]
    fn status_has_the_lowest_configuration_of_its_parts() {
        let present = SpeakerStatus { configuration: Some(5), bgp: Some(BGPStatus::default()), ..Default::default() };
        for (of_bgp, expected) in [(Some(6), 6), (Some(8), 7), (None, 5)] {
            let mut status = SpeakerStatus { configuration: Some(7), ..SpeakerStatus::default() };
            let report = of_bgp.map(|configuration| Report { configuration, ..Report::default() });
            add(&mut status, report.as_ref(), Rank::default(), &present);
            assert_eq!(status.configuration, Some(expected));
        }
    }

    #[test]
    fn sessions_and_bgp_addresses_are_published_and_kept_while_unknown() {
        let session = |peer: &str, state| SessionStatus { peer: peer.to_owned(), state, ..SessionStatus::default() };
        let decision = |last: u8, reason: Option<Withheld>, has_other_node| Decision {
            address: [192, 0, 2, last].into(),
            services: [].into(),
            peers: reason.map_or(Ok(["left".to_owned()].into()), |reason| Err(Reason::Shared(reason))),
            has_other_node,
            is_leading: true,
            has_layer2: false,
        };
        let report = Report {
            sessions: vec![session("left", SessionState::Established), session("right", SessionState::Idle)],
            addresses: [
                decision(1, None, true),
                decision(2, None, true),
                decision(3, Some(Withheld::NoLocalEndpoints), true),
                decision(4, Some(Withheld::NoEndpoints), false),
            ]
            .map(|it| (it.address, it))
            .into(),
            warnings: vec![Warning::new(AnnouncementReason::BfdDown, "no packet arrived").for_peer("left")],
            ..Report::default()
        };
        let mut status = SpeakerStatus::default();
        add(&mut status, Some(&report), Rank::default(), &SpeakerStatus::default());
        assert_eq!(status.sessions.as_deref(), Some("1/2"));
        assert_eq!(status.bgp, Some(BGPStatus { announcing_count: 2, sessions: report.sessions.clone() }));
        let groups: Vec<_> =
            status.address_groups.iter().map(|it| json!([it.protocol, it.reason, it.addresses])).collect();
        assert_eq!(groups, [json!(["bgp", null, "192.0.2.1-192.0.2.2"]), json!(["bgp", "NoEndpoints", "192.0.2.4"])]);
        assert_eq!(status.warnings, report.warnings);
        let mut after_a_start = SpeakerStatus::default();
        add(&mut after_a_start, None, Rank::default(), &status);
        assert_eq!(after_a_start, status);
        let mut of_fourth_node = SpeakerStatus::default();
        add(&mut of_fourth_node, Some(&report), Rank { before: 3, after: 0 }, &SpeakerStatus::default());
        assert_eq!(of_fourth_node.address_groups, status.address_groups[..1]);
    }
}
