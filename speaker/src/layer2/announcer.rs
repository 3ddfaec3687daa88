//! Passes the results of each election on: to the responders, to membership, and to the status.

use std::sync::Arc;

use runtime::health::Part;
use speaker_core::incremental::{AddressSet, Memo};
use speaker_core::layer2::Output as Event;
use speaker_core::layer2::announcer::{self as policy, Output, Report};
use speaker_core::layer2::election::Announcements;
use speaker_core::membership::{MembershipInput, MembershipState};
use speaker_core::nodes::NodeHistory;
use speaker_core::nodes::lives::FailedNodes;
use speaker_core::view::{InterfaceName, NodeName};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::api_server::LocalServer;
use crate::cluster::observe;
use crate::cluster::snapshot::Snapshot;
use crate::host::links::{Link, Links};
use crate::host::preflight::{self, Finding};
use crate::host::settings::Host;
use crate::layer2::driver::{Driver, Plan, Takeover};

mod decision;
mod log;
mod metrics;

pub(crate) use decision::{Decision, Pass, Passes};
use log::EventLog;
pub(crate) use metrics::{AnnouncerMetrics, Trigger};

/// The channels, probes and counters that the announcer writes.
#[derive(Debug)]
pub(crate) struct Outputs {
    pub(crate) decisions: watch::Sender<Arc<Decision>>,
    pub(crate) passes: watch::Sender<Option<Arc<Pass>>>,
    /// True once the graceful leave is complete.
    pub(crate) gone: watch::Sender<bool>,
    /// The time of the speaker's last tick. Membership pauses its heartbeats when the ticks stop.
    pub(crate) beats: watch::Sender<Instant>,
    pub(crate) membership_config: watch::Sender<Option<Arc<MembershipInput>>>,
    /// The addresses that this node owns, for its next speaker.
    pub(crate) answered: watch::Sender<AddressSet>,
    pub(crate) history: watch::Sender<NodeHistory>,
    watches: Part,
    metrics: AnnouncerMetrics,
}

impl Outputs {
    pub(crate) fn new(node: NodeName, watches: Part, metrics: AnnouncerMetrics) -> Self {
        Self {
            decisions: watch::Sender::new(Arc::new(Decision::nothing(node))),
            passes: watch::Sender::default(),
            gone: watch::Sender::new(false),
            beats: watch::Sender::new(Instant::now()),
            membership_config: watch::Sender::default(),
            answered: watch::Sender::default(),
            history: watch::Sender::default(),
            watches,
            metrics,
        }
    }
}

/// The inputs behind an election.
pub(crate) struct Source<'a> {
    pub(crate) observed: Option<&'a (Arc<Snapshot>, Links)>,
    pub(crate) membership: &'a MembershipState,
    pub(crate) host: Option<Arc<Host>>,
    pub(crate) api_server: &'a LocalServer,
    pub(crate) trigger: Trigger,
    /// When the change arrived that led to the election.
    pub(crate) changed_at: Instant,
}

/// Dropping the announcer stops all responders.
pub(crate) struct Announcer {
    driver: Driver,
    outputs: Outputs,
    log: EventLog,
    /// The driver's current plan.
    plan: Arc<Plan>,
    findings: Memo<(Arc<Host>, Vec<Link>, Announcements), Vec<Finding>>,
}

impl Announcer {
    pub(crate) fn new(driver: Driver, outputs: Outputs) -> Self {
        Self { driver, outputs, log: EventLog::new(), plan: Arc::default(), findings: Memo::default() }
    }

    pub(crate) fn handle_tick(&mut self, history: NodeHistory) {
        self.outputs.history.send_replace(history);
        self.outputs.beats.send_replace(Instant::now());
        self.log.flush(Instant::now());
    }

    pub(crate) fn configure_membership(&self, input: Arc<MembershipInput>) {
        self.outputs.membership_config.send_replace(Some(input));
    }

    pub(crate) fn handle_failed_nodes(&mut self, failures: &FailedNodes) {
        self.outputs.decisions.send_if_modified(|decision| Arc::make_mut(decision).set_failed_nodes(failures));
    }

    pub(crate) fn log_event(&mut self, interface: &InterfaceName, event: &Event) {
        self.log.event(interface, event, Instant::now());
    }

    pub(crate) fn carry_out(&mut self, output: Output, source: Source<'_>) {
        match output {
            // The speaker schedules its elections itself.
            Output::ObservationNeeded => {}
            Output::Owned(addresses) => _ = self.outputs.answered.send_replace(addresses),
            Output::Plan(plan, takeover) => self.apply(plan, takeover, source.changed_at),
            Output::Report(report) => self.publish(&report, source),
            Output::Left => _ = self.outputs.gone.send_replace(true),
        }
    }

    fn apply(&mut self, desired: policy::Plan, takeover: Option<policy::Takeover>, changed_at: Instant) {
        let takeover = takeover.map(|it| Arc::new(Takeover::new(it.addresses, it.example, changed_at)));
        self.plan = Arc::new(Plan { desired, takeover });
        self.driver.apply(Arc::clone(&self.plan));
    }

    fn publish(&mut self, report: &Report, source: Source<'_>) {
        let Some((snapshot, links)) = source.observed else { return };
        self.outputs.metrics.passes(source.trigger).inc();
        self.outputs.metrics.add_takeovers(&report.takeovers);
        log::fitness(self.outputs.decisions.borrow().unfit, report);

        let mut decision = Decision::new(report, snapshot, links, source.membership);
        decision.failed_nodes.clone_from(&self.outputs.decisions.borrow().failed_nodes);
        decision.api_server_warnings = source.api_server.warnings(observe::is_control_plane(snapshot, &decision.node));
        if let Some(host) = source.host {
            decision.suspect_settings = Some(host.suspects_of(&report.record.interfaces));
            // With BGP alone, a link is in the plan only to probe, and the checks concern answers.
            let has_layer2 = !report.view.configuration.l2_advertisements.is_empty();
            decision.findings = Some(self.check_host(host, if has_layer2 { links } else { &[] }, &report.elected));
        }
        // An equal decision replaces the old one too, because that may be the last holder of a table's old version.
        self.outputs.decisions.send_if_modified(|last| std::mem::replace(last, Arc::new(decision)) != *last);

        self.outputs.passes.send_replace(Some(Arc::new(Pass {
            snapshot: Arc::clone(snapshot),
            links: Arc::clone(links),
            view: Arc::clone(&report.view),
            announcements: report.announcements.clone(),
        })));

        // In a rollout, readiness ends the previous speaker. That one still has the last good configuration, so this
        // one must not become ready without any.
        if snapshot.configuration.is_some() && !report.is_silent_everywhere {
            self.outputs.watches.set();
        }
    }

    fn check_host(&mut self, host: Arc<Host>, links: &[Link], elected: &Announcements) -> Vec<Finding> {
        let planned = links.iter().filter(|link| self.plan.interfaces.contains_key(link.name.as_str()));
        let input = (host, planned.cloned().collect(), elected.clone());
        self.findings.get(input, |(host, links, elected)| preflight::findings(host, &Vec::from_iter(links), elected))
    }
}

#[cfg(test)]
mod tests;
