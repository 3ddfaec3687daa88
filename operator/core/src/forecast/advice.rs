//! The changes that lower the costs of a forecast.

use std::collections::{BTreeMap, BTreeSet};

use super::facts::{Cluster, Controller, DEFAULT_TOLERATION, Service};
use super::loss::Cause;

/// A change of a workload, a Service or the stack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Advice {
    /// Run a second pod.
    Replicas,
    /// Run the pods on different nodes.
    Spreading,
    /// Keep serving while terminating.
    PreStop,
    /// Replace a dead node's pod sooner.
    Toleration,
    /// Let traffic enter only at nodes with a pod.
    Local,
    /// Outbid a dead node's routes.
    FastRoutes,
}

impl Advice {
    /// The purpose, and the line to write. `selector` has the labels of the Service's pods.
    #[must_use]
    pub fn message(self, selector: &BTreeMap<String, String>) -> String {
        let text = match self {
            Self::Replicas => "if the application can run twice, set `replicas: 2` in its workload",
            Self::Spreading => {
                "to spread the pods, add to their spec `topologySpreadConstraints: [{maxSkew: 1, topologyKey: \
                 kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, nodeTaintsPolicy: Honor, labelSelector: \
                 {matchLabels: SELECTOR}, matchLabelKeys: [pod-template-hash]}]`"
            }
            Self::PreStop => {
                "to keep serving while a pod ends, add to its container `lifecycle: {preStop: {sleep: {seconds: 5}}}`"
            }
            Self::Toleration => {
                "to replace a dead node's pod sooner, add to its spec `tolerations: [{key: \
                 node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 10}]`"
            }
            Self::Local => {
                "to let each connection depend on one node only, set `externalTrafficPolicy: Local` in the Service"
            }
            Self::FastRoutes => {
                "to make routers leave a dead node without BFD, set `fastFailover: {routes: true}` in the stack"
            }
        };
        text.replace("SELECTOR", &serde_json::json!(selector).to_string())
    }
}

pub(super) fn for_service(cluster: &Cluster, service: &Service, causes: &BTreeSet<Cause>) -> Vec<Advice> {
    let mut advice = Vec::new();
    let pods = || service.pods.iter().map(|pod| &pod.lifecycle);
    let pod_node = service.node_with_all_pods();

    let can_spread = pod_node.is_some_and(|node| cluster.has_spare_node(node))
        && pods().any(|pod| pod.controller != Controller::DaemonSet);
    if can_spread {
        advice.extend(causes.contains(&Cause::OnlyPod).then_some(Advice::Replicas));
        advice.push(Advice::Spreading);
    }
    if pods().any(|pod| !pod.has_pre_stop) {
        advice.push(Advice::PreStop);
    }
    if can_spread && pods().any(|pod| pod.can_leave_dead_node() && pod.toleration == Some(DEFAULT_TOLERATION)) {
        advice.push(Advice::Toleration);
    }

    let takes_detour = pod_node.is_some() && service.nodes().len() > 1;
    // With `Local`, only the pods' nodes announce, and the partners on an address need the same pods.
    let can_be_local = !service.may_share && service.pods.iter().all(|pod| service.candidates.contains(&pod.node));
    let reaches_dead_pods = causes.contains(&Cause::PodStaysListed) || service.strands_flows(cluster);
    if !service.is_local && can_be_local && (takes_detour || reaches_dead_pods) {
        advice.push(Advice::Local);
    }
    if service.routing.len() > 1 && cluster.hold_time.is_some() && !cluster.outbids {
        advice.push(Advice::FastRoutes);
    }
    advice
}
