//! The parts of a cluster that no commit changes: its nodes, subnets and routers, and the form of its configuration.

use std::fmt;
use std::net::Ipv4Addr;
use std::str::FromStr;

use anyhow::{Error, Result, bail, ensure};
use clap::ValueEnum as _;
use ipnet::Ipv4Net;

use super::world::defect::Defect;
use crate::model::node::{self, NodeId};
use crate::model::router;

pub(super) const MAX_NODES: usize = 5;
pub(super) const MAX_ROUTERS: usize = 2;
/// The AS number that the routers expect of the nodes.
pub(super) const NODE_ASN: u16 = 64_500;

/// A cluster, as in `nodes:3 dmz:ab routers:1 objects`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shape {
    pub(super) nodes: usize,
    /// The nodes that also have an interface in the second subnet.
    pub(super) dmz: Vec<NodeId>,
    pub(super) routers: usize,
    /// The routers accept only host routes.
    pub(super) has_filter: bool,
    pub(super) form: Form,
    pub(super) defect: Option<Defect>,
}

/// Where git has the pools, advertisements and peers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Form {
    Stack,
    Objects,
    MetalLb,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subnet {
    /// It has all nodes, the routers and the API server.
    Lan,
    Dmz,
}

/// A client on a subnet reaches its addresses by ARP. One behind a router reaches only what that router learns by BGP.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Client {
    On(Subnet),
    Behind(usize),
}

impl Shape {
    pub(super) fn subnets_of(&self, node: NodeId) -> &'static [Subnet] {
        if self.dmz.contains(&node) { &Subnet::ALL } else { &[Subnet::Lan] }
    }
}

impl Subnet {
    pub(super) const ALL: [Self; 2] = [Self::Lan, Self::Dmz];

    pub(super) fn of(address: Ipv4Addr) -> Option<Self> {
        Self::ALL.into_iter().find(|subnet| subnet.host(address.octets()[3]) == address)
    }

    pub(super) fn host(self, host: u8) -> Ipv4Addr {
        Ipv4Addr::new(192, 168, if self == Self::Lan { 33 } else { 44 }, host)
    }

    pub(super) fn address_of(self, node: NodeId) -> Ipv4Net {
        Ipv4Net::new_assert(self.host(node::address(node).octets()[3]), 24)
    }

    pub(super) fn interface(self) -> &'static str {
        if self == Self::Lan { "eth0" } else { "eth1" }
    }
}

pub(super) fn router_address(router: usize) -> Ipv4Addr {
    Subnet::Lan.host(router::ADDRESS.octets()[3] + 4 * router as u8)
}

pub(super) fn router_asn(router: usize) -> u16 {
    router::ASN + router as u16
}

/// Reads a list of nodes, such as `ac`.
pub(super) fn nodes_in(letters: &str) -> impl Iterator<Item = NodeId> {
    (0..MAX_NODES).filter(|node| letters.contains(node::name(*node)))
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::On(Subnet::Lan) => write!(f, "the client on the LAN"),
            Self::On(Subnet::Dmz) => write!(f, "the client in the DMZ"),
            Self::Behind(router) => write!(f, "the client behind router {}", router + 1),
        }
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "nodes:{}", self.nodes)?;
        if !self.dmz.is_empty() {
            write!(f, " dmz:{}", String::from_iter(self.dmz.iter().copied().map(node::name)))?;
        }
        if self.routers > 0 {
            write!(f, " routers:{}", self.routers)?;
        }
        if self.has_filter {
            write!(f, " filter")?;
        }
        if let Some(name) = self.defect.and_then(|defect| defect.to_possible_value()) {
            write!(f, " defect:{}", name.get_name())?;
        }
        match self.form {
            Form::Stack => Ok(()),
            Form::Objects => write!(f, " objects"),
            Form::MetalLb => write!(f, " metallb"),
        }
    }
}

impl FromStr for Shape {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        let mut shape =
            Self { nodes: 1, dmz: Vec::new(), routers: 0, has_filter: false, form: Form::Stack, defect: None };
        for word in text.split_whitespace() {
            match word.split_once(':').unwrap_or((word, "")) {
                ("nodes", count) => shape.nodes = count.parse()?,
                ("dmz", letters) => shape.dmz = nodes_in(letters).collect(),
                ("routers", count) => shape.routers = count.parse()?,
                ("filter", "") => shape.has_filter = true,
                ("defect", name) => shape.defect = Some(Defect::from_str(name, false).map_err(Error::msg)?),
                ("objects", "") => shape.form = Form::Objects,
                ("metallb", "") => shape.form = Form::MetalLb,
                _ => bail!("{word} is no part of a shape; an example is `nodes:3 dmz:ab routers:1 filter objects`"),
            }
        }

        ensure!((1..=MAX_NODES).contains(&shape.nodes), "a cluster has 1 to {MAX_NODES} nodes");
        ensure!(shape.routers <= MAX_ROUTERS, "a cluster has at most {MAX_ROUTERS} routers");
        ensure!(shape.dmz.iter().all(|node| *node < shape.nodes), "dmz names a node that the cluster lacks");
        Ok(shape)
    }
}
