//! kube-vip as a DaemonSet. It announces the addresses of Services, whoever has allocated them.

use super::workload::{Workload, is_true};
use super::{Finding, Platform, Product, Reason, Usage};

/// Whether a container of this name and image is kube-vip itself.
pub(crate) fn is_kube_vip(name: &str, image: &str) -> bool {
    let program = image.rsplit('/').next().unwrap_or_default().split([':', '@']).next().unwrap_or_default();
    name == "kube-vip" || matches!(program, "kube-vip" | "kube-vip-iptables")
}

pub(super) fn announcer(platform: &Platform, usage: &Usage) -> Vec<Finding> {
    let instances = platform.workloads().filter(|it| is_kube_vip(it.name(), it.image()));
    let findings =
        instances.filter(|it| announces(*it, usage.class()) && !usage.announced_ranges().is_empty()).map(|instance| {
            let message = format!("kube-vip ({instance}) announces the Services of lbstack too");
            let fix = "set svc_enable=false there, or replace it with the stack of `lbstack convert --from-cluster`";
            Finding::warning(Reason::SecondAnnouncer, Product::KubeVip, message, fix)
        });
    findings.collect()
}

fn announces(instance: Workload<'_>, class: &str) -> bool {
    let setting = |variable, flag| instance.variable(variable).or_else(|| instance.value(flag));
    let serves_class = match class {
        "" => !setting("lb_class_only", "lbClassOnly").is_some_and(is_true),
        _ => class == setting("lb_class_name", "lbClassName").unwrap_or("kube-vip.io/kube-vip-class"),
    };
    serves_class && setting("svc_enable", "services").is_some_and(is_true)
}
