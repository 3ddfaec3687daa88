//! Builds the chain of an address: its pool, the nodes and peers that announce it, and the pods behind them.

use std::path::PathBuf;

use crds::LoadBalancerStackStatus;
use crds::condition::ConditionType;
use gitops::substitute::Vars;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt as _;
use operator_core::stack::key_names::KeyNames;
use serde::Deserialize as _;

use self::blame::Blamer;
use self::chain::{Chain, Facts, Link, State};
use self::connect::Attempts;
use super::remedy::Holders;
use super::subject::{Name, Subject};
use super::{dead_nodes, forecast, protections};
use crate::cluster::installation::Installation;
use crate::cluster::leader::Leadership;

mod blame;
mod cause;
mod chain;
mod connect;
mod costs;
mod finalizers;
mod firewalls;
mod node;
mod nodes;
mod past;
mod pods;
pub(crate) mod redirect;
pub(crate) mod render;
mod trace;
mod warnings;

/// The Service, address or node to explain.
pub(crate) struct Question<'a> {
    pub(crate) name: Name<'a>,
    pub(crate) connect: bool,
}

/// A directory that may hold the cluster's manifests.
pub(crate) struct Checkout {
    pub(crate) path: PathBuf,
    pub(crate) vars: Vars,
}

impl Checkout {
    /// Whether it is in a clone, and has the manifests of at most one cluster.
    pub(crate) fn is_usable(&self) -> bool {
        Blamer::open(&self.path, &self.vars).is_some()
    }
}

pub(crate) fn explain(
    live: &Installation<'_>,
    question: &Question<'_>,
    checkout: Option<&Checkout>,
) -> anyhow::Result<Chain> {
    let &Question { name, connect } = question;
    let services = live.cluster.services()?;
    let speakers = live.speakers()?;
    let announcements = &live.announcements(&speakers)?;
    let stack = live.stack.as_ref().and_then(|stack| LoadBalancerStackStatus::deserialize(&stack["status"]).ok());
    let stack = stack.unwrap_or_default();
    let dead = dead_nodes::find(&stack, &speakers, announcements.liveness());
    let reports = speakers.iter().map(|speaker| {
        let node = speaker.name_any();
        let status = speaker.status.clone().filter(|_| announcements.liveness().is_live(&node));
        (node, status)
    });
    let content = live.configuration.clone().unwrap_or_default().content;
    let facts = Facts {
        content: &content,
        speakers: reports.collect(),
        dead,
        announcements,
        ledger: live.ledger()?,
        slow_failover: slow_failover(&stack),
        holders: Holders::new(&content, &services),
    };
    // A role from before the history existed cannot read it.
    let history = live.history().unwrap_or_default();
    let keys = live.stack.as_ref().map(KeyNames::of).unwrap_or_default();
    let platform = live.cluster.platform();
    let nodes = facts.speakers.keys().map(String::as_str).chain(platform.nodes().map(operator_core::json::name));
    let (mut chain, holders) = match name.find(&services, &Vec::from_iter(nodes))? {
        Subject::Address(address) => {
            let holders =
                Vec::from_iter(services.iter().filter(|it| it.observed_status().addresses.contains(&address)));
            (trace::address(&facts, address, &holders), holders)
        }
        Subject::Service(service) => (trace::service(&facts, service), vec![service]),
        Subject::Node(node) => {
            return Ok(node::explain(&facts, &super::status::read(live)?, &history, node).named(&keys));
        }
    };
    chain.links.extend(holders.iter().flat_map(|holder| finalizers::links(live.cluster, holder)));
    let holders = if chain.targets.is_empty() { Vec::new() } else { holders };
    let mut behind_node: Vec<_> = holders.iter().flat_map(|holder| pods::links(live.cluster, &facts, holder)).collect();
    let attempts = connect.then(|| Attempts::make(&facts, &chain.targets));
    attempts.iter().for_each(|attempts| attempts.overrule_probes(&mut behind_node));
    chain.fails_behind_node = behind_node.iter().any(|link| link.state == State::Broken);
    chain.links.extend(behind_node);
    add_leadership(&mut chain, live.cluster.leadership(&live.namespace));
    if let Some(attempts) = attempts {
        attempts.add_to(&mut chain);
    }
    chain.links.iter_mut().for_each(|link| link.name_metallb_object(&content));
    if let Some(blamer) = checkout.and_then(|checkout| Blamer::open(&checkout.path, &checkout.vars)) {
        chain.links.iter_mut().for_each(|link| link.source = link.rule.as_ref().and_then(|rule| blamer.source(rule)));
    }
    let addresses: Vec<_> = chain.targets.iter().map(|target| target.address).collect();
    chain.links.extend(live.findings_on(&platform, Some(&addresses))?.into_iter().map(warnings::of_platform));

    for holder in &holders {
        chain.links.extend(past::of_service(&history, holder, holders.len() > 1));
    }
    if let [only] = holders[..]
        && !chain.announced
        && live.cluster.workloads(Some(only.key().namespace()), &live.namespace).is_scaled_to_zero(only)
    {
        cause::excuse_missing_pods(&mut chain);
    }

    // A Service that fails today needs its fix, and no advice.
    if chain.announced && !chain.fails_behind_node {
        let protections = &protections::Facts::new(&content, &stack, &speakers, announcements.warnings(), &platform);
        for holder in &holders {
            let workloads = live.cluster.workloads(Some(holder.key().namespace()), &live.namespace);
            let facts = forecast::Facts {
                protections,
                speakers: &speakers,
                announcements,
                all_services: &services,
                workloads: &workloads,
            };
            chain.links.extend(costs::links(&facts, holder, holders.len() > 1));
        }
    }

    Ok(concluded(chain.named(&keys), &stack))
}

fn concluded(mut chain: Chain, stack: &LoadBalancerStackStatus) -> Chain {
    cause::add_refused_commit(&mut chain, &stack.conditions);
    cause::conclude(&mut chain);
    chain
}

fn slow_failover(stack: &LoadBalancerStackStatus) -> Vec<Condition> {
    let slow = [ConditionType::MembershipPartial, ConditionType::FastFailoverUnavailable].map(ConditionType::as_str);
    stack.conditions.iter().filter(|found| slow.contains(&found.type_.as_str())).cloned().collect()
}

/// A missing operator breaks the chain only of a Service that still needs its address.
fn add_leadership(chain: &mut Chain, leadership: Leadership) {
    match leadership {
        Leadership::Leads => {}
        Leadership::Vacant(message, _) => {
            let is_needed = chain.links.iter().any(|link| link.message == trace::UNSEEN);
            let state = if is_needed { State::Broken } else { State::Warning };
            chain.links.insert(0, Link::new("Operator", state, message));
        }
        Leadership::Unknown(message) => chain.links.push(Link::new("Operator", State::Info, message)),
    }
}
