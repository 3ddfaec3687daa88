//! Names the stack's fields as the user's file has them.
//!
//! All code writes a field as `spec.approved`, and whatever shows a message renames it here. The chart's values have it
//! as `stack.approved`, and a document of `valuesFrom` as `approved`.

use super::input::values::SPEC_SCHEMA;
use crate::json::items;
use crds::names::annotation::OPERATOR_REVISION;
use regex::{Captures, Regex};
use serde_json::Value;
use std::sync::LazyLock;

/// The start of a path in a text: the character before it, its first key, and the entry that follows that key.
static PATH: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"(^|[^A-Za-z0-9_./-])spec\.([A-Za-z0-9]+)(\[[^\]]*\])?").ok());

/// Where the user writes the stack's fields. The default is the stack's own manifest.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyNames {
    is_from_chart: bool,
    /// The stack's own spec, if it takes its other fields from `valuesFrom`.
    own_spec: Option<Value>,
}

impl KeyNames {
    /// The names for a stack in the cluster. Only the chart sets the operator's revision, also in a rendered template.
    #[must_use]
    pub fn of(stack: &Value) -> Self {
        Self::new(&stack["spec"], stack["metadata"]["annotations"][OPERATOR_REVISION].is_string())
    }

    /// The names for a stack with this spec.
    #[must_use]
    pub fn new(spec: &Value, is_from_chart: bool) -> Self {
        let has_values = items(&spec["valuesFrom"]).next().is_some();
        Self { is_from_chart, own_spec: has_values.then(|| spec.clone()) }
    }

    /// Renames the path of a field that may also be unknown, such as `spec.polls`.
    #[must_use]
    pub fn field(&self, path: &str) -> String {
        if path == "spec" && self.is_from_chart { "stack".to_owned() } else { self.replace(path, |_| true) }
    }

    /// Renames the stack's fields in a message. Those of other kinds, such as a Service's `spec.ipFamilies`, stay.
    #[must_use]
    pub fn rename(&self, message: &str) -> String {
        self.replace(message, |key| crds::schema::property(&SPEC_SCHEMA, key).is_some())
    }

    fn replace(&self, text: &str, is_of_stack: impl Fn(&str) -> bool) -> String {
        let Some(path) = PATH.as_ref() else { return text.to_owned() };
        let renamed = path.replace_all(text, |found: &Captures<'_>| {
            let (before, key, entry) = (&found[1], &found[2], found.get(3).map_or("", |entry| entry.as_str()));
            let prefix = if is_of_stack(key) { self.prefix(key, entry.trim_matches(['[', ']'])) } else { "spec." };
            format!("{before}{prefix}{key}{entry}")
        });
        renamed.into_owned()
    }

    fn prefix(&self, key: &str, entry: &str) -> &'static str {
        if self.is_in_values_from(key, entry) {
            ""
        } else if self.is_from_chart {
            "stack."
        } else {
            "spec."
        }
    }

    /// Whether a document of `valuesFrom` has a field or would get it. `entry` is a name, an index or empty.
    fn is_in_values_from(&self, key: &str, entry: &str) -> bool {
        let Some(own_spec) = &self.own_spec else { return false };
        // A document of values cannot have this field.
        if key == "suspend" {
            return false;
        }

        let Some(own) = own_spec.get(key) else { return true };
        match entry.parse::<usize>() {
            Ok(index) => own.get(index).is_none(),
            Err(_) => !entry.is_empty() && items(own).all(|item| item["name"] != entry),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const HOLD: &str = "spec.rollout: holds back a change. Correct spec.pools[lan].addresses, or set spec.approved.";

    #[test]
    fn stack_of_the_chart_is_named_as_in_its_values() {
        let keys = KeyNames::of(&json!({"metadata": {"annotations": {OPERATOR_REVISION: "1"}}, "spec": {}}));
        assert_eq!(keys.rename(HOLD), HOLD.replace("spec.", "stack."));
        assert_eq!([keys.field("spec"), keys.field("spec.polls[0]")], ["stack", "stack.polls[0]"]);
    }

    #[test]
    fn fields_of_other_kinds_and_of_a_plain_stack_keep_their_names() {
        let others = "spec.ipFamilies; DaemonSet: spec.template.spec.speakers; values-spec.pools";
        assert_eq!(KeyNames::new(&json!({}), true).rename(others), others);
        assert_eq!(KeyNames::of(&json!({"spec": {"pools": []}})).rename(HOLD), HOLD);
    }

    #[test]
    fn field_from_a_document_of_values_has_no_prefix() {
        let spec = json!({"valuesFrom": [{"name": "values"}], "pools": [{"name": "own"}]});
        let keys = KeyNames::new(&spec, false);
        assert_eq!(keys.rename(HOLD), HOLD.replace("spec.", ""));
        assert_eq!(keys.field("spec.pools[1].name"), "pools[1].name");
        let own = "spec.pools[own].addresses, spec.pools[0], spec.valuesFrom[0], spec.suspend";
        assert_eq!(keys.rename(own), own);
        assert_eq!(KeyNames::new(&spec, true).rename(own), own.replace("spec.", "stack."));
    }
}
