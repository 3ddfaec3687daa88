use serde_json::json;

use super::*;

fn changed(old: Value, new: Value) -> Vec<String> {
    fields(&old, &new).into_iter().map(|edit| edit.field).collect()
}

#[test]
fn added_map_is_listed_by_its_innermost_fields() {
    assert_eq!(changed(json!({"a": 1}), json!({"a": 1, "b": {"c": 1, "d": [2]}})), ["b.c", "b.d[0]"]);
}

#[test]
fn named_items_are_compared_by_name_unless_a_name_repeats() {
    let (a, b) = (json!({"name": "a", "port": 1}), json!({"name": "b", "port": 2}));
    assert_eq!(changed(json!({"l": [a, b]}), json!({"l": [b]})), ["l[a].name", "l[a].port"]);
    assert_eq!(changed(json!({"l": [a, a]}), json!({"l": [a, {"name": "a", "port": 3}]})), ["l[1].port"]);
}

#[test]
fn null_and_empty_differ_from_absent() {
    // In Helm values, null removes a default.
    assert_eq!(changed(json!({}), json!({"a": null, "b": {}})), ["a", "b"]);
    assert_eq!(changed(json!({"a": {"b": 1}}), json!({"a": null})), ["a"]);
}
