//! Reads Kubernetes objects that are kept as JSON.

use serde_json::Value;

/// The items of a list; none for any other value.
pub fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
