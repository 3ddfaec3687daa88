//! A container of a DaemonSet, whose image, flags and environment show how a product is set up.

use std::fmt;

use operator_core::json::{items, name};
use serde_json::Value;

#[derive(Clone, Copy)]
pub(super) struct Workload<'a> {
    pub(super) daemon_set: &'a Value,
    pub(super) container: &'a Value,
}

impl<'a> Workload<'a> {
    pub(super) fn name(self) -> &'a str {
        self.container["name"].as_str().unwrap_or_default()
    }

    pub(super) fn namespace(self) -> &'a str {
        self.daemon_set["metadata"]["namespace"].as_str().unwrap_or_default()
    }

    pub(super) fn image(self) -> &'a str {
        self.container["image"].as_str().unwrap_or_default()
    }

    /// Major, minor and patch number in the image's tag; `None` for a tag such as `latest`, or only a digest.
    pub(super) fn version(self) -> Option<[u32; 3]> {
        let (_, tag) = self.image().split('@').next()?.rsplit('/').next()?.split_once(':')?;
        let mut numbers = tag.trim_start_matches('v').split(['.', '-', '_']).map(str::parse);
        Some([numbers.next()?.ok()?, numbers.next()?.ok()?, numbers.next()?.ok()?])
    }

    /// The value of each `--flag=value` and `--flag value`. A flag without a value has the value `true`.
    pub(super) fn values(self, flag: &str) -> Vec<&'a str> {
        let words = items(&self.container["command"]).chain(items(&self.container["args"]));
        let mut words = words.filter_map(Value::as_str).peekable();
        let mut values = Vec::new();
        while let Some(word) = words.next() {
            match word.strip_prefix("--").and_then(|word| word.strip_prefix(flag)) {
                Some("") => values.push(words.next_if(|next| !next.starts_with('-')).unwrap_or("true")),
                Some(rest) => values.extend(rest.strip_prefix('=')),
                None => {}
            }
        }
        values
    }

    /// The value of a flag. Of several, the last counts.
    pub(super) fn value(self, flag: &str) -> Option<&'a str> {
        self.values(flag).pop()
    }

    pub(super) fn is_on(self, flag: &str, default: bool) -> bool {
        self.value(flag).map_or(default, is_true)
    }

    pub(super) fn variable(self, wanted: &str) -> Option<&'a str> {
        items(&self.container["env"]).find(|variable| variable["name"] == wanted)?["value"].as_str()
    }
}

impl fmt::Display for Workload<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DaemonSet {}/{}", self.namespace(), name(self.daemon_set))
    }
}

/// Reads a boolean as Go's `strconv.ParseBool` does.
pub(super) fn is_true(value: &str) -> bool {
    matches!(value, "1" | "t" | "T" | "true" | "True" | "TRUE")
}
