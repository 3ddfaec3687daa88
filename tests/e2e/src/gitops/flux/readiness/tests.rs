//! Statuses as Flux 2.9 writes them.

use super::*;
use serde_json::json;

const COMMIT: &str = "0123456789abcdef0123456789abcdef01234567";

#[test]
fn kustomization_is_ready_only_at_the_applied_commit_and_current_generation() {
    let cases = [
        ("ready", 2, "True", COMMIT, true),
        ("not healthy yet", 2, "Unknown", COMMIT, false),
        ("failed", 2, "False", COMMIT, false),
        ("of an older spec", 1, "True", COMMIT, false),
        ("of another commit", 2, "True", "fedcba9876543210fedcba9876543210fedcba98", false),
    ];
    for (name, observed, ready, commit, wanted) in cases {
        let object = object(observed, ready, commit);
        assert_eq!(kustomization(Some(&object), COMMIT) == Progress::Done, wanted, "{name}");
    }
}

#[test]
fn empty_commit_never_matches() {
    assert_ne!(kustomization(Some(&object(2, "True", "")), ""), Progress::Done);
}

#[test]
fn request_is_handled_once_its_token_is_echoed_and_the_object_is_ready() {
    assert_eq!(handled(Some(&object(2, "True", COMMIT)), "17"), Progress::Done);
    assert_ne!(handled(Some(&object(2, "True", COMMIT)), "18"), Progress::Done);
    assert_ne!(handled(Some(&object(2, "False", COMMIT)), "17"), Progress::Done);
}

#[test]
fn has_message_searches_the_conditions() {
    assert_eq!(has_message(Some(&object(2, "False", COMMIT)), "timeout"), Progress::Done);
    assert_ne!(has_message(Some(&object(2, "False", COMMIT)), "no matches for kind"), Progress::Done);
    assert_ne!(has_message(None, ""), Progress::Done);
}

#[test]
fn pending_state_is_described() {
    assert_eq!(source(None, COMMIT), Progress::NotYet("it does not exist".into()));
    let Progress::NotYet(summary) = kustomization(Some(&object(2, "False", "other")), COMMIT) else { panic!("done") };
    assert_eq!(summary, "attempted \"main@sha1:other\"; Ready=False (HealthCheckFailed: timeout waiting)");
}

fn object(observed: i64, ready: &str, commit: &str) -> DynamicObject {
    serde_json::from_value(json!({
        "metadata": {"name": "lb", "generation": 2},
        "status": {
            "observedGeneration": observed,
            "lastHandledReconcileAt": "17",
            "lastAppliedRevision": format!("main@sha1:{commit}"),
            "lastAttemptedRevision": format!("main@sha1:{commit}"),
            "artifact": {"revision": format!("main@sha1:{commit}")},
            "conditions": [{"type": "Ready", "status": ready, "reason": "HealthCheckFailed", "message": "timeout waiting"}],
        },
    }))
    .unwrap()
}
