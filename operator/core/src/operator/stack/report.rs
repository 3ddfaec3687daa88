//! Decides the status of the stacks. A change that completes quickly is reported only when it is complete.

mod metallb;
mod objects;
mod writes;

use super::obstacles::Obstacles;
use super::{Context, observe, source};
use crate::address::Holdings;
use crate::cluster::{GOSSIP_PORT, Node};
use crate::json::text;
use crate::operator::output::{EventType, Measurement};
use crate::operator::request::Target;
use crate::operator::service::ANNOUNCE_GRACE;
use crate::problems::Subject;
use crate::stack::children::daemonset::gossip_port;
use crate::stack::children::inventory::Inventory;
use crate::stack::children::node_rules;
use crate::stack::configuration::{Evaluation, missing};
use crate::stack::error::ValidationError;
use crate::stack::input::manifests::Stack;
use crate::stack::key_names::KeyNames;
use crate::stack::object::{Kind, ObjectId};
use crate::stack::status::fleet::{self, Fleet};
use crate::stack::status::kstatus::{Cause, Debouncer, Ready, StackState};
use crate::stack::status::observed::{ApplyResults, ObservedState};
use crate::stack::status::report::{self, Report};
use crate::stack::status::sessions::Sessions;
use crate::stack::status::source::flux_owner;
use crate::stack::status::update::ConditionUpdate;
use crate::stack::status::{conditions, degraded};
use crds::condition::{ConditionType, Reason};
use crds::configuration::Content;
use crds::names::object::SPEAKER;
use crds::stack::Profile;
use crds::stack_status::Source;
use crds::{Configuration, support};
use k8s_openapi::api::core::v1::ObjectReference;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::{Duration, Instant};

/// How long a change may take before it is reported as in progress.
const PROGRESS_DELAY: Duration = Duration::from_millis(200);
/// How often the Flux revision is read while the stack does not change.
const SOURCE_PERIOD: Duration = Duration::from_secs(30);
/// The message for a suspended stack.
const SUSPENDED: &str = "configuration is frozen by spec.suspend or the annotation lbstack.dev/reconcile: disabled";

/// The input for the statuses of the stack and of the configuration objects.
pub(super) struct Outcome {
    pub(super) applied: ApplyResults,
    pub(super) evaluation: Option<Evaluation>,
    pub(super) planned: Option<BTreeSet<ObjectId>>,
    pub(super) active: Option<Arc<Configuration>>,
    pub(super) has_written: bool,
    /// A Helm upgrade is replacing this operator.
    pub(super) is_superseded: bool,
    /// Every kind has been listed and the holdings are known.
    pub(super) has_seen_all: bool,
    pub(super) holdings: Option<Arc<Holdings>>,
    pub(super) fast_failover: ConditionUpdate,
}

impl Outcome {
    fn active(&self) -> Option<&Configuration> {
        self.active.as_deref()
    }
}

/// The state that limits and debounces status writes.
pub(super) struct Reporter {
    writes: writes::Writes,
    /// When the cross-object error of each direct object first appeared, by kind and name.
    error_since: BTreeMap<(&'static str, String), Instant>,
    /// The lasting errors of the direct objects of lbstack's own group.
    object_errors: Vec<ValidationError>,
    sync_deadline: Instant,
    obstacles: Obstacles,
    metallb: metallb::Reported,
    progress_since: Option<Instant>,
    active: ActiveStack,
}

/// The state that starts over when another stack becomes active.
#[derive(Default)]
struct ActiveStack {
    uid: String,
    debounce: Debouncer,
    phase: Phase,
    /// The number of the latest configuration that was Ready.
    proved: Option<u64>,
    source_due: Option<Instant>,
    source: Option<Source>,
    /// The Flux objects that apply it.
    flux_owners: Vec<ObjectReference>,
}

/// Whether the active stack is applying a change.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Phase {
    /// The stack has been `Reconciling` since its creation, so no earlier configuration is at risk.
    Installing,
    /// The install works. It resumes if the next reconcile finds that the status does not show this yet.
    Installed,
    /// A change has begun, and does not work yet.
    Changing,
    /// No change is in progress, so a problem is a failure.
    #[default]
    Steady,
}

impl Reporter {
    pub(super) fn new(sync_deadline: Instant) -> Self {
        Self {
            writes: writes::Writes::default(),
            error_since: BTreeMap::new(),
            object_errors: Vec::new(),
            sync_deadline,
            obstacles: Obstacles::default(),
            metallb: metallb::Reported::default(),
            progress_since: None,
            active: ActiveStack::default(),
        }
    }

    /// Reports on a stack that is not active, because another one is or because it is in the wrong namespace.
    pub(super) fn inactive_stack(&mut self, context: &mut Context, stack: &Stack, cause: Cause) {
        let report = blank(stack, StackState::NotActive(cause));
        let (wanted, _) = report::status(&stack.status, &report, &mut Debouncer::default(), context.now);
        self.queue_stack(context, stack, wanted);
    }

    /// The part of a report that must run only once.
    pub(super) fn begin(&mut self, context: &mut Context, stack: Option<&Stack>, outcome: &Outcome) {
        if let Some(evaluation) = &outcome.evaluation {
            self.metallb_problems(context, &evaluation.metallb);
            self.track_errors(evaluation, context.now.instant);
        }
        if let Some(stack) = stack {
            self.follow_phase(stack, outcome);
        }
    }

    /// Decides all statuses, and queues those that differ. While `is_paused`, MetalLB's controller counts its pools.
    pub(super) fn report(
        &mut self,
        context: &mut Context,
        stack: Option<&Stack>,
        outcome: &Outcome,
        is_paused: bool,
    ) -> Poll<()> {
        match stack {
            Some(stack) => ready!(self.active_stack(context, stack, outcome)),
            None => context.client.measure(Measurement::Stack(Vec::new(), Vec::new(), vec![Subject::no_stack()])),
        }
        self.objects(context, outcome, stack.is_none() || self.has_proved(outcome.active()));
        self.objects_elsewhere(context);
        if let Some(holdings) = outcome.holdings.as_deref().filter(|_| !is_paused) {
            self.metallb_counters(context, holdings);
        }
        Poll::Ready(())
    }

    fn active_stack(&mut self, context: &mut Context, stack: &Stack, outcome: &Outcome) -> Poll<()> {
        let now = context.now.instant;
        let is_working = matches!(self.active.phase, Phase::Installing | Phase::Changing);
        // A restart on an unchanged cluster must not write a status from incomplete data.
        if !is_working && !outcome.has_seen_all && self.sync_deadline > now {
            context.wake.at(self.sync_deadline);
            return Poll::Ready(());
        }
        let nodes = observe::nodes(&context.cache, outcome.holdings.as_deref());
        let fleet = Fleet { awaits_operator: outcome.is_superseded, ..ready!(self.fleet(context, stack, &nodes)) };
        let source = ready!(self.source(context, stack));

        let (cache, daemonset) = (&context.cache, context.own(Kind::DaemonSet, SPEAKER));
        let sessions = outcome.active().map_or_else(Sessions::default, |configuration| {
            Sessions::count(&configuration.content, &nodes, &fleet, &observe::sessions(cache))
                .with_rollout(&observe::participants(cache, &nodes))
        });
        let observed_state = ObservedState {
            stack: &stack.object,
            configuration: outcome.active(),
            fleet: &fleet,
            sessions: &sessions,
            acting: &observe::acting(cache),
            partly_connected: &observe::partly_connected(cache),
            api_servers: &observe::api_servers(cache),
            gossip_port: daemonset.map_or(GOSSIP_PORT, gossip_port),
            has_node_rules: daemonset.is_some_and(node_rules::is_enabled),
            holdings: outcome.holdings.as_deref(),
            metallb: &self.metallb.warnings.clone(),
            metallb_errors: &self.metallb.errors.clone(),
            object_errors: &self.object_errors.clone(),
            policy: policy(stack, outcome),
            is_working,
            is_unproved: !self.has_proved(outcome.active()) && self.active.phase != Phase::Installing,
            awaits_new: is_working && self.progress_since.is_none_or(|since| since + ANNOUNCE_GRACE > now),
        };
        let observed = observe::observed(cache, &context.setup.namespace);
        let inventory = Inventory::read(stack.status.inventory.as_ref()).after(outcome.planned.as_ref(), &observed);
        let report = Report { source, inventory, ..report(stack, outcome, &observed_state) };
        let (wanted, look_again) = report::status(&stack.status, &report, &mut self.active.debounce, context.now);
        context.wake.at(look_again);

        let warnings = degraded::warnings(&observed_state);
        let mut problems = Subject::of_stack(&wanted.conditions, &warnings, &fleet);
        problems.extend(observed_state.holdings.into_iter().flat_map(Subject::of_pools));
        context.client.measure(Measurement::Stack(wanted.conditions.clone(), warnings, problems));
        if let Some(until) = self.hold_back(&report, now) {
            context.wake.at(until);
        } else {
            context.wake.at(self.progress_since.map(|since| since + ANNOUNCE_GRACE).filter(|until| *until > now));
            self.queue_stack(context, stack, wanted);
        }
        Poll::Ready(())
    }

    fn fleet(&mut self, context: &mut Context, stack: &Stack, nodes: &[Node]) -> Poll<Fleet> {
        let daemonset = context.own(Kind::DaemonSet, SPEAKER);
        let spared = (report::ready(&stack.status) == Ready::True).then_some(context.now.wall);
        let mut fleet = fleet::evaluate(nodes, daemonset, context.cache.ready_nodes(), spared);
        match daemonset.filter(|_| !fleet.missing.is_empty() || !fleet.is_rolled_out) {
            Some(set) => {
                let uid = text(&set["metadata"]["uid"]);
                fleet.obstacles = ready!(self.obstacles.poll(context, &uid, &fleet.wanted));
            }
            None => self.obstacles = Obstacles::default(),
        }
        context.wake.at(fleet.look_again.map(|left| context.now.instant + left.unsigned_abs()));
        Poll::Ready(fleet)
    }

    /// Determines whether a change is in progress, including one that the previous leader started.
    fn follow_phase(&mut self, stack: &Stack, outcome: &Outcome) {
        let shown = stack.status.configuration.as_ref().map(|shown| shown.number);
        let is_unseen = stack.status.observed_generation <= Some(0);
        let is_reconciling = report::is_reconciling(&stack.status);
        if self.active.uid != stack.uid {
            let proved = shown.filter(|_| report::ready(&stack.status) == Ready::True && !is_reconciling);
            let phase = if is_unseen { Phase::Installing } else { Phase::Steady };
            self.active = ActiveStack { uid: stack.uid.clone(), proved, phase, ..ActiveStack::default() };
        }
        let is_new = stack.status.observed_generation != Some(stack.generation);
        let is_undecided = report::ready(&stack.status) == Ready::Unknown;
        let is_changing =
            outcome.has_written || outcome.is_superseded || outcome.active().is_some_and(|it| Some(it.number) != shown);
        self.active.phase = match self.active.phase {
            Phase::Installing | Phase::Installed if is_unseen || is_reconciling => Phase::Installing,
            Phase::Installing | Phase::Changing => Phase::Changing,
            _ if is_changing || is_new || is_undecided || is_reconciling => Phase::Changing,
            Phase::Installed | Phase::Steady => Phase::Steady,
        };
    }

    /// Whether the stack has been Ready with this configuration.
    fn has_proved(&self, configuration: Option<&Configuration>) -> bool {
        self.active.proved == configuration.map(|configuration| configuration.number)
    }

    /// Returns the time until which a change in progress stays unreported.
    fn hold_back(&mut self, report: &Report<'_>, now: Instant) -> Option<Instant> {
        if let StackState::Progressing(..) | StackState::Unproved(..) = report.stack_state {
            let since = *self.progress_since.get_or_insert(now);
            return Some(since + PROGRESS_DELAY).filter(|until| *until > now);
        }
        self.progress_since = None;
        if let StackState::Good(_) = report.stack_state {
            self.active.phase = if self.active.phase == Phase::Installing { Phase::Installed } else { Phase::Steady };
            self.active.proved = report.configuration.map(|it| it.number);
        }
        None
    }

    fn source(&mut self, context: &mut Context, stack: &Stack) -> Poll<Option<Source>> {
        let Some(of) = flux_owner(&stack.object) else { return Poll::Ready(None) };
        let is_new = stack.status.observed_generation != Some(stack.generation);
        let before = self.active.source.as_ref().or(stack.status.source.as_ref());
        let now = context.now.instant;
        if self.active.source_due.is_none_or(|due| due <= now) || before.is_none() || is_new {
            let owners = ready!(source::owners(&mut context.client, &of));
            if !owners.is_empty() {
                let reference = |owner| Target::of(owner).reference(owner["metadata"]["uid"].as_str());
                self.active.flux_owners = owners.iter().map(reference).collect();
            }
            self.active.source = Some(crate::stack::status::source::source(&of, owners.last(), before, is_new));
            self.active.source_due = Some(now + SOURCE_PERIOD);
        }
        context.wake.at(self.active.source_due);
        Poll::Ready(self.active.source.clone())
    }
}

/// Reports that the speakers of a deleted stack keep running. The event is on their DaemonSet, as the stack is gone.
pub(super) fn deleted_stack(Context { setup, client, .. }: &mut Context, active: &Content) {
    let message = missing::after_deletion();
    tracing::warn!("{message}");
    let speakers = Target::child(Kind::DaemonSet, &setup.namespace, SPEAKER).reference(None);
    let reason = if active.require_approval { Reason::ApprovalRequired } else { Reason::NoStack }.as_str();
    client.publish(speakers, EventType::Warning, (reason, "Delete"), message);
}

fn blank(stack: &Stack, stack_state: StackState) -> Report<'_> {
    Report {
        generation: stack.generation,
        requested_at: stack.requested_at.as_deref(),
        stack_state,
        has_obstacle: false,
        is_failing: false,
        keys: KeyNames::of(&stack.object),
        warning_summary: String::new(),
        steps: Vec::new(),
        condition_updates: Vec::new(),
        configuration: None,
        holdings: None,
        speakers: None,
        nodes_down: Vec::new(),
        lacks_net_admin: false,
        peers: Vec::new(),
        sessions: None,
        source: None,
        inventory: Inventory::default(),
    }
}

fn report<'a>(stack: &'a Stack, outcome: &'a Outcome, observed_state: &ObservedState<'a>) -> Report<'a> {
    let steps = conditions::steps(&outcome.applied, observed_state);
    // Without speakers there is no data path to evaluate.
    let works = outcome.active().is_some() && !observed_state.fleet.wanted.is_empty();
    let stack_state = match (stack.is_suspended, works) {
        (false, _) => conditions::stack_state(&outcome.applied, observed_state, &steps),
        (true, true) => conditions::suspended_stack_state(observed_state),
        (true, false) => StackState::Suspended(Cause::new(Reason::Suspended, SUSPENDED)),
    };
    let mut condition_updates = conditions::condition_updates(&outcome.applied, observed_state);
    condition_updates.push((ConditionType::NotYetSupported, not_yet_supported(stack, outcome)));
    let is_production = spec_of(stack, outcome).is_some_and(|spec| spec.profile == Some(Profile::Production));
    let fast_failover = conditions::fast_failover(&outcome.fast_failover, observed_state, is_production);
    condition_updates.push((ConditionType::FastFailoverUnavailable, fast_failover));
    let suspended = stack.is_suspended.then(|| ConditionUpdate::Is(true, Reason::Suspended, SUSPENDED.to_owned()));
    condition_updates.push((ConditionType::Suspended, suspended.unwrap_or(ConditionUpdate::Absent)));
    let has_planned = outcome.planned.is_some() && outcome.applied.errors.is_empty();
    let is_before_plan = outcome.evaluation.is_none() && !stack.is_suspended;
    Report {
        has_obstacle: !observed_state.fleet.obstacles.is_empty(),
        is_failing: conditions::is_failing(&outcome.applied, observed_state),
        warning_summary: degraded::summary(observed_state),
        steps: if has_planned || is_before_plan { steps } else { Vec::new() },
        condition_updates,
        configuration: outcome.active(),
        holdings: outcome.holdings.as_deref(),
        speakers: Some(observed_state.fleet.summary()),
        nodes_down: observed_state.nodes_down(),
        lacks_net_admin: degraded::lacks_net_admin(observed_state),
        peers: observed_state.sessions.by_peer(),
        sessions: observed_state.sessions.summary(),
        ..blank(stack, stack_state)
    }
}

/// Reports the fields that are set and have no effect.
fn not_yet_supported(stack: &Stack, outcome: &Outcome) -> ConditionUpdate {
    let merged = outcome.evaluation.as_ref().and_then(|evaluation| evaluation.spec.as_ref());
    let spec = merged.map_or_else(|| Ok(stack.object["spec"].clone()), serde_json::to_value).unwrap_or_default();
    let paths = support::ignored_fields("LoadBalancerStack", &spec);
    if paths.is_empty() {
        return ConditionUpdate::Absent;
    }
    ConditionUpdate::Is(
        true,
        Reason::NotYetSupported,
        format!("these fields are accepted but have no effect: {}", paths.join(", ")),
    )
}

/// The spec with its `valuesFrom`, or as written if that could not be evaluated.
fn spec_of<'a>(stack: &'a Stack, outcome: &'a Outcome) -> Option<&'a crds::LoadBalancerStackSpec> {
    let merged = outcome.evaluation.as_ref().and_then(|evaluation| evaluation.spec.as_ref());
    merged.or_else(|| stack.spec.as_ref().ok())
}

fn policy(stack: &Stack, outcome: &Outcome) -> crds::stack::ReadyPolicy {
    spec_of(stack, outcome).and_then(|spec| spec.ready_policy).unwrap_or_default()
}
