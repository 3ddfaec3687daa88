//! The results of the speakers' probes, and the reasons of a Service's condition `lbstack.dev/Reachable`.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::ops::RangeInclusive;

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

// The worst comes first. Each row has the variant, its public string, its status, its meaning and its fix.
reasons! {
    NoReadyEndpoints = "NoReadyEndpoints", False, "the Service has no ready pod", "make a pod pass its readiness probe";
    Refused = "Refused", False, "the connection was refused",
        "check that the pods listen on the Service's targetPort, and not only on localhost";
    NoAnswer = "NoAnswer", False, "no TCP answer came back, which a network policy that blocks the prober would also cause",
        "check the pods and their network policies; if a policy is meant to block the nodes, annotate the Service with \
         lbstack.dev/reachability-probes: \"false\"";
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
}

impl ReachableReason {
    /// The reason with this public string; `None` for one that only a newer release knows.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|reason| reason.as_str() == text)
    }

    /// Whether the condition is False.
    #[must_use]
    pub fn is_failure(self) -> bool {
        self.status() == "False"
    }
}

/// Whether a Service with these annotations is probed. A value other than `true` counts as `false`, which its author
/// most likely meant.
#[must_use]
pub fn is_probed(annotations: Option<&BTreeMap<String, String>>) -> bool {
    annotations
        .and_then(|all| all.get(REACHABILITY_PROBES))
        .is_none_or(|value| value.trim().eq_ignore_ascii_case("true"))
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
    /// Whether a pod is the likelier cause of a failure: its Service is `Local`, and others answer through the node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspects_pod: bool,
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
        }
    }

    /// The ranges in the field `addresses`. Malformed entries are skipped.
    pub fn ranges(&self) -> impl Iterator<Item = RangeInclusive<IpAddr>> {
        address_list::parse(&self.addresses)
    }
}
