//! The BGP counterpart of `announcer`: computes every peer's routes after each change and hands them to the driver.
//!
//! This task reads the snapshot, the [`Members`] and the MED counter. It publishes nothing before it has a configuration,
//! so the driver never takes an incomplete state for a request to withdraw.

use std::sync::Arc;
use std::time::Duration;

use crds::configuration::Turns;
use crds::speaker::SessionState;
use crds::stack::Rollout;
use pauses::Throttle;
use runtime::deadline::sleep_until;
use runtime::health::Part;
use speaker_core::bgp::routes::{Drain, Input, Phase, Routes, Selection, StaleSessions};
use speaker_core::bgp::{Peer, Stage};
use speaker_core::fitness::Cause;
use speaker_core::incremental::Memo;
use speaker_core::membership::member_table::before_joining;
use speaker_core::nodes::Members;
use speaker_core::nodes::catch_up::{self, CatchUp};
use speaker_core::view::{MedState, NodeName, Services, View};
use tokio::sync::watch;
use tokio::time::{self, Instant};

use super::report::SessionReport;
use crate::cluster::observe;
use crate::cluster::snapshot::{Accepted, SAME_OUTAGE};
use crate::fitness::{Assessment, Assessments};
use crate::host::links::Links;

mod passwords;
mod report;
mod shutdown;
mod warnings;

use passwords::Admitted;
pub(crate) use passwords::PasswordGate;
pub(crate) use report::{Report, Reports};
pub(crate) use shutdown::Shutdown;

/// After a computation, the task pauses for `factor` times its duration. That bounds its share of a processor while
/// thousands of Services change, and does not delay a single change.
const THROTTLE: Throttle = Throttle { factor: 9, longest: Duration::from_millis(250) };

/// The channels that the advertiser reads.
pub(crate) struct Inputs {
    pub(crate) assessments: Assessments,
    pub(crate) links: watch::Receiver<Links>,
    /// The state of the driver's sessions, sorted by peer.
    pub(crate) sessions: watch::Receiver<Vec<SessionReport>>,
    /// True once this pod ends without a successor.
    pub(crate) ending: watch::Receiver<bool>,
    pub(crate) med: watch::Receiver<MedState>,
    /// `None` until the announcer has run.
    pub(crate) members: watch::Receiver<Option<Arc<Members>>>,
}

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
    inputs: Inputs,
    outputs: Outputs,
    passwords: PasswordGate,
    /// The number of the latest configuration whose passwords have arrived too; 0 before the first.
    configuration: u64,
    drain: Drain,
    catch_up: CatchUp,
    stale: StaleSessions,
    selection: Selection,
    report: Memo<report::Facts, Arc<Report>>,
}

impl Advertiser {
    pub(crate) fn new(node: NodeName, inputs: Inputs, outputs: Outputs, passwords: PasswordGate) -> Self {
        Self {
            node,
            inputs,
            outputs,
            passwords,
            configuration: 0,
            drain: Drain::default(),
            catch_up: CatchUp::default(),
            stale: StaleSessions::default(),
            selection: Selection::default(),
            report: Memo::default(),
        }
    }

    /// Runs until the watches end.
    pub(crate) async fn run(mut self) {
        loop {
            let started = Instant::now();
            self.reconcile(started);
            time::sleep(THROTTLE.after(started.elapsed())).await;
            let inputs = &mut self.inputs;
            tokio::select! {
                changed = inputs.assessments.changed() => if changed.is_err() { return },
                Ok(()) = inputs.links.changed() => {}
                Ok(()) = inputs.sessions.changed() => {}
                Ok(()) = inputs.ending.changed() => {}
                Ok(()) = inputs.med.changed() => {}
                Ok(()) = inputs.members.changed() => {}
                () = self.passwords.changed() => {}
                () = sleep_until(self.drain.poll_timeout().map(Instant::from_std)) => {}
                () = sleep_until(self.stale.poll_timeout().map(Instant::from_std)) => {}
                () = sleep_until(self.catch_up.poll_timeout().map(Instant::from_std)) => {}
            }
        }
    }

    fn reconcile(&mut self, now: Instant) {
        let Some(assessment) = self.inputs.assessments.borrow_and_update().clone() else { return };
        let Assessment { snapshot, health, .. } = &*assessment;
        let Some(accepted) = &snapshot.configuration else { return };
        let members = self.inputs.members.borrow_and_update().as_deref().cloned().unwrap_or_else(|| Members {
            by_node: before_joining(&self.node, &observe::speakers(snapshot), now.into_std()),
            ..Members::default()
        });
        let med = *self.inputs.med.borrow_and_update();
        // A starting speaker learns the other nodes' MED first. One that already announces continues meanwhile.
        let is_learning = accepted.facts.settings.fast_failover.routes && matches!(med, MedState::Learning(_));
        if is_learning && self.outputs.desired.borrow().is_none() {
            return;
        }
        // Only the API server shows whether another route remains. On k3s, the service proxies fail together with it.
        if let (Some(Cause::ServiceProxy | Cause::ServiceProxyHangs), Some(failures)) =
            (health.verdict.cause, snapshot.failures)
        {
            self.drain.postpone(failures.last + SAME_OUTAGE);
        }
        let sessions = self.inputs.sessions.borrow_and_update().clone();
        let has_session = sessions.iter().any(|it| it.status.state == SessionState::Established);
        let end = catch_up::end(snapshot.failures, snapshot.restored);
        self.catch_up.handle_state(members.rejoin, has_session, end, now.into_std());
        // A pod that ends withdraws by closing its sessions. A node that catches up cannot know whether another route
        // remains, so it leaves the choice to the routers.
        let must_signal = *self.inputs.ending.borrow_and_update() || self.catch_up.is_waiting();
        let phase = self.phase(health.verdict.cause, must_signal, now);
        let mut view = View {
            members: members.by_node,
            outdated: if must_signal { None } else { health.outdated.clone() },
            arriving: health.arriving_for_routes.clone(),
            ..observe::view(snapshot, &self.node, &self.inputs.links.borrow_and_update())
        };
        if accepted.facts.bgp_advertisements.is_empty() {
            view.services = Services::default();
        }
        self.stale.handle_view(&view, now.into_std());
        let (stale, is_api_server_failing) = (&self.stale, members.is_own_api_server_failing);
        let Routes { peers, addresses } = self.selection.routes(&Input {
            view: &view,
            stale,
            is_api_server_failing,
            phase,
            med_counter: med.counter(),
        });
        let previous = self.outputs.desired.borrow().clone();
        let Some(mut admitted) = self.passwords.admit(peers, previous.as_deref(), &sessions) else { return };
        self.stage(&mut admitted, accepted, &snapshot.turns);
        // The driver lags behind a new configuration, and reports nothing while it takes over from an older pod.
        let wanted = admitted.peers.iter().map(|peer| (&peer.config.name, self.configuration));
        if sessions.iter().map(|session| (&session.status.peer, session.configuration)).eq(wanted) {
            let facts = report::Facts {
                configuration: self.configuration,
                addresses,
                subnets: warnings::subnets(&accepted.facts, &self.inputs.links.borrow()),
                node_addresses: view.node_addresses,
                sessions,
                problems: admitted.problems,
            };
            publish(&self.outputs.reports, self.report.get(facts, |facts| Arc::new(Report::new(facts.clone()))));
        }
        publish(&self.outputs.desired, admitted.peers.into());
        self.outputs.ready.set();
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

    fn phase(&mut self, unfit: Option<Cause>, must_signal: bool, now: Instant) -> Phase {
        let phase = self.drain.handle_cause(unfit.map(Cause::reason), now.into_std());
        if must_signal && phase == Phase::Serving { Phase::Signalling } else { phase }
    }
}

/// Wakes the receivers only if the value has changed.
fn publish<T: PartialEq>(sender: &watch::Sender<Option<T>>, value: T) {
    sender.send_if_modified(|last| last.replace(value) != *last);
}

#[cfg(test)]
mod tests;
