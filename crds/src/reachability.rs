//! The results of the speakers' probes, and the reasons of a Service's condition `lbstack.dev/Reachable`.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::ops::RangeInclusive;

pub use resolved::OwnPods;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::address_list;
use crate::names::annotation::REACHABILITY_PROBES;

macro_rules! reasons {
    ($($variant:ident = $text:literal, $status:ident, $meaning:literal $(, $fix:literal)?;)+) => {
        crate::string_enum! {
            /// A reason of `lbstack.dev/Reachable`.
            #[non_exhaustive]
            ReachableReason { $(#[doc = $meaning] $variant = $text,)+ }
        }

        impl ReachableReason {
            /// The status of a condition with this reason: `True`, `False` or `Unknown`.
            #[must_use]
            pub const fn status(self) -> &'static str { match self { $(Self::$variant => stringify!($status),)+ } }

            /// What was observed.
            #[must_use]
            pub const fn meaning(self) -> &'static str { match self { $(Self::$variant => $meaning,)+ } }

            /// What the user can do.
            #[must_use]
            pub fn fix(self) -> Option<&'static str> { match self { $(Self::$variant => None$(.or(Some($fix)))?,)+ } }
        }
    };
}

// The failures come first, the worst at the top. Each row has the variant, its public string, its status, its meaning and its fix.
reasons! {
    NoReadyEndpoints = "NoReadyEndpoints", False, "the Service has no ready pod", "make a pod pass its readiness probe";
    Refused = "Refused", False, "the connection was refused",
        "check that the pods listen on the Service's targetPort, and not only on localhost; if the port is unused, list \
         the others in the annotation lbstack.dev/reachability-probes";
    NoAnswer = "NoAnswer", False, "no TCP answer came back, although the port has answered before or elsewhere",
        "check the pods, the nodes' firewalls and the network policies; if a policy is meant to block the nodes, annotate \
         the Service with lbstack.dev/reachability-probes: \"false\"";
    Intermittent = "Intermittent", False, "some probes fail and others are answered",
        "look for a ready pod that does not answer, or a node that the pod network does not reach";
    AnsweredElsewhere = "AnsweredElsewhere", False, "the node passed the probe on to another node",
        "restart the node's service proxy, which has no rule for the address";
    NotAnnounced = "NotAnnounced", Unknown, "the Service is not announced, so there is no path to probe";
    NotProbed = "NotProbed", Unknown, "no speaker has reported a probe yet";
    NoProber = "NoProber", Unknown, "no other speaker on the node's segment can probe this address",
        "run `lbstack why --connect` on a client";
    SourceExcluded = "SourceExcluded", Unknown, "the Service's loadBalancerSourceRanges exclude the prober",
        "add the nodes' subnet to them, or run `lbstack why --connect` on a client";
    NotTcp = "NotTCP", Unknown, "only TCP ports can be probed";
    Answered = "Answered", True, "a SYN-ACK came back";
    NeverAnswered = "NeverAnswered", Unknown,
        "no probe has been answered yet, so a network policy or a tunnel may block the probes and still admit clients",
        "run `lbstack why --connect` on a client; if that fails, check that the nodes' firewalls forward to the pods, \
         and otherwise let the Service's network policy admit the nodes (on Cilium, remote-node)";
    Rerouted = "Rerouted", Unknown, "the prober's own node would reroute a probe, as Calico's eBPF mode does",
        "run `lbstack why --connect` on a client";
}

impl ReachableReason {
    /// Whether the condition is False.
    #[must_use]
    pub fn is_failure(self) -> bool {
        self.status() == "False"
    }
}

crate::string_enum! {
    /// An entry of a `Speaker`'s `suspectSettings` that concerns the node's firewall, in both address families.
    #[non_exhaustive]
    FirewallSuspect {
        /// The node had kube-proxy's rules, and has lost them.
        ProxyRulesGone = "kube-proxy's rules are gone",
        /// A packet needs a rule in order to be forwarded.
        DropsForwarded = "the host's firewall blocks forwarded packets by default",
    }
}

impl FirewallSuspect {
    /// What the user can do.
    #[must_use]
    pub const fn fix(self) -> &'static str {
        match self {
            Self::ProxyRulesGone => "restart kube-proxy there, and remove `flush ruleset` from /etc/nftables.conf",
            Self::DropsForwarded => {
                "if you have not done so yet, allow forwarding to and from the pods' range; with ufw, run `ufw route allow \
                 to RANGE` and `ufw route allow from RANGE`"
            }
        }
    }
}

/// Whether these annotations leave all ports of a Service to the probes. See [`is_port_probed`] for a list of ports.
#[must_use]
pub fn is_probed(annotations: Option<&BTreeMap<String, String>>) -> bool {
    annotations
        .and_then(|all| all.get(REACHABILITY_PROBES))
        .is_none_or(|value| value.trim().eq_ignore_ascii_case("true"))
}

/// The entries of the annotation, if it lists ports. `true` and `false` have none.
pub fn listed_ports(annotations: Option<&BTreeMap<String, String>>) -> impl Iterator<Item = &str> {
    let value = annotations.and_then(|all| all.get(REACHABILITY_PROBES)).map(|value| value.trim());
    let list = value.filter(|value| !["true", "false"].iter().any(|word| value.eq_ignore_ascii_case(word)));
    list.unwrap_or_default().split(',').flat_map(str::split_whitespace)
}

/// Whether one of the [`listed_ports`] means this port: `https`, `443`, or `443/TCP` as in the condition's message.
#[must_use]
pub fn names_port(entry: &str, number: u16, name: &str) -> bool {
    let entry = entry.to_ascii_lowercase();
    entry == name || entry.trim_end_matches("/tcp").parse() == Ok(number)
}

/// Whether the annotations of a Service let this port be probed. A value that names no port, such as `off`, counts as
/// `false`, which its author most likely meant.
#[must_use]
pub fn is_port_probed(annotations: Option<&BTreeMap<String, String>>, number: u16, name: &str) -> bool {
    is_probed(annotations) || listed_ports(annotations).any(|entry| names_port(entry, number, name))
}

/// What a speaker has found for one port of some addresses, through one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ProbeResult {
    /// The node to which the probes were sent.
    pub node: String,
    /// The port, such as `443/TCP`.
    pub port: String,
    /// The result, as a reason of the condition `lbstack.dev/Reachable`.
    pub reason: String,
    /// The addresses, in the format of `addressGroups[].addresses`.
    pub addresses: String,
    /// Whether a pod is the likelier cause of a failure: the speaker has not shown that the node is at fault.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspects_pod: bool,
    /// Whether the node's proxy sends all probes to the same pods, by session affinity or by topology.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pinned: bool,
    /// Whether a silent port has answered before, or through another node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_answered: bool,
    /// If the speaker holds the failure against the node: whether the node's own pods are `Answering` or `Failing` through
    /// it, or whether that is `Unknown`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub own_pods: Option<OwnPods>,
}

impl ProbeResult {
    /// Creates an entry for these ascending addresses.
    #[must_use]
    pub fn new(node: &str, port: impl fmt::Display, reason: ReachableReason, addresses: &[IpAddr]) -> Self {
        let addresses = address_list::format(addresses);
        Self {
            node: node.to_owned(),
            port: port.to_string(),
            reason: reason.to_string(),
            addresses,
            suspects_pod: false,
            pinned: false,
            own_pods: None,
            has_answered: reason == ReachableReason::NoAnswer,
        }
    }

    /// Whether packets were sent and failed, and the speaker holds that against the node.
    #[must_use]
    pub fn accuses_node(&self) -> bool {
        use ReachableReason::{AnsweredElsewhere, NeverAnswered, NoAnswer, Refused};
        !self.suspects_pod
            && matches!(
                ReachableReason::parse(&self.reason),
                Some(Refused | NoAnswer | NeverAnswered | AnsweredElsewhere)
            )
    }

    /// The ranges in the field `addresses`. Malformed entries are skipped.
    pub fn ranges(&self) -> impl Iterator<Item = RangeInclusive<IpAddr>> {
        address_list::parse(&self.addresses)
    }
}
