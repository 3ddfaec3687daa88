use super::*;
use crate::cluster::Node;
use serde_json::{Value, json};

fn view(mut object: Value) -> ServiceView {
    object["metadata"]["namespace"] = "web".into();
    object["metadata"]["name"] = "shop".into();
    serde_json::from_value(object).unwrap()
}

#[test]
fn a_service_becomes_facts_and_everything_else_is_forgotten() {
    let service = view(json!({
        "metadata": {
            "creationTimestamp": "1970-01-01T00:01:40Z",
            "labels": {"app": "web"},
            "annotations": {"metallb.io/address-pool": "a", "kubectl.kubernetes.io/last-applied-configuration": "{}"},
        },
        "spec": {
            "type": "LoadBalancer", "loadBalancerClass": "x", "loadBalancerIP": "192.0.2.1", "externalIPs": ["192.0.2.9"],
            "ipFamilies": ["IPv6", "IPv4"], "ipFamilyPolicy": "PreferDualStack", "clusterIPs": ["fd00::1", "10.96.0.1"],
            "aFieldOfANewerVersion": {"x": 1}, "ports": [{"port": 80}],
        },
    }));
    let facts = service.facts();
    assert_eq!(facts.key, ServiceKey::new("web", "shop"));
    assert_eq!((facts.created, facts.load_balancer, facts.deleting), (100, true, false));
    assert_eq!(facts.class.as_deref(), Some("x"));
    assert_eq!(facts.load_balancer_ip.as_deref(), Some("192.0.2.1"));
    assert_eq!(facts.families, [Family::V6, Family::V4]);
    assert_eq!(facts.policy, FamilyPolicy::PreferDualStack);
    assert_eq!(facts.external_ips, ["192.0.2.9".parse::<IpAddr>().unwrap()]);
    assert_eq!(facts.annotations.keys().collect::<Vec<_>>(), ["metallb.io/address-pool"]);
    assert_eq!(facts.labels["app"], "web");
}

#[test]
fn a_service_without_families_has_those_of_its_cluster_addresses_and_one_of_another_type_no_labels() {
    let service = view(json!({
        "metadata": {"labels": {"app": "web"}, "deletionTimestamp": "2026-01-01T00:00:00Z"},
        "spec": {"type": "ClusterIP", "clusterIPs": ["fd00::1"]},
    }));
    let facts = service.facts();
    assert_eq!(facts.families, [Family::V6]);
    assert!(facts.labels.is_empty() && !facts.load_balancer && facts.deleting);
    let headless = view(json!({"metadata": {}, "spec": {"clusterIPs": ["None"]}}));
    assert!(headless.facts().families.is_empty());
}

#[test]
fn the_writer_of_the_addresses_is_ours_if_we_are_among_them_else_the_last() {
    let entry = |manager: &str, time: &str, field: &str| json!({"manager": manager, "operation": "Update", "time": time, "fieldsV1": {"f:status": {"f:loadBalancer": {field: {}}}}});
    let writer = |managed: Vec<Value>| view(json!({"metadata": {"managedFields": managed}})).facts().status.writer;
    let (old, new) = ("2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z");
    let last = writer(vec![entry("a", new, "f:ingress"), entry("b", old, "f:ingress")]);
    assert_eq!(last.as_deref(), Some("a"));
    let ours = writer(vec![entry("a", new, "f:ingress"), entry("lbstack-operator-status", old, "f:ingress")]);
    assert_eq!(ours.as_deref(), Some("lbstack-operator-status"));
    assert_eq!(writer(vec![entry("a", new, "f:other")]), None);
}

#[test]
fn an_observed_status_is_exact_only_in_the_form_that_we_write() {
    let shown = |ingress: Value| {
        view(json!({"metadata": {}, "status": {"loadBalancer": {"ingress": ingress}}})).observed_status()
    };
    assert!(shown(json!([])).exact);
    assert!(shown(json!([{"ip": "192.0.2.1", "ipMode": "VIP"}])).exact);
    assert!(!shown(json!([{"ip": "192.0.2.1"}])).exact);
    assert!(!shown(json!([{"ip": "192.0.2.1", "ipMode": "Proxy"}])).exact);
    assert!(!shown(json!([{"hostname": "x"}])).exact);
    assert!(!shown(json!([{"ip": "192.0.2.1", "ipMode": "VIP", "ports": [{"port": 1, "protocol": "TCP"}]}])).exact);
    let facts = view(json!({"metadata": {}, "status": {"loadBalancer": {"ingress": [{"hostname": "x"}]}}})).facts();
    assert!(facts.status.hostnames && facts.status.addresses.is_empty());
}

#[test]
fn our_conditions_are_found_among_others() {
    let condition = |type_: &str| json!({"type": type_, "status": "True", "reason": "R", "message": format!("of {type_}"), "lastTransitionTime": "2026-01-01T00:00:00Z"});
    let service = view(json!({"metadata": {}, "status": {"conditions":
        [condition("other.io/X"), condition("lbstack.dev/Allocated"), condition("lbstack.dev/Announced")]}}));
    let shown = service.observed_status();
    assert_eq!(shown.allocated.unwrap().message, "of lbstack.dev/Allocated");
    assert_eq!(shown.announced.unwrap().message, "of lbstack.dev/Announced");
    assert_eq!(service.facts().status.allocated_message.as_deref(), Some("of lbstack.dev/Allocated"));
}

#[test]
fn a_nodes_addresses_are_those_that_are_addresses() {
    let node = Node::read(&json!({"metadata": {"name": "a"}, "status": {"images": [{"names": []}], "addresses": [
        {"type": "InternalIP", "address": "192.0.2.11"}, {"type": "Hostname", "address": "a"}, {"type": "ExternalIP", "address": "2001:db8::a"},
    ]}}));
    assert_eq!(BTreeSet::from_iter(node.addresses()), ["192.0.2.11", "2001:db8::a"].map(|a| a.parse().unwrap()).into());
}

#[test]
fn a_service_with_malformed_managed_fields_is_still_read() {
    let entry = |manager: &str, time: &str, fields: serde_json::Value| json!({"manager": manager, "operation": "Update", "apiVersion": "v1", "time": time, "fieldsType": "FieldsV1", "fieldsV1": fields});
    let addresses = json!({"f:status": {"f:loadBalancer": {"f:ingress": {}}}});
    let managed = json!([
        entry("other", "2026-01-01T00:00:00Z", addresses.clone()),
        entry("never", "9999-12-31T23:59:59Z", addresses),
        entry("ports", "2026-01-02T00:00:00Z", json!({"f:spec": {"f:ports": {".": {}}}})),
        json!({"manager": "bare"}),
    ]);
    let service = json!({"metadata": {"namespace": "web", "name": "a", "managedFields": managed}});
    let view: ServiceView = serde_json::from_value(service).unwrap();
    assert_eq!(view.facts().status.writer.as_deref(), Some("other"));
    let node = json!({"metadata": {"name": "n", "managedFields": [entry("never", "9999-12-31T23:59:59Z", json!({}))]}});
    assert_eq!(Node::read(&node).name, "n");
    assert!(serde_json::from_value::<NamespaceView>(node).is_ok());
}

#[test]
fn conditions_with_missing_fields_or_impossible_times_do_not_hide_a_service() {
    let service = view(json!({"metadata": {}, "status": {
        "loadBalancer": {"ingress": [{"ip": "192.0.2.1", "ports": [{}]}]},
        "conditions": [
            {"type": "other.io/NoTime", "status": "True"},
            {"type": "other.io/Never", "lastTransitionTime": "9999-12-31T23:59:59Z"},
            {},
            {"type": "lbstack.dev/Allocated", "status": "True", "message": "ours", "lastTransitionTime": null},
        ],
    }}));
    let status = service.facts().status;
    assert_eq!((status.addresses.len(), status.allocated_message.as_deref()), (1, Some("ours")));
}
