//! Finds the subnets of the nodes.
//!
//! A Node lists its addresses without their prefix length. Some network plugins record it in an annotation. Otherwise
//! a private address is assumed to be in a /24 or a /64. Nothing is assumed for a public address, whose neighbors
//! usually belong to the provider's other customers.

use std::fmt;
use std::net::IpAddr;

use anyhow::{bail, ensure};
use gitops::yaml::field::items;
use operator_core::address::AddressRange;
use operator_core::address::input::notation::assignable_range;
use operator_core::json::name;
use serde_json::Value;

use super::survey::{Survey, node_address};
use crate::output::{count, list};

/// The annotations in which Calico and OVN-Kubernetes record a node's addresses with their prefix length.
const ANNOTATIONS: [&str; 3] =
    ["projectcalico.org/IPv4Address", "projectcalico.org/IPv6Address", "k8s.ovn.org/node-primary-ifaddr"];
/// A smaller subnet has no room beside one node, its gateway, and the network and broadcast addresses.
const MIN_SUBNET_SIZE: u128 = 8;

#[derive(Clone, Debug)]
pub(super) struct Subnet {
    pub(super) range: AddressRange,
    source: Source,
    nodes: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Source {
    Flag,
    Annotation(&'static str),
    Assumed,
}

impl fmt::Display for Subnet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Subnet {}, with {}. ", self.range, count(self.nodes.len(), "node"))?;
        match self.source {
            Source::Flag => write!(f, "It comes from --subnet."),
            Source::Annotation(key) => write!(f, "It comes from the annotation {key}."),
            Source::Assumed => write!(f, "The prefix length is assumed; correct it with --subnet."),
        }
    }
}

/// Parses the value of `--subnet`. Host bits are allowed, so that a line of `ip address` can be pasted.
pub(super) fn parse(text: &str) -> anyhow::Result<AddressRange> {
    ensure!(text.contains('/'), "a subnet needs a prefix length, as in 192.168.1.0/24");
    let range = assignable_range(text)?;
    ensure!(range.size() >= MIN_SUBNET_SIZE, "this subnet has no room for a pool; name a larger one");
    Ok(range)
}

/// The subnets, grouped by pool. An IPv6 subnet joins the IPv4 subnet of its nodes, because a dual-stack Service takes
/// both addresses from one pool.
pub(super) fn segments(
    survey: &Survey,
    given: &[AddressRange],
    warnings: &mut Vec<String>,
) -> anyhow::Result<Vec<Vec<Subnet>>> {
    ensure!(!survey.nodes.is_empty(), "the cluster has no nodes; add one, or check --context");
    let subnets = if given.is_empty() { of_nodes(survey, warnings)? } else { of_flags(survey, given, warnings) };
    let mut segments: Vec<Vec<Subnet>> = Vec::new();
    for subnet in without_nested(subnets) {
        let is_partner = |other: &Subnet| {
            let shares_node = other.nodes.iter().any(|node| subnet.nodes.contains(node));
            other.range.first().is_ipv4() != subnet.range.first().is_ipv4() && (shares_node || subnet.nodes.is_empty())
        };
        match segments.iter_mut().find(|segment| segment.iter().all(is_partner)) {
            Some(segment) => segment.push(subnet),
            None => segments.push(vec![subnet]),
        }
    }
    Ok(segments)
}

fn of_flags(survey: &Survey, given: &[AddressRange], warnings: &mut Vec<String>) -> Vec<Subnet> {
    let subnet = |range: &AddressRange| {
        let is_inside = |node: &&Value| {
            items(&node["status"]["addresses"]).filter_map(node_address).any(|address| range.contains(address))
        };
        let nodes: Vec<_> = survey.announcing_nodes().filter(is_inside).map(|node| name(node).to_owned()).collect();
        if nodes.is_empty() {
            warnings.push(format!("no Node lists an address in {range}; check that the nodes have an interface there"));
        }
        Subnet { range: *range, source: Source::Flag, nodes }
    };
    given.iter().map(subnet).collect()
}

fn of_nodes(survey: &Survey, warnings: &mut Vec<String>) -> anyhow::Result<Vec<Subnet>> {
    let (mut subnets, mut unknown) = (Vec::new(), Vec::new());
    for node in survey.announcing_nodes() {
        for address in internal_addresses(node) {
            match usable_subnet(node, address) {
                Some((range, source)) => subnets.push(Subnet { range, source, nodes: vec![name(node).to_owned()] }),
                None => unknown.push(address),
            }
        }
    }
    let addresses = list(unknown.iter().take(3));
    let fix = "pass --subnet with the network that the nodes share, or use BGP if they share none";
    match (subnets.is_empty(), unknown.is_empty()) {
        (true, true) => bail!("no Node lists an InternalIP; {fix}"),
        (true, false) => bail!("the Nodes do not tell the subnet of {addresses}; {fix}"),
        (false, false) => warnings.push(format!("the Nodes do not tell the subnet of {addresses}; it gets no pool")),
        (false, true) => {}
    }
    Ok(subnets)
}

/// The addresses of a cluster's only node, if none of them is in a usable subnet.
pub(super) fn of_only_node(survey: &Survey) -> Option<Vec<IpAddr>> {
    let [node] = &survey.nodes[..] else { return None };
    let addresses: Vec<_> = internal_addresses(node).collect();
    let has_subnet = addresses.iter().any(|address| usable_subnet(node, *address).is_some());
    (!addresses.is_empty() && !has_subnet).then_some(addresses)
}

fn internal_addresses(node: &Value) -> impl Iterator<Item = IpAddr> {
    items(&node["status"]["addresses"]).filter(|entry| entry["type"] == "InternalIP").filter_map(node_address)
}

fn usable_subnet(node: &Value, address: IpAddr) -> Option<(AddressRange, Source)> {
    annotated(node, address).or_else(|| assumed(address)).filter(|(range, _)| range.size() >= MIN_SUBNET_SIZE)
}

fn annotated(node: &Value, address: IpAddr) -> Option<(AddressRange, Source)> {
    ANNOTATIONS.into_iter().find_map(|key| {
        // OVN-Kubernetes writes JSON, in which the CIDRs stand between quotes.
        let cidrs = node["metadata"]["annotations"][key].as_str()?.split('"').filter(|text| text.contains('/'));
        let range = cidrs.filter_map(|cidr| assignable_range(cidr).ok()).find(|range| range.contains(address))?;
        Some((range, Source::Annotation(key)))
    })
}

fn assumed(address: IpAddr) -> Option<(AddressRange, Source)> {
    let length = match address {
        IpAddr::V4(address) => address.is_private().then_some(24),
        IpAddr::V6(address) => address.is_unique_local().then_some(64),
    }?;
    Some((assignable_range(&format!("{address}/{length}")).ok()?, Source::Assumed))
}

/// Merges each subnet into the largest one that contains it, so that no two pools overlap. The result is sorted.
fn without_nested(mut subnets: Vec<Subnet>) -> Vec<Subnet> {
    subnets.sort_by_key(|subnet| (subnet.range.first(), std::cmp::Reverse(subnet.range.last())));
    subnets.dedup_by(|inner, outer| {
        let is_nested = inner.range.overlaps(&outer.range);
        if is_nested {
            outer.nodes.append(&mut inner.nodes);
            outer.nodes.sort();
            outer.nodes.dedup();
        }
        is_nested
    });
    subnets
}
