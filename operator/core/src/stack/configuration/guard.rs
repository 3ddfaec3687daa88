//! The guard: holds back a change that takes an address from its clients or announces a hidden Service, until
//! `spec.approved` has the ID of that change.
//!
//! The guard protects what works: it compares the paths that serve clients with those that would serve them afterwards.
//! Only the outcome counts, so a deletion is treated like a wrong value. A cause only improves the message.
//!
//! A fault approves nothing. A held change stores what it would take ([`HeldChange`]), and stays held while those paths
//! are down.
//!
//! `requireApproval` widens the guard to everything that a change could take away, whether or not a Service uses it.

use super::Evaluation;
use super::approval::losses::{self, PoolChange, pool_changes};
use super::approval::{self, History, Loss};
use crate::address::Holdings;
use crate::address::registry::audience::Audiences;
use crate::reach::compare::{keeps_speakers, may_widen};
use crate::reach::{Node, Reach};
use crate::stack::children::daemonset;
use crate::stack::error::ValidationError;
use crate::stack::input::manifests::Stack;
use crate::text::listed_with;
use change::{Change, Outcomes};
use crds::condition::{self, ConditionType, Reason};
use crds::configuration::{Content, SpeakerPlacement};
use crds::speaker::LocalEndpoints;
use crds::stack::{OnRemoval, Rollout};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

mod change;
mod held;

pub use held::HeldChange;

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
    /// What the operator stores while it holds the change.
    pub record: HeldChange,
}

/// What the operator knows when a change arrives, beside the holdings.
#[derive(Clone, Debug, Default)]
pub struct Situation {
    /// The nodes that could run a speaker. Only those that run one now have `interfaces`.
    pub nodes: Vec<Node>,
    /// The nodes with the pods of `Local` Services. Any node may have the pods of an address without an entry.
    pub local_endpoints: Vec<LocalEndpoints>,
    /// The addresses that are answered for off-subnet, and that no host has asked their present owner for.
    pub unasked: BTreeSet<IpAddr>,
    /// The address that `onRemoval: Renumber` would give in place of each removed one.
    pub successors: BTreeMap<IpAddr, IpAddr>,
    /// The peers whose only established sessions wait for a staged rollout, each with the address that they connect to.
    pub waiting_routers: BTreeMap<String, IpAddr>,
    /// The peers that the change gives another password.
    pub new_passwords: BTreeSet<String>,
    /// The versions of the objects that may hold those passwords, if there are any.
    pub password_versions: Vec<String>,
    /// The change that the guard held back in its last decision.
    pub held: Option<HeldChange>,
}

/// The cluster that a change meets.
#[derive(Clone, Copy, Debug)]
pub struct Surroundings<'a> {
    /// The addresses of the Services.
    pub holdings: &'a Holdings,
    /// The nodes with a speaker, before and after the change; `None` if the nodes are unknown.
    pub nodes: Option<[&'a [&'a Node]; 2]>,
    /// The reports about their paths.
    pub situation: &'a Situation,
}

/// Keeps the `active` configuration if the evaluated one needs an approval that the stack does not give. A missing
/// stack gives none.
pub fn apply(
    evaluation: &mut Evaluation,
    stack: Option<&Stack>,
    active: &Content,
    history: &History,
    (holdings, situation): (&Holdings, &Situation),
) {
    let nodes = &situation.nodes;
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

    enforce(evaluation, stack, active, history, Surroundings { holdings, nodes: Some([&before, &after]), situation });
}

/// Like [`apply`], with the nodes as [`Surroundings`] has them.
pub(crate) fn enforce(
    evaluation: &mut Evaluation,
    stack: Option<&Stack>,
    active: &Content,
    history: &History,
    cluster: Surroundings<'_>,
) {
    evaluation.hold = check(evaluation, active, history, cluster);
    let Some(hold) = evaluation.hold.as_ref().filter(|hold| !hold.is_approved) else { return };
    // The rest of the commit may add the missing path, or the approval.
    let error = hold.refusal(stack, &evaluation.approved()).between_objects();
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
    // An approval from an earlier configuration covers only the effects that it had there.
    let covering = |start: &Content, hold: &Hold| {
        self::hold(evaluation, [start, wanted], cluster).filter(|seen| {
            hold.removals.iter().all(|removal| seen.removals.contains(removal))
                && hold.outcomes.iter().all(|outcome| seen.outcomes.contains(outcome))
        })
    };

    // The message gives the ID that `plan` has printed for the whole commit, and so does the next leader.
    let stored =
        cluster.situation.held.as_ref().filter(|held| held.id == hold.id).and_then(|held| held.planned.clone());
    hold.record.planned = stored.or_else(|| Some(covering(history.before_commit()?, &hold)?.id));
    if let Some(planned) = &hold.record.planned {
        hold.is_approved |= evaluation.approved().contains(&planned.as_str());
        hold.id.clone_from(planned);
    }

    if !hold.is_approved && !evaluation.approved().is_empty() {
        let mut starts = history.starts(active, wanted).into_iter();
        hold.is_approved = starts.any(|start| covering(start, &hold).is_some_and(|seen| seen.is_approved));
    }
    Some(hold)
}

fn hold(evaluation: &Evaluation, [active, wanted]: [&Content; 2], cluster: Surroundings<'_>) -> Option<Hold> {
    let id = approval::id(active, wanted);
    let commit = held::commit_digest(&id, evaluation.spec.as_ref(), &cluster.situation.password_versions);
    let earlier = cluster.situation.held.as_ref().filter(|held| held.commit == commit);
    let change = Change::new(active, wanted, cluster, earlier);
    let Outcomes { phrases: mut outcomes, stakes } =
        if is_on(active, wanted) { change.outcomes() } else { Outcomes::default() };
    let mut losses = approval::required(active, wanted);
    if !losses.is_empty() && earlier.is_none() && change.is_repair(&losses) {
        losses.clear();
    }
    if outcomes.is_empty() && losses.is_empty() {
        return None;
    }

    let removals = Vec::from_iter(losses.iter().map(ToString::to_string));
    outcomes.retain(|outcome| !removals.contains(outcome));
    let record = HeldChange { id: id.clone(), planned: None, commit, stakes };
    Some(Hold { is_approved: evaluation.approves(active, wanted), id, removals, outcomes, record })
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
        Loss::Addresses { .. } | Loss::NodeAddresses(_) | Loss::SoonerRelease(_) => {
            wanted.on_removal != OnRemoval::Drain
        }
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
        || change::removes_last_pool(active, wanted)
        || may_widen(&before, &after)
        || pool_changes(active, wanted).iter().any(gets_implicit)
        || !keeps_speakers(&placements[0], &placements[1])
}

/// The guard of the active configuration also evaluates the commit that turns it off.
fn is_on(active: &Content, wanted: &Content) -> bool {
    active.rollout == Rollout::Guarded || wanted.rollout == Rollout::Guarded
}

impl Hold {
    fn refusal(&self, stack: Option<&Stack>, given: &[&str]) -> ValidationError {
        let Self { id, removals, outcomes, .. } = self;
        let object = stack.map(Stack::title).unwrap_or_default();
        let outcomes = listed_with(outcomes, ". It ");
        if removals.is_empty() {
            let why = format!(
                "the guard holds back a change that {outcomes}. To apply it, set spec.approved to {id} with the \
                 line approved: {id}"
            );
            return ValidationError::new(object, "spec", Reason::WouldWithdraw, why);
        }

        let stale = match given {
            [] => "",
            [_] => "is the ID of another change; ",
            _ => "has only the IDs of other changes; ",
        };
        let removals = listed_with(removals, "; it ");
        let mut why =
            format!("{stale}set it to {id} or revert the change, which requireApproval holds back: it {removals}");
        if !outcomes.is_empty() {
            why += &format!(". It {outcomes}");
        }
        ValidationError::new(object, "spec.approved", Reason::ApprovalRequired, why).with_value(given.join(", "))
    }
}

#[cfg(test)]
mod tests;
