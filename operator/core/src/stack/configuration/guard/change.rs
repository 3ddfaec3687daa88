//! Works out what a change of the configuration does to the addresses of a cluster.

use super::held::{self, Stakes};
use super::{HeldChange, Surroundings};
use crate::address::input::request::serves_class;
use crate::address::registry::audience::Audiences;
use crate::address::{Holdings, ServiceKey, offered_ranges};
use crate::reach::compare::is_accepted_by_router;
use crate::reach::{Comparison, Holders, PathReports, Reach, SpeakerNodes, Stake, Way};
use crate::stack::configuration::approval::losses::{Loss, drops_rules_of_api_server, of_api_server};
use crate::text::listed;
use crds::configuration::{ApiServerSettings, Content};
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
    /// Set if the guard has already held this change.
    earlier: Option<&'a HeldChange>,
}

/// What a change does to addresses in use.
#[derive(Default)]
pub(super) struct Outcomes {
    /// They follow the subject "it".
    pub(super) phrases: Vec<String>,
    pub(super) stakes: Stakes,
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
    pub(super) fn new(
        active: &'a Content,
        wanted: &'a Content,
        cluster: Surroundings<'a>,
        earlier: Option<&'a HeldChange>,
    ) -> Self {
        let new = Reach::new(wanted);
        let old = Reach::new(active).with_waiting_routers(&cluster.situation.waiting_routers, &new);
        Self { active, wanted, old, new, cluster, earlier }
    }

    pub(super) fn outcomes(&self) -> Outcomes {
        let Surroundings { holdings, situation, nodes } = self.cluster;
        let reports =
            PathReports::new(holdings, &situation.local_endpoints, &situation.unasked, &situation.new_passwords);
        let old = SpeakerNodes::new(&self.old, nodes.map(|[before, _]| before));
        let new = SpeakerNodes::new(&self.new, nodes.map(|[_, after]| after));
        let comparison = Comparison::new(&old, &new).of_working_paths(&reports);

        let mut found = Stakes::default();
        let mut phrases = self.losses(&comparison, &mut found.withdrawals);
        phrases.extend(self.exposures(&comparison, &mut found.exposures));
        phrases.extend(self.separations());
        phrases.extend(self.api_server_losses().iter().map(ToString::to_string));
        if self.has_users() && removes_last_pool(self.active, self.wanted) {
            phrases.push("would remove the last pool, so that no new Service gets an address".to_owned());
        }

        let earlier = self.earlier.map(|held| held.stakes.clone()).unwrap_or_default();
        let withdrawals =
            self.open_stakes(&comparison, earlier.withdrawals, |stake, _| found.withdrawals.contains(stake));
        let exposures = self.open_stakes(&comparison, earlier.exposures, |stake, former| {
            found.exposures.contains(stake) || comparison.lacks_old_outlet(stake.address, former)
        });
        if phrases.is_empty() {
            let cause = "that path is down now, but it worked when the change arrived";
            phrases.extend(self.findings(&withdrawals, cause).phrases(withdrawal));
            phrases
                .extend(self.findings(&exposures, "it was kept from there when the change arrived").phrases(exposure));
        }
        let stakes = Stakes {
            withdrawals: held::merge(withdrawals, found.withdrawals),
            exposures: held::merge(exposures, found.exposures),
        };
        Outcomes { phrases, stakes }
    }

    /// The `earlier` stakes that still stand, or that the comparison cannot judge because their paths are down.
    fn open_stakes(
        &self,
        comparison: &Comparison<'_>,
        mut earlier: BTreeSet<Stake>,
        stands: impl Fn(&Stake, &Holders<'_>) -> bool,
    ) -> BTreeSet<Stake> {
        earlier.retain(|stake| {
            let Some(services) = self.cluster.holdings.by_address.get(&stake.address) else { return false };
            let [former, holders] = self.holders(stake.address, services);
            stands(stake, &former) || !comparison.is_served(stake, [&former, &holders])
        });
        earlier
    }

    fn findings(&self, stakes: &BTreeSet<Stake>, cause: &str) -> Findings<'a> {
        let mut findings = Findings::default();
        for Stake { address, place, .. } in stakes {
            let services = self.cluster.holdings.by_address.get(address).map_or(&[][..], Vec::as_slice);
            findings.add(cause.to_owned(), (*address, services), place.clone());
        }
        findings
    }

    /// Whether any Service has an address, other than the API server's.
    fn has_users(&self) -> bool {
        self.cluster.holdings.by_address.keys().any(|address| !self.old.is_of_api_server(*address))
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

        self.compare(|comparison| {
            let mut used = BTreeSet::new();
            for (address, [former, holders]) in &addresses {
                if !comparison.keeps_paths(*address, [former, holders]) {
                    return false;
                }
                used.extend(comparison.old.announcement(*address, former).ways.iter().copied());
            }
            losses.iter().all(|loss| self.takes_only_paths(loss, &used))
        })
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

    /// Compares the two configurations as if every path worked.
    fn compare<T>(&self, evaluate: impl FnOnce(&Comparison<'_>) -> T) -> T {
        let old = SpeakerNodes::new(&self.old, self.cluster.nodes.map(|[before, _]| before));
        let new = SpeakerNodes::new(&self.new, self.cluster.nodes.map(|[_, after]| after));
        evaluate(&Comparison::new(&old, &new))
    }

    /// The subnets and routers that addresses lose, or lose if a router refuses new settings. Each counts on its own,
    /// because each may have its own clients. Those that are known to work become `stakes`.
    fn losses(&self, comparison: &Comparison<'_>, stakes: &mut BTreeSet<Stake>) -> Vec<String> {
        let (mut withdrawn, mut at_risk) = (Findings::default(), Findings::default());
        for (address, services) in self.guarded_addresses() {
            let [former, holders] = self.holders(address, services);
            let mut add_stake =
                |stake| stakes.extend(comparison.is_served(&stake, [&former, &holders]).then_some(stake));
            for loss in &*comparison.losses(address, [&former, &holders]) {
                // A drained node may take its own subnet or router with it, but not the last one. A drain ends no hold.
                let replaces_node = loss.retires_nodes && self.earlier.is_none() && !loss.remaining.is_empty();
                if loss.is_repair || replaces_node {
                    continue;
                }
                let cause = comparison.cause(address, [&former, &holders], loss);
                withdrawn.add(cause, (address, services), loss.place.clone());
                add_stake(loss.stake(address));
            }

            if let Some(&successor) = self.cluster.situation.successors.get(&address) {
                let pool = self.new.pool(successor).map_or("", |pool| &pool.name);
                let cause =
                    format!("spec.onRemoval is Renumber, and a new address of pool {pool} would not be served there");
                for place in comparison.lost_by_renumbering([address, successor], [&former, &holders]) {
                    withdrawn.add(cause.clone(), (address, services), place.clone());
                    add_stake(Stake { address, place, node: None });
                }
            }

            for (router, peer) in comparison.unstaged_routers(address, [&former, &holders]) {
                let cause =
                    format!("the router may refuse the new settings of peer {peer}, and no node keeps the old ones");
                at_risk.add(cause, (address, services), router.clone());
                add_stake(Stake { address, place: router, node: None });
            }
        }

        let mut phrases = withdrawn.phrases(withdrawal);
        phrases.extend(at_risk.phrases(|addresses, places| format!("could withdraw {addresses} from {places}")));
        phrases
    }

    /// What the clients of the API server lose although its address stays.
    fn api_server_losses(&self) -> Vec<Loss> {
        let mut losses = of_api_server(self.active, self.wanted);
        losses.retain(|loss| matches!(loss, Loss::ApiServerPort(_)));
        losses.extend(drops_rules_of_api_server(self.active, self.wanted).then_some(Loss::NodeRules));
        losses
    }

    /// The hidden addresses that an omission would announce.
    fn exposures(&self, comparison: &Comparison<'_>, stakes: &mut BTreeSet<Stake>) -> Vec<String> {
        let mut exposed = Findings::default();
        for (address, services) in self.guarded_addresses() {
            let [former, holders] = self.holders(address, services);
            for found in comparison.exposures(address, [&former, &holders]) {
                exposed.add(found.cause, (address, services), found.way.to_string());
                stakes.insert(found.stake);
            }
            if let Some(pool) = comparison.exposing_pool(address, &former) {
                let cause = "spec.onRemoval is Renumber, and that pool has an implicit advertisement".to_owned();
                exposed.add(cause, (address, services), format!("a new address of pool {pool}"));
            }
        }
        exposed.phrases(exposure)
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

/// Whether `wanted` offers nothing to Services, and `active` does. A `helm upgrade` without the values file has that effect.
pub(super) fn removes_last_pool(active: &Content, wanted: &Content) -> bool {
    let has_pool = |content: &Content| {
        content.pools.iter().any(|pool| pool.name != ApiServerSettings::POOL && !pool.spec.addresses.is_empty())
    };
    has_pool(active) && !has_pool(wanted)
}

fn withdrawal(addresses: &str, places: &str) -> String {
    format!("would withdraw {addresses} from {places}")
}

fn exposure(addresses: &str, ways: &str) -> String {
    format!("would announce the hidden address {addresses} through {ways}")
}
