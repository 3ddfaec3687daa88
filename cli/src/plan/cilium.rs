//! Finds edits of the Helm values that lbstack needs from Cilium, as `docs/start/cilium.md` lists them.
//!
//! Neither the live Services nor the rendered chart show their effect, so the role of the release does not matter.

use gitops::{Object, diff};
use serde_json::Value;

use super::outcome::{Assessment, Fix, Line};
use super::roles::Role;
use super::view::View;
use crate::repository::desired::Desired;
use crate::repository::kinds::is_any_release;
use crate::repository::services::inferred::chart_of;

const CHART: &str = "cilium";

/// Whether an edit from the first value to the second may break a requirement.
type Breaks = fn(&Value, &Value) -> bool;

const REQUIRED: [(&str, Breaks, &str); 3] = [
    ("defaultLBServiceIPAM", |old, _| *old == "none", "unless it is none, Cilium may take the addresses away"),
    ("devices", |_, new| !new.is_null(), "it must include each interface on which lbstack announces"),
    ("healthChecking", |_, new| *new == false, "the speakers need it to see whether Cilium forwards"),
];

pub(super) fn broken_requirements(old: &Desired, new: &Desired) -> Vec<Line> {
    let mut lines = Vec::new();
    for (former, now) in diff::objects(&old.entries, &new.entries).into_iter().filter_map(|(old, new)| old.zip(new)) {
        let Some(before) = values(old, &old.entries[former]) else { continue };
        let release = &new.entries[now];
        let after = values(new, release).unwrap_or_default();
        for (key, breaks, why) in REQUIRED {
            if before[key] != after[key] && breaks(&before[key], &after[key]) {
                lines.push(Line {
                    place: release.document.place(),
                    object: release.document.qualified_title(),
                    reason: format!("{key}: {why}"),
                    assessment: Assessment::Unverified(Fix::Review),
                });
            }
        }
    }
    lines
}

/// The values that a release gives to Cilium's chart, which may be a subchart.
fn values(version: &Desired, release: &Object) -> Option<Value> {
    if !is_any_release(&release.document) || release.left_out.is_some() {
        return None;
    }
    let view = View::of(version, release, Role::Release);
    let (all, is_cilium) =
        (&view.value["spec"]["values"], chart_of(&release.document, &version.entries).ends_with(CHART));
    all.get(CHART).or(is_cilium.then_some(all)).cloned()
}
