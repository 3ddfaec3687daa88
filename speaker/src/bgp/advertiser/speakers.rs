//! What the API server shows of the other speakers. Routes depend on this, and never on layer-2 membership.

use std::collections::{BTreeMap, BTreeSet};

use speaker_core::bgp::routes::{Established, Signs};
use speaker_core::view::{KubeProxy, MemberRecord, NodeName};

use crate::cluster::snapshot::{PublishedSpeaker, Snapshot};

/// The nodes that a draining node can leave its addresses to.
pub(super) fn serving(snapshot: &Snapshot) -> BTreeSet<NodeName> {
    let serves = |record: &MemberRecord| !record.draining && record.kube_proxy != KubeProxy::Unhealthy;
    let serving = ready(snapshot).filter(|(_, speaker)| speaker.record.as_deref().is_some_and(serves));
    serving.map(|(node, _)| node.clone()).collect()
}

/// The established sessions of each node whose speaker is ready.
pub(super) fn sessions(snapshot: &Snapshot) -> BTreeMap<&NodeName, &Established> {
    ready(snapshot).map(|(node, speaker)| (node, &speaker.established)).collect()
}

/// The signs that the speaker in `pod` uses to decide whether its node can forward.
pub(super) fn signs<'a>(
    snapshot: &'a Snapshot,
    (node, pod): (&NodeName, &str),
    kube_proxy_answers: Option<bool>,
) -> Signs<'a> {
    let mut others = ready(snapshot).filter(|(name, _)| *name != node).filter_map(|(_, it)| it.record.as_deref());
    let mut siblings = snapshot.endpoints.iter().filter(|it| it.node == *node && it.pod.as_deref() != Some(pod));
    Signs {
        kube_proxy_answers,
        kube_proxy_runs_elsewhere: others.any(|record| record.kube_proxy == KubeProxy::Healthy),
        taints: snapshot.nodes.get(node).map_or(&[], |facts| &facts.drain_signals.taints),
        has_predecessor: siblings.any(|sibling| sibling.ready),
    }
}

fn ready(snapshot: &Snapshot) -> impl Iterator<Item = (&NodeName, &PublishedSpeaker)> {
    let nodes = snapshot.endpoints.iter().filter(|endpoint| endpoint.ready).map(|endpoint| &endpoint.node);
    nodes.filter_map(|node| Some((node, &**snapshot.speakers.get(node)?)))
}
