//! Finds out whether an operator leads. Without one, the statuses of the stack and the Services stay as they were.

use std::time::Duration;

use crds::names::object::OPERATOR_LEASE;
use k8s_openapi::jiff::{SignedDuration, Timestamp};

use crate::cluster::connection::Cluster;

/// A standby replica takes over after 10 s.
const MAX_AGE: SignedDuration = SignedDuration::from_secs(12);
/// Longer than the 2 s after which a leader renews its Lease.
pub(crate) const RENEWAL: Duration = Duration::from_secs(3);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Leadership {
    #[default]
    Leads,
    /// What that means, and where to look.
    Vacant(String),
    /// Why the Lease cannot be read.
    Unknown(String),
}

impl Leadership {
    pub(crate) fn read(cluster: &Cluster, namespace: &str) -> Self {
        Self::try_read(cluster, namespace)
            .unwrap_or_else(|error| Self::Unknown(format!("cannot check that an operator leads: {error}")))
    }

    fn try_read(cluster: &Cluster, namespace: &str) -> anyhow::Result<Self> {
        let renewed_at = || -> anyhow::Result<Option<Timestamp>> {
            let lease =
                cluster.get("coordination.k8s.io/v1", "leases", Some(namespace), OPERATOR_LEASE)?.unwrap_or_default();
            let is_held = lease["spec"]["holderIdentity"].as_str().is_some_and(|holder| !holder.is_empty());
            Ok(lease["spec"]["renewTime"].as_str().filter(|_| is_held).and_then(|time| time.parse().ok()))
        };
        let first = renewed_at()?;
        if first.is_some_and(|at| Timestamp::now().duration_since(at).abs() < MAX_AGE) {
            return Ok(Self::Leads);
        }
        // This machine's clock may differ from the cluster's.
        std::thread::sleep(RENEWAL);
        if renewed_at()? != first {
            return Ok(Self::Leads);
        }
        let since = first.map(|at| format!(" (the Lease was last renewed at {at:.0})")).unwrap_or_default();
        Ok(Self::Vacant(format!(
            "no operator leads{since}, so Ready and all other conditions may be stale, and new Services get no address; \
             check `kubectl get pods -n {namespace}`, the operator's log, and that its pods can reach the API server"
        )))
    }
}
