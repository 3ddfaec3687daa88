//! The state of BGP on this node, for the status, the metrics and `/announcements`.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use crds::announcement::AnnouncementReason;
use crds::speaker::{AddressFamily, SessionState, SessionStatus, Warning};
use ipnet::IpNet;
use speaker_core::bgp::routes::{Decision, Decisions, Reason};
use speaker_core::eligibility::explain_node_address;
use speaker_core::view::NodeAddresses;
use tokio::sync::watch;

use super::passwords::MissingPassword;
use super::warnings;
use crate::bgp::report::SessionReport;

/// The latest report; `None` while the sessions' state is unknown.
pub(crate) type Reports = watch::Receiver<Option<Arc<Report>>>;

/// The sessions and the addresses that they carry.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Report {
    /// The number of the configuration that the sessions and the addresses were computed from.
    pub(crate) configuration: u64,
    /// One for each peer that selects this node, sorted by peer.
    pub(crate) sessions: Vec<SessionStatus>,
    /// Every address of BGP. An address has `Ok` peers only if one of their sessions sends its family.
    pub(crate) addresses: Decisions,
    /// Detailed messages for some withheld addresses.
    pub(crate) explanations: BTreeMap<IpAddr, String>,
    pub(crate) warnings: Vec<Warning>,
}

/// Everything that a report depends on.
#[derive(Clone, Default, PartialEq)]
pub(super) struct Facts {
    pub(super) configuration: u64,
    pub(super) addresses: Decisions,
    pub(super) node_addresses: NodeAddresses,
    /// See [`warnings::subnets`].
    pub(super) subnets: Vec<IpNet>,
    pub(super) sessions: Vec<SessionReport>,
    /// The problems with passwords, by peer. The driver does not know all of these peers.
    pub(super) problems: BTreeMap<String, MissingPassword>,
}

impl Report {
    /// The reasons that [`Report::warnings`] can have.
    pub(crate) const WARNINGS: [AnnouncementReason; 5] = [
        AnnouncementReason::AwaitingTurn,
        AnnouncementReason::FamilyNotSent,
        AnnouncementReason::BfdDown,
        AnnouncementReason::SessionLimited,
        AnnouncementReason::OnLinkWithoutLayer2,
    ];

    pub(super) fn new(facts: Facts) -> Self {
        let Facts { configuration, mut addresses, node_addresses, subnets, sessions: reports, problems } = facts;
        let mut warnings = Vec::from_iter(reports.iter().filter_map(warnings::awaiting_turn));
        let mut sessions = Vec::from_iter(reports.into_iter().map(|report| report.status));
        for (peer, problem) in problems {
            let index = sessions.binary_search_by(|session| session.peer.cmp(&peer)).unwrap_or_else(|index| {
                sessions.insert(index, SessionStatus { peer, ..SessionStatus::default() });
                index
            });
            sessions[index].last_error = Some(problem.message);
            sessions[index].lacks_password = !problem.keeps_session;
        }
        warnings.extend(sessions.iter().filter_map(|session| warnings::of_session(session, &addresses)));
        for (address, decision) in addresses.clone().iter() {
            if let Some(reason) = why_not_sent(decision, &sessions) {
                addresses.insert(*address, Decision { peers: Err(reason), ..decision.clone() });
            }
        }
        warnings.extend(warnings::on_link_without_layer2(&addresses, &subnets));
        let taken = node_addresses.iter().filter(|(address, _)| addresses.contains_key(address));
        let explanations = taken.map(|(address, found)| (*address, explain_node_address(found))).collect();
        Self { configuration, sessions, addresses, explanations, warnings }
    }

    /// The addresses that a router was sent a route to.
    pub(crate) fn announced(&self) -> impl Iterator<Item = &Decision> {
        self.addresses.values().filter(|decision| decision.peers.is_ok())
    }

    pub(crate) fn established(&self) -> usize {
        self.sessions.iter().filter(|session| session.state == SessionState::Established).count()
    }
}

/// Why no session sends a route that some peers should have. Each address is evaluated for its own family.
fn why_not_sent(decision: &Decision, sessions: &[SessionStatus]) -> Option<Reason> {
    let (peers, family) = (decision.peers.as_ref().ok()?, AddressFamily::of(decision.address));
    let established = || sessions.iter().filter(|it| it.state == SessionState::Established && peers.contains(&it.peer));
    let capable = || established().filter(|session| session.families.contains(&family));
    if established().next().is_some() && capable().next().is_none() {
        return Some(Reason::FamilyNotSent);
    }
    capable().all(|session| session.prefixes_sent == 0).then_some(Reason::NoSession)
}

#[cfg(test)]
mod tests;
