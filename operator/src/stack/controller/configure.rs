//! The steps of a reconcile after the CRDs: evaluates the configuration, plans the children and applies them.
//!
//! A child that the API server rejects, or whose name is taken, counts as a validation error. The previous stack then
//! stays active, together with the direct objects. A commit is applied object by object, so a change that takes
//! addresses from Services first waits for the rest of the commit.

use super::{Controller, SECRET_GOOD_FOR};
use crate::context::Context;
use crate::stack::apply;
use crate::stack::cache::Watched;
use crate::stack::observe;
use crate::stack::own_pod;
use crate::wake::Wake;
use crds::configuration::{Configuration, Turns};
use crds::names::object::{BGP_PASSWORDS, CONFIGURATION, CONFIGURATION_COPY, MEMBERSHIP_SECRET, TURNS_KEY};
use crds::stack::Rollout;
use operator_core::address::Holdings;
use operator_core::stack::children::daemonset;
use operator_core::stack::children::diff::prune;
use operator_core::stack::children::plan::{Plan, PlanInput, StepName, plan};
use operator_core::stack::configuration::accept::{digest_of_offered, takes_from_holders};
use operator_core::stack::configuration::active::next;
use operator_core::stack::configuration::{
    Evaluation, Settings, StackPresence, evaluate, guard, metallb, missing, preemption,
};
use operator_core::stack::input::manifests::Stack;
use operator_core::stack::input::password;
use operator_core::stack::object::{Kind, ObjectId, Ownership};
use operator_core::stack::rollout::Participant;
use operator_core::stack::status::kstatus::CROSS_OBJECT_DEBOUNCE;
use operator_core::stack::status::observed::ApplyResults;
use std::collections::BTreeSet;
use tokio::time::Instant;

/// The configuration that an attempt activates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Pass {
    /// The stack and the direct objects as they are.
    AsWritten,
    /// The previous stack with the current direct objects, after the API server rejected the current stack.
    AsBefore,
}

/// An evaluation to activate.
struct Attempt<'a> {
    pass: Pass,
    presence: StackPresence<'a>,
    evaluation: Evaluation,
    /// `None` until the Service controller has published the holdings.
    holdings: Option<&'a Holdings>,
}

/// The result of an attempt.
#[derive(Default)]
pub(super) struct Configured {
    pub(super) evaluation: Option<Evaluation>,
    /// The desired children, if the plan is complete.
    pub(super) planned: Option<BTreeSet<ObjectId>>,
    pub(super) has_written: bool,
}

impl Controller {
    /// Runs all steps after the CRDs.
    pub(super) async fn configure(
        &mut self,
        presence: StackPresence<'_>,
        ownership: &Ownership,
        applied: &mut ApplyResults,
        wake: &mut Wake,
    ) -> Configured {
        let holdings = self.links.holdings.borrow().clone();
        let holdings = holdings.as_deref();
        let evaluation = self.evaluate(presence, presence.stack(), holdings);
        applied.errors.clone_from(&evaluation.errors);
        applied.warnings.clone_from(&evaluation.warnings);
        let is_good = evaluation.errors.is_empty();
        let attempt = Attempt { pass: Pass::AsWritten, presence, evaluation, holdings };
        let done = self.activate(attempt, ownership, applied, wake).await;
        if !is_good || applied.errors.is_empty() {
            return done;
        }
        let kept = self.evaluate(StackPresence::Grace, presence.stack(), holdings);
        let mut again = ApplyResults::default();
        let attempt = Attempt { pass: Pass::AsBefore, presence, evaluation: kept, holdings };
        let mut done = self.activate(attempt, ownership, &mut again, wake).await;
        applied.runs.append(&mut again.runs);
        applied.prune_failure = applied.prune_failure.take().or(again.prune_failure);
        if let Some(evaluation) = &mut done.evaluation {
            evaluation.errors.clone_from(&applied.errors);
        }
        done
    }

    /// Keeps the endpoints of the API server's Service current while the stack is suspended. They are not configuration.
    pub(super) async fn follow_api_servers(&mut self, ownership: &Ownership, applied: &mut ApplyResults) {
        let Some(active) = self.active.as_ref().filter(|active| active.content.api_server.is_some()) else { return };
        let plan = Plan::default().with_api_server(ownership, &active.content, &observe::api_servers(&self.cache));
        self.carry_out(&plan, None, false, applied).await;
    }

    /// Evaluates everything that users wrote, with this operator's settings, and applies the guard.
    fn evaluate(&self, presence: StackPresence<'_>, stack: Option<&Stack>, holdings: Option<&Holdings>) -> Evaluation {
        let Context { load_balancer_class, pod_name, .. } = &self.context;
        let settings = Settings { load_balancer_class, needs_image: pod_name.is_none() };
        let mut evaluation = evaluate(&self.cache, settings, presence, self.active.as_ref(), holdings);
        let active = self.active.as_ref().map(|active| &active.content);
        if let Some(content) = &mut evaluation.content {
            let revision = active.map_or(0, |active| active.password_revision);
            content.password_revision =
                password::revision(&self.collected_passwords(), revision, &evaluation.passwords);
        }
        if let Some(pod) = self.metallb_controller() {
            metallb::hold_for_controller(&mut evaluation, stack, active, holdings.is_some(), pod);
        }
        if stack.is_some_and(|stack| self.is_first_install(stack)) || matches!(presence, StackPresence::Gone) {
            return evaluation;
        }
        let Some(holdings) = holdings else { return evaluation };

        if let Some(active) = &self.active {
            let speakers = evaluation.spec.as_ref().map(daemonset::settings).unwrap_or_default();
            let nodes = observe::announcers(&self.cache, &self.context.namespace, &speakers, holdings);
            guard::apply(&mut evaluation, stack, &active.content, &self.history, (holdings, &nodes));
            if let Some(wanted) = &mut evaluation.content {
                let participants = self.participants(holdings);
                preemption::defer_preferences(wanted, &active.content, &participants, &self.cache.speakers);
            }
        } else if self.has_lost_configuration() {
            missing::hold_after_loss(&mut evaluation, stack);
        }
        evaluation
    }

    /// Whether a stack has yet to get speakers. An uninstall leaves the stored configuration behind, but nothing uses it.
    fn is_first_install(&self, stack: &Stack) -> bool {
        let was_accepted = self.last_good.as_ref().is_some_and(|(uid, _)| *uid == stack.uid);
        !self.has_speakers() && !was_accepted && !guard::is_holding(stack)
    }

    /// Whether speakers use a configuration that this operator does not have.
    fn has_lost_configuration(&self) -> bool {
        self.active.is_none() && self.has_speakers() && !observe::acting(&self.cache).is_empty()
    }

    fn collected_passwords(&self) -> password::Passwords {
        password::of_collected(self.cache.get(Watched::Passwords, &self.context.namespace, BGP_PASSWORDS))
    }

    fn participants(&self, holdings: &Holdings) -> Vec<Participant> {
        observe::participants(&self.cache, &observe::nodes(&self.cache, Some(holdings)))
    }

    /// The turns to store beside the `wanted` configuration.
    fn turns(&mut self, wanted: Option<&Configuration>, holdings: Option<&Holdings>, wake: &mut Wake) -> Turns {
        let namespace = &self.context.namespace;
        let get = |name| self.cache.get(Watched::Objects(Kind::ConfigMap), namespace, name);
        let config_map = get(CONFIGURATION).or_else(|| get(CONFIGURATION_COPY));
        let stored = Turns::read(config_map.and_then(|it| it["data"][TURNS_KEY].as_str()));
        let Some((wanted, holdings)) = wanted.zip(holdings) else { return stored };
        let participants = self.participants(holdings);
        let turns = self.stager.turns(stored, wanted, (&participants, holdings), Instant::now().into_std());
        wake.at(self.stager.poll_timeout().map(Instant::from_std));
        turns
    }

    /// The number that the next configuration must exceed. The stack's status and the speakers remember it even if the
    /// ConfigMap was deleted.
    fn least_number(&self, stack: Option<&Stack>) -> u64 {
        let in_status = stack.and_then(|stack| stack.status.configuration.as_ref()).map_or(0, |c| c.number);
        observe::acting(&self.cache).into_values().fold(self.stored_number.max(in_status), u64::max)
    }

    async fn activate(
        &mut self,
        Attempt { pass, presence, evaluation, holdings }: Attempt<'_>,
        ownership: &Ownership,
        applied: &mut ApplyResults,
        wake: &mut Wake,
    ) -> Configured {
        let stack = presence.stack();
        let least = self.least_number(stack);
        let wanted = evaluation.content.clone().map(|content| next(self.active.as_ref(), least, content));
        let evaluated_good = stack.zip(evaluation.spec.as_ref()).map(|(stack, spec)| (stack.uid.clone(), spec.clone()));
        let undone = |evaluation| Configured { evaluation: Some(evaluation), ..Configured::default() };
        if self.must_wait(pass, wanted.as_ref(), holdings, wake) {
            return undone(evaluation);
        }
        if let Err(error) = self.refresh(ownership).await {
            applied.fail(StepName::Membership, error);
            return undone(evaluation);
        }
        let last_good = self.last_good.clone().filter(|(uid, _)| stack.is_some_and(|stack| stack.uid == *uid));
        let good = evaluated_good.clone().or(last_good);
        let own = self.own.clone().unwrap_or_default();
        let mut plan = plan(PlanInput {
            ownership,
            spec: good.as_ref().map(|(_, spec)| spec),
            configuration: wanted.as_ref(),
            turns: &self.turns(wanted.as_ref(), holdings, wake),
            own: &own,
        });
        if let Some(wanted) = &wanted {
            // A peer that stays at its last good version keeps the password that it has.
            let mut passwords = self.collected_passwords();
            passwords.extend(evaluation.passwords.clone());
            plan = plan.with_passwords(ownership, &wanted.content, &passwords);
            plan = plan.with_api_server(ownership, &wanted.content, &observe::api_servers(&self.cache));
            if wanted.content.metallb.is_some() {
                plan = plan.with_metallb(
                    ownership,
                    &wanted.content,
                    &observe::observed(&self.cache, &ownership.namespace),
                );
            }
        }
        if let Some((_, spec)) = good.as_ref().filter(|(_, spec)| spec.node_rules == Some(true)) {
            let servers = spec.api_server.is_some().then(|| observe::api_servers(&self.cache));
            match self.node_rules.is_granted(&self.context, wake).await {
                Ok(true) => plan = plan.with_node_rules(servers.as_ref()),
                Ok(false) => {}
                Err(error) => {
                    applied.fail(StepName::Speakers, error);
                    return undone(evaluation);
                }
            }
        }
        let is_whole = good.is_some() || matches!(presence, StackPresence::Gone);
        let has_written = self.carry_out(&plan, wanted, is_whole, applied).await;
        // A rejected stack was never active, so the next error must not fall back to it.
        if applied.errors.is_empty() && evaluated_good.is_some() {
            self.last_good = evaluated_good;
        }
        Configured { evaluation: Some(evaluation), planned: is_whole.then(|| plan.ids()), has_written }
    }

    /// Whether the active configuration must not change yet. Either the holdings are unknown, or the rest of the commit
    /// matters: its next object may offer removed addresses again, an approval is for the commit as a whole, and a
    /// guard that the commit turns off must still evaluate its other objects.
    fn must_wait(
        &mut self,
        pass: Pass,
        wanted: Option<&Configuration>,
        holdings: Option<&Holdings>,
        wake: &mut Wake,
    ) -> bool {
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
        let now = Instant::now();
        let waiting = self.removals.entry(pass).or_insert_with(|| (offered.clone(), now));
        if waiting.0 != offered {
            *waiting = (offered, now);
        }
        let until = waiting.1 + CROSS_OBJECT_DEBOUNCE;
        wake.at(Some(until).filter(|until| *until > now));
        until > now
    }

    /// Reads the objects that are not watched: the operator's pod and the metadata of the membership Secret.
    async fn refresh(&mut self, ownership: &Ownership) -> Result<(), String> {
        // Only the speakers inherit from the pod, and they require a stack.
        if self.own.is_none() && ownership.stack.is_some() {
            self.own = Some(own_pod::read(&self.context).await?);
        }
        let now = Instant::now();
        if self.secret_good_until.is_none_or(|until| until <= now) {
            let id = ObjectId::new(Kind::Secret, &ownership.namespace, MEMBERSHIP_SECRET);
            let found = apply::secret(&self.context.client, &id).await?;
            self.cache.removed(&id);
            if let Some(found) = found {
                self.cache.wrote(Watched::Objects(Kind::Secret), found);
            }
            self.secret_good_until = Some(now + SECRET_GOOD_FOR);
        }
        Ok(())
    }

    /// Applies the plan. `is_whole` means that the plan is complete, so all other children are deleted.
    async fn carry_out(
        &mut self,
        plan: &Plan,
        wanted: Option<Configuration>,
        is_whole: bool,
        applied: &mut ApplyResults,
    ) -> bool {
        let observed = observe::observed(&self.cache, &self.context.namespace);
        let Some(todo) = apply::prepare(&self.writer, plan, &observed, &mut self.settled, applied).await else {
            return false;
        };
        let pruned = if is_whole { prune(&plan.ids(), &observed) } else { Vec::new() };
        let must_write = todo.iter().any(|step| !step.children.is_empty()) || !pruned.is_empty();
        if must_write {
            let Some(owner) = self.owner() else { return false };
            match apply::owner_exists(&self.context.client, &owner).await {
                Ok(true) => {}
                Ok(false) => return false,
                Err(error) => {
                    match todo.iter().find(|step| !step.children.is_empty()) {
                        Some(step) => applied.fail(step.step, error),
                        None => applied.prune_failure = Some(error),
                    }
                    return false;
                }
            }
        }
        for step in &todo {
            let is_done = apply::write_step(&self.writer, &mut self.cache, step, applied).await;
            self.adopt_stored(wanted.as_ref());
            if !is_done {
                // The Secret may exist even though its creation failed.
                self.secret_good_until = None;
                return must_write;
            }
        }
        // Allocation stops before the speakers are removed. Otherwise a new Service would get an address that no
        // speaker announces.
        if is_whole && wanted.is_none() && self.active.is_some() {
            let former = self.active.take();
            self.publish(former.as_ref());
        }
        if apply::remove(&self.writer, &pruned, &observed, applied).await {
            self.secret_good_until = None;
        }
        must_write
    }

    /// Activates the configuration in the ConfigMap if it is the `wanted` one.
    fn adopt_stored(&mut self, wanted: Option<&Configuration>) {
        let Some(stored) = self.stored(CONFIGURATION).intact() else { return };
        if wanted.is_some_and(|wanted| wanted.digest == stored.digest && wanted.number == stored.number)
            && self.active.as_ref() != Some(&stored)
        {
            tracing::info!(number = stored.number, digest = stored.digest, "activated a configuration");
            self.stored_number = self.stored_number.max(stored.number);
            if let Some(former) = &self.active {
                self.history.record(&former.content, &stored.content);
            }
            self.active = Some(stored);
            self.publish(None);
        }
    }
}
