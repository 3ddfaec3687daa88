//! The stack while the converters fill it. It applies the rules that hold for all products: names are valid and unique,
//! pools do not overlap, defaults and passwords are left out, and a pool that was silent stays silent.
//!
//! Entries are JSON values and not the types of `crds`, because a `${VAR}` may appear in place of a number.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crds::names::{GROUP, VERSION, annotation};
use gitops::substitute::has_variable;
use operator_core::address::Family;
use serde_json::{Map, Value, json};

use super::addresses::Addresses;
use super::notes::{Notes, announces_more};
use super::source::{Field, is_empty};
use crate::cluster::installation::DEFAULT_NAMESPACE;
use crate::repository::passwords;

const NAME: &str = "lbstack";

/// How a pool is announced.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Protocol {
    Layer2,
    Bgp,
}

impl Protocol {
    const fn list(self) -> &'static str {
        match self {
            Self::Layer2 => "l2Advertisements",
            Self::Bgp => "bgpAdvertisements",
        }
    }
}

struct Pool {
    name: String,
    addresses: Addresses,
    /// The start of messages about the pool.
    origin: String,
}

pub(super) struct Draft {
    spec: Value,
    pools: Vec<Pool>,
    /// Advertisements whose source selects all pools of its product, present and future.
    for_all_pools: BTreeSet<(&'static str, String)>,
    /// The addresses of the Nodes in the input.
    pub(super) node_addresses: BTreeSet<IpAddr>,
    pub(super) notes: Notes,
}

impl Draft {
    pub(super) fn new(notes: &Notes) -> Self {
        let (pools, for_all_pools, node_addresses) = Default::default();
        Self { spec: json!({}), pools, for_all_pools, node_addresses, notes: notes.clone() }
    }

    /// Adds a pool and returns its name in the stack, or `None` if it has no addresses of its own.
    pub(super) fn add_pool(
        &mut self,
        origin: &Field<'_>,
        name: &str,
        mut addresses: Addresses,
        mut fields: Value,
    ) -> Option<String> {
        addresses.merge();
        for other in &self.pools {
            let common = addresses.subtract(&other.addresses);
            if !common.is_empty() {
                let (common, other) = (common.texts().join(", "), &other.name);
                origin.warn(&format!("pools cannot overlap; {common} stays in pool {other} only"));
            }
        }
        if addresses.is_empty() {
            origin.warn(&format!("pool {name} has no addresses and is left out"));
            return None;
        }
        fields["addresses"] = addresses.texts().into();
        let new_name = self.add("pools", name, fields);
        if new_name != name {
            self.notes.warn(format!(
                "{}: the name \"{name}\" is invalid or taken, so the pool is called {new_name}; before you switch, set \
                 `{}: {new_name}` on Services that ask for the old name",
                origin.describe(),
                annotation::ADDRESS_POOL
            ));
        }
        self.pools.push(Pool { name: new_name.clone(), addresses, origin: origin.describe() });
        Some(new_name)
    }

    /// Adds an advertisement of these pools. Without pools it adds none, because an empty list would select all.
    pub(super) fn advertise(&mut self, protocol: Protocol, name: &str, pools: &[String], mut fields: Value) {
        if !pools.is_empty() {
            fields["ipAddressPools"] = pools.into();
            self.add(protocol.list(), name, fields);
        }
    }

    /// Like [`Self::advertise`], for a source that selects every pool: it will also cover pools that are added later.
    pub(super) fn advertise_all(&mut self, protocol: Protocol, name: &str, pools: &[String], mut fields: Value) {
        if !pools.is_empty() {
            fields["ipAddressPools"] = pools.into();
            let name = self.add(protocol.list(), name, fields);
            self.for_all_pools.insert((protocol.list(), name));
        }
    }

    /// Removes the advertisements and peers that were added so far.
    pub(super) fn remove_announcements(&mut self) {
        self.for_all_pools.clear();
        for list in [Protocol::Layer2.list(), Protocol::Bgp.list(), "bgpPeers"] {
            self.spec.as_object_mut().map(|spec| spec.remove(list));
        }
    }

    /// Adds a peer and returns its name in the stack.
    pub(super) fn add_peer(&mut self, name: &str, mut fields: Value) -> String {
        // The schema refuses the field on an internal peer, whose TTL is not limited anyway.
        if fields["myASN"] == fields["peerASN"] {
            fields["ebgpMultiHop"] = Value::Null;
        }
        self.add("bgpPeers", name, fields)
    }

    /// Adds a peer that has no name in its source.
    pub(super) fn add_unnamed_peer(&mut self, fields: Value) -> String {
        let place = fields["peerAddress"].as_str().or(fields["interface"].as_str()).unwrap_or_default();
        self.add_peer(&slug(&format!("peer-{place}")), fields)
    }

    pub(super) fn add_bfd_profile(&mut self, name: &str, fields: Value) -> String {
        self.add("bfdProfiles", name, fields)
    }

    pub(super) fn add_community(&mut self, name: &str, value: Option<String>) {
        let alias = json!({"name": name, "value": value});
        if !self.list("communities").contains(&alias) {
            self.push("communities", alias);
        }
    }

    /// Sets a field of the spec, given as keys separated by dots. An empty value changes nothing.
    pub(super) fn set(&mut self, path: &str, value: Value) {
        if !is_empty(&value) {
            *path.split('.').fold(&mut self.spec, |parent, key| &mut parent[key]) = value;
        }
    }

    /// A field of the spec, given as keys separated by dots.
    pub(super) fn get(&self, path: &str) -> &Value {
        path.split('.').fold(&self.spec, |parent, key| &parent[key])
    }

    /// Like [`Self::set`], but warns if another part of the input has set another value.
    pub(super) fn replace(&mut self, path: &str, origin: &Field<'_>, value: Value) {
        if !is_empty(&value) && !is_empty(self.get(path)) && *self.get(path) != value {
            origin.warn_of_more(
                &format!("it replaces another {path} of the input"),
                "convert one installation at a time",
            );
        }
        self.set(path, value);
    }

    /// Adds a toleration to those of the speakers.
    pub(super) fn tolerate(&mut self, toleration: &Value) {
        let mut all = self.spec.pointer("/speakers/tolerations").and_then(Value::as_array).cloned().unwrap_or_default();
        if !all.contains(toleration) {
            all.push(toleration.clone());
        }
        self.set("speakers.tolerations", all.into());
    }

    pub(super) fn class(&self) -> &str {
        self.spec["loadBalancerClass"].as_str().unwrap_or_default()
    }

    pub(super) fn pool_count(&self) -> usize {
        self.pools.len()
    }

    pub(super) fn peer_count(&self) -> usize {
        self.list("bgpPeers").len()
    }

    /// The number of peers and BGP advertisements.
    pub(super) fn bgp_count(&self) -> usize {
        self.peer_count() + self.list(Protocol::Bgp.list()).len()
    }

    pub(super) fn announces_by(&self, protocol: Protocol) -> bool {
        !self.list(protocol.list()).is_empty()
    }

    pub(super) fn has_family(&self, family: Family) -> bool {
        self.pools.iter().flat_map(|pool| &pool.addresses.ranges).any(|range| Family::of(range.first()) == family)
    }

    pub(super) fn has_pool(&self, name: &str) -> bool {
        self.pools.iter().any(|pool| pool.name == name)
    }

    /// The name of the pool that has this address.
    pub(super) fn pool_of(&self, address: IpAddr) -> Option<&str> {
        self.pools.iter().find(|pool| pool.addresses.contains(address)).map(|pool| pool.name.as_str())
    }

    pub(super) fn is_empty(&self) -> bool {
        is_empty(&self.spec)
    }

    /// Whether a session that carries `families` has routes of the family that its address is not of. Warns about
    /// `origin`, the list of families, if it omits the family of that address, which lbstack always sends.
    pub(super) fn needs_both_families(&self, peer: &Value, origin: &Field<'_>, families: &[Family]) -> bool {
        let is_over_ipv6 =
            peer["peerAddress"].as_str().is_some_and(|address| address.contains(':') && !has_variable(address))
                || peer["defaultGateway"] == "IPv6"
                || peer["interface"].is_string();
        let (own, other) = if is_over_ipv6 { (Family::V6, Family::V4) } else { (Family::V4, Family::V6) };
        if origin.is_set() && !families.contains(&own) && self.has_family(own) {
            let restriction = format!("{}: the peer got no {} routes", origin.describe(), own.as_str());
            self.notes.warn(announces_more(&restriction, "limit bgpAdvertisements[].ipAddressPools and peers"));
        }
        families.contains(&other) && self.has_family(other)
    }

    /// Completes the stack and returns its manifest.
    pub(super) fn finish(&mut self) -> Value {
        self.silence_unadvertised_pools();
        self.omit_lists_of_all_pools();
        self.check_peers();
        for advice in passwords::move_to_secrets(&mut self.spec, DEFAULT_NAMESPACE) {
            self.notes.warn(advice);
        }
        if self.pools.is_empty() && self.spec["apiServer"].is_null() {
            self.notes.error("the input has no pools; pass the files that define them, or add spec.pools".to_owned());
        }
        self.spec["profile"] = json!(crds::stack::Profile::Recommended);
        json!({
            "apiVersion": format!("{GROUP}/{VERSION}"),
            "kind": "LoadBalancerStack",
            "metadata": {"name": NAME, "namespace": DEFAULT_NAMESPACE},
            "spec": self.spec,
        })
    }

    /// A stack announces a pool that no advertisement selects; the old products do not.
    fn silence_unadvertised_pools(&mut self) {
        let advertisements = [Protocol::Layer2, Protocol::Bgp].into_iter().flat_map(|each| self.list(each.list()));
        let names = advertisements.flat_map(|each| each["ipAddressPools"].as_array()).flatten();
        let advertised: BTreeSet<_> = names.filter_map(Value::as_str).map(str::to_owned).collect();
        for (index, pool) in self.pools.iter().enumerate().filter(|(_, pool)| !advertised.contains(&pool.name)) {
            self.spec["pools"][index]["advertise"] = "None".into();
            self.notes.warn(format!(
                "{}: nothing in the input announces pool {}, so it gets `advertise: None`; remove that to announce it",
                pool.origin, pool.name
            ));
        }
    }

    fn omit_lists_of_all_pools(&mut self) {
        // An advertisement without a list would also select the API server's address.
        if !self.get("apiServer").is_null() {
            return;
        }
        for (list, name) in &self.for_all_pools {
            let entries = self.spec[*list].as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut);
            for entry in entries.filter(|entry| entry["name"] == name.as_str()) {
                if entry["ipAddressPools"].as_array().is_some_and(|pools| pools.len() == self.pools.len()) {
                    entry.remove("ipAddressPools");
                }
            }
        }
    }

    fn check_peers(&self) {
        let peers = self.list("bgpPeers");
        if peers.is_empty() && !self.list(Protocol::Bgp.list()).is_empty() {
            self.notes.warn("pools are announced by BGP, but the input has no peers; add spec.bgpPeers".to_owned());
        }
        for address in peers.iter().filter_map(|peer| peer["peerAddress"].as_str()?.parse().ok()) {
            for pool in self.pools.iter().filter(|pool| pool.addresses.contains(address)) {
                self.notes.warn(format!(
                    "{}: pool {} contains the router {address}, and perhaps other hosts; narrow the pool, list them in \
                     its `exclude`, or set `autoAssign: false`",
                    pool.origin, pool.name
                ));
            }
        }
    }

    fn list(&self, list: &str) -> &[Value] {
        self.spec[list].as_array().map_or(&[], Vec::as_slice)
    }

    fn push(&mut self, list: &str, entry: Value) {
        match self.spec[list].as_array_mut() {
            Some(entries) => entries.push(entry),
            None => self.spec[list] = json!([entry]),
        }
    }

    /// Adds an entry under a valid, unused name, and returns the name. An entry that is there already is not repeated.
    fn add(&mut self, list: &str, name: &str, fields: Value) -> String {
        let base = if is_valid_name(name) { name.to_owned() } else { slug(name) };
        let mut entry = without_defaults(fields);
        let (mut name, mut count) = (base.clone(), 1);
        loop {
            entry["name"] = name.as_str().into();
            match self.list(list).iter().find(|other| other["name"] == entry["name"]) {
                Some(other) if *other == entry => return name,
                Some(_) => count += 1,
                None => break,
            }
            name = format!("{base}-{count}");
        }
        self.push(list, entry);
        name
    }
}

/// Removes the fields of a map that are empty or at their default.
pub(super) fn without_defaults(fields: Value) -> Value {
    let is_default = |key: &str, value: &Value| match key {
        "autoAssign" => *value == true,
        "peerPort" => *value == 179,
        "aggregationLength" => *value == 32,
        "aggregationLengthV6" => *value == 128,
        _ => *value == false,
    };
    let mut fields = if let Value::Object(fields) = fields { fields } else { Map::new() };
    fields.retain(|key, value| !is_empty(value) && !is_default(key, value));
    fields.into()
}

/// Whether the name is an RFC 1123 subdomain, or has a variable and so cannot be validated.
pub(super) fn is_valid_name(name: &str) -> bool {
    let is_label = |part: &str| {
        let is_allowed = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '-';
        !part.is_empty() && part.chars().all(is_allowed) && !part.starts_with('-') && !part.ends_with('-')
    };
    has_variable(name) || name.len() <= 253 && name.split('.').all(is_label)
}

/// A valid name that resembles `text`.
fn slug(text: &str) -> String {
    let lower = text.to_lowercase().chars().take(200).collect::<String>();
    let words: Vec<_> = lower.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|w| !w.is_empty()).collect();
    if words.is_empty() { "unnamed".to_owned() } else { words.join("-") }
}
