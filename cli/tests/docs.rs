//! Checks the manual: its links resolve, its guides stay short, and its generated tables match the code.

#![expect(clippy::unwrap_used, reason = "an unreadable file fails the test")]

#[path = "docs/form.rs"]
mod form;
#[path = "docs/log_format.rs"]
mod log_format;
#[path = "docs/modules.rs"]
mod modules;
#[path = "docs/recipe.rs"]
mod recipe;
#[path = "docs/reference.rs"]
mod reference;
#[path = "support/files.rs"]
mod support;

use std::{collections::BTreeSet, fs, path::Path};

use self::support::{files, read, repository};

#[test]
fn every_top_level_field_of_the_stack_is_named_in_a_guide() {
    let text: String =
        pages().iter().filter(|page| *page != "docs/reference/crds.md").map(|page| hand_written(page)).collect();
    let stack = crds::schema::all().into_iter().find(|crd| crd.spec.names.kind == "LoadBalancerStack").unwrap();
    let schema = serde_json::to_value(&stack.spec.versions[0].schema).unwrap();
    for field in schema["openAPIV3Schema"]["properties"]["spec"]["properties"].as_object().unwrap().keys() {
        let forms = [format!("`{field}"), format!("spec.{field}"), format!("  {field}:")];
        assert!(forms.iter().any(|form| text.contains(form)), "no guide names spec.{field}");
    }
}

#[test]
fn every_relative_link_leads_to_a_file_and_a_heading_of_it() {
    let (mut seen, mut broken) = (0, Vec::new());
    for page in files(&repository()).into_iter().filter(|file| file.extension().is_some_and(|it| it == "md")) {
        for target in links(&prose(&fs::read_to_string(&page).unwrap())) {
            seen += 1;
            if !resolves(&page, target) {
                broken.push(format!("{}: {target}", page.display()));
            }
        }
    }
    assert!(broken.is_empty(), "broken links: {broken:#?}");
    assert!(seen > 100, "only {seen} links were found");
}

#[test]
fn every_page_and_heading_that_another_file_cites_exists() {
    let (mut seen, mut broken) = (0, Vec::new());
    let citation = regex::Regex::new(r"\bdocs/[a-z0-9/-]+\.md(#[a-z0-9-]+)?").unwrap();
    for file in files(&repository()) {
        // Images are not text.
        let Ok(text) = fs::read_to_string(&file) else { continue };
        for cited in citation.find_iter(&text).map(|found| found.as_str()) {
            seen += 1;
            if !resolves(&repository().join("README.md"), cited) {
                broken.push(format!("{}: {cited}", file.display()));
            }
        }
    }
    assert!(broken.is_empty(), "broken citations: {broken:#?}");
    assert!(seen > 20, "only {seen} citations were found");
}

#[test]
fn every_page_is_in_the_table_of_contents() {
    const CONTENTS: &str = "docs/README.md";
    let listed: BTreeSet<_> = links(&read(CONTENTS)).map(|target| format!("docs/{target}")).collect();
    let missing: Vec<_> = pages().into_iter().filter(|page| page != CONTENTS && !listed.contains(page)).collect();
    assert!(missing.is_empty(), "{CONTENTS} does not list {missing:?}");
}

/// The pages of the manual, as `docs/FOLDER/NAME.md`.
fn pages() -> Vec<String> {
    let paths = files(&repository().join("docs"));
    let names = paths.iter().map(|path| path.strip_prefix(repository()).unwrap().display().to_string());
    names.filter(|name| name.ends_with(".md")).collect()
}

/// A page without its generated tables.
fn hand_written(page: &str) -> String {
    let generated = regex::Regex::new(r"(?s)<!-- generated: .*?<!-- end -->").unwrap();
    generated.replace_all(&read(page), "").into_owned()
}

/// A page without its code blocks, in which `#` starts a comment and not a heading.
fn prose(text: &str) -> String {
    text.split("```").step_by(2).collect()
}

/// The targets of the links and images that stay in the repository.
fn links(text: &str) -> impl Iterator<Item = &str> {
    let between = |start, end| text.split(start).skip(1).filter_map(move |rest| Some(rest.split_once(end)?.0));
    let targets = between("](", ')').chain(between(" src=\"", '"')).chain(between(" srcset=\"", '"'));
    targets.filter(|target| !target.contains("://"))
}

/// Whether a link of `page` leads to a file, and to a heading of it if it names one.
fn resolves(page: &Path, target: &str) -> bool {
    let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
    let path = if file.is_empty() { page.to_owned() } else { page.with_file_name(file) };
    if anchor.is_empty() {
        return path.exists();
    }
    let text = prose(&fs::read_to_string(path).unwrap_or_default());
    text.lines().filter(|line| line.starts_with('#')).any(|heading| anchor_of(heading) == anchor)
}

/// The link target of a heading: lower case, with hyphens for spaces and without punctuation.
fn anchor_of(heading: &str) -> String {
    let title = heading.trim_start_matches('#').trim();
    let kept = title.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    kept.map(|c| if c == ' ' { '-' } else { c.to_ascii_lowercase() }).collect()
}
