//! Passes the speaker's routes on to the sessions, with each peer's password and turn, and reports their state.

use std::sync::Arc;

use crds::configuration::Turns;
use crds::speaker::SessionState;
use crds::stack::Rollout;
use runtime::health::Part;
use speaker_core::bgp::{Peer, Stage};
use speaker_core::incremental::Memo;
use speaker_core::speaker::PeerRoutes;
use speaker_core::view::NodeName;
use tokio::sync::watch;

use super::report::SessionReport;
use crate::cluster::snapshot::{Accepted, Snapshot};
use crate::host::links::Link;

mod passwords;
mod report;
mod shutdown;
mod warnings;

use passwords::Admitted;
pub(crate) use passwords::PasswordGate;
pub(crate) use report::{Report, Reports};
pub(crate) use shutdown::Shutdown;

/// The channels that the advertiser writes.
pub(crate) struct Outputs {
    /// The driver's desired state.
    pub(crate) desired: watch::Sender<Option<Arc<[Peer]>>>,
    pub(crate) reports: watch::Sender<Option<Arc<Report>>>,
    /// Set with the first desired state: in a rollout, the old pod must run until this one can take its sessions.
    pub(crate) ready: Part,
}

pub(crate) struct Advertiser {
    node: NodeName,
    /// The state of the driver's sessions, sorted by peer.
    sessions: watch::Receiver<Vec<SessionReport>>,
    outputs: Outputs,
    passwords: PasswordGate,
    /// The number of the latest configuration whose passwords have arrived too; 0 before the first.
    configuration: u64,
    report: Memo<report::Facts, Arc<Report>>,
}

impl Advertiser {
    pub(crate) fn new(
        node: NodeName,
        sessions: watch::Receiver<Vec<SessionReport>>,
        outputs: Outputs,
        passwords: PasswordGate,
    ) -> Self {
        Self { node, sessions, outputs, passwords, configuration: 0, report: Memo::default() }
    }

    /// Waits until a session or a password changes, and returns whether any session is established. Cancel-safe.
    pub(crate) async fn changed(&mut self) -> bool {
        tokio::select! {
            Ok(()) = self.sessions.changed() => {}
            () = self.passwords.changed() => {}
        }
        self.sessions.borrow().iter().any(|session| session.status.state == SessionState::Established)
    }

    /// Takes the routes, and the inputs from which the speaker has selected them. Returns the report if it is new.
    pub(crate) fn advertise(&mut self, routes: PeerRoutes, snapshot: &Snapshot, links: &[Link]) -> Option<Arc<Report>> {
        let accepted = snapshot.configuration.as_ref()?;
        let sessions = self.sessions.borrow().clone();
        let previous = self.outputs.desired.borrow().clone();
        let mut admitted = self.passwords.admit(routes.peers, previous.as_deref(), &sessions)?;
        self.stage(&mut admitted, accepted, &snapshot.turns);

        // The driver lags behind a new configuration, and reports nothing while it takes over from an older pod.
        let wanted = admitted.peers.iter().map(|peer| (&peer.config.name, self.configuration));
        let are_sessions_current =
            sessions.iter().map(|session| (&session.status.peer, session.configuration)).eq(wanted);
        publish(&self.outputs.desired, admitted.peers.into());
        self.outputs.ready.set();

        if !are_sessions_current {
            return None;
        }
        let facts = report::Facts {
            configuration: self.configuration,
            addresses: routes.addresses,
            subnets: warnings::subnets(&accepted.facts, links),
            node_addresses: routes.node_addresses,
            sessions,
            problems: admitted.problems,
        };
        let report = self.report.get(facts, |facts| Arc::new(Report::new(facts.clone())));
        publish(&self.outputs.reports, Arc::clone(&report)).then_some(report)
    }

    /// The ConfigMap and the Secret arrive separately. A configuration counts, and its turns apply, only with its own
    /// passwords.
    fn stage(&mut self, admitted: &mut Admitted, accepted: &Accepted, turns: &Turns) {
        let is_complete = admitted.problems.is_empty() && self.passwords.has_revision(accepted.password_revision);
        if is_complete {
            self.configuration = accepted.facts.number;
        }
        for peer in &mut admitted.peers {
            let has_turn = is_complete && turns.allows(self.configuration, &peer.config.name, self.node.as_str());
            let must_wait = accepted.rollout != Rollout::Immediate && !has_turn;
            peer.stage = Stage { configuration: self.configuration, must_wait };
        }
    }
}

/// Wakes the receivers only if the value has changed, and returns whether it has.
fn publish<T: PartialEq>(sender: &watch::Sender<Option<T>>, value: T) -> bool {
    sender.send_if_modified(|last| last.replace(value) != *last)
}

#[cfg(test)]
mod tests;
