//! The state that all controllers share.

use crate::events::Recorder;
use crate::leader::Fence;
use crate::metrics::Metrics;
use operator_core::stack::status::update::ConditionUpdate;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The clients and settings that a controller needs. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Context {
    pub(crate) client: kube::Client,
    /// The namespace in which the operator runs.
    pub(crate) namespace: String,
    /// The operator's pod, or `None` outside a cluster.
    pub(crate) pod_name: Option<String>,
    /// The class to serve while there is no stack. Empty means Services without a class.
    pub(crate) load_balancer_class: String,
    /// How long the objects of a deleted stack are kept at least.
    pub(crate) adoption: Duration,
    /// Guards every write.
    pub(crate) fence: Fence,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) recorder: Recorder,
    /// Cancelled when the controllers must stop.
    pub(crate) shutdown: CancellationToken,
}

/// The stack's condition `FastFailoverUnavailable`, from `dead_pods`. `None` until it has read the configuration.
pub(crate) type FastFailover = watch::Sender<Option<ConditionUpdate>>;
