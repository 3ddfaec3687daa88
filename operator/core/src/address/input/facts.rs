//! The facts about a Service that the allocator needs. `view.rs` extracts them from the Kubernetes object.
//!
//! Only the annotations and `loadBalancerIP` can be malformed. `request.rs` validates those.

use crate::address::ServiceKey;
use resolved::Family;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// A Service as the allocator sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServiceFacts {
    /// Its namespace and name.
    pub key: ServiceKey,
    /// Its creation time as a Unix timestamp. Older Services are served first.
    pub created: i64,
    /// It has a `deletionTimestamp`. It keeps its addresses until it is gone, but gets no new ones.
    pub deleting: bool,
    /// `spec.type` is `LoadBalancer`.
    pub load_balancer: bool,
    /// `spec.loadBalancerClass`.
    pub class: Option<String>,
    /// Its labels, for the selectors of pools.
    pub labels: BTreeMap<String, String>,
    /// The annotations that are meant for a load balancer.
    pub annotations: BTreeMap<String, String>,
    /// `spec.loadBalancerIP`, as written.
    pub load_balancer_ip: Option<String>,
    /// `spec.ipFamilies`. Empty means IPv4.
    pub families: Vec<Family>,
    /// `spec.ipFamilyPolicy`.
    pub policy: FamilyPolicy,
    /// `spec.externalIPs`.
    pub external_ips: Vec<IpAddr>,
    /// Its ports, if it can have an address outside the cluster or allows sharing.
    pub ports: BTreeSet<ServicePort>,
    /// `spec.externalTrafficPolicy` is `Local`. This field and the next are filled only if the Service allows sharing.
    pub local: bool,
    /// `spec.selector`.
    pub selector: BTreeMap<String, String>,
    /// Its status.
    pub status: StatusFacts,
}

/// A Service's position in the allocation order: oldest first, then by name.
pub(crate) type Turn = (i64, ServiceKey);

impl ServiceFacts {
    pub(crate) fn turn(&self) -> Turn {
        (self.created, self.key.clone())
    }
}

/// A port of a Service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServicePort {
    /// Its protocol.
    pub protocol: Protocol,
    /// Its number.
    pub number: u16,
}

impl std::fmt::Display for ServicePort {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.number, self.protocol)
    }
}

crds::string_enum! {
    /// `spec.ports[].protocol`.
    #[derive(Default)]
    Protocol {
        /// TCP, which is the default.
        #[default]
        Tcp = "TCP",
        /// UDP.
        Udp = "UDP",
        /// SCTP.
        Sctp = "SCTP",
    }
}

/// The relevant parts of a Service's status.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatusFacts {
    /// The addresses in `status.loadBalancer.ingress`, in order.
    pub addresses: Vec<IpAddr>,
    /// An entry has a host name instead of an address. lbstack never writes such entries.
    pub hostnames: bool,
    /// The field manager of the entries, if known.
    pub writer: Option<String>,
    /// The message of our condition `lbstack.dev/Allocated`.
    pub allocated_message: Option<String>,
    /// Since when that condition is true, as a Unix timestamp.
    pub allocated_at: Option<i64>,
}

impl StatusFacts {
    /// Whether our field manager wrote the addresses.
    #[must_use]
    pub fn written_by_us(&self) -> bool {
        self.writer.as_deref() == Some(crds::names::field_manager::OPERATOR_STATUS)
    }
}

/// `spec.ipFamilyPolicy`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FamilyPolicy {
    /// One family.
    #[default]
    SingleStack,
    /// Both families if both are available.
    PreferDualStack,
    /// Both families or none.
    RequireDualStack,
}

/// The value of the Service annotation `lbstack.dev/fast-failover`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FastFailoverAnnotation {
    /// Every pod of the Service may be marked.
    Include,
    /// No pod of the Service may be marked.
    Exempt,
    /// Neither `true` nor `false`. It exempts the pods too, because the author may have meant that.
    Invalid,
}

impl FastFailoverAnnotation {
    /// Parses the value, ignoring case and surrounding spaces.
    #[must_use]
    pub fn parse(value: &str) -> Self {
        match value.trim().to_ascii_lowercase().as_str() {
            "true" => Self::Include,
            "false" => Self::Exempt,
            _ => Self::Invalid,
        }
    }
}
