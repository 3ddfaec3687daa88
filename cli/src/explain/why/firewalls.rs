//! The links for the nodes' firewalls, if those could explain why a Service's probes fail.

use crds::reachability::{FirewallSuspect, ReachableReason};

use super::chain::{Facts, Link, State};
use crate::output::list;

pub(super) const FIREWALL: &str = "Firewall";

pub(super) fn links(facts: &Facts<'_>, result: ReachableReason) -> Vec<Link> {
    let mut links = Vec::new();
    for suspect in FirewallSuspect::ALL.iter().filter(|suspect| can_cause(**suspect, result)) {
        let reporting = facts
            .ready_speakers()
            .filter(|(_, status)| status.suspect_settings.iter().any(|setting| setting == suspect.as_str()));
        let nodes = Vec::from_iter(reporting.map(|(node, _)| node));
        if nodes.is_empty() {
            continue;
        }

        let message =
            format!("on node{} {}, {}", if nodes.len() == 1 { "" } else { "s" }, list(nodes), suspect.as_str());
        links.push(Link { state: State::Warning, ..Link::broken(FIREWALL, message, Some(suspect.fix())) });
    }
    links
}

/// A node without kube-proxy's rules refuses a probe, or routes it onwards.
fn can_cause(suspect: FirewallSuspect, result: ReachableReason) -> bool {
    use ReachableReason::{AnsweredElsewhere, Intermittent, NeverAnswered, NoAnswer, Refused};
    matches!(result, NoAnswer | NeverAnswered | Intermittent)
        || (suspect == FirewallSuspect::ProxyRulesGone && matches!(result, Refused | AnsweredElsewhere))
}
