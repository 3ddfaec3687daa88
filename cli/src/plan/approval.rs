//! What the guard means for a change. The plan always shows the effect that the change has once it is approved.

use operator_core::address::Holdings;
use operator_core::reach::Reach;
use operator_core::simulation::{Decision, Simulation};
use operator_core::stack::configuration::approval::History;
use operator_core::stack::configuration::guard::{self, Hold, Surroundings};

use super::announcements::{Node, Speakers, content_of, speaker_settings};
use super::report::{Approval, Impact, Plan, Source};
use super::services::is_served;

/// Adds the approval to a finished plan. If the cluster still holds the old version back, the change meets its `live`
/// state instead.
pub(super) fn add(plan: &mut Plan, simulation: &Simulation, [live, before, after]: [&Decision; 3], nodes: &[Node]) {
    let is_held =
        live.configuration.is_some() && hold(simulation, [live, before], nodes).is_some_and(|hold| !hold.is_approved);
    match hold(simulation, [if is_held { live } else { before }, after], nodes) {
        Some(Hold { id, is_approved: approved, removals, outcomes }) => {
            plan.approval = Some(Approval { id, approved, reasons: [removals, outcomes].concat() });
            // A change that is held back stalls the stack, so it is never safe.
            plan.result = if approved { plan.result } else { Impact::Disruptive };
        }
        None if matches!(plan.services_from, Source::Cluster(_)) => {}
        None => add_possible_hold(plan, before, after),
    }
}

/// Without a cluster, the plan may not see the Service or the node for which the guard holds a change back. Nor does it
/// know whether the old version is active.
fn add_possible_hold(plan: &mut Plan, before: &Decision, after: &Decision) {
    let active = before.configuration.as_ref().map(|active| &active.content);
    let Some((active, id)) = active.and_then(|active| Some((active, guard::id(&after.evaluation, active)?))) else {
        return;
    };
    let given = after.evaluation.approved();
    if given == Some(&id) {
        return;
    }

    let placements = [before, after].map(|decision| (&speaker_settings(decision)).into());
    if guard::may_hold(active, content_of(after), placements) {
        plan.notes.push(format!(
            "If this change takes a path from an address in use, or announces a hidden Service, the operator holds it \
             back. If you mean that, add `approved: {id}` to the stack."
        ));
    }
    if given.is_some() && given != before.evaluation.approved() {
        plan.result = plan.result.max(Impact::Unknown);
        plan.notes.push(
            "The new value of spec.approved may release a change from an earlier commit. For a certain answer, plan with \
             a cluster, or from the commit before that change."
                .to_owned(),
        );
    }
}

/// The guard holds back only the configuration, so it meets the Services as the commit leaves them, and with the
/// addresses that only the new configuration takes away.
fn hold(simulation: &Simulation, [before, after]: [&Decision; 2], nodes: &[Node]) -> Option<Hold> {
    let (active, wanted) = (content_of(before), Reach::new(content_of(after)));
    let api_server = active.api_server.iter().flat_map(|settings| &settings.addresses);
    let mut holdings = Holdings { node_addresses: before.node_addresses.clone(), ..Holdings::default() };
    for (key, former) in before.services.iter().filter(|(_, outcome)| is_served(outcome)) {
        let facts = simulation.service(key).filter(|facts| facts.load_balancer);
        facts.into_iter().for_each(|facts| holdings.describe(facts));
        for address in &former.addresses {
            let stays =
                facts.is_some_and(|facts| facts.status.addresses.contains(address) || wanted.releases(*address));
            if stays || api_server.clone().any(|own| own == address) {
                holdings.by_address.entry(*address).or_default().push(key.clone());
            }
        }
    }

    let [old, new] = Speakers::before_and_after([before, after], nodes).map(|it| it.nodes);
    let nodes = old.as_deref().zip(new.as_deref()).map(Into::into);
    let cluster = Surroundings { holdings: &holdings, nodes, is_held: false };
    guard::check(&after.evaluation, active, &History::default(), cluster)
}
