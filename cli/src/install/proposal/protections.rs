//! Chooses the protections of a proposed stack. `--production` adds those of `examples/production.yaml` that can work
//! on the cluster.

use crds::LoadBalancerStackSpec;
use operator_core::cluster::{Node, placement};
use operator_core::dead_pods::Checks;
use operator_core::stack::children::daemonset;

use super::{Proposal, Survey};

/// A permission that the default install lacks.
struct Privilege {
    field: &'static str,
    what: &'static str,
    /// The name of its kustomize component, and of its flag of `lbstack manifests`.
    component: &'static str,
}

const NET_ADMIN: Privilege =
    Privilege { field: "nodeRules", what: "NET_ADMIN for the speakers", component: "node-rules" };
const MARKING: Privilege = Privilege {
    field: "fastFailover.pods",
    what: "the operator's permission to patch pods/status and EndpointSlices",
    component: "fast-failover",
};

/// Adds the protections that are direct fields of `spec`.
pub(super) fn add(survey: &Survey, is_production: bool, proposal: &mut Proposal) {
    proposal
        .line("  # The operator holds back a change that would leave an address without a node, interface or peer.");
    proposal.line("  rollout: Guarded");
    let mut avoids_pods = false;
    if is_production {
        proposal.line("  # The operator also holds back a removal, until a commit approves it in `approved`.");
        proposal.line("  requireApproval: true");
        add_node_rules(survey, proposal);
        avoids_pods = can_avoid_pods(survey, proposal);
        proposal.warnings.extend(too_few_announcers(survey).map(str::to_owned));
    }
    proposal.line("  # Addresses leave a node that does not forward.");
    if avoids_pods {
        proposal.line("  # New connections avoid the pods of a failed node.");
        require(&MARKING, proposal);
        proposal.line("  fastFailover: {paths: true, pods: true}");
    } else {
        proposal.line("  fastFailover: {paths: true}");
    }
}

/// Adds the protections that are fields of `spec.speakers`.
pub(super) fn add_to_speakers(is_production: bool, proposal: &mut Proposal) {
    proposal.line("    # A node that returns or joins takes no address over, so it resets no connection.");
    proposal.line("    preempt: false");
    if is_production {
        proposal.line("    # `kubectl drain` moves the addresses too.");
        proposal.line("    drainOn: {cordon: true}");
    }
}

fn add_node_rules(survey: &Survey, proposal: &mut Proposal) {
    if let Some(finding) = survey.platform.relay_obstacle() {
        return leave_out(NET_ADMIN.field, &finding.to_string(), proposal);
    }
    proposal.line("  # Open TCP connections survive when their address moves.");
    require(&NET_ADMIN, proposal);
    proposal.line("  nodeRules: true");
    if survey.platform.runs_calico() {
        let warning = "if Calico runs in eBPF mode, spec.nodeRules keeps no connection and spec.fastFailover.paths has \
                       no effect; check bpfEnabled in its FelixConfiguration";
        proposal.warnings.push(warning.to_owned());
    }
}

/// A node rule needs only one other node, and marking needs a majority.
fn can_avoid_pods(survey: &Survey, proposal: &mut Proposal) -> bool {
    let has_node_rules = survey.platform.relay_obstacle().is_none();
    let (count, needed) = (speakers(survey.nodes.iter()), if has_node_rules { 2 } else { Checks::MIN_SPEAKERS });
    if count < needed {
        let why = format!(
            "it needs {needed} speakers, and the nodes can run {count}; turn it on after adding \
             nodes, or spec.speakers.tolerations for tainted ones"
        );
        leave_out(MARKING.field, &why, proposal);
    }
    count >= needed
}

/// The switches stay on, because they do no harm and start to work when the cluster grows.
fn too_few_announcers(survey: &Survey) -> Option<&'static str> {
    match speakers(survey.announcing_nodes()) {
        0 => Some("no node can announce addresses; add the nodes' taints to spec.speakers.tolerations"),
        1 => Some("only one node can announce addresses, so they cannot move when it fails or drains; add nodes"),
        2 => Some("only two nodes can announce addresses, so spec.fastFailover.paths can be slow; add a third"),
        _ => None,
    }
}

/// How many of these Nodes get a speaker. A proposed stack does not change the speakers' placement.
fn speakers<'a>(nodes: impl Iterator<Item = &'a serde_json::Value>) -> usize {
    let pod = daemonset::default_pod(&LoadBalancerStackSpec::default());
    let takes_speaker = |mut node: Node| {
        // Kubernetes removes its own taints when the node has started or recovered.
        node.taints.retain(|taint| !taint.key.starts_with("node.kubernetes.io/"));
        placement::takes_speaker(&node, &pod)
    };
    nodes.filter(|node| takes_speaker(Node::read(node))).count()
}

/// Also warns, because nobody reads the comments of a stack that is piped to kubectl.
fn require(Privilege { field, what, component }: &Privilege, proposal: &mut Proposal) {
    let how = format!("add kustomize/components/{component} to the install, or use `lbstack manifests --{component}`");
    proposal.line(&format!("  # That needs {what}:"));
    proposal.line(&format!("  # {how}."));
    proposal.warnings.push(format!("spec.{field} needs {what}; {how}; the chart follows its value stack.{field}"));
}

fn leave_out(field: &str, why: &str, proposal: &mut Proposal) {
    let message = format!("spec.{field} is left out: {why}");
    proposal.line(&format!("  # {message}."));
    proposal.warnings.push(message);
}
