//! Summarizes an installation. The JSON form is an interface for scripts and for the page.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::IpAddr;

use crds::announcement::AnnouncementReason;
use crds::condition::{ConditionType, Reason};
use crds::configuration::{ApiServerSettings, Content};
use crds::reachability::ReachableReason;
use crds::speaker::{AddressFamily, Protocol, SessionStatus};
use crds::stack_status::{PeerStatus, PoolStatus};
use crds::{LoadBalancerStackStatus, Speaker};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use operator_core::address::Announcements;
use operator_core::address::input::request::is_ours;
use operator_core::address::input::view::ServiceView;
use operator_core::address::map::{PoolMap, pool_maps};
use operator_core::address::status::holdings::is_full;
use operator_core::forecast::{Event, Forecast, Loss};
use operator_core::history::{History, Kind};
use operator_core::problems::{self, Problem, ServiceState, needs_attention};
use operator_core::reach::Reach;
use operator_core::stack::configuration::missing;
use operator_core::stack::key_names::KeyNames;
use operator_core::stack::status::degraded::NodesDown;
use operator_core::stack::status::report::is_current;
use serde::{Deserialize as _, Serialize};

use super::dead_nodes::{self, DeadNodes, Death};
use super::remedy::{self, Holders, Remedy};
use super::{forecast, hold_downs, protections};
use crate::cluster::installation::{Installation, reports};
use crate::cluster::leader::Leadership;
use crate::cluster::platform;
use crate::cluster::workloads::Workloads;

mod details;
pub(crate) mod render;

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
    /// The problems of the stack and its pools, except for those that `Ready` or a node already shows.
    attention: Vec<Shown>,
    /// Remarks that affect no condition.
    notes: Vec<String>,
    /// Settings of the network plugin, the service proxy or another load balancer that get in the way.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    platform: Vec<platform::Finding>,
    /// Empty without an active configuration.
    protections: Vec<protections::Protection>,
    pools: Vec<PoolStatus>,
    full_pools: Vec<FullPool>,
    pool_maps: Vec<PoolMap>,
    nodes: Vec<NodeRow>,
    peers: Vec<PeerStatus>,
    sessions: Vec<Session>,
    /// The number of Services that lbstack serves.
    services: usize,
    /// All of those Services.
    served: Vec<Served>,
    /// The Services that lack an address or an announcement.
    waiting: Vec<ServiceProblem>,
    /// The Services that do not answer. One that fails its probes is listed even if it is waiting too.
    unreachable: Vec<ServiceProblem>,
    /// The waiting Services that are not meant to be announced, such as those that are scaled to zero.
    idle: Vec<ServiceProblem>,
    /// What the drain or death of a node would cost each Service that is announced and has pods.
    forecasts: Vec<ServiceForecast>,
    /// The pods could be read, so a node that no forecast names is harmless.
    #[serde(skip)]
    pub(super) knows_pods: bool,
}

#[derive(Debug, Serialize)]
struct ServiceForecast {
    service: String,
    #[serde(flatten)]
    forecast: Forecast,
}

/// The JSON form of a [`Problem`].
#[derive(Debug, Serialize)]
struct Shown {
    reason: String,
    message: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    since: Option<Timestamp>,
}

impl From<Problem> for Shown {
    fn from(Problem { reason, message, since }: Problem) -> Self {
        Self { reason, message, since }
    }
}

#[derive(Debug, Serialize)]
struct FullPool {
    name: String,
    family: AddressFamily,
}

#[derive(Debug, Serialize)]
struct NodeRow {
    name: String,
    /// Its speaker runs, so its report counts.
    ready: bool,
    /// The other speakers have declared it dead, or its Node is down.
    dead: bool,
    draining: bool,
    /// The connections that still pass through it while it is drained.
    #[serde(rename = "openConnections", skip_serializing_if = "Option::is_none")]
    open_connections: Option<u32>,
    /// The end of its hold-down.
    #[serde(rename = "holdDownUntil", skip_serializing_if = "Option::is_none")]
    hold_down_until: Option<Timestamp>,
    /// The numbers of addresses that it announces.
    layer2: i64,
    bgp: i64,
    announces: Announces,
    problems: Vec<String>,
    /// When the oldest of the problems began.
    #[serde(skip_serializing_if = "Option::is_none")]
    since: Option<Timestamp>,
    costs: NodeCosts,
}

/// The worst loss through each event, and the number of further Services that it affects. `None` if there is no loss.
#[derive(Debug, Default, Serialize)]
struct NodeCosts {
    death: Option<String>,
    drain: Option<String>,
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
    /// The nodes that announce them.
    layer2: Vec<String>,
    bgp: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Session {
    node: String,
    #[serde(flatten)]
    status: SessionStatus,
}

#[derive(Debug, Serialize)]
struct ServiceProblem {
    service: String,
    #[serde(flatten)]
    problem: Shown,
    /// `None` if the message has the fix.
    #[serde(skip_serializing_if = "Option::is_none")]
    fix: Option<String>,
}

/// What the state of a Service follows from.
struct ServiceFacts<'a> {
    announcements: &'a Announcements,
    workloads: &'a Workloads,
    holders: &'a Holders,
}

pub(crate) fn read(live: &Installation<'_>) -> anyhow::Result<Status> {
    let mut status =
        Status { server: live.cluster.server().to_owned(), namespace: live.namespace.clone(), ..Status::default() };
    let reported = live.stack.as_ref().and_then(|stack| LoadBalancerStackStatus::deserialize(&stack["status"]).ok());
    let reported = reported.unwrap_or_default();
    if let Some(stack) = &live.stack {
        let reported = reported.clone();
        status.stack = stack["metadata"]["name"].as_str().map(str::to_owned);
        status.is_current = is_current(&reported, stack["metadata"]["generation"].as_i64());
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
    let dead = dead_nodes::find(&reported, &speakers, announcements.liveness());
    status.attention = attention(&status.conditions, NodesDown::of(&reported), &dead);
    if let Some(active) = &live.configuration {
        status.add_full_pools(&active.content, &services);
        status.pool_maps =
            pool_maps(&active.content, services.iter().map(ServiceView::facts), reports(&speakers), &live.ledger()?);
    }
    status.without_stack = live.stack.is_none().then(|| without_stack(live, &announcements));
    status.notes = announcements.warnings().iter().filter(|it| !it.degrades()).map(ToString::to_string).collect();
    status.notes.extend(waiting_drains(&speakers, &announcements));
    let platform = live.cluster.platform();
    status.platform = live.findings_on(&platform, None)?;
    let ours = Vec::from_iter(services.iter().filter(|service| is_ours(&service.facts(), live.class())));
    let workloads = live.cluster.workloads(None, &live.namespace);
    status.knows_pods = !workloads.services.is_empty() || ours.is_empty();
    if let Some(active) = &live.configuration {
        let protections =
            protections::Facts::new(&active.content, &reported, &speakers, announcements.warnings(), &platform);
        status.protections = protections::evaluate(&protections);
        let facts = forecast::Facts {
            protections: &protections,
            speakers: &speakers,
            announcements: &announcements,
            all_services: &services,
            workloads: &workloads,
        };
        status.add_forecasts(&facts, &ours);
    }
    // Every Node has a `Speaker` object, even if it is not meant to run a speaker.
    let unselected = platform.nodes_without_speakers(&live.namespace);
    for speaker in speakers {
        let node = speaker.name_any();
        if announcements.liveness().is_live(&node) || !unselected.contains(node.as_str()) {
            status.add_speaker(speaker, &announcements, &dead);
        }
    }
    let holders = Holders::new(&live.configuration.clone().unwrap_or_default().content, &services);
    for service in ours {
        status.add_service(
            service,
            &ServiceFacts { announcements: &announcements, workloads: &workloads, holders: &holders },
        );
    }
    if status.waiting.iter().any(|it| it.problem.reason == AnnouncementReason::NoEndpoints.as_str()) {
        let note = |error| format!("a Service that is scaled to zero counts as waiting: {error}");
        status.notes.extend(workloads.templates_error.iter().map(note));
    }
    // A role from before the history existed cannot read it. The conditions then give the times.
    status.date_problems(&live.history().unwrap_or_default());
    match live.cluster.leadership(&live.namespace) {
        Leadership::Leads => {}
        Leadership::Vacant(message, _) => (status.ready, status.without_operator) = (false, Some(message)),
        Leadership::Unknown(message) => status.notes.push(message),
    }
    status.name_keys(&live.stack.as_ref().map(KeyNames::of).unwrap_or_default());
    Ok(status)
}

fn without_stack(live: &Installation<'_>, announcements: &Announcements) -> String {
    if !announcements.has_speakers() {
        "no speaker runs and no address is announced".to_owned()
    } else if live.configuration.as_ref().is_none_or(|active| missing::outlives_stack(&active.content)) {
        missing::after_deletion()
    } else {
        "the stack had onDeletion: Clear, so the operator removes the speakers 30 s after its deletion; restore the stack \
         to keep them"
            .to_owned()
    }
}

fn waiting_drains(speakers: &[Speaker], announcements: &Announcements) -> Vec<String> {
    let running = || reports(speakers).filter(|(node, _)| announcements.liveness().is_live(node));
    let (hold_downs, now) = (hold_downs::find(running()), Timestamp::now());
    running().filter_map(|speaker| hold_downs::waiting_drain(speaker, &hold_downs, now)).collect()
}

fn attention(conditions: &[Condition], down: Option<NodesDown<'_>>, dead: &DeadNodes) -> Vec<Shown> {
    let ready = conditions.iter().find(|it| is_ready(it));
    let others = conditions.iter().filter(|it| ready.is_none_or(|ready| ready.message != it.message));
    let repeated = down.filter(|down| !down.has_more && down.nodes.iter().all(|node| dead.contains_key(*node)));
    let without_dead_nodes = |condition: &Condition| {
        let repeated = repeated.as_ref().filter(|_| condition.type_ == ConditionType::Degraded.as_str());
        let message = repeated.map_or(condition.message.as_str(), |down| down.others).to_owned();
        (!message.is_empty()).then(|| Problem { message, ..condition.into() }.into())
    };
    others.filter_map(without_dead_nodes).collect()
}

/// When a Service last got an address of this family from the pool.
fn last_allocation(reach: &Reach<'_>, pool: &FullPool, services: &[ServiceView]) -> Option<Timestamp> {
    let is_of_pool = |address: &IpAddr| {
        AddressFamily::of(*address) == pool.family && reach.pool(*address).is_some_and(|it| it.name == pool.name)
    };
    let holders = services.iter().map(ServiceView::observed_status).filter(|it| it.addresses.iter().any(is_of_pool));
    holders.filter_map(|it| Problem::from(&it.allocated?).since).max()
}

impl Status {
    /// Whether the stack is Ready and not `Degraded`. A dead node may have run the operator, which then sets no condition.
    pub(crate) fn is_healthy(&self) -> bool {
        let is_degraded = self.conditions.iter().any(|it| it.type_ == ConditionType::Degraded.as_str());
        self.ready && !is_degraded && !self.nodes.iter().any(|node| node.dead)
    }

    /// What each Service would lose if the event happened to this node, the worst first.
    pub(super) fn losses(&self, event: Event, node: &str) -> Vec<(Loss, &str)> {
        let all = self.forecasts.iter().filter_map(|it| Some((it.forecast.loss(event, node)?, it.service.as_str())));
        let mut losses = Vec::from_iter(all);
        losses.sort_by_key(|(loss, _)| Reverse(*loss));
        losses
    }

    pub(super) fn notes(&self) -> &[String] {
        &self.notes
    }

    /// The Services of which this node announces an address.
    pub(super) fn announced_by(&self, node: &str, protocol: Protocol) -> Vec<&str> {
        let has_node =
            |it: &&Served| if protocol == Protocol::Bgp { &it.bgp } else { &it.layer2 }.iter().any(|it| it == node);
        self.served.iter().filter(has_node).map(|it| it.service.as_str()).collect()
    }

    /// The names of all Services, those with a problem first.
    pub(crate) fn services_by_urgency(&self) -> Vec<&str> {
        let with_problem = self.unreachable.iter().chain(&self.waiting).map(|it| it.service.as_str());
        let mut seen = BTreeSet::new();
        with_problem.chain(self.served.iter().map(|it| it.service.as_str())).filter(|name| seen.insert(*name)).collect()
    }

    /// Names the stack's fields as the user's file has them. The operator has done so in the stack's conditions.
    fn name_keys(&mut self, keys: &KeyNames) {
        let protections = self.protections.iter_mut().map(|protection| &mut protection.message);
        let platform = self.platform.iter_mut().flat_map(|finding| [&mut finding.message, &mut finding.fix]);
        let nodes = self.nodes.iter_mut().flat_map(|node| &mut node.problems);
        let services = self.waiting.iter_mut().chain(&mut self.unreachable);
        let services =
            services.flat_map(|service| std::iter::once(&mut service.problem.message).chain(&mut service.fix));
        for text in self.notes.iter_mut().chain(protections).chain(platform).chain(nodes).chain(services) {
            *text = keys.rename(text);
        }
    }

    /// A condition's time restarts when its status changes, also within one outage.
    fn date_problems(&mut self, history: &History) {
        let (outages, deaths) = (history.lasting(Kind::Outage), history.lasting(Kind::NodeDown));
        for it in self.waiting.iter_mut().chain(&mut self.unreachable).chain(&mut self.idle) {
            let Some(outage) = outages.get(&*it.service) else { continue };
            it.problem.since = Some(outage.start);
            // Once Kubernetes has noticed the death, the condition says only that no pod is ready.
            if outage.reason == AnnouncementReason::EndpointsDown.as_str() && !deaths.is_empty() {
                it.fix = AnnouncementReason::NodeDown.fix().map(str::to_owned);
            }
        }
        for node in self.nodes.iter_mut().filter(|node| !node.ready) {
            node.since = deaths.get(&*node.name).map(|entry| entry.start).or(node.since);
        }
    }

    fn worst_loss(&self, event: Event, node: &str) -> Option<String> {
        let losses = self.losses(event, node);
        let ((worst, service), others) = losses.split_first()?;
        let others = if others.is_empty() { String::new() } else { format!(" (+{})", others.len()) };
        Some(format!("{service} {}{others}", worst.brief()))
    }

    fn add_full_pools(&mut self, content: &Content, services: &[ServiceView]) {
        let reach = Reach::new(content);
        for pool in self.pools.iter().filter(|pool| pool.name != ApiServerSettings::POOL) {
            for (family, label, counts) in [
                (AddressFamily::IPv4, "IPv4", [pool.assigned_ipv4, pool.total_ipv4, pool.available_ipv4]),
                (AddressFamily::IPv6, "IPv6", [pool.assigned_ipv6, pool.total_ipv6, pool.available_ipv6]),
            ] {
                let [assigned, offered, available] = counts.map(Option::unwrap_or_default);
                let full = FullPool { name: pool.name.clone(), family };
                if problems::has_run_out(assigned, offered, available) {
                    self.attention.push(Shown {
                        reason: Reason::PoolExhausted.as_str().to_owned(),
                        message: format!("pool {} is full; add {label} addresses for further Services", pool.name),
                        since: last_allocation(&reach, &full, services),
                    });
                }
                if is_full(assigned, offered, available) {
                    self.full_pools.push(full);
                }
            }
        }
    }

    fn add_forecasts(&mut self, facts: &forecast::Facts<'_>, services: &[&ServiceView]) {
        let cluster = facts.cluster();
        self.notes.extend(facts.notes(&cluster));
        for (view, service) in facts.services(services.iter().copied()) {
            self.forecasts
                .push(ServiceForecast { service: view.key().to_string(), forecast: Forecast::new(&cluster, &service) });
        }
    }

    fn add_service(
        &mut self,
        view: &ServiceView,
        &ServiceFacts { announcements, workloads, holders }: &ServiceFacts<'_>,
    ) {
        let (service, shown) = (view.key(), view.observed_status());
        let state = problems::of_service(&service, &shown, announcements);
        let is_scaled_to_zero = matches!(state, ServiceState::Idle(_)) && workloads.is_scaled_to_zero(view);
        let state = if is_scaled_to_zero { state } else { state.expecting_pods() };
        self.services += 1;
        let entry = |problem: Problem| {
            let Remedy { message, fix } = if is_scaled_to_zero {
                Remedy { message: "it is scaled to zero".to_owned(), fix: None }
            } else if announcements.has_only_unready_pods(&service) && is_about_pods(&problem) {
                remedy::unready(view)
            } else {
                remedy::find(view, &problem.reason, &problem.message, holders)
            };
            ServiceProblem { service: service.to_string(), problem: Problem { message, ..problem }.into(), fix }
        };
        if let ServiceState::Idle(problem) = &state {
            self.idle.push(entry(problem.clone()));
        }
        match state {
            ServiceState::Working => {}
            ServiceState::Idle(problem) | ServiceState::Waiting(problem) => {
                self.waiting.push(entry(problem));
                self.unreachable.extend(problems::of_probes(&shown).map(entry));
            }
            ServiceState::Unreachable(problem) => self.unreachable.push(entry(problem)),
        }
        let [layer2, bgp] = [Protocol::Layer2, Protocol::Bgp].map(|protocol| {
            let nodes = shown.addresses.iter().flat_map(|address| announcements.announcers(*address, protocol));
            BTreeSet::from_iter(nodes).into_iter().map(str::to_owned).collect()
        });
        self.served.push(Served { service: service.to_string(), addresses: shown.addresses, layer2, bgp });
    }

    /// The status of a speaker that is not ready may be out of date, so its figures and sessions are left out.
    fn add_speaker(&mut self, speaker: Speaker, announcements: &Announcements, dead: &DeadNodes) {
        let name = speaker.name_any();
        let (ready, death) = (announcements.liveness().is_live(&name), dead.get(&name));
        let reported = speaker.status.unwrap_or_default();
        let problems = match death {
            Some(death) => vec![node_down(death)],
            None => problems::of_node(&name, &reported, announcements.liveness()),
        };
        let bgp = reported.bgp.filter(|_| ready).unwrap_or_default();
        self.sessions.extend(bgp.sessions.into_iter().map(|status| Session { node: name.clone(), status }));
        let ranges = |protocol| announcements.announced_by(&name, protocol).iter().map(ToString::to_string).collect();
        let announces = Announces { layer2: ranges(Protocol::Layer2), bgp: ranges(Protocol::Bgp) };
        let [death_cost, drain_cost] = [Event::Death, Event::Drain].map(|event| self.worst_loss(event, &name));
        self.nodes.push(NodeRow {
            costs: NodeCosts { death: death_cost, drain: drain_cost },
            name,
            ready,
            dead: death.is_some(),
            draining: reported.member.is_some_and(|member| member.draining),
            open_connections: reported.open_connections.filter(|_| ready),
            hold_down_until: reported.hold_down_until.filter(|_| ready).map(|until| until.0),
            layer2: reported.announcing_count.filter(|_| ready).unwrap_or(0),
            bgp: bgp.announcing_count,
            announces,
            problems: problems.iter().map(|it| format!("{}: {}", it.reason, it.message)).collect(),
            since: problems.iter().filter_map(|it| it.since).min(),
        });
    }
}

fn is_about_pods(problem: &Problem) -> bool {
    [AnnouncementReason::NoEndpoints.as_str(), ReachableReason::NoReadyEndpoints.as_str()].contains(&&*problem.reason)
}

fn is_ready(condition: &Condition) -> bool {
    condition.type_ == ConditionType::Ready.as_str()
}

fn node_down(&Death { evidence, since }: &Death) -> Problem {
    let reason = AnnouncementReason::NodeDown;
    let message = format!("{evidence}. Fix: {}", reason.fix().unwrap_or_default());
    Problem { reason: reason.to_string(), message, since }
}
