//! The accepted configuration, which is the only configuration that the allocator and the speakers read.
//!
//! The operator validates the stack and all separate objects together, and writes the result as JSON to the ConfigMap
//! [`crate::names::object::CONFIGURATION`]. As a result the last valid configuration survives every restart, no
//! component sees half a commit, and a failed list request never means "no pools".
//!
//! Everything in it is valid and all references are resolved. It contains no passwords: a peer that needs one refers to
//! the Secret [`crate::names::object::BGP_PASSWORDS`].

use crate::bfd_profile::BFDProfileSpec;
use crate::bgp_advertisement::BGPAdvertisementSpec;
use crate::bgp_peer::BGPPeerSpec;
use crate::community::CommunityAlias;
use crate::ip_address_pool::IPAddressPoolSpec;
use crate::l2_advertisement::L2AdvertisementSpec;
use crate::stack::{DrainOn, FastFailover, OnDeletion, OnRemoval, Rollout, SpeakerPorts, SpeakersSpec};
use k8s_openapi::api::core::v1::{NodeSelectorTerm, Toleration};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

/// The default of `drainFor`: how long a renumbered Service has both its old and its new address.
pub const DRAIN_FOR: Duration = Duration::from_mins(5);

/// One version of the accepted configuration.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Configuration {
    /// Increases by one whenever the content changes, and never decreases.
    pub number: u64,
    /// The SHA-256 of the content's JSON form, in hexadecimal.
    pub digest: String,
    /// The content.
    #[serde(flatten)]
    pub content: Content,
}

/// The content of a [`Configuration`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Content {
    /// The class that is served in addition to lbstack's own. Empty selects the Services without a class.
    #[serde(default)]
    pub load_balancer_class: String,
    /// What happens to Services whose addresses are removed from the pools.
    #[serde(default)]
    pub on_removal: OnRemoval,
    /// `drainFor` in seconds. Use [`Content::drain_for`], which applies the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain_for_seconds: Option<u64>,
    /// What happens when the stack is deleted.
    #[serde(default)]
    pub on_deletion: OnDeletion,
    /// The pools, sorted by name. This includes removed pools that are still draining.
    #[serde(default)]
    pub pools: Vec<AcceptedPool>,
    /// The explicit and implicit layer-2 advertisements.
    #[serde(default)]
    pub l2_advertisements: Vec<AcceptedL2Advertisement>,
    /// The explicit and implicit BGP advertisements.
    #[serde(default)]
    pub bgp_advertisements: Vec<AcceptedBGPAdvertisement>,
    /// The BGP peers. A zone in `peerAddress` has been moved to `interface`.
    #[serde(default)]
    pub bgp_peers: Vec<Accepted<BGPPeerSpec>>,
    /// The BFD profiles.
    #[serde(default)]
    pub bfd_profiles: Vec<Accepted<BFDProfileSpec>>,
    /// The community aliases.
    #[serde(default)]
    pub communities: Vec<CommunityAlias>,
    /// The settings of the speakers.
    #[serde(default)]
    pub speakers: SpeakerSettings,
    /// The switches of `fastFailover`. The field is omitted while all are off, so the digest of an older configuration
    /// stays the same.
    #[serde(default, skip_serializing_if = "FastFailoverSettings::is_off")]
    pub fast_failover: FastFailoverSettings,
    /// A change that takes something away from this configuration needs an approval.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub require_approval: bool,
    /// Where the speakers run, so that an approval can cover it. The default placement is omitted unless the
    /// configuration has `require_approval`. Releases before 0.10.0 omit any placement without that, and 0.3.0 omits all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub speaker_placement: Option<SpeakerPlacement>,
    /// The address of the Kubernetes API, if the stack has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api_server: Option<ApiServerSettings>,
    /// The switch `nodeRules`. A speaker has rules only if the install allows that too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub node_rules: bool,
    /// `reachabilityProbes` is false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skips_probes: bool,
    /// The stack's annotation `lbstack.dev/keep-connections` turns the relay off for all Services.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skips_relay: bool,
    /// How this configuration reaches the speakers.
    #[serde(default, skip_serializing_if = "is_default")]
    pub rollout: Rollout,
    /// Increases whenever a peer's password changes, so that a new password is a new configuration. The Secret has the
    /// same number under [`crate::names::object::PASSWORD_REVISION_KEY`], unless it is 0.
    #[serde(default, skip_serializing_if = "is_default")]
    pub password_revision: u64,
    /// Set while `metallbObjects` is on. Its entries have the origin [`Origin::Direct`].
    ///
    /// No speaker needs this, so it is not part of the digest or of an approval's ID. The ConfigMap has it under
    /// [`crate::names::object::METALLB_KEY`].
    #[serde(skip)]
    pub metallb: Option<crate::metallb::Sources>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The sessions whose turn it is to reset for a configuration. The ConfigMap has them as JSON under
/// [`crate::names::object::TURNS_KEY`] while a staged rollout lasts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Turns {
    /// The number of that configuration.
    pub configuration: u64,
    /// The nodes that may reset their session, by the name of the peer.
    pub nodes: BTreeMap<String, BTreeSet<String>>,
}

impl Turns {
    /// Reads the ConfigMap's value. A missing or malformed one gives no node a turn.
    #[must_use]
    pub fn read(text: Option<&str>) -> Self {
        text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
    }

    /// Whether `node` may reset its session with `peer` for the configuration with this number.
    #[must_use]
    pub fn allows(&self, configuration: u64, peer: &str, node: &str) -> bool {
        self.configuration == configuration && self.nodes.get(peer).is_some_and(|nodes| nodes.contains(node))
    }
}

/// The state of `fastFailover.paths`. Unless it is empty, the ConfigMap has it as JSON under
/// [`crate::names::object::TAKEN_OUT_KEY`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[non_exhaustive]
pub struct TakenOut {
    /// The nodes that must leave their addresses to others.
    pub nodes: BTreeSet<String>,
    /// The pause before the return of each of those nodes, and the last pause of each node that has recently returned.
    pub pause_seconds: BTreeMap<String, u64>,
    /// What the probes have found about the own pods of each node in `nodes`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub own_pods: BTreeMap<String, crate::reachability::OwnPods>,
}

impl TakenOut {
    /// Reads the ConfigMap's value. A missing or malformed one takes no node out.
    #[must_use]
    pub fn read(text: Option<&str>) -> Self {
        text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
    }
}

impl Content {
    /// The source of a separate object, if it is one of MetalLB's.
    #[must_use]
    pub fn metallb_source(&self, kind: &str, name: &str) -> Option<&crate::metallb::Source> {
        self.metallb.as_ref()?.get(kind, name)
    }

    /// How long a renumbered Service keeps its old address in addition to the new one.
    #[must_use]
    pub fn drain_for(&self) -> Duration {
        self.drain_for_seconds.map_or(DRAIN_FOR, Duration::from_secs)
    }
}

/// Where an object is defined.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Origin {
    /// Inline in the stack.
    #[default]
    Stack,
    /// In a separate object of its own kind.
    Direct,
}

impl Origin {
    /// The string that appears in statuses.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Stack => "Stack",
            Self::Direct => "Direct",
        }
    }
}

/// An accepted object.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Accepted<T> {
    /// The name of the object.
    pub name: String,
    /// Where the object is defined.
    pub origin: Origin,
    /// The spec as the user wrote it.
    pub spec: T,
}

/// An accepted pool.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AcceptedPool {
    /// The name of the pool.
    pub name: String,
    /// Where the pool is defined.
    pub origin: Origin,
    /// The labels of the `IPAddressPool`, for selectors. A pool in the stack has none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// The spec, with one canonical range per entry. `addresses` is empty if the pool was removed and is draining.
    pub spec: IPAddressPoolSpec,
    /// The addresses and ranges that were removed from the pool but that Services still hold.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub draining: Vec<String>,
    /// The entries of `draining` that Services got as a node's own address, if the pool no longer allows those. The pool
    /// does not offer them, even if `addresses` still contains them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub draining_node_addresses: Vec<String>,
    /// The part of each CIDR with host bits that lies below the address that its author typed. It belongs to the pool,
    /// but a Service gets such an address only if it is requested, reserved or retained.
    ///
    /// Only the allocator needs this, so it is not part of the digest or of an approval's ID. The ConfigMap has it under
    /// [`crate::names::object::BELOW_START_KEY`].
    #[serde(skip)]
    pub below_start: Vec<String>,
}

impl AcceptedPool {
    /// Removes everything that is kept only for the holders of removed addresses.
    pub fn clear_draining(&mut self) {
        self.draining.clear();
        self.draining_node_addresses.clear();
    }
}

/// An accepted layer-2 advertisement.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AcceptedL2Advertisement {
    /// The name of the advertisement.
    pub name: String,
    /// Where the advertisement is defined.
    pub origin: Origin,
    /// If the operator added this advertisement itself, the reason why.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub implicit: Option<String>,
    /// The names of the pools that it selects.
    pub pools: Vec<String>,
    /// The spec as the user wrote it.
    pub spec: L2AdvertisementSpec,
}

/// An accepted BGP advertisement.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AcceptedBGPAdvertisement {
    /// The name of the advertisement.
    pub name: String,
    /// Where the advertisement is defined.
    pub origin: Origin,
    /// If the operator added this advertisement itself, the reason why.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub implicit: Option<String>,
    /// The names of the pools that it selects.
    pub pools: Vec<String>,
    /// The spec, with community aliases replaced by their values.
    pub spec: BGPAdvertisementSpec,
}

/// The fields of the stack's `speakers` section that the speakers or the allocator read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SpeakerSettings {
    /// Nodes with the exclude label may announce.
    #[serde(default)]
    pub ignore_exclude_label: bool,
    /// Non-preemption (`preempt: false`): the current owner keeps an address when another node joins or returns.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub addresses_stay: bool,
    /// Despite `addresses_stay`, a node takes an address from an owner with a lower weight in `preferredNodeSelectors`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub returns_to_preferred: bool,
    /// Regular expressions of interfaces never to answer on, in addition to the built-in ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exclude_interfaces: Vec<String>,
    /// The Node states that start a drain, in addition to the drain annotation and label.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain_on: Option<DrainOn>,
    /// The speakers' ports, if the stack sets any. The allocator protects them on a node's own address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ports: Option<SpeakerPorts>,
}

/// The fields of the stack's `speakers` section that decide which nodes run a speaker.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[non_exhaustive]
pub struct SpeakerPlacement {
    /// The labels that a node must have.
    pub node_selector: BTreeMap<String, String>,
    /// `controlPlane` is false.
    pub avoids_control_plane: bool,
    /// The terms of the required node affinity, of which a node must match one. If empty, every node does.
    pub node_affinity: Vec<NodeSelectorTerm>,
    /// The user's tolerations.
    pub tolerations: Vec<Toleration>,
}

impl From<&SpeakersSpec> for SpeakerPlacement {
    fn from(spec: &SpeakersSpec) -> Self {
        let affinity = spec.affinity.as_ref().and_then(|affinity| affinity.node_affinity.as_ref());
        let required = affinity.and_then(|it| it.required_during_scheduling_ignored_during_execution.as_ref());
        Self {
            node_selector: spec.node_selector.clone().unwrap_or_default(),
            avoids_control_plane: spec.control_plane == Some(false),
            node_affinity: required.map(|it| it.node_selector_terms.clone()).unwrap_or_default(),
            tolerations: spec.tolerations.clone(),
        }
    }
}

/// The stack's `apiServer` section.
///
/// Its addresses are also the pool [`ApiServerSettings::POOL`]. A pool that lists one of them has it at the end of its
/// `exclude`, so that every release finds each address in one pool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ApiServerSettings {
    /// The namespace of the Service [`crate::names::object::API_SERVER`], which is the operator's.
    pub namespace: String,
    /// At most one address of each family. The first has the Service's primary family.
    pub addresses: Vec<IpAddr>,
    /// The TCP ports in addition to the API server's, ascending.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub extra_ports: Vec<u16>,
}

impl ApiServerSettings {
    /// The name of the pool of these addresses. It is not a valid object name, so no other pool can have it.
    pub const POOL: &str = "apiServer";

    /// Creates the settings.
    #[must_use]
    pub const fn new(namespace: String, addresses: Vec<IpAddr>, extra_ports: Vec<u16>) -> Self {
        Self { namespace, addresses, extra_ports }
    }
}

/// The stack's `fastFailover` section, with defaults applied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct FastFailoverSettings {
    /// The operator marks the pods of a dead node as not ready.
    #[serde(default)]
    pub pods: bool,
    /// The surviving speakers lower their MED after a death.
    #[serde(default)]
    pub routes: bool,
    /// The operator takes out a node that does not forward. Omitted while off, so that older digests stay the same.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paths: bool,
}

impl FastFailoverSettings {
    /// Whether all switches are off.
    #[must_use]
    pub const fn is_off(&self) -> bool {
        !self.pods && !self.routes && !self.paths
    }
}

impl From<FastFailover> for FastFailoverSettings {
    fn from(spec: FastFailover) -> Self {
        Self {
            pods: spec.pods.unwrap_or_default(),
            routes: spec.routes.unwrap_or_default(),
            paths: spec.paths.unwrap_or_default(),
        }
    }
}

#[cfg(test)]
mod tests;
