//! The stack controller: reconciles the LoadBalancerStack and the configuration objects.
//!
//! It reconciles after a relevant input, at the stack's interval, and at deadlines that an earlier reconcile set. It is
//! level-triggered: each reconcile starts from the cache and may stop at any step, and the next one finishes the work,
//! even on another replica. The state between reconciles only saves requests or measures time.
//!
//! This file decides when a reconcile runs, and `reconcile` has its steps.

mod apply;
pub(super) mod cache;
mod configure;
mod definitions;
mod metallb;
mod node_rules;
mod observe;
mod obstacles;
mod own_pod;
mod pool_changes;
mod reconcile;
mod report;
mod source;

use super::client::Client;
use super::output::{Measurement, Output};
use super::request::Caller;
use super::watch::{WatchEvent, Watched};
use super::{Setup, TRACED};
use crate::address::{Allocator, Holdings};
use crate::cluster::{ByName, Changes, Node};
use crate::history::Commit;
use crate::stack::children::daemonset::OwnPod;
use crate::stack::configuration::active::Stored;
use crate::stack::configuration::approval::History;
use crate::stack::configuration::empty_configuration;
use crate::stack::input::election::{StackRole, elect};
use crate::stack::input::manifests::Stack;
use crate::stack::object::Kind;
use crate::stack::rollout::Stager;
use crate::stack::status::update::ConditionUpdate;
use crate::time::{Now, Wake};
use cache::Cache;
use crds::names::object::{CONFIGURATION, CONFIGURATION_COPY, SPEAKER};
use crds::{Configuration, LoadBalancerStackSpec, SpeakerStatus};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use pool_changes::PoolChanges;
use reconcile::Reconcile;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tracing::Span;

/// The delay after an input, so that a burst of changes causes one reconcile.
const DEBOUNCE: Duration = Duration::from_millis(20);
/// How long a new leader waits for all lists before it acts on incomplete data.
const SYNC_TIMEOUT: Duration = Duration::from_secs(10);
/// The default of `spec.interval`.
const INTERVAL: Duration = Duration::from_secs(600);

pub(super) struct Controller {
    pub(super) context: Context,
    /// The status of the active stack after a reconcile, until the history takes it.
    pub(super) commit: Option<Commit>,
    running: Option<Reconcile>,
    /// The updates that have arrived during a reconcile, which must see one state of the cluster.
    deferred: Vec<Update>,
    /// The trace of the next reconcile. It starts with the first input that causes that reconcile.
    next_span: Option<Span>,
    resync_at: Wake,
    failures: u32,
    watches: BTreeSet<Watched>,
    pool_changes: PoolChanges,
    /// Until then, statuses and new Services wait for the first list of each kind.
    lists_due: Instant,

    /// `None` until the Service controller has completed its initial sync.
    holdings: Option<Arc<Holdings>>,
    fast_failover: ConditionUpdate,

    active: Option<Arc<Configuration>>,
    /// `None` until the stored configuration has been read.
    published: Option<Published>,
    /// The highest number that the configuration's ConfigMap has had.
    stored_number: u64,
    history: History,
    stager: Stager,
    /// The UID and the spec of the stack that was last accepted.
    last_good: Option<(String, LoadBalancerStackSpec)>,
    /// The pending change of each pass that would take addresses from Services: its digest and when it first appeared.
    removals: BTreeMap<configure::Pass, (String, Instant)>,
    gone_since: Option<Instant>,

    remembered: Remembered,
    node_rules: node_rules::Permission,
    reporter: report::Reporter,
}

/// What every step of a reconcile needs.
pub(super) struct Context {
    setup: Setup,
    cache: Cache,
    pub(super) client: Client,
    now: Now,
    /// When to reconcile again.
    wake: Wake,
}

/// The state that only saves requests. Each resync drops it, and so compares everything.
#[derive(Default)]
struct Remembered {
    definitions: definitions::Definitions,
    settled: apply::Settled,
    refusals: metallb::Refusals,
    own_pod: Option<OwnPod>,
    secret_good_until: Option<Instant>,
    /// The event about the deletion of the stack was emitted. Events expire, so each resync emits it again.
    has_reported_deletion: bool,
}

/// What the other controllers act on.
#[derive(Clone)]
pub(super) struct Published {
    /// The active configuration, or a placeholder with the number 0.
    pub(super) configuration: Arc<Configuration>,
    /// The configuration is active and a stack exists, so speakers will run.
    pub(super) has_stack: bool,
    /// MetalLB's controller may allocate from the same pools, so the Service controller must not.
    pub(super) is_paused: bool,
}

/// An input that may cause a reconcile.
pub(super) enum Update {
    Watched(Watched, WatchEvent),
    Nodes(ByName<Node>),
    Speakers(Changes<SpeakerStatus>),
    Slices(ByName<EndpointSlice>),
    /// A value outside the cache has changed.
    Other,
}

impl Controller {
    pub(super) fn new(setup: Setup, now: Now) -> Self {
        let (cache, client) = (Cache::default(), Client::new(Caller::Stack));
        let mut controller = Self {
            context: Context { setup, cache, client, now, wake: Wake(Some(now.instant)) },
            commit: None,
            running: None,
            deferred: Vec::new(),
            next_span: None,
            resync_at: Wake::default(),
            failures: 0,
            watches: BTreeSet::new(),
            pool_changes: PoolChanges::default(),
            lists_due: now.instant + SYNC_TIMEOUT,
            holdings: None,
            fast_failover: ConditionUpdate::Unchanged,
            active: None,
            published: None,
            stored_number: 0,
            history: History::default(),
            stager: Stager::default(),
            last_good: None,
            removals: BTreeMap::new(),
            gone_since: None,
            remembered: Remembered::default(),
            node_rules: node_rules::Permission::default(),
            reporter: report::Reporter::new(now.instant + SYNC_TIMEOUT),
        };
        Watched::FROM_START.into_iter().for_each(|watched| controller.watch(watched));
        controller
    }

    pub(super) fn active(&self) -> Option<&Configuration> {
        self.active.as_deref()
    }

    pub(super) const fn published(&self) -> Option<&Published> {
        self.published.as_ref()
    }

    pub(super) const fn is_reconciling(&self) -> bool {
        self.running.is_some()
    }

    /// Whether the pools may be about to change.
    pub(super) const fn has_pending_pools(&self) -> bool {
        self.pool_changes.are_pending()
    }

    /// Whether a change of the pools has been postponed since the last call.
    pub(super) fn take_postponed_pools(&mut self) -> bool {
        mem::take(&mut self.pool_changes.has_just_postponed)
    }

    pub(super) fn handle_update(&mut self, update: Update, now: Now) {
        if let Update::Watched(watched, event) = &update {
            self.pool_changes.handle_event(&self.context.cache, *watched, event);
        }
        if self.is_reconciling() {
            return self.defer(update);
        }

        let cache = &mut self.context.cache;
        let needs_reconcile = match update {
            // An event may have been under way when its watch ended.
            Update::Watched(watched, event) => self.watches.contains(&watched) && cache.update(watched, event),
            Update::Nodes(nodes) => cache.update_nodes(nodes),
            Update::Speakers(changes) => cache.update_speakers(changes),
            Update::Slices(slices) => cache.update_slices(&slices),
            Update::Other => true,
        };
        if needs_reconcile || self.pool_changes.is_unread {
            self.next_span.get_or_insert_with(reconcile_span);
            self.context.wake.at(now.instant + DEBOUNCE);
        }
    }

    /// A snapshot replaces the one before, so that a slow reconcile does not keep every version of a busy speaker.
    fn defer(&mut self, mut update: Update) {
        // The operator itself keeps rewriting the ledger and the history, which are large.
        if let Update::Watched(watched @ Watched::Objects(Kind::ConfigMap), WatchEvent::Applied(newer)) = &update {
            let is_older = |object: &Value| object["metadata"]["uid"] == newer["metadata"]["uid"];
            self.deferred.retain(|it| !matches!(it, Update::Watched(of, WatchEvent::Applied(object)) if of == watched && is_older(object)));
        }
        if let Update::Watched(..) = update {
            return self.deferred.push(update);
        }

        let position = self.deferred.iter().position(|it| mem::discriminant(it) == mem::discriminant(&update));
        let replaced = position.map(|position| self.deferred.remove(position));
        if let (Some(Update::Speakers(earlier)), Update::Speakers(changes)) = (replaced, &mut update) {
            let mut latest = BTreeMap::from_iter(earlier);
            latest.extend(changes.drain(..));
            changes.extend(latest);
        }
        self.deferred.push(update);
    }

    pub(super) fn handle_holdings(&mut self, holdings: &Arc<Holdings>, now: Now) {
        if self.holdings.as_ref().is_none_or(|known| !Arc::ptr_eq(known, holdings)) {
            self.holdings = Some(Arc::clone(holdings));
            self.handle_update(Update::Other, now);
        }
    }

    pub(super) fn handle_fast_failover(&mut self, condition: ConditionUpdate, now: Now) {
        self.fast_failover = condition;
        self.handle_update(Update::Other, now);
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        if self.is_reconciling() { None } else { self.context.wake.0 }
    }

    /// Begins or continues a reconcile. Returns whether there was anything to do.
    pub(super) fn advance(&mut self, allocator: &Allocator, now: Now) -> bool {
        if self.context.client.is_waiting() || (!self.is_reconciling() && !self.context.wake.take_due(now.instant)) {
            return false;
        }
        self.context.now = now;
        if !self.context.cache.has_first_lists() {
            return true;
        }

        if let Some(mut reconcile) = self.running.take().or_else(|| self.start()) {
            if reconcile.span.clone().in_scope(|| self.resume(&mut reconcile, allocator)).is_pending() {
                self.running = Some(reconcile);
                return true;
            }
            self.context.client.measure(Measurement::Reconcile(reconcile.began));
        }
        self.rest();
        true
    }

    fn start(&mut self) -> Option<Reconcile> {
        if self.resync_at.take_due(self.context.now.instant) {
            self.remembered = Remembered::default();
        }
        self.publish_stored();
        self.pool_changes.begin_reconcile();
        let span = self.next_span.take().unwrap_or_else(reconcile_span);
        span.clone().in_scope(|| self.begin(span))
    }

    /// Ends a reconcile.
    fn rest(&mut self) {
        let Context { setup, cache, now, .. } = &self.context;
        let stacks = Vec::from_iter(cache.all(Watched::Stacks).cloned());
        let mut roles = elect(&stacks, &setup.namespace).into_iter().zip(&stacks);
        let active = roles.find(|(role, _)| matches!(role, StackRole::Active));
        self.commit = Some(active.map(|(_, stack)| Commit::of(&Stack::read(stack).status)).unwrap_or_default());

        // A shorter interval takes effect immediately.
        let now = *now;
        self.resync_at.at(now.instant + self.interval().mul_f64(1.0 + setup.jitter / 10.0));
        self.context.wake.at(self.resync_at.0);
        for update in mem::take(&mut self.deferred) {
            self.handle_update(update, now);
        }
    }

    /// The interval of the full resync, from the active stack.
    fn interval(&self) -> Duration {
        let text = self.last_good.as_ref().and_then(|(_, spec)| spec.interval.as_deref());
        text.and_then(crds::duration::parse).unwrap_or(INTERVAL).max(Duration::from_secs(1))
    }

    fn watch(&mut self, watched: Watched) {
        if self.watches.insert(watched) {
            self.context.client.outputs.push_back(Output::Watch(watched));
        }
    }

    fn unwatch(&mut self, watched: Watched) {
        if self.watches.remove(&watched) {
            self.context.cache.clear(watched);
            self.context.client.outputs.push_back(Output::Unwatch(watched));
        }
    }

    /// On the first call, publishes the stored configuration, or else its copy. It is active before anything is evaluated.
    fn publish_stored(&mut self) {
        let stored = self.context.stored(CONFIGURATION);
        self.stored_number = self.stored_number.max(stored.number());
        if self.published.is_none() {
            self.active = stored.intact().or_else(|| self.context.stored(CONFIGURATION_COPY).intact()).map(Arc::new);
            self.publish(None);
        }
    }

    /// Passes the active configuration on. Without one, the placeholder keeps some settings of the `former` one.
    fn publish(&mut self, former: Option<&Configuration>) {
        // Until the pods are known, MetalLB's controller may run.
        let is_paused = self.published.as_ref().map_or_else(|| self.serves_metallb(), |published| published.is_paused);
        let Context { setup, cache, client, .. } = &mut self.context;
        let placeholder = || Arc::new(empty_configuration(former, &setup.load_balancer_class));
        let mut stacks = cache.all(Watched::Stacks);
        let has_stack = self.active.is_some() && stacks.any(|it| it["metadata"]["namespace"] == setup.namespace);
        self.published =
            Some(Published { configuration: self.active.clone().unwrap_or_else(placeholder), has_stack, is_paused });
        client.measure(Measurement::Configuration(self.active.as_ref().map(|active| active.number)));
    }
}

impl Context {
    /// A cached object of the operator's namespace.
    fn own(&self, kind: Kind, name: &str) -> Option<&Value> {
        self.cache.get(Watched::Objects(kind), &self.setup.namespace, name)
    }

    fn stored(&self, config_map: &str) -> Stored {
        Stored::read(self.own(Kind::ConfigMap, config_map))
    }

    fn has_speakers(&self) -> bool {
        self.own(Kind::DaemonSet, SPEAKER).is_some()
    }
}

/// The field `stack` is set once the active stack is known.
fn reconcile_span() -> Span {
    tracing::info_span!(target: TRACED, parent: None, "reconcile", stack = tracing::field::Empty)
}
