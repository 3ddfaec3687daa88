//! Finds the entries that a stack still has although its manifest has lost them.
//!
//! Server-side apply removes an entry only if no other field manager owns it. A create or a patch, such as a restore,
//! leaves a manager with the operation `Update`, which never gives its entries up. Once an apply has superseded that
//! manager, the entries that it owns alone are in no manifest.

use crate::address::status::warnings::Warning;
use crate::json::{items, name, text};
use crate::text::listed;
use crds::announcement::AnnouncementReason;
use serde_json::{Map, Value};

/// The key by which a field set owns a map or a list itself, apart from the content.
const ITSELF: &str = ".";

/// Whether an item of `managedFields` owns a part of `spec`. The rule reads no other items.
#[must_use]
pub fn manages_spec(manager: &Value) -> bool {
    spec_fields(manager).is_object()
}

/// A warning for each superseded field manager that keeps entries in the stack.
pub(super) fn warnings(stack: &Value) -> Vec<Warning> {
    let managers = || items(&stack["metadata"]["managedFields"]).filter(|manager| manages_spec(manager));
    let successor = |old: &Value| managers().find(|new| supersedes(new, old));
    let current: Vec<_> = managers().filter(|manager| successor(manager).is_none()).map(spec_fields).collect();
    let of_manager = |old: &Value| {
        let new = successor(old)?;
        let entries = owned_alone("spec", spec_fields(old), &current);
        (!entries.is_empty()).then(|| warning(stack, old, new, &entries))
    };
    managers().filter_map(of_manager).collect()
}

fn warning(stack: &Value, old: &Value, new: &Value, entries: &[String]) -> Warning {
    let message = format!(
        "the manifest that {} applies lacks entries that a second field manager, {} (operation Update), keeps in the \
         stack: {}",
        text(&new["manager"]),
        text(&old["manager"]),
        listed(entries)
    );
    let fix = format!(
        "delete these entries with `kubectl edit lbs {} -n {}`, or add them to the manifest",
        name(stack),
        text(&stack["metadata"]["namespace"])
    );
    Warning { fix: Some(fix), ..Warning::new(AnnouncementReason::LeftoverEntries, message) }
}

/// Whether `new` has applied a later version of the manifest that `old` wrote. Tools that share a stack on purpose have
/// different names, and either both apply or define different entries.
fn supersedes(new: &Value, old: &Value) -> bool {
    // Drift correction patches a field back, and then owns it alone until the next apply. The times are in UTC, so they
    // compare as text. An apply has no time if it has only ever repeated what the stack already had.
    let is_later = new["time"].as_str().is_none_or(|time| Some(time) >= old["time"].as_str());
    let has_created = spec_fields(old).get(ITSELF).is_some();
    old["operation"] == "Update"
        && new["operation"] == "Apply"
        && is_later
        && (old["manager"] == new["manager"] || has_created && define_same_entry(spec_fields(old), spec_fields(new)))
}

/// Whether both field sets own one setting of a pool, a peer or another named entry. The name does not count, because a
/// tool must repeat it to add a field to another tool's entry.
fn define_same_entry(one: &Value, other: &Value) -> bool {
    common(one, other).any(|(key, one, other)| {
        if key.starts_with("k:") {
            common(one, other).any(|(field, one, other)| field != "f:name" && share_value(one, other))
        } else {
            define_same_entry(one, other)
        }
    })
}

fn share_value(one: &Value, other: &Value) -> bool {
    children(one).chain(children(other)).next().is_none()
        || common(one, other).any(|(_, one, other)| share_value(one, other))
}

/// The outermost paths in `fields` that none of `others` has.
fn owned_alone(path: &str, fields: &Value, others: &[&Value]) -> Vec<String> {
    if others.is_empty() {
        return vec![path.to_owned()];
    }
    let below = |(key, fields): (&str, &Value)| {
        let others: Vec<_> = others.iter().filter_map(|other| other.get(key)).collect();
        owned_alone(&format!("{path}{}", path_segment(key)), fields, &others)
    };
    children(fields).flat_map(below).collect()
}

/// `.pools` for the field `f:pools`, `[lan]` for the entry `k:{"name":"lan"}`, and `[eth0]` for the value `v:"eth0"`.
fn path_segment(key: &str) -> String {
    let (kind, content) = key.split_once(':').unwrap_or(("f", key));
    if kind == "f" {
        return format!(".{content}");
    }
    let item: Value = serde_json::from_str(content).unwrap_or_default();
    let name = item.as_object().and_then(|keys| keys.values().next()).unwrap_or(&item);
    format!("[{}]", name.as_str().unwrap_or(content))
}

fn spec_fields(manager: &Value) -> &Value {
    &manager["fieldsV1"]["f:spec"]
}

fn children(fields: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let all = fields.as_object().into_iter().flat_map(Map::iter);
    all.map(|(key, child)| (key.as_str(), child)).filter(|(key, _)| *key != ITSELF)
}

fn common<'a>(one: &'a Value, other: &'a Value) -> impl Iterator<Item = (&'a str, &'a Value, &'a Value)> {
    children(one).filter_map(|(key, child)| Some((key, child, other.get(key)?)))
}

#[cfg(test)]
mod tests;
