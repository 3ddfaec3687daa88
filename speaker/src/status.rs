//! Builds the status of this node's `Speaker` from the announcer's decision.
//!
//! Equal decisions give an equal status, so a restart that changes nothing writes nothing. The status names no pod, and
//! its timestamps change only with the facts behind them. Lists are sorted and capped; the remaining addresses go
//! into `addressGroups`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use crds::announcement::AnnouncementReason;
use crds::condition::{self, ConditionType, Reason};
use crds::names::object::CONFIGURATION;
use crds::speaker::{
    AddressGroup, AnnouncedAddress, LocalEndpoints, Protocol, SpeakerStatus, WithheldAddress, WithheldCount,
};
use crds::status::LIST_CAP;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use k8s_openapi::jiff::Timestamp;
use speaker_core::layer2::election::{AddressDecision, Announcements, Cause, Outcome, Unserved};
use speaker_core::view::{NodeName, ServiceName};

use crate::cluster::rank::Rank;
use crate::host::preflight::Finding;
use crate::layer2::announcer::Decision;
use groups::Groups;

mod bgp;
mod groups;
pub(crate) mod http;
mod pace;
pub(crate) mod reasons;
pub(crate) mod schedule;
mod undeclared;
mod urgency;
mod warnings;
pub(crate) mod writer;

/// The maximum number of Services listed for one address.
const SERVICES_CAP: usize = 10;
/// The maximum number of nodes named in a message.
const NODES_CAP: usize = 5;
/// The maximum number of node names in `localEndpoints`. The guard assumes pods on every node for the other addresses.
const POD_NODES_CAP: usize = 1_000;

/// Builds the status, except for the part that [`bgp::add`] adds. `present` is the status in the API server, whose
/// conditions keep their transition times.
pub(crate) fn status(
    decision: &Decision,
    gossip_port: u16,
    generation: Option<i64>,
    present: &SpeakerStatus,
    now: Timestamp,
) -> SpeakerStatus {
    let announcements = &decision.announcements;
    let mut conditions = present.conditions.clone();
    let ours = [ConditionType::Ready, ConditionType::PreflightFailed, ConditionType::MembershipPartial];
    let ours = ours.map(ConditionType::as_str);
    conditions.retain(|condition| ours.contains(&condition.type_.as_str()));
    if let Some(findings) = &decision.findings {
        set_preflight(&mut conditions, findings, generation, now);
    }
    if let Some(unreachable) = &decision.unreachable {
        let type_ = ConditionType::MembershipPartial;
        if let Some(message) = unreachable_message(unreachable, decision.gossip_disabled.as_deref(), gossip_port) {
            let partial = condition::condition(type_, true, Reason::SpeakersUnreachable.as_str(), message);
            condition::set(&mut conditions, Condition { observed_generation: generation, ..partial }, now);
        } else {
            condition::remove(&mut conditions, type_);
        }
    }
    condition::set(&mut conditions, Condition { observed_generation: generation, ..ready(decision) }, now);
    let announcing = announcements.addresses.values().filter(|entry| entry.outcome.withheld().is_none()).count();
    SpeakerStatus {
        observed_generation: generation,
        conditions,
        configuration: decision.configuration,
        member: Some(decision.record.clone()),
        announcing_count: Some(count(announcing)),
        announcing: announced(decision).take(LIST_CAP).collect(),
        withheld_count: Some(count(announcements.addresses.len() - announcing)),
        withheld_reasons: withheld_counts(announcements),
        withheld: withheld(decision).take(LIST_CAP).collect(),
        unannounced_count: Some(count(unanswered(decision).count())),
        sessions: None,
        bgp: None,
        address_groups: overflow(decision),
        node_addresses: decision.node_addresses.clone(),
        dead_nodes: names(&decision.dead_nodes),
        warnings: warnings::of_layer2(decision, present),
        report_only: false,
        lost_nodes: names(&decision.lost_nodes),
        failed_nodes: if decision.marks_pods { names(&decision.failed_nodes) } else { Vec::new() },
        unserved: unserved(decision).filter_map(reasons::of_unserved).take(LIST_CAP).collect(),
        unready_services: unready_services(decision),
        local_endpoints: if decision.rank.is_reporter() { local_endpoints(decision) } else { Vec::new() },
        probes: Vec::new(),
        open_connections: None,
        hold_down_until: None,
        suspect_settings: decision.suspect_settings.as_ref().unwrap_or(&present.suspect_settings).clone(),
    }
}

fn names(nodes: &[NodeName]) -> Vec<String> {
    nodes.iter().take(LIST_CAP).map(ToString::to_string).collect()
}

/// Every speaker finds the same Services, so only the reporters list them.
fn unserved(decision: &Decision) -> impl Iterator<Item = &Unserved> {
    decision.unserved.values().take_while(|_| decision.rank.is_reporter()).flatten()
}

fn unready_services(decision: &Decision) -> Vec<String> {
    let unready = unserved(decision).filter(|it| it.cause == Cause::NoReadyEndpoints);
    let services: BTreeSet<_> = unready.map(|it| &it.service).collect();
    services.into_iter().take(LIST_CAP).map(ToString::to_string).collect()
}

/// An address with few nodes is the easiest to cut off, so those come first.
fn local_endpoints(decision: &Decision) -> Vec<LocalEndpoints> {
    let mut groups = BTreeMap::<_, Vec<IpAddr>>::new();
    for (address, nodes) in decision.pod_nodes.iter() {
        groups.entry((nodes.len(), &**nodes)).or_default().push(*address);
    }

    let (mut entries, mut names) = (Vec::new(), 0);
    for ((count, nodes), addresses) in groups.into_iter().take(LIST_CAP) {
        names += count;
        if names > POD_NODES_CAP {
            break;
        }
        let nodes = nodes.iter().map(ToString::to_string).collect();
        entries.push(LocalEndpoints { addresses: AddressGroup::format(&addresses), nodes });
    }
    entries
}

fn ready(decision: &Decision) -> Condition {
    let type_ = ConditionType::Ready;
    match (decision.configuration, &decision.configuration_error) {
        (_, Some(error)) => {
            let message =
                format!("ConfigMap {CONFIGURATION} cannot be read ({error}); the last good configuration stays active");
            condition::condition(type_, false, Reason::InvalidValue.as_str(), message)
        }
        (None, None) => {
            let message = format!("waiting for the operator to write ConfigMap {CONFIGURATION}");
            condition::condition(type_, false, Reason::Progressing.as_str(), message)
        }
        (Some(number), None) => {
            condition::condition(type_, true, Reason::Succeeded.as_str(), format!("Acting on configuration {number}"))
        }
    }
}

/// Sets or removes `PreflightFailed`. The most severe finding gives the reason, and the message lists all.
fn set_preflight(conditions: &mut Vec<Condition>, findings: &[Finding], generation: Option<i64>, now: Timestamp) {
    let type_ = ConditionType::PreflightFailed;
    let Some(worst) = findings.first() else {
        condition::remove(conditions, type_);
        return;
    };
    let messages: Vec<_> = findings.iter().map(Finding::message).collect();
    let failed = condition::condition(type_, true, worst.reason.as_str(), messages.join("; "));
    condition::set(conditions, Condition { observed_generation: generation, ..failed }, now);
}

/// `gossip_disabled` is the reason why this speaker can reach no other at all.
fn unreachable_message(nodes: &[NodeName], gossip_disabled: Option<&str>, port: u16) -> Option<String> {
    if nodes.is_empty() {
        return None;
    }
    let fix = gossip_disabled.map_or_else(
        || format!("open UDP port {port} (spec.speakers.ports.gossip) between the nodes"),
        |why| format!("gossip is disabled on this speaker ({why})"),
    );
    let named: Vec<_> = nodes.iter().take(NODES_CAP).map(NodeName::as_str).collect();
    let more = nodes.len() - named.len();
    let more = if more > 0 { format!(" and {more} more nodes") } else { String::new() };
    Some(format!(
        "the speakers on {}{more} are ready but unreachable by gossip: {fix}; until then, only the API server \
         detects their failure",
        named.join(", ")
    ))
}

fn announced(decision: &Decision) -> impl Iterator<Item = AnnouncedAddress> {
    decision.announcements.addresses.iter().filter_map(|(address, entry)| match &entry.outcome {
        Outcome::Announce { interfaces, off_subnet } => Some(AnnouncedAddress {
            address: address.to_string(),
            services: services(entry),
            interfaces: interfaces.iter().map(ToString::to_string).collect(),
            note: off_subnet.then(|| AnnouncementReason::OffSubnet.to_string()),
            claimed_by: decision.foreign_hosts.get(address).map(ToString::to_string),
            unasked: decision.unasked.contains(address),
        }),
        Outcome::Withheld(_) => None,
    })
}

/// Whether this node lists an address that no node announces. A fact of the whole cluster is left to the reporters.
fn is_listed(reason: AnnouncementReason, rank: Rank) -> bool {
    rank.is_reporter() || !reason.is_cluster_wide()
}

/// The addresses that no node answers for and that this node lists, and why.
fn unanswered(decision: &Decision) -> impl Iterator<Item = (&IpAddr, &AddressDecision, AnnouncementReason)> {
    let addresses = decision.announcements.addresses.iter();
    let all = addresses.filter_map(|(address, it)| Some((address, it, reasons::of_withheld(it.unanswered()?))));
    all.filter(|(_, _, reason)| is_listed(*reason, decision.rank))
}

fn withheld(decision: &Decision) -> impl Iterator<Item = WithheldAddress> {
    unanswered(decision).map(|(address, entry, reason)| {
        let message = message(decision, address, reason);
        let foreign_host = decision.foreign_hosts.get(address);
        WithheldAddress {
            address: address.to_string(),
            services: services(entry),
            reason: reason.as_str().to_owned(),
            message: Some(foreign_host.map_or_else(|| message.to_owned(), |host| reasons::with_host(*host, message))),
        }
    })
}

fn message<'a>(decision: &'a Decision, address: &IpAddr, reason: AnnouncementReason) -> &'a str {
    decision.explanations.get(address).map_or(reason.message(), |message| message)
}

/// The addresses that the lists `announcing` and `withheld` have no room for.
fn overflow(decision: &Decision) -> Vec<AddressGroup> {
    let mut groups = Groups::default();
    let announced = decision.announcements.addresses.iter().filter(|(_, entry)| entry.outcome.withheld().is_none());
    announced.skip(LIST_CAP).for_each(|(address, _)| groups.announced(*address));
    for (address, _, reason) in unanswered(decision).skip(LIST_CAP) {
        groups.withheld(*address, reason.as_str(), message(decision, address, reason));
    }
    groups.finish(Protocol::Layer2)
}

fn withheld_counts(announcements: &Announcements) -> Vec<WithheldCount> {
    let counts = announcements.withheld_counts();
    let by_name: BTreeMap<&str, usize> =
        counts.into_iter().map(|(reason, number)| (reasons::of_withheld(reason).as_str(), number)).collect();
    by_name
        .into_iter()
        .map(|(reason, number)| WithheldCount { reason: reason.to_owned(), count: count(number) })
        .collect()
}

fn services(entry: &AddressDecision) -> Vec<String> {
    entry.services.iter().map(ServiceName::to_string).take(SERVICES_CAP).collect()
}

fn count(number: usize) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests;
