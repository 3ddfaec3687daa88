//! Finds the workloads and releases whose pods carry the traffic of a load balancer.

use std::collections::HashMap;

use gitops::Object;
use gitops::yaml::Document;
use gitops::yaml::field::follow;
use serde_json::{Value, json};

use super::outcome::{Assessment, Fix, Line};
use crate::repository::desired::Desired;
use crate::repository::desired::inferred::{chart_of, installed_as, owner_of};
use crate::repository::kinds::{is_any_release, is_load_balancer};

/// Whether an object has a template of pods that keep running, as a Deployment does.
pub(super) fn is_workload(document: &Document) -> bool {
    document.value["spec"]["template"]["metadata"]["labels"].is_object() && document.group() != "batch"
}

/// The load balancers that select no known pods in the new version, and have lost their pods or have another selector.
pub(super) fn stopped(old: &Desired, new: &Desired) -> Vec<Line> {
    let [before, after] = [old, new].map(|version| Vec::from_iter(running(version)));
    let remaining: HashMap<_, _> = load_balancers(new).map(|it| (it.id(), it)).collect();
    let line = |former: &Document| {
        let now = remaining.get(&former.id()).filter(|now| !after.iter().any(|it| selects(now, it)))?;
        let Some(workload) = before.iter().find(|it| selects(former, it)) else {
            return may_select_fewer(former, now).then(|| Line {
                place: now.place_of("spec.selector"),
                object: now.qualified_title(),
                reason: "spec.selector: no known pod matches the new selector".to_owned(),
                assessment: Assessment::Unverified(Fix::Review),
            });
        };
        Some(Line {
            place: workload.place_of("spec.replicas"),
            object: workload.qualified_title(),
            reason: format!("{} loses these pods, and may have no others", former.qualified_title()),
            assessment: Assessment::Unverified(Fix::Review),
        })
    };
    load_balancers(old).filter_map(line).collect()
}

/// Dropping a label widens a selector, but a Service without a selector gets no endpoints.
fn may_select_fewer(old: &Document, new: &Document) -> bool {
    selector(new).any(|(key, value)| old.value["spec"]["selector"][key] != *value)
        || (selector(new).next().is_none() && selector(old).next().is_some())
}

pub(super) fn is_selected(version: &Desired, release: &Object) -> bool {
    !selecting(version, release).is_empty()
}

/// Whether an edit of a release sets a label that a Service selects, or removes a value or a section that has the
/// label's value as its name. `edited` is the release after the edit.
pub(super) fn edits_label(service: &Document, field: &str, values: &[Value; 2], edited: &Value) -> bool {
    let text = json!([field, values]).to_string();
    let labels = text.split_once("Label").or_else(|| text.split_once("label")).map_or("", |(_, rest)| rest);
    let sections = field.match_indices('.').map(|(end, _)| &field[..end]).chain([field]);
    let removed: Vec<_> = sections.filter(|it| follow(edited, it).1.is_none()).collect();
    let is_removed =
        |name: &Value| removed.iter().any(|it| it.trim_end_matches(']').rsplit(['.', '[']).next() == name.as_str());
    selector(service).any(|(key, value)| labels.contains(key.as_str()) || values[0] == *value || is_removed(value))
}

/// The load balancers that may select a release's pods. A chart can give its pods any labels, so every selector in
/// the namespace counts, unless it selects other pods and names neither the release nor its chart.
pub(super) fn selecting<'a>(version: &'a Desired, Object { document, left_out, .. }: &Object) -> Vec<&'a Document> {
    if !is_any_release(document) || left_out.is_some() {
        return Vec::new();
    }
    let ((namespace, name), chart) = (installed_as(document), chart_of(document, &version.entries));
    let nearby =
        load_balancers(version).filter(|it| it.namespace().zip(namespace).is_none_or(|(its, ours)| its == ours));
    let is_named = |label: &str| format!("-{label}-").contains(&format!("-{name}-")) || label == chart;
    let may_select = |service: &&Document| {
        selector(service).filter_map(|(_, value)| value.as_str()).any(is_named)
            || (selector(service).next().is_some() && !selects_others(version, service, document))
    };
    nearby.filter(may_select).collect()
}

/// Whether a Service selects a running workload of the repository, or the instance label of another release.
fn selects_others(version: &Desired, service: &Document, release: &Document) -> bool {
    let label = |key: &str| service.value["spec"]["selector"][key].as_str();
    let is_other =
        |it: &&Object| is_any_release(&it.document) && it.left_out.is_none() && it.document.id() != release.id();
    running(version).any(|it| selects(service, it))
        || version.entries.iter().filter(is_other).any(|it| owner_of(it).matches(label, service.namespace()))
}

fn running(version: &Desired) -> impl Iterator<Item = &Document> {
    applied(version).filter(|it| is_workload(it) && it.value["spec"]["replicas"] != 0)
}

fn applied(version: &Desired) -> impl Iterator<Item = &Document> {
    version.entries.iter().filter(|it| it.left_out.is_none()).map(|it| &it.document)
}

fn load_balancers(version: &Desired) -> impl Iterator<Item = &Document> {
    applied(version).filter(|it| is_load_balancer(it))
}

fn selector(service: &Document) -> impl Iterator<Item = (&String, &Value)> {
    service.value["spec"]["selector"].as_object().into_iter().flatten()
}

fn selects(service: &Document, workload: &Document) -> bool {
    service.namespace().unwrap_or("default") == workload.namespace().unwrap_or("default")
        && selector(service).next().is_some()
        && selector(service).all(|(key, value)| workload.value["spec"]["template"]["metadata"]["labels"][key] == *value)
}
