use gitops::yaml::parse;

use super::*;

/// The path and the pinned addresses of each Service in `values`.
fn inferred(values: &str) -> Vec<String> {
    let describe =
        |block: Block| format!("{} {:?}", block.path, manifest::named_addresses(&facts_of(&block.manifest).unwrap()));
    blocks(&parse("", values).unwrap()[0].value).into_iter().map(describe).collect()
}

#[test]
fn service_is_found_in_each_notation_of_charts() {
    for (values, path) in [
        ("a: {b: {service: {type: LoadBalancer, loadBalancerIP: 192.0.2.5}}}", "a.b.service"),
        ("service: {type: LoadBalancer, spec: {loadBalancerIP: 192.0.2.5}}", "service"),
        ("service: {spec: {type: LoadBalancer}, annotations: {metallb.io/loadBalancerIPs: 192.0.2.5}}", "service"),
        ("game: {serviceType: LoadBalancer, loadBalancerIP: 192.0.2.5}", "game"),
        ("game: {serviceAnnotations: {lbipam.cilium.io/ips: 192.0.2.5}}", "game"),
        (
            "serviceAnnotations: {lbipam.cilium.io/ips: 192.0.2.5}\ngame: {type: LoadBalancer, loadBalancerIP: 192.0.2.5}",
            "game",
        ),
        ("dns: {serviceType: LoadBalancer, service: {loadBalancerIP: 192.0.2.5}}", "dns"),
        ("serviceAnnotations: {lbipam.cilium.io/ips: 192.0.2.5}\ngame: {serviceType: LoadBalancer}", "game"),
        ("extra: [{kind: Service, metadata: {name: a}, spec: {loadBalancerIP: 192.0.2.5}}]", "extra[Service a]"),
        ("services: [{name: dns, type: LoadBalancer, loadBalancerIP: 192.0.2.5}]", "services[dns]"),
        ("extra: [{kind: Service, spec: {type: LoadBalancer, loadBalancerIP: 192.0.2.5}}]", "extra[0]"),
        ("extra: [{kind: Gateway, spec: {addresses: [{value: 192.0.2.5}]}}]", "extra[0]"),
    ] {
        assert_eq!(inferred(values), [format!("{path} [192.0.2.5]")], "{values}");
    }
}

#[test]
fn disabled_section_other_type_and_empty_default_are_no_service() {
    for values in [
        "ingress: {enabled: false, service: {type: LoadBalancer}}",
        "service: {type: ClusterIP, loadBalancerIP: 192.0.2.5}",
        "service: {type: ClusterIP, spec: {loadBalancerIP: 192.0.2.5}}",
        "{serviceType: ClusterIP, service: {loadBalancerIP: 192.0.2.5}}",
        "service: {loadBalancerIP: '', annotations: {}}",
    ] {
        assert_eq!(inferred(values), [""; 0], "{values}");
    }
}

#[test]
fn gateway_with_two_addresses_of_one_family_makes_a_valid_request() {
    let object = json!({"spec": {"addresses": [{"value": "192.0.2.5"}, {"value": "192.0.2.6"}]}});
    let facts = facts_of(&gateway(&object, "").unwrap().manifest).unwrap();
    let request = operator_core::address::input::request::Request::of(&facts).unwrap();
    assert_eq!(crate::output::list(request.addresses), "192.0.2.5, 192.0.2.6");
}
