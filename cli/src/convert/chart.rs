//! Reports the values of an old chart that the stack does not take over.

use super::source::Object;

/// Values of the old charts, and the value of lbstack's chart that does the same.
const EQUIVALENTS: [(&str, &str); 14] = [
    (
        "prometheus.serviceMonitor prometheus.podMonitor prometheus.scrapeAnnotations controller.metrics speaker.metrics podMonitor serviceMonitor",
        "monitoring.podMonitors",
    ),
    ("prometheus.prometheusRule prometheusRule", "monitoring.alerts"),
    ("controller.resources allocator.resources", "operator.resources"),
    ("controller.nodeSelector allocator.nodeSelector", "operator.nodeSelector"),
    ("controller.tolerations allocator.tolerations", "operator.tolerations"),
    ("controller.affinity allocator.affinity", "operator.affinity"),
    ("controller.priorityClassName", "operator.priorityClassName"),
    ("controller.labels controller.podLabels", "operator.podLabels"),
    ("controller.podAnnotations", "operator.podAnnotations"),
    ("controller.securityContext controller.podSecurityContext", "operator.podSecurityContext"),
    ("imagePullSecrets global.imagePullSecrets", "imagePullSecrets"),
    ("global.imageRegistry", "global.imageRegistry"),
    ("commonLabels", "commonLabels"),
    ("namespaceOverride", "namespaceOverride"),
];
/// The values that hold pools, peers and modes. An unread field there can change what is announced.
const CONFIGURATION: [&str; 6] = ["configInline", "config", "env", "cm", "serviceGroup", "lbnodeagent"];

pub(super) fn report_unread(values: &Object) {
    let root = values.root();
    for (theirs, ours) in EQUIVALENTS {
        let fields = theirs.split(' ').map(|path| root.at(path)).filter(|field| !field.unread().is_empty());
        fields.for_each(|field| field.warn(&format!("set {ours} in the values of lbstack's chart")));
    }
    let sections = root.entries().into_iter().filter(|(key, _)| !CONFIGURATION.contains(key));
    let rest: Vec<_> = sections.flat_map(|(_, field)| field.unread()).collect();
    values.warn_of_all(&rest, "these values of the old chart are not carried over");
    values.report_unread();
}
