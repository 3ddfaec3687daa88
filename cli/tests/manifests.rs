//! The committed manifests say what the vocabulary says: names, fields, versions.
//!
//! That kustomize builds them is `make manifests`; that a real API server takes them and that the accounts suffice is the lab.

#![expect(clippy::unwrap_used, reason = "what cannot be read fails the test")]

#[path = "support/files.rs"]
mod support;

use std::path::{Path, PathBuf};

use crds::names::{GROUP, object};
use serde_json::Value;

#[test]
fn every_object_of_ours_that_users_copy_has_only_fields_that_exist() {
    let mut seen = 0;
    for (file, object) in documents(&["examples", "flux"]) {
        if !text(&object, "/apiVersion").starts_with(GROUP) {
            continue;
        }
        seen += 1;
        let known = understood(&object).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        if let Some(path) = missing_from(&known, &object) {
            panic!("{}: {} has no field {path}", file.display(), text(&object, "/kind"));
        }
    }
    assert!(seen > 5, "only {seen} objects of ours were found");
}

#[test]
fn a_misspelt_field_is_found_by_its_path() {
    let given = serde_json::json!({
        "apiVersion": "lbstack.dev/v1alpha1", "kind": "LoadBalancerStack", "metadata": {"name": "lbstack"},
        "spec": {"pools": [{"name": "a", "adresses": ["192.0.2.0/24"]}]},
    });
    let known = understood(&given).unwrap();
    assert_eq!(missing_from(&known, &given).as_deref(), Some("/spec/pools/0/adresses"));
}

#[test]
fn a_stack_to_copy_is_in_the_namespace_of_the_operator_and_there_is_one_in_each_file() {
    let is_access = |object: &Value| ["ClusterRole", "FlowSchema"].contains(&text(object, "/kind"));
    for (file, _) in documents(&["examples"]).into_iter().filter(|(_, object)| !is_access(object)) {
        let stacks: Vec<_> = read(&file).into_iter().filter(|o| text(o, "/kind") == "LoadBalancerStack").collect();
        assert_eq!(stacks.len(), 1, "{}", file.display());
        assert_eq!(text(&stacks[0], "/metadata/namespace"), "lbstack-system", "{}", file.display());
    }
}

#[test]
fn accounts_lease_and_limited_names_are_those_of_the_vocabulary() {
    let operator = named(object::OPERATOR);
    let kinds: Vec<_> = operator.iter().map(|o| text(o, "/kind")).collect();
    for kind in ["ServiceAccount", "ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding", "Deployment"] {
        assert!(kinds.contains(&kind), "no {kind} {}", object::OPERATOR);
    }
    let kinds: Vec<_> = named(object::SPEAKER).iter().map(|o| text(o, "/kind").to_owned()).collect();
    assert_eq!(kinds, ["ServiceAccount", "ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"]);
    let role = operator.iter().find(|o| text(o, "/kind") == "Role").unwrap();
    for (resource, name) in [
        ("configmaps", object::CONFIGURATION),
        ("secrets", object::MEMBERSHIP_SECRET),
        ("secrets", object::BGP_PASSWORDS),
        ("services", object::SPEAKERS_SERVICE),
        ("daemonsets", object::SPEAKER),
        ("leases", object::OPERATOR_LEASE),
    ] {
        assert!(limited_to(role, resource).contains(&name), "no rule for {resource} named {name}");
    }
}

#[test]
fn speakers_may_read_the_collected_passwords_and_no_other_secret() {
    let roles = named(object::SPEAKER);
    let rules = roles.iter().filter_map(|role| role["rules"].as_array()).flatten();
    let about_secrets: Vec<_> = rules.filter(|rule| rule["resources"].to_string().contains("secrets")).collect();
    let expected = serde_json::json!({
        "apiGroups": [""], "resources": ["secrets"], "resourceNames": [object::BGP_PASSWORDS],
        "verbs": ["get", "list", "watch"],
    });
    assert_eq!(about_secrets, [&expected]);
}

#[test]
fn every_account_is_bound_where_it_lives_and_everything_namespaced_says_where() {
    let everything: Vec<_> = documents(&["kustomize/operator"]).into_iter().map(|(_, object)| object).collect();
    for object in everything.iter().filter(|o| text(o, "/kind") != "Kustomization") {
        let (kind, namespace) = (text(object, "/kind"), object.pointer("/metadata/namespace"));
        let cluster_wide =
            kind.starts_with("Cluster") || kind.starts_with("ValidatingAdmission") || kind == "Namespace";
        assert_eq!(namespace.is_none(), cluster_wide, "{kind} {}", text(object, "/metadata/name"));
        if let Some(subject) = object.pointer("/subjects/0") {
            assert_eq!(text(subject, "/namespace"), "lbstack-system", "{kind}");
        }
    }
}

#[test]
fn the_operator_runs_without_privilege_from_the_image_of_this_version() {
    let deployment = named(object::OPERATOR).into_iter().find(|o| text(o, "/kind") == "Deployment").unwrap();
    let pod = deployment.pointer("/spec/template/spec").unwrap();
    assert_eq!(pod.pointer("/securityContext/runAsNonRoot"), Some(&Value::Bool(true)));
    assert_eq!(text(pod, "/securityContext/seccompProfile/type"), "RuntimeDefault");
    assert!(pod.pointer("/hostNetwork").is_none());
    let container = pod.pointer("/containers/0").unwrap();
    assert_eq!(text(container, "/image"), format!("lbstack:{}", env!("CARGO_PKG_VERSION")));
    assert_eq!(container.pointer("/securityContext/allowPrivilegeEscalation"), Some(&Value::Bool(false)));
    assert_eq!(container.pointer("/securityContext/readOnlyRootFilesystem"), Some(&Value::Bool(true)));
    assert_eq!(container.pointer("/securityContext/capabilities/drop"), Some(&serde_json::json!(["ALL"])));
    assert!(container.pointer("/securityContext/capabilities/add").is_none());
}

#[test]
fn the_policies_name_the_accounts_that_they_limit_and_are_bound() {
    for (account, count) in [(object::SPEAKER, 1), (object::OPERATOR, 6)] {
        let objects =
            documents(&[&format!("kustomize/operator/{}-policy.yaml", account.trim_start_matches("lbstack-"))]);
        let of_kind = |kind: &'static str| objects.iter().map(|(_, o)| o).filter(move |o| text(o, "/kind") == kind);
        let bound: Vec<_> =
            of_kind("ValidatingAdmissionPolicyBinding").map(|binding| text(binding, "/spec/policyName")).collect();
        let policies: Vec<_> = of_kind("ValidatingAdmissionPolicy").collect();
        assert_eq!(policies.len(), count);
        for policy in policies {
            let condition = text(policy, "/spec/matchConditions/0/expression");
            assert!(condition.contains(&format!("':{account}'")), "{condition}");
            assert_eq!(text(policy, "/spec/failurePolicy"), "Fail");
            assert!(bound.contains(&text(policy, "/metadata/name")), "{bound:?}");
        }
    }
}

/// The objects of `kustomize/operator` with this name, in their order.
fn named(name: &str) -> Vec<Value> {
    let objects = documents(&["kustomize/operator"]).into_iter().map(|(_, object)| object);
    objects.filter(|o| text(o, "/metadata/name") == name && !text(o, "/kind").contains("PodDisruption")).collect()
}

/// The names to which rules of `role` about `resource` are limited.
fn limited_to<'a>(role: &'a Value, resource: &str) -> Vec<&'a str> {
    let rules = role.pointer("/rules").and_then(Value::as_array).unwrap();
    rules
        .iter()
        .filter(|rule| rule["resources"].as_array().unwrap().iter().any(|r| r == resource))
        .flat_map(|rule| rule["resourceNames"].as_array().into_iter().flatten())
        .filter_map(Value::as_str)
        .collect()
}

/// What our type of this kind keeps of `object`.
fn understood(object: &Value) -> Result<Value, serde_json::Error> {
    fn kept<T: serde::de::DeserializeOwned + serde::Serialize>(object: &Value) -> Result<Value, serde_json::Error> {
        serde_json::from_value::<T>(object.clone()).and_then(serde_json::to_value)
    }
    match text(object, "/kind") {
        "LoadBalancerStack" => kept::<crds::LoadBalancerStack>(object),
        "IPAddressPool" => kept::<crds::IPAddressPool>(object),
        "L2Advertisement" => kept::<crds::L2Advertisement>(object),
        "BGPAdvertisement" => kept::<crds::BGPAdvertisement>(object),
        "BGPPeer" => kept::<crds::BGPPeer>(object),
        "BFDProfile" => kept::<crds::BFDProfile>(object),
        "Community" => kept::<crds::Community>(object),
        other => panic!("users do not write {other}"),
    }
}

/// The path of the first field of `given` that `known` has not kept.
fn missing_from(known: &Value, given: &Value) -> Option<String> {
    match (known, given) {
        (Value::Object(known), Value::Object(given)) => given.iter().find_map(|(key, value)| match known.get(key) {
            Some(kept) => missing_from(kept, value).map(|path| format!("/{key}{path}")),
            // An empty list or map may be left out: it means the same.
            None if value.as_array().is_some_and(Vec::is_empty) || value.as_object().is_some_and(|o| o.is_empty()) => {
                None
            }
            None => Some(format!("/{key}")),
        }),
        (Value::Array(known), Value::Array(given)) => given.iter().enumerate().find_map(|(index, value)| {
            let kept = known.get(index).unwrap_or(&Value::Null);
            missing_from(kept, value).map(|path| format!("/{index}{path}"))
        }),
        (known, given) => (known != given).then(String::new),
    }
}

/// Every document of the YAML files at or below `roots`, which are relative to the repository.
fn documents(roots: &[&str]) -> Vec<(PathBuf, Value)> {
    let mut files = Vec::from_iter(roots.iter().flat_map(|root| support::files(&support::repository().join(root))));
    files.retain(|file| file.extension().is_some_and(|extension| extension == "yaml"));
    files.sort();
    assert!(!files.is_empty(), "no YAML in {roots:?}");
    files.into_iter().flat_map(|file| read(&file).into_iter().map(move |object| (file.clone(), object))).collect()
}

fn read(file: &Path) -> Vec<Value> {
    let content = support::read(file);
    let parse = |part| serde_yaml::from_str(part).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    content.split("\n---\n").map(parse).collect()
}

fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}
