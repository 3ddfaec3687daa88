//! Summarizes an installation. The JSON form is an interface for scripts and for the page.

use std::net::IpAddr;

use crds::announcement::AnnouncementReason;
use crds::condition::ConditionType;
use crds::speaker::{Protocol, SessionStatus};
use crds::stack_status::{PeerStatus, PoolStatus};
use crds::{LoadBalancerStackStatus, Speaker};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt as _;
use operator_core::address::Announcements;
use operator_core::address::input::request::is_ours;
use operator_core::address::input::view::ServiceView;
use operator_core::address::status::announced::announced_condition;
use operator_core::address::status::map::{PoolMap, pool_maps};
use operator_core::stack::configuration::approval;
use serde::{Deserialize as _, Serialize};

use crate::cluster::installation::{DECLARED_DEAD, Installation, reports};
use crate::cluster::leader::Leadership;
use crate::cluster::platform;

pub(crate) mod render;

/// Conditions that report a problem or a change when they are true. All others do when they are not.
const ABNORMAL_WHEN_TRUE: &[ConditionType] = &[
    ConditionType::Degraded,
    ConditionType::Draining,
    ConditionType::FastFailoverUnavailable,
    ConditionType::Suspended,
    ConditionType::NotYetSupported,
    ConditionType::MembershipPartial,
    ConditionType::PreflightFailed,
];

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Status {
    /// The URL of the API server.
    server: String,
    namespace: String,
    /// The name of the stack.
    stack: Option<String>,
    /// If there is no stack, what that means for the speakers.
    #[serde(skip_serializing_if = "Option::is_none")]
    without_stack: Option<String>,
    /// If no operator leads, what that means.
    #[serde(skip_serializing_if = "Option::is_none")]
    without_operator: Option<String>,
    ready: bool,
    /// The operator has seen the latest version of the stack.
    is_current: bool,
    revision: Option<String>,
    /// `Ready`, and the conditions that need attention.
    conditions: Vec<Condition>,
    /// The speakers' remarks that affect no condition.
    notes: Vec<String>,
    /// Settings of the network plugin, the service proxy or another load balancer that get in the way.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    platform: Vec<platform::Finding>,
    pools: Vec<PoolStatus>,
    pool_maps: Vec<PoolMap>,
    nodes: Vec<Node>,
    peers: Vec<PeerStatus>,
    sessions: Vec<Session>,
    /// The number of Services that lbstack serves.
    services: usize,
    served: Vec<Served>,
    waiting: Vec<Waiting>,
    /// The Services that are announced and fail their probes.
    unreachable: Vec<Waiting>,
}

#[derive(Debug, Serialize)]
struct Node {
    name: String,
    /// Its speaker runs, so its report counts.
    ready: bool,
    /// The other speakers have declared it dead, which Kubernetes has not noticed yet.
    dead: bool,
    draining: bool,
    /// The connections that still pass through it while it is drained.
    #[serde(rename = "openConnections", skip_serializing_if = "Option::is_none")]
    open_connections: Option<u32>,
    /// The numbers of addresses that it announces.
    layer2: i64,
    bgp: i64,
    announces: Announces,
    problems: Vec<String>,
}

/// The addresses, ranges and CIDRs that a node announces, in ascending order.
#[derive(Debug, Serialize)]
struct Announces {
    layer2: Vec<String>,
    bgp: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Served {
    service: String,
    addresses: Vec<IpAddr>,
}

#[derive(Debug, Serialize)]
struct Session {
    node: String,
    #[serde(flatten)]
    status: SessionStatus,
}

/// A Service that lacks an address, is not announced or does not answer.
#[derive(Debug, Serialize)]
struct Waiting {
    service: String,
    reason: String,
    message: String,
}

pub(crate) fn read(live: &Installation<'_>) -> anyhow::Result<Status> {
    let mut status =
        Status { server: live.cluster.server().to_owned(), namespace: live.namespace.clone(), ..Status::default() };
    if let Some(stack) = &live.stack {
        let reported = LoadBalancerStackStatus::deserialize(&stack["status"]).unwrap_or_default();
        status.stack = stack["metadata"]["name"].as_str().map(str::to_owned);
        status.is_current = reported.observed_generation == stack["metadata"]["generation"].as_i64();
        status.ready =
            status.is_current && reported.conditions.iter().any(|found| is_ready(found) && found.status == "True");
        status.revision = reported.source.and_then(|source| source.revision);
        status.conditions =
            reported.conditions.into_iter().filter(|found| is_ready(found) || needs_attention(found)).collect();
        status.pools = reported.pools;
        status.peers = reported.peers;
    } else {
        for mut pool in live.objects("ipaddresspools")? {
            pool["status"]["name"] = pool["metadata"]["name"].clone();
            status.pools.push(PoolStatus::deserialize(&pool["status"])?);
        }
    }
    let speakers = live.speakers()?;
    let announcements = live.announcements(&speakers)?;
    let services = live.cluster.services()?;
    if let Some(active) = &live.configuration {
        status.pool_maps =
            pool_maps(&active.content, services.iter().map(ServiceView::facts), reports(&speakers), &live.ledger()?);
    }
    status.without_stack = live.stack.is_none().then(|| without_stack(live, &announcements));
    status.notes = announcements.warnings().iter().filter(|it| !it.degrades()).map(ToString::to_string).collect();
    status.platform = live.findings(None)?;
    speakers.into_iter().for_each(|speaker| status.add_speaker(speaker, &announcements));
    for service in services.iter().filter(|service| is_ours(&service.facts(), live.class())) {
        status.services += 1;
        let addresses = service.observed_status().addresses;
        status.served.push(Served { service: service.key().to_string(), addresses });
        status.waiting.extend(waiting(service, &announcements));
        let failed = service.observed_status().reachable.filter(|found| found.status == "False");
        status.unreachable.extend(failed.map(|it| Waiting {
            service: service.key().to_string(),
            reason: it.reason,
            message: it.message,
        }));
    }
    match live.cluster.leadership(&live.namespace) {
        Leadership::Leads => {}
        Leadership::Vacant(message) => (status.ready, status.without_operator) = (false, Some(message)),
        Leadership::Unknown(message) => status.notes.push(message),
    }
    Ok(status)
}

fn without_stack(live: &Installation<'_>, announcements: &Announcements) -> String {
    if live.configuration.as_ref().is_some_and(|active| active.content.require_approval) {
        approval::after_deletion()
    } else if announcements.has_speakers() {
        "the operator removes the speakers 30 s after a stack is deleted; restore the stack to keep them".to_owned()
    } else {
        "no speaker runs and no address is announced".to_owned()
    }
}

impl Status {
    /// The status of a speaker that is not ready may be out of date, so its figures and sessions are left out.
    fn add_speaker(&mut self, speaker: Speaker, announcements: &Announcements) {
        let name = speaker.name_any();
        let (ready, dead) = (announcements.liveness().is_live(&name), announcements.liveness().dead().contains(&name));
        let reported = speaker.status.unwrap_or_default();
        let problems = reported.conditions.iter().filter(|found| needs_attention(found));
        let problems = problems.map(|found| format!("{}: {}", found.reason, found.message));
        let problems =
            if dead { vec![format!("{}: {DECLARED_DEAD}", AnnouncementReason::NodeDown)] } else { problems.collect() };
        let bgp = reported.bgp.filter(|_| ready).unwrap_or_default();
        self.sessions.extend(bgp.sessions.into_iter().map(|status| Session { node: name.clone(), status }));
        let ranges = |protocol| announcements.announced_by(&name, protocol).iter().map(ToString::to_string).collect();
        let announces = Announces { layer2: ranges(Protocol::Layer2), bgp: ranges(Protocol::Bgp) };
        self.nodes.push(Node {
            name,
            ready,
            dead,
            draining: reported.member.is_some_and(|member| member.draining),
            open_connections: reported.open_connections.filter(|_| ready),
            layer2: reported.announcing_count.filter(|_| ready).unwrap_or(0),
            bgp: bgp.announcing_count,
            announces,
            problems,
        });
    }
}

fn is_ready(condition: &Condition) -> bool {
    condition.type_ == ConditionType::Ready.as_str()
}

fn needs_attention(condition: &Condition) -> bool {
    let is = |type_: &ConditionType| condition.type_ == type_.as_str();
    // These two repeat the message of `Ready`.
    if is(&ConditionType::Reconciling) || is(&ConditionType::Stalled) {
        return false;
    }
    ABNORMAL_WHEN_TRUE.iter().any(is) == (condition.status == "True")
}

fn waiting(service: &ServiceView, announcements: &Announcements) -> Option<Waiting> {
    let shown = service.observed_status();
    let (reason, message) = match shown.allocated {
        None => ("Pending".to_owned(), "the operator has not seen this Service yet".to_owned()),
        Some(allocated) if allocated.status != "True" || allocated.reason == "KeptOldAddress" => {
            (allocated.reason, allocated.message)
        }
        Some(_) => {
            let conflict = AnnouncementReason::AddressConflict.as_str();
            let failed = shown.announced.filter(|found| found.status != "True" || found.reason == conflict);
            // The condition lags behind the reports, and stays as it is while the operator is on the dead node too.
            let reported = || {
                let found = announced_condition(announcements, &service.key(), &shown.addresses)?;
                (!found.announced && !found.is_handover).then_some((found.reason, found.message))
            };
            failed.map(|found| (found.reason, found.message)).or_else(reported)?
        }
    };
    Some(Waiting { service: service.key().to_string(), reason, message })
}
