//! Finds the subnets and routers that an address loses with a change of the configuration. The guard and `plan` share it.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::rc::Rc;

use crds::ip_address_pool::Advertise;
use crds::speaker::Protocol;
use ipnet::IpNet;
use resolved::paths::Interface;
use resolved::{Family, Target, any_matches};

use super::working::{AddressFacts, PathReports, Stake};
use super::{Announcement, Announcers, Holders, NodeState, Outlet, Speaker, SpeakerNodes, Via};
use crate::cluster::Progress;
use crate::reach::{Advertisement, Path, Peer, Way};
use crate::text::{listed, named};

/// The speakers before and after a change.
#[derive(Debug)]
pub struct Comparison<'r> {
    /// The speakers before the change.
    pub old: Announcers<'r>,
    /// The speakers after the change.
    pub new: Announcers<'r>,
    /// Without them, every path counts as working.
    pub(super) reports: Option<&'r PathReports<'r>>,
    /// Ten thousand addresses usually fall into a few classes.
    working: RefCell<BTreeMap<Class, [Rc<Announcement<'r>>; 2]>>,
    losses: RefCell<BTreeMap<Class, Rc<[Loss<'r>]>>>,
}

/// The classes of an address's paths before and after the change, and what decides which of them work.
type Class = ([usize; 2], AddressFacts);

/// A subnet or router to which no node announces an address any more.
#[derive(Debug)]
pub struct Loss<'r> {
    /// The subnet or router, in the words of a message.
    pub place: String,
    /// The protocol that announced the address there.
    pub protocol: Protocol,
    /// The old paths that led there.
    pub paths: Vec<Path<'r, 'r>>,
    /// The places that the address has afterwards with this protocol.
    pub remaining: Rc<[String]>,
    /// The address was answered only outside its own subnet, and the change repairs that.
    pub(crate) is_repair: bool,
    /// The place, and the first node if only some nodes lose it.
    exact_place: (String, Option<String>),
    /// Only nodes that are leaving led there, and the change no longer selects them.
    pub(crate) retires_nodes: bool,
    /// The selector or interface that the change has broken, if there is one.
    obstacle: Option<String>,
}

impl Loss<'_> {
    pub(crate) fn stake(&self, address: IpAddr) -> Stake {
        let (place, node) = self.exact_place.clone();
        Stake { address, place, node }
    }
}

impl<'r> Comparison<'r> {
    /// Prepares the comparison of any number of addresses.
    #[must_use]
    pub fn new(old: &'r SpeakerNodes<'r>, new: &'r SpeakerNodes<'r>) -> Self {
        let (working, losses) = Default::default();
        Self { old: Announcers::new(old), new: Announcers::new(new), reports: None, working, losses }
    }

    /// Counts only the paths that serve clients, or would serve them.
    pub(crate) fn of_working_paths(self, reports: &'r PathReports<'r>) -> Self {
        Self { reports: Some(reports), ..self }
    }

    /// The paths that count before and after the change.
    pub(super) fn announcements(
        &self,
        address: IpAddr,
        [former, holders]: [&Holders<'_>; 2],
    ) -> (AddressFacts, [Rc<Announcement<'r>>; 2]) {
        let all = [self.old.announcement(address, former), self.new.announcement(address, holders)];
        let facts = self.facts(address, &all[0]);
        let class = (all.each_ref().map(|side| side.paths.class), facts.clone());
        let working = || all.each_ref().map(|side| self.working(side, address, &facts));
        let working = self.working.borrow_mut().entry(class).or_insert_with(working).clone();
        (facts, working)
    }

    /// The losses of an address, which these Services hold before and after the change.
    pub fn losses(&self, address: IpAddr, holders: [&Holders<'_>; 2]) -> Rc<[Loss<'r>]> {
        let (facts, [had, has]) = self.announcements(address, holders);
        let of = |protocol| self.compare(address, protocol, &had, &has);
        let all = || [Protocol::Layer2, Protocol::Bgp].into_iter().flat_map(of).collect();
        Rc::clone(self.losses.borrow_mut().entry(([had.paths.class, has.paths.class], facts)).or_insert_with(all))
    }

    fn compare(
        &self,
        address: IpAddr,
        protocol: Protocol,
        had: &Announcement<'r>,
        has: &Announcement<'r>,
    ) -> Vec<Loss<'r>> {
        let [before, after] = [had, has].map(|it| it.places(address, protocol));
        let mut lost = Vec::new();
        for (place, outlets) in before {
            if !has.reaches(&outlets) || !has.strangers_to(&outlets, address).is_empty() {
                lost.push((place, Vec::new(), outlets));
            } else if let nodes @ [_, ..] = &has.owners_without(&outlets, had, address)[..] {
                lost.push((place, nodes.to_vec(), outlets));
            }
        }
        if lost.is_empty() {
            return Vec::new();
        }
        let remaining: Rc<[String]> = after.keys().cloned().collect();
        let is_repair = protocol == Protocol::Layer2 && repairs_layer2(address, had, has);
        let known = self.old.obstacles(address, protocol, had);
        let mut obstacles = self.new.obstacles(address, protocol, has);
        obstacles.retain(|(_, text)| known.iter().all(|(_, old)| old != text));
        let loss = |(place, nodes, outlets): (String, Vec<String>, Vec<&Outlet<'r>>)| {
            let paths = outlets.iter().flat_map(|outlet| &outlet.paths);
            let paths =
                BTreeMap::from_iter(paths.map(|it| ((it.advertisement.name, it.advertisement.origin, it.way()), *it)));
            let leads_there = |path: &Path<'_, '_>| {
                path.peer.is_none_or(|now| paths.values().filter_map(|it| it.peer).any(|was| is_same_router(was, now)))
            };
            // If nothing remains, the path that was meant to replace this one may lead elsewhere.
            let any = obstacles.first().filter(|_| remaining.is_empty());
            let obstacle = obstacles.iter().find(|(path, _)| leads_there(path)).or(any).map(|(_, text)| text.clone());
            let obstacle = obstacle.or_else(|| match &has.strangers_to(&outlets, address)[..] {
                [] => None,
                nodes => Some(format!(
                    "only {} would announce it, where no speaker has reported that subnet",
                    named("node", nodes)
                )),
            });
            let obstacle = obstacle.or_else(|| has.fault_towards(&outlets).filter(|_| nodes.is_empty()));
            Loss {
                place: if nodes.is_empty() { place.clone() } else { format!("{place} on {}", named("node", &nodes)) },
                exact_place: (place, nodes.first().cloned()),
                protocol,
                paths: paths.into_values().collect(),
                remaining: Rc::clone(&remaining),
                is_repair,
                retires_nodes: outlets.iter().all(|outlet| self.retires(outlet)),
                obstacle,
            }
        };
        lost.into_iter().map(loss).collect()
    }

    /// The subnets and routers that reach an address, and would not reach its `successor`.
    ///
    /// A new layer-2 range outside the nodes' subnets may be the network's next one, so it counts as served there.
    pub(crate) fn lost_by_renumbering(
        &self,
        [address, successor]: [IpAddr; 2],
        holders: [&Holders<'_>; 2],
    ) -> Vec<String> {
        let (mut facts, [had, _]) = self.announcements(address, holders);
        let all = self.new.announcement(successor, holders[1]);
        let is_routed = all.ways.iter().any(|way| way.protocol() == Protocol::Bgp);
        let was_on_link = had.outlets.iter().any(|outlet| outlet.via.is_on_link(address));
        facts.has_no_off_subnet_client = was_on_link && (is_routed || self.old.nodes.reach.offers(successor));
        let has = self.working(&all, successor, &facts);

        let places = [Protocol::Layer2, Protocol::Bgp].into_iter().flat_map(|protocol| had.places(address, protocol));
        places.filter(|(_, outlets)| !has.reaches(outlets)).map(|(place, _)| place).collect()
    }

    /// Whether every node still announces an address to each subnet and router to which it did.
    pub(crate) fn keeps_paths(&self, address: IpAddr, [former, holders]: [&Holders<'_>; 2]) -> bool {
        let (had, has) = (self.old.announcement(address, former), self.new.announcement(address, holders));
        let is_repair = repairs_layer2(address, &had, &has);
        had.outlets.iter().all(|outlet| {
            (is_repair && outlet.via.way() == Way::Layer2) || has.outlets.iter().any(|now| now.continues(outlet))
        })
    }

    /// The routers that an address loses if they refuse an edited peer, each with the name of that peer. The staged
    /// rollout cannot protect them, because no node would keep a session with the old settings.
    pub(crate) fn unstaged_routers(&self, address: IpAddr, holders: [&Holders<'_>; 2]) -> Vec<(String, &'r str)> {
        let (_, [had, has]) = self.announcements(address, holders);
        let is_staged = self.new.nodes.reach.is_staged();
        if is_staged && !self.new.nodes.are_known {
            return Vec::new();
        }

        let mut routers = Vec::new();
        for (router, before) in had.places(address, Protocol::Bgp) {
            // Settings that work nowhere have nothing to lose, and the edit may be their fix.
            let session = |outlet: &Outlet<'_>| self.session(outlet.speaker, outlet.via.peer()?);
            if before.iter().all(|outlet| session(outlet) == Some(Progress::Waiting)) {
                continue;
            }

            let mut after = Vec::from_iter(&has.outlets);
            after.retain(|now| before.iter().any(|was| now.is_to_place_of(was)));
            let staying = after.iter().filter(|now| before.iter().any(|was| now.continues(was)));
            let staying = BTreeSet::from_iter(staying.map(|it| it.speaker.name));
            if (is_staged && staying.len() > 1) || after.iter().any(|now| self.needs_no_consent(now, &before)) {
                continue;
            }
            routers.extend(after.first().and_then(|it| it.via.peer()).map(|peer| (router, peer.name())));
        }
        routers
    }

    /// Whether the router of the outlets `before` needs no change for the session of a new outlet.
    fn needs_no_consent(&self, outlet: &Outlet<'_>, before: &[&Outlet<'_>]) -> bool {
        let Some(new) = outlet.via.peer() else { return false };
        match before.iter().find(|was| outlet.continues(was)).and_then(|was| was.via.peer()) {
            Some(own) => self.is_accepted(own, new),
            None => before.iter().filter_map(|was| was.via.peer()).any(|old| self.is_accepted(old, new)),
        }
    }

    /// Whether the outlet's node is leaving, and the change takes it out of a selector.
    fn retires(&self, Outlet { speaker, paths, .. }: &Outlet<'r>) -> bool {
        let SpeakerNodes { reach, speakers, .. } = self.new.nodes;
        let drops_node = |path: &Path<'_, '_>| {
            reach.namesake(path.advertisement).is_none_or(|now| !any_matches(&now.nodes, &speaker.labels))
                || path.peer.is_some_and(|was| !reach.successors(was).any(|now| now.selects(&speaker.labels)))
        };
        speaker.state != NodeState::Serving
            && (speakers.iter().all(|it| it.name != speaker.name) || paths.iter().all(drops_node))
    }

    /// Names the field that causes a loss.
    pub fn cause(&self, address: IpAddr, [former, holders]: [&Holders<'_>; 2], loss: &Loss<'_>) -> String {
        let (old, new) = (self.old.nodes.reach, self.new.nodes.reach);
        if let Some(obstacle) = &loss.obstacle {
            return obstacle.clone();
        }
        if old.is_of_api_server(address) && !new.is_of_api_server(address) {
            return "spec.apiServer no longer has the address".to_owned();
        }
        if new.releases(address) {
            return "no pool offers the address, and spec.onRemoval is Release".to_owned();
        }
        if holders.is_empty() {
            return format!(
                "spec.loadBalancerClass {} is not the class of the Service",
                crds::quote::quoted(new.class())
            );
        }
        if let Some(pool) = new.pool(address).filter(|pool| pool.spec.advertise == Some(Advertise::None)) {
            return format!("pool {} has advertise: None", pool.name);
        }
        for peer in loss.paths.iter().filter_map(|path| path.peer) {
            match new.successors(peer).next() {
                None => return format!("peer {} is gone, and no other peer has that router", peer.name()),
                Some(now) if !is_same_router(peer, now) => return format!("peer {} has another router", peer.name()),
                Some(_) => {}
            }
        }
        let (pool, is_total) = (new.pool(address).map_or("", |pool| &pool.name), loss.remaining.is_empty());
        let known = if is_total { BTreeSet::new() } else { old.why_no_path(address, former, loss.protocol) };
        let causes = Vec::from_iter(&new.why_no_path(address, holders, loss.protocol) - &known);
        let cause = match (loss.protocol, is_total) {
            _ if !causes.is_empty() => listed(&causes),
            (Protocol::Layer2, true) => format!("no L2Advertisement announces pool {pool}"),
            (Protocol::Bgp, true) => format!("no BGPAdvertisement announces pool {pool}"),
            (Protocol::Layer2, false) => format!(
                "the interfaces and nodes that spec.speakers and the L2Advertisements of pool {pool} select lead only to {}",
                listed(&loss.remaining)
            ),
            (Protocol::Bgp, false) => {
                format!("no BGPAdvertisement of pool {pool} has a peer there that gets {} routes", Family::of(address))
            }
        };
        let loses_implicit = loss.paths.iter().any(|path| path.advertisement.implicit.is_some())
            && !new.of_protocol(loss.protocol).any(|it| it.implicit.is_some() && it.has_pool(pool));
        cause + if loses_implicit { ", and the pool loses its implicit advertisement" } else { "" }
    }
}

impl<'r> Announcement<'r> {
    /// The outlets of one protocol, by subnet or router.
    fn places(&self, address: IpAddr, protocol: Protocol) -> BTreeMap<String, Vec<&Outlet<'r>>> {
        let mut places = BTreeMap::<_, Vec<_>>::new();
        for outlet in self.outlets.iter().filter(|it| it.via.way().protocol() == protocol) {
            places.entry(outlet.via.place(address)).or_default().push(outlet);
        }
        places
    }

    /// The nodes that lead to an address's own subnet, if nothing shows that any of them is in it: no speaker has reported
    /// their interfaces, and their Nodes' addresses lie elsewhere.
    fn strangers_to(&self, place: &[&Outlet<'_>], address: IpAddr) -> Vec<String> {
        let Some(Via::Interface(interface)) = place.iter().map(|it| it.via).find(|via| via.is_on_link(address)) else {
            return Vec::new();
        };
        let is_inside = |own: &IpAddr| interface.networks().any(|subnet| subnet.contains(own));
        let is_stranger = |it: &&Speaker<'_>| {
            it.interfaces.is_none() && !it.addresses.is_empty() && !it.addresses.iter().any(is_inside)
        };

        let leading = self.outlets.iter().filter(|ours| place.iter().any(|theirs| ours.is_to_place_of(theirs)));
        let speakers = Vec::from_iter(leading.map(|outlet| outlet.speaker));
        let are_strangers = speakers.iter().all(is_stranger);
        speakers.iter().filter(|_| are_strangers).map(|speaker| speaker.name.to_owned()).collect()
    }

    /// The nodes that can win the layer-2 election and do not answer on a segment of the `former` configuration. Only the
    /// elected node answers, so the other nodes on that segment do not make up for them.
    ///
    /// A node counts if it has lost the address's own subnet, or if it is new and all former nodes had the segment.
    fn owners_without(&self, segment: &[&Outlet<'_>], former: &Self, address: IpAddr) -> Vec<String> {
        let on_segment = BTreeSet::from_iter(segment.iter().map(|outlet| outlet.speaker.name));
        let former_owners = former.interfaces_by_node();
        let had_all = segment.iter().all(|outlet| matches!(outlet.via, Via::Interface(_)))
            && former_owners.keys().all(|node| on_segment.contains(node));
        let on_link = segment.iter().filter(|outlet| outlet.via.is_on_link(address));
        let on_link = BTreeSet::from_iter(on_link.map(|outlet| outlet.speaker.name));

        let mut nodes = Vec::new();
        for (node, outlets) in self.interfaces_by_node() {
            let leaves_subnet = on_link.contains(node) && !outlets.iter().any(|outlet| outlet.via.is_on_link(address));
            let joins_without = had_all
                && !former_owners.contains_key(node)
                && !outlets.iter().any(|outlet| segment.iter().any(|theirs| outlet.is_to_place_of(theirs)));
            if leaves_subnet || joins_without {
                nodes.push(node.to_owned());
            }
        }
        nodes
    }

    fn interfaces_by_node(&self) -> BTreeMap<&str, Vec<&Outlet<'r>>> {
        let mut by_node = BTreeMap::<_, Vec<_>>::new();
        for outlet in self.outlets.iter().filter(|outlet| matches!(outlet.via, Via::Interface(_))) {
            by_node.entry(outlet.speaker.name).or_default().push(outlet);
        }
        by_node
    }

    /// Why the outlets that lead to the place of these others do not work, if there are any.
    fn fault_towards(&self, place: &[&Outlet<'_>]) -> Option<String> {
        let there = self.broken.iter().filter(|(ours, _)| place.iter().any(|theirs| ours.is_to_place_of(theirs)));
        let (_, fault) = there.clone().next()?;
        let nodes = BTreeSet::from_iter(there.map(|(outlet, _)| outlet.speaker.name.to_owned()));
        Some(fault.explain(&named("node", &Vec::from_iter(nodes))))
    }

    /// Whether some node announces the address to the place of these outlets of another configuration.
    pub(super) fn reaches(&self, place: &[&Outlet<'_>]) -> bool {
        place.iter().any(|theirs| self.outlets.iter().any(|ours| ours.is_to_place_of(theirs)))
    }
}

/// Whether an address was answered only outside its own subnet, and now is answered there. Or layer 2 only stood in
/// for a BGP advertisement without a peer, and that peer has arrived.
fn repairs_layer2(address: IpAddr, had: &Announcement<'_>, has: &Announcement<'_>) -> bool {
    let is_on_link = |it: &Announcement<'_>| it.outlets.iter().any(|outlet| outlet.via.is_on_link(address));
    let is_routed = |it: &Announcement<'_>| it.ways.iter().any(|way| *way != Way::Layer2);
    let (layer2, bgp): (Vec<&Advertisement<'_>>, Vec<_>) =
        had.advertisements.iter().partition(|it| it.protocol() == Protocol::Layer2);
    let stood_in = layer2.iter().all(|it| it.implicit.is_some()) && bgp.iter().any(|it| it.implicit.is_none());
    !is_on_link(had) && (is_on_link(has) || (stood_in && is_routed(has)))
}

impl Outlet<'_> {
    /// Whether it leads to the same subnet or router as an outlet of another configuration.
    pub(super) fn is_to_place_of(&self, other: &Outlet<'_>) -> bool {
        match (self.via, other.via) {
            (Via::Peer(a), Via::Peer(b)) => is_same_router(a, b),
            (Via::Peer(_), _) | (_, Via::Peer(_)) => false,
            (Via::Interface(a), Via::Interface(b)) => is_same_segment((self.speaker, a), (other.speaker, b)),
            (Via::UnknownInterface, _) | (_, Via::UnknownInterface) => true,
        }
    }

    /// Whether it also starts at the same node.
    fn continues(&self, other: &Outlet<'_>) -> bool {
        self.speaker.name == other.speaker.name && self.is_to_place_of(other)
    }
}

/// A peer that keeps its name and its AS number renumbers its router. The staged rollout tries the new address on one node
/// first.
fn is_same_router(a: &Peer<'_>, b: &Peer<'_>) -> bool {
    let are_numbers_certain = !a.may_have_other_asn && !b.may_have_other_asn;
    let (a, b) = (&a.resolved.config, &b.resolved.config);
    let is_renumbered = a.name == b.name && a.peer_asn == b.peer_asn && are_numbers_certain;
    is_renumbered || (a.has_same_router(b) && (a.name == b.name || a.vrf == b.vrf))
}

/// Subnets identify a segment. An interface without an address has only its name, which may differ between nodes during a
/// rename. Two such names therefore count as one segment, unless one of the two nodes has both.
fn is_same_segment((of_a, a): (&Speaker<'_>, Interface<'_>), (of_b, b): (&Speaker<'_>, Interface<'_>)) -> bool {
    // Nodes may disagree about the prefix length.
    let agree = |x: IpNet, y: IpNet| x == y || (a.name == b.name && (x.contains(&y) || y.contains(&x)));
    match (a.networks().next().is_none(), b.networks().next().is_none()) {
        (false, false) => a.networks().any(|x| b.networks().any(|y| agree(x, y))),
        (true, true) => a.name == b.name || !(of_a.has_interface(b.name) || of_b.has_interface(a.name)),
        (true, false) | (false, true) => a.name == b.name,
    }
}

impl Via<'_> {
    pub(super) fn is_on_link(self, address: IpAddr) -> bool {
        matches!(self, Self::Interface(interface) if interface.is_on_link(address))
    }

    /// The subnet or router, in the words of a message.
    pub(super) fn place(self, address: IpAddr) -> String {
        match self {
            Self::UnknownInterface => Way::Layer2.to_string(),
            Self::Interface(interface) => {
                let rank = |it: &IpNet| (!it.contains(&address), Family::of(it.addr()) != Family::of(address), *it);
                let subnet = interface.networks().min_by_key(rank);
                subnet.map_or_else(|| format!("interface {}", interface.name), |subnet| format!("subnet {subnet}"))
            }
            Self::Peer(peer) => {
                let router = match &peer.resolved.config.target {
                    Target::Address(address) => format!("router {address}"),
                    Target::LinkLocal { address, interface } => format!("router {address}%{interface}"),
                    Target::Unnumbered { interface } => format!("the router on {interface}"),
                    Target::DefaultGateway(family) => format!("the {family} default gateway"),
                };
                router + &peer.resolved.config.vrf.as_ref().map(|vrf| format!(" in VRF {vrf}")).unwrap_or_default()
            }
        }
    }
}
