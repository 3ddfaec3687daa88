//! What the operator stores about a held change, so that neither a fault nor a new leader ends the hold.

use crate::digest::digest_of;
use crate::reach::Stake;
use crds::LoadBalancerStackSpec;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;

/// One unsettled stake keeps a hold, and the guard compares all addresses again once the last is settled. A few are
/// therefore enough, and each further one would cost a write that every speaker reads.
const MAX_STAKES: usize = 32;

/// A change that the guard holds back. This is a stored format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldChange {
    /// The ID of the change from the active configuration.
    pub(super) id: String,
    /// The ID of the change from the configuration before the commit, if a part of that commit is active.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) planned: Option<String>,
    /// See [`commit_digest`].
    pub(super) commit: String,
    #[serde(flatten)]
    pub(super) stakes: Stakes,
}

/// The places that some addresses would lose or gain.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Stakes {
    pub(super) withdrawals: BTreeSet<Stake>,
    pub(super) exposures: BTreeSet<Stake>,
}

/// The stakes to store: the `earlier` ones that are still open, and as many `found` ones as there is room for.
pub(super) fn merge(mut earlier: BTreeSet<Stake>, found: BTreeSet<Stake>) -> BTreeSet<Stake> {
    for stake in found {
        if earlier.len() >= MAX_STAKES {
            break;
        }
        earlier.insert(stake);
    }
    earlier
}

/// Identifies what git has, apart from approvals. A password must not enter a stored digest, so the ID of the change stands
/// for the peers, and `password_versions` for their passwords.
pub(super) fn commit_digest(id: &str, spec: Option<&LoadBalancerStackSpec>, password_versions: &[String]) -> String {
    let spec = spec.map(|spec| LoadBalancerStackSpec { bgp_peers: Vec::new(), approved: None, ..spec.clone() });
    digest_of(&json!([id, spec, password_versions]))
}
