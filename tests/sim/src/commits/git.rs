//! The repository: one document for each commit, and the manifests that it stands for.

use std::net::Ipv4Addr;
use std::ops::{Index, RangeInclusive};

use crds::names::{GROUP, VERSION, annotation};
use ipnet::Ipv4Net;
use serde_json::{Map, Value, json};

use super::shape::Form;
use super::step::Edit;
use crate::layout::NAMESPACE;

pub(super) const POOLS: &str = "pools";
pub(super) const L2: &str = "l2Advertisements";
pub(super) const BGP: &str = "bgpAdvertisements";
pub(super) const PEERS: &str = "bgpPeers";
pub(super) const SERVICES: &str = "services";
/// The stack's lists, each with the kind of its separate objects.
pub(super) const LISTS: [(&str, &str); 4] =
    [(POOLS, "IPAddressPool"), (L2, "L2Advertisement"), (BGP, "BGPAdvertisement"), (PEERS, "BGPPeer")];
pub(super) const STACK_KIND: &str = "LoadBalancerStack";
pub(super) const STACK_NAME: &str = "lbstack";
/// The namespaces of the Services. The first is the default.
pub(super) const NAMESPACES: [&str; 3] = ["web", "team", "shop"];

/// A stack's spec whose lists are maps by name, and the map `services`.
///
/// A Service has the nodes of its `pods`, as in `"ac"`. It may have `local`, `labels`, `namespace` and `port`, and
/// request a `pool`, an `address` or the key by which it `shares` one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Tree(pub(super) Value);

impl Default for Tree {
    fn default() -> Self {
        Self(json!({}))
    }
}

impl Index<&str> for Tree {
    type Output = Value;

    fn index(&self, field: &str) -> &Value {
        &self.0[field]
    }
}

impl Tree {
    pub(super) fn entries(&self, list: &str) -> impl Iterator<Item = (&String, &Value)> + Clone + use<'_> {
        self[list].as_object().into_iter().flatten()
    }

    pub(super) fn set(&mut self, path: &[impl AsRef<str>], value: Value) {
        let Some((last, parents)) = path.split_last() else { return };
        let mut place = &mut self.0;
        for parent in parents {
            if !place[parent.as_ref()].is_object() {
                if value.is_null() {
                    return;
                }
                place[parent.as_ref()] = json!({});
            }
            place = &mut place[parent.as_ref()];
        }

        let Some(fields) = place.as_object_mut() else { return };
        if value.is_null() {
            fields.remove(last.as_ref());
        } else {
            fields.insert(last.as_ref().to_owned(), value);
        }
        if let Some(root) = self.0.as_object_mut() {
            root.retain(|_, field| field.as_object().is_none_or(|fields| !fields.is_empty()));
        }
    }

    pub(super) fn without(&self, fields: &[&str]) -> Self {
        let mut rest = self.clone();
        fields.iter().for_each(|field| rest.set(&[field], Value::Null));
        rest
    }

    /// The edits that turn this tree into `new`. Each sets a whole entry, or one of its fields.
    pub(super) fn edits_to(&self, new: &Self) -> Vec<Edit> {
        let mut edits = Vec::new();
        compare(&mut Vec::new(), [&self.0, &new.0], &mut edits);
        edits
    }

    /// The pool whose ranges have this address.
    pub(super) fn pool_of(&self, address: Ipv4Addr) -> Option<&str> {
        let has_address = |pool: &Value| ranges(&pool["addresses"]).any(|range| range.contains(&address));
        self.entries(POOLS).find(|(_, pool)| has_address(pool)).map(|(name, _)| name.as_str())
    }

    /// The stack, and then its separate objects. An empty repository has none.
    pub(super) fn configuration(&self, form: Form) -> Vec<Value> {
        if *self == Self::default() {
            return Vec::new();
        }

        let mut stack = self.without(&[POOLS, L2, BGP, PEERS, SERVICES]).0;
        let mut objects = Vec::new();
        for (list, kind) in LISTS {
            let mut inline = Vec::new();
            for (name, spec) in self.entries(list) {
                if form == Form::Stack {
                    let mut entry = spec.as_object().cloned().unwrap_or_default();
                    entry.insert("name".to_owned(), json!(name));
                    inline.push(entry);
                } else {
                    objects.push(object(form, kind, name, spec.clone()));
                }
            }
            if !inline.is_empty() {
                stack[list] = json!(inline);
            }
        }

        // A stack needs at least one field.
        if form == Form::MetalLb {
            stack["metallbObjects"] = json!(true);
        } else if (form == Form::Objects || stack == json!({})) && stack["profile"].is_null() {
            stack["profile"] = json!("Recommended");
        }
        objects.insert(0, object(Form::Stack, STACK_KIND, STACK_NAME, stack));
        objects
    }

    pub(super) fn services(&self) -> Vec<Value> {
        self.entries(SERVICES).map(|(name, service)| service_manifest(name, service)).collect()
    }
}

fn compare(path: &mut Vec<String>, [old, new]: [&Value; 2], edits: &mut Vec<Edit>) {
    if old == new {
        return;
    }
    let descends = match path.len() {
        0 | 1 => old.is_object() || new.is_object(),
        2 => old.is_object() && new.is_object() && path[0] != "speakers",
        _ => false,
    };
    if !descends {
        return edits.push(Edit { path: path.clone(), value: new.clone() });
    }

    let mut keys = Vec::from_iter([old, new].into_iter().filter_map(Value::as_object).flat_map(Map::keys));
    keys.sort();
    keys.dedup();
    for key in keys {
        path.push(key.clone());
        compare(path, [&old[key], &new[key]], edits);
        path.pop();
    }
}

/// An object as the API server stores it. `plan` adds the same defaults to lbstack's own kinds.
fn object(form: Form, kind: &str, name: &str, mut spec: Value) -> Value {
    let metallb = crds::metallb::Kind::named(kind).filter(|_| form == Form::MetalLb);
    if let (Form::Objects, Some(spec)) = (form, spec.as_object_mut()) {
        crds::schema::fill_defaults(kind, spec);
    }
    let api_version = metallb.map_or_else(own_api_version, crds::metallb::Kind::api_version);
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec})
}

pub(super) fn own_api_version() -> String {
    format!("{GROUP}/{VERSION}")
}

pub(super) fn namespace_of(service: &Value) -> &str {
    service["namespace"].as_str().unwrap_or(NAMESPACES[0])
}

fn service_manifest(name: &str, service: &Value) -> Value {
    let mut metadata = json!({"name": name, "namespace": namespace_of(service)});
    let requests = [
        ("pool", annotation::ADDRESS_POOL),
        ("address", annotation::LOAD_BALANCER_IPS),
        ("shares", annotation::ALLOW_SHARED_IP),
    ];
    for (field, key) in requests.into_iter().filter(|(field, _)| service[field].is_string()) {
        metadata["annotations"][key] = service[field].clone();
    }
    if service["labels"].is_object() {
        metadata["labels"] = service["labels"].clone();
    }

    let mut spec = json!({
        "type": "LoadBalancer",
        "externalTrafficPolicy": "Cluster",
        "ipFamilies": ["IPv4"],
        "ipFamilyPolicy": "SingleStack",
        "ports": [{"port": service["port"].as_u64().unwrap_or(80), "protocol": "TCP"}],
        "selector": {"app": name},
    });
    if service["local"] == true {
        spec["externalTrafficPolicy"] = json!("Local");
        spec["healthCheckNodePort"] = json!(30_000 + name.bytes().map(u32::from).sum::<u32>());
    }
    json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
}

pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Reads a list of ranges, CIDRs and addresses, and skips what is malformed.
pub(super) fn ranges(list: &Value) -> impl Iterator<Item = RangeInclusive<Ipv4Addr>> {
    items(list).iter().filter_map(|text| {
        let text = text.as_str()?;
        if let Ok(network) = text.parse::<Ipv4Net>() {
            return Some(network.network()..=network.broadcast());
        }
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        Some(first.parse().ok()?..=last.parse().ok()?)
    })
}
