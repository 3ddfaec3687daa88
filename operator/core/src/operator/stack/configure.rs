//! The steps of a reconcile that evaluate the configuration and plan the children.
//!
//! A child that the API server rejects, or whose name is taken, counts as a validation error. The previous stack then
//! stays active, together with the direct objects. A commit is applied object by object, so a change that takes
//! addresses from Services first waits for the rest of the commit.

use super::reconcile::{Progress, Step};
use super::{Context, Controller, observe, own_pod};
use crate::address::{Allocator, Holdings};
use crate::operator::Prediction;
use crate::operator::output::Measurement;
use crate::operator::request::{Request, Verb};
use crate::operator::watch::Watched;
use crate::reach;
use crate::stack::children::daemonset::{self, OwnPod};
use crate::stack::children::plan::{Plan, PlanInput, StepName, plan};
use crate::stack::configuration::accept::{digest_of_offered, has_same_pools, takes_from_holders};
use crate::stack::configuration::active::next;
use crate::stack::configuration::annex::{AcceptedSpeakers, Annex};
use crate::stack::configuration::guard::{Situation, Surroundings};
use crate::stack::configuration::{Evaluation, Settings, StackPresence, evaluate, guard, metallb, missing};
use crate::stack::input::manifests::Stack;
use crate::stack::input::password;
use crate::stack::object::{Kind, ObjectId};
use crate::stack::status::kstatus::CROSS_OBJECT_DEBOUNCE;
use crate::stack::status::observed::ApplyResults;
use crds::LoadBalancerStackSpec;
use crds::configuration::{Configuration, Content, Turns};
use crds::names::object::{BGP_PASSWORDS, CONFIGURATION, CONFIGURATION_COPY, MEMBERSHIP_SECRET};
use crds::stack::Rollout;
use serde_json::json;
use std::collections::BTreeSet;
use std::mem;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;

/// How long the metadata of the membership Secret, which is not watched, stays cached.
const SECRET_GOOD_FOR: Duration = Duration::from_secs(600);

/// The configuration that an attempt activates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Pass {
    /// The stack and the direct objects as they are.
    AsWritten,
    /// The previous stack with the current direct objects, after the API server rejected the current stack.
    AsBefore,
}

/// An evaluation to activate.
#[derive(Default)]
pub(super) struct Attempt {
    evaluation: Evaluation,
    pub(super) wanted: Option<Configuration>,
    /// `None` until the Service controller has published the holdings.
    holdings: Option<Arc<Holdings>>,
    /// In the pass [`Pass::AsBefore`], the results of the first pass.
    rejected: Option<ApplyResults>,
    /// The stack's UID and spec, once the children have been planned from them.
    planned_from: Option<(String, LoadBalancerStackSpec)>,
}

impl Controller {
    /// Evaluates the configuration, and plans it unless it has to wait.
    pub(super) fn attempt(&mut self, pass: Pass, progress: &mut Progress, allocator: &Allocator) -> Step {
        let holdings = self.holdings.clone();
        let presence = if pass == Pass::AsWritten { progress.presence() } else { StackPresence::Grace };
        let mut evaluation = self.evaluate(presence, progress.stack.as_ref(), holdings.as_deref());
        if let Some(wanted) = evaluation.content.as_ref().filter(|_| pass == Pass::AsWritten) {
            self.history.handle_wanted(wanted, self.context.now.instant);
        }
        if let Some(holdings) = holdings.as_deref().filter(|_| !matches!(presence, StackPresence::Gone)) {
            self.guard(&mut evaluation, progress.stack.as_ref(), holdings, allocator);
        }
        let least = self.least_number(progress.stack.as_ref());
        let wanted = evaluation.content.clone().map(|content| next(self.active(), least, content));
        let rejected = (pass == Pass::AsBefore).then(|| mem::take(&mut progress.applied));
        if pass == Pass::AsWritten {
            progress.applied.errors.clone_from(&evaluation.errors);
            progress.applied.warnings.clone_from(&evaluation.warnings);
        }

        progress.planned = None;
        let mut attempt = Attempt { evaluation, wanted, holdings, rejected, planned_from: None };
        if self.must_wait(pass, attempt.wanted.as_ref(), attempt.holdings.as_deref()) {
            let versions = [attempt.wanted.as_ref(), self.active()];
            let digests = versions.map(|version| version.map(|it| &it.digest));
            progress.is_postponed = digests[0] != digests[1];
            if matches!(versions, [Some(wanted), Some(active)] if !has_same_pools(&wanted.content, &active.content)) {
                self.pool_changes.postpone();
            }
            return self.end_attempt(&mut attempt, progress, allocator);
        }
        Step::Plan(Box::new(attempt))
    }

    /// Falls back to the previous stack if the API server has rejected a valid one.
    pub(super) fn end_attempt(
        &mut self,
        attempt: &mut Attempt,
        progress: &mut Progress,
        allocator: &Allocator,
    ) -> Step {
        let Attempt { mut evaluation, rejected, planned_from, .. } = mem::take(attempt);
        // A rejected stack was never active, so the next error must not fall back to it.
        if progress.applied.errors.is_empty() && planned_from.is_some() {
            self.last_good = planned_from;
        }

        if let Some(rejected) = rejected {
            let mut again = mem::replace(&mut progress.applied, rejected);
            progress.applied.runs.append(&mut again.runs);
            progress.applied.prune_failure = progress.applied.prune_failure.take().or(again.prune_failure);
            evaluation.errors.clone_from(&progress.applied.errors);
        } else if evaluation.errors.is_empty() && !progress.applied.errors.is_empty() {
            return self.attempt(Pass::AsBefore, progress, allocator);
        }
        self.context.client.measure(Measurement::Stale(!progress.applied.errors.is_empty()));
        progress.evaluation = Some(evaluation);
        self.conclude(progress)
    }

    /// Keeps the endpoints of the API server's Service current while the stack is suspended. They are not configuration.
    pub(super) fn follow_api_servers(&mut self, progress: &mut Progress) -> Step {
        let Some(active) = self.active().filter(|active| active.content.api_server.is_some()) else {
            return self.conclude(progress);
        };
        let servers = observe::api_servers(&self.context.cache);
        let plan = Plan::default().with_api_server(&progress.ownership, &active.content, &servers);
        Step::Apply(Box::new(self.compare(&plan, false)), None)
    }

    /// Evaluates everything that users wrote, with this operator's settings.
    fn evaluate(&self, presence: StackPresence<'_>, stack: Option<&Stack>, holdings: Option<&Holdings>) -> Evaluation {
        let Context { setup, cache, .. } = &self.context;
        let settings =
            Settings { load_balancer_class: &setup.load_balancer_class, needs_image: setup.pod_name.is_none() };
        let mut evaluation = evaluate(cache, settings, presence, self.active(), holdings);
        let active = self.active().map(|active| &active.content);
        if let Some(content) = &mut evaluation.content {
            let revision = active.map_or(0, |active| active.password_revision);
            content.password_revision =
                password::revision(&self.collected_passwords(), revision, &evaluation.passwords);
        }
        if let Some(pod) = self.metallb_controller() {
            metallb::hold_for_controller(&mut evaluation, stack, active, holdings.is_some(), pod);
        }
        evaluation
    }

    fn guard(&self, evaluation: &mut Evaluation, stack: Option<&Stack>, holdings: &Holdings, allocator: &Allocator) {
        let Context { setup, cache, .. } = &self.context;
        if setup.prediction == Some(Prediction::Approved) || stack.is_some_and(|stack| self.is_first_install(stack)) {
            return;
        }

        if let Some(Configuration { content: active, .. }) = self.active() {
            let speakers = evaluation.spec.as_ref().map(daemonset::settings).unwrap_or_default();
            let collected = self.collected_passwords();
            let new_passwords = BTreeSet::from_iter(password::changed(&collected, &evaluation.passwords).cloned());
            let changed = evaluation.content.as_ref().filter(|wanted| *wanted != active);
            let situation = Situation {
                password_versions: if new_passwords.is_empty() {
                    Vec::new()
                } else {
                    observe::password_versions(cache)
                },
                new_passwords,
                successors: changed.map(|wanted| allocator.successors(active, wanted)).unwrap_or_default(),
                held: self.stored_annex().held,
                ..observe::situation(cache, &setup.namespace, &speakers, holdings)
            };
            if setup.prediction.is_some() && situation.nodes.iter().all(|node| node.interfaces.is_none()) {
                self.guard_without_reports(evaluation, stack, active, (holdings, &situation));
            } else {
                guard::apply(evaluation, stack, active, &self.history, (holdings, &situation));
            }
        } else if self.has_lost_configuration() {
            missing::hold_after_loss(evaluation, stack);
        }
    }

    /// Assumes that each node that the speakers' placement selects has a speaker, and the right interfaces.
    fn guard_without_reports(
        &self,
        evaluation: &mut Evaluation,
        stack: Option<&Stack>,
        active: &Content,
        (holdings, situation): (&Holdings, &Situation),
    ) {
        let present = self.stored_annex().speakers.map(|accepted| accepted.settings).unwrap_or_default();
        let wanted = evaluation.spec.as_ref().map_or_else(|| present.clone(), daemonset::settings);
        let pod = daemonset::pod(&present, &OwnPod::default());
        let nodes = Vec::from_iter(self.context.cache.nodes.values().map(|node| reach::Node::new(node, None, &pod)));
        let [before, after] = [&present, &wanted].map(|speakers| reach::Node::with_speaker(&nodes, speakers));
        let nodes = (!nodes.is_empty()).then_some([&before[..], &after[..]]);
        guard::enforce(evaluation, stack, active, &self.history, Surroundings { holdings, nodes, situation });
    }

    /// Whether a stack has yet to get speakers. An uninstall leaves the stored configuration behind, but nothing uses it.
    fn is_first_install(&self, stack: &Stack) -> bool {
        let was_accepted = self.last_good.as_ref().is_some_and(|(uid, _)| *uid == stack.uid)
            || self.stored_annex().speakers.is_some_and(|speakers| speakers.stack == stack.uid);
        !self.context.has_speakers() && !was_accepted && !guard::is_holding(stack)
    }

    fn stored_annex(&self) -> Annex {
        Annex::read(
            [CONFIGURATION, CONFIGURATION_COPY].into_iter().find_map(|it| self.context.own(Kind::ConfigMap, it)),
        )
    }

    /// Whether speakers use a configuration that this operator does not have.
    fn has_lost_configuration(&self) -> bool {
        self.active.is_none() && self.context.has_speakers() && !observe::acting(&self.context.cache).is_empty()
    }

    fn collected_passwords(&self) -> password::Passwords {
        password::of_collected(self.context.cache.get(Watched::Passwords, &self.context.setup.namespace, BGP_PASSWORDS))
    }

    /// The number that the next configuration must exceed. The stack's status and the speakers remember it even if the
    /// ConfigMap was deleted.
    fn least_number(&self, stack: Option<&Stack>) -> u64 {
        let in_status = stack.and_then(|stack| stack.status.configuration.as_ref()).map_or(0, |c| c.number);
        observe::acting(&self.context.cache).into_values().fold(self.stored_number.max(in_status), u64::max)
    }

    /// Whether the active configuration must not change yet. Either the holdings are unknown, or the rest of the commit
    /// matters: its next object may offer removed addresses again, an approval is for the commit as a whole, and a
    /// guard that the commit turns off must still evaluate its other objects.
    fn must_wait(&mut self, pass: Pass, wanted: Option<&Configuration>, holdings: Option<&Holdings>) -> bool {
        let change = self.active.as_ref().zip(wanted).filter(|(present, wanted)| wanted.digest != present.digest);
        let Some((present, wanted)) = change else {
            self.removals.remove(&pass);
            // The guard also covers the speakers' placement, which the active configuration may not record.
            let is_guarded = self.active.as_ref().is_some_and(|it| it.content.rollout == Rollout::Guarded);
            return holdings.is_none() && (is_guarded || self.has_lost_configuration());
        };
        let Some(holdings) = holdings else { return true };
        let offered = digest_of_offered(&wanted.content);
        let is_guarded = present.content.require_approval && offered != digest_of_offered(&present.content);
        let ends_guard = present.content.rollout == Rollout::Guarded && wanted.content.rollout != Rollout::Guarded;
        if !is_guarded && !ends_guard && !takes_from_holders(&present.content, &wanted.content, &holdings.by_address) {
            self.removals.remove(&pass);
            return false;
        }
        let now = self.context.now.instant;
        let waiting = self.removals.entry(pass).or_insert_with(|| (offered.clone(), now));
        if waiting.0 != offered {
            *waiting = (offered, now);
        }
        let until = waiting.1 + CROSS_OBJECT_DEBOUNCE;
        self.context.wake.at(Some(until).filter(|until| *until > now));
        until > now
    }

    /// Plans the children of the evaluated stack, or those of the last good one.
    pub(super) fn plan(&mut self, attempt: &mut Attempt, progress: &mut Progress, allocator: &Allocator) -> Poll<Step> {
        if let Err(failure) = ready!(self.read_unwatched(progress.stack.is_some())) {
            progress.applied.fail(StepName::Membership, failure);
            return Poll::Ready(self.end_attempt(attempt, progress, allocator));
        }
        let stack = progress.stack.as_ref();
        let evaluated =
            stack.zip(attempt.evaluation.spec.as_ref()).map(|(stack, spec)| (stack.uid.clone(), spec.clone()));
        let last_good = || self.last_good.clone().filter(|(uid, _)| stack.is_some_and(|stack| stack.uid == *uid));
        let spec = evaluated.clone().or_else(last_good).map(|(_, spec)| spec);

        let speakers = match (stack, &spec) {
            (Some(stack), Some(spec)) => {
                Some(AcceptedSpeakers { stack: stack.uid.clone(), settings: daemonset::settings(spec) })
            }
            _ => self.stored_annex().speakers.filter(|stored| stack.is_none_or(|stack| stack.uid == stored.stack)),
        };
        let content = attempt.wanted.as_ref().map(|wanted| &wanted.content);

        let mut has_node_rules = false;
        if stack.is_some() && speakers.is_some() && content.is_some_and(|content| content.node_rules) {
            match ready!(self.node_rules.is_granted(&mut self.context)) {
                Ok(is_granted) => has_node_rules = is_granted,
                Err(failure) => {
                    progress.applied.fail(StepName::Speakers, failure);
                    return Poll::Ready(self.end_attempt(attempt, progress, allocator));
                }
            }
        }

        let turns = self.turns(attempt.wanted.as_ref(), attempt.holdings.as_deref());
        let held = attempt.evaluation.hold.as_ref().filter(|hold| !hold.is_approved).map(|hold| hold.record.clone());
        let mut plan = self.plan_children(attempt, spec.as_ref(), &Annex { turns, held, speakers }, progress);
        if has_node_rules {
            let api_server = content.and_then(|content| content.api_server.as_ref());
            plan = plan.with_node_rules(api_server.map(|_| observe::api_servers(&self.context.cache)).as_ref());
        }
        let is_whole = spec.is_some() || matches!(progress.presence(), StackPresence::Gone);
        progress.planned = is_whole.then(|| plan.ids());
        attempt.planned_from = evaluated;
        Poll::Ready(Step::Apply(Box::new(self.compare(&plan, is_whole)), Some(Box::new(mem::take(attempt)))))
    }

    fn plan_children(
        &self,
        attempt: &Attempt,
        spec: Option<&LoadBalancerStackSpec>,
        annex: &Annex,
        progress: &Progress,
    ) -> Plan {
        let (ownership, wanted) = (&progress.ownership, attempt.wanted.as_ref());
        let own = self.remembered.own_pod.clone().unwrap_or_default();
        let mut plan = plan(PlanInput { ownership, spec, configuration: wanted, annex, own: &own });
        let Some(Configuration { content, .. }) = wanted else { return plan };

        // A peer that stays at its last good version keeps the password that it has.
        let mut passwords = self.collected_passwords();
        passwords.extend(attempt.evaluation.passwords.clone());
        let cache = &self.context.cache;
        plan = plan.with_passwords(ownership, content, &passwords);
        plan = plan.with_api_server(ownership, content, &observe::api_servers(cache));
        if content.metallb.is_some() {
            plan = plan.with_metallb(ownership, content, &observe::observed(cache, &ownership.namespace));
        }
        plan
    }

    /// The turns to store beside the `wanted` configuration.
    fn turns(&mut self, wanted: Option<&Configuration>, holdings: Option<&Holdings>) -> Turns {
        let stored = self.stored_annex().turns;
        let context = &mut self.context;
        let Some((wanted, holdings)) = wanted.zip(holdings) else { return stored };
        let participants = observe::participants(&context.cache, &observe::nodes(&context.cache, Some(holdings)));
        let turns = self.stager.turns(stored, wanted, (&participants, holdings), context.now.instant);
        context.wake.at(self.stager.poll_timeout());
        turns
    }

    /// Reads the objects that are not watched: the operator's pod and the metadata of the membership Secret. The
    /// Secret's key thus never reaches the cache.
    fn read_unwatched(&mut self, has_stack: bool) -> Poll<Result<(), String>> {
        // Only the speakers inherit from the pod, and they require a stack.
        if self.remembered.own_pod.is_none() && has_stack {
            self.remembered.own_pod = Some(ready!(own_pod::read(&mut self.context))?);
        }
        let Context { setup, cache, client, now, .. } = &mut self.context;
        if self.remembered.secret_good_until.is_none_or(|until| until <= now.instant) {
            let id = ObjectId::new(Kind::Secret, &setup.namespace, MEMBERSHIP_SECRET);
            let found =
                ready!(client.ask(Request::new(&id, Verb::Get).metadata_only())).map_err(|it| it.to_string())?;
            cache.removed(&id);
            if !found.is_null() {
                cache.wrote(Watched::of(&id), json!({"metadata": found["metadata"]}));
            }
            self.remembered.secret_good_until = Some(now.instant + SECRET_GOOD_FOR);
        }
        Poll::Ready(Ok(()))
    }
}
