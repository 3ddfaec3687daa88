//! `LoadBalancerStack`: the only resource that a user needs to commit.
//!
//! Its `spec` has no defaults in the CRD, and only names are required. The API server would write defaults into `spec`,
//! where they would override `valuesFrom`. The operator applies defaults and checks for missing fields after the merge.

use crate::bfd_profile::BFDProfileSpec;
use crate::bgp_advertisement::BGPAdvertisementSpec;
use crate::bgp_peer::BGPPeerSpec;
use crate::community::CommunityAlias;
use crate::ip_address_pool::IPAddressPoolSpec;
use crate::l2_advertisement::L2AdvertisementSpec;
use crate::stack_status::LoadBalancerStackStatus;
use k8s_openapi::api::apps::v1::DaemonSetUpdateStrategy;
use k8s_openapi::api::core::v1::{Affinity, LocalObjectReference, ResourceRequirements, Toleration};
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The valid values of `speakers.logLevel`.
pub const LOG_LEVELS: [&str; 5] = ["error", "warn", "info", "debug", "trace"];

/// The desired state of a cluster's load balancer.
#[derive(CustomResource, Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "lbstack.dev",
    version = "v1alpha1",
    kind = "LoadBalancerStack",
    plural = "loadbalancerstacks",
    shortname = "lbs",
    namespaced,
    status = "LoadBalancerStackStatus",
    derive = "PartialEq",
    category = "lbstack",
    category = "all",
    doc = "The whole load balancer of a cluster: pools, advertisements, peers and speakers."
)]
#[serde(rename_all = "camelCase")]
pub struct LoadBalancerStackSpec {
    /// How often the operator reconciles all objects even if nothing has changed, as a duration. Default: `10m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval: Option<String>,
    /// Freezes the configuration, including BGP passwords. Addresses are still allocated and announced. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspend: Option<bool>,
    /// What happens to Services whose addresses are removed from the pools.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_removal: Option<OnRemoval>,
    /// How long a Service keeps its old address in addition to the new one with `onRemoval: Renumber`, as a duration
    /// above `0s` and up to `24h`. Default: `5m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain_for: Option<String>,
    /// What happens when the stack is deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_deletion: Option<OnDeletion>,
    /// Which problems make the stack not Ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready_policy: Option<ReadyPolicy>,
    /// The `loadBalancerClass` of the Services to serve, in addition to `lbstack.dev/lbstack`. Default: empty, which
    /// serves the Services without a class.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load_balancer_class: Option<String>,
    /// The address pools, with the fields of an IPAddressPool. The stack can hold 100 pools of 60 entries each; create
    /// IPAddressPool objects for more.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pools: Vec<StackPool>,
    /// The layer-2 advertisements, with the fields of an L2Advertisement. A pool that no advertisement selects gets an
    /// implicit one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub l2_advertisements: Vec<StackL2Advertisement>,
    /// The BGP routers, with the fields of a BGPPeer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bgp_peers: Vec<StackBGPPeer>,
    /// The BGP advertisements, with the fields of a BGPAdvertisement.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bgp_advertisements: Vec<StackBGPAdvertisement>,
    /// The BFD profiles, with the fields of a BFDProfile.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bfd_profiles: Vec<StackBFDProfile>,
    /// The aliases of BGP communities that advertisements can use.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub communities: Vec<CommunityAlias>,
    /// The settings of the speakers and their DaemonSet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub speakers: Option<SpeakersSpec>,
    /// The ConfigMaps that supply further fields of this spec, except `valuesFrom` and `suspend`. They are merged in
    /// order, and the spec itself comes last. Maps merge, lists of named entries merge by name, and other values are
    /// replaced. A key without a value is unset, and an unknown key stalls the stack.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values_from: Vec<ValuesReference>,
    /// Shortens the outage after a node dies or stops forwarding. `pods` and `routes` make the speakers run the
    /// membership protocol, also in a stack with BGP alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fast_failover: Option<FastFailover>,
    /// Widens the guard to every change that can take an address from a Service, stop an announcement, remove a peer
    /// or turn this field off, even if no Service is affected yet. It also overrides `onDeletion: Clear`. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub require_approval: Option<bool>,
    /// The IDs of the changes that the guard lets through. The condition `Stalled` and `lbstack plan` give them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "crate::schema::string_or_list")]
    pub approved: Option<Approved>,
    /// Gives the Kubernetes API a highly available address. Without `nodeRules`, kubelets, the service proxy and the
    /// network plugin must not depend on it, so it cannot be kubeadm's `controlPlaneEndpoint`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api_server: Option<ApiServer>,
    /// Lets each speaker keep nftables rules on its node. They keep open TCP connections when traffic moves to another
    /// node, refuse wrong ports, answer ping, send replies to an advertisement's `gateways`, and forward the address of
    /// `apiServer` without the service proxy. The speakers run the membership protocol, and get the capability
    /// `NET_ADMIN`, which the install must allow. A change replaces the speaker pods. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_rules: Option<bool>,
    /// How a change reaches the speakers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollout: Option<Rollout>,
    /// Lets the speakers send TCP SYNs to each Service through each other's nodes, and report the result in the Service's
    /// condition `lbstack.dev/Reachable`. Default: true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reachability_probes: Option<bool>,
    /// The protections to turn on. A field that is set wins over the profile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<Profile>,
    /// Also serves the `metallb.io` pools, advertisements, peers, BFD profiles and communities of the operator's namespace,
    /// or MetalLB's legacy ConfigMap. The operator creates their CRDs if they are missing, and waits while MetalLB's
    /// controller runs. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metallb_objects: Option<bool>,
}

/// The protections to turn on. A field that is set wins over the profile. `Recommended`: `rollout: Guarded` and
/// `fastFailover.paths`, and only a preferred node preempts. `Production`: also `requireApproval`, `nodeRules`,
/// `fastFailover.pods` and `speakers.drainOn.cordon`, for which the install must grant two privileges. Default:
/// `Recommended`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub enum Profile {
    /// The protections that need no further privilege.
    Recommended,
    /// All protections that need nothing from a router.
    Production,
}

/// The value of `spec.approved`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "must be an ID or a list of IDs")]
pub enum Approved {
    /// One ID.
    One(String),
    /// Any number of IDs.
    Several(Vec<String>),
}

impl Approved {
    /// The IDs, without the white space that a YAML block leaves around them.
    pub fn ids(&self) -> impl Iterator<Item = &str> {
        let written = match self {
            Self::One(id) => std::slice::from_ref(id),
            Self::Several(ids) => ids,
        };
        written.iter().map(|id| id.trim()).filter(|id| !id.is_empty())
    }
}

/// How a change reaches the speakers. `Staged`: an edit that resets BGP sessions goes to one node first, and the others
/// follow once it works there. `Guarded`: the operator also holds back a change that takes a subnet or a router from an
/// address in use, or that announces a hidden Service. `Immediate`: all nodes change at once. Default: `Guarded`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub enum Rollout {
    /// An edit that resets BGP sessions goes to one node first. A stored configuration omits this value.
    #[default]
    Staged,
    /// Like `Staged`, and the guard is on.
    Guarded,
    /// All nodes change at once.
    Immediate,
}

/// The address of the Kubernetes API. The nodes whose API server is ready announce it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ApiServer {
    /// One address, or one of each family. They need not be in a pool, and no other Service gets them. They form the
    /// pool `apiServer`, which advertisements can name. To change the family of the first one, remove `apiServer` first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<String>,
    /// Further TCP ports to forward to the nodes of the API servers, such as 9345 for RKE2.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub extra_ports: Vec<u16>,
}

/// What lbstack does when a node fails, in addition to moving the layer-2 addresses of a dead one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct FastFailover {
    /// Marks the pods of a dead node as not ready, which takes them out of their Services. The operator needs the
    /// permission to patch `pods/status`. With `nodeRules`, the speakers also avoid the pods of a failed node themselves,
    /// which needs no control plane. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pods: Option<bool>,
    /// Makes the surviving speakers lower their MED, so that a router without BFD stops using a dead node's routes.
    /// Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routes: Option<bool>,
    /// Moves addresses and routes away from a node that the probes show not to forward. It has no effect with
    /// `reachabilityProbes: false`. Default: true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paths: Option<bool>,
}

macro_rules! named {
    ($(#[$doc:meta])* $name:ident, $spec:ty) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
        #[serde(rename_all = "camelCase")]
        pub struct $name {
            /// The name of this entry. It must be unique within the list.
            pub name: String,
            /// The fields of the corresponding kind.
            #[serde(flatten)]
            pub spec: $spec,
        }
    };
}

named!(
    /// An IPAddressPool that is defined in the stack.
    StackPool,
    IPAddressPoolSpec
);
named!(
    /// An L2Advertisement that is defined in the stack.
    StackL2Advertisement,
    L2AdvertisementSpec
);
named!(
    /// A BGPPeer that is defined in the stack.
    StackBGPPeer,
    BGPPeerSpec
);
named!(
    /// A BGPAdvertisement that is defined in the stack.
    StackBGPAdvertisement,
    BGPAdvertisementSpec
);
named!(
    /// A BFDProfile that is defined in the stack.
    StackBFDProfile,
    BFDProfileSpec
);

/// What happens to Services whose addresses are removed from the pools. `Drain`: they keep the addresses, which stay
/// announced until they are released. `Renumber`: they get new addresses and keep the old ones for `drainFor`.
/// `Release`: they lose the addresses, which needs an approval. The last two act 2 s after the change is applied. Default: `Drain`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum OnRemoval {
    /// They keep the addresses, which stay announced until they are released.
    #[default]
    Drain,
    /// They get new addresses and keep the old ones for `drainFor`.
    Renumber,
    /// They lose the addresses.
    Release,
}

/// What happens when the stack is deleted. `Keep`: its last configuration stays active, so the addresses stay served.
/// `Clear`: 30 s later, the speakers stop, and the addresses that lbstack wrote leave the Service statuses. Default: `Keep`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum OnDeletion {
    /// The addresses stay served.
    #[default]
    Keep,
    /// The speakers and the addresses are removed.
    Clear,
}

/// Which problems make the stack not Ready. `Lenient`: only failures of the load balancer itself. `Strict`: exhausted
/// pools too. Default: `Lenient`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ReadyPolicy {
    /// Only failures of the load balancer itself.
    #[default]
    Lenient,
    /// Exhausted pools too.
    Strict,
}

/// The settings of the speakers and their DaemonSet.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SpeakersSpec {
    /// The container image of the speakers. Default: the operator's image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The Secrets for pulling the image.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub image_pull_secrets: Vec<LocalObjectReference>,
    /// Runs speakers only on the nodes that have these labels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_selector: Option<BTreeMap<String, String>>,
    /// Further tolerations of the speaker pods. They already tolerate the taints of control-plane nodes and of
    /// unhealthy nodes. With `apiServer`, they also tolerate `CriticalAddonsOnly` and `node-role.kubernetes.io/etcd`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tolerations: Vec<Toleration>,
    /// Runs speakers on control-plane nodes too. Default: true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub control_plane: Option<bool>,
    /// Lets nodes labelled `node.kubernetes.io/exclude-from-external-load-balancers` announce. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ignore_exclude_label: Option<bool>,
    /// The resources of the speaker container. Default: requests of 250m CPU and 32Mi, and a limit of 256Mi. A lower
    /// CPU request or any CPU limit can delay heartbeats and BFD packets on a busy node, and a request below 28m can
    /// get the cgroup weight of a best-effort pod. A rollout runs two speakers on a node for a moment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,
    /// The priority class of the speaker pods. Default: `system-node-critical`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority_class_name: Option<String>,
    /// The affinity of the speaker pods, in the format of a pod's `spec.affinity`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "crate::schema::opaque_object")]
    pub affinity: Option<Affinity>,
    /// Further labels of the speaker pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub labels: Option<BTreeMap<String, String>>,
    /// Further annotations of the speaker pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub annotations: Option<BTreeMap<String, String>>,
    /// The update strategy of the DaemonSet. Default: a rolling update with `maxSurge: 1`, which starts the new speaker
    /// before it stops the old one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub update_strategy: Option<DaemonSetUpdateStrategy>,
    /// The Node states that move a node's addresses to other nodes. Default: only the annotation or label
    /// `lbstack.dev/drain` does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain_on: Option<DrainOn>,
    /// Whether a node that joins or returns takes over the layer-2 addresses for which it wins the election. If false,
    /// the current owner keeps them. Default: only a node with a higher weight in `preferredNodeSelectors` takes them
    /// over, and an address prefers a node with its pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preempt: Option<bool>,
    /// Regular expressions of interface names never to answer on, in addition to lo and the prefixes docker, cbr,
    /// dummy, virbr, veth, cali, tunl, flannel, kube-ipvs, cni, nodelocaldns and lxc.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exclude_interfaces: Vec<String>,
    /// The log level of the speakers: `error`, `warn`, `info`, `debug` or `trace`. Default: `info`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log_level: Option<String>,
    /// The ports that the speakers open on their nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ports: Option<SpeakerPorts>,
    /// The name of a Secret in the operator's namespace with `tls.crt`, `tls.key` and `ca.crt`. The metrics port then
    /// uses TLS, and needs a client certificate of that CA. It is closed while the Secret is missing or invalid.
    /// Default: plain HTTP.
    #[serde(default, rename = "metricsTLSSecret", skip_serializing_if = "Option::is_none")]
    pub metrics_tls_secret: Option<String>,
}

/// The Node states that start a drain.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DrainOn {
    /// Drains a node that has a taint with one of these keys, such as `karpenter.sh/disrupted`, regardless of its value
    /// and effect.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub taints: Vec<String>,
    /// Drains a node when it is cordoned, which is the first step of `kubectl drain`. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cordon: Option<bool>,
}

/// The ports that the speakers open on their nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SpeakerPorts {
    /// The TCP port for metrics, or 0 for none. Default: 7947, which avoids MetalLB's ports 9120 and 7946.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metrics: Option<u16>,
    /// The UDP port with which speakers detect node failures. Addresses may move while a change rolls out. Default:
    /// 7945.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gossip: Option<u16>,
}

/// A reference to a ConfigMap with values for the stack.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ValuesReference {
    /// The kind of the referenced object. Only `ConfigMap` is supported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// The name of the ConfigMap, in the stack's namespace.
    pub name: String,
    /// The key that holds the values as YAML. Default: `values.yaml`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub values_key: Option<String>,
    /// Ignores this reference if the ConfigMap or the key is missing. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub optional: Option<bool>,
}
