//! Checks the manual against the code: every condition, reason, stack field, operator metric and flag is documented, and
//! every link resolves.
//!
//! The tests compare the first column of each table. They cannot check the explanations.

#![expect(clippy::unwrap_used, reason = "an unreadable file fails the test")]

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use crds::announcement::{AnnouncementReason, Severity};
use crds::condition::{AllocatedReason, ConditionType, PreflightReason, Reason, WaitingReason};
use speaker_core::layer2::DropReason;

#[test]
fn every_reason_why_a_service_waits_is_explained_and_no_other() {
    let wanted = WaitingReason::ALL.iter().map(|reason| reason.as_str());
    assert_eq!(explained("docs/conditions.md", "## Service waiting for an address"), set(wanted));
}

#[test]
fn every_reason_of_a_service_that_has_its_address_is_explained() {
    let explained = explained("docs/conditions.md", "## Service with an address");
    missing(&explained, AllocatedReason::ALL.iter().map(|reason| reason.as_str()));
}

#[test]
fn every_reason_of_the_stack_is_explained_and_no_other() {
    let wanted = Reason::ALL.iter().map(|reason| reason.as_str());
    assert_eq!(explained("docs/conditions.md", "## Stack and object reasons"), set(wanted));
}

#[test]
fn every_condition_of_the_stack_is_explained() {
    let explained = explained("docs/conditions.md", "## Conditions");
    // The conditions of Services have their own sections.
    let of_stack = ConditionType::ALL.iter().map(|type_| type_.as_str()).filter(|word| !word.contains('/'));
    missing(&explained, of_stack);
}

#[test]
fn every_preflight_reason_is_explained() {
    let mut explained = explained("docs/conditions.md", "## Announcement reasons");
    explained.extend(self::explained("docs/conditions.md", "## Preflight reasons"));
    missing(&explained, PreflightReason::ALL.iter().map(|reason| reason.as_str()));
}

#[test]
fn every_announcement_reason_is_explained_with_its_effect_and_no_other() {
    let wanted = AnnouncementReason::ALL.iter().map(|reason| reason.as_str());
    assert_eq!(explained("docs/conditions.md", "## Announcement reasons"), set(wanted));
    let page = read("docs/conditions.md");
    for reason in AnnouncementReason::ALL {
        let effects = [(Severity::Error, "not Ready"), (Severity::Warning, "Degraded"), (Severity::Info, "none")];
        let (_, effect) = effects.into_iter().find(|(severity, _)| *severity == reason.severity()).unwrap();
        assert!(page.contains(&format!("| `{reason}` | {effect} |")), "the effect of {reason} is: {effect}");
    }
}

#[test]
fn every_reason_why_a_frame_is_ignored_is_explained_and_no_other() {
    let wanted = DropReason::ALL.iter().map(|reason| reason.as_str());
    assert_eq!(explained("docs/metrics.md", "## Dropped frames"), set(wanted));
}

#[test]
fn every_field_of_the_stack_is_named_in_a_guide() {
    let pages: String = ["docs/addresses.md", "docs/layer2.md", "docs/stack.md"].into_iter().map(read).collect();
    for path in ["spec", "spec.pools[]", "spec.l2Advertisements[]", "spec.speakers"] {
        for field in fields(path) {
            assert!(pages.contains(&format!("`{field}")) || pages.contains(&format!(".{field}`")), "{path}.{field}");
        }
    }
}

#[test]
fn every_metric_of_the_operator_is_listed() {
    let page = read("docs/metrics.md");
    let mut metrics = runtime::metrics::Metrics::new("operator");
    let registered = operator::metrics::Metrics::register(metrics.registry());
    let text = metrics.encode().unwrap();
    drop(registered);
    let lines = text.lines().filter_map(|line| line.strip_prefix("# TYPE "));
    let names: Vec<_> = lines.map(|line| line.split_once(' ').unwrap()).collect();
    assert!(names.len() > 15, "only {names:?}");
    for (name, kind) in names {
        let shown = match kind {
            "counter" => format!("`{name}_total`"),
            "info" => format!("`{name}_info`"),
            _ => format!("`{name}`"),
        };
        assert!(page.contains(&shown), "docs/metrics.md does not list {shown}");
    }
}

#[test]
fn every_flag_of_the_operator_is_listed_with_its_environment_and_no_other() {
    let command = <operator::Args as clap::Args>::augment_args(clap::Command::new("operator"));
    let page = read("docs/operator.md");
    let flags: BTreeSet<_> = command.get_arguments().map(|flag| format!("--{}", flag.get_long().unwrap())).collect();
    assert_eq!(explained("docs/operator.md", "## Flags"), flags);
    for flag in command.get_arguments() {
        let (name, variable) = (flag.get_long().unwrap(), flag.get_env().unwrap().to_str().unwrap());
        assert!(page.contains(&format!("| `--{name}` | `{variable}` |")), "--{name} is {variable}");
    }
}

#[test]
fn every_relative_link_leads_to_a_file_and_a_heading_of_it() {
    let mut seen = 0;
    for page in pages() {
        let text = fs::read_to_string(&page).unwrap();
        for target in links(&text) {
            seen += 1;
            let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
            let path = if file.is_empty() { page.clone() } else { page.parent().unwrap().join(file) };
            assert!(path.exists(), "{}: {target} leads nowhere", page.display());
            if !anchor.is_empty() {
                let anchors = anchors(&fs::read_to_string(&path).unwrap());
                assert!(anchors.contains(anchor), "{}: {target}: there are {anchors:?}", page.display());
            }
        }
    }
    assert!(seen > 20, "only {seen} links were found");
}

#[test]
fn every_page_that_the_source_cites_exists() {
    let mut files = Vec::new();
    for root in ["crds/src", "operator", "speaker", "runtime/src", "cli/src", "tests/e2e/src", "tests/e2e/tests"] {
        collect(&repository().join(root), "rs", &mut files);
    }
    let mut seen = 0;
    for file in files {
        let text = fs::read_to_string(&file).unwrap();
        let cited = text.split("docs/").skip(1).filter_map(|rest| rest.split_once(".md")).map(|(name, _)| name);
        for name in cited.filter(|name| name.chars().all(|c| c.is_alphanumeric() || c == '-')) {
            seen += 1;
            assert!(repository().join(format!("docs/{name}.md")).exists(), "{}: docs/{name}.md", file.display());
        }
    }
    assert!(seen > 3, "only {seen} citations were found");
}

#[test]
fn every_page_is_in_the_index() {
    let index = read("docs/README.md");
    let mut pages = Vec::new();
    collect(&repository().join("docs"), "md", &mut pages);
    let names = pages.iter().map(|page| page.file_name().unwrap().to_str().unwrap());
    missing(&set(links(&index)), names.filter(|name| *name != "README.md"));
}

/// The words in backticks that begin the rows of the tables below `heading`, down to the next heading of its level.
fn explained(page: &str, heading: &str) -> BTreeSet<String> {
    let text = read(page);
    let (_, section) = text.split_once(&format!("\n{heading}\n")).unwrap_or_else(|| panic!("{page}: no {heading}"));
    let section = section.split("\n## ").next().unwrap();
    let words = section.lines().filter_map(|line| line.strip_prefix("| `")?.split_once('`')).map(|(word, _)| word);
    words.map(str::to_owned).collect()
}

fn set<'a>(words: impl Iterator<Item = &'a str>) -> BTreeSet<String> {
    words.map(str::to_owned).collect()
}

fn missing<'a>(explained: &BTreeSet<String>, wanted: impl Iterator<Item = &'a str>) {
    let missing: Vec<_> = wanted.filter(|word| !explained.contains(*word)).collect();
    assert!(missing.is_empty(), "not explained: {missing:?}");
}

/// Names of the fields of the stack at `path`.
fn fields(path: &str) -> Vec<String> {
    let stack = crds::schema::all().into_iter().find(|crd| crd.spec.names.kind == "LoadBalancerStack").unwrap();
    let schema = serde_json::to_value(&stack.spec.versions[0].schema).unwrap();
    let mut pointer = "/openAPIV3Schema".to_owned();
    for part in path.split('.') {
        let name = part.trim_end_matches("[]");
        pointer += &format!("/properties/{name}{}", if part == name { "" } else { "/items" });
    }
    let found = schema.pointer(&format!("{pointer}/properties")).unwrap_or_else(|| panic!("no {path}"));
    found.as_object().unwrap().keys().cloned().collect()
}

fn pages() -> Vec<PathBuf> {
    let mut pages = ["README.md", "CONTRIBUTING.md", "CHANGELOG.md", "tests/e2e/README.md"]
        .map(|page| repository().join(page))
        .to_vec();
    collect(&repository().join("docs"), "md", &mut pages);
    pages
}

fn collect(directory: &Path, extension: &str, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            collect(&path, extension, files);
        } else if path.extension().is_some_and(|found| found == extension) {
            files.push(path);
        }
    }
}

/// The targets of Markdown links that stay in the repository.
fn links(text: &str) -> impl Iterator<Item = &str> {
    let targets = text.split("](").skip(1).filter_map(|rest| rest.split_once(')')).map(|(target, _)| target);
    targets.filter(|target| !target.contains("://"))
}

/// The link targets of the headings: lower case, with hyphens for spaces and without punctuation.
fn anchors(text: &str) -> BTreeSet<String> {
    let headings = text.lines().filter(|line| line.starts_with('#')).map(|line| line.trim_start_matches('#').trim());
    let anchor = |heading: &str| -> String {
        let kept = heading.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
        kept.map(|c| if c == ' ' { '-' } else { c.to_ascii_lowercase() }).collect()
    };
    headings.map(anchor).collect()
}

fn read(page: &str) -> String {
    let path = repository().join(page);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}
