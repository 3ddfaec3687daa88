//! Logs and counts membership events. Gossip's own changes are only counted.

use std::net::IpAddr;

use speaker_core::membership::Event;
use speaker_core::membership::detector::State;
use speaker_core::membership::message::{NodeId, SegmentId};
use speaker_core::membership::roster::Admission;
use speaker_core::membership::segments::segment as segment_of;
use speaker_core::view::{Interface, NodeName};

use super::metrics::MembershipMetrics;

/// Resolves the ids in events to names for the log.
#[derive(Default)]
pub(super) struct Names<'a> {
    pub(super) seeds: &'a [(NodeName, IpAddr)],
    pub(super) interfaces: &'a [Interface],
}

impl Names<'_> {
    /// A node's name, or its id if the API server has not listed its speaker yet.
    pub(super) fn node(&self, id: NodeId) -> String {
        let found = self.seeds.iter().find(|(name, _)| NodeId::of(name) == id);
        found.map_or_else(|| format!("{:016x}", id.0), |(name, _)| name.to_string())
    }

    /// This node's interface on a segment, or the segment's id if the interface is gone.
    pub(super) fn interface(&self, id: SegmentId) -> String {
        if id == SegmentId::NODE_NETWORK {
            return "node network".to_owned();
        }
        let found = self.interfaces.iter().find(|interface| segment_of(interface) == Some(id));
        found.map_or_else(|| format!("{:016x}", id.0), |interface| interface.name.to_string())
    }
}

/// Logs and counts one event. The metric label values are public and must not change.
pub(super) fn report(event: &Event, names: &Names<'_>, metrics: &MembershipMetrics) {
    match event {
        Event::StateChanged { segment, node, state } => {
            metrics.count_event(label(*state));
            let (node, interface) = (names.node(*node), names.interface(*segment));
            tracing::info!(node, interface, state = label(*state), "member state changed");
        }
        Event::DeclaredDead(segment) => {
            metrics.count_event("Condemned");
            tracing::warn!(
                interface = names.interface(*segment),
                "this node was declared dead; not answering until it has rejoined"
            );
        }
        Event::Silenced(segment) => {
            metrics.count_event("Silenced");
            tracing::warn!(interface = names.interface(*segment), "not answering until this node has rejoined");
        }
        Event::Returning(segment) => {
            metrics.count_event("Returning");
            tracing::info!(
                interface = names.interface(*segment),
                "this node was declared dead earlier; holding down before it takes addresses"
            );
        }
        Event::Isolated(segment) => {
            metrics.count_event("Isolated");
            tracing::warn!(
                interface = names.interface(*segment),
                "isolated: no other speaker is reachable; probing addresses before takeover"
            );
        }
        Event::Readmitted { segment, admission } => {
            metrics.count_event(match admission {
                Admission::Confirmed => "Welcomed",
                Admission::Unconfirmed => "Unconfirmed",
            });
            let confirmed = *admission == Admission::Confirmed;
            tracing::info!(interface = names.interface(*segment), confirmed, "joined; this node may answer");
        }
        Event::GossipIsolation { withdrawn: true } => {
            metrics.count_event("MakesWay");
            tracing::warn!("cannot reach other speakers over the node network, but they reach each other; withdrawing");
        }
        Event::GossipIsolation { withdrawn: false } => {
            metrics.count_event("Serves");
            tracing::info!("no longer withdrawn; taking addresses again");
        }
        Event::Gossip { .. } => metrics.count_event("Gossip"),
        Event::Own => {}
    }
}

fn label(state: State) -> &'static str {
    match state {
        State::Unreachable => "Unheard",
        State::Alive => "Alive",
        State::Suspect => "Doubted",
        State::Lost => "Lost",
        State::Dead { .. } => "Dead",
    }
}
