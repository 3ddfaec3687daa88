//! Writes the status of stacks and configuration objects, and emits an event when a stack's status changes.
//!
//! A status is written only if it differs, and at most once a second per object. A change that completes quickly is
//! reported only when it is complete.

mod metallb;

use crate::context::Context;
use crate::events::reference;
use crate::service::ANNOUNCE_GRACE;
use crate::stack::cache::{Cache, Watched};
use crate::stack::observe;
use crate::stack::obstacles::Obstacles;
use crate::stack::source;
use crate::stack::watch::{resource_of, stacks};
use crate::stack::write::Writer;
use crate::wake::Wake;
use crds::condition::{self, ConditionType, Reason};
use crds::configuration::Content;
use crds::names::annotation;
use crds::names::object::SPEAKER;
use crds::stack::Profile;
use crds::stack_status::Source;
use crds::status::ObjectStatus;
use crds::{Configuration, LoadBalancerStackStatus, support};
use k8s_openapi::api::apps::v1::DaemonSet;
use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::EventType;
use operator_core::address::Holdings;
use operator_core::cluster::{GOSSIP_PORT, Node};
use operator_core::json;
use operator_core::problems::Subject;
use operator_core::stack::children::custom_resources;
use operator_core::stack::children::daemonset::gossip_port;
use operator_core::stack::children::inventory::Inventory;
use operator_core::stack::children::node_rules;
use operator_core::stack::configuration::Evaluation;
use operator_core::stack::configuration::accept::DirectResult;
use operator_core::stack::configuration::missing;
use operator_core::stack::error::Scope;
use operator_core::stack::input::manifests::Stack;
use operator_core::stack::key_names::KeyNames;
use operator_core::stack::object::{Kind, ObjectId, is_leaving, is_ours};
use operator_core::stack::status::conditions;
use operator_core::stack::status::degraded;
use operator_core::stack::status::fleet::{self, Fleet};
use operator_core::stack::status::kstatus::{CROSS_OBJECT_DEBOUNCE, Cause, Debouncer, Ready, StackState};
use operator_core::stack::status::object_status::{self, Known};
use operator_core::stack::status::observed::{ApplyResults, ObservedState};
use operator_core::stack::status::report::{self, Now, Report};
use operator_core::stack::status::sessions::Sessions;
use operator_core::stack::status::source::flux_owner;
use operator_core::stack::status::update::ConditionUpdate;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The shortest time between two status writes for one object.
pub(crate) const SPACING: Duration = Duration::from_secs(1);
/// How long a change may take before it is reported as in progress.
const PROGRESS_DELAY: Duration = Duration::from_millis(200);
/// How often the Flux revision is read while the stack does not change.
const SOURCE_PERIOD: Duration = Duration::from_secs(30);
/// How long after startup the status waits for all lists before it is written from incomplete data.
const SYNC_TIMEOUT: Duration = Duration::from_secs(10);
/// The message for a suspended stack.
const SUSPENDED: &str = "configuration is frozen by spec.suspend or the annotation lbstack.dev/reconcile: disabled";
/// The pause after a failed status write.
const RETRY: Duration = Duration::from_secs(1);

/// The input for the statuses of the stack and of the configuration objects.
pub(crate) struct Outcome<'a> {
    pub(crate) applied: ApplyResults,
    pub(crate) evaluation: Option<Evaluation>,
    pub(crate) planned: Option<BTreeSet<ObjectId>>,
    pub(crate) active: Option<&'a Configuration>,
    pub(crate) has_written: bool,
    /// A Helm upgrade is replacing this operator.
    pub(crate) is_superseded: bool,
    /// Every kind has been listed and the holdings are known.
    pub(crate) has_seen_all: bool,
    pub(crate) holdings: Option<Arc<Holdings>>,
    pub(crate) fast_failover: ConditionUpdate,
}

/// The state that limits and debounces status writes.
pub(crate) struct Reporter {
    context: Context,
    writer: Writer,
    /// The time of each object's last status write, by UID. Each write drops the entries older than [`SPACING`].
    written: BTreeMap<String, Instant>,
    /// Each stack's status before a failed write, by UID. The write may have taken effect, and then needs its event.
    unanswered: BTreeMap<String, LoadBalancerStackStatus>,
    /// When the cross-object error of each direct object first appeared, by kind and name.
    error_since: BTreeMap<(&'static str, String), std::time::Instant>,
    sync_deadline: Instant,
    obstacles: Obstacles,
    metallb: metallb::Reported,
    progress_since: Option<Instant>,
    active: ActiveStack,
    /// When a status needs another reconcile. The controller takes it after each one.
    pub(crate) wake: Wake,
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
    pub(crate) fn new(context: Context) -> Self {
        Self {
            writer: Writer::new(context.clone()),
            context,
            written: BTreeMap::new(),
            unanswered: BTreeMap::new(),
            error_since: BTreeMap::new(),
            sync_deadline: Instant::now() + SYNC_TIMEOUT,
            obstacles: Obstacles::default(),
            metallb: metallb::Reported::default(),
            progress_since: None,
            active: ActiveStack::default(),
            wake: Wake::default(),
        }
    }

    /// Reports on a stack that is not active, because another one is or because it is in the wrong namespace.
    pub(crate) async fn inactive_stack(&mut self, cache: &mut Cache, stack: &Stack, cause: Cause, now: Now) {
        let report = blank(stack, StackState::NotActive(cause));
        let (wanted, _) = report::status(&stack.status, &report, &mut Debouncer::default(), now);
        self.write(cache, stack, &wanted).await;
    }

    /// Reports that the speakers of a deleted stack keep running. The event is on their DaemonSet, as the stack is gone.
    pub(crate) fn deleted_stack(&self, active: &Content) {
        let message = missing::after_deletion();
        tracing::warn!("{message}");
        let speakers = reference::<DaemonSet>(&self.context.namespace, SPEAKER, None);
        let reason = if active.require_approval { Reason::ApprovalRequired } else { Reason::NoStack }.as_str();
        self.context.recorder.publish(speakers, EventType::Warning, (reason, "Delete"), message);
    }

    /// Reports on the active stack.
    pub(crate) async fn stack(&mut self, cache: &mut Cache, stack: &Stack, outcome: &Outcome<'_>, now: Now) {
        self.begin(stack, outcome);
        let is_working = matches!(self.active.phase, Phase::Installing | Phase::Changing);
        // A restart on an unchanged cluster must not write a status from incomplete data.
        if !is_working && !outcome.has_seen_all && self.sync_deadline > Instant::now() {
            return self.wake.at(self.sync_deadline);
        }
        let daemonset = cache.get(Watched::Objects(Kind::DaemonSet), &self.context.namespace, SPEAKER);
        let nodes = observe::nodes(cache, outcome.holdings.as_deref());
        let mut fleet = fleet(cache, &nodes, daemonset, stack, now);
        fleet.awaits_operator = outcome.is_superseded;
        match daemonset.filter(|_| !fleet.missing.is_empty() || !fleet.is_rolled_out) {
            Some(set) => fleet.obstacles = self.obstacles.poll(&self.context, set, &fleet.wanted, &mut self.wake).await,
            None => self.obstacles = Obstacles::default(),
        }
        let sessions = outcome.active.map_or_else(Sessions::default, |configuration| {
            Sessions::count(&configuration.content, &nodes, &fleet, &observe::sessions(cache))
                .with_rollout(&observe::participants(cache, &nodes))
        });
        self.wake.at(fleet.look_again.map(|left| Instant::now() + left.unsigned_abs()));
        let source = self.source(stack).await;
        let (acting, partly_connected) = (observe::acting(cache), observe::partly_connected(cache));
        let observed_state = ObservedState {
            stack: &stack.object,
            configuration: outcome.active,
            fleet: &fleet,
            sessions: &sessions,
            acting: &acting,
            partly_connected: &partly_connected,
            api_servers: &observe::api_servers(cache),
            gossip_port: daemonset.map_or(GOSSIP_PORT, gossip_port),
            has_node_rules: daemonset.is_some_and(node_rules::is_enabled),
            holdings: outcome.holdings.as_deref(),
            metallb: &self.metallb.warnings.clone(),
            policy: policy(stack, outcome),
            is_working,
            is_unproved: !self.has_proved(outcome.active) && self.active.phase != Phase::Installing,
            awaits_new: is_working && self.progress_since.is_none_or(|since| since + ANNOUNCE_GRACE > Instant::now()),
        };
        let mut report = report(stack, outcome, &observed_state);
        report.source = source;
        add_declared_fields(&mut report, &observed_state, cache);
        let observed = observe::observed(cache, &self.context.namespace);
        report.inventory = Inventory::read(stack.status.inventory.as_ref()).after(outcome.planned.as_ref(), &observed);
        let (wanted, look_again) = report::status(&stack.status, &report, &mut self.active.debounce, now);
        self.context.metrics.stack.set_conditions(&wanted.conditions);
        let warnings = degraded::warnings(&observed_state);
        self.context.metrics.stack.set_warnings(&warnings);
        let mut problems = Subject::of_stack(&wanted.conditions, &warnings, &fleet);
        problems.extend(observed_state.holdings.into_iter().flat_map(Subject::of_pools));
        self.context.metrics.problems.of_stack.send_replace(problems);
        self.wake.at(look_again.map(Instant::from_std));
        if let Some(until) = self.hold_back(&report) {
            return self.wake.at(until);
        }
        self.wake.at(self.progress_since.map(|since| since + ANNOUNCE_GRACE).filter(|until| *until > Instant::now()));
        self.write(cache, stack, &wanted).await;
    }

    /// Determines whether a change is in progress, including one that the previous leader started.
    fn begin(&mut self, stack: &Stack, outcome: &Outcome<'_>) {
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
            outcome.has_written || outcome.is_superseded || outcome.active.is_some_and(|it| Some(it.number) != shown);
        self.active.phase = match self.active.phase {
            Phase::Installing | Phase::Installed if is_unseen || is_reconciling => Phase::Installing,
            Phase::Installing | Phase::Changing => Phase::Changing,
            _ if is_changing || is_new || is_undecided || is_reconciling => Phase::Changing,
            Phase::Installed | Phase::Steady => Phase::Steady,
        };
    }

    /// Whether the stack has been Ready with this configuration.
    pub(crate) fn has_proved(&self, configuration: Option<&Configuration>) -> bool {
        self.active.proved == configuration.map(|configuration| configuration.number)
    }

    /// Returns the time until which a change in progress stays unreported.
    fn hold_back(&mut self, report: &Report<'_>) -> Option<Instant> {
        if let StackState::Progressing(..) | StackState::Unproved(..) = report.stack_state {
            let since = *self.progress_since.get_or_insert_with(Instant::now);
            return Some(since + PROGRESS_DELAY).filter(|until| *until > Instant::now());
        }
        self.progress_since = None;
        if let StackState::Good(_) = report.stack_state {
            self.active.phase = if self.active.phase == Phase::Installing { Phase::Installed } else { Phase::Steady };
            self.active.proved = report.configuration.map(|it| it.number);
        }
        None
    }

    async fn source(&mut self, stack: &Stack) -> Option<Source> {
        let of = flux_owner(&stack.object)?;
        let is_new = stack.status.observed_generation != Some(stack.generation);
        let before = self.active.source.as_ref().or(stack.status.source.as_ref());
        let now = Instant::now();
        if self.active.source_due.is_none_or(|due| due <= now) || before.is_none() || is_new {
            let owners = source::owners(&self.context.client, &of).await.unwrap_or_default();
            if !owners.is_empty() {
                self.active.flux_owners = owners.iter().map(source::reference).collect();
            }
            self.active.source = Some(operator_core::stack::status::source::source(&of, owners.last(), before, is_new));
            self.active.source_due = Some(now + SOURCE_PERIOD);
        }
        self.wake.at(self.active.source_due);
        self.active.source.clone()
    }

    /// Writes a stack's status if it differs and [`SPACING`] has passed.
    async fn write(&mut self, cache: &mut Cache, stack: &Stack, wanted: &LoadBalancerStackStatus) {
        if *wanted == stack.status {
            if let Some(before) = self.unanswered.remove(&stack.uid) {
                self.emit_events(stack, &before, wanted);
            }
            return;
        }
        if let Some(until) = self.too_early(&stack.uid) {
            return self.wake.at(until);
        }
        match self.writer.status(&stacks(), &stack.object, &json!(wanted)).await {
            Ok(written) => {
                self.record_write(&stack.uid);
                let is_edited = cache.wrote(Watched::Stacks, written);
                let before = self.unanswered.remove(&stack.uid);
                self.emit_events(stack, before.as_ref().unwrap_or(&stack.status), wanted);
                self.wake.at(is_edited.then(Instant::now));
            }
            Err(error) if error.is_not_found() => {}
            Err(error) => {
                tracing::info!(%error, "cannot write the stack's status; retrying");
                self.unanswered.entry(stack.uid.clone()).or_insert_with(|| stack.status.clone());
                self.wake.at(Instant::now() + RETRY);
            }
        }
    }

    /// Reports on each configuration object whether it is active. `is_proved` says that the configuration has been Ready.
    pub(crate) async fn objects(&mut self, cache: &mut Cache, outcome: &Outcome<'_>, is_proved: bool, now: Now) {
        let results = outcome.evaluation.as_ref().map(|evaluation| evaluation.direct.as_slice());
        self.track_errors(results.unwrap_or_default(), now.instant);
        // An object is not reported as active before its configuration is. Errors are reported regardless, and an
        // object that was already active stays so.
        let content = outcome.evaluation.as_ref().and_then(|evaluation| evaluation.content.as_ref());
        let is_active = content == outcome.active.map(|configuration| &configuration.content);
        for (id, object) in configuration_objects(cache, Watched::Objects) {
            // The copy of one of MetalLB's objects shows the result of that object.
            let is_ours = is_ours(&object) && object["metadata"]["annotations"][annotation::COPY_OF].is_null();
            let result = results.into_iter().flatten().find(|v| v.kind == id.kind.as_str() && v.name == id.name);
            let is_active = is_active && (is_proved || !is_edited_path(&id, &object));
            let result = result.filter(|v| is_active || v.error.is_some() || is_reported_active(&object));
            // An object that was just deleted may still be in the cache.
            let is_removed = is_ours && outcome.planned.as_ref().is_some_and(|planned| !planned.contains(&id));
            if is_leaving(&object) || is_removed || (!is_ours && result.is_none()) {
                continue;
            }
            let debounce_end =
                self.error_since.get(&(id.kind.as_str(), id.name.clone())).map(|since| *since + CROSS_OBJECT_DEBOUNCE);
            let debounce_until = debounce_end.filter(|until| *until > now.instant);
            let known = Known {
                id: &id,
                object: &object,
                result: result.filter(|_| !is_ours),
                has_stood: debounce_until.is_none(),
                holdings: outcome.holdings.as_deref(),
                content: outcome.active.map(|configuration| &configuration.content),
            };
            self.wake.at(debounce_until.map(Instant::from_std));
            if let Some(wanted) = object_status::status(known, now.wall) {
                self.write_object(cache, &id, &object, &wanted).await;
            }
        }
        self.objects_elsewhere(cache, now).await;
    }

    /// Reports on the objects in other namespaces that they have no effect there.
    async fn objects_elsewhere(&mut self, cache: &mut Cache, now: Now) {
        for (id, object) in configuration_objects(cache, Watched::Elsewhere) {
            if id.namespace == self.context.namespace || is_leaving(&object) {
                continue;
            }
            if let Some(wanted) = object_status::wrong_namespace(&id, &object, &self.context.namespace, now.wall) {
                self.write_object(cache, &id, &object, &wanted).await;
            }
        }
    }

    fn track_errors(&mut self, results: &[DirectResult], now: std::time::Instant) {
        let is_between = |v: &&DirectResult| v.error.as_ref().is_some_and(|error| error.scope == Scope::BetweenObjects);
        let invalid: Vec<_> = results.iter().filter(is_between).map(|v| (v.kind, v.name.clone())).collect();
        self.error_since.retain(|key, _| invalid.contains(key));
        for key in invalid {
            self.error_since.entry(key).or_insert(now);
        }
    }

    async fn write_object(&mut self, cache: &mut Cache, id: &ObjectId, object: &Value, wanted: &Value) {
        let uid = object["metadata"]["uid"].as_str().unwrap_or_default();
        if let Some(until) = self.too_early(uid) {
            return self.wake.at(until);
        }
        match self.writer.status(&resource_of(id.kind), object, wanted).await {
            Ok(written) => {
                self.record_write(uid);
                let is_own = id.namespace == self.context.namespace;
                let watched = if is_own { Watched::Objects(id.kind) } else { Watched::Elsewhere(id.kind) };
                self.wake.at(cache.wrote(watched, written).then(Instant::now));
            }
            Err(error) if error.is_not_found() => {}
            Err(error) => {
                tracing::info!(%error, "cannot write the status of a configuration object; retrying");
                self.wake.at(Instant::now() + RETRY);
            }
        }
    }

    fn record_write(&mut self, uid: &str) {
        let now = Instant::now();
        self.written.retain(|_, last| now < *last + SPACING);
        self.written.insert(uid.to_owned(), now);
    }

    /// Returns the earliest time for the object's next status write, if that is in the future.
    fn too_early(&self, uid: &str) -> Option<Instant> {
        self.written.get(uid).map(|last| *last + SPACING).filter(|until| *until > Instant::now())
    }

    /// Publishes an event on the stack and on its Flux objects, for which Flux itself reports only `status: 'Failed'`.
    fn publish(&self, stack: &Stack, type_: EventType, reason: &str, message: &str) {
        let namespace = stack.object["metadata"]["namespace"].as_str().unwrap_or_default();
        let object = reference::<crds::LoadBalancerStack>(namespace, &stack.name, Some(&stack.uid));
        self.context.recorder.publish(object, type_, (reason, "Reconcile"), message);

        if stack.uid == self.active.uid && flux_owner(&stack.object).is_some() {
            for owner in &self.active.flux_owners {
                self.context.recorder.publish(owner.clone(), type_, (reason, "Reconcile"), message);
            }
        }
    }

    /// Emits an event when `Stalled` appears or changes, and when the status of `Ready` changes.
    fn emit_events(&self, stack: &Stack, before: &LoadBalancerStackStatus, now: &LoadBalancerStackStatus) {
        let parts = |status: &LoadBalancerStackStatus, type_| {
            condition::get(&status.conditions, type_).map(|c| (c.status.clone(), c.reason.clone(), c.message.clone()))
        };
        let stalled = parts(now, ConditionType::Stalled);
        if let Some((_, reason, message)) =
            stalled.filter(|s| parts(before, ConditionType::Stalled).as_ref() != Some(s))
        {
            self.publish(stack, EventType::Warning, &reason, &message);
            return;
        }
        let (before, after) = (parts(before, ConditionType::Ready), parts(now, ConditionType::Ready));
        let Some((is, reason, message)) = after.filter(|after| before.as_ref().map(|b| &b.0) != Some(&after.0)) else {
            return;
        };
        match is.as_str() {
            "True" => self.publish(stack, EventType::Normal, &reason, &message),
            "False" => self.publish(stack, EventType::Warning, &reason, &message),
            _ => {}
        }
    }
}

/// Adds the newer fields that the stack's CRD declares. The CRD may be older than the operator, and the API
/// server would then refuse the whole status.
fn add_declared_fields(report: &mut Report<'_>, observed: &ObservedState<'_>, cache: &Cache) {
    const FIRST_WITH_NODES_DOWN: u64 = 9;
    const FIRST_WITH_LACKS_NET_ADMIN: u64 = 11;
    const FIRST_WITH_LAST_READY_GENERATION: u64 = 12;
    let crd = cache.get(Watched::Definitions, "", &crds::schema::stack_crd_name());
    let number = crd.and_then(custom_resources::number).unwrap_or(0);

    if number >= FIRST_WITH_NODES_DOWN {
        report.nodes_down = observed.nodes_down();
    }
    if number >= FIRST_WITH_LACKS_NET_ADMIN {
        report.lacks_net_admin = degraded::lacks_net_admin(observed);
    }
    report.records_ready_generation = number >= FIRST_WITH_LAST_READY_GENERATION;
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
        records_ready_generation: false,
        peers: Vec::new(),
        sessions: None,
        source: None,
        inventory: Inventory::default(),
    }
}

fn report<'a>(stack: &'a Stack, outcome: &'a Outcome<'_>, observed_state: &ObservedState<'a>) -> Report<'a> {
    let steps = conditions::steps(&outcome.applied, observed_state);
    // Without speakers there is no data path to evaluate.
    let works = outcome.active.is_some() && !observed_state.fleet.wanted.is_empty();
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
        configuration: outcome.active,
        holdings: outcome.holdings.as_deref(),
        speakers: Some(observed_state.fleet.summary()),
        peers: observed_state.sessions.by_peer(),
        sessions: observed_state.sessions.summary(),
        ..blank(stack, stack_state)
    }
}

/// Reports the fields that are set and have no effect.
fn not_yet_supported(stack: &Stack, outcome: &Outcome<'_>) -> ConditionUpdate {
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
fn spec_of<'a>(stack: &'a Stack, outcome: &'a Outcome<'_>) -> Option<&'a crds::LoadBalancerStackSpec> {
    let merged = outcome.evaluation.as_ref().and_then(|evaluation| evaluation.spec.as_ref());
    merged.or_else(|| stack.spec.as_ref().ok())
}

fn policy(stack: &Stack, outcome: &Outcome<'_>) -> crds::stack::ReadyPolicy {
    spec_of(stack, outcome).and_then(|spec| spec.ready_policy).unwrap_or_default()
}

fn fleet(cache: &Cache, nodes: &[Node], daemonset: Option<&Value>, stack: &Stack, now: Now) -> Fleet {
    let ready = fleet::ready_nodes(cache.all(Watched::Slices));
    let spared = (report::ready(&stack.status) == Ready::True).then_some(now.wall);
    fleet::evaluate(nodes, daemonset, &ready, spared)
}

/// Whether the object is a peer or an advertisement that was active before an edit. Flux may apply it without checking
/// the stack, so its new generation is reported only once the stack has been Ready with it.
fn is_edited_path(id: &ObjectId, object: &Value) -> bool {
    [Kind::BGPPeer, Kind::BGPAdvertisement, Kind::L2Advertisement].contains(&id.kind)
        && json::condition(object, ConditionType::Ready.as_str())["status"] == "True"
}

fn is_reported_active(object: &Value) -> bool {
    let status: ObjectStatus = serde_json::from_value(object["status"].clone()).unwrap_or_default();
    status.observed_generation == object["metadata"]["generation"].as_i64()
        && condition::get(&status.conditions, ConditionType::Ready).is_some_and(|ready| ready.status == "True")
}

fn configuration_objects(cache: &Cache, watched: fn(Kind) -> Watched) -> Vec<(ObjectId, Value)> {
    let all = Kind::CONFIGURATION.into_iter().flat_map(|kind| {
        cache.all(watched(kind)).map(move |object| {
            let text = |field: &str| object["metadata"][field].as_str().unwrap_or_default();
            (ObjectId::new(kind, text("namespace"), text("name")), object.clone())
        })
    });
    all.collect()
}
