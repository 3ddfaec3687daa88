//! Removes the fields that the CRD of an earlier release lacks. Server-side apply refuses a status with any of them, and
//! the operator does not update a CRD that Flux or Helm manages.

use serde_json::Value;

/// Follows each path in the API server's refusal, such as `.status.bgp.sessions[0].families`.
const SUFFIX: &str = ": field not declared in schema";

/// Returns whether the refusal names a field that the object had.
pub(super) fn remove(object: &mut Value, refusal: &str) -> bool {
    let paths = refusal.lines().filter_map(|line| line.strip_suffix(SUFFIX)?.split_once(" .status."));
    let removed = paths.filter(|(_, path)| {
        let without_indices: String = path.split(['[', ']']).step_by(2).collect();
        remove_path(&mut object["status"], &without_indices)
    });
    removed.count() > 0
}

fn remove_path(value: &mut Value, path: &str) -> bool {
    match (value, path.split_once('.')) {
        (Value::Array(items), _) => items.iter_mut().fold(false, |removed, item| remove_path(item, path) | removed),
        (Value::Object(fields), None) => fields.remove(path).is_some(),
        (Value::Object(fields), Some((key, rest))) => fields.get_mut(key).is_some_and(|inner| remove_path(inner, rest)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn named_fields_are_removed_at_any_depth_and_from_all_items() {
        let mut object =
            json!({"status": {"probes": [], "bgp": {"sessions": [{"peer": "a.b", "new": 1}, {"new": 2}]}}});
        let refusal =
            "failed to create typed patch object (lbstack-system/a; lbstack.dev/v1alpha1, Kind=Speaker): errors:
  .status.bgp.sessions[peer=\"a.b\"].new: field not declared in schema
  .status.probes: field not declared in schema";
        assert!(remove(&mut object, refusal));
        assert_eq!(object, json!({"status": {"bgp": {"sessions": [{"peer": "a.b"}, {}]}}}));
        assert!(!remove(&mut object, refusal), "a second refusal must not cause a loop");
    }
}
