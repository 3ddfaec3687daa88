//! kube-router, which can be the service proxy, an allocator and a BGP speaker.

use operator_core::address::AddressRange;

use super::usage::parse_ranges;
use super::{Finding, Platform, Product, Reason, Usage};
use crate::output::list;

const CONTAINER: &str = "kube-router";
/// The first release whose service proxy checks the addresses of Services.
const CHECKS_RANGES: [u32; 3] = [2, 8, 0];

pub(super) fn ranges(platform: &Platform, usage: &Usage) -> Vec<Finding> {
    let Some(router) = platform.workload(CONTAINER) else { return Vec::new() };
    // kube-router's own manifests name no tag, and so run the latest release.
    let is_strict = router.version().is_none_or(|version| version >= CHECKS_RANGES)
        && router.is_on("run-service-proxy", true)
        && router.is_on("strict-external-ip-validation", true);
    let allowed = parse_ranges(router.values("loadbalancer-ip-range").iter().flat_map(|value| value.split(',')));
    let rejected = AddressRange::difference(&usage.ranges(), &allowed);
    if !is_strict || rejected.is_empty() {
        return Vec::new();
    }
    let message = format!(
        "kube-router 2.8 and later forwards only addresses in its --loadbalancer-ip-range, which lacks {}",
        list(rejected)
    );
    let fix = format!("add that flag with a CIDR of these addresses to the {router}");
    vec![Finding::warning(Reason::NotForwarded, Product::KubeRouter, message, fix)]
}

pub(super) fn allocator(platform: &Platform, usage: &Usage) -> Vec<Finding> {
    let router = platform.workload(CONTAINER).filter(|router| {
        usage.class().is_empty()
            && router.is_on("run-loadbalancer", false)
            && router.is_on("loadbalancer-default-class", true)
    });
    Vec::from_iter(router.map(|router| {
        let message = "kube-router gives addresses to Services without a class";
        let fix = format!("to let lbstack serve them, remove --run-loadbalancer from the {router}");
        Finding::warning(Reason::SecondAllocator, Product::KubeRouter, message, fix)
    }))
}

pub(super) fn announcer(platform: &Platform, usage: &Usage) -> Vec<Finding> {
    let router = platform
        .workload(CONTAINER)
        .filter(|router| router.is_on("run-router", true) && router.is_on("advertise-loadbalancer-ip", false));
    Vec::from_iter(router.filter(|_| !usage.announced_ranges().is_empty()).map(|router| {
        let message = "kube-router announces the addresses of all LoadBalancer Services too";
        let fix =
            format!("remove --advertise-loadbalancer-ip from the {router}, or set advertise: None on lbstack's pools");
        Finding::warning(Reason::SecondAnnouncer, Product::KubeRouter, message, fix)
    }))
}
