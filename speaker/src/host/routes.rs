//! Interprets the kernel's routes: which of them the speaker follows, and where they lead.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::route::{RouteAddress, RouteAttribute, RouteMessage, RouteProtocol, RouteType};

/// The table of a route. The header has room only for numbers below 256.
pub(crate) fn table(route: &RouteMessage) -> u32 {
    let table = |it: &RouteAttribute| if let RouteAttribute::Table(table) = it { Some(*table) } else { None };
    route.attributes.iter().find_map(table).unwrap_or(route.header.table.into())
}

pub(crate) fn is_default(route: &RouteMessage) -> bool {
    route.header.destination_prefix_length == 0
}

/// Whether it is a default route, or a route to a subnet from the host's own configuration. The routes to single pods
/// and those of routing daemons are left out: some hosts have thousands, and they change often.
pub(super) fn is_followed(route: &RouteMessage) -> bool {
    use RouteProtocol::{Boot, Dhcp, Kernel, Ra, Static};
    let is_configured = matches!(route.header.protocol, Kernel | Boot | Static | Dhcp | Ra);
    let is_subnet = destination(route).is_some_and(|prefix| prefix.prefix_len() < prefix.max_prefix_len());
    is_default(route) || (route.header.kind == RouteType::Unicast && is_configured && is_subnet)
}

/// The prefix that a route leads to.
pub(super) fn destination(route: &RouteMessage) -> Option<IpNet> {
    let given = route.attributes.iter().find_map(|attribute| {
        let RouteAttribute::Destination(address) = attribute else { return None };
        ip(address)
    });
    let is_ipv6 = route.header.address_family == AddressFamily::Inet6;
    let unspecified = if is_ipv6 { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() };
    IpNet::new(given.unwrap_or(unspecified), route.header.destination_prefix_length).ok()
}

pub(super) fn ip(address: &RouteAddress) -> Option<IpAddr> {
    if let RouteAddress::Inet(address) = address {
        return Some(IpAddr::V4(*address));
    }
    if let RouteAddress::Inet6(address) = address { Some(IpAddr::V6(*address)) } else { None }
}
