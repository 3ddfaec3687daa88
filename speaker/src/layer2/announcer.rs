//! The task that drives the layer-2 policy ([`policy::Announcer`]): it gathers the inputs and publishes the outputs.
//!
//! Nothing is announced before the first snapshot of the cluster. After that, only a new snapshot changes the cluster
//! that the policy sees; a failing watch does not. The liveness probe checks that this task runs.

use std::net::IpAddr;
use std::sync::Arc;

use runtime::deadline::sleep_until;
use runtime::health::{Part, Readiness, Watchdog};
use speaker_core::incremental::{AddressSet, Memo};
use speaker_core::layer2::Output as Event;
use speaker_core::layer2::announcer::{self as policy, Observation, Output, Report};
use speaker_core::layer2::election::Announcements;
use speaker_core::membership::{MembershipInput, MembershipState};
use speaker_core::nodes::Members;
use speaker_core::view::{InterfaceName, NodeName};
use tokio::sync::{mpsc, watch};
use tokio::time::{self, Instant};

use crate::api_server::LocalServer;
use crate::cluster::observe;
use crate::cluster::rank::Rank;
use crate::fitness::{Assessment, Assessments};
use crate::host::alarm::now;
use crate::host::links::{Link, Links};
use crate::host::preflight;
use crate::host::settings::Host;
use crate::layer2::driver::{Driver, Plan, Takeover};

mod decision;
mod log;
mod metrics;

pub(crate) use decision::{Decision, Pass, Passes};
use log::EventLog;
pub(crate) use metrics::AnnouncerMetrics;
use metrics::Trigger;

/// The channels that the announcer reads.
#[derive(Debug)]
pub(crate) struct Inputs {
    pub(crate) assessments: Assessments,
    pub(crate) links: watch::Receiver<Links>,
    pub(crate) api_server: watch::Receiver<LocalServer>,
    pub(crate) host: watch::Receiver<Option<Arc<Host>>>,
    pub(crate) membership: watch::Receiver<MembershipState>,
    /// True once this node starts its graceful leave.
    pub(crate) leaving: watch::Receiver<bool>,
    pub(crate) events: mpsc::Receiver<(InterfaceName, Event)>,
    /// The addresses that the previous speaker of this node owned, in a rollout.
    pub(crate) inherited: watch::Receiver<Arc<[IpAddr]>>,
}

/// The channels, probes and counters that the announcer writes.
#[derive(Debug)]
pub(crate) struct Outputs {
    pub(crate) decisions: watch::Sender<Arc<Decision>>,
    pub(crate) passes: watch::Sender<Option<Arc<Pass>>>,
    /// True once the graceful leave is complete.
    pub(crate) gone: watch::Sender<bool>,
    pub(crate) watches: Part,
    pub(crate) readiness: Readiness,
    pub(crate) watchdog: Watchdog,
    /// The time of this task's last tick. Membership pauses its heartbeats when the ticks stop.
    pub(crate) beats: watch::Sender<Instant>,
    pub(crate) metrics: AnnouncerMetrics,
    pub(crate) membership_config: watch::Sender<Option<Arc<MembershipInput>>>,
    /// The addresses that this node owns, for its next speaker.
    pub(crate) answered: watch::Sender<AddressSet>,
    /// The members of the latest decision. BGP needs only these, and they change less often.
    pub(crate) members: watch::Sender<Option<Arc<Members>>>,
}

/// A thread that the announcer needs has ended, which only a bug can cause.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ThreadEnded {
    /// No address is answered for any more.
    #[error("the layer-2 responder thread has ended; this speaker cannot continue")]
    Layer2,
    /// The other nodes would declare this one dead, and it would never find out.
    #[error("the membership thread has ended; this speaker cannot continue")]
    Membership,
}

pub(crate) struct Announcer {
    node: NodeName,
    policy: policy::Announcer,
    driver: Driver,
    inputs: Inputs,
    outputs: Outputs,
    log: EventLog,
    /// The driver's current plan.
    plan: Arc<Plan>,
    /// The source of the observation whose outputs are being published.
    source: Option<Source>,
    findings: Memo<(Arc<Host>, Vec<Link>, Announcements), Vec<preflight::Finding>>,
}

/// The inputs behind one observation.
struct Source {
    assessment: Arc<Assessment>,
    links: Links,
    membership: MembershipState,
    /// When the change arrived that led to the observation.
    changed_at: Instant,
    started_at: Instant,
}

impl Announcer {
    pub(crate) fn new(node: NodeName, driver: Driver, inputs: Inputs, outputs: Outputs) -> Self {
        let (policy, log) = (policy::Announcer::new(node.clone(), now()), EventLog::new());
        Self {
            node,
            policy,
            driver,
            inputs,
            outputs,
            log,
            plan: Arc::default(),
            source: None,
            findings: Memo::default(),
        }
    }

    /// Runs for as long as the process does, unless one of the threads ends.
    pub(crate) async fn run(mut self) -> Result<std::convert::Infallible, ThreadEnded> {
        let mut tick = time::interval(policy::TICK);
        tick.set_missed_tick_behavior(time::MissedTickBehavior::Delay);
        loop {
            let inputs = &mut self.inputs;
            // Only the channels that come from threads can close. The other senders live as long as this task.
            tokio::select! {
                _ = tick.tick() => {
                    self.outputs.watchdog.reset();
                    self.outputs.beats.send_replace(Instant::now());
                    self.log.flush(Instant::now());
                    self.policy.handle_timeout(now());
                }
                () = sleep_until(self.policy.poll_timeout().map(Instant::from_std)) => self.policy.handle_timeout(now()),
                event = inputs.events.recv() => {
                    let (interface, event) = event.ok_or(ThreadEnded::Layer2)?;
                    self.policy.handle_event(&interface, &event, now());
                    self.log.event(&interface, &event, Instant::now());
                }
                () = changed_after(&mut inputs.assessments, self.policy.throttled_until().into()) => {
                    self.observe(Trigger::Cluster);
                }
                _ = inputs.links.changed() => self.observe(Trigger::Links),
                Ok(()) = inputs.api_server.changed() => self.observe(Trigger::Host),
                _ = inputs.host.changed() => self.observe(Trigger::Host),
                _ = inputs.leaving.changed() => self.observe(Trigger::Host),
                changed = inputs.membership.changed() => {
                    changed.map_err(|_closed| ThreadEnded::Membership)?;
                    self.observe(Trigger::Membership);
                }
            }
            self.drain();
        }
    }

    /// Gives the policy the latest value of every input.
    fn observe(&mut self, trigger: Trigger) {
        self.outputs.metrics.passes(trigger).inc();
        let started_at = Instant::now();
        let inputs = &mut self.inputs;
        if *inputs.leaving.borrow_and_update()
            && let Some(interfaces) = self.policy.handle_leave()
        {
            tracing::info!(interfaces, "leaving: answering until other nodes have taken over");
        }
        if inputs.inherited.has_changed().unwrap_or(false) {
            self.policy.handle_inherited(Arc::clone(&inputs.inherited.borrow_and_update()));
        }
        let is_new = inputs.assessments.has_changed().unwrap_or(false);
        let Some(assessment) = inputs.assessments.borrow_and_update().clone() else { return };
        let Assessment { snapshot, health, seen } = &*assessment;
        let links = Arc::clone(&inputs.links.borrow_and_update());
        let membership = inputs.membership.borrow_and_update().clone();
        let api_server_not_ready = inputs.api_server.borrow_and_update().is_not_ready();
        let mut view = observe::view(snapshot, &self.node, &links);
        (view.arriving, view.departing) = (health.arriving.clone(), health.departing.clone());
        view.outdated.clone_from(&health.outdated);
        let observation = Observation {
            view,
            speakers: &observe::speakers(snapshot),
            membership: &membership,
            links: &links.iter().map(link).collect::<Vec<_>>(),
            fitness: health.verdict,
            api_server_not_ready,
            is_ready: self.outputs.readiness.is_ready(),
        };
        self.policy.handle_observation(observation, started_at.into_std());
        // Only assessments wait for the throttle. Any other change, such as a death, is observed as it arrives.
        let changed_at = if is_new { *seen } else { started_at };
        self.source = Some(Source { assessment, links, membership, changed_at, started_at });
    }

    fn drain(&mut self) {
        while let Some(output) = self.policy.poll_output() {
            match output {
                Output::ObservationNeeded => self.observe(Trigger::Timer),
                Output::ApiServer(change) => log::api_server(change),
                Output::Membership(input) => _ = self.outputs.membership_config.send_replace(Some(input)),
                Output::Owned(addresses) => _ = self.outputs.answered.send_replace(addresses),
                Output::Plan(plan, takeover) => self.apply(plan, takeover),
                Output::Report(report) => self.publish(*report),
                Output::Left => _ = self.outputs.gone.send_replace(true),
            }
        }
    }

    fn apply(&mut self, desired: policy::Plan, takeover: Option<policy::Takeover>) {
        let takeover = takeover.zip(self.source.as_ref()).map(|(policy::Takeover { addresses, example }, source)| {
            tracing::info!(addresses, %example, "taking over");
            Arc::new(Takeover::new(addresses, example, source.changed_at))
        });
        self.plan = Arc::new(Plan { desired, takeover });
        self.driver.apply(Arc::clone(&self.plan));
    }

    fn publish(&mut self, report: Report) {
        let Some(Source { assessment, links, membership, started_at, .. }) = self.source.take() else {
            return;
        };
        let Assessment { snapshot, health, .. } = &*assessment;
        let planned: Vec<_> =
            links.iter().filter(|link| self.plan.interfaces.contains_key(link.name.as_str())).cloned().collect();
        let host = self.inputs.host.borrow_and_update().clone();
        let is_control_plane = observe::is_control_plane(snapshot, &self.node);
        self.outputs.metrics.add_takeovers(&report.takeovers);
        let members = Arc::new(report.members);
        if self.outputs.members.borrow().as_ref() != Some(&members) {
            self.outputs.members.send_replace(Some(members));
        }
        let check = |(host, links, elected): &(Arc<Host>, Vec<Link>, _)| {
            preflight::findings(host, &Vec::from_iter(links), elected)
        };
        let decision = Decision {
            node: self.node.clone(),
            informed: !report.awaits_handover,
            unfit: health.verdict.cause,
            announcements: report.announcements.clone(),
            explanations: report.explanations,
            node_addresses: observe::own_addresses(&links),
            foreign_hosts: report.foreign_hosts,
            record: observe::own_record(&links, &report.view.configuration.settings.interface_filter, &report.record),
            configuration: snapshot.configuration.as_ref().map(|accepted| accepted.facts.number),
            configuration_error: snapshot.configuration_error.clone(),
            lost_interface_for: report.lost_interface_for,
            suspect_settings: host.as_ref().map(|host| host.suspects_of(&report.record.interfaces)),
            findings: host.map(|host| self.findings.get((host, planned, report.elected), check)),
            api_server_warnings: self.inputs.api_server.borrow().warnings(is_control_plane),
            unreachable: report.unreachable,
            dead_nodes: membership.dead_nodes(),
            dead_control_plane: observe::servers_among(snapshot, membership.dead_nodes()),
            lost_nodes: membership.lost_nodes(),
            unserved: report.unserved,
            without_carrier: report.without_carrier,
            gossip_disabled: membership.disabled_reason().cloned(),
            rank: Rank::new(&self.node, &snapshot.endpoints, &membership.dead_nodes()),
        };
        // An equal decision replaces the old one too, because that may be the last holder of a table's old version.
        self.outputs.decisions.send_if_modified(|last| std::mem::replace(last, Arc::new(decision)) != *last);
        let pass =
            Pass { snapshot: Arc::clone(snapshot), links, view: report.view, announcements: report.announcements };
        self.outputs.passes.send_replace(Some(Arc::new(pass)));
        // In a rollout, readiness ends the previous speaker. That one still has the last good configuration, so this
        // one must not become ready without any.
        if snapshot.configuration.is_some() && !report.is_silent_everywhere {
            self.outputs.watches.set();
        }
        self.policy.handle_cost(started_at.elapsed(), now());
    }
}

fn link(link: &Link) -> policy::Link {
    policy::Link {
        interface: observe::interface(link),
        index: link.index,
        can_answer: link.can_answer,
        is_bond_port: link.is_bond_port,
    }
}

/// Resolves when the value has changed, but not before `earliest`. The change stays marked as unseen.
async fn changed_after<T>(values: &mut watch::Receiver<T>, earliest: Instant) {
    let _closed = values.changed().await;
    values.mark_changed();
    time::sleep_until(earliest).await;
}

#[cfg(test)]
pub(crate) mod tests;
