//! Tests the mapping from arguments to paths, and the kubectl-style results. Every lab test exercises the paths.

use super::*;
use serde_json::json;

#[test]
fn kubectl_arguments_map_to_api_paths() {
    let (pods, nodes) = (resource("/api/v1", "pods", true), resource("/api/v1", "nodes", false));
    for (resource, arguments, wanted) in [
        (&nodes, &["nodes"][..], "/api/v1/nodes?"),
        (&nodes, &["node", "a"], "/api/v1/nodes/a?"),
        (&nodes, &["node/a"], "/api/v1/nodes/a?"),
        (&nodes, &["node", "a", "-n", "served"], "/api/v1/nodes/a?"),
        (&pods, &["pod", "one"], "/api/v1/namespaces/default/pods/one?"),
        (&pods, &["pods", "-n", "served", "-l", "app=web"], "/api/v1/namespaces/served/pods?labelSelector=app=web"),
        (&pods, &["pods", "-A", "--field-selector=type=Warning"], "/api/v1/pods?fieldSelector=type=Warning"),
    ] {
        assert_eq!(Query::parse(arguments).unwrap().path(resource), wanted, "{arguments:?}");
    }
}

#[test]
fn invalid_arguments_are_named_in_the_error() {
    for (arguments, words) in [
        (&["pods", "--watch"][..], "--watch"),
        (&["pods", "-n"], "-n needs a value"),
        (&["pod", "a", "b"], "one name"),
        (&[], "no kind"),
    ] {
        let error = format!("{:#}", Query::parse(arguments).unwrap_err());
        assert!(error.contains(words), "{error}");
    }
}

#[test]
fn first_resource_with_a_name_wins() {
    let catalogue = Catalogue::default();
    for (version, group) in [("v1", "/api"), ("metrics.k8s.io/v1beta1", "/apis")] {
        let list = json!({"groupVersion": version, "resources": [
            {"name": "pods", "singularName": "pod", "namespaced": true, "kind": "Pod", "verbs": [], "shortNames": ["po"]},
            {"name": "pods/status", "singularName": "", "namespaced": true, "kind": "Pod", "verbs": []},
        ]});
        catalogue.learn(&serde_json::from_value(list).unwrap(), group);
    }
    for alias in ["pods", "pod", "po", "v1/pod"] {
        assert_eq!(catalogue.known(alias), Some(resource("/api/v1", "pods", true)), "{alias}");
    }
    assert_eq!(catalogue.known("pod.metrics.k8s.io"), Some(resource("/apis/metrics.k8s.io/v1beta1", "pods", true)));
    assert_eq!(catalogue.known("pods/status"), None);
}

#[test]
fn list_items_get_their_type_and_managed_fields_only_on_request() {
    let metadata = json!({"name": "a", "managedFields": []});
    let list = json!({"kind": "NodeList", "apiVersion": "v1", "metadata": {}, "items": [{"metadata": metadata}]});
    let (mut plain, mut whole) = (list.clone(), list);
    complete(&mut plain, false);
    complete(&mut whole, true);
    assert_eq!(plain["items"][0], json!({"kind": "Node", "apiVersion": "v1", "metadata": {"name": "a"}}));
    assert_eq!(whole["items"][0]["metadata"], metadata);
}

fn resource(root: &str, plural: &str, namespaced: bool) -> Resource {
    Resource { root: root.to_owned(), plural: plural.to_owned(), namespaced }
}
