//! MetalLB. Its speakers get the same class as its controller.

use crds::metallb::{GROUP, KINDS};
use operator_core::json::{name, text};
use serde_json::Value;

use super::{Finding, Platform, Product, Reason, Severity, Usage, Workload};
use crate::cluster::connection::Cluster;
use crate::output::{count, list};

/// A finding names this many objects.
const MAX_NAMED: usize = 5;

/// Whether a container of this name and image is MetalLB's speaker.
pub(crate) fn is_metallb_speaker(name: &str, image: &str) -> bool {
    image.contains("metallb") && (name.contains("speaker") || image.contains("speaker"))
}

/// The objects that decide where an address is announced. Most clusters have none, so an account that may not read
/// them gets no note.
pub(super) fn read_objects(cluster: &Cluster) -> Vec<Value> {
    let kinds = KINDS.iter().filter(|kind| !["BFDProfile", "Community"].contains(&kind.name));
    kinds.flat_map(|kind| cluster.list(&kind.api_version(), kind.plural, None).unwrap_or_default()).collect()
}

pub(super) fn speakers(platform: &Platform) -> impl Iterator<Item = Workload<'_>> {
    platform.workloads().filter(|it| is_metallb_speaker(it.name(), it.image()))
}

pub(super) fn allocator(platform: &Platform, usage: &Usage) -> Vec<Finding> {
    let findings = speakers(platform).map(|speaker| {
        if is_served(speaker.namespace(), usage) {
            let message = format!("MetalLB ({speaker}) still announces the addresses that lbstack serves");
            return Finding::warning(
                Reason::SecondAnnouncer,
                Product::MetalLb,
                message,
                "remove MetalLB to finish the move",
            );
        }

        let class = speaker.value("lb-class").unwrap_or_default();
        let services = if class.is_empty() { "without a class".to_owned() } else { format!("of class {class}") };
        let message = format!("MetalLB ({speaker}) serves the Services {services}");
        let fix = "to replace it and keep its addresses, follow docs/start/moving-from-metallb.md or use \
                   `lbstack convert --from-cluster`, and then remove it";
        let severity = if class == usage.class() { Severity::Warning } else { Severity::Note };
        Finding::warning(Reason::SecondAllocator, Product::MetalLb, message, fix).with_severity(severity)
    });
    findings.collect()
}

/// MetalLB's recommended manifest runs BGP in frr-k8s, which keeps its sessions and routes after the speakers have gone.
pub(super) fn bgp_daemon(platform: &Platform, usage: &Usage) -> Vec<Finding> {
    if usage.content.bgp_peers.is_empty() {
        return Vec::new();
    }
    let finding = |daemon| {
        let message = format!("frr-k8s ({daemon}) may hold the one session that a router allows each node");
        let fix = "remove frr-k8s, unless it connects only to other routers";
        Finding::warning(Reason::SecondAnnouncer, Product::MetalLb, message, fix)
    };
    Vec::from_iter(platform.workloads().find(|it| it.image().contains("frr-k8s")).map(finding))
}

/// The objects that neither lbstack nor a MetalLB serves.
pub(super) fn ignored_objects(platform: &Platform, usage: &Usage) -> Vec<Finding> {
    let Some(own) = &usage.namespace else { return Vec::new() };
    let mut ignored = Vec::new();
    let mut is_elsewhere = false;
    for object in &platform.metallb_objects {
        let namespace = text(&object["metadata"]["namespace"]);
        if !is_served(&namespace, usage) && speakers(platform).all(|speaker| speaker.namespace() != namespace) {
            ignored.push(format!("{}.{GROUP} {namespace}/{}", text(&object["kind"]), name(object)));
            is_elsewhere |= namespace != *own;
        }
    }
    if ignored.is_empty() {
        return Vec::new();
    }

    let others = ignored.split_off(ignored.len().min(MAX_NAMED)).len();
    ignored.extend((others > 0).then(|| count(others, "other object")));
    let steps = [
        usage.content.metallb.is_none().then(|| "set `spec.metallbObjects: true` in the stack".to_owned()),
        is_elsewhere.then(|| format!("move them to namespace {own}")),
    ];
    let fix = format!("to serve them, {}", Vec::from_iter(steps.into_iter().flatten()).join(", and "));
    let message = format!("these objects have no effect: {}", list(ignored));
    vec![Finding::warning(Reason::IgnoredObjects, Product::MetalLb, message, fix)]
}

fn is_served(namespace: &str, usage: &Usage) -> bool {
    usage.content.metallb.is_some() && usage.namespace.as_deref() == Some(namespace)
}
