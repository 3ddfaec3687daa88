//! k3s and RKE2. They record each node's command line and configuration file in an annotation of the Node.

use serde_json::Value;

use super::{Finding, Platform, Product, Reason, Usage};

const K3S_ARGUMENTS: &str = "k3s.io/node-args";
const RKE2_ARGUMENTS: &str = "rke2.io/node-args";
/// ServiceLB runs one DaemonSet with this label for each Service.
const SERVICELB_LABEL: &str = "svccontroller.k3s.cattle.io/svcname";

/// The arguments of k3s or RKE2 on a node. The first is `server` or `agent`.
pub(super) fn arguments(node: &Value) -> Vec<String> {
    let list = [K3S_ARGUMENTS, RKE2_ARGUMENTS].iter().find_map(|key| node["metadata"]["annotations"][key].as_str());
    serde_json::from_str(list.unwrap_or_default()).unwrap_or_default()
}

pub(super) fn servicelb(platform: &Platform, usage: &Usage) -> Vec<Finding> {
    let has_pods = platform.of_kind("DaemonSet").any(|it| it["metadata"]["labels"].get(SERVICELB_LABEL).is_some());
    // A cluster without a LoadBalancer Service has no such DaemonSet, but its servers show whether ServiceLB is on.
    if !usage.class().is_empty() || !has_pods && !platform.of_kind("Node").any(runs_servicelb) {
        return Vec::new();
    }
    let fix = if platform.of_kind("Node").any(is_rke2) {
        "to let lbstack serve them, start every RKE2 server without --enable-servicelb"
    } else {
        "to let lbstack serve them, start every k3s server with --disable=servicelb"
    };
    let message = "ServiceLB gives the nodes' addresses to Services without a class";
    vec![Finding::warning(Reason::SecondAllocator, Product::ServiceLb, message, fix)]
}

fn is_rke2(node: &Value) -> bool {
    node["metadata"]["annotations"].get(RKE2_ARGUMENTS).is_some()
}

/// ServiceLB is on by default in k3s, and off in RKE2.
fn runs_servicelb(node: &Value) -> bool {
    let arguments = arguments(node);
    let words: Vec<_> = arguments.iter().flat_map(|argument| argument.split([',', '=', ' '])).collect();
    let is_on = if is_rke2(node) {
        words
            .iter()
            .position(|word| *word == "--enable-servicelb")
            .is_some_and(|at| words.get(at + 1) != Some(&"false"))
    } else {
        !words.contains(&"servicelb")
    };
    words.first() == Some(&"server") && is_on
}
