//! Writes the tables of `docs/development/benchmarks.md`, and those that repeat some of its figures.
//!
//! Each stands between the lines `<!-- generated: NAME -->` and `<!-- end -->`.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context, Result};
use e2e::system::tools::repository;

use crate::large;
use crate::results::Results;
use crate::rows::{HEADLINE, SUMMARY, TABLES, UNPUBLISHED};
use crate::table::{Figure, Row, cells, markdown};

const PAGE: &str = "docs/development/benchmarks.md";
const USERS_PAGE: &str = "docs/operate/performance.md";
const HEADER: [&str; 6] = ["what", "target", "samples", "median", "worst", "benchmark"];

/// Prints the measured rows of one area.
pub(crate) fn show(area: &str) -> Result<()> {
    let results = Results::read(Some(area))?;
    if area == "large" {
        large::table::all(&results).for_each(|(name, table)| println!("{name}\n{}", table.unwrap_or_default()));
    } else {
        let measured = all_rows().chain(UNPUBLISHED).filter(|row| Figure::of(&results, row.1).is_some());
        println!("{}", markdown(&HEADER, measured.map(|row| cells(&results, row))));
    }
    Ok(())
}

/// Writes the rows that have samples in `target/bench`. The other rows keep their figures and their commit.
pub(crate) fn write() -> Result<()> {
    let results = Results::read(None)?;
    let is_measured = |series: &str| Figure::of(&results, series).is_some();
    let machine = machine()?;
    replace(PAGE, "machine", |_| machine)?;
    let measured = results.series.values().map(|series| (&*series.benchmark, &*series.commit));
    replace(PAGE, "commits", |old| commits(old, measured))?;
    for (name, rows) in TABLES {
        let rows = rows.iter().map(|row| (is_measured(row.1), cells(&results, row)));
        replace(PAGE, name, |old| merge(old, &HEADER, rows))?;
    }
    replace(PAGE, "large", |old| large::table::by_protocol(&results).unwrap_or_else(|| old.to_owned()))?;
    let page = fs::read_to_string(repository().join(PAGE))?;
    let (summary, headline) = (summary(&page)?, headline(&page)?);
    replace(USERS_PAGE, "summary", |_| summary)?;
    replace("README.md", "headline", |_| headline)
}

fn summary(page: &str) -> Result<String> {
    let mut rows = Vec::new();
    for ((what, series), (reference, reference_series)) in SUMMARY {
        let [median, worst, _] = published(page, series)?;
        let [reference_median, ..] = published(page, reference_series)?;
        rows.push([what.to_owned(), median, worst, format!("{reference}: {reference_median}")]);
    }
    Ok(markdown(&["what", "median", "worst", "for comparison"], rows))
}

fn headline(page: &str) -> Result<String> {
    let mut rows = Vec::new();
    for (what, series) in HEADLINE {
        let [median, worst, count] = published(page, series)?;
        rows.push([what.to_owned(), median, worst, count]);
    }
    Ok(markdown(&["what", "median", "worst", "samples"], rows))
}

/// The median, the worst case and the number of samples that the page has for a series.
fn published(page: &str, series: &str) -> Result<[String; 3]> {
    let (what, ..) = all_rows().find(|row| row.1 == series).with_context(|| format!("{series} has no row"))?;
    let cells =
        rows_of(page).find(|cells| cells[0] == *what).with_context(|| format!("{PAGE} lacks the row {what}"))?;
    Ok([3, 4, 2].map(|column| cells[column].to_owned()))
}

/// The table that names each commit once. `measured` has the benchmarks that have run again, each with its commit.
fn commits<'a>(old: &str, measured: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let mut commit_of = BTreeMap::new();
    for cells in rows_of(old).skip(1) {
        commit_of.extend(cells[1].split(", ").map(|benchmark| (benchmark.trim_matches('`'), cells[0])));
    }
    for (benchmark, commit) in measured {
        // The table of this area is only ever replaced whole.
        commit_of.insert(if benchmark.starts_with("large ") { "large" } else { benchmark }, commit);
    }

    let mut benchmarks_of = BTreeMap::<_, Vec<_>>::new();
    for (benchmark, commit) in commit_of {
        benchmarks_of.entry(commit).or_default().push(format!("`{benchmark}`"));
    }
    let rows = benchmarks_of.into_iter().map(|(commit, benchmarks)| [commit.to_owned(), benchmarks.join(", ")]);
    markdown(&["commit", "benchmarks"], rows)
}

/// The cells of each table row in a text, with the headers.
fn rows_of(text: &str) -> impl Iterator<Item = Vec<&str>> {
    text.lines().filter_map(|line| Some(line.strip_prefix("| ")?.strip_suffix(" |")?.split(" | ").collect()))
}

/// A table of `rows`, in which each row that was not measured is the row of `old` with the same description.
fn merge<const N: usize>(old: &str, header: &[&str; N], rows: impl Iterator<Item = (bool, [String; N])>) -> String {
    let old_rows = Vec::from_iter(rows_of(old).map(|cells| Vec::from_iter(cells.into_iter().map(str::to_owned))));
    let row = |(is_measured, new): (bool, [String; N])| {
        old_rows.iter().find(|old| !is_measured && old[0] == new[0]).cloned().unwrap_or_else(|| new.into())
    };
    markdown(header, rows.map(row))
}

fn all_rows() -> impl Iterator<Item = &'static Row> {
    TABLES.iter().flat_map(|(_, rows)| *rows)
}

fn machine() -> Result<String> {
    let processors = fs::read_to_string("/proc/cpuinfo")?;
    let model = processors.lines().find_map(|line| Some(line.strip_prefix("model name")?.split_once(": ")?.1));
    let kernel = fs::read_to_string("/proc/sys/kernel/osrelease")?;
    Ok(format!(
        "The latest figures are from {} cores ({}) with Linux {}.\n",
        std::thread::available_parallelism()?,
        model.unwrap_or(std::env::consts::ARCH),
        Vec::from_iter(kernel.split('.').take(2)).join("."),
    ))
}

fn replace(file: &str, name: &str, content: impl FnOnce(&str) -> String) -> Result<()> {
    let (path, marker) = (repository().join(file), format!("<!-- generated: {name} -->\n"));
    let text = fs::read_to_string(&path)?;
    let (before, rest) = text.split_once(&marker).with_context(|| format!("{file} lacks {marker}"))?;
    let end = rest.find("<!-- end -->").with_context(|| format!("the table {name} of {file} has no end"))?;
    Ok(fs::write(&path, [before, &marker, &content(&rest[..end]), &rest[end..]].concat())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise `make bench` would fail only after it has measured everything.
    #[test]
    fn page_has_a_place_for_every_table() {
        let page = fs::read_to_string(repository().join(PAGE)).unwrap();
        for name in TABLES.iter().map(|(name, _)| *name).chain(["large", "commits", "machine"]) {
            assert!(page.contains(&format!("<!-- generated: {name} -->\n")), "{PAGE} has no table {name}");
        }
    }

    #[test]
    fn row_without_new_samples_keeps_its_figure_and_its_commit() {
        let old = "| what | commit |\n|---|---|\n| a | old |\n| b | old |\n";
        let rows = [(true, ["a", "new"]), (false, ["b", ""])].map(|(is_new, cells)| (is_new, cells.map(String::from)));
        assert_eq!(merge(old, &["what", "commit"], rows.into_iter()), old.replacen("old", "new", 1));
    }

    #[test]
    fn description_identifies_a_row_of_its_table() {
        for (name, rows) in TABLES {
            assert_eq!(std::collections::BTreeSet::from_iter(rows.iter().map(|row| row.0)).len(), rows.len(), "{name}");
        }
    }

    #[test]
    fn every_row_of_the_page_has_a_figure() {
        let page = fs::read_to_string(repository().join(PAGE)).unwrap();
        assert_eq!(page.lines().find(|line| line.contains("| not measured")), None);
    }

    #[test]
    fn summary_repeats_rows_of_the_page() {
        let page = fs::read_to_string(repository().join(PAGE)).unwrap();
        assert!(fs::read_to_string(repository().join(USERS_PAGE)).unwrap().contains(&summary(&page).unwrap()));
    }

    #[test]
    fn benchmark_that_has_run_again_moves_to_its_new_commit() {
        let old = commits("", [("a", "old"), ("b c", "old"), ("d", "old")].into_iter());
        assert!(commits(&old, [("d", "new")].into_iter()).ends_with("| new | `d` |\n| old | `a`, `b c` |\n"));
    }
}
