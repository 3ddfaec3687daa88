//! Sums a chain up, and finds the broken link from which the others follow.

use crds::announcement::AnnouncementReason;
use crds::condition::{self, ConditionType};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use super::chain::{Cause, Chain, Link, State};

/// The steps in the order in which one breaks the next. No node announces a Service without pods, or without a session.
const ORDER: [&str; 10] =
    ["Operator", "Commit", "Service", "Address", "Pool", "Advertisement", "Pods", "Endpoints", "Peer", "Node"];

/// Puts a held or invalid commit first, if the chain breaks at a step that the configuration decides. That commit may be
/// the repair, and nothing else that the user commits takes effect before it.
pub(super) fn add_refused_commit(chain: &mut Chain, stack: &[Condition]) {
    let Some(refusal) = condition::get(stack, ConditionType::ConfigurationValid).filter(|it| it.status == "False")
    else {
        return;
    };
    let breaks_at =
        |steps: &[&str]| chain.links.iter().any(|link| link.state == State::Broken && steps.contains(&link.step));
    if !chain.announced
        && breaks_at(&["Address", "Pool", "Advertisement", "Peer", "Node"])
        && !breaks_at(&["Service", "Pods", "Endpoints"])
    {
        chain
            .links
            .insert(0, Link::broken("Commit", format!("the last commit is not active: {}", refusal.message), None));
    }
}

/// Sets the summary and the cause. Of the broken links, only the cause keeps its fix.
pub(super) fn conclude(chain: &mut Chain) {
    // The other sessions carry an address that is announced, so a broken one explains no failure behind the node.
    let is_spare = |link: &Link| chain.announced && link.step == "Peer";
    let rank = |link: &Link| (is_spare(link), ORDER.iter().position(|step| *step == link.step).unwrap_or(ORDER.len()));
    let broken = chain.links.iter().enumerate().filter(|(_, link)| link.state == State::Broken);
    // Among equals, a link that waits for another has no fix of its own, or one that only says so.
    let is_vague = |link: &Link| link.fix.is_none() || link.fix.as_deref() == AnnouncementReason::NotYetAnnounced.fix();
    let root = broken.min_by_key(|(_, link)| (is_vague(link) && link.step == "Endpoints", rank(link), is_vague(link)));
    let root = root.map(|(index, _)| index);
    for (index, link) in chain.links.iter_mut().enumerate().filter(|(_, link)| link.state == State::Broken) {
        if Some(index) == root {
            chain.cause = Some(Cause { message: link.message.clone(), fix: link.fix.clone() });
        } else {
            link.fix = None;
        }
    }

    let fix = chain.cause.as_ref().and_then(|cause| cause.fix.clone());
    chain
        .links
        .iter_mut()
        .filter(|link| link.state != State::Broken && link.fix == fix)
        .for_each(|link| link.fix = None);

    let has_warning = root.is_some() || chain.links.iter().any(|link| link.state == State::Warning);
    (chain.state, chain.summary) = match (chain.announced, chain.reachable) {
        (false, _) if root.is_none() && !chain.summary.is_empty() => (State::Info, chain.summary),
        (false, _) => (State::Broken, "is not announced"),
        (true, Some(false)) => (State::Broken, "is announced, but this machine cannot connect"),
        (true, None) if chain.fails_behind_node => (State::Broken, "is announced, but does not answer"),
        (true, _) if has_warning => (State::Warning, "is announced, with warnings"),
        (true, _) => (State::Ok, "is announced"),
    };
}

/// Nothing is broken behind the advertisement of a Service that is scaled to zero.
pub(super) fn excuse_missing_pods(chain: &mut Chain) {
    for link in chain.links.iter_mut().filter(|link| matches!(link.step, "Node" | "Endpoints" | "Pods" | "Probe")) {
        if link.state == State::Broken {
            (link.state, link.fix) = (State::Info, None);
        }
    }
    (chain.summary, chain.fails_behind_node) = ("is not announced, because it is scaled to zero", false);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn concluded(links: &[(&'static str, Option<&str>)]) -> Chain {
        let links = links.iter().map(|(step, fix)| Link::broken(step, *step, *fix));
        let mut chain = Chain::new(String::new(), links.collect(), Vec::new());
        conclude(&mut chain);
        chain
    }

    #[test]
    fn missing_pods_come_before_the_nodes_that_withhold_the_address_and_keep_the_only_fix() {
        let chain = concluded(&[("Node", Some("check")), ("Endpoints", None), ("Pods", Some("compare"))]);
        assert_eq!(chain.cause.unwrap().message, "Pods");
        assert_eq!(Vec::from_iter(chain.links.into_iter().filter_map(|link| link.fix)), ["compare"]);
    }

    #[test]
    fn refused_commit_is_the_cause_unless_the_service_lacks_pods() {
        let stack = [condition::condition(ConditionType::ConfigurationValid, false, "WouldWithdraw", "held")];
        for (steps, cause) in [(&["Peer"][..], "the last commit is not active: held"), (&["Node", "Pods"], "Pods")] {
            let links = steps.iter().map(|step| Link::broken(step, *step, Some("check")));
            let mut chain = Chain::new(String::new(), links.collect(), Vec::new());
            add_refused_commit(&mut chain, &stack);
            conclude(&mut chain);
            assert_eq!(chain.cause.unwrap().message, cause);
        }
    }

    #[test]
    fn link_without_a_fix_is_the_cause_only_if_its_message_has_one() {
        assert_eq!(concluded(&[("Node", Some("check")), ("Endpoints", None)]).cause.unwrap().message, "Node");
        assert_eq!(concluded(&[("Address", None), ("Node", Some("check"))]).cause.unwrap().message, "Address");
    }
}
