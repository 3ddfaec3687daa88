//! The TCP ports whose segments the relay takes. A scan of the other ports thus causes no copies.
//!
//! A connection outlives its port's removal from the Service, and no node knows when the last one ends on the others.
//! A port therefore stays for as long as its address is relayed.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::bgp::Family;
use crate::node_rules::PortsByAddress;
use crate::view::Port;

/// A clone is cheap.
#[derive(Debug, Clone, Default)]
pub(super) struct Ports {
    ipv4: PortsByAddress,
    ipv6: PortsByAddress,
}

impl Ports {
    pub(super) fn of_family(&self, family: Family) -> &PortsByAddress {
        if family == Family::V4 { &self.ipv4 } else { &self.ipv6 }
    }

    pub(super) fn numbers(&self, address: IpAddr) -> impl Iterator<Item = u16> {
        self.of_family(Family::of(address)).get(&address).into_iter().flatten().copied().filter_map(tcp_number)
    }

    pub(super) fn add(&mut self, address: IpAddr, ports: impl Iterator<Item = Port>) {
        let numbers = BTreeSet::from_iter(self.numbers(address).chain(ports.filter_map(tcp_number)));
        self.with(address).insert(address, numbers.into_iter().map(Port::Tcp).collect());
    }

    pub(super) fn forget(&mut self, address: IpAddr) {
        self.with(address).set(address, None);
    }

    fn with(&mut self, address: IpAddr) -> &mut PortsByAddress {
        if address.is_ipv4() { &mut self.ipv4 } else { &mut self.ipv6 }
    }
}

fn tcp_number(port: Port) -> Option<u16> {
    if let Port::Tcp(number) = port { Some(number) } else { None }
}
