use super::*;
use serde_json::json;

fn kustomization(ready: &str, attempted: &str, applied: &str) -> Value {
    json!({"status": {
        "conditions": [{"type": "Ready", "status": ready}],
        "lastAttemptedRevision": attempted, "lastAppliedRevision": applied,
    }})
}

fn by() -> FluxOwner {
    FluxOwner { kind: "Kustomization", namespace: "flux-system".to_owned(), name: "infra".to_owned() }
}

fn shown(revision: &str) -> Source {
    Source {
        kind: "Kustomization".to_owned(),
        namespace: "flux-system".to_owned(),
        name: "infra".to_owned(),
        revision: Some(revision.to_owned()),
    }
}

fn revision(found: &Source) -> Option<&str> {
    found.revision.as_deref()
}

#[test]
fn a_stack_that_is_being_applied_came_with_the_attempted_commit() {
    let applying = kustomization("Unknown", "main@sha1:new", "main@sha1:old");
    assert_eq!(revision(&source(&by(), Some(&applying), Some(&shown("main@sha1:old")), true)), Some("main@sha1:new"));
    assert_eq!(revision(&source(&by(), Some(&applying), None, false)), Some("main@sha1:new"), "nothing is known yet");
}

#[test]
fn a_commit_that_did_not_change_the_stack_counts_once_it_is_applied() {
    let applying = kustomization("False", "main@sha1:new", "main@sha1:old");
    assert_eq!(revision(&source(&by(), Some(&applying), Some(&shown("main@sha1:old")), false)), Some("main@sha1:old"));
    let applied = kustomization("True", "main@sha1:new", "main@sha1:new");
    assert_eq!(revision(&source(&by(), Some(&applied), Some(&shown("main@sha1:old")), false)), Some("main@sha1:new"));
}

#[test]
fn an_unreadable_flux_owner_keeps_the_known_revision() {
    assert_eq!(source(&by(), None, Some(&shown("main@sha1:old")), false), shown("main@sha1:old"));
    let moved = FluxOwner { name: "other".to_owned(), ..by() };
    assert_eq!(
        revision(&source(&moved, None, Some(&shown("main@sha1:old")), false)),
        None,
        "another's commit says nothing"
    );
}

#[test]
fn the_flux_owner_is_read_from_the_labels_and_a_helm_release_takes_precedence() {
    let labelled = |labels: Value| json!({"metadata": {"labels": labels}});
    let flux =
        labelled(json!({label::FLUX_KUSTOMIZATION_NAME: "infra", label::FLUX_KUSTOMIZATION_NAMESPACE: "flux-system"}));
    assert_eq!(flux_owner(&flux), Some(by()));
    let both = labelled(json!({
        label::FLUX_KUSTOMIZATION_NAME: "infra", label::FLUX_KUSTOMIZATION_NAMESPACE: "flux-system",
        label::FLUX_HELM_RELEASE_NAME: "lb", label::FLUX_HELM_RELEASE_NAMESPACE: "lb-system",
    }));
    assert_eq!(flux_owner(&both).map(|d| d.kind), Some("HelmRelease"));
    assert_eq!(flux_owner(&json!({"metadata": {}})), None);
}
