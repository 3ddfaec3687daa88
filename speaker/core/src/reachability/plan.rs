//! Picks the targets of this speaker.
//!
//! The live speakers of a subnet form a ring by name, in which each probes its predecessor. All compute the same rings
//! and primary nodes, so each address has one reporter without any coordination.
//!
//! A node that has all pods of a Service is a poor control for it, because it needs no pod network to reach them. In a
//! ring of three, a prober has no other control. That node therefore probes too, as a second prober.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use ipnet::IpNet;
use resolved::Family;

use super::candidates::{Candidate, candidates};
use super::sample::Sample;
use super::target::{Key, Outcome, Path, Pods, Role, Target};
use crate::cluster::Cluster;
use crate::eligibility::{Holding, Prospect};
use crate::incremental::{SharedMap, Tracker};
use crate::layer2::election::{AddressDecision, Announcements};
use crate::nodes::{NodeState, Rank};
use crate::view::{Endpoints, Interface, KubeProxy, NodeName, Port, Probing, Service, SpeakerEndpoint, View};
use crate::{Mac, hash};

/// Everything that the targets depend on.
#[derive(Debug, Clone, Copy)]
pub struct Input<'a> {
    /// The cluster. Unlike other unfit nodes, those that are taken out get probes, which bring them back.
    pub view: &'a View,
    /// The result of the layer-2 election.
    pub layer2: &'a Announcements,
    /// Whether this node translates the destination of every frame that it sends, as Calico's eBPF mode does.
    pub reroutes: bool,
    /// The speakers' pods, which have their nodes' addresses.
    pub pods: &'a [SpeakerEndpoint],
    /// This node's interfaces, with its addresses.
    pub interfaces: &'a [Interface],
}

/// A change of this speaker's targets.
#[derive(Debug, Default)]
pub struct Plan {
    /// The addresses whose targets are replaced; `None` for all, and for those of the kubelets.
    pub(super) addresses: Option<Vec<IpAddr>>,
    pub(super) targets: BTreeMap<Key, Target>,
    pub(super) nodes_by_mac: BTreeMap<Mac, NodeName>,
}

/// Keeps the targets of one [`super::Prober`] up to date.
#[derive(Debug, Default)]
pub struct Planner {
    tracker: Tracker<(bool, Vec<SpeakerEndpoint>, Vec<Interface>)>,
    layer2: SharedMap<IpAddr, AddressDecision>,
    predecessors: BTreeMap<NodeName, Sample>,
    paths: BTreeMap<(Mac, IpAddr), Arc<Path>>,
}

impl Planner {
    /// Computes the targets of the addresses that have changed since the last call.
    pub fn plan(&mut self, input: &Input<'_>) -> Plan {
        let Input { view, layer2, reroutes, pods, interfaces } = *input;
        if view.configuration.settings.skips_probes {
            *self = Self::default();
            return Plan::default();
        }
        let changes = self.tracker.changes(view, (reroutes, pods.to_vec(), interfaces.to_vec()));
        let changes = changes.and(self.layer2.follow(&layer2.addresses));
        if changes.is_full {
            (self.predecessors, self.paths) = Default::default();
        }
        let (mut pass, cluster, mut by_class) = (Pass::new(input, self), Cluster::new(view), BTreeMap::new());
        for &address in &changes.addresses {
            let (first, holding) = (pass.targets.len(), cluster.holding(address));
            if let (Some(holding), Some(bound)) = (&holding, cluster.pools.node_with(address, &view.node_addresses)) {
                let (node, interfaces) = (view.node_state(&bound.node), Some(vec![bound.interface.as_str()]));
                pass.add(holding, Role::Primary, &Candidate { node, interfaces, has_session: false }, &[]);
            } else if let (Some(holding), Ok(pool)) = (&holding, cluster.pools.announcing(address)) {
                let paths = cluster.paths(holding, pool, holding.services());
                let of_class = by_class.entry(paths.class).or_insert_with(|| candidates(&cluster, &paths, address));
                pass.add_address(holding, of_class);
            }
            // Only a full pass finds the addresses that fill a sample again.
            if pass.update_samples(address, first) && !changes.is_full {
                self.tracker = Tracker::default();
                return self.plan(input);
            }
        }
        // BFD makes the routers leave a dead node at once. Without membership, speakers learn of it a minute later.
        let has_bfd = view.configuration.peers.iter().any(|peer| peer.config.bfd.is_some());
        if changes.is_full && has_bfd && !view.configuration.needs_membership() {
            pods.iter().for_each(|pod| _ = pass.add_kubelet(pod));
        }
        Plan {
            addresses: (!changes.is_full).then_some(changes.addresses),
            targets: pass.targets.into_iter().collect(),
            nodes_by_mac: view.nodes_by_mac().into_iter().map(|(mac, node)| (mac, node.clone())).collect(),
        }
    }
}

/// Identifies the namespace of a Service.
fn tenant(service: &Service) -> u64 {
    hash::fnv1a(service.name.namespace().as_bytes())
}

struct Pass<'a> {
    input: &'a Input<'a>,
    /// The speaker that probes a node in a subnet. A node that is alone there is its own.
    probers: BTreeMap<(&'a NodeName, IpNet), &'a NodeName>,
    /// The nodes that this speaker probes, each with its standby addresses.
    predecessors: &'a mut BTreeMap<NodeName, Sample>,
    paths: &'a mut BTreeMap<(Mac, IpAddr), Arc<Path>>,
    targets: Vec<(Key, Target)>,
}

impl<'a> Pass<'a> {
    fn new(input: &'a Input<'a>, Planner { predecessors, paths, .. }: &'a mut Planner) -> Self {
        let mut rings = BTreeMap::<_, Vec<_>>::new();
        // The speaker of a deleted Node can report nothing, and may still count as alive where its leave was missed.
        for (node, record) in input.view.live_nodes().filter(|(state, _)| state.node.is_some()) {
            let subnets = record.interfaces.iter().filter(|it| it.carrier).flat_map(|it| &it.subnets);
            subnets.for_each(|subnet| rings.entry(subnet.trunc()).or_default().push(node.name));
        }
        let probers = BTreeMap::from_iter(rings.iter().flat_map(|(subnet, ring)| {
            ring.iter().zip(ring.iter().cycle().skip(1)).map(|(node, next)| ((*node, *subnet), *next))
        }));
        let is_ours = |(node, subnet): &&(&NodeName, IpNet)| {
            *probers[&(*node, *subnet)] == input.view.node || (rings[subnet].len() == 3 && **node != input.view.node)
        };
        probers.keys().filter(is_ours).for_each(|(node, _)| _ = predecessors.entry((*node).clone()).or_default());
        Self { input, probers, predecessors, paths, targets: Vec::new() }
    }

    /// Records the standby targets from position `first` on. Returns whether a sample must be chosen again.
    fn update_samples(&mut self, address: IpAddr, first: usize) -> bool {
        let standby = self.targets[first..].iter().filter(|(_, target)| target.role != Role::Primary);
        self.predecessors.iter_mut().fold(false, |is_depleted, (node, sample)| {
            let tenants = standby.clone().filter(|(key, _)| key.node == *node).map(|(_, target)| target.tenant);
            sample.set(address, tenants.collect()) || is_depleted
        })
    }

    /// Adds the targets of an address: through its primary node, and through the standby nodes that this speaker probes.
    fn add_address(&mut self, holding: &Holding<'_>, candidates: &[Candidate<'a>]) {
        let serving = Vec::from_iter(candidates.iter().filter(|candidate| holding.is_served_on(candidate.node.name)));
        let Some(primary) = self.primary(holding, &serving) else { return };

        // A drained node still forwards, so it is the control of last resort.
        let steady = serving.iter().filter(|candidate| self.is_steady(holding, &candidate.node));
        let drained = serving.iter().filter(|candidate| candidate.node.rank == Rank::Draining);
        let controls = Vec::from_iter(steady.chain(drained).copied());

        for through in serving {
            if through.node.name == primary {
                self.add(holding, Role::Primary, through, &controls);
            } else if self.predecessors.contains_key(through.node.name) && self.is_standby(holding, &through.node) {
                self.add(holding, Role::Standby, through, &controls);
            }
        }
    }

    /// The layer-2 owner, or else the routing node that most likely gets traffic.
    fn primary(&self, holding: &Holding<'_>, serving: &[&Candidate<'a>]) -> Option<&'a NodeName> {
        let decision =
            self.input.layer2.addresses.get(&holding.address).filter(|decision| decision.unanswered().is_none());
        if let Some(elected) = decision.and_then(|decision| decision.owner.as_ref()) {
            // The Service's condition goes before the election wherever an owner can keep its address. The election then
            // names the real owner only if this speaker has heard its announcement.
            let addresses_stay = self.input.view.configuration.settings.addresses_stay;
            let mut nodes = serving.iter().map(|candidate| candidate.node);
            let reported = nodes.clone().find(|node| addresses_stay && holding.is_reported_on(node.name));
            return reported.or_else(|| nodes.find(|node| node.name == elected)).map(|node| node.name);
        }

        let routing = serving.iter().filter(|candidate| candidate.has_session).map(|candidate| candidate.node);
        let best = routing.max_by_key(|node| {
            let is_only_path = node.prospect(holding) == Prospect::OnlyPath;
            let ticket = Probing::ticket(holding.address, node.name.as_str());
            (is_only_path, self.is_steady(holding, node), !node.reports_fault(), ticket)
        });
        best.map(|node| node.name)
    }

    /// Whether a node that is not the primary one gets probes. Other checks already report a node that is unfit, so it
    /// gets them only if they can bring it back, or if it still has clients.
    fn is_standby(&self, holding: &Holding<'_>, node: &NodeState<'_>) -> bool {
        if self.is_steady(holding, node) || node.is_taken_out() {
            return true;
        }

        // Other nodes send clients to the pods that remain on a drained node. It may also be the only one that can show
        // that a failing Service works elsewhere.
        node.rank == Rank::Draining
            && holding
                .services()
                .any(|service| service.probing.is_failing || service.endpoints_for(holding.address).on(node.name))
            && !holding.is_terminating_on(node.name)
    }

    /// Whether the address should work through the node, and keep doing so.
    fn is_steady(&self, holding: &Holding<'_>, node: &NodeState<'_>) -> bool {
        let lacks_server =
            node.is_api_server_failing() && holding.is_api_server(&self.input.view.configuration.settings);
        node.is_fit() && !lacks_server && !holding.is_terminating_on(node.name)
    }

    /// Adds the targets of an address through one node, if this speaker is one of its probers.
    fn add(&mut self, holding: &Holding<'_>, role: Role, through: &Candidate<'a>, controls: &[&Candidate<'a>]) {
        let (view, address) = (self.input.view, holding.address);
        for service in holding.services().filter(|service| !holding.passes_over(service)) {
            let (first, second) = self.probers_of(through, service, address);
            // The first prober is the control of the second.
            let second = second.filter(|_| controls.iter().any(|it| it.node.name == first));
            let is_second = second == Some(&view.node);
            let role = if is_second { Role::Second } else { role };
            if (*first != view.node && !is_second) || (role != Role::Primary && !self.has_place(through, holding)) {
                continue;
            }
            let path = if self.input.reroutes {
                Err(Outcome::Rerouted)
            } else {
                self.path(through, address).ok_or(Outcome::NoProber)
            };
            let (endpoints, is_local) = (service.endpoints_for(address), service.is_local(address));
            let has_all_pods = |node: &NodeName| endpoints.nodes() == std::slice::from_ref(node);
            let others = controls.iter().filter(|it| it.node.name != through.node.name);
            let is_only_alternative = others.clone().nth(1).is_none();
            let mut others = others.clone().filter(|it| !has_all_pods(it.node.name)).chain(others);
            let control = others.find_map(|it| self.path(it, address));
            let pods = match endpoints.on(through.node.name) {
                true if is_local || has_all_pods(through.node.name) => Pods::OnNode,
                true => Pods::Spread,
                false => Pods::Elsewhere,
            };
            let may_lose_answers = self.may_return_directly(through, service, address)
                && (endpoints.on(&view.node) || pods != Pods::Elsewhere);
            let has_lost_all_pods = endpoints.are_all_on(|node| view.node_state(node).has_lost_pods());
            // A terminating pod may exit at any time, and its EndpointSlice shows that only later.
            let is_inconclusive = view.may_be_outdated
                || holding.is_terminating_on(through.node.name)
                || service.probing.is_pinned
                || has_lost_all_pods
                || (pods == Pods::OnNode && may_lose_answers);
            for &port in &service.probing.ports {
                let Some(path) = usable(&path, service, (address, port), role) else { continue };
                let target = Target {
                    role,
                    path,
                    control: control.clone(),
                    is_only_alternative,
                    endpoints: endpoints.clone(),
                    has_dead_endpoint: !is_local && endpoints.nodes().iter().any(|it| view.node_state(it).is_down()),
                    may_lose_answers,
                    pods,
                    can_accuse: !is_inconclusive && is_second == second.is_some_and(has_all_pods),
                    is_pinned: service.probing.is_pinned,
                    is_node_out: through.node.is_taken_out(),
                    tenant: tenant(service),
                    is_service_failing: service.probing.is_failing,
                    is_service_answered: service.probing.is_answered,
                };
                self.targets.push((Key { address, port, node: through.node.name.clone() }, target));
            }
        }
    }

    /// Whether the address is in the sample of a standby node.
    fn has_place(&mut self, through: &Candidate<'_>, holding: &Holding<'_>) -> bool {
        let sample = self.predecessors.get_mut(through.node.name);
        sample.is_some_and(|it| it.admits(holding.address, holding.services().map(tenant)))
    }

    fn add_kubelet(&mut self, pod: &'a SpeakerEndpoint) -> Option<()> {
        if !self.predecessors.contains_key(&pod.node) {
            return None;
        }
        let kubelet = self.input.view.kubelet_of(pod)?;
        let address = kubelet.ip();
        let node = self.input.view.node_state(&pod.node);
        let target = Target {
            role: Role::Kubelet,
            path: Ok(self.path(&Candidate { node, interfaces: None, has_session: false }, address)?),
            control: None,
            is_only_alternative: false,
            endpoints: Endpoints::default(),
            has_dead_endpoint: false,
            may_lose_answers: false,
            pods: Pods::OnNode,
            can_accuse: false,
            is_pinned: false,
            is_node_out: false,
            tenant: 0,
            is_service_failing: false,
            is_service_answered: false,
        };
        self.targets.push((Key { address, port: Port::Tcp(kubelet.port()), node: pod.node.clone() }, target));
        Some(())
    }

    /// The first prober is the next speaker in the ring, or the one after it if the next could get no answer at all.
    fn probers_of(
        &self,
        through: &Candidate<'a>,
        service: &Service,
        address: IpAddr,
    ) -> (&'a NodeName, Option<&'a NodeName>) {
        let name = through.node.name;
        let Some((_, subnet)) = self.ingress(through, address) else { return (name, None) };
        let after = |node| self.probers.get(&(node, subnet)).copied().unwrap_or(node);
        let (next, second) = (after(name), after(after(name)));
        if self.may_return_directly(through, service, address) {
            let has_all_pods = service.endpoints_for(address).nodes() == std::slice::from_ref(next);
            return (if has_all_pods { second } else { next }, None);
        }
        (next, (second != name && after(second) == name).then_some(second))
    }

    /// With direct server return, a probe keeps its source address on the way to a pod. A pod on the prober's own node
    /// then cannot answer from the Service's address. Only kube-proxy is known to have no such mode.
    fn may_return_directly(&self, through: &Candidate<'_>, service: &Service, address: IpAddr) -> bool {
        !service.is_local(address) && !self.has_kube_proxy(&through.node)
    }

    fn has_kube_proxy(&self, node: &NodeState<'_>) -> bool {
        self.input.view.runs_kube_proxy && node.record.is_some_and(|record| record.kube_proxy != KubeProxy::Unknown)
    }

    /// The interface on which a node most likely gets the traffic for an address, and its subnet of that family.
    fn ingress(&self, through: &Candidate<'_>, address: IpAddr) -> Option<(Mac, IpNet)> {
        let record = through.node.record?;
        let is_named =
            |it: &&Interface| through.interfaces.as_ref().is_none_or(|names| names.contains(&it.name.as_str()));
        let is_on_link = |it: &Interface| it.subnets.iter().any(|subnet| subnet.contains(&address));
        let usable = record.interfaces.iter().filter(|it| it.carrier).filter(is_named);
        let interface = usable.min_by_key(|it| (!is_on_link(it), !it.default_route, &it.name))?;
        let subnets = interface.subnets.iter().filter(|subnet| Family::of(subnet.addr()) == Family::of(address));
        Some((interface.mac, subnets.min_by_key(|subnet| !subnet.contains(&address))?.trunc()))
    }

    /// `None` for this node itself, and for a node on another segment.
    fn path(&mut self, through: &Candidate<'_>, address: IpAddr) -> Option<Arc<Path>> {
        let Input { view, interfaces, .. } = self.input;
        let (mac, subnet) = self.ingress(through, address).filter(|_| *through.node.name != view.node)?;
        let mut own = interfaces.iter().filter(|it| it.carrier);
        let (interface, source) =
            own.find_map(|it| Some((it, it.subnets.iter().find(|own| own.trunc() == subnet)?.addr())))?;
        let has_kube_proxy = self.has_kube_proxy(&through.node);
        let new = || {
            Arc::new(Path {
                node: through.node.name.clone(),
                mac,
                interface: interface.name.clone(),
                source,
                has_kube_proxy,
            })
        };
        Some(Arc::clone(self.paths.entry((mac, source)).or_insert_with(new)))
    }
}

/// The path, or why the port gets no probe; `None` if that is not worth a report.
fn usable(
    path: &Result<Arc<Path>, Outcome>,
    service: &Service,
    (address, port): (IpAddr, Port),
    role: Role,
) -> Option<Result<Arc<Path>, Outcome>> {
    let (endpoints, ranges) = (service.endpoints_for(address), &service.probing.source_ranges);
    let is_served = endpoints.any_usable() || service.needs_no_endpoints();
    let outcome = match (path, port) {
        // The Service is not announced.
        _ if !is_served && endpoints.is_empty() => return None,
        _ if !is_served => Outcome::NoReadyEndpoints,
        (_, Port::Udp(_) | Port::Sctp(_)) => Outcome::NotTcp,
        (Err(outcome), _) => *outcome,
        (Ok(path), _) if ranges.is_empty() || ranges.iter().any(|range| range.contains(&path.source)) => {
            return Some(Ok(Arc::clone(path)));
        }
        (Ok(_), _) => Outcome::SourceExcluded,
    };
    (role == Role::Primary).then_some(Err(outcome))
}
