//! The input from which the table of nodes and this node's own record are built.

use crate::fitness::Assessment;
use crate::membership::MembershipState;
use crate::view::{Link, Objects, Speakers};

/// Everything that this node can observe at one moment.
#[derive(Debug)]
pub struct Observation<'a> {
    /// The cluster, as the API server shows it.
    pub objects: &'a Objects,
    /// The speakers, as the API server shows them.
    pub speakers: &'a Speakers,
    /// The speakers, as gossip shows them.
    pub membership: &'a MembershipState,
    /// All Ethernet interfaces of this node.
    pub links: &'a [Link],
    /// The result of the health checks.
    pub health: &'a Assessment,
    /// The further facts about this node.
    pub own: OwnFacts,
}

/// The facts about this node that come neither from its health checks nor from its interfaces.
#[derive(Debug, Clone, Copy, Default)]
pub struct OwnFacts {
    /// Whether this process passes its readiness probe.
    pub is_ready: bool,
    /// Whether this process ends without a successor.
    pub is_leaving: bool,
    /// Whether only a cordon or a taint drains this node.
    pub is_cordoned: bool,
    /// See [`crate::view::MemberRecord::relays`].
    pub relays: bool,
    /// Whether the API server on this node fails its readiness check.
    pub api_server_not_ready: bool,
    /// Whether this speaker may write node rules.
    pub has_node_rules: bool,
}

impl Observation<'_> {
    pub(super) fn admitted_links(&self) -> impl Iterator<Item = &Link> + Clone {
        self.links.iter().filter(|link| link.is_admitted(&self.objects.configuration))
    }

    /// Only node rules, pod affinity and marking need to know whether a node runs without its speaker.
    pub(super) fn checks_kubelets(&self) -> bool {
        let configuration = &self.objects.configuration;
        let has_affinity = configuration.settings.returns_to_preferred && configuration.needs_membership();
        self.own.has_node_rules || has_affinity || configuration.settings.fast_failover.pods
    }
}
