//! Works out what a change of the configuration does to the addresses of a cluster.

use super::Surroundings;
use crate::address::input::request::serves_class;
use crate::address::registry::audience::Audiences;
use crate::address::{Holdings, ServiceKey, offered_ranges};
use crate::reach::compare::is_accepted_by_router;
use crate::reach::{Comparison, Holders, Node, NodeState, Reach, SpeakerNodes, Way};
use crate::stack::configuration::approval::losses::{Loss, drops_rules_of_api_server, of_api_server};
use crate::text::listed;
use crds::configuration::Content;
use resolved::Labels;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// Two configurations, and the cluster in which one is to replace the other.
pub(super) struct Change<'a> {
    active: &'a Content,
    wanted: &'a Content,
    old: Reach<'a>,
    new: Reach<'a>,
    cluster: Surroundings<'a>,
}

/// The addresses and places that each cause affects.
#[derive(Default)]
struct Findings<'a>(BTreeMap<String, (BTreeMap<IpAddr, &'a ServiceKey>, BTreeSet<String>)>);

impl<'a> Findings<'a> {
    fn add(&mut self, cause: String, (address, services): (IpAddr, &'a [ServiceKey]), place: String) {
        let (addresses, places) = self.0.entry(cause).or_default();
        addresses.extend(services.first().map(|service| (address, service)));
        places.insert(place);
    }

    /// One phrase for each cause. `effect` gets the lists of addresses and of places.
    fn phrases(self, effect: impl Fn(&str, &str) -> String) -> Vec<String> {
        let mut phrases = Vec::new();
        for (cause, (addresses, places)) in self.0 {
            let addresses = addresses.iter().map(|(address, service)| format!("{address} of {service}"));
            let effect = effect(&listed(&Vec::from_iter(addresses)), &listed(&Vec::from_iter(places)));
            phrases.push(format!("{effect}: {cause}"));
        }
        phrases
    }
}

impl<'a> Change<'a> {
    pub(super) fn new(active: &'a Content, wanted: &'a Content, cluster: Surroundings<'a>) -> Self {
        Self { active, wanted, old: Reach::new(active), new: Reach::new(wanted), cluster }
    }

    /// What the change does to addresses in use, as phrases that follow the subject "it".
    pub(super) fn outcomes(&self) -> Vec<String> {
        // A node that is down will return, so its addresses count. Until then it cannot take those of other nodes.
        let mut phrases = self.compare(|_| true, |comparison| self.losses(comparison, ""));
        let mut nodes = self.cluster.nodes.into_iter().flatten().flatten();
        if phrases.is_empty() && nodes.any(|node| node.state == NodeState::Down) {
            let is_up = |node: &Node| node.state != NodeState::Down;
            phrases = self.compare(is_up, |comparison| self.losses(comparison, " while some nodes are down"));
        }

        phrases.extend(self.compare(|_| true, |comparison| self.exposures(comparison)));
        phrases.extend(self.separations());
        phrases.extend(self.api_server_losses().iter().map(ToString::to_string));
        phrases
    }

    /// Whether these losses remove only what gives no address a path, even with every node and session up. An address
    /// that no Service holds counts too.
    pub(super) fn is_repair(&self, losses: &[Loss]) -> bool {
        if self.cluster.nodes.is_none() {
            return false;
        }

        let next_service = ServiceKey::new("", "");
        let next_holders = [(&next_service, Labels::default())];
        let mut addresses = Vec::new();
        for range in self.active.pools.iter().flat_map(offered_ranges) {
            addresses.push((range.first(), [next_holders.to_vec(), next_holders.to_vec()]));
        }
        for (&address, services) in &self.cluster.holdings.by_address {
            addresses.push((address, self.holders(address, services)));
        }

        self.compare(
            |_| true,
            |comparison| {
                let mut used = BTreeSet::new();
                for (address, [former, holders]) in &addresses {
                    if !comparison.keeps_paths(*address, [former, holders]) {
                        return false;
                    }
                    used.extend(comparison.old.announcement(*address, former).ways.iter().copied());
                }
                losses.iter().all(|loss| self.takes_only_paths(loss, &used))
            },
        )
    }

    /// Whether a loss is harmless if every path remains. `used` are the ways by which any address is announced.
    fn takes_only_paths(&self, loss: &Loss, used: &BTreeSet<Way<'_>>) -> bool {
        match loss {
            Loss::Announcement { .. } | Loss::Speakers | Loss::Placement | Loss::Family(..) => true,
            Loss::Peer(name) => {
                let versions = self.old.peer(name).zip(self.new.peer(name));
                !used.contains(&Way::Peer(name)) || versions.is_some_and(|(old, new)| is_accepted_by_router(old, new))
            }
            Loss::Addresses { .. }
            | Loss::NodeAddresses(_)
            | Loss::SoonerRelease(_)
            | Loss::Class
            | Loss::ApiServerAddress(_)
            | Loss::ApiServerPort(_)
            | Loss::NodeRules
            | Loss::Guard => false,
        }
    }

    /// Compares the two configurations on the nodes for which `counts` holds.
    fn compare<T>(&self, counts: impl Fn(&Node) -> bool, evaluate: impl FnOnce(&Comparison<'_>) -> T) -> T {
        let counted = |nodes: &[&'a Node]| Vec::from_iter(nodes.iter().copied().filter(|node| counts(node)));
        let [before, after] = [0, 1].map(|side| self.cluster.nodes.map(|nodes| counted(nodes[side])));
        let old = SpeakerNodes::new(&self.old, before.as_deref());
        let new = SpeakerNodes::new(&self.new, after.as_deref());
        evaluate(&Comparison::new(&old, &new))
    }

    /// The subnets and routers that addresses lose, or lose if a router refuses new settings. Each counts on its own,
    /// because each may have its own clients.
    fn losses(&self, comparison: &Comparison<'_>, when: &str) -> Vec<String> {
        let (mut withdrawn, mut at_risk) = (Findings::default(), Findings::default());
        for (address, services) in self.guarded_addresses() {
            let [former, holders] = self.holders(address, services);
            for loss in &*comparison.losses(address, [&former, &holders]) {
                // A node that is being replaced may take its own subnet or router with it, but not the last one.
                let replaces_node = loss.retires_nodes && !self.cluster.is_held && !loss.remaining.is_empty();
                if loss.is_repair || replaces_node {
                    continue;
                }
                let cause = comparison.cause(address, [&former, &holders], loss);
                withdrawn.add(cause, (address, services), loss.place.clone());
            }

            for (router, peer) in comparison.unstaged_routers(address, [&former, &holders]) {
                let cause =
                    format!("the router may refuse the new settings of peer {peer}, and no node keeps the old ones");
                at_risk.add(cause, (address, services), router);
            }
        }

        let mut phrases =
            withdrawn.phrases(|addresses, places| format!("would withdraw {addresses} from {places}{when}"));
        phrases.extend(at_risk.phrases(|addresses, places| format!("could withdraw {addresses} from {places}{when}")));
        phrases
    }

    /// What the clients of the API server lose although its address stays.
    fn api_server_losses(&self) -> Vec<Loss> {
        let mut losses = of_api_server(self.active, self.wanted);
        losses.retain(|loss| matches!(loss, Loss::ApiServerPort(_)));
        losses.extend(drops_rules_of_api_server(self.active, self.wanted).then_some(Loss::NodeRules));
        losses
    }

    /// The hidden addresses that an implicit advertisement would announce.
    fn exposures(&self, comparison: &Comparison<'_>) -> Vec<String> {
        let mut exposed = Findings::default();
        for (address, services) in self.guarded_addresses() {
            let [former, holders] = self.holders(address, services);
            for way in comparison.exposures(address, [&former, &holders]) {
                let pool = self.new.pool(address).map_or("", |pool| &pool.name);
                let cause = format!("no advertisement announces pool {pool}, so it gets an implicit one");
                exposed.add(cause, (address, services), way.to_string());
            }
            if let Some(pool) = comparison.exposing_pool(address, &former) {
                let cause = "spec.onRemoval is Renumber, and that pool has an implicit advertisement".to_owned();
                exposed.add(cause, (address, services), format!("a new address of pool {pool}"));
            }
        }
        exposed.phrases(|addresses, ways| format!("would announce the hidden address {addresses} through {ways}"))
    }

    /// The shared addresses whose holders get different audiences, so that the allocator takes the address from some.
    fn separations(&self) -> Vec<String> {
        let [before, after] = [self.active, self.wanted].map(|content| LazyCell::new(move || Audiences::read(content)));
        let mut phrases = Vec::new();
        for (address, services) in self.guarded_addresses().filter(|(_, services)| services.len() > 1) {
            let [former, holders] = self.holders(address, services);
            let differ = |audiences: &Audiences, reach: &Reach<'_>, holders: &Holders<'_>| {
                let Some(pool) = reach.pool(address) else { return false };
                BTreeSet::from_iter(holders.iter().map(|(_, labels)| audiences.of(&pool.name, labels))).len() > 1
            };
            if differ(&after, &self.new, &holders) && !differ(&before, &self.old, &former) {
                let services = listed(&Vec::from_iter(services.iter().map(ToString::to_string)));
                phrases.push(format!(
                    "would take the shared address {address} from some of {services}: the advertisements' \
                     serviceSelectors would not select all of them alike"
                ));
            }
        }
        phrases
    }

    /// The addresses in use. The kernel answers for a node's own address, so only its release can harm it.
    fn guarded_addresses(&self) -> impl Iterator<Item = (IpAddr, &'a [ServiceKey])> {
        let Holdings { by_address, node_addresses, .. } = self.cluster.holdings;
        let in_use = by_address.iter().map(|(address, services)| (*address, &services[..]));
        in_use.filter(|(address, _)| !node_addresses.contains(address) || self.new.releases(*address))
    }

    /// The Services for which the speakers announce an address before and after the change, with their labels.
    fn holders<'k>(&self, address: IpAddr, services: &'k [ServiceKey]) -> [Vec<(&'k ServiceKey, Labels)>; 2] {
        let Holdings { classes, labels, .. } = self.cluster.holdings;
        [&self.old, &self.new].map(|reach| {
            // The operator takes a removed address from the API server's Service, so that address never drains.
            let leaves_api_server = self.old.is_of_api_server(address) && !reach.is_of_api_server(address);
            if leaves_api_server || reach.releases(address) {
                return Vec::new();
            }
            let served =
                services.iter().filter(|key| serves_class(classes.get(key).map(String::as_str), reach.class()));
            served.map(|key| (key, labels.get(key).cloned().unwrap_or_default())).collect()
        })
    }
}
