//! The links for what may stop or weaken traffic to an address although it is announced.

use std::net::IpAddr;

use crds::announcement::AnnouncementReason;
use crds::speaker::Protocol;
use operator_core::address::warnings::{self, Warning};

use super::chain::{Facts, Link, State};
use super::nodes;

/// Adds the warnings about the address, about the peers that should get it, and about the nodes that announce it.
pub(super) fn add(facts: &Facts<'_>, address: IpAddr, peers: &[&str], links: &mut Vec<Link>) {
    let announces = |node: &String| {
        [Protocol::Layer2, Protocol::Bgp].into_iter().any(|protocol| nodes::announces(facts, node, address, protocol))
    };
    let applies = |warning: &Warning| match &warning.peer {
        Some(peer) => peers.contains(&peer.as_str()),
        None if warning.addresses.is_empty() => warning.nodes.iter().any(announces),
        // The node's own link reports a conflict.
        None => warning.names(&(address..=address)) && warning.reason != AnnouncementReason::AddressConflict.as_str(),
    };
    for mut warning in warnings::collect(facts.ready_speakers()).into_iter().filter(applies) {
        warning.addresses.clear();
        let (step, state) = if warning.degrades() { ("Warning", State::Warning) } else { ("Note", State::Info) };
        let link = Link::new(step, state, warning.problem());
        if links.iter().all(|known| known.message != link.message) {
            links.push(Link { fix: warning.fix, ..link });
        }
    }
}
