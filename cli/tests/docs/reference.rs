//! Generates the manual's tables of conditions, reasons, label values and flags.
//!
//! Most meanings are doc comments, which this module reads from the source, so the product needs no code for them.
//! The tests of the operator and the speaker generate the tables of metrics.

#[path = "../../../tests/docs/generated.rs"]
mod generated;

use crds::announcement::{AnnouncementReason, Severity};
use crds::condition::{AllocatedReason, ConditionType, PreflightReason, Reason, WaitingReason};

use self::generated::table;
use crate::read;

#[test]
fn generated_docs_list_every_condition_and_reason() {
    const PAGE: &str = "reference/conditions.md";
    let of = |name: &str, count: usize| {
        let rows = variants("crds/src/condition.rs", &format!("    {name} {{"));
        assert_eq!(rows.len(), count, "the variants of {name}");
        rows
    };
    table(PAGE, "conditions", ["condition", "meaning"], &of("ConditionType", ConditionType::ALL.len()));
    table(PAGE, "allocated", ["reason", "meaning"], &of("AllocatedReason", AllocatedReason::ALL.len()));
    for (name, rows) in [
        ("stack", of("Reason", Reason::ALL.len())),
        ("waiting", of("WaitingReason", WaitingReason::ALL.len())),
        ("preflight", of("PreflightReason", PreflightReason::ALL.len())),
    ] {
        table(PAGE, name, ["reason", "meaning", "fix"], &Vec::from_iter(rows.into_iter().map(with_fix)));
    }
    for (name, severity) in [("errors", Severity::Error), ("warnings", Severity::Warning), ("normal", Severity::Info)] {
        let reasons = AnnouncementReason::ALL.iter().filter(|reason| reason.severity() == severity);
        let rows = reasons.map(|it| [format!("`{it}`"), sentence(it.meaning()), sentence(it.fix().unwrap_or(""))]);
        table(PAGE, name, ["reason", "meaning", "fix"], &Vec::from_iter(rows));
    }
    let rows = crds::reachability::ReachableReason::ALL.iter();
    let rows = rows.map(|it| {
        [format!("`{it}`"), it.status().to_owned(), sentence(it.meaning()), sentence(it.fix().unwrap_or(""))]
    });
    table(PAGE, "reachable", ["reason", "status", "meaning", "fix"], &Vec::from_iter(rows));
    let source = read("operator/core/src/operator/service/events.rs");
    let events = documented(&source).into_iter().filter_map(|(item, comment)| {
        Some([format!("`{}`", item.split('"').nth(1)?), sentence(comment.strip_prefix("Reason: ")?)])
    });
    table(PAGE, "events", ["reason", "meaning"], &Vec::from_iter(events));
}

#[test]
fn generated_docs_list_every_label_value() {
    for (name, file) in [
        ("TakeoverCause", "speaker/core/src/layer2/announcer/takeover_cause.rs"),
        ("DropReason", "speaker/core/src/layer2/drop_reason.rs"),
        ("Skip", "operator/core/src/dead_pods/marker.rs"),
    ] {
        table("reference/metrics.md", name, ["value", "meaning"], &variants(file, &format!(" {name} {{")));
    }
}

#[test]
fn generated_docs_list_every_flag_of_the_operator() {
    let command = <operator::Args as clap::Args>::augment_args(clap::Command::new("operator"));
    let rows = command.get_arguments().map(|flag| {
        let default = flag.get_default_values().iter().filter(|value| !value.is_empty());
        [
            format!("`--{}`", flag.get_long().unwrap()),
            format!("`{}`", flag.get_env().unwrap().display()),
            default.map(|value| format!("`{}`", value.display())).collect(),
            sentence(&flag.get_help().unwrap().to_string()),
        ]
    });
    table("reference/operator.md", "flags", ["flag", "environment", "default", "meaning"], &Vec::from_iter(rows));
}

/// The public string and the doc comment of each variant of the enum that `opening` starts.
///
/// The string follows the variant (`Name = "Text",`), or stands in a `match` of the same file (`Self::Name => "Text",`).
fn variants(file: &str, opening: &str) -> Vec<[String; 2]> {
    let source = read(file);
    let (_, body) = source.split_once(opening).unwrap_or_else(|| panic!("{file} lacks `{opening}`"));
    let (body, _) = body.split_once("\n}").unwrap();
    let rows = documented(body).into_iter().map(|(item, comment)| {
        let arm = format!("Self::{} => ", item.trim_end_matches(','));
        let definition = source.split_once(&arm).map_or(item, |(_, rest)| rest);
        let text = definition.split('"').nth(1).unwrap_or_else(|| panic!("{file}: {item} has no string"));
        [format!("`{text}`"), comment]
    });
    rows.collect()
}

/// Each line that has a doc comment, with that comment as one line.
fn documented(source: &str) -> Vec<(&str, String)> {
    let (mut items, mut comment) = (Vec::new(), Vec::new());
    for line in source.lines().map(str::trim).filter(|line| !line.starts_with("#[")) {
        if let Some(text) = line.strip_prefix("/// ") {
            comment.push(text);
        } else if !comment.is_empty() {
            items.push((line, std::mem::take(&mut comment).join(" ")));
        }
    }
    items
}

fn with_fix([reason, comment]: [String; 2]) -> [String; 3] {
    let (meaning, fix) = comment.split_once(" Fix: ").unwrap_or((&comment, ""));
    [reason, meaning.to_owned(), sentence(fix)]
}

/// Adds the capital letter and the full stop that a message lacks. A first word such as `kube-proxy` keeps its case.
fn sentence(text: &str) -> String {
    let Some(first) = text.split([' ', ',', ';']).next().filter(|word| !word.is_empty()) else { return String::new() };
    let mut sentence = format!("{}.", text.trim_end_matches('.'));
    if first.chars().all(|letter| letter.is_ascii_lowercase()) {
        sentence[..1].make_ascii_uppercase();
    }
    sentence
}
