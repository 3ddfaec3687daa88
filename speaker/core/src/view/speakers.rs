//! The speakers as the API server shows them, and the state of the watches that deliver this information.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use resolved::Family;

use super::member::MemberRecord;
use super::names::NodeName;

/// Watch failures further apart than this belong to separate outages: every watch retries sooner.
pub const SAME_OUTAGE: Duration = Duration::from_secs(15);

/// The speakers according to the API server.
#[derive(Debug, Clone, Default)]
pub struct Speakers {
    /// The speaker pods, from the EndpointSlices of their headless Service.
    pub endpoints: Arc<[SpeakerEndpoint]>,
    /// The `Speaker` objects, each with the record in its status if it has one.
    pub published: BTreeMap<NodeName, Option<Arc<MemberRecord>>>,
    /// The latest run of watch failures.
    pub failures: Option<Failures>,
    /// Whether this was read from the cache on disk, because the API server has never answered this process.
    pub restored: bool,
}

/// The established sessions of a node: the families that each can send, by peer.
pub type Established = BTreeMap<String, Vec<Family>>;

/// The BGP sessions that a speaker has reported.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Sessions {
    /// The established ones.
    pub established: Established,
    /// Whether the node has a ready speaker pod.
    pub is_pod_ready: bool,
    /// Whether one of them will reset in a staged rollout.
    pub awaits_turn: bool,
}

/// A speaker pod in an EndpointSlice.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SpeakerEndpoint {
    /// The node that runs the pod.
    pub node: NodeName,
    /// The pod's address. The pod uses the host network, so this is the Node's address.
    pub address: Option<IpAddr>,
    /// The pod's name.
    pub pod: Option<Box<str>>,
    /// `conditions.ready`, which is false for a terminating pod.
    pub ready: bool,
    /// Whether the pod is terminating and still serving.
    pub leaving: bool,
}

/// A run of watch failures with no gap longer than [`SAME_OUTAGE`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Failures {
    /// The time of the first failure.
    pub first: Instant,
    /// The time of the latest failure.
    pub last: Instant,
}

impl Failures {
    /// The time from the first failure to the latest.
    pub(crate) fn duration(&self) -> Duration {
        self.last - self.first
    }
}
