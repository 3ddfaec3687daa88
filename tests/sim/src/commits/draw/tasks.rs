//! The ordinary tasks of a cluster's owner. A task that does not apply changes nothing.

use std::net::Ipv4Addr;

use rand::RngExt as _;
use serde_json::{Value, json};

use super::Author;
use crate::commits::git::{BGP, L2, NAMESPACES, PEERS, POOLS, SERVICES, items, ranges};
use crate::commits::shape::{Form, NODE_ASN, Subnet, router_address, router_asn};
use crate::commits::step::Device;
use crate::commits::world::kubernetes::node_labels;
use crate::model::node;

/// A pool's name starts with its network.
const NETWORKS: [&str; 3] = ["lan", "dmz", "routed"];
const RANGES_PER_NETWORK: u8 = 5;

type Task = fn(&mut Author) -> Option<()>;

const TASKS: [(usize, Task); 17] = [
    (4, |author| author.add_service(None)),
    (3, Author::edit_service),
    (1, Author::remove_service),
    (4, Author::add_pool_and_service),
    (3, Author::resize_pool),
    (3, Author::change_range),
    (1, Author::retire_pool),
    (6, Author::add_router),
    (1, Author::retire_router),
    (3, Author::replace_router),
    (2, Author::limit_nodes),
    (2, Author::limit_interfaces),
    (2, Author::hide_services),
    (1, Author::limit_peers),
    (1, Author::remove_advertisement),
    (1, Author::rename),
    (1, Author::tune),
];

impl Author {
    pub(super) fn do_task(&mut self) {
        self.weighted(&TASKS)(self);
    }

    pub(super) fn install(&mut self) {
        while self.names(PEERS).len() < self.shape.routers && self.chance(60) {
            self.add_peer();
        }
        for network in self.networks() {
            let fewest = usize::from(self.names(POOLS).is_empty());
            for _ in 0..self.weighted(&[(1, fewest), (3, 1), (1, 2)]) {
                let pool = self.add_pool(network);
                self.add_service(pool);
            }
        }
        for _ in 0..self.random.random_range(0..2) {
            self.add_service(None);
        }

        let limits: [Task; 4] = [Self::hide_services, Self::limit_peers, Self::limit_interfaces, Self::limit_nodes];
        for (limit, percent) in limits.into_iter().zip([30, 25, 20, 10]) {
            if self.chance(percent) {
                limit(self);
            }
        }
        if self.chance(15) {
            let options =
                [("requireApproval", json!(true)), ("onRemoval", json!("Renumber")), ("onRemoval", json!("Release"))];
            self.pick(options).inspect(|(field, value)| self.draft.set(&[field], value.clone()));
        }
    }

    pub(super) fn names(&self, list: &str) -> Vec<String> {
        self.draft.entries(list).map(|(name, _)| name.clone()).collect()
    }

    pub(super) fn pick_name(&mut self, list: &str) -> Option<String> {
        self.pick(self.names(list))
    }

    fn new_name(&self, list: &str, stem: &str) -> String {
        let mut names = (1..).map(|number| if number == 1 { stem.to_owned() } else { format!("{stem}{number}") });
        names.find(|name| self.draft[list][name].is_null()).unwrap_or_default()
    }

    /// The networks on which a pool would work.
    fn networks(&self) -> Vec<&'static str> {
        let exists = [true, !self.shape.dmz.is_empty(), !self.names(PEERS).is_empty()];
        NETWORKS.into_iter().zip(exists).filter(|(_, exists)| *exists).map(|(network, _)| network).collect()
    }

    /// The first range of a pool's network that no pool has.
    fn free_range(&self, pool: &str) -> Option<Value> {
        let mut all = (0..RANGES_PER_NETWORK).map(|number| {
            let subnet = subnet_of(pool);
            let (first, last) = (subnet.host(200 + 10 * number), subnet.host(209 + 10 * number));
            json!([if pool.starts_with("routed") { format!("10.0.{number}.0/28") } else { format!("{first}-{last}") }])
        });
        let is_used = |address: &Ipv4Addr| self.draft.pool_of(*address).is_some();
        all.find(|addresses| ranges(addresses).all(|range| !is_used(range.start()) && !is_used(range.end())))
    }

    fn add_pool(&mut self, network: &str) -> Option<String> {
        let name = self.new_name(POOLS, network);
        self.draft.set(&[POOLS, &name], json!({"addresses": self.free_range(network)?}));
        if self.names(POOLS).len() > 1 && self.chance(30) {
            self.draft.set(&[POOLS, &name, "autoAssign"], json!(false));
        }

        if self.shape.form != Form::Stack || self.chance(55) {
            self.advertise(&name);
        }
        Some(name)
    }

    fn advertise(&mut self, pool: &str) -> (&'static str, String) {
        let list = if pool.starts_with("routed") { BGP } else { L2 };
        let name = self.new_name(list, pool);
        self.draft.set(&[list, &name], json!({"ipAddressPools": [pool]}));
        if list == L2 && self.chance(40) {
            self.draft.set(&[list, &name, "interfaces"], json!([subnet_of(pool).interface()]));
        }
        (list, name)
    }

    fn add_pool_and_service(&mut self) -> Option<()> {
        let network = self.pick(self.networks())?;
        let pool = self.add_pool(network)?;
        if self.chance(50) {
            let namespace = self.pick(&NAMESPACES[1..])?;
            self.draft.set(&[POOLS, &pool, "serviceAllocation"], json!({"priority": 10, "namespaces": [namespace]}));
        }
        if self.chance(75) { self.add_service(Some(pool)) } else { None }
    }

    fn resize_pool(&mut self) -> Option<()> {
        let pool = self.pick_name(POOLS)?;
        let (first, last) = ranges(&self.draft[POOLS][&pool]["addresses"]).next()?.into_inner();
        let last = Ipv4Addr::from_bits(last.to_bits().checked_add_signed(self.random.random_range(-9..=12))?);
        self.draft.set(&[POOLS, &pool, "addresses"], json!([format!("{first}-{last}")]));
        Some(())
    }

    fn change_range(&mut self) -> Option<()> {
        let pool = self.pick_name(POOLS)?;
        self.draft.set(&[POOLS, &pool, "addresses"], self.free_range(&pool)?);
        if self.chance(20) {
            self.draft.set(&["onRemoval"], json!("Renumber"));
            self.draft.set(&["drainFor"], json!("20s"));
        }
        Some(())
    }

    fn retire_pool(&mut self) -> Option<()> {
        let pool = self.pick_name(POOLS)?;
        for service in self.names(SERVICES) {
            if self.draft[SERVICES][&service]["pool"] == pool {
                self.draft.set(&[SERVICES, &service], Value::Null);
            }
        }
        self.replace_entry(POOLS, &pool, None);
        Some(())
    }

    /// Renames or removes an entry, also in the advertisements and Services that name it.
    fn replace_entry(&mut self, list: &str, old: &str, new: Option<&str>) {
        let entry = self.draft[list][old].clone();
        self.draft.set(&[list, old], Value::Null);
        new.inspect(|new| self.draft.set(&[list, new], entry));

        let field = match list {
            POOLS => "ipAddressPools",
            PEERS => "peers",
            _ => return,
        };
        for advertisements in [L2, BGP] {
            for name in self.names(advertisements) {
                let listed = items(&self.draft[advertisements][&name][field]).to_vec();
                let kept = listed.iter().filter_map(|entry| if entry == old { new } else { entry.as_str() });
                match Vec::from_iter(kept) {
                    _ if listed.is_empty() => {}
                    kept if kept.is_empty() => self.draft.set(&[advertisements, &name], Value::Null),
                    kept => self.draft.set(&[advertisements, &name, field], json!(kept)),
                }
            }
        }
        for service in self.names(SERVICES) {
            if list == POOLS && self.draft[SERVICES][&service]["pool"] == old {
                self.draft.set(&[SERVICES, &service, "pool"], json!(new));
            }
        }
    }

    fn rename(&mut self) -> Option<()> {
        let list = self.pick([POOLS, L2, BGP, PEERS])?;
        let old = self.pick_name(list)?;
        self.replace_entry(list, &old, Some(&self.new_name(list, &old)));
        Some(())
    }

    fn draw_pods(&mut self) -> Value {
        let first = self.random.random_range(0..self.shape.nodes);
        let count = self.weighted(&[(5, 1), (2, 2), (1, self.shape.nodes)]).min(self.shape.nodes);
        json!(String::from_iter((first..first + count).map(|node| node::name(node % self.shape.nodes))))
    }

    fn add_service(&mut self, pool: Option<String>) -> Option<()> {
        let name = self.new_name(SERVICES, "app");
        let mut service = json!({"pods": self.draw_pods()});
        if self.chance(35) {
            service["local"] = json!(true);
        }
        if self.chance(60) {
            service["labels"] = json!({"expose": "yes"});
        }

        let pool = pool.or_else(|| if self.chance(40) { self.pick_name(POOLS) } else { None });
        if let Some(pool) = pool {
            let spec = self.draft[POOLS][&pool].clone();
            if let Some(namespace) = spec["serviceAllocation"]["namespaces"][0].as_str() {
                service["namespace"] = json!(self.pick(NAMESPACES.into_iter().filter(|known| *known == namespace))?);
            } else if self.chance(25) {
                let last = ranges(&spec["addresses"]).next()?.end().to_bits();
                service["address"] = json!(Ipv4Addr::from_bits(last.checked_sub(self.random.random_range(0..4))?));
            } else if self.names(POOLS).len() > 1 {
                service["pool"] = json!(pool);
            }
        } else if self.chance(35) {
            let partner = self.pick_name(SERVICES)?;
            let has_key = self.draft[SERVICES][&partner]["shares"].is_string();
            self.draft.set(&[SERVICES, &partner, "shares"], json!("key"));
            // A Service that arrives before its partner's key rightly gets another address, so the key needs its own commit.
            if !has_key && self.steps > 0 {
                return Some(());
            }
            service = self.draft[SERVICES][&partner].clone();
            service["port"] = json!(1_000 + name.bytes().map(u32::from).sum::<u32>());
        }
        self.draft.set(&[SERVICES, &name], service);
        Some(())
    }

    fn edit_service(&mut self) -> Option<()> {
        let name = self.pick_name(SERVICES)?;
        let service = self.draft[SERVICES][&name].clone();
        let toggled = |field: &str, value: Value| if service[field].is_null() { value } else { Value::Null };
        let (field, value) = match self.random.random_range(0..4) {
            0 if service["address"].is_null() => ("pool", json!(self.pick_name(POOLS)?)),
            1 => ("labels", toggled("labels", json!({"expose": "yes"}))),
            2 => ("local", toggled("local", json!(true))),
            _ => ("pods", self.draw_pods()),
        };
        self.draft.set(&[SERVICES, &name, field], value);
        Some(())
    }

    fn remove_service(&mut self) -> Option<()> {
        let name = self.pick_name(SERVICES)?;
        self.draft.set(&[SERVICES, &name], Value::Null);
        Some(())
    }

    /// A router without a peer, as that peer's name and fields.
    fn spare_router(&mut self) -> Option<(String, Value)> {
        let peers = Vec::from_iter(self.draft.entries(PEERS).map(|(_, peer)| peer["peerAddress"].clone()));
        let router = (0..self.shape.routers).find(|router| !peers.contains(&json!(router_address(*router))))?;
        let peer = json!({"myASN": NODE_ASN, "peerASN": router_asn(router), "peerAddress": router_address(router)});
        Some((self.new_name(PEERS, &format!("router{}", router + 1)), peer))
    }

    fn add_peer(&mut self) -> Option<()> {
        let (name, peer) = self.spare_router()?;
        self.draft.set(&[PEERS, &name], peer);
        Some(())
    }

    fn add_router(&mut self) -> Option<()> {
        self.add_peer()?;
        if self.chance(50) {
            let pool = self.add_pool("routed");
            self.add_service(pool);
        }
        Some(())
    }

    /// The peer of a router that is down for good.
    pub(super) fn dead_peer(&self) -> Option<String> {
        let is_dead = |peer: &Value| {
            let mut routers = (0..self.shape.routers).filter(|router| self.dead.contains(&Device::Router(*router)));
            routers.any(|router| peer["peerAddress"] == json!(router_address(router)))
        };
        self.draft.entries(PEERS).find(|(_, peer)| is_dead(peer)).map(|(name, _)| name.clone())
    }

    fn obsolete_peer(&mut self) -> Option<String> {
        self.dead_peer().or_else(|| self.pick_name(PEERS))
    }

    pub(super) fn retire_router(&mut self) -> Option<()> {
        let peer = self.obsolete_peer()?;
        self.replace_entry(PEERS, &peer, None);
        Some(())
    }

    pub(super) fn replace_router(&mut self) -> Option<()> {
        let (old, (new, peer)) = (self.obsolete_peer()?, self.spare_router()?);
        self.draft.set(&[PEERS, &old], peer);
        if self.chance(60) {
            self.replace_entry(PEERS, &old, Some(&new));
        }
        Some(())
    }

    /// An advertisement in one of these lists. A pool that has none gets one.
    fn some_advertisement(&mut self, lists: &[&'static str]) -> Option<(&'static str, String)> {
        let existing =
            Vec::from_iter(lists.iter().flat_map(|list| self.names(list).into_iter().map(|name| (*list, name))));
        self.pick(existing).or_else(|| {
            let pools = self.names(POOLS).into_iter();
            let pool =
                self.pick(pools.filter(|pool| lists.contains(if pool.starts_with("routed") { &BGP } else { &L2 })))?;
            Some(self.advertise(&pool))
        })
    }

    pub(super) fn draw_node_label(&mut self) -> Value {
        let labels = node_labels(self.random.random_range(0..self.shape.nodes));
        let key = if self.chance(50) { "host" } else { "zone" };
        json!({key: labels[key]})
    }

    fn limit_nodes(&mut self) -> Option<()> {
        let label = self.draw_node_label();
        if self.chance(25) {
            self.draft.set(&["speakers", "nodeSelector"], label);
            return Some(());
        }

        let (list, name) =
            if self.chance(33) { (PEERS, self.pick_name(PEERS)?) } else { self.some_advertisement(&[L2, BGP])? };
        self.draft.set(&[list, &name, "nodeSelectors"], json!([{"matchLabels": label}]));
        Some(())
    }

    fn limit_interfaces(&mut self) -> Option<()> {
        let (list, name) = self.some_advertisement(&[L2])?;
        self.draft.set(&[list, &name, "interfaces"], json!([subnet_of(&name).interface()]));
        Some(())
    }

    fn hide_services(&mut self) -> Option<()> {
        let (list, name) = self.some_advertisement(&[L2, BGP])?;
        self.draft.set(&[list, &name, "serviceSelectors"], json!([{"matchLabels": {"expose": "yes"}}]));
        Some(())
    }

    fn limit_peers(&mut self) -> Option<()> {
        let peer = self.pick_name(PEERS)?;
        let (list, name) = self.some_advertisement(&[BGP])?;
        self.draft.set(&[list, &name, "peers"], json!([peer]));
        Some(())
    }

    fn remove_advertisement(&mut self) -> Option<()> {
        let list = self.pick([L2, BGP])?;
        let name = self.pick_name(list)?;
        self.draft.set(&[list, &name], Value::Null);
        Some(())
    }

    fn tune(&mut self) -> Option<()> {
        let settings = [(PEERS, "holdTime", json!("20s")), (BGP, "communities", json!(["64500:100"]))];
        let (list, field, value) = self.pick(settings)?;
        match self.pick_name(list) {
            Some(name) => self.draft.set(&[list, &name, field], value),
            None => self.draft.set(&["speakers", "logLevel"], json!("debug")),
        }
        Some(())
    }
}

/// The subnet of a pool, or of an advertisement that is named after its pool.
fn subnet_of(name: &str) -> Subnet {
    if name.starts_with("dmz") { Subnet::Dmz } else { Subnet::Lan }
}
