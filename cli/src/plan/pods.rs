//! Finds the changes that take the pods of a load balancer away.

use gitops::Object;
use gitops::yaml::field::follow;
use serde_json::{Value, json};

use super::outcome::{Assessment, Fix, Line};
use crate::repository::desired::Desired;
use crate::repository::services::Service;

/// The load balancers that select no known pods in the new version, and have lost their pods or have another selector.
pub(super) fn stopped(old: &Desired, new: &Desired) -> Vec<Line> {
    let mut lines = Vec::new();
    for [before, after] in old.load_balancers.kept_in(&new.load_balancers) {
        if !after.workloads.is_empty() {
            continue;
        }

        for Object { document, .. } in &before.workloads {
            lines.push(Line {
                place: document.place_of("spec.replicas"),
                object: document.qualified_title(),
                reason: format!("{} loses these pods, and may have no others", before.service.title()),
                assessment: Assessment::Unverified(Fix::Review),
            });
        }
        if before.workloads.is_empty() && may_select_fewer(&before.service, &after.service) {
            lines.push(Line {
                place: after.service.manifest.place_of("spec.selector"),
                object: after.service.title(),
                reason: "spec.selector: no known pod matches the new selector".to_owned(),
                assessment: Assessment::Unverified(Fix::Review),
            });
        }
    }
    lines
}

/// Dropping a label widens a selector, but a Service without a selector gets no endpoints.
fn may_select_fewer(old: &Service, new: &Service) -> bool {
    new.selector().any(|(label, value)| old.selected(label) != value)
        || (new.selector().next().is_none() && old.selector().next().is_some())
}

/// The load balancers of a version that may select a release's pods.
pub(super) fn selecting<'a>(version: &'a Desired, release: &Object) -> impl Iterator<Item = &'a Service> + use<'a> {
    version.load_balancers.selecting(release, &version.entries)
}

pub(super) fn is_selected(version: &Desired, release: &Object) -> bool {
    selecting(version, release).next().is_some()
}

/// Whether an edit of a release sets a label that a Service selects, or removes a value or a section that has the
/// label's value as its name. `edited` is the release after the edit.
pub(super) fn edits_label(service: &Service, field: &str, values: &[Value; 2], edited: &Value) -> bool {
    let text = json!([field, values]).to_string();
    let labels = text.split_once("Label").or_else(|| text.split_once("label")).map_or("", |(_, rest)| rest);
    let sections = field.match_indices('.').map(|(end, _)| &field[..end]).chain([field]);
    let removed: Vec<_> = sections.filter(|it| follow(edited, it).1.is_none()).collect();
    let is_removed =
        |name: &Value| removed.iter().any(|it| it.trim_end_matches(']').rsplit(['.', '[']).next() == name.as_str());
    service.selector().any(|(key, value)| labels.contains(key.as_str()) || values[0] == *value || is_removed(value))
}
