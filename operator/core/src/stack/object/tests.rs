use super::*;
use std::collections::BTreeSet;

fn ownership() -> Ownership {
    Ownership {
        namespace: "lb".to_owned(),
        stack: Some("main".to_owned()),
        owner: Owner { name: "stacks.example".to_owned(), uid: "crd-uid".to_owned() },
    }
}

fn pool(addresses: &[&str]) -> Child {
    let spec = json!({"addresses": addresses});
    ownership().child(Kind::IPAddressPool, "a", json!({"spec": spec}))
}

#[test]
fn a_child_carries_label_owner_and_digest() {
    let child = pool(&["192.0.2.0/28"]);
    let metadata = &child.object["metadata"];
    assert_eq!(metadata["labels"][label::MANAGED_BY], label::MANAGED_BY_OPERATOR);
    assert_eq!(metadata["labels"][label::STACK], "main");
    assert_eq!(metadata["namespace"], "lb");
    let owner = &metadata["ownerReferences"][0];
    assert_eq!((&owner["uid"], &owner["kind"]), (&json!("crd-uid"), &json!("CustomResourceDefinition")));
    // Blocking would hold the CRD back until everything is gone.
    assert!(owner["blockOwnerDeletion"].is_null() && owner["controller"].is_null());
    assert_eq!(child.digest().len(), 16);
}

#[test]
fn the_digest_follows_the_content_and_nothing_else() {
    assert_eq!(pool(&["192.0.2.0/28"]).digest(), pool(&["192.0.2.0/28"]).digest());
    assert_ne!(pool(&["192.0.2.0/28"]).digest(), pool(&["192.0.2.0/29"]).digest());
    let again = pool(&["192.0.2.0/28"]).with_digest();
    assert_eq!(again, pool(&["192.0.2.0/28"]), "a second digest changes nothing");
}

#[test]
fn an_object_without_namespace_names_neither_namespace_nor_stack() {
    let child = ownership().child(Kind::CustomResourceDefinition, "x", json!({}));
    assert_eq!(child.id.namespace, "");
    assert!(child.object["metadata"]["namespace"].is_null());
    assert!(child.object["metadata"]["labels"][label::STACK].is_null());
}

#[test]
fn ours_is_what_carries_our_label_and_no_owner_label_of_others() {
    let mut object = pool(&["192.0.2.0/28"]).object;
    assert!(is_ours(&object));
    object["metadata"]["labels"][label::FLUX_KUSTOMIZATION_NAME] = json!("infra");
    object["metadata"]["labels"][label::FLUX_KUSTOMIZATION_NAMESPACE] = json!("flux-system");
    assert!(!is_ours(&object));
    assert_eq!(flux_owner(&object).as_deref(), Some("Kustomization flux-system/infra"));
    assert!(!is_ours(&json!({"metadata": {"labels": {"app": "x"}}})));
    assert!(!is_ours(&json!({"metadata": {}})));
}

#[test]
fn an_object_of_helm_is_nobody_elses() {
    let object = json!({"metadata": {
        "labels": {label::MANAGED_BY: label::MANAGED_BY_OPERATOR, label::APP_MANAGED_BY: "Helm"},
        "annotations": {annotation::HELM_RELEASE: "lbstack"},
    }});
    assert!(!is_ours(&object));
    assert_eq!(flux_owner(&object).as_deref(), Some("Helm release lbstack"));
}

#[test]
fn kinds_are_told_apart_by_group_and_name_and_ordered_as_applied() {
    let names: BTreeSet<_> = Kind::ALL.iter().map(|kind| (kind.group(), kind.as_str())).collect();
    assert_eq!(names.len(), Kind::ALL.len());
    assert!(Kind::ALL.is_sorted());
    assert!(Kind::IPAddressPool < Kind::L2Advertisement, "what is named comes before what names it");
    assert_eq!(Kind::DaemonSet.api_version(), "apps/v1");
    assert_eq!(Kind::Secret.api_version(), "v1");
}
