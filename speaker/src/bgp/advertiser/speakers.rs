//! What the API server shows of the other speakers. Routes depend on this, and never on layer-2 membership.

use std::collections::{BTreeMap, BTreeSet};

use speaker_core::bgp::routes::Established;
use speaker_core::fitness::is_fit;
use speaker_core::view::NodeName;

use crate::cluster::snapshot::{PublishedSpeaker, Snapshot};

/// The nodes that an unfit node can leave its addresses to.
pub(super) fn serving(snapshot: &Snapshot) -> BTreeSet<NodeName> {
    let serving = ready(snapshot).filter(|(name, speaker)| {
        snapshot
            .nodes
            .get(*name)
            .zip(speaker.record.as_ref())
            .is_some_and(|(facts, record)| is_fit(&facts.node, record))
    });
    serving.map(|(node, _)| node.clone()).collect()
}

/// The established sessions of each node whose speaker is ready.
pub(super) fn sessions(snapshot: &Snapshot) -> BTreeMap<&NodeName, &Established> {
    ready(snapshot).map(|(node, speaker)| (node, &speaker.established)).collect()
}

fn ready(snapshot: &Snapshot) -> impl Iterator<Item = (&NodeName, &PublishedSpeaker)> {
    let nodes = snapshot.endpoints.iter().filter(|endpoint| endpoint.ready).map(|endpoint| &endpoint.node);
    nodes.filter_map(|node| Some((node, &**snapshot.speakers.get(node)?)))
}
