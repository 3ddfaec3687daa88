//! Checks whether the operator could mark pods, so that the stack can say so before a node dies.

use super::{api, kubelet};
use kube::Client;
use operator_core::dead_pods::{Checks, Probe};
use std::time::Duration;

/// The time between checks while all have passed, and otherwise.
const PERIOD: Duration = Duration::from_secs(30);
const PERIOD_AFTER_FAILURE: Duration = Duration::from_secs(3);

/// Repeats the checks. Kubelets log every probe, so they are probed only until they have answered once.
pub(super) async fn run(client: &Client, mut checks: Checks, controls: Option<Probe>) -> Checks {
    let permissions = [
        (["", "pods", "status"], &mut checks.is_permitted),
        (["discovery.k8s.io", "endpointslices", ""], &mut checks.may_mark_slices),
    ];
    for (resource, check) in permissions {
        match api::may_patch(client, resource).await {
            Ok(is_permitted) => *check = Some(is_permitted),
            Err(error) => tracing::debug!(resource = resource[1], %error, "cannot check a permission; retrying"),
        }
    }
    if let Some(controls) = controls.filter(|_| checks.reaches_kubelets != Some(true)) {
        checks.reaches_kubelets = Some(kubelet::probe(&controls).await.reaches_kubelets());
    }
    checks
}

/// The wait before the next run.
pub(super) fn period(checks: Checks) -> Duration {
    let have_passed = checks.is_permitted == Some(true) && checks.reaches_kubelets == Some(true);
    if have_passed { PERIOD } else { PERIOD_AFTER_FAILURE }
}
