//! Forwards the address of `spec.apiServer` without the service proxy, which may itself need that address to start.

use std::net::{IpAddr, SocketAddr};

use super::{Action, Chain, Input, Match, Rule, Table};
use crate::bgp::Family;
use crate::eligibility::Pools;
use crate::view::{NodeRole, Port};

/// The API server on this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LocalApiServer {
    /// Its address and port.
    pub address: SocketAddr,
    /// Whether it passes its readiness check.
    pub is_ready: bool,
}

/// Adds the rules for the addresses of `spec.apiServer`.
pub(super) fn forward(table: &mut Table, input: &Input<'_>, pools: &Pools<'_>) {
    let settings = &input.view.configuration.settings;
    let service = settings.api_server.as_ref().and_then(|name| input.view.services.get(name));
    for &address in service.iter().flat_map(|service| &service.addresses) {
        if input.with_rules(pools, address).is_some_and(|(holding, _)| holding.is_api_server(settings)) {
            forward_address(table, input, address);
        }
    }
}

fn forward_address(table: &mut Table, input: &Input<'_>, address: IpAddr) {
    // If no server is ready, the address stays announced, and a failing server is better than none.
    let is_announced_here = input.layer2.announces(address) || input.is_routed_here(address);
    match input.api_server.filter(|server| server.is_ready || is_announced_here) {
        Some(server) => to_own_server(table, input, address, server.address),
        None => to_owner(table, input, address),
    }
}

fn to_own_server(table: &mut Table, input: &Input<'_>, address: IpAddr, server: SocketAddr) {
    let family = Family::of(address);
    let target = Some(server.ip()).filter(|ip| Family::of(*ip) == family).or_else(|| input.own_address(family));
    let Some(target) = target else { return };
    let extra_ports = input.view.configuration.settings.api_server_extra_ports.iter().copied();
    for port in extra_ports.chain([server.port()]) {
        for chain in [Chain::PreroutingNat, Chain::OutputNat] {
            table.append(
                chain,
                Rule::new([Match::Destination(address), Match::Port(Port::Tcp(port))], Action::Translate(target)),
            );
        }
    }
}

/// kube-proxy would spread this node's own connections over all servers, including dead ones, so they go to the owner,
/// whose server is ready. They cannot keep their destination: kube-proxy drops them on a node without an endpoint.
fn to_owner(table: &mut Table, input: &Input<'_>, address: IpAddr) {
    let Some(owner) = input.layer2.addresses.get(&address).and_then(|decision| decision.owner.as_ref()) else { return };
    let is_on_segment = |own: IpAddr| input.links.iter().any(|link| link.is_on_link(address) && link.is_on_link(own));
    let of_owner = input.view.node_addresses.iter().filter(|(_, it)| it.node == *owner && it.role != NodeRole::Gateway);
    let mut targets = of_owner.map(|(own, _)| *own).filter(|own| Family::of(*own) == Family::of(address));
    if let Some(target) = targets.find(|own| is_on_segment(*own)) {
        table.append(Chain::OutputNat, Rule::new([Match::Destination(address), Match::Tcp], Action::Translate(target)));
    }
}
