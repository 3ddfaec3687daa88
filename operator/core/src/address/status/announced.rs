//! Combines the `Speaker` statuses to find out which nodes announce each address, and with which protocol.
//!
//! Only live speakers count, because a dead node's status is stale. A status lists every address: the first 200 of
//! layer 2 one by one, and all others as ranges. An address is announced if any protocol announces it, unless layer 2
//! should announce it and does not, as in a conflict. A Service may still get no traffic on an announced address, which its own
//! condition then says. Messages are stable while nothing changes.

use super::changes::differing;
use super::liveness::Liveness;
use super::reachable::{Evidence, Probes, Reachability};
use super::warnings::{self, Warning};
use crate::address::input::facts::ServicePort;
use crate::address::{AddressRange, Holdings, ServiceKey, Unannounced};
use crate::text::named;
use crds::SpeakerStatus;
use crds::announcement::{AnnouncementReason, Severity, layer2_owner_sentence};
use crds::configuration::AcceptedPool;
use crds::speaker::{Protocol, UnservedService};
use crds::status::NAMED_NODES;
use ipnet::IpNet;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::ops::RangeInclusive;

/// The combined reports of all live speakers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Announcements {
    /// Sorted by node name.
    groups: Vec<Group>,
    warnings: Vec<Warning>,
    live_speakers: usize,
    /// The configuration number of each report.
    configurations: BTreeMap<String, u64>,
    liveness: Liveness,
    /// What the dead speakers reported last.
    void: Vec<Group>,
    /// The reason why a Service gets no traffic on an address, and the message.
    unserved: BTreeMap<(ServiceKey, IpAddr), Why>,
    /// The Services that have pods, of which none is ready.
    unready: BTreeSet<ServiceKey>,
    probes: Probes,
    /// The addresses that a node answers for off-subnet without ever having had a request, each with that node.
    unasked: BTreeSet<(IpAddr, String)>,
    subnets: BTreeSet<IpNet>,
}

/// The addresses that one node announces, or withholds for one reason.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Group {
    node: String,
    protocol: Protocol,
    /// `None` if the node announces them.
    withheld: Option<Why>,
    /// In ascending order.
    ranges: Vec<RangeInclusive<IpAddr>>,
}

/// Why an address is withheld.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Why {
    reason: String,
    message: String,
}

impl Why {
    fn is(&self, reason: AnnouncementReason) -> bool {
        self.reason == reason.as_str()
    }
}

/// What one protocol does with an address.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Outcome<'a> {
    /// These nodes announce it.
    By(Vec<&'a str>),
    /// It is this node's own address, which works without an announcement.
    OnNode(&'a str),
    Withheld {
        reason: &'a str,
        message: &'a str,
    },
}

/// The outcomes of the protocols that report an address; at least one.
#[derive(Debug)]
struct Outcomes<'a>(Vec<(Protocol, Outcome<'a>)>);

/// What the reports say about who uses an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Usage {
    /// No node has probed for it yet, for example because its Service has no endpoints.
    Unknown,
    /// A live node sends a route to it.
    Routed,
    /// A live node has probed for it without a reply, and may answer for it. No node sends a route.
    Probed,
    /// A node has announced it until its death, or clients are meant to reach it without an announcement.
    OpenToClients,
    /// Another host answers for it, and no node does.
    Foreign(ForeignHost),
}

/// A host without a speaker that uses an address, as the message of the reason `AddressInUse` describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForeignHost(String);

impl ForeignHost {
    /// Its MAC address, with which the message begins if the host replied to a probe.
    pub(crate) fn mac(&self) -> Option<&str> {
        let (first, _) = self.0.split_once(": ")?;
        let is_byte = |text: &str| u8::from_str_radix(text, 16).is_ok();
        (first.contains(':') && first.split(':').all(is_byte)).then_some(first)
    }
}

impl fmt::Display for ForeignHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.mac() {
            Some(mac) => write!(f, "the host {mac} answers for it"),
            // The rest of the message is a fix, which a replaced address does not need.
            None => f.write_str(self.0.split(": ").next().unwrap_or_default()),
        }
    }
}

/// The reasons of an address that clients may reach through a static route, or on its node.
const NEEDS_NO_ANNOUNCEMENT: [AnnouncementReason; 3] =
    [AnnouncementReason::PoolSilenced, AnnouncementReason::NoAdvertisement, AnnouncementReason::NodeAddress];
/// The reasons that concern only the reporting node and do not explain why no other node announces the address.
const OF_ONE_NODE: [AnnouncementReason; 4] = [
    AnnouncementReason::AddressOfOtherNode,
    AnnouncementReason::NodeExcluded,
    AnnouncementReason::NodeNotSelected,
    AnnouncementReason::NoPeer,
];
/// The reasons of a node that would announce the address if its BGP sessions worked.
const OF_SESSIONS: [AnnouncementReason; 2] = [AnnouncementReason::FamilyNotSent, AnnouncementReason::NoSession];
/// The reasons that an address has after one speaker has left it and before the next one reports it.
const BETWEEN_REPORTS: [AnnouncementReason; 3] =
    [AnnouncementReason::NotYetAnnounced, AnnouncementReason::NoSpeaker, AnnouncementReason::SpeakerNotAlive];

impl Announcements {
    /// Reads the statuses of all speakers, live or not. `is_serving` says whether Kubernetes lists the speaker pod of a
    /// node as serving.
    pub fn of_cluster<'a>(
        speakers: impl Iterator<Item = (&'a str, &'a SpeakerStatus)> + Clone,
        is_serving: impl Fn(&str) -> bool,
        pools: &[AcceptedPool],
    ) -> Self {
        let liveness = Liveness::of(speakers.clone(), is_serving);
        let live = speakers.clone().filter(|(node, _)| liveness.is_live(node));
        let mut all = Self::of(live.clone());
        all.unready = live.clone().flat_map(|(_, it)| &it.unready_services).filter_map(|it| it.parse().ok()).collect();
        all.unserved = live.flat_map(|(_, it)| &it.unserved).filter_map(|it| unserved(it, &liveness)).collect();
        let dead = speakers.clone().filter(|(node, _)| liveness.dead().contains(*node));
        all.void = dead.flat_map(|(node, status)| groups(node, status)).collect();
        all.warnings.extend(warnings::of_pools(pools, speakers.map(|(_, status)| status)));
        Self { liveness, ..all }
    }

    /// The addresses whose Services may have other conditions than with the `earlier` reports; `None` for all.
    #[must_use]
    pub fn changed_since(&self, earlier: &Self) -> Option<Vec<RangeInclusive<IpAddr>>> {
        if self.has_speakers() != earlier.has_speakers() {
            return None;
        }
        let sides = [earlier, self];
        let mut changed = differing(sides.map(|side| {
            let groups = side.groups.iter().map(|it| (true, it)).chain(side.void.iter().map(|it| (false, it)));
            groups.map(|(is_live, it)| ((is_live, &it.node, it.protocol, &it.withheld), &it.ranges[..]))
        }));
        let warnings =
            sides.map(|side| side.warnings.iter().map(|it| ((&it.reason, &it.message, &it.fix), &it.addresses[..])));
        changed.extend(differing(warnings));
        changed.extend(differing(sides.map(|side| side.probes.statements())));
        let unserved = sides.into_iter().flat_map(|side| side.unserved.keys());
        let unserved = unserved.filter(|key| self.unserved.get(key) != earlier.unserved.get(key));
        changed.extend(unserved.map(|(_, address)| *address..=*address));
        changed.extend(self.unasked.symmetric_difference(&earlier.unasked).map(|(address, _)| *address..=*address));
        Some(changed)
    }

    /// Whose reports count.
    #[must_use]
    pub const fn liveness(&self) -> &Liveness {
        &self.liveness
    }

    /// The warnings of the live speakers, and those that follow from the reports of all.
    #[must_use]
    pub fn warnings(&self) -> &[Warning] {
        &self.warnings
    }

    /// The reason why a Service gets no traffic on an address even if that is announced, and its meaning.
    #[must_use]
    pub fn unserved(&self, service: &ServiceKey, address: IpAddr) -> Option<(&str, &str)> {
        self.unserved.get(&(service.clone(), address)).map(|why| (why.reason.as_str(), why.message.as_str()))
    }

    /// Whether a Service has pods, of which none is ready. A Service that is scaled to zero has no pods.
    #[must_use]
    pub fn has_only_unready_pods(&self, service: &ServiceKey) -> bool {
        self.unready.contains(service)
    }

    /// What the probes have found for a Service with this earlier `evidence`; `None` while they have no result.
    #[must_use]
    pub fn reachability(
        &self,
        addresses: &[IpAddr],
        ports: &[ServicePort],
        evidence: &Evidence,
    ) -> Option<Reachability> {
        let is_own = |why: &Why| why.is(AnnouncementReason::NodeAddress);
        self.probes.measure(addresses, ports, evidence, |node, address| {
            let mut groups = self.groups.iter().filter(|it| it.node == node && it.withheld.as_ref().is_none_or(is_own));
            groups.any(|group| warnings::overlaps(&group.ranges, &(address..=address)))
        })
    }

    /// Who uses an address.
    pub(crate) fn usage(&self, address: IpAddr) -> Usage {
        if self.announcers(address, Protocol::Bgp).next().is_some() {
            return Usage::Routed;
        }

        let lists = |group: &&Group| warnings::overlaps(&group.ranges, &(address..=address));
        let withheld = || self.groups.iter().filter(lists).filter_map(|group| group.withheld.as_ref());
        let conflict = withheld().find(|why| why.is(AnnouncementReason::AddressInUse));
        let has_passed = conflict.is_none() && withheld().any(|why| why.is(AnnouncementReason::ProbePassed));
        if has_passed || self.announcers(address, Protocol::Layer2).next().is_some() {
            return Usage::Probed;
        }

        let is_open = |why: &Why| NEEDS_NO_ANNOUNCEMENT.iter().any(|reason| why.is(*reason));
        let mut all = self.groups.iter().chain(&self.void).filter(lists);
        if all.any(|group| group.withheld.as_ref().is_none_or(is_open)) {
            return Usage::OpenToClients;
        }
        match conflict {
            Some(why) => Usage::Foreign(ForeignHost(cause(&why.reason, &why.message, Some(&why.reason)))),
            None => Usage::Unknown,
        }
    }

    /// Whether a live node would send a route to an address if it had a session.
    pub(crate) fn awaits_session(&self, address: IpAddr) -> bool {
        self.is_withheld_for(AnnouncementReason::NoSession, address)
    }

    pub(crate) fn lacks_advertisement(&self, address: IpAddr) -> bool {
        self.is_withheld_for(AnnouncementReason::NoAdvertisement, address)
    }

    /// Whether each node that answers for an address does so off-subnet, and has had no request for it.
    pub(crate) fn is_unasked(&self, address: IpAddr) -> bool {
        let mut nodes = self.announcers(address, Protocol::Layer2).peekable();
        nodes.peek().is_some() && nodes.all(|node| self.unasked.contains(&(address, node.to_owned())))
    }

    /// Whether an address lies outside the nodes' subnets, and waits for pods or for a session.
    pub(crate) fn is_withheld_off_subnet(&self, address: IpAddr) -> bool {
        let is_off_subnet = !self.subnets.is_empty() && !self.subnets.iter().any(|subnet| subnet.contains(&address));
        is_off_subnet
            && (self.awaits_session(address) || self.is_withheld_for(AnnouncementReason::NoEndpoints, address))
    }

    fn is_withheld_for(&self, reason: AnnouncementReason, address: IpAddr) -> bool {
        self.withheld_for(reason).any(|group| warnings::overlaps(&group.ranges, &(address..=address)))
    }

    /// The addresses that a live node withholds because another host uses them.
    pub(crate) fn in_use(&self) -> impl Iterator<Item = RangeInclusive<IpAddr>> {
        self.withheld_for(AnnouncementReason::AddressInUse).flat_map(|group| group.ranges.iter().cloned())
    }

    fn withheld_for(&self, reason: AnnouncementReason) -> impl Iterator<Item = &Group> {
        self.groups.iter().filter(move |group| group.withheld.as_ref().is_some_and(|why| why.is(reason)))
    }

    /// Names the dead speakers whose last reports announce an address.
    fn describe_void(&self, address: IpAddr) -> Option<String> {
        let announces = |it: &&Group| it.withheld.is_none() && warnings::overlaps(&it.ranges, &(address..=address));
        let mut nodes: Vec<_> = self.void.iter().filter(announces).map(|group| group.node.clone()).collect();
        nodes.dedup();
        let message =
            || format!("{} announced {address} until the other speakers declared it dead", named("node", &nodes));
        (!nodes.is_empty()).then(message)
    }

    /// Reads the status of each live speaker, with its node name.
    pub fn of<'a>(speakers: impl IntoIterator<Item = (&'a str, &'a SpeakerStatus)>) -> Self {
        let speakers: Vec<_> = speakers.into_iter().collect();
        let probes = Probes::of(&speakers);
        let warnings = [probes.warnings(&speakers), warnings::collect(speakers.iter().copied())].concat();
        let mut all = Self { warnings, probes, ..Self::default() };
        for (node, status) in speakers {
            all.live_speakers += 1;
            all.configurations.extend(status.configuration.map(|number| (node.to_owned(), number)));
            all.groups.extend(groups(node, status));
            all.unasked.extend(status.unasked().map(|address| (address, node.to_owned())));
            let interfaces = status.member.iter().flat_map(|member| &member.interfaces);
            all.subnets.extend(interfaces.flat_map(|it| &it.subnets).filter_map(|subnet| subnet.parse::<IpNet>().ok()));
        }
        all
    }

    fn outcomes(&self, address: IpAddr) -> Outcomes<'_> {
        let protocols = [Protocol::Layer2, Protocol::Bgp].into_iter();
        let reported: Vec<_> =
            protocols.filter_map(|protocol| Some((protocol, self.outcome(protocol, address)?))).collect();
        if !reported.is_empty() {
            return Outcomes(reported);
        }
        let reason =
            if self.live_speakers == 0 { AnnouncementReason::NoSpeaker } else { AnnouncementReason::NotYetAnnounced };
        let (reason, message) = (reason.as_str(), reason.meaning());
        Outcomes(vec![(Protocol::Layer2, Outcome::Withheld { reason, message })])
    }

    fn outcome(&self, protocol: Protocol, address: IpAddr) -> Option<Outcome<'_>> {
        let contains = |group: &Group| warnings::overlaps(&group.ranges, &(address..=address));
        let groups = || self.groups.iter().filter(move |group| group.protocol == protocol && contains(group));
        // In a large cluster, most BGP reports lag. Two speakers that agree on a fact of the whole cluster outrank them.
        let is_cluster_wide =
            |why: &&Why| AnnouncementReason::parse(&why.reason).is_some_and(|it| it.is_cluster_wide());
        let mut cluster_wide = groups().filter_map(|group| group.withheld.as_ref()).filter(is_cluster_wide);
        // Only the nodes that probe know of a conflict, and all others merely wait for them.
        let mut withheld = groups().filter_map(|group| group.withheld.as_ref());
        if protocol == Protocol::Bgp
            && let Some(why) = withheld.find(|why| why.is(AnnouncementReason::AddressInUse)).or(cluster_wide.nth(1))
        {
            return Some(Outcome::Withheld { reason: &why.reason, message: &why.message });
        }
        let nodes: Vec<_> = self.announcers(address, protocol).take(NAMED_NODES + 1).collect();
        if !nodes.is_empty() {
            return Some(Outcome::By(nodes));
        }
        let is_own = |why: &Why| why.is(AnnouncementReason::NodeAddress);
        if let Some(group) = groups().find(|group| group.withheld.as_ref().is_some_and(is_own)) {
            return Some(Outcome::OnNode(&group.node));
        }
        // Quote the first node, unless another node's reason is more informative.
        let is_in = |reasons: &[AnnouncementReason], why: &Why| reasons.iter().any(|reason| why.is(*reason));
        let rank = |why: &&Why| (!is_in(&OF_SESSIONS, why), is_in(&OF_ONE_NODE, why));
        let why = groups().filter_map(|group| group.withheld.as_ref()).min_by_key(rank)?;
        Some(Outcome::Withheld { reason: &why.reason, message: &why.message })
    }

    /// The addresses that a node announces with a protocol, in ascending order.
    #[must_use]
    pub fn announced_by(&self, node: &str, protocol: Protocol) -> Vec<AddressRange> {
        let groups =
            self.groups.iter().filter(|it| it.node == node && it.protocol == protocol && it.withheld.is_none());
        let spans = groups.flat_map(|group| &group.ranges);
        let ranges: Vec<_> = spans.filter_map(|span| AddressRange::new(*span.start(), *span.end()).ok()).collect();
        AddressRange::union(&ranges)
    }

    /// The nodes that announce an address with a protocol.
    pub fn announcers(&self, address: IpAddr, protocol: Protocol) -> impl Iterator<Item = &str> {
        let announcing = self.groups.iter().filter(move |it| it.protocol == protocol && it.withheld.is_none());
        announcing.filter(move |it| warnings::overlaps(&it.ranges, &(address..=address))).map(|it| it.node.as_str())
    }

    /// Whether any speaker is alive.
    #[must_use]
    pub const fn has_speakers(&self) -> bool {
        self.live_speakers > 0
    }

    /// Adds the announcement state to a snapshot of the holdings.
    pub fn fill(&self, holdings: &mut Holdings) {
        let mut announced = 0;
        let mut unannounced = Vec::new();
        for (address, services) in &holdings.by_address {
            let Some(reason) = self.outcomes(*address).failure() else {
                announced += 1;
                continue;
            };
            unannounced.extend(services.iter().map(|service| Unannounced {
                service: service.clone(),
                address: *address,
                reason: reason.to_owned(),
                severity: Severity::of(reason),
                is_new: false,
            }));
        }
        unannounced.sort_by(|a, b| (&a.service, a.address).cmp(&(&b.service, b.address)));
        holdings.announced = announced;
        holdings.configurations.clone_from(&self.configurations);
        let routed = self.configurations.keys().map(|node| (node.clone(), self.announced_by(node, Protocol::Bgp)));
        holdings.routed = routed.collect();
        holdings.unannounced = unannounced;
        holdings.warnings.extend_from_slice(&self.warnings);
        holdings.warnings.extend(self.without_common_node());
        holdings.dead_speakers.clone_from(self.liveness.dead());
    }

    /// The stack's warning about the Services whose address is announced only for its other holders. It names no address,
    /// because it does not concern those holders.
    fn without_common_node(&self) -> Option<Warning> {
        let reason = AnnouncementReason::NoCommonNode;
        let unserved = self.unserved.iter().filter(|(_, why)| why.is(reason));
        let mut services = Vec::from_iter(unserved.map(|((service, _), _)| service.to_string()));
        services.dedup();
        if services.is_empty() {
            return None;
        }
        Some(Warning::new(
            reason,
            format!("no traffic reaches {}, because {}", named("Service", &services), reason.meaning()),
        ))
    }

    /// The warnings that name one of these addresses, each with that address, the most severe first.
    fn warnings_for(&self, addresses: &[IpAddr]) -> impl Iterator<Item = (IpAddr, &Warning)> {
        self.warnings.iter().flat_map(move |warning| {
            let named = addresses.iter().filter(|address| warning.names(&(**address..=**address)));
            named.map(move |address| (*address, warning))
        })
    }
}

impl<'a> Outcomes<'a> {
    /// The reason for which the address does not count as announced.
    fn failure(&self) -> Option<&'a str> {
        let is_announced = self.0.iter().any(|(_, outcome)| matches!(outcome, Outcome::By(_) | Outcome::OnNode(_)));
        let failures = self.0.iter().filter_map(|(protocol, outcome)| {
            let Outcome::Withheld { reason, .. } = outcome else { return None };
            let must_work = !is_announced || (*protocol == Protocol::Layer2 && Severity::of(reason) > Severity::Info);
            must_work.then_some(*reason)
        });
        // A harmless reason of layer 2 must not hide a conflict that the probe for the routes has found.
        failures.min_by_key(|reason| *reason != AnnouncementReason::AddressInUse.as_str())
    }

    fn is_handover(&self) -> bool {
        let is_shared =
            |outcome: &(_, Outcome<'_>)| matches!(outcome, (Protocol::Layer2, Outcome::By(nodes)) if nodes.len() > 1);
        let is_gap = |reason: &str| BETWEEN_REPORTS.iter().any(|it| it.as_str() == reason);
        self.0.iter().any(is_shared) || self.failure().is_some_and(is_gap)
    }

    /// One sentence for each protocol. `shown` is the reason of the condition.
    fn describe(&self, address: IpAddr, shown: Option<&str>) -> impl Iterator<Item = String> {
        self.0.iter().map(move |(protocol, outcome)| match outcome {
            Outcome::By(nodes) if *protocol == Protocol::Layer2 && nodes.len() == 1 => {
                layer2_owner_sentence(address, nodes[0])
            }
            Outcome::By(nodes) => {
                format!("announcing {address} from {} with protocol {}", name(nodes), protocol.as_str())
            }
            Outcome::OnNode(node) => format!("serving {address} on node {node}"),
            Outcome::Withheld { reason, message } => {
                let from =
                    if self.0.len() > 1 { format!(" from protocol {}", protocol.as_str()) } else { String::new() };
                format!("{address} is withheld{from}: {}", cause(reason, message, shown))
            }
        })
    }
}

/// Leaves out a reason that the condition has already, because events and commands print that before the message.
fn cause(reason: &str, message: &str, shown: Option<&str>) -> String {
    match message {
        "" => AnnouncementReason::parse(reason)
            .filter(|_| shown == Some(reason))
            .map_or(reason, |it| it.meaning())
            .to_owned(),
        _ if shown == Some(reason) => message.to_owned(),
        _ => format!("{reason}: {message}"),
    }
}

fn name(nodes: &[&str]) -> String {
    match nodes {
        [node] => format!("node {node}"),
        _ if nodes.len() > NAMED_NODES => format!("nodes {} and others", nodes[..NAMED_NODES].join(", ")),
        _ => format!("nodes {}", nodes.join(", ")),
    }
}

/// The lists and the address groups of one status, in one form.
fn groups(node: &str, status: &SpeakerStatus) -> impl Iterator<Item = Group> {
    let why = |reason: &String, message: &Option<String>| Why {
        reason: reason.clone(),
        message: message.clone().unwrap_or_default(),
    };
    let announced = status.announcing.iter().map(|it| (None, &it.address));
    let withheld = status.withheld.iter().map(|it| (Some(why(&it.reason, &it.message)), &it.address));
    let mut found: BTreeMap<_, Vec<RangeInclusive<IpAddr>>> = BTreeMap::new();
    for (why, address) in announced.chain(withheld) {
        found
            .entry((Protocol::Layer2, why))
            .or_default()
            .extend(address.parse().ok().map(|address: IpAddr| address..=address));
    }
    for group in &status.address_groups {
        let why = group.reason.as_ref().map(|reason| why(reason, &group.message));
        found.entry((group.protocol, why)).or_default().extend(group.ranges());
    }
    found.into_iter().map(|((protocol, withheld), mut ranges)| {
        ranges.sort_by_key(|range| *range.start());
        Group { node: node.to_owned(), protocol, withheld, ranges }
    })
}

/// `None` if the entry is malformed, or if it depends on deaths that the other speakers do not confirm.
fn unserved(entry: &UnservedService, liveness: &Liveness) -> Option<((ServiceKey, IpAddr), Why)> {
    let message = match AnnouncementReason::parse(&entry.reason) {
        _ if !entry.nodes.iter().all(|node| liveness.dead().contains(node)) => return None,
        Some(AnnouncementReason::NoEndpoints) => "only other Services on this address have endpoints".to_owned(),
        Some(reason) if entry.nodes.is_empty() => reason.meaning().to_owned(),
        Some(reason) => format!("{} ({})", reason.meaning(), named("node", &entry.nodes)),
        None => String::new(),
    };
    Some(((entry.service.parse().ok()?, entry.address.parse().ok()?), Why { reason: entry.reason.clone(), message }))
}

/// The content of the condition `lbstack.dev/Announced`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnnouncedCondition {
    /// Whether every address is announced.
    pub announced: bool,
    /// The condition's reason.
    pub reason: String,
    /// The condition's message.
    pub message: String,
    /// Several nodes answer for one address in layer 2, or none reports it, as for a moment during a handover.
    pub is_handover: bool,
}

/// The condition of a Service with these addresses. Returns `None` if it has none.
#[must_use]
pub fn announced_condition(
    announcements: &Announcements,
    service: &ServiceKey,
    addresses: &[IpAddr],
) -> Option<AnnouncedCondition> {
    let reported = Vec::from_iter(addresses.iter().map(|address| (*address, announcements.outcomes(*address))));
    let (mut first_withheld, mut is_handover, mut parts) = (None, false, Vec::new());
    for (address, outcomes) in &reported {
        let mut failure = outcomes.failure();
        let void = failure.and_then(|_| announcements.describe_void(*address));
        let unserved = announcements.unserved(service, *address);

        // An address that waits for the node of its pods has no owner, as in a handover. The pods are the cause then.
        let awaits_pods = failure.is_some() && outcomes.is_handover() && unserved.is_some();
        if !awaits_pods {
            parts.extend(outcomes.describe(*address, first_withheld.or(failure)));
        }
        if (failure.is_none() || awaits_pods)
            && let Some((reason, message)) = unserved
        {
            let fix = AnnouncementReason::parse(reason).and_then(AnnouncementReason::fix);
            let fix = fix.map(|fix| format!(": {fix}")).unwrap_or_default();
            let cause = cause(reason, message, first_withheld.or(Some(reason)));
            parts.push(format!("this Service gets no traffic on {address}: {cause}{fix}"));
            failure = Some(reason);
        }
        first_withheld = first_withheld.or(failure);
        is_handover |= outcomes.is_handover() && void.is_none() && !awaits_pods;
        parts.extend(void);
    }
    // Warnings come last, so that they do not change the beginning of the message.
    parts.extend(announcements.warnings_for(addresses).map(describe_warning));
    parts.dedup();
    let message = parts.join("; ");
    let worst = announcements.warnings_for(addresses).find(|(_, warning)| warning.degrades());
    let good = worst.map_or(AnnouncementReason::Announced.as_str(), |(_, warning)| &warning.reason);
    (!reported.is_empty()).then(|| AnnouncedCondition {
        announced: first_withheld.is_none(),
        reason: first_withheld.unwrap_or(good).to_owned(),
        message,
        is_handover,
    })
}

/// Uses the reason's fixed message where it can: the speaker's may count addresses, and each change of it would cause a
/// write to every Service.
fn describe_warning((address, warning): (IpAddr, &Warning)) -> String {
    let fixed = AnnouncementReason::parse(&warning.reason).filter(|it| *it != AnnouncementReason::AddressConflict);
    let text = match (fixed, &warning.fix) {
        (Some(reason), _) if warning.degrades() => reason.message().to_owned(),
        (Some(reason), _) => reason.meaning().to_owned(),
        (None, Some(fix)) => format!("{}: {fix}", warning.message),
        (None, None) => warning.message.clone(),
    };
    format!("{} for {address}: {text}", warning.reason)
}

#[cfg(test)]
mod tests;
