//! The links behind the node: a Service's endpoints, its pods, and the result of the speakers' probes.

use crds::names::annotation::REACHABILITY_PROBES;
use crds::reachability::ReachableReason;
use operator_core::address::input::view::ServiceView;
use operator_core::json::{condition, items, name};
use serde_json::Value;

use super::chain::{Link, State};
use crate::cluster::installation::Source;
use crate::output::list;

/// How many pods a link names.
const NAMED: usize = 3;
pub(super) const PROBE: &str = "Probe";

/// A part that the account may not read becomes a note.
pub(super) fn links(cluster: &dyn Source, service: &ServiceView) -> Vec<Link> {
    let key = service.key();
    let read = |step, (api_version, plural), selector: &str, link: &dyn Fn(&[Value]) -> Link| {
        let found = cluster.select(api_version, plural, key.namespace(), selector);
        found.map_or_else(|error| Link::new(step, State::Info, format!("not checked: {error}")), |found| link(&found))
    };
    let of_service = format!("{}={}", crds::names::label::SERVICE_NAME, key.name());
    let mut links = vec![read("Endpoints", ("discovery.k8s.io/v1", "endpointslices"), &of_service, &|found| {
        endpoints(service, found)
    })];
    let selector = Vec::from_iter(service.selector().iter().map(|(key, value)| format!("{key}={value}"))).join(",");
    if !selector.is_empty() {
        links.push(read("Pods", ("v1", "pods"), &selector, &|found| pods(service, &selector, found)));
    }
    links.extend(probe(service).into_iter().chain(unknown_ports(service)));
    links
}

fn endpoints(service: &ServiceView, slices: &[Value]) -> Link {
    let all: Vec<_> = slices.iter().flat_map(|slice| items(&slice["endpoints"])).collect();
    let ready = all.iter().filter(|endpoint| endpoint["conditions"]["ready"] != false).count();
    let key = service.key();
    match (all.len(), ready) {
        // A proxy on every node may serve it, as for Cilium's Gateways.
        (0, _) if service.selector().is_empty() => Link::new(
            "Endpoints",
            State::Info,
            format!("{key} has neither a selector nor an EndpointSlice with endpoints"),
        ),
        (0, _) => Link::broken("Endpoints", format!("{key} has no endpoints"), None),
        (total, _) => Link::new(
            "Endpoints",
            if ready == 0 { State::Broken } else { State::Ok },
            format!("{key}: {ready} of {total} ready"),
        ),
    }
}

fn pods(service: &ServiceView, selector: &str, pods: &[Value]) -> Link {
    let key = service.key();
    let namespace = key.namespace();
    let (ready, unready): (Vec<_>, Vec<_>) = pods.iter().partition(|pod| condition(pod, "Ready")["status"] == "True");
    let causes =
        unready.iter().take(NAMED).map(|pod| format!("; {} {}", name(pod), why_unready(pod))).collect::<String>();
    let containers =
        ready.iter().flat_map(|pod| items(&pod["spec"]["containers"]).chain(items(&pod["spec"]["initContainers"])));
    let declared: Vec<_> = containers.flat_map(|container| items(&container["ports"])).collect();
    // A pod need not declare the numbers of its ports, so a number is suspect only if a probe was refused.
    let is_refused = reason(service) == Some(ReachableReason::Refused) && !declared.is_empty();
    let is_declared =
        |target: &Value| declared.iter().any(|port| port["name"] == *target || port["containerPort"] == *target);
    let probed = service.probed_ports();
    let suspects =
        service.target_ports().filter(|(port, target)| target.is_string() || (is_refused && probed.contains(port)));
    let missing = suspects.map(|(_, target)| target).find(|target| !is_declared(target));
    let (message, fix) = match (pods.first(), missing) {
        (None, _) => (
            format!("the selector {selector} matches no pod in namespace {namespace}"),
            format!("compare spec.selector with `kubectl get pods -n {namespace} --show-labels`"),
        ),
        (Some(pod), _) if ready.is_empty() && reason(service) != Some(ReachableReason::Answered) => (
            format!("the Service has no ready pod{causes}"),
            format!("see `kubectl describe pod -n {namespace} {}`", name(pod)),
        ),
        (_, Some(target)) if !ready.is_empty() => {
            let numbers = std::collections::BTreeSet::from_iter(
                declared.iter().filter_map(|port| port["containerPort"].as_u64()),
            );
            let numbers = if numbers.is_empty() { "none".to_owned() } else { list(numbers) };
            (
                format!("no ready pod declares the targetPort {target}; they declare {numbers}"),
                "correct the Service's targetPort".to_owned(),
            )
        }
        _ => {
            return Link::new(
                "Pods",
                State::Ok,
                format!("{selector}: {} of {} ready{causes}", ready.len(), pods.len()),
            );
        }
    };
    Link::broken("Pods", message, Some(&fix))
}

fn why_unready(pod: &Value) -> String {
    let containers =
        || items(&pod["status"]["initContainerStatuses"]).chain(items(&pod["status"]["containerStatuses"]));
    let waiting = containers().find_map(|container| container["state"]["waiting"]["reason"].as_str());
    let fails_probe =
        containers().any(|container| container["ready"] == false && container["state"]["running"].is_object());
    match waiting.or_else(|| condition(pod, "PodScheduled")["reason"].as_str()) {
        _ if pod["metadata"]["deletionTimestamp"].is_string() => "is terminating".to_owned(),
        Some(reason) => format!("waits: {reason}"),
        None if fails_probe && pod["status"]["phase"] == "Running" => "does not pass its readiness probe".to_owned(),
        None => format!("is {} and not ready", pod["status"]["phase"].as_str().unwrap_or("Pending")),
    }
}

fn reason(service: &ServiceView) -> Option<ReachableReason> {
    ReachableReason::parse(&service.observed_status().reachable?.reason)
}

fn probe(service: &ServiceView) -> Option<Link> {
    let shown =
        service.observed_status().reachable.filter(|_| reason(service) != Some(ReachableReason::NotAnnounced))?;
    let message = format!("{}: {}", shown.reason, shown.message);
    Some(match shown.status.as_str() {
        "True" => Link::new(PROBE, State::Ok, shown.message),
        "False" => Link::broken(PROBE, message, reason(service).and_then(ReachableReason::fix)),
        _ => Link::new(PROBE, State::Info, message),
    })
}

fn unknown_ports(service: &ServiceView) -> Option<Link> {
    let unknown = Some(list(service.unknown_probed_ports())).filter(|entries| !entries.is_empty())?;
    let message = format!("annotation {REACHABILITY_PROBES} lists {unknown}, but {} has no such port", service.key());
    let fix = format!("use true, false, or some of {}", list(service.ports().map(|port| port.number)));
    Some(Link { state: State::Warning, ..Link::broken(PROBE, message, Some(&fix)) })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn listed_port_that_the_service_lacks_is_named() {
        let warning = |value: &str| {
            let metadata = json!({"name": "web", "namespace": "shop", "annotations": {REACHABILITY_PROBES: value}});
            let service =
                json!({"metadata": metadata, "spec": {"ports": [{"name": "https", "port": 443, "targetPort": 8443}]}});
            unknown_ports(&serde_json::from_value(service).unwrap()).map(|link| link.message)
        };
        assert_eq!(["true", "false", "https", "443"].map(warning), [None, None, None, None]);
        assert!(warning("https,8443").unwrap().ends_with("lists 8443, but shop/web has no such port"));
    }
}
