use super::*;

#[test]
fn selector_supports_every_operator_of_kubectl() {
    let labels = json!({"app": "web", "tier": "edge"});
    for selector in ["", "app=web", "app==web,tier", "app in (db, web),!old", "old notin (true)", "old!=true"] {
        assert!(selects(selector, &labels), "{selector}");
    }
    for selector in ["app=db", "app=web,old", "app notin (db,web)", "!tier", "tier != edge", "old in (true)"] {
        assert!(!selects(selector, &labels), "{selector}");
    }
}

#[test]
fn merge_patch_merges_maps_replaces_lists_and_keeps_the_name() {
    let mut object =
        json!({"metadata": {"name": "a"}, "spec": {"list": [1], "map": {"a": 1}, "gone": 1, "new": {"a": 1}}});
    let spec = json!({"list": [2], "map": {"b": 2}, "gone": null, "new": {"$patch": "replace", "b": 2}});
    assert!(matches!(apply(&json!({"metadata": {"name": "any"}, "spec": spec}), &mut object), Outcome::Applied));
    assert_eq!(
        object,
        json!({"metadata": {"name": "a"}, "spec": {"list": [2], "map": {"a": 1, "b": 2}, "new": {"b": 2}}})
    );
}
