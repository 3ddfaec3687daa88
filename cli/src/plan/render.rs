//! Shows a plan on a terminal and as Markdown. Both forms have the same sections.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::slice;

use serde::Serialize;
use serde_json::{Value, json};

use super::announcements::Withdrawal;
use super::configuration::{self, Edit};
use super::outcome::Impact;
use super::report::{Approval, Plan, worst};
use super::services::{Action, ServiceChange};
use crate::output::{self, Tone, count, list, safe, table};
use crate::repository::finding::Finding;
use crate::repository::unread::Unread;

/// Without `--all`, a section shows this many rows. That keeps a comment below GitHub's limit of 65,536 characters.
const MAX_ROWS: usize = 50;
/// Without `--all`, this many Services that keep their addresses are shown.
const MAX_UNCHANGED: usize = 10;
/// Without `--all`, this many of the things that were not read are shown.
const MAX_UNREAD: usize = 10;
const MAX_CELL_CHARS: usize = 300;

struct Section {
    title: &'static str,
    header: &'static [&'static str],
    rows: Vec<Vec<String>>,
    hidden: usize,
}

impl Section {
    fn new(
        title: &'static str,
        header: &'static [&'static str],
        mut rows: impl Iterator<Item = Vec<String>>,
        limit: usize,
    ) -> Self {
        let shown = rows.by_ref().take(limit).collect();
        Self { title, header, rows: shown, hidden: rows.count() }
    }

    fn more(&self) -> String {
        if self.hidden == 0 { String::new() } else { format!("... and {} more; --all lists them\n", self.hidden) }
    }
}

pub(crate) fn text(plans: &[Plan], all: bool) -> String {
    let mut text = format!("Comparing {} with {}\n", safe(&plans[0].base), safe(&plans[0].head));
    text.extend(worst_first(plans).map(|plan| cluster_text(plan, all)));
    if plans.len() > 1 {
        let each =
            |plan: &Plan| format!("{} is {}", safe(plan.cluster.as_deref().unwrap_or_default()), word(plan.result));
        text += &format!("\n{} {}.\n", impact(plans), list(plans.iter().map(each)));
    }
    text
}

fn cluster_text(plan: &Plan, all: bool) -> String {
    let heading = |name: &String| format!("\n{}\n", Tone::Heading.paint(&format!("Cluster {name}")));
    let mut text = plan.cluster.as_ref().map(heading).unwrap_or_default();
    text += &format!("Services are from {}\n\n", safe(&plan.services_from.to_string()));
    for section in sections(plan, all) {
        let more = section.more();
        text += &format!("{}\n{}{more}\n", Tone::Heading.paint(section.title), table(section.header, section.rows));
    }
    text.extend(plan.findings.iter().map(Finding::line));
    text.extend(plan.notes.iter().map(|note| format!("Note: {}\n", safe(note))));
    if !plan.findings.is_empty() || !plan.notes.is_empty() {
        text.push('\n');
    }
    text + &format!("{} {}\n", impact(slice::from_ref(plan)), summary(plan))
}

pub(crate) fn markdown(plans: &[Plan], all: bool) -> String {
    let mut text = format!("### lbstack plan: {}{}\n\n", word(worst(plans)), unmet(plans));
    for plan in worst_first(plans) {
        let heading = |name: &String| format!("**Cluster {}: {}**\n\n", output::markdown(name), word(plan.result));
        text += &plan.cluster.as_ref().map(heading).unwrap_or_default();
        text += &cluster_markdown(plan, all);
        text += if plans.len() > 1 { "\n" } else { "" };
    }
    text
}

fn cluster_markdown(plan: &Plan, all: bool) -> String {
    let code = output::markdown;
    let mut text = format!("{}\n\n", summary(plan));
    let findings =
        plan.findings.iter().map(|found| vec![word(found.severity), found.place.to_string(), found.description()]);
    let findings = Section::new("Findings", &["SEVERITY", "PLACE", "PROBLEM"], findings, limit(all));
    for section in [findings].into_iter().filter(|section| !section.rows.is_empty()).chain(sections(plan, all)) {
        let header = section.header.iter().map(|name| name.to_lowercase()).collect::<Vec<_>>().join(" | ");
        text += &format!("#### {}\n\n| {header} |\n|{}\n", section.title, "---|".repeat(section.header.len()));
        for row in &section.rows {
            text += &format!("| {} |\n", row.iter().map(|cell| code(cell)).collect::<Vec<_>>().join(" | "));
        }
        text += &format!("\n{}", section.more().replace('\n', "\n\n"));
    }
    text.extend(plan.notes.iter().map(|note| format!("> {note}\n\n")));
    let (base, head, source) = (code(&plan.base), code(&plan.head), code(&plan.services_from.to_string()));
    text + &format!("Compares {base} with {head}. Services are from {source}.\n")
}

fn worst_first(plans: &[Plan]) -> impl Iterator<Item = &Plan> {
    let mut plans = Vec::from_iter(plans);
    plans.sort_by_key(|plan| Reverse(plan.result));
    plans.into_iter()
}

/// The part of a headline about the new requests that will not be met.
fn unmet(plans: &[Plan]) -> String {
    let conjunction = if matches!(worst(plans), Impact::Safe(_)) { "but" } else { "and" };
    match plans.iter().map(|plan| plan.unmet.len()).sum() {
        0 => String::new(),
        number => format!(", {conjunction} {} cannot be met", count(number, "new request")),
    }
}

/// One row for each object, with its first place and reason. The objects in `shown` have a row in another section.
fn object_rows(entries: &[Unread], shown: &[&[Unread]]) -> Vec<Vec<String>> {
    let identity = |it: &Unread| (it.object.clone(), (it.object == "file").then(|| it.place.file.clone()));
    let mut by_object = BTreeMap::<_, Vec<&str>>::new();
    entries.iter().for_each(|entry| by_object.entry(identity(entry)).or_default().push(&entry.reason));
    shown.iter().copied().flatten().for_each(|entry| _ = by_object.remove(&identity(entry)));
    let row = |entry: &Unread| {
        let reasons = match by_object.remove(&identity(entry))?.as_slice() {
            [first, others @ ..] if others.len() > 1 => format!("{first} (and {} more)", others.len()),
            all => all.join("; "),
        };
        Some(vec![entry.place.to_string(), entry.object.clone(), reasons])
    };
    entries.iter().filter_map(row).collect()
}

fn limit(all: bool) -> usize {
    if all { usize::MAX } else { MAX_ROWS }
}

fn sections(plan: &Plan, all: bool) -> impl Iterator<Item = Section> {
    let edits = plan.configuration.iter().flat_map(edit_rows);
    let services = plan.services.iter().map(|change| {
        let origin = change.inferred_from.as_ref().map(|it| format!("; inferred from {it}")).unwrap_or_default();
        let detail = change.detail.clone() + &origin;
        vec![word(change.action), change.service.clone(), list(&change.before), list(&change.after), detail]
    });
    let changed = plan.services.iter().filter(|change| change.action != Action::Keep).count();
    let service_limit = if all { usize::MAX } else { MAX_ROWS.min(changed + MAX_UNCHANGED) };
    let withdrawn = plan.withdrawn.iter().map(|Withdrawal { address, services, from, remaining, reason }| {
        vec![address.to_string(), list(services), list(from), list(remaining), reason.clone()]
    });
    let sessions = plan.sessions.iter().map(|change| {
        let nodes =
            change.nodes.as_ref().map(|nodes| if nodes.len() > 5 { count(nodes.len(), "node") } else { list(nodes) });
        vec![word(change.action), change.peer.clone(), nodes.unwrap_or_default(), change.reason.clone()]
    });
    let objects = |title, entries, shown: &[&[Unread]], limit| {
        Section::new(
            title,
            &["PLACE", "OBJECT", "REASON"],
            object_rows(entries, shown).into_iter(),
            if all { usize::MAX } else { limit },
        )
    };
    let reasons = plan.approval.iter().flat_map(|approval| &approval.reasons).map(|reason| vec![reason.clone()]);
    let harmful =
        plan.harmful.iter().map(|edit| vec![edit.place.to_string(), edit.object.clone(), edit.reason.clone()]);
    let loses_address = plan.services.iter().any(|change| change.action.is_disruptive());
    let loses_session = plan.sessions.iter().any(|change| change.action.is_disruptive());
    let (unknown, withdrawal) = (&plan.unknown.edited, &["ADDRESS", "SERVICE", "WITHDRAWN FROM", "STILL ON", "REASON"]);
    let mut sections = [
        (false, Section::new("Configuration", &["ACTION", "OBJECT", "FIELD", "BEFORE", "AFTER"], edits, limit(all))),
        (
            loses_address,
            Section::new("Services", &["ACTION", "SERVICE", "BEFORE", "AFTER", "DETAIL"], services, service_limit),
        ),
        (true, Section::new("No longer announced", withdrawal, withdrawn, limit(all))),
        (loses_session, Section::new("BGP sessions", &["ACTION", "PEER", "NODES", "REASON"], sessions, limit(all))),
        (true, Section::new("Harmful", &["PLACE", "OBJECT", "REASON"], harmful, limit(all))),
        (true, Section::new("Needs approval", &["THE CHANGE"], reasons, limit(all))),
        (true, objects("Changed, with an unknown effect", unknown, &[], MAX_ROWS)),
        (false, objects("Assumed to be harmless", &plan.assumed, &[unknown], MAX_UNREAD)),
        (false, objects("Harmless", &plan.harmless, &[unknown, &plan.assumed, &plan.harmful], 0)),
        (false, objects("Not read", &plan.unknown.not_read, &[], MAX_UNREAD)),
    ];
    sections.sort_by_key(|(may_lose, _)| !may_lose);
    sections.into_iter().map(|(_, section)| section).filter(|section| !section.rows.is_empty())
}

/// A row for each changed field of an object. A new or removed object shows only its addresses.
fn edit_rows(edit: &Edit) -> Vec<Vec<String>> {
    let is_shown =
        |field: &str| edit.action == configuration::Action::Change || ["addresses", "peerAddress"].contains(&field);
    let cell = |text: String| if text.is_empty() { "-".to_owned() } else { text };
    let shown = edit.written.iter().filter(|found| is_shown(&found.field));
    let mut shown: Vec<_> = shown.map(|it| [it.field.clone(), value(&it.before), value(&it.after)].map(cell)).collect();
    if shown.is_empty() {
        shown.push(Default::default());
    }
    shown.into_iter().map(|[field, old, new]| vec![word(edit.action), edit.object.clone(), field, old, new]).collect()
}

fn value(shown: &Value) -> String {
    let text = match shown {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) => list(items.iter().map(value)),
        Value::Bool(_) | Value::Number(_) | Value::Object(_) => shown.to_string(),
    };
    text.char_indices().nth(MAX_CELL_CHARS).map_or_else(|| text.clone(), |(end, _)| format!("{}...", &text[..end]))
}

/// The name of a variant, as in the JSON output.
fn word(variant: impl Serialize) -> String {
    value(&json!(variant))
}

fn impact(plans: &[Plan]) -> String {
    let unmet = unmet(plans);
    let (tone, result) = match worst(plans) {
        Impact::Safe(_) => (if unmet.is_empty() { Tone::Good } else { Tone::Warning }, "Safe"),
        Impact::Unknown => (Tone::Warning, "Unknown"),
        Impact::Disruptive => (Tone::Bad, "Disruptive"),
        Impact::Invalid => (Tone::Bad, "Invalid"),
    };
    tone.paint(&format!("{result}{unmet}:"))
}

fn summary(plan: &Plan) -> String {
    if plan.result == Impact::Invalid {
        let errors = plan.findings.iter().filter(|finding| finding.is_error()).count();
        return format!("{} must be fixed before this change can be planned.", count(errors, "error"));
    }
    let clause = |number: usize, noun: &str, (one, many): (&str, &str)| {
        format!("{} {}", count(number, noun), if number == 1 { one } else { many })
    };
    let services = plan.services.chunk_by(|a, b| a.action == b.action);
    let (losses, others): (Vec<_>, Vec<_>) = services.partition(|group| group[0].action.is_disruptive());
    let of_services = |group: &[ServiceChange]| clause(group.len(), "Service", verb(group[0].action));
    let mut clauses: Vec<_> = losses.into_iter().map(of_services).collect();
    if !plan.withdrawn.is_empty() {
        clauses.push(clause(plan.withdrawn.len(), "address", ("is withdrawn", "are withdrawn")));
    }
    for group in plan.sessions.chunk_by(|a, b| a.action == b.action) {
        clauses.push(format!("the sessions with {} {}", count(group.len(), "peer"), word(group[0].action)));
    }
    if !plan.harmful.is_empty() {
        clauses.push(clause(plan.harmful.len(), "edit", ("is harmful", "are harmful")));
    }
    if plan.unknown.removes {
        clauses.push("the change may affect Services that this plan cannot see".to_owned());
    }
    if !plan.unknown.edited.is_empty() {
        clauses.push(clause(
            object_rows(&plan.unknown.edited, &[]).len(),
            "edit",
            ("has an unknown effect", "have an unknown effect"),
        ));
    }
    clauses.extend(others.into_iter().map(of_services));
    clauses.extend(plan.approval.as_ref().map(Approval::clause));
    if clauses.is_empty() { "no Service or session is affected.".to_owned() } else { list(clauses) + "." }
}

fn verb(action: Action) -> (&'static str, &'static str) {
    match action {
        Action::Lose => ("loses an address", "lose an address"),
        Action::Move => ("moves", "move"),
        Action::Drain => ("drains", "drain"),
        Action::Wait => ("waits", "wait"),
        Action::Gain => ("gains an address", "gain an address"),
        Action::Keep => ("keeps its address", "keep their addresses"),
    }
}
