//! Finds edits of the Helm values that lbstack needs from Cilium, as `docs/start/cilium.md` lists them.

use gitops::yaml::field::follow;
use serde_json::Value;

use super::{ANNOUNCES, Part, is_on};
use crate::plan::outcome::Line;

pub(super) const CHART: &str = "cilium";

/// Whether an edit from the first value to the second may break a requirement.
type Breaks = fn(&Value, &Value) -> bool;

const REQUIRED: [(&str, Breaks, &str); 5] = [
    ("l2announcements.enabled", |old, new| is_on(new) && !is_on(old), ANNOUNCES),
    ("bgpControlPlane.enabled", |old, new| is_on(new) && !is_on(old), ANNOUNCES),
    ("defaultLBServiceIPAM", |old, _| *old == "none", "unless it is none, Cilium may take the addresses away"),
    ("devices", |_, new| !new.is_null(), "it must include each interface on which lbstack announces"),
    ("healthChecking", |_, new| *new == false, "the speakers need it to see whether Cilium forwards"),
];

pub(super) fn broken_requirements(old: &[Part<'_>], new: &[Part<'_>]) -> Vec<Line> {
    let mut lines = Vec::new();
    for before in old.iter().filter(|part| !part.chart.is_empty() && !part.values_for(CHART).is_null()) {
        let id = before.document.id();
        let namesakes = new.iter().filter(|part| !part.chart.is_empty() && part.document.id() == id);
        let Some(after) = namesakes.max_by_key(|part| part.values == before.values) else { continue };
        for (key, breaks, why) in REQUIRED {
            let [former, value] =
                [before, after].map(|part| follow(part.values_for(CHART), key).1.unwrap_or(&Value::Null));
            if former != value && breaks(former, value) {
                lines.push(after.line(&format!("{key}: {why}")));
            }
        }
    }
    lines
}
