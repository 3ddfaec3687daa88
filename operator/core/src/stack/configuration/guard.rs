//! The guard: holds back a change that takes an address from its clients or announces a hidden Service, until
//! `spec.approved` has the ID of that change.
//!
//! Only the outcome counts, so a deletion is treated like a wrong value. A cause only improves the message. The guard
//! ignores what the speakers announce at the moment, because missing pods and sessions will return.
//!
//! `requireApproval` widens the guard to everything that a change could take away, whether or not a Service uses it.

use super::Evaluation;
use super::approval::losses::{self, PoolChange, pool_changes};
use super::approval::{self, History, Loss};
use crate::address::Holdings;
use crate::address::registry::audience::Audiences;
use crate::reach::compare::keeps_speakers;
use crate::reach::{Node, Reach};
use crate::stack::children::daemonset;
use crate::stack::error::ValidationError;
use crate::stack::input::manifests::Stack;
use crate::text::listed_with;
use change::Change;
use crds::condition::{self, ConditionType, Reason};
use crds::configuration::{Content, SpeakerPlacement};
use crds::stack::{OnRemoval, Rollout};

mod change;

/// A change that the guard holds back unless it is approved.
#[derive(Clone, Debug)]
pub struct Hold {
    /// The value of `spec.approved` that lets the change through.
    pub id: String,
    /// The stack approves the change.
    pub is_approved: bool,
    /// What `requireApproval` objects to, as phrases that follow the subject "it".
    pub removals: Vec<String>,
    /// What would happen to addresses in use, in the same form.
    pub outcomes: Vec<String>,
}

/// The cluster that a change meets.
#[derive(Clone, Copy, Debug)]
pub struct Surroundings<'a> {
    /// The addresses of the Services.
    pub holdings: &'a Holdings,
    /// The nodes with a speaker, before and after the change; `None` if the nodes are unknown.
    pub nodes: Option<[&'a [&'a Node]; 2]>,
    /// The guard already holds a change back. A drain or a reboot must not make it look like the replacement of a node.
    pub is_held: bool,
}

/// Keeps the `active` configuration if the evaluated one needs an approval that the stack does not give. A missing
/// stack gives none.
///
/// `nodes` are those that could run a speaker. Only those that run one now have `interfaces`.
pub fn apply(
    evaluation: &mut Evaluation,
    stack: Option<&Stack>,
    active: &Content,
    history: &History,
    (holdings, nodes): (&Holdings, &[Node]),
) {
    let before = Vec::from_iter(nodes.iter().filter(|node| node.interfaces.is_some()));
    let after = match &evaluation.spec {
        Some(spec) => Node::with_speaker(nodes, &daemonset::settings(spec)),
        None => before.clone(),
    };
    let keeps_nodes = after.iter().filter(|node| node.interfaces.is_some()).count() == before.len();
    // A recorded placement has passed the guard, even if the DaemonSet has yet to get it.
    if (keeps_nodes || active.speaker_placement.is_some()) && evaluation.content.as_ref() == Some(active) {
        return;
    }

    enforce(evaluation, stack, active, history, (holdings, Some([&before, &after])));
}

/// Like [`apply`], with the nodes as [`Surroundings`] has them.
pub(crate) fn enforce(
    evaluation: &mut Evaluation,
    stack: Option<&Stack>,
    active: &Content,
    history: &History,
    (holdings, nodes): (&Holdings, Option<[&[&Node]; 2]>),
) {
    let cluster = Surroundings { holdings, nodes, is_held: stack.is_some_and(is_holding) };
    evaluation.hold = check(evaluation, active, history, cluster);
    let Some(hold) = evaluation.hold.as_ref().filter(|hold| !hold.is_approved) else { return };
    // The rest of the commit may add the missing path, or the approval.
    let error = hold.refusal(stack, evaluation.approved()).between_objects();
    evaluation.hold(Some(active), error);
}

/// Whether the stack's status says that the guard holds a change back.
#[must_use]
pub fn is_holding(stack: &Stack) -> bool {
    let validity = condition::get(&stack.status.conditions, ConditionType::ConfigurationValid);
    validity
        .is_some_and(|it| [Reason::WouldWithdraw, Reason::ApprovalRequired].map(Reason::as_str).contains(&&*it.reason))
}

/// The hold that replacing `active` by the evaluated configuration meets, if any.
#[must_use]
pub fn check(evaluation: &Evaluation, active: &Content, history: &History, cluster: Surroundings<'_>) -> Option<Hold> {
    let wanted = evaluation.content.as_ref()?;
    let mut hold = hold(evaluation, [active, wanted], cluster)?;
    if hold.is_approved || evaluation.approved().is_none() {
        return Some(hold);
    }

    // An approval from an earlier configuration covers only the effects that it had there.
    for start in history.starts(active, wanted) {
        let Some(seen) = self::hold(evaluation, [start, wanted], cluster).filter(|seen| seen.is_approved) else {
            continue;
        };
        hold.is_approved |= hold.removals.iter().all(|removal| seen.removals.contains(removal))
            && hold.outcomes.iter().all(|outcome| seen.outcomes.contains(outcome));
    }
    Some(hold)
}

fn hold(evaluation: &Evaluation, [active, wanted]: [&Content; 2], cluster: Surroundings<'_>) -> Option<Hold> {
    let change = Change::new(active, wanted, cluster);
    let mut outcomes = if is_on(active, wanted) { change.outcomes() } else { Vec::new() };
    let mut losses = approval::required(active, wanted);
    if !losses.is_empty() && change.is_repair(&losses) {
        losses.clear();
    }
    if outcomes.is_empty() && losses.is_empty() {
        return None;
    }

    let id = approval::id(active, wanted);
    let removals = Vec::from_iter(losses.iter().map(ToString::to_string));
    outcomes.retain(|outcome| !removals.contains(outcome));
    Some(Hold { is_approved: evaluation.approved() == Some(&id), id, removals, outcomes })
}

/// The ID of replacing `active` by the evaluated configuration, if anything guards that change.
#[must_use]
pub fn id(evaluation: &Evaluation, active: &Content) -> Option<String> {
    let wanted = evaluation.content.as_ref().filter(|wanted| is_on(active, wanted) || active.require_approval)?;
    Some(approval::id(active, wanted))
}

/// Whether the guard could hold a change back in some cluster. `placements` are those of the speakers before and after.
#[must_use]
pub fn may_hold(active: &Content, wanted: &Content, placements: [SpeakerPlacement; 2]) -> bool {
    let takes_paths = |loss: &Loss| match loss {
        Loss::Addresses { .. } | Loss::NodeAddresses(_) => wanted.on_removal == OnRemoval::Release,
        Loss::SoonerRelease(policy) => *policy == OnRemoval::Release,
        Loss::ApiServerPort(_) | Loss::NodeRules | Loss::Guard => false,
        Loss::Class
        | Loss::Announcement { .. }
        | Loss::Speakers
        | Loss::Placement
        | Loss::Peer(_)
        | Loss::Family(..)
        | Loss::ApiServerAddress(_) => true,
    };
    let (before, after) = (Reach::new(active), Reach::new(wanted));
    let gets_implicit = |change: &PoolChange<'_>| {
        !before.has_default_advertisement(&change.pool.name)
            && change.successors.iter().any(|pool| after.has_default_advertisement(&pool.name))
    };
    let audiences = Audiences::read(wanted);
    let may_separate_holders =
        wanted.pools.iter().any(|pool| audiences.is_selective(&pool.name)) && audiences != Audiences::read(active);
    losses::between(active, wanted).iter().any(takes_paths)
        || may_separate_holders
        || pool_changes(active, wanted).iter().any(gets_implicit)
        || !keeps_speakers(&placements[0], &placements[1])
}

/// The guard of the active configuration also evaluates the commit that turns it off.
fn is_on(active: &Content, wanted: &Content) -> bool {
    active.rollout == Rollout::Guarded || wanted.rollout == Rollout::Guarded
}

impl Hold {
    fn refusal(&self, stack: Option<&Stack>, given: Option<&str>) -> ValidationError {
        let Self { id, removals, outcomes, .. } = self;
        let object = stack.map(Stack::title).unwrap_or_default();
        let outcomes = listed_with(outcomes, ". It ");
        if removals.is_empty() {
            let why =
                format!("the guard holds back a change that {outcomes}. Correct that, or set spec.approved to {id}");
            return ValidationError::new(object, "spec", Reason::WouldWithdraw, why);
        }

        let stale = if given.is_some() { "is the ID of another change; " } else { "" };
        let removals = listed_with(removals, "; it ");
        let mut why =
            format!("{stale}set it to {id} or revert the change, which requireApproval holds back: it {removals}");
        if !outcomes.is_empty() {
            why += &format!(". It {outcomes}");
        }
        ValidationError::new(object, "spec.approved", Reason::ApprovalRequired, why)
            .with_value(given.unwrap_or_default())
    }
}

#[cfg(test)]
mod tests;
