//! Shows a plan on a terminal and as Markdown. Both forms have the same sections.

use serde::Serialize;
use serde_json::{Value, json};

use super::announcements::Withdrawal;
use super::configuration::{self, Edit};
use super::outcome::Impact;
use super::report::{Approval, Plan, worst};
use super::services::Action;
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
    text.extend(plans.iter().map(|plan| cluster_text(plan, all)));
    if plans.len() > 1 {
        let each =
            |plan: &Plan| format!("{} is {}", safe(plan.cluster.as_deref().unwrap_or_default()), word(plan.result));
        text += &format!("\n{} {}.\n", impact(worst(plans)), list(plans.iter().map(each)));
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
    text + &format!("{} {}\n", impact(plan.result), summary(plan))
}

pub(crate) fn markdown(plans: &[Plan], all: bool) -> String {
    let mut text = format!("### lbstack plan: {}\n\n", word(worst(plans)));
    for plan in plans {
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
    let unread = |title, found: &[Unread], limit| {
        let rows = found.iter().map(|it| vec![it.place.to_string(), it.object.clone(), it.reason.clone()]);
        Section::new(title, &["PLACE", "OBJECT", "REASON"], rows, limit)
    };
    let reasons = plan.approval.iter().flat_map(|approval| &approval.reasons).map(|reason| vec![reason.clone()]);
    [
        Section::new("Configuration", &["ACTION", "OBJECT", "FIELD", "BEFORE", "AFTER"], edits, limit(all)),
        Section::new("Services", &["ACTION", "SERVICE", "BEFORE", "AFTER", "DETAIL"], services, service_limit),
        Section::new(
            "No longer announced",
            &["ADDRESS", "SERVICE", "WITHDRAWN FROM", "STILL ON", "REASON"],
            withdrawn,
            limit(all),
        ),
        Section::new("BGP sessions", &["ACTION", "PEER", "NODES", "REASON"], sessions, limit(all)),
        unread("Changed, with an unknown effect", &plan.unknown.edited, limit(all)),
        unread("Assumed to be harmless", &plan.assumed, if all { usize::MAX } else { MAX_UNREAD }),
        unread("Harmless", &plan.harmless, if all { usize::MAX } else { 0 }),
        unread("Not read", &plan.unknown.not_read, if all { usize::MAX } else { MAX_UNREAD }),
        Section::new("Needs approval", &["THE CHANGE"], reasons, limit(all)),
    ]
    .into_iter()
    .filter(|section| !section.rows.is_empty())
}

/// One row for each changed field. A new or removed object has one row, with its addresses if it has any.
fn edit_rows(edit: &Edit) -> Vec<Vec<String>> {
    let is_shown =
        |field: &str| edit.action == configuration::Action::Change || ["addresses", "peerAddress"].contains(&field);
    let row = |field: &str, before: &Value, after: &Value| {
        vec![word(edit.action), edit.object.clone(), field.to_owned(), value(before), value(after)]
    };
    let shown = edit.fields.iter().filter(|found| is_shown(&found.field));
    let rows: Vec<_> = shown.map(|found| row(&found.field, &found.before, &found.after)).collect();
    if rows.is_empty() { vec![row("", &Value::Null, &Value::Null)] } else { rows }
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

fn impact(result: Impact) -> String {
    match result {
        Impact::Safe(_) => Tone::Good.paint("Safe:"),
        Impact::Unknown => Tone::Warning.paint("Unknown:"),
        Impact::Disruptive => Tone::Bad.paint("Disruptive:"),
        Impact::Invalid => Tone::Bad.paint("Invalid:"),
    }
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
    let mut clauses: Vec<_> = services.map(|group| clause(group.len(), "Service", verb(group[0].action))).collect();
    if !plan.withdrawn.is_empty() {
        clauses.push(clause(plan.withdrawn.len(), "address", ("is withdrawn", "are withdrawn")));
    }
    for group in plan.sessions.chunk_by(|a, b| a.action == b.action) {
        clauses.push(format!("the sessions with {} {}", count(group.len(), "peer"), word(group[0].action)));
    }
    if plan.unknown.removes {
        clauses.push("the change may affect Services that this plan cannot see".to_owned());
    }
    if !plan.unknown.edited.is_empty() {
        clauses.push(clause(plan.unknown.edited.len(), "edit", ("has an unknown effect", "have an unknown effect")));
    }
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
